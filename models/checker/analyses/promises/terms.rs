//! The terms under which `dynamo promises` says "Yes" to a guarantee: the faults that the answer
//! covers, and the conditions that clients and operators must meet.
//!
//! The printed answer and the random scenarios of `tests/falsifier/` are both generated from these
//! terms. So if the answer omits a necessary condition, the random tests can find a counterexample.

use super::{Promise, proved};
use crate::cluster_model::numbers::counted;
use crate::guarantees::settled::{Settled, settled};
use crate::guarantees::sizes::ample_nodes;
use crate::scenario::{Cluster, Fault, Faults, Quorum, Versioning};
use dynamo_protocol::words::listed;

/// A condition that clients or operators must meet for a guarantee to hold.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Condition {
    /// No two puts of the key overlap.
    OneWriter,
    /// The writer reads the key before each put, and that read succeeds.
    GetsFirst,
    /// Every put is acknowledged.
    PutsSucceed,
    ClocksAgree,
    /// At most this many nodes coordinate the puts of the key, so that no vector clock is
    /// truncated.
    FewCoordinators(u8),
    /// The cluster has at most [`Terms::most_nodes`] nodes. A larger cluster is known to break the
    /// guarantee.
    FewNodes,
}

/// The terms under which a guarantee holds: the faults that it tolerates, and its conditions. As
/// long as the conditions are met, clients may send any request to any node.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Terms {
    pub faults: Faults,
    pub conditions: Vec<Condition>,
    /// The size of the largest cluster that the answer covers; `None` for any size.
    pub most_nodes: Option<u8>,
}

impl Terms {
    /// Computes the conditions and tolerated faults of a guarantee, for runs with at most `most`
    /// faults. The result is meaningful only if the guarantee holds for this cluster.
    pub(super) fn of(cluster: &Cluster, promise: Promise, most: u8) -> Terms {
        let mut conditions = of_versions(cluster.versioning, promise, most);
        let coordinators = if cluster.quorum == Quorum::Strict { cluster.n } else { u8::MAX };
        let limit = cluster.versioning.clock_limit().filter(|limit| *limit < coordinators);
        if !conditions.is_empty() {
            conditions.extend(limit.map(Condition::FewCoordinators));
        }
        let larger =
            Cluster { nodes: ample_nodes(cluster).max(cluster.n.saturating_add(1)), ..*cluster };
        let is_ample = cluster.nodes >= larger.nodes;
        let is_within = |it: Settled| it.by.iter().any(|way| way.total() <= most);
        let larger_breaks = settled(&larger, promise).filter(|_| !is_ample).map(is_within);
        conditions.extend((larger_breaks == Some(true)).then_some(Condition::FewNodes));
        let covers_all = is_ample
            || (larger_breaks == Some(false) && most <= 1)
            || proved(cluster, promise, most).is_some();
        let most_nodes = (!covers_all).then_some(cluster.nodes);
        Terms { faults: promise.faults(cluster, most), conditions, most_nodes }
    }

    pub fn has(&self, condition: Condition) -> bool {
        self.conditions.contains(&condition)
    }

    /// The conditions as a sentence; `None` if there are none.
    pub(super) fn sentence(&self) -> Option<String> {
        let clause = |condition: &Condition| match condition {
            Condition::OneWriter => "one client at a time writes the key".into(),
            Condition::GetsFirst => "each put follows a get that was answered".into(),
            Condition::PutsSucceed => "no put fails".into(),
            Condition::ClocksAgree => "clocks agree".into(),
            Condition::FewCoordinators(limit) => {
                format!(
                    "the key's puts go through at most {}",
                    counted((*limit).into(), "coordinator")
                )
            }
            Condition::FewNodes => {
                let nodes = self.most_nodes.unwrap_or_default();
                format!("the cluster has only {}", counted(nodes.into(), "node"))
            }
        };
        let clauses: Vec<String> = self.conditions.iter().map(clause).collect();
        (!clauses.is_empty()).then(|| format!("This holds while {}.", listed(clauses, ", and ")))
    }

    /// The kinds of fault, such as `a crash, a lost message or a partition`.
    pub(super) fn kinds(&self) -> String {
        let article = |fault| if fault == Fault::Timeout { "an" } else { "a" };
        let kinds =
            self.faults.budgets.iter().map(|(it, _)| format!("{} {}", article(it), it.words().one));
        listed(kinds, " or ")
    }
}

/// Returns the conditions that clients must meet because of the versioning scheme. Dotted versions
/// need none. With any other scheme, a put can overwrite a value that its client has not read.
fn of_versions(versioning: Versioning, promise: Promise, most: u8) -> Vec<Condition> {
    use Condition::{ClocksAgree, GetsFirst, OneWriter, PutsSucceed};
    let mut conditions = match (promise, versioning) {
        (_, Versioning::Dotted) | (Promise::ConcurrentWrites | Promise::Converges, _) => {
            return Vec::new();
        }
        (Promise::Linearizable, _) => vec![ClocksAgree],
        (_, Versioning::LastWriterWins) => vec![OneWriter, ClocksAgree],
        (_, Versioning::VectorClock { .. }) => vec![OneWriter, GetsFirst],
    };
    // `monotonic-reads` also needs every put to succeed. Otherwise a reader can see the value of a
    // failed put, and the next put replaces that value without having read it.
    conditions.extend((promise == Promise::MonotonicReads && most > 0).then_some(PutsSucceed));
    conditions
}
