//! The `dynamo` command line, with one file for each subcommand (verb). A subcommand parses its
//! arguments, calls a library and prints the result.

pub mod bench;
mod completions;
pub mod contexts;
#[cfg(feature = "verify")]
mod experiments;
pub mod export;
mod help;
mod log;
mod operate;
mod plot;
mod program;
#[cfg(feature = "verify")]
pub mod report;
mod settings;
mod signals;
mod spelling;
mod terminal;
mod unused;
#[cfg(feature = "verify")]
mod verify;

/// An empty stand-in for the module `verify`. A build without the feature `verify`, as used in
/// production, has no subcommands for checking, simulating or fault injection.
#[cfg(not(feature = "verify"))]
mod verify {
    #[derive(clap::Subcommand)]
    pub(super) enum Ask {}
    pub(super) type Test = Ask;

    impl Ask {
        pub(super) fn run(self) -> anyhow::Result<std::process::ExitCode> {
            match self {}
        }
    }
}

pub(crate) use dynamo_protocol::words::hex;

use anyhow::Context as _;
use clap::{FromArgMatches as _, Parser, Subcommand};
use comfy_table::{ContentArrangement, Table, presets};
use dynamo_protocol::variant::Protocol;
use dynamo_protocol::words::visible;
use etcetera::base_strategy::Xdg;
use std::ffi::OsString;
use std::fmt::Display;
use std::fs;
use std::io::{ErrorKind, Write as _};
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::atomic::{AtomicBool, Ordering};

/// Amazon's Dynamo as a Stateright model and a store: model-checked, simulated and run over UDP.
#[derive(Parser)]
#[command(name = "dynamo", version = env!("DYNAMO_VERSION"), max_term_width = 100)]
#[command(subcommand_value_name = "VERB")]
struct Cli {
    #[command(subcommand)]
    verb: Verb,
}

/// The subcommands, in the order in which `dynamo --help` lists them within its sections.
#[derive(Subcommand)]
enum Verb {
    #[command(flatten)]
    Ask(verify::Ask),
    Cluster(operate::cluster::ClusterArgs),
    Node(operate::node::NodeArgs),
    Put(operate::put::PutArgs),
    Get(operate::get::GetArgs),
    Delete(operate::put::DeleteArgs),
    Keys(operate::bulk::KeysArgs),
    Export(operate::bulk::ExportArgs),
    Import(operate::import::ImportArgs),
    Restore(operate::import::RestoreArgs),
    Resp(operate::resp::RespArgs),
    Secrets(operate::secrets::SecretsArgs),
    Status(operate::status::StatusArgs),
    Admin(operate::admin::AdminArgs),
    Ring(operate::ring::RingArgs),
    Bench(operate::bench::BenchArgs),
    #[command(flatten)]
    Test(verify::Test),
    Completions(completions::CompletionsArgs),
}

impl Verb {
    fn run(self) -> anyhow::Result<ExitCode> {
        match self {
            Verb::Ask(verb) => verb.run(),
            Verb::Cluster(args) => operate::cluster::run(args),
            Verb::Node(args) => operate::node::run(args),
            Verb::Put(args) => operate::put::run(args),
            Verb::Get(args) => operate::get::run(args),
            Verb::Delete(args) => operate::put::delete(args),
            Verb::Keys(args) => operate::bulk::keys(args),
            Verb::Export(args) => operate::bulk::export(args),
            Verb::Import(args) => operate::import::import(args),
            Verb::Restore(args) => operate::import::restore(args),
            Verb::Resp(args) => operate::resp::run(args),
            Verb::Secrets(args) => operate::secrets::run(args),
            Verb::Bench(args) => operate::bench::run(args),
            Verb::Status(args) => operate::status::run(args),
            Verb::Admin(args) => operate::admin::run(args),
            Verb::Ring(args) => operate::ring::run(args),
            Verb::Test(verb) => verb.run(),
            Verb::Completions(args) => completions::run(args),
        }
    }
}

/// Parses the command line, and warns of flags that have no effect.
fn parse(mut words: Vec<OsString>) -> Result<Cli, clap::Error> {
    let mut command = help::command();
    spelling::normalise(&command, &mut words);
    let matches = command.try_get_matches_from_mut(words)?;
    if let Some(verb) =
        matches.subcommand_name().filter(|verb| program::SHIPPED_ONLY.contains(verb))
        && let Err(error) = program::refuse_variant(&format!("`{verb}`"))
    {
        return Err(clap::Error::raw(
            clap::error::ErrorKind::InvalidSubcommand,
            format!("{error}\n"),
        ));
    }
    unused::warnings(&command, &matches).into_iter().for_each(tell);
    Cli::from_arg_matches(&matches)
}

/// Runs the command `dynamo` with the arguments of this process, and returns its exit code. Its
/// nodes and models run `protocol`.
pub fn main(protocol: Protocol) -> ExitCode {
    program::choose(protocol);
    let json = std::env::args_os().take_while(|word| word != "--").any(|word| word == "--json");
    let result = match parse(std::env::args_os().collect()) {
        Ok(cli) => cli.verb.run(),
        Err(error) if json && error.use_stderr() => Err(anyhow::anyhow!(first_sentence(&error))),
        Err(error) => {
            let _ = error.print();
            return if error.use_stderr() { BAD_USAGE.into() } else { ExitCode::SUCCESS };
        }
    };
    let code = match result {
        Ok(code) => code,
        Err(error) if is_closed_output(&error) => CLOSED_OUTPUT.into(),
        Err(error) => {
            if !json || say_error(&error).is_err() {
                tell(format_args!("error: {error:#}"));
            }
            BAD_USAGE.into()
        }
    };
    log::finish();
    code
}

static INTERRUPTED: AtomicBool = AtomicBool::new(false);

/// Catches Ctrl-C from now on. Long work must call [`is_interrupted`] regularly and stop.
fn heed_interruptions() -> anyhow::Result<()> {
    signals::on_stop(interrupt)
}

/// Asks all long-running work in this process to stop, just as Ctrl-C does.
fn interrupt() {
    INTERRUPTED.store(true, Ordering::Relaxed);
}

fn is_interrupted() -> bool {
    INTERRUPTED.load(Ordering::Relaxed)
}

/// Warns if two zone names are so similar that one is probably a typo. A process prints these
/// warnings only once.
fn warn_of_zones<'a>(zones: impl IntoIterator<Item = &'a String>) {
    static HAS_WARNED: AtomicBool = AtomicBool::new(false);
    let warnings = dynamo_text_files::spelling::similar_zones(zones);
    if !warnings.is_empty() && !HAS_WARNED.swap(true, Ordering::Relaxed) {
        warnings.iter().for_each(|warning| tell(format_args!("warning: {warning}")));
    }
}

/// Returns the first sentence of a clap error, without the usage text that follows.
fn first_sentence(error: &clap::Error) -> String {
    let text = error.render().to_string();
    let lines = text.lines().take_while(|line| !line.trim().is_empty());
    let sentence = lines.map(str::trim).collect::<Vec<_>>().join(" ");
    sentence.trim_start_matches("error: ").into()
}

/// Creates a table with borders. Its cells wrap, so that the table is at most [`terminal::width`]
/// wide.
fn table<'a>(header: impl IntoIterator<Item = &'a str>) -> Table {
    let mut table = Table::new();
    table.load_style(presets::UTF8_FULL_CONDENSED).set_header(header);
    table.set_content_arrangement(ContentArrangement::Dynamic).set_width(terminal::width());
    table
}

/// Converts `cells` to the texts of a table row. Escapes unprintable characters, which a name from
/// the user may contain.
fn cells(cells: impl IntoIterator<Item: Display>) -> Vec<String> {
    cells.into_iter().map(|cell| visible(&cell.to_string())).collect()
}

/// Escapes the control characters below U+0020 in `text`, except tabs and line breaks. This stops a
/// name from a file or a node from recolouring or erasing the terminal's output.
fn harmless(text: impl Display) -> String {
    let is_obeyed = |letter: char| letter < ' ' && !"\t\n\r".contains(letter);
    let text = text.to_string();
    if !text.contains(is_obeyed) {
        return text;
    }
    Vec::from_iter(text.split('\n').map(visible)).join("\n")
}

fn say(text: impl Display) -> anyhow::Result<()> {
    say_bytes(harmless(text).as_bytes())
}

fn say_bytes(bytes: &[u8]) -> anyhow::Result<()> {
    let mut out = std::io::stdout().lock();
    out.write_all(bytes).and_then(|()| out.flush()).context("cannot write to standard output")
}

/// Prints a line on standard error, or nothing if standard error is closed.
fn tell(text: impl Display) {
    let _ = log::StandardError.write_all((harmless(text) + "\n").as_bytes());
}

fn write(file: &Path, content: impl AsRef<[u8]>) -> anyhow::Result<()> {
    fs::write(file, content).with_context(|| format!("cannot write {}", file.display()))
}

/// Returns this program's folder within one of the user's XDG folders, which `choose` selects.
fn user_folder(choose: fn(&Xdg) -> Option<PathBuf>) -> Option<PathBuf> {
    Some(choose(&Xdg::new().ok()?)?.join("dynamo"))
}

/// Prints an error that came from a cluster or node, and returns exit code 1. Do not use this for
/// bad usage or input: return `Err` instead, which gives exit code 64.
fn fail(error: &anyhow::Error, json: bool) -> anyhow::Result<ExitCode> {
    if json {
        say_error(error)?
    } else {
        tell(format_args!("error: {error:#}"))
    }
    Ok(ExitCode::FAILURE)
}

/// Prints an error in the form that `--json` uses: one object on standard output.
fn say_error(error: &anyhow::Error) -> anyhow::Result<()> {
    say(format_args!("{}\n", serde_json::json!({ "error": format!("{error:#}") })))
}

/// Whether `error` says that the reader of standard output has closed it.
fn is_closed_output(error: &anyhow::Error) -> bool {
    error.downcast_ref().is_some_and(|error: &std::io::Error| error.kind() == ErrorKind::BrokenPipe)
}

/// The exit code that shells report for a program killed by SIGPIPE: 128 + 13.
const CLOSED_OUTPUT: u8 = 141;

/// The exit code for bad usage or input: `EX_USAGE` in `sysexits.h`.
const BAD_USAGE: u8 = 64;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nothing_in_a_line_hides_the_rest_of_it() {
        assert_eq!(visible("käse \u{202e}\n1"), "käse \\u{202e}\\n1");
    }
}
