//! Describes for users what a cluster guarantees with given settings. `reports/theorems.md` has the
//! evidence, and a test compares these descriptions with that report.

use super::{DurabilityMode, Quorum, ReadRepair, Settings};
use crate::versions::Versioning;
use alloc::format;
use alloc::string::String;

impl Settings {
    /// Describes the guarantees of a cluster with these settings and `nodes` nodes, and their
    /// limits. The text has one or two sentences about writes, and one about reads.
    pub fn promises(&self, nodes: u32) -> String {
        let lost = match self.versioning {
            Versioning::Dotted => "",
            Versioning::VectorClock { .. } | Versioning::LastWriterWins => {
                "Of two concurrent writes one can be lost, although both were acknowledged. "
            }
        };
        let replaced = match self.versioning {
            Versioning::Dotted => "",
            // With more than N nodes, a put may be forwarded to an owner. The put gets its
            // timestamp only when it arrives there, so a delayed put can look newer than a later
            // write.
            _ if nodes > self.n.into() => {
                "A put that has timed out can arrive later and replace a newer write. "
            }
            Versioning::VectorClock { .. } => {
                "A put after a stale get can replace a write that its client has not seen. "
            }
            Versioning::LastWriterWins => "",
        };
        format!("{lost}{replaced}{} {}", self.about_writes(), self.about_reads(nodes))
    }

    /// Returns a sentence that says which faults an acknowledged write survives.
    fn about_writes(&self) -> String {
        let is_durable = match self.durability {
            DurabilityMode::Durable => true,
            DurabilityMode::Buffered => false,
            // Only one replica writes durably. Unless W equals N, the put may be acknowledged
            // before that replica has answered.
            DurabilityMode::OneDurable => self.w == self.n,
        };
        let (one, many) = if is_durable {
            ("lost disk", "lost disks")
        } else {
            ("crash or lost disk", "crashes or lost disks")
        };
        match self.w {
            1 => format!("One {one} can lose an acknowledged write."),
            2 => format!("An acknowledged write survives one {one}; two can lose it."),
            w => format!("An acknowledged write survives {} {many}; {w} can lose it.", w - 1),
        }
    }

    /// Returns a sentence that says which writes a read is guaranteed to return.
    fn about_reads(&self, nodes: u32) -> String {
        // Only a sloppy quorum reads from fallbacks, and only if the cluster has more than N nodes.
        let has_fallbacks = self.quorum == Quorum::Sloppy && nodes > self.n.into();
        let overlaps = u16::from(self.r) + u16::from(self.w) > self.n.into();
        let acknowledged = match (overlaps, has_fallbacks) {
            (false, _) => "A read can miss a write that was acknowledged before it",
            (true, false) => "A read returns every write that was acknowledged before it",
            (true, true) => {
                "A read returns every write that was acknowledged before it while no node is suspected"
            }
        };
        // Overlapping quorums do not help if the write itself is lost. With W = 1, one lost disk is
        // enough for that. Without dotted version vectors, a write can be lost without any fault.
        let is_fragile = self.w == 1 || self.versioning != Versioning::Dotted;
        let unless = if overlaps && is_fragile { ", unless that write is lost" } else { "" };
        // A crash can undo buffered writes on replicas that a read relies on.
        let until = match self.durability {
            DurabilityMode::Durable => "",
            DurabilityMode::Buffered | DurabilityMode::OneDurable => ", until a node crashes",
        };
        let order = if self.read_repair == ReadRepair::Blocking || self.r == self.n {
            ""
        } else {
            ", and can return an older value than the read before it"
        };
        format!("{acknowledged}{unless}{order}{until}.")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn promises_are_plain_sentences() {
        let usual = Settings::new(3, 2, 2);
        let strict = Settings { quorum: Quorum::Strict, ..usual };
        let blocking = Settings { read_repair: ReadRepair::Blocking, ..strict };
        let buffered = Settings { durability: DurabilityMode::Buffered, ..blocking };
        let last = Settings { versioning: Versioning::LastWriterWins, ..blocking };
        let (two, read) = (
            "An acknowledged write survives one lost disk; two can lose it.",
            "A read returns every write that was acknowledged before it",
        );
        let older = ", and can return an older value than the read before it";
        let unless = ", unless that write is lost";
        for (settings, nodes, expected) in [
            (
                Settings { r: 3, w: 1, ..strict },
                3,
                format!("One lost disk can lose an acknowledged write. {read}{unless}."),
            ),
            (usual, 5, format!("{two} {read} while no node is suspected{older}.")),
            (usual, 3, format!("{two} {read}{older}.")),
            (strict, 5, format!("{two} {read}{older}.")),
            (blocking, 5, format!("{two} {read}.")),
            (
                buffered,
                3,
                format!(
                    "An acknowledged write survives one crash or lost disk; two can lose it. {read}, until a node \
                     crashes."
                ),
            ),
            (
                last,
                3,
                format!(
                    "Of two concurrent writes one can be lost, although both were acknowledged. \
                     {two} {read}{unless}."
                ),
            ),
            (
                last,
                4,
                format!(
                    "Of two concurrent writes one can be lost, although both were acknowledged. \
                     A put that has timed out can arrive later and replace a newer write. {two} {read}{unless}."
                ),
            ),
            (
                Settings { r: 1, w: 1, ..usual },
                5,
                format!(
                    "One lost disk can lose an acknowledged write. A read can miss a write that was \
                     acknowledged before it{older}."
                ),
            ),
        ] {
            assert_eq!(settings.promises(nodes), expected);
        }
    }
}
