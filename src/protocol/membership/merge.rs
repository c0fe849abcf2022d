//! Merges two memberships. If they differ, the same one wins on every node, so gossip eventually
//! makes all nodes agree.
//!
//! Memberships are ordered by their version, then by the hash of the current layout, then by the
//! stage of the change, and then by the hash of the change's layout. Two memberships are *rivals*
//! if they have the same version but route requests by different layouts. Rivals arise only if an
//! operator commits a second plan or aborts, and in addition a disk is lost or a member is declared
//! down.
//!
//! If two rival changes both move data, a member can confirm first the loser and then the winner,
//! so both could reach a majority. To prevent that, the winner is marked as *contested*, and must
//! wait for every member. The mark is encoded by declaring all members down. Nodes of every
//! release, including older ones, skip no member when too many are declared down.

use super::{Change, Known, LayoutHash, Membership, Stage};
use crate::limits;
use crate::ring::Layout;

/// The value in `Change::declared` that marks a contested change. That map counts how often each
/// member was declared down or up, and an odd count means "down". This is the highest odd count
/// allowed, so it survives every merge.
const CONTESTED: u32 = limits::MAX_DECLARATIONS - 1;

const _: () = assert!(CONTESTED % 2 == 1);

impl Change {
    /// Whether `other` replaces this change. Both start from the layout `current`.
    fn gives_way_to(&self, other: &Change, current: &Layout) -> bool {
        // A withdrawal (a change back to the current layout) beats a proposal. But it loses to a
        // change that already moves data: the nodes that move data would never confirm the
        // withdrawal, so it would wait forever.
        let rank = |change: &Change| {
            let is_preferred = (change.layout == *current) == (change.stage == Stage::Proposed);
            (change.stage, is_preferred, LayoutHash::of_layout(&change.layout))
        };
        rank(other) > rank(self)
    }

    /// Returns the change that wins, with the down and up declarations of both changes merged.
    fn merge(&self, other: &Change, current: &Layout, heals: bool) -> Change {
        let moves = |change: &Change| change.stage > Stage::Proposed && change.layout != *current;
        let is_tie =
            moves(self) && moves(other) && self.stage == other.stage && self.layout != other.layout;
        let gives_way = (heals || !is_tie) && self.gives_way_to(other, current);
        let mut merged = if gives_way { other } else { self }.clone();
        if heals && is_tie && self.stage == Stage::Moving {
            merged.declared.extend(current.members().iter().map(|member| (member.id, CONTESTED)));
        }
        for (node, times) in self.declared.iter().chain(&other.declared) {
            let known = merged.declared.entry(*node).or_default();
            *known = (*known).max(*times);
        }
        merged
    }
}

impl Membership {
    /// Returns the membership with the higher version, or combines both if the versions are equal.
    /// Ignores `other` if it is from a different cluster. The merge is commutative and idempotent.
    /// It is associative too, with one exception: the order of merges can decide whether a change
    /// is marked as contested, which makes it wait for every member.
    #[must_use]
    pub fn merge(&self, other: &Membership) -> Membership {
        self.merge_healing(other, true)
    }

    /// Implements `merge`. The correct protocol passes `heals = true`. With `false`, two rival
    /// memberships each keep their own layout and the cluster stays split; this re-creates a known
    /// bug for tests (museum bug E20).
    pub(crate) fn merge_healing(&self, other: &Membership, heals: bool) -> Membership {
        if self.known.cluster != other.known.cluster || other.known.version < self.known.version {
            return self.clone();
        }
        if other.known.version > self.known.version {
            return other.clone();
        }
        if heals && self.has_other_layout_than(other) {
            return core::cmp::max_by_key(self, other, |side| {
                LayoutHash::of_layout(side.current())
            })
            .clone();
        }
        let base = self.with_better_addresses(other);
        let change = match (&self.known.change, &other.known.change) {
            (Some(mine), Some(theirs)) => Some(mine.merge(theirs, base.current(), heals)),
            (mine, theirs) => mine.as_ref().or(theirs.as_ref()).cloned(),
        };
        // Two nodes may have ended the last change with different members declared down.
        let absent = self.known.absent.union(&other.known.absent).copied().collect();
        let merged = Known { absent, change, ..base.known.clone() };
        // The result usually equals one of the two inputs. Reuse that input, to avoid computing its
        // digest again.
        match [self, other].into_iter().find(|side| side.known == merged) {
            Some(side) => side.clone(),
            None => merged.into(),
        }
    }

    /// Returns the one of the two memberships whose current layout the merge should keep.
    ///
    /// This matters only at version 0, where each founder takes the addresses from its own
    /// configuration file, so they may differ. During the first change, all nodes adopt the
    /// addresses of the node that proposed it. Otherwise a change of a founder's address could
    /// equal that founder's own current layout, and the founder would mistake the change for a
    /// withdrawal.
    fn with_better_addresses<'a>(&'a self, other: &'a Membership) -> &'a Membership {
        let rank =
            |side: &Membership| Some((side.change()?.stage, LayoutHash::of_layout(side.current())));
        let differ = self.version() == 0 && self.current() != other.current();
        if differ && rank(other) > rank(self) { other } else { self }
    }

    /// Returns whether the two memberships show that the cluster is split. They do if they have the
    /// same version, but different current layouts or different changes that already move data.
    pub fn is_rival_of(&self, other: &Membership) -> bool {
        let move_apart = || self.moves_to().zip(other.moves_to()).is_some_and(|(a, b)| a != b);
        (self.cluster(), self.version()) == (other.cluster(), other.version())
            && (self.has_other_layout_than(other) || move_apart())
    }

    /// Returns whether the change in progress is contested: it has won against a rival change that
    /// was already moving data. A contested change waits for every member, even those declared
    /// down.
    pub fn is_contested(&self) -> bool {
        let is_marked = |change: &Change| {
            self.current()
                .members()
                .iter()
                .all(|member| change.declared.get(&member.id) >= Some(&CONTESTED))
        };
        self.change().is_some_and(is_marked)
    }

    /// Returns whether `later` contradicts this membership. Either it has another layout for the
    /// same version, or it has reached the next version with a layout other than the one that this
    /// membership is moving data to. The two sides may then have acknowledged puts on quorums that
    /// do not overlap.
    pub(crate) fn is_overruled_by(&self, later: &Membership) -> bool {
        let decided = self.change().filter(|change| change.stage > Stage::Proposed);
        match later.version().checked_sub(self.version()) {
            Some(0) => self.has_other_layout_than(later),
            Some(1) => decided.is_some_and(|change| change.layout != *later.current()),
            _ => false,
        }
    }

    /// Returns whether the current layouts differ. Differences at version 0 do not count: that
    /// layout comes from each node's own configuration file, and the addresses in these files may
    /// differ.
    fn has_other_layout_than(&self, other: &Membership) -> bool {
        self.version() > 0 && self.current() != other.current()
    }

    fn moves_to(&self) -> Option<&Layout> {
        let change =
            self.change().filter(|change| change.stage > Stage::Proposed && !self.is_withdrawal());
        change.map(|change| &change.layout)
    }
}
