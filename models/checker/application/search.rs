//! Asks [`Check`] which *endings* can really happen in the cluster. An ending is the clients'
//! requests and answers in one run.
//!
//! Endings with the same requests form one query. A *lemma* is a property, such as `regular`, that
//! makes these endings impossible if it holds. One check of the lemma then rules out (*clears*)
//! them all. Otherwise, each ending gets a search of its own.

use super::ApplicationError;
use super::logs::Logs;
use super::program::Program;
use super::requests::lines_of_run;
use super::scripts::{Setting, labels, line, replies_in};
use crate::check::conclusions::combined::ShownRun;
use crate::check::planning::lemmas::ruling_out;
use crate::check::{Check, Deadline, Finding, Report, Status};
use crate::cluster_model::Action;
use crate::scenario::{ClientOutcome, Property, Scenario};
use crate::search::{Exploration, Limits, Progress, Stopped};
use crate::trace::Trace;
use std::collections::{BTreeMap, BTreeSet};

/// The state limits of successive rounds. Every query runs with one limit before any query gets the
/// next, so that a hard query does not delay an easy counterexample. A last round uses the user's
/// limit.
const TURNS: [u64; 4] = [400_000, 1_600_000, 6_400_000, 25_600_000];
/// The maximum number of `[outcomes]` lines in one check. The check builds a model for each line
/// and each placement of the keys.
const LINES_A_CHECK: usize = 16;

/// An ending (the clients' requests and answers in one run) that may or may not be possible in the
/// cluster. `line` states the answers as a line of `[outcomes]`, for which the checker can search.
/// `goals` has the goals that the ending would meet, such as the violation of a condition.
struct Candidate {
    logs: Logs,
    line: ClientOutcome,
    goals: Vec<usize>,
}

/// A group of endings that are checked together, because they have the same requests and the same
/// lemma.
pub(super) struct Query {
    scenario: Scenario,
    /// A property that, if it holds, makes all endings in `open` impossible. `None` if no such
    /// property is known, or if a check has refuted it.
    lemma: Option<Property>,
    open: Vec<Candidate>,
}

/// What the searches have found out about one goal, such as the violation of one condition.
#[derive(Default)]
pub(super) struct Evidence {
    /// A real run that meets the goal, with its requests and answers.
    pub(super) run: Option<(Trace, Logs)>,
    /// The findings of the checks that have shown some endings of this goal to be impossible.
    pub(super) bases: Vec<Finding>,
    pub(super) cleared: usize,
}

pub(super) struct Searches<'a> {
    pub(super) deadline: Deadline,
    pub(super) progress: &'a mut dyn FnMut(&Progress) -> bool,
    pub(super) evidence: BTreeMap<usize, Evidence>,
    /// The total counts of all checks so far. Its `stopped` is the last limit that a search has
    /// hit.
    pub(super) counts: Exploration<Action>,
}

/// Groups the endings in `meeting` into queries, in the order in which to check them. Queries
/// without a lemma (a property that would rule them out) come first, because their endings can
/// usually happen. Within both groups, fewer failures come first, and then fewer requests.
pub(super) fn queries(
    setting: &Setting,
    meeting: &BTreeMap<usize, BTreeSet<Logs>>,
    deadline: Deadline,
) -> Result<Vec<Query>, ApplicationError> {
    let mut by_scripts = BTreeMap::<String, BTreeMap<&Logs, Vec<usize>>>::new();
    for (goal, endings) in meeting {
        for logs in endings.iter().filter(|logs| logs.fits_a_scenario()) {
            by_scripts
                .entry(setting.scripts(logs))
                .or_default()
                .entry(logs)
                .or_default()
                .push(*goal);
        }
    }
    let mut queries = Vec::new();
    for (scripts, endings) in by_scripts {
        let scenario = setting.with_scripts(&scripts)?;
        let mut by_lemma = BTreeMap::<_, Vec<_>>::new();
        // Stop at the deadline. This is safe: an ending that is left out is never counted as ruled
        // out, so its condition cannot be reported as holding.
        for (logs, goals) in endings.into_iter().take_while(|_| deadline.met().is_none()) {
            let candidate = Candidate { logs: logs.clone(), line: line(logs, &scenario), goals };
            by_lemma.entry(ruling_out(&scenario, &candidate.line)).or_default().push(candidate);
        }
        for (lemma, mut open) in by_lemma {
            open.sort_by_key(|candidate| candidate.logs.failures());
            queries.push(Query { scenario: scenario.clone(), lemma, open });
        }
    }
    queries.sort_by_key(|query| {
        let simplest = &query.open[0].logs;
        (query.lemma.is_some(), simplest.failures(), simplest.entries().count())
    });
    Ok(queries)
}

impl Searches<'_> {
    /// Lets the model checker decide which endings (the clients' requests and answers in one run)
    /// of `queries` the cluster can produce. It works in rounds with growing state limits. It
    /// continues until each goal, such as the violation of a condition, has a run or has all its
    /// endings ruled out, or until the last limit is reached.
    pub(super) fn decide(&mut self, queries: &mut [Query]) -> Result<(), ApplicationError> {
        let most = self.deadline.limits.states;
        let turns = TURNS.into_iter().filter(|states| most.is_none_or(|most| *states < most));
        for states in turns.map(Some).chain([most]) {
            queries.iter_mut().try_for_each(|query| self.ask(query, states))?;
        }
        Ok(())
    }

    /// Like `decide`, but runs only the first round, which has the smallest state limit.
    pub(super) fn look_briefly(&mut self, queries: &mut [Query]) -> Result<(), ApplicationError> {
        let states = self.deadline.limits.states.map_or(TURNS[0], |most| most.min(TURNS[0]));
        queries.iter_mut().try_for_each(|query| self.ask(query, Some(states)))
    }

    fn ask(&mut self, query: &mut Query, mut states: Option<u64>) -> Result<(), ApplicationError> {
        query.open.retain(|candidate| self.matters(candidate));
        if let (Some(lemma), false) = (query.lemma, query.open.is_empty()) {
            let scenario = Scenario { expect: vec![(lemma, None)], ..query.scenario.clone() };
            let Some(report) = self.check(&scenario, states)? else { return Ok(()) };
            match report.property(lemma).map(|finding| (finding.status, finding)) {
                Some((Status::Holds, base)) => self.clear(&std::mem::take(&mut query.open), base),
                Some((Status::Refuted, _)) => query.lemma = None,
                // The check could not decide the lemma (the property that would rule out all
                // candidates), and a later round will allow more states. Divide this round's state
                // limit among the candidates in `query.open`, so that their searches together cost
                // no more than the lemma's search.
                _ if states != self.deadline.limits.states => {
                    states = states.map(|all| all.div_ceil(query.open.len() as u64));
                }
                _ => {}
            }
        }
        let mut waiting = std::mem::take(&mut query.open);
        while !waiting.is_empty() {
            let asked = Vec::from_iter(waiting.drain(..waiting.len().min(LINES_A_CHECK)));
            let mut scenario = query.scenario.clone();
            scenario.set_outcomes(asked.iter().map(|candidate| (candidate.line.clone(), false)));
            let Some(report) = self.check(&scenario, states)? else {
                query.open.extend(asked.into_iter().chain(waiting));
                break;
            };
            // A check stops at the first run that it finds, before it has searched all its other
            // lines. In that case, those lines go back to `waiting` below.
            let has_run = report.outcomes().iter().any(|line| line.trace.is_some());
            let mut left = Vec::new();
            for (candidate, line) in asked.into_iter().zip(report.outcomes()) {
                match (&line.trace, line.status) {
                    (Some(run), _) => self.add_run(&candidate.goals, run, &candidate.logs),
                    (_, Status::Unreachable) => self.clear(&[candidate], line),
                    _ => left.push(candidate),
                }
            }
            if has_run {
                waiting.splice(..0, left);
            } else {
                query.open.extend(left);
            }
            waiting.retain(|candidate| self.matters(candidate));
        }
        Ok(())
    }

    /// Checks `scenario` with a limit of `states`, and adds its counts to `self.counts`. Returns
    /// `None` without checking if the time is up, or if the user has interrupted.
    pub(super) fn check(
        &mut self,
        scenario: &Scenario,
        states: Option<u64>,
    ) -> Result<Option<Report>, ApplicationError> {
        if let Some(limit) = self.deadline.met() {
            self.counts.stopped = Some(limit);
        }
        if self.is_stopped() {
            return Ok(None);
        }
        let (before, limits) = (self.counts.progress, Limits { states, ..self.deadline.left() });
        let check = Check::new(scenario).limits(limits).part_of_many();
        let report = check.progress(|now| (self.progress)(&before.and(now))).run()?;
        for pass in report.passes() {
            self.counts.progress = self.counts.progress.and(&pass.progress);
            self.counts.elapsed += pass.elapsed;
            if pass.hit_limit() && !self.is_stopped() {
                self.counts.stopped = pass.stopped;
            }
        }
        report.forget_steps();
        Ok(Some(report))
    }

    /// Reports the progress of a search on the ideal store, which has tried `replies` replies.
    /// Returns the reason to stop, if the time is up or the user has interrupted.
    pub(super) fn watch(&mut self, replies: usize) -> Option<Stopped> {
        let now = Progress { generated: replies as u64, ..Progress::default() };
        let goes_on = (self.progress)(&self.counts.progress.and(&now));
        if let Some(limit) = self.deadline.met().or((!goes_on).then_some(Stopped::Interrupted)) {
            self.counts.stopped = Some(limit);
        }
        self.counts.stopped.filter(|_| self.is_stopped())
    }

    /// Returns the goals for which a real run has been found.
    pub(super) fn found(&self) -> BTreeSet<usize> {
        self.evidence.iter().filter(|entry| entry.1.run.is_some()).map(|entry| *entry.0).collect()
    }

    fn is_stopped(&self) -> bool {
        matches!(self.counts.stopped, Some(Stopped::Time | Stopped::Interrupted))
    }

    fn matters(&self, candidate: &Candidate) -> bool {
        candidate.goals.iter().any(|goal| self.evidence.get(goal).is_none_or(|it| it.run.is_none()))
    }

    fn clear(&mut self, candidates: &[Candidate], base: &Finding) {
        let goals = Vec::from_iter(candidates.iter().flat_map(|candidate| &candidate.goals));
        for goal in BTreeSet::from_iter(&goals) {
            let evidence = self.evidence.entry(**goal).or_default();
            evidence.bases.push(base.clone());
            evidence.cleared += goals.iter().filter(|other| *other == goal).count();
        }
    }

    pub(super) fn add_run(&mut self, goals: &[usize], run: &Trace, logs: &Logs) {
        for goal in goals {
            let evidence = self.evidence.entry(*goal).or_default();
            evidence.run.get_or_insert_with(|| (run.clone(), logs.clone()));
        }
    }
}

/// Runs the user's code again on the answers that the nodes give in `run`, and confirms that the
/// run meets `goal`. Returns the run for the report: with the application's own values in place of
/// `v1`, `v2` and so on, and with a description.
pub(super) fn confirm(
    program: &dyn Program,
    goal: Option<usize>,
    (run, logs): (Trace, Logs),
) -> Result<ShownRun, ApplicationError> {
    let replies = replies_in(&run, &logs);
    let last = replies.iter().enumerate().map(|(client, replies)| program.next(client, replies));
    let last = last.collect::<Result<Vec<_>, _>>()?;
    let judged = program.judge(&Vec::from_iter(&last), true);
    if goal.is_some_and(|goal| !judged.goals.contains(&goal)) {
        let why =
            format!("a condition is not deterministic: it changes its mind when {}", judged.words);
        return Err(ApplicationError::NotDeterministic(why));
    }
    let requests = lines_of_run(&run, &replies);
    let trace = run.of_application(labels(&logs), judged.words.clone());
    Ok(ShownRun { trace, requests, results: judged.words })
}
