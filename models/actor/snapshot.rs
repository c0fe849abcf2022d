//! The view of a state that user-defined properties inspect.

use crate::state::ActorState;
use dynamo_cluster_model::{Disk, Envelope, client_of};
use dynamo_protocol::ids::{Key, NodeId};
use dynamo_protocol::membership::Stage;
use dynamo_protocol::message::Answer;
use dynamo_protocol::node::Node;
use dynamo_protocol::store::{Record, RecordKey};
use dynamo_protocol::versions::Object;
use std::sync::atomic::{AtomicBool, Ordering};

/// One state of a cluster, as seen by a user-defined property.
///
/// Nodes are named n0, n1, ..., in the order of the first key's preference list. Puts write the
/// values `v1`, `v2`, ..., in the order in which the scenario lists them. If the position of a key
/// can matter, the search moves it around the ring by renaming it (`cart~5`). Any node may then be
/// the key's first owner.
pub struct Snapshot<'a> {
    pub(crate) state: &'a ActorState,
    pub(crate) keys: &'a [Key],
    pub(crate) reads_messages: &'a AtomicBool,
}

/// The versions of one key on one disk: a copy, or a hint.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Stored<'a> {
    /// The node that stores it.
    pub node: NodeId,
    /// For a hint, the owner to which it must be delivered. For an owner's own copy, this equals
    /// `node`.
    pub home: NodeId,
    /// The key.
    pub key: &'a Key,
    /// The siblings with their clocks.
    pub object: &'a Object,
}

impl Stored<'_> {
    /// Returns the values of the siblings, sorted. Tombstones have no value, so they are omitted.
    pub fn values(&self) -> Vec<String> {
        let values = self.object.siblings().filter_map(|written| written.value.as_ref());
        let mut values: Vec<String> = values.map(ToString::to_string).collect();
        values.sort();
        values
    }
}

impl<'a> Snapshot<'a> {
    /// Returns the copies that nodes store as owners, without hints. Includes the disks of nodes
    /// that are down.
    pub fn copies(&self) -> impl Iterator<Item = Stored<'a>> + use<'a> {
        self.stored(|node, name| match name {
            RecordKey::Object(key) => Some((node, key)),
            _ => None,
        })
    }

    /// The hints that fallbacks keep for owners.
    pub fn hints(&self) -> impl Iterator<Item = Stored<'a>> + use<'a> {
        self.stored(|_, name| match name {
            RecordKey::Hint { home, key } => Some((*home, key)),
            _ => None,
        })
    }

    /// Returns the messages in flight between nodes.
    ///
    /// A model normally removes the messages that can no longer have an effect. If a condition
    /// calls this method, `Check` keeps those messages, and so has more
    /// states. A model from [`ActorCluster::of`](crate::model::ActorCluster::of) does not keep
    /// them.
    pub fn messages(&self) -> impl Iterator<Item = &'a Envelope> + use<'a> {
        self.reads_messages.store(true, Ordering::Relaxed);
        self.state.cluster().network.iter().map(|envelope| &**envelope)
    }

    /// Returns the answers that clients have received so far, each with the client's index. They
    /// are sorted by client, and then in request order. The checker adds one read at the end of a
    /// run; its answer belongs to an extra, last client. Writes from the scenario's `[past]` have
    /// no answers here.
    pub fn answers(&self) -> impl Iterator<Item = (usize, &'a Answer)> + use<'a> {
        let answers = self.state.history.iter().flat_map(|history| &history.answers).flatten();
        answers.map(|(id, answer)| (client_of(id.client), answer))
    }

    /// The nodes that are up.
    pub fn nodes(&self) -> impl Iterator<Item = &'a Node<Disk>> + use<'a> {
        self.state.cluster().nodes.iter().filter_map(|host| host.up())
    }

    /// Returns the scenario's keys. A key may have another name here, such as `cart~5`, if the
    /// search has renamed it to move it on the ring.
    pub fn keys(&self) -> impl Iterator<Item = &'a Key> + use<'a> {
        self.keys.iter()
    }

    /// The owners of `key` in the layout that `node` has. During a change, these are the old
    /// owners. Empty if the node is down.
    pub fn owners(&self, node: NodeId, key: &Key) -> Vec<NodeId> {
        match self.node(node).and_then(|node| node.layouts()) {
            Some(layouts) => layouts.rings[0].preference_list(key).primaries().to_vec(),
            None => self.next_owners(node, key),
        }
    }

    /// Like [`Snapshot::owners`], but returns the new owners once the layout change at `node` has
    /// reached [`Stage::Moving`].
    pub fn next_owners(&self, node: NodeId, key: &Key) -> Vec<NodeId> {
        self.node(node)
            .map_or(Vec::new(), |node| node.ring().preference_list(key).primaries().to_vec())
    }

    /// The stage of the layout change at `node`. `None` if it knows of no change, or is down.
    pub fn stage(&self, node: NodeId) -> Option<Stage> {
        Some(self.node(node)?.membership()?.change()?.stage)
    }

    fn node(&self, id: NodeId) -> Option<&'a Node<Disk>> {
        self.nodes().find(|node| node.id() == id)
    }

    fn stored(
        &self,
        place: fn(NodeId, &RecordKey) -> Option<(NodeId, &Key)>,
    ) -> impl Iterator<Item = Stored<'a>> + use<'a> {
        (0..).map(NodeId).zip(&self.state.cluster().nodes).flat_map(move |(node, host)| {
            host.disk().records().filter_map(move |(name, record)| {
                let (Record::Object(object), (home, key)) = (record, place(node, name)?) else {
                    return None;
                };
                Some(Stored { node, home, key, object })
            })
        })
    }
}
