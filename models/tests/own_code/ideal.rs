//! Tests the verdicts that the checker derives from the ideal store, a simple model of a store
//! without nodes or messages. Also tests that a counterexample from the ideal store is confirmed on
//! the real cluster.

use super::{demand_text, put_and_get, status, tiny};
use dynamo_models::application::{Application, Failed, Store};
use dynamo_models::check::{Outcome, Report, Status};
use dynamo_models::stateright::{ActorCluster, Explorer};
use dynamo_models::trace::svg::diagram;
use std::panic::{AssertUnwindSafe, catch_unwind};

type Count = Result<usize, Failed>;

const STRICT: &str = "nodes = 3, n = 3, r = 2, w = 2, quorum = 'strict'";
const BASIS: &str = "on a regular store with siblings";

fn on<'a>(cluster: &str, faults: &str) -> Application<'a, Count> {
    Application::on(&format!("cluster = {{ {cluster} }}\nfaults = {{ {faults} }}")).unwrap()
}

fn count(store: &mut dyn Store) -> Count {
    Ok(store.get("n")?.iter().map(|sibling| sibling.parse().unwrap()).max().unwrap_or(0))
}

fn increment(store: &mut dyn Store) -> Count {
    let next = count(store)? + 1;
    store.put("n", &next.to_string()).map(|()| next)
}

fn write_rows(store: &mut dyn Store, rows: usize) -> Count {
    (0..rows).try_for_each(|row| store.put(&format!("row{row}"), "x")).map(|()| rows)
}

/// Checks a shared counter. One client first writes `rows` unrelated keys. Then `clients` clients
/// increment the counter concurrently. A last client reads it, and expects to see every increment.
fn counter(rows: usize, clients: usize) -> Report {
    let mut application =
        on(STRICT, "").client(move |store| write_rows(store, rows)).then(increment);
    for _ in 1..clients {
        application = application.client(increment);
    }
    let counts_all =
        move |all: &[Count]| all.iter().any(Result::is_err) || all[clients + 1] == Ok(clients);
    application.then(count).always("all count", counts_all).run().unwrap()
}

fn read_back(cluster: &str, faults: &str) -> Report {
    let application =
        on(cluster, faults).client(|store| store.put("n", "1").map(|()| 1)).then(count);
    application.always("it is read", |all| all != [Ok(1), Ok(0)]).run().unwrap()
}

#[test]
fn a_refutation_lists_its_requests_before_its_results() {
    let lines = [
        r#"c0.1 put "row0" = "x": stored"#,
        r#"c1.1 get "n": nothing"#,
        r#"c2.1 get "n": nothing"#,
    ];
    let text = counter(1, 2).to_string();
    lines.iter().for_each(|line| demand_text(&text, &format!("\n  {line}\n")));
    demand_text(&text, "\n  c3.1 get \"n\": \"1\" and \"1\"\n  the clients return [");
    assert!(!text.contains("replicate"), "{text}");
}

#[test]
fn a_run_with_more_clients_and_requests_than_a_scenario_has_opens_in_the_explorer() {
    let report = counter(12, 4);
    assert_eq!(status(&report, "all count"), Status::Refuted, "{report}");
    let explorer = Explorer::new(&report, ActorCluster::new).unwrap();
    assert!(explorer.summary().starts_with("all count is refuted"), "{}", explorer.summary());
    let picture = diagram(&report.finding("all count").unwrap().trace.unwrap());
    demand_text(&picture.replace("&quot;", "\""), r#"put row11 = "x""#);
}

#[test]
fn a_violation_that_is_too_long_to_confirm_does_not_hold() {
    let report = counter(40, 2);
    assert_eq!(report.outcome(), Outcome::Inconclusive);
    demand_text(&report, "too long to confirm");
    assert!(!report.to_string().contains("no run lets"), "{report}");
}

/// A put that is still in progress is stored on fewer than W nodes. So one get can return its
/// value, and a later get can miss it. The checker must confirm such a run on the real cluster.
#[test]
fn a_put_that_is_read_before_it_ends_is_confirmed() {
    let check = |cluster: &str| {
        let reader = |store: &mut dyn Store| Ok(10 * count(store)? + count(store)?);
        let application = on(cluster, "").client(increment).client(reader);
        application.always("it stays", |all| all[1] != Ok(10)).run().unwrap()
    };
    let report = check(STRICT);
    assert_eq!(status(&report, "it stays"), Status::Refuted);
    demand_text(&report, r#"c0.2 put "n" = "1": stored (it ends after c1.2 has begun)"#);
    let blocking = check(&format!("{STRICT}, read-repair = 'blocking', anti-entropy = 'off'"));
    assert_eq!(status(&blocking, "it stays"), Status::Holds, "{blocking}");
}

#[test]
fn only_a_cluster_that_is_known_to_be_regular_gets_that_basis() {
    demand_text(&read_back(STRICT, "crashes = 1"), &format!("it is read: holds\n  {BASIS}"));
    // With these settings, no theorem says that the cluster is regular. The condition still holds
    // without faults, but the verdict must come from a search of the cluster, not from the ideal
    // store.
    for other in [
        "quorum = 'sloppy'",
        "quorum = 'strict', versioning = 'vector-clock'",
        "quorum = 'strict', durability = 'buffered'",
    ] {
        let report = read_back(&format!("nodes = 2, n = 2, r = 1, w = 2, {other}"), "");
        assert_eq!(status(&report, "it is read"), Status::Holds, "{other}");
        assert!(!report.to_string().contains(BASIS), "{other}: {report}");
    }
}

#[test]
fn clusters_that_are_not_regular_are_still_refuted() {
    for (cluster, faults) in [
        ("nodes = 3, n = 3, r = 1, w = 1, quorum = 'strict'", ""),
        ("nodes = 5, n = 3, r = 2, w = 2", "crashes = 1"),
        ("nodes = 2, n = 2, r = 2, w = 1, quorum = 'strict'", "disk-losses = 1"),
    ] {
        assert_eq!(status(&read_back(cluster, faults), "it is read"), Status::Refuted, "{cluster}");
    }
}

#[test]
fn a_violation_that_needs_a_late_put_is_the_verdict() {
    let put = |store: &mut dyn Store| store.put("n", "1").map(|()| 1).or_else(|_| count(store));
    let application = on("nodes = 2, n = 2, r = 2, w = 2, quorum = 'strict'", "lost-answers = 1");
    let application = application.client(put).then(count);
    let report = application.always("it is settled", |all| all != [Ok(0), Ok(1)]).run().unwrap();
    assert_eq!(report.outcome(), Outcome::Different);
    demand_text(&report, r#"c0.1 put "n" = "1": failed, maybe applied"#);
}

#[test]
fn a_late_put_is_confirmed_on_demand() {
    let put = |store: &mut dyn Store| store.put("n", "1").map(|()| 1).or_else(|_| count(store));
    let application = on("nodes = 2, n = 2, r = 2, w = 2, quorum = 'strict'", "late-puts = 'on'");
    let application = application.client(put).then(count);
    let report = application.always("it is settled", |all| all != [Ok(0), Ok(1)]).run().unwrap();
    assert_eq!(status(&report, "it is settled"), Status::Refuted, "{report}");
}

#[test]
fn a_condition_that_no_answers_violate_is_empty() {
    for cluster in [STRICT, "nodes = 2, n = 2, r = 1, w = 1"] {
        let application = on(cluster, "").client(increment).client(increment).then(count);
        let report = application.always("short", |all| !matches!(all, [_, Ok(1)])).run().unwrap();
        demand_text(&report, "short: holds, but no answers at all could violate it");
    }
}

#[test]
fn assert_holds_panics_unless_each_verdict_says_something_good() {
    let message = |report: Report| {
        let panic = catch_unwind(AssertUnwindSafe(|| report.assert_holds())).unwrap_err();
        *panic.downcast::<String>().unwrap()
    };
    read_back(STRICT, "").assert_holds();
    demand_text(&message(counter(1, 2)), r#"c1.1 get "n": nothing"#);
    demand_text(&message(counter(40, 2)), "inconclusive");
    let empty = tiny("").client(put_and_get).always("true", |_| true).run().unwrap();
    demand_text(&message(empty), "no answers at all");
}

#[test]
fn a_holds_names_the_failures_that_it_leaves_out() {
    let report =
        tiny("").client(put_and_get).always("it works", |all| all[0].is_ok()).run().unwrap();
    demand_text(&report, "not covered: a request that fails: add lost-answers = 1");
    demand_text(&report, "not covered: a client that stops between two requests\n");
}
