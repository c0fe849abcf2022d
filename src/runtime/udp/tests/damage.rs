//! Tests that a node starts and repairs its store after its log file on disk was randomly damaged.

use dynamo_fixtures::mutate::{LogPart, Mutator};
use dynamo_protocol::ids::{ClientId, NodeId, RequestId};
use dynamo_protocol::node::Node;
use dynamo_protocol::store::{Durability, Record, RecordKey, Store as _};
use dynamo_protocol::versions::{
    Actor, Dot, Epoch, Incarnation, NewVersion, Stamp, Versioning, Written,
};
use dynamo_udp::config::NodeConfig;
use dynamo_udp::local::Plan;
use dynamo_udp::start::RecordedDisk;
use std::fs;
use std::path::Path;
use std::sync::Arc;

const LOG: &str = "0000000001.log";

fn names() -> [RecordKey; 3] {
    ["a", "b", "c"].map(|key| RecordKey::Object(key.into()))
}

fn object(scheme: Versioning) -> Record {
    let actor = Actor { node: NodeId(0), incarnation: Incarnation(1), epoch: Epoch(0) };
    let new = NewVersion::new(Dot { actor, counter: 1 }, Stamp(1));
    let written =
        Written { by: RequestId { client: ClientId(1), sequence: 1 }, value: Some("v".into()) };
    Record::Object(scheme.put(
        &scheme.empty_object(),
        &scheme.empty_context(),
        NodeId(0),
        new,
        written,
    ))
}

fn start(config: &NodeConfig, is_new: bool) -> Result<Node<RecordedDisk>, String> {
    let protocol = Arc::new(config.protocol().unwrap());
    let started = dynamo_udp::start::start(config, &protocol, is_new, Incarnation(1), ClientId(1));
    started.map(|started| started.node).map_err(|error| error.to_string())
}

/// Creates the data folder of a node, writes an object for each of `names()` in the log's last
/// batch, and stops the node. Returns the node's configuration.
fn filled(folder: &Path) -> NodeConfig {
    let mut config = Plan::default().configs(folder).unwrap().remove(0);
    config.reserve_mib = 0;
    let mut node = start(&config, true).unwrap();
    for name in names() {
        node.store_mut().put(name, object(Versioning::Dotted), Durability::Durable);
    }
    node.store_mut().commit().unwrap();
    config
}

#[test]
fn one_start_repairs_a_mutated_log_and_keeps_the_damaged_bytes() {
    for seed in dynamo_fixtures::sample::seeds(40, 1000) {
        let (folder, mut mutator) = (tempfile::tempdir().unwrap(), Mutator::new(seed));
        let mut config = filled(folder.path());
        let path = config.data.join("store").join(LOG);
        let mut bytes = fs::read(&path).unwrap();
        let part = mutator.pick([Some(LogPart::Object), Some(LogPart::Entry), None]);
        let batch = bytes.windows(4).rposition(|magic| magic == b"dlog").unwrap();
        match part {
            Some(part) => mutator.log(&mut bytes, part),
            None => {
                // Flip one bit in the last batch without updating the checksums, as real disk
                // damage would.
                let length = 1 + bytes[batch..].iter().rposition(|byte| *byte != 0).unwrap();
                bytes[batch + mutator.below(length)] ^= 1 << mutator.below(8);
            }
        }
        fs::write(&path, &bytes).unwrap();
        config.reserve_mib = mutator.pick([0, u64::MAX]);
        let kept = || {
            let copy = fs::read(config.data.join("store.damaged-1").join(LOG));
            copy.or_else(|_| fs::read(config.data.join("damaged-bytes"))).unwrap_or_default()
        };
        for _start in 0..2 {
            let node = start(&config, false).unwrap_or_else(|error| panic!("{seed}: {error}"));
            let found = Vec::from_iter(names().iter().filter_map(|name| node.store().get(name)));
            node.store().check().unwrap();
            for record in &found {
                assert!(
                    matches!(record, Record::Object(copy) if Versioning::Dotted.admits(copy)),
                    "{seed}"
                );
            }
            assert!(part == Some(LogPart::Entry) || found.len() >= 2, "{seed}");
            assert!(part.is_some() || node.is_refilling(), "{seed}");
            if found.len() < 3 {
                let kept = kept();
                assert!(node.is_refilling() && kept.len() > 100, "{seed}");
                assert!(kept == bytes || bytes[batch..].starts_with(&kept), "{seed}");
            }
        }
        assert!(!config.data.join("store.damaged-2").exists(), "{seed}");
    }
}

#[test]
fn a_running_node_names_a_record_that_peers_would_refuse() {
    for record in [object(Versioning::LastWriterWins), Record::Session(1)] {
        let folder = tempfile::tempdir().unwrap();
        let (config, [name, ..]) = (filled(folder.path()), names());
        let mut node = start(&config, false).unwrap();
        node.store_mut().put(name.clone(), record, Durability::Durable);
        node.store_mut().commit().unwrap();
        assert_eq!(node.store().get(&name), None);
        let error = node.store_mut().commit().unwrap_err().to_string();
        assert!(error.starts_with("the object of key a in "), "{error}");
        drop(node);
        assert!(start(&config, false).unwrap().is_refilling());
    }
}

#[test]
fn a_wrong_versioning_condemns_no_object_of_a_store_that_has_lost_its_identity() {
    let folder = tempfile::tempdir().unwrap();
    let mut config = filled(folder.path());
    let log = config.data.join("store").join(LOG);
    let mut bytes = fs::read(&log).unwrap();
    bytes[0] ^= 0xff;
    fs::write(log, bytes).unwrap();
    config.cluster.versioning = Versioning::LastWriterWins;
    let node = start(&config, false).unwrap();
    assert!(config.data.join("store.damaged-1").exists());
    assert!(names().iter().all(|name| node.store().get(name).is_some()));
}

#[test]
fn a_wrong_versioning_in_the_file_condemns_no_object() {
    let folder = tempfile::tempdir().unwrap();
    let mut config = filled(folder.path());
    config.cluster.versioning = Versioning::LastWriterWins;
    assert!(start(&config, false).err().unwrap().contains("holds Dotted versions"));
    assert!(!config.data.join("store.damaged-1").exists());
}
