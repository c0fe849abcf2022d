//! `dynamo put` and `dynamo delete`: write a key.

use super::connect::ConnectArgs;
use super::{replicas, say};
use anyhow::{Context, Result, bail};
use dynamo_node::client::PutError;
use dynamo_protocol::ids::{Key, Value};
use dynamo_protocol::limits::MAX_VALUE_BYTES;
use dynamo_protocol::message::Replicas;
use serde_json::json;
use std::ffi::OsString;
use std::fs::File;
use std::io::Read;
use std::os::unix::ffi::OsStrExt;
use std::path::PathBuf;
use std::process::ExitCode;

/// Write a key.
///
/// The value is stored byte for byte. If this shell or script has read the key, the put replaces all siblings that
/// it has read; what others have written since stays as a sibling. If it has not read the key, the put is blind: it
/// replaces nothing.
#[derive(clap::Args)]
#[command(after_help = "\
Exit codes: 0 stored, 1 refused, or nobody knows whether it was applied, 64 bad usage or input.

Examples:
  dynamo put cart apples
  date | dynamo put now -
  dynamo put temperature -- -5")]
pub(crate) struct PutArgs {
    /// The key
    key: String,
    /// The value; `-` reads it from standard input
    #[arg(required_unless_present = "file", conflicts_with = "file")]
    value: Option<OsString>,
    /// Read the value from a file; `-` is standard input
    #[arg(long, value_name = "FILE")]
    file: Option<PathBuf>,
    #[command(flatten)]
    connect: ConnectArgs,
}

/// Delete a key.
///
/// The delete removes the siblings that this shell or script has read. If it has not read the key, the delete is
/// blind: it removes nothing.
#[derive(clap::Args)]
#[command(after_help = "\
Exit codes: 0 stored, 1 refused, or nobody knows whether it was applied, 64 bad usage or input.

Example:
  dynamo get cart; dynamo delete cart")]
pub(crate) struct DeleteArgs {
    /// The key
    key: String,
    #[command(flatten)]
    connect: ConnectArgs,
}

pub(crate) fn run(args: PutArgs) -> Result<ExitCode> {
    let value = value(&args)?;
    write(&args.connect, &args.key, Some(value))
}

pub(crate) fn delete(args: DeleteArgs) -> Result<ExitCode> {
    write(&args.connect, &args.key, None)
}

/// Writes `value`, or deletes the key, over what this shell or script has read.
fn write(connect: &ConnectArgs, key: &str, value: Option<Value>) -> Result<ExitCode> {
    let contexts = connect.contexts(key);
    let loaded = contexts.load()?.filter(|loaded| {
        let read = loaded.origin();
        // If no node answers, the put will say so.
        let is_same =
            !read.is_known() || !read.is_other(&connect.origin(|here| read.is_same(here)));
        if !is_same {
            eprintln!(
                "what was read of {key:?} is of another cluster at these addresses, and is not used"
            );
        }
        is_same
    });
    let context = loaded.as_ref().map(|loaded| loaded.context.clone());
    let blind = context.is_none();
    let (mut client, name) = (connect.client()?, Key::from(key));
    let is_delete = value.is_none();
    let written = match value {
        Some(value) => client.put(&name, value, context),
        None => client.delete(&name, context),
    };
    if let (Ok(_), Some(used)) = (&written, &loaded) {
        contexts.clear(used);
    }
    if connect.json {
        say(format_args!("{}\n", as_json(&written, blind)))?;
    } else {
        print(&written, connect.verbose, blind, is_delete);
    }
    Ok(if written.is_ok() { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

fn print(written: &Result<Replicas, PutError>, verbose: bool, blind: bool, is_delete: bool) {
    let replicas = match written {
        Ok(replicas) => replicas,
        Err(error) => return eprintln!("{error}"),
    };
    let at = replicas::worth_telling(replicas, verbose).map(|text| format!(" at {text}"));
    let at = at.unwrap_or_default();
    let here = "get the key first in this shell or script";
    match (blind, is_delete) {
        (true, true) => {
            eprintln!("stored{at}, blind: it deletes nothing (to delete what is there, {here})");
        }
        (true, false) => eprintln!("stored{at}, blind: it replaces nothing (to replace, {here})"),
        (false, _) => eprintln!("stored{at}"),
    }
}

fn as_json(written: &Result<Replicas, PutError>, blind: bool) -> serde_json::Value {
    match written {
        Ok(replicas) => {
            let replicas = replicas::as_json(replicas);
            json!({ "result": "stored", "blind": blind, "replicas": replicas })
        }
        Err(error @ PutError::MaybeApplied(_)) => {
            json!({ "result": "maybe-applied", "why": error.to_string() })
        }
        Err(error) => json!({ "result": "not-applied", "why": error.to_string() }),
    }
}

fn value(args: &PutArgs) -> Result<Value> {
    let source = args.file.as_ref().map(|file| file.as_os_str()).or(args.value.as_deref());
    let bytes = match (&args.file, source.unwrap_or_default().as_bytes()) {
        (_, b"-") => read(std::io::stdin().lock()).context("cannot read standard input")?,
        (Some(file), _) => {
            let name = || format!("cannot read {}", file.display());
            read(File::open(file).with_context(name)?).with_context(name)?
        }
        (None, value) => value.into(),
    };
    if bytes.len() > MAX_VALUE_BYTES {
        bail!("the value is longer than {MAX_VALUE_BYTES} bytes; split it");
    }
    Ok(Value(bytes))
}

/// Reads at most one byte more than a value may have.
fn read(from: impl Read) -> std::io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    from.take(MAX_VALUE_BYTES as u64 + 1).read_to_end(&mut bytes)?;
    Ok(bytes)
}
