//! The procedures of `docs/addresses.md`.

use super::{admin, assert_whole, filled, join, start_with};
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
    restore_on_new_machines(true);
}

fn restore_on_new_machines(reap: bool) {
    let mut cluster = filled(3, reap);
    let joiner = cluster.start_joiner();
    join(&cluster, joiner);
    let addresses = [(); 4].map(|()| free_address());
    (0..4).for_each(|node| cluster.kill(node));
    for node in 0..4 {
        let config = &mut cluster.configs[node];
        config.nodes.iter_mut().zip(addresses).for_each(|(it, new)| it.address = new);
        config.joiner.iter_mut().for_each(|it| it.address = addresses[3]);
        config.cluster.reap = false;
        config.hosts.insert("n3".into(), addresses[3].to_string());
        cluster.write_config(&cluster.configs[node]);
        cluster.spawn(node, &["--restored"]);
    }
    assert_whole(&cluster, 3);
    admin(&cluster, &format!("address n0 {}", addresses[0]));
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
}
