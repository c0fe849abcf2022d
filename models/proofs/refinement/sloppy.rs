//! Checks that a request with a sloppy quorum succeeds only after R or W replicas have answered.
//! Each fallback counts in place of the owner that it stands in for.
//!
//! The guards of the proved models do not require this, because no theorem follows from it: two
//! sloppy quorums need not intersect. But they do intersect as long as no fallback answers, and
//! users rely on that.

use super::CoreStep;
use super::sides::Side;
use super::state::Followed;
use dynamo_protocol::door::{Effect, Input};
use dynamo_protocol::ids::{Key, NodeId, RequestId};
use dynamo_protocol::inspect::{Layouts, OpenRequest};
use dynamo_protocol::membership::{Membership, Phase, View};
use dynamo_protocol::message::{Answer, AnyLayout, Message, Replicas};
use dynamo_protocol::quorum::level::Count;
use dynamo_protocol::ring::Ring;
use std::collections::BTreeSet;

/// One of the views (sets of layouts) that the node passes through during the step.
struct Stage<'a> {
    view: View,
    /// The node's membership in this view. `None` if the cluster's layout cannot change.
    membership: Option<&'a Membership>,
    /// The current ring, and the ring to which a layout change moves the data. They are equal if no
    /// change is in progress.
    rings: [&'a Ring; 2],
    /// The request, if it was already open in this view before the step. Otherwise `None`, because
    /// answers that replicas gave in another view do not count.
    open: Option<&'a OpenRequest>,
}

impl CoreStep<'_> {
    /// Checks each sloppy request on `key` that this step answers with success. The request must
    /// have enough answers from replicas in at least one of the views in `path`.
    pub(super) fn count_sloppy_quorums(&self, path: &[Layouts], key: &Key) -> Followed {
        for effect in &self.effects.0 {
            let (Effect::Reply { id, answer }
            | Effect::Send {
                message: Message::AnyLayout(AnyLayout::Forwarded { id, answer }),
                ..
            }) = effect
            else {
                continue;
            };
            if self.relays(*id) || !self.concerns(*id, key) || !self.quorum_of(*id).is_sloppy() {
                continue;
            }
            let open = self.open(Side::Before, *id);
            let fixed = Stage {
                view: self.node.view(),
                membership: None,
                rings: [self.node.ring(); 2],
                open,
            };
            let stages = path.iter().map(|it| Stage {
                view: it.view,
                membership: Some(&it.membership),
                rings: [&it.rings[0], &it.rings[1]],
                open: open.filter(|_| it.view == path[0].view),
            });
            let stages = stages.chain(path.is_empty().then_some(fixed));
            let counted = stages.map(|stage| match answer {
                Answer::Stored { replicas } => self.count_votes(&stage, *id, key, replicas),
                Answer::Found { replicas, .. } | Answer::NotFound { replicas, .. } => {
                    self.count_copies(&stage, *id, key, replicas)
                }
                _ => Ok(()),
            });
            counted.reduce(Result::or).transpose()?;
        }
        Ok(())
    }

    fn count_votes(
        &self,
        stage: &Stage<'_>,
        id: RequestId,
        key: &Key,
        named: &Replicas,
    ) -> Followed {
        let me = self.node.id();
        let [old, next] = stage.rings.map(|ring| ring.preference_list(key));
        let is_owner = |node| old.contains_primary(node) || next.contains_primary(node);
        let (voters, tally) = match stage.open {
            Some(OpenRequest::Put { tally, .. }) => {
                (BTreeSet::from_iter(tally.accepted().chain(self.replier(stage, id))), Some(tally))
            }
            _ => (BTreeSet::from([me]), None),
        };
        let votes_for = |voter, owner| match tally {
            _ if is_owner(voter) => voter == owner,
            Some(tally) => tally.home(voter) == Some(owner),
            None => self.stored(Side::After, owner, key).is_some(),
        };
        for ring in stage.rings {
            let list = ring.preference_list(key);
            let has_vote = |owner: &&NodeId| voters.iter().any(|voter| votes_for(*voter, **owner));
            // Gets no longer read from an old owner that was declared down. So an owner in the next
            // layout may vote in its place, because that owner keeps its copy after the change.
            // This vote stays valid for an open put even if the operator declares the old owner up
            // again.
            let is_skipped = |owner: &&NodeId| {
                !has_vote(owner)
                    && stage.membership.is_some_and(|known| known.has_declaration(**owner))
            };
            let skipped = list.primaries().iter().filter(is_skipped).count();
            let stands_in =
                |node: &&NodeId| !list.contains_primary(**node) && named.fallbacks.contains(node);
            let heirs =
                voters.iter().filter(|voter| next.contains_primary(**voter)).filter(stands_in);
            let votes =
                list.primaries().iter().filter(has_vote).count() + heirs.count().min(skipped);
            self.demand(
                id,
                key,
                ring,
                (votes.min(voters.len()), ring.replication(self.settings).w),
            )?;
        }
        Ok(())
    }

    fn count_copies(
        &self,
        stage: &Stage<'_>,
        id: RequestId,
        key: &Key,
        named: &Replicas,
    ) -> Followed {
        let ring = stage.rings[usize::from(stage.view.phase != Phase::Moving)];
        let has_answered = |node: &&NodeId| {
            matches!(stage.open, Some(OpenRequest::Get { copies, .. }) if copies.contains_key(node))
                || [Some(self.node.id()), self.replier(stage, id)].contains(&Some(**node))
        };
        let owners =
            named.primaries.iter().filter(|it| ring.preference_list(key).contains_primary(**it));
        let copies = BTreeSet::from_iter(owners.chain(&named.fallbacks).filter(has_answered)).len();
        self.demand(id, key, ring, (copies, ring.replication(self.settings).r))
    }

    /// Returns the sender of the step's input, if that input is a replica's answer to `request` in
    /// the view of `stage`. The answer is the acknowledgement of a put, or a copy for a get.
    fn replier(&self, stage: &Stage<'_>, request: RequestId) -> Option<NodeId> {
        let Input::Peer { from, view, message: Message::AnyLayout(message), .. } = self.input
        else {
            return None;
        };
        let (AnyLayout::Replicated { id } | AnyLayout::Copy { id, .. }) = message else {
            return None;
        };
        (*id == request && *view == stage.view).then_some(*from)
    }

    fn demand(&self, id: RequestId, key: &Key, ring: &Ring, (got, need): (usize, u8)) -> Followed {
        let n = ring.replication(self.settings).n;
        let need = match self.quorum_of(id).level().and_then(|it| it.replicas) {
            Some(Count::Number(count)) => count,
            Some(Count::Quorum) => n / 2 + 1,
            Some(Count::All) => n,
            // These two levels are always strict, so there is no sloppy quorum to count.
            Some(Count::LocalQuorum | Count::EachQuorum) => 1,
            None => need,
        };
        if got >= need.into() {
            return Ok(());
        }
        let owners =
            Vec::from_iter(ring.preference_list(key).primaries().iter().map(NodeId::to_string));
        Err(format!(
            "the sloppy request {id} succeeds with {got} of the {need} answers that it needs from {{{}}} or their fallbacks",
            owners.join(" ")
        ))
    }
}
