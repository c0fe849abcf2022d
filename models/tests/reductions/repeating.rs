//! Tests that the model with repeating background messages has every run of the full model.

use crate::{all_up_to, enough, sampled};
use dynamo_models::cluster_model::{Action, ClusterModel, Envelope, Repeating};
use dynamo_models::scenario::{Museum, Scenario};
use dynamo_models::search::{Marks, Space};
use rand::{RngExt, SeedableRng};
use rand_xoshiro::Xoshiro256PlusPlus;
use std::collections::BTreeSet;
use std::sync::Arc;

const STEPS: usize = 120;

fn content(envelope: &Envelope) -> impl Ord + use<> {
    (envelope.from, envelope.to, envelope.view, envelope.message.clone())
}

/// Whether the action `offered` of the model with repeating background messages does the same as
/// the action `action` of the full model.
fn is_twin(action: &Action, offered: &Action) -> bool {
    match (action, offered) {
        (Action::Deliver(sent) | Action::Duplicate(sent), Action::Deliver(other))
            if sent.message.request().is_none() =>
        {
            content(sent) == content(other)
        }
        // Ignore whether the timeout counts as a fault, because the two models can differ in that.
        // With repeating messages, a timeout is not a fault if it would have to wait only for
        // background messages.
        (Action::Fire { node, timer, .. }, Action::Fire { node: other, timer: fired, .. }) => {
            (node, timer) == (other, fired)
        }
        _ => action == offered,
    }
}

/// Makes a random run of the full model without pruning, and mirrors each action in the model with
/// repeating messages. The mirror takes only matching actions (`is_twin`) that `may_follow`
/// accepts. Returns the number of steps, or the first action after which the mirror no longer
/// matches the full model.
fn follow(
    scenario: &Scenario,
    seed: u64,
    may_follow: fn(&Action) -> bool,
) -> Result<usize, Action> {
    let model = ClusterModel::new(scenario).expect("a model").without_pruning();
    let packed = Arc::new(model.packed());
    let repeating = Repeating::of(packed.clone());
    let mut random = Xoshiro256PlusPlus::seed_from_u64(seed);
    let (mut real, mut twin) = (model.initial(), packed.initial());
    let mut set = repeating.split(&mut twin, None);
    for step in 0..STEPS {
        let possible = model.actions(&real);
        if possible.is_empty() {
            return Ok(step);
        }
        // If the first random action is a fault, draw once more. That makes faults rarer, so a run
        // does not use up its fault budget in its first steps.
        let mut draw = || &possible[random.random_range(0..possible.len())];
        let action = Some(draw()).filter(|action| !action.is_fault()).unwrap_or_else(draw);
        let follows = |offered: &Action| is_twin(action, offered) && may_follow(offered);
        let mut offered = repeating.actions(&twin, set).into_iter();
        if let Some(same) = offered.find(|offered| follows(&packed.unpack_action(*offered))) {
            twin = packed.step(&twin, &same, &mut Marks::default());
            set = repeating.split(&mut twin, Some(set));
        }
        let violated_before = real.violated;
        real = model.step(&real, action);
        let state = packed.unpack(&twin);
        let in_flight = state.network.iter().map(|envelope| &**envelope);
        let known = BTreeSet::from_iter(in_flight.chain(repeating.messages(set)).map(content));
        let unnoticed =
            real.violated.without(violated_before).0 & !(packed.violated(&twin).0 as u32);
        if (&real.nodes, &real.run, real.far_side) != (&state.nodes, &state.run, state.far_side)
            || real.network.iter().any(|envelope| !known.contains(&content(envelope)))
            || unnoticed != 0
        {
            return Err(action.clone());
        }
    }
    Ok(STEPS)
}

fn applies(scenario: &Scenario) -> bool {
    Repeating::applies(&ClusterModel::new(scenario).expect("a model"), None)
}

#[test]
fn each_step_of_the_suite_and_the_museum_is_a_step_with_repeating_messages() {
    let museum = Museum::load(concat!(models!(), "/museum")).expect("a museum");
    let bugs = museum.worlds.into_iter().map(|exhibit| (exhibit.bug.to_string(), exhibit.broken));
    let mut steps = 0;
    for (name, scenario) in sampled(all_up_to(u64::MAX), 3).chain(bugs) {
        for seed in (0..3).filter(|_| applies(&scenario)) {
            let followed = follow(&scenario, seed, |_| true);
            steps += followed.unwrap_or_else(|action| panic!("{name}, seed {seed}: {action}"));
        }
    }
    assert!(steps > enough(5_000), "only {steps} steps were compared");
}

#[test]
fn the_comparison_notices_a_model_without_background_deliveries() {
    let scenario = crate::scenario("nodes = 2, n = 2, r = 1, w = 1", "put k@0", "");
    let is_foreground = |action: &Action| !matches!(action, Action::Deliver(sent) if sent.message.request().is_none());
    assert!((0..30).any(|seed| follow(&scenario, seed, is_foreground).is_err()));
}
