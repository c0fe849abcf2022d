//! Decides whether an acknowledged write was lost. Uses `dynamo_properties` to compare the reads at
//! the end of the run with the recorded writes. Each recorded write lists the versions that its
//! client had read.

use dynamo_models::cluster_model::hashed::fingerprint;
use dynamo_properties::history;
use dynamo_properties::history::History;
use dynamo_protocol::ids::{Key, RequestId, Value};
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};

/// A put or a delete, as its client recorded it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Write {
    pub id: RequestId,
    pub key: Key,
    /// The written value, or `None` for a delete. No two puts have the same value.
    pub value: Option<Value>,
    /// The writes that the client had read, and that this write therefore replaces.
    pub read: BTreeSet<RequestId>,
    pub outcome: WriteResult,
}

/// The answer that a client got to a write.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WriteResult {
    Acknowledged,
    /// The outcome is unknown: the write may have been applied, or may still be applied later.
    Maybe,
    /// The write was not applied, and never will be.
    NotApplied,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Seen {
    pub node: usize,
    pub key: Key,
    /// The siblings that the read returned, by the id of their write. `None` is a tombstone.
    pub siblings: BTreeMap<RequestId, Option<Value>>,
}

/// The violations that the final reads reveal, each described in one line.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Wrongs {
    /// The lost writes. An acknowledged write is lost if a final read returns neither that write
    /// nor a write that replaced it.
    pub lost: Vec<String>,
    /// Versions that a read returned although they should not exist: no client wrote them, their
    /// write was refused, or their value differs from the written one.
    pub invented: Vec<String>,
    /// Writes that a read returned together with a newer write that had replaced them.
    pub outlived: Vec<String>,
}

impl Wrongs {
    pub fn is_empty(&self) -> bool {
        *self == Wrongs::default()
    }
}

/// Checks the final reads `seen` against the history `writes`.
pub fn judge(writes: &[Write], seen: &[Seen]) -> Wrongs {
    let numbers: BTreeMap<_, _> = writes.iter().map(|write| write.id).zip(0..).collect();
    // Record all keys in one history. Request ids are unique, so writes of different keys cannot be
    // confused.
    let mut history = History::new(1);
    for write in writes {
        let read = write.read.iter().filter_map(|id| numbers.get(id).copied());
        history.call(0, &read.collect::<Vec<_>>());
    }
    // Looks up the write `id`. Returns `None` if no read of `key` may return it: the write is
    // unknown, was refused, or belongs to a different key.
    let readable = |id: &RequestId, key: &Key| {
        let write = &writes[*numbers.get(id)? as usize];
        (write.outcome != WriteResult::NotApplied && write.key == *key).then_some(write)
    };
    let Wrongs { mut lost, mut invented, mut outlived } = Wrongs::default();
    for write in writes {
        for read in write.read.iter().filter(|read| readable(read, &write.key).is_none()) {
            invented.push(format!("the client of {} had read {read}", write.id));
        }
    }
    for Seen { node, key, siblings } in seen {
        let mut known: Vec<(RequestId, history::Write)> = Vec::new();
        for (id, value) in siblings {
            if readable(id, key).is_some_and(|write| write.value == *value) {
                known.push((*id, numbers[id]));
            } else {
                invented.push(format!("{key} at node {node} returns {id}"));
            }
        }
        let returned: Vec<history::Write> = known.iter().map(|(_, write)| *write).collect();
        let covered = history.covered_by(&returned);
        for (write, number) in writes.iter().zip(0..).filter(|(write, _)| write.key == *key) {
            if write.outcome == WriteResult::Acknowledged && !covered.contains(&number) {
                lost.push(format!("{} of {key} at node {node}", write.id));
            }
        }
        for (id, write) in &known {
            let older = history.covered_by(&[*write]);
            let mut others = known.iter().filter(|(other, _)| other != id);
            if let Some((other, _)) = others.find(|(_, other)| older.contains(other)) {
                outlived.push(format!("{other} of {key} at node {node}, beside {id}"));
            }
        }
    }
    Wrongs { lost, invented, outlived }
}

/// The versions that gets have returned during the load. Each is the id of the put that supposedly
/// wrote it, and a hash of its key and value.
pub(super) type Returned = BTreeSet<(RequestId, u64)>;

/// Returns a message for each version in `returned` whose key or value differs from what the put
/// with its id has sent. The final reads alone could miss such corruption: clients identify a
/// version only by its id, and a later put may overwrite it before the end of the run.
pub(super) fn altered(writes: &[Write], returned: &Returned) -> Vec<String> {
    let sent =
        Returned::from_iter(writes.iter().map(|it| (it.id, fingerprint(&(&it.key, &it.value)))));
    let line = |(id, _): &(RequestId, u64)| format!("a get returned what {id} has not sent");
    returned.difference(&sent).map(line).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use dynamo_protocol::ids::ClientId;

    fn id(n: u64) -> RequestId {
        RequestId { client: ClientId(1), sequence: n }
    }

    fn value(n: u64) -> Option<Value> {
        Some(Value::from(format!("v{n}").as_str()))
    }

    fn put(n: u64, read: &[u64], outcome: WriteResult) -> Write {
        let read = read.iter().map(|n| id(*n)).collect();
        Write { id: id(n), key: Key::from("k"), value: value(n), read, outcome }
    }

    fn delete(n: u64, read: &[u64], outcome: WriteResult) -> Write {
        Write { value: None, ..put(n, read, outcome) }
    }

    fn seen(siblings: &[u64]) -> Seen {
        let siblings = siblings.iter().map(|n| (id(*n), value(*n))).collect();
        Seen { node: 0, key: Key::from("k"), siblings }
    }

    fn tombstone(n: u64) -> Seen {
        Seen { siblings: [(id(n), None)].into(), ..seen(&[]) }
    }

    use WriteResult::{Acknowledged, Maybe, NotApplied};

    #[test]
    fn what_is_returned_or_overwritten_is_not_lost() {
        let writes = [
            put(1, &[], Acknowledged),
            put(2, &[1], Maybe),
            put(3, &[2], Acknowledged),
            put(4, &[], Acknowledged),
            put(5, &[], NotApplied),
            put(6, &[], Maybe),
        ];
        assert!(judge(&writes, &[seen(&[3, 4])]).is_empty(), "1 through 2, which was maybe");
        assert!(judge(&writes, &[seen(&[3, 4, 6])]).is_empty(), "maybe is applied");
    }

    #[test]
    fn a_lost_write_is_found() {
        let writes = [put(1, &[], Acknowledged), put(2, &[1], Acknowledged)];
        assert_eq!(judge(&writes, &[seen(&[1])]).lost, ["c1.2 of k at node 0"]);
        assert_eq!(judge(&writes, &[seen(&[])]).lost.len(), 2);
        // A put without a context overwrites nothing.
        let writes = [put(1, &[], Acknowledged), put(2, &[], Acknowledged)];
        assert_eq!(judge(&writes, &[seen(&[2])]).lost, ["c1.1 of k at node 0"]);
        // Write 1 counts as lost if the read returns neither it nor write 2, which replaced it.
        let writes = [put(1, &[], Acknowledged), put(2, &[1], Maybe)];
        assert_eq!(judge(&writes, &[seen(&[])]).lost, ["c1.1 of k at node 0"]);
        assert!(judge(&writes, &[seen(&[1])]).is_empty(), "maybe is not applied");
    }

    #[test]
    fn one_node_of_many_that_has_lost_it_is_found() {
        let writes = [put(1, &[], Acknowledged)];
        let elsewhere = Seen { node: 4, ..seen(&[]) };
        assert_eq!(judge(&writes, &[seen(&[1]), elsewhere]).lost, ["c1.1 of k at node 4"]);
    }

    #[test]
    fn a_delete_covers_what_its_client_had_read() {
        let writes = [put(1, &[], Acknowledged), delete(2, &[1], Maybe), put(3, &[], Acknowledged)];
        let both = Seen { siblings: [(id(2), None), (id(3), value(3))].into(), ..seen(&[]) };
        assert!(judge(&writes, &[both]).is_empty());
        assert_eq!(judge(&writes, &[tombstone(2)]).lost, ["c1.3 of k at node 0"]);
    }

    #[test]
    fn what_nobody_wrote_is_found() {
        let writes = [put(1, &[], Acknowledged), put(2, &[], NotApplied)];
        assert_eq!(judge(&writes, &[seen(&[1, 9])]).invented, ["k at node 0 returns c1.9"]);
        assert_eq!(judge(&writes, &[seen(&[1, 2])]).invented.len(), 1, "said to be not applied");
        let altered = Seen { siblings: [(id(1), value(7))].into(), ..seen(&[]) };
        assert_eq!(judge(&writes, &[altered]).invented, ["k at node 0 returns c1.1"]);
        let dreamt = [put(1, &[8], Acknowledged)];
        assert_eq!(judge(&dreamt, &[seen(&[1])]).invented, ["the client of c1.1 had read c1.8"]);
    }

    #[test]
    fn a_label_without_its_value_is_not_the_write() {
        let writes = [put(1, &[], Acknowledged)];
        assert_eq!(judge(&writes, &[tombstone(1)]).lost, ["c1.1 of k at node 0"]);
        for (key, value, count) in [("k", value(1), 0), ("k", value(2), 1), ("j", value(1), 1)] {
            let returned = [(id(1), fingerprint(&(Key::from(key), value)))].into();
            assert_eq!(altered(&writes, &returned).len(), count, "{key}");
        }
    }

    #[test]
    fn a_sibling_that_was_overwritten_is_found() {
        let writes = [put(1, &[], Acknowledged), put(2, &[1], Maybe), put(3, &[2], Acknowledged)];
        assert_eq!(judge(&writes, &[seen(&[1, 3])]).outlived, ["c1.1 of k at node 0, beside c1.3"]);
        assert!(judge(&writes, &[seen(&[3])]).is_empty());
    }

    /// Simulates `steps` puts on a store, and checks the final read. The store is correct, except
    /// that it loses the write `dropped`.
    fn run(steps: u64, dropped: Option<u64>) -> Wrongs {
        let (mut store, mut writes) = (BTreeSet::new(), Vec::new());
        for n in 1..=steps {
            // Every third put has no context. The others replace everything.
            let read: Vec<u64> = match n % 3 {
                0 => Vec::new(),
                _ => store.iter().copied().collect(),
            };
            writes.push(put(n, &read, Acknowledged));
            store.retain(|n| !read.contains(n));
            if dropped != Some(n) {
                store.insert(n);
            }
        }
        let left: Vec<u64> = store.into_iter().collect();
        judge(&writes, &[seen(&left)])
    }

    #[test]
    fn a_store_that_drops_a_write_is_found_whichever_it_is() {
        assert!(run(20, None).is_empty());
        for dropped in 1..=20 {
            // `lost` may have several entries. An older write also counts as lost if the dropped
            // write was the only one that replaced it.
            let lost = run(20, Some(dropped)).lost;
            assert!(lost.contains(&format!("c1.{dropped} of k at node 0")), "{dropped}: {lost:?}");
        }
    }
}
