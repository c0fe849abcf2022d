//! Tests that the model checker's model can do everything that the production node does.
//! `dynamo replay` tests the other direction.
//!
//! The simulator runs the production node with the clients and faults of a tiny scenario. The model
//! of that scenario must have a run with the same answers, and must refute each property that the
//! simulated run violates. If so, the simulated run lies *inside* the model, and otherwise
//! *outside*. A run outside means that the node's I/O layer (the server) gives the protocol core an
//! input that the model lacks. A verdict "holds" could then be false for real nodes.

mod allowances;
mod draw;
mod run;
mod search;

use allowances::widened;
use dynamo_allocator as _;
use dynamo_models::check::Gap;
use dynamo_models::cluster_model::ClusterModel;
use run::{COUNTERS, Ending, Run};
use search::{Search, Verdict};
use std::collections::{BTreeMap, BTreeSet};

const SCENARIOS: u64 = 200;
const RUNS: u64 = 100;

/// The maximum number of states that one search visits.
const LIMIT: usize = 300_000;

/// Draws the random scenario with the seed `scenario`, and simulates it `count` times with
/// different seeds. Returns these runs and the scenario's model, which is extended by all known
/// differences from real nodes (see `allowances.rs`).
fn runs(scenario: u64, count: u64) -> (ClusterModel, Vec<Run>) {
    let model = ClusterModel::new(&draw::scenario(scenario)).unwrap();
    let runs = (0..count).map(|run| run::simulate(&model, scenario * RUNS + run)).collect();
    (widened(model.scenario(), Gap::of(model.scenario())), runs)
}

/// Returns the searches of the model that are needed to cover `runs`: one for each distinct set of
/// client answers (outcome), and one for each property that some run violates.
fn searches<'a>(model: &'a ClusterModel, runs: &'a [Run]) -> Vec<Search<'a>> {
    let (mut outcomes, mut properties, mut all) = (BTreeSet::new(), BTreeSet::new(), Vec::new());
    for run in runs {
        let outcome = outcomes.insert(&run.outcome).then_some(None);
        let violated = run.violated.keys().filter(|it| properties.insert(**it)).map(|it| Some(*it));
        let search = |property| Search { model, run, property, limit: LIMIT };
        all.extend(outcome.into_iter().chain(violated).map(search));
    }
    all
}

fn describe(search: &Search<'_>, verdict: Verdict) -> String {
    let Search { model, run, property, .. } = search;
    let what = property.map_or("the outcome".into(), |it| format!("the violation of {it}"));
    let scenario = model.scenario().to_bare_toml();
    format!("{verdict:?}: {what} of the run with seed {}\n{}{scenario}", run.seed, run.log)
}

#[test]
fn no_simulated_run_lies_outside_its_model() {
    let (scenarios, count) =
        if dynamo_fixtures::sample::is_thorough() { (SCENARIOS, RUNS) } else { (40, 25) };
    let (mut outside, mut undecided) = (Vec::new(), Vec::new());
    let mut totals: BTreeMap<&str, u64> = BTreeMap::new();
    let mut add = |name, is_so: bool| *totals.entry(name).or_default() += u64::from(is_so);
    for scenario in 0..scenarios {
        let (model, runs) = runs(scenario, count);
        for run in &runs {
            let has = |ending| run.outcome.iter().flatten().any(|it| it.ending == ending);
            COUNTERS.iter().zip(run.counts).for_each(|(name, count)| add(*name, count > 0));
            add("failures", has(Ending::Failed));
            add("refusals", has(Ending::Refused));
            add("violations", !run.violated.is_empty());
        }
        for search in searches(&model, &runs) {
            add(if search.property.is_some() { "searched properties" } else { "outcomes" }, true);
            match search.verdict() {
                Verdict::Inside => {}
                Verdict::Outside => outside.push(describe(&search, Verdict::Outside)),
                Verdict::Undecided => undecided.push(describe(&search, Verdict::Undecided)),
            }
        }
    }
    let runs = scenarios * count;
    println!("{runs} runs: {totals:?}, {} outside, {} undecided", outside.len(), undecided.len());
    println!("{}", undecided.join("\n"));
    assert!(outside.is_empty(), "{}", outside.join("\n"));
    assert!(undecided.len() as u64 * 500 <= totals["outcomes"], "too many searches hit the limit");
    for name in COUNTERS.into_iter().chain(["failures", "violations"]) {
        assert!(totals[name] * 20 >= runs, "only {} of {runs} runs have {name}", totals[name]);
    }
    assert!(totals["refusals"] > 0, "no request met a node that was still starting");
}

/// Shows that the test above can fail. Real nodes suspect a peer whose heartbeats are missing. If
/// the model is not extended by such suspicions, it must be unable to match some simulated run.
#[test]
fn without_heartbeats_a_run_lies_outside_its_model() {
    let fails = |seed| {
        let (scenario, (model, runs)) = (draw::scenario(seed), runs(seed, RUNS));
        let narrow = widened(&scenario, Gap::of(&scenario).filter(|it| *it != Gap::Heartbeats));
        let needs_it = |search: Search<'_>| {
            let without = Search { model: &narrow, limit: LIMIT / 10, ..search };
            without.verdict() == Verdict::Outside && search.verdict() == Verdict::Inside
        };
        searches(&model, &runs).into_iter().any(needs_it)
    };
    // Use only the smallest scenarios, because a search must visit all states of the model to show
    // that no matching run exists.
    let is_small = |seed: &u64| {
        let scenario = draw::scenario(*seed);
        scenario.faults.budgets.total() == 1
            && scenario.cluster.nodes < 4
            && !scenario.cluster.anti_entropy
    };
    assert!((0..SCENARIOS).filter(is_small).any(fails));
}
