//! The protocol mechanisms, such as read repair, that a scenario can list in `reaches`. The check
//! then requires some run to use each of them. This prevents vacuous results, where a property
//! holds only because the mechanism never ran.
//!
//! Faults and other actions of the environment are not mechanisms. They are `Kind`s of action
//! (`kind.rs`).

use super::{Durability, Fault, Problem, ReadRepair, Scenario, Versioning};
use dynamo_protocol::named;

named! {
    /// A protocol behaviour that only some runs exercise. Each variant's documentation says what
    /// has happened when it is reached. There are at most 32, so that a set of them fits in a
    /// `u32`.
    pub enum Mechanism: "mechanism" {
        /// A put made siblings.
        Siblings = "siblings",
        /// A get started to repair a stale replica.
        ReadRepair = "read-repair",
        /// A node forwarded a request to one of the key's owners.
        Forwarded = "forwarded",
        /// A node found that a peer did not answer in time.
        Suspected = "suspected",
        /// The coordinator of a put started a new epoch for its version counter.
        FreshEpoch = "fresh-epoch",
        /// A node refused to coordinate a put a second time.
        DuplicateRefused = "duplicate-refused",
        /// A fallback kept a write for a node that should have had it.
        HintKept = "hint-kept",
        /// A fallback delivered a hint to the owner that had missed the write.
        HintDelivered = "hint-delivered",
        /// A fallback deleted a hint after the owner had confirmed it.
        HintReleased = "hint-released",
        /// A get counted a fallback's copy towards its quorum.
        FallbackRead = "fallback-read",
        /// A fallback coordinated a put.
        FallbackPut = "fallback-put",
        /// Anti-entropy moved an object.
        ObjectExchanged = "object-exchanged",
        /// A node finished a refill: it copied from its peers the keys that it had lost or newly
        /// owns.
        Refilled = "refilled",
        /// A tombstone that every replica held was removed.
        Reaped = "reaped",
        /// A crash lost buffered writes.
        BufferLost = "buffer-lost",
        /// Data began to move to new owners.
        LayoutMoves = "layout-moves",
        /// A layout change finished.
        LayoutChanged = "layout-changed",
        /// A node refused a request whose sender used a different layout.
        OtherViewRefused = "other-view-refused",
        /// After a layout change, an old owner deleted a copy that the new owners store.
        CopyDropped = "copy-dropped",
        /// After a layout change, a node sent a hint to the new owners of its key.
        HintRehomed = "hint-rehomed",
        /// A node recorded an operator's command that declares a member down.
        DeclaredDown = "declared-down",
        /// A proposed layout change was withdrawn.
        Withdrawn = "withdrawn",
        /// A node learned from a peer that its own disk was an old backup.
        OldDisk = "old-disk",
        /// A put replaced all siblings on its coordinator with one version.
        Reconciled = "reconciled",
    }
}

const _: () = assert!(Mechanism::ALL.len() <= 32);

type RuledOut = (&'static str, &'static str);

impl Mechanism {
    /// Returns one sentence that describes this mechanism, such as "A put made siblings."
    pub const fn meaning(self) -> &'static str {
        Mechanism::NAMES[self as usize].1
    }

    /// Checks that the scenario's settings allow this mechanism. The search may still not reach it.
    pub fn check(self, scenario: &Scenario) -> Result<(), Problem> {
        match self.ruled_out(scenario) {
            Some((why, help)) => {
                Err(Problem::new(format!("`{self}` cannot be reached, {why}"), help))
            }
            None => Ok(()),
        }
    }

    fn ruled_out(self, scenario: &Scenario) -> Option<RuledOut> {
        use Mechanism as M;
        let (cluster, faults) = (&scenario.cluster, &scenario.faults);
        let unless = |is_possible: bool, why, help| (!is_possible).then_some((why, help));
        match self {
            M::Forwarded | M::Suspected | M::FreshEpoch | M::DuplicateRefused => None,
            M::Siblings | M::Reconciled => unless(
                cluster.versioning != Versioning::LastWriterWins,
                "last-writer-wins keeps no siblings",
                "set versioning to `dotted`",
            ),
            M::ReadRepair => unless(
                cluster.read_repair != ReadRepair::Off,
                "read-repair is `off`",
                "set read-repair to `async`",
            ),
            M::HintKept | M::FallbackRead | M::FallbackPut => has_no_fallback(scenario),
            M::HintDelivered | M::HintReleased => has_no_fallback(scenario)
                .or_else(|| unless(cluster.handoff, "handoff is `off`", "set handoff to `on`")),
            M::ObjectExchanged => {
                unless(cluster.anti_entropy, "anti-entropy is `off`", "set anti-entropy to `on`")
            }
            M::Refilled => unless(
                faults[Fault::DiskLoss] > 0
                    || faults.restored_disks
                    || scenario.membership.is_some(),
                "no disk is lost",
                "set disk-losses to at least 1",
            ),
            M::LayoutMoves
            | M::LayoutChanged
            | M::OtherViewRefused
            | M::CopyDropped
            | M::HintRehomed
            | M::DeclaredDown
            | M::Withdrawn => unless(
                scenario.membership.is_some(),
                "no layout change is requested",
                "add a `[membership]` table",
            ),
            M::OldDisk => unless(
                faults.hides_restores(),
                "no disk goes back unnoticed",
                "set restored-disks to `unnoticed`",
            ),
            M::Reaped => unless(cluster.reap, "reap is `off`", "set reap to `on`"),
            M::BufferLost => unless(
                cluster.durability != Durability::Durable,
                "durability is `durable`",
                "set durability to `buffered`",
            )
            .or_else(|| {
                let crashes = faults[Fault::Crash] > 0 || faults[Fault::DiskLoss] > 0;
                unless(crashes, "no node crashes", "set crashes to at least 1")
            }),
        }
    }
}

fn has_no_fallback(scenario: &Scenario) -> Option<RuledOut> {
    if !scenario.asks_sloppily() {
        return Some(("every quorum is strict", "set quorum to `sloppy`"));
    }
    let is_everywhere = scenario.cluster.nodes == scenario.cluster.n;
    is_everywhere.then_some(("n is all nodes and leaves no fallback", "set nodes above n"))
}
