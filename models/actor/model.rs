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
use crate::state::steps::Steps;
use dynamo_cluster_model::hashed::Hashed;
use dynamo_cluster_model::placements::{Placements, has_changes};
use dynamo_cluster_model::search::{Duty, Goal, Known, Marks, Space, Spent};
use dynamo_cluster_model::{Action, ClusterModel, Disk, ModelError, State, Variant, client_of};
use dynamo_cluster_model::{DelayBound, Packed, PackedAction, PackedState, Repeating, model_like};
use dynamo_engine as engine;
use dynamo_protocol::door::{Effect, Effects, Input};
use dynamo_protocol::ids::RequestId;
use dynamo_protocol::node::Node;
use dynamo_scenario::Scenario;
use stateright::{Model, Path};
use std::sync::{Arc, OnceLock};

/// A scenario, modelled with Stateright actors. This type implements [`stateright::Model`], so you
/// can call `checker()` on it.
///
/// The model has an `always` property for each property of the scenario, and a `sometimes` property
/// for each protocol mechanism (such as read repair) that the scenario lists in `reaches`.
/// `converges` is checked only in states where nothing is left to do, so a livelock goes unnoticed.
/// `can-converge` and `available-*` are not checked. To check all three fully, use `Check` with
/// `Encoding::Actor`.
#[derive(Clone)]
pub struct ActorCluster {
    /// The cluster model, which supplies the possible actions and evaluates the built-in
    /// properties.
    pub cluster: ClusterModel,
    pub(crate) claims: Vec<Claim>,
    /// The search looks for one run that uses all of these protocol mechanisms, such as read
    /// repair. The set is empty if the search has no such goal.
    pub(crate) goal: Marks,
    pub(crate) bound: Option<DelayBound>,
    /// The clients' history (calls and answers) with which the initial state begins.
    pub(crate) history: History,
    /// `cluster` in its compact form, which caches the steps of the actors.
    pub packed: Arc<Packed>,
    /// Set if a background message, which belongs to no request, may arrive any number of times.
    /// The model then includes runs that the scenario does not allow.
    pub repeating: Option<Arc<Repeating>>,
}

impl Model for ActorCluster {
    type State = ActorState;
    type Action = Action;

    fn init_states(&self) -> Vec<ActorState> {
        vec![self.initial()]
    }

    fn actions(&self, state: &ActorState, actions: &mut Vec<Action>) {
        let packed = Space::actions(self, state);
        actions.extend(packed.into_iter().map(|action| self.packed.unpack_action(action)));
    }

    fn next_state(&self, state: &ActorState, action: Action) -> Option<ActorState> {
        let after = self.step(state, &self.packed.pack_action(action), &mut Marks::default());
        (self.bound.is_some() == after.delayed.is_some()).then_some(after)
    }

    fn properties(&self) -> Vec<stateright::Property<Self>> {
        numbered(self.claims.iter().map(Claim::heading))
    }

    fn format_action(&self, action: &Action) -> String {
        self.cluster.format_action(action)
    }

    fn format_step(&self, state: &ActorState, action: Action) -> Option<String> {
        Some(self.cluster.describe(self.next_state(state, action)?.cluster()))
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
        Ok(ActorCluster::of(scenario)?.within(Some(delays)))
    }

    /// Builds the actors for a modified protocol: every node calls `handle` in place of
    /// [`Node::handle`], as in `Check::variant`. If `delays` is
    /// set, it bounds the runs as in [`ActorCluster::with_delays`].
    pub fn with_variant(
        scenario: &Scenario,
        delays: Option<u8>,
        handle: impl Fn(&mut Node<Disk>, Input) -> Effects + Send + Sync + 'static,
    ) -> Result<ActorCluster, ModelError> {
        Ok(ActorCluster::new(one_placement(scenario, Variant::new(handle))?).within(delays))
    }

    /// If `delays` is set, restricts the model to the runs with at most that many delays. A delay
    /// is a deviation from the default schedule, such as a late message.
    #[must_use]
    pub fn within(self, delays: Option<u8>) -> ActorCluster {
        let bound = delays.map(|delays| DelayBound { whole: self.packed.clone(), delays });
        ActorCluster { bound, ..self }
    }

    /// Builds actors whose background messages (those that belong to no client request) may arrive
    /// late, many times or never. An invariant that holds for these actors also holds in `cluster`.
    /// But a violation that they show may be impossible in `cluster`.
    pub fn repeating(cluster: ClusterModel) -> ActorCluster {
        let mut actors = ActorCluster::new(cluster.without_pruning());
        actors.repeating = Some(Arc::new(Repeating::of(actors.packed.clone())));
        actors.claims.retain(|claim| !matches!(claim, Claim::Reaches(_)));
        actors
    }

    /// Builds the actors for a cluster model. The actors get the same fault limits and state-space
    /// reductions as that model.
    pub fn new(cluster: ClusterModel) -> ActorCluster {
        let steps = Steps::new(&cluster);
        let cluster = cluster.run_by(steps);
        ActorCluster {
            claims: Claim::all_of(&cluster),
            goal: Marks::default(),
            bound: None,
            history: History::of(&cluster),
            packed: Arc::new(cluster.packed()),
            repeating: None,
            cluster,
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

    /// Builds an `ActorState` from `packed`. The history and the set of background messages are
    /// carried over from the previous state `before`, which is `None` for the initial state.
    fn state(&self, mut packed: PackedState, before: Option<&ActorState>) -> ActorState {
        let earlier = before.and_then(|before| before.background);
        ActorState {
            background: self.repeating.as_ref().map(|sets| sets.split(&mut packed, earlier)),
            packed,
            tables: self.packed.clone(),
            unpacked: OnceLock::new(),
            history: before.and_then(|before| before.history.clone()),
            reached: Marks::default(),
            delayed: None,
        }
    }

    /// Adds to `history` what the clients do in one step, and returns the state after that step.
    fn record(&self, history: &mut Hashed<History>, before: &State, action: &Action) -> State {
        let mut answers = Vec::new();
        let after = self.cluster.explain(before, action, &mut |_, effects| {
            for effect in &effects.0 {
                if let Effect::Reply { id, answer } = effect {
                    answers.push((*id, answer.clone()));
                }
            }
        });
        let asked = self.cluster.request_of(before, action);
        let asked = asked.filter(|_| !matches!(action, Action::Repeat { .. }));
        answers.retain(|(id, _)| is_received(&self.cluster, *id, (before, &after), action));
        answers.dedup_by_key(|(id, _)| *id);
        if asked.is_some() || !answers.is_empty() {
            history.record(asked, answers, &reaped(&self.cluster, &after));
        }
        after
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
fn is_received(
    cluster: &ClusterModel,
    id: RequestId,
    (before, after): (&State, &State),
    action: &Action,
) -> bool {
    let client = client_of(id.client);
    cluster.current_id(&before.run, client) == id
        && cluster.current_id(&after.run, client) != id
        && !matches!(action, Action::LoseAnswer { client: loser, .. } if *loser == client)
}

/// Lets our own search engine explore the actors. Unlike the Stateright `Model`, this interface
/// uses the compact `PackedAction`.
impl Space for ActorCluster {
    type State = ActorState;
    type Action = PackedAction;

    fn initial(&self) -> ActorState {
        let mut state = self.state(self.packed.initial(), None);
        if self.history.is_kept() {
            let mut history = Hashed::new(self.history.clone());
            let step = |before, action| self.record(&mut history, &before, action);
            self.cluster.setup().iter().fold(self.cluster.founded(), step);
            state.history = Some(history);
        }
        state.delayed = self.bound.as_ref().map(|bound| bound.initial(&state.packed).into());
        state
    }

    fn actions(&self, state: &ActorState) -> Vec<PackedAction> {
        if let Some(bound) = &self.bound {
            return state.delayed.as_ref().map_or(Vec::new(), |at| bound.actions(at));
        }
        match self.repeating.as_ref().zip(state.background) {
            Some((sets, background)) => sets.actions(&state.packed, background),
            None => self.packed.actions(&state.packed),
        }
    }

    fn step(&self, before: &ActorState, action: &PackedAction, marks: &mut Marks) -> ActorState {
        let mut reached = Marks::default();
        let packed = self.packed.step(&before.packed, action, &mut reached);
        let mut after = self.state(packed, Some(before));
        if let Some(history) = &mut after.history
            && self.packed.involves_clients(&before.packed, *action, &after.packed)
        {
            self.record(history, before.cluster(), &self.packed.unpack_action(*action));
        }
        *marks = marks.with(reached);
        if self.repeating.is_none() {
            let of_goal = before.reached.with(reached).0 & self.goal.0;
            after.reached = Marks(reached.0 & self.cluster.wanted().0 | of_goal);
        }
        if let Some((bound, at)) = self.bound.as_ref().zip(before.delayed.as_ref()) {
            after.delayed = bound.after(at, *action, &after.packed).map(Arc::new);
        }
        after
    }

    fn violated(&self, state: &ActorState) -> engine::Violated {
        state.violated().into()
    }

    fn violated_ahead(
        &self,
        state: &ActorState,
        open: &[engine::Property],
        known: &mut Known,
    ) -> engine::Violated {
        self.packed.violated_ahead(&state.packed, open, known)
    }

    fn wanted(&self) -> Marks {
        if self.repeating.is_some() { Marks::default() } else { self.cluster.wanted() }
    }

    fn is_broken(&self, marks: Marks) -> bool {
        self.cluster.is_broken(marks)
    }

    fn is_fault(&self, action: &PackedAction) -> bool {
        self.packed.is_fault(action)
    }

    fn duty(&self, state: &ActorState, action: &PackedAction) -> Option<Duty> {
        self.packed.duty(&state.packed, action)
    }

    fn held_back(&self, state: &ActorState) -> Vec<Duty> {
        self.packed.held_back(&state.packed)
    }

    fn kind(&self, action: &PackedAction) -> u8 {
        self.packed.kind(action)
    }

    fn bytes(&self) -> u64 {
        self.packed.bytes() + self.repeating.as_ref().map_or(0, |sets| sets.bytes())
    }

    fn spent(&self, state: &ActorState) -> Spent {
        self.packed.spent(&state.packed)
    }

    fn goal(&self, state: &ActorState) -> Goal {
        self.packed.goal(&state.packed)
    }
}
