//! Executes one search on the Stateright actors, in place of the cluster model. The properties that
//! users write in Rust always need the actors. So this file also adds the tasks for these
//! properties, and decides which searches use the actors.

use super::caches::{Extras, Space};
use super::searches::Searcher;
use crate::check::Engine;
use crate::check::planning::goal::Goal;
use crate::check::planning::placed_models::PlacedModels;
use crate::check::planning::query::{GoalGroup, Query, Task};
use crate::check::planning::record::{End, Run, Search};
use crate::cluster_model::without_owed_read;
use crate::cluster_model::{Action, ClusterModel, ModelError};
use crate::search::{Marks, Progress, Stopped};
use dynamo_actor::model::ActorCluster;
use dynamo_actor::properties::UserProperty;
use dynamo_actor::search::{Order, eventually_on_actors, on_actors, own_on_actors};

const MAY_FAIL_IF_REPEATED: &str = "a property may fail if a message of anti-entropy, repair or \
    handoff arrives late or twice; try duplicates = 1";

impl Query<'_> {
    /// Adds tasks for the properties that the user has written in Rust, in each placement of the
    /// keys. Their models use no symmetry reduction, because such a property may tell clients
    /// apart. Returns `placed`, with its count of omitted placements raised if these tasks omit
    /// more.
    pub(crate) fn ask_user_goals(
        &mut self,
        user_goals: Vec<UserProperty>,
        mut placed: PlacedModels,
    ) -> Result<PlacedModels, ModelError> {
        self.user_goals.0 = user_goals;
        if self.user_goals.0.is_empty() {
            return Ok(placed);
        }
        // A user's property may depend on which owners share a zone, so it needs more placements.
        let placed_by_zone = placed.telling_zones_apart()?;
        placed.missed = placed.missed.max(placed_by_zone.missed);
        for model in placed_by_zone.in_order() {
            let (liveness, safety): (Vec<_>, Vec<_>) =
                self.user_goals.0.iter().partition(|property| property.is_liveness);
            // All safety properties share one task.
            if !safety.is_empty() {
                let goals = safety.into_iter().map(goal_of).collect();
                self.tasks.push(Task::with_goals(GoalGroup::User, model.clone(), goals));
            }
            // A search can check only one liveness property, so each gets its own task.
            for property in liveness {
                let group = GoalGroup::Eventually(property.name);
                // The property must not hold only because of the checker's extra final read, which
                // no real client sends.
                let liveness_model = without_owed_read(model.clone());
                self.tasks.push(Task::with_goals(group, liveness_model, vec![goal_of(property)]));
            }
        }
        Ok(placed)
    }

    /// Whether `search` uses the Stateright actors, in place of the cluster model.
    ///
    /// A search for a user's property always does, because only the actors keep the clients'
    /// answers, which that property reads. Other searches do if the user has chosen the actors. The
    /// exception is a search that adds missed heartbeats, because its budget of states is sized for
    /// the cluster model.
    pub(crate) fn runs_actors(&self, task: &Task, search: Search) -> bool {
        let user_chose_actors = self.actors.is_some();
        task.group.is_of_user() || (user_chose_actors && !search.adds_heartbeats())
    }
}

impl Engine {
    /// Returns the order in which Stateright's checker searches, or `None` if the engine is one of
    /// ours.
    pub(crate) fn order(self) -> Option<Order> {
        match self {
            Engine::StaterightBfs => Some(Order::BreadthFirst),
            Engine::StaterightDfs => Some(Order::DepthFirst),
            Engine::Dynamo | Engine::DynamoDfs => None,
        }
    }
}

impl Searcher<'_> {
    /// Executes the planned search on the Stateright actors, and records its results.
    ///
    /// The model normally prunes (removes) messages that can have no effect. The search starts
    /// again without pruning if a user's property turns out to read the messages in flight, or if a
    /// pruned message would have had an effect.
    pub(crate) fn actors(&mut self, extras: Extras) {
        let properties = self.user_properties();
        let unpruned = extras.unpruned || properties.iter().any(UserProperty::reads_messages);
        let space =
            self.caches.space(self.task, self.query.past.as_deref(), Extras { unpruned, ..extras });
        let model = &space.model;
        let delay_bound = self.record.plan.search.delays();
        let searched_model =
            if extras.heartbeats { model.clone().with_heartbeats() } else { model.clone() };
        let actors = ActorCluster::new(searched_model).within(delay_bound);
        let searched = Space { model: model.clone(), packed: actors.packed.clone() };
        // `None` selects our engine, which a search with missed heartbeats always uses.
        let stateright_order =
            if extras.heartbeats { None } else { self.query.actors.and_then(Engine::order) };
        // A property reveals that it reads the messages in flight only when it first does so. The
        // result of this test can therefore change during the search.
        let reads_pruned_messages =
            || !unpruned && properties.iter().any(UserProperty::reads_messages);
        let limits = self.limits();
        if properties.is_empty() {
            let (found, ended) =
                on_actors(actors, &self.flags(), stateright_order, limits, self.progress);
            self.count(&found);
            self.conclude(model, &found, ended);
        } else {
            let keep_going = &mut |now: &Progress| !reads_pruned_messages() && (self.progress)(now);
            // `is_stuck` says that from some state, no run within the bound on delays makes the
            // liveness condition true. The bound may be the cause, so this decides nothing.
            let ((found, runs), is_stuck) = if properties[0].is_liveness {
                // A task has at most one liveness property, and then no other property.
                eventually_on_actors(actors, &properties[0], limits, keep_going)
            } else {
                (own_on_actors(actors, &properties, stateright_order, limits, keep_going), false)
            };
            if reads_pruned_messages() {
                // Start again. The new call sees that a property reads messages, and prunes none.
                return self.actors(extras);
            }
            self.count(&found);
            let covers_all_runs =
                !found.hit_limit() && !is_stuck && !model.is_reduced_wrongly(found.marks);
            let runs_by_goal = properties.iter().map(goal_of).zip(runs);
            self.conclude_user_goals(model, runs_by_goal, covers_all_runs);
        }
        if self.has_pruned_wrongly(&searched) {
            self.actors(Extras { unpruned: true, ..extras });
        }
    }

    /// Searches the actors, and lets each background message (one that belongs to no client
    /// request) arrive any number of times. This search includes all real runs, so it can show that
    /// no run meets a goal. A run that it finds may be impossible in the scenario, so that run is
    /// not recorded.
    pub(crate) fn repeating(&mut self) {
        let actors = ActorCluster::repeating(self.task.model.clone());
        let sets = actors.repeating.clone().expect("the actors have just been built with them");
        let (properties, limits) = (self.user_properties(), self.limits());
        let order = self.query.actors.and_then(Engine::order);
        // This search moves each background message from the network into a set, whose size is
        // limited. Give up if the set overflows. Also give up if a property reads the messages in
        // flight, because that property would not see the messages in the set.
        let gives_up =
            || sets.has_overflowed() || properties.iter().any(UserProperty::reads_messages);
        let (found, has_run): (_, Vec<bool>) = if properties.is_empty() {
            let flags = self.flags();
            let keep_going = &mut |now: &Progress| !gives_up() && (self.progress)(now);
            let (found, _) = on_actors(actors, &flags, order, limits, keep_going);
            let has_run = flags.iter().map(|flag| found.trace(*flag).is_some()).collect();
            (found, has_run)
        } else {
            let keep_going = &mut |now: &Progress| !gives_up() && (self.progress)(now);
            let (found, runs) = own_on_actors(actors, &properties, order, limits, keep_going);
            (found, runs.iter().map(Option::is_some).collect())
        };
        self.count(&found);
        // This search also takes steps that are impossible in the scenario. So discard its coverage
        // flags, which record the mechanisms and violations that it has seen.
        self.record.counts.marks = Marks::default();
        if gives_up() || found.stopped == Some(Stopped::BrokenPremise) {
            self.record.end = End::Refused;
            return;
        }
        for (&goal, has_run) in self.record.asked.iter().zip(has_run) {
            if has_run {
                self.record.doubt = Some(MAY_FAIL_IF_REPEATED.into());
                self.record.needs_unpruned.push(goal);
            } else if !found.hit_limit() {
                self.record.cleared.push(goal);
            }
        }
    }

    /// Returns the user's properties that this search checks. The list is empty for built-in goals.
    fn user_properties(&self) -> Vec<UserProperty> {
        let is_asked = |property: &&UserProperty| self.record.asked.contains(&goal_of(property));
        self.query.user_goals.0.iter().filter(is_asked).cloned().collect()
    }

    /// Records the run that was found for each of the user's goals. If `covers_all_runs`, the
    /// search was complete, so a goal without a run is recorded as cleared: no searched run meets
    /// it.
    fn conclude_user_goals(
        &mut self,
        model: &ClusterModel,
        runs: impl Iterator<Item = (Goal, Option<Vec<Action>>)>,
        covers_all_runs: bool,
    ) {
        for (goal, run) in runs {
            if let Some(actions) = run {
                self.record.runs.push(Run::new(goal, model, actions));
            } else if covers_all_runs {
                self.record.cleared.push(goal);
            }
        }
    }
}

/// Returns the goal that stands for a user's `property` in tasks and records.
fn goal_of(property: &UserProperty) -> Goal {
    Goal::User {
        name: property.name,
        is_wanted: property.is_goal,
        is_liveness: property.is_liveness,
    }
}
