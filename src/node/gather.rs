//! Lets other processes run before a commit, so that their datagrams share it (group commit).
//!
//! A client on the same machine sends its next put right after its answer. If the node is in a sync
//! by then, that put waits for two syncs. But a yield to a process that only computes costs a whole
//! time slice. So after a slow yield the node does not yield for a while, as the writers of RocksDB
//! do. On a processor of its own a yield returns at once.

use std::time::{Duration, Instant};

/// A yield that takes longer than this went to an unrelated process, not to a client or a node.
const SLOW: Duration = Duration::from_millis(1);

/// Slow yields may take at most this fraction (1/n) of the node's time.
const PARTS: u32 = 32;

#[derive(Debug)]
pub(super) struct Gather {
    /// When the node may yield again.
    next: Instant,
}

impl Gather {
    pub(super) fn new() -> Gather {
        Gather { next: Instant::now() }
    }

    pub(super) fn give_way(&mut self) {
        let began = Instant::now();
        if began >= self.next {
            std::thread::yield_now();
            self.next = began + rest_after(began.elapsed());
        }
    }
}

/// The time from the start of a yield to the next yield, given how long it `took`.
fn rest_after(took: Duration) -> Duration {
    if took > SLOW { took * PARTS } else { Duration::ZERO }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_slow_yield_delays_the_next() {
        assert_eq!(rest_after(SLOW), Duration::ZERO);
        assert_eq!(rest_after(Duration::from_millis(3)), Duration::from_millis(96));
    }
}
