//! `dynamo put` and `dynamo delete`: write a key.

use super::connect::{ConnectArgs, Found};
use super::levels::WriteLevel;
use super::{replicas, say, tell};
use crate::contexts::Loaded;
use anyhow::{Context, Result, bail};
use dynamo_protocol::ids::{Key, Value};
use dynamo_protocol::limits::MAX_VALUE_BYTES;
use dynamo_protocol::message::{Refusal, Replicas};
use dynamo_protocol::versions;
use dynamo_protocol::words::escaped;
use dynamo_udp::client::{self, Client, PutError};
use serde_json::json;
use std::ffi::OsString;
use std::fs::File;
use std::io::{IsTerminal as _, Read};
use std::os::unix::ffi::OsStrExt;
use std::path::PathBuf;
use std::process::ExitCode;

/// Write a key.
///
/// The value is stored byte for byte. A put replaces the values that were read before it, and no
/// others. That read is done by --replace, by a `dynamo get` with the same --context, or by one that
/// has printed to this terminal. A concurrent write stays as a sibling. Without a read the put is blind: it replaces nothing, and
/// its value becomes a sibling of the current ones. With `vector-clock` or `last-writer-wins`, any
/// put can replace a value that was not read.
#[derive(clap::Args)]
#[command(after_help = "\
Exit codes: 0 stored, 1 refused, or the outcome is unknown, 64 bad usage or input.

Examples:
  dynamo put cart apples --replace --w all
  date | dynamo put now -
  dynamo put temperature -- -5")]
pub(crate) struct PutArgs {
    /// The key
    key: OsString,
    /// The value; `-` reads it from standard input
    #[arg(required_unless_present = "file", conflicts_with = "file")]
    value: Option<OsString>,
    /// Read the value from a file; `-` is standard input
    #[arg(long, value_name = "FILE")]
    file: Option<PathBuf>,
    /// Read the key first, and replace all values that the read returns
    #[arg(long, conflicts_with_all = ["context", "no_context"])]
    replace: bool,
    #[command(flatten)]
    level: WriteLevel,
    #[command(flatten)]
    connect: ConnectArgs,
}

/// Delete a key.
///
/// The command reads the key, and removes the values that it finds. After a `dynamo get` of the key
/// in this terminal, it refuses to remove a value that this get has not shown. With --context, it
/// removes only the values of that get. A concurrent write stays as a sibling. With dotted
/// versions and without --context, it writes nothing for a key that was never written.
#[derive(clap::Args)]
#[command(after_help = "\
Exit codes: 0 stored or not found, 1 refused, or the outcome is unknown, 64 bad usage or input.

Examples:
  dynamo delete cart
  dynamo get cart --context seen; dynamo delete cart --context seen")]
pub(crate) struct DeleteArgs {
    /// The key
    key: OsString,
    /// Delete all values, even those that an earlier get has not shown
    #[arg(long, conflicts_with_all = ["context", "no_context"])]
    replace: bool,
    #[command(flatten)]
    level: WriteLevel,
    #[command(flatten)]
    connect: ConnectArgs,
}

pub(crate) fn run(args: PutArgs) -> Result<ExitCode> {
    let value = value(&args)?;
    write(&args.connect, &args.level, &Key(args.key.as_bytes().into()), Some(value), args.replace)
}

pub(crate) fn delete(args: DeleteArgs) -> Result<ExitCode> {
    write(&args.connect, &args.level, &Key(args.key.as_bytes().into()), None, args.replace)
}

/// Writes `value`, or deletes the key if `value` is `None`. With `replace`, reads the key first and
/// replaces the values found. Otherwise it replaces the values of the saved context.
fn write(
    connect: &ConnectArgs,
    level: &WriteLevel,
    key: &Key,
    value: Option<Value>,
    replace: bool,
) -> Result<ExitCode> {
    let contexts = connect.contexts(key);
    let loaded = if replace { None } else { contexts.load()? };
    let nodes = connect.find()?;
    let is_foreign =
        loaded.as_ref().is_some_and(|it| is_of_another_cluster(connect, &nodes, it, key));
    let loaded = loaded.filter(|_| !is_foreign);
    let mut client = connect.client(&nodes)?;
    client.set_write_level(level);
    client.set_read_level(level.of_replace());
    let saved = loaded.as_ref().map(|loaded| loaded.context.clone());
    let context = if replace && value.is_some() {
        read_key(connect, &mut client, key, true)
            .map(|present| Some(present.context))
            .context("--replace cannot read the key")
    } else if contexts.is_named() && (value.is_none() || (saved.is_none() && !is_foreign)) {
        saved
            .map(Some)
            .context("the file of --context has no get of this cluster; get the key again")
    } else if value.is_none() {
        let seen = if is_foreign {
            Seen::InAnotherCluster
        } else {
            saved.map_or(Seen::Nothing, Seen::Here)
        };
        context_of_delete(connect, &mut client, key, &seen)
    } else if is_foreign {
        check_blind_write(connect, &mut client, key).map(|()| None)
    } else {
        Ok(saved)
    };
    let context = match context {
        Ok(context) => context,
        Err(why) => return not_applied(connect, &format!("{why:#}")),
    };
    if value.is_none() && context.is_none() {
        contexts.forget();
        return nothing_to_delete(connect);
    }
    let blind = context.is_none();
    let written = match value {
        Some(value) => client.put(key, value, context),
        None => client.delete(key, context),
    };
    if let Err(PutError::Refused(Refusal::UNCONFIRMED)) = written
        && let Some(why) = connect.why_busy(client.node())
    {
        return not_applied(connect, &why);
    }
    // After a successful write, delete the saved context, because the values that it covers are
    // replaced. Otherwise the next put would send that outdated context. It would replace nothing,
    // and the user would not get the warning about a put without a context.
    if written.is_ok() && (loaded.is_some() || replace) {
        contexts.forget();
    }
    if connect.json {
        say(format_args!("{}\n", as_json(&written, blind)))?;
    } else {
        match &written {
            Ok(replicas) => tell_stored(connect, &client, replicas, blind),
            Err(error) => tell(error),
        }
    }
    if written.is_ok()
        && let Some(warning) = level.warning(key, || connect.layout_at(client.node()))
    {
        tell(warning);
    }
    Ok(if written.is_ok() { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

/// Says that the write is stored. A `blind` write has sent no context.
fn tell_stored(connect: &ConnectArgs, client: &Client, replicas: &Replicas, blind: bool) {
    let at = replicas::worth_telling(replicas, connect.verbose);
    let stored = at.map_or("stored".into(), |at| format!("stored at {at}"));
    if !blind {
        return tell(stored);
    }
    tell(blind_text(&stored, connect.layout_at(client.node()).and_then(|at| at.has_dots())));
    if !std::io::stdout().is_terminal() && connect.has_no_context_flag() {
        tell("to replace only what a get has read, give both the same --context FILE");
    }
}

/// What the last get of a key in this terminal has shown.
enum Seen {
    Nothing,
    Here(versions::Context),
    InAnotherCluster,
}

/// Reads the key, and returns the context with which a delete removes all its values, or `None` if
/// there is nothing to delete. `seen` is the result of the user's last `dynamo get` of the key in
/// this terminal. If there was such a get, and the key has a value that the get did not show, the
/// function fails. The user would otherwise delete a value without having seen it.
fn context_of_delete(
    connect: &ConnectArgs,
    client: &mut Client,
    key: &Key,
    seen: &Seen,
) -> Result<Option<versions::Context>> {
    let present = read_key(connect, client, key, true).context("cannot read the key")?;
    match seen {
        // The user's get saw versions that the read above has missed. Delete those versions too.
        Seen::Here(context)
            if context.descends(&present.context) && *context != present.context =>
        {
            Ok(Some(context.clone()))
        }
        _ if present.is_missing => Ok(None),
        Seen::Here(context) if *context == present.context => Ok(Some(present.context)),
        Seen::Here(_) | Seen::InAnotherCluster if present.has_value => {
            bail!(
                "the key has a value that your last get has not shown; get it again, or use --replace"
            )
        }
        _ => Ok(Some(present.context)),
    }
}

fn nothing_to_delete(connect: &ConnectArgs) -> Result<ExitCode> {
    if connect.json {
        say(format_args!("{}\n", json!({ "result": "not-found" })))?;
    } else {
        tell("not found: there is nothing to delete");
    }
    Ok(ExitCode::SUCCESS)
}

fn not_applied(connect: &ConnectArgs, why: &str) -> Result<ExitCode> {
    let why = format!("not applied: {why}");
    if connect.json {
        say(format_args!("{}\n", json!({ "result": "not-applied", "why": why })))?
    } else {
        tell(why)
    }
    Ok(ExitCode::FAILURE)
}

/// Whether the nodes' answers show that a saved context comes from a different cluster. If so,
/// prints a warning. If no node answers, the put will fail and report that.
fn is_of_another_cluster(connect: &ConnectArgs, nodes: &Found, loaded: &Loaded, key: &Key) -> bool {
    let read = &loaded.origin;
    let is_other =
        read.is_known() && read.is_other(&connect.origin(nodes, |here| read.is_same(here)));
    if is_other {
        eprintln!(
            "what was read of \"{}\" is of another cluster at these addresses, and is not used",
            escaped(&key.0)
        );
    }
    is_other
}

/// Fails if a blind write, which is one without a context, could replace a value that the user has
/// not read. Only dotted version vectors always keep such a value as a sibling (see
/// `dynamo museum A1`).
fn check_blind_write(connect: &ConnectArgs, client: &mut Client, key: &Key) -> Result<()> {
    let Present { context, has_value, .. } =
        read_key(connect, client, key, false).context("cannot read the key")?;
    if has_value && !matches!(context, versions::Context::Dotted(_)) {
        bail!(
            "the key has a value that you have not read, and with this cluster's versioning a \
             blind write can replace it; get the key first, or use --replace"
        );
    }
    Ok(())
}

/// What the read before a write has found.
struct Present {
    /// The context with which a put replaces all current siblings.
    context: versions::Context,
    has_value: bool,
    /// Whether the key has dotted versions, and no value or tombstone. A delete then does nothing.
    is_missing: bool,
}

/// Reads the key. With `needs_owner`, it fails if only fallbacks have answered, because the context
/// would then miss the owners' values.
fn read_key(
    connect: &ConnectArgs,
    client: &mut Client,
    key: &Key,
    needs_owner: bool,
) -> Result<Present> {
    let read = connect.get(client, key)?;
    let (has_value, is_missing) = (!read.values().is_empty(), read.leaves_nothing_to_delete());
    match read {
        read if read.misses_owners() && needs_owner => bail!("no owner of the key answered"),
        client::Read::Found { context, .. } | client::Read::NotFound { context, .. } => {
            Ok(Present { context, has_value, is_missing })
        }
        client::Read::QuorumUnavailable { got, need } => {
            bail!("only {got} of {need} replicas answered")
        }
        client::Read::TimedOut => {
            bail!("no node answered; is the cluster running, and with the same secrets?")
        }
    }
}

/// Returns the message for a successful blind put (one without a context). Its effect depends on
/// `has_dots`: whether the cluster uses dotted version vectors, or `None` if the node did not report
/// that.
fn blind_text(stored: &str, has_dots: Option<bool>) -> String {
    match has_dots {
        Some(true) => {
            format!("{stored}, blind: it replaces nothing (to overwrite, add --replace)")
        }
        Some(false) => format!(
            "{stored}, blind: with this cluster's versioning, it replaces values that you have not \
             read if they count as older (for all values, add --replace)"
        ),
        None => format!(
            "{stored}, blind: with dotted versions it replaces nothing, but with another versioning it \
             may (to be sure, add --replace)"
        ),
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

/// Reads up to `MAX_VALUE_BYTES + 1` bytes. The extra byte lets the caller detect a value that is
/// too long.
fn read(from: impl Read) -> std::io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    from.take(MAX_VALUE_BYTES as u64 + 1).read_to_end(&mut bytes)?;
    Ok(bytes)
}
