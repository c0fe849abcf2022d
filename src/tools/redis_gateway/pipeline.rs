//! Runs pipelined commands in batches. The commands of a batch have distinct keys and run
//! concurrently. Commands on the same key run in their original order.

use crate::store::{Access, Action, Store};
use crate::wire::{Outcome, Reply};
use std::collections::HashMap;

/// The maximum total size of the values in a reply to `MGET`, in bytes.
const MAX_REPLY_BYTES: usize = 16 << 20;

/// Splits commands into batches, and returns the indices in each batch. The nth command on a key
/// goes into the nth batch.
fn batches(accesses: &[Access<'_>]) -> Vec<Vec<usize>> {
    let (mut batches, mut counts) =
        (Vec::<Vec<usize>>::new(), HashMap::with_capacity(accesses.len()));
    for (index, access) in accesses.iter().enumerate() {
        let count: &mut usize = counts.entry(&access.key).or_default();
        match batches.get_mut(*count) {
            Some(batch) => batch.push(index),
            None => batches.push(vec![index]),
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
            let batch = Vec::from_iter(places.iter().map(|index| &accesses[*index]));
            for (index, outcome) in places.into_iter().zip(self.run_batch(&batch)) {
                outcomes[index] = outcome;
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
        Ok(Reply::Number(replies.iter().filter(|it| matches!(it, Reply::Number(1))).count() as i64))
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
}
