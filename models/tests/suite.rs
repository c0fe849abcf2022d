//! Runs the default suite of scenarios. Every verdict must match its scenario file, and the state
//! counts must match a golden file. Every property must also be refuted in some scenario, because a
//! property that cannot fail would prove nothing.

use crate::{GOLDEN, SCENARIOS, is_whole, suite_up_to};
use dynamo_models::check::{Judgement, Options, Outcome, Report, Verdict, check};
use dynamo_models::explore::Exploration;
use dynamo_models::scenario::{Expectation, Mechanism, Property, Scenario, Tier};
use dynamo_models::world::Action;
use std::fmt::Write as _;
use std::path::Path;
use std::sync::Mutex;
use std::sync::atomic::{AtomicUsize, Ordering};

/// The test compares state counts for scenarios with up to this many states. It skips the larger
/// scenarios, which together have about 86 % of the suite's states. `dynamo check` runs those.
const MOST_STATES: u64 = 32_000;

fn scenarios() -> Vec<(String, Scenario)> {
    Scenario::load_all(SCENARIOS).unwrap_or_else(|error| panic!("{error}"))
}

fn check_all(scenarios: &[(String, Scenario)]) -> Vec<Report> {
    let (next, reports) = (AtomicUsize::new(0), Mutex::new(Vec::new()));
    std::thread::scope(|scope| {
        for _ in 0..std::thread::available_parallelism().map_or(1, usize::from) {
            scope.spawn(|| {
                while let Some((place, (name, scenario))) = {
                    let place = next.fetch_add(1, Ordering::Relaxed);
                    scenarios.get(place).map(|scenario| (place, scenario))
                } {
                    let report = check(scenario, &Options::default(), &mut |_| true);
                    let report = report.unwrap_or_else(|error| panic!("{name}: {error}"));
                    reports.lock().expect("no panic").push((place, report));
                }
            });
        }
    });
    let mut reports = reports.into_inner().expect("no panic");
    reports.sort_by_key(|(place, _)| *place);
    reports.into_iter().map(|(_, report)| report).collect()
}

#[test]
fn the_default_suite_is_as_expected_to_the_last_count() {
    let default = |(_, scenario): &(String, Scenario)| scenario.tier == Tier::Default;
    let scenarios: Vec<_> = suite_up_to(MOST_STATES).into_iter().filter(default).collect();
    assert!(scenarios.len() >= 135, "the suite is there");
    let reports = check_all(&scenarios);
    let mut golden = String::from(HEADER);
    for ((name, scenario), report) in scenarios.iter().zip(&reports) {
        assert!(!scenario.expect.is_empty());
        let unforetold = |j: &&Judgement| j.expected.is_none();
        assert!(!report.judgements.iter().any(|j| unforetold(&j)), "{name} foretells everything");
        assert_eq!(report.outcome(), Outcome::AsExpected, "{name}: {:?}", report.judgements);
        write!(golden, "{name}: {}", pass(report.main.as_ref())).expect("to memory");
        writeln!(golden, " | {}{}", pass(report.history.as_ref()), steps(report))
            .expect("to memory");
    }
    compare(&golden);
}

/// The first line of the golden file.
const HEADER: &str = "scenario: unique/generated/depth of the main pass | of the pass with history; \
                      length of each counterexample\n";

fn pass(exploration: Option<&Exploration<Action>>) -> String {
    let counts = exploration.map(|e| e.progress);
    counts.map_or("-".into(), |c| format!("{}/{}/{}", c.unique, c.generated, c.depth))
}

fn steps(report: &Report) -> String {
    let refuted = report.judgements.iter().filter_map(|j| match &j.verdict {
        Verdict::Refuted(trace) => Some(format!("; {} {}", j.property, trace.len())),
        _ => None,
    });
    refuted.collect()
}

fn compare(found: &str) {
    if is_whole() && std::env::var_os("UPDATE").is_some() {
        let file = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/golden/suite.txt");
        return std::fs::write(&file, found).expect("the golden file can be written");
    }
    let known: Vec<&str> = GOLDEN.lines().collect();
    let new: Vec<&str> = found.lines().filter(|line| !known.contains(line)).collect();
    assert!(
        new.is_empty(),
        "counts changed; understand why, then run again with WHOLE=1 UPDATE=1: {new:#?}"
    );
    let names = || scenarios().into_iter().filter(|(_, it)| it.tier == Tier::Default);
    assert_eq!(known.len() - 1, names().count(), "the golden file has each scenario once");
}

#[test]
fn the_suite_stays_small() {
    let unique = |pass: &str| pass.trim().split('/').next()?.parse::<u64>().ok();
    let counts = GOLDEN.lines().filter_map(|line| line.split_once(": "));
    let states: u64 = counts.flat_map(|(_, counts)| counts.split('|').filter_map(unique)).sum();
    assert!((1_000_000..=10_000_000).contains(&states), "{states}");
}

#[test]
fn every_property_but_unique_dots_is_refuted_by_some_scenario_and_holds_in_another() {
    let scenarios = scenarios();
    let expects = |property, verdict| {
        let judged = |(_, s): &(String, Scenario)| s.expect.contains(&(property, Some(verdict)));
        scenarios.iter().any(judged)
    };
    // Skip `unique-dots`, because no scenario of the suite refutes it. A test in
    // `tests/canaries/restored.rs` refutes it, with a node that does not notice its restored disk.
    for &property in Property::ALL.iter().filter(|&&p| p != Property::UniqueDots) {
        assert!(expects(property, Expectation::Refuted), "{property} can fail");
        assert!(expects(property, Expectation::Holds), "{property} can hold");
    }
}

#[test]
fn every_mechanism_is_demanded_by_two_scenarios() {
    let scenarios = scenarios();
    for mechanism in Mechanism::ALL {
        let demands = |(_, scenario): &(String, Scenario)| scenario.reaches.contains(mechanism);
        assert!(scenarios.iter().filter(|it| demands(it)).count() >= 2, "`{mechanism}`");
    }
}

#[test]
fn names_are_unique_among_all_topics() {
    let mut names: Vec<String> = scenarios().into_iter().map(|(name, _)| name).collect();
    names.sort();
    let twice: Vec<_> = names.windows(2).filter(|pair| pair[0] == pair[1]).collect();
    assert!(twice.is_empty(), "`dynamo trace NAME` needs one scenario of each name: {twice:?}");
}

#[test]
fn the_lecture_s_rows_are_there_with_sequential_and_concurrent_clients() {
    let scenarios = scenarios();
    for row in ["322", "331", "313", "333", "311"] {
        for schedule in ["sequential", "concurrent"] {
            let name = format!("lecture-{row}-{schedule}");
            let (_, scenario) = scenarios.iter().find(|(n, _)| *n == name).expect("the row");
            let cluster = scenario.cluster;
            assert_eq!(format!("{}{}{}", cluster.n, cluster.r, cluster.w), row);
            assert_eq!(scenario.schedule.to_string(), schedule);
            for property in [
                Property::ReadYourWrites,
                Property::MonotonicReads,
                Property::Regular,
                Property::Linearizable,
            ] {
                assert!(scenario.expect.iter().any(|(asked, _)| *asked == property));
            }
        }
    }
}
