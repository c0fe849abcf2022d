//! Finds a property from which it follows that an outcome never happens. Such a property is a
//! *lemma*. Checking the lemma is often much faster than searching for the outcome, because the
//! coarse abstraction (it follows one request at a time) applies to properties but not to outcomes.
//!
//! | lemma | it rules out a line of `[outcomes]` if |
//! |---|---|
//! | `no-false-failure` | the line has a failed request, and the scenario has no fault |
//! | `regular` | no run of the clients on an ideal store (`ideal_store/`) has the line's answers |
//!
//! The ideal store has no nodes and no messages, only a register with siblings for each key. The
//! second rule is sound because, with [`Rule::Regular`], the ideal store has each run of the model
//! in which `regular` is true. `Scripts` plays the scenario's clients on that store.

use crate::cluster_model::{Plan, Puts};
use crate::ideal_store::{Bounds, Call, CallKind, Clients, IdealSearch, Point, Reply, Rule};
use crate::scenario::{
    ClientOutcome, Ending, MAX_STEPS, Op, Property, Put, Scenario, Schedule, Versioning,
};
use crate::scenario::{Task, cannot_fail, contradicts, names_request};

/// The most answers that the search of the ideal store (a store without nodes) tries. After that,
/// the search gives up, and the check must search for the outcome itself.
const MAX_ANSWERS: usize = 200_000;

/// All ways in which a request can end without success.
const FAILURES: [Ending; 4] =
    [Ending::Failed, Ending::Refused, Ending::TimedOut, Ending::Unanswered];

/// Returns a property that is false in every run with the answers of `line`, if one is known. If
/// that property holds, the outcome `line` therefore never happens.
pub fn ruling_out(scenario: &Scenario, line: &ClientOutcome) -> Option<Property> {
    // Neither rule below is sound if the scenario's table `[past]` lists writes that have happened
    // before the search begins. Such a write can be unanswered without a fault, and the ideal store
    // of the second rule begins empty.
    if !scenario.past.is_empty() {
        return None;
    }

    // First rule: where no request may fail, a failed request violates `no-false-failure`.
    if cannot_fail(scenario) && line.endings.values().any(|ending| FAILURES.contains(ending)) {
        return Some(Property::NoFalseFailure);
    }

    // Second rule: answers that an ideal store (one without nodes) cannot give violate `regular`.
    // In that store, a value disappears only when a client has read and replaced it.
    // Last-writer-wins, reaping and expiry remove values in other ways, so they exclude this rule.
    let is_like_ideal_store = scenario.cluster.versioning != Versioning::LastWriterWins
        && !scenario.cluster.reap
        && scenario.expiry.keys().next().is_none();
    if is_like_ideal_store && needs_stale_read(scenario, line) {
        return Some(Property::Regular);
    }
    None
}

/// Whether the answers of `line` are impossible on the ideal store, which has no nodes and never
/// gives a stale read. The result is false if a run of that store has the answers, and also if the
/// search could not visit all runs.
pub fn needs_stale_read(scenario: &Scenario, line: &ClientOutcome) -> bool {
    // Give up if earlier answers decide whether a delete reads first: this search forgets them.
    let reads_in_some_runs = |put: &Put<'_>| {
        let previous = scenario.previous_op(put.client, put.index);
        scenario.may_read_first(put.client, put.index)
            && previous.is_some_and(|op| op == Op::Get || op.is_delete())
    };
    if scenario.puts().iter().any(reads_in_some_runs) {
        return false;
    }
    let mut scripts = Scripts { scenario, plan: Plan::new(scenario), line };
    let starts = Vec::from_iter((0..scenario.clients.len()).map(|client| point_of(client, 0)));
    // Allow all runs: any number of requests may fail, and a get may overlap other requests.
    let bounds = Bounds { requests: 2 * MAX_STEPS, failures: None, has_instant_gets: false };
    let mut search = IdealSearch::new(&starts, Rule::Regular, bounds);
    while let Some(visit) = search.visit(&mut scripts) {
        let is_possible = scripts.have_all_answers(&visit.points);
        let is_too_large = search.replies > MAX_ANSWERS;
        if is_possible || is_too_large {
            return false;
        }
    }
    // No visited run has the answers. That proves something only if no run was left out.
    let has_omitted_runs = search.has_overflowed || search.is_cut;
    !has_omitted_runs
}

/// The clients of a scenario, for the search of the ideal store. The search drops a run as soon as
/// an answer contradicts `line`, the outcome that is sought.
struct Scripts<'a> {
    scenario: &'a Scenario,
    /// The clients' requests, with a number for each key and each put.
    plan: Plan,
    line: &'a ClientOutcome,
}

/// Each step has two points: an even one before the step, and an odd one after the read with which a
/// delete begins. A client has finished between 0 and `MAX_STEPS` steps.
const POINTS_PER_CLIENT: usize = 2 * (MAX_STEPS + 1);

/// Returns the point at which `client` has finished this many requests. A point is one number that
/// encodes both the client and its progress.
fn point_of(client: usize, finished_requests: usize) -> Point {
    client * POINTS_PER_CLIENT + 2 * finished_requests
}

/// The inverse of `point_of`. Returns the client, and the number of requests that it has finished.
/// That number is also the index of the client's next request.
fn client_and_step(point: Point) -> (usize, usize) {
    (point / POINTS_PER_CLIENT, point % POINTS_PER_CLIENT / 2)
}

impl Scripts<'_> {
    /// Whether the next request of the client at `point` is the read with which a delete begins.
    fn reads_first(&self, point: Point) -> bool {
        let (client, step) = client_and_step(point);
        point.is_multiple_of(2) && self.scenario.may_read_first(client, step)
    }

    /// Whether the clients at `points` have finished all requests that the sought outcome names.
    /// Their answers then match the outcome, because a run ends at any answer that contradicts it.
    fn have_all_answers(&self, points: &[Point]) -> bool {
        for &point in points {
            let (client, next_step) = client_and_step(point);
            let mut remaining_steps = next_step..self.scenario.clients[client].len();
            if remaining_steps.any(|step| names_request(self.line, (client, step))) {
                return false;
            }
        }
        true
    }

    /// Whether the sought outcome allows `request` to end with `ending`. A request is given as the
    /// indexes of its client and its step.
    fn allows(&self, request: (usize, usize), ending: Ending) -> bool {
        let mut answer = ClientOutcome::default();
        answer.endings.insert(request, ending);
        !contradicts(&answer, self.line)
    }

    /// Converts the result of a get on the ideal store to the form in which `[outcomes]` states it.
    /// `senders` identifies each write that the get returns, by the client and step that sent it.
    fn ending_of_get(&self, senders: &[Point]) -> Ending {
        let mut values = Puts::default();
        let mut has_tombstone = false;
        for (client, step) in senders.iter().copied().map(client_and_step) {
            match self.plan.put(client, step) {
                Some(put) if self.plan.value(put).is_some() => values = values.with(Puts::one(put)),
                // A write without a value is a delete.
                _ => has_tombstone = true,
            }
        }
        if values.is_empty() { Ending::None } else { Ending::Values(values, has_tombstone) }
    }
}

impl Clients for Scripts<'_> {
    /// Returns the next request of the client at `point`, or `None` at the end of its script.
    fn call(&self, point: Point) -> Option<Call> {
        let (client, next_step) = client_and_step(point);
        let step = self.plan.step(client, next_step)?;
        let kind = match step.op {
            Op::Get => CallKind::Get,
            Op::Delete if self.reads_first(point) => CallKind::Get,
            Op::PutBlind => CallKind::BlindWrite,
            Op::Put | Op::Delete | Op::DeleteBlind => CallKind::Write,
        };
        Some(Call { key: self.plan.key(step), kind })
    }

    /// Whether the scenario lets `client` send its next request, while the clients are at `points`.
    fn may_begin(&self, client: usize, points: &[Point]) -> bool {
        let finished_requests = |client: usize| client_and_step(points[client]).1;
        let next_request = Task::Request(client, finished_requests(client));
        let has_ended = |awaited: Task| match awaited {
            Task::Request(other, step) => finished_requests(other) > step,
            // An operator's command may end at any time, so no request waits for one.
            Task::Command(..) => true,
        };
        // An `after` clause of the scenario makes one request or command wait for another.
        let must_wait = self
            .scenario
            .waits
            .iter()
            .any(|&(waiting, awaited)| waiting == next_request && !has_ended(awaited));
        if must_wait {
            return false;
        }
        // Unless the clients are concurrent, each begins only when all earlier ones have finished.
        let has_finished_script =
            |other: usize| finished_requests(other) == self.scenario.clients[other].len();
        self.scenario.schedule == Schedule::Concurrent || (0..client).all(has_finished_script)
    }

    /// Returns the client's next point, after its request at `point` has got `reply`. Returns
    /// `None` if the reply contradicts the sought outcome, so that the search drops this run.
    fn after(&mut self, point: Point, reply: &Reply) -> Option<Point> {
        let request = client_and_step(point);
        let is_allowed = match reply {
            // With dotted versions, a delete whose read finds no version is done.
            Reply::Read(senders) if self.reads_first(point) => {
                if !senders.is_empty() || self.scenario.cluster.versioning != Versioning::Dotted {
                    return Some(point + 1);
                }
                self.allows(request, Ending::Stored)
            }
            Reply::Stored => self.allows(request, Ending::Stored),
            // A failure of the ideal store stands for every kind of failure.
            Reply::Failed(_) => FAILURES.into_iter().any(|failure| self.allows(request, failure)),
            Reply::Read(senders) => self.allows(request, self.ending_of_get(senders)),
        };
        is_allowed.then(|| point_of(request.0, request.1 + 1))
    }
}
