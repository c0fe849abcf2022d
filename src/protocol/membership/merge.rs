//! Merges two memberships. Of two that differ, one always wins, so gossip ends every split.
//!
//! Memberships are ordered by their version, then by the hash of the present layout, then by the
//! stage of the change, and then by the hash of its layout. *Rivals* have one version but route by
//! different layouts. They need a second commit or an abort, and also a lost disk or a member that is
//! declared down.
//!
//! If two rival changes both move data, a member can confirm first the loser and then the winner.
//! Both could then find a majority. So the winner is *contested*, and waits for every member. The
//! mark is that all members are declared down, which is too many: nodes of every release then skip
//! nobody.

use super::{Change, Known, LayoutHash, Membership, Stage};
use crate::limits;
use crate::ring::Layout;

/// The highest count of declarations that means "down".
const CONTESTED: u32 = limits::MAX_DECLARATIONS - 1;

const _: () = assert!(CONTESTED % 2 == 1);

impl Change {
    /// Whether `other` replaces this change. Both start from the layout `current`.
    fn gives_way_to(&self, other: &Change, current: &Layout) -> bool {
        // A withdrawal replaces a proposal. But it gives way to a change that already moves data,
        // because it would wait forever for the nodes that move the data.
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
    /// It is associative too, except that the order can decide whether a change is contested.
    #[must_use]
    pub fn merge(&self, other: &Membership) -> Membership {
        self.merge_healing(other, true)
    }

    /// Without `heals`, each side of a tie keeps its own layout (museum bug E20).
    pub(crate) fn merge_healing(&self, other: &Membership, heals: bool) -> Membership {
        if self.known.cluster != other.known.cluster || other.known.version < self.known.version {
            return self.clone();
        }
        if other.known.version > self.known.version {
            return other.clone();
        }
        if heals && self.has_other_layout_than(other) {
            return core::cmp::max_by_key(self, other, |it| LayoutHash::of_layout(it.current()))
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
        // Most merges give one of the two, whose digest is known.
        match [self, other].into_iter().find(|side| side.known == merged) {
            Some(side) => side.clone(),
            None => merged.into(),
        }
    }

    /// The first change fixes the founders' addresses as its proposer had them. A founder that kept
    /// those of its own file could take a change of its address for a withdrawal.
    fn with_better_addresses<'a>(&'a self, other: &'a Membership) -> &'a Membership {
        let rank =
            |it: &Membership| Some((it.change()?.stage, LayoutHash::of_layout(it.current())));
        let differ = self.version() == 0 && self.current() != other.current();
        if differ && rank(other) > rank(self) { other } else { self }
    }

    /// Whether both have one version, but different present layouts or different changes that move
    /// data. The cluster is then split.
    #[doc(hidden)]
    pub fn is_rival_of(&self, other: &Membership) -> bool {
        let move_apart = || self.moves_to().zip(other.moves_to()).is_some_and(|(a, b)| a != b);
        (self.cluster(), self.version()) == (other.cluster(), other.version())
            && (self.has_other_layout_than(other) || move_apart())
    }

    /// Whether the change has replaced a rival that moved data, and so waits for every member.
    #[doc(hidden)]
    pub fn is_contested(&self) -> bool {
        let is_marked = |change: &Change| {
            self.current()
                .members()
                .iter()
                .all(|it| change.declared.get(&it.id) >= Some(&CONTESTED))
        };
        self.change().is_some_and(is_marked)
    }

    /// Whether a version has ended with another layout in `later` than it has, or would have, in this
    /// membership. The two sides may then have acknowledged puts on quorums that do not overlap.
    pub(crate) fn is_overruled_by(&self, later: &Membership) -> bool {
        let decided = self.change().filter(|change| change.stage > Stage::Proposed);
        match later.version().checked_sub(self.version()) {
            Some(0) => self.has_other_layout_than(later),
            Some(1) => decided.is_some_and(|change| change.layout != *later.current()),
            _ => false,
        }
    }

    /// At version 0 the layout comes from each node's own file, where the addresses may differ.
    fn has_other_layout_than(&self, other: &Membership) -> bool {
        self.version() > 0 && self.current() != other.current()
    }

    fn moves_to(&self) -> Option<&Layout> {
        let change = self.change().filter(|it| it.stage > Stage::Proposed && !self.is_withdrawal());
        change.map(|change| &change.layout)
    }
}
