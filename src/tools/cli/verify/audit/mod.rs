//! `dynamo audit`: checks what real nodes did.

mod coverage;
mod difference;
mod history;
pub(super) mod journals;

use anyhow::Result;
use dynamo_models::scenario::Fault;
use std::path::PathBuf;
use std::process::ExitCode;

/// Check what real nodes did, from their journals or from a history of their clients
///
/// A node that keeps a journal (`dynamo node --journal DIR`) records its inputs and its store's
/// answers. The command gives the same inputs to the protocol core, and compares every effect and
/// every write. It reports the first step that differs. It also detects a disk that has lost or
/// changed a record. It also compares each step with the model that `dynamo prove` proves. Then it
/// checks the answers to clients.
///
/// --history reads the calls and answers of all clients, from `dynamo torture --history`, from
/// Jepsen (EDN or text), or from your own program (JSON). The store is a black box: its clocks are
/// not trusted. At the start, the store must be empty or each key must have the value given with
/// --initial. The file must contain every write to the keys that appear in it. docs/formats.md
/// explains the format.
#[derive(clap::Args)]
#[command(after_help = "\
Exit codes: 0 the nodes conform, or every judged promise holds for this history; 1 a node did something else than the core or the model, an answer in \
a journal violates what its settings guarantee, or an answer in a history breaks a promise; 2 a limit or Ctrl-C came first, or a part cannot be judged; 64 bad usage or input.

Examples:
  dynamo audit journals --steps | grep cart
  dynamo audit journals --from 1234 --key cart --save then.toml    # what could follow?
  dynamo audit --history store/latest/history.edn")]
pub(crate) struct AuditArgs {
    /// Journals of nodes: files, or folders with such files
    #[arg(value_name = "JOURNAL", required_unless_present = "history")]
    journals: Vec<PathBuf>,
    /// First print every step of all nodes, ordered by their messages and then by their clocks
    #[arg(long, conflicts_with_all = ["json", "history"])]
    steps: bool,
    /// Do not compare the steps with the proved model; the audit is then several times faster
    #[arg(long, conflicts_with = "history")]
    no_refinement: bool,
    /// If an answer violates a guarantee, find the shortest run of the model that violates it too,
    /// and write that run to this file
    #[arg(long, value_name = "FILE", conflicts_with_all = ["json", "history"])]
    minimise: Option<PathBuf>,
    /// List the kinds of step that occur in this scenario's state space but not in the journals
    #[arg(long, value_name = "SCENARIO", conflicts_with = "history")]
    coverage: Option<PathBuf>,
    /// Run the model checker, starting from the copies of one key (--key) that the nodes had after
    /// this step of the journals. Use --steps to see the step numbers
    #[arg(long, value_name = "STEP", requires_all = ["key", "save"], conflicts_with_all = ["json", "steps", "minimise", "coverage", "history"])]
    from: Option<u64>,
    /// The key for --from
    #[arg(long, value_name = "KEY", requires = "from")]
    key: Option<String>,
    /// With --from: write the scenario to this file, for `dynamo check`, `dynamo trace` and
    /// `dynamo web`
    #[arg(long, value_name = "FILE", requires = "from")]
    save: Option<PathBuf>,
    #[arg(help = format!("With --from: how many faults may happen after the step, of any kind except these: {}", Fault::unusual()))]
    #[arg(long, value_name = "N", requires = "from", default_value_t = 1, value_parser = clap::value_parser!(u8).range(0..=4))]
    faults: u8,
    /// Check this history of client requests and answers. `-` reads standard input
    #[arg(long, value_name = "FILE", conflicts_with = "journals")]
    history: Option<PathBuf>,
    /// With --history: the kind of store [default: inferred from the answers]
    #[arg(long, value_name = "KIND", requires = "history")]
    store: Option<history::Kind>,
    /// With --history: the value of each key at the start, or `nil` for an empty store [default:
    /// inferred from the first reads]
    #[arg(long, value_name = "VALUE", requires = "history", allow_negative_numbers = true)]
    initial: Option<String>,
    /// Print one JSON object
    #[arg(long)]
    json: bool,
}

pub(crate) fn run(args: AuditArgs) -> Result<ExitCode> {
    match &args.history {
        Some(history) => history::run(history, args.store, args.initial, args.json),
        None => journals::run(&args),
    }
}
