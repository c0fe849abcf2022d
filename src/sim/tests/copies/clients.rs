//! Partition-aware clients of a cluster and of its copy, while members join and leave.

use super::network::{Flag, Network};
use super::{for_seeds, grow, history};
use dynamo_protocol::membership::Step;

/// A member other than `contact` leaves.
fn shrink(network: &mut Network, contact: usize) {
    let known = network.members(contact).unwrap();
    let others = known.membership.members().map(|it| it.id).filter(|it| *it != known.me.id);
    let others = Vec::from_iter(others);
    let leaver = others[network.draw(others.len())];
    network.change(contact, Step::Leave(leaver));
}

/// The client must go on storing puts by the present layout, and its cluster must have them.
fn check(network: &mut Network, client: usize, contact: usize) {
    let view = network.members(contact).unwrap().membership.view();
    let before = network.library(client).stored.len();
    let has_followed = (0..300).any(|_| {
        network.wait(100);
        let library = network.library(client);
        library.stored.len() > before && library.routing.view() == Some(view)
    });
    assert!(has_followed, "the client does not follow its cluster");
    let stored = network.clients[client].library.take().unwrap().stored;
    network.await_whole(contact);
    for key in stored {
        network.check_key(contact, &key);
    }
}

#[test]
fn the_clients_of_a_copy_and_of_its_original_stay_apart() {
    for_seeds(10, |network| {
        history(network);
        let copies = network.copy();
        let flag = [Flag::Restored, Flag::None][network.draw(2)];
        for copy in &copies {
            network.start(*copy, flag);
        }
        let given = [copies[0], copies[network.draw(copies.len())]];
        let clients = [network.add_library(&given), network.add_library(&[0])];
        network.await_whole(copies[0]);
        grow(network, copies[0]);
        shrink(network, copies[0]);
        network.await_whole(0);
        if network.draw(2) == 0 {
            grow(network, 0);
        }
        check(network, clients[0], copies[0]);
        check(network, clients[1], 0);
    });
}
