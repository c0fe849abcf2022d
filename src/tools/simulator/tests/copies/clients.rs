//! Tests the library's `Client` with a cluster and its restored copy on one network. Each client
//! must stay with its own cluster while members join and leave.

use super::network::{Flag, Network};
use super::{history, seeds, with_library};
use dynamo_client::{Client, Key, Value};
use dynamo_protocol::membership::{Command, Step};
use std::cell::RefCell;

/// The maximum number of rounds of puts for which `write_until_whole` waits.
const MAX_ROUNDS: usize = 2_000;

/// A client that puts new keys, one at a time.
struct Writer {
    client: Client,
    /// The index of one machine in the client's cluster. The test queries that machine for checks.
    contact: usize,
    /// The keys of the acknowledged puts.
    stored: Vec<Key>,
}

impl Writer {
    /// Creates a client that initially knows the addresses of `machines`.
    fn new(network: &RefCell<Network>, machines: &[usize]) -> Writer {
        let mut borrowed = network.borrow_mut();
        let given =
            Vec::from_iter(machines.iter().map(|machine| borrowed.machines[*machine].address));
        borrowed.sockets.next_side = borrowed.machines[machines[0]].side;
        let secrets = borrowed.secrets.clone();
        drop(borrowed);
        let mut client = Client::connect(&given).unwrap().partition_aware();
        if let Some(secrets) = secrets {
            client = client.with_secrets(&secrets);
        }
        Writer { client, contact: machines[0], stored: Vec::new() }
    }

    /// Puts a new key, and returns whether the put was acknowledged.
    fn put(&mut self, network: &RefCell<Network>) -> bool {
        let key = Key(network.borrow().now.clock_us.to_be_bytes().into());
        let is_stored = self.client.put(&key, Value::from("v"), None).is_ok();
        if is_stored {
            self.stored.push(key);
        }
        network.borrow_mut().wait(10);
        is_stored
    }

    /// Asserts that the client learns its cluster's current layout and can still store puts. Also
    /// asserts that this cluster has every key whose put was acknowledged.
    fn check(mut self, network: &RefCell<Network>) {
        let view = network.borrow().members(self.contact).unwrap().membership.view();
        let has_followed = (0..300).any(|_| self.put(network) && self.client.view() == Some(view));
        assert!(has_followed, "the client does not follow its cluster");
        let network = &mut *network.borrow_mut();
        network.await_whole(self.contact);
        self.stored.iter().for_each(|key| network.check_key(self.contact, key));
    }
}

/// Lets the writers put keys until the cluster of the machine `contact` is fully healthy ("whole")
/// and no layout change is in progress.
fn write_until_whole(network: &RefCell<Network>, writers: &mut [Writer], contact: usize) {
    for _ in 0..MAX_ROUNDS {
        writers.iter_mut().for_each(|writer| _ = writer.put(network));
        let network = network.borrow();
        let is_settled =
            network.members(contact).is_some_and(|known| known.membership.change().is_none());
        if is_settled && network.survey(contact).is_whole() {
            return;
        }
    }
    panic!("the cluster of machine {contact} does not become whole");
}

/// Performs one layout change while the writers put keys. Waits until the cluster is healthy, calls
/// `step` to choose the change, commits it, and waits until the change has ended.
fn change(
    network: &RefCell<Network>,
    writers: &mut [Writer],
    contact: usize,
    step: fn(&mut Network, usize) -> Step,
) {
    write_until_whole(network, writers, contact);
    let mut borrowed = network.borrow_mut();
    let step = step(&mut borrowed, contact);
    assert!(borrowed.tell(contact, Command::Clear) && borrowed.tell(contact, Command::Stage(step)));
    assert!(borrowed.commit(contact));
    drop(borrowed);
    write_until_whole(network, writers, contact);
}

/// Returns the step that removes a random member other than `contact`.
fn leaver(network: &mut Network, contact: usize) -> Step {
    let known = network.members(contact).unwrap();
    let members = known.membership.members().map(|member| member.id);
    let others = Vec::from_iter(members.filter(|member| *member != known.me.id));
    Step::Leave(others[network.draw(others.len())])
}

/// Copies the disks of the cluster to new machines, and starts them as a second cluster. Returns
/// the first of these machines and a random one, which may be the same.
fn start_copy(network: &mut Network) -> [usize; 2] {
    history(network);
    let copies = network.copy();
    let flag = [Flag::Restored, Flag::None][network.draw(2)];
    copies.iter().for_each(|copy| network.start(*copy, flag));
    [copies[0], copies[network.draw(copies.len())]]
}

#[test]
fn the_clients_of_a_copy_and_of_its_original_stay_apart() {
    for seed in seeds(10) {
        with_library(seed, |network| {
            let given = start_copy(&mut network.borrow_mut());
            let mut writers = [Writer::new(network, &given), Writer::new(network, &[0])];
            change(network, &mut writers, given[0], Network::joiner);
            change(network, &mut writers, given[0], leaver);
            if network.borrow_mut().draw(2) == 0 {
                change(network, &mut writers, 0, Network::joiner);
            }
            writers.into_iter().for_each(|writer| writer.check(network));
        });
    }
}
