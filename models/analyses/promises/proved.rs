//! Answers questions about guarantees from the theorems in `models/proofs/`. The theorems
//! hold for any N, R and W. `check/proved.rs` has the rules.

use super::Promise;
pub use crate::check::proved::Proved;
use crate::check::proved::in_cluster;
use crate::scenario::Cluster;

/// Returns the theorems that prove a guarantee for runs with at most `most` faults, or `None` if no
/// theorem applies.
pub fn proved(cluster: &Cluster, promise: Promise, most: u8) -> Option<Proved> {
    // The guarantee `durable-f` is about one further disk.
    let with_lost = |disks| in_cluster(cluster, promise.property(), disks, 1);
    if promise != Promise::ConcurrentWrites {
        return with_lost(most);
    }
    // The guarantee `concurrent-writes` is always evaluated without faults.
    Some(Proved { theorems: &["no_lost_write", "exact_siblings", "unique_dots"], ..with_lost(0)? })
}
