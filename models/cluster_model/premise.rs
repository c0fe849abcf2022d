//! Looks for a *witness* of each property: a run in which its premise occurs. Without one, the
//! property cannot fail, and its `holds` is empty.

use crate::client::Answered;
use crate::driver::Driver;
use crate::hashed::long_fingerprint;
use crate::{Action, ClusterModel, Kind, State};
use dynamo_scenario::{Op, Property};
use std::collections::{BTreeSet, HashSet};

/// The most states that the search for witnesses visits.
const MOST_STATES: usize = 20_000;

/// What must happen before a property can fail.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[doc(hidden)]
pub enum Premise {
    Request,
    Write,
    TwoWrites,
    Acknowledgement,
    Replacement,
    ReadOfWrittenKey,
    ReadAfterWrite,
    ReadAfterOwnWrite,
    ReadAfterRead,
    /// One of the faults that the scenario allows.
    Fault,
}

impl Premise {
    pub fn of(model: &ClusterModel, property: Property) -> impl Iterator<Item = Premise> + use<> {
        use Property as P;
        let own = match property {
            P::Converges | P::CanConverge if !model.operators().is_empty() => None,
            P::AvailableWrites | P::AvailableReads | P::Refines => None,
            P::NoFalseFailure => Some(Premise::Request),
            P::Converges
            | P::CanConverge
            | P::OnlyMerges
            | P::NoFalseConcurrency
            | P::BoundedSiblings => Some(Premise::Write),
            P::UniqueDots | P::NoSiblings => Some(Premise::TwoWrites),
            P::NoLostWrite | P::DurableF | P::NoLostItem => Some(Premise::Acknowledgement),
            P::NoResurrection | P::NoReturnedItem => Some(Premise::Replacement),
            P::Linearizable => Some(Premise::ReadOfWrittenKey),
            P::Regular => Some(Premise::ReadAfterWrite),
            P::ReadYourWrites => Some(Premise::ReadAfterOwnWrite),
            P::MonotonicReads => Some(Premise::ReadAfterRead),
        };
        let may_fail = !model.faults().left(Default::default()).is_none();
        own.into_iter().chain(may_fail.then_some(Premise::Fault))
    }

    /// Says that the premise never occurs.
    pub fn absence(self) -> &'static str {
        match self {
            Premise::Request => "no request is answered",
            Premise::Write => "no client writes",
            Premise::TwoWrites => "no key is written twice",
            Premise::Acknowledgement => "no write is acknowledged",
            Premise::Replacement => "no acknowledged write deletes or replaces a value",
            Premise::ReadOfWrittenKey => "no client reads a key that is written",
            Premise::ReadAfterWrite => "no client reads after an acknowledged write",
            Premise::ReadAfterOwnWrite => "no client reads after its own write",
            Premise::ReadAfterRead => "no client reads again after it has read a value",
            Premise::Fault => "none of the faults can happen",
        }
    }
}

impl ClusterModel {
    /// Returns the premises in `wanted` that have no witness, each with whether that is certain.
    /// It is not if the search has reached its limit.
    #[doc(hidden)]
    pub fn unwitnessed(&self, wanted: BTreeSet<Premise>) -> Vec<(Premise, bool)> {
        let (mut open, absent): (Vec<_>, Vec<_>) =
            wanted.into_iter().partition(|it| self.is_scripted(*it));
        let mut first = self.founded();
        open.retain(|premise| !self.occurs(*premise, &first, &[]));
        for action in self.setup() {
            first = self.witness_step(&first, action, &mut open);
        }
        let (mut seen, mut stack) = (HashSet::new(), vec![first]);
        while !open.is_empty()
            && seen.len() < MOST_STATES
            && let Some(state) = stack.pop()
        {
            let mut actions = self.actions(&state);
            // The last action is followed first: a calm run has most witnesses.
            actions.reverse();
            actions.sort_by_key(|it| {
                (!it.is_fault(), Kind::of(it) == Kind::Deliver, Kind::of(it) == Kind::Recover)
            });
            let next = actions.iter().map(|action| self.witness_step(&state, action, &mut open));
            stack.extend(next.filter(|after| seen.insert(long_fingerprint(after))));
        }
        let open = open.into_iter().map(|premise| (premise, stack.is_empty()));
        absent.into_iter().map(|premise| (premise, true)).chain(open).collect()
    }

    fn witness_step(&self, before: &State, action: &Action, open: &mut Vec<Premise>) -> State {
        let mut after = before.clone();
        let answers = self.act(before, action, &mut after, &mut Driver::cached(&mut |_, _| {}));
        self.tidy_up(before, &mut after);
        open.retain(|premise| !self.occurs(*premise, &after, &answers));
        after
    }

    fn occurs(&self, premise: Premise, state: &State, answers: &[Answered]) -> bool {
        let (ghost, plan) = (&state.run.ghost, self.plan());
        let writes = |key| ghost.called.shared(plan.puts_of(key)).len();
        let mut reads = answers.iter().filter(|it| it.returned.is_some());
        match premise {
            Premise::Request => !answers.is_empty(),
            Premise::Write => !ghost.called.is_empty(),
            Premise::TwoWrites => (0..plan.keys().len()).any(|key| writes(key) > 1),
            Premise::Acknowledgement => !ghost.acknowledged.is_empty(),
            Premise::Replacement => !ghost.overwritten_by(ghost.acknowledged).is_empty(),
            Premise::ReadOfWrittenKey => reads.any(|it| writes(it.key) > 0),
            Premise::ReadAfterWrite => reads.any(|it| !it.acknowledged.is_empty()),
            Premise::ReadAfterOwnWrite => reads.any(|it| !it.own.is_empty()),
            Premise::ReadAfterRead => reads.any(|it| !it.previous.is_empty()),
            Premise::Fault => !state.spent.is_none(),
        }
    }

    /// Whether the clients' steps allow the premise at all. If not, no search is needed.
    fn is_scripted(&self, premise: Premise) -> bool {
        let (scenario, plan) = (self.scenario(), self.plan());
        let for_key = |key: usize| {
            let scripts = || {
                scenario
                    .clients
                    .iter()
                    .map(|it| it.iter().filter(|step| plan.key(step) == key).map(|step| step.op))
            };
            let follows = |first: fn(Op) -> bool, then: fn(Op) -> bool| {
                scripts().any(|mut ops| ops.any(first) && ops.any(then))
            };
            let (get, writes) = (|op| op == Op::Get, plan.puts_of(key).len());
            let is_read = self.setup().is_empty() || scripts().flatten().any(get);
            let replaces = self.is_register()
                || !scenario.past.is_empty()
                || follows(get, |op| matches!(op, Op::Put | Op::Delete));
            match premise {
                Premise::Request | Premise::Fault => true,
                Premise::Write | Premise::Acknowledgement => writes > 0,
                Premise::TwoWrites => writes > 1,
                Premise::Replacement => writes > 1 && replaces,
                Premise::ReadOfWrittenKey | Premise::ReadAfterWrite => writes > 0 && is_read,
                Premise::ReadAfterOwnWrite => follows(|op| op != Op::Get, get),
                Premise::ReadAfterRead => writes > 0 && follows(get, get),
            }
        };
        (0..plan.keys().len()).any(for_key)
    }
}
