//! Decides whether the replicas agree in a given state. The property `converges` requires that
//! every fair run ends in agreement.

use super::shown::is_outside;
use crate::rules::ClusterModel;
use crate::rules::pruning::LONGEST_CHAT;
use crate::state::{Disk, Host, State};
use dynamo_engine::Goal;
use dynamo_properties::bounded_history::Puts;
use dynamo_protocol::door::Timer;
use dynamo_protocol::ids::{Key, NodeId};
use dynamo_protocol::node::Node;
use dynamo_protocol::store::{Record, RecordKey, Store};
use serde::Serialize;

/// Why the replicas do not agree, ordered from the most to the least informative reason.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Disagreement {
    Refill,
    Layouts,
    Hint,
    Copies,
    Stranded,
    Tombstone,
    Work,
    Fault,
    Message,
}

impl Disagreement {
    pub(crate) fn words(self) -> &'static str {
        match self {
            Disagreement::Refill => "a refill is not finished",
            Disagreement::Layouts => "the members have not settled on one layout",
            Disagreement::Hint => "a hint has not gone home",
            Disagreement::Copies => "the owners hold different copies",
            Disagreement::Stranded => {
                "the owners lack an acknowledged write that another node holds"
            }
            Disagreement::Tombstone => "a tombstone is not reaped",
            Disagreement::Work => "background work finds something to do",
            Disagreement::Fault => "a node is down, cut off or starting",
            Disagreement::Message => "a message is in flight",
        }
    }
}

impl ClusterModel {
    pub(crate) fn agreed(&self, state: &State) -> Goal {
        // `disagreement` also tests `is_quiet`. Testing it first is cheap, and often avoids the
        // slower conditions.
        if self.is_quiet(state) && self.disagreement(state).is_none() {
            let has_a_copy = state.nodes.iter().any(|host| !self.disk(host).copies.is_empty());
            return if has_a_copy { Goal::Met } else { Goal::Vacuous };
        }
        // A lasting fault ends only when the clients have finished. If a client waits for a layout
        // change that the fault blocks, the fault never ends. Convergence is not required in such a
        // run.
        if self.may_be_held_up(state) { Goal::Vacuous } else { Goal::Missed }
    }

    /// Returns the first reason why the replicas do not agree in `state`, or `None` if they agree.
    /// It tests the conditions of agreement that `docs/properties.md` defines.
    pub(crate) fn disagreement(&self, state: &State) -> Option<Disagreement> {
        let serves = |node: &Node<Disk>| node.is_started() && !node.is_verifying();
        if state.far_side != 0 || !state.nodes.iter().all(|host| host.up().is_some_and(serves)) {
            return Some(Disagreement::Fault);
        }
        let mut nodes = state.nodes.iter().filter_map(|host| host.up());
        if nodes.any(|node| node.is_member() && node.is_refilling()) {
            return Some(Disagreement::Refill);
        }
        let hosts = state.nodes.iter().filter(|host| self.hands_off(host));
        let records = || hosts.clone().flat_map(|host| host.disk().records());
        if records().any(|(name, _)| matches!(name, RecordKey::Hint { .. })) {
            return Some(Disagreement::Hint);
        }
        if let Err(why) = self.owners_agree(state) {
            return Some(why);
        }
        let is_tombstone =
            |record: &Record| matches!(record, Record::Object(it) if it.is_deleted());
        if self.config().settings().reap && records().any(|(_, record)| is_tombstone(record)) {
            return Some(Disagreement::Tombstone);
        }
        if self.has_work_left(state) {
            return Some(Disagreement::Work);
        }
        if !self.is_quiet(state) {
            return Some(Disagreement::Message);
        }
        None
    }

    /// Whether `host` must hand off its hints before the replicas count as agreed. The only
    /// exception is a former member of a cluster that removes tombstones (`reap`): it keeps its
    /// hints for ever.
    pub(crate) fn hands_off(&self, host: &Host) -> bool {
        !(self.config().settings().reap && is_outside(host))
    }

    /// Whether all messages in flight may be ignored when testing convergence. A variant's
    /// background messages, such as heartbeats, are ignored because they may never stop. If such a
    /// message changes a copy, the test sees that in the state after the delivery.
    fn is_quiet(&self, state: &State) -> bool {
        let is_variant = self.variant().changes_the_protocol();
        state.network.iter().all(|sent| {
            self.is_dead(state, sent)
                || self.is_idle_outside(state, sent)
                || (is_variant && (sent.is_chatter() || self.is_idle(state, sent, LONGEST_CHAT)))
        })
    }

    /// Checks that the owners of each key have equal copies. Also checks that the owners have
    /// received each acknowledged write, or a write that replaced it. A write that no member stores
    /// any more is ignored here, because `no-lost-write` reports it.
    fn owners_agree(&self, state: &State) -> Result<(), Disagreement> {
        let member = self.one_layout(state).ok_or(Disagreement::Layouts)?;
        let mut held = Puts::default();
        for key in self.plan().keys() {
            let copy = self.agreed_on(state, key, member).ok_or(Disagreement::Copies)?;
            if let Some(Record::Object(object)) = copy {
                held = held.with(self.puts_in(&state.run.ghost, key, &object));
            }
        }
        let (ghost, missing) = (&state.run.ghost, state.run.ghost.lost(held));
        let lost = || ghost.lost(self.merge_of(&self.disks(state), ghost, |_, _| true));
        let is_complete = missing.is_empty() || missing.without(lost()).is_empty();
        if is_complete { Ok(()) } else { Err(Disagreement::Stranded) }
    }

    /// Checks that all members have the same ring layout, and that no membership change is in
    /// progress. Returns any one member if so, and `None` otherwise.
    pub(crate) fn one_layout<'a>(&self, state: &'a State) -> Option<&'a Node<Disk>> {
        let known = |node: &Node<Disk>| node.membership().cloned();
        let first = state.nodes.iter().find_map(|host| host.up())?;
        let Some(newest) = state
            .nodes
            .iter()
            .filter_map(|host| known(host.up()?))
            .max_by_key(|membership| membership.version())
        else {
            return Some(first);
        };
        let is_member = |node: &&Node<Disk>| newest.current().has(node.id());
        let mut members = state.nodes.iter().filter_map(|host| host.up()).filter(is_member);
        let settled = newest.change().is_none();
        let agree = settled && members.clone().all(|node| known(node).as_ref() == Some(&newest));
        members.next().filter(|_| agree)
    }

    /// Returns the record that all owners hold for `key`. Returns `Some(None)` if no owner has a
    /// record, and `None` if the owners differ.
    fn agreed_on(&self, state: &State, key: &Key, member: &Node<Disk>) -> Option<Option<Record>> {
        let name = RecordKey::Object(key.clone());
        let primaries = member.ring().preference_list(key).primaries().iter();
        let mut copies = primaries.map(|&node| state.host(node).disk().get(&name));
        let first = copies.next()?;
        copies.all(|copy| copy == first).then_some(first)
    }

    /// Whether background work remains: anti-entropy would find a difference, or a node must still
    /// clean up after a membership change.
    fn has_work_left(&self, state: &State) -> bool {
        (0..).zip(&state.nodes).any(|(node, host)| {
            host.timers.iter().any(|timer| match timer {
                Timer::Exchange(peer) => self.finds_something(state, NodeId(node), *peer),
                Timer::Settle => self.settling_matters(state, NodeId(node)),
                _ => false,
            })
        })
    }
}
