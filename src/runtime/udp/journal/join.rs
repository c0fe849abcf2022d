//! Joins the runs of several nodes into one sequence of steps.
//!
//! The clocks of the nodes need not agree. A step that receives a message is placed after the step
//! that sent that message. Of the steps that are ready, the one with the earliest local timestamp
//! comes first. There is one exception: the server (the layer around the protocol core) sends some
//! gossip that is in no journal. A step that receives such gossip is ordered only by its timestamp.

use crate::journal::format::encode;
use crate::journal::known::{LEAST, RecordCache};
use crate::journal::replay::JournalStep;
use crate::journal::run::JournalEvent;
use dynamo_protocol::door::{Effect, Input, Start};
use dynamo_protocol::ids::NodeId;
use dynamo_protocol::membership::View;
use dynamo_protocol::message::{AnyLayout, Message};
use xxhash_rust::xxh3::xxh3_64;

/// The join remembers at least this many recently sent messages, so that it can match each received
/// message with the step that sent it.
const MESSAGES: usize = 1 << 18;

/// When a node receives a message, the join looks this far ahead in the sender's journal for the
/// step that sent it, in microseconds. If the step is not found by then, it counts as missing. The
/// value must exceed the longest message delay.
const PATIENCE_US: u64 = 10_000_000;

/// An iterator that merges the replayed runs of several nodes into one sequence. Each item is an
/// event together with the index of its node.
pub struct Joined<R> {
    nodes: Vec<Node<R>>,
    sent: RecordCache<u64, ()>,
    pub(crate) unrecorded: Option<Unrecorded>,
}

struct Node<R> {
    id: NodeId,
    run: R,
    /// The next event in this node's run; `None` at the end.
    head: Option<JournalEvent>,
    /// The hash and the sender of the message that the next step receives.
    awaits: Option<(u64, NodeId)>,
}

impl<R: Iterator<Item = JournalEvent>> Joined<R> {
    /// Joins the replayed `runs` of several nodes. A node may receive messages from a sender that
    /// is not in `runs`. Such a step does not wait for a matching send.
    pub fn new(runs: impl IntoIterator<Item = (NodeId, R)>) -> Joined<R> {
        let nodes = runs.into_iter().map(|(id, run)| {
            let mut node = Node { id, run, head: None, awaits: None };
            node.advance();
            node
        });
        Joined {
            nodes: nodes.collect(),
            sent: RecordCache::new(MESSAGES * LEAST),
            unrecorded: None,
        }
    }

    /// Whether the next step of `node` must wait. It must wait if it receives a message that the
    /// sender's replay has not sent yet, but may still send.
    fn waits(&self, node: &Node<R>) -> bool {
        let Some((hash, from)) = node.awaits else { return false };
        let may_send = |sender: &Node<R>| {
            // Do not wait if the sender's next event is a restart. `kill -9` may have lost the end
            // of the sender's journal, including the step that sent this message.
            let patience = if sender.starts_again() { 0 } else { PATIENCE_US };
            sender.id == from
                && sender.head.is_some()
                && sender.time_us() <= node.time_us().saturating_add(patience)
        };
        self.sent.get(&hash).is_none() && self.nodes.iter().any(may_send)
    }

    fn note_sent(&mut self, from: NodeId, step: &JournalStep) {
        for effect in &step.effects.0 {
            if let Effect::Send { to, view, message } = effect {
                self.sent.set(hash(from, *to, view, message), 0, ());
            }
        }
    }
}

impl<R: Iterator<Item = JournalEvent>> Node<R> {
    /// Removes and returns the node's next event, and loads the following event into `head`.
    fn advance(&mut self) -> Option<JournalEvent> {
        let event = std::mem::replace(&mut self.head, self.run.next());
        self.awaits = match &self.head {
            Some(JournalEvent::Step(JournalStep {
                input: Input::Peer { from, view, message, .. },
                ..
            })) if !may_be_from_the_server(message) => {
                Some((hash(*from, self.id, view, message), *from))
            }
            _ => None,
        };
        event
    }

    /// Whether the node's next event is a restart of its process.
    fn starts_again(&self) -> bool {
        let Some(JournalEvent::Step(JournalStep { input: Input::Start(start), .. })) = &self.head
        else {
            return false;
        };
        !matches!(start, Start::Bootstrap { .. })
    }

    fn time_us(&self) -> u64 {
        match &self.head {
            Some(JournalEvent::Step(step)) => step.time_us,
            _ => 0,
        }
    }
}

impl<R: Iterator<Item = JournalEvent>> Iterator for Joined<R> {
    type Item = (usize, JournalEvent);

    fn next(&mut self) -> Option<(usize, JournalEvent)> {
        let left = self.nodes.iter().enumerate().filter(|(_, node)| node.head.is_some());
        // Pick the node with the earliest timestamp among those whose next step does not wait for a
        // message. If all nodes wait, a sending step is missing from the journals, so pick the
        // earliest of all.
        let (at, _) = left.min_by_key(|(_, node)| (self.waits(node), node.time_us()))?;
        let unsent = self.nodes[at].awaits.filter(|(hash, _)| self.sent.get(hash).is_none());
        self.unrecorded = unsent.map(|(_, sender)| {
            let has_ended = self.nodes.iter().any(|it| it.id == sender && it.head.is_none());
            Unrecorded { sender, has_ended }
        });
        let event = self.nodes[at].advance()?;
        if let JournalEvent::Step(step) = &event {
            self.note_sent(self.nodes[at].id, step);
        }
        Some((at, event))
    }
}

/// Returns whether `message` is the kind of gossip that the server (the layer around the protocol
/// core) sends to the founding members by itself. The sender's journal may then have no step that
/// sent it. If the join waited for such a step, the other nodes would run ahead by seconds.
fn may_be_from_the_server(message: &Message) -> bool {
    matches!(message, Message::AnyLayout(AnyLayout::Gossip { done: false, asks: false, .. }))
}

fn hash(from: NodeId, to: NodeId, view: &View, message: &Message) -> u64 {
    let mut bytes = Vec::new();
    encode(&(from, to, view, message), &mut bytes);
    xxh3_64(&bytes)
}

/// Describes a message that a node has received, but for which the join found no sending step
/// in the sender's journal.
#[derive(Clone, Copy)]
pub struct Unrecorded {
    /// The node that sent it.
    pub sender: NodeId,
    /// Whether that node's journal has no further step.
    pub has_ended: bool,
}

impl<R> Joined<R> {
    /// Returns `Some` if the latest event received a message whose sending step was
    /// not found.
    pub fn unrecorded(&self) -> Option<Unrecorded> {
        self.unrecorded
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use dynamo_protocol::door::{Ambient, Effects, Timer};
    use dynamo_protocol::ids::{ClientId, RequestId};

    fn message(sequence: u64) -> (View, Message) {
        let id = RequestId { client: ClientId(1), sequence };
        (View::default(), Message::AnyLayout(AnyLayout::Replicated { id }))
    }

    /// Builds a step that receives the message `hears` and sends the message `tells`, if given.
    /// Each is a pair of the peer's id and a message number.
    fn step(time_us: u64, hears: Option<(u64, u64)>, tells: Option<(u64, u64)>) -> JournalEvent {
        let input = hears.map_or(Input::Timer(Timer::Settle), |(from, sequence)| {
            let ((view, message), ambient) = (message(sequence), Ambient::default());
            Input::Peer { from: NodeId(from), view, message, ambient }
        });
        let effects = tells.map(|(to, sequence)| {
            let (view, message) = message(sequence);
            Effect::Send { to: NodeId(to), view, message }
        });
        let effects = Effects(effects.into_iter().collect());
        JournalEvent::Step(JournalStep { number: 0, time_us, input, effects, writes: Vec::new() })
    }

    fn order(runs: Vec<(u64, Vec<JournalEvent>)>) -> Vec<usize> {
        let runs = runs.into_iter().map(|(id, run)| (NodeId(id), run.into_iter()));
        Joined::new(runs).map(|(at, _)| at).collect()
    }

    #[test]
    fn a_message_is_received_after_it_was_sent_whatever_the_clocks_say() {
        // The clock of node 1 is a second behind.
        let zero =
            || vec![step(1_000_000, None, Some((1, 7))), step(1_000_009, Some((1, 8)), None)];
        let one =
            || vec![step(5, Some((0, 7)), None), step(6, None, Some((0, 8))), step(7, None, None)];
        assert_eq!(order(vec![(0, zero()), (1, one())]), [0, 1, 1, 1, 0]);
        // If the sender's journal is missing, the steps are ordered by their timestamps alone.
        assert_eq!(order(vec![(2, zero()), (1, one())]), [1, 1, 1, 0, 0]);
    }

    #[test]
    fn a_message_that_was_lost_with_its_process_holds_nobody_up() {
        let start = Start::Restart { latest: ClientId(0) };
        let (input, effects) = (Input::Start(start), Effects::default());
        let start = JournalStep { number: 1, time_us: 9, input, effects, writes: Vec::new() };
        let zero = vec![step(1, None, None), JournalEvent::Step(start)];
        let one = vec![step(3, Some((0, 7)), None), step(4, None, None)];
        assert_eq!(order(vec![(0, zero), (1, one)]), [0, 1, 1, 0]);
    }

    #[test]
    fn the_servers_gossip_to_a_founder_does_not_delay_its_receiver() {
        let order_with = |done, asks| {
            let (view, ambient) = (View::default(), Ambient::default());
            let message = AnyLayout::Gossip { digest: view.layout, done, asks }.into();
            let input = Input::Peer { from: NodeId(0), view, message, ambient };
            let effects = Effects::default();
            let hears = JournalStep { number: 0, time_us: 2, input, effects, writes: Vec::new() };
            let zero = vec![step(1, None, None), step(3, None, None)];
            order(vec![(0, zero), (1, vec![JournalEvent::Step(hears)])])
        };
        assert_eq!(order_with(false, false), [0, 1, 0]);
        // Only the protocol core sends gossip with `done` or `asks` set. So the join looks for the
        // sending step, and places the receiving step after it.
        assert_eq!(order_with(true, false), [0, 0, 1]);
        assert_eq!(order_with(false, true), [0, 0, 1]);
    }

    #[test]
    fn a_message_that_no_journal_has_does_not_stop_its_receiver_for_long() {
        let late = PATIENCE_US + 2;
        let zero = vec![step(1, None, None), step(late, None, None), step(late, None, None)];
        let one = vec![step(1, Some((0, 9)), None)];
        assert_eq!(order(vec![(0, zero), (1, one)]), [0, 1, 0, 0]);
    }
}
