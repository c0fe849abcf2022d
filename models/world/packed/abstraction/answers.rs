//! An answer arrives with its question.
//!
//! In a real run the answer of a replica counts, or it comes too late or never. An answer that counts can arrive right after
//! its question instead: it commutes with the coordinator's other steps (a premise), and a client that is answered earlier only
//! makes the properties stricter. If the answer does not count, the question might as well be still in flight, provided that it
//! did no more to the replica than a silent merge. Each condition of this argument is tested at the step. Where one fails, the
//! answer stays in flight.

use super::letters::Role;
use super::steps::Meet;
use super::{AbstractState, Abstraction};
use crate::scenario::{Fault, ReadRepair};
use crate::world::Kind;
use crate::world::packed::cache::Caches;
use crate::world::packed::parts::Letter;
use dynamo_protocol::ids::RequestId;

impl Abstraction {
    pub(super) fn deliver(
        &self,
        caches: &mut Caches,
        state: &AbstractState,
        letter: Letter,
        kind: Kind,
        meet: &mut Meet<'_>,
    ) {
        let (action, node) = (letter.action(kind), letter.to());
        let is_question = matches!(self.facts(caches, letter).role, Role::Object | Role::Question);
        self.lazily(caches, state, action, &mut |caches, before, mut after, is_moved| {
            let is_new = |it: &&Letter| it.from() == node && !before.real.network.contains(it);
            let mut new = after.real.network.iter().filter(is_new).copied();
            if let (Some(answer), None) = (new.next(), new.next())
                && is_question
                && self
                    .closure_at(caches, before, node)
                    .contains(&after.real.hosts[usize::from(node)])
                && self.may_skip_late_copy(before, answer)
                && self.facts(caches, answer).role == Role::Answer
                && let Some(answered) = self.hurried(caches, &after, answer, &|_| true)
            {
                after = answered;
            }
            meet(Some(action), is_moved || kind == Kind::Duplicate, self.tidied(caches, after));
        });
    }

    /// A blocking get also counts a copy that comes after its quorum, as a confirmation. Here that copy is read when it
    /// arrives, so the replica must still hold it: no disk is lost, and it is not a hint. And the get writes at its quorum,
    /// so the coordinator's disk must not fill up in between. And a copy and an equal confirmation are one message in the
    /// model's network, so one drop can lose both.
    fn may_skip_late_copy(&self, state: &AbstractState, answer: Letter) -> bool {
        let (model, envelope) = (self.model(), self.real.envelope(answer.number));
        let is_of_put = |id| model.plan().put_of_request(id).is_some();
        let owns = |key| model.config().ring().preference_list(key).contains_primary(envelope.from);
        model.scenario().cluster.read_repair != ReadRepair::Blocking
            || envelope.message.request().is_some_and(is_of_put)
            || (self.disks_are_sound(state)
                && self.left(state)[Fault::Drop] == 0
                && model.plan().keys().iter().all(owns))
    }

    /// The state after an answer has arrived at once; `None` if a later arrival could differ, or if that state is not allowed.
    pub(super) fn hurried(
        &self,
        caches: &mut Caches,
        state: &AbstractState,
        answer: Letter,
        is_allowed: &dyn Fn(&AbstractState) -> bool,
    ) -> Option<AbstractState> {
        let action = answer.action(Kind::Deliver);
        let (node, parts) = (usize::from(answer.to()), &self.real.parts);
        let host = state.real.hosts[node];
        if !self.may_hurry(state, answer) || self.choices(caches, state, action)[..] != [host] {
            return None;
        }
        let after = self.go(caches, state, action);
        let acknowledged = |it: &AbstractState| parts.scenes[it.real.scene].run.ghost.acknowledged;
        // Under last-writer-wins a put may replace what was acknowledged before it, so an early answer excuses a loss.
        let excuses = self.model().is_register() && acknowledged(state) != acknowledged(&after);
        let writes = parts.hosts[host].shown != parts.hosts[after.real.hosts[node]].shown;
        if excuses || writes || !is_allowed(&after) {
            return None;
        }
        self.note_hurried(caches, state, action, after.real.hosts[node]);
        Some(after)
    }

    /// Whether an answer cannot be repeated, cannot be overtaken by a timeout, and ends no suspicion.
    fn may_hurry(&self, state: &AbstractState, answer: Letter) -> bool {
        self.left(state)[Fault::Duplicate] == 0
            && !(self.has_fallbacks && self.in_all(state, Fault::Timeout) > 0)
            && !self.ends_suspicion(state, answer)
    }

    /// Takes the steps that need no order of their own: answers arrive that no fault can stop any more, and owed objects
    /// leave the network if they may be lost or change nothing.
    pub(super) fn tidied(&self, caches: &mut Caches, mut state: AbstractState) -> AbstractState {
        let mut place = 0;
        while let Some(&letter) = state.real.network.get(place) {
            let facts = self.facts(caches, letter);
            let may_be_lost = state.lossy.may_lose(letter, facts.role);
            let is_sure = facts.role == Role::Answer && !may_be_lost && self.left(&state).is_none();
            if self.is_owed(&state, letter, facts) {
                self.note_letter(caches, state.pool, letter);
                if may_be_lost || self.changes_nothing(caches, &state, letter) {
                    self.take(&mut state.real, letter);
                    continue;
                }
            } else if is_sure
                && self.is_of_put(facts.request)
                && let Some(answered) = self.hurried(caches, &state, letter, &|_| true)
            {
                (state, place) = (answered, 0);
                continue;
            }
            place += 1;
        }
        state
    }

    pub(super) fn is_of_put(&self, request: Option<RequestId>) -> bool {
        request.is_some_and(|id| self.model().plan().put_of_request(id).is_some())
    }

    fn changes_nothing(&self, caches: &mut Caches, state: &AbstractState, letter: Letter) -> bool {
        let (.., after) = self.real.effect(caches, &state.real, letter.action(Kind::Deliver));
        after == state.real.hosts[usize::from(letter.to())]
    }
}
