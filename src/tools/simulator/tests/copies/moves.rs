//! Tests nodes of one cluster that move to new addresses. In some tests a machine also keeps its
//! old address, or the configuration files list addresses in the table `[hosts]`.

use super::network::{Flag, Network};
use super::operator::FOUNDERS;
use super::{for_seeds, grow, weight, with_seed};
use dynamo_fixtures::Disk;
use dynamo_protocol::ids::NodeId;
use dynamo_protocol::membership::{Command, Step};

/// Returns how many messages the running nodes have dropped because of an unexpected source
/// address.
fn dropped(network: &Network) -> u64 {
    let servers = network.machines.iter().filter_map(|it| it.server.as_ref());
    let counters = servers.flat_map(|it| it.counters().iter());
    counters.filter(|(name, _)| *name == "refused-spoofed").map(|(_, count)| count).sum()
}

/// Adds the addresses of all `members` to the table `[hosts]` in each one's configuration file, and
/// restarts these members.
fn list_as_hosts(network: &mut Network, members: &[usize]) {
    let place = |it: &usize| (network.machines[*it].id, network.machines[*it].address);
    let hosts = Vec::from_iter(members.iter().map(place));
    for member in members {
        network.machines[*member].file.hosts.extend(hosts.clone());
        network.start(*member, Flag::None);
    }
}

#[test]
fn members_that_keep_their_old_addresses_drop_no_messages() {
    let story: fn(&mut Network) = |network| {
        let step = weight(network);
        network.change(0, step);
        for _ in 0..network.draw(3) {
            grow(network, 0);
        }
        for machine in 0..FOUNDERS {
            let old = network.machines[machine].address;
            let step = network.relocate(machine);
            network.machines[machine].second = (network.draw(4) > 0).then_some(old);
            network.change((machine + 1) % FOUNDERS, step);
        }
        if network.draw(2) == 0 {
            list_as_hosts(network, &Vec::from_iter(0..network.machines.len()));
        }
        network.wait(10_000);
        let before = dropped(network);
        network.fill(0);
        network.wait(10_000);
        assert_eq!(dropped(network), before);
        network.await_whole(0);
    };
    for_seeds(8, story);
    // Regression test: with this seed, two members send to each other's former addresses at the
    // same time.
    with_seed(45, story);
}

#[test]
fn an_empty_disk_finds_members_that_only_its_hosts_have() {
    for_seeds(4, |network| {
        let members = Vec::from_iter(FOUNDERS..2 * FOUNDERS);
        for _ in &members {
            grow(network, 0);
        }
        for founder in 0..FOUNDERS {
            network.change(FOUNDERS, Step::Leave(NodeId(founder as u64)));
        }
        network.fill(FOUNDERS);
        for founder in 0..FOUNDERS {
            network.stop(founder);
        }
        for member in &members {
            network.relocate(*member);
        }
        list_as_hosts(network, &members);
        network.await_whole(FOUNDERS);
        let wiped = members[network.draw(members.len())];
        network.stop(wiped);
        network.machines[wiped].disk = Disk::default();
        network.start(wiped, Flag::None);
        network.await_whole(FOUNDERS + (wiped + 1) % FOUNDERS);
        network.check_keys(wiped);
    });
}

#[test]
fn a_change_ends_once_the_members_have_the_address_of_a_moved_joiner() {
    for_seeds(4, |network| {
        network.fill(0);
        let join = network.joiner(0);
        network.stop(FOUNDERS);
        assert!(network.tell(0, Command::Stage(join)) && network.commit(0));
        let step = network.relocate(FOUNDERS);
        network.wait(10_000);
        assert!(network.members(1).unwrap().membership.change().is_some());
        let nowhere = Step::Address { node: NodeId(FOUNDERS as u64), address: "0.0.0.0:0".into() };
        assert!(!network.tell(1, Command::Stage(nowhere)));
        for member in 0..FOUNDERS {
            assert!(network.tell(member, Command::Stage(step.clone())));
        }
        network.await_whole(1);
        network.change(0, step);
        network.check_keys(FOUNDERS);
    });
}

#[test]
fn a_cluster_is_not_whole_while_it_drops_the_requests_of_a_member() {
    for_seeds(4, |network| {
        let step = weight(network);
        network.change(0, step);
        network.fill(0);
        // Give n0 a new address, and keep its old one as a second address. The other members still
        // send to the old address. n0 sends from the new one, unless it remembers which address the
        // receiver has used.
        let old = network.machines[0].address;
        network.relocate(0);
        network.machines[0].second = Some(old);
        network.await_whole(1);
        network.machines[0].forgets_callers = true;
        network.wait(5_000);
        let reasons = network.survey(1).reasons();
        assert!(reasons.iter().any(|it| it.contains("drops messages of n0")), "{reasons:?}");
        network.machines[0].forgets_callers = false;
        network.await_whole(1);
    });
}
