//! Saves the context that `dynamo get` returns, for the next write of the same key.
//!
//! A put may replace only the values that its author has seen. A command cannot tell which script or
//! thread runs it, so a script names a file with `--context`. Without that flag, a context is saved
//! and used only if standard output is a terminal, where a person has seen the values. Each terminal
//! has its own files in `$XDG_STATE_HOME/dynamo/contexts/` (by default in `~/.local/state`).

mod origin;

pub(crate) use origin::Origin;

use crate::hex;
use anyhow::{Context as _, Result, bail};
use dynamo_protocol::ids::Key;
use dynamo_protocol::versions::Context;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, IsTerminal as _};
use std::os::fd::AsFd as _;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// How long a context that a get has saved for a terminal stays on disk, if no write uses it.
const KEPT_FOR: Duration = Duration::from_secs(7 * 24 * 3600);

/// The maximum size of a saved context's file. Larger files are not read.
const MAX_BYTES: u64 = 16 << 20;

pub(crate) struct Contexts {
    /// The file in which a get saves its context; `None` if contexts are not saved.
    file: Option<PathBuf>,
    is_named: bool,
    nodes: String,
    key: String,
}

pub(crate) struct Loaded {
    pub(crate) context: Context,
    pub(crate) origin: Origin,
}

#[derive(Serialize, Deserialize)]
struct ContextFile {
    nodes: String,
    key: String,
    /// The context, serialised with postcard and written as hexadecimal digits.
    context: String,
    /// The cluster's identity: a hash of its initial configuration. Addresses are not enough,
    /// because a different cluster may use them later.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    cluster: Option<String>,
    /// The random id of each node's store, by node name (see [`Origin`]).
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    stores: BTreeMap<String, u64>,
}

impl ContextFile {
    fn decoded(&self) -> Option<Context> {
        postcard::from_bytes(&::hex::decode(&self.context).ok()?).ok()
    }
}

impl Contexts {
    /// Chooses the file for the context of `key`. That is the `named` file if there is one.
    /// Otherwise, if `is_kept` is true, it is this terminal's file for the key.
    ///
    /// `nodes` must be the addresses as the user wrote them, not resolved ones. A host name may
    /// resolve differently for the get and the put, and the put would then not find the context.
    pub(crate) fn of_hosts(
        named: Option<&Path>,
        is_kept: bool,
        mut nodes: Vec<String>,
        key: &Key,
    ) -> Contexts {
        // Save a key that is not UTF-8 as a zero byte followed by hexadecimal digits. This text
        // cannot collide with another key, because a command-line argument has no zero byte.
        let key =
            &String::from_utf8(key.0.clone()).unwrap_or_else(|_| format!("\0{}", hex(&key.0)));
        nodes.sort();
        let nodes = nodes.join(",");
        let file = match named {
            Some(file) => Some(file.into()),
            None if is_kept => file_of_terminal(&nodes, key),
            None => None,
        };
        Contexts { file, is_named: named.is_some(), nodes, key: key.into() }
    }

    /// Turns off saving and loading the context, unless the user has named its file with
    /// `--context`.
    pub(crate) fn only_named(self) -> Contexts {
        Contexts { file: self.file.filter(|_| self.is_named), ..self }
    }

    pub(crate) fn are_kept(&self) -> bool {
        self.file.is_some()
    }

    /// Describes, for a message to the user, which put will replace the values of the last get.
    pub(crate) fn next_write(&self) -> &'static str {
        match self.file {
            None => "a put with --replace",
            Some(_) if self.is_named => "the next put with this --context",
            Some(_) => "the next put in this terminal",
        }
    }

    /// Whether the user has named the context's file.
    pub(crate) fn is_named(&self) -> bool {
        self.is_named
    }

    /// Returns the context that this command may use, if there is one. A damaged file is an error
    /// only if the user has named it.
    pub(crate) fn load(&self) -> Result<Option<Loaded>> {
        let Some(file) = &self.file else { return Ok(None) };
        match self.read(file) {
            Err(_) if !self.is_named => Ok(None),
            loaded => loaded,
        }
    }

    fn read(&self, file: &Path) -> Result<Option<Loaded>> {
        let text = match read_limited(file) {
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
        let context = kept.decoded();
        let origin = Origin { cluster: kept.cluster, stores: kept.stores };
        Ok(Some(Loaded { context: context.with_context(broken)?, origin }))
    }

    /// Fails if saving a context would destroy another file of the user. The file of `--context`
    /// may be missing or blank, or hold the context of any key.
    pub(crate) fn check_replaceable(&self) -> Result<()> {
        let Some(file) = self.file.as_ref().filter(|_| self.is_named) else { return Ok(()) };
        let is_replaceable = |text: String| {
            let kept = serde_json::from_str::<ContextFile>(&text);
            text.trim().is_empty() || kept.is_ok_and(|kept| kept.decoded().is_some())
        };
        if file.is_file() && !read_limited(file).is_ok_and(is_replaceable) {
            bail!("{} holds no context; remove it, or give --context another file", file.display());
        }
        Ok(())
    }

    pub(crate) fn store_with(&self, context: &Context, origin: Origin) -> Result<()> {
        let Some(file) = &self.file else { return Ok(()) };
        let kept = ContextFile {
            nodes: self.nodes.clone(),
            key: self.key.clone(),
            context: hex(&postcard::to_allocvec(context)?),
            cluster: origin.cluster,
            stores: origin.stores,
        };
        let text = serde_json::to_string_pretty(&kept)? + "\n";
        let write = || {
            file.parent().map_or(Ok(()), fs::create_dir_all)?;
            dynamo_text_files::private::write(file, text.as_bytes())
        };
        write().with_context(|| format!(
                "cannot keep what was read in {}; make that folder writable, or use --context FILE or \
                 --no-context",
                file.display()
            ))?;
        if let Some(folder) = file.parent().filter(|_| !self.is_named) {
            remove_outdated(folder);
        }
        Ok(())
    }

    /// Deletes the key's saved context. A get calls this first: if the get fails, the next put must
    /// not replace the values that an earlier get returned.
    pub(crate) fn forget(&self) {
        // A failure to remove the file is harmless. A later put would reuse the old context, which
        // cannot replace any newer value.
        if let (Some(file), Ok(Some(_))) = (&self.file, self.load()) {
            let _ = fs::remove_file(file);
        }
    }
}

/// Returns the file for the context of `key` in the terminal that is standard output. Returns `None`
/// if standard output is not a terminal.
fn file_of_terminal(nodes: &str, key: &str) -> Option<PathBuf> {
    if !io::stdout().is_terminal() {
        return None;
    }
    let device = File::from(io::stdout().as_fd().try_clone_to_owned().ok()?).metadata().ok()?;
    // Identify the terminal by its session too: a new terminal may reuse the device number of a
    // closed one, and must not get the old contexts. Without a session, use the device's `ctime`.
    // That is less stable: it changes with the device's mode, and on macOS with each write.
    let changed = || format!("{}.{}", device.ctime(), device.ctime_nsec());
    let terminal = (device.dev(), device.rdev(), session_of_terminal().unwrap_or_else(changed));
    let name = blake3::hash(format!("{terminal:?}\n{nodes}\n{key}").as_bytes()).to_hex();
    let folder = crate::user_folder(etcetera::BaseStrategy::state_dir)?;
    Some(folder.join("contexts").join(format!("{}.json", &name[..32])))
}

/// Identifies the session whose controlling terminal is standard output: by its id, and on Linux also
/// by the start time of its leader, because process ids are used again.
fn session_of_terminal() -> Option<String> {
    /// The index of the start time among the fields that follow the name in `/proc/PID/stat`.
    const START_TIME: usize = 19;
    let leader = rustix::termios::tcgetsid(io::stdout()).ok()?.as_raw_nonzero();
    let status = fs::read_to_string(format!("/proc/{leader}/stat")).unwrap_or_default();
    let start = status.rsplit(')').next()?.split_whitespace().nth(START_TIME);
    Some(format!("session {leader} since {start:?}"))
}

fn read_limited(file: &Path) -> io::Result<String> {
    let text = io::read_to_string(io::Read::take(File::open(file)?, MAX_BYTES + 1))?;
    let too_large = || io::Error::other(format!("it is larger than {} MiB", MAX_BYTES >> 20));
    Some(text).filter(|text| text.len() as u64 <= MAX_BYTES).ok_or_else(too_large)
}

/// Deletes each entry of `folder` that was last modified more than [`KEPT_FOR`] ago. `folder` is
/// where gets save their contexts if the user names no file.
fn remove_outdated(folder: &Path) {
    for entry in fs::read_dir(folder).into_iter().flatten().flatten() {
        let changed = entry.metadata().and_then(|found| found.modified());
        if changed.is_ok_and(|changed| changed.elapsed().is_ok_and(|age| age > KEPT_FOR)) {
            let _ = fs::remove_file(entry.path()).or_else(|_| fs::remove_dir_all(entry.path()));
        }
    }
}
