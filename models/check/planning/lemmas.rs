//! Finds a property from which it follows that an outcome never happens. Such a property is a
//! *lemma*. Checking it is often much faster, because the coarse abstraction applies to properties
//! but not to outcomes.
//!
//! | lemma | it rules out a line of `[outcomes]` if |
//! |---|---|
//! | `no-false-failure` | the line has a failed request, and the scenario has no fault |
//! | `regular` | no run of the clients on an ideal store (`ideal_store/`) has the line's answers |
//!
//! The second rule is sound because, with [`Rule::Regular`], the ideal store has each run of the
//! model in which `regular` is true.

use crate::cluster_model::{Plan, Puts};
use crate::ideal_store::{Bounds, Call, CallKind, Clients, IdealSearch, Point, Reply, Rule};
use crate::scenario::internal::{Task, contradicts, is_calm, names_request, waits};
use crate::scenario::{
    ClientOutcome, Ending, MAX_STEPS, Op, Property, Scenario, Schedule, Versioning,
};

/// The most answers that the search of the ideal store tries. After that, the line gets no lemma.
const MAX_ANSWERS: usize = 200_000;

const FAILURES: [Ending; 4] =
    [Ending::Failed, Ending::Refused, Ending::TimedOut, Ending::Unanswered];

/// Returns a property that is false in every run with the answers of `line`, if one is known.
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
    // In the ideal store, a value disappears only when a client has read and replaced it.
    // Last-writer-wins, reaping and expiry remove values in other ways.
    let is_like_ideal = scenario.cluster.versioning != Versioning::LastWriterWins
        && !scenario.cluster.reap
        && scenario.expiry.keys().next().is_none();
    (is_like_ideal && needs_stale_read(scenario, line)).then_some(Property::Regular)
}

/// Whether the ideal store has no run with the answers of `line`.
pub fn needs_stale_read(scenario: &Scenario, line: &ClientOutcome) -> bool {
    let mut scripts = Scripts { scenario, plan: Plan::new(scenario), line };
    let first = Vec::from_iter((0..scenario.clients.len()).map(|client| point_of(client, 0)));
    let bounds = Bounds { requests: MAX_STEPS, failures: None, has_instant_gets: false };
    let mut search = IdealSearch::new(&first, Rule::Regular, bounds);
    while let Some(visit) = search.visit(&mut scripts) {
        if scripts.have_all_answers(&visit.points) || search.replies > MAX_ANSWERS {
            return false;
        }
    }
    !search.has_overflowed && !search.is_cut
}

/// The clients of a scenario. They stop at each answer that contradicts `line`.
struct Scripts<'a> {
    scenario: &'a Scenario,
    plan: Plan,
    line: &'a ClientOutcome,
}

/// Returns the point at which `client` has finished `done` requests.
fn point_of(client: usize, done: usize) -> Point {
    client * (MAX_STEPS + 1) + done
}

fn client_and_step(point: Point) -> (usize, usize) {
    (point / (MAX_STEPS + 1), point % (MAX_STEPS + 1))
}

impl Scripts<'_> {
    fn have_all_answers(&self, points: &[Point]) -> bool {
        points.iter().copied().map(client_and_step).all(|(client, done)| {
            let mut left = done..self.scenario.clients[client].len();
            left.all(|step| !names_request(self.line, (client, step)))
        })
    }

    fn fits(&self, request: (usize, usize), ending: Ending) -> bool {
        let mut answer = ClientOutcome::default();
        answer.endings.insert(request, ending);
        !contradicts(&answer, self.line)
    }

    /// Returns the ending of a get that returns the writes which were sent at `senders`.
    fn ending(&self, senders: &[Point]) -> Ending {
        let (mut values, mut has_tombstone) = (Puts::default(), false);
        for (client, step) in senders.iter().copied().map(client_and_step) {
            match self.plan.put(client, step) {
                Some(put) if self.plan.value(put).is_some() => values = values.with(Puts::one(put)),
                _ => has_tombstone = true,
            }
        }
        if values.is_empty() { Ending::None } else { Ending::Values(values, has_tombstone) }
    }
}

impl Clients for Scripts<'_> {
    fn call(&self, point: Point) -> Option<Call> {
        let (client, done) = client_and_step(point);
        let step = self.plan.step(client, done)?;
        let kind = match step.op {
            Op::Get => CallKind::Get,
            Op::PutBlind => CallKind::BlindWrite,
            Op::Put | Op::Delete => CallKind::Write,
        };
        Some(Call { key: self.plan.key(step), kind })
    }

    /// An operator's command may end at any time, so no request waits for one.
    fn may_begin(&self, client: usize, points: &[Point]) -> bool {
        let done = |client: usize| client_and_step(points[client]).1;
        let next = Task::Request(client, done(client));
        let has_ended = |awaited| match awaited {
            Task::Request(other, step) => done(other) > step,
            Task::Command(..) => true,
        };
        let has_finished = |other: usize| done(other) == self.scenario.clients[other].len();
        waits(self.scenario).iter().all(|&(task, awaited)| task != next || has_ended(awaited))
            && (self.scenario.schedule == Schedule::Concurrent || (0..client).all(has_finished))
    }

    fn after(&mut self, point: Point, reply: &Reply) -> Option<Point> {
        let request = client_and_step(point);
        let fits = match reply {
            Reply::Stored => self.fits(request, Ending::Stored),
            Reply::Failed(_) => FAILURES.into_iter().any(|failure| self.fits(request, failure)),
            Reply::Read(senders) => self.fits(request, self.ending(senders)),
        };
        fits.then_some(point + 1)
    }
}
