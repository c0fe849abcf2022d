//! Tests that the checker notices broken mechanisms in a change of the layout (the members and the
//! keys that each one owns).

use super::{Edit as _, World, node, swap, with_disk};
use dynamo_models::cluster_model::hashed::Hashed;
use dynamo_models::cluster_model::{Action, ClusterModel, Envelope, Host, Process, State};
use dynamo_protocol::door::{Effect, Input, Start, Timer};
use dynamo_protocol::ids::{ClientId, NodeId};
use dynamo_protocol::membership::{Membership, Stage};
use dynamo_protocol::message::{AnyLayout, Message};
use dynamo_protocol::node::Node;
use dynamo_protocol::store::{Durability, Record, RecordKey, Store};
use std::collections::BTreeSet;
use std::sync::Arc;

/// Returns the membership as `node` sees it, or `None` if the node is down or has none.
fn known(state: &State, node: NodeId) -> Option<Arc<Membership>> {
    state.up(node)?.membership().cloned()
}

/// Whether any node has reached the layout with this version.
fn has_reached(state: &State, version: u64) -> bool {
    let nodes = (0..state.nodes.len() as u64).map(NodeId);
    nodes.filter_map(|node| known(state, node)).any(|m| m.version() >= version)
}

/// A scenario in which the key moves from n0 to n1. n1 learns of the layout change first, while n0
/// still accepts a put.
const MOVE: &str = r#"
format = 1
title = "A put while its key moves"
reaches = ["layout-moves", "layout-changed", "copy-dropped", "refilled"]
cluster = { nodes = 2, n = 1, r = 1, w = 1, quorum = "strict", read-repair = "off", anti-entropy = "off", partitions = 64 }
membership = { founders = 2, operators = [["leave 0@1"]], gossips = ["1-0", "0-1"] }
client = [{ steps = ["put a@0", "get a@1"] }]
[expect]
no-lost-write = "holds"
regular = "holds"
converges = "holds"
"#;

/// Returns the scenario `toml` with a new `[expect]` table, in which only `properties` must hold.
fn asking(toml: &str, properties: &[&str]) -> String {
    let (world, _) = toml.split_once("[expect]").expect("the scenario expects something");
    let lines = properties.iter().map(|property| format!("{property} = \"holds\"\n"));
    lines.fold(format!("{world}[expect]\n"), |toml, line| toml + &line)
}

/// Broken mechanism: a node handles a message even if the sender and the node disagree on who owns
/// which keys (the layout).
fn serve_any_view(model: &ClusterModel, state: &State, action: &Action) -> State {
    relabel(model, state, action, Message::is_bound)
}

/// Takes `action`. If the action delivers a message for which `chosen` is true, first changes the
/// message so that its sender seems to use the same layout as its receiver.
fn relabel(
    model: &ClusterModel,
    state: &State,
    action: &Action,
    chosen: fn(&Message) -> bool,
) -> State {
    if let Action::Deliver(envelope) = action
        && chosen(&envelope.message)
        && let Some(receiver) = state.up(envelope.to)
    {
        let mut state = state.clone();
        state.take(envelope);
        let relabelled = Envelope { view: receiver.view(), ..(**envelope).clone() };
        return model.step(&state, &Action::Deliver(Hashed::new(relabelled)));
    }
    model.step(state, action)
}

/// Museum bug E6: a key has moved to a new owner, but a coordinator that does not know this yet
/// accepts a put. The new owner never fetches that put.
#[test]
fn a_node_that_serves_other_views_loses_what_it_takes_later() {
    let toml =
        asking(MOVE, &["no-lost-write"]).edit("\"refilled", "\"other-view-refused\", \"refilled");
    World::new(&toml).canary(serve_any_view);
}

/// Broken mechanism: a new owner counts towards read quorums before it has fetched the copies of
/// the other owners.
fn count_at_once(model: &ClusterModel, state: &State, action: &Action) -> State {
    let after = model.step(state, action);
    let nodes = 0..after.nodes.len() as u64;
    nodes.fold(after, |after, id| {
        let gains = after.host(node(id)).disk().get(&RecordKey::Refill).is_some();
        if gains {
            with_disk(&after, node(id), |disk| {
                disk.remove(&RecordKey::Refill, Durability::Durable);
            })
        } else {
            after
        }
    })
}

/// A scenario in which n2 agrees to join and is then cut off. The join finishes without n2, so n2
/// is already an owner when it becomes reachable again.
const FORGOTTEN: &str = r#"
format = 1
title = "A node that has not heard how its join went on returns"
reaches = ["layout-changed", "copy-dropped", "refilled"]
cluster = { nodes = 3, n = 2, r = 1, w = 2, quorum = "strict", read-repair = "off", anti-entropy = "off", partitions = 64 }
membership = { founders = 2, operators = [["join 2@1", "down 2@1"]], gossips = ["1-0", "1-2"] }
client = [{ steps = ["put e@1", "get e@2"] }]
[expect]
read-your-writes = "holds"
regular = "holds"
"#;

fn is_proposed(known: &Membership) -> bool {
    known.change().is_some_and(|change| change.stage == Stage::Proposed)
}

/// Allows only the runs in which the put comes before the membership change. n2 receives the
/// proposal of the change, but no further news of it until the change is in force.
fn without_telling_n2(state: &State, action: &Action) -> bool {
    match action {
        Action::Order { .. } => state.run.clients[0].done == 1,
        Action::Fire { node: from, timer: Timer::Gossip(peer), .. } if *peer == node(2) => {
            has_reached(state, 1) || known(state, *from).is_some_and(|m| is_proposed(&m))
        }
        Action::Deliver(envelope) if envelope.to == node(2) => match &envelope.message {
            Message::AnyLayout(AnyLayout::News(news)) => has_reached(state, 1) || is_proposed(news),
            _ => true,
        },
        Action::Call { node: asked, .. } if *asked == node(2) => {
            known(state, node(2)).is_some_and(|m| m.version() == 1)
        }
        Action::FinalRead { .. } => false,
        _ => true,
    }
}

/// Museum bug E3 (CASSANDRA-15439): a joining node is declared down and later returns. It counts
/// towards quorums at once, before it has fetched any data.
#[test]
fn a_joiner_that_was_given_up_and_counts_at_once_hides_a_write() {
    World::new(FORGOTTEN).only(without_telling_n2).canary(count_at_once);
}

/// A scenario in which n0 is declared down and removed from the cluster, but is not told so. n0
/// returns after the removal is complete.
const RETURN: &str = r#"
format = 1
title = "A node that was removed returns"
reaches = ["layout-changed"]
cluster = { nodes = 3, n = 2, r = 2, w = 2, quorum = "strict", read-repair = "off", anti-entropy = "off", partitions = 64 }
membership = { founders = 3, operators = [["leave 0@1", "down 0@1"]], gossips = ["0-1", "1-2"] }
client = [{ steps = ["put a@1"] }]
[expect]
converges = "holds"
"#;

/// Allows only the runs in which the put starts after the new layout is in force. Until then, n0 is
/// cut off from gossip and anti-entropy.
fn hears_nothing(state: &State, action: &Action) -> bool {
    match action {
        Action::Fire { node: n, timer: Timer::Gossip(_), .. } if *n == node(0) => {
            state.run.clients[0].done == 1
        }
        Action::Fire { timer: Timer::Exchange(n), .. } => *n != node(0),
        Action::Call { node, .. } => known(state, *node).is_some_and(|m| m.version() == 1),
        Action::FinalRead { .. } => false,
        _ => true,
    }
}

/// Broken mechanism: if a message's sender and receiver have different versions of the membership,
/// both end up with the older one. The bug is active only after the put has been answered.
fn the_older_wins(model: &ClusterModel, state: &State, action: &Action) -> State {
    let Action::Deliver(envelope) = action else { return model.step(state, action) };
    let (older, newer) = (known(state, envelope.from), known(state, envelope.to));
    let (Some(older), Some(newer)) = (older, newer) else { return model.step(state, action) };
    if state.run.clients[0].done == 0 || older.version() == newer.version() {
        return model.step(state, action);
    }
    let mut state = state.clone();
    state.take(envelope);
    if older.version() > newer.version() {
        return state;
    }
    let state = with_disk(&state, envelope.to, |disk| {
        disk.put(RecordKey::Membership, Record::Membership(older), Durability::Durable);
    });
    restarted(model, state, envelope.to)
}

/// The state after a node has restarted on its present disk.
fn restarted(model: &ClusterModel, mut state: State, node: NodeId) -> State {
    let disk = state.host(node).disk().clone();
    let mut process = Node::new(model.config().clone(), node, disk);
    let effects = process.handle(Input::Start(Start::Restart { latest: ClientId(0) }));
    let set = |effect: Effect| match effect {
        Effect::SetTimer { timer, .. } => Some(timer),
        _ => None,
    };
    let timers: BTreeSet<_> = effects.into_iter().filter_map(set).collect();
    state.set_host(node, Host { process: Process::Up(process), timers });
    state
}

/// Museum bugs F1 and F4: a removed node returns with its old view of the membership, and the other
/// nodes adopt that view.
#[test]
fn a_node_that_brings_back_an_old_layout_takes_its_place_again_without_the_data() {
    World::new(RETURN).only(hears_nothing).canary(the_older_wins);
}

/// A scenario in which n1 suspects n0 and keeps a hint for n0. Then one of the two nodes leaves.
const HINT: &str = r#"
format = 1
title = "A fallback keeps a hint while NODE leaves"
reaches = ["hint-kept", "layout-changed"]
cluster = { nodes = 2, n = 1, r = 1, w = 1, quorum = "sloppy", read-repair = "off", anti-entropy = "off", partitions = 64 }
membership = { founders = 2, operators = [["leave LEAVES"]], gossips = ["0-1", "1-0"] }
client = [{ steps = ["get a@1", "put a@1"] }]
faults = { timeouts = 1 }
[expect]
no-lost-write = "holds"
converges = "holds"
"#;

/// Broken mechanism: during a membership change, n1 reports that it is done although it still has
/// undelivered hints.
fn keep_hints(model: &ClusterModel, state: &State, action: &Action) -> State {
    match action {
        Action::Deliver(sent) => match &sent.message {
            Message::AnyLayout(AnyLayout::Gossip { digest, asks, .. }) if sent.from == node(1) => {
                let lie = Message::AnyLayout(AnyLayout::Gossip {
                    digest: *digest,
                    done: true,
                    asks: *asks,
                });
                swap(model, state, sent, lie)
            }
            _ => model.step(state, action),
        },
        _ => model.step(state, action),
    }
}

/// Museum bug D5: a node leaves with hints that it has not delivered.
#[test]
fn a_node_that_leaves_with_its_hints_takes_a_write_along() {
    let toml = HINT.edit("LEAVES", "1@0").replace("NODE", "it");
    let toml = toml
        .edit("reaches = [", "reaches = [\"hint-delivered\", ")
        .edit("converges = \"holds\"\n", "");
    let nobody_reads = |_: &State, action: &Action| !matches!(action, Action::FinalRead { .. });
    World::new(&toml).only(nobody_reads).canary(keep_hints);
}

/// A scenario in which n2 replaces n0. Before that, n0 may be the only node that stores a put.
const REPLACE: &str = r#"
format = 1
title = "An owner that alone holds a write is replaced"
reaches = ["layout-changed", "copy-dropped", "refilled", "other-view-refused"]
cluster = { nodes = 3, n = 2, r = 2, w = 1, quorum = "strict", read-repair = "off", anti-entropy = "off", partitions = 64 }
membership = { founders = 2, operators = [["replace 0 2@1"]], gossips = ["0-1", "1-2"] }
client = [{ steps = ["put a@0", "get a@1"] }]
[expect]
no-lost-write = "holds"
regular = "holds"
"#;

/// Allows only the runs in which the put comes before the layout change, and the get after it.
fn before_and_after(state: &State, action: &Action) -> bool {
    match action {
        Action::Order { .. } => state.run.clients[0].done == 1,
        Action::Call { .. } => state.run.clients[0].done == 0 || has_reached(state, 1),
        Action::FinalRead { .. } => false,
        _ => true,
    }
}

/// Broken mechanism: n2 fetches copies from n1 only.
fn fetch_from_one(model: &ClusterModel, state: &State, action: &Action) -> State {
    let after = model.step(state, action);
    let name = RecordKey::Refill;
    match after.host(node(2)).disk().get(&name) {
        Some(Record::Refill(mut gap)) => {
            gap.merged.insert(node(0));
            let record = Record::Refill(gap);
            with_disk(&after, node(2), |disk| disk.put(name, record, Durability::Durable))
        }
        _ => after,
    }
}

/// Museum bug E2: a new owner fetches from only one of the old owners. The museum's scenario for
/// this bug is too large for a test. This test therefore runs the put before the layout change, and
/// the get after it.
#[test]
fn a_new_owner_that_fetches_from_one_old_owner_loses_a_write() {
    World::new(REPLACE).only(before_and_after).canary(fetch_from_one);
}

const READ_ONE: &str = include_str!("../../scenarios/membership/resize-read-one.toml");
const LOWER: &str = include_str!("../../scenarios/membership/resize-lower.toml");
const RESTARTED_GET: &str = include_str!("../../scenarios/membership/resize-restarted-get.toml");

/// A change of the cluster's settings lowers R, and moves no key. The owners must still fetch each
/// other's copies. Otherwise a get with the lower R can miss a write.
#[test]
fn an_owner_that_does_not_fetch_under_a_lower_r_hides_a_write() {
    World::new(&asking(READ_ONE, &["regular"])).canary(count_at_once);
}

#[test]
fn an_owner_that_does_not_fetch_under_a_lower_n_loses_a_write() {
    World::new(&asking(LOWER, &["no-lost-write"])).canary(count_at_once);
}

/// Broken mechanism: a get counts a replica's answer towards its quorum, even if that replica has a
/// different view of who owns the key.
fn count_any_copy(model: &ClusterModel, state: &State, action: &Action) -> State {
    relabel(model, state, action, |it| matches!(it, Message::AnyLayout(AnyLayout::Copy { .. })))
}

#[test]
fn a_restarted_get_that_counts_a_copy_of_the_old_layout_misses_a_write() {
    World::new(RESTARTED_GET).canary(count_any_copy);
}
