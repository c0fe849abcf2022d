//! Tests that a node fails a request at once if too many replicas have missed their heartbeats.

use dynamo_fixtures::*;
use dynamo_protocol::door::{Input, Timer};
use dynamo_protocol::ids::NodeId;
use dynamo_protocol::message::{Answer, AnyLayout, Refusal};
use dynamo_protocol::versions::Incarnation;

fn told(setup: Setup, input: fn(NodeId) -> Input, peers: &[u64]) -> Host {
    let mut n0 = setup.node(0);
    for &peer in peers {
        n0.take(input(NodeId(peer)));
    }
    n0
}

#[test]
fn a_request_without_enough_replicas_fails_at_once_and_sends_nothing() {
    let mut n0 = told(USUAL, Input::Silent, &[1, 2]);
    let (of_put, of_get) = (n0.ask(put(1, "a")), n0.ask(get(2)));
    assert_eq!(answers(&of_put), [Answer::Refused(Refusal::Busy)]);
    assert_eq!(answers(&of_get), [Answer::QuorumUnavailable { got: 1, need: 2 }]);
    assert!(sent(&of_put).is_empty() && sent(&of_get).is_empty());
    let mut twin = n0.recalled(USUAL.config());
    assert_eq!(answers(&twin.ask(put(3, "b"))), [Answer::Refused(Refusal::Busy)]);
}

#[test]
fn a_request_is_tried_if_the_replicas_are_only_suspected_or_enough_are_left() {
    for mut n0 in [
        told(USUAL, Input::Suspect, &[1, 2]),
        told(USUAL, Input::Silent, &[1]),
        told(USUAL.sloppy(), Input::Silent, &[1, 2]),
    ] {
        assert_eq!(answers(&n0.ask(put(1, "a"))), []);
    }
}

#[test]
fn a_peer_is_silent_only_as_long_as_it_is_suspected() {
    let mut n0 = told(USUAL, Input::Silent, &[1, 2]);
    n0.hear(1, replicated(99));
    n0.fire(Timer::Retry(NodeId(2)));
    assert!(n0.node.silent().is_empty());
}

#[test]
fn only_an_answer_ends_the_silence_of_a_peer() {
    let mut n0 = told(USUAL, Input::Silent, &[1, 2]);
    n0.hear(1, AnyLayout::AskMark { life: Incarnation(0) }.into());
    assert_eq!(answers(&n0.ask(put(1, "a"))), [Answer::Refused(Refusal::Busy)]);
}
