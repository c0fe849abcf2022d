//! Checks that a node which cannot trust its disk or its layout, for example after a restart, obeys
//! the restrictions of its recovery state. The last column of the table in
//! `src/protocol/node/base/recovery.rs` lists these restrictions.
//!
//! The checks read the node's records and effects. They do not call the functions with which the
//! core enforces the restrictions, so that a bug in those functions is detected.

use super::work::is_awaited_hint;
use dynamo_protocol::door::{Effect, Effects, Input, Note, Timer};
use dynamo_protocol::ids::{Key, NodeId};
use dynamo_protocol::inspect::Flag;
use dynamo_protocol::inspect::{Unfinished, doubted_with, unfinished};
use dynamo_protocol::message::{Answer, AnyLayout, Message, SameLayout};
use dynamo_protocol::node::Node;
use dynamo_protocol::store::{Missing, Record, RecordKey};

/// One step of a running node.
pub struct NodeStep<'a> {
    pub before: &'a Node,
    pub input: &'a Input,
    pub effects: &'a Effects,
    /// The records that the step has written or removed.
    pub writes: &'a [(RecordKey, Option<Record>)],
    pub after: &'a Node,
}

impl NodeStep<'_> {
    /// Returns a description of the first restriction of the node's recovery state that this step
    /// violates, or `None` if it violates none.
    pub fn breach(&self) -> Option<&'static str> {
        let has_reaped = self.before.settings().reap || self.had(Flag::Reaped);
        if self.before.is_verifying()
            && (self.serves() || self.takes_copy() || self.sent().any(|it| has_copy(it.1)))
        {
            return Some("handles data while the node waits for its neighbours");
        }
        if self.trades_with_silent_neighbour() {
            return Some("exchanges a copy with a silent neighbour while the node is in doubt");
        }
        if self.had(Flag::Unconfirmed) && (self.serves() || (has_reaped && self.takes_copy())) {
            return Some("serves a request or takes a copy while the layout is unconfirmed");
        }
        if self.answers_before_fetching() {
            return Some("answers a read before the node has fetched the key");
        }
        if self.had(Flag::Unfetched) && self.drops_without_hints() {
            return Some("drops an unfetched copy without a hint for each owner");
        }
        let is_hint = |it: &Message| matches!(it, Message::SameLayout(SameLayout::Handoff { .. }));
        if !self.before.is_member()
            && (self.serves() || (has_reaped && self.sent().any(|it| is_hint(it.1))))
        {
            return Some("serves a request or sends a hint while the node is not a member");
        }
        if self.skips_awaited_hint() {
            return Some("hands off hints, but not the one for which the change waits");
        }
        None
    }

    /// Whether a handoff timer fires in this step, but the node does not send the hint that a
    /// layout change is waiting for. `work.rs` checks only that this timer is set. If the timer
    /// never sends that hint, the change cannot end.
    fn skips_awaited_hint(&self) -> bool {
        let (Input::Timer(Timer::Handoff(owner)), node) = (self.input, self.before) else {
            return false;
        };
        if node.is_verifying() || doubted_with(node).contains(owner) {
            return false;
        }
        for work in unfinished(node) {
            if let Unfinished::Scan(RecordKey::Hint { home, key }) = work
                && home == *owner
                && is_awaited_hint(node, home, &key)
            {
                return !self.sent().any(|(to, message)| to == home && message.keys().eq([&key]));
            }
        }
        false
    }

    fn had(&self, flag: Flag) -> bool {
        self.before.store().get(&flag.name(self.before.id())).is_some()
    }

    fn sent(&self) -> impl Iterator<Item = (NodeId, &Message)> {
        self.effects.0.iter().filter_map(|effect| match effect {
            Effect::Send { to, message, .. } => Some((*to, message)),
            _ => None,
        })
    }

    fn serves(&self) -> bool {
        let succeeds = |it: &Effect| {
            matches!(it, Effect::Reply { answer: Answer::Stored { .. } | Answer::Found { .. }, .. })
        };
        let is_request = matches!(self.input, Input::Client { .. });
        (is_request && self.effects.0.iter().any(succeeds))
            || self.after.pending().any(|id| !self.before.is_pending(id))
    }

    fn takes_copy(&self) -> bool {
        let Input::Peer { message, .. } = self.input else { return false };
        has_copy(message) && self.writes.iter().any(|it| matches!(it.1, Some(Record::Object(_))))
    }

    fn trades_with_silent_neighbour(&self) -> bool {
        if let Input::Peer { from, .. } = self.input
            && doubted_with(self.before).contains(from)
            && self.takes_copy()
        {
            return true;
        }
        let silent = doubted_with(self.after);
        self.sent().any(|(to, message)| silent.contains(&to) && has_copy(message))
    }

    fn owners(&self, key: &Key) -> &[NodeId] {
        self.before.ring().preference_list(key).primaries()
    }

    fn answers_before_fetching(&self) -> bool {
        let Input::Peer { message: Message::SameLayout(SameLayout::Read { key, .. }), .. } =
            self.input
        else {
            return false;
        };
        let Some(Record::Refill(refill)) = self.before.store().get(&RecordKey::Refill) else {
            return false;
        };
        let me = self.before.id();
        let down = self.before.layouts().map(|it| it.down).unwrap_or_default();
        let is_left = |it: &NodeId| *it != me && !refill.merged.contains(it) && !down.contains(it);
        refill.missing == Missing::All
            && self.owners(key).contains(&me)
            && self.owners(key).iter().any(is_left)
            && self.sent().any(|it| matches!(it.1, Message::AnyLayout(AnyLayout::Copy { .. })))
    }

    fn drops_without_hints(&self) -> bool {
        if !self.effects.0.contains(&Effect::Note(Note::Dropped)) {
            return false;
        }
        for write in self.writes {
            let (RecordKey::Object(key), None) = write else { continue };
            for &home in self.owners(key) {
                if self.after.store().get(&RecordKey::Hint { home, key: key.clone() }).is_none() {
                    return true;
                }
            }
        }
        false
    }
}

fn has_copy(message: &Message) -> bool {
    message.objects().next().is_some()
}
