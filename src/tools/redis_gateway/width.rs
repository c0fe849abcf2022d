//! Chooses how many pipelined commands run in one batch.

/// The maximum number of commands in a batch. Each put in a batch needs its own client session, and
/// a node remembers only 65,536 sessions.
const MAX_WIDTH: usize = 128;

/// The number of commands in a connection's first batch, when the size of its values is still
/// unknown.
const FIRST_WIDTH: usize = 8;

/// The target for the total size of the values that a batch reads. Larger batches would only wait
/// in the nodes' queues.
const BATCH_BYTES: usize = 256 << 10;

/// How many commands may run concurrently. It adapts to the size of the values that the connection
/// reads.
pub(crate) struct Width(pub(crate) usize);

impl Default for Width {
    fn default() -> Width {
        Width(FIRST_WIDTH)
    }
}

impl Width {
    /// Adapts the number of concurrent commands after a batch whose largest object had `bytes`
    /// bytes. The number grows by at most a factor of two.
    pub(crate) fn adjust(&mut self, bytes: usize) {
        self.0 = (BATCH_BYTES / bytes.max(1)).clamp(1, MAX_WIDTH).min(2 * self.0);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn large_values_narrow_the_batch_at_once() {
        let mut width = Width::default();
        let widths = [0, 100, 100, 100, 100, 1 << 20, 100].map(|bytes| {
            width.adjust(bytes);
            width.0
        });
        assert_eq!(widths, [16, 32, 64, MAX_WIDTH, MAX_WIDTH, 1, 2]);
    }
}
