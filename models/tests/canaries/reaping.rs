//! Tests that the checker notices broken mechanisms in the removal of tombstones.

use super::{Edit as _, World, forge, node, sent, uncommitted};
use dynamo_models::cluster_model::{Action, ClusterModel, Envelope, State};
use dynamo_models::scenario::Fault;
use dynamo_protocol::door::Timer;
use dynamo_protocol::message::{AnyLayout, Message, Round, SameLayout};

const DELETED: &str = r#"
format = 1
title = "A value is deleted, and the tombstone goes"
reaches = ["reaped"]
cluster = { nodes = 2, n = 2, r = 1, w = 1, quorum = "strict", read-repair = "off", anti-entropy = "off", reap = "on" }
client = [{ steps = ["put k@0", "get k@0", "delete k@0"] }]
[expect]
no-resurrection = "holds"
"#;

/// Broken mechanism: a node removes a tombstone without waiting until older messages have arrived
/// or are lost.
fn never_wait(model: &ClusterModel, state: &State, action: &Action) -> State {
    let mut after = model.step(state, action);
    for sealed in std::mem::take(&mut after.network) {
        after.send(Envelope { dying: 0, ..(*sealed).clone() });
    }
    after
}

/// Museum bug B4: a tombstone is removed while an older copy is still in flight.
#[test]
fn a_value_still_in_flight_returns_when_the_tombstone_is_gone() {
    World::new(DELETED).canary(never_wait);
}

/// Broken mechanism: a tombstone's removal needs three rounds of confirmations, but the nodes check
/// their data only in the first round. In the later rounds they always confirm at once.
fn ask_once(model: &ClusterModel, state: &State, action: &Action) -> State {
    let after = model.step(state, action);
    let asks: Vec<_> = sent(state, &after).collect();
    let answered = asks.iter().fold(after.clone(), |mut after, ask| match ask.message.clone() {
        Message::SameLayout(SameLayout::ReapAsk { round, tombstones }) if round != Round::First => {
            after.take(ask);
            forge(
                model,
                &after,
                ask.to,
                ask.from,
                Message::SameLayout(SameLayout::ReapYes { round, tombstones }),
            )
        }
        _ => after,
    });
    match (answered == after, action) {
        (false, &Action::Fire { timer: Timer::Reap, .. }) => ask_once(model, &answered, action),
        _ => after,
    }
}

/// A scenario in which n1 never receives a tombstone. While n0 asks the nodes to confirm the
/// tombstone's removal, a get at n2 may read the old value from n1.
const MISSED: &str = r#"
format = 1
title = "An owner misses the tombstone, and another node reads its copy"
reaches = ["reaped", "read-repair"]
cluster = { nodes = 3, n = 2, r = 1, w = 1, quorum = "strict", read-repair = "blocking", anti-entropy = "off", reap = "on" }
client = [{ steps = ["put k@0", "get k@0", "delete k@0", "get k@0"] }, { steps = ["get k@2"] }]
faults = { drops = 1 }
[expect]
no-resurrection = "holds"
"#;

/// Allows only one message to be dropped: the tombstone for n1. The get at n2 starts after the
/// drop.
fn misses_the_tombstone(state: &State, action: &Action) -> bool {
    match action {
        Action::Drop(envelope) => match &envelope.message {
            Message::SameLayout(SameLayout::Replicate { object, .. }) => {
                envelope.to == node(1) && object.is_deleted()
            }
            _ => false,
        },
        Action::Call { client: 1, .. } => state.spent[Fault::Drop] == 1,
        _ => true,
    }
}

/// Museum bug B2: a tombstone is removed after one round in which every node confirms that it has
/// no older copy. That is not enough, because the nodes confirm at different times.
#[test]
#[ignore = "slow: `.ci/run slow` runs it"]
fn a_tombstone_reaped_after_one_round_lets_a_value_return() {
    World::new(MISSED).only(misses_the_tombstone).canary(ask_once);
}

/// Restricts the actions to keep the state space small. Only n2 may suspect a node, and messages
/// that do not matter to the test are delivered at once.
fn reads_between(state: &State, action: &Action) -> bool {
    let at_once = |sent: &Envelope| match sent.message {
        Message::SameLayout(SameLayout::ReapYes { .. })
        | Message::SameLayout(SameLayout::Reap { .. }) => true,
        Message::SameLayout(SameLayout::Handoff { .. })
        | Message::AnyLayout(AnyLayout::HandedOff { .. }) => true,
        Message::SameLayout(SameLayout::ReapAsk { .. }) => sent.to == node(3),
        Message::AnyLayout(AnyLayout::Copy { .. })
        | Message::AnyLayout(AnyLayout::Replicated { .. }) => sent.to == node(0),
        _ => state.run.ghost.called.len() < 2,
    };
    let busy = state.network.iter().any(|sent| at_once(sent));
    match action {
        Action::Deliver(sent) if busy => at_once(sent),
        _ if busy => false,
        Action::Fire { premature: true, node: at, .. } => *at == node(2),
        Action::Fire { timer: Timer::Retry(_), .. } | Action::FinalRead { .. } => false,
        _ => misses_the_tombstone(state, action),
    }
}

/// Guards against museum bug B3. Before a tombstone is removed, every node must confirm in three
/// rounds that it holds no older copy. Here an older copy passes through a node between the first
/// two rounds. The node notices the copy and refuses to confirm.
///
/// This test does not run a broken version of the rule. To escape a broken rule, the copy would
/// have to move twice in each round, and that scenario is too large to explore.
/// `src/protocol/tests/node/reap.rs` tests the rule alone.
#[test]
fn a_value_that_moves_between_the_rounds_does_not_return() {
    let toml = MISSED
        .edit("nodes = 3", "nodes = 4")
        .edit("get k@2", "get k@2 sloppy")
        .edit("drops = 1", "drops = 1, timeouts = 1");
    World::new(&toml).only(reads_between).holds();
}

/// Broken mechanism: a node agrees to the removal of a tombstone before its own copy of the
/// tombstone is durable.
fn promise_too_early(model: &ClusterModel, state: &State, action: &Action) -> State {
    match action {
        Action::Deliver(ask)
            if matches!(ask.message, Message::SameLayout(SameLayout::ReapAsk { .. })) =>
        {
            uncommitted(state, &model.step(state, action))
        }
        _ => model.step(state, action),
    }
}

/// Museum bug B2: a node agrees to the removal of a tombstone. Then a crash undoes the node's write
/// of that tombstone.
#[test]
fn a_crash_takes_back_a_tombstone_that_was_promised() {
    let toml = DELETED
        .edit("w = 1", "w = 2, durability = 'buffered'")
        .edit("[\"reaped\"]", "[\"reaped\", \"buffer-lost\"]")
        .edit("[expect]", "[faults]\ncrashes = 1\n[expect]");
    let only_n1 =
        |_: &State, action: &Action| !matches!(action, Action::Crash(node) if node.0 == 0);
    World::new(&toml).only(only_n1).canary(promise_too_early);
}
