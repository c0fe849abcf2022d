//! Consistency levels and zones on real nodes.

use crate::support::{Cluster, patient, wait_until};
use dynamo_protocol::message::Refusal;
use dynamo_protocol::ring::Strategy;
use dynamo_protocol::settings::Settings;
use dynamo_transport::status::Digests;
use dynamo_udp::client::{Client, Count, Key, Level, PutError, Read};
use dynamo_udp::faults::{FaultConfig, Partition};
use dynamo_udp::local::Plan;
use std::thread;

fn client_at(cluster: &Cluster, node: usize, level: Count) -> Client {
    let mut client = cluster.client(node);
    client.set_read_level(level);
    client.set_write_level(level);
    client
}

#[test]
fn a_level_decides_whether_a_request_needs_the_dead_node() {
    let mut cluster = Cluster::start_plan(&patient(3));
    cluster.succeeds("put k v --w all");
    assert_eq!(cluster.succeeds("get k --r ALL --pr 3"), "v");
    assert!(cluster.exits(3, "get k --r 4").contains("too few replicas for this level"));
    assert!(cluster.exits(1, "put k v --pw 4").contains("not applied"));
    assert!(cluster.exits(64, "get k --r most").contains("level `most` is unknown"));
    cluster.kill(1);
    cluster.kill(2);
    assert_eq!(cluster.succeeds("get k --r one"), "v");
    cluster.succeeds("put other v --w 1");
    let read = client_at(&cluster, 0, Count::Quorum).get(&"k".into()).unwrap();
    assert!(
        matches!(read, Read::QuorumUnavailable { got: 1, need: 2 } | Read::TimedOut),
        "{read:?}"
    );
}

#[test]
fn a_node_that_is_cut_off_refuses_a_put_and_says_why() {
    let mut cluster = Cluster::start(2, 2, 2, 2);
    cluster.kill(1);
    let put = format!("put k v --no-context --node {}", cluster.address(0));
    wait_until("a refusal", || {
        cluster.exits(1, &put).contains("not applied: n0 reaches too few nodes")
    });
    cluster.succeeds(&format!("{put} --w 1"));
}

#[test]
fn a_put_that_needs_a_suspected_owner_is_not_applied() {
    let mut cluster = Cluster::start_plan(&Plan { cluster: Settings::new(2, 1, 1), ..patient(3) });
    cluster.kill(2);
    let suspects = |node| cluster.examine(node, Digests::Nothing).suspects.len() == 1;
    wait_until("both nodes suspect the third", || suspects(0) && suspects(1));
    let mut client = cluster.client(0);
    let mut keys = (0..40).map(|number| Key::from(number.to_string().as_str()));
    client.set_write_level(Level::default().with_owners(Count::All));
    let is_refused = |key: &Key| {
        matches!(client.put(key, "v".into(), None), Err(PutError::Refused(Refusal::LevelTooHigh)))
    };
    let key = keys.find(is_refused).expect("the dead node owns two thirds of the keys");
    assert_eq!(cluster.values(1, &key.to_string()), [""; 0]);
    let mut sloppy = client_at(&cluster, 0, Count::All);
    wait_until("a fallback counts", || {
        sloppy.put(&key, "v".into(), None).is_ok_and(|replicas| replicas.fallbacks.len() == 1)
    });
}

#[test]
fn a_put_warns_if_its_local_quorum_is_one_replica() {
    let cluster = Cluster::start_changed(&patient(3), &|cluster| {
        for member in cluster.configs.iter_mut().flat_map(|config| &mut config.nodes) {
            member.zone = Some(if member.id == 0 { "small" } else { "large" }.into());
        }
    });
    for (node, flags, warns) in [
        (0, "local-quorum", true),
        (0, "local-quorum --pw 2", false),
        (0, "one", false),
        (1, "local-quorum", false),
    ] {
        let said =
            cluster.succeeds(&format!("put k v --w {flags} --node {}", cluster.address(node)));
        assert_eq!(said.contains("local-quorum is 1 replica"), warns, "{flags}: {said}");
    }
}

/// Starts seven nodes, four in zone east and three in zone west. A network partition separates the
/// two zones.
fn cut_zones() -> Cluster {
    let strategy = Strategy::EvenZones { partitions: 64 };
    let plan = Plan { cluster: Settings { strategy, ..Settings::new(6, 4, 4) }, ..patient(7) };
    Cluster::start_changed(&plan, &|cluster| {
        let addresses = cluster.addresses();
        for (node, config) in cluster.configs.iter_mut().enumerate() {
            for member in &mut config.nodes {
                member.zone = Some(if member.id < 4 { "east" } else { "west" }.into());
            }
            let others = if node < 4 { &addresses[4..] } else { &addresses[..4] }.to_vec();
            let partitions = vec![Partition { from_ms: 0, until_ms: 3_600_000, others }];
            config.faults = Some(FaultConfig { partitions, ..FaultConfig::default() });
        }
    })
}

#[test]
fn local_quorum_goes_on_while_the_other_zone_is_cut_off_and_a_node_is_dead() {
    let mut cluster = cut_zones();
    let write_and_read = |cluster: &Cluster, [writer, reader]: [usize; 2], round: &str| {
        let [mut writes, mut reads] =
            [writer, reader].map(|it| client_at(cluster, it, Count::LocalQuorum));
        for number in 0..40 {
            let key = Key::from(format!("{round}-{writer}-{number}").as_str());
            // Retry the put. It fails if it is forwarded to the dead node before the failure
            // detector suspects that node.
            wait_until("a local put", || writes.put(&key, "v".into(), None).is_ok());
            let read = reads.get(&key).unwrap();
            assert!(matches!(read, Read::Found { .. }), "{key}: {read:?}");
        }
    };
    let load = |cluster: &Cluster, round| {
        thread::scope(|scope| {
            for nodes in [[0, 1], [1, 2], [2, 0], [4, 5]] {
                scope.spawn(move || write_and_read(cluster, nodes, round));
            }
        });
    };
    load(&cluster, "whole");
    cluster.kill(3);
    load(&cluster, "killed");
    let elsewhere = client_at(&cluster, 4, Count::LocalQuorum).get(&"whole-0-0".into()).unwrap();
    assert!(
        matches!(elsewhere, Read::NotFound { .. }),
        "the west has not heard of it: {elsewhere:?}"
    );
    let each = client_at(&cluster, 4, Count::EachQuorum).put(&"k".into(), "v".into(), None);
    assert!(
        matches!(each, Err(PutError::MaybeApplied(_) | PutError::Refused(Refusal::LevelTooHigh))),
        "{each:?}"
    );
}
