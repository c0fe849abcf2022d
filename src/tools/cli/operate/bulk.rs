//! `dynamo keys` and `dynamo export`.

use super::connect::{Contact, host};
use super::{fail, is_closed_output, say, say_bytes, tell};
use crate::export::{Bytes, Export};
use crate::{harmless, heed_interruptions, is_interrupted};
use anyhow::{Context as _, Result, anyhow, bail, ensure};
use dynamo_protocol::words::escaped;
use dynamo_transport::inquiry::Horizons;
use dynamo_udp::client::names::Host;
use dynamo_udp::client::{Bulk, Key, Span};
use indicatif::{ProgressBar, ProgressStyle};
use serde_json::json;
use std::ffi::OsString;
use std::fs::{File, TryLockError};
use std::io::{BufReader, IsTerminal as _, Write as _};
use std::os::unix::ffi::OsStrExt as _;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

/// List the keys that have a value, in sorted order.
///
/// The list includes every key that at least W nodes had stored before the command began and is not deleted while it
/// runs. At most W-1 nodes may be down. A file or a pipe gets each key byte for byte. Pass it
/// to another command after `--`, because it may begin with a dash.
#[derive(clap::Args)]
#[command(after_help = "\
Exit codes: 0 done, 1 too few nodes answer, or a key needs --json, 64 bad usage or input.

Examples:
  dynamo keys
  dynamo keys --prefix cart: | wc -l")]
pub(crate) struct KeysArgs {
    /// List only the keys that begin with this prefix
    #[arg(long, default_value = "", hide_default_value = true)]
    prefix: OsString,
    /// Print one JSON object for each key
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    contact: Contact,
}

/// Write all keys to a file while clients are served: a backup, as JSON lines.
///
/// The file has every write that at least W nodes had acknowledged before the export began, with
/// siblings, contexts and tombstones. It is not a snapshot: it may have some later writes too.
#[derive(clap::Args)]
#[command(
    alias = "backup",
    after_help = "\
Exit codes: 0 the file is whole, 1 it is not, 64 bad usage or input.

Examples:
  dynamo export backup.jsonl
  dynamo export backup.jsonl --resume
  dynamo export - --prefix cart: | gzip > carts.jsonl.gz"
)]
pub(crate) struct ExportArgs {
    /// A new file; `-` is standard output
    file: PathBuf,
    /// Export only the keys that begin with this prefix
    #[arg(long, default_value = "", hide_default_value = true)]
    prefix: String,
    /// Continue an interrupted export in the same file
    #[arg(long)]
    resume: bool,
    /// Export only the copies and hints of this node, such as those that a former member withholds
    #[arg(long, value_name = "ADDR", value_parser = host)]
    kept_by: Option<Host>,
    /// Print the result as one JSON object
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    contact: Contact,
}

pub(crate) fn keys(args: KeysArgs) -> Result<ExitCode> {
    let nodes = args.contact.find_among(&args.contact.nodes)?;
    let is_terminal = std::io::stdout().is_terminal();
    let listed = args.contact.bulk(&nodes).and_then(|mut cluster| {
        let (mut next, mut horizons) = (Some(Key::default()), Horizons::default());
        while let Some(from) = next {
            let span = Span { from, values: false, ..Span::of(Key(args.prefix.as_bytes().into())) };
            let copies = cluster.scan_within(&span, &mut horizons)?;
            let mut lines = Vec::new();
            for (key, object) in &copies.objects {
                if object.siblings().any(|written| written.value.is_some()) {
                    lines.extend(line_of(key, args.json, is_terminal)?);
                    lines.push(b'\n');
                }
            }
            say_bytes(&lines)?;
            next = copies.next;
        }
        tell_missed(&cluster);
        Ok(())
    });
    exit(listed, args.json)
}

/// Returns the output line for `key`, without a newline. A file or a pipe gets the key unescaped,
/// so that a script can pass the line to another command as a key.
fn line_of(key: &Key, json: bool, is_terminal: bool) -> Result<Vec<u8>> {
    if json {
        return Ok(harmless(json!({ "key": Bytes::of(&key.0) })).into());
    }
    if is_terminal {
        return Ok(harmless(escaped(&key.0)).into());
    }
    ensure!(
        !key.0.iter().any(|byte| b"\n\r\0".contains(byte)),
        "the key {} has a line break or a zero byte, so no line can name it; use --json",
        escaped(&key.0)
    );
    Ok(key.0.clone())
}

pub(crate) fn export(args: ExportArgs) -> Result<ExitCode> {
    let (is_piped, name) = (args.file == Path::new("-"), args.file.display());
    ensure!(!(is_piped && (args.resume || args.json)), "--resume and --json need a file");
    ensure!(
        is_piped || args.resume || !args.file.exists(),
        "{name} exists; name a new file, or go on with --resume"
    );
    let given = args.kept_by.as_ref().map_or(&args.contact.nodes[..], std::slice::from_ref);
    let found = args.contact.find_among(given)?;
    let mut cluster = args.contact.bulk(&found);
    if args.kept_by.is_some() {
        cluster = cluster.and_then(|it| it.only_of(found.nodes[0]));
    }
    let mut cluster = match cluster {
        Ok(cluster) => cluster,
        Err(error) => return fail(&error, args.json),
    };
    let mut export = Export::new(&cluster, &args.prefix);
    let file = (!is_piped).then(|| open(&args.file, &mut export, &mut cluster)).transpose();
    let file = file.with_context(|| format!("cannot export to {name}"))?;
    let progress = progress(&args.file)?;
    let mut work = || {
        while let Some(lines) = export.step(&mut cluster)? {
            ensure!(!is_interrupted(), "interrupted");
            match file.as_ref() {
                Some(mut file) => file.write_all(lines.as_bytes())?,
                None => progress.suspend(|| say(lines))?,
            }
            progress.set_position(export.keys);
        }
        Ok(())
    };
    let done = work();
    progress.finish_and_clear();
    tell_missed(&cluster);
    // If the sync fails, tell the user to start again instead of resuming. The page cache may still
    // show lines that never reached the disk, and `--resume` would take them as written.
    if let Some(Err(error)) = file.as_ref().map(File::sync_all) {
        let advice = "delete it, and export to a new file on a working disk";
        return fail(&anyhow!("{name} may not be on disk: {error}; {advice}"), args.json);
    }
    match done {
        Ok(()) if args.json => {
            say(format_args!("{}\n", json!({ "keys": export.keys, "without": cluster.missed() })))?
        }
        Ok(()) => tell(format_args!("keys exported: {}", export.keys)),
        Err(error) if is_piped => return exit(Err(error), false),
        Err(error) => {
            return fail(
                &anyhow!("{name} is not whole: {error:#}; go on with --resume"),
                args.json,
            );
        }
    }
    Ok(ExitCode::SUCCESS)
}

/// Creates the export file, or reopens that of an interrupted export. An existing file is truncated
/// after its last complete line, so that the export can append to it.
fn open(path: &Path, export: &mut Export, cluster: &mut Bulk) -> Result<File> {
    let file = dynamo_text_files::private::open(
        path,
        File::options().read(true).append(true).create(true),
    )?;
    match file.try_lock() {
        Ok(()) => {}
        Err(TryLockError::WouldBlock) => bail!("another export writes it"),
        Err(TryLockError::Error(error)) => tell(format_args!(
            "warning: cannot lock {}: {error}; run only one export to it at a time",
            path.display()
        )),
    }
    file.set_len(export.resume(&mut BufReader::new(&file), cluster)?)?;
    // Sync the folder too, so that the file's name survives a power cut.
    let synced = File::open(path.with_file_name(".")).and_then(|folder| folder.sync_all());
    synced.map_err(|error| {
        anyhow!("its folder cannot be synced: {error}; name a file in another folder")
    })?;
    Ok(file)
}

/// Creates a progress bar that counts keys. Also catches Ctrl-C, so that the command stops after
/// the current page of keys. If `file` is `-`, Ctrl-C still exits immediately, because a pipe could
/// block.
pub(super) fn progress(file: &Path) -> Result<ProgressBar> {
    if file != Path::new("-") {
        heed_interruptions()?;
    }
    Ok(ProgressBar::new_spinner()
        .with_style(ProgressStyle::with_template("{human_pos} keys  {elapsed}")?))
}

fn tell_missed(cluster: &Bulk) {
    for name in cluster.missed() {
        tell(format_args!(
            "read without {name}, which is down or refilling: other nodes have its acknowledged writes"
        ));
    }
}

fn exit(result: Result<()>, json: bool) -> Result<ExitCode> {
    match result {
        Err(error) if !is_closed_output(&error) => fail(&error, json),
        other => other.map(|()| ExitCode::SUCCESS),
    }
}
