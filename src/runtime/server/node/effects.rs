//! Passes an input to the protocol core, and carries out the effects that it returns: queues
//! frames, sets timers, and counts the events that the core reports.

use super::Server;
use crate::names::debugged;
use dynamo_protocol::door::{Delay, Effect, Effects, Ignored, Input, Note, Timer};
use dynamo_protocol::message::{AnyLayout, Message, SameLayout};
use dynamo_transport::counters;

impl Server {
    /// Passes one input to the core, and carries out the resulting effects.
    pub fn step(&mut self, input: Input) {
        self.base.observed.inputs += 1;
        self.background.scans.charge(&self.base, &input);
        let checks_disk =
            matches!(input, Input::Verify { .. }) || self.base.endpoint.alias.is_none();
        let effects = self.base.node.handle(input);
        if checks_disk {
            self.aliases.renew(&mut self.base);
        }
        // Note new writes now: the driver may commit before the next input, resetting `has_news`.
        self.rollback.is_behind |= self.base.node.store().has_news();
        self.follow_membership();
        let done = self.background.offers.follow(&effects.0);
        self.perform(effects);
        for home in done {
            self.base.admission.has_backlog();
            self.base
                .timers
                .bring_forward(Timer::Handoff(home), self.base.now.at + self.base.admission.pause);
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
                        self.base.delays.pulls(to, (view, message.clone()));
                        // The core asks `to` for a page of missing data. The exchange timer repeats
                        // this request if no answer comes, so restart that timer now.
                        if self.base.timers.cancel(Timer::Exchange(to)) {
                            self.set_timer(Timer::Exchange(to), Delay::Exchange);
                        }
                    }
                    if let Message::AnyLayout(AnyLayout::AskMark { .. }) = message {
                        self.reception.asked.insert(to);
                    }
                    self.watch_size(&message);
                    self.background.inflow.watch_sent(&self.base, to, &message);
                    let frame = self.background.outlines.frame_for(&self.base, to, view, message);
                    let addressee = self.aliases.send_first_copy(&mut self.base, to, &frame);
                    self.repeats.sent(to, addressee, frame, self.base.now.at);
                }
                Effect::Reply { id, answer } => self.reply(id, answer),
                Effect::SetTimer { timer: Timer::Gossip(peer), .. } => self.gossip.add(peer),
                Effect::CancelTimer(Timer::Gossip(peer)) => _ = self.gossip.remove(peer),
                Effect::SetTimer { timer, delay } => self.set_timer(timer, delay),
                Effect::CancelTimer(timer) => _ = self.base.timers.cancel(timer),
                Effect::Note(note) => self.note(note),
            }
        }
    }

    pub(super) fn set_timer(&mut self, timer: Timer, delay: Delay) {
        let mut length = self.base.length_of(timer, delay);
        if delay == Delay::Settle {
            length = self.background.scans.pause(&mut self.base, length);
        }
        self.base.timers.set(timer, self.base.now.at + length);
    }

    fn note(&mut self, note: Note) {
        self.base.endpoint.counters.count(counters::of_note(note));
        tracing::debug!("{}", debugged(&note, self.base.node.membership()));
        match note {
            Note::OldDisk => {
                self.base.observed.old_disks += 1;
                self.tell_old_disk();
            }
            Note::Reaped => self.base.observed.reaped += 1,
            Note::Imported => self.base.observed.imported += 1,
            Note::Refilled(_) | Note::Dropped | Note::Rehomed(_) => self.background.pages.end_era(),
            Note::Suspects(node) => {
                self.monitor.confirmations.take_back(node);
                self.aliases.forget(node);
            }
            Note::Ignored(Ignored::OtherCluster) => self.base.observed.other_cluster = true,
            _ => {}
        }
    }

    pub(super) fn warn_of_other_cluster(&mut self) {
        let has_met =
            self.base.observed.other_cluster || self.base.endpoint.has_met_other_cluster();
        if has_met && !std::mem::replace(&mut self.base.observed.has_warned_of_other_cluster, true)
        {
            tracing::warn!(
                "a node of another cluster sends messages, or a client of one: make [cluster] and [[nodes]] the same \
                 in the files of all nodes, and check the addresses"
            );
        }
    }

    /// Handles a peer's report that this node's disk is an old backup, and logs a warning. With
    /// `reap = "on"` there is no warning here, because the node stops with an error instead.
    fn tell_old_disk(&mut self) {
        // The core has dropped all pending client requests, as in a crash, so stop counting them.
        self.base.admission.end_all();
        self.base.has_lost_disk = true;
        if !self.base.config.settings().reap {
            tracing::warn!(
                "the data of {} is a restored copy, or new in place of a lost one: another node knows that {0} has answered for more. It keeps its \
                 objects, but its copies count for reads only when it has merged those of the \
                 other nodes",
                self.base.me.name
            );
        }
    }
}
