//! Paces the background scans of the store: the cleanup after a layout change, and the rebuild of
//! the indexes.
//!
//! A scan pauses between its batches, so that it does not slow clients down. But clients can add
//! keys ahead of the scan, and the scan must still end. So writes speed it up: whenever they have
//! added half a batch of data, the next batch runs at once. This is safe, because the checked model
//! lets a timer fire at any time.

use crate::node::base::Base;
use dynamo_protocol::door::{Input, Timer};
use dynamo_protocol::limits::BATCH_BYTES;
use dynamo_protocol::limits::SETTLE_BATCH;
use dynamo_protocol::message::{AnyLayout, Message, Operation};
use std::time::Duration;

/// On a node without client requests, a scan pauses only once in this many batches.
const IDLE_BATCHES: u64 = 64;

/// A timer of this length fires in the next event-loop iteration, after the socket is read.
const NEXT_TURN: Duration = Duration::from_micros(1);

#[derive(Debug, Default)]
pub(crate) struct Scans {
    /// The number of times that the scan's timer has fired. Each time starts one batch.
    pub(crate) batches: u64,
    /// The scan work that recent writes have added, in bytes (see `weight`). The scan runs extra
    /// batches to pay off this debt.
    debt: usize,
}

/// Estimates how much work `input` adds to a running scan, in bytes. Each record that the input may
/// create counts with the size of its values plus a fixed overhead, but at most as one full batch.
fn weight(input: &Input) -> usize {
    let of_record =
        |value_bytes: usize| (value_bytes + BATCH_BYTES / SETTLE_BATCH).min(BATCH_BYTES);
    match input {
        Input::Client { request, .. }
        | Input::Peer { message: Message::AnyLayout(AnyLayout::Forward(request)), .. } => {
            match &request.operation {
                Operation::Put { value, .. } => {
                    of_record(value.as_ref().map_or(0, |value| value.0.len()))
                }
                Operation::Get => 0,
            }
        }
        Input::Peer { message, .. } if !message.is_answer() => {
            message.objects().map(|(_, object)| of_record(object.value_bytes())).sum()
        }
        Input::Import { object, .. } => of_record(object.value_bytes()),
        _ => 0,
    }
}

impl Scans {
    /// Returns how long the background scan pauses before its next batch. `usual` is the value of
    /// the setting `settle-ms`.
    pub(crate) fn pause(&self, base: &mut Base, usual: Duration) -> Duration {
        let mut pause = usual;
        if base.node.is_settling() {
            base.admission.has_backlog();
            pause += base.admission.pause;
        }
        let is_idle = base.admission.pause.is_zero() && base.node.pending().next().is_none();
        if is_idle && !self.batches.is_multiple_of(IDLE_BATCHES) {
            pause = pause.min(NEXT_TURN);
        }
        pause
    }

    pub(crate) fn charge(&mut self, base: &Base, input: &Input) {
        if (base.node.is_settling() || base.node.is_sweeping()) && !base.is_replaying() {
            self.debt += weight(input);
        }
    }

    /// Returns the input that runs an extra batch of the background scan, if one is due. That is so
    /// for each half batch of data that writes have added, so the scan advances faster than the store
    /// grows.
    pub(crate) fn extra_batch(&mut self, base: &mut Base) -> Option<Input> {
        while let Some(rest) = self.debt.checked_sub(BATCH_BYTES / 2) {
            self.debt = rest;
            if base.timers.cancel(Timer::Settle) {
                return Some(Input::Timer(Timer::Settle));
            }
        }
        None
    }
}
