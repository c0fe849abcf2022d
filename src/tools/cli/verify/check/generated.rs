//! The part of `dynamo check` that generates scenarios, tests them with random runs, and prints the
//! results.

use super::setups::StuckSetup;
use super::{CheckArgs, json};
use crate::verify::colour::say_findings;
use crate::verify::columns::paragraph;
use crate::verify::{is_interrupted, judged, say};
use dynamo_models::analyses::generator::Sample;
use dynamo_models::analyses::generator::draws::{Draw, Tested, draws};
use dynamo_models::check::Report;
use dynamo_models::cluster_model::numbers::grouped;
use dynamo_models::search::Threads;
use dynamo_models::trace::{Trace, TraceFile, text};
use serde_json::{Value, json};
use std::process::ExitCode;
use std::sync::atomic::{AtomicU64, Ordering};

/// The name that selects only the generated scenarios on the command line.
pub(super) const NAME: &str = "generated";

pub(super) struct Tried {
    scenarios: u64,
    runs: u64,
    steps: u64,
    /// The first scenario in which a property is refuted, with its name.
    refuted: Option<(String, Report)>,
    /// The first scenario in which a layout change never ends.
    stall: Option<Stall>,
    /// The first scenario whose `setup`, the scripted steps at the start of each run, cannot be
    /// executed.
    stuck: Option<StuckSetup>,
    pub(super) is_whole: bool,
}

/// A run after which a layout change never finishes. The member `dead` is down, and the change
/// should finish without it.
struct Stall {
    name: String,
    run: Trace,
    dead: u8,
}

pub(super) fn alone(args: &CheckArgs) -> anyhow::Result<ExitCode> {
    let tried = tried(args);
    if args.json {
        say(tried.json(args))?
    } else {
        say_findings(&(tried.surprise().unwrap_or_default() + &tried.sentence() + "\n"))?
    }
    Ok(judged(tried.is_refuted(), tried.is_whole))
}

/// Tests the generated scenarios, after the hand-written ones. Does nothing unless the command
/// checks all default scenarios with the default search and limits.
pub(super) fn after_the_suite(args: &CheckArgs) -> anyhow::Result<Option<Tried>> {
    let is_suite = args.paths.is_empty() && args.question.scenario()?.is_none();
    let is_whole = args.shard.is_none() && args.max_states.is_none() && args.timeout.is_none();
    let is_usual = args.search.is_usual() && !args.large.is_asked();
    let tried = (is_suite && is_whole && is_usual && !is_interrupted()).then(|| tried(args));
    if let Some(tried) = tried.as_ref().filter(|_| args.json) {
        say(tried.json(args))?;
    }
    Ok(tried)
}

/// Tests generated scenarios with random runs. Stops at the first scenario that refutes a property,
/// or in which a layout change never ends.
fn tried(args: &CheckArgs) -> Tried {
    let all = draws(args.seed.unwrap_or(0));
    let (all, last) = (Vec::from_iter((0..).zip(all)), AtomicU64::new(u64::MAX));
    let sample = |(index, draw): (u64, Draw)| {
        if index >= last.load(Ordering::Relaxed) || is_interrupted() {
            return None;
        }
        let name = format!("{NAME}-{}", draw.name());
        if let Some(scenario) = draw.with_impossible_setup() {
            return StuckSetup::of(&name, &scenario).map(Err);
        }
        let tested = draw.test();
        if tested.sample.refuted.is_some() || tested.stall.is_some() {
            last.fetch_min(index, Ordering::Relaxed);
        }
        Some(Ok((name, tested)))
    };
    let (refuted, stall, stuck) = (None, None, None);
    let mut tried =
        Tried { scenarios: 0, runs: 0, steps: 0, refuted, stall, stuck, is_whole: true };
    for sample in Threads::new(args.threads).share(all, sample) {
        let (name, Tested { sample: Sample { runs, steps, refuted }, stall, .. }) = match sample {
            Some(Ok(sample)) => sample,
            Some(Err(stuck)) => {
                tried.stuck.get_or_insert(stuck);
                continue;
            }
            None => return Tried { is_whole: false, ..tried },
        };
        tried.scenarios += 1;
        tried.runs += runs;
        tried.steps += steps;
        if let Some(report) = refuted {
            return Tried { refuted: Some((name, report)), ..tried };
        }
        if let Some((run, dead)) = stall {
            return Tried { stall: Some(Stall { name, run, dead }), ..tried };
        }
    }
    tried
}

impl Tried {
    pub(super) fn is_refuted(&self) -> bool {
        self.refuted.is_some() || self.stall.is_some() || self.stuck.is_some()
    }

    /// The JSON object of the scenario with a refuted property, if there is one.
    fn json(&self, args: &CheckArgs) -> String {
        let line = |(name, report): &(String, Report)| json::of(name, report, args.search);
        let lines = self.stuck.iter().map(StuckSetup::json).chain(self.refuted.iter().map(line));
        lines.chain(self.stall.iter().map(Stall::json)).map(|line| format!("{line}\n")).collect()
    }

    /// Returns the text of the counterexample and its scenario; `None` if no property was refuted.
    /// The command prints this text before all other output.
    pub(super) fn surprise(&self) -> Option<String> {
        let Some((name, report)) = &self.refuted else {
            let stuck = || self.stuck.as_ref().map(StuckSetup::text);
            return self.stall.as_ref().map(Stall::text).or_else(stuck);
        };
        let finding = report.properties().first()?;
        let trace = Trace::new(&report.model, finding.property(), &finding.actions()?);
        Some(format!(
            "NOT AS EXPECTED in {name}: {} is refuted, although the settings guarantee it.\n\n{}\nThe scenario:\n\n{}",
            finding.name,
            text::text(&trace),
            report.model.scenario().to_bare_toml()
        ))
    }

    pub(super) fn sentence(&self) -> String {
        let result = match (self.refuted.is_some(), self.is_whole) {
            (true, _) => "the last one refutes a property",
            _ if self.stall.is_some() => "in the last one, a layout change never ends",
            _ if self.stuck.is_some() => "the setup of another is impossible",
            (false, true) => "none refutes a property that its settings guarantee",
            (false, false) => "then came an interruption",
        };
        let [scenarios, runs, steps] = [self.scenarios, self.runs, self.steps].map(grouped);
        let text = format!(
            "{scenarios} more scenarios were generated and tried in {runs} random runs of {steps} steps; {result}. \
             That is a sample and no verdict; --seed draws another."
        );
        paragraph("", &text)
    }
}

impl Stall {
    fn text(&self) -> String {
        let Stall { name, run, dead } = self;
        format!(
            "NOT AS EXPECTED in {name}: the layout change never ends while n{dead} stays dead, although it is declared down.\n\n{}\nThe scenario:\n\n{}",
            text::text(run),
            run.model.scenario().to_bare_toml()
        )
    }

    fn json(&self) -> Value {
        json!({
            "scenario": self.name,
            "title": self.run.model.scenario().title,
            "endless-change": { "dead": self.dead, "run": TraceFile::of(&self.run) },
            "properties": [],
            "outcomes": [],
        })
    }
}
