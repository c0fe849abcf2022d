//! Runs `dynamo ring` as a user does.

use crate::support::{self, dynamo_in, printed};
use serde_json::Value;
use std::collections::BTreeSet;
use std::path::Path;
use std::process::Output;

fn ring(arguments: &str) -> Output {
    ring_in(Path::new("."), arguments)
}

fn ring_in(folder: &Path, arguments: &str) -> Output {
    dynamo_in(folder, &format!("ring {arguments}"))
}

/// The standard output of a successful run.
fn text(arguments: &str) -> String {
    printed(&ring(arguments), 0)
}

fn json(arguments: &str) -> Value {
    serde_json::from_str(&text(&format!("{arguments} --json"))).expect("one JSON object")
}

/// The error message of a run that ends with exit code 64 and prints nothing else.
fn refusal(arguments: &str) -> String {
    support::refusal(&ring(arguments))
}

fn strings(value: &Value) -> Vec<&str> {
    value.as_array().expect("a list").iter().map(|item| item.as_str().expect("a name")).collect()
}

#[test]
fn every_strategy_lists_all_nodes_for_a_key() {
    for strategy in 1..=3 {
        let answer = json(&format!("--strategy {strategy} --node A B C D E --key abc"));
        assert_eq!(answer["strategy"], strategy);
        assert_eq!(answer["n"], 3);
        let key = &answer["keys"][0];
        assert_eq!(key["key"], "abc");
        // The expected position is the MD5 hash of "abc", as given in RFC 1321.
        assert_eq!(key["position"], "900150983cd24fb0d6963f7d28e17f72");
        let (owners, fallbacks) = (strings(&key["owners"]), strings(&key["fallbacks"]));
        assert_eq!((owners.len(), fallbacks.len()), (3, 2));
        let everyone: BTreeSet<_> = owners.iter().chain(&fallbacks).copied().collect();
        assert_eq!(everyone, BTreeSet::from(["A", "B", "C", "D", "E"]));
        assert_eq!(key["healthy"], key["owners"], "nobody is down");
        assert_eq!(key["stand-ins"], Value::Array(vec![]));
    }
}

#[test]
fn one_token_a_node_gives_the_ring_of_the_tokens() {
    // According to md5sum, the hashes begin with these bytes:
    // - tokens: B:0 = 2a, A:0 = 57, C:0 = 8b
    // - keys: a = 0c, c = 4a, A:0 = 57, b = 92
    // The key A:0 has the same position as A's token. Such a key belongs to the next token.
    let keys = [("a", ["B", "A", "C"]), ("c", ["A", "C", "B"]), ("A:0", ["C", "B", "A"])];
    for (key, expected) in keys.into_iter().chain([("b", ["B", "A", "C"])]) {
        let answer = json(&format!("--strategy 1 --tokens 1 --node A B C --key {key}"));
        assert_eq!(strings(&answer["keys"][0]["owners"]), expected, "{key}");
    }
}

#[test]
fn fallbacks_replace_nodes_that_are_down() {
    let whole = json("--node A B C D E --key cart");
    let (key, n) = (&whole["keys"][0], 3);
    let order = [strings(&key["owners"]), strings(&key["fallbacks"])].concat();
    let down = format!("{} {}", order[0], order[n]);
    let answer = json(&format!("--node A B C D E --key cart --down {down}"));
    let key = &answer["keys"][0];
    assert_eq!(strings(&key["owners"]), &order[..n], "the list does not depend on health");
    assert_eq!(strings(&key["healthy"]), [order[1], order[2], order[4]]);
    assert_eq!(key["stand-ins"].as_array().unwrap().len(), 1);
    assert_eq!(key["stand-ins"][0]["node"], order[4]);
    assert_eq!(key["stand-ins"][0]["for"], order[0]);
    let table = text(&format!("--node A B C D E --key cart --down {down}"));
    assert!(table.contains(&format!("{} for {}", order[4], order[0])), "{table}");
}

#[test]
fn zones_are_spread() {
    let answer = json("--n 2 --node A:1:x B:1:x C:1:x D:1:y --key a --key b --key c --key d");
    for key in answer["keys"].as_array().unwrap() {
        assert!(strings(&key["owners"]).contains(&"D"), "{key}");
    }
    assert_eq!(answer["keys"].as_array().unwrap().len(), 4);
}

#[test]
fn without_a_key_it_shows_the_balance() {
    let arguments = "--node small:1 large:3:west --n 1 --partitions 8";
    let table = text(arguments);
    let row = |name| table.lines().find(|line| line.contains(name)).expect("a row").to_string();
    assert!(row("small").contains("25.00 %"), "{table}");
    assert!(row("large").contains("75.00 %") && row("large").contains("west"), "{table}");
    let answer = json(arguments);
    assert_eq!(answer["keys"], Value::Array(vec![]));
    assert_eq!(answer["ownership"][0]["node"], "small");
    assert_eq!(answer["ownership"][0]["share"], 0.25);
    assert_eq!(answer["ownership"][1]["share"], 0.75);
}

#[test]
fn shares_add_up_under_every_strategy() {
    for strategy in 1..=3 {
        let answer = json(&format!("--strategy {strategy} --node A B C:2 --n 1"));
        let shares = answer["ownership"].as_array().unwrap().iter();
        let total: f64 = shares.map(|owned| owned["share"].as_f64().unwrap()).sum();
        assert!((total - 1.0).abs() < 1e-9, "strategy {strategy}: {total}");
    }
}

#[test]
fn help_has_examples_that_work() {
    let help = text("--help");
    let examples: Vec<_> =
        help.lines().filter_map(|l| l.trim().strip_prefix("dynamo ring ")).collect();
    assert_eq!(examples.len(), 3, "{help}");
    let folder = tempfile::tempdir().unwrap();
    for example in examples {
        let output = ring_in(folder.path(), example);
        let errors = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.success(), "{example}: {errors}");
    }
    let picture = std::fs::read_to_string(folder.path().join("balance.svg")).unwrap();
    assert!(picture.starts_with("<svg") && picture.trim_end().ends_with("</svg>"));
    let circles = picture.matches("<circle").count();
    assert_eq!(circles, 31, "ten of the paper's for each strategy, and one in the legend");
}

/// Runs `dynamo ring --balance`, which compares the paper's three partitioning strategies. For each
/// size of the ring's metadata, returns the JSON field `what` of each strategy.
fn balance(arguments: &str, what: &str) -> Vec<[f64; 3]> {
    let answer = json(&format!("--balance {arguments}"));
    let points = answer["points"].as_array().expect("a list");
    let of = |point: &Value| {
        ["strategy-1", "strategy-2", "strategy-3"].map(|s| point[s][what].as_f64().unwrap())
    };
    points.iter().map(of).collect()
}

#[test]
#[ignore = "slow: `.ci/run slow` runs it"]
fn balance_is_that_of_figure_8() {
    let (ours, paper) = (balance("", "efficiency"), balance("--rings 1", "paper"));
    assert_eq!((ours.len(), paper.len()), (10, 10));
    assert_eq!(
        (paper[0], paper[6], paper[9]),
        ([0.52, 0.53, 0.86], [0.91, 0.88, 0.97], [0.96, 0.84, 0.99])
    );
    for (at, (ours, paper)) in ours.iter().zip(&paper).enumerate() {
        for (ours, paper) in ours.iter().zip(paper) {
            // Allow a sampling error: our mean of ten rings may be off by 0.02, and so may the
            // paper's value.
            assert!((ours - paper).abs() < 0.03, "point {at}: {ours}, the paper has {paper}");
        }
        let [first, second, third] = *ours;
        assert!(third > first && third > second, "strategy 3 is best: {ours:?}");
    }
    for strategy in [0, 2] {
        let rises = ours.windows(2).all(|pair| pair[0][strategy] < pair[1][strategy]);
        assert!(rises, "strategies 1 and 3 gain from more metadata: {ours:?}");
    }
    let second: Vec<f64> = ours.iter().map(|point| point[1]).collect();
    let peak = second.iter().copied().fold(0.0, f64::max);
    assert!(second[..6].is_sorted() && second[5..8].contains(&peak), "rises: {second:?}");
    assert!(second[9] < peak - 0.02 && second[9] < second[8], "and falls: {second:?}");
}

#[test]
fn balance_of_other_clusters() {
    // With N=1, a node's load is its share of the ring. Only the paper's strategy 3 gives all nodes
    // equal shares.
    for [first, second, third] in balance("--n 1 --rings 1", "efficiency") {
        assert!(third > 1.0 - 1e-9 && third <= 1.0, "{third}");
        assert!(first < 0.99 && second < 0.99, "{first} {second}");
    }
    // If all nodes store everything, the load is even.
    for efficiency in balance("--members 4 --n 4 --rings 1", "efficiency").as_flattened() {
        assert!((efficiency - 1.0).abs() < 1e-9, "{efficiency}");
    }
    let answer = json("--balance --members 8 --rings 1 --partitions 64");
    let point = &answer["points"][3];
    assert_eq!((&point["tokens"], &point["metadata"]), (&16.into(), &128.into()));
    assert_eq!(point["strategy-2"]["partitions"], 64);
    assert_eq!(point["strategy-3"]["partitions"], 128);
    assert_eq!(point["strategy-1"]["paper"], Value::Null, "the paper has 30 nodes");
    let table = text("--balance --members 8 --rings 1");
    assert!(!table.contains("paper") && table.contains("S=8 N=3"), "{table}");
}

#[test]
fn balance_follows_from_the_seed() {
    let one = |seed| text(&format!("--balance --members 6 --rings 2 --seed {seed}"));
    assert_eq!(one(5), one(5));
    let numbers = |seed| balance(&format!("--members 6 --rings 2 --seed {seed}"), "efficiency");
    assert_ne!(numbers(5), numbers(6));
}

#[test]
fn bad_input_is_refused_in_one_sentence() {
    for (arguments, complaint) in [
        ("", "no node is given"),
        ("--node A B", "N is 3, which needs 3 members, not 2"),
        ("--node A A --n 1", "two members are called \"A\""),
        ("--node A:0 --n 1", "weight 0"),
        ("--node A --n 0", "N is 0"),
        ("--node A B --n 1 --partitions 1", "1 partitions are too few for 2 members"),
        ("--node A --n 1 --partitions 65537", "65537 partitions are too many"),
        ("--node A --n 1 --strategy 1 --tokens 0", "T is 0"),
        ("--node A:2 --n 1 --strategy 1 --tokens 4096", "8192 tokens"),
        ("--node A --n 1 --tokens 8", "strategy 3 has no --tokens"),
        ("--node A --n 1 --strategy 1 --partitions 8", "strategy 1 has no --partitions"),
        ("--balance --members 2", "N is 3, which needs 3 members, not 2"),
        ("--balance --partitions 8", "8 partitions are too few for 30 members"),
        ("--balance --members 4 --rings 1 --svg no/such/x.svg", "cannot write the plot to no/such"),
        ("--node A --n 1 --down Z", "--down names \"Z\", which is not a node; use one of A"),
    ] {
        let message = refusal(arguments);
        assert!(message.contains(complaint), "{arguments}: {message}");
        assert_eq!(message.trim_end().lines().count(), 1, "{arguments}: {message}");
    }
    for arguments in [
        "--node :1",
        "--node A:heavy",
        "--strategy 4 --node A",
        "--nodes A",
        "--members 5",
        "--node A B C --svg no/such/x.svg",
        "--node A B C --seed 1",
        "--balance --node A B C",
        "--balance --strategy 1",
        "--balance --members 257",
        "--balance --rings 0",
    ] {
        assert!(refusal(arguments).contains("error:"), "{arguments}");
    }
}

#[test]
fn a_node_stores_more_than_it_owns() {
    let answer = json("--node A:1:x B:1:y C:1:z D:1:z");
    let percent = |of: &Value| (100.0 * of.as_f64().unwrap()).round();
    let nodes = answer["ownership"].as_array().unwrap();
    assert!(nodes.iter().all(|node| percent(&node["share"]) == 25.0), "{answer}");
    let stored = Vec::from_iter(nodes.iter().map(|node| percent(&node["stores"])));
    assert_eq!((stored[0], stored[1], stored[2] + stored[3]), (100.0, 100.0, 100.0));
}

#[test]
fn even_placement_never_puts_three_of_five_replicas_in_one_of_three_zones() {
    let ring = "--n 5 --node A:1:x B:1:x C:1:x D:1:y E:1:y F:1:y G:1:z H:1:z I:1:z";
    assert!(text(ring).contains("of the keys have 3 replicas in one zone"));
    let even = text(&format!("{ring} --placement even"));
    assert!(even.contains("100.00 % of the keys have 2 replicas in one zone"), "{even}");
    assert!(refusal(&format!("{ring} --placement even --strategy 1")).contains("only strategy 3"));
}

#[test]
fn given_tokens_answer_a_textbook_exercise() {
    let answer = json("--token A=10 B=40 C=70 --n 2 --position 35 --position 40 --join D=55");
    assert_eq!(strings(&answer["keys"][0]["owners"]), ["B", "C"]);
    assert_eq!(strings(&answer["keys"][1]["owners"]), ["C", "A"], "a token ends its range");
    let row = |it: &Value| format!("{} {} {}", it["from"], it["to"], it["ranges"]).replace('"', "");
    let moves = Vec::from_iter(answer["moves"].as_array().unwrap().iter().map(row));
    assert_eq!(moves, ["A D [[40,55]]", "C D [[10,40]]"]);
    for (arguments, said) in [
        ("--token A=10 B=10 --n 1", "two tokens are at 10"),
        ("--token A=10 A=20 --n 1", "named twice"),
        ("--token A=100 --n 1", "raise --size"),
        ("--token A --n 1", "write it as A=10"),
        ("--node A --n 1 --join B=5", "with --token"),
        ("--node A --n 1 --join A", "cannot join"),
    ] {
        assert!(refusal(arguments).contains(said), "{arguments}");
    }
}

#[test]
fn negative_tokens_are_those_of_cassandra() {
    let ring = format!("--n 1 --token A={} B=-5 C={}", i64::MIN, i64::MAX);
    for (position, owner) in [(i64::MIN, "A"), (-5, "B"), (-4, "C"), (i64::MAX, "C")] {
        let answer = json(&format!("{ring} --position {position}"));
        assert_eq!(strings(&answer["keys"][0]["owners"]), [owner]);
        assert_eq!(answer["keys"][0]["position"], position.to_string());
        assert_eq!(answer["ownership"][1]["share"], 0.5);
    }
    assert!(text(&format!("{ring} --join D=7")).contains("(-5, 7]"));
    assert!(refusal(&format!("{ring} --key cart")).contains("--position"));
    assert!(refusal(&format!("{ring} --size 9")).contains("no --size"));
}

#[test]
fn a_zone_is_not_taken_for_a_part_of_a_name() {
    for nodes in ["A:1:east=0", "A:2=0", "A=0 --join B::west=5"] {
        assert!(refusal(&format!("--n 1 --token {nodes}")).contains("use --node"));
    }
    assert!(text("--n 1 --token db:7000=0").contains("db:7000"));
}

#[test]
fn down_without_a_key_shows_the_owners_that_remain() {
    let table = text("--token A=10 B=40 C=70 --n 2 --down A B");
    assert!(
        table.contains("1 of 2    ┆ 60.00 %") && table.contains("0 of 2    ┆ 40.00 %"),
        "{table}"
    );
}

#[test]
fn down_shows_who_takes_the_load() {
    let table = text("--token A=0 B=2 C=4 D=6 --size 8 --n 1 --down B");
    assert!(table.contains("C    ┆ 50.00 % ┆ 25.00 %"), "{table}");
}

#[test]
fn a_ring_has_up_to_two_to_the_127_positions() {
    for size in [1_u128 << 127, 3 << 125] {
        let (quarter, last) = (size / 4, size - 1);
        let said =
            text(&format!("--n 1 --size {size} --token a=0 b={quarter} --position {last} --json"));
        assert!(said.contains("0.75") && said.contains(&last.to_string()), "{said}");
    }
    assert!(refusal(&format!("--size {} --token a=0", (1_u128 << 127) + 1)).contains("2^127"));
}
