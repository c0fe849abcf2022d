//! Tests how users put questions to the checker: scenarios with nodes that are down
//! (`faults.down`), alternative spellings in the input, and the wording of the answers.
#![cfg(feature = "verify")]

use crate::checker::event_order::{check, is_possible, parse};
use crate::support::{command, dynamo, dynamo_with, file, finish, out};
use dynamo_models::check::remarks;
use dynamo_models::check::{Check, Encoding, Method, Outcome};
use dynamo_models::cluster_model::{ClusterModel, Explanation};
use dynamo_models::scenario::{Feature, Part, Property, Scenario, Switch};
use dynamo_models::trace::{Trace, TraceFile, replay_on_core};
use dynamo_testbed::replay::{Venue, replay};

const SEVEN: &str = "nodes = 7, n = 3, r = 2, w = 2, quorum = 'strict'";
const THREE: &str = "nodes = 3, n = 2, r = 1, w = 1";

#[test]
fn a_put_survives_one_of_seven_nodes_down_but_not_two() {
    for (down, verdict) in [("1", "never"), ("2", "possible"), ("[5, 6]", "never")] {
        let keys = if down == "[5, 6]" { "search.keys = 'pinned'" } else { "" };
        let rest = format!("faults.down = {down};outcomes.'c0.1 = failed' = '?';{keys}");
        let scenario = parse(SEVEN, "put k", &rest).unwrap();
        assert_eq!(Scenario::parse(&scenario.to_toml(), "t").unwrap(), scenario);
        for encoding in [Encoding::Cluster, Encoding::Actor] {
            let report = Check::new(&scenario).encoding(encoding).run().unwrap();
            let one = &report.outcomes()[0];
            assert_eq!((one.word(), report.outcome()), (verdict, Outcome::AsExpected));
            assert_eq!(one.method(), Some(Method::Exhaustive));
            assert_eq!(report.conclusions()[0].caveats().is_empty(), down != "[5, 6]");
            if let Some(run) = &one.trace {
                replay(
                    &replay_on_core(&TraceFile::of(run)).unwrap(),
                    Venue::Sim,
                    "".as_ref(),
                    &mut |_| (),
                )
                .unwrap();
            }
        }
    }
    let anywhere = "faults.down = ['n5', 'n6'];search.keys = 'anywhere'";
    assert!(is_possible(SEVEN, "put k", anywhere, "c0.1 = failed"));
    assert!(is_possible(SEVEN, "put k", "faults.down = [5, 6]", "c0.1 = failed"));
}

/// Compares the checker with simple arithmetic: a put can fail exactly if fewer than W of the nodes
/// that may store it are running.
#[test]
fn a_put_fails_exactly_if_too_few_replicas_can_be_left() {
    for (quorum, replicas) in [("strict", 3), ("sloppy", 4)] {
        for (w, down) in (1..=3).flat_map(|w| (1..=3).map(move |down| (w, down))) {
            let cluster = format!("nodes = 4, n = 3, r = 1, w = {w}, quorum = '{quorum}'");
            let fails =
                is_possible(&cluster, "put k", &format!("faults.down = {down}"), "c0.1 = failed");
            assert_eq!(fails, replicas - down < w, "{cluster}, down = {down}");
        }
    }
}

#[test]
fn down_leaves_the_other_faults_as_they_are() {
    let cluster = "nodes = 3, n = 3, r = 2, w = 2";
    for (more, returns) in
        [("", false), (", crashes = 1", true), (", crashes = 1, lasting = true", false)]
    {
        let rest = format!("faults = {{ down = [2]{more} }}");
        assert_eq!(
            is_possible(cluster, "put k@0,put k@0", &rest, "c0.1 = failed, c0.2 = stored"),
            returns
        );
        assert!(!is_possible(cluster, "put k w=all", &rest, "c0.1 = stored"));
    }
}

#[test]
fn the_nodes_of_down_return_and_need_their_hints() {
    for (handoff, verdict) in [("on", "holds"), ("off", "refuted")] {
        let rest =
            format!("faults.down = 1;expect = {{ converges = '{verdict}', regular = 'refuted' }}");
        let scenario = parse(
            &format!("{THREE}, read-repair = 'off', handoff = '{handoff}'"),
            "put k@2",
            &rest,
        )
        .unwrap();
        for reductions in [Switch::On, Switch::Off] {
            let report = Check::new(&scenario).reductions(reductions).run().unwrap();
            assert_eq!(report.outcome(), Outcome::AsExpected, "{report}");
        }
    }
}

#[test]
fn ordinary_spellings_give_the_same_scenario() {
    let plain = "format = 1\ntitle = 'Untitled'\nsetup = ['crash 2', 'call 0', 'recover 2']
        cluster = { nodes = 3, n = 3, r = 2, w = 2, quorum = 'strict', anti-entropy = 'off', zones = ['A', 'a', '1'] }
        faults = { crashes = 1, lasting = 'on' }
        client = [{ steps = ['put My_Key@0 w=quorum', 'get My_Key'] }]
        outcomes.'c0.2 = none' = 'never'";
    let other = "format = '1'\nsetup = ['KILL N2', 'call\u{a0}c0', 'restart  2']
        Cluster = { nodes = '3', N = 3, R = '2', W = 2, quorum = 'STRICT', anti_entropy = false, zones = ['A', 'a', '1'] }
        faults = { crashes = '1', lasting = true }
        client = [{ steps = ['PUT My_Key@N0 W=QUORUM', 'Get My_Key'] }]
        outcomes.'C0.2 = NONE' = 'Never'";
    let scenario = Scenario::parse(other, "t").unwrap();
    assert_eq!(scenario, Scenario::parse(plain, "t").unwrap());
    assert_eq!(scenario.keys(), ["My_Key"]);
    assert_eq!(scenario.placement.zones, ["A", "a", "1"]);
}

#[test]
fn an_error_names_its_line_and_cause() {
    for (cluster, rest, line, cause) in [
        ("nodes = 9, n = 3, r = 2, w = 2", "faults.partitions = 1", 3, "dynamo promises"),
        ("n = 3, N = 2, r = 2, w = 2", "", 3, "`N`"),
        (THREE, "setup = ['kill c0']", 4, "`recover 2`"),
        (THREE, "\u{201c}a = b\u{201d} = 1", 4, "curly quote"),
        (THREE, "faults.down = 3", 4, "between 0 and 2"),
        (THREE, "faults.down = [0, 1, 2]", 4, "leave one running"),
        (THREE, "faults.down = [1, 1]", 4, "twice"),
        (THREE, "faults.down =\u{a0}1", 4, "no-break space"),
        (THREE, "faults.down\u{a0}= 1", 4, "no-break space"),
        (THREE, "note = \u{201c}a\u{201d}", 4, "curly quote"),
        (THREE, "outcomes.'c0.2 = v1|v1' = '?'", 4, "bounded-siblings"),
        (THREE, "outcomes.'c0.2 = v1' = 'not possible'", 4, "`never`"),
    ] {
        let error = parse(cluster, "put k,get k", rest).unwrap_err();
        assert!(error.line == Some(line) && error.to_string().contains(cause), "{rest}: {error}");
    }
}

#[test]
fn a_word_with_another_meaning_gets_a_remark() {
    let dead = "setup = ['crash 0'];faults = { crashes = 1, lasting = 'on' }";
    for (settings, step, rest, remark) in [
        (", quorum = 'strict', handoff = 'on'", "put k@0", dead, "no hints"),
        (", handoff = 'on'", "put k@0", dead, ""),
        (", zones = ['a', 'b', 'b']", "get k@0 r=LOCAL_ONE", "", "any zone"),
        ("", "get k@0 r=LOCAL_ONE", "", ""),
        ("", "put k@2", dead, "`down = 1`"),
        ("", "put k@0", dead, ""),
    ] {
        let rest = format!("{rest};outcomes.'c0.1 = failed' = '?'");
        let said =
            remarks(&check(&format!("{THREE}{settings}"), step, &rest).conclusions()).concat();
        assert!(said.contains(remark) && said.is_empty() == remark.is_empty(), "{step}: {said}");
    }
}

#[test]
fn a_put_times_out_after_a_restart_only_if_that_was_its_own_node() {
    for (durability, fault, is_own_node) in [
        ("buffered", "'crash 0', 'recover 0'", true),
        ("durable", "'lose-disk 0', 'recover 0'", true),
        ("durable", "'crash 0', 'recover 0'", true),
        ("buffered", "'crash 1', 'recover 1'", false),
    ] {
        let budget = if fault.contains("crash") { "crashes" } else { "disk-losses" };
        let rest =
            format!("setup = ['call 0', {fault}];faults.{budget} = 1;search.keys = 'pinned'");
        let cluster = format!("{THREE}, durability = '{durability}'");
        let may_end = |line| is_possible(&cluster, "put k@0,put k@0", &rest, line);
        assert_eq!(may_end("c0.2 = timed-out"), is_own_node, "{durability}: {fault}");
        assert!(may_end("c0.2 = stored"), "{durability}: {fault}");
    }
}

#[test]
fn a_cause_names_no_bystander() {
    let leave = "faults.down = [2];membership.operators = [['leave 2@0', 'down 2@0']];search.delays = 1;\
                 policy.moving-fallback = 'dropped';policy.moving-coordinator = 'any-owner';\
                 outcomes.'c0.1 = failed' = '?'";
    let cause =
        |cluster, steps, rest| check(cluster, steps, rest).conclusions()[0].cause().unwrap();
    let said = cause("nodes = 3, n = 2, r = 1, w = 2", "put k@0", leave);
    assert!(said.ends_with("it lacked n2."), "{said}");
    let stamped = "nodes = 3, n = 3, r = 2, w = 2, versioning = 'last-writer-wins'";
    let skew = "faults.skewed-clocks = 'on';expect.no-lost-write = '?'";
    assert!(!cause(stamped, "put k@0|put k@0", skew).contains("clock"));
    assert!(cause(stamped, "put k@0|put k@1", skew).contains("The clock of n1 was ahead"));
    assert!(!out(&dynamo("check hint-handoff-off")).contains("noticed"));
}

#[test]
fn a_cause_names_the_fallback_that_refused() {
    let output = dynamo("check leave-dead-sloppy-get --with first-fallback=next-on-ring");
    let said = Vec::from_iter(out(&output).split_whitespace().map(String::from)).join(" ");
    assert_eq!(output.status.code(), Some(1), "{said}");
    assert!(said.contains("was still refilling, so its copy did not count"), "{said}");
}

#[test]
fn without_fallbacks_a_get_of_all_replicas_is_unavailable_while_a_dead_owner_leaves() {
    let output = dynamo("check leave-dead-sloppy-get --with quorum=strict");
    assert_eq!(output.status.code(), Some(1), "{output:?}");
    assert!(out(&output).contains("available-reads is refuted"), "{output:?}");
}

#[test]
fn an_impossible_setup_is_a_verdict_only_in_a_built_in_scenario() {
    let folder = tempfile::tempdir().unwrap();
    let plain = "format = 1\ncluster = { nodes = 1, n = 1, r = 1, w = 1 }\nclient = [{ steps = ['put k@0'] }]\nexpect.no-lost-write = 'holds'\n";
    for topic in ["models/scenarios/topic", "mine"] {
        let topic = folder.path().join(topic);
        std::fs::create_dir_all(&topic).unwrap();
        std::fs::write(topic.join("a.toml"), format!("{plain}setup = ['call 0', 'call 0']"))
            .unwrap();
        std::fs::write(topic.join("b.toml"), plain).unwrap();
    }
    let check = |arguments| crate::support::dynamo_in(folder.path(), arguments);
    let output = check("check models/scenarios/topic");
    let said = out(&output);
    assert_eq!(output.status.code(), Some(1), "{output:?}");
    for words in ["NOT AS EXPECTED in a: the step `call 0`", "c0 <- stored", "no-lost-write holds"]
    {
        assert!(said.contains(words), "{words}: {said}");
    }
    let output = check("check models/scenarios/topic --json");
    assert_eq!((output.status.code(), out(&output).lines().count()), (Some(1), 2));
    assert!(out(&output).contains("\"impossible-setup\""));
    let output = check("check models/scenarios/topic --spill states");
    assert_eq!(output.status.code(), Some(1), "{output:?}");
    assert!(out(&output).contains("NOT AS EXPECTED in a:"), "{output:?}");
    assert!(out(&output).contains("no-lost-write holds"), "{output:?}");
    assert_eq!(check("check mine").status.code(), Some(64));
    assert_eq!(check("check mine --spill states").status.code(), Some(64));
}

#[test]
fn the_cause_is_that_of_the_run() {
    for (cluster, steps, rest, line, cause) in [
        (
            THREE,
            "put k@0,get k@1",
            "",
            "c0.2 = none",
            "No fault is needed. n0 acknowledged v1. The get c0.2 read nothing at n1. \
             v1 was still on its way to n1.",
        ),
        (
            THREE,
            "put k@2,get k@1",
            "setup = ['crash 0'];faults = { crashes = 1, lasting = 'on' }",
            "c0.1 = failed, c0.2 = none",
            "n0 crashed. n2 forwarded the put c0.1 to n0, and got no answer in time. The get c0.2 read nothing at n1. \
             No node had stored v1 when n1 answered.",
        ),
        (
            SEVEN,
            "put k@2",
            "faults.down = [0, 1]",
            "c0.1 = failed",
            "n0 and n1 were down. n2 refused the put c0.1: too many replicas had missed their heartbeats.",
        ),
        (
            "nodes = 1, n = 1, r = 1, w = 1, durability = 'buffered'",
            "put k,get k",
            "faults.crashes = 1",
            "c0.1 = stored, c0.2 = none",
            "n0 acknowledged v1. The get c0.2 read nothing at n0. n0 crashed, and lost v1 with its \
             unflushed writes.",
        ),
        (
            THREE,
            "put k@0,get k@1,get k@0",
            "",
            "c0.2 = none, c0.3 = v1",
            "No fault is needed. n0 acknowledged v1. The get c0.2 read nothing at n1. \
             v1 was still on its way to n1.",
        ),
    ] {
        let report = check(cluster, steps, &format!("{rest};outcomes.'{line}' = '?'"));
        assert_eq!(report.conclusions()[0].cause().unwrap(), cause);
    }
}

#[test]
#[ignore = "slow: `.ci/run slow` runs it"]
fn each_story_of_the_manual_is_answered_in_twelve_lines() {
    let page = include_str!("../../docs/questions.md");
    let (folder, suite) =
        (tempfile::tempdir().unwrap(), crate::support::root().join("models/scenarios"));
    let mut files = Vec::from_iter(
        page.split('`')
            .filter(|it| it.contains('-') && !it.contains(' '))
            .filter_map(|it| Scenario::find(&suite, it).ok()),
    );
    files.sort();
    files.dedup();
    for (number, block) in page.split("```toml").skip(1).enumerate() {
        let file = folder.path().join(format!("{number}.toml"));
        std::fs::write(&file, block.split("```").next().unwrap()).unwrap();
        files.push(file);
    }
    assert!(files.len() > 40);
    for file in files {
        let (code, text, _) = finish(command("check").arg(file));
        assert!(code == Some(0) && text.lines().count() <= 12, "{text}");
    }
}

#[test]
fn availability_is_empty_beyond_f_nodes_down() {
    for (down, is_good) in [(1, Some(true)), (2, None)] {
        let report = check(
            "nodes = 3, n = 3, r = 2, w = 2",
            "get k",
            &format!("faults.down = {down};expect.available-reads = '?'"),
        );
        assert_eq!(report.conclusions()[0].is_good(), is_good);
    }
}

#[test]
fn the_path_of_the_readme_answers_what_was_asked() {
    let ask = |line: &str| {
        let output = dynamo(line);
        (output.status.code(), out(&output))
    };
    let (code, text) = ask("check defaults --with crash --property regular");
    assert!(
        code == Some(1) && text.contains("added crash, 1 of") && !text.contains("expect"),
        "{text}"
    );
    let (_, text) =
        ask("check --n 3 --quorum STRICT --faults DOWN=1 --with Down --property regular");
    let text = Vec::from_iter(text.split_whitespace()).join(" ");
    assert!(text.contains("With one more node down,") && text.contains("any 2"), "{text}");
    let (_, text) = ask("promises --like Cassandra-Quorum --nodes 7");
    assert!(text.contains("cluster of 7 nodes") && !text.contains("3 nodes"), "{text}");
}

/// With three zones and N=3, each key has one owner in each zone. So two nodes of the same zone are
/// never both owners of a key.
#[test]
fn a_put_survives_two_nodes_down_only_within_one_zone() {
    let cluster =
        "nodes = 6, n = 3, r = 2, w = 2, quorum = 'strict', zones = ['a', 'a', 'b', 'b', 'c', 'c']";
    for (down, fails) in [("[0, 1]", false), ("[1, 3]", true), ("1", false), ("2", true)] {
        let rest = format!("faults.down = {down}");
        assert_eq!(is_possible(cluster, "put k", &rest, "c0.1 = failed"), fails, "{down}");
    }
}

#[test]
fn a_smaller_cluster_keeps_the_nodes_of_down_and_n_that_run() {
    for (down, spare) in [("1", 3), ("4", 0), ("[4]", 2), ("[6]", 0)] {
        let scenario = parse(SEVEN, "put k", &format!("faults.down = {down}")).unwrap();
        let parts = scenario.parts();
        assert!(!parts.contains(&Part::Feature(Feature::AnyContact)));
        assert_eq!(parts.iter().filter(|it| **it == Part::Feature(Feature::Node)).count(), spare);
        Scenario::parse(&scenario.without(&parts).unwrap().to_toml(), "t").unwrap();
    }
}

#[test]
fn the_cause_of_unavailability_needs_no_long_search() {
    // With `[membership]`, finding the failed nodes that block a request needs a long search
    // through all retries. The explanation must give up, and use a general wording instead.
    for (rest, words) in [("", "With n0 down,"), ("[membership]", "For some choice")] {
        let cluster = "nodes = 7, n = 3, r = 1, w = 3, quorum = 'strict'";
        let model = ClusterModel::new(&parse(cluster, "put k", rest).unwrap()).unwrap();
        let said =
            Explanation::of(&Trace::new(&model, Some(Property::AvailableWrites), &[]), None).text();
        assert!(said.contains(words), "{said}");
    }
}

#[test]
fn among_several_files_a_question_has_its_answer_and_remarks() {
    let start = format!(
        "format = 1\ncluster = {{ {THREE}, quorum = 'strict', handoff = 'on' }}
        faults.down = [0]\nclient = [{{ steps = ['put k'] }}]\n"
    );
    let plain = file("asking-plain.toml", &format!("{start}expect.unique-dots = 'holds'"));
    for (question, answer) in [
        ("outcomes.'c0.1 = failed' = '?'", "Never: the put c0.1 fails."),
        ("expect.no-lost-write = '?'", "no-lost-write holds"),
    ] {
        let open = file("asking-open.toml", &format!("{start}{question}"));
        let output = dynamo_with(&["check", plain.to_str().unwrap(), open.to_str().unwrap()]);
        let text = out(&output);
        assert!(output.status.success() && !text.contains("as expected"), "{text}");
        for (words, files) in [(answer, 1), ("keep no hints", 2)] {
            assert_eq!(text.matches(words).count(), files, "{text}");
        }
    }
}

#[test]
fn a_printed_scenario_asks_what_its_flags_asked() {
    for flags in [
        "--n 3 --property regular",
        "--n 2 --faults crashes=1",
        "--n 2 --faults drops=1 --property converges --property refines",
    ] {
        let printed = file("asking-printed.toml", &out(&dynamo(&format!("check {flags} --print"))));
        let asked = |output: std::process::Output| {
            let json: serde_json::Value = serde_json::from_slice(&output.stdout).unwrap();
            let names = json["properties"].as_array().unwrap().iter().map(|it| it["name"].clone());
            (Vec::from_iter(names), json["remarks"].clone())
        };
        let of_file =
            dynamo_with(&["check", printed.to_str().unwrap(), "--json", "--max-states", "1"]);
        assert_eq!(
            asked(of_file),
            asked(dynamo(&format!("check {flags} --json --max-states 1"))),
            "{flags}"
        );
    }
}

#[test]
fn an_unknown_answer_does_not_read_like_a_verdict() {
    for (line, is_unknown) in
        [("c0.2 = stale", true), ("c0.1 = timeout", true), ("c0.1 = none", false)]
    {
        let error = parse(THREE, "put k,get k", &format!("outcomes.'{line}' = '?'"))
            .unwrap_err()
            .to_string();
        assert_eq!(
            (error.contains("`timed-out`"), error.contains("cannot end in")),
            (is_unknown, !is_unknown)
        );
    }
}

#[test]
fn one_sentence_names_what_a_holds_covers_only_in_part() {
    let part = |settings: &str, rest: &str| {
        let report =
            check(&format!("nodes = 2, n = 2, r = 1, w = 2{settings}"), "put k,get k", rest);
        assert!(!report.gaps().is_empty(), "{report}");
        report.bounded_parts().unwrap_or_default()
    };
    let (safe, reaping) = ("expect.no-lost-write = 'holds'", ", reap = 'on'");
    // No sentence: the model has no resends, and the coarse abstraction covers missed heartbeats.
    assert_eq!(part("", &format!("{safe};faults.drops = 1")), "");
    assert_eq!(part("", &format!("{safe};faults.partitions = 1")), "");
    let crash = format!("{safe};faults.crashes = 1");
    assert!(part("", &crash).starts_with("Checks at a restart were searched only with up to "));
    let both = "Checks at a restart and missed heartbeats were searched only with up to ";
    assert!(part(reaping, &crash).starts_with(both));
    // A bounded verdict already states its bound.
    assert_eq!(part(reaping, &format!("{crash};search.delays = 1")), "");
    assert_eq!(
        part(reaping, "expect.available-reads = 'holds';faults.crashes = 1"),
        "Checks at a restart and missed heartbeats were not searched for availability."
    );
}
