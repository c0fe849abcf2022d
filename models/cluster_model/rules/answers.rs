//! How a request of a client ends, and what the client and the history remember of it.

use super::ClusterModel;
use super::history::cart_read;
use super::identify::versions_in;
use super::network::Replies;
use crate::state::{Action, Memory, Run, State};
use dynamo_properties::bounded_history::Failure;
use dynamo_properties::bounded_history::{Ghost, Phase, Puts};
use dynamo_protocol::door::Effect;
use dynamo_protocol::ids::{NodeId, RequestId};
use dynamo_protocol::message::{Answer, PutResult, Refusal};
use dynamo_scenario::{ClientOutcome, Ending, Op, Property, contradicts, sought_line};
use smallvec::SmallVec;

pub(crate) struct Answered {
    /// The key, as an index into `Plan::keys`.
    pub(crate) key: usize,
    /// The puts that a get returned; `None` for puts, and for gets that failed.
    pub(crate) returned: Option<Puts>,
    /// Whether this answers the *final read*: the extra get that the checker sends after all
    /// clients have finished.
    pub(crate) is_final: bool,
    /// Whether the get also returned a value or a tombstone that no client has sent for this key.
    pub(crate) is_invented: bool,
    /// The puts of the key acknowledged before the get began.
    pub(crate) acknowledged: Puts,
    /// The client's own acknowledged puts of the key.
    pub(crate) own: Puts,
    /// The puts that this client's previous get of the key returned.
    pub(crate) previous: Puts,
    /// The puts that this client has read earlier and that have since disappeared, because a delete
    /// replaced them and its tombstone was removed. See [`Memory::vanished`].
    pub(crate) vanished: Puts,
    /// Whether the request failed. A node that joins or leaves may say that it is not a member,
    /// which does not count as a failure.
    pub(crate) failed: bool,
}

pub(crate) type Answers = SmallVec<[Answered; 1]>;

impl Memory {
    /// Remembers the `answer` to a get, which has returned the puts `returned`.
    fn note_read(&mut self, ghost: &Ghost, returned: Puts, answer: &Answer) {
        self.note_vanished(ghost, returned);
        (self.read, self.cart, self.is_just_read) = (returned, cart_read(answer), true);
        if let Answer::Found { context, .. } | Answer::NotFound { context, .. } = answer {
            self.context = Some(context.clone());
        }
    }

    /// Adds to `vanished` the puts that this client has read before, but that are missing from the
    /// new answer `returned` because a delete replaced them and its tombstone was removed.
    fn note_vanished(&mut self, ghost: &Ghost, returned: Puts) {
        let missing = ghost.covered_by(self.read).without(ghost.covered_by(returned));
        self.vanished = self.vanished.with(missing.shared(ghost.overwritten_by(ghost.reaped)));
    }
}

impl ClusterModel {
    pub(crate) fn answer_all(&self, state: &mut State, replies: Replies<'_>) -> Answers {
        replies.into_iter().filter_map(|(id, answer)| self.answer(state, id, answer)).collect()
    }

    /// Delivers an answer to its client. `None` if the client no longer waits for it.
    pub(crate) fn answer(
        &self,
        state: &mut State,
        id: RequestId,
        answer: &Answer,
    ) -> Option<Answered> {
        let client = state.client_index(id.client)?;
        let waiting = state.run.clients[client].waiting.clone()?;
        if id != self.current_id(&state.run, client) {
            return None;
        }
        let run = &mut *state.run;
        let (put, reads_first) = (self.current_put(run, client), self.reads_first(run, client));
        let operation = self.current_operation(run, client);
        let mut memory = run.clients[client].memory.remove(&waiting.key).unwrap_or_default();
        let mut answered = Answered {
            key: usize::from(waiting.key),
            returned: None,
            is_final: client == self.plan().clients(),
            is_invented: false,
            acknowledged: waiting.acknowledged,
            own: memory.own,
            previous: memory.read,
            vanished: memory.vanished,
            failed: false,
        };
        let (phase, failure) = match (put.map(|put| (put, PutResult::of(answer))), answer) {
            (Some((put, PutResult::Stored(_))), _) => {
                memory.own = memory.own.with(Puts::one(put));
                run.ghost.acknowledged = run.ghost.acknowledged.with(Puts::one(put));
                (Some(Phase::Stored), None)
            }
            (None, Answer::Found { .. } | Answer::NotFound { .. }) => {
                let returned = self.read(&mut run.ghost, operation, answer, &mut answered);
                // The client library refuses a delete if only fallbacks answered and found nothing.
                if reads_first && answer.is_in_doubt() {
                    (Some(Phase::Returned(returned)), Some(Failure::Refused))
                } else {
                    memory.note_read(&run.ghost, returned, answer);
                    (Some(Phase::Returned(returned)), None)
                }
            }
            (Some((put, PutResult::Refused(_))), _) => {
                let notes = run.ghost.notes_mut();
                notes.refused = notes.refused.with(Puts::one(put));
                (Some(Phase::Absent), Some(Failure::Refused))
            }
            (None, Answer::Refused(_)) => (None, Some(Failure::Refused)),
            (Some((_, PutResult::MaybeApplied)), _) | (None, _) => (None, Some(Failure::TimedOut)),
        };
        if let (Some(operation), Some(phase)) = (operation, phase) {
            run.ghost.end(operation, phase);
        }
        answered.failed = failure.is_some()
            && (*answer != Answer::Refused(Refusal::NotAMember)
                || self.is_always_a_member(waiting.node));
        let script = &mut *run.clients[client];
        script.memory.insert(waiting.key, memory);
        script.waiting = None;
        let is_needless = reads_first && answer.leaves_nothing_to_delete();
        if is_needless && let Some(delete) = self.plan().put(client, script.done.into()) {
            run.ghost.note_needless(delete);
        }
        if !reads_first || failure.is_some() || is_needless {
            let ends_session = self.plan().ends_session(client, script.done.into(), answer);
            self.end_step(run, client, failure, ends_session);
        }
        Some(answered)
    }

    /// Whether `effect` is an answer that never reaches its client, because the client does not wait
    /// for it.
    pub(crate) fn is_lost_answer(&self, before: &State, action: &Action, effect: &Effect) -> bool {
        let Effect::Reply { id, .. } = effect else { return false };
        let client = before.client_index(id.client);
        let is_awaited = client.is_some_and(|client| *id == self.current_id(&before.run, client));
        matches!(action, Action::LoseAnswer { .. }) || !is_awaited
    }

    /// Abandons the current request of `client`. The client continues in a new session.
    pub(crate) fn give_up(&self, state: &mut State, client: usize) {
        let ends_session = true;
        self.end_step(&mut state.run, client, Some(Failure::Unanswered), ends_session);
    }

    /// Abandons the current request of `client`, because `node` has crashed. A put may end as
    /// `timed-out` instead of unanswered: the client repeats it, and the restarted node cannot tell
    /// whether it was applied. The model chooses `timed-out` if the sought outcome needs that.
    pub(crate) fn give_up_on_crashed(&self, state: &mut State, client: usize, node: NodeId) {
        let mut unanswered = ClientOutcome::default();
        let request = (client, state.run.clients[client].done.into());
        unanswered.endings.insert(request, Ending::Unanswered);
        let may_be_told = self.current_put(&state.run, client).is_some() && !self.stays_down(node);
        let is_needed =
            sought_line(self.scenario()).is_some_and(|line| contradicts(&unanswered, line));
        // A put sent to the id (*alias*) that a node had before its restart gets `timed-out`. Not
        // so in the abstraction, where a running node may stand for a dead one.
        let is_new = state.run.clients[client].waiting.is_none();
        let has_old_alias = is_new && state.up(node).is_some() && !self.doubts_every_put;
        let is_told = may_be_told && (is_needed || has_old_alias);
        state.run.clients[client].stale_aliases &= !(u8::from(is_told) << node.0);
        let failure = if is_told { Failure::TimedOut } else { Failure::Unanswered };
        let ends_session = true;
        self.end_step(&mut state.run, client, Some(failure), ends_session);
    }

    /// Ends the next step of `client`, a write, without sending it.
    pub(crate) fn omit(&self, state: &mut State, client: usize) {
        let ends_session = false;
        self.end_step(&mut state.run, client, Some(Failure::Refused), ends_session);
    }

    /// Ends the current step of `client`, and drops what the client no longer needs to remember. In
    /// a new session the client keeps its contexts, and still expects to read its own writes.
    fn end_step(&self, run: &mut Run, client: usize, failure: Option<Failure>, ends_session: bool) {
        if let Some(failure) = failure {
            // A delete whose read fails is not sent, so it is certain to have no effect.
            let failure = if self.reads_first(run, client) { Failure::Refused } else { failure };
            self.note_failure(run, client, failure);
        }
        let script = &mut *run.clients[client];
        if let Some(step) = self.plan().step(client, script.done.into()) {
            let memory = script.memory.entry(self.plan().key(step) as u8).or_default();
            match step.op {
                Op::Get => memory.has_failed_get = failure.is_some(),
                Op::Put | Op::PutBlind => memory.is_just_read = false,
                Op::Delete | Op::DeleteBlind => memory.is_just_read &= failure.is_some(),
            }
        }
        (script.waiting, script.done) = (None, script.done + 1);
        let next = usize::from(script.done);
        script.memory.retain(|&key, memory| !self.forget(client, next, key, memory));
        if ends_session && !self.keeps_sessions {
            script.begin_session();
        }
        if !self.plan().writes_later(client, next) {
            (script.unforgotten_session, script.stale_aliases) = (0, 0);
        }
    }

    /// Identifies the puts whose versions are in `answer`, the answer to the get `operation`.
    /// Records them in `answered` and in the history, and returns them.
    fn read(
        &self,
        ghost: &mut Ghost,
        operation: Option<usize>,
        answer: &Answer,
        answered: &mut Answered,
    ) -> Puts {
        let (key, versions) = (answered.key, versions_in(answer));
        let has_value = versions.iter().any(|version| version.value.is_some());
        answered.is_invented =
            versions.iter().any(|version| self.sent_put(ghost, key, version).is_none());
        if answered.is_invented && has_value && self.seeks_outcome() {
            ghost.notes_mut().invented.extend(operation);
        }
        let returned = self.sent_puts(ghost, key, &versions);
        answered.returned = Some(returned);
        self.note_revived(ghost, returned, answered.acknowledged);
        returned
    }

    /// Clears the parts of a client's `memory` of `key` that are no longer needed, because they
    /// would multiply the number of states. A part is needed if the client's step `next` or a later
    /// step uses it, or if a property does. Returns true if `memory` is now empty.
    fn forget(&self, client: usize, next: usize, key: u8, memory: &mut Memory) -> bool {
        let key = usize::from(key);
        let reads = self.plan().reads_later(client, next, key);
        let writes = self.plan().needs_context(client, next, key);
        if !writes {
            (memory.context, memory.cart) = Default::default();
        }
        if !reads {
            memory.own = Puts::default();
        }
        if !reads || !self.asks(Property::MonotonicReads) {
            memory.vanished = Puts::default();
        }
        if !reads && !writes {
            memory.read = Puts::default();
        }
        let mut later = self.plan().later_ops(client, next, key);
        memory.has_failed_get &=
            !self.scenario().writes_after_failed_get && later.any(Op::relies_on_a_get);
        let mut reading = self.plan().reading_steps(client);
        memory.is_just_read &= reading
            .any(|(index, step)| index >= next && step.is_put() && self.plan().key(step) == key);
        *memory == Memory::default()
    }
}
