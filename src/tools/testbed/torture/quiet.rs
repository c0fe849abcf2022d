//! Waits until a cluster has converged: no membership change, no hints, no node that still fetches
//! lost data, no pending request, and equal copies on all replicas.

use crate::processes::examine;
use anyhow::Result;
use dynamo_transport::status::{Digests, Status, disagreements};
use serde::Serialize;
use std::fmt;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::sleep;
use std::time::{Duration, Instant};

const LOOK_EVERY: Duration = Duration::from_millis(100);

/// The timeout of one status request. To answer it, the node reads all its objects.
const TIMEOUT: Duration = Duration::from_secs(5);

/// The conditions that show that a cluster has not converged yet.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub struct Unrest {
    pub silent: Vec<usize>,
    /// The nodes that lost their disk and are still fetching their data.
    pub refilling: Vec<usize>,
    /// Nodes that report a membership change in progress.
    pub changing: Vec<usize>,
    pub hints: u64,
    /// The number of pending requests.
    pub pending: u64,
    /// Ranges for which two replicas hold different objects.
    pub ranges: Vec<u32>,
}

/// Returns whether the node is still fetching lost data. A former member that has lost its disk
/// reports a refill too, but does not count, because it has nothing to fetch.
fn is_refilling(status: &Status) -> bool {
    status.refilling && status.members.as_ref().is_none_or(|it| it.membership.has(it.me.id))
}

impl Unrest {
    fn of(all: &[Option<Status>]) -> Unrest {
        let place = |wanted: fn(&Option<Status>) -> bool| -> Vec<usize> {
            (0..all.len()).filter(|node| wanted(&all[*node])).collect()
        };
        let there: Vec<Status> = all.iter().flatten().cloned().collect();
        Unrest {
            silent: place(Option::is_none),
            refilling: place(|status| status.as_ref().is_some_and(is_refilling)),
            changing: place(|status| {
                let members = status.as_ref().and_then(|status| status.members.as_ref());
                members.is_some_and(|it| it.is_settling || it.membership.change().is_some())
            }),
            hints: there.iter().map(|status| status.hints).sum(),
            pending: there.iter().map(|status| status.pending).sum(),
            ranges: disagreements(&there).into_iter().map(|range| range.0).collect(),
        }
    }

    pub fn is_none(&self) -> bool {
        *self == Unrest::default()
    }
}

impl fmt::Display for Unrest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let all = [
            (self.silent.len() as u64, "silent nodes"),
            (self.refilling.len() as u64, "refilling nodes"),
            (self.changing.len() as u64, "nodes in a change of the members"),
            (self.hints, "hints"),
            (self.pending, "unfinished requests"),
            (self.ranges.len() as u64, "ranges that differ"),
        ];
        let there = all.iter().filter(|(count, _)| *count > 0);
        let parts: Vec<String> = there.map(|(count, what)| format!("{count} {what}")).collect();
        f.write_str(if parts.is_empty() { "none" } else { "" })?;
        f.write_str(&parts.join(", "))
    }
}

/// Waits until the cluster has converged, and returns the time from `since` until then. At
/// `deadline`, or when `stop` is set, returns what still prevents convergence instead.
///
/// One check could mislead, because it polls the nodes at different times. Two checks in a row must
/// pass, and the time of the first is returned.
pub(super) fn wait(
    nodes: &[SocketAddr],
    since: Instant,
    deadline: Instant,
    stop: &AtomicBool,
) -> Result<std::result::Result<Duration, Unrest>> {
    let mut at_rest_since = None;
    loop {
        let looked = Instant::now();
        let all: Result<Vec<_>> =
            nodes.iter().map(|node| examine(*node, Digests::Objects, TIMEOUT)).collect();
        let unrest = Unrest::of(&all?);
        match (unrest.is_none(), at_rest_since) {
            (true, Some(first)) => return Ok(Ok(Instant::duration_since(&first, since))),
            (true, None) => at_rest_since = Some(looked),
            (false, _) => {
                at_rest_since = None;
                if looked > deadline || stop.load(Ordering::SeqCst) {
                    return Ok(Err(unrest));
                }
            }
        }
        sleep(LOOK_EVERY);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use dynamo_protocol::merkle::Hash;
    use dynamo_protocol::ring::RangeId;

    #[test]
    fn everything_that_prevents_convergence_is_reported() {
        let calm = Status { ranges: vec![(RangeId(3), Hash([1; 16]))], ..Status::default() };
        let with = |other: Status| Unrest::of(&[Some(calm.clone()), Some(other)]);
        assert!(with(calm.clone()).is_none());
        assert_eq!(with(Status { hints: 2, ..calm.clone() }).to_string(), "2 hints");
        assert_eq!(with(Status { pending: 1, ..calm.clone() }).pending, 1);
        assert_eq!(with(Status { refilling: true, ..calm.clone() }).refilling, [1]);
        let differs = Status { ranges: vec![(RangeId(3), Hash([2; 16]))], ..calm.clone() };
        assert_eq!(with(differs).ranges, [3]);
        assert_eq!(Unrest::of(&[None, Some(calm.clone())]).silent, [0]);
    }
}
