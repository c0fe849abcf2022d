//! The scenario format: parsing, printing, and the errors for wrong files.

mod failure_handling;
mod limits;
mod membership;
mod parts;
mod placement;
mod refusals;
mod round_trip;

use dynamo_models::scenario::{
    Batches, Cluster, Expectation, Expiry, Fault, Faults, MAX_FILE_BYTES, Mechanism, Merge, Op,
    Placement, Property, Quorum, ReadRepair, Scenario, ScenarioError, Schedule, Settings, Step,
    Tier, Versioning,
};
use dynamo_protocol::policy::Policy;

/// A valid file. The tests derive wrong files from it by one edit.
const GOOD: &str = r#"format = 1
title = "Two clients on one key"
schedule = "sequential"
tier = "long"
f = 2
note = "contacts are free"
[cluster]
nodes = 3
n = 3
r = 2
w = 2
quorum = "strict"
versioning = "vector-clock"
clock-limit = 10
read-repair = "blocking"
[[client]]
steps = ["get k", "put k@0"]
[[client]]
steps = [
  "put-blind j@2",
  "delete k",
]
[faults]
crashes = 1
drops = 2
duplicates = 3
timeouts = 4
[expect]
no-lost-write = "holds"
bounded-siblings = "refuted"
"#;

fn parse(text: &str) -> Result<Scenario, ScenarioError> {
    Scenario::parse(text, "x.toml")
}

/// Returns the valid scenario file with the first `from` replaced by `to`. Panics if `from` does
/// not occur.
fn edited(from: &str, to: &str) -> String {
    assert!(GOOD.contains(from), "`{from}` is not in the good file");
    GOOD.replacen(from, to, 1)
}

fn refused(text: &str) -> String {
    match parse(text) {
        Err(error) => error.to_string(),
        Ok(scenario) => panic!("accepted: {scenario:?}\n{text}"),
    }
}

fn step(op: Op, key: &str, contact: Option<u8>) -> Step {
    Step { op, edit: None, key: key.into(), contact, quorum: None }
}

fn alone() -> Cluster {
    let settings = Settings { n: 1, ..three(1, 1).settings };
    Cluster { nodes: 1, settings, ..three(1, 1) }
}

/// Three nodes with strict quorums and no anti-entropy.
fn three(r: u8, w: u8) -> Cluster {
    let settings =
        Settings { quorum: Quorum::Strict, anti_entropy: false, ..Settings::new(3, r, w) };
    Cluster { nodes: 3, settings, policy: Policy::default() }
}

#[test]
fn everything_written_is_read() {
    let mut cluster = three(2, 2);
    cluster.versioning = Versioning::VectorClock { limit: Some(10) };
    cluster.read_repair = ReadRepair::Blocking;
    cluster.anti_entropy = true;
    let expected = Scenario {
        waits: Vec::new(),
        writes_after_failed_get: false,
        protocol: Default::default(),
        questions: Default::default(),
        search: Default::default(),
        outcomes: Vec::new(),
        sought: None,
        spelling: Default::default(),
        batches: Batches::Shipped,
        cart: Merge::ObservedRemove,
        expiry: Expiry::default(),
        title: "Two clients on one key".into(),
        schedule: Schedule::Sequential,
        tier: Tier::Long,
        f: 2,
        note: Some("contacts are free".into()),
        cluster,
        placement: Placement::default(),
        clients: vec![
            vec![step(Op::Get, "k", None), step(Op::Put, "k", Some(0))],
            vec![step(Op::PutBlind, "j", Some(2)), step(Op::Delete, "k", None)],
        ],
        past: Vec::new(),
        membership: None,
        setup: Vec::new(),
        faults: Faults::of([
            (Fault::Crash, 1),
            (Fault::Drop, 2),
            (Fault::Duplicate, 3),
            (Fault::Timeout, 4),
        ]),
        reaches: Vec::new(),
        expect: vec![
            (Property::NoLostWrite, Some(Expectation::Holds)),
            (Property::BoundedSiblings, Some(Expectation::Refuted)),
        ],
    };
    assert_eq!(parse(GOOD), Ok(expected));
}

#[test]
fn what_is_absent_has_its_default() {
    let text = "format = 1\ntitle = \"t\"\n[cluster]\nn = 3\nr = 1\nw = 2\n\
                [[client]]\nsteps = [\"get k\"]";
    // These two properties are checked by default only in scenarios with a put. Without a put, no
    // deleted value can return, and no write id (dot) can be used twice.
    let by_itself = [Property::UniqueDots, Property::NoResurrection];
    let all = Property::ALL.iter().filter(|it| it.is_usual() && !by_itself.contains(it));
    let all = all.map(|&property| (property, None));
    let expected = Scenario {
        waits: Vec::new(),
        writes_after_failed_get: false,
        protocol: Default::default(),
        questions: Default::default(),
        search: Default::default(),
        outcomes: Vec::new(),
        sought: None,
        spelling: Default::default(),
        batches: Batches::Shipped,
        cart: Merge::ObservedRemove,
        expiry: Expiry::default(),
        title: "t".into(),
        schedule: Schedule::Concurrent,
        tier: Tier::Default,
        f: 1,
        note: None,
        cluster: Cluster { nodes: 4, settings: Settings::new(3, 1, 2), policy: Policy::default() },
        placement: Placement::default(),
        clients: vec![vec![step(Op::Get, "k", None)]],
        past: Vec::new(),
        membership: None,
        setup: Vec::new(),
        faults: Faults::default(),
        reaches: Vec::new(),
        expect: all.collect(),
    };
    assert_eq!(parse(text), Ok(expected));
}

#[test]
fn the_documented_example_is_a_scenario() {
    let example: String = include_str!("../../scenario_format/lib.rs")
        .lines()
        .skip_while(|line| *line != "//! ```toml")
        .skip(1)
        .take_while(|line| *line != "//! ```")
        .map(|line| line.trim_start_matches("//!").to_owned() + "\n")
        .collect();
    let scenario = parse(&example).unwrap_or_else(|error| panic!("{error}"));
    assert_eq!(scenario.title, "Strict (3,2,2): two clients on one key");
    assert_eq!(scenario.faults[Fault::Crash], 1);
    assert_eq!(scenario.reaches, [Mechanism::ReadRepair]);
}

#[test]
fn keys_and_values_are_in_script_order() {
    let scenario = parse(GOOD).expect("good");
    assert_eq!(scenario.keys(), ["k", "j"]);
    let puts: Vec<String> = scenario
        .puts()
        .iter()
        .map(|put| format!("{put} = {} of client {}: {}", put.index, put.client, put.step))
        .collect();
    assert_eq!(
        puts,
        [
            "v1 = 1 of client 0: put k@0",
            "v2 = 0 of client 1: put-blind j@2",
            "v3 = 1 of client 1: delete k",
        ]
    );
}

#[test]
fn names_are_read_back_and_explained() {
    let is_a_sentence = |meaning: &str| {
        assert!(meaning.ends_with('.') && meaning.matches(". ").count() == 0, "{meaning}");
    };
    for &property in Property::ALL {
        assert_eq!(property.to_string().parse(), Ok(property));
        is_a_sentence(property.meaning());
    }
    assert_eq!(Property::ALL.len(), 20);
    for &mechanism in Mechanism::ALL {
        assert_eq!(mechanism.to_string().parse(), Ok(mechanism));
        is_a_sentence(mechanism.meaning());
    }
    assert_eq!(Mechanism::ALL.len(), 24);
}

#[test]
fn the_standard_scenario_is_printed_with_aligned_comments() {
    let scenario = Scenario::standard(three(2, 2), Faults::default());
    let expected = r#"format = 1
title = "Standard (3,2,2): a writer and a reader on one key"
schedule = "concurrent"  # the scripts interleave in every way
tier = "default"         # always checked
f = 1                    # stores that vanish under durable-f, nodes down under available-*
note = "The reader asks the coordinator of the put first, and then any node. There is one writer: two may tell the replicas from a single copy where this one does not."

[cluster]
nodes = 3
n = 3                   # Replicas of a key.
r = 2                   # Replicas that a get waits for.
w = 2                   # Replicas that a put waits for.
quorum = "strict"       # Only the key's top N nodes count.
versioning = "dotted"   # Dotted version vectors.
read-repair = "async"   # A get repairs stale replicas after it has answered.
handoff = "on"          # Fallbacks give their hints back.
anti-entropy = "off"    # Replicas do not compare Merkle trees.
durability = "durable"  # Every write is on disk before it is answered.
reap = "off"            # Tombstones stay.
strategy = 3            # The paper's partitioning strategy (§6.2): 1, 2 or 3.
partitions = 1024       # Equal partitions of the ring, under strategies 2 and 3.

[[client]]
steps = ["put k@0", "get k@1"]  # writes v1

[[client]]
steps = ["get k@0", "get k"]

[faults]  # total budgets
crashes = 0
drops = 0
duplicates = 0
timeouts = 0
disk-losses = 0
partitions = 0
"#;
    assert_eq!(scenario.to_toml(), expected);
    assert_eq!(parse(expected), Ok(scenario));
}

#[test]
fn the_standard_scenario_of_one_node_asks_that_node() {
    let one = alone();
    let scenario = Scenario::standard(one, Faults::default());
    let contacts = scenario.clients.iter().flatten().map(|step| step.contact);
    assert!(contacts.eq([Some(0), Some(0), Some(0), None]));
    assert_eq!(parse(&scenario.to_toml()), Ok(scenario));
}

#[test]
fn the_hash_is_of_the_content() {
    // The expected hash below was computed with these two settings. They differ from the defaults,
    // so add them to the file.
    let older = edited("\"blocking\"", "\"blocking\"\nanti-entropy = \"off\"\npartitions = 64");
    let hash = parse(&older).expect("good").content_hash();
    let reordered = older
        .replace("f = 2\n", "")
        .replace("tier", "f   =   2 # two\ntier")
        .replace("no-lost-write = \"holds\"\n", "")
        + "no-lost-write = \"holds\"\n";
    assert_eq!(parse(&reordered).expect("good").content_hash(), hash);
    // Saved traces refer to their scenario by this hash. Do not change the hash without a new
    // version of the file format.
    assert_eq!(hash, "9ba5a2e59eafe9bf3bee80ab68a698edf683494f6d08ac95d472198010f7084f");
    for (from, to) in
        [("drops = 2", "drops = 1"), ("k@0", "k@1"), ("holds", "refuted"), ("free", "pinned")]
    {
        let other = parse(&older.replacen(from, to, 1)).expect("good");
        assert_ne!(other.content_hash(), hash, "{from} or {to}");
    }
}

#[test]
fn files_are_loaded_or_refused() {
    let path = std::env::temp_dir().join(format!("scenario-{}.toml", std::process::id()));
    let load = |bytes: &[u8]| {
        std::fs::write(&path, bytes).expect("the temporary directory takes files");
        Scenario::load(&path).map_err(|error| error.to_string())
    };
    let name = path.display();
    assert_eq!(load(GOOD.as_bytes()), Ok(parse(GOOD).expect("good")));
    assert_eq!(
        load(b"format = 1\n\xff"),
        Err(format!("{name}: is not UTF-8 text: save it as UTF-8"))
    );
    let huge = load(&vec![b'#'; MAX_FILE_BYTES + 1]).expect_err("too large");
    assert!(huge.contains("more than 65536 bytes"), "{huge}");
    let bad = load(edited("r = 2", "r = 4").as_bytes()).expect_err("bad");
    assert!(bad.starts_with(&format!("{name}:10: r is 4")), "{bad}");
    std::fs::remove_file(&path).expect("it was written");
    let missing = Scenario::load(&path).expect_err("removed").to_string();
    assert!(missing.starts_with(&format!("{name}: cannot be read (")), "{missing}");
}
