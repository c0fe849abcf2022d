//! Converts the records that the searches of a finished check have left to the public types
//! [`Report`] and [`Decision`]. Also lists each search as a `Searched`, for `--verbose` and
//! `--json`.

use crate::check::planning::budgets::UNLIMITED;
use crate::check::planning::goal::{Goal, mechanisms};
use crate::check::planning::placed_models::PlacedModels;
use crate::check::planning::query::{GoalGroup, Query, Task};
use crate::check::planning::record::{End, Record, Run, Search};
use crate::check::planning::row_input::Phase;
use crate::check::report::{FixedEffort, Searched};
use crate::check::space::SearchSpace;
use crate::check::{Cleared, Decision, Finding, Gap, Method, Report, Runs, Status};
use crate::cluster_model::model_like;
use crate::cluster_model::{Action, Class, ClusterModel, ModelError};
use crate::scenario::Property;
use crate::search::{Exploration, Stopped};
use crate::trace::Trace;
use std::sync::Arc;
use std::time::Duration;

impl Query<'_> {
    /// Builds the report. `placed` has the models for the scenario's properties, or those that seek
    /// one outcome. `lines` has the models for each further line of `[outcomes]`.
    pub(crate) fn report(
        &self,
        placed: &PlacedModels,
        lines: &[PlacedModels],
    ) -> Result<Report, ModelError> {
        let mut report = Report::in_space(self.space(placed));
        let goals = self.add_goals_of(&Arc::clone(&report.space), &mut report)?;
        let mut user_passes = Vec::new();
        // Add the results for the user's own properties and for examples of mechanisms. Each group
        // of goals has one task in each placement of the keys. `counts` and `finding` combine all
        // these tasks, so handle only the first task of each group.
        for task in &self.tasks {
            let is_relevant =
                task.group.is_of_user() || matches!(task.group, GoalGroup::Example(_));
            if is_relevant && user_passes.iter().all(|(group, _)| *group != task.group) {
                user_passes.push((task.group, self.counts(task)));
                for goal in &task.goals {
                    report.findings.push(self.finding(*goal, &report.space)?);
                }
            }
        }
        for line in lines {
            self.add_goals_of(&self.space(line), &mut report)?;
        }
        report.passes.extend(self.lemma_counts().into_iter().chain(user_passes));
        Ok(Report {
            searches: Searched::all(self),
            extent: self.extent(&goals),
            followed_steps: self.followed_steps(),
            spent_effort: self.spent_effort(),
            limits_left: self.deadline.left(),
            own_properties: self.user_goals.clone(),
            ..report
        })
    }

    /// If the check has stopped although it could search further, names the effort that it had.
    fn spent_effort(&self) -> Option<FixedEffort> {
        if !self.tasks.iter().any(|task| self.is_paused(task)) {
            return None;
        }
        let is_beyond_proof = self.has_nothing_to_prove((Phase::Last, UNLIMITED));
        Some(if is_beyond_proof { FixedEffort::BeyondProof } else { FixedEffort::Quick })
    }

    pub(crate) fn space(&self, placed: &PlacedModels) -> Arc<SearchSpace> {
        SearchSpace::new(placed.clone(), self.past.is_some())
    }

    /// Adds to `report` the search statistics (`passes`) and the findings for the goals that the
    /// models in `space` evaluate. These goals are either one outcome, or the built-in properties.
    /// Returns these goals.
    fn add_goals_of(
        &self,
        space: &Arc<SearchSpace>,
        report: &mut Report,
    ) -> Result<Vec<Goal>, ModelError> {
        let (groups, goals) = match space.sought() {
            Some(outcome) => (vec![GoalGroup::Outcome(outcome)], vec![Goal::Outcome(outcome)]),
            None => (vec![GoalGroup::Main, GoalGroup::History], self.property_goals()),
        };
        for group in groups.into_iter().filter(|group| self.tasks_in(*group).next().is_some()) {
            let decision = self.decision(group, space.model());
            if Arc::ptr_eq(space, &report.space) && report.no_abstraction.is_none() {
                report.no_abstraction = decision.no_abstraction;
            }
            report.passes.push((group, decision.exploration));
        }
        for goal in &goals {
            report.findings.push(self.finding(*goal, space)?);
        }
        Ok(goals)
    }

    /// Builds the finding for `goal` from the records of its searches in `space`.
    pub(crate) fn finding(
        &self,
        goal: Goal,
        space: &Arc<SearchSpace>,
    ) -> Result<Finding, ModelError> {
        let (_, method) = self.verdict(goal);
        let run = self.runs(goal).next();
        let status =
            if method.is_some() { goal.status(run.is_some()) } else { Status::Inconclusive };
        let trace = run.map(|(run, found_by)| self.trace(run, found_by)).transpose()?;
        // If a lemma (a property that holds) rules out an outcome, the searches for that lemma say
        // how far the verdict on the outcome reaches.
        let deciding = self.basis(goal);
        let is_partial = matches!(method, None | Some(Method::Bounded));
        Ok(Finding {
            expected: goal.expected(self.scenario),
            method,
            cleared: if is_partial { self.cleared_in_each(deciding).collect() } else { Vec::new() },
            weak_result: if method.is_none() { self.weak_result(goal) } else { None },
            deciding: self.deciding_searches(deciding),
            heartbeats: self.heartbeats(deciding),
            covers_heartbeats: goal.has_flag()
                && self.tasks_for(deciding).all(|task| task.covers_heartbeats(deciding)),
            lemma: if let Goal::Lemma(lemma) = deciding { Some(lemma) } else { None },
            ..Finding::new(goal, space, status, trace)
        })
    }

    /// For each placement in which a search has covered all runs for `goal`, returns the index of
    /// that search and the number of states that it visited.
    fn deciding_searches(&self, goal: Goal) -> Vec<(usize, u64)> {
        let records = self.tasks_for(goal).filter_map(|task| self.covering_record(task, goal));
        records.map(|(record, _)| (record.number, record.states())).collect()
    }

    /// Converts `run` to a trace that names its goal.
    pub(crate) fn trace(&self, run: &Run, found_by: Method) -> Result<Trace, ModelError> {
        let plain = |model: &ClusterModel| Trace::new(model, None, &run.actions);
        let mut trace = match run.goal {
            Goal::Violation(property) | Goal::Lemma(property) => {
                let model = run.model.clone();
                let model =
                    if property == Property::Linearizable { model.with_history() } else { model };
                Trace::new(&model, Some(property), &run.actions)
            }
            // The run's model asks only for this outcome. The trace gets a model with all the
            // properties and outcomes of the user's scenario.
            Goal::Outcome(_) => {
                let scenario = run.model.scenario().clone().asking_as(self.scenario);
                plain(&model_like(&run.model, &scenario)?)
            }
            Goal::Example(marks) => plain(&run.model).reaching(&mechanisms(marks)),
            Goal::User { name, is_wanted: false, is_liveness } => {
                plain(&run.model).refuting(name, is_liveness)
            }
            Goal::User { .. } => plain(&run.model),
        };
        // Only a breadth-first search of the full model is sure to find a shortest run.
        trace.may_be_longer = found_by != Method::Exhaustive || self.is_depth_first;
        Ok(trace)
    }

    /// Returns a goal for each property that gets a verdict. First come the checked properties of
    /// the scenario's `[expect]`. Then come the assumptions about the protocol code that the
    /// scenario does not list, but that some step has violated.
    fn property_goals(&self) -> Vec<Goal> {
        let mut goals = Vec::new();
        for (property, _) in &self.scenario.expect {
            let goal = Goal::Violation(*property);
            if self.tasks_for(goal).next().is_some() {
                goals.push(goal);
            }
        }
        for task in &self.tasks {
            if matches!(task.group, GoalGroup::Premise(_)) {
                goals.push(task.goals[0]);
            }
        }
        goals
    }

    /// Returns the counts of the searches for each lemma: a property that holds, and thereby shows
    /// that a line of `[outcomes]` never happens.
    fn lemma_counts(&self) -> Vec<(GoalGroup, Exploration<Action>)> {
        let deciding_goals =
            Vec::from_iter(self.lemmas.iter().map(|(line, _)| self.basis(Goal::Outcome(*line))));
        let mut counts = Vec::new();
        // `self.counts` sums over all placements of the keys, so take only the first task of each
        // lemma.
        for task in self.tasks.iter().filter(|task| !task.is_later_placement) {
            let is_lemma = matches!(task.group, GoalGroup::Lemma(_));
            if is_lemma && deciding_goals.contains(&task.goals[0]) {
                counts.push((task.group, self.counts(task)));
            }
        }
        counts
    }

    /// Returns the property of each decided goal, with the kind of search that has decided it.
    fn methods(&self, goals: &[Goal]) -> Vec<(Property, Method)> {
        let mut methods = Vec::new();
        for &goal in goals {
            let property = goal.flag();
            if let (_, Some(method)) = self.verdict(goal) {
                methods.push((property, method));
            }
        }
        methods
    }

    /// Returns the bound on delays up to which no run meets `goal` in any placement of the keys,
    /// even if nodes miss heartbeats. Returns `None` if some placement has no such result.
    pub(crate) fn heartbeats(&self, goal: Goal) -> Option<u8> {
        let bounds = self.tasks_for(goal).map(|task| task.bound(Search::Heartbeats, goal));
        // `None` is less than any `Some`, so one placement without a bound makes the result `None`.
        bounds.min().flatten()
    }

    /// Returns, for each placement of the keys, the set of runs that were searched without finding
    /// one that meets `goal`.
    pub(crate) fn cleared_in_each(&self, goal: Goal) -> impl Iterator<Item = Cleared> {
        // A "holds" within the scenario's bound on delays reports that bound here. The searches
        // that add missed heartbeats may have reached only a lower bound. The report says so
        // elsewhere, among the things that it does not cover.
        let (_, method) = self.verdict(goal);
        let verdict_bound = method.and(self.scenario.search.delays);
        self.tasks_for(goal).map(move |task| {
            let runs = match verdict_bound {
                Some(delays) => Runs::UpTo(delays),
                None => self.cleared(task, goal),
            };
            // If there is nothing to report in `runs`, report the weaker result of the searches
            // without missed heartbeats.
            let delays_without_heartbeats = match task.bound(Search::Delays, goal) {
                Some(delays) if delays > 0 && runs == Runs::None => Some(delays),
                _ => None,
            };
            Cleared { placement: task.model.placement(), runs, delays_without_heartbeats }
        })
    }

    /// Returns how far the undecided safety goals were searched: the least depth in the full model,
    /// and the fewest steps of random walks. Returns `None` if all `goals` are decided.
    fn extent(&self, goals: &[Goal]) -> Option<(u32, u64)> {
        let mut undecided: Vec<(&Task, Goal)> = Vec::new();
        for &goal in goals {
            for task in self.tasks_for(goal) {
                if self.is_open(task, goal) {
                    undecided.push((task, goal));
                }
            }
        }
        if undecided.is_empty() {
            return None;
        }
        undecided.retain(|(_, goal)| goal.class() == Class::Safety);
        // Takes the best attempt of `search` for each task and goal, and returns the least `count`
        // among these attempts. The result is 0 if some task has made no attempt.
        let least = |search: Search, count: fn(&Record) -> u64| {
            let best_attempts =
                undecided.iter().map(|(task, goal)| task.attempts(search, *goal).map(count).max());
            best_attempts.min().flatten().unwrap_or(0)
        };
        // The deepest layer of a breadth-first search may be unfinished, so it does not count.
        let depth =
            least(Search::Full, |record| record.counts.progress.depth.saturating_sub(1).into());
        let steps = least(Search::Walks(None), |record| record.counts.progress.generated);
        Some((depth as u32, steps))
    }

    /// Returns the results for the goals of `group`. The counts are sums over all placements of the
    /// keys, but the counterexamples are only those in the placement of `model`.
    pub(crate) fn decision(&self, group: GoalGroup, model: &ClusterModel) -> Decision {
        let own_task = self.tasks_in(group).find(|task| task.model.scenario() == model.scenario());
        let own_task = own_task.expect("the scenario's own placement has all goals");
        let runs = own_task.records.iter().flat_map(|record| &record.runs);
        let refuted = runs.map(|run| (run.goal.flag(), run.actions.clone())).collect();
        let exploration = Exploration { refuted, ..self.counts(own_task) };
        let no_abstraction =
            self.tasks_in(group).find_map(|task| self.why_no_abstraction(task)).map(String::from);
        Decision { exploration, methods: self.methods(&own_task.goals), no_abstraction }
    }

    /// Sums the counts of the task `first` and of the tasks for the same group of goals in the
    /// other placements of the keys.
    pub(crate) fn counts(&self, first: &Task) -> Exploration<Action> {
        let mut sum = Exploration { stopped: self.stopped(first), ..Exploration::empty() };
        for task in self.tasks_in(first.group) {
            self.add_counts(&mut sum, task);
        }
        sum
    }

    /// Returns why the searches for the goals of the task `first` have stopped early, taking all
    /// placements of the keys together. Returns `None` if the searches came to their end.
    fn stopped(&self, first: &Task) -> Option<Stopped> {
        let group = first.group;
        if self.tasks_in(group).all(|task| self.is_done(task)) {
            // All goals are decided. The searches have still stopped early if each goal has a run
            // and the full model was not searched to its end.
            let all_have_runs = first.goals.iter().all(|goal| self.runs(*goal).next().is_some());
            let has_stopped_early = all_have_runs && first.complete(Search::Full).is_none();
            return if has_stopped_early { Some(Stopped::AllRefuted) } else { None };
        }
        // Prefer a limit that has ended all searches of the group to one that has ended only a
        // single search.
        let records = self.tasks_in(group).flat_map(|task| &task.records);
        let last_limit = records.filter_map(Record::limit).last();
        if let Some(limit) = self.ended_by(group).or(last_limit) {
            return Some(limit);
        }
        // None of the user's limits was hit. Either the check's own budget of states has run out,
        // or no search is left because the bound on delays keeps the replicas from agreeing.
        // `StatesAhead` stands for the second case.
        let is_out_of_budget = self.tasks_in(group).any(|task| self.is_paused(task));
        Some(if is_out_of_budget { Stopped::States } else { Stopped::StatesAhead })
    }

    /// Adds the counts, the time and the reached mechanisms of the searches of `task` to `sum`.
    fn add_counts(&self, sum: &mut Exploration<Action>, task: &Task) {
        let mut elapsed: Duration = task.records.iter().map(|record| record.time).sum();
        for Record { plan, counts, .. } in task.counted() {
            let before = sum.progress;
            sum.progress = before.and(&counts.progress);
            // `Progress::and` takes these three counts from its argument alone, without adding.
            sum.progress.agreed += before.agreed;
            sum.progress.agreed_on_something += before.agreed_on_something;
            sum.progress.exchanged_bytes += before.exchanged_bytes;
            // Count the steps of each kind of action only in a search of the full model, or in a
            // search with a bound on delays if the scenario itself has such a bound.
            let is_bounded_like_scenario =
                matches!(plan.search, Search::Delays(_)) && self.scenario.search.delays.is_some();
            if plan.search == Search::Full || is_bounded_like_scenario {
                sum.coverage = sum.coverage.with(counts.coverage);
            }
            // A search that was resumed from files also reports the time of the earlier commands,
            // which can exceed the time that this check has measured.
            elapsed = counts.elapsed.max(elapsed);
        }
        sum.elapsed += elapsed;
        sum.marks = sum.marks.with(task.marks());
        // `unkept` is an error in writing a checkpoint, or in moving states to disk. Report the
        // latest such error of the first task that has one.
        if sum.unkept.is_none() {
            sum.unkept = task.records.iter().rev().find_map(|record| record.counts.unkept.clone());
        }
    }

    /// Returns the reason why no abstraction has decided `task`, for [`Report::no_abstraction`].
    fn why_no_abstraction<'t>(&self, task: &'t Task) -> Option<&'t str> {
        // A search of an abstraction may have recorded the reason itself.
        if let Some(reason) = task.records.iter().find_map(|record| record.doubt.as_deref()) {
            return Some(reason);
        }
        if task.goals.iter().any(|goal| self.is_in_doubt(task, *goal)) {
            return Some("it has a counterexample for which no real run was found");
        }
        // An abstraction cannot show that a mechanism occurs in a real run. So the schedule skips
        // the abstractions until other searches have seen each mechanism that the scenario lists in
        // `reaches`.
        let has_searched_without_delays =
            task.records.iter().any(|record| record.plan.search == Search::Delays(0));
        let is_unbounded = self.scenario.search.delays.is_none();
        if has_searched_without_delays && is_unbounded && !task.has_reached_all() {
            return Some("a mechanism of `reaches` was not reached early");
        }
        None
    }
}

impl Searched {
    /// Summarises all searches of `query`, in the order in which they took place.
    pub(super) fn all(query: &Query<'_>) -> Vec<Searched> {
        let mut searches: Vec<(&Task, &Record)> = Vec::new();
        for task in &query.tasks {
            for record in &task.records {
                searches.push((task, record));
            }
        }
        searches.sort_by_key(|(_, record)| record.number);
        searches.into_iter().filter_map(|(task, record)| Searched::of(task, record)).collect()
    }

    /// Summarises one search of `task`. Returns `None` if the search did not take place, because it
    /// does not apply to the scenario.
    fn of(task: &Task, record: &Record) -> Option<Searched> {
        let end = match record.end {
            End::Refused => return None,
            End::Complete => "complete",
            End::AllFound => "all found",
            End::Budget => "budget",
            End::MovesToDisk => "moves to disk",
            End::Limit(limit) => limit.reason(),
        };
        let plan = record.plan;
        let name = |goal: &Goal| goal.name(task.model.scenario()).to_string();
        let steps = record.counts.progress.generated;
        Some(Searched {
            kind: plan.search.name(),
            row: plan.row,
            delays: plan.search.delays(),
            heartbeats: plan.search.adds_heartbeats()
                && Gap::Heartbeats.applies(task.model.scenario()),
            placement: task.model.placement(),
            budget: if plan.budget == UNLIMITED { None } else { Some(plan.budget) },
            states: if plan.search.is_random() { steps } else { record.states() },
            probes: record.probes,
            elapsed: record.time,
            end,
            asked: record.asked.iter().map(name).collect(),
            refuted: record.runs.iter().map(|run| name(&run.goal)).collect(),
            cleared: record.cleared.iter().map(name).collect(),
        })
    }
}
