//! Carries out the effects of the core: queues frames, sets timers, counts notes.

use super::{Shell, chance};
use crate::counters;
use crate::names::debugged;
use crate::wire::codec::Frame;
use dynamo_protocol::door::{Delay, Effect, Effects, Ignored, Note, Timer};
use dynamo_protocol::ids::NodeId;
use dynamo_protocol::message::{AnyLayout, Message};
use std::net::SocketAddr;

/// The events that the shell or its driver acts on. Counters are only for people, and a driver may
/// reset them.
#[derive(Debug, Default)]
pub(super) struct Observed {
    old_disk: bool,
    reaped: u64,
    pub(super) imported: u64,
    /// A message came from another cluster.
    other_cluster: bool,
    /// A message named a member that has another address.
    pub(super) wrong_address: bool,
}

impl Shell {
    /// Whether the driver must stop before it commits or sends: the disk is old and `reap = "on"`,
    /// so deleted values could come back.
    #[doc(hidden)]
    pub fn must_stop(&self) -> bool {
        self.observed.old_disk && self.config.settings().reap
    }

    /// How many tombstones the core has removed since the start.
    #[doc(hidden)]
    pub fn reaped(&self) -> u64 {
        self.observed.reaped
    }

    pub(super) fn perform(&mut self, effects: Effects) {
        for effect in effects {
            match effect {
                // The core answers each message of an earlier stage with the whole membership, some
                // kilobytes. One a turn is enough.
                Effect::Send { to, message: Message::AnyLayout(AnyLayout::News(news)), .. }
                    if !self.told.insert((to, news.digest())) => {}
                Effect::Send { to, view, message } => {
                    self.watch_size(&message);
                    self.watch_outflow(to, &message);
                    let frame = self.frame_for(to, view, message);
                    self.send(to, &frame);
                }
                Effect::Reply { id, answer } => self.reply(id, answer),
                Effect::SetTimer { timer: Timer::Gossip(peer), .. } => self.gossip.add(peer),
                Effect::CancelTimer(Timer::Gossip(peer)) => _ = self.gossip.remove(peer),
                Effect::SetTimer { timer, delay } => self.set_timer(timer, delay),
                Effect::CancelTimer(timer) => _ = self.timers.cancel(timer),
                Effect::Note(note) => self.note(note),
            }
        }
    }

    pub(super) fn set_timer(&mut self, timer: Timer, delay: Delay) {
        let random = &mut self.random;
        let mut length = self.delays.of(&self.node, timer, delay, || chance(random));
        // After a change of the layout each node reads all its records.
        if delay == Delay::Settle && self.node.is_settling() {
            self.admission.has_backlog();
            length += self.admission.pause;
        }
        self.timers.set(timer, self.now.at + length);
    }

    pub(super) fn send(&mut self, to: NodeId, frame: &Frame) {
        let addresses = self.book.of(to);
        if addresses.is_empty() {
            self.endpoint.counters.count("unsendable");
        }
        for address in addresses.iter() {
            self.endpoint.queue(*address, frame, self.now.at);
        }
    }

    pub(super) fn send_to(&mut self, address: SocketAddr, frame: &Frame) {
        self.endpoint.queue(address, frame, self.now.at);
    }

    fn note(&mut self, note: Note) {
        self.endpoint.counters.count(counters::of_note(note));
        tracing::debug!("{}", debugged(&note, self.node.membership()));
        match note {
            Note::OldDisk => {
                self.observed.old_disk = true;
                self.tell_old_disk();
            }
            Note::Reaped => self.observed.reaped += 1,
            Note::Imported => self.observed.imported += 1,
            Note::Suspects(node) => self.confirmations.take_back(node),
            Note::Ignored(Ignored::OtherCluster) if !self.observed.other_cluster => {
                self.observed.other_cluster = true;
                tracing::warn!(
                    "a node of another cluster sends messages: make [cluster] and [[nodes]] the same in the files of \
                     all nodes"
                );
            }
            _ => {}
        }
    }
}
