//! Tests the conclusions that a check reports: the caveats that limit a verdict, and the runs that
//! it finds for a user's own variant of the protocol.

use crate::analyses::verdicts::scenario;
use dynamo_models::check::Finder;
use dynamo_models::check::Variation::{OtherOwners, SkewedClocks};
use dynamo_models::check::{Check, Gap, Outcome, Status};
use dynamo_models::cluster_model::placements::Placements;
use dynamo_models::cluster_model::{ClusterModel, Disk};
use dynamo_models::scenario::{Mechanism, Property, Scenario};
use dynamo_models::search::Limits;
use dynamo_models::stateright::{ActorCluster, Snapshot};
use dynamo_models::trace::{Found, Trace, svg};
use dynamo_protocol::door::{Effects, Input};
use dynamo_protocol::message::{Answer, Message, SameLayout};
use dynamo_protocol::node::Node;
use stateright::{Checker as _, Model as _};
use std::sync::atomic::{AtomicBool, Ordering};

fn join(script: &str, rest: &str) -> Scenario {
    scenario(
        "",
        "nodes=3 n=2 r=1 w=2",
        script,
        &format!("[membership] founders=2 operators=[['join_2@0']] {rest}"),
    )
}

#[test]
fn a_verdict_names_the_owners_only_if_a_named_node_makes_them_a_choice() {
    for (nodes, script, search, is_named) in [
        (3, "put k@0", "", true),
        (3, "put k", "", false),
        (2, "put k@0", "", false),
        (3, "put k@0", "keys='anywhere'", false),
    ] {
        let rest = format!("[search] {search} [expect] no-lost-write='holds'");
        let asked = scenario("", &format!("nodes={nodes} n=2 r=1 w=2"), script, &rest);
        let report = Check::new(&asked).with_variations(false).run().unwrap();
        let caveats = report.conclusions()[0].caveats().concat();
        assert_eq!(
            caveats.contains("only with the owners n0 and n1"),
            is_named,
            "{nodes} {script} {search}"
        );
    }
}

#[test]
fn other_owners_lift_the_caveat_only_if_they_agree() {
    let rest = "[expect] no-lost-write='holds' regular='holds'";
    let asked = scenario("", "nodes=3 n=2 r=1 w=1 read-repair='off'", "put k@0,get k@0", rest);
    let report = Check::new(&asked).run().unwrap();
    let [same, reversed] = &report.conclusions()[..] else { panic!("{report}") };
    assert_eq!((same.reservation(), &same.placement), (None, &None));
    assert_eq!((reversed.status, reversed.variation), (Status::Refuted, Some(OtherOwners)));
}

#[test]
fn a_past_that_rules_out_other_owners_keeps_the_caveat() {
    let text = "format = 1\ncluster = { nodes = 3, n = 2, r = 2, w = 2, quorum = 'strict' }\nfaults.down = [2]\n\
                client = [{ steps = ['put k', 'get k'] }]\npast.writes = ['v1 on 0 1']\noutcomes.'c0.2 = failed' = 'never'";
    let report = Check::new(&Scenario::parse(text, "t").unwrap()).run().unwrap();
    assert!(report.conclusions()[0].placement.is_some(), "{report}");
}

#[test]
fn a_verdict_is_open_if_the_search_with_other_owners_is_interrupted() {
    let asked = scenario("", "nodes=3 n=2 r=1 w=2", "put k@0", "[expect] no-lost-write='holds'");
    let whole = Check::new(&asked).run().unwrap();
    assert!(whole.conclusions()[0].placement.is_none());
    let report = Check::new(&asked).progress(|now| now.unique <= whole.unique()).run().unwrap();
    assert_eq!(report.outcome(), Outcome::Inconclusive);
}

#[test]
fn in_a_change_each_node_is_tried_as_the_first_owner_of_a_put_at_any_node() {
    let all = Placements::of(&join("put k", "")).unwrap().scenarios;
    let all =
        Vec::from_iter(all.iter().map(|it| ClusterModel::new(it).unwrap().placement().unwrap()));
    for stays in ["n0 n1 -> n0 n1", "n1 n0 -> n1 n0"] {
        assert!(all.iter().any(|it| it.ends_with(stays)), "{all:?}");
    }
}

#[test]
fn the_bound_with_heartbeats_rises_while_it_is_cheap() {
    let asked = scenario(
        "",
        "nodes=2 n=2 r=1 w=2",
        "put k@0",
        "[faults] crashes=1 [expect] no-lost-write='holds'",
    );
    let report = Check::new(&asked).run().unwrap();
    assert!(report.property(Property::NoLostWrite).unwrap().delays_in(Gap::Heartbeats) > Some(2));
}

#[test]
fn a_run_for_one_goal_decides_another() {
    let rest = "[expect] read-your-writes='refuted' no-lost-write='holds' [outcomes] 'c0.2=v1,c0.3=v1,c0.4=none'='possible' 'c0.4=none'='possible'";
    let asked = scenario("", "nodes=3 n=3 r=1 w=1", "put k,get k,get k,get k", rest);
    // Interrupt the check as soon as it has found a run for the first line of `[outcomes]`. That
    // same run must then decide the other goals.
    static STOP: AtomicBool = AtomicBool::new(false);
    let check = Check::new(&asked).limits(Limits { stop: Some(&STOP), ..Limits::default() });
    let check = check.with_status(|known| STOP.store(!known()[0].is_open, Ordering::Relaxed));
    let report = check.run().unwrap();
    assert!(report.outcomes().iter().all(|line| line.status == Status::Reached), "{report}");
    assert!(report.finding("no-lost-write").unwrap().trace.is_none());
    assert_eq!(report.searches().iter().filter(|it| it.kind == "other-runs").count(), 2);
}

#[test]
fn an_example_comes_from_a_bounded_search_if_the_full_model_is_too_large() {
    let asked = scenario(
        "",
        "nodes=4 n=3 r=2 w=2 anti-entropy='on'",
        "put k@0",
        "[membership] founders=3 operators=[['join_3@0']]",
    );
    let within = |states| {
        let limits = Limits { states: Some(states), ..Limits::default() };
        Finder::new(limits, &mut |_| true).example(&asked, &[Mechanism::LayoutChanged]).unwrap()
    };
    assert!(matches!(within(30_000), Found::Trace(run) if run.may_be_longer));
    assert!(matches!(within(10), Found::Inconclusive));
}

#[test]
fn a_continuation_keeps_its_past_and_names_its_bound() {
    let rest = "[search] delays=1 [outcomes] 'c0.1=none'='possible' 'c0.1=v1'='possible'";
    let model =
        ClusterModel::new(&scenario("", "nodes=1 n=1 r=1 w=1", "get k|put k", rest)).unwrap();
    let progress = &mut |_: &_| true;
    let mut finder = Finder::new(Limits::default(), progress);
    finder.ahead(&Trace::new(&model, None, &model.actions(&model.initial())[1..2])).unwrap();
    let said = Vec::from_iter(finder.conclusions().iter().map(ToString::to_string));
    assert_eq!(
        said,
        ["c0.1 = none: never with up to 1 delay from here", "c0.1 = v1: possible after 2 actions"]
    );
    assert_eq!(finder.conclusions()[0].outcome, Outcome::AsExpected);
}

fn has_two_copies(state: &Snapshot<'_>) -> bool {
    state.copies().count() >= 2 || !state.answers().any(|it| matches!(it.1, Answer::Stored { .. }))
}

fn drops_pages(node: &mut Node<Disk>, mut input: Input) -> Effects {
    if let Input::Peer {
        message: Message::SameLayout(SameLayout::RefillPage { objects, .. }),
        ..
    } = &mut input
    {
        objects.pop();
    }
    node.handle(input)
}

#[test]
fn the_run_of_a_variant_names_the_invariant_and_the_first_difference() {
    let asked = join("put k@0", "[search] delays=1 [expect] unique-dots='holds'");
    let report =
        Check::new(&asked).always("two copies", has_two_copies).variant(drops_pages).run().unwrap();
    let run = report.finding("two copies").unwrap().trace.unwrap();
    let (step, why) = run.marked_steps().next().unwrap();
    assert!(
        run.steps[step].text.contains(" page ") && why.starts_with("the variant acts here"),
        "{run}"
    );
    assert!(run.to_string().contains("two copies is false."), "{run}");
}

#[test]
fn the_one_placement_of_the_actors_moves_the_key() {
    for key in ["a", "b", "c", "d", "e", "f"] {
        let asked = join(&format!("put {key}@0"), "[expect] unique-dots='holds'");
        let actors = ActorCluster::with_variant(&asked, Some(0), drops_pages).unwrap();
        let checker = actors.always("two copies", has_two_copies).checker().spawn_bfs().join();
        assert!(checker.discovery("two copies").is_some(), "{key}");
    }
}

#[test]
fn a_run_names_its_late_message_its_partition_and_a_replacing_write() {
    for (cluster, script, faults, shown) in [
        ("n=2 w=1", "put k@0,get k@1", "", "late: n0 -&gt; n1 replicate of step 1 has not arrived"),
        ("n=1 w=1 quorum='sloppy'", "put k@0,get k@1", "partitions=1", "cut off</text>"),
        (
            "n=1 w=1 versioning='vector-clock'",
            "put k@0,put k@0,get k@0",
            "",
            "v2 replaced v1 in step 2",
        ),
    ] {
        let rest = format!("[faults] {faults} [expect] read-your-writes='refuted'");
        let report = Check::new(&scenario("", &format!("nodes=2 r=1 {cluster}"), script, &rest))
            .run()
            .unwrap();
        let run = report.finding("read-your-writes").unwrap().trace.unwrap();
        assert!(svg::diagram(&run).contains(shown), "{run}");
    }
}

#[test]
fn an_abstraction_that_a_limit_has_stopped_clears_nothing() {
    let text = "format = 1\ntitle = 't'\ncluster = { nodes = 4, n = 3, r = 2, w = 2 }\nfaults.crashes = 1\n\
                client = [{ steps = ['put k', 'get k', 'put k'] }]\nexpect.no-lost-write = 'holds'";
    let asked = Scenario::parse(text, "t").unwrap();
    let limits = Limits { states: Some(3_000), ..Limits::default() };
    let report = Check::new(&asked).limits(limits).run().unwrap();
    let searches = report.searches();
    assert!(searches.iter().any(|it| it.kind == "coarse"), "{searches:?}");
    assert_eq!(report.outcome(), Outcome::Inconclusive);
}

#[test]
fn a_verdict_under_last_writer_wins_says_whether_it_needs_equal_clocks() {
    let rest = "expect = { regular = '?', converges = '?' }\noutcomes.'c0.3 = v1' = '?'";
    let cluster = "nodes=2, n=2, r=2, w=1, anti-entropy='off', versioning='last-writer-wins'";
    let asked = crate::scenario(cluster, "put k@0, put k@1, get k@0", rest);
    let report = Check::new(&asked).run().unwrap();
    for one in report.conclusions() {
        assert_eq!(one.variation == Some(SkewedClocks), one.name != "converges", "{report}");
    }
    assert_eq!(report.property(Property::Converges).unwrap().assumptions(), []);
    let untried = Check::new(&asked).with_variations(false).run().unwrap();
    assert_eq!(
        untried.property(Property::Converges).unwrap().assumptions()[0].name,
        "skewed-clocks"
    );
}

#[test]
fn a_verdict_names_late_puts_if_a_put_can_fail() {
    for (fault, goal, is_named) in [
        ("lost-answers", "outcomes.'c0.1 = unanswered, c0.2 = none'", true),
        ("lost-answers", "outcomes.'c0.1 = refused, c0.2 = v1'", false),
        ("lost-answers", "outcomes.'c0.1 = stored, c0.2 = none'", false),
        ("crashes", "expect.regular", true),
        ("duplicates", "expect.regular", false),
    ] {
        let rest = format!("faults.{fault} = 1\n{goal} = '?'");
        let asked = crate::scenario("nodes=1, n=1, r=1, w=1", "put k, get k", &rest);
        let report = Check::new(&asked).with_variations(false).run().unwrap();
        assert_eq!(format!("{report:#}").contains("has given up"), is_named, "{rest}: {report}");
    }
}
