//! Tests two clusters with different names whose machines take over each other's IP addresses. The
//! other nodes learn the new addresses late, as with outdated DNS entries.

use super::network::{Flag, Network, Side};
use super::operator::FOUNDERS;
use super::{for_seeds, grow, weight};
use dynamo_protocol::membership::Command;

const MACHINES: usize = 2 * FOUNDERS;

/// Simulates a DNS lookup: `machine` learns the current address of each machine in its cluster.
fn resolve(network: &mut Network, machine: usize) {
    let side = network.machines[machine].side;
    let ours = network.machines.iter().filter(|it| it.side == side);
    let hosts = ours.map(|it| (it.id, it.address)).collect();
    let machine = &mut network.machines[machine];
    machine.file.hosts = hosts;
    if let Some(server) = &mut machine.server {
        for (node, address) in &machine.file.hosts {
            dynamo_server::resolve_host(server, &node.to_string(), *address);
        }
    }
}

fn swap(network: &mut Network, one: usize, other: usize) {
    let first = network.machines[one].address;
    network.machines[one].address = std::mem::replace(&mut network.machines[other].address, first);
    for machine in [one, other] {
        resolve(network, machine);
        network.start(machine, Flag::None);
    }
}

fn be_careless(network: &mut Network) {
    let [one, other] = [(); 2].map(|()| network.draw(MACHINES));
    match network.draw(8) {
        0..4 => swap(network, one, other),
        4 => resolve(network, one),
        5 => _ = network.tell(one, Command::Abort),
        _ => {
            let step = weight(network);
            network.tell(one, Command::Stage(step));
            network.commit(one);
        }
    }
}

#[test]
fn clusters_that_swap_addresses_stay_apart_and_both_can_grow() {
    for_seeds(20, |network| {
        network.found(Side::Neighbour);
        for machine in 0..MACHINES {
            resolve(network, machine);
        }
        for contact in [0, FOUNDERS] {
            network.fill(contact);
            network.connect(contact);
        }
        for _ in 0..8 {
            be_careless(network);
            network.put_anywhere();
            let pause = network.draw(2_000);
            network.wait(pause);
        }
        for machine in 0..MACHINES {
            resolve(network, machine);
        }
        // Wait before the next changes, because a node that has moved refuses to commit a change
        // until it has heard from another member.
        network.wait(3_000);
        for contact in [0, FOUNDERS] {
            network.await_whole(contact);
            grow(network, contact);
            network.check_keys(contact);
        }
    });
}
