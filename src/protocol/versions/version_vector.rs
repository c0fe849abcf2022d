//! Version vectors and their parts. An *actor* is the identity of a writer, a *dot* is the id of
//! one write, and a version vector is a set of dots.

use crate::ids::NodeId;
use alloc::{format, vec::Vec};
use core::fmt;
use serde::{Deserialize, Serialize};

/// Identifies one lifetime of a node's disk. A node gets a new random incarnation whenever it
/// starts on a disk that is empty, or that may have been restored.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
pub struct Incarnation(pub u64);

/// The part of a writer's identity that lets a node restart its write counter for a key. If the
/// node may have forgotten the counter, it starts a new epoch and counts from 1. The caller of the
/// core supplies the epochs, and never repeats one.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
pub struct Epoch(pub u64);

/// The identity of a writer in a version vector: a node, its incarnation and an epoch. An actor's
/// counter for a key starts at 1 and never repeats. Otherwise two writes would get the same id
/// (museum bugs A2 to A6).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Actor {
    /// The coordinator.
    pub node: NodeId,
    /// The coordinator's incarnation.
    pub incarnation: Incarnation,
    /// The epoch within that incarnation.
    pub epoch: Epoch,
}

/// The unique id of one write to a key: the writer (`actor`) and the number of its write.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Dot {
    /// The actor that made the write.
    pub actor: Actor,
    /// The number of the write, from 1.
    pub counter: u64,
}

/// A set of dots of one key: a version vector with exceptions (paper §4.4; Malkhi, Terry, "Concise
/// Version Vectors in WinFS", 2005).
///
/// An actor usually has one range of counters that starts at 1, as in a plain version vector. A gap
/// arises when a node creates a version but no longer stores its earlier versions. This happens on
/// a fallback that has delivered its hint. The new vector must not include the earlier dots.
/// Replicas would otherwise treat those values as replaced, and drop them (museum bug A16). The gap
/// closes when a copy with the missing dots is merged.
///
/// **`<` is not "happened before".** It is a total order for sorting, so it also orders concurrent
/// vectors. Use [`Self::descends`].
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct VersionVector(
    /// The dots, as sorted ranges. Each range is stored as its first dot and its last counter.
    /// Overlapping or adjacent ranges of one actor are always joined, so equal sets have equal
    /// encodings.
    Vec<(Dot, u64)>,
);

impl VersionVector {
    /// Adds a dot. A dot with counter 0 is ignored, because counters start at 1.
    pub fn add(&mut self, dot: Dot) {
        if dot.counter > 0 {
            self.add_ranges(&[(dot, dot.counter)]);
        }
    }

    /// Adds `dot`, and all dots of the same actor with a lower counter.
    pub(crate) fn add_up_to(&mut self, dot: Dot) {
        self.add_ranges(&[(dot.at(1), dot.counter)]);
    }

    /// Adds all dots of `other`.
    pub fn merge(&mut self, other: &VersionVector) {
        self.add_ranges(&other.0);
    }

    /// Adds ranges of dots, and joins ranges that overlap or are adjacent.
    fn add_ranges(&mut self, ranges: &[(Dot, u64)]) {
        self.0.extend_from_slice(ranges);
        self.0.sort_unstable();
        self.0.dedup_by(|(next, end), (first, last)| {
            let touches = first.actor == next.actor && next.counter.saturating_sub(*last) <= 1;
            if touches {
                *last = (*last).max(*end);
            }
            touches
        });
    }

    /// Finds the last range of counters of `dot.actor` that starts at or before `dot`. Returns the
    /// counter at which that range ends.
    fn end_near(&self, dot: Dot) -> Option<u64> {
        let (near, end) = self.0[..self.0.partition_point(|(first, _)| *first <= dot)].last()?;
        (near.actor == dot.actor).then_some(*end)
    }

    /// The highest counter of `actor` in the set; 0 if there is none.
    pub fn last(&self, actor: Actor) -> u64 {
        self.end_near(Dot { actor, counter: u64::MAX }).unwrap_or(0)
    }

    /// Whether the set contains `dot`. A counter of 0 is always contained.
    pub fn contains(&self, dot: Dot) -> bool {
        dot.counter == 0 || self.contains_range(dot, dot.counter)
    }

    fn contains_range(&self, first: Dot, last: u64) -> bool {
        self.end_near(first).is_some_and(|end| last <= end)
    }

    /// Returns the set as ranges of dots, each as its first dot and its last counter.
    pub fn ranges(&self) -> &[(Dot, u64)] {
        &self.0
    }

    /// Whether this set contains all dots of `other`.
    pub fn descends(&self, other: &VersionVector) -> bool {
        other.lacking(self) == 0
    }

    /// Returns how many of this vector's ranges of counters contain a dot that `other` lacks.
    pub fn lacking(&self, other: &VersionVector) -> usize {
        self.0.iter().filter(|&&(first, last)| !other.contains_range(first, last)).count()
    }

    /// Whether the ranges are sorted, non-empty and separated by gaps. [`Self::add`] and
    /// [`Self::merge`] guarantee this, but a vector from a broken peer may violate it.
    pub(super) fn is_canonical(&self) -> bool {
        let is_range = |(first, last): &(Dot, u64)| 0 < first.counter && first.counter <= *last;
        let is_apart = |((first, last), (next, _)): (&(Dot, u64), &(Dot, u64))| {
            first < next && (first.actor != next.actor || next.counter.saturating_sub(*last) > 1)
        };
        self.0.iter().all(is_range) && self.0.iter().zip(self.0.iter().skip(1)).all(is_apart)
    }

    /// Returns the highest dot in this set that `node` has issued. Dots are compared by actor
    /// first, and then by counter.
    pub(crate) fn last_of(&self, node: NodeId) -> Option<Dot> {
        let mut latest = self.0.iter().rev().filter(|(first, _)| first.actor.node == node);
        latest.next().map(|&(first, last)| first.at(last))
    }

    /// Returns how many ranges of consecutive counters the vector stores. Each actor has one range,
    /// and one more for each gap in its counters.
    #[expect(clippy::len_without_is_empty, reason = "no caller asks whether it is empty")]
    pub fn len(&self) -> usize {
        self.0.len()
    }
}

impl Dot {
    /// Returns the dot with the same actor and the given `counter`.
    fn at(self, counter: u64) -> Dot {
        Dot { counter, ..self }
    }
}

impl FromIterator<Dot> for VersionVector {
    fn from_iter<I: IntoIterator<Item = Dot>>(dots: I) -> Self {
        let mut vector = VersionVector::default();
        let dots = dots.into_iter().filter(|dot| dot.counter > 0);
        vector.add_ranges(&Vec::from_iter(dots.map(|dot| (dot, dot.counter))));
        vector
    }
}

impl fmt::Display for Actor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.epoch.0 {
            0 => write!(f, "{}", self.node),
            epoch => write!(f, "{}e{epoch}", self.node),
        }
    }
}

impl fmt::Display for Dot {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.actor, self.counter)
    }
}

/// Prints the vector. For example, `{n0:3 n1:5-6}` means writes 1 to 3 of n0, and writes 5 and 6 of
/// n1.
impl fmt::Display for VersionVector {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let range = |(first, last): &(Dot, u64)| match first.counter {
            1 => format!("{}:{last}", first.actor),
            counter => format!("{}:{counter}-{last}", first.actor),
        };
        super::braced(f, self.0.iter().map(range))
    }
}
