//! The kinds of action, and their names in trace files. Each type of timer has its own action kind.

use super::{Durability, Fault, Faults, ReadRepair, Scenario};
use dynamo_protocol::named;
use std::ops::Deref;

named! {
    /// A kind of action of the cluster model.
    pub enum Kind: "kind of action" {
        /// A client sends a request.
        Call = "call",
        /// A client gives up on a request, because its node is down or has lost the request.
        GiveUp = "give-up",
        /// An extra client reads a key, after all other clients have finished.
        FinalRead = "final-read",
        /// A message arrives.
        Deliver = "deliver",
        /// A message is lost because of an earlier fault.
        Lose = "lose",
        /// Fault: a message is lost.
        Drop = "drop",
        /// Fault: a message arrives, and a copy stays in flight.
        Duplicate = "duplicate",
        /// A request times out when no response can arrive any more.
        RequestTimeout = "request-timeout",
        /// A coordinator that has answered its client stops waiting for the other replicas.
        StragglerTimeout = "straggler-timeout",
        /// Fault: an early timeout fires while a response could still arrive.
        PrematureTimeout = "premature-timeout",
        /// A node stops suspecting a peer.
        Retry = "retry",
        /// A fallback offers its hints to the owner that they are meant for.
        Handoff = "handoff",
        /// A node starts anti-entropy with a peer, or asks the peer for a page of missing data.
        Exchange = "exchange",
        /// A node starts the next round of removing tombstones.
        Reap = "reap",
        /// A node starts a gossip about the membership.
        Gossip = "gossip",
        /// A node continues to clean up after a membership change.
        Settle = "settle",
        /// A restarted node stops waiting for its neighbours to confirm that its disk was not
        /// rolled back.
        Verify = "verify",
        /// Fault: a node crashes.
        Crash = "crash",
        /// A node restarts.
        Recover = "recover",
        /// Fault: a node crashes and loses its disk.
        LoseDisk = "lose-disk",
        /// Buffered writes reach the disk.
        Flush = "flush",
        /// Fault: the network splits.
        Partition = "partition",
        /// The partition ends.
        Heal = "heal",
        /// An operator gives a command that changes the membership.
        Order = "order",
        /// Fault: a disk becomes full.
        Fill = "fill",
        /// A full disk has room again.
        MakeRoom = "make-room",
        /// Fault: a client's put reaches its node again.
        Repeat = "repeat",
        /// Fault: messages from some nodes do not reach the others.
        OneWayPartition = "one-way-partition",
        /// Fault: a client sends a request whose answer will be lost.
        LoseAnswer = "lose-answer",
        /// The operator erases a disk that was restored from a backup, because the node refused to
        /// start on it.
        Wipe = "wipe",
        /// Fault: a failure detector suspects a peer.
        Suspect = "suspect",
        /// Tombstones or a hint expire.
        Expire = "expire",
        /// A client omits a write, because its get of the key has failed.
        Omit = "omit",
        /// A client begins a new session, because a node has forgotten its old one.
        NewSession = "new-session",
        /// A client gives up on a put that a fault makes uncertain. The put may still arrive later.
        LatePut = "late-put",
        /// Fault: a node stops cleanly, which counts as a crash.
        ShutDown = "shut-down",
        /// A timer fires that a user's variant of the protocol has set.
        Custom = "variant-timer",
    }
}

/// Implemented by the cluster model's actions, and by pointers to them. This crate cannot name the
/// action type directly, because the cluster model depends on this crate.
pub trait HasKind {
    fn kind(&self) -> Kind;
}

impl<T: Deref<Target: HasKind>> HasKind for T {
    fn kind(&self) -> Kind {
        (**self).kind()
    }
}

impl Kind {
    /// The kinds of action of the standard protocol: all kinds except `Custom`, which only a user's
    /// variant of the protocol has.
    pub const SHIPPED: &[Kind] = Kind::ALL.split_at(Kind::Custom as usize).0;

    /// The kind of an action of the cluster model.
    pub fn of(action: &impl HasKind) -> Kind {
        action.kind()
    }

    /// Returns the kind of fault that actions of this kind represent, or `None` if they are not
    /// faults.
    #[inline]
    pub const fn fault(self) -> Option<Fault> {
        match self {
            Kind::Crash | Kind::ShutDown => Some(Fault::Crash),
            Kind::Drop => Some(Fault::Drop),
            Kind::Duplicate => Some(Fault::Duplicate),
            Kind::PrematureTimeout => Some(Fault::Timeout),
            Kind::LoseDisk => Some(Fault::DiskLoss),
            Kind::Partition => Some(Fault::Partition),
            Kind::Fill => Some(Fault::FullDisk),
            Kind::Repeat => Some(Fault::RepeatedPut),
            Kind::OneWayPartition => Some(Fault::OneWayPartition),
            Kind::LoseAnswer => Some(Fault::LostAnswer),
            Kind::Suspect => Some(Fault::Suspicion),
            _ => None,
        }
    }

    /// Whether the scenario's fault budgets and settings allow this kind of action. An allowed
    /// action may still never occur in a run.
    pub fn is_allowed(self, scenario: &Scenario) -> bool {
        let (cluster, changes) = (&scenario.cluster, scenario.membership.is_some());
        let faults = match scenario.faults.total {
            Some(0) => Faults::default(),
            _ => scenario.faults,
        };
        let may = |fault| faults[fault] > 0;
        let goes_down =
            !scenario.faults.down.is_none() || may(Fault::Crash) || may(Fault::DiskLoss);
        let splits = may(Fault::Partition) || may(Fault::OneWayPartition);
        let loses = goes_down || may(Fault::Drop) || splits || may(Fault::FullDisk);
        let suspects = loses || may(Fault::Timeout) || may(Fault::Suspicion) || changes;
        match self {
            Kind::Call => scenario.clients.iter().any(|script| !script.is_empty()),
            Kind::FinalRead => scenario.setup.is_empty(),
            Kind::Deliver => cluster.nodes > 1,
            Kind::StragglerTimeout => {
                cluster.read_repair != ReadRepair::Off || scenario.asks_sloppily()
            }
            Kind::GiveUp | Kind::Recover => goes_down,
            Kind::Lose => goes_down || splits,
            Kind::Drop => may(Fault::Drop),
            Kind::Duplicate => may(Fault::Duplicate),
            Kind::RequestTimeout | Kind::Retry => cluster.nodes > 1 && suspects,
            Kind::PrematureTimeout => cluster.nodes > 1 && may(Fault::Timeout),
            // Hints can exist even with strict quorums. During a membership change, an old owner
            // stores a hint if the new owner was declared down, or if it has lost its own disk.
            Kind::Handoff => {
                let falls_behind = changes && (may(Fault::DiskLoss) || faults.restored_disks);
                let gives_hints =
                    scenario.asks_sloppily() || scenario.declares_down() || falls_behind;
                // Normally a hint needs a suspected node. But the scenario's `[past]` table can
                // also put hints into the initial state.
                gives_hints && cluster.handoff && (suspects || !scenario.past.is_empty())
            }
            // The anti-entropy timer also makes a node fetch its data from its peers, after a lost
            // disk or a membership change. So it can fire even if anti-entropy is off.
            Kind::Exchange => {
                let refills = may(Fault::DiskLoss) || faults.restored_disks || changes;
                cluster.anti_entropy || refills
            }
            Kind::Reap => cluster.reap,
            Kind::Gossip | Kind::Settle | Kind::Order => changes,
            Kind::Crash => may(Fault::Crash),
            // After a clean stop, a node may keep its incarnation and its write counters. That can
            // be a mistake only if its disk can lack writes, so only such scenarios have the action.
            Kind::ShutDown => {
                let may_lack_writes =
                    faults.restored_disks || cluster.durability != Durability::Durable;
                may(Fault::Crash) && faults.disk_check && may_lack_writes
            }
            Kind::LoseDisk => may(Fault::DiskLoss),
            Kind::Flush => {
                (cluster.durability != Durability::Durable || faults.restored_disks)
                    && !faults.hides_restores()
            }
            Kind::Verify => faults.disk_check && goes_down,
            Kind::Partition => may(Fault::Partition),
            Kind::OneWayPartition => may(Fault::OneWayPartition),
            Kind::Heal => splits,
            Kind::LoseAnswer => may(Fault::LostAnswer),
            Kind::Wipe => faults.restored_disks && cluster.reap && goes_down,
            Kind::Fill | Kind::MakeRoom => may(Fault::FullDisk),
            Kind::Suspect => cluster.nodes > 1 && may(Fault::Suspicion),
            Kind::Expire => scenario.expiry.is_on(),
            Kind::Omit => scenario.may_omit_a_write() && (suspects || may(Fault::LostAnswer)),
            Kind::NewSession => {
                let crash_forgets =
                    cluster.durability != Durability::Durable || faults.restored_disks;
                may(Fault::DiskLoss) || (goes_down && crash_forgets)
            }
            Kind::LatePut => faults.doubtful_puts_are_late,
            Kind::Repeat => may(Fault::RepeatedPut),
            // Only a user's variant of the protocol has custom timers, and a scenario does not say
            // whether the nodes run a variant.
            Kind::Custom => false,
        }
    }
}
