//! Compares the cluster model with Stateright's actor model. Both run the same protocol, but
//! Stateright supplies its own network. Without timers, both must reach exactly the same node
//! states and give clients the same answers.

use crate::exact::explore_exactly;
use crate::plain::scenario;
use dynamo_actor::plain::{
    ActorEncoding, Encoded, EncodedAction, EncodedState, EncodingError, ParticipantState, seen,
};
use dynamo_models::cluster_model::{Action, ClusterModel, Disk, Process, State, client_of};
use dynamo_models::scenario::{Fault, Property, Scenario};
use dynamo_models::search::{self, Limits, Marks, Space};
use dynamo_models::stateright::Judged as _;
use dynamo_protocol::door::Effect;
use dynamo_protocol::message::Answer;
use dynamo_protocol::node::Node;
use stateright::{Checker, Model};
use std::collections::HashSet;

/// The part of a state that the cluster model and the actor model have in common: the nodes, and
/// the answers to each client.
type Projection = (Vec<Node<Disk>>, Vec<Vec<Answer>>);

/// The cluster model, extended to record all answers to clients. It omits the extra gets at the end
/// of a run (final reads), because the actor model has none.
struct Recorded(ClusterModel);

impl Space for Recorded {
    type State = (State, Vec<Vec<Answer>>);
    type Action = Action;

    fn initial(&self) -> Self::State {
        (self.0.initial(), vec![Vec::new(); self.0.plan().clients()])
    }

    fn actions(&self, (state, _): &Self::State) -> Vec<Action> {
        let mut actions = Space::actions(&self.0, state);
        actions.retain(|action| !matches!(action, Action::FinalRead { .. }));
        actions
    }

    fn step(&self, (state, answers): &Self::State, action: &Action, _: &mut Marks) -> Self::State {
        let mut answers = answers.clone();
        let state = self.0.explain(state, action, &mut |_, effects| {
            for effect in &effects.0 {
                if let Effect::Reply { id, answer } = effect {
                    answers[client_of(id.client)].push(answer.clone());
                }
            }
        });
        (state, answers)
    }

    fn violated(&self, (state, _): &Self::State) -> dynamo_engine::Violated {
        state.violated.into()
    }
}

/// Stateright's plain actor model, as a state space for our own searches.
struct Plain<'a>(&'a Encoded);

impl Space for Plain<'_> {
    type State = EncodedState;
    type Action = EncodedAction;

    fn initial(&self) -> EncodedState {
        self.0.init_states().remove(0)
    }

    fn actions(&self, state: &EncodedState) -> Vec<EncodedAction> {
        let mut actions = Vec::new();
        self.0.actions(state, &mut actions);
        actions
    }

    /// Applies an action. If Stateright ignores the action, returns the unchanged state.
    fn step(&self, state: &EncodedState, action: &EncodedAction, _: &mut Marks) -> EncodedState {
        self.0.next_state(state, action.clone()).unwrap_or_else(|| state.clone())
    }

    fn violated(&self, state: &EncodedState) -> dynamo_engine::Violated {
        self.0.false_at(state).into()
    }
}

fn cluster_projection((state, answers): &(State, Vec<Vec<Answer>>)) -> Projection {
    let node = |process: &Process| match process {
        Process::Up(node) => node.clone(),
        Process::Down(_) => unreachable!("there are no crashes here"),
    };
    (state.nodes.iter().map(|host| node(&host.process)).collect(), answers.clone())
}

fn actor_projection(state: &EncodedState) -> Projection {
    let nodes = state.actor_states.iter().filter_map(|actor| match &**actor {
        ParticipantState::Node(actor) => Some(actor.node().clone()),
        ParticipantState::Client(_) => None,
    });
    (nodes.collect(), seen(state).into_iter().map(|seen| seen.answers).collect())
}

fn of_cluster(scenario: &Scenario) -> HashSet<Projection> {
    let model = Recorded(ClusterModel::new(scenario).expect("a model"));
    let exact = explore_exactly(&model);
    println!("  cluster: {} states", exact.states.len());
    exact.states.iter().map(cluster_projection).collect()
}

fn actors(scenario: &Scenario) -> Encoded {
    ActorEncoding::new(scenario).expect("actors").without_timers().model()
}

fn of_actors(scenario: &Scenario) -> HashSet<Projection> {
    let exact = explore_exactly(&Plain(&actors(scenario)));
    println!("  actors: {} states", exact.states.len());
    exact.states.iter().map(actor_projection).collect()
}

/// The test scenarios. Each has a name, cluster settings, the clients' requests, and a second value
/// of W. Changing W to that value must change the reachable states.
const WORLDS: &[(&str, &str, &[&str], &str)] = &[
    (
        "strict quorums",
        "nodes=3 n=3 r=2 w=2 read-repair=\"off\"",
        &["get k@0|put k@0", "get k@1"],
        "w=1",
    ),
    (
        "weak quorums",
        "nodes=2 n=2 r=1 w=1 read-repair=\"off\"",
        &["put k@0|put k@1", "get k@0|get k@1"],
        "w=2",
    ),
    (
        "forwarding",
        "nodes=4 n=2 r=1 w=2 read-repair=\"off\"",
        &["put k@3|get k@2", "put-blind k@2"],
        "w=1",
    ),
    (
        "blocking read repair",
        "nodes=3 n=3 r=2 w=1 read-repair=\"blocking\"",
        &["put k@0", "get k@1|get k@2"],
        "w=3",
    ),
    (
        "two writers",
        "nodes=2 n=2 r=1 w=1 read-repair=\"blocking\"",
        &["get k@0|put k@0", "put k@1|delete-blind k@0"],
        "w=2",
    ),
    (
        "vector clocks",
        "nodes=2 n=2 r=1 w=1 versioning=\"vector-clock\" read-repair=\"off\"",
        &["get k@0|put k@0", "put k@0|get k@1"],
        "w=2",
    ),
];

#[test]
#[ignore = "slow: `.ci/run slow` runs it"]
fn both_encodings_reach_the_same_nodes_and_answers() {
    for (name, cluster, scripts, other_w) in WORLDS {
        println!("{name}");
        let world = scenario(cluster, scripts, "");
        let (ours, theirs) = (of_cluster(&world), of_actors(&world));
        assert!(ours == theirs, "{name}: {} and {} differ", ours.len(), theirs.len());
        assert!(ours.len() > 40, "{name}: only {}", ours.len());
        println!("  projections: {}", ours.len());
        differs(name, &world, cluster, other_w, scripts);
    }
}

/// Shows that the comparison can fail: with another W, the actors reach other states.
fn differs(name: &str, world: &Scenario, cluster: &str, other_w: &str, scripts: &[&str]) {
    let settings: Vec<&str> = cluster.split(' ').filter(|word| !word.starts_with("w=")).collect();
    let other = scenario(&format!("{} {other_w}", settings.join(" ")), scripts, "");
    let (ours, theirs) = (of_cluster(world), of_actors(&other));
    assert!(ours != theirs, "{name}: W makes no difference");
}

/// With timers, the actor model reaches more states than the cluster model. This is why the other
/// tests compare the two models without timers.
#[test]
fn timers_reach_more() {
    let world = scenario("nodes=2 n=2 r=2 w=2 read-repair=\"off\"", &["put k@0", "get k@1"], "");
    let model = ActorEncoding::new(&world).expect("actors").model();
    let exact = explore_exactly(&Plain(&model));
    let with: HashSet<_> = exact.states.iter().map(actor_projection).collect();
    let without = of_actors(&world);
    assert!(without.len() < with.len() && without.is_subset(&with));
}

/// The cluster model and the actor model refute the same properties, among those that clients can
/// observe. `w=1` and `r=1` break the session guarantees, and plain vector clocks lose writes.
#[test]
#[ignore = "slow: `.ci/run slow` runs it"]
fn both_encodings_judge_alike() {
    let mut refuted = Vec::new();
    for (name, cluster, scripts, other_w) in WORLDS {
        println!("judge {name}");
        let settings: Vec<&str> =
            cluster.split(' ').filter(|word| !word.starts_with("w=")).collect();
        for w in [cluster.split(' ').find(|word| word.starts_with("w=")), Some(other_w)] {
            let w = w.expect("a W");
            let world = scenario(&format!("{} {w}", settings.join(" ")), scripts, "");
            let ours = explore_exactly(&Recorded(ClusterModel::new(&world).expect("a model")));
            let theirs = explore_exactly(&Plain(&actors(&world)));
            for &property in Property::ALL.iter().filter(|p| ClusterModel::is_observable(**p)) {
                let in_ours = ours.first_violation.contains_key(&property);
                let in_theirs = theirs.first_violation.contains_key(&property);
                assert_eq!(in_ours, in_theirs, "{name}, {w}: {property}");
                refuted.extend(in_ours.then_some(property));
            }
        }
    }
    refuted.sort();
    refuted.dedup();
    println!("refuted in both: {refuted:?}");
    let sessions = [Property::NoLostWrite, Property::ReadYourWrites, Property::MonotonicReads];
    assert!(sessions.iter().all(|property| refuted.contains(property)), "{refuted:?}");
}

/// Stateright and an exact search count the same number of states in the actor model.
#[test]
fn stateright_counts_the_actors() {
    let world = scenario("nodes=2 n=2 r=2 w=2", &["put k@0", "get k@1"], "");
    let with_timers = ActorEncoding::new(&world).expect("actors");
    for encoding in [with_timers.clone(), with_timers.without_timers()] {
        let model = encoding.model();
        let exact = explore_exactly(&Plain(&model)).states.len();
        let ours = search::of(&Plain(&model), &[], Limits::default(), &mut |_| true)
            .breadth_first()
            .progress
            .unique;
        let theirs = model.checker().spawn_dfs().join();
        theirs.assert_properties();
        assert_eq!((ours as usize, theirs.unique_state_count()), (exact, exact));
        println!("{exact} states");
    }
}

/// After a crash, a node still has its disk and a client still has its answers. The state space
/// stays finite.
#[test]
fn crashed_actors_come_back_with_what_they_saved() {
    let mut world = scenario("nodes=2 n=2 r=1 w=2", &["put k@0", "get k@1"], "");
    world.faults.budgets[Fault::Crash] = 1;
    let model = ActorEncoding::new(&world).expect("actors").model();
    let checker = model.checker().spawn_dfs().join();
    assert!(checker.discovery(Property::NoLostWrite.name()).is_none());
    assert!(checker.discovery(Property::UniqueDots.name()).is_none());
    println!("{} states with crashes", checker.unique_state_count());
    let down = |state: &EncodedState| state.crashed.contains(&true);
    let exact = explore_exactly(&Plain(checker.model()));
    assert!(exact.states.iter().any(down));
    assert_eq!(exact.states.len(), checker.unique_state_count());
}

#[test]
fn what_actors_cannot_do_is_refused() {
    let cluster = "nodes=2 n=2 r=1 w=1";
    let refusal = |scenario: &Scenario| match ActorEncoding::new(scenario) {
        Err(error @ (EncodingError::Unpinned { .. } | EncodingError::Unsupported { .. })) => {
            error.to_string()
        }
        other => panic!("{other:?}"),
    };
    let unpinned = refusal(&scenario(cluster, &["put k@0|get k"], ""));
    assert_eq!(
        unpinned,
        "client 0's step `get k` may ask any node, but an actor cannot choose: pin it, as in `get k@0`"
    );
    let turns = refusal(&scenario(cluster, &["get k@0"], "schedule=\"sequential\""));
    assert!(turns.contains("turns between clients"), "{turns}");
    let lww = format!("{cluster} versioning=\"last-writer-wins\"");
    assert!(refusal(&scenario(&lww, &["get k@0"], "")).contains("clock"));
    let mut repeated = scenario(cluster, &["get k@0"], "");
    repeated.faults.budgets[Fault::Duplicate] = 1;
    assert!(refusal(&repeated).contains("repeated messages"));
}
