//! Starts the rounds of gossip, and updates the server when the core learns a new membership.

use crate::names::named;
use crate::node::Server;
use crate::node::base::chance;
use dynamo_protocol::door::{Input, Timer};

/// From this cluster size on, `ask_all_awaited` speeds up layout changes. In a smaller cluster,
/// gossip with random peers finishes a stage of a change within about a second.
const MANY_MEMBERS: usize = 16;

impl Server {
    /// Gossips with one random peer if it is time to gossip.
    pub(crate) fn gossip(&mut self) {
        let change = self.base.node.membership().and_then(|membership| membership.change());
        let random = &mut self.base.random;
        let pick = |count| ((chance(random) * count as f64) as usize).min(count - 1);
        if let Some(peer) = self.gossip.tick(self.base.now.at, change.is_some(), pick) {
            self.step(Input::Timer(Timer::Gossip(peer)));
            self.ask_all_awaited();
        }
        self.advance_alone();
    }

    /// Advances a layout change in a cluster whose only member is this node.
    ///
    /// The core enters at most one stage of a change for each input, and a single member receives
    /// no gossip. So for each finished stage, this function fires a gossip timer for the node
    /// itself. That input has no other effect.
    fn advance_alone(&mut self) {
        while let Some(known) = self.base.node.membership().filter(|it| it.change().is_some())
            && known.members().all(|member| member.id == self.base.me.id)
            && self.base.node.has_done()
        {
            let before = known.digest();
            self.step(Input::Timer(Timer::Gossip(self.base.me.id)));
            if self.base.node.membership().is_some_and(|it| it.digest() == before) {
                return;
            }
        }
    }

    /// Occasionally gossips with all members that are not yet known to have finished the present
    /// stage of a layout change.
    ///
    /// A stage ends when one node knows that all others have finished it. With random gossip alone,
    /// that takes n log n rounds for n members. The probability here is chosen so that about one
    /// node of a large cluster does this in every fourth round.
    fn ask_all_awaited(&mut self) {
        let members = self.base.node.ring().nodes().len();
        if members >= MANY_MEMBERS
            && chance(&mut self.base.random) * 4.0 * (members as f64) < 1.0
            && self.base.node.has_done()
        {
            for peer in self.base.node.awaited() {
                self.step(Input::Timer(Timer::Gossip(peer)));
            }
        }
    }

    /// If the membership changed, learns the members' addresses and gossips the news soon.
    pub(crate) fn follow_membership(&mut self) {
        let Some(membership) = self.base.node.membership() else { return };
        let was_inside = self.base.book.is_inside();
        if self.base.book.learn(membership) {
            self.base.endpoint.bind(Some(membership.cluster()));
            tracing::info!(
                "{} knows of {}",
                self.base.me.name,
                named(&membership.to_string(), Some(membership))
            );
            if was_inside && !self.base.book.is_inside() {
                tracing::warn!("{} is no longer a member: it refuses requests", self.base.me.name);
            }
            // A layout change does not wait for a member that is declared down, so that member's
            // hints may be lost. Treat this like a lost disk.
            self.base.has_lost_disk |= !membership.down().is_empty();
            self.gossip.stir(self.base.now.at);
            self.base.follow_hosts();
            self.base.follow_plan();
        }
        self.base.book.set_left_with_hints(!self.base.book.is_inside() && self.base.has_hints());
        if self.base.withholds_hints()
            && !std::mem::replace(&mut self.base.observed.has_warned_of_stale_file, true)
        {
            tracing::warn!(
                "{} has left with hints, but its file has no member where the layout has it: if the hints stay, \
                 correct the addresses in that file and restart it",
                self.base.me.name
            );
        }
    }
}
