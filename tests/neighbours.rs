//! A node's address passes to a node of another cluster.

use crate::support::{Cluster, patient, wait_until};
use dynamo_node::client::{Client, Key, Quorum, Read};
use dynamo_node::local::Plan;
use dynamo_protocol::settings::Settings;

fn cluster(w: u8) -> Cluster {
    Cluster::start_plan(&Plan { cluster: Settings::new(2, 1, w), ..patient(2) })
}

/// Founds a cluster with other settings at the address of `node`.
fn replace(cluster: &mut Cluster, node: usize) {
    cluster.kill(node);
    let config = &mut cluster.configs[node];
    config.data.set_extension("other");
    config.cluster.quorum = Quorum::Strict;
    cluster.write_config(&cluster.configs[node]);
    cluster.spawn(node, &["--bootstrap"]);
    assert!(cluster.came_up(node));
}

fn put(client: &mut Client, key: &str) -> bool {
    client.put(&Key::from(key), "v".into(), None).is_ok()
}

#[test]
fn a_node_of_another_cluster_is_not_a_replica() {
    let mut cluster = cluster(2);
    wait_until("a put", || put(&mut cluster.client(0), "before"));
    replace(&mut cluster, 1);
    assert!(!put(&mut cluster.client(0), "k") && cluster.values(1, "k").is_empty());
    assert!(cluster.exits(2, "status").contains("are of different clusters"));
    assert!(cluster.log(1).contains("a node of another cluster"));
}

#[test]
fn a_client_follows_another_cluster_only_when_its_own_is_gone() {
    for is_aware in [false, true] {
        let mut cluster = cluster(1);
        let client = cluster.client(0);
        let mut client = if is_aware { client.partition_aware() } else { client };
        wait_until("a put", || put(&mut client, "before"));
        // With W=1, the answer can come before n1 has the put, and before the list of members.
        wait_until("the second copy", || !cluster.values(1, "before").is_empty());
        wait_until("another put", || put(&mut client, "other"));
        replace(&mut cluster, 0);
        put(&mut client, "k");
        assert!(!matches!(client.get(&"before".into()), Ok(Read::NotFound { .. })));
        assert!(cluster.values(0, "k").is_empty());
        replace(&mut cluster, 1);
        wait_until("the client follows", || put(&mut client, "after"));
    }
}
