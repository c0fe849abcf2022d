//! Without faults, repair in the background brings no copies and no answers that the puts' own messages cannot bring.

use super::{visible, world};
use crate::exact::explore_exactly;
use crate::{GOLDEN, sampled, suite_up_to};
use dynamo_models::check::repair::{WHOLE_STATES, without_repair};
use dynamo_models::check::{How, Outcome, Verdict, check};
use dynamo_models::scenario::{Property, ReadRepair, Scenario};
use dynamo_models::trace::Trace;
use dynamo_models::world::ClusterModel;
use std::collections::BTreeSet;

fn seen(scenario: &Scenario) -> BTreeSet<u64> {
    let model = ClusterModel::new(scenario).expect("a cluster").with_history();
    explore_exactly(&model).states.iter().map(visible).collect()
}

#[test]
fn a_world_without_faults_shows_nothing_that_it_does_not_show_without_repair() {
    let worlds = [
        ("nodes=2 n=2 r=1 w=1", "put k@0|get k@1,put k@1"),
        ("nodes=2 n=2 r=2 w=1", "put k@0,get k@1,delete k@1"),
        ("nodes=3 n=3 r=2 w=2 anti-entropy='off'", "put k@0|get k@1"),
        ("nodes=3 n=3 r=1 w=2", "put k@0"),
        ("nodes=3 n=2 r=2 w=1 quorum='sloppy'", "put k@2|get k"),
        ("nodes=2 n=2 r=1 w=2", "put a@0|put b@1,get a@1"),
        ("nodes=2 n=2 r=1 w=1 read-repair='blocking'", "put k@0|get k,get k"),
        ("nodes=2 n=2 r=2 w=1 durability='one-durable'", "put k@0|get k"),
    ];
    for (cluster, scripts) in sampled(worlds, 2) {
        let whole = world(cluster, scripts, "");
        let (with, without) = (seen(&whole), seen(&without_repair(&whole).expect("it is covered")));
        assert!(with.len() >= 9, "{cluster}: {scripts}: {}", with.len());
        assert!(with.is_subset(&without), "{cluster}: {scripts}");
    }
}

/// The canary: no message is on its way with a write of the past, so only repair spreads it.
#[test]
fn with_a_past_repair_does_show_more() {
    let whole = world("nodes=2 n=2 r=1 w=1", "put k@0,get k@1", "[past]\nwrites = ['v1 on 0']");
    assert_eq!(without_repair(&whole), None);
    let mut smaller = whole.clone();
    (smaller.cluster.anti_entropy, smaller.cluster.read_repair) = (false, ReadRepair::Off);
    assert!(!seen(&whole).is_subset(&seen(&smaller)));
    assert_eq!(
        without_repair(&world("nodes=2 n=2 r=1 w=1", "put k@0", "[faults]\ncrashes = 1")),
        None
    );
}

#[test]
fn the_plainest_question_ends_with_the_defaults() {
    let expect = "[expect]\nno-lost-write = 'holds'\nread-your-writes = 'holds'\nregular = 'holds'\nmonotonic-reads = 'refuted'";
    let plain = world("nodes=3 n=3 r=2 w=2 quorum='strict'", "put k,get k|get k,get k", expect);
    let report = check(&plain, &How::default(), &mut |_| true).expect("a cluster");
    assert_eq!(report.outcome(), Outcome::AsExpected);
    assert!(report.unique() < 2 * WHOLE_STATES && report.bounds().contains("only partly explored"));
    let goes_back = report.judgements.iter().find(|it| it.property == Property::MonotonicReads);
    let Some(Verdict::Refuted(run)) = goes_back.map(|it| &it.verdict) else {
        panic!("{goes_back:?}")
    };
    assert!(Trace::new(&report.model, Some(Property::MonotonicReads), run).refutes());
}

#[test]
fn no_scenario_of_the_suite_leaves_repair_out() {
    let suite = suite_up_to(u64::MAX);
    let covered = suite.iter().filter(|(_, scenario)| without_repair(scenario).is_some());
    let counts =
        |name: &str| GOLDEN.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(": "));
    let passes = covered.filter_map(|(name, _)| counts(name)).flat_map(|line| line.split(" | "));
    let largest = passes.filter_map(|pass| pass.split('/').next()?.parse::<u64>().ok()).max();
    assert!(largest.is_some_and(|states| states < WHOLE_STATES), "{largest:?}");
}
