//! Tests clusters of real processes with real sockets and disks.

use crate::support::{Cluster, refused, wait_until};
use dynamo_protocol::ids::{Key, Value};
use dynamo_protocol::ring::Strategy;
use dynamo_protocol::settings::{DurabilityMode, Quorum, Settings};
use dynamo_protocol::versions::Versioning;
use dynamo_transport::status::{Status, disagreements};
use dynamo_udp::client::{Client, PutError, Read};
use dynamo_udp::config::NodeConfig;
use dynamo_udp::faults::FaultConfig;
use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;
use std::time::{Duration, Instant};

const CLIENTS: usize = 4;
const PUTS_PER_CLIENT: usize = 500;
const SHARED_KEYS: usize = 20;

/// Number of puts that have ended, with any result.
static DONE: AtomicUsize = AtomicUsize::new(0);

/// A value is a set of items, like the paper's shopping cart.
type Items = BTreeSet<String>;

fn encode(items: &Items) -> Value {
    Value(items.iter().cloned().collect::<Vec<_>>().join(" ").into_bytes())
}

/// The union of all siblings.
fn items_of(read: &Read) -> Items {
    let Read::Found { siblings, .. } = read else { return Items::new() };
    let values = siblings.iter().filter_map(|written| written.value.as_ref());
    let texts = values.map(|value| String::from_utf8(value.0.clone()).unwrap());
    texts.flat_map(|text| text.split(' ').map(str::to_owned).collect::<Vec<_>>()).collect()
}

/// Reads a key's set, adds an item and writes it. Returns whether the write was acknowledged.
fn add(client: &mut Client, key: &Key, item: &str) -> bool {
    let read = client.get(key).unwrap();
    let (Read::Found { context, .. } | Read::NotFound { context, .. }) = &read else {
        return false;
    };
    let (context, mut items) = (context.clone(), items_of(&read));
    items.insert(item.into());
    match client.put(key, encode(&items), Some(context)) {
        Ok(_) => true,
        Err(PutError::MaybeApplied(_) | PutError::NobodyThere) => false,
        Err(error) => panic!("{error}"),
    }
}

/// Runs one client, which adds items to keys. Half of its puts go to its own keys, and half to keys
/// that all clients share. Returns the items whose puts were acknowledged.
fn work(me: usize, mut nodes: Vec<SocketAddr>) -> Vec<(Key, String)> {
    nodes.rotate_left(me);
    let mut client = Client::connect(&nodes).unwrap();
    let mut acknowledged = Vec::new();
    for i in 0..PUTS_PER_CLIENT {
        let item = format!("c{me}-{i}");
        let key = match i % 2 {
            0 => Key::from(format!("own-{item}").as_str()),
            _ => Key::from(format!("shared-{}", i % SHARED_KEYS).as_str()),
        };
        if add(&mut client, &key, &item) {
            acknowledged.push((key, item));
        }
        DONE.fetch_add(1, Ordering::SeqCst);
    }
    acknowledged
}

/// Waits until `count` more puts have finished. The timeout starts again after each put, because
/// the disk may be slow.
fn wait_for_puts(count: usize) {
    for count in 1..=count {
        wait_until("another put", || DONE.load(Ordering::SeqCst) >= count);
    }
}

#[test]
fn no_acknowledged_put_is_lost_when_a_node_is_killed_and_comes_back() {
    let started = Instant::now();
    let mut cluster = Cluster::start(5, 3, 2, 2);
    let clients: Vec<_> = (0..CLIENTS)
        .map(|me| {
            let nodes = cluster.addresses();
            thread::spawn(move || work(me, nodes))
        })
        .collect();
    let total = CLIENTS * PUTS_PER_CLIENT;
    wait_for_puts(total / 2);
    cluster.kill(2);
    wait_for_puts(total * 6 / 10);
    cluster.restart(2);
    let acknowledged: Vec<_> =
        clients.into_iter().flat_map(|client| client.join().unwrap()).collect();
    println!("{} of {total} acknowledged after {:.1?}", acknowledged.len(), started.elapsed());
    assert!(acknowledged.len() > total / 2, "most puts succeed with one of five nodes down");
    let keys: BTreeSet<&Key> = acknowledged.iter().map(|(key, _)| key).collect();
    for node in [0, 2, 4] {
        let mut client = cluster.client(node);
        for key in &keys {
            let mut read = Read::TimedOut;
            wait_until("a quorum", || {
                read = client.get(key).unwrap();
                matches!(read, Read::Found { .. } | Read::NotFound { .. })
            });
            let items = items_of(&read);
            for (_, item) in acknowledged.iter().filter(|(k, _)| k == *key) {
                assert!(items.contains(item), "{item} of {key} is lost at node {node}: {read:?}");
            }
        }
    }
    println!("all there at three nodes after {:.1?}", started.elapsed());
}

#[test]
fn identity_and_data_survive_a_kill() {
    let mut cluster = Cluster::start(1, 1, 1, 1);
    let mut client = cluster.client(0);
    let who = client.ping().unwrap();
    for i in 0..20 {
        client.put(&Key::from(format!("k{i}").as_str()), Value::from("v"), None).unwrap();
    }
    let large = Value(vec![7; 200_000]);
    client.put(&Key::from("large"), large.clone(), None).unwrap();
    cluster.kill(0);
    cluster.restart(0);
    assert_eq!(client.ping().unwrap(), who);
    for i in 0..20 {
        let read = client.get(&Key::from(format!("k{i}").as_str())).unwrap();
        assert_eq!(items_of(&read), Items::from(["v".into()]), "k{i}");
    }
    let Read::Found { siblings, .. } = client.get(&Key::from("large")).unwrap() else {
        panic!("the large value is gone");
    };
    assert_eq!(siblings[0].value.as_ref(), Some(&large));
}

#[test]
fn a_folder_has_one_process_and_one_node() {
    let mut cluster = Cluster::start(3, 3, 2, 2);
    let free = std::net::UdpSocket::bind("127.0.0.1:0").unwrap().local_addr().unwrap();

    let mut second = cluster.configs[0].clone();
    second.listen = Some(free);
    let file = cluster.write_config(&second);
    let (code, text) = refused(&file, &[]);
    assert_eq!(code, Some(1));
    assert!(text.contains("is in use by another process"), "{text}");

    cluster.kill(1);
    let (_, text) = refused(&cluster.write_config(&cluster.configs[1]), &["--bootstrap"]);
    assert!(text.contains("holds a node already"), "{text}");

    let mut mixed_up = cluster.configs[1].clone();
    cluster.kill(0);
    mixed_up.data = cluster.configs[0].data.clone();
    let (code, text) = refused(&cluster.write_config(&mixed_up), &[]);
    assert_eq!(code, Some(1));
    assert!(text.contains("belongs to node n0, not to n1"), "{text}");

    let mut other_versioning = cluster.configs[1].clone();
    other_versioning.cluster.versioning = Versioning::LastWriterWins;
    let (code, text) = refused(&cluster.write_config(&other_versioning), &[]);
    assert_eq!(code, Some(1));
    assert!(text.contains("holds Dotted versions"), "{text}");
}

/// A node must refuse to start if its settings differ from those that the cluster was created with.
/// With different partitions or quorums, the node's clients would not find their keys.
#[test]
fn a_node_starts_only_with_its_founding_settings() {
    let mut cluster = Cluster::start(3, 2, 1, 2);
    let key = Key::from("k");
    cluster.client(0).put(&key, Value::from("v"), None).unwrap();
    cluster.kill(1);
    let founded = cluster.configs[1].clone();
    type Change = fn(&mut NodeConfig);
    let said_of = |cluster: &Cluster, change: Change| {
        let mut config = founded.clone();
        change(&mut config);
        let (code, text) = refused(&cluster.write_config(&config), &[]);
        assert_eq!(code, Some(1), "{text}");
        assert!(text.contains("belongs to a cluster that was founded on other settings"), "{text}");
        text
    };
    let changes: [(Change, &str); 6] = [
        (
            |config| config.cluster.strategy = Strategy::EqualPartitions { partitions: 512 },
            ": `partitions` was 1024, and is 512 now; set",
        ),
        (|config| config.cluster.n = 3, ": `n` was 2, and is 3 now; set"),
        (|config| config.cluster.w = 1, ": `w` was 2, and is 1 now; set"),
        (
            |config| config.nodes[0].weight = 3,
            ": node n0 was id 0 of weight 1, and is id 0 of weight 3 now;",
        ),
        (|config| config.nodes.truncate(2), "node n2 was id 2 of weight 1, and is not there now"),
        (
            |config| config.nodes.reverse(),
            ": the order of [[nodes]] was n0 n1 n2, and is n2 n1 n0 now",
        ),
    ];
    for (change, expected) in changes {
        let said = said_of(&cluster, change);
        assert!(said.contains(expected), "{said}");
    }
    std::fs::remove_file(founded.data.join("founding.toml")).unwrap();
    let said = said_of(&cluster, changes[0].0);
    assert!(said.contains(": compare [cluster] and [[nodes]]; set"), "{said}");

    // A setting that affects only this node may change after the cluster was created.
    let mut own = founded.clone();
    (own.cluster.reap, own.cluster.durability) = (true, DurabilityMode::OneDurable);
    cluster.write_config(&own);
    cluster.restart(1);
    let read = cluster.client(1).get(&key).unwrap();
    assert_eq!(items_of(&read), Items::from(["v".into()]));
    let (_, said) = cluster.admin(1, &["ping"]);
    assert!(!said.contains("another cluster"), "{said}");
}

#[test]
fn a_failed_read_ends_the_node_and_nothing_is_sent() {
    let mut cluster = Cluster::start(1, 1, 1, 1);
    let mut client = cluster.client(0);
    let key = Key::from("k");
    client.put(&key, Value::from("a value like no other"), None).unwrap();
    cluster.stop(0);
    // After a restart the node has nothing in memory, so it must read from its disk.
    cluster.restart(0);
    let store = cluster.configs[0].data.join("store");
    let log = std::fs::read_dir(store).unwrap().map(|file| file.unwrap().path()).max().unwrap();
    let mut bytes = std::fs::read(&log).unwrap();
    let found = bytes.windows(7).position(|text| text == b"a value").unwrap();
    bytes[found] ^= 1;
    std::fs::write(&log, bytes).unwrap();
    let read = cluster.client(0).with_timeout(Duration::from_secs(1)).get(&key).unwrap();
    assert_eq!(read, Read::TimedOut);
    assert_eq!(cluster.ended(0), Some(1));
    let log = cluster.log(0);
    assert!(log.contains("the object of key k in ") && log.contains(" is damaged"), "{log}");
}

#[test]
fn a_configuration_error_names_file_line_and_key() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("n0.toml");
    std::fs::write(&file, "node = \"n0\"\ndata = \"d\"\nspeed = 9\n").unwrap();
    let (code, text) = refused(&file, &[]);
    assert_eq!(code, Some(64));
    assert!(text.contains("n0.toml:3: unknown field `speed`"), "{text}");
}

#[test]
fn a_node_that_lost_its_disk_refills() {
    let mut cluster = Cluster::start(3, 3, 2, 2);
    let keys: Vec<Key> = (0..200).map(|i| Key::from(format!("k{i}").as_str())).collect();
    let mut client = cluster.client(0);
    for key in &keys {
        client.put(key, Value::from("v"), None).unwrap();
    }
    cluster.kill(1);
    std::fs::remove_dir_all(&cluster.configs[1].data).unwrap();
    cluster.restart(1);
    assert!(cluster.log(1).contains("n1 finds no data in "), "{}", cluster.log(1));
    // The node that lost its disk must accept writes even while it is still fetching its data.
    let (key, mut erased) = (Key::from("new"), cluster.client(1));
    wait_until("a put at the erased node", || erased.put(&key, Value::from("v"), None).is_ok());
    wait_until("the erased node has refilled", || !cluster.status(1).refilling);
    let others: Vec<Status> = [0, 2].map(|node| cluster.status(node)).into();
    wait_until("its copies are those of the others", || {
        let all = [&others[..], &[cluster.status(1)]].concat();
        disagreements(&all).is_empty()
    });
    // The node has fetched its data again, and now counts towards read quorums. To show that, kill
    // node 2. A read at node 0 then needs the copy of the recovered node.
    cluster.kill(2);
    for key in &keys {
        let mut read = Read::TimedOut;
        wait_until("a read that counts the erased node", || {
            read = client.get(key).unwrap();
            matches!(read, Read::Found { .. })
        });
        assert_eq!(items_of(&read), Items::from(["v".into()]), "{key}");
    }
    assert!(cluster.stop(1).contains_key("refilled"));
}

#[test]
fn buffered_writes_survive_a_kill_once_they_are_flushed_and_the_node_says_when() {
    let mut cluster = Cluster::start_with(
        1,
        Settings { durability: DurabilityMode::Buffered, ..Settings::new(1, 1, 1) },
    );
    let (mut client, key) = (cluster.client(0), Key::from("k"));
    client.put(&key, Value::from("v"), None).unwrap();
    wait_until("a flush", || cluster.status(0).counters.contains_key("flushes"));
    cluster.kill(0);
    cluster.restart(0);
    assert_eq!(items_of(&client.get(&key).unwrap()), Items::from(["v".into()]));
}

#[test]
fn a_fallback_takes_puts_and_hands_its_hints_back() {
    let mut cluster = Cluster::start(4, 3, 2, 3);
    let mut client = cluster.client(0).with_timeout(Duration::from_secs(10));
    let keys: Vec<Key> = (0..20).map(|i| Key::from(format!("k{i}").as_str())).collect();
    cluster.kill(3);
    let mut fallbacks = 0;
    for key in &keys {
        match client.put(key, Value::from("v"), None) {
            Ok(replicas) => {
                let all = replicas.primaries.len() + replicas.fallbacks.len();
                assert_eq!(all, 3, "{replicas:?}");
                fallbacks += replicas.fallbacks.len();
            }
            // This error is allowed: a put may be forwarded to the dead node before the failure
            // detector suspects that node.
            Err(PutError::MaybeApplied(_)) => {}
            Err(error) => panic!("{error}"),
        }
    }
    assert!(fallbacks > 0, "no key of {} has node 3 among its first", keys.len());
    let hints = |cluster: &Cluster| (0..3).map(|node| cluster.status(node).hints).sum::<u64>();
    assert!(hints(&cluster) >= fallbacks as u64);
    // With a strict quorum and W=3, a put must fail if the dead node is one of the key's owners.
    let mut strict = cluster.client(0).with_quorum(Quorum::Strict);
    let told = keys.iter().map(|key| strict.put(key, Value::from("w"), None));
    let refused = told.filter(|told| matches!(told, Err(PutError::MaybeApplied(_)))).count();
    assert!(refused > 0);
    cluster.restart(3);
    wait_until("all hints are given back", || hints(&cluster) == 0);
    let counters = cluster.stop(3);
    assert!(counters["merged-hints"] >= fallbacks as u64, "{counters:?}");
}

#[test]
fn a_lost_disk_is_refilled_over_a_network_that_loses_a_tenth_of_all_datagrams() {
    let mut cluster = Cluster::start(3, 3, 2, 2);
    let mut client = cluster.client(0);
    // Store so much data that a node needs many datagrams to fetch it after a disk loss.
    for i in 0..40 {
        let key = Key::from(format!("k{i}").as_str());
        client.put(&key, Value(vec![7; 3_000]), None).unwrap();
    }
    cluster.kill(1);
    std::fs::remove_dir_all(&cluster.configs[1].data).unwrap();
    let mut lossy = cluster.configs[1].clone();
    lossy.faults = Some(FaultConfig { loss: 0.1, ..FaultConfig::default() });
    cluster.write_config(&lossy);
    let started = Instant::now();
    cluster.restart(1);
    wait_until("the erased node has refilled", || !cluster.status(1).refilling);
    println!("refilled after {:.1?}", started.elapsed());
}
