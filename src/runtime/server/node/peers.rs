//! Handles peers that may be down.

use super::Server;
use super::closing::FAREWELL;
use dynamo_protocol::door::{Delay, Effect, Input, Note, Timer};
use dynamo_protocol::ids::NodeId;
use dynamo_protocol::message::{Message, SameLayout};
use dynamo_transport::codec::Frame;
use rand_xoshiro::rand_core::Rng as _;
use std::collections::BTreeMap;
use std::net::SocketAddr;

impl Server {
    /// Pings a suspected node, and sets the timer for the next ping. The core sends requests to
    /// that node again only after it answers. If the core retried with client requests instead,
    /// they would time out while the node is still down. If the node has left the cluster, the
    /// suspicion ends without a ping.
    pub(super) fn ask_suspect(&mut self, node: NodeId) {
        if self.node.membership().is_some_and(|known| !known.has(node)) {
            return self.end_suspicion(node);
        }
        let nonce = self.random.next_u64();
        self.retries.insert(node, nonce);
        self.send(node, &Frame::Ping { nonce });
        self.set_timer(Timer::Retry(node), Delay::Retry);
    }

    pub(super) fn pong(&mut self, address: SocketAddr, nonce: u64, node: NodeId) {
        let heartbeat = self.detector.age_of(nonce, self.now.at);
        let is_expected =
            heartbeat.is_some() || nonce == FAREWELL || self.retries.get(&node) == Some(&nonce);
        if !is_expected || !self.book.of(node).contains(&address) {
            return self.endpoint.counters.count("refused-unexpected");
        }
        let was_silent = self.is_silent(node);
        self.heard(node);
        self.detector.found.insert(node);
        self.count_pong(node);
        // The pong to a heartbeat ends a suspicion only if missed heartbeats have caused it. A node
        // that is suspected because a request timed out may answer heartbeats, and still be too
        // slow, or its disk too full, to serve requests.
        match heartbeat {
            Some(round_trip) => {
                self.detector.distances.measured(node, round_trip);
                self.repeats.confirmed(node, self.now.at - round_trip, self.now.at);
                if was_silent {
                    self.end_suspicion(node);
                }
            }
            None if nonce == FAREWELL => self.closing.replied(node),
            None => self.end_suspicion(node),
        }
    }

    pub(super) fn end_suspicion(&mut self, node: NodeId) {
        self.retries.remove(&node);
        self.timers.cancel(Timer::Retry(node));
        self.step(Input::Timer(Timer::Retry(node)));
    }
}

/// For each node to which hints were handed off, how many hints of the latest batch it has not
/// confirmed yet.
///
/// The core sends a node one batch of hints each time the handoff timer fires. Once that node has
/// confirmed the whole batch, the server fires the timer early. The timer runs to its normal end
/// only if the node does not answer or a message is lost.
#[derive(Debug, Default)]
pub(super) struct Offers(BTreeMap<NodeId, usize>);

impl Offers {
    /// Counts the hints that `effects` send to their owners, and those that the owners have
    /// confirmed. Returns the owners that have now confirmed their whole batch.
    pub(super) fn follow(&mut self, effects: &[Effect]) -> Vec<NodeId> {
        let mut offered: BTreeMap<NodeId, usize> = BTreeMap::new();
        let mut done = Vec::new();
        for effect in effects {
            match effect {
                Effect::Send {
                    to,
                    message: Message::SameLayout(SameLayout::Handoff { .. }),
                    ..
                } => {
                    *offered.entry(*to).or_default() += 1;
                }
                Effect::Note(Note::ReleasedHint(home)) => {
                    let left = self.0.get(home).map_or(0, |left| left.saturating_sub(1));
                    if left > 0 {
                        self.0.insert(*home, left);
                    } else if self.0.remove(home).is_some() {
                        done.push(*home);
                    }
                }
                _ => {}
            }
        }
        // Replace each owner's count of unconfirmed hints, and do not add to it. A new batch
        // includes the hints of the previous batch that are still unconfirmed.
        self.0.extend(offered);
        done
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use dynamo_protocol::ids::Key;
    use dynamo_protocol::versions::Versioning;

    #[test]
    fn a_home_is_done_when_its_whole_batch_is_released() {
        let (home, other, mut offers) = (NodeId(1), NodeId(2), Offers::default());
        let object = Versioning::Dotted.empty_object();
        let message = Message::SameLayout(SameLayout::Handoff { key: Key::from("k"), object });
        let offer = |to| Effect::Send { to, view: Default::default(), message: message.clone() };
        let released = [Effect::Note(Note::ReleasedHint(home))];
        let mut follow = |effects: &[Effect]| offers.follow(effects);
        assert_eq!(follow(&released), [], "it was dropped for another reason");
        assert_eq!(follow(&[offer(home), offer(home), offer(home), offer(other)]), []);
        assert_eq!(follow(&released), []);
        // Two of the three hints are offered again, because their answers were lost.
        assert_eq!(follow(&[offer(home), offer(home)]), []);
        assert_eq!(follow(&released), []);
        assert_eq!(follow(&released), [home]);
        assert_eq!(follow(&released), []);
    }
}
