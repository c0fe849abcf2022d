//! Tests `Application`, which model-checks a user's own client code.
//!
//! | file | tests |
//! |---|---|
//! | this one | what a verdict says, and what it does not |
//! | `questions.rs` | counters, carts, retries and names, whose verdicts are known |
//! | `ideal.rs` | verdicts from the ideal store, and their confirmation on the real cluster |
//! | `direct.rs` | random applications (`drawn.rs`), compared with an independent search |
//! | `simulated.rs` | the ideal store, compared with random applications on simulated nodes |
//! | `values.rs` | the assumption that nodes behave the same for all stored values |

mod direct;
mod drawn;
mod ideal;
mod questions;
#[cfg(unix)]
mod simulated;
mod values;

use dynamo_models::application::{Application, ApplicationError, Failed, NO_PANIC, Store};
use dynamo_models::check::{Outcome, Report, Status};
use dynamo_models::search::Limits;
use std::cell::Cell;
use std::fmt::Debug;

/// Starts an application on a cluster of two nodes with strict quorums, R=1 and W=2.
fn tiny<'a, T: Debug + PartialEq>(rest: &str) -> Application<'a, T> {
    let cluster = "{ nodes = 2, n = 2, r = 1, w = 2, quorum = 'strict', anti-entropy = 'off' }";
    Application::on(&format!("cluster = {cluster}\n{rest}")).unwrap()
}

/// Like [`tiny`], but with sloppy quorums. No theorem then says that the cluster is regular, so the
/// checker cannot rely on the ideal store, and must search the cluster for each possible result.
fn sloppy<'a, T: Debug + PartialEq>(rest: &str) -> Application<'a, T> {
    let cluster = "{ nodes = 2, n = 2, r = 1, w = 2, anti-entropy = 'off' }";
    Application::on(&format!("cluster = {cluster}\n{rest}")).unwrap()
}

fn status(report: &Report, name: &str) -> Status {
    report.finding(name).unwrap_or_else(|| panic!("{report}")).status
}

#[track_caller]
fn demand_text(text: &impl ToString, part: &str) {
    assert!(text.to_string().contains(part), "no `{part}` in:\n{}", text.to_string());
}

fn put_and_get(store: &mut dyn Store) -> Result<Vec<String>, Failed> {
    store.put("k", "x")?;
    store.get("k")
}

#[test]
fn a_trace_has_the_real_values_and_keys() {
    let report = tiny("")
        .client(|store| store.put("my key", "v2").map(|()| 0))
        .client(|store| store.put("my key", "two \"words\"").map(|()| 0))
        .then(|store| Ok(store.get("my key")?.len()))
        .always("one v1", |all| all[2] != Ok(2))
        .run()
        .unwrap();
    assert_eq!(report.outcome(), Outcome::Different);
    demand_text(&report, "\n  the clients return [Ok(0), Ok(0), Ok(2)]\n");
    let text = report.finding("one v1").unwrap().trace.unwrap().to_string();
    demand_text(&text, r#""my key" = "v2" {n0:1}, "two "words"" {n0:2}"#);
    demand_text(&text, "one v1 is false.");
    assert!(!text.replace("one v1", "").contains("v1") && !text.contains("key1"), "{text}");
}

#[test]
fn a_delete_removes_only_what_its_client_has_read() {
    let delete = |store: &mut dyn Store| {
        let read = store.get("k")?;
        store.delete("k").map(|()| read)
    };
    let report = tiny("")
        .client(|store| store.put("k", "x").map(|()| Vec::new()))
        .client(delete)
        .then(|store| store.get("k"))
        .always("one sees it", |all| {
            all[1].as_ref().is_ok_and(Vec::is_empty) != (all[2] == Ok(vec![]))
        })
        .sometimes("it survives", |all| all[2] == Ok(vec!["x".into()]))
        .sometimes("it is twice there", |all| all[2].as_ref().is_ok_and(|read| read.len() > 1))
        .run()
        .unwrap();
    let statuses = Vec::from_iter(report.findings().map(|finding| finding.status));
    assert_eq!(statuses, [Status::Holds, Status::Reached, Status::Unreachable], "{report}");
}

#[test]
fn code_that_is_not_deterministic_is_an_error() {
    let calls = Cell::new(0);
    let next = || calls.replace(calls.get() + 1);
    let errors = [
        tiny("").client(|store| store.put("k", &next().to_string())).run().unwrap_err(),
        tiny("").client(|store| store.get("k").map(|_| next())).run().unwrap_err(),
        tiny("").client(|store| next() % 2 == 0 && store.get("k").is_ok()).run().unwrap_err(),
    ];
    for error in &errors[..2] {
        demand_text(error, "client c0 is not deterministic");
    }
    assert!(matches!(
        errors[2],
        ApplicationError::NotDeterministic(_) | ApplicationError::Unsupported(_)
    ));
    let is_first = Cell::new(true);
    let fickle = |all: &[Result<(), Failed>]| all[0].is_err() || !is_first.replace(false);
    let error =
        tiny("").client(|store| store.put("k", "x")).always("fickle", fickle).run().unwrap_err();
    demand_text(&error, "a condition is not deterministic");
}

#[test]
fn a_panic_is_a_counterexample_only_if_it_can_happen() {
    let check =
        |faults| tiny(faults).client(|store| put_and_get(store).unwrap().remove(0)).run().unwrap();
    assert_eq!(status(&check(""), NO_PANIC), Status::Holds);
    let report = check("faults = { lost-answers = 1 }");
    assert_eq!(status(&report, NO_PANIC), Status::Refuted);
    demand_text(&report, "client c0 panics at ");
    demand_text(&report, "own_code/mod.rs:");

    let report = tiny("").client(put_and_get).always("long", |all| all[1].is_ok()).run().unwrap();
    assert_eq!(status(&report, "long"), Status::Refuted);
    demand_text(&report, "and a condition panics");
}

#[test]
fn a_guard_may_use_the_store_when_it_is_dropped() {
    struct Lock<'a>(&'a mut dyn Store);
    impl Drop for Lock<'_> {
        fn drop(&mut self) {
            while self.0.delete("lock").is_err() {}
        }
    }
    let report = tiny("")
        .client(|store| {
            store.put("lock", "me")?;
            Lock(store).0.get("lock")
        })
        .then(|store| store.get("lock"))
        .always("it is free", |all| all[1] == Ok(Vec::new()))
        .max_failures(0)
        .run()
        .unwrap();
    assert_eq!(status(&report, "it is free"), Status::Holds, "{report}");
}

#[test]
fn an_endless_retry_never_plainly_holds() {
    let retry = |store: &mut dyn Store| {
        while store.put("k", "x").is_err() {}
        Ok(0)
    };
    let base = || {
        tiny("faults = { lost-answers = 1 }")
            .client(retry)
            .then(|store| store.get("k").map(|read| read.len()))
    };
    let stays = || base().always("it stays", |all| all[1] != Ok(0));
    let report = stays().run().unwrap();
    assert_eq!(status(&report, "it stays"), Status::Inconclusive);
    demand_text(&report, "no violation with up to 1 failed request");
    demand_text(
        &stays().max_failures(2).run().unwrap(),
        "it stays: holds with up to 2 failed requests\n",
    );
    let report = base().always("once", |all| all[1] != Ok(2)).run().unwrap();
    assert_eq!(status(&report, "once"), Status::Refuted);
}

#[test]
fn a_client_that_is_cut_never_plainly_holds() {
    let reads = |times: usize| {
        let client =
            move |store: &mut dyn Store| (0..times).try_for_each(|_| store.get("k").map(drop));
        sloppy("").client(client).max_failures(1).always("true", |_| true).run().unwrap()
    };
    assert_eq!(status(&reads(8), "true"), Status::Holds);
    assert_eq!(status(&reads(9), "true"), Status::Inconclusive);
    demand_text(&reads(9), "no violation with up to 8 requests of each client");
    assert!(!reads(9).to_string().contains("no run lets"));

    let waits = |store: &mut dyn Store| while store.get("k").is_ok_and(|read| read.is_empty()) {};
    let application = tiny("").client(waits).client(|store| _ = store.put("k", "x"));
    let report = application.always("true", |_| true).run().unwrap();
    demand_text(
        &report,
        "true: inconclusive\n  no violation with up to 100 requests of each client",
    );
}

#[test]
fn a_verdict_is_empty_if_no_run_succeeds() {
    let check = |faults| {
        tiny(faults)
            .client(put_and_get)
            .always("it reads", |all| all[0] != Ok(Vec::new()))
            .run()
            .unwrap()
    };
    demand_text(&check(""), "it reads: holds\n");
    demand_text(
        &check("faults = { down = 1 }"),
        "it reads: holds, but no run lets all clients succeed",
    );
}

#[test]
fn a_verdict_beside_an_open_one_can_be_empty() {
    let report = sloppy("faults = { down = 1 }")
        .client(put_and_get)
        .always("it reads", |all| all[0] != Ok(Vec::new()))
        .always("true", |_| true)
        .limits(Limits { time: Some(std::time::Duration::ZERO), ..Limits::default() })
        .run()
        .unwrap();
    assert_eq!(status(&report, "it reads"), Status::Inconclusive);
    demand_text(&report, "true: holds, but an incomplete search has found no run");
}

#[test]
fn not_applied_and_maybe_applied_are_told_apart() {
    let check = |faults, kind| {
        let application = tiny(faults).client(|store| store.put("k", "x"));
        application.always("other", move |all| all[0] != Err(kind)).run().unwrap()
    };
    let (lost, full) = ("faults = { lost-answers = 1 }", "faults = { full-disks = 2 }");
    assert_eq!(status(&check(lost, Failed::MaybeApplied), "other"), Status::Refuted);
    assert_eq!(status(&check(full, Failed::NotApplied), "other"), Status::Refuted);
    let report = check(lost, Failed::NotApplied);
    assert_eq!(status(&report, "other"), Status::Holds);
    demand_text(&report, "not covered: a put that a busy or cut-off node refuses");
}

#[test]
fn a_get_in_doubt_is_named_as_a_gap() {
    let cluster = "cluster = { nodes = 2, n = 1, r = 1, w = 1 }\nfaults = { down = [0] }";
    let application = Application::on(cluster).unwrap().client(|store| store.get("k"));
    let report = application.always("it succeeds", |all| all[0].is_ok()).run().unwrap();
    demand_text(&report, "not covered: a get that fails because only fallbacks have answered");
}

#[test]
fn a_limit_leaves_a_condition_inconclusive() {
    let application = |cluster: Application<'static, _>| {
        cluster.client(put_and_get).always("it reads", |all| all[0] != Ok(Vec::new()))
    };
    let few = Limits { states: Some(1), ..Limits::default() };
    let late = Limits { time: Some(std::time::Duration::ZERO), ..Limits::default() };
    for (limits, limit) in [(few, "the limit of states"), (late, "the limit of time")] {
        for (cluster, far) in
            [(sloppy(""), "0 of 1 ending"), (tiny(""), "before the check of the code")]
        {
            let report = application(cluster).limits(limits).run().unwrap();
            assert_eq!(
                (report.outcome(), report.limited_by()),
                (Outcome::Inconclusive, Some(limit))
            );
            demand_text(&report, far);
        }
    }
}

#[test]
fn a_verdict_names_the_gaps_and_bounds_of_its_searches() {
    let application =
        sloppy("faults = { crashes = 1 }\nsearch = { delays = 1 }").client(put_and_get);
    let report = application.always("it reads", |all| all[0] != Ok(Vec::new())).run().unwrap();
    demand_text(&report, "it reads: holds with up to 1 delay\n");
    demand_text(&report, "not covered: an early timeout");
    demand_text(&report, "1 client with up to 2 requests each, at most one crash");
}

#[test]
fn wrong_input_gets_one_sentence() {
    let on = |text| Application::<()>::on(text).err().unwrap();
    demand_text(
        &on("\ncluster = { n = 3, r = 2, w = 2 }\nfaults = { crash = 1 }"),
        "the application:3",
    );
    demand_text(
        &on("cluster = { n = 1, r = 1, w = 1 }\n[[client]]\nsteps = ['get k']"),
        "remove `client`",
    );
    demand_text(&tiny::<()>("").run().unwrap_err(), "has 0 clients");
    demand_text(&tiny("").client(|_| ()).run().unwrap_err(), "client c0 sends no request");
    let with = |clients| (0..clients).fold(sloppy(""), |all, _| all.client(|store| store.get("k")));
    assert_eq!(with(4).run().unwrap().outcome(), Outcome::AsExpected);
    demand_text(&with(5).run().unwrap_err(), "has 5 clients");
    demand_text(
        &with(1).always("a", |_| true).sometimes("a", |_| true).run().unwrap_err(),
        "`a` is taken",
    );
}

#[test]
fn a_diagram_escapes_values_and_keeps_the_name_of_a_condition() {
    let application = tiny("").client(|store| store.put("k", "a;<b"));
    let report = application.always("v1 fails", |all| all[0].is_err()).run().unwrap();
    let trace = report.finding("v1 fails").unwrap().trace.unwrap();
    let mermaid = dynamo_models::trace::mermaid::mermaid(&trace);
    assert!(mermaid.contains("a#59;#60;b") && !mermaid.contains("a;<b"), "{mermaid}");
    demand_text(&mermaid, "v1 fails is false");
    demand_text(&dynamo_models::trace::svg::diagram(&trace), "v1 fails is false");
}

/// A put fails, a get finds nothing, and a later get finds the put.
fn sees_a_late_put(store: &mut dyn Store) -> bool {
    let has_failed = store.put("k", "v").is_err();
    let (first, second) = (store.get("k"), store.get("k"));
    has_failed && first == Ok(Vec::new()) && second == Ok(vec!["v".into()])
}

#[test]
fn a_condition_that_a_late_put_violates_holds_with_no_kind_of_quorum() {
    for quorum in ["strict", "sloppy"] {
        let cluster =
            format!("cluster = {{ nodes = 2, n = 2, r = 2, w = 2, quorum = '{quorum}' }}");
        let application = Application::on(&format!("{cluster}\nfaults = {{ lost-answers = 1 }}"));
        let application = application.unwrap().client(sees_a_late_put);
        let report = application.always("in time", |seen| seen != [true]).run().unwrap();
        assert_ne!(status(&report, "in time"), Status::Holds, "{quorum}");
    }
}

#[test]
fn a_node_that_is_not_a_member_refuses_a_put_without_any_fault() {
    let cluster = "cluster = { nodes = 3, n = 2, r = 1, w = 2, quorum = 'strict' }";
    let application = Application::on(&format!("{cluster}\nmembership = {{ founders = 2 }}"));
    let application = application.unwrap().client(|store| store.put("k", "v"));
    let report = application.always("stored", |put| put != [Err(Failed::NotApplied)]).run();
    assert_eq!(status(&report.unwrap(), "stored"), Status::Refuted);
}
