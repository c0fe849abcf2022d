//! Chooses the next search from the records so far. `docs/search.md` explains the order.
//!
//! Budgets count states and not seconds, so the choice is the same on every machine.

use super::Gap;
use super::question::{Goal, Pass, Question, Task};
use super::record::Search::{Delays, Heartbeats};
use super::record::{End, Plan, Record, Search};
use super::storage::Storage;
use crate::cluster_model::Class::{Availability, Convergence, Safety};
use crate::cluster_model::placements::has_changes;
use crate::scenario::{MAX_BUDGET, Scenario};

/// The first round takes about a second in each placement.
const FIRST_BUDGET: u64 = 40_000;
/// Searches start again in each round. With this factor, all earlier tries cost a third of the last.
const GROWTH: u64 = 4;
/// The last round of a quick check. It fits a join with the default settings and one delay.
pub(super) const QUICK_BUDGET: u64 = FIRST_BUDGET * GROWTH.pow(3);
/// The last round with a budget. Its bounded searches fill several gigabytes.
const LAST_BUDGET: u64 = FIRST_BUDGET * GROWTH.pow(5);
/// A bounded search gets this part of a budget, because each of its states stands for several steps.
const BOUND_SHARE: u64 = 4;
/// A search that can only refute gets this part, because most goals have no run.
const SAMPLE_SHARE: u64 = 16;
/// The first search of the full model. Without anti-entropy it takes under a second.
pub(super) const FIRST_STATES: u64 = 250_000;
/// The most that one search spends to make a "holds" stronger. The suite's largest model fits.
const THOROUGH_STATES: u64 = 640_000;
/// The sample before a "holds", if a request can turn to another node. Such stale reads take many steps.
const FALLBACK_STATES: u64 = 20_000;
/// The delays before a "holds" with fallbacks: a get of a fallback and a slow owner needs two.
const FALLBACK_DELAYS: u8 = 2;
/// A further delay multiplies the states by about this factor.
const STATES_PER_DELAY: u64 = 12;
/// The full model has about this many times the states of one delay. The suite has 1 to 1,200.
const FULL_PER_ONE_DELAY: u64 = 100;

pub(super) const UNLIMITED: u64 = u64::MAX;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Row {
    First,
    Abstraction,
    Candidates,
    Delays,
    Heartbeats,
    Full,
    Samples,
    Probes,
    Livelocks,
    Races,
}

/// The first row that has a search to do runs next.
const TABLE: [Row; 10] = {
    use Row::*;
    [First, Abstraction, Candidates, Delays, Heartbeats, Full, Samples, Probes, Livelocks, Races]
};

/// Anti-entropy makes the full model large. But a scenario with expected verdicts should test the real
/// code and not the abstraction, unless it has a whole change, which never fits.
pub(super) fn first_states(scenario: &Scenario) -> u64 {
    let is_test = scenario.expect.iter().any(|(_, expected)| expected.is_some());
    let has_whole_change = has_changes(scenario) && scenario.setup.is_empty();
    match (scenario.cluster.anti_entropy, is_test) {
        (true, _) if has_whole_change => FIRST_BUDGET / GROWTH,
        (_, true) => THOROUGH_STATES,
        (true, false) => FIRST_BUDGET,
        (false, false) => FIRST_STATES,
    }
}

impl Question<'_> {
    /// The budget of each round.
    pub(super) fn rounds(&self) -> Vec<u64> {
        let is_brief = self.is_quick || !self.takes_shortcuts || self.storage.is_saved();
        let last = if is_brief { QUICK_BUDGET } else { LAST_BUDGET };
        let all = (0..).map(|round| FIRST_BUDGET * GROWTH.pow(round));
        all.take_while(|it| *it <= last).chain((!self.is_quick).then_some(UNLIMITED)).collect()
    }

    /// The next search of `task` in the round with this budget, and the goals that want it.
    pub(super) fn next(&self, task: &Task, round: u64) -> Option<(Plan, Vec<Goal>)> {
        let open = Vec::from_iter(task.goals.iter().copied().filter(|it| !self.is_found(*it)));
        let has_ended = self.ended_by(task.pass).is_some();
        TABLE.into_iter().find_map(|row| {
            let plan = |&goal: &Goal| match self.proof(task, goal) {
                Some(_) => task.owed(row, goal).filter(|_| !task.is_cut_short(goal)),
                None if has_ended || !self.allows(task, row, round) => None,
                // A saved check skips rows when time is short, and that must not change a verdict.
                None => self.plan(task, row, goal, round).filter(|it| {
                    let is_wider = it.search.adds_heartbeats() && task.needs_heartbeats(goal);
                    let is_owed =
                        || task.owed(row, goal).is_some_and(|all| it.budget <= all.budget);
                    !is_wider || !self.storage_of(task).is_saved() || is_owed()
                }),
            };
            let first = open.iter().filter_map(plan).min()?;
            Some((first, open.iter().copied().filter(|it| plan(it) == Some(first)).collect()))
        })
    }

    /// Whether a larger budget would give `task` another search.
    pub(super) fn is_paused(&self, task: &Task) -> bool {
        let is_other = self.is_quick && self.storage_of(task) == Storage::OtherEngine;
        let is_open = || self.ended_by(task.pass).is_none() && !self.is_done(task);
        self.next(task, UNLIMITED).is_some() || (is_other && is_open())
    }

    /// Whether the settings of the check let `row` run for a goal without a proof.
    fn allows(&self, task: &Task, row: Row, round: u64) -> bool {
        if self.scenario.delays().is_some() {
            return row == Row::Delays || (row == Row::Heartbeats && round != UNLIMITED);
        }
        match (self.storage_of(task), row) {
            (Storage::OtherEngine, _) => row == Row::First,
            // The try without a budget would at once repeat that of the last round.
            (Storage::Memory(_), Row::Full) => round != LAST_BUDGET,
            (_, Row::Full) => round == UNLIMITED,
            (_, Row::First) => true,
            _ if !self.takes_shortcuts => false,
            (_, Row::Abstraction | Row::Samples) if task.pass == Pass::Own => false,
            (storage, _) if storage.is_saved() && self.deadline.halved().met().is_some() => false,
            // The abstraction cannot show that a mechanism of `reaches` is unreachable.
            (_, Row::Abstraction) => task.has_reached_all(),
            _ => row == Row::Candidates || round != UNLIMITED,
        }
    }

    fn plan(&self, task: &Task, row: Row, goal: Goal, round: u64) -> Option<Plan> {
        let (class, bound) = (goal.class(), self.scenario.delays());
        let next = |kind| task.next_bound(kind, goal, bound.unwrap_or(MAX_BUDGET));
        let (part, sample) = (round / BOUND_SHARE, round / SAMPLE_SHARE);
        let placements = self.tasks_for(goal).count() as u64;
        let has_rivals = self.scenario.membership.iter().any(|it| it.operators.len() > 1);
        let plan = |search, budget| {
            let is_due = self.is_new(task, goal, search, budget) && !self.waits(task, goal, search);
            is_due.then_some(Plan { search, budget, is_owed: false })
        };
        let fits = |search, budget| self.estimate(task, goal, search) <= budget;
        let fitting = |search, budget| plan(search, budget).filter(|_| fits(search, budget));
        let is_due = |it: &Search| it.delays() <= Some(1) || fits(*it, round);
        let may_abstract = || self.allows(task, Row::Abstraction, round);
        match row {
            Row::First if self.storage_of(task) == Storage::OtherEngine => {
                plan(Search::Full, self.rounds().pop()?)
            }
            Row::First => plan(Search::Full, self.first_states),
            Row::Abstraction => plan(Search::Abstraction, round),
            Row::Candidates => self.unconfirmed(task, goal).find_map(|it| {
                let walks = (Search::CandidateWalks(it.faults), round.min(QUICK_BUDGET));
                let guided = (Search::Candidate(goal.flag(), it.faults), round.min(FIRST_STATES));
                task.first_new(&[guided, walks], goal, false)
            }),
            // The abstraction has fewer states, so it must end first.
            Row::Full if may_abstract() && plan(Search::Abstraction, UNLIMITED).is_some() => None,
            Row::Full => fitting(Search::Full, round),
            Row::Delays if self.actors.is_some() => {
                plan(next(Delays).filter(is_due)?, self.rounds().pop()?)
            }
            // No other search can decide, and no line of `[outcomes]` waits, so a restart gains nothing.
            Row::Delays if bound.is_some() && self.scenario.outcomes().is_empty() => {
                let budget = if round <= QUICK_BUDGET { QUICK_BUDGET } else { UNLIMITED };
                plan(next(Delays).filter(is_due)?, budget)
            }
            Row::Delays if bound.is_some() => fitting(next(Delays)?, round),
            Row::Delays if class != Availability => fitting(next(Delays)?, part),
            Row::Heartbeats if task.needs_heartbeats(goal) => fitting(next(Heartbeats)?, part),
            Row::Samples if class == Safety => task.sample(goal, sample / placements, false),
            Row::Probes if class == Availability => fitting(next(Delays)?, round),
            Row::Livelocks if class == Convergence => plan(Search::Livelocks, sample),
            Row::Races if class == Convergence && has_rivals => plan(Search::Races, round),
            _ => None,
        }
    }

    /// Whether `search` can get further than before. A search that was too large in one placement is
    /// not tried in the others with the same budget.
    fn is_new(&self, task: &Task, goal: Goal, search: Search, budget: u64) -> bool {
        !task.has_finished(search, goal)
            && self.tasks_for(goal).all(|it| it.spent(search, goal) < budget)
    }

    /// Probes of availability can spend a whole budget in one state. So they wait until the other goals
    /// have finished the same search, except in the first try of a search that can decide them all.
    fn waits(&self, task: &Task, goal: Goal, search: Search) -> bool {
        let is_ahead = |&it: &Goal| {
            let is_open = !self.is_found(it) && self.proof(task, it).is_none();
            it.class() != Availability && is_open && !task.has_finished(search, it)
        };
        let can_decide = search == Search::Full || self.scenario.delays().is_some();
        goal.class() == Availability
            && search != Search::Abstraction
            && (!can_decide || self.tasks_for(goal).any(|it| it.spent(search, goal) > 0))
            && task.goals.iter().any(is_ahead)
    }

    /// The probable states of `search`. A smaller budget would be wasted.
    fn estimate(&self, task: &Task, goal: Goal, search: Search) -> u64 {
        let states = |of| self.tasks_for(goal).fold(0, |most, it| it.states(of, goal).max(most));
        match (task.complete(search), search) {
            (Some(for_others), _) => for_others.states(),
            (None, Delays(0) | Heartbeats(0)) => 0,
            (None, Delays(delays)) => STATES_PER_DELAY * states(Delays(delays - 1)),
            (None, Heartbeats(delays)) => STATES_PER_DELAY * states(Heartbeats(delays - 1)),
            (None, _) => FULL_PER_ONE_DELAY * states(Delays(1)).max(states(Delays(0))),
        }
    }
}

impl Task {
    /// Real nodes miss heartbeats after a fault, but the full model has too many states with them.
    pub(super) fn needs_heartbeats(&self, goal: Goal) -> bool {
        goal.class() != Availability && Gap::Heartbeats.applies(self.model.scenario())
    }

    /// Whether a search with heartbeats is still missing for a "holds".
    pub(super) fn owes(&self, goal: Goal) -> bool {
        self.is_cut_short(goal) || TABLE.into_iter().any(|row| self.owed(row, goal).is_some())
    }

    fn owed(&self, row: Row, goal: Goal) -> Option<Plan> {
        let scenario = self.needs_heartbeats(goal).then(|| self.model.scenario())?;
        let has_spares = scenario.cluster.nodes > scenario.cluster.n;
        match (row, goal.class()) {
            (Row::Heartbeats, _) => {
                let reads = goal.reads_answers() && scenario.asks_sloppily();
                let usual = if reads && has_spares { FALLBACK_DELAYS } else { 1 };
                let search =
                    self.next_bound(Heartbeats, goal, scenario.delays().unwrap_or(usual))?;
                let fewer = search.delays()?.checked_sub(1).map(Heartbeats);
                let estimate = STATES_PER_DELAY * fewer.map_or(0, |it| self.states(it, goal));
                let plan = self.first_new(&[(search, THOROUGH_STATES)], goal, true);
                plan.filter(|it| estimate <= it.budget)
            }
            _ if self.pass == Pass::Own => None,
            (Row::Samples, Safety) if has_spares => self.sample(goal, FALLBACK_STATES, true),
            (Row::Samples, Safety) => self.sample(goal, FIRST_BUDGET / SAMPLE_SHARE, true),
            _ => None,
        }
    }

    /// Selected orders, and then random walks through them if they are too many.
    fn sample(&self, goal: Goal, budget: u64, is_owed: bool) -> Option<Plan> {
        let both = [Search::Selected, Search::Walks].map(|it| (it, budget));
        self.first_new(&both, goal, is_owed).filter(|_| !self.has_finished(Search::Selected, goal))
    }

    fn first_new(&self, all: &[(Search, u64)], goal: Goal, is_owed: bool) -> Option<Plan> {
        let mut all = all.iter().map(|&(search, budget)| Plan { search, budget, is_owed });
        all.find(|it| {
            !self.has_finished(it.search, goal) && self.spent(it.search, goal) < it.budget
        })
    }

    pub(super) fn complete(&self, search: Search) -> Option<&Record> {
        self.records.iter().find(|it| it.plan.search == search && it.end == End::Complete)
    }

    fn next_bound(&self, search: fn(u8) -> Search, goal: Goal, most: u8) -> Option<Search> {
        (0..=most).map(search).find(|it| !self.has_finished(*it, goal))
    }

    pub(super) fn tries(&self, search: Search, goal: Goal) -> impl Iterator<Item = &Record> {
        self.records.iter().filter(move |it| it.plan.search == search && it.asked.contains(&goal))
    }

    fn has_finished(&self, search: Search, goal: Goal) -> bool {
        self.tries(search, goal).any(|it| it.has_finished(goal))
    }

    fn states(&self, search: Search, goal: Goal) -> u64 {
        self.tries(search, goal).map(Record::states).max().unwrap_or(0)
    }

    /// The largest budget that was too small. After a limit of the caller, every budget is.
    fn spent(&self, search: Search, goal: Goal) -> u64 {
        let sheds_probes = |it: &Record| goal.class() != Availability || !it.runs.is_empty();
        let spent = |it: &Record| match it.end {
            _ if it.has_finished(goal) || it.end == End::MovesToDisk => 0,
            // The next try may be without the probes that have spent this budget.
            _ if it.probes > it.states() && sheds_probes(it) => it.states(),
            End::Budget => it.plan.budget.max(it.states()),
            _ => UNLIMITED,
        };
        self.tries(search, goal).map(spent).max().unwrap_or(0)
    }
}
