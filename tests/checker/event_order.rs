//! Tests scenarios that restrict the order of events: a fault that lasts while the clients run
//! (`lasting`), or a request that starts only after another one (`after`).

#![cfg(feature = "verify")]

use dynamo_models::check::{Check, Encoding, Outcome, Report};
use dynamo_models::scenario::{Property, Scenario, ScenarioError, Switch};
use dynamo_models::search::Limits;
use dynamo_models::trace::{TraceFile, replay_on_core};
use dynamo_testbed::replay::{Venue, replay};
use rand::{SeedableRng as _, seq::IndexedRandom as _};

/// Builds and parses a scenario from a short notation. `cluster` has the settings of `[cluster]`.
/// In `scripts`, `|` separates clients and `,` separates a client's requests, as in
/// `put k,get k|get k`. `rest` has further lines of TOML, separated by `;`.
pub(crate) fn parse(cluster: &str, scripts: &str, rest: &str) -> Result<Scenario, ScenarioError> {
    let script = |it: &str| format!("[[client]]\nsteps = {:?}\n", Vec::from_iter(it.split(',')));
    let clients = String::from_iter(scripts.split('|').map(script));
    let cluster = format!("cluster = {{ {cluster}, anti-entropy = 'off', partitions = 16 }}");
    Scenario::parse(
        &format!("format = 1\ntitle = 't'\n{cluster}\n{}\n{clients}", rest.replace(';', "\n")),
        "t.toml",
    )
}

pub(crate) fn check(cluster: &str, scripts: &str, rest: &str) -> Report {
    Check::new(&parse(cluster, scripts, rest).unwrap()).run().unwrap()
}

pub(crate) fn is_possible(cluster: &str, scripts: &str, rest: &str, outcome: &str) -> bool {
    let report = check(cluster, scripts, &format!("{rest};outcomes.'{outcome}' = 'possible'"));
    assert_ne!(report.outcome(), Outcome::Inconclusive);
    report.outcome() == Outcome::AsExpected
}

const BOTH: &str = "nodes = 2, n = 2, r = 1, w = 2";
const ONE: &str = "nodes = 2, n = 1, r = 1, w = 1, quorum = 'strict'";

#[test]
fn a_lasting_fault_ends_after_the_clients() {
    for (setup, budget) in
        [("crash 1", "crashes"), ("partition 1", "partitions"), ("fill 1", "full-disks")]
    {
        let rest = |lasting| {
            format!("setup = ['{setup}'];faults = {{ {budget} = 1, lasting = '{lasting}' }}")
        };
        for steps in ["put k@0", "put k@1"] {
            let stored =
                ["off", "on"].map(|it| is_possible(BOTH, steps, &rest(it), "c0.1 = stored"));
            assert_eq!(stored, [true, false], "{setup}: {steps}");
        }
        let asked = rest("on") + ";expect = { converges = 'holds', no-false-failure = 'holds' }";
        let scenario = parse(BOTH, "get k@1,get k@0", &asked).unwrap();
        for encoding in [Encoding::Cluster, Encoding::Actor] {
            assert_eq!(
                Check::new(&scenario).encoding(encoding).run().unwrap().outcome(),
                Outcome::AsExpected,
                "{setup}"
            );
        }
    }
    let restarted = "setup = ['crash 1', 'recover 1'];faults = { crashes = 1, lasting = 'on' }";
    assert!(!is_possible(BOTH, "put k", restarted, "c0.1 = failed"));
}

#[test]
fn steps_and_commands_wait() {
    let join =
        |after| format!("membership = {{ founders = 1, operators = [['join 1@0{after}']] }}");
    for (cluster, scripts, rest, outcome) in [
        (
            BOTH,
            ["get k|put k", "get k after c1.1|put k"],
            [String::new(), String::new()],
            "c0.1 = none",
        ),
        (ONE, ["put k@1", "put k@1 after o0.1"], [join(""), join("")], "c0.1 = failed"),
        (ONE, ["put k@1", "put k@1"], [join(""), join(" after c0.1")], "c0.1 = stored"),
    ] {
        assert_eq!(
            [0, 1].map(|it| is_possible(cluster, scripts[it], &rest[it], outcome)),
            [true, false],
            "{scripts:?}"
        );
    }
}

#[test]
fn a_step_that_never_starts_is_reported_and_refutes_nothing() {
    let rest = "setup = ['crash 1'];faults = { crashes = 1, lasting = 'on' };expect.converges = 'holds';\
                membership = { founders = 1, operators = [['join 1@0']] }";
    let report = check(ONE, "put k@0,get k after o0.1", rest);
    assert_eq!(report.outcome(), Outcome::AsExpected);
    let said = report.never_happens().join("\n");
    assert!(
        said.contains("`get k after o0.1` never starts") && said.contains("no data moves"),
        "{said}"
    );
}

#[test]
fn a_bad_after_is_refused_with_its_line() {
    for (scripts, rest, error) in [
        (
            "get k after c1.1|get k after c0.1",
            "",
            ":8: c1.1 waits for c0.1, which cannot end before it",
        ),
        ("get k after c0.2,get k", "", ":6: c0.1 waits for c0.2, which cannot"),
        ("get k after c1.1|get k", "schedule = 'sequential'", "which cannot"),
        ("get k after o0.1", "membership.operators = [['leave 1@0 after c0.1']]", ":4: o0.1 waits"),
        (
            "get k after o0.1",
            "membership.operators = [['leave 1@0'], ['leave 0@1']]",
            "which change",
        ),
        ("get k after c1.1", "", "does not exist: the scenario has c0.1"),
        ("get k after c0.0", "", "a bad `after`"),
        ("get k after é", "", "a bad `after`"),
    ] {
        let said = parse(ONE, scripts, rest).unwrap_err().to_string();
        assert!(said.contains(error), "{said}");
    }
    assert_eq!(parse(ONE, "put after w=one,get after after c0.1", "").unwrap().keys(), ["after"]);
}

fn random(seed: u64) -> Scenario {
    let rng = &mut rand_xoshiro::Xoshiro256PlusPlus::seed_from_u64(seed);
    let mut one_of = |choices: &[&'static str]| *choices.choose(rng).unwrap();
    let fault = one_of(&["crashes", "crashes", "partitions", "disk-losses", "full-disks"]);
    // The checker does not use its abstraction if faults are `lasting`. So turn `lasting` off in
    // every fifth scenario, to test the abstraction with `after` too.
    let mut rest = format!(
        "faults = {{ {fault} = 1, lasting = '{}' }}",
        if seed % 5 == 4 { "off" } else { "on" }
    );
    let (cluster, scripts) = if seed % 5 == 3 {
        rest += ";membership = { founders = 1, operators = [['join 1@0 after c0.1']] };search.keys = 'pinned'";
        (ONE, "put k~1?,get k~1? after o0.1")
    } else {
        let scripts = [
            "put k?|get k? after c0.1",
            "get k? after c1.1|get k?|put k?",
            "put k? after c1.1,get k?|put k?",
        ];
        (
            one_of(&[
                BOTH,
                "nodes = 2, n = 2, r = 1, w = 1",
                "nodes = 2, n = 2, r = 2, w = 1",
                "nodes = 2, n = 1, r = 1, w = 1",
            ]),
            one_of(&scripts),
        )
    };
    let scripts = scripts
        .split('?')
        .map(String::from)
        .reduce(|all, it| all + one_of(&["@0", "@1", "@0", "@1", ""]) + &it);
    let cluster =
        format!("{cluster}, read-repair = '{}'", one_of(&["off", "off", "async", "blocking"]));
    parse(&cluster, &scripts.unwrap(), &rest).unwrap()
}

#[test]
fn no_reduction_changes_the_outcomes_and_their_runs_replay() {
    let limits = Limits { states: Some(40_000), ..Limits::default() };
    let small = (0..).map(random).filter_map(|scenario| {
        let whole =
            Check::new(&scenario).reductions(Switch::Off).limits(limits).outcomes().unwrap();
        whole.is_complete.then_some((scenario, whole.outcomes))
    });
    for (mut scenario, whole) in
        small.take(if dynamo_fixtures::sample::is_thorough() { 130 } else { 10 })
    {
        let (list, text) = (Check::new(&scenario).outcomes().unwrap(), scenario.to_toml());
        assert!(list.is_complete && list.outcomes == whole && !whole.is_empty(), "{text}");
        assert_eq!(Scenario::parse(&text, "it").unwrap(), scenario);
        scenario.expect.clear();
        scenario.set_outcomes(whole.into_iter().map(|it| (it, true)));
        for line in Check::new(&scenario).run().unwrap().outcomes() {
            let run =
                replay_on_core(&TraceFile::of(line.trace.as_ref().expect(&text))).expect(&text);
            replay(&run, Venue::Sim, "".as_ref(), &mut |_| ()).expect(&text);
        }
    }
}

#[test]
fn a_line_asks_for_a_sibling_for_another_answer_or_for_a_kind_of_failure() {
    for (outcome, expected) in [
        ("c0.3 = found v1", false),
        ("c0.3 has v1", true),
        ("c0.3 has v1|deleted", true),
        ("c0.3 != v1|deleted", false),
        ("c0.3 != not found, c0.3 != failed", true),
    ] {
        assert_eq!(
            is_possible(BOTH, "put k@n0,delete-blind k,get k", "", outcome),
            expected,
            "{outcome}"
        );
    }
    let kinds = ["refused", "timed-out", "unanswered"];
    for (kind, (setup, step)) in kinds.into_iter().zip([
        ("fill n0", "put k@0"),
        ("crash n1", "get k@0 r=all"),
        ("crash 0", "put k@0"),
    ]) {
        let rest = format!(
            "setup = ['{setup}'];faults = {{ crashes = 1, full-disks = 1, total = 1, lasting = 'on' }}"
        );
        for other in kinds {
            assert_eq!(
                is_possible(BOTH, step, &rest, &format!("c0.1 = {other}")),
                other == kind,
                "{kind}: {other}"
            );
            assert_eq!(
                is_possible(BOTH, step, &rest, &format!("c0.1 = failed, c0.1 != {other}")),
                other != kind
            );
        }
    }
}

#[test]
fn a_never_says_why_it_may_mislead() {
    for (rest, remark) in [
        ("outcomes.'c0.3 = v1' = 'never'", Some("does happen: c0.3 = v1|deleted")),
        ("setup = ['call 0'];outcomes.'c0.1 = failed' = 'never'", Some("EMPTY")),
        ("setup = ['call 0'];outcomes.'c0.2 = failed' = 'never'", None),
    ] {
        let path = crate::support::file(
            "never.toml",
            &parse(BOTH, "put k,delete-blind k,get k", rest).unwrap().to_toml(),
        );
        let said =
            crate::support::out(&crate::support::dynamo_with(&["check", path.to_str().unwrap()]));
        assert!(remark.map_or(!said.contains("EMPTY"), |it| said.contains(it)), "{said}");
    }
}

#[test]
fn advice_is_never_the_opposite() {
    for (cluster, step, line, advice) in [
        ("", "put k", "'c0.3 = none' = 'impossible'", "write `never`"),
        ("", "put k", "'c0.3 = none' = 'always'", "!="),
        ("", "put k", "'c0.3 has none' = 'never'", "write `c0.3 = none`"),
        ("", "set k", "split = 'never'", "`put`?"),
        ("", "add milk to k", "'c0.3 = milk' = 'never'", "`c0.3 has v1`"),
        (", read-repair = 'sync'", "put k", "split = 'never'", "`blocking`"),
        (", versioning = 'last-writer-wins'", "put k", "'c0.3 = v1|v2' = 'never'", "two lines"),
    ] {
        let error = parse(
            &format!("{BOTH}{cluster}"),
            &format!("{step},{step},get k"),
            &format!("outcomes.{line}"),
        )
        .unwrap_err();
        assert!(error.help.contains(advice), "{error}");
    }
}

#[test]
fn a_cause_inside_a_setup_is_marked() {
    for (bug, words) in [("B13", "was removed"), ("E18", "operator 0: "), ("E19", "put a=v1")] {
        let said = crate::support::out(&crate::support::dynamo_with(&["trace", bug]));
        assert!(said.contains("the injected bug acts here") && said.contains(words), "{said}");
    }
}

#[test]
fn a_fault_that_the_setup_has_ended_excuses_nothing() {
    let rest = |end| {
        format!(
            "setup = ['call 0', 'lose-disk 0'{end}];faults = {{ disk-losses = 1, lasting = 'on' }}"
        )
    };
    let asked =
        |end| check(BOTH, "put k@0,put k@0", &(rest(end) + ";expect.no-false-failure = 'refuted'"));
    assert_eq!(asked(", 'recover 0'").outcome(), Outcome::AsExpected);
    assert!(asked("").why_empty(Property::NoFalseFailure).unwrap().contains("lasting fault"));
    // The second put times out, unless its client begins a new session.
    for line in ["c0.2 = timed-out", "c0.2 = stored"] {
        assert!(is_possible(BOTH, "put k@0,put k@0", &rest(", 'recover 0'"), line), "{line}");
    }
}
