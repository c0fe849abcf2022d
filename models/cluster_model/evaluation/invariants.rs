//! Evaluates invariants on the states and steps of the model. `dynamo_properties` defines what each
//! property means. This file decides which parts of a state a property reads, and after which steps
//! it must be evaluated again.

use super::members::former;
use super::shown::is_outside;
use crate::rules::ClusterModel;
use crate::rules::answers::{Answered, Answers};
use crate::state::summary::{Copy, Disks, Dot};
use crate::state::{Action, Disk, Envelope, Hashed, Host, State, Violated};
use dynamo_properties::bounded_history::{Ghost, Puts};
use dynamo_properties::linearizability::Judge;
use dynamo_protocol::node::Node;
use dynamo_protocol::store::{Record, RecordKey, Store};
use dynamo_scenario::{Property, Subject};
use smallvec::SmallVec;

impl ClusterModel {
    /// Checks the answers that a step gave to clients.
    pub(crate) fn judge_answers(&self, state: &mut State, answers: &Answers) {
        const ANSWER: Violated = Violated::all_of(Subject::Answer);
        state.violated = state.violated.without(ANSWER);
        for answered in answers {
            self.judge_answer(state, answered);
        }
    }

    /// Checks `no-resurrection` for the step from `before` to `after`.
    pub(crate) fn judge_resurrection(&self, before: &State, after: &mut State) {
        if self.asked().any(|property| property == Property::NoResurrection)
            && may_lose(before, after)
        {
            let holds = self.no_resurrection(after);
            after.violated.judge(Property::NoResurrection, holds);
        }
    }

    /// Checks `only-merges` for one step: a node may merge data into its copies, but must not drop
    /// data from them. Crashes, lost disks and tombstone expiry are exempt.
    pub(crate) fn only_merges(&self, before: &State, action: &Action, after: &State) -> bool {
        matches!(action, Action::Crash(_) | Action::LoseDisk(_) | Action::Wipe(_))
            || matches!(action, Action::ExpireTombstones(_))
            || changed(before, after).all(|(old, new)| self.has_only_merged(old, new))
    }

    /// Whether each copy in `new` includes the corresponding copy in `old`. A node may remove three
    /// things: a hint, a copy of a key that it no longer owns, and a tombstone that is
    /// garbage-collected. If it removes one too early, `no-lost-write` or `no-resurrection` reports
    /// that.
    pub(crate) fn has_only_merged(&self, old: &Host, new: &Host) -> bool {
        let is_kept = |(name, record): (&RecordKey, &Record)| {
            let Record::Object(object) = record else { return true };
            match (name, new.disk().get(name)) {
                (_, Some(Record::Object(now))) => now == *object || object.merge(&now) == now,
                (RecordKey::Object(key), _) => {
                    let owns = |node: &Node<Disk>| {
                        node.ring().preference_list(key).contains_primary(node.id())
                    };
                    (self.config().settings().reap && object.is_deleted())
                        || ![old, new].iter().all(|host| host.up().is_some_and(owns))
                }
                _ => true,
            }
        };
        old.disk().untouched_since(new.disk()) || old.disk().records().all(is_kept)
    }

    /// Checks `no-false-failure` when a node has lost a client's request. The client sees this as a
    /// failure, and a failure is allowed only after a fault.
    pub(crate) fn judge_lost_request(&self, after: &mut State) {
        if self.asked().any(|property| property == Property::NoFalseFailure) {
            after.violated.judge(Property::NoFalseFailure, self.has_met_a_fault(after));
        }
    }

    /// Whether a fault has happened since the search began. Faults in the scenario's `setup` steps
    /// count only if they last.
    fn has_met_a_fault(&self, state: &State) -> bool {
        let before = self.setup().iter().filter(|action| action.is_fault()).count();
        usize::from(state.spent.total()) > before || self.starts_in_fault || self.excuses_failures
    }

    /// Re-evaluates the invariants about stored data after the step from `before` to `after`. To
    /// save time, skips the invariants that this step cannot affect. Take care when you change the
    /// `match` below: if it skips a property wrongly, violations are found late or never.
    pub(crate) fn judge_stores(&self, before: &State, after: &mut State) {
        if self.seeks_condition() {
            return self.judge_outcome(after);
        }
        let (wrote, may_lose) = (has_written(before, after), may_lose(before, after));
        let may_have_changed = |property: &Property| match property {
            Property::NoLostWrite | Property::DurableF => may_lose,
            // Removing a message cannot cause a violation of `unique-dots` (two writes with the
            // same id). But it can end one, so check again if the invariant was violated before
            // this step.
            Property::UniqueDots => {
                wrote || has_sent_objects(before, after) || before.violated.has(*property)
            }
            Property::NoFalseConcurrency | Property::BoundedSiblings => wrote,
            // The remaining properties are checked here only if they are about stored data.
            // Properties about answers, single steps or liveness are checked elsewhere.
            _ => may_lose && property.subject() == Subject::Stores,
        };
        let changed: SmallVec<[Property; 8]> = self.asked().filter(may_have_changed).collect();
        if !changed.is_empty() {
            self.judge_anew(after, changed);
        }
    }

    /// Checks the invariants about stored data in the cluster's first state. The scenario's `past`
    /// writes may already violate them. Later checks look only at what a step changed, so they
    /// would find such a violation late or never.
    pub(crate) fn judge_past(&self, state: &mut State) {
        let asked = |property: &Property| self.asked().any(|asked| asked == *property);
        if asked(&Property::NoResurrection) {
            let held = self.held(state);
            state.run.ghost.gone = state.run.ghost.gone_from(held);
        }
        let stores = self.asked().filter(|property| property.subject() == Subject::Stores);
        self.judge_anew(state, stores.collect::<Vec<_>>());
        self.judge_outcome(state);
    }

    pub(crate) fn judge_anew(
        &self,
        state: &mut State,
        properties: impl IntoIterator<Item = Property>,
    ) {
        let (disks, mut stores) = (self.disks(state), None);
        for property in properties {
            let holds = match property {
                Property::UniqueDots => self.unique_dots(state, &disks),
                Property::NoSiblings => self.rivals(state).is_none(),
                Property::NoLostItem => self.lost_item(state).is_none(),
                Property::NoReturnedItem => self.returned_item(state).is_none(),
                _ => {
                    let judge = || self.false_of_stores(state, &disks);
                    !stores.get_or_insert_with(judge).has(property)
                }
            };
            state.violated.judge(property, holds);
        }
    }

    pub(crate) fn judge_answer(&self, state: &mut State, answered: &Answered) {
        for property in self.asked().filter(|asked| asked.subject() == Subject::Answer) {
            if !self.answer_is_right(property, state, answered) {
                state.violated.judge(property, false);
            }
        }
    }

    pub(crate) fn answer_is_right(
        &self,
        property: Property,
        state: &State,
        answered: &Answered,
    ) -> bool {
        let ghost = &state.run.ghost;
        let of_get = |holds: &dyn Fn(Puts) -> bool| answered.returned.is_none_or(holds);
        match property {
            Property::Linearizable => {
                !answered.is_invented && self.linearizable(state, answered.key)
            }
            Property::NoFalseFailure => !answered.failed || self.has_met_a_fault(state),
            Property::ReadYourWrites => of_get(&|returned| ghost.covers(returned, answered.own)),
            Property::MonotonicReads => of_get(&|returned| {
                let back = returned.without(ghost.reaped).shared(answered.vanished);
                ghost.covers(returned, answered.previous) && back.is_empty()
            }),
            Property::Regular => of_get(&|returned| {
                let written = ghost.called.without(ghost.refused());
                let is_written = !answered.is_invented && returned.without(written).is_empty();
                is_written && ghost.is_regular(returned, answered.acknowledged)
            }),
            // A single answer to a client cannot violate the following properties.
            Property::NoLostWrite
            | Property::NoPanic
            | Property::NotTheOutcome
            | Property::UniqueDots
            | Property::NoFalseConcurrency
            | Property::BoundedSiblings
            | Property::DurableF
            | Property::NoResurrection
            | Property::Converges
            | Property::CanConverge
            | Property::OnlyMerges
            | Property::Refines
            | Property::NoSiblings
            | Property::NoLostItem
            | Property::NoReturnedItem
            | Property::AvailableWrites
            | Property::AvailableReads => true,
        }
    }

    fn linearizable(&self, state: &State, key: usize) -> bool {
        let plan = self.plan();
        let step_of = |operation: usize| {
            let clients = 0..plan.clients();
            let client = clients.rev().find(|&c| plan.operation(c, 0) <= operation).unwrap_or(0);
            (client, operation - plan.operation(client, 0))
        };
        let put_of = |operation| {
            let (client, step) = step_of(operation);
            plan.put(client, step)
        };
        let of_key = |operation| {
            let (client, step) = step_of(operation);
            match plan.step(client, step).or_else(|| plan.delete_of_read(operation)) {
                Some(step) => plan.key(step) == key,
                // An operation that belongs to no client of the scenario is the checker's extra
                // read at the end of the run. There is at most one such read, and it reads the key
                // that is being checked.
                None => true,
            }
        };
        let register = self.is_register();
        Judge { ghost: &state.run.ghost, put_of: &put_of, of_key: &of_key, register }
            .is_linearizable()
    }

    /// Returns the violated invariants about stored data, except `unique-dots`. These invariants
    /// depend only on the disks and the history, so the result is cached.
    fn false_of_stores(&self, state: &State, disks: &Disks) -> Violated {
        let ghost = &state.run.ghost;
        self.stores(disks, ghost, || {
            let mut violated = Violated::default();
            violated.judge(Property::NoLostWrite, self.no_lost_write(disks, ghost));
            violated.judge(Property::DurableF, self.durable_f(state, disks));
            violated.judge(Property::NoFalseConcurrency, no_false_concurrency(disks, ghost));
            violated.judge(Property::BoundedSiblings, self.bounded_siblings(disks, ghost));
            violated
        })
    }

    /// Merges the copies and hints on the members' disks, and returns the puts that the result
    /// contains, for all keys.
    pub fn held(&self, state: &State) -> Puts {
        let disks = self.disks(state);
        self.held_by(&disks, &state.run.ghost, former(&disks))
    }

    /// Checks `no-resurrection` after a step, and records which values are now gone from the
    /// cluster. Returns false if a value that was gone has reappeared. Also returns false if a get
    /// has returned a deleted value after its tombstone was removed.
    pub(crate) fn no_resurrection(&self, after: &mut State) -> bool {
        let (held, before) = (self.held(after), after.run.ghost.gone);
        let gone = after.run.ghost.gone_from(held);
        if gone != before {
            after.run.ghost.gone = gone;
        }
        before.shared(held).is_empty() && after.run.ghost.revived.is_empty()
    }

    fn unique_dots(&self, state: &State, disks: &Disks) -> bool {
        let mut named: SmallVec<[Option<usize>; 16]> = SmallVec::new();
        let mut agree = |dots: &[(Dot, usize)]| {
            dots.iter().all(|&(dot, put)| {
                if named.len() <= dot {
                    named.resize(dot + 1, None);
                }
                *named[dot].get_or_insert(put) == put
            })
        };
        let mut carriers = state.network.iter().filter(|envelope| carries_objects(envelope));
        disks.iter().all(|disk| agree(&disk.dots))
            && carriers.all(|envelope| self.in_flight(envelope, &mut agree))
    }

    /// Checks `bounded-siblings`: the number of siblings in a copy must not exceed the largest
    /// number of concurrent puts of that key.
    fn bounded_siblings(&self, disks: &Disks, ghost: &Ghost) -> bool {
        let most = |key| ghost.most_concurrent(self.plan().puts_of(key));
        let is_bounded = |copy: &Copy| copy.siblings < 2 || copy.siblings <= most(copy.key);
        disks.iter().all(|disk| disk.copies.iter().all(is_bounded))
    }
}

/// Checks `no-false-concurrency`: the siblings in each copy must really be concurrent. The check
/// fails if one sibling replaced another, or if two siblings come from the same put.
fn no_false_concurrency(disks: &Disks, ghost: &Ghost) -> bool {
    let is_right = |copy: &Copy| !copy.has_twins && !ghost.has_order_within(copy.held);
    disks.iter().all(|disk| disk.copies.iter().all(is_right))
}

fn has_written(before: &State, after: &State) -> bool {
    changed(before, after).any(|(a, b)| !a.disk().untouched_since(b.disk()))
}

/// Whether the step from `before` to `after` may have lost a value, or brought back a removed
/// value.
fn may_lose(before: &State, after: &State) -> bool {
    has_written(before, after)
        || changed(before, after).any(|(a, b)| is_outside(a) != is_outside(b))
        || before.run.ghost.acknowledged != after.run.ghost.acknowledged
        || before.run.ghost.revived != after.run.ghost.revived
}

fn changed<'a>(
    before: &'a State,
    after: &'a State,
) -> impl Iterator<Item = (&'a Hashed<Host>, &'a Hashed<Host>)> {
    before.nodes.iter().zip(&after.nodes).filter(|(a, b)| !a.is(b))
}

/// Whether a step has sent a new message that carries a stored object.
fn has_sent_objects(before: &State, after: &State) -> bool {
    let is_new = |sent: &&Hashed<Envelope>| !before.network.iter().any(|old| old.is(sent));
    after.network.iter().filter(is_new).any(|envelope| carries_objects(envelope))
}

fn carries_objects(envelope: &Envelope) -> bool {
    envelope.message.objects().next().is_some()
}
