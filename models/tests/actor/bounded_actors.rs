//! Tests the encoding of the cluster as Stateright actors: with a bound on delays, with
//! `[outcomes]`, and with properties that a user defines.

use crate::actor::actors::parsed;
use crate::{named, suite_up_to};
use dynamo_models::check::{Check, Encoding, Engine, Report, Runs, Status};
use dynamo_models::cluster_model::{Bound, Bounded, ClusterModel};
use dynamo_models::scenario::{Property, Scenario};
use dynamo_models::search::Limits;
use dynamo_models::stateright::{ActorCluster, Order, PackedActors, Snapshot, run};

fn join(more: &str) -> Scenario {
    parsed(&format!(
        "cluster = {{ nodes = 2, n = 1, r = 1, w = 1 }}
        membership = {{ founders = 1, operators = [['join 1@0']] }}
        client = [{{ steps = ['put k@0'] }}]
        expect = {{ no-lost-write = 'holds' }}
        {more}"
    ))
}

fn statuses(check: Check<'_>) -> Vec<(String, Status)> {
    check.run().unwrap().findings().map(|it| (it.name, it.status)).collect()
}

fn status(report: &Report, name: &str) -> Status {
    report.finding(name).unwrap().status
}

#[test]
fn stateright_counts_the_states_of_the_bounded_cluster_model() {
    let scenario = join(if crate::is_thorough() { "faults = { crashes = 1 }" } else { "" });
    let placed =
        dynamo_models::cluster_model::placements::Placements::of(&scenario).unwrap().scenarios;
    let mut models = placed.iter().map(|it| ClusterModel::new(it).unwrap());
    let whole = models.find(ClusterModel::moves_a_key).unwrap().packed();
    let count = |actors, limits| {
        run(PackedActors(actors), &[], Order::BreadthFirst, limits, &mut |_| true).progress.unique
    };
    let counts = [0, 1].map(|delays| {
        let space = Bounded::new(&whole, Bound::Delays(delays));
        let ours = space.search_in_single_steps(&[Property::NoLostWrite]).progress.unique;
        assert_eq!(
            count(ActorCluster::with_delays(&scenario, delays).unwrap(), Limits::default()),
            ours
        );
        ours
    });
    assert!(counts[0] < counts[1], "{counts:?}");
    // `ActorCluster::of` must ignore the scenario's bound on delays. To save time, stop at twice
    // the size of the bounded model. A model that wrongly kept the bound would end well before
    // that.
    let states = (!crate::is_thorough()).then_some(2 * counts[1]);
    let limits = Limits { states, threads: 1.try_into().ok(), ..Limits::default() };
    let unbounded = |more| count(ActorCluster::of(&join(more)).unwrap(), limits);
    let with_key = unbounded("search = { delays = 1 }");
    if crate::is_thorough() {
        assert_eq!(with_key, unbounded(""));
    } else {
        assert!(with_key > counts[1], "{with_key} {counts:?}");
    }
}

#[test]
#[ignore = "slow: `.ci/run slow` runs it"]
fn the_encodings_give_the_same_verdicts_within_a_bound() {
    let mut seen = Vec::new();
    let small = suite_up_to(150).into_iter().map(|it| it.1);
    for (index, mut scenario) in small.chain([named("reap-livelock")]).enumerate() {
        scenario.set_delays(1).unwrap();
        let ours = statuses(crate::verdicts_only(&scenario));
        let engine = [Engine::StaterightBfs, Engine::StaterightDfs, Engine::Dynamo][index % 3];
        let actors = crate::verdicts_only(&scenario).encoding(Encoding::Actor).engine(engine);
        assert_eq!(statuses(actors), ours, "{}", scenario.title);
        seen.extend(ours);
    }
    for name in ["converges", "no-lost-write"] {
        assert!(
            seen.contains(&(name.into(), Status::Holds))
                && seen.contains(&(name.into(), Status::Refuted))
        );
    }
}

#[test]
fn stateright_decides_the_outcomes() {
    for bound in ["", "search = { delays = 1 }"] {
        let scenario = parsed(&format!(
            "cluster = {{ n = 2, r = 1, w = 1, anti-entropy = 'off' }}
            client = [{{ steps = ['put k@0', 'get k@1'] }}]
            outcomes = {{ 'c0.2 = none' = 'possible', 'c0.1 = failed' = 'never' }}
            {bound}"
        ));
        let report = crate::verdicts_only(&scenario).encoding(Encoding::Actor).run().unwrap();
        assert_eq!(status(&report, "c0.2 = none"), Status::Reached);
        assert_eq!(status(&report, "c0.1 = failed"), Status::Unreachable);
        assert_eq!(report.coverage().all().steps, 0, "only our engine counts the kinds of step");
    }
}

#[test]
fn own_properties_get_the_bound_and_its_interim_answers() {
    let (scenario, mut told) = (join("search = { delays = 2 }"), Vec::new());
    let check =
        crate::verdicts_only(&scenario).always("one key", |state| state.keys().count() == 1);
    let report = check.early_findings(|it| told.push((it.status, it.cleared()[0].runs))).run();
    let text = report.unwrap().to_string();
    assert!(text.contains("one key holds with up to 2 delays.\n"), "{text}");
    assert_eq!(told.first(), Some(&(Status::Inconclusive, Runs::UpTo(1))));
    assert_eq!(told.last(), Some(&(Status::Holds, Runs::UpTo(2))));
}

const PUT: &str = "cluster = { n = 3, r = 1, w = 1, anti-entropy = 'off' }
    client = [{ steps = ['put k@0'] }]
    expect = { no-lost-write = 'holds' }";

#[test]
fn own_properties_see_the_states_amid_forced_steps() {
    let scenario = parsed(&format!("{PUT}\nsearch = {{ delays = 1 }}"));
    let check =
        crate::verdicts_only(&scenario).always("not two", |state| state.copies().count() != 2);
    let report = check.run().unwrap();
    let refuting = report.searches().iter().find(|it| it.refuted == ["not two"]).unwrap();
    assert_eq!(refuting.delays, Some(0));
}

#[test]
fn own_properties_see_the_messages_that_pruning_would_remove() {
    let scenario = parsed(&format!("{PUT}\nfaults = {{ timeouts = 1 }}"));
    let is_late = |state: &Snapshot| {
        state.nodes().all(|node| node.pending().next().is_none())
            && state.messages().any(|it| it.message.is_answer())
    };
    for encoding in [Encoding::Cluster, Encoding::Actor] {
        let check = crate::verdicts_only(&scenario).encoding(encoding).sometimes("late", is_late);
        assert_eq!(status(&check.run().unwrap(), "late"), Status::Reached);
    }
}

#[test]
fn own_properties_are_searched_with_heartbeats() {
    let scenario = parsed(&format!("{PUT}\nfaults = {{ crashes = 1 }}"));
    let report = crate::verdicts_only(&scenario).always("trusts until a put", |state| {
        state.copies().count() > 0 || state.nodes().all(|node| node.suspects().next().is_none())
    });
    assert_eq!(status(&report.run().unwrap(), "trusts until a put"), Status::Refuted);
}

#[test]
#[ignore = "slow: `.ci/run slow` runs it"]
fn a_limit_on_memory_applies_to_own_properties() {
    let scenario = join("");
    for (bytes, expected) in [(1, Status::Inconclusive), (1 << 30, Status::Holds)] {
        let limits = Limits { memory_bytes: Some(bytes), ..Limits::default() };
        let report =
            crate::verdicts_only(&scenario).always("true", |_| true).limits(limits).run().unwrap();
        assert_eq!(status(&report, "true"), expected);
    }
}

#[test]
fn own_properties_tell_zones_apart() {
    let scenario = parsed(
        "cluster = { nodes = 5, n = 4, r = 1, w = 1, zones = ['e', 'e', 'e', 'w', 'w'], anti-entropy = 'off' }
        client = [{ steps = ['put k'] }]
        expect = { no-lost-write = 'holds' }",
    );
    let in_west = |state: &Snapshot| state.copies().filter(|it| it.node.0 >= 3).count();
    let report =
        crate::verdicts_only(&scenario).always("one", move |state| in_west(state) <= 1).run();
    assert_eq!(status(&report.unwrap(), "one"), Status::Refuted);
}
