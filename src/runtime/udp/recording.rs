//! Writes the node's journal, if its configuration asks for one. A write error never stops the
//! node: only the journal stops.

use super::config::NodeConfig;
use super::disk::Disk;
use super::files::create_private;
use crate::journal::files::Files;
use crate::journal::format::Header;
use crate::journal::recorder::{self, Recorder};
use dynamo_client::wire::now_us;
use dynamo_protocol::config::Config;
use dynamo_protocol::node::Node;
use dynamo_server::trees::WithTrees;
use std::io;

/// A node's disk, wrapped by its Merkle trees and its journal recorder.
pub type RecordedDisk = Recorder<WithTrees<Disk>>;

/// Opens the journal of a node that is not started yet.
pub(super) fn open(config: &NodeConfig, protocol: &Config, node: &mut Node<RecordedDisk>) {
    let Some(folder) = &config.journal else { return };
    let header = Header::new(protocol, node.id(), config.name(), rand::random());
    let Some(header) = header else { return };
    let header = Header { cluster: config.cluster.name.clone(), ..header };
    let files = Files::new(folder, header, config.journal_mib << 20);
    let commit = node.store().last_commit();
    if let Err(error) = create_private(folder).and_then(|()| recorder::open(node, files, commit)) {
        warn(&error);
    }
}

/// Appends to the journal what the node has done since the last call. Call it after the commit, and
/// before anything is sent. Returns `false` if writing failed, which ends the journal.
pub(super) fn end_turn(node: &mut Node<RecordedDisk>) -> bool {
    let commit = node.store().last_commit();
    recorder::end_turn(node, now_us(), commit).inspect_err(warn).is_ok()
}

fn warn(error: &io::Error) {
    tracing::warn!(
        "the journal cannot be written ({error}), and the node goes on without it: correct `journal` or free some \
         space, then start the node again"
    );
}
