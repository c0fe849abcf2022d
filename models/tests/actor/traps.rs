//! Tests variants and properties that are traps for two state-space reductions: repeating
//! background messages, and pruning messages. A careless implementation of either reduction would
//! give a wrong verdict on them.

use crate::scenario;
use dynamo_models::check::{Check, Encoding, Method, Status};
use dynamo_models::cluster_model::Disk;
use dynamo_models::scenario::Scenario;
use dynamo_models::search::Limits;
use dynamo_models::stateright::Snapshot;
use dynamo_protocol::door::{Effect, Effects, Input};
use dynamo_protocol::ids::ClientId;
use dynamo_protocol::message::{AnyLayout, Message, SameLayout};
use dynamo_protocol::node::Node;
use dynamo_protocol::store::{Durability, Record, RecordKey, Store};

const STATES: u64 = 250_000;

fn one_put() -> Scenario {
    scenario("nodes = 2, n = 2, r = 1, w = 2", "put k@0", "expect = { durable-f = '?' }")
}

fn lost_message() -> Scenario {
    let rest = "faults = { drops = 1 }\nexpect = { no-lost-write = '?' }";
    scenario("nodes = 2, n = 2, r = 1, w = 1", "put k@0", rest)
}

fn verdict(check: Check, property: &str, states: u64) -> (Status, Option<Method>) {
    let limits = Limits { states: Some(states), threads: 1.try_into().ok(), ..Limits::default() };
    let report = check.encoding(Encoding::Actor).limits(limits).run().unwrap();
    let finding = report.finding(property).unwrap();
    (finding.status, finding.method())
}

/// Returns the verdict on the only property of `scenario`, if every node runs `handle`.
fn status(scenario: &Scenario, handle: fn(&mut Node<Disk>, Input) -> Effects) -> Status {
    verdict(Check::new(scenario).variant(handle), &scenario.expect[0].0.to_string(), STATES).0
}

fn status_of_invariant(scenario: &Scenario, invariant: fn(&Snapshot) -> bool) -> Status {
    verdict(Check::new(scenario).always("own", invariant), "own", STATES).0
}

fn same_layout(input: &Input) -> Option<&SameLayout> {
    let Input::Peer { message: Message::SameLayout(message), .. } = input else { return None };
    Some(message)
}

fn any_layout(input: &Input) -> Option<&AnyLayout> {
    let Input::Peer { message: Message::AnyLayout(message), .. } = input else { return None };
    Some(message)
}

fn name_of_copy(node: &Node<Disk>) -> Option<RecordKey> {
    let mut names = node.store().records().map(|(name, _)| name);
    names.find(|name| matches!(name, RecordKey::Object(_))).cloned()
}

fn values(node: &Node<Disk>) -> Vec<String> {
    let copy = name_of_copy(node).and_then(|name| node.store().get(&name));
    let Some(Record::Object(object)) = copy else { return Vec::new() };
    object.siblings().filter_map(|sibling| Some(sibling.value.as_ref()?.to_string())).collect()
}

fn drop_copy(node: &mut Node<Disk>) -> Effects {
    if let Some(name) = name_of_copy(node) {
        node.store_mut().remove(&name, Durability::Durable);
    }
    Effects::default()
}

/// Returns true only the `nth` time that it is called for `node`. The count of calls is stored on
/// the node's disk, in the session record of a made-up client.
fn is_call(nth: u64, node: &mut Node<Disk>) -> bool {
    let name = RecordKey::Session(ClientId(777));
    let calls = if let Some(Record::Session(calls)) = node.store().get(&name) { calls } else { 0 };
    node.store_mut().put(name, Record::Session(nth.min(calls + 1)), Durability::Durable);
    calls + 1 == nth
}

#[test]
fn a_step_that_is_idle_at_first_is_tried_again_at_a_later_time() {
    let cluster = "nodes = 3, n = 2, r = 1, w = 2, quorum = 'strict'";
    let rest = "search = { keys = 'pinned' }\nexpect = { durable-f = '?' }";
    let expires_by_age = |node: &mut Node<Disk>, input: Input| {
        let is_late = matches!(same_layout(&input), Some(SameLayout::Roots { .. }))
            && matches!(&input, Input::Peer { ambient, .. } if ambient.stamp.0 >= 2);
        let effects = node.handle(input);
        let is_quiet = !effects.0.iter().any(|effect| matches!(effect, Effect::Send { .. }));
        if is_late && is_quiet && values(node) == ["v1"] { drop_copy(node) } else { effects }
    };
    let found = status(&scenario(cluster, "put k@0, put k@2", rest), expires_by_age);
    assert_eq!(found, Status::Refuted);
}

#[test]
fn a_late_answer_can_count_for_the_next_get() {
    let cluster = "nodes = 2, n = 2, r = 2, w = 1, anti-entropy = 'off'";
    let rest =
        "write-after-failed-get = 'on'\nfaults = { timeouts = 1 }\nexpect = { regular = '?' }";
    let takes_any_copy = |node: &mut Node<Disk>, mut input: Input| {
        if let Input::Peer { message: Message::AnyLayout(AnyLayout::Copy { id, .. }), .. } =
            &mut input
            && !node.is_pending(*id)
        {
            *id = node.pending().next().unwrap_or(*id);
        }
        node.handle(input)
    };
    let found = status(&scenario(cluster, "get k@0, put k@1, get k@0", rest), takes_any_copy);
    assert_eq!(found, Status::Refuted);
}

#[test]
fn a_step_that_changes_no_node_is_still_compared_with_the_proved_model() {
    let rest = "faults = { crashes = 1 }\nexpect = { refines = '?' }";
    let only_confirms_hints = |node: &mut Node<Disk>, input: Input| match same_layout(&input) {
        Some(SameLayout::Handoff { .. }) => node.clone().handle(input),
        _ => node.handle(input),
    };
    let hinting = scenario("nodes = 2, n = 1, r = 1, w = 1", "put k, put k", rest);
    assert_eq!(status(&hinting, only_confirms_hints), Status::Refuted);
}

#[test]
fn a_message_without_an_effect_now_can_have_one_later() {
    let obeys_an_empty_tree = |node: &mut Node<Disk>, input: Input| match same_layout(&input) {
        Some(SameLayout::Roots { roots, .. }) if roots.is_empty() && !values(node).is_empty() => {
            drop_copy(node)
        }
        _ => node.handle(input),
    };
    assert_eq!(status(&one_put(), obeys_an_empty_tree), Status::Refuted);
}

#[test]
fn a_mistake_in_the_third_exchange_is_found() {
    let fails_late = |node: &mut Node<Disk>, input: Input| {
        let is_exchange = matches!(same_layout(&input), Some(SameLayout::Roots { .. }));
        let fails = is_exchange && !values(node).is_empty() && is_call(3, node);
        if fails { drop_copy(node) } else { node.handle(input) }
    };
    assert_eq!(status(&one_put(), fails_late), Status::Refuted);
}

#[test]
fn a_violation_that_needs_a_duplicate_is_not_a_verdict() {
    let cluster = "nodes = 2, n = 2, r = 2, w = 1, anti-entropy = 'off'";
    let rest = "faults = { drops = 1 }\nexpect = { only-merges = '?' }";
    let fails_at_the_second_repair = |node: &mut Node<Disk>, input: Input| {
        let is_repair = matches!(any_layout(&input), Some(AnyLayout::Repair { .. }));
        if is_repair && is_call(2, node) { drop_copy(node) } else { node.handle(input) }
    };
    let found = status(&scenario(cluster, "put k@0", rest), fails_at_the_second_repair);
    assert_eq!(found, Status::Holds);
}

#[test]
fn idle_steps_without_an_end_stop_at_the_limit() {
    let pings_for_ever = |node: &mut Node<Disk>, input: Input| {
        let Input::Peer { from: to, view, message, .. } = input.clone() else {
            return node.handle(input);
        };
        let ping = |mark| Effect::Send { to, view, message: AnyLayout::Marked { mark }.into() };
        match message {
            Message::AnyLayout(AnyLayout::Marked { mark }) => Effects(vec![ping(mark + 1)]),
            Message::SameLayout(SameLayout::Swap { .. }) => {
                Effects([node.handle(input).0, vec![ping(0)]].concat())
            }
            _ => node.handle(input),
        }
    };
    let (status, _) = verdict(Check::new(&one_put()).variant(pings_for_ever), "durable-f", 5_000);
    assert_eq!(status, Status::Inconclusive);
}

#[test]
fn a_correct_variant_gets_a_verdict_with_a_crash() {
    let passes_repairs_on = |node: &mut Node<Disk>, input: Input| {
        let (Input::Peer { from, view, .. }, Some(AnyLayout::Repair { key, .. })) =
            (input.clone(), any_layout(&input).cloned())
        else {
            return node.handle(input);
        };
        let name = RecordKey::Object(key.clone());
        let old = node.store().get(&name);
        let mut effects = node.handle(input);
        let new = node.store().get(&name);
        if let Some(Record::Object(object)) = new.filter(|new| Some(new) != old.as_ref()) {
            let list = node.ring().preference_list(&key);
            let repair = Message::from(AnyLayout::Repair { key, object });
            for &to in list.primaries().iter().filter(|to| ![from, node.id()].contains(to)) {
                effects.0.push(Effect::Send { to, view, message: repair.clone() });
            }
        }
        effects
    };
    let rest = "faults = { crashes = 1 }\nexpect = { no-lost-write = '?' }";
    let crash = scenario("nodes = 3, n = 3, r = 2, w = 2", "put cart@0; put cart@0", rest);
    let found = verdict(Check::new(&crash).variant(passes_repairs_on), "no-lost-write", STATES);
    assert_eq!(found, (Status::Holds, Some(Method::Repeating)));
}

#[test]
fn a_property_sees_the_background_messages_in_flight() {
    let sees_no_swap = |state: &Snapshot| {
        let mut messages = state.messages().map(|sent| &sent.message);
        !messages.any(|message| matches!(message, Message::SameLayout(SameLayout::Swap { .. })))
    };
    assert_eq!(status_of_invariant(&lost_message(), sees_no_swap), Status::Refuted);
}

#[test]
fn a_property_does_not_see_background_messages_that_have_arrived() {
    let has_a_copy_under_way = |state: &Snapshot| {
        state.copies().count() != 1
            || state.messages().any(|sent| sent.message.objects().next().is_some())
    };
    assert_eq!(status_of_invariant(&lost_message(), has_a_copy_under_way), Status::Refuted);
}

#[test]
fn a_true_property_gets_a_verdict_with_a_timeout() {
    let rest = "faults = { timeouts = 1 }\nexpect = { regular = '?' }";
    let timeout = scenario("nodes = 3, n = 3, r = 2, w = 2", "put k, get k", rest);
    let has_one_version = |state: &Snapshot| state.copies().all(|copy| copy.values() == ["v1"]);
    assert_eq!(status_of_invariant(&timeout, has_one_version), Status::Holds);
}
