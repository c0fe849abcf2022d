//! `dynamo import` and `dynamo restore`: load the file of an export into a cluster.

use super::bulk::progress;
use super::connect::Contact;
use super::{fail, say, tell};
use crate::export::draft::{Draft, LineEffect};
use crate::export::reconcile::{Content, Mode, Present};
use crate::export::{Bytes, Import};
use crate::is_interrupted;
use anyhow::{Context as _, Result, anyhow, bail, ensure};
use dynamo_protocol::message::Refusal;
use dynamo_protocol::quorum::level::Count;
use dynamo_protocol::settings::Quorum;
use dynamo_protocol::versions::Versioning;
use dynamo_protocol::words::escaped;
use dynamo_udp::client::{Bulk, Client, ClientError, Key, Read};
use serde_json::json;
use std::collections::{BTreeMap, VecDeque};
use std::fs::File;
use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::process::ExitCode;

/// The number of keys that the command reads at the same time.
const GETS_AT_ONCE: usize = 128;

/// A restore skips the keys whose value in the cluster is newer than the backup. It prints at most
/// this many of these keys, and only counts the others.
const MAX_NAMED: usize = 1_000;

/// Merge the keys of an export into a cluster, to move or load data.
///
/// An import merges, and counts the keys on which it had no effect. A line of an export does not undo
/// a later write, nor a delete whose tombstone is still there. All nodes must be up. If the cluster uses secrets, the import
/// needs the members' secrets file. Other programs can create the file to import, with one line
/// {"key":"k","values":["v"]} for each key. Such a line adds the values that the key lacks,
/// also those that were deleted or replaced.
#[derive(clap::Args)]
#[command(after_help = "\
Exit codes: 0 done, 1 a node refuses or does not answer, 64 bad usage or input.

Examples:
  dynamo import backup.jsonl
  dynamo export - | dynamo import - --node 127.0.0.1:7405")]
pub(crate) struct ImportArgs {
    #[command(flatten)]
    source: Source,
}

/// Bring back the keys of a backup, also those that were deleted since.
///
/// A key that has a newer value keeps it, unless you add --replace. The command names these keys,
/// and restores the others. Keys that the backup does not have stay as they are. All nodes must be
/// up. If the cluster uses secrets, the restore needs the members' secrets file.
#[derive(clap::Args)]
#[command(after_help = "\
Exit codes: 0 every key is as in the backup, 1 some keys have a newer value, or a node refuses or does not answer, 64 bad usage or input.

Examples:
  dynamo restore backup.jsonl
  dynamo restore backup.jsonl --replace")]
pub(crate) struct RestoreArgs {
    /// Also overwrite the keys that have a newer value
    #[arg(long)]
    replace: bool,
    #[command(flatten)]
    source: Source,
}

#[derive(clap::Args)]
struct Source {
    /// The file; `-` is standard input
    file: PathBuf,
    /// Start at this line of the file, and skip the keys on earlier lines
    #[arg(long, value_name = "LINE", default_value_t = 1)]
    from_line: u64,
    /// Print the result as one JSON object
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    contact: Contact,
}

pub(crate) fn import(args: ImportArgs) -> Result<ExitCode> {
    run(&args.source, Mode::Import)
}

pub(crate) fn restore(args: RestoreArgs) -> Result<ExitCode> {
    run(&args.source, if args.replace { Mode::Replace } else { Mode::Restore })
}

fn run(source: &Source, mode: Mode) -> Result<ExitCode> {
    let name = source.file.display();
    let file: Box<dyn BufRead> = if source.file == Path::new("-") {
        Box::new(std::io::stdin().lock())
    } else {
        let file = File::open(&source.file).with_context(|| format!("cannot read {name}"))?;
        Box::new(BufReader::new(file))
    };
    let nodes = source.contact.find_among(&source.contact.nodes)?;
    let connect =
        || Loader::new(mode, source.contact.bulk(&nodes)?, source.contact.client(&nodes)?);
    let mut loader = match connect() {
        Ok(loader) => loader,
        Err(error) => return fail(&error, source.json),
    };
    let mut import = Import::new(file, loader.versioning, source.from_line);
    let progress = progress(&source.file)?;
    loop {
        let line = source.from_line.max(import.lines + 1);
        let (lines, has_more) = import.step();
        if let Err(error) = loader.load(lines) {
            progress.finish_and_clear();
            loader.name_newer(source.json);
            return fail(&anyhow!("{error:#}; go on with --from-line {line}"), source.json);
        }
        let keys = loader.keys;
        progress.set_position(keys);
        if !has_more
            .map_err(|error| anyhow!("{name}, {error:#} (keys imported before it: {keys})"))?
        {
            break;
        }
    }
    progress.finish_and_clear();
    // Treat input without any line to import as an error. Otherwise `export - | import -` would
    // look successful when the export has failed.
    let has_lines = import.has_text && import.lines >= source.from_line.max(1);
    ensure!(has_lines, "{name} has {} lines: nothing is imported", import.lines);
    loader.report(source.json)
}

/// Writes the lines of an exported file (one key each) to a cluster, and counts the results.
struct Loader {
    mode: Mode,
    cluster: Bulk,
    reader: Client,
    versioning: Versioning,
    keys: u64,
    unchanged: u64,
    newer: u64,
    /// The first [`MAX_NAMED`] keys that have a newer value.
    named: Vec<Key>,
}

impl Loader {
    fn new(mode: Mode, mut cluster: Bulk, mut reader: Client) -> Result<Loader> {
        let versioning = cluster.versioning()?;
        if mode != Mode::Import {
            // A restore reads all owners. If it missed a delete or a newer value, it would report a
            // key as restored although that later write wins.
            reader = reader.with_quorum(Quorum::Strict);
            reader.set_read_level(Count::All);
        }
        let named = Vec::new();
        Ok(Loader { mode, cluster, reader, versioning, keys: 0, unchanged: 0, newer: 0, named })
    }

    /// Loads `lines` in their order. A line sees the effect of an earlier line with the same key.
    fn load(&mut self, lines: Vec<(Key, Content)>) -> Result<()> {
        ensure!(!is_interrupted(), "interrupted");
        let (count, mut waiting) = (lines.len(), BTreeMap::<Key, VecDeque<Content>>::new());
        for (key, content) in lines {
            waiting.entry(key).or_default().push_back(content);
        }
        while !waiting.is_empty() {
            self.load_round(&mut waiting)?;
            waiting.retain(|_, lines| !lines.is_empty());
        }
        self.keys += count as u64;
        Ok(())
    }

    /// Reads each key once, applies its `waiting` lines in memory, and sends one object for the
    /// key. A line stays in `waiting` if its key must be read again before the line can be applied.
    fn load_round(&mut self, waiting: &mut BTreeMap<Key, VecDeque<Content>>) -> Result<()> {
        let (keys, mut objects) = (Vec::from_iter(waiting.keys().cloned()), Vec::new());
        let mut all_lines = waiting.values_mut();
        for some in keys.chunks(GETS_AT_ONCE) {
            let reads = self.reader.get_all(some)?;
            for ((key, read), lines) in some.iter().zip(reads).zip(&mut all_lines) {
                let mut draft = Draft::new(self.present(key, read)?, self.versioning);
                while draft.is_known()
                    && let Some(line) = lines.pop_front()
                {
                    let effect = draft.apply(self.mode, line);
                    self.count(key, effect);
                }
                objects.extend(draft.into_object().map(|object| (key.clone(), object)));
            }
        }
        self.cluster.import(&objects)
    }

    fn count(&mut self, key: &Key, effect: LineEffect) {
        match effect {
            LineEffect::Written => {}
            LineEffect::Unchanged => self.unchanged += 1,
            LineEffect::Newer => {
                self.newer += 1;
                if self.named.len() < MAX_NAMED {
                    self.named.push(key.clone());
                }
            }
        }
    }

    /// Returns the values and the context that `read`, one get of a batch, has found for `key`. If
    /// that get timed out, reached no quorum or met a busy node, repeats it once, outside the
    /// batch. A batch of gets of large values can overload a node.
    fn present(&mut self, key: &Key, read: Result<Read, ClientError>) -> Result<Present> {
        let is_overloaded = matches!(
            read,
            Ok(Read::QuorumUnavailable { .. } | Read::TimedOut)
                | Err(ClientError::Refused(Refusal::Busy))
        );
        let read = if is_overloaded { self.reader.get(key) } else { read };
        let failed = || format!("cannot read {}", escaped(&key.0));
        match read.with_context(failed)? {
            Read::Found { siblings, context, .. } => Ok(Present {
                values: siblings.into_iter().map(|sibling| sibling.value).collect(),
                context,
            }),
            Read::NotFound { deletes, context, .. } => {
                Ok(Present { values: deletes.iter().map(|_| None).collect(), context })
            }
            Read::QuorumUnavailable { .. } | Read::TimedOut => {
                bail!("{}: too few of its owners answer; see `dynamo status`", failed())
            }
        }
    }

    fn name_newer(&self, json: bool) {
        for key in self.named.iter().filter(|_| !json) {
            tell(format_args!("has a newer value: {}", escaped(&key.0)));
        }
    }

    fn report(&self, json: bool) -> Result<ExitCode> {
        let Loader { keys, unchanged, newer, .. } = *self;
        self.name_newer(json);
        if json {
            let mut result = json!({ "keys": keys, "unchanged": unchanged });
            if self.mode != Mode::Import {
                result["newer"] = newer.into();
                result["newer-keys"] =
                    json!(Vec::from_iter(self.named.iter().map(|key| Bytes::of(&key.0))));
            }
            say(format_args!("{result}\n"))?;
        } else if self.mode == Mode::Import {
            tell(format_args!("keys imported: {keys}"));
            if unchanged > 0 {
                tell(format_args!(
                    "no effect on {unchanged} of them: the cluster has these writes, or later ones (to undo later ones, use `dynamo restore`)"
                ));
            }
        } else {
            let restored = keys - unchanged - newer;
            tell(format_args!("keys restored: {restored}; already as in the backup: {unchanged}"));
            if newer > 0 {
                tell(format_args!(
                    "error: {newer} keys keep their newer values; to overwrite these, add --replace"
                ));
            }
        }
        Ok(if newer == 0 { ExitCode::SUCCESS } else { ExitCode::FAILURE })
    }
}
