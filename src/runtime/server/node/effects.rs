//! Passes an input to the protocol core, and carries out the effects that it returns: queues
//! frames, sets timers, and counts the events that the core reports.

use super::Server;
use super::bulk::Era;
use crate::names::debugged;
use dynamo_protocol::door::{Delay, Effect, Effects, Ignored, Input, Note, Timer};
use dynamo_protocol::ids::NodeId;
use dynamo_protocol::message::{AnyLayout, Message, SameLayout};
use dynamo_transport::codec::Frame;
use dynamo_transport::counters;
use rand_xoshiro::Xoshiro256PlusPlus;
use rand_xoshiro::rand_core::Rng as _;
use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::time::Duration;

/// Records the events that the server or its driver must react to. The node's event counters cannot
/// serve this purpose: they are only for display, and a driver may reset them.
#[derive(Debug, Default)]
pub(super) struct Observed {
    old_disks: u64,
    reaped: u64,
    pub(super) imported: u64,
    /// The period for which the horizons of running scans are valid (`bulk/eras.rs`). Setting it to
    /// `None` makes all scans include the newer records too. The next scan request starts a new
    /// era.
    pub(super) era: Option<Era>,
    /// Whether an operator has confirmed this node's layout.
    pub(super) vouched: bool,
    /// Whether the core has received a layout that belongs to a different cluster.
    pub(super) other_cluster: bool,
    has_warned_of_other_cluster: bool,
    pub(super) has_warned_of_stale_file: bool,
    /// Whether a message has claimed to be from a member but came from the wrong address.
    pub(super) wrong_address: bool,
    /// For each member, the source address and the time of its last request that was dropped
    /// because it came from the wrong address.
    pub(super) dropped: BTreeMap<NodeId, (SocketAddr, Duration)>,
    /// The members whose messages have come from a wrong address since the last call of
    /// `take_misheard`.
    pub(super) misheard: BTreeSet<NodeId>,
}

impl Server {
    /// Whether the node must stop before it commits or sends anything more. This is so if its disk
    /// is an old backup and the cluster removes tombstones (`reap = "on"`). If the node continued,
    /// the backup could bring deleted values back.
    pub fn must_stop(&self) -> bool {
        self.observed.old_disks > 0 && self.config.settings().reap
    }

    /// How many times since the start the core has concluded that its disk is an old backup.
    pub fn old_disks(&self) -> u64 {
        self.observed.old_disks
    }

    /// How many tombstones the core has removed since the start.
    pub fn reaped(&self) -> u64 {
        self.observed.reaped
    }

    /// Passes one input to the core, and carries out the resulting effects.
    pub fn step(&mut self, input: Input) {
        self.inputs += 1;
        self.charge_for_scan(&input);
        let checks_disk = matches!(input, Input::Verify { .. }) || self.endpoint.alias.is_none();
        let effects = self.node.handle(input);
        if checks_disk {
            self.renew_alias();
        }
        // Note new writes now: the driver may commit before the next input, resetting `has_news`.
        self.rollback.is_behind |= self.node.store().has_news();
        self.follow_membership();
        let done = self.offers.follow(&effects.0);
        self.perform(effects);
        for home in done {
            self.admission.has_backlog();
            self.timers.bring_forward(Timer::Handoff(home), self.now.at + self.admission.pause);
        }
        self.deliver_delayed();
    }

    pub(super) fn perform(&mut self, effects: Effects) {
        for effect in effects {
            match effect {
                // Send a membership to the same node at most once per event-loop iteration. A
                // membership has several kilobytes, and the core sends one in reply to every
                // outdated message.
                Effect::Send { to, message: Message::AnyLayout(AnyLayout::News(news)), .. }
                    if !self.told.insert((to, news.digest())) => {}
                Effect::Send { to, view, message } => {
                    if let Message::SameLayout(SameLayout::RefillAsk { .. }) = message {
                        self.delays.pulls(to, (view, message.clone()));
                        // The core asks `to` for a page of missing data. The exchange timer repeats
                        // this request if no answer comes, so restart that timer now.
                        if self.timers.cancel(Timer::Exchange(to)) {
                            self.set_timer(Timer::Exchange(to), Delay::Exchange);
                        }
                    }
                    if let Message::AnyLayout(AnyLayout::AskMark { .. }) = message {
                        self.reception.asked.insert(to);
                    }
                    self.watch_size(&message);
                    self.watch_outflow(to, &message);
                    let frame = self.frame_for(to, view, message);
                    let addressee = self.send_first_copy(to, &frame);
                    self.repeats.sent(to, addressee, frame, self.now.at);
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
        if delay == Delay::Settle {
            length = self.pause_of_scan(length);
        }
        self.timers.set(timer, self.now.at + length);
    }

    pub(super) fn send(&mut self, to: NodeId, frame: &Frame) {
        self.send_addressed(to, to, frame);
    }

    /// Sends `frame` to the member `to`. `addressee` is the receiver's name in the frame's header:
    /// either the member's id or its alias (`src/transport/alias.rs`).
    pub(super) fn send_addressed(&mut self, to: NodeId, addressee: NodeId, frame: &Frame) {
        let addresses = self.book.of(to);
        if addresses.is_empty() {
            self.endpoint.counters.count("unsendable");
        }
        let mut untried = [None; 2];
        if matches!(frame, Frame::Peer { message, .. } if message.is_gossip()) {
            let staged = self.book.staged(to).filter(|_| self.named.contains(&to));
            // Gossip also goes to the member's address in the configuration file, but only while
            // the member does not answer pings. A member sends from the address at which it was
            // last contacted. If that were an outdated address, this node would drop its messages.
            let former = self.book.untried(to).filter(|_| !self.detector.found.contains(&to));
            untried = [former, staged];
        }
        for address in addresses.iter().chain(untried.iter().flatten()) {
            self.endpoint.queue_for((*address, Some(addressee)), frame, self.now.at);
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
                self.observed.old_disks += 1;
                self.tell_old_disk();
            }
            Note::Reaped => self.observed.reaped += 1,
            Note::Imported => self.observed.imported += 1,
            Note::Refilled(_) | Note::Dropped | Note::Rehomed(_) => self.observed.era = None,
            Note::Suspects(node) => {
                self.confirmations.take_back(node);
                self.aliases.forget(node);
            }
            Note::Ignored(Ignored::OtherCluster) => self.observed.other_cluster = true,
            _ => {}
        }
    }

    pub(super) fn warn_of_other_cluster(&mut self) {
        let has_met = self.observed.other_cluster || self.endpoint.has_met_other_cluster();
        if has_met && !std::mem::replace(&mut self.observed.has_warned_of_other_cluster, true) {
            tracing::warn!(
                "a node of another cluster sends messages, or a client of one: make [cluster] and [[nodes]] the same \
                 in the files of all nodes, and check the addresses"
            );
        }
    }
}

/// Returns a random number from [0, 1).
pub(super) fn chance(random: &mut Xoshiro256PlusPlus) -> f64 {
    (random.next_u64() >> 11) as f64 / (1_u64 << 53) as f64
}
