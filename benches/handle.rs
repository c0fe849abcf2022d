//! Measures how long a node needs to handle each kind of input. Keys have 16 bytes and values 100
//! bytes. The cluster has N=3 and R=W=2, and the disk is in memory. Run
//! `cargo bench --bench handle`.

use dynamo_fixtures::*;
use dynamo_harness::bench::time;
use dynamo_protocol::door::{Input, Timer};
use dynamo_protocol::ids::NodeId;
use dynamo_protocol::membership::View;
use dynamo_protocol::message::{AnyLayout, Message, Request};
use dynamo_protocol::versions::Object;

/// Measures how long `host` needs to handle `input`. Each repetition uses a fresh copy of `host`.
fn step(name: &str, host: &Host, input: Input) {
    let copy = || (host.node.clone(), input.clone());
    time(name, copy, |(mut node, input)| {
        let effects = node.handle(input);
        (node, effects)
    });
}

fn value() -> String {
    "v".repeat(100)
}

/// Creates a node that owns the benchmark's key and stores one version of it.
fn owner() -> Host {
    let mut host = USUAL.node(0);
    host.hear(1, repair(version(1)));
    host
}

/// Returns the object that results when `node` coordinates a put without a context.
fn version(node: u64) -> Object {
    object_of(USUAL, node, 10 + node, &value())
}

fn after(request: Request) -> Host {
    let mut host = owner();
    host.ask(request);
    host
}

fn main() {
    let ambient = owner().ambient;
    let client = |request| Input::Client { request, ambient };
    let peer = |message| Input::Peer { from: NodeId(1), view: View::default(), message, ambient };
    let over = || Some(owner().copy().expect("a copy").context());
    let put = || write(1, over(), Some(&value()));
    let (owner, other) = (owner(), USUAL.node(3));

    step("put-at-owner", &owner, client(put()));
    step("put-to-forward", &other, client(put()));
    step("forwarded-put", &owner, peer(Message::AnyLayout(AnyLayout::Forward(put()))));
    step("replicate-new", &owner, peer(replicate(1, version(2))));
    step("replicate-known", &owner, peer(replicate(1, version(1))));
    step("replicated-reaching-w", &after(put()), peer(replicated(1)));
    step("read", &owner, peer(read_for(1)));
    let copy = copy_for(1, Some(version(1)));
    step("copy-reaching-r", &after(get(1)), peer(copy));
    step("request-timer", &after(put()), Input::Timer(Timer::Request(id(1))));
}
