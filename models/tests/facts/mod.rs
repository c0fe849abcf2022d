//! Tests the checker's explanations of counterexamples. An explanation (a *cause*) is a text and a
//! list of *facts* about a run, as specified in `explain/README.md`. These tests check that each fact
//! is true in that run.
//!
//! The tests share no code with the explainer, and get the facts only as JSON. They must not use
//! the model's ghost state (its own record of the history) or `Node::progress`. The explainer uses
//! those, so a mistake there would affect both sides and go unnoticed.

/// Returns the message as an error if the condition is false.
macro_rules! ensure {
    ($condition:expr, $($message:tt)+) => {
        let holds: bool = $condition;
        if !holds {
            return Err(format!($($message)+));
        }
    };
}

mod canaries;
mod drawn;
mod faults;
mod fields;
mod left;
mod requests;
mod run;
mod text;
mod writes;

use crate::{all_up_to, analyses::museum, enough, thinned};
use dynamo_fixtures::sample::is_thorough;
use dynamo_models::check::Check;
use dynamo_models::scenario::{Expectation, Property, Scenario};
use dynamo_models::search::Limits;
use fields::{Checked, word};
use run::Run;
use serde_json::Value;
use std::collections::BTreeSet;
use std::num::NonZero;
use std::sync::LazyLock;

/// The explanation of one run.
struct Cause {
    /// The name of the checked property or outcome, and of the scenario. It is printed if a test
    /// fails.
    source: String,
    run: Run,
    json: Value,
}

impl Cause {
    fn facts(&self) -> &[Value] {
        fields::list(&self.json["facts"]).unwrap()
    }
}

/// Checks `scenario` with a limit of `states` states, and returns the explanation of each run that
/// the check finds.
fn causes(name: &str, scenario: &Scenario, states: u64) -> Vec<Cause> {
    let limits = Limits { states: Some(states), threads: NonZero::new(1), ..Limits::default() };
    let Ok(report) = Check::new(scenario).with_variations(false).limits(limits).run() else {
        return Vec::new();
    };
    let explained = report.conclusions().into_iter().filter_map(|it| {
        let (json, mut trace) = (it.explanation()?.json(), it.run?);
        if trace.property.is_some_and(Property::is_about_convergence) && trace.lasso().is_none() {
            trace = trace.continued_to_lasso();
        }
        Some(Cause { source: format!("{} in\n{name}", it.name), run: Run::new(trace), json })
    });
    explained.collect()
}

fn check_fact(cause: &Cause, fact: &Value) -> Checked {
    let run = &cause.run;
    match word(&fact["fact"]) {
        "fault" => faults::fault(run, fact),
        "down" => faults::down(run, fact),
        "skew" => faults::skew(run, fact),
        "past" | "clock-limit" | "union" => faults::setting(run, fact),
        "superseded" => writes::superseded(run, fact),
        "stamped-late" => writes::stamped_late(run, fact),
        "unseen" => writes::unseen(run, fact),
        "brought" => writes::brought(run, fact),
        "refilled" => writes::refilled(run, fact),
        "blind" => writes::blind(run, fact),
        "command" => faults::command(run, fact),
        "bug" => faults::bug(run, fact),
        "acknowledged" => requests::acknowledged(run, fact),
        "read" => requests::read(run, fact),
        "ended-before" => requests::ended_before(run, fact),
        "precedes" => requests::precedes(run, fact),
        "failed" => requests::failed(run, fact),
        "refilling" => requests::refilling(run, fact),
        "unconfirmed" => requests::unconfirmed(run, fact),
        "shortage" => {
            let down = cause.facts().iter().find_map(|it| run.node_set(&it["down"]).ok());
            requests::shortage(run, fact, &down.unwrap_or_default())
        }
        "lacks" => writes::lacks(run, fact, cause.facts()),
        "outranked" => writes::outranked(run, fact),
        "uncounted" => writes::uncounted(run, fact),
        "concurrent" => writes::concurrent(run, fact),
        "violation" => writes::violation(run, fact),
        "left" => left::left(run, fact),
        "off" => left::off(run, fact),
        kind => Err(format!("the fact `{kind}` is unknown")),
    }
}

/// Returns a label for the fact: its type, followed by its `kind` or `why` field if it has one.
/// Examples are `read`, `fault:crash` and `lacks:in-flight`.
fn label(fact: &Value) -> String {
    let hint = fact["why"].is_object().then_some("hint-on");
    let detail = fact["kind"].as_str().or(fact["why"].as_str()).or(hint);
    word(&fact["fact"]).to_string() + &detail.map_or(String::new(), |it| format!(":{it}"))
}

/// Asserts that all facts of `causes` are true, and that each text mentions only things from its
/// facts. To show that the test is not vacuous, there must be at least `least` causes, and each
/// label in `wanted` must occur.
fn assert_true(causes: &[Cause], least: usize, wanted: &str) {
    let (mut errors, mut met) = (Vec::new(), BTreeSet::new());
    for cause in causes {
        met.extend(cause.facts().iter().map(label));
        let facts = cause
            .facts()
            .iter()
            .map(|it| check_fact(cause, it).map_err(|why| format!("{it}: {why}")));
        let text = text::names_only_its_facts(&cause.json);
        for error in facts.chain([text]).filter_map(Result::err) {
            let Cause { source, run, json } = cause;
            errors.push(format!("FALSE {error}\n{}\n{source}\n{}", json["text"], run.trace));
        }
    }
    println!("{} causes with {met:?}", causes.len());
    assert!(errors.is_empty(), "{} errors\n{}", errors.len(), errors.join("\n"));
    assert!(causes.len() >= least, "{} causes", causes.len());
    let unmet = Vec::from_iter(wanted.split_whitespace().filter(|it| !met.contains(*it)));
    assert!(unmet.is_empty(), "no cause has {unmet:?}");
}

#[test]
fn the_facts_of_the_museum_are_true() {
    let exhibits = thinned(museum::short());
    let all = exhibits.flat_map(|it| causes(&it.bug, &it.broken, 200_000));
    let wanted = "bug command failed:missing failed:too-few lacks:declined lacks:dropped \
        lacks:handed-off lacks:reaped left:hint left:stranded left:tombstone refilling";
    assert_true(&Vec::from_iter(all), enough(50), if is_thorough() { wanted } else { "bug" });
}

#[test]
fn the_facts_of_the_suite_are_true() {
    let mut all = Vec::new();
    for (name, mut scenario) in thinned(all_up_to(if is_thorough() { u64::MAX } else { 5_000 })) {
        scenario.expect.retain(|it| it.1 == Some(Expectation::Refuted));
        scenario.reaches.clear();
        if !scenario.expect.is_empty() || scenario.to_toml().contains("[outcomes]") {
            all.extend(causes(&name, &scenario, 50_000));
        }
    }
    let wanted = "fault:repeated-put lacks:disk-full lacks:moved lacks:unsent uncounted";
    assert_true(&all, enough(100), if is_thorough() { wanted } else { "acknowledged read" });
}

/// The explanations of runs in random scenarios. Two tests share them, because finding the runs
/// takes nearly all of the time.
static DRAWN: LazyLock<Vec<Cause>> = LazyLock::new(|| {
    // Add one hand-written scenario that produces a `skew` fact. Clock skew matters only with two
    // coordinators, and the shortest run of a random scenario usually has just one.
    let skewed = crate::scenario(
        "nodes=3, n=3, r=2, w=2, versioning='last-writer-wins', anti-entropy='off'",
        "put k@0, put k@1, get k@2 r=one",
        "faults.skewed-clocks = 'on'\nexpect.regular = '?'",
    );
    // The shortest run that fails a request usually has a dead contact, or a refusal after a lost
    // disk. So add two scenarios for other causes: a crash in the middle of a put, and a lost copy.
    let pair = "nodes=2, n=2, r=1, w=2, quorum='strict', anti-entropy='off'";
    let line = "faults.crashes = 1\noutcomes.'c0.1 = unanswered, c0.2 = v1' = '?'";
    let unanswered = crate::scenario(pair, "put k@0, get k@1", line);
    let lost =
        crate::scenario(pair, "put k@0", "faults.disk-losses = 2\nexpect.no-lost-write = '?'");
    let written = [("skewed", skewed), ("unanswered", unanswered), ("lost", lost)];
    let written = written.map(|(name, scenario)| (name.into(), scenario));
    let scenarios = thinned(drawn::scenarios().take(500)).chain(written);
    scenarios.flat_map(|(text, scenario)| causes(&text, &scenario, 600)).collect()
});

#[test]
#[ignore = "slow: checks over a hundred scenarios"]
fn the_facts_of_drawn_scenarios_are_true() {
    let wanted = "acknowledged read outranked off down skew shortage left:copies \
        failed:forwarded failed:refused failed:unanswered fault:crash fault:disk-loss fault:drop \
        fault:partition fault:timeout lacks:buffer-lost lacks:disk-lost lacks:hint-on \
        lacks:in-flight lacks:message-lost lacks:unstored";
    assert_true(&DRAWN, enough(500), wanted);
}

#[test]
#[ignore = "slow: checks over a hundred scenarios"]
fn falsified_facts_are_rejected() {
    canaries::falsified_facts_are_rejected(&DRAWN);
}
