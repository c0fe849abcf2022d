//! Converts the records of a finished query to the released types [`Report`] and [`Decision`].

use super::small_change::Omitted;
use crate::check::planning::budgets::UNLIMITED;
use crate::check::planning::goal::Goal;
use crate::check::planning::placed_models::PlacedModels;
use crate::check::planning::query::{GoalGroup, Query, Task};
use crate::check::planning::record::{End, Record, Search};
use crate::check::{Cleared, Decision, Judgement, Method, Report, Runs};
use crate::cluster_model::{Action, Class, ClusterModel};
use crate::scenario::{Expectation, Property};
use crate::search::{Exploration, Limits, Stopped};
use std::time::Duration;

/// The parts of a report that were added after [`Report`] was released, and are therefore private.
#[derive(Clone, Debug, Default)]
pub(crate) struct Details {
    /// The model of each counterexample. It may have a moved key, other clocks, or the check of the disk.
    pub(crate) refuting: Vec<(Property, ClusterModel)>,
    /// For each property and placement, the set of runs in which it has no violation.
    pub(crate) cleared: Vec<(Property, Cleared)>,
    /// For each property, the bound on delays up to which all placements were searched with missed
    /// heartbeats.
    pub(crate) heartbeats: Vec<(Property, u8)>,
    /// The properties whose search has covered missed heartbeats without a bound, in all placements.
    pub(crate) with_all_heartbeats: Vec<Property>,
    /// The value of [`Report::extent`].
    pub(crate) extent: Option<(u32, u64)>,
    /// The value of [`Query::followed_steps`].
    pub(crate) followed_steps: Option<u64>,
    pub(crate) searches: Vec<Searched>,
    /// Whether the check has stopped for lack of budget, so that a longer one would search further.
    pub(crate) is_paused: bool,
    /// Whether the check began in the middle of a saved run, and so covers only its continuations.
    pub(crate) has_past: bool,
    pub(crate) limits_left: Limits,
    /// If this is the report on an outcome that a lemma rules out, this is the property of that
    /// lemma.
    pub(crate) lemma: Option<Property>,
    /// If this is the report on a whole check, these are the counts of the searches for its lemmas.
    pub(crate) lemma_searches: Vec<Exploration<Action>>,
}

impl Query<'_> {
    /// Builds the report on the scenario's properties. If the models of `placed` seek an outcome,
    /// it builds the report on that outcome instead.
    pub(crate) fn report(&self, placed: &PlacedModels) -> Report {
        let (model, sought) = (&placed.models[0], placed.models[0].scenario().sought());
        let second = sought.map_or(GoalGroup::History, GoalGroup::Outcome);
        let asked = |group| self.tasks_in(group).next().map(|_| self.decision(group, model));
        let passes = [sought.map_or_else(|| asked(GoalGroup::Main), |_| None), asked(second)];
        let premises = self.tasks.iter().filter(|it| matches!(it.group, GoalGroup::Premise(_)));
        let listed = self.scenario.expect.iter().map(|it| Goal::Violation(it.0));
        let listed = listed.filter(|it| self.tasks_for(*it).next().is_some());
        let properties = listed.chain(premises.map(|it| it.goals[0])).collect();
        let goals = sought.map_or(properties, |it| vec![Goal::Outcome(it)]);
        let judgements = goals.iter().map(|it| self.judgement(*it)).collect();
        let report = Report::of(model, passes, judgements, self.methods(&goals));
        let searches = if sought.is_none() { Searched::all(self) } else { Vec::new() };
        let lemma_searches = if sought.is_none() { self.lemma_counts() } else { Vec::new() };
        let details = Details { searches, lemma_searches, ..self.details(&goals) };
        Report { placed: placed.clone(), details, ..report }
    }

    /// Returns the counts of the searches for each lemma that has decided a line of `[outcomes]`.
    fn lemma_counts(&self) -> Vec<Exploration<Action>> {
        let bases = Vec::from_iter(self.lemmas.iter().map(|it| self.basis(Goal::Outcome(it.0))));
        let mut counts = Vec::new();
        for task in self.tasks.iter().filter(|task| !task.is_later_placement) {
            if matches!(task.group, GoalGroup::Lemma(_)) && bases.contains(&task.goals[0]) {
                counts.push(self.counts(task));
            }
        }
        counts
    }

    /// Returns the verdict on `goal` with the expected one. A property that the scenario does not
    /// list is a premise of the checker, and is expected to hold.
    pub(crate) fn judgement(&self, goal: Goal) -> Judgement {
        let listed = self.scenario.expect.iter().find(|it| Goal::Violation(it.0) == goal);
        let of_premise = matches!(goal, Goal::Violation(_)).then_some(Expectation::Holds);
        let expected = listed.map_or(of_premise, |it| it.1);
        Judgement { property: goal.flag(), verdict: self.verdict(goal).0, expected }
    }

    fn methods(&self, goals: &[Goal]) -> Vec<(Property, Method)> {
        goals.iter().filter_map(|it| Some((it.flag(), self.verdict(*it).1?))).collect()
    }

    fn details(&self, goals: &[Goal]) -> Details {
        let is_paused = self.tasks.iter().any(|it| self.is_paused(it));
        let (extent, limits_left) = (self.extent(goals), self.deadline.left());
        let mut details = Details {
            is_paused,
            has_past: self.past.is_some(),
            extent,
            followed_steps: self.followed_steps(),
            limits_left,
            ..Details::default()
        };
        for &goal in goals {
            let (flag, goal) = (goal.flag(), self.basis(goal));
            if let Goal::Lemma(property) = goal {
                details.lemma = Some(property);
            }
            details.refuting.extend(self.runs(goal).next().map(|it| (flag, it.0.model.clone())));
            details.heartbeats.extend(self.heartbeats(goal).map(|it| (flag, it)));
            if self.tasks_for(goal).all(|it| it.covers_heartbeats(goal)) {
                details.with_all_heartbeats.push(flag);
            }
            details.cleared.extend(self.cleared_in_each(goal).map(|it| (flag, it)));
        }
        details
    }

    /// Returns the bound on delays up to which `goal` is cleared with missed heartbeats, in all
    /// placements.
    pub(crate) fn heartbeats(&self, goal: Goal) -> Option<u8> {
        self.tasks_for(goal).map(|it| it.bound(Search::Heartbeats, goal)).min().flatten()
    }

    /// Returns, for each placement, the set of runs in which `goal` has no run.
    pub(crate) fn cleared_in_each(&self, goal: Goal) -> impl Iterator<Item = Cleared> {
        // A "holds" within the scenario's bound reports that bound here. If the gap searches have
        // reached only a lower one, the report says so among its gaps.
        let bound = self.verdict(goal).1.and_then(|method| method.bound(self.scenario));
        self.tasks_for(goal).map(move |task| {
            let runs = bound.map_or_else(|| self.cleared(task, goal), Runs::UpTo);
            let written = task.bound(Search::Delays, goal);
            let delays_without_heartbeats =
                written.filter(|delays| *delays > 0 && runs == Runs::None);
            let mut small = task.attempts(Search::SmallChange, goal);
            let is_cleared = small.any(|record| record.cleared.contains(&goal));
            let small_change = is_cleared.then(|| Omitted::of(task.model.scenario()));
            Cleared {
                placement: task.model.placement(),
                runs,
                delays_without_heartbeats,
                small_change,
            }
        })
    }

    /// Computes [`Report::extent`]: the least depth and the fewest random steps among the open
    /// safety goals. Returns `None` if no goal is open.
    fn extent(&self, goals: &[Goal]) -> Option<(u32, u64)> {
        let pairs = goals.iter().flat_map(|&goal| self.tasks_for(goal).map(move |it| (it, goal)));
        let open = Vec::from_iter(pairs.filter(|(task, goal)| self.is_open(task, *goal)));
        let least = |search, count: fn(&Record) -> u64| {
            let safety = open.iter().filter(|(_, goal)| goal.class() == Class::Safety);
            safety.map(|(task, goal)| task.attempts(search, *goal).map(count).max()).min().flatten()
        };
        let depth = least(Search::Full, |it| it.counts.progress.depth.saturating_sub(1).into());
        let steps = least(Search::Walks, |it| it.counts.progress.generated);
        open.first().map(|_| (depth.unwrap_or(0) as u32, steps.unwrap_or(0)))
    }

    /// Returns the results of `group`. Its counts are sums over all placements, but its
    /// counterexamples are only those in the placement of `model`.
    pub(crate) fn decision(&self, group: GoalGroup, model: &ClusterModel) -> Decision {
        let own = self.tasks_in(group).find(|it| it.model.scenario() == model.scenario());
        let own = own.expect("the scenario's own placement has all goals");
        let runs = own.records.iter().flat_map(|it| &it.runs);
        let refuted = runs.map(|it| (it.goal.flag(), it.actions.clone())).collect();
        let sum = Exploration { refuted, ..self.counts(own) };
        let no_abstraction = self.tasks_in(group).find_map(|it| self.doubt(it)).map(String::from);
        Decision { exploration: sum, methods: self.methods(&own.goals), no_abstraction }
    }

    /// Returns the sum of the counts of all tasks in the goal group of the task `first`.
    pub(crate) fn counts(&self, first: &Task) -> Exploration<Action> {
        let mut sum = Exploration { stopped: self.stopped(first), ..Exploration::empty() };
        self.tasks_in(first.group).for_each(|task| self.add_counts(&mut sum, task));
        sum
    }

    /// Returns why the goal group of the task `first` was not searched to its end, or `None` if it
    /// was.
    fn stopped(&self, first: &Task) -> Option<Stopped> {
        let mut tasks = self.tasks_in(first.group);
        if tasks.clone().all(|it| self.is_done(it)) {
            let is_refuted = first.goals.iter().all(|it| self.runs(*it).next().is_some());
            let is_early = is_refuted && first.complete(Search::Full).is_none();
            return is_early.then_some(Stopped::AllRefuted);
        }
        let last = tasks.clone().flat_map(|it| &it.records).filter_map(Record::limit).last();
        let limit = self.ended_by(first.group).or(last);
        // No limit was hit. Either the budget has run out, or no search is left because the bound
        // on delays keeps the replicas from agreeing. `StatesAhead` stands for the second case.
        let is_paused = tasks.any(|it| self.is_paused(it));
        limit.or(Some(if is_paused { Stopped::States } else { Stopped::StatesAhead }))
    }

    fn add_counts(&self, sum: &mut Exploration<Action>, task: &Task) {
        let mut elapsed = task.records.iter().map(|it| it.time).sum();
        for Record { plan, counts, .. } in task.counted() {
            let before = sum.progress;
            sum.progress = before.and(&counts.progress);
            sum.progress.agreed += before.agreed;
            sum.progress.agreed_on_something += before.agreed_on_something;
            sum.progress.exchanged_bytes += before.exchanged_bytes;
            let is_bounded = matches!(plan.search, Search::Delays(_));
            if plan.search == Search::Full || (is_bounded && self.scenario.delays().is_some()) {
                sum.coverage = sum.coverage.with(counts.coverage);
            }
            // A resumed search includes the time of its earlier parts.
            elapsed = counts.elapsed.max(elapsed);
        }
        sum.elapsed += elapsed;
        sum.marks = sum.marks.with(task.marks());
        sum.unkept =
            sum.unkept.take().or(task.records.iter().rev().find_map(|it| it.counts.unkept.clone()));
    }

    /// Returns the reason why no abstraction has decided `task`, for [`Report::no_abstraction`].
    fn doubt<'t>(&self, task: &'t Task) -> Option<&'t str> {
        let is_unreal = task.goals.iter().any(|it| self.is_in_doubt(task, *it));
        let has_bounds = task.records.iter().any(|it| it.plan.search == Search::Delays(0));
        let is_skipped = has_bounds && self.scenario.delays().is_none() && !task.has_reached_all();
        let unreal = is_unreal.then_some("it has a counterexample for which no real run was found");
        let skipped = is_skipped.then_some("a mechanism of `reaches` was not reached early");
        task.records.iter().find_map(|it| it.doubt.as_deref()).or(unreal).or(skipped)
    }
}

impl Report {
    /// How far an inconclusive check came: the depth up to which it has searched the full model,
    /// and the steps of its random runs.
    #[doc(hidden)]
    pub fn extent(&self) -> Option<(u32, u64)> {
        self.details.extent
    }
}

/// A summary of one search, for `--verbose` and `--json`. `docs/search.md` explains the fields.
#[doc(hidden)]
#[derive(Clone, Debug, Default)]
pub struct Searched {
    pub kind: &'static str,
    pub row: &'static str,
    pub delays: Option<u8>,
    pub placement: Option<String>,
    pub budget: Option<u64>,
    /// The number of states that the search has visited. For random walks, it is the number of
    /// steps.
    pub states: u64,
    pub probes: u64,
    pub elapsed: Duration,
    pub end: &'static str,
    pub asked: Vec<&'static str>,
    pub refuted: Vec<&'static str>,
    pub cleared: Vec<&'static str>,
}

impl Searched {
    pub(super) fn all(query: &Query<'_>) -> Vec<Searched> {
        let all = query.tasks.iter().flat_map(|task| task.records.iter().map(move |it| (task, it)));
        let mut all = Vec::from_iter(all);
        all.sort_by_key(|(_, record)| record.number);
        all.into_iter().filter_map(|(task, record)| Searched::of(task, record)).collect()
    }

    fn of(task: &Task, record: &Record) -> Option<Searched> {
        let (plan, name) = (record.plan, |goal: &Goal| goal.name(task.model.scenario()));
        let steps = record.counts.progress.generated;
        Some(Searched {
            kind: plan.search.name(),
            row: plan.row,
            delays: plan.search.delays(),
            placement: task.model.placement(),
            budget: Some(plan.budget).filter(|it| *it != UNLIMITED),
            states: if plan.search.is_random() { steps } else { record.states() },
            probes: record.probes,
            elapsed: record.time,
            end: match record.end {
                End::Refused => return None,
                End::Complete => "complete",
                End::AllFound => "all found",
                End::Budget => "budget",
                End::MovesToDisk => "moves to disk",
                End::Limit(limit) => limit.reason(),
            },
            asked: record.asked.iter().map(name).collect(),
            refuted: record.runs.iter().map(|it| name(&it.goal)).collect(),
            cleared: record.cleared.iter().map(name).collect(),
        })
    }
}
