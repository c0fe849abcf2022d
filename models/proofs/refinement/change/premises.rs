//! Checks the assumptions (premises) that the proved models of layout changes make about a single
//! node. `models/proofs/README.md` lists the numbered ones, such as P1 and P5.
//!
//! The refinement check reads the view, the key's owners and each request's quorum from the node's
//! own memory. Without the checks in this file, a node could change one of them wrongly, and the
//! refinement check would not notice.

use crate::refinement::CoreStep;
use crate::refinement::sides::Side;
use dynamo_protocol::config::Quorum;
use dynamo_protocol::door::Input;
use dynamo_protocol::ids::{Key, RequestId};
use dynamo_protocol::inspect::{Flag, Layouts, OpenRequest};
use dynamo_protocol::membership::{Command, Phase};
use dynamo_protocol::message::{AnyLayout, Message};
use dynamo_protocol::ring::Ring;
use dynamo_protocol::store::{Missing, Record, RecordKey};

impl CoreStep<'_> {
    /// Returns a description of the first assumption of the models that this step breaks, if any.
    /// `path` lists the layouts that the node passes through during the step.
    pub(super) fn broken_premise(&self, path: &[Layouts], key: &Key) -> Option<&'static str> {
        let (before, after) = (path.first()?, path.last()?);
        let owners = |ring: &Ring| {
            (ring.preference_list(key).primaries().to_vec(), ring.replication(self.settings))
        };
        let skips_a_quorum = |ring: &Ring| {
            let (owners, replication) = owners(ring);
            owners.iter().filter(|it| after.down.contains(it)).count() >= replication.w.into()
        };
        let has_ended = before.view.phase != Phase::Settled
            && after.view.version > before.view.version
            && before
                .membership
                .change()
                .is_some_and(|it| it.layout == *after.membership.current());
        let gossips =
            self.sent().any(|it| matches!(it.1, Message::AnyLayout(AnyLayout::Gossip { .. })));
        let may_not_vouch = |it: &Layouts| it.is_unconfirmed && it.membership.has(self.node.id());
        let broken = [
            (
                !self.is_stored(before, after),
                "the layout or its confirmation differs from the disk",
            ),
            (
                self.weakens_a_request(),
                "an open request has another quorum than its client asked for",
            ),
            (gossips && path.iter().all(may_not_vouch), "an unconfirmed member confirms a layout"),
            (
                !after.down.is_empty() && after.rings.iter().any(|it| skips_a_quorum(it)),
                "the change skips W owners, against P1",
            ),
            (
                has_ended && owners(&before.rings[1]) != owners(&after.rings[0]),
                "the change ends with other owners than it has moved the data to",
            ),
            (
                self.must_doubt(path)
                    && after.view.phase != Phase::Settled
                    && !self.has(Flag::Unfetched),
                "the node trusts that the new owners fetch from it, against P5",
            ),
            (
                before.view == after.view && self.coordinates_unasked(after, key),
                "a refill may not ask the coordinator of an open put",
            ),
        ];
        broken.into_iter().find_map(|(applies, reason)| applies.then_some(reason))
    }

    /// Whether this node coordinates a put of `key` although it does not own the key in the layout
    /// that serves reads. That is unsafe: a replica that acknowledges the put and loses its disk
    /// while the put is open may then refill without that put.
    ///
    /// Four cases are allowed:
    ///
    /// - The put is sloppy or zone-local, so it promises nothing to a later get.
    /// - The put has no level, and W is 1 in all layouts.
    /// - The put was already open. In the phase `Reading` it may stay open only until the node
    ///   gossips that it has finished its stage of the layout change.
    /// - In the phase `Moving`, the put comes from a peer in another stage. A peer in the phase
    ///   `Reading` forwards puts to the new owners.
    fn coordinates_unasked(&self, layouts: &Layouts, key: &Key) -> bool {
        let is_from_another_stage =
            matches!(self.input, Input::Peer { view, .. } if *view != layouts.view);
        let read = match layouts.view.phase {
            Phase::Settled => return false,
            Phase::Moving if is_from_another_stage => return false,
            Phase::Moving => &layouts.rings[0],
            Phase::Reading => &layouts.rings[1],
        };
        if read.preference_list(key).contains_primary(self.node.id()) {
            return false;
        }
        let must_survive_a_disk = |quorum: Quorum| match quorum.level() {
            _ if quorum.is_sloppy() => false,
            Some(level) => !level.is_local(),
            None => layouts.rings.iter().any(|ring| ring.replication(self.settings).w > 1),
        };
        let reports_done = layouts.view.phase == Phase::Reading
            && self.sent().any(|(_, message)| {
                matches!(message, Message::AnyLayout(AnyLayout::Gossip { done: true, .. }))
            });
        self.memory[1].requests.iter().any(|(id, open)| {
            let OpenRequest::Put { key: of, quorum, .. } = open else { return false };
            let is_new = !matches!(self.open(Side::Before, *id), Some(OpenRequest::Put { .. }));
            of == key && must_survive_a_disk(*quorum) && (is_new || reports_done)
        })
    }

    fn has(&self, flag: Flag) -> bool {
        self.record(Side::After, &flag.name(self.node.id())).is_some()
    }

    /// Whether the node's membership and its `Unconfirmed` flag are on disk after the step, so that
    /// a restart would keep them.
    ///
    /// The audit of a journal does not know all disk records. A missing record therefore counts as
    /// an error only if this step had to write the record, or has removed it.
    fn is_stored(&self, before: &Layouts, after: &Layouts) -> bool {
        let writes = |name: RecordKey| self.writes.iter().any(|(other, _)| *other == name);
        let moves = before.membership != after.membership || writes(RecordKey::Membership);
        let has_membership = || match self.record(Side::After, &RecordKey::Membership) {
            Some(Record::Membership(stored)) => stored == after.membership,
            _ => !moves,
        };
        let keeps_flag = before.is_unconfirmed && !writes(Flag::Unconfirmed.name(self.node.id()));
        after.is_unconfirmed == (keeps_flag || self.has(Flag::Unconfirmed))
            && (!moves && !matches!(self.input, Input::Start(_)) || has_membership())
    }

    /// Returns the quorum that the request `id` should use. For a put or get that was already open
    /// before the step, this is the quorum that it had then. For a new request, it is the quorum
    /// that the client asked for, or else the cluster's default.
    pub(in crate::refinement) fn quorum_of(&self, id: RequestId) -> Quorum {
        let usual = self.settings.quorum;
        match self.open(Side::Before, id) {
            Some(OpenRequest::Put { quorum, .. } | OpenRequest::Get { quorum, .. }) => *quorum,
            _ => {
                let asked = self.requests().find(|it| it.id == id).and_then(|it| it.quorum);
                asked.unwrap_or(usual).in_cluster(usual)
            }
        }
    }

    fn weakens_a_request(&self) -> bool {
        self.memory[1].requests.iter().any(|(id, open)| match open {
            OpenRequest::Put { quorum, .. } | OpenRequest::Get { quorum, .. } => {
                *quorum != self.quorum_of(*id)
            }
            OpenRequest::Forward(_) => false,
        })
    }

    /// Whether the step's input may confirm the layout of an unconfirmed node, as the model's
    /// action `confirm` does. That is the case if a member gossips the same membership, or if an
    /// operator tells the node to trust its layout.
    ///
    /// In a cluster that reaps tombstones, the node waits for several members, and the last of them
    /// may be unconfirmed too. There, a member's `News` message with the same membership also
    /// counts.
    pub(super) fn is_confirmation(&self, before: &Layouts) -> bool {
        let digest = match self.received() {
            Some((from, _)) if !before.membership.has(from) => None,
            Some((_, Message::AnyLayout(AnyLayout::Gossip { digest, .. }))) => Some(*digest),
            _ => self
                .news()
                .filter(|_| self.settings.reap || self.has(Flag::Reaped))
                .map(|theirs| theirs.digest()),
        };
        digest == Some(before.membership.digest())
            || *self.input == Input::Operator(Command::confirm(self.node.id()))
    }

    /// Whether the node learns in this step that the new owners may not have fetched its copies.
    /// Premise P5 of `models/proofs/README.md` then requires the node to set its `Unfetched` flag.
    ///
    /// A node also learns this when it has skipped a stage of the change. This function omits that
    /// case, because the guard of the model's action `adopt` checks it.
    pub(super) fn must_doubt(&self, path: &[Layouts]) -> bool {
        let ([before, .., after], me) = (path, self.node.id()) else { return false };
        let change = after.membership.change();
        let is_declared = change.is_some_and(|it| it.declared.contains_key(&me));
        let hears_news = self.news().is_some() && before.membership != after.membership;
        hears_news && (is_declared || self.has_lost_its_disk(before))
            || change.is_some() && before.is_unconfirmed && !after.is_unconfirmed
    }

    /// Whether the node's doubt (see `must_doubt`) is only about a layout change that it first
    /// hears of in this step. The node may then still finish the cleanup of the previous change in
    /// the same step, because the new owners of that change did fetch its copies.
    pub(super) fn doubts_only_next_change(&self, before: &Layouts) -> bool {
        before.view.phase == Phase::Settled
            && !before.is_unconfirmed
            && !self.has_lost_its_disk(before)
    }

    fn has_lost_its_disk(&self, before: &Layouts) -> bool {
        let refill = self.record(Side::Before, &RecordKey::Refill);
        matches!(refill, Some(Record::Refill(refill)) if refill.missing == Missing::All)
            && before.rings.iter().any(|ring| ring.contains(self.node.id()))
    }
}
