//! Tests the theorems that a check cites. If a search is inconclusive, its report may name a proved
//! theorem for the property. It must do so only if the scenario meets the theorem's conditions, and
//! the search has compared steps of the unmodified protocol code with the proved model.

use crate::analyses::verdicts::scenario;
use dynamo_models::check::{Check, Status};
use dynamo_models::check::{Theorem, theorems_for};
use dynamo_models::scenario::{Expectation, Museum, Property, Scenario, Switch};
use dynamo_models::search::Limits;

const PAIR: &str = "nodes=2 n=2 r=1 w=2";
const THREE: &str = "nodes=3 n=2 r=1 w=2";

fn covered(scenario: &Scenario) -> String {
    let all = Property::ALL.iter().filter(|it| theorems_for(scenario, **it).is_some());
    Vec::from_iter(all.map(|it| it.name())).join(" ")
}

#[test]
fn no_theorem_covers_a_refuted_property_of_the_suite_or_a_bug_of_the_museum() {
    let mut all = crate::SUITE.clone();
    for exhibit in Museum::load(concat!(models!(), "/museum")).unwrap().worlds {
        all.extend([exhibit.broken, exhibit.safe].map(|it| (it.title.clone(), it)));
    }
    let mut proved = 0;
    for (name, scenario) in all {
        for &(property, expected) in &scenario.expect {
            if theorems_for(&scenario, property).is_some() {
                assert_ne!(expected, Some(Expectation::Refuted), "{name}: {property}");
                assert_eq!(scenario.cluster.policy.unsafe_choices().next(), None, "{name}");
                proved += 1;
            }
        }
    }
    assert!(proved > 100, "{proved}");
}

#[test]
fn each_part_of_a_scenario_keeps_or_withdraws_its_theorems() {
    let all = "no-lost-write unique-dots read-your-writes regular durable-f";
    let one_lost = "no-lost-write unique-dots read-your-writes regular";
    let (writes, dots) = ("no-lost-write unique-dots durable-f", "unique-dots");
    let leave = "[membership] operators=[['leave_2@0']]";
    for (settings, script, rest, expected) in [
        ("", "put k", "[faults] crashes=3 partitions=2 timeouts=2 down=1", all),
        ("", "put k", "[faults] disk-losses=2 total=1", one_lost),
        ("", "put k", "[faults] disk-losses=2", dots),
        ("", "put k", "[faults] crashes=1 restored-disks='on'", one_lost),
        ("", "put k", "[faults] crashes=1 down=1 restored-disks='on'", dots),
        ("", "put k", "[faults] crashes=1 restored-disks='unnoticed'", ""),
        ("", "put k,get k r=all", "", all),
        ("", "put k sloppy", "", writes),
        ("quorum='sloppy'", "put k", "", writes),
        ("quorum='sloppy'", "put k", "[expiry] hints='on'", ""),
        ("zones=['a','a','b']", "put k", "", one_lost),
        ("zones=['a','b','c']", "put k", "", one_lost),
        ("versioning='last-writer-wins'", "put k", "", ""),
        ("durability='buffered'", "put k", "", ""),
        ("", "put k", "[policy] store='overwrite'", ""),
        ("", "put k", leave, dots),
        ("", "put k w=1", leave, ""),
        ("", "put k", "[membership] operators=[['replication_2_1_1@0']]", dots),
    ] {
        let asked = scenario("", &format!("{THREE} {settings}"), script, rest);
        assert_eq!(covered(&asked), expected, "{settings} {script} {rest}");
    }
}

#[test]
fn convergence_is_proved_only_with_all_its_premises() {
    for (settings, rest, is_proved) in [
        ("", "[faults] disk-losses=3 full-disks=1 crashes=2 restored-disks='on'", true),
        ("quorum='sloppy'", "", true),
        ("quorum='sloppy' handoff='off'", "", false),
        ("reap='on'", "", false),
        ("versioning='last-writer-wins'", "", false),
        ("durability='buffered'", "", false),
        ("", "[membership] operators=[['leave_2@0']]", false),
    ] {
        let asked = scenario("", &format!("{THREE} anti-entropy='on' {settings}"), "put k", rest);
        for property in [Property::Converges, Property::CanConverge] {
            assert_eq!(theorems_for(&asked, property).is_some(), is_proved, "{settings} {rest}");
        }
    }
}

#[test]
fn an_open_convergence_says_which_rules_were_compared() {
    let rest = "[faults] crashes=2 drops=2 [expect] converges='?'";
    let asked = scenario("", &format!("{THREE} anti-entropy='on'"), "put k|put k", rest);
    let text = theorem(Check::new(&asked), 100).unwrap().to_string();
    assert!(text.contains("idle_means_equal") && text.contains("its safety rules"), "{text}");
}

/// Shows that the theorems need their conditions. Each scenario breaks one condition, so no theorem
/// may apply to it, and the checker must find a counterexample.
#[test]
fn just_outside_a_theorem_the_property_is_refuted() {
    use Property::{DurableF, NoLostWrite, Regular};
    for (property, top, script, rest) in [
        (NoLostWrite, "", "put k@0", "[faults] disk-losses=2"),
        (NoLostWrite, "", "put k@0", "[faults] crashes=2 restored-disks='on'"),
        (DurableF, "", "put k@0", "[faults] disk-losses=1"),
        (DurableF, "f=2", "put k@0", ""),
        (Regular, "", "put k@0 w=1,get k@1", ""),
        (Regular, "", "put k@0,get k@1", "[past] writes=['v1_on_0']"),
    ] {
        let asked = scenario(top, PAIR, script, &format!("{rest} [expect] {property}='?'"));
        assert_eq!(theorems_for(&asked, property), None, "{top} {script} {rest}");
        let finding = Check::new(&asked).run().unwrap().finding(property.name()).unwrap();
        assert_eq!(finding.status, Status::Refuted, "{top} {script} {rest}");
    }
}

fn large(expect: &str) -> Scenario {
    let rest = format!("[faults] crashes=2 drops=2 [expect] no-lost-write='?' {expect}");
    scenario("", THREE, "put k,get k|put k,get k", &rest)
}

fn limited(check: Check<'_>, states: u64) -> Check<'_> {
    check.reductions(Switch::Off).limits(Limits { states: Some(states), ..Limits::default() })
}

fn theorem(check: Check<'_>, states: u64) -> Option<Theorem> {
    let first = limited(check, states).run().unwrap().conclusions().remove(0);
    assert_eq!(first.status, Status::Inconclusive);
    first.theorem
}

#[test]
fn a_theorem_needs_compared_steps_of_the_shipped_code() {
    for asked in [large(""), large("refines='?'")] {
        assert_eq!(theorem(Check::new(&asked), 100).unwrap().names, ["no_lost_write"]);
        assert_eq!(theorem(Check::new(&asked), 0), None);
        let variant = Check::new(&asked).variant(|node, input| node.handle(input));
        assert_eq!(theorem(variant, 100), None);
    }
}

#[test]
fn the_status_also_comes_during_a_search() {
    let (asked, mut calls) = (large(""), 0);
    let check = Check::new(&asked).with_status(|known| calls += usize::from(known()[0].is_open));
    let report = limited(check, 20_000).run().unwrap();
    assert!(calls > report.searches().len(), "{calls}");
}
