//! Watches how much more memory a node can get, because all keys stay in memory and a failed
//! allocation aborts the process.
//!
//! The node sets aside the memory that its next start needs to read a log file. Beyond that, it
//! keeps a *reserve* for requests in flight. Below the reserve it refuses new keys, but still
//! overwrites and deletes the keys that it has. These writes add a little memory too, so below half
//! of the reserve the node refuses all writes. It always answers gets.

use dynamo_protocol::door::Input;
use dynamo_protocol::ids::Key;
use dynamo_protocol::message::{AnyLayout, Message};
use std::path::Path;

/// The reserve is the memory that the node uses, divided by this number, within the two limits
/// below. A small node thus has a small reserve, and keeps working on a machine whose memory other
/// programs have nearly filled.
const RESERVE_DIVISOR: u64 = 3;
const MIN_RESERVE_BYTES: u64 = 32 << 20;
const MAX_RESERVE_BYTES: u64 = 1 << 30;
/// The number of blocks into which a trial allocation is split.
const TRIAL_BLOCKS: u64 = 16;

/// The writes for which a node has enough memory.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Headroom {
    #[default]
    AllWrites,
    KnownKeys,
    NoWrites,
}

impl Headroom {
    /// Measures the memory again, and logs a change. `start_bytes` is how much more memory the node
    /// needs to start than to run.
    pub(super) fn look(&mut self, start_bytes: u64) {
        let root = Path::new("/");
        let Some(used) = dynamo_memory::taken() else { return };
        // Under `ulimit -v` or `ulimit -d`, an allocation can fail long before the pages in use
        // reach the limit. So also try an allocation, to see how much the allocator really grants.
        let wanted = start_bytes + 2 * reserve(used);
        let in_process =
            dynamo_memory::left_in_process(root).map(|left| allocatable(left.min(wanted)));
        let Some(left) = in_process.into_iter().chain(dynamo_memory::available(root)).min() else {
            return;
        };
        let next = self.after(left.saturating_sub(start_bytes), used);
        if std::mem::replace(self, next) == next {
            return;
        }
        let refused = match next {
            Headroom::AllWrites => return tracing::info!("the node has enough memory again"),
            Headroom::KnownKeys => "new keys",
            Headroom::NoWrites => "all puts",
        };
        tracing::warn!(
            "the node uses {} MiB of memory and can get only {} MiB more, so it refuses {refused}; \
             give it more memory",
            used >> 20,
            left >> 20
        );
    }

    /// Returns the next state of a node that uses `used` bytes, and can get `left` bytes more.
    fn after(self, left: u64, used: u64) -> Headroom {
        let reserve = reserve(used);
        // A node that refuses new keys accepts them again only when it has a margin above the
        // reserve. Otherwise each buffer that is freed or allocated could flip the state.
        let margin = if self == Headroom::AllWrites { 0 } else { reserve / 4 };
        if left < reserve / 2 {
            Headroom::NoWrites
        } else if left < reserve + margin {
            Headroom::KnownKeys
        } else {
            Headroom::AllWrites
        }
    }

    /// Whether the node has enough memory for the writes of `input`. `is_stored` says whether the
    /// node already has a copy of a key.
    pub(super) fn allows(self, input: &Input, is_stored: impl Fn(&Key) -> bool) -> bool {
        if self != Headroom::KnownKeys {
            return self == Headroom::AllWrites;
        }
        match input {
            Input::Client { request, .. }
            | Input::Peer { message: Message::AnyLayout(AnyLayout::Forward(request)), .. } => {
                is_stored(&request.key)
            }
            Input::Peer { message, .. } if !message.is_answer() => message.keys().all(is_stored),
            _ => false,
        }
    }
}

fn reserve(used: u64) -> u64 {
    (used / RESERVE_DIVISOR).clamp(MIN_RESERVE_BYTES, MAX_RESERVE_BYTES)
}

/// Returns roughly how many of `bytes` the allocator grants now, by trial allocations. The blocks
/// are never written to, so they take no physical memory. They are small enough to fit into the
/// areas that the allocator has already reserved.
fn allocatable(bytes: u64) -> u64 {
    let block_bytes = bytes / TRIAL_BLOCKS;
    let mut blocks = Vec::with_capacity(TRIAL_BLOCKS as usize);
    for _ in 0..TRIAL_BLOCKS {
        let mut block = Vec::<u8>::new();
        if block.try_reserve_exact(block_bytes as usize).is_err() {
            break;
        }
        blocks.push(block);
    }
    std::hint::black_box(&blocks).len() as u64 * block_bytes
}

#[cfg(test)]
mod tests {
    use super::Headroom::{AllWrites, KnownKeys, NoWrites};

    #[test]
    fn the_reserve_is_a_third_of_the_used_memory_within_its_bounds() {
        for (used_mib, reserve_mib) in [(12, 32), (300, 100), (30_000, 1024)] {
            let (used, reserve) = (used_mib << 20, reserve_mib << 20);
            let lefts = [reserve, reserve - 1, reserve / 2, reserve / 2 - 1];
            let states = lefts.map(|left| AllWrites.after(left, used));
            assert_eq!(states, [AllWrites, KnownKeys, KnownKeys, NoWrites]);
        }
    }

    #[test]
    fn a_node_needs_a_margin_to_accept_new_keys_again() {
        let after = |left_mib: u64| KnownKeys.after(left_mib << 20, 300 << 20);
        assert_eq!([after(124), after(125)], [KnownKeys, AllWrites]);
    }
}
