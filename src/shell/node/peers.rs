//! What the node does about peers that may be down.

use super::Shell;
use crate::wire::codec::Frame;
use dynamo_protocol::door::{Delay, Effect, Input, Note, Timer};
use dynamo_protocol::ids::NodeId;
use dynamo_protocol::message::{Message, SameLayout};
use rand_xoshiro::rand_core::Rng as _;
use std::collections::BTreeMap;
use std::net::SocketAddr;

impl Shell {
    /// Drops a message that claims to be from a member but comes from the wrong address. Logs a
    /// warning the first time, because the member may really be at that address, and then all its
    /// messages are lost.
    pub(super) fn refuse_address(&mut self, from: NodeId, address: SocketAddr) {
        let is_first = !std::mem::replace(&mut self.observed.wrong_address, true);
        self.endpoint.counters.count("refused-spoofed");
        let member =
            self.node.membership().and_then(|known| known.members().find(|m| m.id == from));
        if let Some(member) = member.filter(|_| is_first) {
            tracing::warn!(
                "messages of {} come from {address}, and are dropped: this node knows it at {}; give it the same address in \
                 the files of all nodes, or use `dynamo admin address`",
                member.name,
                member.address
            );
        }
    }

    /// Pings a suspected node, and sets the timer for the next ping. The core uses the node again
    /// only after it answers. Without the ping, each retry would make client requests time out
    /// while the node is still down.
    pub(super) fn ask_suspect(&mut self, node: NodeId) {
        let nonce = self.random.next_u64();
        self.retries.insert(node, nonce);
        self.send(node, &Frame::Ping { nonce });
        self.set_timer(Timer::Retry(node), Delay::Retry);
    }

    pub(super) fn pong(&mut self, address: SocketAddr, nonce: u64, node: NodeId) {
        let is_expected = nonce == self.detector.nonce || self.retries.get(&node) == Some(&nonce);
        if !is_expected || !self.book.of(node).contains(&address) {
            return self.endpoint.counters.count("refused-unexpected");
        }
        self.heard(node);
        // Only the answer to a retry ping ends a suspicion. The answer to a heartbeat does not,
        // because the suspect may still be too slow, or its disk too full, to serve requests.
        if nonce != self.detector.nonce {
            self.retries.remove(&node);
            self.timers.cancel(Timer::Retry(node));
            self.step(Input::Timer(Timer::Retry(node)));
        }
    }
}

/// For each owner of hints (*home*), the number of hints in the latest handoff batch that it has
/// not confirmed yet.
///
/// The core offers a home one batch of hints at each tick of its handoff timer. The node brings the
/// timer forward as soon as the home has merged a whole batch. So the timer's normal length only
/// matters for a home that does not answer, and for lost messages.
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
        // Overwrite the count: a new batch repeats the previous batch's unconfirmed hints.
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
