//! Re-executes a node from its journal, step by step. Memory use does not grow with the length of
//! the journal.

pub use crate::journal::answers::Mismatch;
pub use crate::journal::observer::JournalStep;

use crate::journal::answers::{Content, RecordedStore};
use crate::journal::format::{Checkpoint, Header, TURN_BYTES};
use crate::journal::known::RecordCache;
use crate::journal::observer::{Observer, Replayed};
use crate::journal::recorder::KNOWN_BYTES;
use crate::journal::segment::{SkipReason, Turn};
use dynamo_protocol::config::Config;
use dynamo_protocol::door::{Input, Start};
use dynamo_protocol::ids::RequestId;
use dynamo_protocol::node::Node;
use dynamo_protocol::store::RecordKey;
use std::sync::Arc;
use xxhash_rust::xxh3::xxh3_64;

/// A step at which the recorded node and the re-executed core differ.
#[derive(Debug)]
pub struct Difference {
    /// How the node and the core differ.
    pub what: Mismatch,
    /// The step, with the effects and writes of the re-executed core.
    pub step: JournalStep,
    /// The node's unfinished requests: first the list before the step, then the list after it.
    pub pending: [Vec<RequestId>; 2],
    /// The records that the step has read from the store.
    pub reads: Vec<(RecordKey, Content)>,
}

/// A node that is re-executed from its journal.
pub struct Replay {
    run: u64,
    config: Arc<Config>,
    node: Node<RecordedStore>,
    inputs: u64,
    time_us: u64,
    /// The hash of the node's memory at the end of the current iteration; 0 if it is not known.
    memory: u64,
    /// The store's last commit.
    commit: u64,
    /// The number of the last commit that is known to be synced to disk.
    durable: u64,
    /// A mismatch to report later: the node restarted with a store that had lost a synced commit.
    /// The replay reports it at the node's `Start` input, unless that input shows that the node
    /// detected the loss.
    lost: Option<Mismatch>,
}

impl Replay {
    /// Restores the node from the checkpoint at the start of a segment. Fails if this build's core
    /// cannot load that state or configuration.
    pub fn new(header: &Header, from: &Checkpoint) -> Result<Replay, SkipReason> {
        let store = RecordedStore::new(from.membership.as_ref());
        let other_core = || SkipReason::OtherCore(header.core.clone());
        let config = header.config().ok_or_else(other_core)?;
        let node = Node::recall(config.clone(), store, &from.memory).ok_or_else(other_core)?;
        let (inputs, commit) = (header.inputs, from.commit);
        let (time_us, memory, durable, lost) = Default::default();
        Ok(Replay { run: header.run, config, node, inputs, time_us, memory, commit, durable, lost })
    }

    /// Continues the replay with the node's next journal file. Returns `Ok(Some(reason))` if the
    /// replay can continue, but has left something unchecked. Either inputs are missing before this
    /// file, or the store could not be compared before and after a restart.
    pub(crate) fn enter(
        &mut self,
        header: &Header,
        from: &Checkpoint,
    ) -> Result<Option<SkipReason>, SkipReason> {
        if self.run == header.run && self.inputs == header.inputs {
            return Ok(None);
        }
        let mut next = Replay::new(header, from)?;
        let skipped = if self.run == header.run {
            Some(SkipReason::Missing(header.inputs.saturating_sub(self.inputs)))
        } else if header.inputs > 0 {
            Some(SkipReason::Missing(header.inputs))
        } else {
            let (durable, found) = (self.durable, from.commit);
            next.durable = durable;
            next.lost = (found < durable).then_some(Mismatch::OldStore { durable, found });
            let is_same = self.commit == from.commit;
            if is_same {
                let known = &mut self.node.store_mut().tape().known;
                std::mem::swap(&mut next.node.store_mut().tape().known, known);
            }
            (!is_same).then_some(SkipReason::OtherCommit)
        };
        *self = next;
        Ok(skipped)
    }

    /// Loads the inputs of one event-loop iteration. [`Replay::step`] then re-executes them.
    pub fn load(&mut self, turn: Turn) {
        (self.time_us, self.memory, self.commit) = (turn.time_us, turn.memory, turn.commit);
        self.node.store_mut().tape().load(turn.bytes, TURN_BYTES);
    }

    /// Re-executes the next input of the loaded iteration. Returns `None` if no input is left.
    ///
    /// # Errors
    /// The step does not match the journal. Later steps cannot be checked.
    pub fn step(
        &mut self,
        observer: &mut dyn Observer,
    ) -> Result<Option<JournalStep>, Box<Difference>> {
        let tape = self.node.store_mut().tape();
        if tape.is_at_end() {
            return Ok(None);
        }
        let input = tape.begin::<Input>();
        let missing = match &input {
            Some(Input::Start(start)) => self.starts(*start),
            Some(_) => None,
            None => Some(Mismatch::Questions),
        };
        let input = input.unwrap_or(Input::Timer(dynamo_protocol::door::Timer::Settle));
        let before: Vec<RequestId> = self.node.pending().collect();
        observer.before(&self.node, &input);
        let effects = self.node.handle(input.clone());
        let tape = self.node.store_mut().tape();
        let mut what = missing.or(tape.end(&effects));
        if tape.is_at_end() {
            if tape.is_durable {
                self.durable = self.commit;
            }
            let is_other = self.memory != 0 && self.memory != xxh3_64(&self.node.memory());
            what = what.or(is_other.then_some(Mismatch::Memory));
        }
        self.inputs += 1;
        let tape = self.node.store_mut().tape();
        let writes = std::mem::take(&mut tape.writes);
        let step =
            JournalStep { number: self.inputs, time_us: self.time_us, input, effects, writes };
        let Some(what) = what else {
            let (buffered, node) = (&std::mem::take(&mut tape.buffered), &self.node);
            let records = &|name: &RecordKey| node.store().before(name);
            observer.after(&Replayed {
                config: &self.config,
                node,
                step: &step,
                records,
                buffered,
            });
            return Ok(Some(step));
        };
        let reads = std::mem::take(&mut tape.reads);
        let pending = [before, self.node.pending().collect()];
        Err(Box::new(Difference { what, step, pending, reads }))
    }

    /// Handles a start of the node's process. After a normal restart the store must be intact, so a
    /// lost commit is returned as a mismatch. After other starts, such as one with an empty disk,
    /// the store may have changed, so the replay discards its cached records.
    fn starts(&mut self, start: Start) -> Option<Mismatch> {
        if matches!(start, Start::Restart { .. }) {
            return self.lost.take();
        }
        self.node.store_mut().tape().known = RecordCache::new(4 * KNOWN_BYTES);
        self.durable = 0;
        None
    }
}
