//! Tests nodes that start before their volumes are mounted, and so find empty data folders.

use super::for_seeds;
use super::network::{Flag, Network};
use super::operator::FOUNDERS;
use dynamo_fixtures::Disk;
use dynamo_protocol::ids::{Key, NodeId, Value};
use dynamo_protocol::membership::Command;
use dynamo_protocol::message::{Answer, Operation};

/// Restarts all founders on empty disks, in random order and with random pauses. Returns their
/// original disks.
fn start_without_volumes(network: &mut Network) -> Vec<Disk> {
    let mut volumes = Vec::new();
    for machine in 0..FOUNDERS {
        network.stop(machine);
        volumes.push(std::mem::take(&mut network.machines[machine].disk));
    }
    let first = network.draw(FOUNDERS);
    for machine in first..first + FOUNDERS {
        network.start(machine % FOUNDERS, Flag::None);
        let pause_ms = network.draw(3_000);
        network.wait(pause_ms);
    }
    volumes
}

/// Asserts for half a minute that every founder refuses gets and puts.
fn assert_all_refuse(network: &mut Network) {
    for _ in 0..6 {
        network.wait(5_000);
        for machine in 0..FOUNDERS {
            let put = Operation::Put { context: None, value: Some(Value::from("lost")) };
            for operation in [Operation::Get, put] {
                let answer = network.request(machine, &Key(vec![0]), operation);
                assert!(matches!(answer, None | Some(Answer::Refused(_))), "{answer:?}");
            }
        }
    }
}

#[test]
fn nodes_without_their_volumes_refuse_until_these_are_mounted() {
    for_seeds(4, |network| {
        network.fill(0);
        network.await_whole(0);
        let volumes = start_without_volumes(network);
        assert_all_refuse(network);
        // Restart the nodes, still without their volumes. Each node finds the records that it wrote
        // at its previous start, but must not treat them as proof that it belongs to a cluster.
        for machine in 0..FOUNDERS {
            network.start(machine, Flag::None);
        }
        assert_all_refuse(network);
        for (machine, volume) in volumes.into_iter().enumerate() {
            network.stop(machine);
            network.machines[machine].disk = volume;
        }
        for machine in 0..FOUNDERS {
            network.start(machine, Flag::None);
        }
        network.await_whole(0);
        network.check_keys(0);
    });
}

#[test]
fn the_operator_founds_a_cluster_on_empty_disks_with_one_command() {
    for_seeds(4, |network| {
        start_without_volumes(network);
        network.wait(5_000);
        let asked = network.draw(FOUNDERS);
        assert!((0..5).any(|_| network.tell(asked, Command::confirm(NodeId(asked as u64)))));
        network.await_whole(asked);
        network.fill(asked);
        network.check_keys(asked);
    });
}
