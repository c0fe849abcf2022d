//! The format of a journal.
//!
//! A journal is a sequence of *segments*, one file each. A segment begins with [`MAGIC`] and
//! consists of frames:
//!
//! ```text
//! | length (4 bytes) | xxh3 of the content (8) | content ... |
//! ```
//!
//! Numbers are little-endian. The first frame is a [`Header`] in JSON, and the second is a
//! [`Checkpoint`] in postcard. Each further frame is one iteration of the node's event loop. It
//! begins with the time, the number of the store's last commit, and a hash of the node's memory
//! (`TURN_BYTES` in total). Then, for each input, it has:
//!
//! - the input, in postcard;
//! - each answer of the store, as a tag byte (`SAME` to `NAME`) followed by its data;
//! - `END`, and the xxh3 of all writes and effects of the input.

use dynamo_protocol::config::Config;
use dynamo_protocol::ids::NodeId;
use dynamo_protocol::policy::Policy;
use dynamo_protocol::ring::Layout;
use dynamo_protocol::settings::Settings;
use dynamo_protocol::store::Record;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The first bytes of a journal file. They include the format's version number.
pub const MAGIC: &[u8] = b"dynamo journal 2\n";

/// The first bytes of a journal file of the older format 1. This build can read the frames and the
/// [`Header`] of such a file, but cannot decode the node's memory or re-execute the inputs.
pub(crate) const MAGIC_OF_FORMAT_1: &[u8] = b"dynamo journal 1\n";

/// The hash of the protocol core's source code in this build.
pub const CORE: &str = env!("DYNAMO_CORE");

/// The size of a frame's header (length and checksum), in bytes.
pub(crate) const FRAME_BYTES: usize = 12;

/// The size of an iteration's header (time, commit number and memory hash), in bytes.
pub(crate) const TURN_BYTES: usize = 24;

/// The tag that marks the end of the recorded store reads for one input.
pub(crate) const END: u8 = 0;
/// The tag of a store read that found the record unchanged since it was last read or written.
pub(crate) const SAME: u8 = 1;
/// The tag of a store read that found no record.
pub(crate) const ABSENT: u8 = 2;
/// The tag of a store read that found a record. The record follows.
pub(crate) const PRESENT: u8 = 3;
/// The tag of a `Store::next` that found a record. The record's name follows, and then its content,
/// encoded like any other read.
pub(crate) const NEXT: u8 = 4;
/// The tag of a `Store::is_full` that returned false.
pub(crate) const ROOM: u8 = 5;
/// The tag of a `Store::is_full` that returned true.
pub(crate) const FULL: u8 = 6;
/// The tag of a `Store::skim`, a scan that needs only the name of the next record. That name
/// follows, as an `Option`.
pub(crate) const NAME: u8 = 7;

/// Identifies the node that wrote a journal, and holds its configuration.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct Header {
    /// The source hash ([`CORE`]) of the program that wrote this journal file.
    pub core: String,
    /// The node's id.
    pub node: NodeId,
    /// The node's name.
    pub name: String,
    /// A random id of this run of the node's process.
    pub run: u64,
    /// The sequence number of this file among all journal files that the node has written.
    pub segment: u64,
    /// The number of inputs that the node's process handled before this segment began.
    pub inputs: u64,
    /// The settings in the `[cluster]` section of the node's configuration file.
    pub settings: Settings,
    /// The cluster's initial layout.
    pub founding: Layout,
    /// The `name` of the cluster. Replay needs it, because the name is part of the cluster's
    /// identity, and that identity appears in the node's records and messages.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cluster: Option<String>,
    /// Whether the node gossips.
    pub gossip: bool,
    /// The protocol variants that the node runs, as a map from each switch to its value. Tests use
    /// these switches to re-create known bugs.
    pub policy: BTreeMap<String, String>,
}

/// The node's state at the beginning of a journal file.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Checkpoint {
    /// The node's in-memory state, as encoded by [`dynamo_protocol::node::Node::memory`].
    #[serde(with = "serde_bytes")]
    pub memory: Vec<u8>,
    /// The stored membership. It is included because a node reads it before its first input.
    pub membership: Option<Record>,
    /// The number of the store's last commit.
    pub commit: u64,
}

impl Header {
    /// Creates the header of a node's first journal file. Returns `None` if `config` has no initial
    /// layout. The caller must set [`Header::cluster`], because a [`Config`] does not store the
    /// cluster's name.
    pub fn new(config: &Config, node: NodeId, name: &str, run: u64) -> Option<Header> {
        let text = |(decision, choice): (&str, &str)| (decision.into(), choice.into());
        Some(Header {
            core: CORE.into(),
            node,
            name: name.into(),
            run,
            segment: 0,
            inputs: 0,
            settings: *config.settings(),
            founding: config.founding()?.current().clone(),
            cluster: None,
            gossip: config.gossips(),
            policy: config.policy().choices().map(text).collect(),
        })
    }

    /// Returns the node's configuration. Returns `None` if the header names a setting or a policy
    /// switch that this build does not know.
    pub fn config(&self) -> Option<Arc<Config>> {
        let mut policy = Policy::default();
        if !self.policy.iter().all(|(decision, choice)| policy.choose(decision, choice)) {
            return None;
        }
        let config =
            Config::founded_as(self.cluster.as_deref(), self.settings, self.founding.clone())
                .ok()?;
        let config = config.with_policy(policy);
        Some(Arc::new(if self.gossip { config } else { config.without_gossip() }))
    }
}

/// Appends `value` to `to`, serialised with postcard.
pub(crate) fn encode<T: Serialize + ?Sized>(value: &T, to: &mut Vec<u8>) {
    dynamo_protocol::encoding::append(value, to);
}
