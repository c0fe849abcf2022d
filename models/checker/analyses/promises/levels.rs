//! Answers questions about per-request consistency levels, and about network partitions between
//! zones.
//!
//! The answers are computed without a search. For each preference list of the ring, the code works
//! out which replicas must reply at each consistency level. It assumes that no other fault happens.
//! `tests/falsifier/levels.rs` checks the answers with the model checker, on small clusters.

use super::zones::share_of_keys;
use crate::scenario::{Property, Settings};
use dynamo_protocol::ids::NodeId;
use dynamo_protocol::quorum::level::{Count, Demand, Level};
use dynamo_protocol::ring::{Layout, PreferenceList, Ring};
use serde_json::{Value, json};

/// A yes/no question about what a request's consistency level guarantees.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Question {
    /// Do writes with the cluster's W succeed in every zone, while all zones are cut off from each
    /// other?
    UsualWritesWhenCut,
    /// Do writes at this consistency level succeed in every zone, while the other zones are down or
    /// cut off?
    Available(Count),
    /// Does a write at this consistency level survive the loss of any one zone?
    Durable(Count),
    /// Does a `local-quorum` read see an earlier write that used the consistency level `write`?
    Fresh { write: Count, is_same_zone: bool },
    /// Does a read that waits for `pr` owners see a write that waited for `pw` owners, even when
    /// fallbacks take part?
    Owners { pr: Count, pw: Count },
}

#[derive(Clone, Copy, Debug)]
pub struct LevelAnswer {
    pub question: Question,
    /// The fraction of all keys, from 0 to 1, for which the answer to the question is no.
    pub(crate) broken_for: f64,
}

const LOCAL: Count = Count::LocalQuorum;
/// Riak's default for `pr` and `pw`: no owner has to answer.
pub const NONE: Count = Count::Number(0);
const EACH: Count = Count::EachQuorum;

/// Answers each `Question` about consistency levels and zones for the cluster that `layout`
/// describes. Returns an empty list if the cluster has fewer than two zones.
pub fn in_zones(settings: &Settings, layout: &Layout) -> Vec<LevelAnswer> {
    if layout.members().iter().all(|member| member.zone == layout.members()[0].zone) {
        return Vec::new();
    }
    let questions = [
        Question::UsualWritesWhenCut,
        Question::Available(LOCAL),
        Question::Durable(LOCAL),
        Question::Fresh { write: LOCAL, is_same_zone: true },
        Question::Fresh { write: LOCAL, is_same_zone: false },
        Question::Available(EACH),
        Question::Durable(EACH),
        Question::Fresh { write: EACH, is_same_zone: false },
    ];
    let ring = Ring::new(layout);
    let answer = |question: Question| {
        let breaks = |(_, list): &(u128, PreferenceList<'_>)| {
            !KeyInZones { settings, layout, owners: list.primaries() }.keeps(question)
        };
        let shares = ring.ranges().filter(breaks).map(|(size, _)| size as f64 / u128::MAX as f64);
        LevelAnswer { question, broken_for: shares.fold(0.0, |sum, share| sum + share) }
    };
    questions.map(answer).into()
}

/// Answers whether a read with Riak's `pr` sees a write with `pw` (the numbers of owners that must
/// reply). Returns `None` if either count depends on zones or exceeds N.
pub fn of_owners(n: u8, pr: Count, pw: Count) -> Option<LevelAnswer> {
    let size = |count: Count| {
        Some(if count == NONE { 0 } else { count.of(n) })
            .filter(|size| *size <= n && !Level::from(count).has_zones())
    };
    let overlaps = size(pr)? > n - size(pw)?;
    Some(LevelAnswer { question: Question::Owners { pr, pw }, broken_for: f64::from(!overlaps) })
}

/// The owners of one key. `layout` is the cluster's member list, which gives the zone of each
/// owner.
struct KeyInZones<'a> {
    settings: &'a Settings,
    layout: &'a Layout,
    owners: &'a [NodeId],
}

impl KeyInZones<'_> {
    fn zone(&self, node: NodeId) -> Option<&String> {
        self.layout.members().iter().find(|member| member.id == node)?.zone.as_ref()
    }

    fn demands(&self, count: Count, asked: NodeId) -> Vec<Demand> {
        Level::from(count).demands(self.owners, asked, |node| self.zone(node))
    }

    /// Returns one member of each zone, to stand for the nodes that may receive a request there.
    fn contacts(&self) -> Vec<NodeId> {
        let mut members = Vec::from_iter(self.layout.members());
        members.sort_by_key(|member| &member.zone);
        members.dedup_by_key(|member| &member.zone);
        members.into_iter().map(|member| member.id).collect()
    }

    /// Whether a request with the consistency level `count` can succeed using only one zone: the
    /// zone of `asked`, the node that receives the request.
    fn zone_suffices(&self, count: Count, asked: NodeId) -> bool {
        let is_here = |node: &&NodeId| self.zone(**node) == self.zone(asked);
        let is_met = |it: &Demand| it.owners.iter().filter(is_here).count() >= it.need.into();
        self.demands(count, asked).iter().all(is_met)
    }

    /// Whether a `local-quorum` read at the node `reader` always intersects the quorum of a write
    /// at the node `writer`. Also returns true if one of the requests needs a zone that has no
    /// replica. Such a request is refused, so it cannot return a stale value.
    fn overlaps(&self, write: Count, writer: NodeId, reader: NodeId) -> bool {
        let (writes, reads) = (self.demands(write, writer), self.demands(LOCAL, reader));
        let is_refused = writes.iter().chain(&reads).any(|it| it.owners.is_empty());
        is_refused || reads.iter().any(|read| writes.contains(read))
    }

    fn keeps(&self, question: Question) -> bool {
        let contacts = self.contacts();
        contacts.iter().all(|&here| match question {
            Question::UsualWritesWhenCut if self.settings.quorum.is_sloppy() => {
                let members = self.layout.members().iter();
                members.filter(|it| it.zone.as_ref() == self.zone(here)).count()
                    >= self.settings.w.into()
            }
            Question::UsualWritesWhenCut => {
                self.zone_suffices(Count::Number(self.settings.w), here)
            }
            Question::Available(count) => self.zone_suffices(count, here),
            Question::Durable(count) => !self.zone_suffices(count, here),
            Question::Fresh { write, is_same_zone } => {
                let mut readers = contacts.iter().filter(|it| (**it == here) == is_same_zone);
                readers.all(|&reader| self.overlaps(write, here, reader))
            }
            Question::Owners { .. } => unreachable!("`of_owners` answers it, without a ring"),
        })
    }
}

impl LevelAnswer {
    pub fn holds(&self) -> bool {
        self.broken_for == 0.0
    }

    /// Returns the checker's property that corresponds to this answer's question.
    pub fn property(&self) -> Property {
        match self.question {
            Question::UsualWritesWhenCut | Question::Available(_) => Property::AvailableWrites,
            Question::Durable(_) => Property::DurableF,
            Question::Fresh { .. } | Question::Owners { .. } => Property::Regular,
        }
    }

    /// Returns the answer as a full sentence. The sentence does not start with "yes" or "no".
    pub fn sentence(&self) -> String {
        let pick = |yes: &'static str, no| if self.holds() { yes } else { no };
        let goes_on = pick("go on in every zone", "fail in some zone");
        let sees = pick("either fails or sees", "can miss");
        let text = match self.question {
            Question::UsualWritesWhenCut => {
                format!("While the zones are cut apart, writes with the cluster's W {goes_on}")
            }
            Question::Available(count) => {
                format!("While the other zones are down or cut off, writes with {count} {goes_on}")
            }
            Question::Durable(count) => {
                let outcome =
                    pick("survives the loss of any one zone", "can be lost with one zone");
                format!("A write with {count} {outcome}")
            }
            Question::Fresh { write, is_same_zone } => {
                let zone = if is_same_zone { "the writer's zone" } else { "another zone" };
                format!("A read with local-quorum in {zone} {sees} a write with {write}")
            }
            Question::Owners { pr, pw } => {
                let [pr, pw] =
                    [pr, pw].map(|it| if it == NONE { "0".into() } else { it.to_string() });
                return format!(
                    "While fallbacks stand in, a read with pr={pr} {sees} a write with pw={pw}."
                );
            }
        };
        if self.holds() {
            format!("{text}.")
        } else {
            format!("{text}, for {}.", share_of_keys(self.broken_for))
        }
    }

    /// Returns the guarantee as a sentence, whether or not it holds.
    pub fn claim(&self) -> String {
        LevelAnswer { broken_for: 0.0, ..*self }.sentence()
    }

    pub fn json(&self) -> Value {
        json!({
            "name": self.property().name(),
            "verdict": if self.holds() { "holds" } else { "refuted" },
            "sentence": self.sentence(),
            "share-of-keys": (!self.holds()).then_some(self.broken_for),
        })
    }
}
