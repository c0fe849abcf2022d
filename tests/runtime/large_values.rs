//! Tests large values between real processes with the default socket buffers of Linux.

use crate::support::{Cluster, wait_until};
use dynamo_protocol::ids::{ClientId, Key, RequestId, Value};
use dynamo_protocol::limits::{MAX_OBJECT_BYTES, MAX_VALUE_BYTES};
use dynamo_protocol::message::{Operation, Request};
use dynamo_transport::codec::{self, Frame};
use dynamo_udp::client::{Client, PutError, Read};
use dynamo_udp::faults::FaultConfig;
use std::net::UdpSocket;

/// Linux's default size of a socket's receive buffer (`net.core.rmem_default`), in bytes.
const DEFAULT_BUFFER: usize = 212_992;

/// Starts three nodes with small socket buffers. Each node drops the fraction `loss` of the
/// datagrams that it receives.
fn cluster(loss: f64) -> Cluster {
    cluster_of(3, loss)
}

fn cluster_of(nodes: usize, loss: f64) -> Cluster {
    let mut cluster = Cluster::start(nodes as u16, 3, 2, 2);
    for node in 0..nodes {
        cluster.kill(node);
        let receive_buffer = Some(DEFAULT_BUFFER);
        // Use a long timeout, because the disk of a busy machine may be slow.
        cluster.configs[node].request_timeout_ms = 15_000;
        cluster.configs[node].faults =
            Some(FaultConfig { loss, receive_buffer, ..FaultConfig::default() });
        cluster.write_config(&cluster.configs[node]);
    }
    (0..nodes).for_each(|node| cluster.restart(node));
    cluster
}

fn client(cluster: &Cluster, node: usize) -> Client {
    cluster.client(node).with_timeout(dynamo_harness::PATIENCE)
}

fn value(bytes: usize, seed: usize) -> Value {
    Value((0..bytes).map(|i| (i * 31 + seed) as u8).collect())
}

fn values(read: Read) -> Vec<Value> {
    let Read::Found { siblings, .. } = read else { panic!("{read:?}") };
    siblings.into_iter().filter_map(|written| written.value).collect()
}

#[test]
fn values_up_to_the_limit_are_stored_and_read_at_every_node() {
    let cluster = cluster(0.0);
    for (i, bytes) in [250_000, MAX_VALUE_BYTES].repeat(5).into_iter().enumerate() {
        let key = Key::from(format!("k{i}").as_str());
        let stored = client(&cluster, i % 3).put(&key, value(bytes, i), None);
        assert!(stored.is_ok(), "put {i}, {bytes} bytes: {stored:?}");
        for node in 0..3 {
            let read = client(&cluster, node).get(&key).unwrap();
            assert!(values(read) == [value(bytes, i)], "get {i} at node {node}, {bytes} bytes");
        }
    }
}

/// Each put gets three attempts, because a stalled machine can make a transfer time out. The test
/// still shows that lost fragments are resent: otherwise only about one attempt in twenty would
/// succeed.
#[test]
fn large_values_are_stored_although_a_hundredth_of_all_datagrams_is_lost() {
    let cluster = cluster(0.01);
    for i in 0..40 {
        let key = Key::from(format!("k{i}").as_str());
        let put = |attempt| client(&cluster, (i + attempt) % 3).put(&key, value(250_000, i), None);
        let failures: Vec<_> = (0..3).map(put).map_while(Result::err).collect();
        assert!(failures.len() < 3, "put {i}: {failures:?}");
    }
}

/// Fills a key with siblings of the maximum size. On a stalled machine, a large put can fail and
/// still be applied, which makes the number of siblings unknown. The test then starts again with a
/// new key.
#[test]
fn a_key_with_large_siblings_can_be_read_and_overwritten() {
    let (cluster, siblings) = (cluster(0.0), MAX_OBJECT_BYTES / MAX_VALUE_BYTES);
    let fill = |key: Key| {
        for i in 0..siblings {
            let stored = client(&cluster, i % 3).put(&key, value(MAX_VALUE_BYTES, i), None);
            if let Err(PutError::MaybeApplied(_)) = stored {
                return None;
            }
            stored.unwrap();
        }
        Some(key)
    };
    let (mut attempt, mut filled) = (0, None);
    wait_until("a full key", || {
        attempt += 1;
        filled = fill(Key::from(&*format!("k{attempt}")));
        filled.is_some()
    });
    let key = filled.unwrap();
    let read = client(&cluster, 0).get(&key).unwrap();
    let Read::Found { context, .. } = &read else { panic!("{read:?}") };
    let context = context.clone();
    assert_eq!(values(read).len(), siblings);
    client(&cluster, 1).put(&key, Value::from("x"), Some(context)).unwrap();
    assert_eq!(values(client(&cluster, 2).get(&key).unwrap()), [Value::from("x")]);
}

#[test]
fn large_hints_are_handed_back() {
    let mut cluster = cluster_of(4, 0.01);
    cluster.kill(3);
    for i in 0..8 {
        // Ignore the put's result. A put that is forwarded to the dead node has an unknown outcome.
        let key = Key::from(format!("k{i}").as_str());
        let _ = client(&cluster, 0).put(&key, value(MAX_VALUE_BYTES, i), None);
    }
    let hints = |cluster: &Cluster| (0..3).map(|node| cluster.status(node).hints).sum::<u64>();
    wait_until("hints", || hints(&cluster) > 1);
    cluster.restart(3);
    wait_until("all hints are given back", || hints(&cluster) == 0);
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "reads /proc")]
fn a_thousand_gets_of_a_large_value_do_not_fill_the_memory() {
    let (cluster, key) = (cluster(0.0), Key::from("k"));
    let before = cluster.peak_memory(0);
    for i in 0..(1 << 20) / MAX_VALUE_BYTES {
        client(&cluster, 0).put(&key, value(MAX_VALUE_BYTES, i), None).unwrap();
    }
    let socket = UdpSocket::bind("127.0.0.1:0").unwrap();
    for sequence in 1..=1000 {
        let id = RequestId { client: ClientId(1), sequence };
        let get = Request { id, key: key.clone(), operation: Operation::Get, quorum: None };
        let datagram = codec::encode(&Frame::Request(get), sequence).unwrap().remove(0);
        socket.send_to(&datagram, cluster.address(0)).unwrap();
    }
    wait_until("the node serves others", || {
        matches!(client(&cluster, 0).get(&key), Ok(Read::Found { .. }))
    });
    for node in 0..3 {
        let grown = cluster.peak_memory(node).saturating_sub(before) >> 20;
        println!("node {node} has grown by {grown} MiB");
        assert!(grown < 256, "node {node} has grown by {grown} MiB");
    }
}
