//! Runs each procedure of the operator's manual on real nodes, with one file for each page of the
//! manual. At the end of every test, the cluster must be fully healthy ("whole") and have all keys.
//! `.ci/thorough procedures` runs the slow tests.

mod addresses;
mod backup;
mod disks;
mod membership;

use crate::support::{Cluster, wait_until};
use dynamo_protocol::settings::Settings;
use dynamo_udp::config::NodeConfig;
use std::ops::Range;

const KEYS: Range<usize> = 0..40;

/// Starts a cluster with N=3 and R=W=2, and imports a value for each of `KEYS`.
fn filled(nodes: u16, reap: bool) -> Cluster {
    let cluster = Cluster::start_with(nodes, Settings { reap, ..Settings::new(3, 2, 2) });
    import(&cluster, KEYS);
    cluster
}

fn import(cluster: &Cluster, keys: Range<usize>) {
    let lines = keys.map(|key| format!("{{\"key\":\"k{key}\",\"values\":[\"v{key}\"]}}\n"));
    std::fs::write(cluster.folder().join("keys"), String::from_iter(lines)).unwrap();
    cluster.succeeds("import keys");
}

/// Waits until `dynamo status` reports a fully healthy cluster, and asserts that a get through
/// `node` returns the right value for each of `KEYS`.
#[track_caller]
fn assert_whole(cluster: &Cluster, node: usize) {
    cluster.succeeds(&format!("status --wait 60 --node {}", cluster.address(node)));
    for key in KEYS {
        assert_eq!(cluster.values(node, &format!("k{key}")), [format!("v{key}")]);
    }
}

/// Runs `dynamo admin` at n0.
#[track_caller]
fn admin(cluster: &Cluster, words: &str) -> String {
    cluster.succeeds(&format!("admin {words}"))
}

fn join(cluster: &Cluster, node: usize) {
    admin(cluster, &format!("join n{node} {}", cluster.address(node)));
    admin(cluster, "commit --wait 60");
    assert_whole(cluster, 0);
}

/// Replaces the dead member `old` by the running node `new`.
fn replace_dead(cluster: &Cluster, old: usize, new: usize) {
    let replace =
        ["replace", &format!("n{old}"), &format!("n{new}"), &cluster.address(new).to_string()];
    // Retry, because n0 may still be fetching its lost data. It accepts commands only after it has
    // fetched the copies from all running members.
    wait_until("the step is staged", || cluster.admin(0, &replace).0 == Some(0));
    admin(cluster, "commit");
    admin(cluster, &format!("down n{old}"));
    wait_until("the change ends", || cluster.members(0).membership.change().is_none());
}

/// Applies `edit` to the configuration file of a stopped node, and starts the node.
fn start_with(cluster: &mut Cluster, node: usize, edit: impl FnOnce(&mut NodeConfig)) {
    edit(&mut cluster.configs[node]);
    cluster.write_config(&cluster.configs[node]);
    cluster.restart(node);
}

/// Restarts the nodes one after another. Asserts that the cluster becomes healthy each time, and
/// that no node mistakes its disk for a restored backup.
fn assert_restarts(cluster: &mut Cluster, nodes: &[usize]) {
    for &node in nodes {
        cluster.stop(node);
        cluster.restart(node);
        assert_whole(cluster, node);
        assert_eq!(cluster.counter(node, "old-disks"), 0, "{}", cluster.log(node));
    }
}

/// Overwrites an unrelated key until `node` has made 50 more disk commits. This raises the node's
/// rollback counter, by which its peers can detect that an earlier backup of its disk is outdated.
fn age(cluster: &Cluster, node: usize) {
    let enough = cluster.counter(node, "commits") + 50;
    wait_until("commits", || {
        cluster.command("put other v --replace").output().unwrap();
        cluster.counter(node, "commits") >= enough
    });
}
