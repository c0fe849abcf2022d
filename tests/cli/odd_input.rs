//! Tests how commands treat unusual input. They must accept reasonable input, warn about doubtful
//! input, and refuse impossible input.
#![cfg(feature = "verify")]

use crate::support::{Cluster, DYNAMO, dynamo, dynamo_in, out, patient, printed, refusal};
use serde_json::{Value, json};
use std::process::{Command, Output};

/// Runs `dynamo` with the arguments `words`, in a temporary folder in which the file `f.toml`
/// contains `text`.
fn with_file(text: &str, words: &str) -> Output {
    let folder = tempfile::tempdir().unwrap();
    std::fs::write(folder.path().join("f.toml"), text).unwrap();
    dynamo_in(folder.path(), words)
}

fn node_file(zones: &[&str]) -> String {
    let mut text =
        "node = '0'\ndata = '1'\ncluster = { n = 3, r = 2, w = 2, quorum = 'strict' }\n".to_owned();
    for (id, zone) in zones.iter().enumerate() {
        let address = format!("address = '127.0.0.1:{}'", 22_000 + id);
        text += &format!("[[nodes]]\nname = '{id}'\nid = {id}\nzone = '{zone}'\n{address}\n");
    }
    text
}

fn scenario(cluster: &str, rest: &str) -> String {
    format!("format = 1\ncluster = {{ n = 2, r = 1, w = 1, {cluster} }}\n{rest}")
}

#[test]
fn zones_that_look_alike_are_named() {
    let warns = |text: &str, words: &str| {
        format!("{:?}", with_file(text, words)).contains("count as two zones")
    };
    for (zone, is_alike) in
        [("a-1-11 ", true), ("A-1-11", true), ("a1_11", true), ("a-11-1", false), ("a-1-11", false)]
    {
        let file = node_file(&["a-1-11", zone, "b"]);
        assert_eq!(warns(&file, "promises --config f.toml"), is_alike, "{zone}");
        assert_eq!(warns(&file, "check --config f.toml --print"), is_alike, "{zone}");
    }
    assert!(warns("", "promises --n 3 --zones a,A,b"));
    assert!(warns("", "ring --node x:1:a y:1:A z:1:b"));
    let zones = "nodes = 2, zones = ['a', 'A']";
    let file = scenario(zones, "client = [{ steps = ['put k'] }]");
    for words in ["check f.toml", "trace f.toml --outcome c0.1=stored", "replay f.toml --on sim"] {
        assert!(warns(&file, words), "{words}");
    }
    let simulation = scenario(zones, "load.duration-ms = 10").replace("format = 1", "nodes = 2");
    assert!(warns(&simulation, "simulate f.toml"));
}

#[test]
fn a_trace_beside_verdicts_names_similar_zones_once() {
    let file = scenario(
        "nodes = 2, zones = ['a', 'A']",
        "client = [{ steps = ['put k'] }, { steps = ['put k'] }]\n\
         reaches = ['siblings']\nexpect.no-lost-write = 'holds'",
    );
    let said = String::from_utf8(with_file(&file, "trace f.toml").stderr).unwrap();
    assert!(said.contains("no-lost-write: holds"), "{said}");
    assert_eq!(said.matches("count as two zones").count(), 1, "{said}");
}

#[test]
fn a_cluster_with_zones_that_look_alike_starts_and_warns() {
    let cluster = Cluster::start_changed(&patient(3), &|cluster| {
        for config in &mut cluster.configs {
            (config.nodes[0].zone, config.nodes[1].zone) = (Some("a".into()), Some("a ".into()));
        }
    });
    assert!(cluster.log(2).contains("\"a\" and \"a \" count as two zones"));
    assert!(cluster.succeeds("admin zone n2 A").contains("\"a\" and \"A\" count as two zones"));
}

#[test]
fn a_file_may_quote_numbers_and_use_the_names_of_textbooks() {
    let print = |text: &str| printed(&with_file(text, "check --config f.toml --print"), 0);
    let file = node_file(&["1", "2", "3"]);
    assert_eq!(print(&file.replace("id = 0", "id = \"0\"\nweight = '1'")), print(&file));
    let file = scenario(
        "nodes = 2",
        "client = [{ steps = ['put k'] }]\nexpect.Eventual_Consistency = 'holds'",
    );
    assert!(printed(&with_file(&file, "check f.toml"), 0).contains("converges"));
    let twice = with_file(&(file + "\nexpect.converges = 'refuted'"), "check f.toml");
    assert!(refusal(&twice).contains("two names for `converges`"));
}

#[test]
fn a_flag_gives_a_scenario_as_many_nodes_as_its_file_can() {
    for down in ["0", "1", "[2]"] {
        let rest = format!(
            "client = [{{ steps = ['put k@3'] }}]\nfaults.down = {down}\nexpect.no-lost-write = 'holds'"
        );
        let facts = |nodes, words| {
            let output = with_file(&scenario(nodes, &rest), words);
            let answer: Value = serde_json::from_str(&printed(&output, 0)).unwrap();
            [answer["remarks"].clone(), answer["unique"].clone()]
        };
        assert_eq!(
            facts("nodes = 4", "check f.toml --json --nodes 12"),
            facts("nodes = 12", "check f.toml --json")
        );
    }
}

#[test]
fn members_beyond_255_keep_their_count_and_their_numbers() {
    let file = node_file(&[&["a"; 298][..], &["b", "c"]].concat());
    let text = out(&with_file(&file, "check --config f.toml --max-states 10 --json"));
    assert!(text.contains("the 300 nodes") && text.contains("298 and 299"), "{text}");
}

#[test]
fn a_trace_has_the_users_keys_and_the_users_nodes() {
    for key in ["n2-cart", "a/n3e1", "c32.1-x", "n2"] {
        let rest = format!(
            "client = [{{ steps = ['put {key}@9', 'get {key}@8'] }}]\nexpect.read-your-writes = 'refuted'"
        );
        let file = scenario("nodes = 10, quorum = 'strict'", &rest);
        for format in ["text", "mermaid", "svg", "shiviz"] {
            let text = out(&with_file(&file, &format!("trace f.toml --format {format}")));
            assert!(text.contains(&format!("put {key}")), "{text}");
            // Internally, the model renumbers the contacted nodes n8 and n9 as n2 and n3. The
            // output must show only the user's numbers.
            assert!(text.contains("n8") && text.contains("n9"), "{text}");
            assert!(
                !["n2", "n3"].iter().any(|node| text.replace(key, "").contains(node)),
                "{text}"
            );
        }
    }
}

#[test]
fn a_bare_cr_ends_a_line() {
    let folder = tempfile::tempdir().unwrap();
    for (text, words) in [
        (format!("# note\n{}", node_file(&["a", "b", "c"])), "promises --config f.txt"),
        ("2.5\n3.1\n".repeat(20), "pbs --samples 1000 --distribution f.txt"),
    ] {
        let answer = |end| {
            std::fs::write(folder.path().join("f.txt"), text.replace('\n', end)).unwrap();
            printed(&dynamo_in(folder.path(), words), 0)
        };
        assert_eq!(answer("\r"), answer("\r\n"));
    }
}

#[test]
fn a_comment_with_a_bare_cr_hides_no_operation() {
    let history = "0 :invoke :write 1\n0 :ok :write 1\n# note\r0 :invoke :write 2\r0 :ok :write 2\n1 :invoke :read nil\n1 :ok :read 1\n";
    assert!(printed(&with_file(history, "audit --history f.toml"), 1).contains("3 operations"));
}

#[test]
fn a_bare_cr_hides_no_damaged_event() {
    for event in ["1 :okk :read 7", "1 okk :read 7", "b :okk :read 7"] {
        let history = format!("0 :invoke :write 1\r\n# one\r\n0 :ok :write 1\n # two\r{event}\n");
        let said = refusal(&with_file(&history, "audit --history f.toml"));
        assert!(said.contains("line 5: an event has"), "{said}");
    }
    let events = ["0 :invoke :write 1", "0 :ok :write 1", "1 :invoke :read nil", "1\r:ok :read 7"];
    let log = events.map(|event| format!("INFO jepsen.util - {event}\n")).concat();
    assert!(printed(&with_file(&log, "audit --history f.toml"), 1).contains("refuted"));
}

#[test]
fn a_cr_in_a_value_of_a_history_stays() {
    let edn = |kind, f, value| format!("{{:process 0 :type :{kind} :f :{f} :value {value}}}\n");
    let text = |kind, f, value| format!("0 :{kind} :{f} {value}\n");
    for (read, code) in [(r#""a\r1 :b""#, 0), (r#""a\n1 :b""#, 1)] {
        let written = "\"a\r1 :b\"";
        let events = [
            ("invoke", "write", written),
            ("ok", "write", written),
            ("invoke", "read", "nil"),
            ("ok", "read", read),
        ];
        for history in [
            events.map(|(kind, f, value)| edn(kind, f, value)).concat(),
            events.map(|(kind, f, value)| text(kind, f, value)).concat(),
        ] {
            printed(&with_file(&history, "audit --history f.toml"), code);
        }
    }
}

#[test]
fn the_command_that_repeats_a_replay_finds_its_file() {
    let file = scenario("nodes = 2", "client = [{ steps = ['put k'] }]");
    let answer = printed(&with_file(&file, "replay f.toml --on sim --runs 1"), 0);
    let (_, again) = answer.split_once("again: dynamo ").unwrap();
    assert_eq!(printed(&with_file(&file, &format!("{} --on sim", again.trim())), 0), answer);
}

#[test]
fn a_replay_gives_a_request_one_name() {
    let scenario = "format = 1
        title = 't'
        expect.read-your-writes = 'holds'
        cluster = { nodes = 2, n = 2, r = 2, w = 2, quorum = 'strict', anti-entropy = 'off' }
        client = [{ steps = ['put k', 'get k', 'get k', 'get k'] }]
        faults = { crashes = 2, timeouts = 2 }";
    let output = with_file(scenario, "replay f.toml --runs 9 --steps 30 --on sim --step");
    let text = out(&output) + &String::from_utf8_lossy(&output.stderr);
    // Internally, the model gives the second session of the client c0 the id 16. The output must
    // not show that id as if it were another client.
    assert!(text.contains("for c0.2") && !text.contains("c16"), "{text}");
}

/// Expanding `a <-> b` uses each side twice, once negated. The prover must not repeat that work at
/// each level, or this chain of 40 equivalences would take exponential time.
#[test]
#[ignore = "needs z3"]
fn installed_z3_refutes_a_long_chain_of_equivalences() {
    let chain =
        String::from_iter((0..40).map(|at| format!("relation p{} = p{at} <-> q\n", at + 1)));
    let folder = tempfile::tempdir().unwrap();
    let model = format!("relation q\nrelation p0\n{chain}invariant [i] p40\n");
    std::fs::write(folder.path().join("f.ivy"), model).unwrap();
    let mut prove = Command::new("sh");
    prove.args(["-c", "ulimit -t 60; exec \"$0\" prove f.ivy", DYNAMO]).current_dir(&folder);
    assert!(printed(&prove.output().unwrap(), 1).contains("leaves `i` false"));
}

#[test]
fn deep_edn_and_growing_definitions_are_refused() {
    let brackets = format!("; note\r{}{}\n", "[".repeat(50_000), "]".repeat(50_000));
    for value in [brackets, "# a ".repeat(50_000)] {
        let history = format!("{{:process 0 :type :invoke :f :write :value [{value} 1]}}\n");
        refusal(&with_file(&history, "audit --history f.toml"));
    }
    let chain = (0..40).map(|at| format!("relation p{} = p{at} & p{at}\n", at + 1));
    let error =
        dynamo_proofs::Model::parse(&format!("relation p0 # note\r{}", String::from_iter(chain)));
    assert!(error.unwrap_err().to_string().contains("more than 100000 terms"));
}

#[test]
fn a_merge_refuses_impossible_counts() {
    let shard: Value = serde_json::from_str(&out(&dynamo("simulate --json"))).unwrap();
    printed(&with_file(&format!("warning: in a pod's log\n{shard}"), "merge f.toml"), 0);
    let violation = |runs| json!({ "converges": { "runs": runs, "times": 2, "seed": 0, "at-ms": 0, "what": "" } });
    for (place, value) in [
        ("/outcome/violations", violation(2)),
        ("/outcome/violations", violation(0)),
        ("/outcome/staleness/stale/9", json!(1 << 30)),
        ("/outcome/probes", json!([{ "after-ms": 0, "gets": 1, "fresh": 2 }])),
        ("/outcome/get-ms/0/1", json!(u64::MAX)),
        ("/outcome/events", json!(u64::MAX)),
        ("/runs", json!(1000)),
        ("/of", json!(0)),
    ] {
        let mut changed = shard.clone();
        *changed.pointer_mut(place).unwrap() = value;
        refusal(&with_file(&changed.to_string(), "merge f.toml"));
    }
}
