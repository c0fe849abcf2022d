//! Tests the state-space reduction that removes messages which can no longer have any effect.

use super::{Compared, MOST_STATES, is_too_bold, passes};
use crate::{enough, suite_up_to, thinned};
use dynamo_models::cluster_model::{ClusterModel, State};
use dynamo_models::scenario::Scenario;

/// The model removes messages that can no longer have any effect, such as answers to finished
/// requests. This removal must not change any verdict.
#[test]
#[ignore = "slow: `.ci/run slow` runs it"]
fn no_verdict_of_the_suite_depends_on_messages_that_never_matter() {
    let (mut compared, mut changes) = (Compared::default(), 0);
    for (name, scenario) in thinned(suite_up_to(MOST_STATES)) {
        for usual in passes(&scenario) {
            let (whole, before) = (usual.clone().without_pruning(), compared.worlds);
            compared.compare(&whole, &usual, &usual, |all, some| {
                assert!(all.keys().eq(some.keys()), "{name}: {all:?}, but {some:?}");
            });
            let is_change = scenario.membership.is_some() && compared.worlds > before;
            changes += usize::from(is_change);
        }
    }
    compared.print();
    println!("{changes} with changes of the layout");
    assert!(compared.worlds > enough(80) && compared.refuted > enough(50) && changes > enough(2));
    assert!(compared.reduced * 3 < compared.whole * 2);
}

/// A wrong reduction: removes answers that a node still waits for.
fn bury_answers(state: &mut State) {
    state.network.retain(|envelope| !envelope.message.is_answer());
}

#[test]
fn a_message_that_matters_is_missed() {
    let file = concat!(models!(), "/scenarios/quorums/lecture-322-concurrent.toml");
    let scenario = Scenario::load(file).unwrap_or_else(|error| panic!("{error}"));
    let whole = ClusterModel::new(&scenario).expect("a cluster").without_pruning();
    assert!(is_too_bold(&whole, |_, actions| actions, bury_answers));
}
