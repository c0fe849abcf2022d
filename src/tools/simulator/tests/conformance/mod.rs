//! Tests that the model checker allows every behaviour of the real client and nodes. `dynamo
//! replay` tests the other direction: that real nodes can follow a run of the model.
//!
//! The test draws a small scenario, and simulates it with the real client and server, under only
//! the scenario's faults. It adds the clients' answers to the scenario file under `[outcomes]`, and
//! checks that file. The checker must not call these answers impossible, nor say that a property
//! holds which the run violated. If it does, fix the model or the product, not this test.
//!
//! | file | purpose |
//! |---|---|
//! | `draw.rs` | draws a scenario, and adds the results of one run as its expectations |
//! | `agenda.rs` | draws the latencies, and the order and times of requests and faults |
//! | `run.rs` | simulates one run |
//! | `user.rs` | turns the steps of a client into calls of the library |
//! | `process.rs` | runs the library in simulated time |
//! | `history.rs` | evaluates the properties on a run |

#![cfg(unix)]

mod agenda;
mod draw;
mod history;
mod process;
mod run;
mod user;

use draw::Drawn;
use dynamo_allocator as _;
use dynamo_models::check::{Check, Status};
use dynamo_models::cluster_model::ClusterModel;
use dynamo_models::scenario::{Ending, Scenario, Versioning};
use dynamo_models::search::Limits;
use run::Run;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZero;

/// Regression seeds, which have each exposed a wrong verdict. The test always runs them.
const PINNED: [u64; 8] = [100_506, 200_105, 200_318, 300_548, 552_255, 910_367, 910_728, 912_024];

/// The number of seeds that `cargo test` tries, and that a thorough run tries.
const QUICK_SEEDS: u64 = 140;
const THOROUGH_SEEDS: u64 = 2_000;

/// How often a scenario is simulated, and how many of these runs are checked.
const EFFORT: (u64, usize) = (6, 1);

/// Like `EFFORT`, for the hand-written scenarios (`SHARP` in `draw.rs`), whose checks are short.
const SHARP_EFFORT: (u64, usize) = (32, 8);

/// The limit of each check, as with `--max-states`.
const MAX_STATES: u64 = 10_000;

/// Each of these features must occur in at least 0.5 % of the checked runs.
const FEATURES: &str = "other owners, named contact, free contact, level, kind of quorum, \
    dotted, vector clocks, last-writer-wins, skewed clocks, delete, down, crash, lost disk, \
    losing partition, delaying partition, late put, suspicion, new client, overlapping steps, \
    step in a layout change, step after a layout change, refused, timed-out, unanswered, \
    siblings, violation";

enum Verdict {
    /// The checker has reproduced the simulated run's answers and its property violations.
    Admits,
    Inconclusive,
    /// The checker says that the simulated run is impossible. The strings are its wrong verdicts.
    Denies(Vec<String>),
}

fn check(file: &str) -> Verdict {
    let scenario = draw::parse(file);
    let limits = Limits { states: Some(MAX_STATES), threads: NonZero::new(1), ..Limits::default() };
    let report = Check::new(&scenario).limits(limits).run();
    let conclusions = report.unwrap_or_else(|error| panic!("{error}\n{file}")).conclusions();
    let (mut denials, mut is_open) = (Vec::new(), false);
    for conclusion in conclusions {
        match conclusion.status {
            Status::Refuted | Status::Reached => {}
            Status::Inconclusive => is_open = true,
            _ => denials.push(conclusion.to_string()),
        }
    }
    if !denials.is_empty() {
        Verdict::Denies(denials)
    } else if is_open {
        Verdict::Inconclusive
    } else {
        Verdict::Admits
    }
}

/// Simulates the scenario several times, and returns the runs that a model is most likely to lack:
/// those with many violations, and with many different answers that few other runs have.
///
/// Most rare answers are failures, and a failed get hides what the writes have done. So if `seed`
/// is odd, the ranking ignores failed steps.
fn unusual_runs(drawn: &Drawn, scenario: &Scenario, seed: u64) -> Vec<Run> {
    let model = ClusterModel::new(scenario).unwrap();
    let (simulated, checked) = if drawn.is_sharp { SHARP_EFFORT } else { EFFORT };
    let seeds = (0..simulated).map(|run| seed.wrapping_mul(SHARP_EFFORT.0) | run);
    let runs = Vec::from_iter(seeds.map(|seed| run::simulate(&model, seed)));
    let failures = [Ending::Refused, Ending::TimedOut, Ending::Unanswered];
    let rarity = |run: &Run| {
        let (mut score, mut kinds) = (2 * runs.len() * run.violated.len(), BTreeSet::new());
        for (step, ending) in &run.endings {
            if seed.is_multiple_of(2) || !failures.contains(ending) {
                score += runs.iter().filter(|other| other.endings[step] != *ending).count();
                kinds.insert(ending);
            }
        }
        score + runs.len() * (kinds.len() + usize::from(run.features.contains("late put")))
    };
    let mut ranked = Vec::from_iter(&runs);
    ranked.sort_by_cached_key(|run| Reverse(rarity(run)));
    let mut known = BTreeSet::new();
    ranked.retain(|run| known.insert((&run.endings, &run.violated)));
    ranked.into_iter().take(checked).cloned().collect()
}

/// Returns the names of the features that `run` has exercised (see `FEATURES`).
fn features(scenario: &Scenario, run: &Run) -> BTreeSet<String> {
    let mut names = BTreeSet::from_iter(run.features.iter().map(ToString::to_string));
    names.insert(String::from(match scenario.cluster.versioning {
        Versioning::Dotted => "dotted",
        Versioning::VectorClock { .. } => "vector clocks",
        Versioning::LastWriterWins => "last-writer-wins",
    }));
    for ((client, index), ending) in &run.endings {
        let is_delete = scenario.clients[*client][*index].op.is_delete();
        names.insert(match ending {
            Ending::Stored if is_delete => "delete".into(),
            Ending::Values(values, has_tombstone) if values.len() > 1 || *has_tombstone => {
                "siblings".into()
            }
            _ => ending.to_string(),
        });
    }
    if !run.violated.is_empty() {
        names.insert("violation".into());
    }
    names
}

/// The results of all seeds so far.
#[derive(Default)]
struct Sample {
    /// The verdict for the text of each scenario file, so that no text is checked twice.
    verdicts: BTreeMap<String, Verdict>,
    /// How many of the checked runs have each feature.
    counts: BTreeMap<String, usize>,
    runs: usize,
}

impl Sample {
    /// Tests the scenario of `seed`. Describes each simulated run that the checker rules out.
    fn denied_runs(&mut self, seed: u64) -> Vec<String> {
        let (drawn, mut denied) = (Drawn::new(seed), Vec::new());
        let scenario = drawn.scenario();
        for run in unusual_runs(&drawn, &scenario, seed) {
            self.runs += 1;
            for name in features(&scenario, &run) {
                *self.counts.entry(name).or_default() += 1;
            }
            let file = drawn.file(&run);
            let verdict = self.verdicts.entry(file.clone()).or_insert_with(|| check(&file));
            if let Verdict::Denies(denials) = verdict {
                denied.push(format!("Seed {seed}: {}\n{}\n{file}", denials.join("; "), run.log));
            }
        }
        denied
    }

    fn inconclusive(&self) -> usize {
        self.verdicts.values().filter(|verdict| matches!(verdict, Verdict::Inconclusive)).count()
    }
}

#[test]
fn no_verdict_denies_a_simulated_run() {
    let seeds = Vec::from_iter(dynamo_fixtures::sample::seeds(QUICK_SEEDS, THOROUGH_SEEDS));
    let (mut sample, mut failing) = (Sample::default(), Vec::new());
    for &seed in seeds.iter().chain(&PINNED) {
        let denied = sample.denied_runs(seed);
        if !denied.is_empty() {
            println!("{}", denied.join("\n"));
            failing.push(seed);
        }
    }
    let (checks, open) = (sample.verdicts.len(), sample.inconclusive());
    println!("{} runs, {checks} checks, {open} inconclusive: {:?}", sample.runs, sample.counts);
    assert!(
        failing.is_empty(),
        "a verdict denies a run of the seeds {failing:?}; PROPTEST_RNG_SEED=SEED RUNS=1 repeats one seed"
    );
    let count = seeds.len() as u64;
    assert!(count < QUICK_SEEDS || open * 10 <= checks, "over a tenth of the checks stay open");
    // A small sample of fresh seeds may miss a feature by chance.
    if count >= THOROUGH_SEEDS || (count >= QUICK_SEEDS && seeds[0] == 0) {
        for name in FEATURES.split(", ") {
            let runs = sample.counts.get(name).copied().unwrap_or(0);
            assert!(runs * 200 >= sample.runs, "only {runs} runs have the feature `{name}`");
        }
    }
}
