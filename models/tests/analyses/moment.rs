//! Tests the conversion of a key's copies on real nodes into the initial state (`past`) of a
//! scenario.

use dynamo_models::analyses::moment::Moment;
use dynamo_protocol::config::Config;
use dynamo_protocol::door::{Ambient, Effect, Effects, Input, Note, Start, Timer};
use dynamo_protocol::ids::{ClientId, Key, NodeId, RequestId, Value};
use dynamo_protocol::message::{Answer, Operation, Replicas, Request};
use dynamo_protocol::settings::Settings;
use dynamo_protocol::store::{Record, RecordKey};
use dynamo_protocol::versions::{
    Actor, Dot, Epoch, Incarnation, NewVersion, Object, Stamp, Versioning, Written,
};
use std::collections::BTreeMap;
use std::sync::Arc;

fn config() -> Config {
    let settings = Settings::new(2, 1, 2);
    let member = |id: u64| dynamo_protocol::ring::Member {
        id: NodeId(id),
        name: format!("n{id}"),
        weight: 1,
        zone: None,
        address: String::new(),
    };
    let layout = settings.layout((0..2).map(member).collect()).unwrap();
    Config::founded_on(settings, layout).unwrap()
}

fn names() -> BTreeMap<NodeId, String> {
    (0..2).map(|id| (NodeId(id), format!("n{id}"))).collect()
}

/// A hand-made run of two nodes that hold the same copy of the key `cart`.
struct Run {
    moment: Moment,
    copy: Object,
}

impl Run {
    fn new() -> Run {
        let (mut moment, copy) = (Moment::of(Key::from("cart")), Versioning::Dotted.empty_object());
        let start = Input::Start(Start::Bootstrap { incarnation: Incarnation(1) });
        (0..2).for_each(|node| take(&mut moment, node, start.clone(), vec![], vec![]));
        Run { moment, copy }
    }

    /// Records a put by a client that has read the current copy, so the put replaces that copy.
    fn put(&mut self, client: u64, value: Option<&str>, is_answered: bool) {
        let (by, value) = (RequestId { client: ClientId(client), sequence: 1 }, value);
        let (value, context) = (value.map(Value::from), self.copy.context());
        let actor = Actor { node: NodeId(0), incarnation: Incarnation(1), epoch: Epoch(1) };
        let new = NewVersion::new(Dot { actor, counter: client }, Stamp(0));
        let written = Written { by, value: value.clone() };
        self.copy = Versioning::Dotted.put(&self.copy, &context, NodeId(0), new, written);
        let operation = Operation::Put { context: Some(context), value };
        let request = Request { id: by, key: Key::from("cart"), operation, quorum: None };
        let input = Input::Client { request, ambient: Ambient::default() };
        let stored = Answer::Stored { replicas: Replicas::default() };
        let answer = is_answered.then_some(Effect::Reply { id: by, answer: stored });
        self.write(input, answer.into_iter().collect(), Some(self.copy.clone()));
    }

    fn write(&mut self, input: Input, effects: Vec<Effect>, copy: Option<Object>) {
        let write =
            (RecordKey::Object(Key::from("cart")), copy.map(|copy| Arc::new(Record::Object(copy))));
        for node in 0..2 {
            take(&mut self.moment, node, input.clone(), effects.clone(), vec![write.clone()]);
        }
    }

    fn past(&self) -> Vec<String> {
        let scenario = self.moment.scenario(&config(), &names(), "now", 1).unwrap();
        scenario.past.iter().map(ToString::to_string).collect()
    }
}

fn take(
    moment: &mut Moment,
    node: u64,
    input: Input,
    effects: Vec<Effect>,
    writes: Vec<(RecordKey, Option<Arc<Record>>)>,
) {
    moment.take(NodeId(node), &input, &Effects(effects), &writes).unwrap();
}

/// An acknowledged write must survive until another acknowledged write replaces it. A later write
/// without an acknowledgement does not end this obligation.
#[test]
fn a_promised_write_stays_until_a_promised_one_replaces_it() {
    let mut run = Run::new();
    run.put(1, Some("apples"), true);
    run.put(2, Some("pears"), false);
    assert_eq!(run.past(), ["v1 on 0 1", "v2 over v1 unanswered on 0 1"]);
    run.put(3, Some("plums"), true);
    assert_eq!(run.past(), ["v1 on 0 1"]);
    run.write(Input::Timer(Timer::Settle), vec![], None);
    assert_eq!(run.past(), ["v1"], "the disks have lost it");
}

#[test]
fn what_a_reaped_tombstone_has_deleted_is_not_lost() {
    let mut run = Run::new();
    run.put(1, Some("apples"), true);
    run.put(2, None, true);
    assert_eq!(run.past(), ["v1 on 0 1"]);
    let reap = Input::Timer(Timer::Reap);
    run.write(reap, vec![Effect::Note(Note::Reaped)], None);
    let error = run.moment.scenario(&config(), &names(), "now", 1).unwrap_err();
    assert!(error.starts_with("no node holds cart"), "{error}");
}
