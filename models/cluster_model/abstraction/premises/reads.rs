//! Checks that a final read which the search has left out would only merge.
//!
//! The read begins at each idle node at which the search could have begun it. All other replicas then
//! return one object of the pool, or no object, or stay silent. Its messages go on to premise 1.

use super::Site;
use super::stragglers::late_copies;
use crate::abstraction::Abstraction;
use crate::abstraction::roles::Role;
use crate::packed::premise::{Checked, ensure};
use crate::state::event::Event;
use crate::state::{Envelope, Hashed, Host};
use dynamo_protocol::door::{Effect, Timer};
use dynamo_protocol::ids::NodeId;
use dynamo_protocol::message::{Message, SameLayout};

impl Abstraction {
    pub(super) fn read_only_merges(
        &self,
        site: &Site<'_>,
        read: &Event,
        sent: &mut Vec<Hashed<Envelope>>,
    ) -> Checked {
        let mut asking = site.closure[0].clone();
        let is_idle = asking.up().is_some_and(|node| node.pending().next().is_none());
        let Some(id) = read.request().filter(|_| is_idle) else { return Ok(()) };
        let premise = || format!("a get does more than merge: {} {id}", site.node);
        let is_of_read = |packet: &Envelope| {
            self.role(packet) == Role::Repair
                || matches!(packet.message, Message::SameLayout(SameLayout::Read { .. }))
        };
        let mut take = |host: &mut Host, event: &Event| {
            let mut effects = host.take(self.model().variant(), event).unwrap_or_default();
            effects.0.retain(|effect| !matches!(effect, Effect::Reply { id: to, .. } if *to == id));
            ensure(site.sends(&effects, is_of_read, sent), premise)
        };
        take(&mut asking, read)?;
        let responses =
            late_copies(&asking, id, site.objects).map(|copy| self.arrivals(&asking, &copy));
        for events in responses.chain([Vec::new()]) {
            let mut host = asking.clone();
            for event in &events {
                take(&mut host, event)?;
            }
            // Each timeout may turn to further nodes, and suspects the silent ones.
            let timeouts = self.nodes().map(|_| Timer::Request(id)).chain([Timer::Straggler(id)]);
            let retries = self.nodes().map(|peer| Timer::Retry(NodeId(peer.into())));
            for timer in timeouts.chain(retries) {
                if host.timers.contains(&timer) {
                    take(&mut host, &Event::Timer(timer))?;
                }
            }
            ensure(site.closure.contains(&&host), premise)?;
        }
        Ok(())
    }
}
