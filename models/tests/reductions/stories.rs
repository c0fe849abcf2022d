//! Tests that the abstraction misses no behaviour of the full model in scenarios with less common
//! features: a scripted `setup`, faults that never end, outcomes that name a kind of failure, wrong
//! suspicions, small batches and buffered writes.
//!
//! Each hand-written scenario has a run that a simpler abstraction would miss, although all checks
//! of its assumptions would pass. The entries `story-…` in `mistakes/reductions.toml` describe
//! those simplifications.

use super::{abstraction, passes, random};
use crate::scenario;
use crate::{analyses::museum, is_thorough, is_whole};
use dynamo_models::cluster_model::Abstraction;
use dynamo_models::scenario::{Scenario, Sought};
use dynamo_models::search::{Exhaust as _, Limits};
use std::collections::BTreeSet;

/// Asserts that the abstraction finds a violation of each property that the full model refutes.
/// Returns the number of these properties, or `None` if the full model has more than `most` states.
fn refutations(scenario: &Scenario, most: usize) -> Option<usize> {
    let mut count = 0;
    for model in passes(scenario) {
        let limits = Limits { states: Some(most as u64), ..Limits::default() };
        let whole = model.search(&Vec::from_iter(model.asked()), limits, &mut |_| true);
        if whole.hit_limit() {
            return None;
        }
        for property in BTreeSet::from_iter(whole.refuted.iter().map(|it| it.0)) {
            let mut space = Abstraction::of(&model).expect("it is covered");
            space.judge_only(&[property]);
            let stand_in = Abstraction::stand_in(property);
            let found = space.in_memory(&[stand_in], false, Limits::default(), &mut |_| true);
            assert!(found.trace(stand_in).is_some(), "{property} in\n{}", scenario.to_bare_toml());
            count += 1;
        }
    }
    Some(count)
}

/// Returns `scenario` with an added outcome that mentions `timed-out`. This makes the model's
/// states record how each request failed, so that the comparison covers the kinds of failure too.
fn with_kinds_of_failure(scenario: &Scenario) -> Scenario {
    let text = scenario.to_bare_toml() + "\n[outcomes]\n'c0.1 = timed-out' = 'never'";
    Scenario::parse(&text, "a story").expect("a scenario").seeking(Sought::Line(0))
}

#[derive(Debug, Default)]
struct Compared {
    scenarios: usize,
    observations: usize,
    refutations: usize,
    /// The number of scenarios in which an assumption of the abstraction does not hold. That gives
    /// no wrong verdict, but the checker must then search the larger full model.
    broken_premises: usize,
}

impl Compared {
    fn add(&mut self, scenario: &Scenario, most: usize) -> Option<()> {
        let (observations, premises) = abstraction::cover(scenario, most)?;
        abstraction::cover(&with_kinds_of_failure(scenario), most).map(drop)?;
        self.refutations += refutations(scenario, most)?;
        self.observations += observations;
        self.scenarios += 1;
        if let Err(error) = premises {
            println!("{}: {error:?}", scenario.title);
            self.broken_premises += 1;
        }
        Some(())
    }
}

fn assert_covered(cluster: &str, clients: &str, rest: &str) {
    let mut compared = Compared::default();
    compared.add(&scenario(cluster, clients, rest), 500_000);
    assert!(compared.observations > 1 && compared.broken_premises == 0, "{compared:?}");
}

#[test]
fn the_abstraction_misses_nothing_of_a_random_story() {
    assert_sample_covered((0..).filter_map(random::story));
}

#[test]
fn the_abstraction_misses_nothing_while_nodes_are_down() {
    let all = (0..).filter_map(random::with_down);
    assert_sample_covered(all.filter(|it| Abstraction::refusal(it).is_none()));
}

fn assert_sample_covered(scenarios: impl Iterator<Item = Scenario>) {
    let (wanted, most) = match (is_whole(), is_thorough()) {
        (true, _) => (1_000, 20_000),
        (_, true) => (100, 5_000),
        _ => (30, 3_000),
    };
    let mut compared = Compared::default();
    for scenario in scenarios {
        compared.add(&scenario, most);
        if compared.scenarios == wanted {
            break;
        }
    }
    println!("{compared:?}");
    assert!(compared.observations > 5 * wanted && compared.refutations > wanted / 2);
    assert!(compared.broken_premises <= wanted / 100);
}

#[test]
fn a_confirmation_outlives_its_owner() {
    let rest = "setup = ['crash 0', 'call 0', 'call 0', 'recover 0']
        faults = { crashes = 2, lasting = 'on' }";
    assert_covered("nodes=2, n=1, r=1, w=1", "put k@1, put k@1, get k@0, get k@1, get k@1", rest);
}

#[test]
fn a_repaired_copy_is_lost_with_the_buffer() {
    let rest = "setup = ['crash 1', 'call 0', 'recover 1']
        faults.crashes = 2";
    assert_covered(
        "nodes=2, n=2, r=1, w=1, durability='buffered'",
        "put k@0, get k@1, get k@1",
        rest,
    );
}

#[test]
fn only_a_late_message_holds_the_write() {
    let rest = "setup = ['call 0 late 1', 'lose-disk 0']
        faults.disk-losses = 1";
    assert_covered("nodes=2, n=2, r=1, w=1", "put k@0, get k@1", rest);
}

#[test]
fn a_hint_is_released_while_another_fills_the_batch() {
    let rest = "batches = 'small'
        setup = ['crash 0', 'call 0', 'call 0', 'recover 0']
        faults.crashes = 1";
    assert_covered("nodes=2, n=1, r=1, w=1", "put k@1, put k@1, put b@1, get k@1, get k@1", rest);
}

/// The museum's bug D1 makes a fallback delete a hint as soon as it sends the hint. The handoff
/// timer then changes the fallback's disk, so the abstraction must treat the timer and the delivery
/// as two separate steps.
#[test]
fn a_hint_that_is_released_on_send_is_on_no_disk_until_it_arrives() {
    let exhibit = museum::short().into_iter().find(|it| it.bug == "D1").expect("it is there");
    let (observations, premises) =
        abstraction::cover(&exhibit.broken, 500_000).expect("it is small");
    assert!(observations > 1);
    assert_eq!(premises, Ok(()));
}

#[test]
fn the_node_of_the_setup_returns_and_another_goes_down() {
    let rest = "f = 1
        setup = ['crash 1']
        faults.crashes = 1";
    assert_covered("nodes=2, n=1, r=1, w=1, quorum='strict'", "put k@0", rest);
}

#[test]
fn a_write_crosses_a_lasting_one_way_partition() {
    let rest = "faults = { one-way-partitions = 1, lasting = 'on' }";
    assert_covered("nodes=2, n=2, r=1, w=2", "put k@0, put k@0, get k@1", rest);
}

#[test]
fn the_only_contact_has_died_while_idle() {
    let rest = "faults = { crashes = 1, lasting = 'on' }";
    assert_covered("nodes=2, n=2, r=1, w=1", "get k@0", rest);
}

#[test]
fn the_durable_copy_of_one_put_does_not_flush_the_next() {
    let rest = "faults.crashes = 1";
    assert_covered(
        "nodes=2, n=2, r=1, w=1, read-repair='blocking', anti-entropy='off', durability='one-durable'",
        "put k@0, put k@1, get k@0",
        rest,
    );
}

/// The injected bug (`policy.empty-disk`) turns pruning off. A response to a crashed node therefore
/// stays in the full model's network, and the abstraction must still cover such runs.
#[test]
fn a_response_to_a_dead_node_is_lost() {
    let rest = "setup = ['call 0 late 1', 'deliver 1 late 0', 'crash 0']
        faults = { crashes = 1, repeated-puts = 1, lasting = 'on' }
        policy.empty-disk = 'same-node'";
    assert_covered(
        "nodes=3, n=2, r=1, w=2, quorum='strict', anti-entropy='off'",
        "put k@2, get k@2",
        rest,
    );
}

#[test]
fn a_partition_heals_while_a_node_is_down() {
    let rest = "faults = { down = [2], partitions = 1 }";
    assert_covered("nodes=3, n=3, r=2, w=2, anti-entropy='off'", "put k@0, get k@1", rest);
}
