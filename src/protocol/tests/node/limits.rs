//! Tests each limit of a node, with an input exactly at the limit and one just beyond it.

use dynamo_fixtures::*;
use dynamo_protocol::door::{Ignored, Input, Timer};
use dynamo_protocol::ids::{ClientId, Key, NodeId, RequestId, Value};
use dynamo_protocol::limits::*;
use dynamo_protocol::message::{
    Answer, AnyLayout, Message, Operation, Refusal, Request, SameLayout,
};
use dynamo_protocol::store::{Durability, Record, RecordKey, Store};
use dynamo_protocol::versions::{
    Actor, Context, Dot, Epoch, Incarnation, NewVersion, Object, Stamp, VersionVector, Versioning,
    WriteStamp, Written,
};

fn ok() -> Answer {
    stored(&[0])
}

fn refusal(refusal: Refusal) -> Answer {
    Answer::Refused(refusal)
}

fn alone() -> Host {
    Setup { n: 1, nodes: 1, r: 1, w: 1, ..USUAL }.node(0)
}

/// Sends `request` to two clones of `host`: once from a client, and once forwarded by another node.
/// Returns both answers.
fn both_answers(host: &Host, request: Request) -> [Answer; 2] {
    let direct = answers(&host.clone().ask(request.clone()));
    let forwarded = sent(&host.clone().hear(1, Message::AnyLayout(AnyLayout::Forward(request))));
    let told = forwarded.into_iter().find_map(|(to, message)| match message {
        Message::AnyLayout(AnyLayout::Forwarded { answer, .. }) if to == 1 => Some(answer),
        _ => None,
    });
    [direct[0].clone(), told.expect("an answer")]
}

fn put_of(key_bytes: usize, value_bytes: usize) -> Request {
    let operation = Operation::Put { context: None, value: Some(Value(vec![7; value_bytes])) };
    Request { id: id(1), key: Key(vec![7; key_bytes]), operation, quorum: None }
}

fn put_to_key(client: u64, value_bytes: usize) -> Request {
    Request { id: id(client), key: KEY.into(), ..put_of(1, value_bytes) }
}

#[test]
fn the_length_of_a_key_is_limited() {
    let n0 = Setup { w: 1, ..USUAL }.node(0);
    assert_eq!(both_answers(&n0, put_of(MAX_KEY_BYTES, 1)), [ok(), ok()]);
    let too_long = refusal(Refusal::KeyTooLong);
    let answers_past = both_answers(&n0, put_of(MAX_KEY_BYTES + 1, 1));
    assert_eq!(answers_past, [too_long.clone(), too_long.clone()]);

    let read = |bytes| {
        Message::SameLayout(SameLayout::Read { id: id(1), key: Key(vec![7; bytes]), home: None })
    };
    assert!(!sent(&n0.clone().hear(1, read(MAX_KEY_BYTES))).is_empty());
    assert_eq!(n0.clone().hear(1, read(MAX_KEY_BYTES + 1)), ignored(Ignored::KeyTooLong));

    let get = |bytes| Request { operation: Operation::Get, ..put_of(bytes, 0) };
    let mut n0 = alone();
    assert_ne!(answers(&n0.ask(get(MAX_KEY_BYTES)))[0], too_long);
    assert_eq!(answers(&n0.ask(get(MAX_KEY_BYTES + 1))), [too_long]);
}

#[test]
fn the_size_of_a_value_is_limited() {
    let n0 = Setup { w: 1, ..USUAL }.node(0);
    assert_eq!(both_answers(&n0, put_of(1, MAX_VALUE_BYTES)), [ok(), ok()]);
    let too_long = refusal(Refusal::ValueTooLong);
    assert_eq!(both_answers(&n0, put_of(1, MAX_VALUE_BYTES + 1)), [too_long.clone(), too_long]);
}

fn context(actors: usize) -> Context {
    let dot = |node| Dot {
        actor: Actor { node: NodeId(node), incarnation: Incarnation(0), epoch: Epoch(0) },
        counter: 1,
    };
    Context::Dotted((0..actors as u64).map(dot).collect::<VersionVector>())
}

#[test]
fn the_size_of_a_context_is_limited() {
    let n0 = Setup { w: 1, ..USUAL }.node(0);
    let over = |actors| write(1, Some(context(actors)), Some("a"));
    // The largest allowed context is one entry below the limit, because the coordinator adds its
    // own entry to the version vector.
    assert_eq!(both_answers(&n0, over(MAX_CONTEXT_ACTORS - 1)), [ok(), ok()]);
    let foreign = refusal(Refusal::ForeignContext);
    let too_many = over(MAX_CONTEXT_ACTORS);
    assert_eq!(answers(&alone().ask(too_many.clone())), std::slice::from_ref(&foreign));

    // Another owner may have seen these writes. So n0 forwards the put, and refuses it only after
    // both other owners have refused it.
    let mut asked = n0.clone();
    assert_eq!(receivers(&asked.ask(too_many.clone())), [1]);
    let forward = Message::AnyLayout(AnyLayout::Forward(too_many));
    let refused = Message::AnyLayout(AnyLayout::Forwarded { id: id(1), answer: foreign.clone() });
    assert_eq!(sent(&USUAL.node(1).hear(0, forward)), [(0, refused.clone())]);
    assert_eq!(receivers(&asked.hear(1, refused.clone())), [2]);
    assert_eq!(answers(&asked.hear(2, refused)), std::slice::from_ref(&foreign));

    let of_another_scheme = Versioning::LastWriterWins.empty_context();
    let request = write(1, Some(of_another_scheme), Some("a"));
    assert_eq!(both_answers(&n0, request), [foreign.clone(), foreign]);
}

#[test]
fn a_context_of_the_future_is_refused_and_never_answered_stored() {
    let n0 = Setup { w: 1, versioning: Versioning::LastWriterWins, ..USUAL }.node(0);
    let stamp = WriteStamp { stamp: Stamp(u64::MAX), node: NodeId(9) };
    let first = write(5, Some(Context::Stamp(Some(stamp))), Some("a"));
    let mut poisoned = n0.clone();
    assert_eq!(answers(&poisoned.ask(first)), [refusal(Refusal::ForeignContext)]);
    let by = RequestId { client: ClientId(9), sequence: 1 };
    let latest = postcard::to_allocvec(&Some((stamp, Written { by, value: Some("a".into()) })));
    let object = Object::Register(postcard::from_bytes(&latest.unwrap()).unwrap());
    poisoned.hear(1, AnyLayout::Repair { key: KEY.into(), object }.into());
    // The stored value has the highest possible timestamp, so no later write could win. The node
    // therefore refuses the write.
    assert_eq!(
        answers(&poisoned.ask(write(2, None, Some("A")))),
        [refusal(Refusal::ForeignContext)]
    );
    assert_eq!(poisoned.values(), ["a"]);
}

#[test]
fn the_highest_context_that_a_client_can_invent_leaves_the_key_writable() {
    let stamp = |at| Context::Stamp(Some(WriteStamp { stamp: Stamp(at), node: NodeId(0) }));
    let clock = |at: u64| {
        let entries = postcard::to_allocvec(&vec![(NodeId(0), at, Stamp(0))]).unwrap();
        Context::Clock(postcard::from_bytes(&entries).unwrap())
    };
    for (versioning, context) in [
        (Versioning::LastWriterWins, stamp as fn(u64) -> Context),
        (Versioning::VectorClock { limit: None }, clock),
    ] {
        let mut n0 = Setup { w: 1, versioning, ..USUAL }.node(0);
        let mut put =
            |sequence, at| answers(&n0.ask(write(sequence, Some(context(at)), Some("a"))));
        assert_eq!(put(1, 1 << 63), [refusal(Refusal::ForeignContext)]);
        assert_eq!(put(2, (1 << 63) - 1), [ok()]);
        assert_eq!(put(3, 1 << 63), [ok()]);
    }
}

#[test]
fn the_siblings_of_a_key_are_limited() {
    let mut n0 = alone();
    for client in 1..=MAX_SIBLINGS as u64 {
        assert_eq!(answers(&n0.ask(put(client, "a"))), [ok()]);
    }
    let full = n0.copy();
    assert_eq!(answers(&n0.ask(put(1000, "b"))), [refusal(Refusal::TooManySiblings)]);
    assert_eq!(n0.copy(), full, "nothing is trimmed");
    let read = full.unwrap().context();
    assert_eq!(answers(&n0.ask(write(1001, Some(read), Some("b")))), [ok()]);
    assert_eq!(n0.values(), ["b"]);
}

#[test]
fn the_size_of_an_object_is_limited() {
    let mut n0 = alone();
    let put = put_to_key;
    let pieces = (MAX_OBJECT_BYTES / MAX_VALUE_BYTES) as u64;
    for client in 1..=pieces {
        assert_eq!(answers(&n0.ask(put(client, MAX_VALUE_BYTES))), [ok()]);
    }
    assert_eq!(n0.copy().unwrap().value_bytes(), MAX_OBJECT_BYTES);
    assert_eq!(answers(&n0.ask(put(1000, 1))), [refusal(Refusal::ObjectTooLarge)]);
    assert_eq!(answers(&n0.ask(put(1001, 0))), [ok()]);
}

#[test]
fn merges_are_never_refused() {
    let mut n0 = alone();
    for client in 1..=MAX_SIBLINGS as u64 {
        n0.ask(put(client, "a"));
    }
    let mut n1 = Setup { w: 1, ..USUAL }.node(1);
    n1.ask(put(1000, "b"));
    let effects = n1.hear(0, replicate(1, n0.copy().unwrap()));
    assert_eq!(sent(&effects), [(0, replicated(1))]);
    assert_eq!(n1.values().len(), MAX_SIBLINGS + 1);
}

fn full_of_gets() -> Host {
    let mut n0 = USUAL.node(0);
    for client in 1..=MAX_IN_FLIGHT as u64 {
        let effects = n0.ask(get(client));
        assert_eq!(answers(&effects), [], "request {client}");
    }
    n0
}

#[test]
fn the_requests_in_flight_are_limited() {
    let mut n0 = full_of_gets();
    let busy = refusal(Refusal::Busy);
    let next = MAX_IN_FLIGHT as u64 + 1;
    assert_eq!(both_answers(&n0, put(next, "a")), [busy.clone(), busy.clone()]);
    assert_eq!(answers(&n0.ask(get(next))), [busy]);
    n0.fire(Timer::Request(id(1)));
    assert_eq!(answers(&n0.ask(get(next))), [], "there is room again");
}

/// An unfinished get keeps the copies that it has received in memory. The node must refuse further
/// requests before such copies exhaust its memory.
#[test]
fn the_bytes_in_flight_are_limited() {
    let mut n0 = USUAL.node(0);
    n0.ask(put_to_key(70_000, MAX_VALUE_BYTES));
    let most = (MAX_IN_FLIGHT_BYTES / MAX_VALUE_BYTES) as u64;
    for client in 1..=most {
        assert_eq!(answers(&n0.ask(get(client))), [], "request {client}");
    }
    let busy = refusal(Refusal::Busy);
    assert_eq!(both_answers(&n0, put(80_000, "a")), [busy.clone(), busy.clone()]);
    assert_eq!(answers(&n0.ask(get(80_000))), [busy]);
    n0.fire(Timer::Request(id(1)));
    assert_eq!(answers(&n0.ask(get(80_000))), [], "there is room again");
}

/// When a node's outgoing queues are full, a client's request arrives as `Input::Overload`. The
/// node must refuse the request, and never apply it later.
#[test]
fn a_put_that_was_refused_for_an_overload_is_never_applied() {
    let mut n0 = Setup { w: 1, ..USUAL }.node(0);
    let busy = [refusal(Refusal::Busy)];
    assert_eq!(answers(&n0.take(Input::Overload(get(1)))), busy);
    assert_eq!(answers(&n0.take(Input::Overload(put(2, "a")))), busy);
    assert_eq!(n0.ask(put(2, "a")), ignored(Ignored::Duplicate));
    assert_eq!(n0.restarted().ask(put(2, "a")), ignored(Ignored::Duplicate));
    assert_eq!(n0.copy(), None);
    // An overloaded node must not refuse the duplicate of a put that it has already applied.
    assert_eq!(answers(&n0.ask(put(3, "b"))), [ok()]);
    assert_eq!(n0.take(Input::Overload(put(3, "b"))), ignored(Ignored::Duplicate));
    assert_eq!(n0.values(), ["b"]);
}

#[test]
fn a_busy_node_does_not_call_a_put_refused_that_it_has_coordinated() {
    let mut n0 = USUAL.node(0);
    n0.ask(put(MAX_IN_FLIGHT as u64, "a"));
    for client in 1..MAX_IN_FLIGHT as u64 {
        n0.ask(get(client));
    }
    let request = put(MAX_IN_FLIGHT as u64, "a");
    assert_eq!(n0.ask(request.clone()), ignored(Ignored::Duplicate));
    assert_eq!(
        n0.hear(3, Message::AnyLayout(AnyLayout::Forward(request.clone()))),
        ignored(Ignored::Duplicate)
    );
    n0.hear(1, replicated(MAX_IN_FLIGHT as u64));
    n0.ask(get(70_000));
    assert_eq!(
        n0.hear(3, Message::AnyLayout(AnyLayout::Forward(request))),
        ignored(Ignored::Duplicate)
    );
}

#[test]
fn a_put_that_was_refused_is_never_applied_by_a_second_copy_of_the_message() {
    let mut n0 = full_of_gets();
    let forward = || Message::AnyLayout(AnyLayout::Forward(put(70_000, "a")));
    let busy =
        Message::AnyLayout(AnyLayout::Forwarded { id: id(70_000), answer: refusal(Refusal::Busy) });
    assert_eq!(sent(&n0.hear(3, forward())), [(3, busy)]);
    for client in 1..10 {
        n0.fire(Timer::Request(id(client)));
    }
    // n0 is no longer busy, but must not apply the put that it refused. n3 may have forwarded that
    // put to another owner in the meantime.
    assert_eq!(n0.hear(3, forward()), ignored(Ignored::Duplicate));
    assert_eq!(n0.copy(), None);
    let mut later = put(70_000, "a");
    later.id.sequence = 2;
    n0.ask(later);
    assert_eq!(n0.values(), ["a"]);
}

/// Returns a node whose stored number of sessions is `count`. To keep the test fast, only the
/// sessions in `clients` really have a record on disk.
fn remembering(count: u64, clients: &[u64]) -> Host {
    let mut n0 = Setup { w: 1, ..USUAL }.node(0);
    let store = n0.node.store_mut();
    let mut put = |name, record| store.put(name, record, Durability::Durable);
    put(RecordKey::Sessions, Record::Sessions { count, forgotten: None });
    for &client in clients {
        put(RecordKey::Session(ClientId(client)), Record::Session(1));
    }
    n0
}

fn sessions(host: &Host) -> (u64, Option<u64>) {
    match host.node.store().get(&RecordKey::Sessions) {
        Some(Record::Sessions { count, forgotten }) => (count, forgotten.map(|client| client.0)),
        other => panic!("{other:?}"),
    }
}

#[test]
fn sessions_within_the_limit_are_all_remembered() {
    let mut n0 = remembering(MAX_SESSIONS - 1, &[10, 20]);
    assert_eq!(answers(&n0.ask(put(30, "a"))), [ok()]);
    assert_eq!(sessions(&n0), (MAX_SESSIONS, None));
    assert_eq!(n0.ask(put(10, "a")), ignored(Ignored::Duplicate));
    assert_eq!(answers(&n0.ask(write(20, None, None))), [], "known: no new session");
}

#[test]
fn beyond_the_limit_the_oldest_session_is_forgotten_and_its_puts_are_maybe_applied() {
    let mut n0 = remembering(MAX_SESSIONS, &[10, 20]);
    assert_eq!(answers(&n0.ask(put(30, "a"))), [ok()]);
    assert_eq!(sessions(&n0), (MAX_SESSIONS, Some(10)));
    let forgotten = Answer::OtherSession { after: ClientId(10) };
    assert_eq!(both_answers(&n0, put(10, "a")), [forgotten.clone(), forgotten.clone()]);
    assert_eq!(both_answers(&n0, put(9, "a")), [forgotten.clone(), forgotten]);
    assert_eq!(n0.ask(put(20, "a")), ignored(Ignored::Duplicate));
    assert_eq!(answers(&n0.ask(put(11, "a"))), [ok()], "younger than all forgotten ones");
}

#[test]
fn a_forgotten_session_stays_forgotten() {
    let mut n0 = remembering(MAX_SESSIONS, &[10, 20]);
    // Session 5 is the oldest, so the node evicts its record at once. The next new session evicts
    // session 10.
    n0.ask(put(5, "a"));
    n0.ask(put(30, "a"));
    assert_eq!(sessions(&n0), (MAX_SESSIONS, Some(10)));
    assert_eq!(answers(&n0.ask(put(10, "a"))), [Answer::OtherSession { after: ClientId(10) }]);
}

#[test]
fn requests_of_one_session_need_one_record() {
    let mut n0 = alone();
    for sequence in 1..=20 {
        let mut request = put(1, "a");
        request.id = RequestId { client: ClientId(1), sequence };
        n0.ask(request);
    }
    assert_eq!(sessions(&n0), (1, None));
}

/// Clients can always put and delete a key that they have read. Version-vector entries that the
/// coordinator's copy already has do not count towards the size limit.
#[test]
fn a_key_of_many_actors_can_still_be_written_and_deleted() {
    let mut n0 = Setup { w: 1, ..USUAL }.node(0);
    let invented = context(2 * MAX_CONTEXT_ACTORS);
    assert_eq!(
        answers(&alone().ask(write(1, Some(invented), None))),
        [refusal(Refusal::ForeignContext)]
    );
    let object = object_over(context(2 * MAX_CONTEXT_ACTORS));
    n0.hear(1, replicate(1, object));
    for (client, value) in [(2, Some("b")), (3, None), (4, Some("c"))] {
        let read = n0.copy().unwrap().context();
        assert_eq!(answers(&n0.ask(write(client, Some(read), value))), [ok()]);
    }
    assert_eq!(n0.values(), ["c"]);
}

/// A context with 1,100 actors (writers in the version vector) is realistic, and must be accepted.
/// Three nodes with buffered writes create about that many if they crash every day for a year.
#[test]
fn an_owner_without_a_copy_takes_the_context_of_an_old_key() {
    let mut n0 = Setup { w: 1, ..USUAL }.node(0);
    assert_eq!(answers(&n0.ask(write(1, Some(context(1100)), Some("a")))), [ok()]);
}

/// Builds an object whose version vector includes all actors of `context`. Merges can produce such
/// an object.
fn object_over(context: Context) -> Object {
    let actor = Actor { node: NodeId(1), incarnation: Incarnation(7), epoch: Epoch(0) };
    let new = NewVersion::new(Dot { actor, counter: 1 }, Stamp(0));
    let written = Written { by: id(9), value: Some("a".into()) };
    let empty = Versioning::Dotted.empty_object();
    Versioning::Dotted.put(&empty, &context, NodeId(1), new, written)
}

#[test]
fn only_an_owner_imports_and_only_a_key_within_the_limit() {
    let import = |node, key_bytes| {
        let (mut host, key) = (USUAL.node(node), Key::from(&*"k".repeat(key_bytes)));
        let effects = host.take(Input::Import { key: key.clone(), object: object(1, "milk") });
        (effects, host.node.store().durable.contains_key(&RecordKey::Object(key)))
    };
    assert!(import(0, MAX_KEY_BYTES).1);
    assert_eq!(import(0, MAX_KEY_BYTES + 1), (ignored(Ignored::KeyTooLong), false));
    assert_eq!(import(3, MAX_KEY_BYTES), (ignored(Ignored::NotAReplica), false));
}
