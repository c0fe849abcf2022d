//! Finds a sequence of actions of `changes.ivy` and `handover.ivy` that matches one step of a real
//! node.
//!
//! The model's node goes through the memberships that the real node has during the step (the
//! *path*). In each membership, it takes actions to make the *claims* true: the facts about the
//! real node's new state and output. As in `../follow.rs`, the model's guards check every action.
//! So a wrong choice of actions can reject a correct step, but cannot accept a wrong one.
//!
//! The real node may forget a fact such as a vote, because no guard requires that fact to be false.
//! But it may lose a copy or a hint only through an action of the model.

use super::facts::{Conditional, Facts, Models, Writes};
use super::line::{CHANGES, HANDOVER, Line, ME, View};
use crate::ivy::Element;
use crate::refinement::CoreStep;
use crate::refinement::sides::Side;
use crate::refinement::state::{ANY, Fact, State, Tried};
use crate::refinement::subject::Subject;
use dynamo_protocol::door::{Effect, Input, Note, Start};
use dynamo_protocol::inspect::{Layouts, OpenRequest};
use dynamo_protocol::message::{Answer, AnyLayout, Message};
use dynamo_protocol::ring::Replication;
use std::collections::BTreeSet;

/// Checks that both models allow what `step` does to each write of `key`. An error contains the
/// name of the model that rejects the step, and the reason.
pub(in crate::refinement) fn follow(
    step: &CoreStep<'_>,
    path: &[Layouts],
    subject: &Subject<'_>,
) -> Result<(), (&'static str, String)> {
    if let Some(reason) = step.broken_premise(path, subject.key) {
        return Err(("changes", reason.into()));
    }
    let mut facts = Facts::new(step, path, subject);
    let (given, mut claims) = (facts.given(), facts.claims().map_err(|why| ("changes", why))?);
    let Facts { line, versions, .. } = facts;
    let is_eventful =
        line.has_new_view() || step.loses_disk() || step.accepts() || step.must_doubt(path);
    let new_claims = Vec::from_iter(claims.iter().copied().filter(|claim| !given.contains(claim)));
    if !is_eventful && new_claims.is_empty() {
        return Ok(());
    }
    if line
        .layouts
        .0
        .iter()
        .any(|it| BTreeSet::from_iter(&it.owners).len() != it.replication.n.into())
    {
        return Err(("changes", "its owners are not N distinct nodes".into()));
    }
    claims.sort_by_key(|claim| order(&claim.2));
    let of_puts =
        claims.iter().filter_map(|it| if let Writes::Only(dot) = it.1 { Some(dot) } else { None });
    // Check each write (dot) that occurs in the step. The extra entry `None` represents all other
    // writes.
    let dots =
        BTreeSet::from_iter(versions.dots.0.iter().copied().chain(of_puts).map(Some).chain([None]));
    for (model, name, tables) in
        [(Models::Handover, "handover", &HANDOVER), (Models::Changes, "changes", &CHANGES)]
    {
        let mut followed = Vec::new();
        for &dot in &dots {
            let sees = |copy| dot.is_some_and(|dot| versions.sees(copy, dot));
            let applies = |(models, writes, _): &&Conditional| match *writes {
                _ if *models != model && *models != Models::Both => false,
                Writes::All => true,
                Writes::In(copy) => sees(copy),
                Writes::NotIn(copy) => !sees(copy),
                Writes::Only(it) => dot == Some(it),
            };
            if !is_eventful && !new_claims.iter().any(|claim| applies(&claim)) {
                continue;
            }
            let both = [&given, &claims].map(|all| {
                let mut facts = Vec::with_capacity(all.len());
                facts.extend(all.iter().filter(applies).map(|fact| fact.2));
                facts
            });
            let [given, claims] = &both;
            if !is_eventful && claims.iter().all(|it| given.contains(it))
                || followed.contains(&both)
            {
                continue;
            }
            let mut state = State::new(tables, line.clone());
            given.iter().for_each(|fact| state.learn(*fact));
            let mut follower = Follower { step, path, model, state, view: line.views.0[0] };
            if let Err(refusal) = follower.walk(claims) {
                let why = follower.state.explain(refusal);
                let write = dot.map(|dot| format!(", for the write {dot}")).unwrap_or_default();
                return Err((name, why + &write));
            }
            followed.push(both);
        }
    }
    Ok(())
}

/// Returns the sort key that decides in which order claims are made true. Reads come first, because
/// a get or a refill's horizon sees the copy before the step merges data into it. New copies and
/// hints come next. Removals come after the other claims, and only the flag `unfetched` is later.
fn order(claim: &Fact) -> u8 {
    match (claim.name, claim.value) {
        ("missed" | "decided" | "horizon", _) => 0,
        ("holds" | "hint", 1) => 1,
        ("holds" | "hint", _) => 3,
        ("unfetched", _) => 4,
        _ => 2,
    }
}

impl CoreStep<'_> {
    fn loses_disk(&self) -> bool {
        let is_new =
            matches!(self.input, Input::Start(Start::Amnesia { .. } | Start::Restored { .. }));
        is_new && self.memory[0].incarnation != self.memory[1].incarnation
            || self.effects.0.contains(&Effect::Note(Note::OldDisk))
    }

    /// Whether the node begins to coordinate a request.
    fn accepts(&self) -> bool {
        let answered = self.effects.0.iter().filter_map(|effect| match effect {
            Effect::Reply { id, .. } if self.relays(*id) => None,
            Effect::Reply { id, answer }
            | Effect::Send {
                message: Message::AnyLayout(AnyLayout::Forwarded { id, answer }),
                ..
            } => matches!(
                answer,
                Answer::Stored { .. } | Answer::Found { .. } | Answer::NotFound { .. }
            )
            .then_some(*id),
            _ => None,
        });
        let coordinates =
            |side, id| self.open(side, id).is_some_and(|it| !matches!(it, OpenRequest::Forward(_)));
        let open = self.requests().map(|it| it.id).filter(|id| coordinates(Side::After, *id));
        answered.chain(open).any(|id| !coordinates(Side::Before, id))
    }
}

struct Follower<'a> {
    step: &'a CoreStep<'a>,
    path: &'a [Layouts],
    model: Models,
    state: State<Line>,
    /// The view (layout and stage) that the model's node is in after the actions taken so far.
    view: View,
}

impl Follower<'_> {
    fn walk(&mut self, claims: &[Fact]) -> Tried {
        if self.step.loses_disk() {
            let life = self.step.incarnation(Side::After).unwrap_or_default();
            let disk = self.state.universe.disks.of(life);
            self.take("lose_disk", &[ME, disk, 0], &[ME, 0])?;
        }
        if self.model == Models::Changes && self.step.accepts() {
            self.state.take("accept", &[ME])?;
        }
        let must_doubt = self.model == Models::Handover && self.step.must_doubt(self.path);
        // The index of the membership in `path` before which the model takes the action `doubt`, if
        // it must. That action records that the new owners may not have fetched this node's copies.
        let first_in_doubt =
            must_doubt.then(|| usize::from(self.step.doubts_only_next_change(&self.path[0])));
        let mut refusals = vec![None; claims.len()];
        for (index, layouts) in self.path.iter().enumerate() {
            if first_in_doubt == Some(index) {
                self.state.take("doubt", &[ME])?;
            }
            self.enter(self.state.universe.views.0[index])?;
            self.declare(layouts)?;
            let is_last = index + 1 == self.path.len();
            for (claim, refusal) in claims.iter().zip(&mut refusals) {
                let must_wait = match (claim.name, claim.value) {
                    ("holds", 1) => !self.state.universe.owns(self.view, ME),
                    (name, _) => name == "unfetched",
                };
                if (is_last || !must_wait) && !self.state.has(claim) {
                    *refusal = self.establish(claim).err().or(refusal.take());
                }
            }
        }
        let mut results = claims.iter().zip(refusals);
        results.try_for_each(|(it, refusal)| {
            self.state.expect(it).map_err(|why| refusal.unwrap_or(why))
        })
    }

    /// Takes `action`, whose parameters differ between the two models. It uses the arguments
    /// `in_changes` for `changes.ivy`, and `in_handover` for `handover.ivy`.
    fn take(&mut self, action: &str, in_changes: &[Element], in_handover: &[Element]) -> Tried {
        self.state
            .take(action, if self.model == Models::Changes { in_changes } else { in_handover })
    }

    fn enter(&mut self, view: View) -> Tried {
        if view.id == self.view.id {
            return Ok(());
        }
        self.prepare(self.view.to).ok();
        if self.model == Models::Changes && !self.state.holds("news", &[view.id]) {
            self.state.take("finish", &[ME]).ok();
            self.state.take("advance", &[ME, view.id])?;
        }
        self.view = view;
        match self.state.take("adopt", &[ME, view.id]) {
            // `adopt` can require the flag `unfetched`, so set it with `doubt` and retry. If the
            // real node has not set that flag, the model must later clear it with `end_doubt`,
            // whose guard then decides whether the step is allowed.
            Err(_) if self.model == Models::Handover => {
                self.state.take("doubt", &[ME])?;
                self.state.take("adopt", &[ME, view.id])
            }
            adopted => adopted,
        }
    }

    fn declare(&mut self, layouts: &Layouts) -> Tried {
        let down = &layouts.down & &layouts.membership.down();
        for node in 0..self.state.universe.nodes.size() {
            if down.contains(self.state.universe.nodes.get(node))
                != self.state.holds("down", &[ME, node])
            {
                self.state.take("declare", &[ME, node])?;
            }
        }
        Ok(())
    }

    /// Takes the actions of this node that can make `claim` true.
    fn establish(&mut self, claim: &Fact) -> Tried {
        let ([a, b, c, d, _], view) = (claim.arguments, self.view);
        match (claim.name, claim.value != 0) {
            ("holds", true) => self.state.take("store", &[ME]),
            ("holds", false) => {
                let owner = self.state.universe.layouts.get(view.to).owners[0];
                self.take("drop", &[ME], &[ME, owner])
            }
            ("hint", true) => self.state.take("keep_hint", &[ME, b]),
            ("hint", false) if self.state.universe.is_owner(view.to, b) => {
                self.state.take("release", &[ME, b, view.id])
            }
            ("hint", false) => self.state.take("rehome", &[ME, b]),
            ("handed_off", _) => self.state.take("take_hint", &[ME]),
            ("unfetched", true) => self.state.take("doubt", &[ME]),
            ("unfetched", false) => self.state.take("end_doubt", &[ME]),
            ("confirmed", _) if self.step.is_confirmation(&self.path[0]) => {
                self.state.take("confirm", &[ME])
            }
            ("asked", _) => self.state.take("ask", &[ME]),
            ("horizon", _) => self.take("fix_horizon", &[ME, a, b], &[ME]),
            ("empty_page", _) => self
                .take("omit", &[ME, a, b], &[ME])
                .or_else(|_| self.take("send_page", &[ME, a, b, d], &[ME, b])),
            ("fetched", _) => self.fetch(b),
            ("ready", _) => self.prepare(b),
            ("done" | "present", _) if a == ME => {
                self.prepare(view.to).ok();
                self.state.take("finish", &[ME])
            }
            ("voted", _) => self.take("vote", &[ME, b], &[ME, a]),
            ("acknowledged", _) => self.acknowledge(),
            ("missed", _) if b == ME => self.serve(a, c),
            ("decided", _) => {
                // If a get starts and ends in this step, and this node is an owner, then the get
                // has read this node's copy. The action `serve` must then succeed, whatever the
                // get's consistency level.
                let line = &self.state.universe;
                let is_local = line.is_owner(view.read(), ME)
                    && self.step.open(Side::Before, *line.gets.get(a)).is_none();
                self.serve(a, view.id).or_else(|why| if is_local { Err(why) } else { Ok(()) })?;
                let missed = |node| Fact::new("missed", &[a, node, view.id]);
                let readers = self.quorum(view.read(), |it| it.r, missed);
                self.state.take("decide", &[a, ME, readers])
            }
            _ => Ok(()),
        }
    }

    fn fetch(&mut self, owner: Element) -> Tried {
        self.take("fetch", &[ME, owner, ANY, self.view.id], &[ME, owner, self.view.id])
    }

    /// Takes the actions that make the fact `ready` true, which means that the node's copy counts
    /// for gets in `layout`. The node either already owned the key (`inherit`), or finishes its
    /// refill (`refilled`).
    fn prepare(&mut self, layout: Element) -> Tried {
        if self.state.holds("ready", &[ME, layout])
            || !self.state.universe.is_owner(layout, ME)
            || self.model == Models::Changes
                && self.state.take("inherit", &[ME, ANY, layout]).is_ok()
        {
            return Ok(());
        }
        // The step that ends a refill removes the refill's record, so no claim says that the last
        // page was fetched. Try the action `fetch` for the sender of the received message.
        if let Some((sender, _)) = self.step.received() {
            let sender = self.state.universe.nodes.of(sender);
            self.fetch(sender).ok();
        }
        self.state.take("refilled", &[ME])
    }

    fn serve(&mut self, get: Element, view: Element) -> Tried {
        self.prepare(self.view.read()).ok();
        self.state.take("serve", &[get, ME, view])
    }

    fn acknowledge(&mut self) -> Tried {
        let View { id, from, to, .. } = self.view;
        // If a put starts and ends in this step, the node's memory never records the coordinator's
        // own vote. So try to add that vote here.
        for owner in self.state.universe.layouts.get(to).owners.clone() {
            self.take("vote", &[ME, id], &[ME, owner]).ok();
        }
        let voted = |node| Fact::new("voted", &[node, id]);
        let [old, new] = [from, to].map(|layout| self.quorum(layout, |it| it.w, voted));
        self.take("acknowledge", &[ME, old, new], &[ME, ANY])
    }

    /// Builds a quorum of R or W owners of `layout`, as `size` selects. It prefers the owners that
    /// have replied, that is, those for which the fact `answer(owner)` is true.
    fn quorum(
        &mut self,
        layout: Element,
        size: fn(Replication) -> u8,
        answer: impl Fn(Element) -> Fact,
    ) -> Element {
        let of = self.state.universe.layouts.get(layout);
        let mut owners = of.owners.clone();
        owners.sort_by_cached_key(|owner| !self.state.has(&answer(*owner)));
        owners.truncate(size(of.replication).into());
        self.state.universe.quorums.of((layout, owners))
    }
}
