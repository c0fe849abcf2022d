//! Tests a client that sends each request directly to an owner of the key (paper §6.4), while the
//! membership of a real cluster changes.

use crate::support::{Cluster, wait_until};
use dynamo_client::wire::caller::{Caller, PING_TIMEOUT};
use dynamo_protocol::ids::{Key, Value};
use dynamo_transport::codec::Frame;
use dynamo_transport::status::Digests;
use dynamo_udp::client::{Client, POLL_EVERY, Read};
use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::time::{Duration, Instant};

/// Returns how many forwarded puts these nodes have received. A node forwards a put if it does not
/// own the key.
fn forwarded(cluster: &Cluster, nodes: &[usize]) -> u64 {
    let of = |node: &usize| cluster.status(*node).counters.get("forwarded-puts").copied();
    nodes.iter().filter_map(of).sum()
}

/// Puts new keys and reads them again.
#[derive(Default)]
struct Work {
    stored: BTreeMap<Key, Value>,
    tried: usize,
    served_by: BTreeSet<SocketAddr>,
}

impl Work {
    fn put(&mut self, client: &mut Client) {
        self.tried += 1;
        let key = Key::from(format!("key-{}", self.tried).as_str());
        let value = Value::from(format!("value-{}", self.tried).as_str());
        match client.put(&key, value.clone(), None) {
            Ok(_) => drop(self.stored.insert(key, value)),
            Err(error) => println!("{key}: {error}"),
        }
        self.served_by.insert(client.node());
    }

    /// Asserts that 40 consecutive puts are spread over all `nodes`, and that no put is forwarded.
    /// On a busy machine, the client correctly avoids a stalled owner for some seconds, so this may
    /// need several attempts.
    fn assert_served_by(&mut self, client: &mut Client, cluster: &Cluster, nodes: [usize; 4]) {
        wait_until("all owners serve, and none forwards", || {
            let before = forwarded(cluster, &nodes);
            self.served_by.clear();
            (0..40).for_each(|_| self.put(client));
            self.served_by == nodes.map(|node| cluster.address(node)).into()
                && forwarded(cluster, &nodes) == before
        });
    }

    fn assert_all_there(&self, client: &mut Client) {
        for (key, value) in &self.stored {
            let read = client.get(key);
            let Ok(Read::Found { siblings, .. }) = &read else { panic!("{key}: {read:?}") };
            assert!(siblings.iter().any(|written| written.value.as_ref() == Some(value)), "{key}");
        }
    }
}

/// A node must answer many simultaneous requests for the cluster's membership. All clients send one
/// after a membership change, and a client that gets no answer waits for half a second.
#[test]
fn many_requests_for_the_layout_are_answered_in_one_turn() {
    let cluster = Cluster::start(1, 1, 1, 1);
    let node = cluster.address(0);
    let mut caller = Caller::towards(node).unwrap();
    // Ping first. The answer tells the caller that the node accepts several requests in one
    // datagram. The requests below then arrive together.
    wait_until("an answer", || caller.ping(node, PING_TIMEOUT).unwrap().is_some());
    let mut open: BTreeSet<u64> = (0..50).collect();
    for &nonce in &open {
        caller.queue(node, &Frame::Examine { nonce, digests: Digests::Layout }).unwrap();
    }
    while !open.is_empty() {
        match caller.receive(Instant::now() + Duration::from_secs(20)).unwrap() {
            Some((_, Frame::Examined { nonce, .. })) => _ = open.remove(&nonce),
            Some(_) => {}
            None => panic!("no answer to {open:?}"),
        }
    }
}

#[test]
fn a_client_that_knows_the_layout_asks_owners_and_follows_a_change() {
    let mut cluster = Cluster::start(4, 3, 2, 2);
    let joiner = cluster.start_joiner();
    let mut work = Work::default();

    // Some puts of an ordinary client must be forwarded to an owner. A client that knows the ring
    // sends all its puts directly.
    let mut driven = cluster.client(0);
    (0..40).for_each(|_| work.put(&mut driven));
    assert!(forwarded(&cluster, &[0, 1, 2, 3]) > 0);
    let mut client = Client::connect(&[cluster.address(0)]).unwrap().partition_aware();
    (0..40).for_each(|_| work.put(&mut client));
    assert_eq!((work.stored.len(), work.tried), (80, 80));
    work.assert_served_by(&mut client, &cluster, [0, 1, 2, 3]);

    // One node joins and another leaves while the client works.
    let (started, fetched) = (Instant::now(), client.refreshes());
    let address = cluster.address(joiner).to_string();
    cluster.obeyed(0, &["join", "n4", &address]);
    cluster.obeyed(0, &["leave", "n1"]);
    cluster.obeyed(0, &["commit"]);
    wait_until("the change is over", || {
        work.put(&mut client);
        [0, 1, 2, 3, 4].iter().all(|node| cluster.members(*node).membership.version() == 1)
    });
    // Send two puts. The answer to the first tells the client that the membership has changed. The
    // client then uses the new membership for the second put.
    (0..2).for_each(|_| work.put(&mut client));
    let expected = cluster.members(0).membership.view();
    assert_eq!(client.view(), Some(expected));
    let fetched = client.refreshes() - fetched;
    let polled = 1 + started.elapsed().as_secs() / POLL_EVERY.as_secs();
    println!(
        "{} of {} puts stored, layout fetched {fetched} times in {:.1?}",
        work.stored.len(),
        work.tried,
        started.elapsed()
    );
    assert!((1..=3 + polled).contains(&fetched), "once for each stage, and now and then");

    work.assert_served_by(&mut client, &cluster, [0, 2, 3, 4]);
    work.assert_all_there(&mut client);

    // The client was created with the address of node 0 only. It must still work after node 0 is
    // killed.
    cluster.kill(0);
    work.assert_all_there(&mut client);
}
