//! Tests that concurrent membership commands from two operators cannot split the cluster
//! permanently into groups with different layouts.

use crate::analyses::verdicts::scenario;
use dynamo_models::cluster_model::{Bound, Bounded};
use dynamo_models::scenario::Property::Converges;
use dynamo_models::search::Limits;
use dynamo_models::trace::model_for;

/// Returns whether the nodes can disagree on the layout forever, under the given `[policy]` table.
/// Searches all orders of the operators' commands, the background rounds and one lost disk. No
/// client writes, so a violation of `converges` can only mean that the layouts differ.
fn stays_split(policy: &str) -> bool {
    let operators = "operators=[['leave_2@0','down_2@0'],['leave_1@2','abort@2']]";
    let members = format!("[membership] founders=3 {operators} gossips=['1-0','1-2','2-0']");
    let rest = format!("{members} [faults] disk-losses=1 {policy}");
    // Run the get first, except in a thorough test. If the get may start at any moment, the search
    // has 3 million states.
    let setup = if dynamo_fixtures::sample::is_thorough() { "" } else { "setup=['call_0']" };
    let cluster = "nodes=3 n=2 r=1 w=2 read-repair='off' partitions=4";
    let scenario = scenario(setup, cluster, "get a@0", &rest);
    let model = model_for(&scenario, Some(Converges)).unwrap().packed();
    let done =
        Bounded::new(&model, Bound::Late(0)).search(&[Converges], Limits::default(), &mut |_| true);
    assert!(done.stopped.is_none());
    done.trace(Converges).is_some()
}

#[test]
#[ignore = "slow: `.ci/run slow` runs it"]
fn no_split_lasts() {
    assert!(!stays_split(""));
}

#[test]
#[ignore = "slow: `.ci/run slow` runs it"]
fn a_split_lasts_if_neither_rival_wins() {
    assert!(stays_split("[policy] rival-layouts='both-stay'"));
}
