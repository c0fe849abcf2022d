//! `dynamo get`: read a key.

use super::connect::ConnectArgs;
use super::levels::ReadLevel;
use super::{fail, replicas, say, say_bytes, tell};
use crate::contexts::Origin;
use crate::hex;
use anyhow::{Context, Result, ensure};
use dynamo_protocol::ids::{self, Key};
use dynamo_protocol::versions::Written;
use dynamo_protocol::words::escaped;
use dynamo_protocol::words::shortened;
use dynamo_udp::client::Read;
use serde_json::{Value, json};
use std::ffi::OsString;
use std::fs;
use std::io::IsTerminal;
use std::os::unix::ffi::OsStringExt as _;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

/// The exit code when a key has several values and standard output is a file or a pipe. No value
/// is written in that case.
const CONFLICT: u8 = 2;

/// The exit code of a get that has failed, so that the key may or may not have a value.
const FAILED: u8 = 3;

/// Read a key.
///
/// If standard output is a file or a pipe, the value is written byte for byte. A terminal shows one
/// line per sibling, with control characters escaped.
///
/// Several values are a conflict: their writers did not know of each other. On a terminal, or
/// with --into or --json, the command outputs all siblings. Otherwise a conflict outputs nothing.
///
/// The read's context tells a later put which values to replace. On a terminal, it is saved for the
/// next write of the key in that terminal. A script gives the get and the put the same --context
/// FILE. Commands that run concurrently each need their own file.
#[derive(clap::Args)]
#[command(after_help = "\
Exit codes: 0 found, 1 the key has no value, 2 a file or a pipe got nothing because of siblings, 3 the get \
has failed, 64 bad usage or input.

Examples:
  dynamo get photo > cat.jpg
  n=$(dynamo get count --context seen) && dynamo put count $((n + 1)) --context seen
  dynamo get cart --r all --json --node 127.0.0.1:7402")]
pub(crate) struct GetArgs {
    /// The key
    key: OsString,
    /// Write each sibling to a file (1, 2, ...) in this new or empty folder, and print the files'
    /// names
    #[arg(long, value_name = "FOLDER", conflicts_with = "json")]
    into: Option<PathBuf>,
    #[command(flatten)]
    level: ReadLevel,
    #[command(flatten)]
    connect: ConnectArgs,
}

pub(crate) fn run(args: GetArgs) -> Result<ExitCode> {
    let key = Key(args.key.into_vec());
    let contexts = args.connect.contexts(&key);
    contexts.check_replaceable()?;
    if let Some(folder) = &args.into {
        make_empty(folder)?;
    }
    contexts.forget();
    // With `--into`, save the context only if `--context` names a file. The terminal does not show
    // the values, so a later put there must not replace them. Also, the parallel jobs of a script
    // share one terminal, and would use each other's contexts.
    let contexts = if args.into.is_some() { contexts.only_named() } else { contexts };
    let nodes = args.connect.find()?;
    let mut client = args.connect.client(&nodes)?;
    client.set_read_level(&args.level);
    let read = match args.connect.get(&mut client, &key) {
        Ok(read) => read,
        Err(error) => return fail(&error, args.connect.json).map(|_| FAILED.into()),
    };
    let is_readable = args.connect.json || args.into.is_some() || std::io::stdout().is_terminal();
    if let Read::Found { siblings, .. } = &read
        && read.values().len() > 1
        && !is_readable
    {
        refuse(siblings);
        return Ok(CONFLICT.into());
    }
    // Save the context before printing the value: a program that reads the value from a pipe may
    // run `dynamo put` immediately.
    if let Read::Found { context, .. } | Read::NotFound { context, .. } = &read {
        let origin = contexts.are_kept().then(|| args.connect.origin(&nodes, Origin::is_known));
        match contexts.store_with(context, origin.unwrap_or_default()) {
            Err(error) if !contexts.is_named() => {
                tell(format_args!("{error:#}. The next put is blind"));
            }
            stored => stored?,
        }
    }
    let printed = match &args.into {
        _ if args.connect.json => say(format_args!("{}\n", as_json(&read))),
        into => print(&read, into.as_deref(), args.connect.verbose, contexts.next_write()),
    };
    if printed.is_err() {
        contexts.forget();
    }
    printed?;
    Ok(match read {
        Read::Found { .. } => ExitCode::SUCCESS,
        Read::NotFound { .. } if !read.is_in_doubt() => ExitCode::FAILURE,
        _ => FAILED.into(),
    })
}

/// Creates the folder for `--into`. Fails if the folder already contains files, because those would
/// be mistaken for siblings.
fn make_empty(folder: &Path) -> Result<()> {
    let name = || format!("cannot use the folder {}", folder.display());
    fs::create_dir_all(folder).with_context(name)?;
    let is_empty = fs::read_dir(folder).with_context(name)?.next().is_none();
    ensure!(is_empty, "{} is not empty; name a new folder", folder.display());
    Ok(())
}

/// Prints an error that explains why several siblings cannot be written to a file or pipe. The
/// caller saves no context in this case. Otherwise a script that ignores the error could replace
/// siblings that it has never seen.
fn refuse(siblings: &[Written]) {
    tell(format_args!(
        "error: {} siblings, and a file or pipe takes one value; get them with --into FOLDER or --json",
        siblings.len()
    ));
    for written in siblings {
        tell(format_args!("  {}", shortened(&line(written), 60)));
    }
    tell(
        "Blind or concurrent writes leave siblings. To keep one value: dynamo put KEY VALUE --replace",
    );
}

/// Prints the result. `put` is a phrase that tells the user which put replaces these values.
fn print(read: &Read, into: Option<&Path>, verbose: bool, put: &str) -> Result<()> {
    match read {
        Read::Found { siblings, .. } => {
            match (into, read.values().as_slice()) {
                (Some(folder), values) => write_files(folder, values)?,
                (None, [value]) if !std::io::stdout().is_terminal() => say_bytes(&value.0)?,
                (None, [value]) => say(escaped(&value.0) + "\n")?,
                (None, _) => {
                    let lines = siblings.iter().map(|written| line(written) + "\n");
                    say(lines.collect::<String>())?;
                }
            }
            if read.values().len() > 1 {
                tell(format_args!("{} siblings; {put} replaces them all", siblings.len()));
            }
        }
        Read::NotFound { .. } if read.is_in_doubt() => {
            tell("not found, but no owner of the key answered, so it may have a value");
        }
        Read::NotFound { deletes, .. } if deletes.is_empty() => tell("not found"),
        Read::NotFound { .. } => tell("not found: deleted"),
        Read::QuorumUnavailable { got, need } => {
            tell(format_args!("quorum unavailable: {got} of {need} replicas answered"));
        }
        Read::TimedOut => {
            tell("timed out: no node answered; is the cluster running, and with the same secrets?")
        }
    }
    if let Read::Found { replicas, .. } | Read::NotFound { replicas, .. } = read
        && let Some(text) = replicas::worth_telling(replicas, verbose)
    {
        tell(format_args!("answered by {text}"));
    }
    Ok(())
}

fn write_files(folder: &Path, values: &[&ids::Value]) -> Result<()> {
    for (value, number) in values.iter().zip(1..) {
        let file = folder.join(format!("{number}"));
        let written = dynamo_text_files::private::write(&file, &value.0);
        written.with_context(|| format!("cannot write {}", file.display()))?;
        say(format_args!("{}\n", file.display()))?;
    }
    Ok(())
}

fn line(written: &Written) -> String {
    written.value.as_ref().map_or_else(|| "(deleted)".into(), |value| escaped(&value.0))
}

fn as_json(read: &Read) -> Value {
    match read {
        Read::Found { siblings, replicas, .. } => json!({
            "result": "found",
            "siblings": siblings.iter().map(sibling).collect::<Vec<_>>(),
            "replicas": replicas::as_json(replicas),
        }),
        Read::NotFound { deletes, replicas, .. } => {
            let mut missing = json!({
                "result": "not-found",
                "deleted": !deletes.is_empty(),
                "replicas": replicas::as_json(replicas),
            });
            if read.is_in_doubt() {
                missing["in-doubt"] = true.into();
            }
            missing
        }
        Read::QuorumUnavailable { got, need } => {
            json!({ "result": "quorum-unavailable", "got": got, "need": need })
        }
        Read::TimedOut => json!({ "result": "timed-out" }),
    }
}

fn sibling(written: &Written) -> Value {
    let by = written.by.to_string();
    match written.value.as_ref().map(|value| (std::str::from_utf8(&value.0), &value.0)) {
        None => json!({ "by": by, "deleted": true }),
        Some((Ok(text), _)) => json!({ "by": by, "value": text }),
        Some((Err(_), bytes)) => json!({ "by": by, "hex": hex(bytes) }),
    }
}
