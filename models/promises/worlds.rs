//! The standard worlds: for each promise the smallest clients and clusters that can break it.
//!
//! An answer is read as general, so each world leaves free what could matter:
//!
//! - **Puts begin at n0.** All owners of a key have the same part in a put, so another coordinator only renames them.
//! - **Gets ask any node**: the coordinator of the put, another owner or a fallback.
//! - **One put is enough for promises of a stored write**, because dotted versions never let a put replace what its client
//!   has not read. Other versions do: their answers are given for one writer at a time (`words::condition`).
//! - **Two writers tell the replicas from a single copy.** A read returns the later put without the earlier one; or two
//!   reads, each at the coordinator of a put, see the puts in different orders.
//!
//! `tests/promises.rs` compares the answers with freer worlds, `models/checker/tests/oracle.rs` with a search of its own.

use super::Promise;
use crate::scenario::{
    Cluster, Fault, FaultCounts, Faults, MAX_NODES, Op, Quorum, Scenario, Settings, Step,
    Versioning,
};

/// The script of a client: operations on one key, and the owner that it asks; `None` tries every node.
type Script = &'static [(Op, Option<u8>)];

const PUT: (Op, Option<u8>) = (Op::Put, Some(0));
const OTHER_PUT: (Op, Option<u8>) = (Op::Put, None);
const GET: (Op, Option<u8>) = (Op::Get, None);

impl Promise {
    /// The clients of the standard worlds, the smallest world first.
    const fn clients(self) -> &'static [&'static [Script]] {
        match self {
            Promise::NoLostWrite | Promise::DurableF | Promise::Converges => &[&[&[PUT]]],
            Promise::ConcurrentWrites => &[&[&[PUT], &[OTHER_PUT]]],
            Promise::ReadYourWrites => &[&[&[PUT, GET]]],
            Promise::Regular => &[&[&[PUT], &[GET]]],
            Promise::MonotonicReads => &[&[&[PUT], &[GET, GET]]],
            Promise::Linearizable => &[
                &[&[PUT], &[GET, GET]],
                &[&[PUT], &[OTHER_PUT], &[GET]],
                &[&[PUT], &[(Op::Put, Some(1))], &[(Op::Get, Some(0))], &[(Op::Get, Some(1))]],
            ],
        }
    }

    /// The faults of these worlds: any `most` of them. Two clients at the same time need none, and
    /// anti-entropy after a lost disk has too many states.
    pub(super) fn faults(self, cluster: &Cluster, most: u8) -> Faults {
        let mut faults = Faults::any(most, cluster);
        if self == Promise::ConcurrentWrites {
            faults.budgets = FaultCounts::default();
        }
        if self == Promise::Converges && cluster.anti_entropy {
            faults.budgets[Fault::DiskLoss] = 0;
            faults.budgets[Fault::Duplicate] = 0;
        }
        faults
    }

    /// The smallest worlds in which the promise can break, with these faults.
    pub fn scenarios(self, cluster: &Cluster, faults: Faults) -> Vec<Scenario> {
        let step = |&(op, owner): &(Op, Option<u8>)| {
            Step::at(op, owner.map(|owner| owner % cluster.nodes))
        };
        let script = |script: &Script| script.iter().map(step).collect();
        // Anti-entropy only adds copies, and makes the space much larger.
        let mut small = *cluster;
        small.anti_entropy = false;
        if faults.budgets.is_none() {
            // No node is suspected, so no fallback takes part.
            (small.quorum, small.nodes) = (Quorum::Strict, small.nodes.min(small.n));
        } else if !self.is_about_reads() {
            // Where more nodes could stand in, a put does no more than with one.
            small.nodes = small.nodes.min(small.least_nodes());
        }
        if self == Promise::Converges && cluster.anti_entropy {
            small.anti_entropy = true;
            // Spare nodes make a space with anti-entropy ten times as large. They change nothing for replicas
            // that agree in the end, as long as hints go home.
            if cluster.handoff {
                (small.quorum, small.nodes) = (Quorum::Strict, cluster.n);
            }
        }
        // With last-writer-wins a put replaces everything that was acknowledged before it. In the model a put with
        // W = 1 takes one step, so two of them never overlap, and the loss of one would not be seen.
        if self == Promise::ConcurrentWrites && cluster.versioning == Versioning::LastWriterWins {
            small.n = small.n.max(2);
            small.w = small.w.max(2);
            small.nodes = small.nodes.max(small.n);
        }
        let title = format!("Whether ({},{},{}) keeps {self}", cluster.n, cluster.r, cluster.w);
        let scenario = |clients: &&[Script]| Scenario {
            expect: vec![(self.property(), None)],
            ..Scenario::of(title.clone(), small, clients.iter().map(script).collect(), faults)
        };
        self.clients().iter().map(scenario).collect()
    }
}

/// The nodes of a cluster that breaks what larger ones break. A sloppy read and a write can have no node in common if
/// there are R + W nodes.
pub fn enough_nodes(settings: &Settings) -> u8 {
    match settings.quorum {
        Quorum::Strict => settings.n,
        Quorum::Sloppy => {
            settings.least_nodes().max(settings.r.saturating_add(settings.w).min(MAX_NODES))
        }
    }
}

/// The smallest cluster that breaks what this one breaks.
pub fn smallest(mut cluster: Cluster) -> Cluster {
    cluster.nodes = cluster.nodes.min(enough_nodes(&cluster));
    if cluster.nodes == cluster.n {
        cluster.quorum = Quorum::Strict;
    }
    cluster
}
