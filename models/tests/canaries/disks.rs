//! Tests that the checker notices broken handling of lost disks, and of writes that are not durable
//! yet.

use super::{Edit as _, World, node, swap, uncommitted, with_disk};
use dynamo_models::cluster_model::{Action, ClusterModel, Disk, Host, Process, State};
use dynamo_models::scenario::Fault;
use dynamo_protocol::door::{Input, Start, Timer};
use dynamo_protocol::ids::ClientId;
use dynamo_protocol::message::{Message, SameLayout};
use dynamo_protocol::node::Node;
use dynamo_protocol::store::{Durability, Record, RecordKey, Store};
use dynamo_protocol::versions::Incarnation;

/// A scenario in which a node loses its disk. With N=2, W=2 and R=1, both nodes have every
/// acknowledged write, and a get waits for only one answer.
const LOST_DISK: &str = r#"
format = 1
title = "A node returns without its disk"
reaches = ["refilled"]
cluster = { nodes = 2, n = 2, r = 1, w = 2, quorum = "strict", read-repair = "off", anti-entropy = "off" }
client = [{ steps = ["put k@1", "get k@0"] }]
faults = { disk-losses = 1 }
expect = { read-your-writes = "holds", regular = "holds" }
"#;

/// Broken mechanism: a node that has lost its disk keeps its old incarnation.
fn same_incarnation(model: &ClusterModel, state: &State, action: &Action) -> State {
    let after = model.step(state, action);
    match action {
        Action::Recover(node) if state.host(*node).disk().next(None).is_none() => {
            let mut process = Node::new(model.config().clone(), *node, Disk::default());
            let latest = ClientId(0);
            let start = Start::Amnesia { incarnation: Incarnation(0), latest };
            let _ = process.handle(Input::Start(start));
            let timers = after.host(*node).timers.clone();
            let mut after = after;
            after.set_host(*node, Host { process: Process::Up(process), timers });
            after
        }
        _ => after,
    }
}

/// Museum bug A2: a node keeps its incarnation after a disk loss. While it fetches its data again,
/// it therefore accepts a stale page of data that was sent to it before the loss.
#[test]
fn a_page_for_an_earlier_life_hides_a_write() {
    let toml = LOST_DISK.edit("losses = 1", "losses = 2");
    let only_n0 =
        |_: &State, action: &Action| !matches!(action, Action::LoseDisk(node) if node.0 != 0);
    World::new(&toml).only(only_n0).canary(same_incarnation);
}

/// Broken mechanism: a node that has lost its disk fetches its data from just one other node.
fn one_page_is_enough(model: &ClusterModel, state: &State, action: &Action) -> State {
    let after = model.step(state, action);
    match action {
        Action::Deliver(envelope)
            if matches!(envelope.message, Message::SameLayout(SameLayout::RefillPage { .. })) =>
        {
            with_disk(&after, envelope.to, |disk| {
                disk.remove(&RecordKey::Refill, Durability::Durable);
            })
        }
        _ => after,
    }
}

/// After a disk loss, it is not enough for a node to fetch its data from N-W+1 nodes (here: from
/// one node). The node may have acknowledged a put before the loss. The put's coordinator may then
/// have the only remaining copy.
#[test]
fn a_lost_disk_that_hears_n_minus_w_plus_one_hides_a_write() {
    let toml = LOST_DISK
        .edit("nodes = 2, n = 2, r = 1, w = 2", "nodes = 3, n = 3, r = 1, w = 3")
        .edit("put k@1", "put k@2");
    World::new(&toml).canary(one_page_is_enough);
}

/// Allows only the runs in which n1 loses its disk first and n0 second. The get at n1 comes after
/// both losses.
fn first_n1_then_n0(state: &State, action: &Action) -> bool {
    match action {
        Action::LoseDisk(lost) => *lost == node(1 - u64::from(state.spent[Fault::DiskLoss])),
        Action::Call { .. } => state.run.clients[0].done == 0 || state.spent[Fault::DiskLoss] == 2,
        Action::Fire { node: of, timer: Timer::Exchange(_), .. } => *of == node(1),
        Action::FinalRead { .. } => false,
        _ => true,
    }
}

/// Broken mechanism: a node that fetches its data after a disk loss does not notice that the sender
/// has lost its disk too.
fn pages_of_lost_disks_count(model: &ClusterModel, state: &State, action: &Action) -> State {
    if let Action::Deliver(envelope) = action
        && let Message::SameLayout(SameLayout::RefillPage {
            refill,
            after,
            objects,
            next,
            lost: Some(_),
        }) = &envelope.message
    {
        let (refill, after, next) = (*refill, after.clone(), next.clone());
        let page = Message::SameLayout(SameLayout::RefillPage {
            refill,
            after,
            objects: objects.clone(),
            next,
            lost: None,
        });
        return swap(model, state, envelope, page);
    }
    model.step(state, action)
}

/// n1 stores a put, loses its disk, and fetches its data again. It asks n2 before the put has
/// arrived at n2. It asks n0 after n0 has lost its disk too. Neither answer contains the put.
#[test]
fn another_lost_disk_hides_a_write_if_nothing_is_fetched_again() {
    let toml = LOST_DISK
        .edit("nodes = 2, n = 2, r = 1, w = 2", "nodes = 3, n = 3, r = 1, w = 3")
        .edit(r#""put k@1", "get k@0""#, r#""put k@0", "get k@1""#)
        .edit("disk-losses = 1", "disk-losses = 2");
    World::new(&toml).only(first_n1_then_n0).canary(pages_of_lost_disks_count);
}

/// Broken mechanism: after a disk loss, a node accepts puts from client sessions that began before
/// the loss.
fn keep_no_sessions(model: &ClusterModel, state: &State, action: &Action) -> State {
    let after = model.step(state, action);
    match action {
        Action::Recover(node) => with_disk(&after, *node, |disk| {
            disk.remove(&RecordKey::Sessions, Durability::Durable);
        }),
        _ => after,
    }
}

/// Museum bug A9: a duplicate of a put arrives at a coordinator that has lost its disk.
#[test]
fn a_put_of_a_session_from_before_the_disk_was_lost_is_coordinated_twice() {
    let toml = r#"
format = 1
title = "A forwarded put arrives again after its coordinator has lost its disk"
reaches = ["forwarded", "refilled"]
cluster = { nodes = 3, n = 2, r = 1, w = 1, quorum = "strict", read-repair = "off", anti-entropy = "off" }
client = [{ steps = ["put k@2"] }]
faults = { disk-losses = 1, duplicates = 1 }
expect = { no-false-concurrency = "holds" }
"#;
    World::new(toml).canary(keep_no_sessions);
}

/// Broken mechanism: a node that has lost its buffered writes in a crash keeps using the dot
/// counters on its disk.
fn trust_counters(model: &ClusterModel, state: &State, action: &Action) -> State {
    let Action::Recover(node) = action else { return model.step(state, action) };
    let unbuffered = with_disk(state, *node, |disk| {
        if let Some(Record::Identity { node, incarnation, versioning, indexes, .. }) =
            disk.get(&RecordKey::Identity)
        {
            let buffered = false;
            let identity = Record::Identity { node, incarnation, versioning, indexes, buffered };
            disk.put(RecordKey::Identity, identity, Durability::Durable);
        }
    });
    model.step(&unbuffered, action)
}

/// Museum bug A2: a crash loses buffered writes, and with them the latest value of the counter for
/// dots (write ids). The node then gives the same dot to a second write.
#[test]
fn a_counter_from_before_the_buffer_was_lost_names_two_values_alike() {
    let toml = r#"
format = 1
title = "A coordinator loses what it has buffered and goes on"
reaches = ["buffer-lost", "fresh-epoch"]
cluster = { nodes = 2, n = 2, r = 1, w = 1, quorum = "strict", read-repair = "off", anti-entropy = "off", durability = "buffered" }
client = [{ steps = ["put k@0", "put k@0", "put k@0"] }]
faults = { crashes = 1 }
expect = { unique-dots = "holds" }
"#;
    World::new(toml).canary(trust_counters);
}

/// Broken mechanism: a node sends its messages and answers before its writes are durable.
fn answer_before_the_commit(model: &ClusterModel, state: &State, action: &Action) -> State {
    let after = model.step(state, action);
    match action {
        Action::Flush(_) | Action::Crash(_) | Action::Recover(_) => after,
        _ => uncommitted(state, &after),
    }
}

/// If a node acknowledges a write before the write is durable, a crash can lose an acknowledged
/// write.
#[test]
fn an_answer_before_the_commit_promises_what_a_crash_takes_back() {
    let toml = r#"
format = 1
title = "A durable put on one disk"
cluster = { nodes = 1, n = 1, r = 1, w = 1, quorum = "strict", anti-entropy = "off" }
client = [{ steps = ["put k@0", "get k@0"] }]
faults = { crashes = 1 }
expect = { no-lost-write = "holds" }
"#;
    World::new(toml).canary(answer_before_the_commit);
}
