//! Tests that simulated nodes follow the proved model, and that nodes with a known bug do not.

use dynamo_protocol::config::DurabilityMode;
use dynamo_protocol::policy::Policy;
use dynamo_simulator::{Refine, Seeds, Shard, Simulation};
use std::num::NonZeroUsize;

/// Returns the default setup with a shorter run, more frequent crashes, and more lost disks.
fn setup() -> Simulation {
    let mut setup = Simulation::usual();
    setup.load.duration_ms = 8_000;
    let crashes = setup.faults.crashes.as_mut().unwrap();
    (crashes.every_ms, crashes.at_a_time, crashes.disk_losses) = (1_000.0, 2, 3);
    setup
}

#[test]
fn every_step_follows_the_model_and_the_check_changes_no_run() {
    for seed in 0..4 {
        let (outcome, refinement) = setup().run_refining(seed, Policy::default()).unwrap();
        let steps = refinement.steps;
        assert_eq!((steps.first_deviation, steps.outside.len()), (None, 0));
        assert!(steps.followed > outcome.requests, "{} steps", steps.followed);
        assert_eq!(outcome, setup().run(seed).unwrap());
    }
}

#[test]
fn wrong_decisions_deviate() {
    for (decision, choice, guard) in [
        ("store", "overwrite", "`merged`"),
        ("hint-release", "on-send", "`confirmed`"),
        ("while-refilling", "answers", "`not_refilling`"),
        ("fetch", "from-one", "`all_owners`"),
        ("hint-index", "in-memory", "without a timer"),
    ] {
        let mut policy = Policy::default();
        assert!(policy.choose(decision, choice));
        let deviation = |seed| setup().run_refining(seed, policy).unwrap().1.steps.first_deviation;
        let found = (4..14).find_map(deviation).unwrap_or_else(|| panic!("{decision} follows"));
        assert!(found.what.contains(guard), "{decision}: {found:?}");
    }
}

#[test]
fn a_sample_is_every_hundredth_run_and_names_what_is_outside_the_model() {
    let mut setup = Simulation::usual();
    (setup.faults, setup.load.requests) = (Default::default(), Some(1));
    (setup.nodes, setup.cluster.durability) = (3, DurabilityMode::Buffered);
    let steps = |seed, runs, refine| {
        let seeds = Seeds { seed, runs, shard: Shard::WHOLE };
        let swept = setup.sweep(seeds, refine, NonZeroUsize::MIN, &|_| true);
        let steps = swept.unwrap().1.steps;
        assert_eq!(steps.followed, 0);
        steps.outside["buffered writes"]
    };
    assert_eq!(
        steps(7, 101, Refine::Sample),
        steps(7, 1, Refine::All) + steps(107, 1, Refine::All)
    );
}

#[test]
fn votes_and_removals_follow_the_model_of_reaping() {
    let mut setup = Simulation::usual();
    (setup.cluster.reap, setup.load.duration_ms) = (true, 8_000);
    (setup.load.mix.delete, setup.load.keys, setup.timers.reap_ms) = (40.0, 50, 1_000);
    let steps = |choice| {
        let mut policy = Policy::default();
        assert!(policy.choose("reap-rule", choice));
        setup.run_refining(1, policy).unwrap().1.steps
    };
    let right = steps("every-node");
    assert_eq!((right.first_deviation, right.outside.len()), (None, 0));
    assert!(steps("primaries").first_deviation.unwrap().what.contains("`all_agree`"));
}
