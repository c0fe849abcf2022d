//! Tests the size limits of scenario files. A file exactly at a limit is accepted, but a file
//! beyond the limit is refused.

use super::{GOOD, alone, edited, parse, refused, three};
use dynamo_models::scenario::{
    Cluster, Fault, Faults, MAX_BUDGET, MAX_CLIENTS, MAX_FILE_BYTES, MAX_KEY_CHARS, MAX_NODES,
    MAX_NOTE_CHARS, MAX_STEPS, MAX_TITLE_CHARS, Versioning,
};

/// Asserts that the file text `at`, which is exactly at a limit, is accepted. Asserts that the text
/// `past` is refused, with this line number and message.
fn limit(at: &str, past: &str, line: usize, message: &str) {
    assert!(parse(at).is_ok(), "{:?}", parse(at));
    let refusal = refused(past);
    let expected = format!("x.toml:{line}: {message}");
    assert!(refusal.starts_with(&expected), "{refusal}");
}

#[test]
fn sizes_have_limits() {
    let nodes = |count: u8| edited("nodes = 3", &format!("nodes = {count}"));
    limit(
        &nodes(MAX_NODES),
        &nodes(MAX_NODES + 1),
        8,
        "nodes is 8, and with several keys each node can matter: use at most 7, or ask `dynamo promises --n 3",
    );
    let f = |count: u8| edited("f = 2", &format!("f = {count}"));
    limit(&f(3), &f(4), 5, "f is 4");
    for (line, kind) in
        [(24, "crashes = 1"), (25, "drops = 2"), (26, "duplicates = 3"), (27, "timeouts = 4")]
    {
        let key = kind.split(' ').next().expect("a key");
        let budget = |count: i16| edited(kind, &format!("{key} = {count}"));
        let past = format!("{key} is 9: set {key} between 0 and 8");
        limit(&budget(MAX_BUDGET.into()), &budget(i16::from(MAX_BUDGET) + 1), line, &past);
        limit(&budget(0), &budget(-1), line, &format!("{key} is -1"));
    }
    for key in ["disk-losses", "partitions"] {
        let budget = |count: i16| edited("crashes = 1", &format!("{key} = {count}"));
        let past = format!("{key} is 9: set {key} between 0 and 8");
        limit(&budget(MAX_BUDGET.into()), &budget(i16::from(MAX_BUDGET) + 1), 24, &past);
        limit(&budget(0), &budget(-1), 24, &format!("{key} is -1"));
    }
    let clock = |pairs: usize| edited("clock-limit = 10", &format!("clock-limit = {pairs}"));
    limit(&clock(255), &clock(256), 14, "clock-limit is 256");
    limit(&clock(1), &clock(0), 14, "clock-limit is 0");
}

#[test]
fn texts_have_limits() {
    let title = |length| edited("Two clients on one key", &"é".repeat(length));
    limit(&title(MAX_TITLE_CHARS), &title(MAX_TITLE_CHARS + 1), 2, "title has 101 characters");
    let note = |length| edited("contacts are free", &"é".repeat(length));
    limit(
        &note(MAX_NOTE_CHARS),
        &note(MAX_NOTE_CHARS + 1),
        6,
        "note has 4001 characters: use at most 4000",
    );
    let key = |length| edited("delete k", &format!("delete {}", "k".repeat(length)));
    limit(&key(MAX_KEY_CHARS), &key(MAX_KEY_CHARS + 1), 21, "step `delete kkk");
    let file = |length: usize| format!("{GOOD}#{}", "x".repeat(length - GOOD.len() - 1));
    assert!(parse(&file(MAX_FILE_BYTES)).is_ok());
    assert_eq!(
        refused(&file(MAX_FILE_BYTES + 1)),
        "x.toml: the file has more than 65536 bytes: shorten it"
    );
}

#[test]
fn scripts_have_limits() {
    let head = &GOOD[..GOOD.find("[[client]]").expect("the good file has it")];
    let file = |scripts: &[(&str, usize)]| {
        let client = |&(step, count): &(&str, usize)| {
            format!("[[client]]\nsteps = [{}]\n", format!("\"{step}\",").repeat(count))
        };
        scripts.iter().map(client).fold(head.to_string(), |text, client| text + &client)
    };
    let one = |steps| file(&[("get k", steps)]);
    limit(&one(MAX_STEPS), &one(MAX_STEPS + 1), 17, "a client has more than 8 steps: explore");
    let clients = |count| file(&vec![("get k", 1); count]);
    limit(
        &clients(MAX_CLIENTS),
        &clients(MAX_CLIENTS + 1),
        24,
        "there are 5 clients: use at most 4",
    );
}

#[test]
fn a_cluster_from_elsewhere_is_checked_with_the_same_words() {
    assert_eq!(three(3, 3).check(), Ok(()));
    let message = |cluster: Cluster| cluster.check().expect_err("impossible").to_string();
    assert_eq!(
        message(three(4, 1)),
        "r is 4 but n is 3; a read cannot wait for more replicas than there are: set r to at most 3"
    );
    assert_eq!(message(three(1, 0)), "w is 0: set w between 1 and 3");
    let mut clocked = three(2, 2);
    for (limit, is_possible) in [(None, true), (Some(255), true), (Some(0), false)] {
        clocked.versioning = Versioning::VectorClock { limit };
        assert_eq!(clocked.check().is_ok(), is_possible, "{limit:?}");
    }
    assert_eq!(message(clocked), "clock-limit is 0: set clock-limit between 1 and 255");
    clocked = Cluster { nodes: 8, ..three(2, 2) };
    assert_eq!(
        message(clocked),
        "nodes is 8: set nodes between 1 and 7, or ask `dynamo promises`, which answers for larger clusters"
    );
}

#[test]
fn faults_from_elsewhere_are_checked_with_the_same_words() {
    let one = alone();
    let two = Cluster { nodes: 2, ..one };
    let faults = Faults::of([(Fault::Partition, 3)]);
    assert_eq!(faults.check(&two), Ok(()));
    assert_eq!(Faults::default().check(&one), Ok(()));
    assert_eq!(
        faults.check(&one).expect_err("impossible").to_string(),
        "partitions is 3 but nodes is 1; a partition splits the nodes in two sides: set nodes to at \
         least 2 or remove partitions"
    );
}
