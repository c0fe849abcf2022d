//! Uses each name that docs/variants.md gives only in a sentence or a table. This program has to
//! compile, but nothing calls its functions.

#![allow(dead_code)]

use dynamo::Snapshot;
use dynamo::variant::{Answer, AnyLayout, Effect, Input, Key, NodeId, Object, Out, Peer};
use dynamo::variant::{RequestId, Role, SameLayout, Variant, data};
use std::time::Duration;

struct Named;

data! {
    struct Ask(RequestId);
    struct Retry(RequestId);
}

/// The table "item of `Variant`", and the roles below it.
impl Variant for Named {
    const NAME: &str = "named-1";
    type Msg = Ask;
    type State = ();
    type Timer = Retry;

    fn role(&Ask(id): &Ask) -> Role {
        let _ = [Role::Read(id), Role::Write(id), Role::ReadAnswer(id), Role::WriteAnswer(id)];
        Role::Background
    }

    fn postpones(&Retry(id): &Retry) -> Option<RequestId> {
        Some(id)
    }

    fn on_start(&self, (): &mut (), _: &mut Out<Self>) {}

    fn on_input(&self, (): &mut (), input: Input, out: &mut Out<Self>) {
        let _ = matches!(input, Input::Client { .. } | Input::Peer { .. });
        out.handle(input);
    }

    fn on_msg(&self, (): &mut (), from: Peer, msg: Ask, out: &mut Out<Self>) {
        out.send(from.id, msg);
    }

    fn on_timeout(&self, (): &mut (), _: Retry, _: &mut Out<Self>) {}
}

/// The methods of `Out` that deliver, send or replace messages of the built-in protocol.
fn messages(out: &mut Out<Named>, peer: Peer, same: SameLayout, any: AnyLayout, id: RequestId) {
    out.deliver(peer, same.clone());
    out.deliver(peer, any.clone());
    out.send_shipped(peer.id, same);
    out.send_shipped(peer.id, any);
    out.replace(|_to, _message| Some(Ask(id)));
}

/// The methods of `Out` that delay and answer a request.
fn requests(out: &mut Out<Named>, id: RequestId, answer: Answer) {
    out.set_timer(Retry(id), Duration::from_millis(5));
    out.cancel_timer(Retry(id));
    out.hold(id);
    let _: bool = out.holds(id);
    let effects: &mut Vec<Effect> = &mut out.effects;
    effects.push(Effect::Reply { id, answer });
}

/// The methods of `Out` that read the node and keep durable records.
fn records(out: &mut Out<Named>, key: Key) {
    let _: Option<Object> = out.copy(&key);
    let _: NodeId = out.node().id();
    let _: &[NodeId] = out.node().ring().preference_list(&key).primaries();
    out.save("name", &1_u64);
    let _: Option<u64> = out.load("name");
    out.remove("name");
}

/// The methods with which a property reads a variant's messages, state and records.
fn property(state: &Snapshot) {
    for sent in state.messages() {
        let _: Option<Ask> = sent.message.of_variant::<Named>();
    }
    for node in state.nodes() {
        let _: Option<&()> = node.state_of::<Named>();
        let _: Option<u64> = node.record_of_variant("name");
    }
}

fn main() {}
