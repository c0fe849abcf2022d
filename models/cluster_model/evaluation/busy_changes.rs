//! Applies the events of a layout change to copies of a node that has an open request.
//!
//! In a random run, a request is rarely open just when its node enters a stage or gets a command.
//! So the branches that restart requests in a new layout would hardly be tested.

use crate::rules::ClusterModel;
use crate::state::event::Event;
use crate::state::{Envelope, Hashed, Host};
use dynamo_proofs::NodeStep;
use dynamo_protocol::door::Ambient;
use dynamo_protocol::inspect::stale_cache;
use dynamo_protocol::membership::Command;
use dynamo_protocol::message::AnyLayout;

/// The maximum number of confirmations that `breach_in_a_change` delivers to one copy of a node. A
/// confirmation is a peer's gossip that it has finished the current stage of a layout change. This
/// number is enough for all stages of a change.
const MAX_CONFIRMATIONS: usize = 24;

impl ClusterModel {
    /// Applies the events of the layout change in progress to copies of `host`, and describes the
    /// first invariant that an event breaks. The events are the operator's commands, and all
    /// confirmations that the node awaits. Does nothing unless the node has an open request.
    pub(super) fn breach_in_a_change(&self, host: &Host) -> Option<String> {
        let node = host.up().filter(|node| node.pending().next().is_some())?;
        node.membership()?.change()?;
        let declarations = node.awaited().into_iter().map(Command::Down);
        for command in declarations.chain([Command::Abort]) {
            if node.check_command(&command).is_ok()
                && let Err(breach) = self.step_of_copy(host, &Event::Commands(vec![command]))
            {
                return Some(format!("an operator's command {breach}"));
            }
        }
        let mut copy = host.clone();
        for _ in 0..MAX_CONFIRMATIONS {
            let node = copy.up().filter(|node| node.pending().next().is_some())?;
            let from = node.awaited().into_iter().find(|peer| *peer != node.id())?;
            let digest = node.membership()?.digest();
            let message = AnyLayout::Gossip { digest, done: true, asks: false }.into();
            let (to, view) = (node.id(), node.view());
            let gossip = Envelope::new(from, to, view, message);
            let event = Event::Message(Hashed::new(gossip), Ambient::default());
            match self.step_of_copy(&copy, &event) {
                Ok(after) => copy = after,
                Err(breach) => return Some(format!("the confirmation of {from} {breach}")),
            }
        }
        None
    }

    /// Returns a copy of `host` after `event`, or the invariant that this step breaks.
    fn step_of_copy(&self, host: &Host, event: &Event) -> Result<Host, String> {
        let mut copy = host.clone();
        let effects = &copy.take(self.variant(), event).unwrap_or_default();
        let (Some(before), Some(after)) = (host.up(), copy.up()) else { return Ok(copy) };
        let (input, writes) = (&event.inputs()[0], &copy.disk().writes_since(host.disk()));
        if let Some(breach) = (NodeStep { before, input, effects, writes, after }).breach() {
            return Err(breach.to_string());
        }
        let was_idle = self.idle_work(host);
        if let Some(work) = self.idle_work(&copy).iter().find(|work| !was_idle.contains(work)) {
            return Err(work.breach().to_string());
        }
        if let Some(cache) = stale_cache(after) {
            return Err(format!("caches {cache} wrongly"));
        }
        Ok(copy)
    }
}
