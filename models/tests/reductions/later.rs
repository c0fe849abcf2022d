//! Tests that pruning does not hide protocol bugs. The search skips actions that seem to have no
//! effect. Each test injects a bug into such an action, where it causes a violation only later.

use dynamo_models::check::{Check, Status};
use dynamo_models::cluster_model::Disk;
use dynamo_models::scenario::Scenario;
use dynamo_protocol::door::{Effects, Input, Timer};
use dynamo_protocol::message::{AnyLayout, Message};
use dynamo_protocol::node::Node;

fn assert_only_refuted_with(scenario: &str, mistake: fn(&mut Node<Disk>, Input) -> Effects) {
    let scenario = Scenario::parse(scenario, "later.rs").unwrap();
    let status = |check: Check<'_>| check.run().unwrap().findings().next().unwrap().status;
    assert_eq!(status(crate::verdicts_only(&scenario)), Status::Holds);
    assert_eq!(status(crate::verdicts_only(&scenario).variant(mistake)), Status::Refuted);
}

#[test]
fn an_exchange_timer_that_lapses_for_a_suspect() {
    let scenario = include_str!("../mistakes/hidden/timer-lapses.toml");
    assert_only_refuted_with(scenario, |node, input| match input {
        Input::Timer(Timer::Exchange(peer)) if node.suspects().any(|it| it == peer) => {
            Effects::default()
        }
        input => node.handle(input),
    });
}

#[test]
fn a_late_copy_that_counts_for_the_next_get() {
    let scenario = r#"
        format = 1
        title = "A copy for the first get arrives during the second"
        cluster = { nodes = 3, n = 3, r = 2, w = 2, read-repair = "off", anti-entropy = "off", quorum = "strict" }
        client = [{ steps = ["get k@0", "put k@1", "get k@0"] }]
        expect = { regular = "holds" }
    "#;
    assert_only_refuted_with(scenario, |node, mut input| {
        if let Input::Peer { message: Message::AnyLayout(AnyLayout::Copy { id, .. }), .. } =
            &mut input
        {
            *id = node.pending().find(|open| open.client == id.client).unwrap_or(*id);
        }
        node.handle(input)
    });
}
