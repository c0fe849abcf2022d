//! Checks a simulated run while it happens. Compares each answer to a client and each change of a
//! disk with the true history (crate `dynamo-properties`). A write is *covered* by itself and by every
//! write that overwrote it. The *frontier* of a key is the set of acknowledged writes that no other
//! acknowledged write has overwritten. A version counts as a write only if it has the key and the
//! value that the client has sent.
//!
//! | property | judged when | violated if |
//! |---|---|---|
//! | `no-lost-write` | a write is acknowledged, or a copy disappears | a write of the frontier is covered by no copy, hint or removed tombstone |
//! | `unique-dots` | a version appears on a disk, or in an answer | its dot has named another write before, or no client has sent the answer's version |
//! | `no-false-concurrency` | an object has siblings | one covers another, or is there twice |
//! | `no-false-concurrency` | a put of the library appears on a disk | the put has another version already (`attempts.rs`) |
//! | `no-false-failure` | a put of the library appears on a disk, or is reported as not applied | the put is both stored and reported as not applied |
//! | `no-resurrection` | a copy changes while overwritten writes are still on some disk | the merge of all copies contains an overwritten write that it did not contain before |
//! | `converges` | all faults have ended | see `world/mending.rs` |
//! | `no-false-failure` | the replicas have converged | a node does not answer a put or a get |
//! | `read-your-writes`, `monotonic-reads`, `regular` | a get is answered | its result does not cover the session's own writes, its previous read, or the frontier at its beginning |

use crate::base::queue::Time;
use crate::file::setup::Property;
use crate::parts::attempts::{Attempts, Breach};
use crate::parts::disk::Change;
use crate::parts::versions::{Version, hash_of, name_of, number_of};
use crate::results::outcome::Violation;
use dynamo_properties::history::{Begun, History, Write};
use dynamo_protocol::ids::{ClientId, RequestId, Value};
use dynamo_protocol::message::{Operation, Request};
use dynamo_protocol::versions::{Dot, Object};
use std::collections::{BTreeMap, HashMap};

/// A write as its client has sent it: its number in the history, its key, and the hash of its
/// value.
#[derive(Clone, Copy, Debug)]
struct Sent {
    write: Write,
    key: u32,
    value: Option<u64>,
}

#[derive(Debug)]
pub(crate) struct Judge {
    pub(crate) history: History,
    /// The write that each request made, if any. The outer index is the request's session, and the
    /// inner index is its position in that session. Session and sequence numbers count from 1.
    writes: Vec<Vec<Option<Sent>>>,
    /// The request ids under which the real client library has sent the writes. It is empty unless
    /// the setup has the table `[library]`.
    attempts: Attempts,
    /// Maps (key, dot) to the first write seen with that dot (write id). Never iterate over this
    /// map: its order is random, and runs must be deterministic.
    dots: HashMap<(u32, Dot), RequestId>,
    /// Whether the key behaves as a register, as under last-writer-wins. A put then replaces all
    /// writes that were acknowledged before it.
    is_register: bool,
    pub(crate) wrongs: BTreeMap<Property, Violation>,
}

impl Judge {
    pub(crate) fn new(keys: u32, is_register: bool) -> Judge {
        Judge {
            history: History::new(keys as usize),
            writes: Vec::new(),
            attempts: Attempts::default(),
            dots: HashMap::new(),
            is_register,
            wrongs: BTreeMap::new(),
        }
    }

    /// Records that a client begins a write. `read` lists the writes that the client had read.
    pub(crate) fn call(&mut self, version: Version, key: u32, read: &[Write]) -> Write {
        let Version { by: id, value } = version;
        let mut read = read.to_vec();
        if self.is_register {
            read.extend(self.history.frontier(key));
        }
        let write = self.history.call(key, &read);
        let (session, index) = (id.client.0 as usize, id.sequence as usize - 1);
        if self.writes.len() <= session {
            self.writes.resize_with(session + 1, Vec::new);
        }
        let sequence = &mut self.writes[session];
        sequence.resize(sequence.len().max(index + 1), None);
        sequence[index] = Some(Sent { write, key, value });
        write
    }

    /// Records that the application passes `write` to the client library. The library chooses the
    /// request ids itself, so `library_sends` records them later.
    pub(crate) fn pass_to_library(&mut self, write: Write, key: u32, value: Option<&Value>) {
        self.attempts.called(write, (key, value.map(hash_of)));
    }

    /// Records a request that the client library has put on the network.
    pub(crate) fn library_sends(&mut self, request: &Request) {
        if let Operation::Put { value, .. } = &request.operation
            && let Some(key) = number_of(&request.key)
        {
            self.attempts.sent(request.id, (key, value.as_ref().map(hash_of)));
        }
    }

    /// Records that the client library reports `write` as not applied.
    pub(crate) fn library_refuses(&mut self, write: Write, now: Time) {
        if let Some(breach) = self.attempts.refused(write) {
            self.report(breach, now);
        }
    }

    fn look_at_attempts(&mut self, change: &Change, now: Time) {
        let mut new = Vec::from_iter(change.dots.iter().map(|(dot, id)| (*id, Some(*dot))));
        if new.is_empty() {
            let added = change.after.iter().filter(|version| !change.before.contains(version));
            new.extend(added.map(|version| (version.by, None)));
        }
        for (id, dot) in new {
            if let Some(breach) = self.attempts.stored(id, dot) {
                self.report(breach, now);
            }
        }
    }

    fn report(&mut self, breach: Breach, now: Time) {
        match breach {
            Breach::AppliedTwice(first, second) => {
                let what = format!("one put is applied twice, as {first} and as {second}");
                self.wrong(Property::NoFalseConcurrency, now, what);
            }
            Breach::RefusedButApplied(id) => {
                let what = format!("the put {id} is applied, but its client hears \"not applied\"");
                self.wrong(Property::NoFalseFailure, now, what);
            }
        }
    }

    pub(crate) fn acknowledge(&mut self, key: u32, write: Write, now: Time) {
        self.history.acknowledge(write);
        self.look_for_losses(key, now);
    }

    /// Maps `versions` of `key` to the writes that created them. Skips each version that no client
    /// has sent for this key.
    fn writes(&self, key: u32, versions: impl IntoIterator<Item = Version>) -> Vec<Write> {
        versions.into_iter().filter_map(|version| self.write(key, version)).collect()
    }

    /// Returns the writes that are in `all` but not in `known`, without duplicates.
    fn writes_beyond(&self, key: u32, known: &[Version], all: &[Version]) -> Vec<Write> {
        let mut writes = self.writes(key, all.iter().filter(|it| !known.contains(it)).copied());
        writes.sort_unstable();
        writes.dedup();
        writes
    }

    fn write(&self, key: u32, version: Version) -> Option<Write> {
        if let Some(write) = self.attempts.write(version.by, (key, version.value)) {
            return Some(write);
        }
        let RequestId { client: ClientId(session), sequence } = version.by;
        let session = self.writes.get(session as usize)?;
        let sent = (*session.get(sequence.checked_sub(1)? as usize)?)?;
        (sent.key == key && sent.value == version.value).then_some(sent.write)
    }

    /// Maps the `versions` in the answer to a get to the writes that created them.
    ///
    /// A version that no client has sent violates `regular`, but such violations are usually only
    /// counted. So it is also reported under `unique-dots`, which fails the run. That property
    /// fits, because the version has the id of a different write, or of no write.
    pub(crate) fn read(
        &mut self,
        key: u32,
        versions: impl IntoIterator<Item = Version>,
        now: Time,
    ) -> Vec<Write> {
        let mut writes = Vec::new();
        for version in versions {
            if let Some(write) = self.write(key, version) {
                writes.push(write);
                continue;
            }
            let what =
                format!("a get of {} returns what {} has not sent", name_of(key), version.by);
            self.wrong(Property::Regular, now, what.clone());
            self.wrong(Property::UniqueDots, now, what);
        }
        writes
    }

    /// Checks one change on a node's disk. `reaps` is true if the removal of a tombstone caused the
    /// change. Returns the changed key if some disk still has an overwritten write of that key. The
    /// caller must then merge all copies of the key, and check that the write has not come back.
    pub(crate) fn changed(&mut self, change: &Change, reaps: bool, now: Time) -> Option<u32> {
        let key = number_of(&change.key)?;
        if let Some(object) = change.removed.as_ref().filter(|_| reaps) {
            let tombstones = object.siblings().filter(|written| written.value.is_none());
            for write in self.writes(key, tombstones.map(Version::of)) {
                self.history.reap(write);
            }
        }
        self.look_at_dots(key, change, now);
        if !self.attempts.is_empty() {
            self.look_at_attempts(change, now);
        }
        let new = self.writes_beyond(key, &change.before, &change.after);
        new.iter().for_each(|write| self.history.hold(*write));
        let gone = self.writes_beyond(key, &change.after, &change.before);
        gone.iter().for_each(|write| self.history.release(*write));
        if change.after.len() > 1 {
            self.look_at_siblings(key, change, now);
        }
        if !gone.is_empty() {
            self.look_for_losses(key, now);
        }
        self.history.holds_replaced(key).then_some(key)
    }

    pub(crate) fn merged(&mut self, key: u32, object: &Object, now: Time) {
        let all = self.writes(key, object.siblings().map(Version::of));
        let back = self.history.merged(key, &all).len();
        if back > 0 {
            let what = format!("{back} overwritten writes of {} are back", name_of(key));
            self.wrong(Property::NoResurrection, now, what);
        }
    }

    /// Whether the object `copy` contains, for each of `writes`, that write or a write that
    /// replaced it.
    pub(crate) fn preserves(&self, key: u32, copy: Option<&Object>, writes: &[Write]) -> bool {
        let siblings = copy.into_iter().flat_map(Object::siblings).map(Version::of);
        self.history.covers(key, &self.writes(key, siblings), writes)
    }

    fn look_at_dots(&mut self, key: u32, change: &Change, now: Time) {
        for (dot, by) in &change.dots {
            let first = *self.dots.entry((key, *dot)).or_insert(*by);
            if first != *by {
                let what = format!("{dot} of {} names {first} and {by}", change.key);
                self.wrong(Property::UniqueDots, now, what);
            }
        }
    }

    fn look_at_siblings(&mut self, key: u32, change: &Change, now: Time) {
        let siblings = self.writes(key, change.after.iter().copied()).len();
        let distinct = self.writes_beyond(key, &[], &change.after);
        if distinct.len() < siblings || self.history.has_order_within(&distinct) {
            let names: Vec<String> = change.after.iter().map(|it| it.by.to_string()).collect();
            let what = format!("{} beside each other, of {}", names.join(" and "), change.key);
            self.wrong(Property::NoFalseConcurrency, now, what);
        }
    }

    fn look_for_losses(&mut self, key: u32, now: Time) {
        let lost = self.history.take_lost(key).len();
        if lost > 0 {
            let what = format!("{lost} acknowledged writes of {}", name_of(key));
            self.wrong(Property::NoLostWrite, now, what);
        }
    }

    /// Checks `returned`, the writes that a get has returned. For `monotonic-reads`, compares them
    /// with `read`, the session's previous read. For `read-your-writes`, compares them with `own`,
    /// the session's acknowledged writes. Also checks `regular`, and returns whether it holds.
    pub(crate) fn answered(
        &mut self,
        (key, begun): (u32, &Begun),
        returned: &[Write],
        read: &[Write],
        own: &[Write],
        now: Time,
    ) -> bool {
        let covers = |writes| self.history.covers(key, returned, writes);
        let is_regular = self.history.is_regular(key, begun, returned);
        let judged = [
            (Property::ReadYourWrites, covers(own)),
            (Property::MonotonicReads, covers(read)),
            (Property::Regular, is_regular),
        ];
        for (property, holds) in judged {
            if !holds {
                self.wrong(property, now, format!("a get of {}", name_of(key)));
            }
        }
        is_regular
    }

    pub(crate) fn wrong(&mut self, property: Property, at: Time, what: String) {
        let first = Violation { runs: 1, times: 0, seed: 0, at_ms: at.ms(), what };
        self.wrongs.entry(property).or_insert(first).times += 1;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use dynamo_protocol::ids::NodeId;
    use dynamo_protocol::versions::{Actor, Epoch, Incarnation};

    /// Returns the properties that this history violates: A client puts "v" under key 0. A node
    /// instead stores `value` under `key`, with the put's request id. The node acknowledges the
    /// put, and returns the stored version to a get of `key`.
    fn violated_by_storing(key: u32, value: Option<&str>) -> Vec<Property> {
        let (id, now) = (RequestId { client: ClientId(1), sequence: 1 }, Time(0));
        let mut judge = Judge::new(2, false);
        let write = judge.call(Version::new(id, Some(&"v".into())), 0, &[]);
        let stored = Version::new(id, value.map(Value::from).as_ref());
        let change = Change { key: name_of(key), after: vec![stored], ..Change::default() };
        judge.changed(&change, false, now);
        judge.acknowledge(0, write, now);
        judge.read(key, [stored], now);
        judge.wrongs.into_keys().collect()
    }

    #[test]
    fn a_version_is_a_write_only_with_its_key_and_its_value() {
        assert_eq!(violated_by_storing(0, Some("v")), []);
        for (key, value) in [(0, None), (0, Some("w")), (1, Some("v"))] {
            let all = [Property::NoLostWrite, Property::UniqueDots, Property::Regular];
            assert_eq!(violated_by_storing(key, value), all, "{key} {value:?}");
        }
    }

    /// Calls the `unique-dots` check directly, with two writes that have the same id (dot). No
    /// simulation setup can cause this bug. Only the model checker can inject it.
    #[test]
    fn a_dot_that_names_two_writes_is_reported() {
        let (client, node) = (ClientId(1), NodeId(0));
        let [first, second] = [1, 2].map(|sequence| RequestId { client, sequence });
        let actor = Actor { node, incarnation: Incarnation(1), epoch: Epoch(1) };
        let dot = |counter| Dot { actor, counter };
        let mut judge = Judge::new(2, false);
        let mut wrongs = |key, counter, by: RequestId| {
            let dots = vec![(dot(counter), by)];
            judge.changed(&Change { key: name_of(key), dots, ..Change::default() }, false, Time(0));
            judge.wrongs.get(&Property::UniqueDots).map_or(0, |wrong| wrong.times)
        };
        assert_eq!(wrongs(0, 1, first), 0);
        assert_eq!(wrongs(0, 1, first), 0, "a copy of it");
        assert_eq!(wrongs(0, 2, second), 0, "another dot");
        assert_eq!(wrongs(1, 1, second), 0, "of another key");
        assert_eq!(wrongs(0, 1, second), 1);
    }
}
