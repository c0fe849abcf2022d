//! Tests that two models of the protocol have the same runs and verdicts: the one with Stateright
//! actors, and our own cluster model. Also tests that `Check` accepts user-defined protocol
//! variants and properties.

use crate::named;
use crate::{is_thorough, suite_up_to};
use dynamo_models::check::{Check, CheckError, Encoding, Engine, Outcome, Report, Status};
use dynamo_models::cluster_model::{ClusterModel, Disk, Envelope, Kind};
use dynamo_models::scenario::Scenario;
use dynamo_models::search;
use dynamo_models::search::Limits;
use dynamo_models::stateright::{ActorCluster, Order, PackedActors, json, run};
use dynamo_protocol::door::{Effect, Effects, Input};
use dynamo_protocol::ids::NodeId;
use dynamo_protocol::message::{AnyLayout, Message};
use dynamo_protocol::node::Node;
use dynamo_protocol::store::{Durability, Record, RecordKey, Store as _};
use rand::{RngExt as _, SeedableRng as _};
use rand_xoshiro::Xoshiro256PlusPlus;
use stateright::{Checker as _, Model as _};
use std::collections::BTreeSet;

fn as_actors(scenario: &Scenario) -> Report {
    crate::verdicts_only(scenario).encoding(Encoding::Actor).run().unwrap()
}

/// Compares the Stateright actor model with the cluster model, step by step, along seeded random
/// runs of every scenario. Together, the runs take every kind of action.
#[test]
fn the_actors_take_the_steps_of_the_cluster_model() {
    let (mut random, mut kinds) = (Xoshiro256PlusPlus::seed_from_u64(0), BTreeSet::new());
    for (name, scenario) in crate::SUITE.clone() {
        let plain = ClusterModel::new(&scenario).unwrap();
        for run in 0..if is_thorough() { 9 } else { 4 } {
            let cluster = if run == 0 { plain.clone().with_late_puts() } else { plain.clone() };
            let actors = ActorCluster::new(cluster.clone());
            let (mut ours, mut theirs) = (cluster.initial(), search::Space::initial(&actors));
            for _ in 0..60 {
                assert!(ours == *theirs.cluster(), "{name}:\n{ours:?}\n{theirs:?}");
                let actions = cluster.actions(&ours);
                let Some(action) = actions.get(random.random_range(0..actions.len().max(1))) else {
                    break;
                };
                kinds.insert(Kind::of(action) as u8);
                ours = cluster.step(&ours, action);
                theirs = actors.next_state(&theirs, action.clone()).unwrap();
            }
        }
    }
    let missed: Vec<_> =
        Kind::SHIPPED.iter().filter(|kind| !kinds.contains(&(**kind as u8))).collect();
    assert!(missed.is_empty(), "{missed:?}");
}

#[test]
fn stateright_counts_as_many_states_of_the_actors_as_the_cluster_model_has() {
    let mut compared = 0;
    for (name, mut scenario) in suite_up_to(400) {
        scenario.reaches.clear();
        let (cluster, limits) = (
            ClusterModel::new(&scenario).unwrap(),
            Limits { states: Some(2_000), ..Limits::default() },
        );
        let ours = search::of(&cluster.packed(), &[], limits, &mut |_| true).breadth_first();
        if ours.stopped.is_none() {
            let theirs = run(
                PackedActors(ActorCluster::new(cluster)),
                &[],
                Order::BreadthFirst,
                Limits::default(),
                &mut |_| true,
            );
            assert_eq!(ours.progress.unique, theirs.progress.unique, "{name}");
            compared += 1;
        }
    }
    assert!(compared > 40, "only {compared}");
}

/// The actor model and the cluster model must give the same verdicts. In the actor model,
/// Stateright's `LinearizabilityTester` decides `linearizable`.
#[test]
fn both_encodings_give_the_same_verdicts_and_lengths() {
    let mut seen = BTreeSet::new();
    for (name, scenario) in suite_up_to(if is_thorough() { 1_500 } else { 250 }) {
        let (actors, cluster) =
            (as_actors(&scenario), crate::verdicts_only(&scenario).run().unwrap());
        assert_eq!(actors.outcome(), Outcome::AsExpected, "{name}:\n{actors}");
        assert_eq!(actors.properties().len(), cluster.properties().len());
        for (theirs, ours) in actors.findings().zip(cluster.findings()) {
            assert_eq!(theirs.status, ours.status, "{name}: {theirs}");
            if theirs.status == Status::Refuted {
                assert!(theirs.trace.as_ref().unwrap().refutes(), "{name}: {theirs}");
            }
            assert!(
                ours.name == "converges" || theirs.to_string() == ours.to_string(),
                "{name}: {theirs}"
            );
            seen.insert((theirs.name, theirs.status == Status::Holds));
        }
    }
    for name in ["no-lost-write", "converges", "linearizable", "available-writes"] {
        assert!(
            seen.contains(&(name.into(), true)) && seen.contains(&(name.into(), false)),
            "{name}"
        );
    }
}

#[test]
fn stateright_alone_refutes_convergence_where_a_run_ends_but_not_in_a_livelock() {
    let refutes = |name| {
        let checker = ActorCluster::of(&named(name)).unwrap().checker().spawn_bfs().join();
        checker.discovery("converges").is_some()
    };
    assert!(refutes("hint-handoff-off") && !refutes("hint") && !refutes("reap-livelock"));
    let lasso =
        as_actors(&named("reap-livelock")).finding("converges").unwrap().trace.unwrap().lasso();
    assert!(lasso.is_some_and(|lasso| lasso.cycle > 0));
}

#[test]
fn each_demanded_mechanism_is_a_sometimes_property() {
    let discovers = |scenario: &Scenario| {
        let checker = ActorCluster::of(scenario).unwrap().checker().spawn_bfs().join();
        checker.discovery("hint-released").is_some()
    };
    let mut scenario = named("hint");
    assert!(discovers(&scenario));
    scenario.cluster.settings.handoff = false;
    assert!(!discovers(&scenario));
    assert_eq!(as_actors(&scenario).unreached().count(), 2);
}

/// A protocol variant that ignores background messages from peers, such as repairs and handoffs. It
/// handles only the messages of client requests.
fn deaf(node: &mut Node<Disk>, input: Input) -> Effects {
    match &input {
        Input::Peer { message, .. } if message.request().is_none() => Effects::default(),
        _ => node.handle(input),
    }
}

#[test]
fn a_variant_runs_in_both_encodings() {
    let scenario = named("hint");
    let searches = [
        (Encoding::Cluster, Engine::Dynamo),
        (Encoding::Actor, Engine::Dynamo),
        (Encoding::Actor, Engine::StaterightBfs),
        (Encoding::Actor, Engine::StaterightDfs),
    ];
    for (encoding, engine) in searches {
        let check = || crate::verdicts_only(&scenario).encoding(encoding).engine(engine);
        let same = check().variant(|node, input| node.handle(input)).run().unwrap();
        assert_eq!(same.outcome(), Outcome::AsExpected, "{same}");
        let finding = check().variant(deaf).run().unwrap().finding("converges").unwrap();
        assert!(finding.trace.is_some_and(|trace| trace.refutes()), "{encoding:?} {engine:?}");
    }
}

pub(crate) fn parsed(text: &str) -> Scenario {
    Scenario::parse(&format!("format = 1\ntitle = 't'\n{text}"), "test.toml").unwrap()
}

/// A message that a protocol variant sends while its node restarts must not be dropped by the
/// model. In this test, a restarting node sends its copy to n0, to make up for a message that was
/// lost in the crash.
#[test]
fn a_message_that_a_variant_sends_at_its_start_arrives() {
    let scenario = parsed(
        "cluster = { nodes = 2, n = 2, r = 1, w = 1, anti-entropy = 'off', read-repair = 'off' }
        client = [{ steps = ['put k@1'] }]
        faults = { crashes = 1 }
        expect = { no-lost-write = 'holds' }",
    );
    let push = |node: &mut Node<Disk>, input: Input| {
        let is_start = matches!(input, Input::Start(_));
        let mut effects = node.handle(input);
        if let Some(Record::Object(object)) =
            node.store().get(&RecordKey::Object("k".into())).filter(|_| is_start)
        {
            let message = AnyLayout::Repair { key: "k".into(), object }.into();
            effects.0.push(Effect::Send { to: NodeId(0), view: node.view(), message });
        }
        effects
    };
    let is_repair =
        |sent: &Envelope| matches!(sent.message, Message::AnyLayout(AnyLayout::Repair { .. }));
    let check = || {
        crate::verdicts_only(&scenario)
            .sometimes("repair", move |state| state.messages().any(is_repair))
    };
    let status = |check: Check| check.run().unwrap().finding("repair").unwrap().status;
    assert_eq!(
        (status(check()), status(check().variant(push))),
        (Status::Unreachable, Status::Reached)
    );
}

/// The state-space reductions assume the property `only-merges`. If a protocol variant violates
/// that property, the verdict on user-defined properties is inconclusive.
#[test]
fn own_properties_get_a_verdict_although_a_variant_forgets() {
    let scenario = named("hint");
    let forget = |node: &mut Node<Disk>, input: Input| {
        if matches!(input, Input::Client { .. }) {
            node.store_mut().remove(&RecordKey::Object("k".into()), Durability::Durable);
        }
        node.handle(input)
    };
    let report =
        crate::verdicts_only(&scenario).variant(forget).always("true", |_| true).run().unwrap();
    let status = |name| report.finding(name).unwrap().status;
    assert_eq!((status("only-merges"), status("true")), (Status::Refuted, Status::Holds));
}

/// Stateright's linearizability tester must notice a get that misses a tombstone. Such a get is
/// correct only after the tombstone was garbage-collected.
#[test]
fn the_linearizability_tester_notices_a_lost_tombstone() {
    let scenario = |faults| {
        parsed(&format!(
            "cluster = {{ nodes = 2, n = 1, r = 1, w = 1, anti-entropy = 'off', reap = 'on' }}
            client = [{{ steps = ['delete-blind k@0'] }}]
            faults = {{ {faults} }}
            expect = {{ linearizable = 'holds' }}"
        ))
    };
    assert_eq!(as_actors(&scenario("")).outcome(), Outcome::AsExpected);
    assert_eq!(as_actors(&scenario("disk-losses = 1")).outcome(), Outcome::Different);
}

#[test]
fn own_properties_get_each_status() {
    let scenario = named("hint");
    let check = || {
        crate::verdicts_only(&scenario)
            .always("one hint at most", |state| state.hints().count() <= 1)
            .always("all are up", |state| state.nodes().count() == 2)
            .sometimes("two answers", |state| {
                state.answers().filter(|(client, _)| *client == 0).count() == 2
            })
            .sometimes("a copy on the fallback", |state| {
                state.copies().any(|copy| copy.node.0 == 1)
            })
    };
    let own = |report: &Report| {
        Vec::from_iter(report.findings().skip(report.properties().len()).map(|it| it.to_string()))
    };
    let report = check().run().unwrap();
    let expected = [
        "one hint at most: holds",
        "all are up: refuted after 1 action",
        "two answers: reached after 4 actions",
        "a copy on the fallback: unreachable",
    ];
    assert_eq!(
        (own(&report), report.outcome()),
        (expected.map(String::from).to_vec(), Outcome::Different)
    );
    let limited = check().limits(Limits { states: Some(5), ..Limits::default() }).run().unwrap();
    for name in ["one hint at most", "a copy on the fallback"] {
        assert_eq!(limited.finding(name).unwrap().status, Status::Inconclusive);
    }
}

#[test]
fn sixteen_own_properties_fit() {
    let with = |count: usize| {
        let names = "abcdefghijklmnopq".split_inclusive(|_| true).take(count);
        let model = ActorCluster::of(&named("hint")).unwrap();
        names.fold(model, |model, name| model.always(name, |_| true)).properties().len()
    };
    assert_eq!(with(16), with(0) + 16);
    assert!(std::panic::catch_unwind(|| with(17)).is_err());
}

#[test]
fn a_limit_makes_the_actors_inconclusive() {
    let (scenario, limits) = (named("hint"), Limits { states: Some(5), ..Limits::default() });
    let report =
        crate::verdicts_only(&scenario).encoding(Encoding::Actor).limits(limits).run().unwrap();
    assert!(report.properties().iter().all(|one| one.status == Status::Inconclusive));
    assert_eq!(
        (report.properties().len(), report.outcome()),
        (scenario.expect.len(), Outcome::Inconclusive)
    );
}

#[test]
fn settings_that_do_not_go_together_are_refused() {
    let (scenario, folder) = (named("hint"), tempfile::tempdir().unwrap());
    let check = || crate::verdicts_only(&scenario);
    for refused in [
        check().encoding(Encoding::Actor).on_disk(folder.path()),
        check().encoding(Encoding::Actor).engine(Engine::DynamoDfs),
        check().variant(deaf).checkpoints(folder.path()),
        check().always("linearizable", |_| true),
        check().always("twice", |_| true).sometimes("twice", |_| true),
    ] {
        assert!(matches!(refused.run(), Err(CheckError::Unsupported(_))));
    }
}

#[test]
fn messages_and_disks_of_spawned_actors_come_back_as_they_were() {
    let mut random = Xoshiro256PlusPlus::seed_from_u64(0);
    for (name, scenario) in crate::SUITE.clone() {
        let model = ClusterModel::new(&scenario).unwrap();
        let trace =
            dynamo_models::trace::Trace::random(&model, 60, |count| random.random_range(0..count));
        for flight in &trace.flights {
            let sent =
                dynamo_models::stateright::Msg::Peer(Default::default(), flight.message.clone());
            assert_eq!(json::decode(&json::encode(&sent).unwrap()).unwrap(), sent, "{name}");
        }
        for disk in trace.last().nodes.iter().map(|host| host.disk()) {
            assert!(
                json::load(&json::save(disk).unwrap()).unwrap().records().eq(disk.records()),
                "{name}"
            );
        }
    }
    for broken in ["", "{}", r#"{"get": {}}"#, r#"{"delete": {"key": "k", "context": "é1"}}"#] {
        assert!(json::decode(broken.as_bytes()).is_err(), "{broken}");
    }
}
