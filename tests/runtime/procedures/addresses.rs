//! Runs the manual's procedures for moving nodes and for restoring them elsewhere, on real nodes.

use super::{admin, assert_whole, filled, join, start_with};
use crate::support::wait_until;
use dynamo_harness::free_address;

#[test]
fn a_founder_moves_before_the_first_change() {
    let (mut cluster, address) = (filled(3, false), free_address());
    cluster.stop(1);
    start_with(&mut cluster, 1, |config| config.nodes[1].address = address);
    admin(&cluster, &format!("address n1 {address}"));
    admin(&cluster, "commit --wait 60");
    assert_whole(&cluster, 1);
}

#[test]
#[ignore = "`.ci/thorough procedures` runs it"]
fn a_grown_cluster_is_restored_on_new_machines() {
    restore_on_new_machines(false);
}

#[test]
#[ignore = "`.ci/thorough procedures` runs it"]
fn a_cluster_that_reaps_is_restored_on_new_machines() {
    restore_on_new_machines(true);
}

fn restore_on_new_machines(reap: bool) {
    let mut cluster = filled(3, reap);
    let joiner = cluster.start_joiner();
    join(&cluster, joiner);
    admin(&cluster, "weight n1 2");
    let addresses = [(); 4].map(|()| free_address());
    (0..4).for_each(|node| cluster.kill(node));
    for node in 0..4 {
        let config = &mut cluster.configs[node];
        config.nodes.iter_mut().zip(addresses).for_each(|(it, new)| it.address = new);
        config.joiner.iter_mut().for_each(|it| it.address = addresses[3]);
        config.cluster.reap = false;
        config.reap_ms = 5_000;
        config.hosts.insert("n3".into(), addresses[3].to_string());
        cluster.write_config(&cluster.configs[node]);
        cluster.spawn(node, &["--restored"]);
    }
    assert_whole(&cluster, 3);
    (0..4).for_each(|node| _ = cluster.obeyed(node, &["clear"]));
    admin(&cluster, &format!("address n0 {}", addresses[0]));
    let plan = admin(&cluster, "plan");
    assert!(addresses.iter().all(|it| plan.contains(&it.to_string())), "{plan}");
    assert!(!plan.contains("weight 2"), "{plan}");
    admin(&cluster, "commit --wait 60");
    assert_whole(&cluster, 0);
    for node in 0..4 {
        cluster.stop(node);
        start_with(&mut cluster, node, |config| {
            config.hosts.clear();
            config.cluster.reap = reap;
        });
        assert_whole(&cluster, node);
    }
    if reap {
        cluster.succeeds("put gone v --replace");
        cluster.succeeds("delete gone --replace");
        wait_until("reaping", || (0..4).any(|node| cluster.counter(node, "reaped") > 0));
    }
}
