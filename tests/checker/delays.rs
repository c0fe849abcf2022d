//! Tests `--delays` on the command line. The flag limits a search to runs with at most that many
//! delays, such as late messages.

#![cfg(feature = "verify")]

use crate::support::{command, dynamo, file, finish, out};
use serde_json::Value;

/// A scenario in which a node joins. It uses vector clocks, which the checker's coarse abstraction
/// does not support. So only the searches with a bound on delays can give a result for it.
const JOIN: &str = r#"format = 1
title = "A third node joins"
cluster = { nodes = 3, n = 2, r = 1, w = 2, partitions = 16, versioning = "vector-clock" }
membership = { founders = 2, operators = [["join 2@0"]] }
client = [{ steps = ["put k@0", "get k@1"] }]
"#;

/// Runs `dynamo VERB` with `flags` on the scenario `JOIN`, for the property `regular`. Returns the
/// exit code, the standard output and the standard error.
fn ask(verb: &str, flags: &str) -> (i32, String, String) {
    let file = file(&format!("{verb}{}.toml", flags.replace(' ', "")), JOIN);
    let (code, output, errors) =
        finish(command(&format!("{verb} --property regular {flags}")).arg(file));
    (code.unwrap(), output, errors)
}

#[test]
fn with_a_bound_the_check_of_a_join_ends() {
    let (code, output, errors) = ask("check", "--delays 1 --verbose");
    assert_eq!(code, 0, "{errors}");
    assert!(output.contains("holds with up to 1 delay"), "{output}");
    let (code, _, errors) = ask("trace", "--delays 1");
    assert!(code == 1 && errors.contains("regular: holds with up to 1 delay"), "{errors}");
}

#[test]
fn json_has_the_delays_of_each_placement() {
    for (flags, code, verdict) in
        [("--delays 1", 0, "holds"), ("--max-states 3000", 2, "inconclusive")]
    {
        let (exit, output, _) = ask("check", &format!("{flags} --json"));
        let property = &serde_json::from_str::<Value>(&output).unwrap()["properties"][0];
        assert_eq!((exit, property["verdict"].as_str()), (code, Some(verdict)));
        assert_eq!(property["delays"], 1, "{property}");
        assert_eq!(property["placements"][2]["delays"].is_null(), code == 2, "{property}");
    }
}

#[test]
fn an_open_property_counts_its_placements_in_one_line() {
    let flags = "--max-states 16000 --quick";
    let report: Value = serde_json::from_str(&ask("check", &format!("{flags} --json")).1).unwrap();
    let all = report["properties"][0]["placements"].as_array().unwrap();
    let most = all.iter().filter_map(|it| it["delays"].as_u64()).max().unwrap();
    let count = all.iter().filter(|it| it["delays"] == most).count();
    let (_, output, _) = ask("check", flags);
    let line = output.lines().find(|it| it.contains("regular is inconclusive")).unwrap();
    assert!(line.contains(&format!("no violation with up to {most} delay")), "{line}");
    assert!(line.contains(&format!("in {count} of {} placements", all.len())), "{line}");
    assert!(!output.contains("for k"), "{output}");
}

#[test]
fn an_impossible_bound_is_refused() {
    for flags in ["--delays 0", "--delays 9", "--delays 1 --engine dynamo-dfs"] {
        let (code, _, errors) = ask("check", flags);
        assert!(code == 64 && errors.contains("delays"), "{flags}: {errors}");
    }
}

#[test]
fn the_first_advice_after_a_limit_gives_a_verdict() {
    let text = JOIN.replace("k@1", "k") + "faults.drops = 1\nexpect.no-lost-write = '?'";
    let path = file("advised.toml", &text);
    let open = out(&dynamo(&format!("check --quick {} --delays 3 --max-states 9", path.display())));
    assert_eq!(open.matches("inconclusive").count(), 1, "{open}");
    assert!(open.contains("inconclusive: nothing is known"), "{open}");
    let advice = open.lines().find_map(|line| line.strip_prefix("  dynamo ")).unwrap();
    assert!(
        advice.ends_with(".toml --without any-contact --with keys=pinned --delays 1"),
        "{open}"
    );
    let answer = out(&dynamo(advice));
    assert!(answer.contains("holds with up to 1 delay") && answer.contains("pinned"), "{answer}");
}

#[test]
fn an_inconclusive_check_shows_its_searches() {
    let (_, output, _) = ask("check", "--max-states 18000 --verbose");
    assert!(output.contains("complete; no run for regular"), "{output}");
    let (code, output, _) = ask("check", "--max-states 18000 --quick --json");
    let report: Value = serde_json::from_str(&output).unwrap();
    let searches = report["searches"].as_array().unwrap().iter();
    let searches = Vec::from_iter(searches.filter(|search| search["kind"] != "witnesses"));
    let [first, .., last] = searches[..] else { panic!("{report}") };
    assert_eq!((&first["kind"], &first["end"]), (&"full".into(), &"budget".into()));
    assert_eq!((code, &last["end"]), (2, &report["limited-by"]));
}

/// Checks a join in a cluster with the default settings, and returns the exit code and the JSON
/// report. Each placement of the key on the ring has its own search. The memory limit is
/// deliberately too low to keep the caches of all these searches at once.
fn default_join(flags: &str) -> (Option<i32>, Value) {
    let join = r#"format = 1
        title = "A fourth node joins"
        cluster = { nodes = 4, n = 3, r = 2, w = 2 }
        membership = { founders = 3, operators = [["join 3@0"]] }
        client = [{ steps = ["put k", "get k"] }]"#;
    let mut check = command("check --json --threads 2 --timeout 1h --max-memory 600MiB");
    let (code, output, _) =
        finish(check.arg(file(&format!("default-join{flags}.toml"), join)).arg(flags));
    (code, serde_json::from_str(&output).unwrap())
}

/// Returns, for each property in `report`, the number of key placements in which all runs with up
/// to one delay (or more) were searched without a violation.
fn with_one_delay(report: &Value) -> Vec<usize> {
    let count = |property: &Value| {
        let placements = property["placements"].as_array().unwrap().iter();
        placements.filter(|it| it["delays"].as_u64() >= Some(1)).count()
    };
    report["properties"].as_array().unwrap().iter().map(count).collect()
}

#[test]
#[ignore = "takes two minutes; `.ci/thorough scenarios` runs it"]
fn the_default_join_has_one_delay_everywhere() {
    let (code, report) = default_join("--delays=1");
    assert_eq!((code, with_one_delay(&report)), (Some(0), vec![18; 12]));
}

#[test]
#[ignore = "takes a minute; `.ci/thorough scenarios` runs it"]
fn a_quick_check_of_the_default_join_has_one_delay_for_each_property() {
    let (code, report) = default_join("--quick");
    assert_eq!((code, &report["limited-by"]), (Some(2), &"the effort of a quick check".into()));
    assert_eq!(with_one_delay(&report).iter().filter(|it| **it >= 3).count(), 12);
}

/// Writes `text` to a scenario file, and runs `dynamo check` on it. Returns the output with all
/// whitespace collapsed to single spaces.
fn answer(name: &str, text: &str, flags: &str) -> String {
    let path = file(&format!("{name}.toml"), text);
    let output = out(&dynamo(&format!("check {} {flags}", path.display())));
    Vec::from_iter(output.split_whitespace()).join(" ")
}

const JOIN_OF_THREE: &str = r#"format = 1
cluster = { nodes = 3, n = 2, r = 1, w = 2, partitions = 16, quorum = "strict" }
membership = { founders = 2, operators = [["join 2@0"]] }
client = [{ steps = ["put k", "get k"] }]
"#;

#[test]
fn a_never_in_a_change_follows_from_regular() {
    let text = format!("{JOIN_OF_THREE}outcomes = {{ 'c0.1 = stored, c0.2 = none' = 'never' }}");
    let output = answer("never-in-a-join", &text, "--quick --timeout 10m");
    assert!(output.contains("Never: ") && output.contains("follows from regular"), "{output}");
}

/// A *candidate* is a counterexample in the checker's abstraction, and must be confirmed by a real
/// run. Here, that run must keep a put away from some nodes for a long time.
#[test]
fn walks_confirm_a_candidate() {
    let text = r#"format = 1
cluster = { nodes = 3, n = 3, r = 2, w = 2 }
client = [{ steps = ["put k"] }, { steps = ["get k", "put k"] }]
faults = { disk-losses = 1, partitions = 1 }
"#;
    let output = answer("withheld", text, "--property linearizable --json");
    let report: Value = serde_json::from_str(&output).unwrap();
    let searches = report["searches"].as_array().unwrap();
    let refuting = searches.iter().find(|search| search["refuted"][0] == "linearizable").unwrap();
    assert_eq!(refuting["kind"], "walks");
}

#[test]
fn no_advice_names_a_lower_bound_than_the_check_has_cleared() {
    let (code, output, _) = ask("check", "--max-states 100000");
    assert!(code == 2 && output.contains("with up to 2 delays"), "{output}");
    assert!(output.contains("--delays 2") && !output.contains("--delays 1"), "{output}");
}

#[test]
fn an_open_verdict_names_the_runs_that_were_searched() {
    let text = "format = 1
        cluster = { nodes = 3, n = 3, r = 2, w = 2, quorum = 'strict' }
        client = [{ steps = ['put k', 'get k', 'put k', 'get k'] }]
        faults.crashes = 1
        expect.linearizable = '?'";
    let path = file("weak-result.toml", text);
    for (states, runs) in [(300, "of up to 2 actions"), (3000, "without a delay")] {
        let output = out(&dynamo(&format!("check {} --max-states {states}", path.display())));
        let verdict = format!("inconclusive: no violation in any run {runs} in which no node");
        assert!(output.contains(&verdict), "{output}");
    }
}

#[test]
fn an_open_verdict_says_that_its_runs_have_equal_clocks() {
    let text = "format = 1
        cluster = { nodes = 3, n = 3, r = 2, w = 2, quorum = 'strict', versioning = 'last-writer-wins', reap = 'on' }
        client = [{ steps = ['put k@0', 'put k@1', 'get k@0', 'delete k@0'] }]
        faults.crashes = 1
        expect.regular = '?'";
    let path = file("equal-clocks.toml", text);
    let output = out(&dynamo(&format!("check {} --max-states 1500", path.display())));
    assert!(output.contains("regular is inconclusive: no violation"), "{output}");
    assert!(output.contains("These runs have equal clocks."), "{output}");
}
