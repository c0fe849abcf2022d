//! Records a node's inputs and their results.
//!
//! A [`Recorder`] sits between a node and its store. It records each input, the answers of the
//! store, and a hash of all writes and effects. [`end_turn`] writes the records of one event-loop
//! iteration to the journal. Call it after the commit and before anything is sent: the journal then
//! contains every write that clients or other nodes may have seen, and nothing that a crash can
//! undo. If an iteration has neither a put nor a write, its record is buffered for a short time
//! ([`crate::journal::files`]).

use crate::journal::files::Files;
use crate::journal::format::{
    ABSENT, Checkpoint, END, FRAME_BYTES, FULL, NAME, NEXT, PRESENT, ROOM, SAME, TURN_BYTES, encode,
};
use crate::journal::known::{Quick, RecordCache, weight};
use dynamo_protocol::door::{Effects, Input};
use dynamo_protocol::ids::{Key, NodeId};
use dynamo_protocol::merkle::{self, Hash};
use dynamo_protocol::message::{Operation, Request};
use dynamo_protocol::node::Node;
use dynamo_protocol::ring::RangeId;
use dynamo_protocol::store::{Durability, Record, RecordKey, Store};
use std::cell::RefCell;
use std::hash::BuildHasher;
use std::io;
use std::ops::Bound;
use std::ops::{Deref, DerefMut};
use xxhash_rust::xxh3::xxh3_64;

/// The size limit of each of the two generations of the recorder's cache, in bytes. A record counts
/// with its approximate full size, although the cache stores only its hash.
///
/// The journal omits the content of a cached record that is read unchanged. The replay's cache is
/// four times as large, so that it still has every omitted record.
pub(crate) const KNOWN_BYTES: usize = 4 << 20;

/// Records larger than this many bytes are not cached.
pub(crate) const MAX_KNOWN_RECORD: usize = KNOWN_BYTES / 4;

/// The interval, in inputs, at which the journal records a hash of the node's in-memory state.
const HASH_EVERY: u64 = 4096;

/// A wrapper around a store that records its reads and writes while a journal is open.
pub struct Recorder<S> {
    store: S,
    tape: Option<RefCell<Tape>>,
}

/// The journal data that is being collected for the current event-loop iteration.
struct Tape {
    files: Files,
    /// Whether the node is handling an input. Store reads at other times, for example for status
    /// requests, are not recorded.
    is_on: bool,
    /// The journal entry (frame) of the current event-loop iteration. It has space for a header,
    /// followed by the inputs recorded so far.
    turn: Vec<u8>,
    /// Writes and effects of the current input.
    outcome: Vec<u8>,
    /// Maps the hash of each record's name to the hash of the record's latest content.
    known: RecordCache<u64, u64>,
    /// Whether this event-loop iteration must go to the journal file at once, without buffering.
    /// True if the iteration writes to the store. Also true if it receives a client's put, because
    /// other nodes may store that put before this node does.
    is_urgent: bool,
    inputs: u64,
    /// When the count of inputs reaches this number, the journal records the next hash of the
    /// node's memory.
    next_hash: u64,
    /// The number of the last store commit that the journal has recorded.
    commit: u64,
}

impl<S> Recorder<S> {
    /// Wraps `store`. Nothing is recorded until a journal is opened.
    pub fn new(store: S) -> Recorder<S> {
        Recorder { store, tape: None }
    }

    fn tape(&self) -> Option<std::cell::RefMut<'_, Tape>> {
        let tape = self.tape.as_ref()?.borrow_mut();
        tape.is_on.then_some(tape)
    }
}

/// Opens a journal for `node`. `commit` is the number of its store's last commit.
pub fn open<S: Store>(node: &mut Node<Recorder<S>>, files: Files, commit: u64) -> io::Result<()> {
    let mut tape = Tape {
        files,
        is_on: false,
        turn: vec![0; FRAME_BYTES + TURN_BYTES],
        outcome: Vec::new(),
        known: RecordCache::new(KNOWN_BYTES),
        is_urgent: false,
        inputs: 0,
        next_hash: HASH_EVERY,
        commit,
    };
    tape.files.begin(&checkpoint(node, commit), 0)?;
    node.store_mut().tape = Some(RefCell::new(tape));
    Ok(())
}

fn checkpoint<S: Store>(node: &Node<Recorder<S>>, commit: u64) -> Checkpoint {
    let membership = node.store().store.get(&RecordKey::Membership);
    Checkpoint { memory: node.memory(), membership, commit }
}

/// Ends an event-loop iteration: appends to the journal everything that was recorded during the
/// iteration. `time_us` is the time in microseconds since 1970, and `commit` is the number of the
/// store's last commit.
///
/// # Errors
/// The journal cannot be written. It ends here, and the node goes on without it.
pub fn end_turn<S: Store>(
    node: &mut Node<Recorder<S>>,
    time_us: u64,
    commit: u64,
) -> io::Result<()> {
    let Some(tape) = node.store_mut().tape.take() else { return Ok(()) };
    let mut tape = tape.into_inner();
    // Also record an iteration that has a commit but no input. A compaction causes such commits.
    let has_committed = std::mem::replace(&mut tape.commit, commit) != commit;
    if has_committed || tape.turn.len() > FRAME_BYTES + TURN_BYTES {
        let hash = if tape.inputs >= tape.next_hash {
            tape.next_hash = tape.inputs + HASH_EVERY;
            xxh3_64(&node.memory())
        } else {
            0
        };
        tape.write(time_us, commit, hash)?;
        if tape.files.is_full() {
            tape.files.begin(&checkpoint(node, commit), tape.inputs)?;
            tape.known = RecordCache::new(KNOWN_BYTES);
        }
    }
    node.store_mut().tape = Some(RefCell::new(tape));
    Ok(())
}

impl Tape {
    fn begin(&mut self, input: &Input) {
        self.is_on = true;
        self.is_urgent |= matches!(
            input,
            Input::Client { request: Request { operation: Operation::Put { .. }, .. }, .. }
        );
        encode(input, &mut self.turn);
    }

    fn end(&mut self, effects: &Effects) {
        self.is_on = false;
        self.is_urgent |= !self.outcome.is_empty();
        encode(effects, &mut self.outcome);
        self.turn.push(END);
        self.turn.extend(xxh3_64(&self.outcome).to_le_bytes());
        self.outcome.clear();
        self.inputs += 1;
    }

    fn write(&mut self, time_us: u64, commit: u64, hash: u64) -> io::Result<()> {
        let head = [time_us, commit, hash].map(u64::to_le_bytes);
        self.turn[FRAME_BYTES..][..TURN_BYTES].copy_from_slice(head.as_flattened());
        let is_urgent = std::mem::take(&mut self.is_urgent);
        self.files.write(&mut self.turn, time_us, is_urgent)?;
        self.turn.truncate(FRAME_BYTES + TURN_BYTES);
        // Shrink the buffer. Otherwise it would stay large forever after one iteration with large
        // values.
        self.turn.shrink_to(KNOWN_BYTES);
        Ok(())
    }

    fn answered(&mut self, name: &RecordKey, record: Option<&Record>) {
        if self.keep(name, record) {
            self.turn.push(SAME);
        } else {
            append(record, &mut self.turn);
        }
    }

    fn wrote(&mut self, name: &RecordKey, record: Option<&Record>, durability: Durability) {
        self.keep(name, record);
        self.outcome.push(durability as u8);
        encode(name, &mut self.outcome);
        append(record, &mut self.outcome);
    }

    /// Caches the hash of a record's content. Returns whether the cache already had the same hash.
    fn keep(&mut self, name: &RecordKey, record: Option<&Record>) -> bool {
        let (hasher, bytes) = (Quick::default(), weight(record));
        let (name, content) = (hasher.hash_one(name), hasher.hash_one(record));
        let before = match bytes {
            ..=MAX_KNOWN_RECORD => self.known.set(name, bytes, content),
            _ => self.known.forget(&name),
        };
        before == Some(content)
    }
}

/// Appends the result of a read to `to`: the tag `PRESENT` and the record, or the tag `ABSENT`.
pub(crate) fn append(record: Option<&Record>, to: &mut Vec<u8>) {
    match record {
        Some(record) => {
            to.push(PRESENT);
            encode(record, to);
        }
        None => to.push(ABSENT),
    }
}

impl<S: Store> Recorder<S> {
    /// Records the result of a `Store::skim`: only the name that the scan has found. Returns that
    /// name without its record. If the node needs the record, it must then read it separately, and
    /// that read is recorded too.
    fn skimmed(
        &self,
        found: Option<(RecordKey, Option<Record>)>,
    ) -> Option<(RecordKey, Option<Record>)> {
        let name = found.map(|(name, _)| name);
        if let Some(mut tape) = self.tape() {
            tape.turn.push(NAME);
            encode(&name, &mut tape.turn);
        }
        Some((name?, None))
    }
}

impl<S: Store> Store for Recorder<S> {
    fn get(&self, name: &RecordKey) -> Option<Record> {
        let record = self.store.get(name);
        if let Some(mut tape) = self.tape() {
            tape.answered(name, record.as_ref());
        }
        record
    }

    fn next(&self, after: Option<&RecordKey>) -> Option<(RecordKey, Record)> {
        let found = self.store.next(after);
        if let Some(mut tape) = self.tape() {
            match &found {
                Some((name, record)) => {
                    tape.turn.push(NEXT);
                    encode(name, &mut tape.turn);
                    tape.answered(name, Some(record));
                }
                None => tape.turn.push(ABSENT),
            }
        }
        found
    }

    fn put(&mut self, name: RecordKey, record: Record, durability: Durability) {
        if let Some(mut tape) = self.tape() {
            tape.wrote(&name, Some(&record), durability);
        }
        self.store.put(name, record, durability);
    }

    fn remove(&mut self, name: &RecordKey, durability: Durability) {
        if let Some(mut tape) = self.tape() {
            tape.wrote(name, None, durability);
        }
        self.store.remove(name, durability);
    }

    fn is_full(&self) -> bool {
        let is_full = self.store.is_full();
        if let Some(mut tape) = self.tape() {
            tape.turn.push(if is_full { FULL } else { ROOM });
        }
        is_full
    }

    fn index(&mut self, range: RangeId, key: &Key, hash: Option<Hash>, durability: Durability) {
        if let Some(mut tape) = self.tape() {
            encode(&(range, key, hash, durability), &mut tape.outcome);
        }
        self.store.index(range, key, hash, durability);
    }

    fn root(&self, range: RangeId) -> Hash {
        // While recording, compute the root hash by reading the Merkle tree's records, so that the
        // journal contains them. A replay can compute the root only from the journal.
        if self.tape.is_some() { merkle::root(self, range) } else { self.store.root(range) }
    }

    fn begins(&mut self, input: &Input) {
        self.store.begins(input);
        if let Some(tape) = &mut self.tape {
            tape.get_mut().begin(input);
        }
    }

    fn ends(&mut self, effects: &Effects) {
        self.store.ends(effects);
        if let Some(tape) = &mut self.tape {
            tape.get_mut().end(effects);
        }
    }

    fn has_news(&self) -> bool {
        self.store.has_news()
    }

    fn skim(&self, from: Bound<&RecordKey>) -> Option<(RecordKey, Option<Record>)> {
        self.skimmed(self.store.skim(from))
    }

    fn fix_horizon(&mut self, reader: NodeId) {
        self.store.fix_horizon(reader);
    }

    fn skim_old(
        &self,
        from: Bound<&RecordKey>,
        reader: NodeId,
    ) -> Option<(RecordKey, Option<Record>)> {
        self.skimmed(self.store.skim_old(from, reader))
    }

    fn names_after(&self, name: &RecordKey, most: usize) -> Vec<RecordKey> {
        self.store.names_after(name, most)
    }
}

/// Gives access to the wrapped store, for commits.
impl<S> Deref for Recorder<S> {
    type Target = S;
    fn deref(&self) -> &S {
        &self.store
    }
}

impl<S> DerefMut for Recorder<S> {
    fn deref_mut(&mut self) -> &mut S {
        &mut self.store
    }
}
