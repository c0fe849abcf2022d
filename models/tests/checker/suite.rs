//! Runs the default suite of scenarios. Every verdict must match its scenario file, and the state
//! counts must match a golden file. Every property must also be refuted in some scenario, because a
//! property that cannot fail would prove nothing.

use crate::{GOLDEN, SUITE, all_up_to, is_whole};
use dynamo_models::check::{Check, Finding, Outcome, Report};
use dynamo_models::cluster_model::Action;
use dynamo_models::scenario::{Expectation, Mechanism, Property, Scenario, Tier};
use dynamo_models::search::Exploration;
use std::fmt::{self, Write as _};
use std::path::Path;
use std::sync::Mutex;
use std::sync::atomic::{AtomicUsize, Ordering};

/// The test compares state counts for scenarios with up to this many states. `dynamo check` runs
/// the larger ones, which have most of the suite's states.
fn most_states() -> u64 {
    if crate::is_thorough() { 32_000 } else { 5_000 }
}

fn check_all(scenarios: &[(String, Scenario)]) -> Vec<Report> {
    let (next, reports) = (AtomicUsize::new(0), Mutex::new(Vec::new()));
    std::thread::scope(|scope| {
        for _ in 0..std::thread::available_parallelism().map_or(1, usize::from) {
            scope.spawn(|| {
                while let Some((index, (name, scenario))) = {
                    let index = next.fetch_add(1, Ordering::Relaxed);
                    scenarios.get(index).map(|scenario| (index, scenario))
                } {
                    let report = Check::new(scenario).testing_the_protocol().run();
                    let report = report.unwrap_or_else(|error| panic!("{name}: {error}"));
                    reports.lock().expect("no panic").push((index, report));
                }
            });
        }
    });
    let mut reports = reports.into_inner().expect("no panic");
    reports.sort_by_key(|(index, _)| *index);
    reports.into_iter().map(|(_, report)| report).collect()
}

#[test]
fn the_default_suite_is_as_expected_to_the_last_count() {
    let default = |(_, scenario): &(String, Scenario)| scenario.tier == Tier::Default;
    let scenarios: Vec<_> = all_up_to(most_states()).into_iter().filter(default).collect();
    assert!(scenarios.len() >= 135, "the suite is there");
    let reports = check_all(&scenarios);
    let (mut golden, mut unexpected) = (String::from(HEADER), Vec::new());
    for ((name, scenario), report) in scenarios.iter().zip(&reports) {
        assert!(!scenario.expect.is_empty());
        let unforetold = |j: &&Finding| j.expected().is_none();
        assert!(!report.properties().iter().any(|j| unforetold(&j)), "{name} foretells everything");
        for finding in report.properties() {
            let property = &finding.name;
            unexpected.extend(
                finding
                    .missing_premise()
                    .filter(|why| !STILL_TESTS.iter().any(|it| why.contains(it)))
                    .map(|why| format!("{name}: {property} holds, but {why}")),
            );
        }
        let never = report.never_happens();
        if never.is_empty() == PREVENTING.contains(&name.as_str()) {
            unexpected.push(format!("{name}: what never happens is {never:?}"));
        }
        if report.outcome() != Outcome::AsExpected {
            unexpected.push(format!("{name}: {}", surprises(report).join("; ")));
        }
        write!(golden, "{name}: {}", pass(report.main())).expect("to memory");
        writeln!(golden, " | {}{}", pass(report.history()), steps(report)).expect("to memory");
    }
    let changes = Changes::between(GOLDEN, &golden);
    print!("{changes}");
    assert!(unexpected.is_empty(), "these differ from their files:\n{}", unexpected.join("\n"));
    if is_whole() && std::env::var_os("UPDATE").is_some() {
        let file = Path::new(models!()).join("tests/golden/suite.txt");
        return std::fs::write(&file, golden).expect("the golden file can be written");
    }
    assert!(changes == Changes::default(), "understand these changes, then run .ci/renew");
    let all = SUITE.clone().into_iter().filter(default).count();
    assert_eq!(GOLDEN.lines().count() - 1, all, "the golden file has each scenario once");
}

/// Describes how a report differs from what its scenario file expects.
fn surprises(report: &Report) -> Vec<String> {
    let verdicts = report.properties().iter().filter(|it| it.outcome() != Outcome::AsExpected);
    let verdicts = verdicts.map(|it| format!("{} {}", it.property().unwrap(), it.word()));
    verdicts.chain(report.unreached().map(|it| format!("{it} is not reached"))).collect()
}

/// The first line of the golden file.
const HEADER: &str = "scenario: unique/generated/depth of the main pass | of the pass with history; \
                      length of each counterexample\n";

fn pass(exploration: Option<&Exploration<Action>>) -> String {
    let counts = exploration.map(|e| e.progress);
    counts.map_or("-".into(), |c| format!("{}/{}/{}", c.unique, c.generated, c.depth))
}

fn steps(report: &Report) -> String {
    let refuted = report
        .properties()
        .iter()
        .filter_map(|one| Some(format!("; {} {}", one.name, one.actions()?.len())));
    refuted.collect()
}

/// The lines of the new golden file that differ from the old file, grouped by the kind of
/// difference.
#[derive(Default, PartialEq)]
struct Changes {
    verdicts: Vec<String>,
    counts: Vec<String>,
    added: Vec<String>,
}

impl Changes {
    fn between(old: &str, new: &str) -> Changes {
        fn refuted(row: &str) -> Vec<&str> {
            row.split("; ").skip(1).filter_map(|it| it.split(' ').next()).collect()
        }
        let mut changes = Changes::default();
        for (name, now) in new.lines().filter_map(|line| line.split_once(": ")) {
            match old.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(": ")) {
                None => changes.added.push(format!("{name}: {now}")),
                Some(was) if refuted(was) != refuted(now) => {
                    let [was, now] = [was, now].map(|row| refuted(row).join(", "));
                    changes.verdicts.push(format!("{name}: refuted [{was}] -> [{now}]"));
                }
                Some(was) if was != now => changes.counts.push(format!("{name}: {was} -> {now}")),
                Some(_) => {}
            }
        }
        changes
    }
}

impl fmt::Display for Changes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let titles = ["Changed verdicts", "Changed counts", "New scenarios"];
        for (title, lines) in titles.iter().zip([&self.verdicts, &self.counts, &self.added]) {
            writeln!(f, "{title}: {}", lines.len())?;
            lines.iter().try_for_each(|line| writeln!(f, "  {line}"))?;
        }
        Ok(())
    }
}

#[test]
fn changed_verdicts_are_listed_apart_from_changed_counts() {
    let old = "a: 1/1/1 | -\nb: 2/2/2 | -; regular 4\nc: 3/3/3 | -";
    let new = "a: 1/1/1 | -; regular 1\nb: 2/2/2 | -; regular 5\nc: 3/3/3 | -\nd: 4/4/4 | -";
    assert_eq!(
        Changes::between(old, new).to_string(),
        "Changed verdicts: 1\n  a: refuted [] -> [regular]\n\
         Changed counts: 1\n  b: 2/2/2 | -; regular 4 -> 2/2/2 | -; regular 5\n\
         New scenarios: 1\n  d: 4/4/4 | -\n"
    );
}

/// Reasons for a vacuous `holds` that the suite tolerates. Such a verdict tells a user nothing, but
/// it still tests the protocol core. In the order of the list, it tests the answer to the final
/// read, the number of versions that last-writer-wins keeps, the order of its timestamps, and that
/// background work ends.
const STILL_TESTS: [&str; 4] = [
    "the final read waits",
    "last-writer-wins can lose one",
    "last-writer-wins keeps no siblings",
    "each key has only one copy",
];

/// The scenarios in which a command, fault or setting is expected to take effect in no run, because
/// the nodes or an injected bug prevent it. In any other scenario, the test reports that as an
/// error.
const PREVENTING: [&str; 11] = [
    "defaults-reap-no-tombstone",
    "join-down-refused",
    "replace-reap-hint",
    "resize-down-refused",
    "resize-down-second-change",
    "resize-down-w1",
    // In the next two scenarios, a node receives no gossip. The layout change waits for that node,
    // so it must never get past its proposal.
    "down-ends-a-refill",
    "join-ghost",
    "joins-without-seed",
    "level-above-n",
    "replace-ghost-abort",
];

#[test]
fn the_suite_stays_small() {
    let unique = |pass: &str| pass.trim().split('/').next()?.parse::<u64>().ok();
    let counts = GOLDEN.lines().filter_map(|line| line.split_once(": "));
    let states: u64 = counts.flat_map(|(_, counts)| counts.split('|').filter_map(unique)).sum();
    assert!((1_000_000..=10_000_000).contains(&states), "{states}");
}

#[test]
fn every_property_but_unique_dots_is_refuted_by_some_scenario_and_holds_in_another() {
    let scenarios = SUITE.clone();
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
    let scenarios = SUITE.clone();
    for mechanism in Mechanism::ALL {
        let demands = |(_, scenario): &(String, Scenario)| scenario.reaches.contains(mechanism);
        assert!(scenarios.iter().filter(|it| demands(it)).count() >= 2, "`{mechanism}`");
    }
}

#[test]
fn names_are_unique_among_all_topics() {
    let mut names: Vec<String> = SUITE.clone().into_iter().map(|(name, _)| name).collect();
    names.sort();
    let twice: Vec<_> = names.windows(2).filter(|pair| pair[0] == pair[1]).collect();
    assert!(twice.is_empty(), "`dynamo trace NAME` needs one scenario of each name: {twice:?}");
}

#[test]
fn the_lecture_s_rows_are_there_with_sequential_and_concurrent_clients() {
    let scenarios = SUITE.clone();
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
