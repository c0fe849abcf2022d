//! Checks that each get which the search has skipped, such as the checker's final read, would do no
//! more than a background merge.
//!
//! The check runs the get on each node state where the search skipped it, if that node has no open
//! request. The other replicas then all return the same stored object, or all return nothing, or do
//! not respond. The messages that the get sends are collected for the check that repair only merges
//! (premise 1 in `mod.rs`).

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
            // Fire the request's timeout once for each node, because after each timeout the get may
            // contact further nodes. A timeout also makes the node suspect the peers that have not
            // responded, so fire the retry timers to end these suspicions.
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
