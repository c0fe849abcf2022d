//! Runs a canary: a small scenario whose properties hold with the real protocol, and are refuted
//! when one mechanism is broken.

use dynamo_engine as engine;
use dynamo_models::cluster_model::hashed::Hashed;
use dynamo_models::cluster_model::{Action, ClusterModel, Disk, Envelope, Process, State};
use dynamo_models::scenario::{Mechanism, Property, Scenario};
use dynamo_models::search::{self, Duty, Exploration, Goal, Limits, Marks, Space};
use dynamo_protocol::ids::NodeId;
use dynamo_protocol::message::Message;

/// A step function with a broken mechanism.
pub(crate) type Step = fn(&ClusterModel, &State, &Action) -> State;

/// A small scenario for a test of a broken mechanism. The search takes only the actions for which
/// `may` returns true, which keeps the state space small.
pub(crate) struct World {
    pub(crate) model: ClusterModel,
    may: fn(&State, &Action) -> bool,
}

impl World {
    pub(crate) fn new(toml: &str) -> World {
        let scenario = Scenario::parse(toml, "inline").unwrap_or_else(|error| panic!("{error}"));
        let model = ClusterModel::new(&scenario).expect("a valid cluster");
        World { model, may: |_, _| true }
    }

    /// Restricts the scenario to the actions that `may` allows.
    pub(crate) fn only(self, may: fn(&State, &Action) -> bool) -> World {
        World { may, ..self }
    }

    pub(crate) fn explore(&self, step: Option<Step>) -> Exploration<Action> {
        let asked: Vec<Property> = self.model.asked().collect();
        let limits = Limits { states: Some(2_000_000), ..Limits::default() };
        search::of(&Stepped { world: self, step }, &asked, limits, &mut |_| true).breadth_first()
    }

    /// Asserts that every property holds in all reachable states, and that each mechanism in the
    /// scenario's `reaches` list occurs.
    pub(crate) fn holds(&self) {
        let done = self.explore(None);
        let title = &self.model.scenario().title;
        println!("{title}: holds in {} states, {:?}", done.progress.unique, done.elapsed);
        assert_eq!((done.stopped, &done.refuted), (None, &Vec::new()), "{title} holds");
        let missed = |it: &&Mechanism| !done.marks.has(**it as u32);
        let missed: Vec<_> = self.model.scenario().reaches.iter().filter(missed).collect();
        assert!(missed.is_empty(), "{title} reaches {missed:?}");
    }

    /// Asserts that every property is refuted with this step function.
    pub(crate) fn is_refuted_by(&self, step: Step) {
        let done = self.explore(Some(step));
        for property in self.model.asked() {
            let trace = done.trace(property);
            let title = &self.model.scenario().title;
            let trace = trace.unwrap_or_else(|| panic!("{title}: {property} is not refuted"));
            let (steps, states) = (trace.len(), done.progress.unique);
            println!(
                "{title}: {property} is refuted in {steps} steps, {states} states: {trace:#?}"
            );
        }
    }

    /// Asserts that the properties hold with the real step function, and are refuted with the
    /// broken one.
    pub(crate) fn canary(&self, broken: Step) {
        self.holds();
        self.is_refuted_by(broken);
    }
}

/// A scenario to explore. `step` is the broken step function, or `None` to use the real one.
struct Stepped<'a> {
    world: &'a World,
    step: Option<Step>,
}

impl Space for Stepped<'_> {
    type State = State;
    type Action = Action;

    fn initial(&self) -> State {
        self.world.model.initial()
    }

    fn actions(&self, state: &State) -> Vec<Action> {
        let actions = self.world.model.actions(state).into_iter();
        actions.filter(|action| (self.world.may)(state, action)).collect()
    }

    fn step(&self, state: &State, action: &Action, marks: &mut Marks) -> State {
        match self.step {
            None => Space::step(&self.world.model, state, action, marks),
            Some(step) => step(&self.world.model, state, action),
        }
    }

    fn violated(&self, state: &State) -> engine::Violated {
        state.violated.into()
    }

    fn is_fault(&self, action: &Action) -> bool {
        action.is_fault()
    }

    fn duty(&self, state: &State, action: &Action) -> Option<Duty> {
        self.world.model.duty(state, action)
    }

    fn held_back(&self, state: &State) -> Vec<Duty> {
        self.world.model.held_back(state)
    }

    fn goal(&self, state: &State) -> Goal {
        self.world.model.goal(state)
    }
}

/// Lets a test edit the text of a scenario.
pub(crate) trait Edit {
    /// Replaces `old` with `new`. Panics if `old` does not occur, so that a test cannot silently
    /// test the unchanged scenario.
    fn edit(&self, old: &str, new: &str) -> String;
}

impl Edit for str {
    fn edit(&self, old: &str, new: &str) -> String {
        assert!(self.contains(old), "there is no {old:?} to replace in {self}");
        self.replace(old, new)
    }
}

pub(crate) fn node(id: u64) -> NodeId {
    NodeId(id)
}

/// Wraps `message` in an envelope. The envelope says which version of the membership (view) the
/// sender uses now.
pub(crate) fn envelope(state: &State, from: NodeId, to: NodeId, message: Message) -> Envelope {
    let view = state.up(from).map(|node| node.view()).unwrap_or_default();
    Envelope::new(from, to, view, message)
}

/// Delivers a message that no node has sent.
pub(crate) fn forge(
    model: &ClusterModel,
    state: &State,
    from: NodeId,
    to: NodeId,
    message: Message,
) -> State {
    model.step(state, &Action::Deliver(Hashed::new(envelope(state, from, to, message))))
}

/// Delivers `message` instead of `sent`.
pub(crate) fn swap(
    model: &ClusterModel,
    state: &State,
    sent: &Hashed<Envelope>,
    message: Message,
) -> State {
    let mut state = state.clone();
    state.take(sent);
    let envelope = Envelope { message, ..(**sent).clone() };
    model.step(&state, &Action::Deliver(Hashed::new(envelope)))
}

/// Returns a copy of `state` in which `edit` has been applied to the disk of `node`.
pub(crate) fn with_disk(state: &State, node: NodeId, edit: impl FnOnce(&mut Disk)) -> State {
    let mut host = (**state.host(node)).clone();
    match &mut host.process {
        Process::Up(process) => edit(process.store_mut()),
        Process::Down(disk) => edit(disk),
    }
    let mut state = state.clone();
    state.set_host(node, host);
    state
}
