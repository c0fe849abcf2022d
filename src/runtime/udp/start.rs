//! Starts a node on its data folder, and refuses a folder that does not belong to it.
//!
//! | `--bootstrap` | data folder | the core starts with |
//! |---|---|---|
//! | yes | empty | `Start::Bootstrap`: a new node |
//! | yes | holds a node | refused |
//! | no | holds this node | `Start::Restart` |
//! | no | holds an older state of this node | `Start::Restored`; refused if the cluster removes tombstones |
//! | no | empty | `Start::Amnesia`: the disk was lost |
//!
//! A backup of a whole data folder looks like the original. So a node that starts without
//! `--bootstrap` also asks the other nodes whether its data is old (`rollback.rs` in the core).
//!
//! After `Start::Restored` or `Start::Amnesia`, the node refuses requests until a member confirms
//! its layout. It counts towards read quorums only when it has finished refilling.

use super::config::NodeConfig;
use super::disk::{Disk, DiskError};
pub use super::recording::RecordedDisk;
use super::{founding, recording};
use crate::journal::recorder::Recorder;
use crate::lost_disk::LostDisk;
use anyhow::{Error, Result, anyhow, bail, ensure};
use dynamo_protocol::config::Config;
use dynamo_protocol::door::{Effect, Ignored, Note, Start};
use dynamo_protocol::ids::{ClientId, NodeId};
use dynamo_protocol::node::Node;
use dynamo_protocol::store::{Record, RecordKey, Store};
use dynamo_protocol::versions::Incarnation;
use dynamo_server::node::{About, Boot, FirstStep, Now, Started};
use dynamo_server::trees::WithTrees;
use rand_xoshiro::Xoshiro256PlusPlus;
use rand_xoshiro::rand_core::SeedableRng as _;
use std::sync::Arc;

/// The number of bits of a random node id that are always 0. The id then fits into a JSON number
/// (53 bits), and is short enough to type.
const UNUSED_ID_BITS: u32 = 16;

/// Opens the disk and starts the core on it. `bootstrap` says that the node is new. The returned
/// effects are committed but not performed yet.
///
/// `incarnation` is used if the disk is empty or rolled back. No two starts may share it. `latest`
/// is the highest session id that any client can have created so far.
///
/// If the store fails or turns out to be damaged, this function tries once more, because reopening
/// the store may repair it.
pub fn start(
    config: &NodeConfig,
    protocol: &Arc<Config>,
    bootstrap: bool,
    incarnation: Incarnation,
    latest: ClientId,
) -> Result<Started<RecordedDisk>> {
    let attempt = || attempt(config, protocol, bootstrap, incarnation, latest);
    attempt().or_else(|error| match error.downcast_ref() {
        Some(DiskError::Damaged { .. } | DiskError::Failed(..)) => {
            tracing::warn!("the node tries once more by itself, after this error: {error}");
            attempt()
        }
        _ => Err(error),
    })
}

fn attempt(
    config: &NodeConfig,
    protocol: &Arc<Config>,
    bootstrap: bool,
    incarnation: Incarnation,
    latest: ClientId,
) -> Result<Started<RecordedDisk>> {
    let (named, folder) = (config.me()?.id.map(NodeId), config.data.display());
    // Check the stored objects against the configured versioning scheme only if the configuration
    // still matches the founding settings. Otherwise a mistake in the configuration file would make
    // the repair discard good objects as damaged. The comparison uses `founding.toml`, so it works
    // even if the store has lost its identity record.
    let versioning = founding::changes(config).is_empty().then(|| protocol.versioning());
    let mut disk = Disk::open_for_node(&config.data, config.reserve_mib, versioning)?;
    #[cfg(feature = "museum")]
    disk.sabotage(config.faults.as_ref().and_then(|faults| faults.sabotage));
    let is_empty = disk.next(None).is_none();
    let kept = match disk.get(&RecordKey::Identity) {
        Some(Record::Identity { node, .. }) => Some(node),
        _ => None,
    };
    // Without this check, a store that cannot be read would look empty, and the node would start as
    // a new one.
    disk.check()?;
    // If the cluster removes tombstones, refuse to start on a rolled-back store: its old objects
    // could bring deleted values back. An operator must decide what to do, because a newer copy of
    // the store may exist.
    if protocol.settings().reap && disk.is_older && !is_empty {
        return Err(with_old_data(&format!("the store in {folder}")));
    }
    let id = match named.or(kept) {
        Some(id) => id,
        None if bootstrap => NodeId(rand::random::<u64>() >> UNUSED_ID_BITS),
        None => bail!(
            "the data folder {folder} is empty, and the node's id is lost with it; set `id` in [joiner] to the \
             one that `dynamo admin status` shows, or start with --bootstrap if the node is new"
        ),
    };
    // `--bootstrap` needs an empty store that was not rolled back either. Even beside an empty
    // store, the watermark file `promised` may show that a node has acknowledged writes from this
    // folder.
    ensure!(
        !bootstrap || (is_empty && !disk.is_older),
        "the data folder {folder} holds a node already; start without --bootstrap"
    );
    // Treat an empty store as a lost disk and not as a backup, even if the watermark file shows
    // that the store lacks acknowledged commits (`is_older`).
    disk.is_older &= !is_empty;
    let start = match (is_empty, disk.is_older) {
        _ if bootstrap => Start::Bootstrap { incarnation },
        (true, _) => Start::Amnesia { incarnation, latest },
        (false, true) => Start::Restored { incarnation, latest },
        (false, false) => Start::Restart { latest },
    };
    tell_loss(config, start);
    let mut node = Node::new(protocol.clone(), id, Recorder::new(WithTrees::new(disk)));
    recording::open(config, protocol, &mut node);
    let mut started = Started::new(node, start);
    if started.effects.0.contains(&Effect::Note(Note::Ignored(Ignored::BadStart))) {
        return Err(wrong_folder(config, protocol, &started.node));
    }
    if started.has_lost_disk() {
        LostDisk::read(&config.data).keep(true)?;
    }
    started.node.store_mut().commit()?;
    started.node.store_mut().flush()?;
    recording::end_turn(&mut started.node);
    founding::keep(config, is_empty);
    config.first_layout().keep();
    Ok(started)
}

/// Builds the `Boot` of a server on a real data folder. `secrets` and `socket` are left `None`.
pub fn boot(
    config: &NodeConfig,
    protocol: Arc<Config>,
    started: Started<RecordedDisk>,
    now: Now,
    first_step: FirstStep,
) -> Result<Boot<RecordedDisk>> {
    let disk = started.node.store();
    let variant = config.protocol.name().map(|name| format!("variant {name}"));
    let names = Vec::from_iter(config.cluster.name.clone().into_iter().chain(variant));
    let queue_bytes = disk.budget().queue_bytes();
    Ok(Boot {
        about: About { queue_bytes, ..config.about(protocol, started.node.id())? },
        random: Xoshiro256PlusPlus::from_seed(rand::random()),
        now,
        secrets: None,
        socket: None,
        cluster_name: (!names.is_empty()).then(|| names.join(", ")),
        store_id: Some(disk.log().last().life.store()),
        has_lost_disk: LostDisk::read(&config.data).is_set,
        first_step,
        started,
    })
}

/// Builds the error for a node whose data is outdated in a cluster that removes tombstones. `what`
/// names that data in the message.
pub(super) fn with_old_data(what: &str) -> Error {
    anyhow!(
        "{what} is a restored copy or has lost acknowledged writes, and with reap = \"on\" it could bring deleted \
         data back; move the folder `store` in its data folder away, on one node at a time, so that the node fetches \
         its data from the other nodes (or, if all nodes were restored together, start each once with reap = \"off\")"
    )
}

fn tell_loss(config: &NodeConfig, start: Start) {
    let (name, folder) = (config.name(), config.data.display());
    match start {
        Start::Amnesia { .. } => tracing::warn!(
            "{name} finds no data in {folder} and takes its disk for lost: it serves once a member has confirmed its \
             layout, and its copies count for reads only when it has merged those of the other nodes (if the \
             node is new, empty the folder and start it with --bootstrap; if this is the wrong folder, stop it now and correct `data`)"
        ),
        Start::Restored { .. } => tracing::warn!(
            "the store of {name} in {folder} lacks something that the node has answered for, because it is a \
             restored copy or was damaged: the node keeps its objects, serves once a member has confirmed its \
             layout, and its copies count for reads only when it has merged those of the other nodes"
        ),
        Start::Bootstrap { .. } | Start::Restart { .. } => {}
    }
}

/// Explains why the core refused this disk.
fn wrong_folder(config: &NodeConfig, protocol: &Config, node: &Node<RecordedDisk>) -> Error {
    let folder = config.data.display();
    let owner = match node.store().get(&RecordKey::Identity) {
        Some(Record::Identity { node: owner, versioning, .. }) if owner == node.id() => {
            if versioning != protocol.versioning() {
                return anyhow!(
                    "the data folder {folder} holds {versioning:?} versions; set `versioning` to that, it cannot change"
                );
            }
            let changes = match founding::changes(config) {
                changes if changes.is_empty() => "compare [cluster] and [[nodes]]".into(),
                changes => changes.join(", "),
            };
            return anyhow!(
                "the data folder {folder} belongs to a cluster that was founded on other settings: {changes}; set \
                 them as they were (`dynamo node --help` says how to get others)"
            );
        }
        Some(Record::Identity { node: owner, .. }) => {
            let known = config.nodes.iter().find(|member| NodeId(member.id) == owner);
            known.map_or_else(|| format!("of id {}", owner.0), |member| member.name.clone())
        }
        _ => "unknown".into(),
    };
    let name = config.name();
    anyhow!("the data folder {folder} belongs to node {owner}, not to {name}; correct one of them")
}
