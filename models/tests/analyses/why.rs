//! Tests `Report::why`, which explains a verdict. It changes one setting or protocol decision at a
//! time, and reports the changes that reverse the verdict.

use crate::is_whole;
use crate::scenario;
use dynamo_models::check::Check;
use dynamo_models::scenario::{Choice, Museum, Scenario};
use dynamo_models::search::Limits;
use dynamo_models::trace::{TraceFile, replay_on_core};
use dynamo_models::why::{Reason, Reasons};
use std::cell::Cell;

const PAIR: &str = "nodes=2, n=2, r=1, quorum='strict', anti-entropy='off', read-repair='off'";
const STALE: &str = "outcomes.'c0.1 = stored, c0.2 = none' = '?'";

fn reasons(scenario: &Scenario, states: Option<u64>) -> Reasons {
    let (report, limits) =
        (Check::new(scenario).run().unwrap(), Limits { states, ..Limits::default() });
    report.why(limits, &mut |_| (), &mut |_| true).remove(0)
}

fn found<'a>(all: &'a Reasons, choice: &str) -> &'a Reason {
    all.found.iter().find(|it| it.choice.to_string() == choice).unwrap_or_else(|| panic!("{all}"))
}

fn museum() -> Museum {
    Museum::load(concat!(models!(), "/museum")).unwrap()
}

#[test]
fn a_protection_has_its_bug_and_a_run_and_idle_choices_are_skipped() {
    let rest = format!("faults.disk-losses = 1\n{STALE}");
    let all = reasons(&scenario(&format!("{PAIR}, w=1"), "put k@0 w=all, get k@1", &rest), None);
    let refill = found(&all, "empty-disk=same-node");
    assert!(refill.bug == Some("F7") && refill.to_string().contains("rests on the refill"));
    replay_on_core(&TraceFile::of(refill.run.as_ref().unwrap())).unwrap();
    assert!(found(&all, "c0.1=one").run.is_some() && all.same.contains(&Choice::new("r", 2)));
    assert!(!all.same.contains(&Choice::new("w", 2)), "the put has a level of its own");
    assert!(all.skipped.len() > 40 && all.unknown.is_empty(), "{all}");
}

#[test]
fn a_remedy_has_its_cost_and_says_where_promises_denies_it() {
    for goal in [STALE, "expect.regular = '?'"] {
        let all = reasons(&scenario(&format!("{PAIR}, w=1"), "put k, get k", goal), None);
        let [r, w] = ["r=2", "w=2"].map(|it| found(&all, it).to_string());
        assert!(r.contains("says No: regular breaks with one lost disk"), "{r}");
        assert!(!w.contains("says No") && w.contains("puts with 1 owner down"), "{w}");
        assert!(all.found.iter().all(|it| it.run.is_none() && it.cost.is_some()));
    }
}

#[test]
fn the_remedies_include_majorities_a_further_replica_and_no_expiry() {
    let three = "nodes=3, n=3, r=1, w=1, quorum='strict', anti-entropy='off'";
    let one = "nodes=2, n=1, r=1, w=1, anti-entropy='off'";
    let down = "faults.down = 1\noutcomes.'c0.1 = failed' = '?'";
    let expiry = "faults.crashes = 1\nexpiry.hints = 'on'\nexpect.no-lost-write = '?'";
    for (cluster, steps, rest, choice, words) in [
        (three, "put k, get k", STALE, "r=2,w=2", "R + W > N"),
        (three, "put k w=one, get k r=one", STALE, "c0.1=quorum,c0.2=quorum", "reads and writes"),
        (one, "get k strict", down, "n=2", "room on 2 nodes"),
        (one, "put k@1, put k@1", expiry, "expiry=off", "stays on disk"),
    ] {
        let said = found(&reasons(&scenario(cluster, steps, rest), None), choice).to_string();
        assert!(said.contains(words), "{said}");
    }
}

#[test]
fn a_never_in_a_change_first_gets_owners_that_answer_at_once() {
    let cluster = "nodes=2, n=1, r=1, w=1, quorum='strict', anti-entropy='off'";
    let change = "membership.operators = [['replication 2 1 1@0 after c0.1']]\nsearch.delays = 1";
    let asked = scenario(cluster, "put k@0, get k after o0.1", &format!("{change}\n{STALE}"));
    let first = reasons(&asked, None).found.remove(0);
    assert_eq!(first.choice.to_string(), "commit=at-once,while-refilling=answers");
    replay_on_core(&TraceFile::of(&first.run.unwrap())).unwrap();
}

#[test]
fn a_choice_that_no_file_could_make_is_left_out() {
    let siblings = "outcomes.'c0.3 = v1|v2' = '?'";
    let all =
        reasons(&scenario(&format!("{PAIR}, w=2"), "put k@0, put k@1, get k", siblings), None);
    assert!(all.unknown.is_empty() && !all.same.is_empty(), "{all}");
}

#[test]
fn a_remedy_that_needs_few_fallbacks_is_marked() {
    let (cluster, rest) = ("nodes=3, n=2, r=1, w=2", "faults.crashes = 1\nexpect.regular = '?'");
    let all = reasons(&scenario(cluster, "put k@0, get k", rest), None);
    assert!(found(&all, "r=2").to_string().contains("says No: regular breaks"));
    assert!(!found(&all, "quorum=strict").to_string().contains("says No"));
}

#[test]
fn a_change_that_only_makes_the_put_fail_is_no_remedy() {
    let cluster = "nodes=3, n=3, r=1, w=1, quorum='strict', anti-entropy='off'";
    let all =
        reasons(&scenario(cluster, "put k, get k", &format!("faults.down = [2]\n{STALE}")), None);
    assert!(all.found.iter().all(|reason| reason.choice != Choice::new("w", 3)), "{all}");
    assert!(all.to_string().contains("With w=3: The verdict is empty"), "{all}");
    assert!(!found(&all, "w=2").to_string().contains("But "));
}

#[test]
fn a_change_that_only_makes_the_put_fail_keeps_an_empty_verdict() {
    let cluster = "nodes=3, n=3, r=2, w=2, quorum='strict', anti-entropy='off'";
    for goal in [STALE, "expect.regular = '?'"] {
        let all = reasons(
            &scenario(cluster, "put k, get k", &format!("faults.down = [2]\n{goal}")),
            None,
        );
        let is_empty = |w| {
            let mut all = all.caveats.iter().filter(|it| it.1.contains(&Choice::new("w", w)));
            all.any(|it| it.0.starts_with("The verdict is empty"))
        };
        assert!(is_empty(3) && !is_empty(1) && all.same.contains(&Choice::new("w", 1)), "{all}");
    }
}

#[test]
fn a_remedy_keeps_the_gaps_of_its_verdict() {
    let rest = format!("faults.crashes = 1\n{STALE}");
    let all = reasons(&scenario(&format!("{PAIR}, w=1"), "put k, get k", &rest), None);
    assert!(
        all.to_string().contains(
            "With r=2 or r=2,w=2: Checks at a restart and missed heartbeats were searched"
        ),
        "{all}"
    );
}

#[test]
fn a_level_has_the_price_of_the_same_setting() {
    let with = |steps, rest| reasons(&scenario(&format!("{PAIR}, w=1"), steps, rest), None);
    let raised = with("put k w=one, get k", STALE);
    assert!(found(&raised, "c0.1=quorum").to_string().contains("puts with 1 owner down"));
    let lowered = with("put k w=all", "faults.down = 1\noutcomes.'c0.1 = failed' = '?'");
    assert!(found(&lowered, "c0.1=one").to_string().contains("fewer disks"));
}

#[test]
fn a_remedy_that_ends_the_overlap_of_quorums_has_a_warning() {
    let rest = "faults.down = [1]\noutcomes.'c0.1 = failed' = '?'";
    for (steps, choice, is_warned) in [
        ("put k, get k", "n=3", true),
        ("put k, get k", "w=1", true),
        ("put k w=all, get k", "c0.1=one", true),
        ("put k, get k, put k w=one", "w=1", true),
        ("put k, get k r=all", "n=3", false),
    ] {
        let all = reasons(&scenario(&format!("{PAIR}, w=2"), steps, rest), None);
        assert_eq!(found(&all, choice).to_string().contains("ends R + W > N"), is_warned, "{all}");
    }
}

#[test]
fn a_neighbour_that_ends_at_its_budget_is_not_known() {
    let all = reasons(&scenario(&format!("{PAIR}, w=2"), "put k, get k", STALE), Some(2));
    assert!(all.same.is_empty() && all.unknown.contains(&Choice::new("r", 2)), "{all}");
    assert!(!all.to_string().contains("Skipped"), "{all}");
}

#[test]
fn each_wrong_choice_of_the_museum_has_words_and_a_bug_that_makes_it() {
    let (museum, table) = (museum(), include_str!("../../checker/analyses/why/protections.txt"));
    for line in table.lines().map(|it| Vec::from_iter(it.split(" | "))) {
        let exhibit = museum.worlds.iter().find(|it| it.bug == line[1]).unwrap();
        assert!(
            exhibit.changes.iter().any(|(key, value)| line[0] == format!("{key}={value}")),
            "{line:?}"
        );
    }
    for (key, value) in
        museum.worlds.iter().flat_map(|it| it.broken.cluster.policy.unsafe_choices())
    {
        assert!(table.contains(&format!("{key}={value} | ")), "{key}={value}");
    }
}

/// A *neighbour* is the scenario with one change. Here the change adds E7 from the museum of known
/// bugs: two layouts with one version count as the same. A search of the full model does not find
/// the counterexample to `converges` within 40,000 states. A search that allows only one delay
/// finds it in about 3,000 states.
#[test]
#[ignore = "slow: `.ci/run slow` runs it"]
fn a_neighbour_is_refuted_although_its_full_model_exceeds_the_limit() {
    let museum = museum();
    let exhibit = museum.worlds.iter().find(|it| it.bug == "E7").unwrap();
    let limits = Limits { states: Some(40_000), ..Limits::default() };
    let all = reasons(&exhibit.safe, limits.states);
    assert!(found(&all, "same-layout=version").run.is_some());
}

/// With R=3, the full model has about 1,200 states. No abstraction applies, because of reaping.
#[test]
fn a_neighbour_is_decided_if_its_full_model_needs_most_of_the_states() {
    let cluster = "nodes=3, n=3, r=1, w=1, quorum='strict', anti-entropy='off', \
        read-repair='off', reap=true";
    let asked = scenario(
        cluster,
        "put k@0, get k@1",
        "faults.crashes = 1\nexpect.regular = '?'\nsearch.keys = 'pinned'",
    );
    assert!(found(&reasons(&asked, Some(1_370)), "r=3").run.is_none());
}

#[test]
#[ignore = "slow: `.ci/run slow` runs it"]
fn the_reasons_name_the_choice_of_each_bug_of_the_museum() {
    let (mut tried, mut not_known) = (Vec::new(), Vec::new());
    for exhibit in museum().worlds.iter().step_by(if is_whole() { 1 } else { 10 }) {
        let [(key, value)] = &exhibit.changes[..] else { continue };
        let (choice, is_named) = (Choice::new(key, value), Cell::new(false));
        let report = Check::new(&exhibit.safe).run().unwrap();
        let note = &mut |it: &Reason| is_named.set(is_named.get() || it.choice == choice);
        let all = report.why(Limits::default(), note, &mut |_| !is_named.get()).remove(0);
        let is_open = !all.same.contains(&choice)
            && (all.unknown.contains(&choice) || !all.to_string().contains("Skipped"));
        println!(
            "{} {choice}: {}",
            exhibit.bug,
            if is_named.get() { "named" } else { "not known" }
        );
        assert!(is_named.get() || is_open, "{all}");
        tried.push(exhibit.bug.clone());
        not_known.extend((!is_named.get()).then(|| exhibit.bug.clone()));
    }
    assert!(tried.len() >= if is_whole() { 66 } else { 5 }, "{tried:?}");
    assert!(not_known.is_empty(), "{not_known:?}");
}
