//! Yields the CPU before a commit, so that other processes can send datagrams that join the same
//! commit (group commit).
//!
//! A client on the same machine sends its next put right after it gets an answer. If the node is
//! already syncing by then, that put waits for two syncs. Yielding first avoids this. But a yield
//! to a CPU-bound process costs a whole time slice. So after a slow yield the node stops yielding
//! for a while, as RocksDB's writers do. If the node has a processor to itself, a yield returns at
//! once.

use std::time::{Duration, Instant};

/// A yield of the CPU that takes longer than this counts as slow. The node then assumes that the
/// CPU went to an unrelated process, and not to a client or another node.
const SLOW: Duration = Duration::from_millis(1);

/// After a slow yield of the CPU, the node stops yielding for a while. The pause is so long that
/// slow yields take at most 1/`PARTS` of the node's time.
const PARTS: u32 = 32;

#[derive(Debug)]
pub(super) struct Gather {
    /// The earliest time at which the node may yield the CPU again.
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

/// Returns the minimum time from the start of one CPU yield to the next. `took` is how long the
/// first yield lasted.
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
