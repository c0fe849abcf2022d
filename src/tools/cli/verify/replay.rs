//! `dynamo replay`: replays a trace of the model in the simulator and on real nodes.

use super::{heed_interruptions, is_interrupted, judged, say, scenarios, tell};
use crate::{program, table};
use anyhow::{Context as _, bail};
use dynamo_models::cluster_model::{Action, ClusterModel};
use dynamo_models::scenario::{Batches, Scenario};
use dynamo_models::trace::json::{DIGESTS_NOT_COMPARED, FORMAT, READABLE_FORMATS};
use dynamo_models::trace::{Mismatch, Trace, TraceFile, replay_with};
use dynamo_protocol::ids::NodeId;
use dynamo_testbed::replay::{Venue, replay};
use dynamo_text_files::quoted;
use indicatif::{ProgressBar, ProgressStyle};
use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};
use serde_json::json;
use std::io::{BufRead as _, IsTerminal as _};
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::{Duration, Instant};

/// Repeat runs of the model in the simulator and on real node processes, and compare every node.
///
/// A trace says in which order messages arrive, timers fire, and nodes crash. After each step, the
/// memory and disk of every node must match the model. They are compared by their digests. On `udp`
/// the nodes are processes with real sockets and disks; a crash is `kill -9`.
#[derive(clap::Args)]
#[command(after_help = "\
Exit codes: 0 everything is equal, 1 a step differs or is unsupported, 2 Ctrl-C came first, or today's core \
differs from the version that saved the trace, 64 bad usage or input.

Examples:
  dynamo replay hint.json --on udp --step        # from dynamo trace ... --save hint.json
  dynamo replay museum.json                      # from dynamo museum --json > museum.json
  dynamo replay hints --runs 1000 --on sim       # random runs")]
pub(crate) struct ReplayArgs {
    /// Trace files (from `dynamo trace --save`, or from `--json` of check, museum and theorems), or
    /// scenarios. For a scenario, random runs are generated and replayed
    #[arg(value_name = "TRACE|SCENARIO", required = true)]
    files: Vec<PathBuf>,
    /// Where to replay the runs [default: everywhere]
    #[arg(long, value_enum, value_name = "WHERE", value_delimiter = ',')]
    on: Vec<Venue>,
    /// Number of random runs of each scenario
    #[arg(long, value_name = "N", default_value_t = 10, value_parser = clap::value_parser!(u64).range(1..))]
    runs: u64,
    /// Longest random run, in steps
    #[arg(long, value_name = "N", default_value_t = 100)]
    steps: usize,
    /// Seed of the first random run. Each further run uses the next seed
    #[arg(long, default_value_t = 0)]
    seed: u64,
    /// Show each step with what it changes, and wait for Enter
    #[arg(long)]
    step: bool,
    /// Print one JSON object for each trace
    #[arg(long)]
    json: bool,
}

struct Replayed {
    title: String,
    property: Option<String>,
    /// The command that repeats a random run.
    command: Option<String>,
    steps: usize,
    /// Whether the digests in the file were compared with the model.
    has_compared_digests: bool,
    /// For each place of replay (model, simulator or real nodes): how long the replay took, or why
    /// it stopped.
    results: Vec<(Venue, Result<Duration, ReplayFailure>)>,
}

struct ReplayFailure {
    /// The first difference from the model.
    error: anyhow::Error,
    /// `Some` if the failed step is one that the simulator or real nodes are known not to support,
    /// with the reason. The difference from the model then does not indicate a bug in a node.
    unsupported: Option<String>,
}

impl ReplayFailure {
    /// Returns the steps that the file stores, if the replay has failed only because another version
    /// or program wrote the file.
    fn steps_of_other_version(&self) -> Option<&str> {
        self.error.downcast_ref().and_then(Mismatch::stored_steps)
    }
}

/// Explains a failed replay, if `venue` is known not to support the failed step. `matched` is the
/// number of steps that matched the model before it. Returns `None` if no known limitation applies.
fn unsupported(trace: &Trace, venue: Venue, matched: usize) -> Option<String> {
    let scenario = trace.model.scenario();
    if scenario.batches != Batches::Shipped {
        return Some("real nodes have other sizes than `batches = \"small\"`".into());
    }
    let step = trace.steps.get(matched)?;
    let mut nodes = (0..trace.nodes() as u64).filter_map(|node| step.after.up(NodeId(node)));
    let refuses_backup = scenario.cluster.reap && nodes.any(|node| !node.is_started());
    let has_late_trees =
        scenario.cluster.policy.unsafe_choices().any(|choice| choice == ("tree-update", "later"));
    let panics = trace.model.panic_in(trace.before(matched), &step.action).is_some();
    let reason = match (&step.action, venue) {
        _ if panics => "a real node exits when its variant panics",
        (Action::ExpireTombstones(_) | Action::ExpireHint { .. }, _) => {
            "nothing expires on real nodes"
        }
        (_, Venue::Udp) if refuses_backup => "a real node exits when it refuses a backup",
        (Action::Recover(_), Venue::Udp) if has_late_trees => {
            "a real node rebuilds its Merkle trees at each start"
        }
        _ => return None,
    };
    Some(format!("step {}, `{}`: {reason}", matched + 1, step.text))
}

pub(crate) fn run(args: ReplayArgs) -> anyhow::Result<ExitCode> {
    let venues = if args.on.is_empty() {
        <Venue as clap::ValueEnum>::value_variants().to_vec()
    } else {
        args.on.clone()
    };
    let binary = std::env::current_exe().context("cannot find my own binary")?;
    let runs: Vec<_> = args.files.iter().map(|path| args.runs(path)).collect::<Result<_, _>>()?;
    let runs: Vec<Run> = runs.into_iter().flatten().collect();
    heed_interruptions()?;
    let count = runs.len();
    let meter = match count {
        1 => ProgressBar::hidden(),
        count => ProgressBar::new(count as u64),
    };
    meter.set_style(ProgressStyle::with_template("{bar:30} {pos}/{len} {msg}")?);
    let mut all = Vec::new();
    for (command, file) in runs.into_iter().take_while(|_| !is_interrupted()) {
        let file = file();
        meter.set_message(file.scenario.title.clone());
        let replayed = Replayed::new(command, file, &venues, &binary, args.step);
        meter.suspend(|| match args.json {
            true => say(replayed.json()),
            false if count == 1 || !replayed.is_equal() || !replayed.has_compared_digests => {
                say(replayed.text())
            }
            false => Ok(()),
        })?;
        meter.inc(1);
        all.push(replayed);
    }
    meter.finish_and_clear();
    if count > 1 && !args.json {
        say(summary(&all, &venues))?;
    }
    let is_wrong = all.iter().any(|one| !one.is_equal() && one.steps_of_other_version().is_none());
    Ok(judged(is_wrong, all.len() == count && all.iter().all(Replayed::is_equal)))
}

/// A run to replay: the command that repeats it (for random runs only), and a function that creates
/// its trace. Traces are created lazily, because many random runs would not fit in memory.
type Run = (Option<String>, Box<dyn FnOnce() -> TraceFile>);

impl ReplayArgs {
    fn runs(&self, path: &Path) -> anyhow::Result<Vec<Run>> {
        if path.is_file() && !dynamo_text_files::has_ending(path, "toml") {
            let saved = |file| -> Run { (None, Box::new(move || file)) };
            return Ok(read(path)?.into_iter().map(saved).collect());
        }
        let mut runs = Vec::new();
        for file in scenarios::files(path)? {
            let model = ClusterModel::new(&scenarios::load(&file)?)?;
            crate::warn_of_zones(&model.scenario().placement.zones);
            // The command that repeats a run can refer to a built-in scenario by name, but needs
            // the path of any other scenario.
            let name = if path.exists() { quoted(&file) } else { Scenario::name_of(&file) };
            let steps = self.steps;
            runs.extend((self.seed..self.seed + self.runs).map(|seed| -> Run {
                let model = model.clone();
                let random = move || {
                    let mut dice = StdRng::seed_from_u64(seed);
                    let choose = |count| dice.random_range(0..count);
                    TraceFile::of(&Trace::random(&model, steps, choose))
                };
                let again = format!(
                    "{} replay {name} --runs 1 --steps {steps} --seed {seed}",
                    program::name()
                );
                (Some(again), Box::new(random))
            }));
        }
        Ok(runs)
    }
}

fn read(path: &Path) -> anyhow::Result<Vec<TraceFile>> {
    let found = TraceFile::all_in(&super::read(path)?).map_err(|error| {
        let what = if error.is_data() { "has a damaged trace" } else { "is not JSON" };
        anyhow::Error::new(error).context(format!("{} {what}", path.display()))
    })?;
    if let Some(other) =
        found.iter().find(|trace: &&TraceFile| !READABLE_FORMATS.contains(&trace.format))
    {
        bail!(
            "{} has a trace of format {}, and this version reads 2 and {FORMAT}: create it again with `dynamo trace --save`",
            path.display(),
            other.format
        );
    }
    if found.is_empty() {
        bail!(
            "{} holds no trace; write one with `dynamo trace SCENARIO --save FILE`",
            path.display()
        );
    }
    Ok(found)
}

impl Replayed {
    fn new(
        command: Option<String>,
        file: TraceFile,
        venues: &[Venue],
        binary: &Path,
        shows: bool,
    ) -> Replayed {
        let at = |trace: &Trace, venue: Venue| {
            let (started, mut matched) = (Instant::now(), 0);
            let mut watch = |step| {
                matched = step;
                if shows {
                    show(trace, venue, step)
                }
            };
            replay(trace, venue, binary, &mut watch).map(|()| started.elapsed()).map_err(|error| {
                ReplayFailure { error, unsupported: unsupported(trace, venue, matched) }
            })
        };
        let results = match replay_with(&file, &program::protocol()) {
            Ok(trace) => venues.iter().map(|&venue| (venue, at(&trace, venue))).collect(),
            Err(error) => {
                vec![(Venue::Model, Err(ReplayFailure { error: error.into(), unsupported: None }))]
            }
        };
        let (steps, has_compared_digests) = (file.steps.len(), file.has_comparable_digests());
        let (title, property) = (file.scenario.title, file.property);
        Replayed { title, property, command, steps, has_compared_digests, results }
    }

    fn is_equal(&self) -> bool {
        self.results.iter().all(|(_, result)| result.is_ok())
    }

    fn steps_of_other_version(&self) -> Option<&str> {
        self.results.iter().find_map(|(_, result)| result.as_ref().err()?.steps_of_other_version())
    }

    fn text(&self) -> String {
        let breaks = self.property.as_ref().map(|property| format!(" (breaks {property})"));
        let mut text =
            format!("{}{}: {} steps\n", self.title, breaks.unwrap_or_default(), self.steps);
        if let Some(steps) = self.steps_of_other_version() {
            text += steps;
        }
        for (venue, result) in &self.results {
            let result = match result {
                Ok(_) if *venue == Venue::Model && !self.has_compared_digests => {
                    "every action is possible".into()
                }
                Ok(_) => "after every step, every node is as in the model".into(),
                Err(ReplayFailure { unsupported: Some(why), .. }) => format!("unsupported: {why}"),
                Err(failure) if failure.steps_of_other_version().is_some() => {
                    format!("inconclusive: {}", failure.error)
                }
                Err(ReplayFailure { error, .. }) => format!("differs: {error:#}"),
            };
            text += &format!("  {:5}  {result}\n", venue.name());
        }
        if !self.has_compared_digests && self.steps_of_other_version().is_none() {
            text += &format!("  {DIGESTS_NOT_COMPARED}\n");
        }
        if let Some(command) = &self.command {
            text += &format!("  again: {command}\n");
        }
        text
    }

    fn json(&self) -> String {
        let result = |(venue, result): &(Venue, Result<Duration, ReplayFailure>)| {
            let on = venue.name();
            match result {
                Ok(took) => json!({ "on": on, "equal": true, "ms": took.as_secs_f64() * 1000.0 }),
                Err(ReplayFailure { error, unsupported }) => json!({
                    "on": on,
                    "equal": false,
                    "difference": format!("{error:#}"),
                    "unsupported": unsupported,
                }),
            }
        };
        let results: Vec<_> = self.results.iter().map(result).collect();
        let object = json!({
            "title": self.title,
            "property": self.property,
            "steps": self.steps,
            "digests-compared": self.has_compared_digests,
            "old-rules": [],
            "stored-steps": self.steps_of_other_version().map(|steps| Vec::from_iter(steps.lines())),
            "command": self.command,
            "results": results,
        });
        format!("{object}\n")
    }
}

/// Prints a step that matched the model, and waits for Enter in interactive use.
fn show(trace: &Trace, venue: Venue, step: usize) {
    let taken = trace.shown_step(&trace.steps[step - 1]);
    tell(format_args!("{step}  {}", taken.text));
    taken.events.iter().for_each(|event| tell(format_args!("       {event}")));
    tell(format_args!("       {}: all {} nodes are as in the model", venue.name(), trace.nodes()));
    if std::io::stdin().is_terminal() {
        let _ = std::io::stdin().lock().read_line(&mut String::new());
    }
}

/// Formats a table of how many traces matched the model, with a row for each place of replay
/// (model, simulator or real nodes).
fn summary(all: &[Replayed], venues: &[Venue]) -> String {
    let mut table = table([
        "replayed on",
        "traces",
        "steps",
        "equal",
        "differ",
        "unsupported",
        "of another version",
        "median ms a trace",
    ]);
    for venue in venues {
        let here = |one: &Replayed| one.results.iter().any(|(at, _)| at == venue);
        let steps: usize = all.iter().filter(|one| here(one)).map(|one| one.steps).sum();
        let results = all.iter().flat_map(|one| &one.results).filter(|(at, _)| at == venue);
        let (mut took, mut differ, mut unsupported, mut other) = (Vec::new(), 0, 0, 0);
        for (_, result) in results {
            match result {
                Ok(duration) => took.push(duration),
                Err(failure) if failure.steps_of_other_version().is_some() => other += 1,
                Err(ReplayFailure { unsupported: None, .. }) => differ += 1,
                Err(_) => unsupported += 1,
            }
        }
        took.sort();
        let median = took.get(took.len() / 2).map_or(0.0, |took| took.as_secs_f64() * 1000.0);
        let traces = took.len() + differ + unsupported + other;
        let counts = [traces, steps, took.len(), differ, unsupported, other];
        let counts = counts.map(|count| count.to_string());
        let median = format!("{median:.1}");
        table.add_row([venue.name().into()].into_iter().chain(counts).chain([median]));
    }
    format!("{table}\n")
}
