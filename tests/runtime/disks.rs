//! Tests nodes on bad disks: damage, restored backups, power cuts, deleted folders, full disks.
#![cfg(feature = "verify")]

use crate::support::{Cluster, Signal, wait_until};
use dynamo_protocol::ids::{Key, Value};
use dynamo_protocol::message::Refusal;
use dynamo_protocol::settings::{DurabilityMode, Settings};
use dynamo_protocol::store::{Durability, Record, RecordKey, Store as _};
use dynamo_protocol::versions::Versioning;
use dynamo_testbed::torture::{DiskReport, torture_disks};
use dynamo_udp::client::{Client, PutError, Read};
use dynamo_udp::config::NodeConfig;
use dynamo_udp::faults::FaultConfig;
use std::fs;
use std::path::Path;
use std::process::Command;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;

/// Runs `trials` fault-injection trials on a node's storage. Uses a RAM disk if there is one,
/// because that is hundreds of times faster.
fn torture(trials: u64, snapshots: bool) -> DiskReport {
    let memory = Path::new("/dev/shm");
    let folder = if memory.is_dir() { tempfile::tempdir_in(memory) } else { tempfile::tempdir() };
    let (folder, stop) = (folder.unwrap(), AtomicBool::new(false));
    torture_disks(folder.path(), 20_071_016, trials, snapshots, &stop).unwrap()
}

/// Shows that the disk tests can detect a lost write. The disk is rolled back and the node does not
/// notice, so the test must report a loss.
#[test]
fn a_disk_that_goes_back_in_time_unnoticed_loses_writes() {
    let report = torture(20, true);
    assert!(!report.wrongs.is_empty());
}

#[test]
#[ignore = "slow: `.ci/run slow` runs it"]
fn no_damaged_disk_and_no_power_cut_loses_an_acknowledged_write() {
    let report = torture(240, false);
    println!("{:#?}", report.trials);
    assert!(report.wrongs.is_empty(), "{:#?}", report.wrongs);
    assert_eq!(report.trials.values().map(|[count, _]| count).sum::<u64>(), 360);
    for noticed in ["older copy of the store", "restored folder"] {
        let [count, begun_anew] = report.trials[noticed];
        assert_eq!(count, begun_anew, "{noticed}");
    }
}

pub(crate) fn copy(from: &Path, to: &Path) {
    let copied = Command::new("cp").arg("-r").arg(from.join(".")).arg(to).status().unwrap();
    assert!(copied.success());
}

/// The values of a key. Waits until the node answers.
fn values(client: &mut Client, key: &Key) -> Vec<Value> {
    let mut values = Vec::new();
    wait_until("a read", || match client.get(key) {
        Ok(Read::Found { siblings, .. }) => {
            values = siblings.into_iter().filter_map(|written| written.value).collect();
            true
        }
        _ => false,
    });
    values
}

/// Gets a key, and then puts `value` so that it replaces the values that the get returned.
fn replace(client: &mut Client, key: &Key, value: &str) {
    let context = match client.get(key).unwrap() {
        Read::Found { context, .. } | Read::NotFound { context, .. } => context,
        other => panic!("{other:?}"),
    };
    client.put(key, Value::from(value), Some(context)).unwrap();
}

/// Puts `value` through n0 without a context, so that it becomes a sibling. Retries while the put
/// is refused: a restored node answers pings at once, but refuses puts until another member has
/// confirmed its layout.
fn put_once_confirmed(cluster: &Cluster, key: &Key, value: &str) {
    wait_until("a confirmed layout", || match cluster.client(0).put(key, value.into(), None) {
        Ok(_) => true,
        Err(PutError::Refused(Refusal::UNCONFIRMED)) => false,
        Err(error) => panic!("{error:?}"),
    });
}

#[test]
fn a_restored_backup_loses_no_acknowledged_write() {
    let mut cluster = Cluster::start(3, 3, 2, 2);
    let key = Key::from("x");
    replace(&mut cluster.client(0), &key, "first");
    cluster.stop(0);
    let (data, backup) = (cluster.configs[0].data.clone(), cluster.folder().join("backup"));
    copy(&data, &backup);
    cluster.restart(0);
    let mut client = cluster.client(0);
    for value in ["a", "b", "c"] {
        replace(&mut client, &key, value);
    }
    cluster.kill(0);
    fs::remove_dir_all(&data).unwrap();
    copy(&backup, &data);
    cluster.restart(0);
    put_once_confirmed(&cluster, &key, "at once");
    assert!(cluster.log(0).contains("restored copy"));
    for node in 0..3 {
        let values = values(&mut cluster.client(node), &key);
        assert!(values.contains(&Value::from("at once")), "node {node}: {values:?}");
        assert!(values.contains(&Value::from("c")), "node {node}: {values:?}");
        assert_eq!(values.len(), 2, "node {node}: {values:?}");
    }
    wait_until("the restored node has refilled", || !cluster.status(0).refilling);
}

/// Replaces a node's data folder with a copy of `backup`.
fn restore(cluster: &Cluster, node: usize, backup: &Path) {
    let data = &cluster.configs[node].data;
    fs::remove_dir_all(data).unwrap();
    copy(backup, data);
}

#[test]
fn a_backup_of_a_moment_ago_is_noticed() {
    let mut cluster = Cluster::start(3, 3, 2, 2);
    let (key, backup) = (Key::from("x"), cluster.folder().join("backup"));
    let put = |cluster: &Cluster, value| {
        cluster.client(0).put(&key, Value::from(value), None).unwrap();
    };
    put(&cluster, "a");
    // Wait until the nodes have raised their rollback counters, by which they detect an old backup.
    // In a busy cluster of three nodes, this happens every 150 ms.
    std::thread::sleep(Duration::from_millis(200));
    cluster.signal(0, Signal::STOP);
    copy(&cluster.configs[0].data, &backup);
    cluster.signal(0, Signal::CONT);
    put(&cluster, "b");
    cluster.kill(0);
    restore(&cluster, 0, &backup);
    cluster.restart(0);
    put_once_confirmed(&cluster, &key, "c");
    assert!(cluster.log(0).contains("restored copy"), "{}", cluster.log(0));
    for node in 0..3 {
        let values = values(&mut cluster.client(node), &key);
        assert_eq!(values.len(), 3, "node {node}: {values:?}");
    }
}

/// If all nodes are restored from a backup, they forget the writes made after the backup. A client
/// may still have a context that refers to those forgotten writes. A put with that context must not
/// replace a new write that was made after the restore.
#[test]
fn a_context_from_after_the_backup_of_all_nodes_replaces_no_later_write() {
    let mut cluster = Cluster::start(3, 3, 2, 2);
    let key = Key::from("x");
    let backup = |cluster: &Cluster, node| cluster.folder().join(format!("backup {node}"));
    replace(&mut cluster.client(0), &key, "apples");
    for node in 0..3 {
        cluster.stop(node);
        copy(&cluster.configs[node].data, &backup(&cluster, node));
    }
    (0..3).for_each(|node| cluster.spawn(node, &[]));
    // Wait until all three nodes have started. The put below needs only two, and the third could
    // not handle the SIGTERM of `stop` while it is still starting.
    (0..3).for_each(|node| assert!(cluster.came_up(node), "{}", cluster.log(node)));
    wait_until("a put", || cluster.client(0).put(&key, Value::from("pears"), None).is_ok());
    let Read::Found { context, .. } = cluster.client(0).get(&key).unwrap() else { panic!() };
    for node in 0..3 {
        cluster.stop(node);
        restore(&cluster, node, &backup(&cluster, node));
    }
    (0..3).for_each(|node| cluster.spawn(node, &["--restored"]));
    wait_until("a put", || cluster.client(0).put(&key, Value::from("plums"), None).is_ok());
    cluster.client(0).put(&key, Value::from("fruit"), Some(context)).unwrap();
    let values = values(&mut cluster.client(0), &key);
    assert!(values.contains(&Value::from("plums")), "{values:?}");
    wait_until("all have refilled", || (0..3).all(|node| !cluster.status(node).refilling));
}

#[test]
fn the_data_of_a_cluster_with_another_name_is_refused() {
    let mut cluster = Cluster::start(1, 1, 1, 1);
    cluster.stop(0);
    let mut config = cluster.configs[0].clone();
    config.cluster.name = Some("shop".into());
    cluster.write_config(&config);
    cluster.spawn(0, &[]);
    assert_eq!(cluster.ended(0), Some(1));
    assert!(cluster.log(0).contains("founded on other settings"), "{}", cluster.log(0));
}

#[test]
fn a_node_whose_folder_is_deleted_acknowledges_nothing_more() {
    let mut cluster = Cluster::start(1, 1, 1, 1);
    let key = Key::from("x");
    cluster.client(0).put(&key, Value::from("a"), None).unwrap();
    fs::remove_dir_all(&cluster.configs[0].data).unwrap();
    let put = cluster.client(0).put(&key, Value::from("b"), None);
    assert!(matches!(put, Err(PutError::MaybeApplied(_))), "{put:?}");
    assert_eq!(cluster.ended(0), Some(1));
    assert!(
        cluster.log(0).contains("was deleted while the node was running"),
        "{}",
        cluster.log(0)
    );
}

#[test]
fn a_full_disk_refuses_puts_and_serves_gets() {
    let mut cluster = Cluster::start(3, 3, 2, 2);
    let key = Key::from("x");
    cluster.client(0).put(&key, Value::from("a"), None).unwrap();
    for node in 0..3 {
        cluster.stop(node);
        // Reserve more space than any disk has, so that the disk counts as full.
        let config = NodeConfig { reserve_mib: 1 << 40, ..cluster.configs[node].clone() };
        cluster.write_config(&config);
        cluster.restart(node);
    }
    let mut client = Client::connect(&cluster.addresses()).unwrap();
    let put = client.put(&key, Value::from("b"), None);
    assert!(matches!(put, Err(PutError::Refused(Refusal::DiskFull))), "{put:?}");
    assert_eq!(values(&mut client, &key), [Value::from("a")]);
    // Give two nodes free space again, because a put with W=2 needs two disks that are not full.
    for node in 0..2 {
        cluster.stop(node);
        cluster.write_config(&cluster.configs[node]);
        cluster.restart(node);
    }
    cluster.client(2).put(&key, Value::from("c"), None).unwrap_err();
    client.put(&key, Value::from("d"), None).unwrap();
}

/// An event that changes the data folder of a node while the node is down.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Fate {
    /// The folder is replaced by a copy of itself.
    Copied,
    HardLinked,
    /// The folder's files are `chown`ed to their current owner, as some containers do at each
    /// start.
    Chowned,
    /// The folder is replaced by a backup from an earlier stop of the node.
    Restored,
    /// The node loses its disk and runs on a new one. Then the old disk is put back.
    Returned,
}

fn run(program: &str, arguments: &[&str], paths: &[&Path]) {
    let done = Command::new(program).args(arguments).args(paths).status().unwrap();
    assert!(done.success(), "{program} {arguments:?} {paths:?}");
}

impl Fate {
    /// Returns whether this event leaves the folder with outdated data.
    fn is_old(self) -> bool {
        matches!(self, Fate::Restored | Fate::Returned)
    }

    /// Applies this event to the node's data folder. The node is down before and after the call.
    fn befall(self, cluster: &mut Cluster, node: usize, backup: &Path) {
        let data = cluster.configs[node].data.clone();
        let aside = data.with_extension("aside");
        match self {
            Fate::Copied | Fate::HardLinked => {
                fs::rename(&data, &aside).unwrap();
                let how = if self == Fate::Copied { "-r" } else { "-al" };
                run("cp", &[how], &[&aside, &data]);
                fs::remove_dir_all(&aside).unwrap();
            }
            Fate::Chowned => run("chown", &["-R", "--reference"], &[&data, &data]),
            Fate::Restored => {
                fs::remove_dir_all(&data).unwrap();
                run("cp", &["-r"], &[backup, &data]);
            }
            Fate::Returned => {
                fs::rename(&data, &aside).unwrap();
                cluster.restart(node);
                wait_until("the new disk has the data", || !cluster.status(node).refilling);
                cluster.stop(node);
                fs::remove_dir_all(&data).unwrap();
                fs::rename(&aside, &data).unwrap();
            }
        }
    }
}

#[test]
fn with_buffered_writes_only_a_crash_adds_an_actor() {
    let settings = Settings { durability: DurabilityMode::Buffered, ..Settings::new(2, 2, 2) };
    let (mut cluster, key) = (Cluster::start_with(2, settings), Key::from("k"));
    let actors_after_a_put = |cluster: &Cluster| {
        let mut client = cluster.client(0);
        wait_until("a put", || client.put(&key, Value::from("v"), None).is_ok());
        match client.get(&key).unwrap() {
            Read::Found { context, .. } => context.actors(),
            other => panic!("{other:?}"),
        }
    };
    assert_eq!(actors_after_a_put(&cluster), 1);
    cluster.stop(0);
    cluster.restart(0);
    assert_eq!(actors_after_a_put(&cluster), 1);
    cluster.kill(0);
    cluster.restart(0);
    assert_eq!(actors_after_a_put(&cluster), 2);
}

/// A node must detect an outdated disk, and must not mistake a current disk for an outdated one.
/// File times and the node's clock must not affect the result.
#[test]
#[ignore = "slow: `.ci/run slow` runs it"]
fn only_an_old_disk_counts_as_old_whatever_the_clocks_show() {
    let mut cluster = Cluster::start(3, 3, 2, 2);
    const HOUR_MS: i64 = 3_600_000;
    let set_clock = |cluster: &mut Cluster, node: usize, clock_ahead_ms| {
        let faults = Some(FaultConfig { clock_ahead_ms, ..FaultConfig::default() });
        cluster.write_config(&NodeConfig { faults, ..cluster.configs[node].clone() });
    };
    let (stop, addresses) = (AtomicBool::new(false), cluster.addresses());
    let writes = AtomicUsize::new(0);
    let acknowledged = std::thread::scope(|scope| {
        let load = scope.spawn(|| {
            let mut client = Client::connect(&addresses).unwrap();
            let mut acknowledged = Vec::new();
            for number in 0.. {
                if stop.load(Ordering::SeqCst) {
                    break;
                }
                let key = Key::from(format!("key {number}").as_str());
                if client.put(&key, Value::from("v"), None).is_ok() {
                    acknowledged.push(key);
                    writes.fetch_add(1, Ordering::SeqCst);
                }
            }
            acknowledged
        });
        let fates = [Fate::Copied, Fate::Restored, Fate::HardLinked, Fate::Returned, Fate::Chowned];
        for (turn, fate) in fates.into_iter().enumerate() {
            let node = turn % 3;
            let (data, backup) = (cluster.configs[node].data.clone(), cluster.folder().join("old"));
            // Give the node's clock one offset during the backup, and a different offset during the
            // restore. The offsets change from round to round.
            let ahead = [HOUR_MS, -HOUR_MS, 0][turn % 3];
            set_clock(&mut cluster, node, ahead);
            cluster.stop(node);
            run("cp", &["-r"], &[&data, &backup]);
            cluster.restart(node);
            wait_until("a write after the backup", || {
                cluster.client(node).put(&Key::from("x"), Value::from("x"), None).is_ok()
            });
            wait_until("the load of this turn", || writes.load(Ordering::SeqCst) > 10 * (turn + 1));
            set_clock(&mut cluster, node, HOUR_MS - ahead);
            cluster.stop(node);
            fate.befall(&mut cluster, node, &backup);
            cluster.restart(node);
            fs::remove_dir_all(&backup).unwrap();
            let log = cluster.log(node);
            assert_eq!(log.contains("restored copy"), fate.is_old(), "{fate:?}: {log}");
            wait_until("it has what it lacked", || !cluster.status(node).refilling);
        }
        stop.store(true, Ordering::SeqCst);
        load.join().unwrap()
    });
    assert!(acknowledged.len() > 50, "{}", acknowledged.len());
    for key in &acknowledged {
        assert_eq!(values(&mut cluster.client(0), key), [Value::from("v")], "{key}");
    }
}

#[test]
fn a_damaged_object_is_named_counted_and_fetched_again() {
    let mut cluster = Cluster::start(2, 2, 1, 2);
    cluster.succeeds("put cart milk --timeout-ms 60000");
    cluster.stop(0);
    let mut disk = dynamo_udp::disk::Disk::open(&cluster.configs[0].data).unwrap();
    let foreign = Record::Object(Versioning::LastWriterWins.empty_object());
    disk.put(RecordKey::Object("cart".into()), foreign, Durability::Durable);
    disk.commit().unwrap();
    drop(disk);
    cluster.restart(0);
    assert!(cluster.log(0).contains("the object of key cart in "), "{}", cluster.log(0));
    assert_eq!(cluster.counter(0, "damaged-records"), 1);
    wait_until("the refill ends", || cluster.counter(0, "refilled") > 0);
    assert_eq!(cluster.values(0, "cart"), ["milk"]);
}

/// After a crash, the next start reads the last log file and writes it again. This test uses
/// `strace` to corrupt one of those reads. The node must notice that, and must not overwrite the
/// good data.
#[test]
#[ignore = "needs strace"]
fn installed_strace_falsifies_one_read_and_the_log_stays_sound() {
    let mut cluster = Cluster::start(1, 1, 1, 1);
    cluster.succeeds("put k v");
    cluster.kill(0);
    let files = fs::read_dir(cluster.configs[0].data.join("store")).unwrap();
    let log = files.map(|file| file.unwrap().path()).max().unwrap();
    let mut committed = fs::read(&log).unwrap();
    // Remove the trailing zeros. They are preallocated space, which the next start may write to.
    while committed.pop_if(|byte| *byte == 0).is_some() {}
    let mut strace = Command::new("strace");
    strace.args(["-fo", "/dev/null", "-e", "inject=pread64:poke_exit=@arg2=deadbeef:when=1", "-P"]);
    strace.arg(&log).args(["timeout", "60"]).arg(&cluster.program);
    strace.args(["node", "--until-stdin-ends", "--config"]);
    let output = strace.arg(cluster.write_config(&cluster.configs[0])).output().unwrap();
    assert!(String::from_utf8_lossy(&output.stderr).contains("two reads"), "{output:?}");
    assert!(output.status.success(), "{output:?}");
    assert!(!committed.is_empty() && fs::read(&log).unwrap().starts_with(&committed));
    cluster.restart(0);
    assert_eq!(cluster.values(0, "k"), ["v"]);
}
