//! N, R and W as part of a layout, so that they can change in a running cluster.
//!
//! Such a change has the same stages as any layout change ([`crate::membership`]), and four more
//! rules:
//!
//! - Each layout has its own quorums. A put needs the old W of the old owners and the new W of the
//!   new owners. A get needs the R of the layout that it reads.
//! - Every owner in the next layout fetches its keys, even those that it owned before. An earlier
//!   put may be stored on only W old owners, and a get with the new R could miss all of them
//!   (`node/refill.rs`).
//! - A get that restarts under a new layout ignores copies served under the earlier layout. The
//!   owner may have sent such a copy before it fetched its keys (`node/mod.rs`).
//! - Operators may declare at most R-1 owners of a key down. Such owners keep using the old layout,
//!   so R of them could answer a get by themselves (`node/base/rings.rs`).

use super::LayoutError;
use core::fmt;
use serde::{Deserialize, Serialize};

/// The number of replicas of each key, and the sizes of the two quorums (paper §4.5).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Replication {
    /// N: replicas of a key.
    pub n: u8,
    /// R: replicas that a get waits for.
    pub r: u8,
    /// W: replicas that a put waits for.
    pub w: u8,
}

impl Replication {
    /// Checks that R and W are between 1 and N.
    pub fn check(self) -> Result<(), LayoutError> {
        if [self.r, self.w].iter().all(|size| (1..=self.n).contains(size)) {
            Ok(())
        } else {
            Err(LayoutError::BadQuorum(self))
        }
    }
}

impl fmt::Display for Replication {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "N={} R={} W={}", self.n, self.r, self.w)
    }
}
