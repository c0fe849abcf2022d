//! Runs the operator procedures of `docs/disks.md` on real nodes.

use super::{
    KEYS, admin, age, assert_restarts, assert_whole, filled, import, join, replace_dead, start_with,
};
use crate::runtime::disks::copy;
use crate::runtime::old_layouts::{puts, wipe};
use crate::support::{Cluster, wait_until};
use std::fs;

fn start_restored(cluster: &mut Cluster, node: usize) {
    cluster.spawn(node, &["--restored"]);
    assert!(cluster.came_up(node), "{}", cluster.log(node));
}

#[test]
#[ignore = "`.ci/thorough procedures` runs it"]
fn start_a_founder_and_a_joiner_on_empty_disks() {
    let mut cluster = filled(3, false);
    let joiner = cluster.start_joiner();
    join(&cluster, joiner);
    let id = cluster.members(joiner).me.id.0;
    wipe(&mut cluster, 1);
    wipe(&mut cluster, joiner);
    cluster.restart(1);
    start_with(&mut cluster, joiner, |it| it.joiner.as_mut().unwrap().id = Some(id));
    assert_whole(&cluster, 0);
    assert_restarts(&mut cluster, &[1, joiner]);
}

#[test]
#[ignore = "`.ci/thorough procedures` runs it"]
fn restore_one_node() {
    for reap in [false, true] {
        let mut cluster = filled(3, reap);
        let (data, backup) = (cluster.configs[1].data.clone(), cluster.folder().join("backup"));
        cluster.stop(1);
        copy(&data, &backup);
        cluster.restart(1);
        age(&cluster, 1);
        wipe(&mut cluster, 1);
        copy(&backup, &data);
        if reap {
            cluster.spawn(1, &[]);
            assert_ne!(cluster.ended(1), Some(0));
            assert!(cluster.log(1).contains("move the folder `store`"), "{}", cluster.log(1));
            fs::remove_dir_all(data.join("store")).unwrap();
        }
        cluster.restart(1);
        assert_whole(&cluster, 1);
        assert_restarts(&mut cluster, &[1]);
    }
}

#[test]
#[ignore = "`.ci/thorough procedures` runs it"]
fn restore_all_nodes_with_reaping_turned_off_once() {
    let mut cluster = filled(3, true);
    (0..3).for_each(|node| _ = cluster.stop(node));
    for node in 0..3 {
        cluster.configs[node].cluster.reap = false;
        cluster.write_config(&cluster.configs[node]);
        start_restored(&mut cluster, node);
    }
    assert_whole(&cluster, 0);
    for node in 0..3 {
        cluster.stop(node);
        start_with(&mut cluster, node, |it| it.cluster.reap = true);
        assert_whole(&cluster, node);
    }
}

/// Makes the cluster work without n2, which never returns. n0 and n1 are waiting for n2 to confirm
/// their layout. As they advise, this confirms the layout with `admin up`, and then replaces n2.
fn go_on_without_n2(cluster: &mut Cluster) {
    for node in 0..2 {
        // Ignore the result. Once n0 is confirmed, it may confirm n1 by itself, and n1 then refuses
        // the command.
        cluster.admin(node, &["up", &format!("n{node}")]);
    }
    let new = cluster.start_joiner();
    replace_dead(cluster, 2, new);
}

#[test]
#[ignore = "`.ci/thorough procedures` runs it"]
fn restore_all_nodes_but_one() {
    for reap in [false, true] {
        let mut cluster = filled(3, reap);
        (0..3).for_each(|node| _ = cluster.stop(node));
        for node in 0..2 {
            cluster.configs[node].cluster.reap = false;
            cluster.write_config(&cluster.configs[node]);
            start_restored(&mut cluster, node);
        }
        go_on_without_n2(&mut cluster);
        assert_whole(&cluster, 0);
    }
}

#[test]
#[ignore = "`.ci/thorough procedures` runs it"]
fn found_a_cluster_without_one_founder() {
    for flags in [&[][..], &["--bootstrap"]] {
        let mut cluster = Cluster::start(3, 3, 2, 2);
        (0..3).for_each(|node| wipe(&mut cluster, node));
        (0..2).for_each(|node| cluster.spawn(node, flags));
        assert!((0..2).all(|node| cluster.came_up(node)));
        go_on_without_n2(&mut cluster);
        cluster.succeeds("status --wait 60");
        import(&cluster, KEYS);
        assert_whole(&cluster, 0);
    }
}

#[test]
#[ignore = "`.ci/thorough procedures` runs it"]
fn start_a_node_whose_records_are_damaged() {
    let mut cluster = filled(3, false);
    cluster.stop(1);
    let data = cluster.configs[1].data.clone();
    for file in fs::read_dir(data.join("store")).unwrap().map(|it| it.unwrap().path()) {
        let mut bytes = fs::read(&file).unwrap();
        if let Some(index) = bytes.windows(3).position(|it| it == b"v17") {
            bytes[index] ^= 1;
            fs::write(file, bytes).unwrap();
        }
    }
    cluster.restart(1);
    assert!(cluster.log(1).contains("damaged"), "{}", cluster.log(1));
    assert_whole(&cluster, 1);
}

fn reserve(cluster: &mut Cluster, node: usize, mib: u64) {
    cluster.stop(node);
    start_with(cluster, node, |it| it.reserve_mib = mib);
}

#[test]
#[ignore = "`.ci/thorough procedures` runs it"]
fn free_a_full_disk_that_holds_up_a_replacement() {
    let (mut cluster, mut keys) = (filled(4, false), 0..);
    reserve(&mut cluster, 3, 1 << 40);
    wait_until("a hint for n3", || {
        puts(&cluster, 0, keys.next().unwrap());
        cluster.members(1).hints.keys().any(|owner| owner.0 == 3)
    });
    let new = cluster.start_joiner();
    admin(&cluster, &format!("replace n1 n{new} {}", cluster.address(new)));
    assert!(cluster.exits(1, "admin commit").contains("the disk is full on n3;"));
    // Stop n3, so that the commit succeeds: the command cannot see that the disk of a stopped node
    // is full.
    cluster.stop(3);
    admin(&cluster, "commit");
    cluster.restart(3);
    wait_until("advice", || admin(&cluster, "status").contains("the disk is full on n3;"));
    reserve(&mut cluster, 3, 1);
    assert_whole(&cluster, 0);
}
