//! A cluster of [`NodeActor`](crate::node::NodeActor)s as a Stateright [`Model`].
//!
//! | part | task |
//! |---|---|
//! | `state/steps.rs` | runs one step of one node in Stateright's `ActorModel`: a message, a timer, a crash or a restart |
//! | this file | says which actions are within the scenario's bounds, plays the clients, holds and loses messages, loses disks |
//!
//! `ActorModel` alone has no fault budgets and no partitions, and its background work never ends.
//! So this file reuses the fault limits, the bound on delays, the clients and the property checks of the
//! cluster model (`cluster_model/`). Both models therefore have the same actions, and a counterexample
//! from one model can be replayed in the other.

use crate::properties::{Claim, Numbered, UserProperty, numbered};
use crate::snapshot::Snapshot;
use crate::state::ActorState;
use crate::state::history::{History, reaped};
use crate::state::steps::{Slot, Steps};
use dynamo_cluster_model::hashed::Hashed;
use dynamo_cluster_model::placements::{Placements, has_changes};
use dynamo_cluster_model::search::{self, Duty, Goal, Known, Marks, Space, Spent};
use dynamo_cluster_model::{
    Action, ClusterModel, Disk, Event, ModelError, Packed, State, Variant, client_of,
};
use dynamo_cluster_model::{DelayBound, is_dropped, model_like};
use dynamo_engine as engine;
use dynamo_protocol::door::{Effect, Effects, Input};
use dynamo_protocol::ids::{NodeId, RequestId};
use dynamo_protocol::node::Node;
use dynamo_scenario::Scenario;
use stateright::{Model, Path};
use std::sync::Arc;

/// A scenario, modelled with Stateright actors. This type implements [`stateright::Model`], so you
/// can call `checker()` on it.
///
/// The model has an `always` property for each property of the scenario, and a `sometimes` property
/// for each mechanism in `reaches`. `converges` is checked only in states where nothing is left to
/// do, so a livelock goes unnoticed. `can-converge` and `available-*` are not checked. To check all
/// three fully, use `Check` with
/// `Encoding::Actor`.
#[derive(Clone)]
pub struct ActorCluster {
    /// The cluster model, which supplies the possible actions and judges the built-in properties.
    pub cluster: ClusterModel,
    pub(crate) claims: Vec<Claim>,
    /// The search looks for one run that uses all of these protocol mechanisms, such as read
    /// repair. The set is empty if the search has no such goal.
    pub(crate) goal: Marks,
    pub(crate) bound: Option<DelayBound>,
    /// The clients' history (calls and answers) with which the initial state begins.
    history: Hashed<History>,
    steps: Arc<Steps>,
}

impl Model for ActorCluster {
    type State = ActorState;
    type Action = Action;

    fn init_states(&self) -> Vec<ActorState> {
        vec![self.initial()]
    }

    fn actions(&self, state: &ActorState, actions: &mut Vec<Action>) {
        actions.extend(Space::actions(self, state));
    }

    fn next_state(&self, state: &ActorState, action: Action) -> Option<ActorState> {
        let after = self.after(state, &action, &mut Marks::default());
        (self.bound.is_some() == after.delayed.is_some()).then_some(after)
    }

    fn properties(&self) -> Vec<stateright::Property<Self>> {
        numbered(self.claims.iter().map(Claim::heading))
    }

    fn format_action(&self, action: &Action) -> String {
        self.cluster.format_action(action)
    }

    fn format_step(&self, state: &ActorState, action: Action) -> Option<String> {
        Some(self.cluster.describe(&self.next_state(state, action)?.cluster))
    }

    fn as_svg(&self, path: Path<ActorState, Action>) -> Option<String> {
        Some(dynamo_cluster_model::stateright::diagram(&self.cluster, &path.into_actions()))
    }
}

impl Numbered for ActorCluster {
    fn is_true(&self, number: usize, state: &ActorState) -> bool {
        self.claims[number].is_true(&self.cluster, self.goal, state)
    }
}

impl ActorCluster {
    /// Builds the actors of a scenario. To check `linearizable`, use
    /// `ActorCluster::new(cluster.with_history())` instead.
    ///
    /// If nodes have zones or weights, a key's position on the ring can change a verdict. This
    /// model tries only one position for each key, whereas `Check` tries all
    /// positions. If the scenario changes the layout, the model prefers a position at which the
    /// change affects a key. It may rename the key to get that position.
    ///
    /// The model has no bound on delays, even if the scenario has one: see
    /// [`ActorCluster::with_delays`].
    pub fn of(scenario: &Scenario) -> Result<ActorCluster, ModelError> {
        Ok(ActorCluster::new(one_placement(scenario, Variant::default())?))
    }

    /// Like [`ActorCluster::of`], but the model has only the runs with at most `delays` delays. A
    /// delay is a deviation from the default schedule, such as one late message (`docs/search.md`).
    /// With this bound, a search can follow a layout change to its end.
    pub fn with_delays(scenario: &Scenario, delays: u8) -> Result<ActorCluster, ModelError> {
        let cluster = one_placement(scenario, Variant::default())?;
        Ok(ActorCluster::over(cluster.packed().into(), cluster, Some(delays)))
    }

    /// Builds the actors for a modified protocol: every node calls `handle` in place of
    /// [`Node::handle`], as in `Check::variant`. If `delays` is
    /// set, it bounds the runs as in [`ActorCluster::with_delays`].
    pub fn with_variant(
        scenario: &Scenario,
        delays: Option<u8>,
        handle: impl Fn(&mut Node<Disk>, Input) -> Effects + Send + Sync + 'static,
    ) -> Result<ActorCluster, ModelError> {
        let cluster = one_placement(scenario, Variant::new(handle))?;
        Ok(ActorCluster::over(cluster.packed().into(), cluster, delays))
    }

    /// Builds the actors that a check searches, with an optional bound on delays. `whole` is the
    /// packed (compactly encoded) form of `cluster`. The actors report each of their steps to
    /// `whole`, so that the check can later test on these steps that pruning messages was safe.
    pub fn over(whole: Arc<Packed>, cluster: ClusterModel, delays: Option<u8>) -> Self {
        let steps = Steps::new(cluster.clone(), Some(whole.clone())).into();
        let bound = delays.map(|delays| DelayBound { whole, delays });
        ActorCluster { steps, bound, ..ActorCluster::new(cluster) }
    }

    /// Builds the actors for a cluster model. The actors get the same fault limits and state-space
    /// reductions as that model.
    pub fn new(cluster: ClusterModel) -> ActorCluster {
        let (history, steps) =
            (Hashed::new(History::of(&cluster)), Arc::new(Steps::new(cluster.clone(), None)));
        ActorCluster {
            claims: Claim::all_of(&cluster),
            goal: Marks::default(),
            bound: None,
            cluster,
            history,
            steps,
        }
    }

    /// Adds an invariant: a condition that must be true in every state.
    ///
    /// # Panics
    /// If the name is already in use, or the model already has 16 user-defined properties and
    /// goals.
    #[must_use]
    pub fn always(
        self,
        name: &'static str,
        condition: impl Fn(&Snapshot<'_>) -> bool + Send + Sync + 'static,
    ) -> ActorCluster {
        self.with(UserProperty::new(name, false, condition))
    }

    /// Adds a goal: a condition that must be true in some state. Panics in the same cases as
    /// [`ActorCluster::always`].
    #[must_use]
    pub fn sometimes(
        self,
        name: &'static str,
        condition: impl Fn(&Snapshot<'_>) -> bool + Send + Sync + 'static,
    ) -> ActorCluster {
        self.with(UserProperty::new(name, true, condition))
    }

    /// Adds a property or a goal that a user has written in Rust.
    pub fn with(mut self, own: UserProperty) -> ActorCluster {
        let earlier = self.claims.iter().filter_map(|claim| match claim {
            Claim::User(own) => Some(own.clone()),
            _ => None,
        });
        if let Some(why) = UserProperty::refusal(&Vec::from_iter(earlier.chain([own.clone()]))) {
            panic!("`{}`: {why}", own.name);
        }
        self.keep_answers();
        self.claims.push(Claim::User(own));
        self
    }

    /// Makes each state record the answers that clients have received. This increases the number of
    /// states.
    pub(crate) fn keep_answers(&mut self) {
        self.history.answers.get_or_insert_default();
    }

    /// Returns the actors' state before the scenario's setup runs. The disks hold the writes that
    /// the scenario lists in `[past]`.
    fn founded(&self) -> ActorState {
        let cluster = self.cluster.founded();
        let actors = cluster.nodes.iter().map(|host| Slot::of(host)).collect();
        ActorState {
            actors,
            history: self.history.clone(),
            cluster,
            reached: Marks::default(),
            delayed: None,
        }
    }

    fn after(&self, before: &ActorState, action: &Action, marks: &mut Marks) -> ActorState {
        let (mut actors, mut history, mut asked) =
            (before.actors.clone(), before.history.clone(), None);
        let mut step = |node: NodeId, event: &Event| {
            if let Event::Request(request, _) = event {
                asked = Some(request.clone());
            }
            let slot = &mut actors[node.0 as usize];
            let (next, handled) = self.steps.take(node, slot, event)?;
            *slot = next;
            Some(handled)
        };
        let (mut reached, mut answers) = (Marks::default(), Vec::new());
        let mut watch = |effect: &Effect| {
            if let Effect::Reply { id, answer } = effect {
                answers.push((*id, answer.clone()));
            }
        };
        let mut cluster =
            self.cluster.step_with(&mut step, &before.cluster, action, &mut reached, &mut watch);
        if history.is_kept() {
            let asked = asked.filter(|_| !matches!(action, Action::Repeat { .. }));
            answers.retain(|(id, _)| is_received(*id, &before.cluster, action, &cluster));
            answers.dedup_by_key(|(id, _)| *id);
            if asked.is_some() || !answers.is_empty() {
                history.record(asked, answers, &reaped(&self.cluster, &cluster));
            }
            history.judge(&mut cluster);
        }
        *marks = marks.with(reached);
        let of_goal = before.reached.with(reached).0 & self.goal.0;
        let bounded = self.bound.as_ref().zip(before.delayed.as_ref());
        ActorState {
            actors,
            history,
            delayed: bounded
                .and_then(|(bound, at)| bound.after(at, action, &cluster))
                .map(Arc::new),
            cluster,
            reached: Marks(reached.0 & self.cluster.wanted().0 | of_goal),
        }
    }
}

/// Builds the cluster model for one placement of the keys on the ring. This is normally the
/// scenario's own placement. If the scenario's layout change affects no key there, the function
/// takes the first placement in which it does, so that the search exercises the change.
fn one_placement(scenario: &Scenario, variant: Variant) -> Result<ClusterModel, ModelError> {
    let own = ClusterModel::varied(scenario, variant)?;
    if has_changes(scenario) && !own.moves_a_key() {
        for Scenario { clients, .. } in Placements::of(scenario)?.scenarios {
            let other = model_like(&own, &Scenario { clients, ..scenario.clone() })?;
            if other.moves_a_key() {
                return Ok(other);
            }
        }
    }
    Ok(own)
}

/// Whether the client received the answer to request `id` in this step.
fn is_received(id: RequestId, before: &State, action: &Action, after: &State) -> bool {
    let done = |state: &State| u64::from(state.run.clients[client_of(id.client)].done);
    (done(before) + 1, done(after)) == (id.sequence, id.sequence)
        && !matches!(action, Action::LoseAnswer { client, .. } if *client == client_of(id.client))
}

/// Lets our own engine search the actors, to decide properties that Stateright's checker cannot.
impl Space for ActorCluster {
    type State = ActorState;
    type Action = Action;

    fn initial(&self) -> ActorState {
        let step = |state, action| self.after(&state, action, &mut Marks::default());
        let mut state = self.cluster.setup().iter().fold(self.founded(), step);
        // If the scenario's setup already violated a property, record that in the initial state.
        state.cluster.violated = self.cluster.initial().violated;
        state.history.judge(&mut state.cluster);
        let delayed = self.bound.as_ref().map(|bound| bound.initial(&state.cluster).into());
        ActorState { reached: Marks::default(), delayed, ..state }
    }

    fn actions(&self, state: &ActorState) -> Vec<Action> {
        match (&self.bound, &state.delayed) {
            (Some(bound), Some(at)) => bound.actions(at),
            (None, _) if !is_dropped(&self.cluster, &state.cluster) => {
                self.cluster.actions(&state.cluster)
            }
            _ => Vec::new(),
        }
    }

    fn step(&self, state: &ActorState, action: &Action, marks: &mut Marks) -> ActorState {
        self.after(state, action, marks)
    }

    fn violated(&self, state: &ActorState) -> engine::Violated {
        state.cluster.violated.into()
    }

    fn violated_ahead(
        &self,
        state: &ActorState,
        open: &[engine::Property],
        known: &mut Known,
    ) -> engine::Violated {
        self.cluster.violated_ahead(&state.cluster, open, known)
    }

    fn wanted(&self) -> Marks {
        self.cluster.wanted()
    }

    fn is_broken(&self, marks: Marks) -> bool {
        self.cluster.is_broken(marks)
    }

    fn is_fault(&self, action: &Action) -> bool {
        action.is_fault()
    }

    fn duty(&self, state: &ActorState, action: &Action) -> Option<Duty> {
        self.cluster.duty(&state.cluster, action)
    }

    fn held_back(&self, state: &ActorState) -> Vec<Duty> {
        self.cluster.held_back(&state.cluster)
    }

    fn kind(&self, action: &Action) -> u8 {
        self.cluster.kind(action)
    }

    fn bytes(&self) -> u64 {
        self.steps.bytes()
    }

    fn spent(&self, state: &ActorState) -> Spent {
        search::spent(state.cluster.spent)
    }

    fn goal(&self, state: &ActorState) -> Goal {
        self.cluster.goal(&state.cluster)
    }
}
