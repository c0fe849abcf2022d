//! Counts the hints that are on their way to their owners.

use dynamo_protocol::door::{Effect, Note};
use dynamo_protocol::ids::NodeId;
use dynamo_protocol::message::{Message, SameLayout};
use std::collections::BTreeMap;

/// For each node to which hints were handed off, how many hints of the latest batch it has not
/// confirmed yet.
///
/// The core sends a node one batch of hints each time the handoff timer fires. Once that node has
/// confirmed the whole batch, the server fires the timer early. The timer runs to its normal end
/// only if the node does not answer or a message is lost.
#[derive(Debug, Default)]
pub(crate) struct Offers(BTreeMap<NodeId, usize>);

impl Offers {
    /// Counts the hints that `effects` send to their owners, and those that the owners have
    /// confirmed. Returns the owners that have now confirmed their whole batch.
    pub(crate) fn follow(&mut self, effects: &[Effect]) -> Vec<NodeId> {
        let mut offered = Vec::new();
        let mut done = Vec::new();
        for effect in effects {
            match effect {
                Effect::Send {
                    to,
                    message: Message::SameLayout(SameLayout::Handoff { .. }),
                    ..
                } => offered.push(*to),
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
        for home in &offered {
            self.0.remove(home);
        }
        for home in offered {
            *self.0.entry(home).or_default() += 1;
        }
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
