//! Checks the steps that vote on a tombstone or remove it (reaping) against the proved model
//! `reaping.ivy`.
//!
//! The model describes only one tombstone. So the check runs once for each tombstone that occurs in
//! the step, identified by its hash. In the model, a copy is *stale* if it is older than the
//! tombstone. A hash does not show which version is older, so the check treats every other version
//! as stale. This can only make the model's guards stricter.

use super::sides::Side;
use super::state::{Domain, Fact, Followed, Meaning, State, Tables, Tried};
use super::universe::Sort;
use super::{CoreStep, Deviation};
use crate::ivy::Element;
use dynamo_protocol::door::{Delay, Effect, Input, Note, Timer};
use dynamo_protocol::ids::{Key, NodeId};
use dynamo_protocol::inspect::{Layouts, OpenRequest};
use dynamo_protocol::inspect::{Vote, votes};
use dynamo_protocol::membership::Phase;
use dynamo_protocol::merkle::Hash;
use dynamo_protocol::message::{Message, Round, SameLayout};
use dynamo_protocol::ring::{Position, Ring};
use dynamo_protocol::store::RecordKey;
use dynamo_protocol::versions::Object;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::LazyLock;

pub(super) static REAPING: LazyLock<Tables<Voters>> =
    LazyLock::new(|| Tables::new(&crate::REAPING, "overdue touched tainted"));

/// The model's element for the node that takes the step.
const ME: Element = 0;
/// The model's element for the step's input. The check needs no other message.
const INPUT: Element = 0;

/// The input of the reaping check: a step, and the node's layouts and votes before that step, which
/// [`CoreStep`] does not contain.
#[expect(missing_docs)]
pub struct Reaping<'a> {
    pub step: &'a CoreStep<'a>,
    pub layouts: Option<&'a Layouts>,
    pub votes: &'a BTreeMap<Key, Vote>,
    /// The nodes for which this node may hold hints. The check looks for such hints in addition to
    /// the hints for the key's owners.
    pub homes: &'a BTreeSet<NodeId>,
}

/// The nodes of the model: first the node that takes the step, then all other members.
pub(super) struct Voters(Sort<NodeId>);

impl CoreStep<'_> {
    /// Returns the copy of `key` that this step reaps, if any. A copy counts as reaped if reaping
    /// is on, and the step removes the copy although the node remains an owner of the key.
    pub(super) fn reaped(&self, before: Option<&Layouts>, key: &Key) -> Option<Object> {
        let me = self.node.id();
        let owns = |ring: &Ring| ring.preference_list(key).contains_primary(me);
        let is_gone = self.settings.reap
            && self.stored(Side::After, me, key).is_none()
            && owns(self.node.ring())
            && before.is_none_or(|it| owns(&it.rings[1]));
        is_gone.then(|| self.stored(Side::Before, me, key))?
    }
}

impl Reaping<'_> {
    /// Checks that `reaping.ivy` allows the step.
    pub fn check(&self) -> Result<(), Deviation> {
        let step = self.step;
        let keys = Vec::from_iter(step.concerned_keys());
        for (key, after) in &votes(step.node, &keys, self.is_timer()) {
            let deviation = |reason| Deviation { model: "reaping", key: Some(key.clone()), reason };
            let reaped = step.reaped(self.layouts, key);
            if reaped.iter().flat_map(Object::siblings).any(|it| it.value.is_some()) {
                return Err(deviation("an owner removes a value".into()));
            }
            let reaped = reaped.map(|it| Hash::of_object(key, &it));
            let before = self.votes.get(key);
            // If there is no snapshot of this key's vote from before the step, the vote in memory
            // may come from an earlier step. Ignore it then, unless the reap timer has fired and a
            // round is open.
            let after = Some(after)
                .filter(|_| before.is_some() || self.is_timer() && after.asking.is_some());
            let kept = after
                .into_iter()
                .flat_map(|it| [it.watched, it.removed, it.asking.as_ref().map(|it| it.0)]);
            let sent = step.sent().map(|(_, it)| hash_in(it, key));
            for hash in BTreeSet::from_iter(kept.chain(sent).chain([reaped]).flatten()) {
                let members = self.layouts.iter().flat_map(|it| it.rings[0].nodes());
                let mut voters = Sort(vec![step.node.id()]);
                members.chain(step.node.ring().nodes()).for_each(|it| _ = voters.of(*it));
                let state = State::new(&REAPING, Voters(voters));
                let mut attempt = Attempt { of: self, key, hash, state };
                let followed = attempt.follow([before, after], reaped == Some(hash));
                followed.map_err(|refusal| deviation(attempt.state.explain(refusal)))?;
            }
        }
        Ok(())
    }

    fn is_timer(&self) -> bool {
        *self.step.input == Input::Timer(Timer::Reap)
    }
}

/// Follows the model for one tombstone, which is identified by its key and its hash.
struct Attempt<'a> {
    of: &'a Reaping<'a>,
    key: &'a Key,
    hash: Hash,
    state: State<Voters>,
}

impl Attempt<'_> {
    fn follow(&mut self, [before, after]: [Option<&Vote>; 2], is_reaped: bool) -> Tried {
        let (step, key, hash) = (self.of.step, self.key, Some(self.hash));
        let is_about_it = |it: &(NodeId, &Message)| hash_in(it.1, key) == hash;
        let received = step.received().filter(is_about_it);
        let mut given = self.memory(before);
        given.extend(received.and_then(|(from, it)| self.message(from, it)));
        given.into_iter().for_each(|fact| self.state.learn(fact));
        if self.takes_another_version() {
            self.state.learn(Fact::new("in_flight", &[INPUT]));
            self.state.take("receive", &[ME, INPUT])?;
        }
        let sent = Vec::from_iter(step.sent().filter(is_about_it).map(|it| it.1));
        let begun = self.round(after).filter(|_| self.of.is_timer());
        self.check_delays([before, after].map(|it| self.round(it)), &sent)?;
        let mut claims = self.memory(after);
        claims.extend(sent.iter().filter_map(|it| self.message(step.node.id(), it)));
        let asked = begun.or(received.and_then(|(_, it)| round_asked(it)));
        let says_yes = sent
            .iter()
            .any(|it| matches!(it, Message::SameLayout(SameLayout::ReapYes { .. })))
            || claims.contains(&Fact::new("watches", &[ME])) && !self.state.holds("watches", &[ME])
            || begun
                .and(after)
                .and_then(|it| it.asking.as_ref())
                .is_some_and(|it| it.2.contains(&step.node.id()));
        if asked == Some(Round::First) && says_yes {
            self.state.learn(Fact::new("stale", &[ME]).is(self.holds_another_version()));
            self.state.take("answer_first", &[ME])?;
        }
        match begun {
            Some(Round::Second) => self.state.take("ask_second", &[])?,
            Some(Round::Third) => self.state.take("ask_third", &[])?,
            _ => {}
        }
        if is_reaped && self.of.is_timer() {
            claims.push(Fact::new("ordered", &[]));
        }
        for claim in &claims {
            match claim.name {
                _ if self.state.has(claim) => {}
                "third_yes" if claim.arguments[0] == ME => {
                    self.state.take("answer_third", &[ME])?
                }
                "ordered" => self.state.take("order", &[])?,
                _ => self.state.expect(claim)?,
            }
        }
        if is_reaped { self.state.take("remove", &[ME]) } else { Ok(()) }
    }

    /// Checks two assumptions of the model. First, the messages of one voting round have expired
    /// before the next round begins, so only the reap timer, with its full delay, may begin a
    /// round. Second, the membership does not change while a round is open.
    fn check_delays(&self, [before, after]: [Option<Round>; 2], sent: &[&Message]) -> Followed {
        let (step, is_timer) = (self.of.step, self.of.is_timer());
        let hurries = |it: &Effect| matches!(it, Effect::SetTimer { timer: Timer::Reap, delay } if *delay != Delay::Reap);
        let mut asked =
            sent.iter().filter_map(|it| round_asked(it)).chain(after.filter(|_| after != before));
        let follows = |round| round != Round::Second || before == Some(Round::First);
        if !asked.all(|round| is_timer && follows(round)) || step.effects.0.iter().any(hurries) {
            return Err("a round begins without the reaper's delay".into());
        }
        let is_fixed =
            |it: &Layouts| it.view == step.node.view() && it.view.phase == Phase::Settled;
        if after.is_some() && !self.of.layouts.is_none_or(is_fixed) {
            return Err("a round is open while the layout changes".into());
        }
        Ok(())
    }

    fn round(&self, vote: Option<&Vote>) -> Option<Round> {
        vote?.asking.as_ref().filter(|it| it.0 == self.hash).map(|it| it.1)
    }

    fn memory(&self, vote: Option<&Vote>) -> Vec<Fact> {
        let (round, hash) = (self.round(vote), Some(self.hash));
        let Some(Vote { asking, watched, removed, .. }) = vote else { return Vec::new() };
        let facts = [
            (*watched == hash, Fact::new("watches", &[ME])),
            (*removed == hash, Fact::new("ordered", &[])),
            (round >= Some(Round::Second), Fact::new("second_round", &[])),
            (round == Some(Round::Third), Fact::new("third_round", &[])),
        ];
        let yes = asking.iter().filter(|_| round == Some(Round::Third)).flat_map(|it| &it.2);
        let yes = yes.filter_map(|it| Some(Fact::new("third_yes", &[self.voter(*it)?])));
        facts.into_iter().filter(|it| it.0).map(|it| it.1).chain(yes).collect()
    }

    /// Translates a reaping message from the node `from` into a fact of the model. The sender and
    /// the receiver of a message get the same fact.
    fn message(&self, from: NodeId, message: &Message) -> Option<Fact> {
        let Message::SameLayout(message) = message else { return None };
        Some(match message {
            SameLayout::ReapAsk { round: Round::Second, .. } => Fact::new("second_round", &[]),
            SameLayout::ReapAsk { round: Round::Third, .. } => Fact::new("third_round", &[]),
            SameLayout::ReapYes { round: Round::Third, .. } => {
                Fact::new("third_yes", &[self.voter(from)?])
            }
            SameLayout::ReapYes { .. } => Fact::new("watches", &[self.voter(from)?]),
            SameLayout::Reap { .. } => Fact::new("ordered", &[]),
            _ => return None,
        })
    }

    fn voter(&self, node: NodeId) -> Option<Element> {
        (0..).zip(&self.state.universe.0.0).find(|it| *it.1 == node).map(|it| it.0)
    }

    fn is_another(&self, object: &Object) -> bool {
        Hash::of_object(self.key, object) != self.hash
    }

    /// Whether the step's input contains a version of the key other than this tombstone, and the
    /// node does not simply ignore that input.
    fn takes_another_version(&self) -> bool {
        let step = self.of.step;
        let is_brought = match step.input {
            Input::Import { key, object } => key == self.key && self.is_another(object),
            Input::Peer { message, .. } => message.objects().any(|(key, object)| {
                let read = step.keys_of_requests().find(|it| Some(it.0) == message.request());
                key.or(read.map(|it| it.1)) == Some(self.key) && self.is_another(object)
            }),
            _ => false,
        };
        let is_ignored =
            step.effects.0.iter().any(|it| matches!(it, Effect::Note(Note::Ignored(_))));
        is_brought && (!is_ignored || step.writes.iter().any(|(name, _)| self.is_copy(name)))
    }

    /// Whether the node holds a version of the key other than this tombstone, on its disk or in an
    /// open get. Also true if a write of the key is only buffered, because a crash could then bring
    /// an older version back.
    fn holds_another_version(&self) -> bool {
        let step = self.of.step;
        let homes = &step.homes(&[], Position::of(&self.key.0)) | self.of.homes;
        let mut held =
            Vec::from_iter(homes.iter().filter_map(|it| step.stored(Side::After, *it, self.key)));
        for (_, open) in step.node.progress(step.node.pending()).requests {
            if let OpenRequest::Get { key, copies, result, .. } = open
                && key == *self.key
            {
                held.extend(copies.into_values().chain([result]).flatten());
            }
        }
        held.iter().any(|it| self.is_another(it)) || step.buffered.iter().any(|it| self.is_copy(it))
    }

    fn is_copy(&self, name: &RecordKey) -> bool {
        matches!(name, RecordKey::Object(key) | RecordKey::Hint { key, .. } if key == self.key)
    }
}

fn hash_in(message: &Message, key: &Key) -> Option<Hash> {
    use SameLayout::{Reap, ReapAsk, ReapYes};
    let Message::SameLayout(
        ReapAsk { tombstones, .. } | ReapYes { tombstones, .. } | Reap { tombstones },
    ) = message
    else {
        return None;
    };
    // Newer kinds of message (extensions) are encoded as a `Reap` that names no real key. Skip
    // them.
    message.keys().next()?;
    tombstones.iter().find(|it| it.0 == *key).map(|it| it.1)
}

fn round_asked(message: &Message) -> Option<Round> {
    let Message::SameLayout(SameLayout::ReapAsk { round, .. }) = message else { return None };
    Some(*round)
}

impl Domain for Voters {
    fn size_of(sort: &str) -> fn(&Voters) -> Element {
        if sort == "node" { |it| it.0.size() } else { |_| 1 }
    }

    fn meaning_of(_: &str) -> Option<Meaning<Voters>> {
        None
    }

    fn show(&self, sort: &str, element: Element) -> String {
        if sort == "node" { self.0.get(element).to_string() } else { "the input".into() }
    }
}
