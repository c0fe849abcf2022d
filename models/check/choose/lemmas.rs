//! Finds a property from which a "never" follows. Such a *lemma* has a coarse form, and an outcome has none.
//!
//! | lemma | rules out a line if |
//! |---|---|
//! | `no-false-failure` | the line has a failed request, and the scenario has no fault |
//! | `regular` | no run of the scripts on an ideal store has the line's answers |
//!
//! The *ideal store* has no nodes. A request takes any time and may fail, and a get returns any set of puts that
//! [`Ghost::is_regular`] accepts. So it has each run of the model in which `regular` is true.

use crate::cluster_model::{Ghost, Plan, Puts};
use crate::scenario::internal::{Task, contradicts, is_calm, names_request, waits};
use crate::scenario::{ClientOutcome, Ending, Op, Property, Scenario, Schedule, Versioning};
use std::collections::{BTreeMap, HashSet};

/// The most answers that the search of the ideal store tries. After that, the line gets no lemma.
const MAX_ANSWERS: usize = 200_000;

const FAILURES: [Ending; 4] =
    [Ending::Failed, Ending::Refused, Ending::TimedOut, Ending::Unanswered];

/// A property that is false in every run with the answers of `line`.
pub fn ruling_out(scenario: &Scenario, line: &ClientOutcome) -> Option<Property> {
    // A write of the past can be unanswered without a fault, and the ideal store begins empty.
    if !scenario.past.is_empty() {
        return None;
    }
    // A node that is not a member may refuse a request without a fault.
    let cannot_fail =
        is_calm(&scenario.faults) && scenario.membership.is_none() && scenario.setup.is_empty();
    if cannot_fail && line.endings.values().any(|ending| FAILURES.contains(ending)) {
        return Some(Property::NoFalseFailure);
    }
    // In the ideal store, a put goes only when a client has read and replaced it.
    let is_like_ideal = scenario.cluster.versioning != Versioning::LastWriterWins
        && !scenario.cluster.reap
        && scenario.expiry.keys().next().is_none();
    (is_like_ideal && needs_stale_read(scenario, line)).then_some(Property::Regular)
}

/// Whether the ideal store has no run with the answers of `line`.
pub fn needs_stale_read(scenario: &Scenario, line: &ClientOutcome) -> bool {
    let mut store = IdealStore { scenario, plan: Plan::new(scenario), line, tried: 0 };
    let clients = vec![IdealClient::default(); scenario.clients.len()];
    let mut open = vec![IdealState { clients, ghost: Ghost::default() }];
    let mut seen = HashSet::new();
    while let Some(state) = open.pop() {
        if store.has_all_answers(&state) {
            return false;
        }
        for client in 0..state.clients.len() {
            let next = store.steps(&state, client);
            open.extend(next.into_iter().filter(|after| seen.insert(after.clone())));
        }
        if store.tried > MAX_ANSWERS {
            return false;
        }
    }
    true
}

struct IdealStore<'a> {
    scenario: &'a Scenario,
    plan: Plan,
    line: &'a ClientOutcome,
    tried: usize,
}

#[derive(Clone, PartialEq, Eq, Hash)]
struct IdealState {
    clients: Vec<IdealClient>,
    ghost: Ghost,
}

#[derive(Clone, Default, PartialEq, Eq, Hash)]
struct IdealClient {
    done: usize,
    /// While a request is open: for a get, the puts of its key that were acknowledged when it began.
    open: Option<Puts>,
    /// For each key, the puts that the last successful get has returned.
    read: BTreeMap<usize, Puts>,
}

impl IdealStore<'_> {
    fn has_all_answers(&self, state: &IdealState) -> bool {
        let mut scripts = state.clients.iter().zip(&self.scenario.clients).enumerate();
        scripts.all(|(client, (at, script))| {
            (at.done..script.len()).all(|step| !names_request(self.line, (client, step)))
        })
    }

    /// The states after `client` has begun or ended a request. Answers that contradict the line are left out.
    fn steps(&mut self, state: &IdealState, client: usize) -> Vec<IdealState> {
        let at = &state.clients[client];
        let Some(step) = self.plan.step(client, at.done) else { return Vec::new() };
        let (key, put) = (self.plan.key(step), self.plan.put(client, at.done));
        let mut after = state.clone();
        let Some(acknowledged) = at.open else {
            let mut known = state.ghost.acknowledged.shared(self.plan.puts_of(key));
            if let Some(put) = put {
                let read = at.read.get(&key).filter(|_| step.op != Op::PutBlind);
                after.ghost.call(put, read.copied().unwrap_or_default());
                known = Puts::default();
            }
            after.clients[client].open = Some(known);
            return Vec::from_iter(self.may_begin(state, client).then_some(after));
        };
        (after.clients[client].done, after.clients[client].open) = (at.done + 1, None);
        let (request, mut all) = ((client, at.done), Vec::new());
        if FAILURES.into_iter().any(|failure| self.fits(request, failure)) {
            all.push(after.clone());
        }
        if let Some(put) = put {
            after.ghost.acknowledged = after.ghost.acknowledged.with(Puts::one(put));
            all.extend(self.fits(request, Ending::Stored).then_some(after));
            return all;
        }
        for returned in
            subsets(state.ghost.called.shared(self.plan.puts_of(key))).take(MAX_ANSWERS + 1)
        {
            if self.fits(request, self.ending(returned))
                && state.ghost.is_regular(returned, acknowledged)
            {
                after.clients[client].read.insert(key, returned);
                all.push(after.clone());
            }
        }
        all
    }

    /// An operator's command may end at any time.
    fn may_begin(&self, state: &IdealState, client: usize) -> bool {
        let next = Task::Request(client, state.clients[client].done);
        let has_ended = |awaited| match awaited {
            Task::Request(other, step) => state.clients[other].done > step,
            Task::Command(..) => true,
        };
        let has_finished =
            |other: usize| state.clients[other].done == self.scenario.clients[other].len();
        waits(self.scenario).iter().all(|&(task, awaited)| task != next || has_ended(awaited))
            && (self.scenario.schedule == Schedule::Concurrent || (0..client).all(has_finished))
    }

    fn fits(&mut self, request: (usize, usize), ending: Ending) -> bool {
        self.tried += 1;
        let mut answer = ClientOutcome::default();
        answer.endings.insert(request, ending);
        !contradicts(&answer, self.line)
    }

    fn ending(&self, returned: Puts) -> Ending {
        let values = returned.iter().filter(|put| self.plan.value(*put).is_some());
        match values.map(Puts::one).fold(Puts::default(), Puts::with) {
            Puts(0) => Ending::None,
            values => Ending::Values(values, values != returned),
        }
    }
}

fn subsets(all: Puts) -> impl Iterator<Item = Puts> {
    std::iter::successors(Some(all), move |set| Some(Puts(set.0.checked_sub(1)? & all.0)))
}
