//! Tests real nodes that restart with an outdated layout, because their disk was erased or restored
//! from an old backup.

use crate::runtime::disks::copy;
use crate::support::{Cluster, wait_until};
use dynamo_udp::client::{Key, Read};
use std::fs;
use std::ops::Range;

const JOINERS: Range<usize> = 1..5;
const KEYS: Range<usize> = 0..30;

/// Starts a cluster of one node (the founder, n0), and grows it to five nodes with N=3 and R=W=2.
/// The folder `backup` holds a copy of the founder's disk from before the growth.
fn grown() -> Cluster {
    let mut cluster = Cluster::start(1, 1, 1, 1);
    cluster.stop(0);
    copy(&cluster.configs[0].data, &cluster.folder().join("backup"));
    cluster.restart(0);
    for node in JOINERS {
        cluster.start_joiner();
        cluster.obeyed(0, &["join", &format!("n{node}"), &cluster.address(node).to_string()]);
    }
    cluster.obeyed(0, &["replication", "--n", "3", "--r", "2", "--w", "2"]);
    cluster.obeyed(0, &["commit", "--wait"]);
    wait_until("the change ends", || cluster.are_in_layout(&[0, 1, 2, 3, 4], 1));
    cluster
}

pub(crate) fn wipe(cluster: &mut Cluster, node: usize) {
    cluster.kill(node);
    fs::remove_dir_all(&cluster.configs[node].data).unwrap();
}

pub(crate) fn puts(cluster: &Cluster, node: usize, key: usize) -> bool {
    cluster.client(node).put(&Key::from(&*key.to_string()), "v".into(), None).is_ok()
}

/// Starts n0, the cluster's first member, with `flags` while all other nodes are down. n0 must have
/// an outdated layout in which it is the only member. If n0 waits for a confirmation of that
/// layout, the operator wrongly confirms it. n0 then acknowledges puts alone. Asserts that the
/// cluster has all these puts after the other nodes have returned.
fn assert_puts_survive(mut cluster: Cluster, flags: &[&str]) {
    JOINERS.for_each(|node| cluster.kill(node));
    cluster.spawn(0, flags);
    assert!(cluster.came_up(0), "{}", cluster.log(0));
    if cluster.status(0).is_unconfirmed() {
        cluster.obeyed(0, &["up", "n0"]);
    }
    KEYS.for_each(|key| wait_until("a put", || puts(&cluster, 0, key)));
    assert_eq!(cluster.members(0).membership.version(), 0);
    JOINERS.for_each(|node| cluster.spawn(node, &[]));
    for key in KEYS {
        wait_until("the put arrives", || !cluster.values(1, &key.to_string()).is_empty());
    }
}

#[test]
fn a_wiped_founder_answers_nothing_from_the_founding_layout() {
    let mut cluster = grown();
    wait_until("a put", || puts(&cluster, 1, 0));
    cluster.succeeds("status --wait 60");
    wipe(&mut cluster, 0);
    cluster.restart(0);
    wait_until("a get", || match cluster.client(0).get(&"0".into()) {
        Ok(Read::NotFound { .. }) => panic!("{}", cluster.log(0)),
        read => matches!(read, Ok(Read::Found { .. })),
    });
}

#[test]
fn puts_survive_a_wiped_founder_that_takes_itself_for_new() {
    for flags in [&[][..], &["--bootstrap"]] {
        let mut cluster = grown();
        wipe(&mut cluster, 0);
        assert_puts_survive(cluster, flags);
    }
}

#[test]
fn puts_survive_a_backup_from_before_the_growth() {
    for flags in [&[][..], &["--restored"]] {
        let mut cluster = grown();
        wipe(&mut cluster, 0);
        copy(&cluster.folder().join("backup"), &cluster.configs[0].data);
        assert_puts_survive(cluster, flags);
    }
}

#[test]
fn puts_survive_a_wiped_founder_that_had_left() {
    let mut cluster = grown();
    cluster.obeyed(1, &["leave", "n0"]);
    cluster.obeyed(1, &["commit", "--wait"]);
    wait_until("the change ends", || cluster.are_in_layout(&[1, 2, 3, 4], 2));
    wipe(&mut cluster, 0);
    assert_puts_survive(cluster, &[]);
}

#[test]
fn empty_founders_refuse_until_the_operator_founds_the_cluster() {
    let mut cluster = Cluster::start(3, 3, 2, 2);
    (0..3).for_each(|node| wipe(&mut cluster, node));
    (0..2).for_each(|node| cluster.restart(node));
    wait_until("advice", || cluster.log(0).contains("confirms its layout; start n2"));
    assert!(!puts(&cluster, 0, 0) && cluster.status(0).is_unconfirmed());
    cluster.restart(2);
    for node in 0..3 {
        wait_until("advice", || cluster.log(node).contains("if the cluster is new"));
        assert!(!puts(&cluster, node, node) && cluster.status(node).is_unconfirmed());
    }
    cluster.obeyed(0, &["up", "n0"]);
    (0..3).for_each(|node| wait_until("a put", || puts(&cluster, node, node)));
}

#[test]
fn a_wiped_founder_that_starts_first_waits_for_the_members() {
    let mut cluster = grown();
    wait_until("a put", || puts(&cluster, 1, 0));
    cluster.succeeds("status --wait 60");
    JOINERS.for_each(|node| cluster.kill(node));
    wipe(&mut cluster, 0);
    cluster.restart(0);
    wait_until("advice", || cluster.log(0).contains("if the cluster is new"));
    assert!(!puts(&cluster, 0, 1) && cluster.client(0).get(&"0".into()).is_err());
    JOINERS.for_each(|node| cluster.spawn(node, &[]));
    wait_until("a get", || matches!(cluster.client(0).get(&"0".into()), Ok(Read::Found { .. })));
}

#[test]
fn the_operator_confirms_the_layout_when_no_member_can() {
    let mut cluster = Cluster::start(2, 2, 1, 1);
    (0..2).for_each(|node| wipe(&mut cluster, node));
    cluster.restart(0);
    for (code, request) in [(3, "get k"), (1, "put k v"), (1, "delete k --replace")] {
        let said = cluster.exits(code, &format!("{request} --node {}", cluster.address(0)));
        assert!(said.contains("confirms its layout; start the other members (n1)"), "{said}");
    }
    cluster.obeyed(0, &["up", "n0"]);
    wait_until("a put", || puts(&cluster, 0, 0));
}

#[test]
fn down_needs_force_while_a_disk_refills() {
    let mut cluster = Cluster::start(3, 3, 2, 2);
    cluster.kill(0);
    wipe(&mut cluster, 1);
    cluster.restart(1);
    cluster.obeyed(2, &["weight", "n2", "2"]);
    cluster.obeyed(2, &["commit", "--timeout-ms", "1000"]);
    let (code, said) = cluster.admin(2, &["down", "n0"]);
    assert!(code == Some(1) && said.contains("unsafe: n1 refills its disk"), "{said}");
    assert!(cluster.members(2).membership.down().is_empty());
    assert!(cluster.obeyed(2, &["down", "n0", "--force"]).contains("as much as a lost disk"));
}
