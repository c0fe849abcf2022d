//! Tests that no client waits for ever. In every state, an unfinished client must be able to
//! continue without another fault.

use dynamo_engine as engine;
use dynamo_models::cluster_model::{Action, ClusterModel, State};
use dynamo_models::scenario::Scenario;
use dynamo_models::search::{self, Limits, Marks, Space};
use std::sync::atomic::{AtomicUsize, Ordering};

/// Wraps the cluster model, and counts the stuck states. In a stuck state, a client is unfinished
/// and every possible action is a fault.
struct Watched {
    model: ClusterModel,
    stuck: AtomicUsize,
}

impl Watched {
    fn is_unfinished(&self, state: &State, client: usize) -> bool {
        let script = &state.run.clients[client];
        let next = self.model.plan().step(client, script.done.into());
        script.waiting.is_some() || next.is_some()
    }
}

impl Space for Watched {
    type State = State;
    type Action = Action;

    fn initial(&self) -> State {
        self.model.initial()
    }

    fn actions(&self, state: &State) -> Vec<Action> {
        let actions = self.model.actions(state);
        let mut clients = 0..self.model.plan().clients();
        if actions.iter().all(Action::is_fault)
            && clients.any(|client| self.is_unfinished(state, client))
        {
            self.stuck.fetch_add(1, Ordering::Relaxed);
        }
        actions
    }

    fn step(&self, state: &State, action: &Action, _: &mut Marks) -> State {
        self.model.step(state, action)
    }

    fn violated(&self, state: &State) -> engine::Violated {
        state.violated.into()
    }
}

#[test]
fn no_client_waits_for_ever() {
    for name in
        ["forwarding-unavailable", "timeouts-last-writer-wins", "everything-311", "crash-322"]
    {
        let file = Scenario::find(concat!(models!(), "/scenarios"), name);
        let scenario = file.and_then(Scenario::load).unwrap_or_else(|error| panic!("{error}"));
        let model = ClusterModel::new(&scenario).expect("a valid cluster");
        let watched = Watched { model, stuck: AtomicUsize::new(0) };
        let done = search::of(&watched, &[], Limits::default(), &mut |_| true).breadth_first();
        assert_eq!(done.stopped, None, "the space is explored to its end");
        assert_eq!(watched.stuck.into_inner(), 0, "{name}");
    }
}
