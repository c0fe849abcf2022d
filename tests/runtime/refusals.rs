//! Tests that nodes recover from every kind of refusal. Each test makes a node refuse requests,
//! removes the cause, and requires that the cluster becomes healthy again without a restart.

use super::old_layouts::wipe;
use crate::support::{Cluster, DYNAMO, PATIENCE, Running, Signal, patient, wait_until};
use dynamo_client::wire::caller::Caller;
use dynamo_protocol::ids::{ClientId, RequestId};
use dynamo_protocol::message::{Operation, Refusal, Request};
use dynamo_protocol::settings::Settings;
use dynamo_server::admission::MAX_ALLOWANCE;
use dynamo_transport::codec::Frame;
use dynamo_udp::client::{Client, Key, Put, PutError};
use dynamo_udp::local::Plan;
use rustix::fs::{FallocateFlags, fallocate, statvfs};
use std::process::{Command, Stdio};

fn pair() -> Plan {
    Plan { cluster: Settings::new(2, 2, 2), ..patient(2) }
}

fn refuses(cluster: &Cluster, refusal: Refusal) -> bool {
    let put = cluster.client(0).put(&"hot".into(), "v".into(), None);
    matches!(put, Err(PutError::Refused(given)) if given == refusal)
}

fn assert_comes_back(cluster: &Cluster) {
    cluster.succeeds("status --wait 300");
    for key in ["hot", "a new key"] {
        wait_until("a put", || cluster.client(0).put(&key.into(), "back".into(), None).is_ok());
        assert!(cluster.values(0, key).contains(&"back".into()));
    }
}

#[test]
fn a_full_disk() {
    const STEP_BYTES: u64 = 64 << 20;
    let cluster = Cluster::start_changed(&pair(), &|cluster| {
        // The margin is large, because other tests write to the same disk.
        let disk = statvfs(cluster.folder()).unwrap();
        cluster.configs[0].reserve_mib = ((disk.f_bavail * disk.f_frsize) >> 20) - 512;
    });
    let (ballast, mut bytes) = (tempfile::tempfile_in(cluster.folder()).unwrap(), 0);
    wait_until("a refusal", || {
        bytes = (bytes + STEP_BYTES).min(32 * STEP_BYTES);
        fallocate(&ballast, FallocateFlags::empty(), 0, bytes).unwrap();
        refuses(&cluster, Refusal::DiskFull)
    });
    drop(ballast);
    assert_comes_back(&cluster);
}

/// Writes `value` to each of `keys`, or deletes them. Returns the keys whose write has failed.
fn write_all(client: &mut Client, keys: &[Key], value: Option<&str>) -> Vec<Key> {
    let put = |key: &Key| Put {
        key: key.clone(),
        value: value.map(Into::into),
        context: None,
        after: Vec::new(),
    };
    let puts = Vec::from_iter(keys.iter().map(put));
    let outcomes = client.put_all(&Vec::from_iter(&puts));
    let failed = keys.iter().zip(outcomes).filter(|(_, (_, outcome))| outcome.is_err());
    failed.map(|(key, _)| key.clone()).collect()
}

#[test]
#[cfg(target_os = "linux")]
#[ignore = "slow: `.ci/run slow` runs it"]
fn a_full_memory() {
    let settings = Settings { reap: true, ..Settings::new(1, 1, 1) };
    let plan = Plan { cluster: settings, request_timeout_ms: 200, ..patient(1) };
    let mut cluster = Cluster::start_changed(&plan, &|cluster| cluster.configs[0].reap_ms = 5_000);
    cluster.stop(0);
    let mut command = Command::new("sh");
    command.args(["-c", r#"ulimit -d 130000 && exec "$0" node "$1""#, DYNAMO]);
    command.arg(cluster.write_config(&cluster.configs[0])).stderr(Stdio::null());
    let _node = Running(command.spawn().unwrap());
    cluster.succeeds("status --wait 60");

    let (mut client, mut keys) = (cluster.client(0).with_timeout(PATIENCE), Vec::new());
    while !cluster.status(0).is_disk_full() {
        let known = keys.len();
        assert!(known < 100_000, "the memory never gets full");
        keys.extend((known..known + 200).map(|number| Key::from(&*format!("{number:01000}"))));
        write_all(&mut client, &keys[known..], Some("v"));
    }
    assert!(keys.len() > 4_000 && refuses(&cluster, Refusal::DiskFull), "{}", keys.len());
    wait_until("all deletes", || {
        keys = keys.chunks(200).flat_map(|some| write_all(&mut client, some, None)).collect();
        keys.is_empty()
    });
    assert_comes_back(&cluster);
}

#[test]
fn overload() {
    let cluster = Cluster::start_plan(&pair());
    // While the second node is paused, each get stays open until it times out.
    cluster.signal(1, Signal::STOP);
    let (node, mut greedy) = (cluster.address(0), Caller::towards(cluster.address(0)).unwrap());
    for number in 0..=MAX_ALLOWANCE as u64 {
        greedy.ping(node, PATIENCE).unwrap().unwrap();
        let id = RequestId { client: ClientId(number), sequence: 1 };
        let request = Request { id, key: "hot".into(), operation: Operation::Get, quorum: None };
        greedy.send(node, &Frame::Request(request)).unwrap();
    }
    assert!(cluster.counter(0, "refused-busy") > 0);
    cluster.signal(1, Signal::CONT);
    assert_comes_back(&cluster);
}

#[test]
fn cut_off() {
    let cluster = Cluster::start_plan(&pair());
    cluster.signal(1, Signal::STOP);
    wait_until("a refusal", || cluster.status(0).is_cut_off() && refuses(&cluster, Refusal::Busy));
    cluster.signal(1, Signal::CONT);
    assert_comes_back(&cluster);
}

#[test]
fn unconfirmed() {
    let mut cluster = Cluster::start_plan(&pair());
    cluster.client(0).put(&"old".into(), "v".into(), None).unwrap();
    cluster.signal(1, Signal::STOP);
    wipe(&mut cluster, 0);
    cluster.restart(0);
    wait_until("a refusal", || {
        cluster.status(0).is_unconfirmed() && refuses(&cluster, Refusal::UNCONFIRMED)
    });
    cluster.signal(1, Signal::CONT);
    assert_comes_back(&cluster);
}

#[test]
fn a_log_that_nobody_reads_causes_no_refusal() {
    let mut cluster = Cluster::start_plan(&pair());
    cluster.stop(0);
    // Fill the pipe, so that the node's first line already finds no room.
    let (_unread, log) = std::io::pipe().unwrap();
    rustix::io::ioctl_fionbio(&log, true).unwrap();
    while rustix::io::write(&log, b"\n").is_ok() {}
    rustix::io::ioctl_fionbio(&log, false).unwrap();
    let mut command = crate::support::command("node");
    command.arg(cluster.write_config(&cluster.configs[0])).env("DYNAMO_LOG", "debug").stderr(log);
    let mut node = Running(command.spawn().unwrap());
    assert_comes_back(&cluster);
    let id = rustix::process::Pid::from_child(&node.0);
    rustix::process::kill_process(id, Signal::TERM).unwrap();
    wait_until("the node's exit", || node.0.try_wait().unwrap().is_some());
}
