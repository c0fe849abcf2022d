//! Saves the context that `dynamo get` returns, for the next `dynamo put` of the same key.
//!
//! A put may replace only the values that its own shell or script has read. A context therefore
//! belongs to the program that ran the get. When that program exits, its parent inherits the
//! context, and so on up to the terminal's first process. For example, after `timeout 5 dynamo get
//! cart` the shell owns the context. Two scripts that run concurrently in one terminal do not share
//! contexts.
//!
//! The files are
//! `$XDG_STATE_HOME/dynamo/contexts/TERMINAL/KEY/PROGRAM.json` (by default in `~/.local/state`):
//! one small JSON file for each program that has read the key. A successful put or delete removes
//! the file that it used. Every get removes the files of programs that have ended and the folders
//! of closed terminals.

mod callers;
#[cfg(not(target_os = "macos"))]
mod linux;
#[cfg(target_os = "macos")]
mod macos;
mod origin;

pub(crate) use origin::Origin;

use crate::hex;
use anyhow::{Context as _, Result, bail};
use callers::{Process, callers, is_machine_known, machine, myself, script};
use dynamo_protocol::versions::Context;
use serde::{Deserialize, Serialize};
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime, UNIX_EPOCH};
use std::{env, fs, io};

/// How long to keep context folders that another machine or container created. They expire by age,
/// because this process cannot see whether their terminals are still open.
const FOREIGN_FOLDERS_STAY: Duration = Duration::from_secs(7 * 24 * 3600);

pub(crate) struct Contexts {
    /// The file in which a get saves its context; `None` if contexts are not saved.
    file: Option<PathBuf>,
    /// The ancestor processes of this command. Empty if the user named the context file.
    callers: Vec<Process>,
    nodes: String,
    key: String,
}

pub(crate) struct Loaded {
    pub(crate) context: Context,
    /// The cluster that the context was read from, if known.
    pub(crate) cluster: Option<String>,
    stores: BTreeMap<String, u64>,
    file: PathBuf,
}

impl Loaded {
    pub(crate) fn origin(&self) -> Origin {
        Origin { cluster: self.cluster.clone(), stores: self.stores.clone() }
    }
}

#[derive(Serialize, Deserialize)]
struct ContextFile {
    nodes: String,
    key: String,
    /// The context, serialised with postcard and written as hexadecimal digits.
    context: String,
    /// The ancestor processes of the get, starting with its parent (see [`callers`]).
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    callers: Vec<Process>,
    /// The cluster's identity: a hash of its initial configuration. Addresses are not enough,
    /// because a different cluster may use them later.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    cluster: Option<String>,
    /// The random id of each node's store, by node name (see [`Origin`]).
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    stores: BTreeMap<String, u64>,
    /// When the get ended, in nanoseconds since 1970.
    #[serde(default)]
    read_at: u64,
}

impl Contexts {
    /// Like `new`, but takes the nodes' addresses as the user wrote them, without resolving host
    /// names. A name may resolve to different addresses for the get and the put, and the put would
    /// then not find the saved context.
    pub(crate) fn of_hosts(
        file: Option<&Path>,
        is_kept: bool,
        mut nodes: Vec<String>,
        key: &str,
    ) -> Contexts {
        nodes.sort();
        let (file, nodes) = (file.map(Path::to_path_buf), nodes.join(","));
        let mut contexts = Contexts { file, callers: Vec::new(), nodes, key: key.into() };
        if is_kept && contexts.file.is_none() {
            contexts.callers = callers();
            if let (Some(caller), Some(terminal)) =
                (contexts.callers.first(), contexts.callers.last())
            {
                let folder = contexts.folder(*terminal);
                contexts.file = folder.map(|f| f.join(format!("{}.json", caller.name())));
            }
        }
        contexts
    }

    pub(crate) fn are_kept(&self) -> bool {
        self.file.is_some()
    }

    /// Whether the user has named the context's file.
    pub(crate) fn is_named(&self) -> bool {
        self.file.is_some() && self.callers.is_empty()
    }

    /// Whether contexts are saved for the calling shell or script. False if the user specified a
    /// context file.
    pub(crate) fn are_of_callers(&self) -> bool {
        !self.callers.is_empty()
    }

    /// The context that this command may use; `None` if there is none.
    pub(crate) fn load(&self) -> Result<Option<Loaded>> {
        let Some(file) = self.file.clone() else { return Ok(None) };
        if !self.callers.is_empty() {
            return Ok(self.nearest());
        }
        let text = match read_limited(&file) {
            Ok(text) => text,
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            Err(error) => {
                bail!("cannot read the context in {}: {error}; check --context", file.display())
            }
        };
        let broken = || format!("{} holds no context; remove it", file.display());
        let kept: ContextFile = serde_json::from_str(&text).with_context(broken)?;
        if kept.key != self.key {
            bail!("{} holds the context of key {:?}; name another", file.display(), kept.key);
        }
        let context = kept.context().with_context(broken)?;
        Ok(Some(Loaded { context, cluster: kept.cluster, stores: kept.stores, file }))
    }

    /// The latest context that belongs to the script or shell that runs this command.
    fn nearest(&self) -> Option<Loaded> {
        let script = self.script();
        let rank = |owner: Process| script.iter().position(|caller| *caller == owner);
        let usable = self.folders().into_iter().flat_map(|folder| readings(&folder));
        let usable = usable.filter_map(|(file, kept)| Some((rank(kept.owner()?)?, file, kept)));
        let (_, file, kept) =
            usable.min_by_key(|(rank, _, kept)| (*rank, Reverse(kept.read_at)))?;
        Some(Loaded { context: kept.context()?, cluster: kept.cluster, stores: kept.stores, file })
    }

    /// Returns this process, followed by the processes of the script or shell that runs it.
    fn script(&self) -> Vec<Process> {
        [&[myself()], script(&self.callers)].concat()
    }

    /// Returns every folder that may contain this terminal's saved contexts. A get names the folder
    /// after its oldest visible ancestor process. That can be any ancestor of this command, not
    /// only the oldest, so the result has a folder for each ancestor.
    fn folders(&self) -> Vec<PathBuf> {
        let callers = [&[myself()], &self.callers[..]].concat();
        callers.iter().filter_map(|terminal| self.folder(*terminal)).collect()
    }

    /// Returns the folder in which a terminal saves this key's contexts. `terminal` is the first
    /// process of that terminal.
    fn folder(&self, terminal: Process) -> Option<PathBuf> {
        let key = blake3::hash(format!("{}\n{}", self.nodes, self.key).as_bytes()).to_hex();
        let terminal = format!("{}-{}", machine(), terminal.name());
        Some(state_folder()?.join("contexts").join(terminal).join(&key[..32]))
    }

    pub(crate) fn store_with(&self, context: &Context, origin: Origin) -> Result<()> {
        let Some(file) = &self.file else { return Ok(()) };
        let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        let kept = ContextFile {
            nodes: self.nodes.clone(),
            key: self.key.clone(),
            context: hex(&postcard::to_allocvec(context)?),
            callers: self.callers.clone(),
            cluster: origin.cluster,
            stores: origin.stores,
            read_at: now.as_nanos().try_into().unwrap_or(u64::MAX),
        };
        let text = serde_json::to_string_pretty(&kept)? + "\n";
        let write = || {
            file.parent().map_or(Ok(()), fs::create_dir_all)?;
            fs::write(file, &text)
        };
        // Try twice, because a concurrent `dynamo put` may remove the empty folder before the file
        // is written.
        let written = write().or_else(|_| write());
        written.with_context(|| format!(
                "cannot keep what was read in {}; make that folder writable, or use --context FILE or \
                 --no-context",
                file.display()
            ))?;
        if !self.callers.is_empty() {
            remove_closed_terminals();
        }
        Ok(())
    }

    /// Deletes the key's saved contexts that belong to this script or shell. A get calls this
    /// first: if the get fails, the next put must not replace the values that an earlier get
    /// returned. Also deletes contexts that no program can use any more.
    pub(crate) fn forget(&self) {
        if self.callers.is_empty() {
            if let Ok(Some(old)) = self.load() {
                let _ = fs::remove_file(old.file);
            }
            return;
        }
        let script = self.script();
        for folder in self.folders() {
            let mut owners = Vec::new();
            for (file, kept) in readings(&folder) {
                let owner = kept.owner();
                let is_mine = owner.is_some_and(|owner| script.contains(&owner));
                if owner.is_none() || is_mine || owners.contains(&owner) {
                    let _ = fs::remove_file(file);
                }
                owners.push(owner);
            }
        }
    }

    /// Deletes a saved context after a put has used it.
    pub(crate) fn clear(&self, Loaded { file, .. }: &Loaded) {
        // A failure to remove the file is harmless. A later put would reuse the old context, which
        // cannot replace any newer value.
        let _ = fs::remove_file(file);
        if !self.callers.is_empty() {
            // Remove the folders of the key and the terminal if they are empty now.
            let _ = file.ancestors().skip(1).take(2).map(fs::remove_dir).find(Result::is_err);
        }
    }
}

impl ContextFile {
    /// Returns the process that owns the context: the get's nearest ancestor that still runs.
    /// Returns `None` if all its ancestors have exited.
    fn owner(&self) -> Option<Process> {
        self.callers.iter().copied().find(|caller| caller.runs())
    }

    fn context(&self) -> Option<Context> {
        postcard::from_bytes(&unhex(&self.context)?).ok()
    }
}

/// The maximum size of a saved context's file. Larger files are not read.
const MAX_BYTES: u64 = 16 << 20;

fn read_limited(file: &Path) -> io::Result<String> {
    let text = io::read_to_string(io::Read::take(fs::File::open(file)?, MAX_BYTES + 1))?;
    let too_large = || io::Error::other(format!("it is larger than {} MiB", MAX_BYTES >> 20));
    Some(text).filter(|text| text.len() as u64 <= MAX_BYTES).ok_or_else(too_large)
}

/// Reads the saved contexts in `folder`, newest first.
fn readings(folder: &Path) -> Vec<(PathBuf, ContextFile)> {
    let files = fs::read_dir(folder).into_iter().flatten().flatten().map(|entry| entry.path());
    let read = |file: PathBuf| {
        let kept = serde_json::from_str(&read_limited(&file).ok()?).ok()?;
        Some((file, kept))
    };
    let mut readings: Vec<(PathBuf, ContextFile)> = files.filter_map(read).collect();
    readings.sort_by_key(|(_, kept)| Reverse(kept.read_at));
    readings
}

fn remove_closed_terminals() {
    let terminals = state_folder().map(|folder| fs::read_dir(folder.join("contexts")));
    for entry in terminals.into_iter().flatten().flatten().flatten() {
        if is_out_of_use(&entry) {
            let path = entry.path();
            let _ = fs::remove_dir_all(&path).or_else(|_| fs::remove_file(path));
        }
    }
}

fn is_out_of_use(folder: &fs::DirEntry) -> bool {
    let name = folder.file_name();
    let terminal = name.to_str().and_then(|name| name.strip_prefix(&machine())?.strip_prefix('-'));
    if let Some(terminal) = terminal.and_then(Process::named).filter(|_| is_machine_known()) {
        return !terminal.runs();
    }
    let changed = folder.metadata().and_then(|data| data.modified());
    let age = changed.ok().and_then(|changed| changed.elapsed().ok());
    age.is_some_and(|age| age > FOREIGN_FOLDERS_STAY)
}

fn state_folder() -> Option<PathBuf> {
    let absolute = |name| env::var_os(name).map(PathBuf::from).filter(|path| path.is_absolute());
    let state = absolute("XDG_STATE_HOME");
    let home = || absolute("HOME").map(|home| home.join(".local/state"));
    state.or_else(home).map(|state| state.join("dynamo"))
}

fn unhex(text: &str) -> Option<Vec<u8>> {
    let byte = |digits| u8::from_str_radix(str::from_utf8(digits).ok()?, 16).ok();
    text.as_bytes().chunks_exact(2).map(byte).collect()
}
