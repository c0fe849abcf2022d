//! Tests machines that start again after the cluster has gone on without them.

use super::network::{Flag, Network, Side, TICK_MS};
use super::operator::FOUNDERS;
use super::{for_seeds, weight};
use dynamo_protocol::config::Quorum;
use dynamo_protocol::ids::{ClientId, Key, NodeId, RequestId, Value};
use dynamo_protocol::membership::{Command, Step};
use dynamo_protocol::message::{Answer, Operation, Request};
use dynamo_protocol::quorum::level::{Count, Level};
use dynamo_transport::codec::Frame;
use dynamo_transport::status::Digests;

/// Sends `machine` a put with W=1, and returns whether the put was acknowledged.
fn acknowledges_alone(network: &mut Network, machine: usize) -> bool {
    let request = Request {
        id: RequestId { client: ClientId(network.now.clock_us), sequence: 1 },
        key: Key::from("alone"),
        operation: Operation::Put { context: None, value: Some(Value::from("v")) },
        quorum: Some(Quorum::Level(Level::from(Count::Number(1)))),
    };
    let answer = network.ask(machine, &Frame::Request(request));
    matches!(answer, Some(Frame::Reply { answer: Answer::Stored { .. }, .. }))
}

#[test]
fn the_old_machine_of_a_moved_node_is_cut_off_and_acknowledges_nothing() {
    for_seeds(4, |network| {
        network.fill(0);
        let moved = network.draw(FOUNDERS);
        network.stop(moved);
        let machine = &network.machines[moved];
        let (id, address) = (machine.id, machine.address);
        let (file, disk) = (machine.file.clone(), machine.disk.clone());
        let step = network.relocate(moved);
        network.change((moved + 1) % FOUNDERS, step);
        assert!(acknowledges_alone(network, moved));

        let old = network.add(Side::Original, id, address, file);
        network.machines[old].disk = disk;
        network.start(old, Flag::None);
        for _ in 0..50 {
            assert!(!acknowledges_alone(network, old));
            network.wait(200);
        }
        assert!(network.status(old, Digests::Nothing).unwrap().is_cut_off());
    });
}

#[test]
fn an_old_machine_that_has_served_during_the_move_is_cut_off_after_it() {
    for_seeds(4, |network| {
        network.fill(0);
        let moved = network.draw(FOUNDERS);
        network.stop(moved);
        let machine = &network.machines[moved];
        let (id, address) = (machine.id, machine.address);
        let (file, disk) = (machine.file.clone(), machine.disk.clone());
        let step = network.relocate(moved);
        let old = network.add(Side::Original, id, address, file);
        network.machines[old].disk = disk;
        network.start(old, Flag::None);
        network.wait(3_000);
        let other = (moved + 1) % FOUNDERS;
        assert!(network.tell(other, Command::Stage(step)) && network.commit(other));
        network.wait(20_000);
        assert!(!acknowledges_alone(network, old) && acknowledges_alone(network, moved));
        assert!(network.status(old, Digests::Nothing).unwrap().is_cut_off());
    });
}

#[test]
fn a_node_that_restarts_without_its_peers_still_takes_puts() {
    for_seeds(4, |network| {
        (0..FOUNDERS).for_each(|machine| network.stop(machine));
        network.start(0, Flag::None);
        network.wait(5_000);
        assert!(acknowledges_alone(network, 0));
    });
}

/// Stops n2, commits `step` without it, and starts it again. Asserts that n2 has the present layout
/// at the moment when it begins to serve.
fn assert_catches_up(network: &mut Network, step: Step) {
    network.stop(2);
    assert!(network.tell(0, Command::Stage(step)) && network.commit(0));
    assert!(network.tell(0, Command::Down(NodeId(2))));
    network.wait(30_000);
    let present = network.members(0).unwrap().membership;
    assert_eq!(present.version(), 1);
    network.start(2, Flag::None);
    while network.members(2).is_none() {
        network.wait(TICK_MS);
    }
    assert_eq!(network.members(2).unwrap().membership.version(), 1);
}

#[test]
fn a_replaced_node_does_not_serve_on_its_old_layout() {
    for_seeds(4, |network| {
        let Step::Join(new) = network.joiner(0) else { unreachable!("a joiner joins") };
        assert_catches_up(network, Step::Replace { old: NodeId(2), new });
    });
}

#[test]
fn a_member_that_has_missed_a_change_does_not_serve_on_its_old_layout() {
    for_seeds(4, |network| {
        let step = weight(network);
        assert_catches_up(network, step);
    });
}
