//! Tests a cluster and a copy of it (restored from its disks) on one simulated network, and nodes
//! that move to new addresses. The nodes run the production code.
//!
//! The environment variable `RUNS` sets the number of seeds for each test, and `SEED` sets the
//! first seed.

mod clients;
mod late_mounts;
mod moves;
mod neighbours;
mod network;
mod operator;
mod returns;
mod sockets;

use dynamo_client::system::simulate;
use dynamo_fixtures::Disk;
use dynamo_protocol::ids::NodeId;
use dynamo_protocol::membership::{Command, Step};
use network::{Flag, Network, Side};
use operator::FOUNDERS;
use std::cell::RefCell;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::rc::Rc;

fn seeds(quick: u64) -> std::ops::Range<u64> {
    let number = |name| std::env::var(name).map(|it| it.parse::<u64>().unwrap());
    let first = number("SEED").unwrap_or(0);
    let runs = number("RUNS").unwrap_or(crate::sample(quick, 10 * quick));
    assert!(runs > 0, "RUNS must be at least 1");
    first..first + runs
}

fn for_seeds(quick: u64, story: fn(&mut Network)) {
    seeds(quick).for_each(|seed| with_seed(seed, story));
}

fn with_seed(seed: u64, story: fn(&mut Network)) {
    with_library(seed, |network| story(&mut network.borrow_mut()));
}

/// Founds a cluster and runs the test body `story`, in which the library's `Client` can use the
/// simulated network too. A client borrows the network when it is called, so `story` must not hold
/// a borrow of the network during such a call.
fn with_library(seed: u64, story: impl Fn(&RefCell<Network>)) {
    let network = Rc::new(RefCell::new(Network::new(seed)));
    let _guard = simulate(network.clone());
    let run = catch_unwind(AssertUnwindSafe(|| {
        network.borrow_mut().found(Side::Original);
        story(&network);
    }));
    assert!(run.is_ok(), "seed {seed}\n{}", network.borrow().describe());
}

fn weight(network: &mut Network) -> Step {
    Step::Weight { node: NodeId(network.draw(FOUNDERS) as u64), weight: 2 + network.draw(2) as u32 }
}

fn grow(network: &mut Network, contact: usize) {
    let join = network.joiner(contact);
    network.change(contact, join);
}

/// Gives the cluster a random past: up to two joins, perhaps a node that moves, and perhaps a join
/// at that node's old address. At the end, a plan may still be staged, or a layout change may be in
/// progress.
fn history(network: &mut Network) {
    for _ in 0..network.draw(3) {
        grow(network, 0);
    }
    if network.draw(3) == 0 {
        let vacated = network.machines[1].address;
        let step = network.relocate(1);
        network.change(0, step);
        if network.draw(2) == 0 {
            network.vacated = Some(vacated);
            grow(network, 0);
        }
    }
    if network.draw(3) == 0 {
        network.tell(0, Command::Stage(network.address_step(2)));
        let step = weight(network);
        network.tell(0, Command::Stage(step));
        if network.draw(2) == 0 {
            network.commit(0);
        }
    }
}

/// Acts like a careless operator: sends a random admin command to one of `machines`, or stops or
/// restarts one of them, without checking the cluster's state first.
fn be_careless(network: &mut Network, machines: &[usize]) {
    let [one, other] = [(); 2].map(|()| machines[network.draw(machines.len())]);
    match network.draw(10) {
        kind @ 0..5 => {
            let step = match kind {
                0 => network.joiner(one),
                1 => weight(network),
                _ => network.address_step(other),
            };
            network.tell(one, Command::Stage(step));
            if network.draw(4) > 0 && network.commit(one) && network.draw(4) == 0 {
                network.tell(one, Command::Abort);
            }
        }
        5 => _ = network.commit(one),
        6 => _ = network.tell(one, Command::Down(network.machines[other].id)),
        // Never stop n2, because `history` may have staged an address for it. If that member is
        // silent, the copy may contact the original, a known limit (see `docs/disks.md`).
        7 if network.machines[one].id != NodeId(2) => network.stop(one),
        _ => network.start(one, Flag::None),
    }
    let pause = network.draw(3_000);
    network.wait(pause);
}

#[test]
fn a_copy_never_calls_its_original_and_both_can_grow() {
    for_seeds(40, |network| {
        network.fill(0);
        history(network);
        let copies = network.copy();
        let hosts = network.machines[copies[0]].file.hosts.clone();
        let forgets_hosts = network.draw(3) == 0;
        let flag = [Flag::Restored, Flag::None][network.draw(2)];
        for copy in &copies {
            if forgets_hosts {
                network.machines[*copy].file.hosts.clear();
            }
            network.start(*copy, flag);
        }
        for _ in 0..8 {
            be_careless(network, &copies);
            for copy in &copies {
                network.check_addresses(*copy);
            }
        }
        for copy in copies[0]..network.machines.len() {
            if forgets_hosts {
                network.stop(copy);
                network.machines[copy].file.hosts = hosts.clone();
            }
            if network.machines[copy].server.is_none() {
                network.start(copy, Flag::None);
            }
        }
        for contact in [copies[0], 0] {
            network.await_whole(contact);
            grow(network, contact);
            network.check_keys(contact);
        }
    });
}

#[test]
fn a_member_that_leaves_in_the_copy_hands_nothing_to_the_original() {
    for_seeds(4, |network| {
        grow(network, 0);
        network.fill(0);
        network.stop(2);
        assert!(network.tell(0, Command::Stage(Step::Leave(NodeId(3)))) && network.commit(0));
        network.start(2, Flag::None);
        let copies = network.copy();
        for member in [0, 1, 3] {
            network.start(copies[member], Flag::None);
        }
        network.wait(10_000);
        network.fill(copies[0]);
        assert!(network.tell(copies[0], Command::Down(NodeId(2))));
        network.wait(20_000);
        network.start(copies[3], Flag::None);
        network.wait(10_000);
        let former = network.machines[copies[3]].server.as_ref().unwrap().node();
        assert!(!former.is_member() && former.hints() > 0);
    });
}

#[test]
fn the_original_refuses_the_layout_of_a_copy_whose_files_name_a_live_member() {
    for_seeds(4, |network| {
        network.may_cross = true;
        let step = weight(network);
        network.change(0, step);
        let before = network.members(0).unwrap().membership;
        let (copies, live) = (network.copy(), network.machines[2].address);
        for copy in &copies[..2] {
            network.machines[*copy].file.founders.insert(NodeId(2), live);
            network.start(*copy, Flag::None);
        }
        network.wait(10_000);
        assert!(!network.check_addresses(copies[0]).contains(&live), "clients would write there");
        assert!(network.tell(copies[0], Command::Stage(network.address_step(copies[0]))));
        assert!(network.commit(copies[0]) && network.tell(copies[0], Command::Down(NodeId(2))));
        network.wait(20_000);
        assert_eq!(network.members(copies[0]).unwrap().membership.version(), 2);
        assert_eq!(network.members(2).unwrap().membership, before);
    });
}

/// The test starts a second cluster from copies of the first cluster's disks. The membership has
/// never changed, so the copied nodes take the members' addresses from their configuration files.
/// These files still list the address of one node of the original cluster. A copied node must not
/// give that address to its clients.
#[test]
fn a_copy_of_the_first_layout_gives_its_clients_no_address_of_the_original() {
    for_seeds(4, |network| {
        network.may_cross = true;
        let (copies, live) = (network.copy(), network.machines[2].address);
        for copy in &copies[..2] {
            network.machines[*copy].file.founders.insert(NodeId(2), live);
            network.start(*copy, Flag::None);
        }
        network.wait(3_000);
        let given = network.check_addresses(copies[0]);
        assert!(given.contains(&network.machines[copies[1]].address) && !given.contains(&live));
    });
}

#[test]
fn a_withdrawal_ends_once_the_address_of_a_moved_member_is_staged() {
    for_seeds(4, |network| {
        grow(network, 0);
        let step = network.relocate(1);
        network.wait(10_000);
        assert!(network.tell(1, Command::Stage(step.clone())) && !network.commit(1));
        let other = weight(network);
        assert!(network.tell(0, Command::Stage(other)) && network.commit(0));
        assert!(network.tell(0, Command::Abort));
        // Also stage the new address at n3, the member that joined later. The moved node cannot
        // contact n3 by itself, because its configuration file does not list n3.
        assert!(network.tell(FOUNDERS, Command::Stage(step.clone())));
        network.wait(30_000);
        network.change(0, step);
    });
}

#[test]
fn an_empty_disk_finds_members_that_have_moved() {
    for_seeds(4, |network| {
        for machine in 1..FOUNDERS {
            let step = network.relocate(machine);
            network.change(0, step);
        }
        network.stop(0);
        network.machines[0].disk = Disk::default();
        network.start(0, Flag::None);
        network.await_whole(1);
    });
}

#[test]
fn a_member_that_a_commit_has_left_without_an_address_is_heard_again() {
    for_seeds(4, |network| {
        grow(network, 0);
        network.stop(FOUNDERS);
        // Move all founders to new addresses. Update `hosts` on every machine, as if the founders
        // had host names that now resolve to these addresses.
        for moved in 0..FOUNDERS {
            network.relocate(moved);
            let address = network.machines[moved].address;
            for machine in &mut network.machines {
                machine.file.hosts.insert(NodeId(moved as u64), address);
            }
        }
        for founder in 0..FOUNDERS {
            network.start(founder, Flag::None);
        }
        network.wait(10_000);
        let join = network.joiner(0);
        assert!(network.tell(0, Command::Stage(join)) && network.commit(0));
        assert!(network.tell(0, Command::Down(NodeId(FOUNDERS as u64))));
        network.wait(20_000);
        assert!(network.check_addresses(0)[FOUNDERS].ip().is_unspecified());
        network.start(FOUNDERS, Flag::None);
        network.await_whole(0);
    });
}
