//! Chooses the actions of the abstract model that explain one step of a real node.
//!
//! The guards of the chosen actions and the resulting state are always checked. A bad choice can
//! therefore reject a correct step, but cannot accept a wrong one, as long as all chosen actions
//! belong to this node.

use super::CoreStep;
use super::facts::Facts;
use super::sides::Side;
use super::state::{ANY, Fact, Followed, State, Tried};
use super::subject::Subject;
use super::universe::{DYNAMO, NOTHING, Universe};
use super::watcher::weak_level;
use crate::ivy::Element;
use dynamo_protocol::door::{Effect, Input, Note, Start};
use dynamo_protocol::ids::{Key, RequestId};
use dynamo_protocol::inspect::{Layouts, OpenRequest};
use dynamo_protocol::message::{Answer, AnyLayout, Message, Operation, RefillId, Request};
use dynamo_protocol::store::{Record, RecordKey};
use dynamo_protocol::versions::{Actor, Context, Dot, Object, Written};
use std::collections::BTreeSet;

/// The names of the model's facts about versions, which do not depend on who owns the key.
///
/// The check compares only these facts in two cases: after the layout has changed, and when the
/// layout can change and a request has a consistency level below R or W. It then treats each put as
/// a sloppy put at a new fallback. That is enough for theorems 3a and 3b of `docs/proofs.md`.
const OF_VERSIONS: [&str; 4] = ["known", "last", "disk", "forwarding"];

/// Checks that the abstract model allows what `step` does to `key`. The error says why it does not.
pub(super) fn follow(step: &CoreStep<'_>, path: &[Layouts], subject: &Subject<'_>) -> Followed {
    let Subject { key, horizons, .. } = subject;
    let is_fixed = path.is_empty()
        || path.iter().all(|it| it.is_founding)
            && weak_level(step.settings, step.input, step.memory).is_none();
    let owners = subject.owners(step.node.ring());
    // The model's axioms about quorums assume that a key has N distinct owners.
    if BTreeSet::from_iter(owners).len()
        != usize::from(step.node.ring().replication(step.settings).n)
    {
        return Err("its owners are not N distinct nodes".into());
    }
    let mut state = State::new(&DYNAMO, Universe::new(owners));
    let (id, me) = (step.node.id(), state.universe.nodes.of(step.node.id()));
    let mut facts = Facts { step, key, universe: &mut state.universe, facts: Vec::new() };
    facts.disk(Side::Before, subject);
    facts.memory(Side::Before);
    facts.horizons(&horizons[0]);
    facts.requests();
    step.received().into_iter().for_each(|(from, message)| facts.message(from, id, message));
    let given = std::mem::take(&mut facts.facts);
    facts.disk(Side::After, subject);
    facts.memory(Side::After);
    facts.horizons(&horizons[1]);
    step.sent().for_each(|(to, message)| facts.message(id, to, message));
    let mut answers = Vec::new();
    for effect in &step.effects.0 {
        match effect {
            Effect::Reply { id, .. } if !step.concerns(*id, key) => {}
            Effect::Reply { id: request, answer: Answer::Stored { .. } } => {
                let relayed = step.received().filter(|_| step.relays(*request));
                facts.acknowledged(relayed.map_or(id, |(from, _)| from), *request);
            }
            Effect::Reply { id, answer } => answers.push((*id, answer)),
            _ => {}
        }
    }
    let claims = facts.facts;
    let mut follower = Follower { step, key, me, is_fixed, state, claims };
    follower.take_step(given, &answers).map_err(|refusal| follower.state.explain(refusal))
}

struct Follower<'a> {
    step: &'a CoreStep<'a>,
    key: &'a Key,
    me: Element,
    /// Whether all facts are compared, and not only those of [`OF_VERSIONS`].
    is_fixed: bool,
    state: State<Universe>,
    /// The facts that describe the real node's state after the step, and the messages that it sent.
    /// The model's actions must make all these facts true.
    claims: Vec<Fact>,
}

impl Follower<'_> {
    /// Takes the model's actions that lead from the `given` facts to the claims and the `answers`.
    fn take_step(&mut self, given: Vec<Fact>, answers: &[(RequestId, &Answer)]) -> Tried {
        let is_fixed = self.is_fixed;
        let is_followed = |fact: &Fact| is_fixed || OF_VERSIONS.contains(&fact.name);
        given.into_iter().filter(is_followed).for_each(|fact| self.state.learn(fact));
        self.state.learn(Fact::new("known", &[NOTHING]));
        self.sessions();
        self.machine()?;
        if is_fixed {
            self.fix_horizons()?;
            self.serve_own_copy();
        } else {
            for put in 0..self.state.universe.puts.size() {
                self.state.learn(Fact::new("sloppy_put", &[put]));
            }
        }
        self.write()?;
        self.claims.retain(is_followed);
        self.merge_or_release()?;
        answers.iter().try_for_each(|(id, answer)| self.answer(*id, answer))?;
        self.claims.retain(is_followed);
        self.claims.clone().iter().try_for_each(|claim| self.establish(claim))?;
        self.compare()
    }

    fn claims(&self, name: &'static str) -> Vec<Fact> {
        self.claims.iter().copied().filter(|claim| claim.name == name).collect()
    }

    /// Returns the puts in this step whose coordinator is this node, each with its request id.
    fn own_puts(&self) -> impl Iterator<Item = (Element, RequestId)> + '_ {
        let puts = (0..).zip(&self.state.universe.puts.0);
        puts.filter(|(_, put)| put.0 == self.me).map(|(element, put)| (element, put.1))
    }

    /// Tells the model which puts the node may have accepted before the step. The node's session
    /// records say that: they store the highest accepted put of each client. If the step changes
    /// such a record, the put in the old record is also added to the model. [`Follower::compare`]
    /// can then notice if the node has forgotten an accepted put.
    fn sessions(&mut self) {
        let (step, all_of) = (self.step, |client| RequestId { client, sequence: u64::MAX });
        // Skip this loop for a `Clock` input, which says that the node's clock was set back. The
        // node may then delete the records of some client sessions. That is safe, because the input
        // guarantees that those sessions have not begun yet.
        for (name, _) in
            step.writes.iter().filter(|_| !matches!(step.input, Input::Clock { .. } | Input::Stop))
        {
            let last = match (name, (step.records)(name)) {
                (&RecordKey::Session(client), Some(Record::Session(sequence))) => {
                    RequestId { client, sequence }
                }
                (_, Some(Record::Sessions { forgotten: Some(client), .. })) => all_of(client),
                _ => continue,
            };
            self.state.universe.puts.of((self.me, last));
        }
        for (put, id) in Vec::from_iter(self.own_puts()) {
            self.state.learn(Fact::new("admitted", &[put]).is(step.is_admitted(Side::Before, id)));
        }
        // If the node starts with an empty or restored disk, it cannot know all the puts that it
        // accepted earlier. They may be any puts of the client sessions with ids up to `latest`.
        // So tell the model that the node accepted all of them.
        if let Input::Start(Start::Amnesia { latest, .. } | Start::Restored { latest, .. }) =
            step.input
            && step.memory[0].incarnation != step.memory[1].incarnation
        {
            let put = self.state.universe.puts.of((self.me, all_of(*latest)));
            self.state.learn(Fact::new("admitted", &[put]));
        }
    }

    /// If the step starts the node or gives it a new incarnation, applies the matching action of
    /// the model. For a lost disk, the model's `lose_disk` action is applied when the node starts
    /// again.
    fn machine(&mut self) -> Tried {
        let (step, me) = (self.step, self.me);
        let [before, Some(after)] = step.memory.map(|memory| memory.incarnation) else {
            return Ok(());
        };
        let (action, life) = match step.input {
            Input::Start(Start::Restart { .. }) if before.is_none() => {
                return self.state.take("crash", &[me]);
            }
            Input::Start(Start::Bootstrap { incarnation }) if before.is_none() => {
                ("rename", *incarnation)
            }
            Input::Start(
                Start::Amnesia { incarnation, .. } | Start::Restored { incarnation, .. },
            ) if before.is_none() => ("lose_disk", *incarnation),
            _ if step.effects.0.contains(&Effect::Note(Note::OldDisk)) => ("lose_disk", after),
            _ if before != Some(after) => ("rename", after),
            _ => return Ok(()),
        };
        let disk = self.state.universe.incarnations.of((step.node.id(), life));
        let first =
            self.state.universe.attempts.of(RefillId { life, only_gained: false, losses: 0 });
        let attempt = self.claims("refill").first().map_or(first, |claim| claim.value);
        self.state.take(action, &[me, disk, attempt])?;
        // The disk may still have a counter from which the node generates dots (write ids). The
        // node's new incarnation goes on using that counter. In the model, this is the action
        // `new_actor`.
        let counters = self.claims("last").into_iter();
        counters
            .map(|last| last.arguments[1])
            .try_for_each(|dot| self.state.take("new_actor", &[me, dot]))
    }

    /// Applies the model's action `fix_horizon` for each new claim that the key is beyond a
    /// horizon, which means that refill pages may omit the key. The action records that the node
    /// lacks the key, so it must run before the actions that create the key.
    fn fix_horizons(&mut self) -> Tried {
        for claim in self.claims("horizon") {
            if !self.state.has(&claim) {
                self.state.take("fix_horizon", &claim.arguments[..3])?;
            }
        }
        Ok(())
    }

    /// In the model, lets each get read the coordinator's own copy. Do this before any merge,
    /// because read repair can change that copy later in the same step.
    fn serve_own_copy(&mut self) {
        let copy = self.state.get("stored", &[self.me, self.me]);
        for get in 0..self.state.universe.gets.size() {
            // Ignore an error here. If the model forbids this read, the copy just does not count
            // towards the get's quorum.
            self.state.take("serve", &[get, self.me, copy, copy]).ok();
        }
    }

    /// Applies the model's `write` action for each new version that the step has stored. A version
    /// is new if a client's put created it, and none of the node's earlier copies contained it.
    fn write(&mut self) -> Tried {
        let (step, me) = (self.step, self.me);
        let (Input::Client { ambient, .. } | Input::Peer { ambient, .. }) = step.input else {
            return Ok(());
        };
        for Request { id, operation, .. } in step.requests().filter(|it| it.key == *self.key) {
            let Operation::Put { context, value } = operation else { continue };
            let Some((home, copy, dot, written)) = self.new_version(*id) else { continue };
            if written.value != *value {
                return Err(
                    format!("the put {id} stores another value than its client sent").into()
                );
            }
            let (node, universe) = (step.node.id(), &mut self.state.universe);
            let (put, context) = (universe.puts.of((me, *id)), universe.context(context.as_ref()));
            let incarnation = step.incarnation(Side::Before).unwrap_or_default();
            let fresh = Actor { node, incarnation, epoch: ambient.epoch };
            let is_fresh = dot.actor == fresh && dot.counter == 1;
            let (dot, zero) = (universe.dot(dot.actor, dot.counter), universe.dot(fresh, 0));
            if is_fresh {
                self.state.take("new_actor", &[me, zero])?;
            }
            let base = self.all_known_within(copy)?;
            self.state.take("write", &[put, home, base, context, ANY, dot, copy])?;
        }
        Ok(())
    }

    fn new_version(&self, id: RequestId) -> Option<(Element, Element, Dot, Written)> {
        let universe = &self.state.universe;
        let had = |dot| {
            let mut objects = self.known().filter_map(|copy| universe.object(copy));
            objects.any(|object| object.dots().any(|old| old == (dot, id)))
        };
        self.claims("stored").into_iter().find_map(|Fact { arguments, value: copy, .. }| {
            let mut siblings = universe.object(copy).map(|it| it.dots().zip(it.siblings()))?;
            let ((dot, _), written) = siblings.find(|((dot, by), _)| *by == id && !had(*dot))?;
            Some((arguments[1], copy, dot, written.clone()))
        })
    }

    fn merge_or_release(&mut self) -> Tried {
        for Fact { arguments: [me, home, ..], value: copy, .. } in self.claims("stored") {
            if self.state.get("stored", &[me, home]) == copy {
                continue;
            } else if copy == NOTHING {
                self.state.take("release", &[me, home, ANY])?;
            } else {
                let received = self.all_known_within(copy)?;
                self.state.take("merge", &[me, home, received, copy])?;
            }
        }
        Ok(())
    }

    fn known(&self) -> impl Iterator<Item = Element> + '_ {
        (0..self.state.universe.copies.size()).filter(|&copy| self.state.holds("known", &[copy]))
    }

    /// Finds the node's copies that the copy `bound` includes, and returns the result of merging
    /// them.
    fn all_known_within(&mut self, bound: Element) -> Tried<Element> {
        let mut all = NOTHING;
        for copy in
            Vec::from_iter(self.known().filter(|&it| self.state.holds("includes", &[bound, it])))
        {
            if self.state.holds("includes", &[copy, all]) {
                all = copy;
            } else if !self.state.holds("includes", &[all, copy]) {
                let universe = &mut self.state.universe;
                let merged =
                    universe.object(all).zip(universe.object(copy)).map(|(a, b)| a.merge(b));
                let merged = universe.copy(merged.as_ref());
                self.state.take("combine", &[all, copy, merged])?;
                all = merged;
            }
        }
        Ok(all)
    }

    /// Checks the answer to a get. The answer's context must describe a merge of copies that the
    /// node has. The answer's values must be exactly the siblings of that merge.
    fn answer(&mut self, id: RequestId, answer: &Answer) -> Tried {
        let (context, siblings): (&Context, Vec<Written>) = match answer {
            Answer::Found { context, siblings, .. } => (context, siblings.clone()),
            Answer::NotFound { context, deletes, .. } => {
                (context, deletes.iter().map(|&by| Written { by, value: None }).collect())
            }
            _ => return Ok(()),
        };
        let bound = self.state.universe.context(Some(context));
        let copy = self.all_known_within(bound)?;
        let shown = self.state.universe.object(copy).into_iter().flat_map(Object::siblings);
        if !self.state.holds("includes", &[copy, bound]) || !shown.eq(&siblings) {
            return Err(
                format!("the answer to {id} is not a merge of copies that the node has").into()
            );
        }
        let get = self.state.universe.gets.of(id);
        self.claims.push(Fact::new("answer", &[get, copy]));
        Ok(())
    }

    /// Takes the model action that makes `claim` true, if there is such an action. A claim is a
    /// fact about the real node after its step.
    fn establish(&mut self, claim: &Fact) -> Tried {
        let (me, [a, b, c, d, _]) = (self.me, claim.arguments);
        let coordinates = |put| self.state.get("coordinator", &[put]) == me;
        match claim.name {
            _ if self.state.has(claim) => Ok(()),
            "known" => {
                let all = self.all_known_within(a)?;
                self.state.take("combine", &[all, all, a])
            }
            "asked" if coordinates(a) => self.state.take("choose", &[a, b, c]),
            "replicate" if coordinates(a) => {
                self.state.take("choose", &[a, b, c])?;
                self.state.take("send", &[a, b, c, d])
            }
            "forwarding" => self.state.take("forward", &[a]),
            "voted" => self.state.take("vote", &[a, me, ANY, ANY]),
            "acknowledged" if coordinates(a) => {
                let quorum = self.write_quorum(a);
                self.state.take("acknowledge", &[a, quorum])
            }
            "handed_off" => self.state.take("confirm", &[me, b]),
            "served" => self.state.take("serve", &[a, me, c, ANY]),
            "answer" => {
                let quorum = self.read_quorum(a, b);
                self.state.take("decide", &[a, quorum, b])
            }
            "requested" => self.state.take("request", &[me]),
            "page" | "partial_page" if d == NOTHING && self.state.get("stored", &[me, me]) != d => {
                self.state.take("omit", &[a, b, me])
            }
            "page" | "partial_page" => self.state.take("send_page", &[a, b, me]),
            "announced" => self.state.take("send_page", &[ANY, ANY, me]),
            "refill" => self.fetch_again(claim.value),
            "fetched" => self.state.take("fetch", &[me, b, ANY]),
            "refilling" if claim.value == 0 => {
                for owner in 0..self.state.universe.owners {
                    // The node has finished a refill (fetching data from other owners, page by
                    // page). It has deleted its refill record, so nothing shows that it fetched the
                    // last page. Therefore try the model's `fetch` action for each owner.
                    self.state.take("fetch", &[me, owner, ANY]).ok();
                }
                self.state.take("refilled", &[me])
            }
            _ => Ok(()),
        }
    }

    fn fetch_again(&mut self, attempt: Element) -> Tried {
        let attempts = &self.state.universe.attempts;
        let (old, new) =
            (attempts.get(self.state.get("refill", &[self.me])), attempts.get(attempt));
        // The model requires each attempt to refill (fetch data) to have an unused id. Within one
        // incarnation, a node numbers its attempts in increasing order. So `new` is certainly
        // unused only if it has the incarnation of `old` and a higher number. Otherwise mark it as
        // already requested, so that the model rejects the action.
        if old.life != new.life || old >= new {
            self.state.learn(Fact::new("requested", &[self.me, attempt]));
        }
        let news = self.claims("heard").into_iter().find(|heard| !self.state.has(heard));
        let lost = news.map_or(ANY, |heard| heard.arguments[1]);
        self.state.take("fetch_again", &[self.me, lost, attempt])
    }

    /// Chooses a write quorum for `put`, preferring nodes that have acknowledged the put. The
    /// quorum has W pairs (node, owner), in which the node is that owner or its fallback. No owner
    /// occurs twice.
    fn write_quorum(&mut self, put: Element) -> Element {
        let (state, owners) = (&self.state, self.state.universe.owners);
        let mut pairs: Vec<[Element; 2]> = Vec::new();
        for home in 0..owners {
            let has_voted = |node: &Element| {
                state.holds("asked", &[put, *node, home])
                    && state.holds("voted", &[put, *node])
                    && pairs.iter().all(|pair| pair[0] != *node)
            };
            let voter =
                [home].into_iter().chain(owners..state.universe.nodes.size()).find(has_voted);
            pairs.push([voter.unwrap_or(home), home]);
        }
        pairs.sort_by_key(|pair| !state.holds("voted", &[put, pair[0]]));
        pairs.truncate(self.step.settings.w.into());
        self.state.universe.write_quorums.of(pairs)
    }

    /// Chooses a read quorum of R owners for `get`. Prefers owners whose reply is contained in the
    /// copy `answer`.
    fn read_quorum(&mut self, get: Element, answer: Element) -> Element {
        let state = &self.state;
        let mut owners = Vec::from_iter(0..state.universe.owners);
        owners.sort_by_cached_key(|&owner| {
            let is_in = |it| {
                state.holds("served", &[get, owner, it]) && state.holds("includes", &[answer, it])
            };
            !(0..state.universe.copies.size()).any(is_in)
        });
        owners.truncate(self.step.settings.r.into());
        self.state.universe.read_quorums.of(owners)
    }

    /// Checks that the model's state, after the chosen actions, matches the real node's state after
    /// its step.
    fn compare(&self) -> Tried {
        let (step, state) = (self.step, &self.state);
        self.claims.iter().try_for_each(|claim| state.expect(claim))?;
        // Check that the node still remembers which replicas it has asked, and which puts it has
        // accepted. Some guards of the model require such a fact to be false: for example, a put
        // may be accepted only once. A node that forgot the fact could wrongly pass the guard.
        let forgets =
            |fact: Fact| Err(format!("the node forgets {}", state.show_fact(&fact)).into());
        for (put, id) in self.own_puts() {
            let is_open = self.claims.contains(&Fact::new("pending", &[put]));
            let nodes = if is_open { state.universe.nodes.size() } else { 0 };
            for node in 0..nodes {
                for home in 0..nodes {
                    let asked = Fact::new("asked", &[put, node, home]);
                    if state.has(&asked) && !self.claims.contains(&asked) {
                        return forgets(asked);
                    }
                }
            }
            let admitted = Fact::new("admitted", &[put]);
            if state.has(&admitted) && !step.is_admitted(Side::After, id) {
                return forgets(admitted);
            }
        }
        let sent = step.sent().filter_map(|(_, message)| match message {
            Message::AnyLayout(AnyLayout::Forward(request)) => Some(request),
            _ => None,
        });
        let kept = step.memory[1].requests.iter().filter_map(|(_, open)| match open {
            OpenRequest::Forward(request) => Some(request),
            _ => None,
        });
        if let Some(request) = sent.chain(kept).find(|it| step.requests().all(|given| given != *it))
        {
            let id = request.id;
            return Err(format!("the node forwards {id} otherwise than its client sent it").into());
        }
        match state.universe.ambiguous_dot() {
            Some(dot) => Err(format!("the dot {dot} names two writes").into()),
            None => Ok(()),
        }
    }
}
