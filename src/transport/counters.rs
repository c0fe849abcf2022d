//! Named counters of events: datagrams, commits, refused messages, and events that the protocol
//! core reports. `dynamo status` shows the counters, and a node logs them when it stops.

use crate::codec::Refused;
use dynamo_protocol::door::{Ignored, Note};
use foldhash::HashMap;
use std::fmt;

/// The names of a node's counters, except those of [`Refused`] and of injected faults.
/// `tests/runtime/health.rs` reports any name that is missing here.
const OF_A_NODE: &str = "\
    acknowledgements commits damaged-records deferred dropped-copies exchanged fallback-puts fallback-reads \
    flushes forwarded-puts \
    fresh-epoch ignored-bad-command ignored-bad-start ignored-disk-full ignored-duplicate ignored-foreign-object \
    ignored-key-too-long ignored-not-a-replica ignored-not-started ignored-other-cluster ignored-other-view \
    ignored-stale ignored-stranger ignored-while-verifying imported incomplete-frames journal-failed kept-hints \
    layouts merged-hints messages-for-other-nodes messages-repeated old-disks pages-not-fetched pieces-repeated \
    pieces-unbatched puts-for-other-nodes reaped received records refilled refused-busy refused-cut-off \
    refused-examination refused-future-session refused-spoofed refused-unexpected rehomed-hints released-hints \
    repaired scanned-pages send-failed sent siblings suspects transfers-given-up \
    transfers-not-repeated transfers-refused trusts unsendable withdrawn-changes";

/// Counters that start at 0. They print as `name=value name=value`, sorted by name.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Counters(HashMap<&'static str, u64>);

impl Counters {
    /// Returns all of a node's counters, set to 0. They must be exported from the start, because
    /// Prometheus misses the first event of a counter that it has never seen at 0.
    pub fn zeros() -> Counters {
        let refusals = Refused::ALL.iter().map(|why| why.name());
        Counters(OF_A_NODE.split(' ').chain(refusals).map(|name| (name, 0)).collect())
    }

    pub fn count(&mut self, name: &'static str) {
        self.add(name, 1);
    }

    pub fn add(&mut self, name: &'static str, more: usize) {
        *self.0.entry(name).or_default() += more as u64;
    }

    pub fn add_all(&mut self, others: &Counters) {
        for (name, value) in &others.0 {
            *self.0.entry(name).or_default() += value;
        }
    }

    /// Returns the counters, sorted by name.
    pub fn iter(&self) -> impl Iterator<Item = (&'static str, u64)> + '_ {
        let mut sorted = Vec::from_iter(self.0.iter().map(|(name, value)| (*name, *value)));
        sorted.sort_unstable();
        sorted.into_iter()
    }

    pub fn get(&self, name: &str) -> u64 {
        self.0.get(name).copied().unwrap_or(0)
    }
}

impl fmt::Display for Counters {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (i, (name, value)) in self.iter().enumerate() {
            write!(f, "{}{name}={value}", if i == 0 { "" } else { " " })?;
        }
        Ok(())
    }
}

/// Returns the name of the counter for a `Note`, an event that the protocol core reports.
pub fn of_note(note: Note) -> &'static str {
    match note {
        Note::Siblings(_) => "siblings",
        Note::Repaired(_) => "repaired",
        Note::FreshEpoch(_) => "fresh-epoch",
        Note::Suspects(_) => "suspects",
        Note::Trusts(_) => "trusts",
        Note::KeptHint(_) => "kept-hints",
        Note::MergedHint(_) => "merged-hints",
        Note::ReleasedHint(_) => "released-hints",
        Note::FallbackPut(_) => "fallback-puts",
        Note::FallbackRead(_) => "fallback-reads",
        Note::Exchanged(_) => "exchanged",
        Note::Refilled(_) => "refilled",
        Note::Reaped => "reaped",
        Note::Layout(_) => "layouts",
        Note::Withdrawn(_) => "withdrawn-changes",
        Note::Dropped => "dropped-copies",
        Note::Rehomed(_) => "rehomed-hints",
        Note::Imported => "imported",
        Note::CutOff => "refused-cut-off",
        Note::OldDisk => "old-disks",
        Note::Ignored(Ignored::NotStarted) => "ignored-not-started",
        Note::Ignored(Ignored::BadStart) => "ignored-bad-start",
        Note::Ignored(Ignored::Duplicate) => "ignored-duplicate",
        Note::Ignored(Ignored::Stale) => "ignored-stale",
        Note::Ignored(Ignored::ForeignObject) => "ignored-foreign-object",
        Note::Ignored(Ignored::KeyTooLong) => "ignored-key-too-long",
        Note::Ignored(Ignored::Stranger) => "ignored-stranger",
        Note::Ignored(Ignored::NotAReplica) => "ignored-not-a-replica",
        Note::Ignored(Ignored::OtherView) => "ignored-other-view",
        Note::Ignored(Ignored::OtherCluster) => "ignored-other-cluster",
        Note::Ignored(Ignored::BadCommand) => "ignored-bad-command",
        Note::Ignored(Ignored::DiskFull) => "ignored-disk-full",
        Note::Ignored(Ignored::Verifying) => "ignored-while-verifying",
        Note::Ignored(Ignored::OfVariant) => "ignored-stale",
    }
}
