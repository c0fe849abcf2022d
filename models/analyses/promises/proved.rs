//! Answers questions about guarantees from the theorems in `models/proofs/dynamo.ivy`. The theorems
//! hold for any N, R and W.
//!
//! Each theorem assumes certain settings, and a maximum number of lost disks. All other faults may
//! happen any number of times. `tests/falsifier/` tries to refute each of these answers on the real
//! protocol code, with up to that many lost disks.

use super::Promise;
use crate::check::Outside;
use crate::scenario::{Cluster, Quorum, Settings};

/// The theorems from which a guarantee follows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Proved {
    /// The names of the theorems, as `dynamo prove` prints them.
    pub theorems: &'static [&'static str],
    /// The maximum number of disks that may be lost at the same time, if the theorems are to apply.
    /// `None` means that there is no limit.
    pub lost_disks: Option<u8>,
}

/// Returns the theorems that prove a guarantee for runs with at most `most` faults, or `None` if no
/// theorem applies.
pub fn proved(cluster: &Cluster, promise: Promise, most: u8) -> Option<Proved> {
    let Settings { n, r, w, quorum, .. } = cluster.settings;
    if Outside::of(cluster).is_some() || cluster.policy.unsafe_choices().next().is_some() {
        return None;
    }
    let is_strict = quorum == Quorum::Strict;
    let overlaps = is_strict && u16::from(r) + u16::from(w) > u16::from(n);
    let (theorems, lost_disks): (&[&str], _) = match promise {
        Promise::NoLostWrite => (&["no_lost_write"], Some(w.checked_sub(1)?)),
        // `durable-f` means that a write survives the loss of one more disk. So it tolerates only
        // W - 2 other lost disks, where `no-lost-write` tolerates W - 1.
        Promise::DurableF => (&["no_lost_write"], Some(w.checked_sub(2)?)),
        Promise::ConcurrentWrites => {
            (&["no_lost_write", "exact_siblings", "unique_dots"], Some(w.checked_sub(1)?))
        }
        Promise::ReadYourWrites | Promise::Regular if overlaps => {
            (&["regular"], Some(w.checked_sub(1)?))
        }
        _ => return None,
    };
    // The guarantee `concurrent-writes` is always evaluated without faults.
    let most = if promise == Promise::ConcurrentWrites { 0 } else { most };
    lost_disks.is_none_or(|allowed| most <= allowed).then_some(Proved { theorems, lost_disks })
}
