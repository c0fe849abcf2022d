//! Remembers the peers that are on the other side of a split, for `dynamo status`.
//!
//! A split heals as soon as the sides talk. It lasts if messages pass in only one direction, or if
//! the losing side runs a release that cannot give way.

use super::Shell;
use dynamo_protocol::ids::NodeId;
use dynamo_protocol::membership::{Membership, View};
use dynamo_protocol::message::{AnyLayout, Message};
use std::collections::BTreeMap;
use std::time::Duration;

/// The number of peers that are remembered.
const MAX_RIVALS: usize = 64;

/// How long a silent peer counts as a rival.
const REMEMBER_FOR: Duration = Duration::from_secs(10);

/// A node that cannot give way may answer the winning membership with its own, without end. So the
/// core gets a peer's losing membership at most this often.
const ANSWER_EVERY: Duration = Duration::from_millis(100);

#[derive(Debug)]
pub(super) struct Rival {
    view: View,
    heard: Duration,
    answered: Option<Duration>,
}

pub(super) type Rivals = BTreeMap<NodeId, Rival>;

impl Shell {
    /// Records whether `from` is a rival. Returns false if the message must be dropped.
    pub(super) fn watch_rival(&mut self, from: NodeId, view: View, message: &Message) -> bool {
        let (mine, now) = (self.node.view(), self.now.at);
        let loses = |theirs: &Membership| {
            self.node
                .membership()
                .is_some_and(|it| it.is_rival_of(theirs) && it.merge(theirs) == **it)
        };
        let is_loser = matches!(message, Message::AnyLayout(AnyLayout::News(it)) if loses(it));
        let is_beside = view != mine
            && (view.version, view.phase) == (mine.version, mine.phase)
            && View::default().is_before(&mine);
        let earlier = self.rivals.remove(&from).filter(|it| it.view == view && view != mine);
        if !is_loser && !is_beside && earlier.is_none() {
            return true;
        }
        let answered = earlier.and_then(|it| it.answered).filter(|at| now < *at + ANSWER_EVERY);
        if self.rivals.len() == MAX_RIVALS {
            self.rivals.pop_first();
        }
        self.rivals.insert(
            from,
            Rival { view, heard: now, answered: answered.or(is_loser.then_some(now)) },
        );
        !is_loser || answered.is_none() || self.is_replaying()
    }

    /// Returns the peers that were recently heard on a rival layout, with their views.
    pub(super) fn rivals(&self) -> impl Iterator<Item = (NodeId, View)> + '_ {
        let mine = self.node.view();
        let lasts = move |it: &Rival| {
            it.view.version == mine.version
                && it.view.layout != mine.layout
                && self.now.at < it.heard + REMEMBER_FOR
        };
        self.rivals.iter().filter(move |(_, it)| lasts(it)).map(|(node, it)| (*node, it.view))
    }
}
