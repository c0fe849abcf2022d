//! A layout: the cluster's members and its partitioning strategy. The layout alone determines which
//! nodes own a key.

use super::Replication;
use super::error::LayoutError;
use super::owners;
use super::strategy::{self, Member, Strategy};
use crate::encoding::Extended;
use crate::ids::NodeId;
use crate::membership::LayoutHash;
use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::cmp::Ordering;
use core::hash::{Hash, Hasher};
use serde::{Deserialize, Serialize, Serializer};

/// The members and owners that all nodes agree on (paper §4.8). Every node with the same layout
/// computes the same [`Ring`](super::Ring). Decoding a layout runs the checks of [`Layout::new`],
/// so a peer cannot send an impossible one.
#[derive(Clone, Debug, Deserialize)]
#[serde(try_from = "Content")]
pub struct Layout {
    content: Arc<Content>,
    /// The hash of `content`. It is cached, because gossip compares layouts very often.
    hash: LayoutHash,
}

/// The serialised fields of a [`Layout`]: everything except the cached hash.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
struct Content {
    strategy: Strategy,
    /// The replication settings. A new layout stores only N. After an operator changes N, R or W,
    /// the layout stores all three, in a longer encoding.
    n: Extended<Replication>,
    members: Vec<Member>,
    owners: Vec<NodeId>,
}

impl Layout {
    /// Creates a layout of `members` with `n` replicas of each key (paper §4.3). The order of
    /// `members` matters only under partitioning strategy 3, which assigns partitions as if the
    /// members joined one after the other.
    pub fn new(strategy: Strategy, n: u8, members: Vec<Member>) -> Result<Layout, LayoutError> {
        let mut sorted = members.clone();
        sorted.sort();
        strategy::check(strategy, n, &sorted)?;
        let owners = match strategy.sizes() {
            (None, Some(partitions)) => owners::found(partitions, &members),
            _ => Vec::new(),
        };
        Ok(Layout::of(Content { strategy, n: Extended::Byte(n), members: sorted, owners }))
    }

    /// Like [`Layout::new`], but each member then gets its index in `members` as its id. Every key
    /// keeps its owners. The model checker and the simulator number their nodes in this way.
    pub fn numbered_in_order(
        strategy: Strategy,
        n: u8,
        mut members: Vec<Member>,
    ) -> Result<Layout, LayoutError> {
        let layout = Layout::new(strategy, n, members.clone())?;
        let mut numbers = BTreeMap::new();
        for (number, member) in (0..).map(NodeId).zip(&mut members) {
            numbers.insert(core::mem::replace(&mut member.id, number), number);
        }
        let owners = layout.owners().iter().map(|owner| numbers[owner]).collect();
        Layout::with_owners(strategy, n, members, owners)
    }

    /// Creates a layout with the given placement. `owners` lists the first owner of each partition,
    /// in the format of [`Layout::owners`].
    pub fn with_owners(
        strategy: Strategy,
        n: u8,
        members: Vec<Member>,
        owners: Vec<NodeId>,
    ) -> Result<Layout, LayoutError> {
        Layout::try_from(Content { strategy, n: Extended::Byte(n), members, owners })
    }

    fn of(content: Content) -> Layout {
        Layout { hash: LayoutHash::of(&content), content: Arc::new(content) }
    }

    pub(crate) fn digest(&self) -> LayoutHash {
        self.hash
    }

    /// The layout after `joiner` has joined (paper §4.9). The first owner of a key stays the same
    /// or becomes `joiner`.
    pub fn join(&self, joiner: Member) -> Result<Layout, LayoutError> {
        let members = self.content.members.iter().chain([&joiner]).cloned().collect();
        self.with(members, |_| owners::join(&self.content.owners, &self.content.members, &joiner))
    }

    /// The layout after `leaver` has left (paper §4.9). The first owner of a key changes only if it
    /// was `leaver`.
    pub fn leave(&self, leaver: NodeId) -> Result<Layout, LayoutError> {
        let (leavers, members): (Vec<Member>, Vec<Member>) =
            self.content.members.iter().cloned().partition(|member| member.id == leaver);
        let leaver = leavers.first().ok_or(LayoutError::UnknownMember(leaver))?;
        self.with(members, |members| owners::leave(&self.content.owners, members, leaver))
    }

    /// Returns the layout with `new` in place of `old`. Under partitioning strategy 3, the keys of
    /// other members do not move. Under strategies 1 and 2 they may move, because a member's tokens
    /// are hashes of its name.
    pub fn replace(&self, old: NodeId, new: Member) -> Result<Layout, LayoutError> {
        let new_id = new.id;
        let members = self.with_member(old, |member| *member = new)?;
        let in_place = |&owner: &NodeId| if owner == old { new_id } else { owner };
        self.with(members, |_| self.content.owners.iter().map(in_place).collect())
    }

    /// Returns the layout with a new weight for `node`, which gains or loses partitions or tokens
    /// accordingly.
    pub fn reweigh(&self, node: NodeId, weight: u32) -> Result<Layout, LayoutError> {
        let members = self.with_member(node, |member| member.weight = weight)?;
        self.with(members, |members| owners::reweigh(&self.content.owners, members, node))
    }

    /// Returns the layout with a new zone for `node`.
    pub fn rezone(&self, node: NodeId, zone: Option<String>) -> Result<Layout, LayoutError> {
        self.with(self.with_member(node, |member| member.zone = zone)?, |_| {
            self.content.owners.clone()
        })
    }

    /// Returns the layout with a new address for `node`. No key moves.
    pub fn readdress(&self, node: NodeId, address: String) -> Result<Layout, LayoutError> {
        let members = self.with_member(node, |member| member.address = address)?;
        self.with(members, |_| self.content.owners.clone())
    }

    /// Returns the layout with a new N, R and W. The first owner of each key stays the same.
    pub fn replicate(&self, replication: Replication) -> Result<Layout, LayoutError> {
        Layout::of(Content { n: Extended::More(replication), ..Content::clone(&self.content) })
            .checked()
    }

    fn checked(self) -> Result<Layout, LayoutError> {
        strategy::check(self.content.strategy, self.n(), &self.content.members)?;
        self.replication().map_or(Ok(()), Replication::check)?;
        Ok(self)
    }

    /// Returns this layout with new `members`. The argument `owners` is a function that computes
    /// each partition's owner from the new members. Fails if the members are invalid.
    fn with(
        &self,
        mut members: Vec<Member>,
        owners: impl FnOnce(&[Member]) -> Vec<NodeId>,
    ) -> Result<Layout, LayoutError> {
        members.sort();
        strategy::check(self.content.strategy, self.n(), &members)?;
        Ok(Layout::of(Content { owners: owners(&members), members, ..*self.content }))
    }

    fn with_member(
        &self,
        node: NodeId,
        change: impl FnOnce(&mut Member),
    ) -> Result<Vec<Member>, LayoutError> {
        let mut members = self.content.members.clone();
        let member = members.iter_mut().find(|member| member.id == node);
        change(member.ok_or(LayoutError::UnknownMember(node))?);
        Ok(members)
    }

    /// Whether `node` is a member.
    pub fn has(&self, node: NodeId) -> bool {
        self.content.members.binary_search_by_key(&node, |member| member.id).is_ok()
    }

    /// The partitioning strategy.
    pub fn strategy(&self) -> Strategy {
        self.content.strategy
    }

    /// N: the number of owners of each key.
    pub fn n(&self) -> u8 {
        match self.content.n {
            Extended::Byte(n) | Extended::More(Replication { n, .. }) => n,
        }
    }

    /// The layout's N, R and W. `None` if they have never been changed; the cluster's settings then
    /// apply.
    pub fn replication(&self) -> Option<Replication> {
        match self.content.n {
            Extended::Byte(_) => None,
            Extended::More(replication) => Some(replication),
        }
    }

    /// The members, by ascending id.
    pub fn members(&self) -> &[Member] {
        &self.content.members
    }

    /// Returns the first owner of each partition, under partitioning strategy 3. Under strategies 1
    /// and 2 the list is empty, because the tokens determine the owners.
    pub fn owners(&self) -> &[NodeId] {
        &self.content.owners
    }
}

impl PartialEq for Layout {
    fn eq(&self, other: &Layout) -> bool {
        self.hash == other.hash
    }
}

impl Eq for Layout {}

impl PartialOrd for Layout {
    fn partial_cmp(&self, other: &Layout) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Ord for Layout {
    fn cmp(&self, other: &Layout) -> Ordering {
        if self == other { Ordering::Equal } else { self.content.cmp(&other.content) }
    }
}

impl Hash for Layout {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        self.hash.hash(hasher);
    }
}

impl Serialize for Layout {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        Content::serialize(&self.content, to)
    }
}

impl TryFrom<Content> for Layout {
    type Error = LayoutError;

    fn try_from(mut decoded: Content) -> Result<Layout, LayoutError> {
        decoded.members.sort();
        let layout = Layout::of(decoded).checked()?;
        let wanted = match layout.strategy().sizes() {
            (None, Some(partitions)) => partitions as usize,
            _ => 0,
        };
        if layout.owners().len() != wanted || !layout.owners().iter().all(|id| layout.has(*id)) {
            return Err(LayoutError::BadOwners);
        }
        Ok(layout)
    }
}
