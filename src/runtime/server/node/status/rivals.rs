//! Remembers *rivals*: peers that use a different layout with the same version number as this node.
//! The cluster is then split into two sides, and `dynamo status` reports that.
//!
//! A split heals as soon as the sides exchange messages, because one of the two layouts wins. The
//! split lasts if messages pass in only one direction.

use crate::node::base::Base;
use dynamo_protocol::ids::NodeId;
use dynamo_protocol::membership::{Membership, View};
use dynamo_protocol::message::{AnyLayout, Message};
use std::collections::BTreeMap;
use std::time::Duration;

/// The maximum number of remembered rivals (peers with a competing layout).
const MAX_RIVALS: usize = 64;

/// How long after its last message a peer with a competing layout is still reported.
const REMEMBER_FOR: Duration = Duration::from_secs(10);

#[derive(Debug)]
struct Rival {
    view: View,
    heard: Duration,
}

#[derive(Debug, Default)]
pub(crate) struct Rivals(BTreeMap<NodeId, Rival>);

impl Rivals {
    /// Records whether the message shows that `from` uses a layout that competes with this node's
    /// layout.
    pub(crate) fn watch(&mut self, base: &Base, from: NodeId, view: View, message: &Message) {
        let (mine, now) = (base.node.view(), base.now.at);
        let loses = |theirs: &Membership| {
            base.node
                .membership()
                .is_some_and(|it| it.is_rival_of(theirs) && it.merge(theirs) == **it)
        };
        let is_loser = matches!(message, Message::AnyLayout(AnyLayout::News(it)) if loses(it));
        let is_beside = view != mine
            && (view.version, view.phase) == (mine.version, mine.phase)
            && View::default().is_before(&mine);
        let earlier = self.0.remove(&from).filter(|it| it.view == view && view != mine);
        if !is_loser && !is_beside && earlier.is_none() {
            return;
        }
        if self.0.len() == MAX_RIVALS {
            self.0.pop_first();
        }
        self.0.insert(from, Rival { view, heard: now });
    }

    /// Returns the peers that have recently used a different layout with the same version number as
    /// this node's layout. Each comes with the view from its message.
    pub(crate) fn recent(&self, base: &Base) -> impl Iterator<Item = (NodeId, View)> + use<'_> {
        let (mine, now) = (base.node.view(), base.now.at);
        let lasts = move |it: &Rival| {
            it.view.version == mine.version
                && it.view.layout != mine.layout
                && now < it.heard + REMEMBER_FOR
        };
        self.0.iter().filter(move |(_, it)| lasts(it)).map(|(node, it)| (*node, it.view))
    }
}
