//! Three Dynamo nodes in Stateright's own `ActorModel`, with "no lost write" and eventual
//! consistency written out as properties.
//!
//!     cargo run --release --example actor_model -- check                # both properties hold
//!     cargo run --release --example actor_model -- check vector-clock   # a write is lost
//!     cargo run --release --example actor_model -- check lossy          # the replicas differ
//!     cargo run --release --example actor_model -- explore vector-clock

use dynamo::Scenario;
use dynamo::actor::{Msg, NodeActor, NodeState};
use dynamo::protocol::ids::{ClientId, RequestId};
use dynamo::protocol::message::{Answer, Operation, Request};
use dynamo::protocol::store::{Record, RecordKey, Store};
use dynamo::protocol::versions::Object;
use stateright::actor::{ActorModel, ActorModelState, Envelope, Id, LossyNetwork, Network};
use stateright::report::WriteReporter;
use stateright::{Checker, Expectation, Model};
use std::collections::BTreeSet;
use std::error::Error;

const NODES: usize = 3;

/// The history of a run: the puts that a node has acknowledged.
type Acknowledged = BTreeSet<RequestId>;
type State = ActorModelState<NodeActor, Acknowledged>;
type Dynamo = ActorModel<NodeActor, (), Acknowledged>;

fn model(fault: Option<&str>) -> Result<Dynamo, Box<dyn Error>> {
    let (versioning, loses_messages) = match fault {
        None => ("dotted", LossyNetwork::No),
        Some("vector-clock") => ("vector-clock", LossyNetwork::No),
        Some("lossy") => ("dotted", LossyNetwork::Yes),
        Some(_) => return Err("add vector-clock, lossy or nothing".into()),
    };
    // The scenario gives only the nodes' settings. Quorums are strict and anti-entropy is off,
    // because the timers of hints and of anti-entropy would send messages for ever.
    let settings = format!(
        "format = 1
         client = [{{ steps = ['put cart'] }}]
         cluster = {{ nodes = {NODES}, n = 3, r = 2, w = 2, quorum = 'strict', anti-entropy = 'off', versioning = '{versioning}' }}"
    );
    Ok(ActorModel::new((), Acknowledged::new())
        .actors(NodeActor::for_model(&Scenario::parse(&settings, "actor_model.rs")?)?)
        .init_network(Network::new_unordered_nonduplicating([put(0, "apples"), put(1, "pears")]))
        .lossy_network(loses_messages)
        .record_msg_out(|_, acknowledged, sent| match sent.msg {
            Msg::Answer(id, Answer::Stored { .. }) => Some(acknowledged | &BTreeSet::from([*id])),
            _ => None,
        })
        .property(Expectation::Always, "no lost write", |_, state| no_lost_write(state))
        .property(Expectation::Always, "eventual consistency", |_, state| agree_at_rest(state))
        .property(Expectation::Sometimes, "both acknowledged", |_, state| state.history.len() == 2))
}

/// Neither client has read the other's value, so neither put may replace the other. Merging the
/// copies of all nodes must therefore give every acknowledged put.
fn no_lost_write(state: &State) -> bool {
    let copies = state.actor_states.iter().filter_map(|actor| copy(actor));
    let merged = copies.reduce(|one, other| one.merge(&other));
    let surviving = merged.iter().flat_map(Object::siblings).map(|written| written.by).collect();
    state.history.is_subset(&surviving)
}

/// Eventual consistency as an invariant: the replicas agree whenever no message is on its way to a
/// node. Stateright's `eventually` is not used, because it misses violations in cycles.
fn agree_at_rest(state: &State) -> bool {
    let is_at_rest = state.network.iter_deliverable().all(|sent| usize::from(sent.dst) >= NODES);
    let first = copy(&state.actor_states[0]);
    !is_at_rest || state.actor_states.iter().all(|actor| copy(actor) == first)
}

fn copy(actor: &NodeState) -> Option<Object> {
    match actor.node().store().get(&RecordKey::Object("cart".into()))? {
        Record::Object(object) => Some(object),
        _ => None,
    }
}

/// A put without a context, on its way from `client` to node 0. The clients' ids follow the nodes'.
fn put(client: usize, value: &str) -> Envelope<Msg> {
    let id = RequestId { client: ClientId(client as u64 + 1), sequence: 1 };
    let operation = Operation::Put { context: None, value: Some(value.into()) };
    let request = Request { id, key: "cart".into(), operation, quorum: None };
    Envelope { src: Id::from(NODES + client), dst: Id::from(0), msg: Msg::Ask(request) }
}

fn main() -> Result<(), Box<dyn Error>> {
    let checker = model(std::env::args().nth(2).as_deref())?.checker();
    match std::env::args().nth(1).as_deref() {
        Some("check") => {
            _ = checker.spawn_bfs().report(&mut WriteReporter::new(&mut std::io::stdout()))
        }
        Some("explore") => {
            println!("Open http://127.0.0.1:3000, and press \"Run to completion\".");
            checker.serve("127.0.0.1:3000");
        }
        _ => return Err("name what to do: check or explore".into()),
    }
    Ok(())
}

#[test]
fn both_properties_hold_and_each_has_a_canary() {
    let check = |fault| model(fault).unwrap().checker().spawn_bfs().join();
    check(None).assert_properties();
    check(Some("vector-clock")).assert_any_discovery("no lost write");
    check(Some("lossy")).assert_any_discovery("eventual consistency");
}
