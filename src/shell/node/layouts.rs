//! Starts the rounds of gossip, and follows the membership that the core learns from them.

use super::{Shell, chance, hosts};
use crate::names::named;
use dynamo_protocol::door::{Input, Timer};

/// With fewer members, random gossip ends a stage within about a second.
const MANY_MEMBERS: usize = 16;

impl Shell {
    /// Gossips with one random peer if it is time to gossip.
    pub(super) fn gossip(&mut self) {
        let change = self.node.membership().and_then(|membership| membership.change());
        let random = &mut self.random;
        let pick = |count| ((chance(random) * count as f64) as usize).min(count - 1);
        if let Some(peer) = self.gossip.tick(self.now.at, change.is_some(), pick) {
            self.step(Input::Timer(Timer::Gossip(peer)));
            self.ask_all_awaited();
        }
        self.advance_alone();
    }

    /// The core enters at most one stage of a change for each input, and the only member of a cluster gets no
    /// gossip. So this gives it an input that has no other effect, for each stage that it has finished.
    fn advance_alone(&mut self) {
        while let Some(known) = self.node.membership().filter(|it| it.change().is_some())
            && known.members().all(|member| member.id == self.me.id)
            && self.node.has_done()
        {
            let before = known.digest();
            self.step(Input::Timer(Timer::Gossip(self.me.id)));
            if self.node.membership().is_some_and(|it| it.digest() == before) {
                return;
            }
        }
    }

    /// A stage of a change ends when one node has heard all others. Random gossip alone takes n log n rounds for
    /// that. So in every fourth round, about one node of a large cluster asks all that it still waits for.
    fn ask_all_awaited(&mut self) {
        let members = self.node.ring().nodes().len();
        if members >= MANY_MEMBERS
            && chance(&mut self.random) * 4.0 * (members as f64) < 1.0
            && self.node.has_done()
        {
            for peer in self.node.awaited() {
                self.step(Input::Timer(Timer::Gossip(peer)));
            }
        }
    }

    /// If the membership changed, learns the members' addresses and gossips the news soon.
    pub(super) fn follow_membership(&mut self) {
        let Some(membership) = self.node.membership() else { return };
        let was_inside = self.book.is_inside();
        if self.book.learn(membership) {
            self.endpoint.bind(Some(membership.cluster()));
            tracing::info!(
                "{} knows of {}",
                self.me.name,
                named(&membership.to_string(), Some(membership))
            );
            if was_inside && !self.book.is_inside() {
                tracing::warn!("{} is no longer a member: it refuses requests", self.me.name);
            }
            self.gossip.stir(self.now.at);
            self.follow_hosts();
            self.follow_plan();
        }
        self.book.set_left_with_hints(!self.book.is_inside() && self.has_hints());
        if self.withholds_hints()
            && !std::mem::replace(&mut self.observed.has_warned_of_stale_file, true)
        {
            tracing::warn!(
                "{} has left with hints, but its file has no member where the layout has it: if the hints stay, \
                 correct the addresses in that file and restart it",
                self.me.name
            );
        }
    }

    pub(crate) fn withholds_hints(&self) -> bool {
        // With reaping, a former member sends no hint anyway.
        !self.config.settings().reap && self.book.withholds_hints()
    }

    pub(super) fn follow_plan(&mut self) {
        let staged = self.node.staged();
        if staged.is_empty() {
            self.named.clear();
        }
        self.book.stage(&staged);
        hosts::trust(&self.book, &mut self.endpoint);
    }
}
