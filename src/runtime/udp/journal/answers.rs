//! The store that a node uses during replay. It answers each read with the result that the journal
//! recorded for that read.

use crate::journal::format::{ABSENT, END, FULL, NAME, NEXT, PRESENT, ROOM, SAME, encode};
use crate::journal::known::{RecordCache, weight};
use crate::journal::recorder::{KNOWN_BYTES, MAX_KNOWN_RECORD, append};
use dynamo_protocol::door::Effects;
use dynamo_protocol::ids::Key;
use dynamo_protocol::merkle::Hash;
use dynamo_protocol::ring::RangeId;
use dynamo_protocol::store::{Durability, Indexes, Record, RecordKey, Store};
use serde::de::DeserializeOwned;
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::ops::Bound;
use std::sync::Arc;
use xxhash_rust::xxh3::xxh3_64;

/// The content of a record, or `None` if it is absent. The `Arc` avoids copying records with many
/// siblings.
pub type Content = Option<Arc<Record>>;

pub(crate) struct RecordedStore(RefCell<Tape>);

/// The journal data of the event-loop iteration being replayed, and a cache of the node's store.
pub(crate) struct Tape {
    turn: Vec<u8>,
    at: usize,
    /// The latest content of each record.
    pub(crate) known: RecordCache<RecordKey, Content>,
    /// Writes and effects of the current input, encoded.
    outcome: Vec<u8>,
    /// The records that the core has read in the current step.
    pub(crate) reads: Vec<(RecordKey, Content)>,
    /// The records that the core has written in the current step.
    pub(crate) writes: Vec<(RecordKey, Content)>,
    /// The content of each written record before its first write in the current step.
    replaced: BTreeMap<RecordKey, Content>,
    /// The writes of the current step that a crash can undo.
    pub(crate) buffered: Vec<RecordKey>,
    /// Whether the current event-loop iteration has made a durable write: one that must survive a
    /// crash.
    pub(crate) is_durable: bool,
    /// The first mismatch between the replay and the journal. Once it is set, reads from this store
    /// return meaningless results.
    pub(crate) trouble: Option<Mismatch>,
}

impl RecordedStore {
    /// Creates a store whose first read returns `membership`, because a new node begins by reading
    /// its membership record.
    pub(crate) fn new(membership: Option<&Record>) -> RecordedStore {
        let mut turn = Vec::new();
        append(membership, &mut turn);
        RecordedStore(RefCell::new(Tape {
            turn,
            at: 0,
            known: RecordCache::new(4 * KNOWN_BYTES),
            outcome: Vec::new(),
            reads: Vec::new(),
            writes: Vec::new(),
            replaced: BTreeMap::new(),
            buffered: Vec::new(),
            is_durable: false,
            trouble: None,
        }))
    }

    pub(crate) fn tape(&mut self) -> &mut Tape {
        self.0.get_mut()
    }

    /// Returns the content of a record before the current step. `None` means that the record was
    /// absent, or that its content is not known.
    pub(crate) fn before(&self, name: &RecordKey) -> Option<Record> {
        let tape = self.0.borrow();
        let content = tape.replaced.get(name).or_else(|| tape.latest(name));
        content?.as_deref().cloned()
    }
}

impl Tape {
    /// Continues with the inputs of the next iteration, which start at offset `at`.
    pub(crate) fn load(&mut self, turn: Vec<u8>, at: usize) {
        (self.turn, self.at, self.is_durable) = (turn, at, false);
    }

    /// Returns the last known content of a record that the current step has not written. Looks in
    /// the cache first. Large records are not cached, so it then looks in the step's reads.
    fn latest(&self, name: &RecordKey) -> Option<&Content> {
        let read = || self.reads.iter().find(|read| read.0 == *name).map(|read| &read.1);
        self.known.get(name).or_else(read)
    }

    pub(crate) fn is_at_end(&self) -> bool {
        self.at >= self.turn.len()
    }

    pub(crate) fn begin<T: DeserializeOwned>(&mut self) -> Option<T> {
        self.reads.clear();
        self.writes.clear();
        self.replaced.clear();
        self.buffered.clear();
        self.outcome.clear();
        self.decode()
    }

    /// Finishes a replayed step. Compares its effects and writes with those in the journal, and
    /// returns the mismatch, if any.
    pub(crate) fn end(&mut self, effects: &Effects) -> Option<Mismatch> {
        if self.trouble.is_some() {
            return self.trouble.take();
        }
        if self.byte() != Some(END) {
            return Some(Mismatch::Questions);
        }
        encode(effects, &mut self.outcome);
        let hash = self.turn.get(self.at..).and_then(|left| left.first_chunk());
        self.at += size_of::<u64>();
        let is_same = hash == Some(&xxh3_64(&self.outcome).to_le_bytes());
        (!is_same).then_some(Mismatch::Outcome)
    }

    fn byte(&mut self) -> Option<u8> {
        let byte = self.turn.get(self.at).copied();
        self.at += 1;
        byte
    }

    fn decode<T: DeserializeOwned>(&mut self) -> Option<T> {
        let left = self.turn.get(self.at..)?;
        let (value, rest) = postcard::take_from_bytes(left).ok()?;
        self.at = self.turn.len() - rest.len();
        Some(value)
    }

    /// Reads the store's recorded answer for the record `name` from the journal. Returns `None` if
    /// the journal has a different kind of entry at this position.
    fn content(&mut self, name: &RecordKey) -> Option<Content> {
        let content = match self.byte()? {
            SAME => self.known.get(name)?.clone(),
            ABSENT => None,
            PRESENT => Some(Arc::new(self.decode()?)),
            _ => return None,
        };
        let before = self.keep(name, content.clone());
        if let Some(known) = before.filter(|known| !is_same(known, &content)) {
            let answer = content.clone();
            self.trouble = Some(Mismatch::Store { name: name.clone(), known, answer });
        }
        self.reads.push((name.clone(), content.clone()));
        Some(content)
    }

    /// Caches the content of a record, and returns the previous content. Follows the same caching
    /// rules as the recorder that wrote the journal.
    fn keep(&mut self, name: &RecordKey, content: Content) -> Option<Content> {
        match weight(content.as_deref()) {
            bytes @ ..=MAX_KNOWN_RECORD => self.known.set(name.clone(), bytes, content),
            _ => self.known.forget(name),
        }
    }

    /// Returns `answer` unchanged, and records a mismatch if it is `None`. `None` means that the
    /// replayed node read something that the recorded node did not read.
    fn or_note<T>(&mut self, answer: Option<T>) -> Option<T> {
        if answer.is_none() && self.trouble.is_none() {
            self.trouble = Some(Mismatch::Questions);
        }
        answer
    }

    fn next(&mut self) -> Option<Option<(RecordKey, Record)>> {
        match self.byte()? {
            ABSENT => Some(None),
            NEXT => {
                let name = self.decode()?;
                let record = self.content(&name)??;
                Some(Some((name, Record::clone(&record))))
            }
            _ => None,
        }
    }

    fn write(&mut self, name: &RecordKey, record: Content, durability: Durability) {
        self.is_durable |= durability == Durability::Durable;
        self.buffered.extend((durability == Durability::Buffered).then(|| name.clone()));
        if !self.replaced.contains_key(name) {
            self.replaced.insert(name.clone(), self.latest(name).cloned().flatten());
        }
        self.outcome.push(durability as u8);
        encode(name, &mut self.outcome);
        append(record.as_deref(), &mut self.outcome);
        self.keep(name, record.clone());
        self.writes.push((name.clone(), record));
    }
}

/// Whether two contents of a record are equal, ignoring Merkle trees. Trees are ignored because the
/// journal does not record their updates, and a restart discards them.
fn is_same(known: &Content, now: &Content) -> bool {
    let without_trees = |content: &Content| match content.as_deref() {
        Some(Record::Tree(_)) => None,
        Some(Record::Identity { node, incarnation, versioning, indexes, buffered }) => {
            let (node, incarnation, versioning) = (*node, *incarnation, *versioning);
            let (indexes, buffered) = (Indexes { trees: false, ..*indexes }, *buffered);
            Some(Record::Identity { node, incarnation, versioning, indexes, buffered })
        }
        other => other.cloned(),
    };
    known == now || without_trees(known) == without_trees(now)
}

impl Store for RecordedStore {
    fn get(&self, name: &RecordKey) -> Option<Record> {
        let mut tape = self.0.borrow_mut();
        let answer = tape.content(name);
        tape.or_note(answer).flatten().map(|record| Record::clone(&record))
    }

    fn next(&self, _: Option<&RecordKey>) -> Option<(RecordKey, Record)> {
        let mut tape = self.0.borrow_mut();
        let answer = tape.next();
        tape.or_note(answer).flatten()
    }

    fn skim(&self, _: Bound<&RecordKey>) -> Option<(RecordKey, Option<Record>)> {
        let mut tape = self.0.borrow_mut();
        let answer: Option<Option<RecordKey>> =
            if tape.byte() == Some(NAME) { tape.decode() } else { None };
        Some((tape.or_note(answer)??, None))
    }

    fn put(&mut self, name: RecordKey, record: Record, durability: Durability) {
        self.0.get_mut().write(&name, Some(Arc::new(record)), durability);
    }

    fn remove(&mut self, name: &RecordKey, durability: Durability) {
        self.0.get_mut().write(name, None, durability);
    }

    fn index(&mut self, range: RangeId, key: &Key, hash: Option<Hash>, durability: Durability) {
        encode(&(range, key, hash, durability), &mut self.0.get_mut().outcome);
    }

    fn is_full(&self) -> bool {
        let mut tape = self.0.borrow_mut();
        let answer = tape.byte().filter(|answer| [ROOM, FULL].contains(answer));
        tape.or_note(answer) == Some(FULL)
    }
}

/// How a recorded step differs from its re-execution.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Mismatch {
    /// The recorded node and the re-executed core produced different messages, answers or writes.
    Outcome,
    /// The recorded node and the re-executed core made different reads from the store.
    Questions,
    /// The store returned content that differs from what was last written or read.
    Store {
        /// The record.
        name: RecordKey,
        /// The record's content when it was last written or read.
        known: Content,
        /// The content that the store returned this time.
        answer: Content,
    },
    /// After this step, the recorded node and the re-executed core have different in-memory state.
    Memory,
    /// The node restarted with a store that had lost a synced commit, and the node did not detect
    /// the loss.
    OldStore {
        /// The last durable commit before the restart.
        durable: u64,
        /// The store's last commit after the restart.
        found: u64,
    },
}
