//! Executes a [`Check`].
//!
//! `Check::run` turns the options into a `Query` (the list of things to search for, with the
//! limits), executes the searches, and builds the `Report`. `Check::outcomes` instead lists every
//! combination of answers that the clients can get.

use super::builder::{Check, Focus};
use super::engine::search_with;
use super::planning::budgets::{THOROUGH_STATES, first_states};
use super::planning::goal::Goal;
use super::planning::placed_models::PlacedModels;
use super::planning::query::{Aim, Query};
use super::planning::storage::Storage;
use super::searching::follow_ups::FollowUp;
use super::searching::reach::each_example;
use super::searching::rounds::Callbacks;
use super::searching::variations::add_all_variations;
use super::{CheckError, Deadline, Encoding, Engine, OutcomeList, Report, Status, key};
use crate::cluster_model::{ClusterModel, sample_outcomes};
use crate::scenario::{Property, Scenario, Sought, all_nodes, refit};
use crate::search::Spill;
#[cfg(feature = "stateright")]
use dynamo_actor::properties::UserProperty;
use std::collections::BTreeSet;

impl Check<'_> {
    /// Executes the check. Fails if the scenario's cluster is invalid, if the settings conflict, or
    /// on an I/O error; a refuted property is not an error.
    pub fn run(mut self) -> Result<Report, CheckError> {
        self.refuse_conflicts()?;
        let deadline = Deadline::start(self.limits);
        let checkpoints = self.checkpoints.take();
        let engine = self.chosen_engine();
        let scenario = &self.fitted();
        let is_cluster_model = self.encoding == Encoding::Cluster;
        let uses_default_search =
            is_cluster_model && engine == Engine::Dynamo && self.team.is_none();
        // Choose where the search of the full model keeps its states. If both folders are given,
        // the search on disk takes precedence over checkpoints.
        let storage = if !uses_default_search {
            Storage::OtherEngine
        } else if let Some(folder) = self.disk {
            Storage::Spilled(folder)
        } else if let Some(folder) = &checkpoints {
            Storage::Kept(folder)
        } else {
            Storage::Memory(self.overflow)
        };
        // If the nodes are modelled as Stateright actors, the query needs the engine for them.
        let actors = if is_cluster_model { None } else { Some(engine) };
        let mut query = Query { storage, actors, ..self.query(scenario, deadline) };
        let (property_models, outcome_models) = self.add_all_tasks(&mut query)?;
        // Variations check a changed scenario from its initial state. So skip them if the check
        // starts at the end of a saved trace (`past`).
        query.has_variations = self.has_variations && query.past.is_none();

        query.run(Callbacks {
            progress: &mut self.progress,
            // This callback searches the full model if `storage` is `OtherEngine`: as one worker of
            // a distributed search on disk, or else with the chosen engine.
            engine: Some(&mut |model, properties, limits, progress| {
                if let (Some(team), Some(folder)) = (&mut self.team, self.disk) {
                    let packed = model.packed();
                    let spill = Spill::new(folder, &key(model, properties));
                    let result = packed.in_team(properties, limits, &spill, *team, progress)?;
                    Ok(packed.unpacked(result))
                } else {
                    Ok(search_with(engine, model, properties, limits, progress))
                }
            }),
            observe: &mut |query, event| self.early.observe(query, event),
        })?;
        // A trace that was found for one property or outcome may decide others too, so replay each
        // trace against them.
        query.judge_other_runs();

        let mut report = query.report(&property_models, &outcome_models)?;
        let mut follow_up = FollowUp { query: &query, progress: &mut self.progress };
        if query.has_variations {
            follow_up.drop_needless_faults(&mut report);
            follow_up.vary(&mut report);
        }
        if self.is_test {
            follow_up.delete_in_place_of_put(&mut report);
        }
        if !self.is_part {
            follow_up.add_remarks(&mut report);
        }
        Ok(report)
    }

    /// Lists all outcomes, in place of a check. An outcome is one combination of answers that the
    /// clients can get. The list always comes from our breadth-first engine, in memory.
    pub fn outcomes(mut self) -> Result<OutcomeList, CheckError> {
        let deadline = Deadline::start(self.limits);
        let reductions = self.reductions;
        // Builds the models that seek an outcome which the scenario's `[outcomes]` does not list.
        let models_seeking_unlisted = |scenario: &_| {
            PlacedModels::of(scenario, &self.variant, reductions)?.seeking(Sought::Unlisted)
        };
        let mut scenario = self.fitted();
        if self.has_variations {
            add_all_variations(&mut scenario);
        }
        // This copy of the scenario will list the outcomes that are known so far.
        let mut listing = scenario.clone().seeking(Sought::Unlisted);

        // Random walks through the model find most outcomes, and each of these outcomes saves one
        // search below. The walks stop after half of the time limit.
        let may_sample = || reductions.is_on() && deadline.halved().met().is_none();
        let models = models_seeking_unlisted(&listing)?.models.into_iter();
        let mut outcomes =
            BTreeSet::from_iter(models.flat_map(|model| sample_outcomes(&model, &may_sample)));

        // Each iteration searches for one more outcome, until a search finds none.
        loop {
            let is_possible = true;
            listing.set_outcomes(outcomes.iter().map(|outcome| (outcome.clone(), is_possible)));
            let placed = models_seeking_unlisted(&listing)?;
            let mut query = self.query(&scenario, deadline);
            // The list of properties is empty, because these models seek only an outcome.
            query.ask([&placed], &[]);
            query.run(Callbacks {
                progress: &mut self.progress,
                engine: None,
                observe: &mut |query, event| self.early.observe(query, event),
            })?;
            if query.tasks_for(Goal::Violation(Property::NoPanic)).next().is_some() {
                return Err(CheckError::Unsupported(
                    "the variant panics in some run: check the scenario to see that run",
                ));
            }
            let mut report = query.report(&placed, &[])?;
            let Some(trace) = &report.findings[0].trace else {
                // The list may still lack an outcome if the search hit a limit, or if it skipped
                // some placements of the keys on the ring.
                let is_complete =
                    report.findings[0].status == Status::Unreachable && placed.missed == 0;
                let progress = &mut self.progress;
                FollowUp { query: &query, progress }.add_remarks(&mut report);
                return Ok(OutcomeList { outcomes, is_complete, report });
            };
            let is_new = outcomes.insert(trace.outcome());
            assert!(is_new, "it is unlisted");
        }
    }

    /// Adds to `query` everything that the check must search for: violations of properties,
    /// outcomes, and examples of mechanisms.
    ///
    /// Returns the models for the properties, and the models for each line of `[outcomes]`. Each
    /// `PlacedModels` has one model for each placement of the keys on the ring.
    fn add_all_tasks(
        &mut self,
        query: &mut Query<'_>,
    ) -> Result<(PlacedModels, Vec<PlacedModels>), CheckError> {
        let scenario = query.scenario;
        // A check of the whole scenario also reports if the protocol code breaks an assumption of
        // the checker, such as `only-merges`, even if the scenario does not list that property.
        query.reports_premises = self.focus.is_none();
        let focus = match self.focus.take() {
            Some(focus) => focus,
            None => {
                if scenario.expect.is_empty() {
                    // The scenario lists no property. A search for an outcome abandons each path on
                    // which a client gets another answer, so it may never see a mechanism that the
                    // scenario requires in `reaches`. These mechanisms get searches of their own.
                    self.examples = each_example(scenario);
                }
                self.focus_on_whole_scenario(scenario)
            }
        };

        // A saved trace fits only the scenario's own placement of the keys on the ring. Every other
        // check gets one model for each placement.
        let continues_trace = focus.past.is_some();
        let placed = if continues_trace {
            PlacedModels { models: vec![ClusterModel::new(scenario)?], missed: 0 }
        } else {
            PlacedModels::of(scenario, &self.variant, self.reductions)?
        };
        let mut outcome_models: Vec<PlacedModels> = Vec::new();
        if focus.has_outcomes {
            for index in 0..scenario.outcomes.len() {
                outcome_models.push(placed.seeking(Sought::Line(index))?);
            }
        }
        query.ask(outcome_models.iter().chain([&placed]), &focus.properties);

        // A check can often rule out an outcome faster through a lemma: a property that excludes
        // the outcome. Only an ordinary check in memory may do so. All others, such as a test of
        // the protocol code, a saved search or another engine, search for the outcome itself.
        let may_use_lemmas = query.takes_shortcuts
            && matches!(query.storage, Storage::Memory(_))
            && focus.has_outcomes
            && !continues_trace
            && !self.is_test
            && !self.is_part;
        if may_use_lemmas {
            query.lemma_placements = Some(placed.clone());
        }
        for mechanisms in &self.examples {
            query.ask_example(*mechanisms, &placed);
        }
        #[cfg(feature = "stateright")]
        let placed = query.ask_user_goals(std::mem::take(&mut self.user_goals), placed)?;

        // Limit the states of the gap searches, which add missed heartbeats and a restarted node's
        // check of its disk.
        for task in &mut query.tasks {
            task.gap_search_states = self.brief_states.unwrap_or(THOROUGH_STATES);
        }
        if focus.ends_at_first_run {
            query.aim = Aim::FirstRun;
        }
        if let Some(past) = focus.past {
            query.continue_after(past);
        }
        Ok((placed, outcome_models))
    }

    /// Selects all outcomes of `scenario`, and all its properties that the chosen engine can check.
    fn focus_on_whole_scenario(&self, scenario: &Scenario) -> Focus {
        let engine = self.chosen_engine();
        // On the cluster model, a scenario that bounds the number of late messages is always
        // searched by our breadth-first engine, which can check every property.
        let is_bounded = scenario.search.delays.is_some();
        let mut properties = Vec::from_iter(scenario.expect.iter().map(|(property, _)| *property));
        properties.retain(|property| is_bounded || engine.can_judge(self.encoding, *property));
        Focus { properties, has_outcomes: true, ..Focus::default() }
    }

    /// Returns the scenario to search. A model has at most seven nodes, so a scenario for a larger
    /// cluster keeps only the nodes that can matter. This function selects those nodes again,
    /// because the faults or settings may have changed since the scenario was read.
    pub(super) fn fitted(&self) -> Scenario {
        let protocol = self.variant.protocol.clone();
        let mut scenario = Scenario { protocol, ..self.scenario.clone() };
        // A check that continues a saved trace must keep the nodes that the trace names.
        let continues_trace = self.focus.as_ref().is_some_and(|focus| focus.past.is_some());
        if !continues_trace {
            // `refit` fails if more than seven nodes can matter. The check then goes on with the
            // present nodes, and its verdicts warn that these do not represent the whole cluster.
            let _ = refit(&mut scenario);
        }
        scenario
    }

    /// Returns a query with the options of this check, and with nothing to search for yet.
    pub(super) fn query<'s>(&self, scenario: &'s Scenario, deadline: Deadline) -> Query<'s> {
        // A variant is a user's changed version of the protocol code. No abstraction applies to a
        // variant, so an unlimited search would often not finish. The check of a variant therefore
        // ends after a fixed effort (`is_quick`), unless the user has limited the states or the
        // time.
        let is_unlimited = self.limits.states.is_none() && self.limits.time.is_none();
        Query {
            takes_shortcuts: self.reductions.is_on(),
            is_quick: self.is_quick || (is_unlimited && self.variant.changes_the_protocol()),
            is_test: self.is_test,
            is_brief: self.brief_states.is_some(),
            is_depth_first: self.chosen_engine().is_depth_first(),
            first_states: first_states(scenario, self.is_test),
            short_try_share: self.short_try_share,
            ..Query::new(scenario, deadline)
        }
    }

    /// Returns the engine that the caller has set, or else the default engine of the encoding.
    fn chosen_engine(&self) -> Engine {
        self.engine.unwrap_or(self.encoding.usual_engine())
    }

    /// Returns an error for the first combination of options that cannot work together.
    fn refuse_conflicts(&self) -> Result<(), CheckError> {
        let engine = self.chosen_engine();
        let is_cluster = self.encoding == Encoding::Cluster;
        let is_saved = self.checkpoints.is_some() || self.disk.is_some();
        if is_saved && (engine != Engine::Dynamo || !is_cluster) {
            return Err(CheckError::Unsupported(
                "only our breadth-first engine on the cluster model can save a search",
            ));
        }
        if is_saved && !self.variant.is_shipped() {
            return Err(CheckError::Unsupported(
                "the search of a variant cannot be saved: a later one could not tell whether the \
                 variant is the same",
            ));
        }
        let scenario = self.fitted();
        if self.variant.changes_the_protocol() && all_nodes(&scenario) > scenario.cluster.nodes {
            return Err(CheckError::Unsupported(
                "a variant may talk to any node, so a few nodes cannot stand for a large cluster: \
                 use at most 7 nodes",
            ));
        }
        let asks_no_panic = scenario.expect.iter().any(|(asked, _)| *asked == Property::NoPanic);
        if asks_no_panic && !self.variant.changes_the_protocol() {
            return Err(CheckError::Unsupported("`no-panic` is a property of variants"));
        }
        if self.team.is_some() && self.disk.is_none() {
            return Err(CheckError::Unsupported("a team needs a search on disk"));
        }
        if engine == Engine::DynamoDfs && !is_cluster {
            return Err(CheckError::Unsupported(
                "our depth-first engine does not search actors: choose Stateright's",
            ));
        }
        #[cfg(feature = "stateright")]
        if let Some(reason) = UserProperty::refusal(&self.user_goals) {
            return Err(CheckError::Unsupported(reason));
        }
        let measures_memory = matches!(engine, Engine::Dynamo | Engine::DynamoDfs);
        if self.limits.memory_bytes.is_some() && !measures_memory {
            return Err(CheckError::Memory);
        }
        Ok(())
    }
}
