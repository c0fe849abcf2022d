//! A hook that passes each re-executed step to an external check, such as the comparison with the
//! proved model. This crate is part of a production node, so it must not depend on that check.

use crate::journal::answers::Content;
use dynamo_protocol::config::Config;
use dynamo_protocol::door::{Effects, Input};
use dynamo_protocol::node::Node;
use dynamo_protocol::store::{Record, RecordKey};

/// One input, with the effects and writes that the core produces for it.
#[derive(Debug)]
pub struct JournalStep {
    /// The input's sequence number. The first input after the node's process starts has number 1.
    pub number: u64,
    /// When the event-loop iteration that handled the input ended, in microseconds since 1970.
    pub time_us: u64,
    /// The input that the node handled.
    pub input: Input,
    /// The effects that the core returns for the input.
    pub effects: Effects,
    /// The records written, in order.
    pub writes: Vec<(RecordKey, Content)>,
}

/// A step that matches the journal, with the state around it.
pub struct Replayed<'a> {
    pub config: &'a Config,
    /// The node after the step. Do not read from its store, because each read consumes an entry of
    /// the journal.
    pub node: &'a Node,
    pub step: &'a JournalStep,
    /// Returns the content of a record before the step. A record that the step did not read may be
    /// reported as absent, if the replay has not cached it. That is safe, because the step does not
    /// depend on such a record.
    pub records: &'a dyn Fn(&RecordKey) -> Option<Record>,
    /// The records that the step has written without requiring a sync. A crash can undo these
    /// writes.
    pub buffered: &'a [RecordKey],
}

pub trait Observer {
    /// Called before the node handles `input`.
    fn before(&mut self, _node: &Node, _input: &Input) {}

    /// Called after the node has handled an input, if the result matches the journal.
    fn after(&mut self, _replayed: &Replayed<'_>) {}
}

impl Observer for () {}
