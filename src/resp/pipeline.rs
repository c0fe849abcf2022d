//! Runs pipelined commands in batches. The commands of a batch have distinct keys and run
//! concurrently. Commands on the same key run in their original order.

use crate::commands::Outcome;
use crate::store::{Access, Action, Store};
use crate::wire::Reply;
use std::collections::HashMap;

/// The maximum number of commands in a batch. Each put in a batch needs its own client session, and
/// a node remembers only 65,536 sessions.
const MAX_WIDTH: usize = 128;

/// The number of commands in a connection's first batch, when the size of its values is still
/// unknown.
const FIRST_WIDTH: usize = 8;

/// The target for the total size of the values that a batch reads. Larger batches would only wait
/// in the nodes' queues.
const BATCH_BYTES: usize = 256 << 10;

/// The maximum total size of the values in a reply to `MGET`, in bytes.
const MAX_REPLY_BYTES: usize = 16 << 20;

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

/// Splits commands into batches, and returns the indices in each batch. The nth command on a key
/// goes into the nth batch.
fn batches(accesses: &[Access<'_>]) -> Vec<Vec<usize>> {
    let (mut batches, mut counts) =
        (Vec::<Vec<usize>>::new(), HashMap::with_capacity(accesses.len()));
    for (place, access) in accesses.iter().enumerate() {
        let count: &mut usize = counts.entry(&access.key).or_default();
        match batches.get_mut(*count) {
            Some(batch) => batch.push(place),
            None => batches.push(vec![place]),
        }
        *count += 1;
    }
    batches
}

impl Store<'_> {
    /// Runs the commands, and returns the outcome of each. Pass at most [`Store::width`] commands.
    pub(crate) fn run(&mut self, accesses: &[Access<'_>]) -> Vec<Outcome> {
        let mut outcomes = Vec::from_iter(accesses.iter().map(|_| Ok(Reply::Nil)));
        for places in batches(accesses) {
            let batch = Vec::from_iter(places.iter().map(|place| &accesses[*place]));
            for (place, outcome) in places.into_iter().zip(self.run_batch(&batch)) {
                outcomes[place] = outcome;
            }
        }
        outcomes
    }

    /// Runs `action` on each key of a multi-key command, and returns the replies. Stops after the
    /// first batch that has an error. If the batch has several errors, "maybe applied" takes
    /// priority, because the other errors would wrongly tell the client that nothing was applied.
    pub(crate) fn each(&mut self, mut keys: &[&[u8]], action: Action<'_>) -> Outcome<Vec<Reply>> {
        let (mut replies, mut bytes) = (Vec::new(), 0);
        while !keys.is_empty() {
            let (now, later) = keys.split_at(self.width.0.min(keys.len()));
            let mut outcomes =
                self.run(&Vec::from_iter(now.iter().map(|key| Access::new(key, action))));
            outcomes
                .sort_by_key(|it| !it.as_ref().is_err_and(|why| why.starts_with("MAYBEAPPLIED")));
            for outcome in outcomes {
                if let Ok(Reply::Bytes(value)) = &outcome {
                    bytes += value.len();
                }
                replies.push(outcome?);
            }
            if bytes > MAX_REPLY_BYTES {
                return Err(format!(
                    "ERR the values have more than {MAX_REPLY_BYTES} bytes; ask for fewer"
                ));
            }
            keys = later;
        }
        Ok(replies)
    }

    /// Runs `action` on each key, and returns the number of keys that had a value.
    pub(crate) fn count(&mut self, keys: &[&[u8]], action: Action<'_>) -> Outcome {
        let replies = self.each(keys, action)?;
        Ok(Reply::Number(replies.iter().filter(|it| matches!(it, Reply::Number(1))).count()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn commands_on_one_key_keep_their_order_and_others_overlap() {
        let accesses = b"aabcab".map(|key| Access::new(&[key], Action::Get));
        assert_eq!(batches(&accesses), [vec![0, 2, 3], vec![1, 5], vec![4]]);
    }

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
