//! Tests clusters of real processes whose membership changes.
#![cfg(feature = "verify")]

use crate::support::{Cluster, Signal, free_address, key, wait_until};
use dynamo_protocol::ids::{Key, Value};
use dynamo_protocol::membership::{LayoutHash, Stage};
use dynamo_protocol::message::Refusal;
use dynamo_protocol::ring::Strategy;
use dynamo_protocol::settings::{Quorum, Settings};
use dynamo_testbed::torture::judge::{Seen, Write, WriteResult, judge};
use dynamo_testbed::torture::siblings;
use dynamo_transport::status::{Digests, disagreements};
use dynamo_udp::client::{Client, ClientError, PutError, Read};
use dynamo_udp::config::MemberConfig;
use dynamo_udp::faults::FaultConfig;
use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::{self, sleep};
use std::time::{Duration, Instant};

const CLIENTS: usize = 4;
const KEYS: usize = 60;

/// Each client runs at least this many rounds of requests, even on a slow disk.
const LEAST_TURNS: usize = 50;

/// The test stores this many objects before a membership change, so that moving the data takes some
/// time.
const BALLAST: usize = 600;

/// Waits until all of `nodes` have finished the membership change to layout `version`.
fn await_layout(cluster: &Cluster, nodes: &[usize], version: u64) {
    wait_until(&format!("layout {version} at {nodes:?}"), || cluster.are_in_layout(nodes, version));
}

/// The results of one client: its writes, its number of reads, and the reads that got no answer.
#[derive(Default)]
struct Done {
    writes: Vec<Write>,
    reads: usize,
    unanswered: Vec<String>,
}

/// Runs one client that reads and writes keys, and regularly switches to the next node. The client
/// ends when `stop` is set and it has done at least [`LEAST_TURNS`] rounds.
fn work(me: usize, mut nodes: Vec<SocketAddr>, stop: &AtomicBool) -> Done {
    let count = nodes.len();
    nodes.rotate_left(me % count);
    let mut client = Client::connect(&nodes).unwrap();
    let mut done = Done::default();
    let mut turn = 0;
    while turn < LEAST_TURNS || !stop.load(Ordering::SeqCst) {
        turn += 1;
        let key = key((turn * 7 + me * 13) % KEYS);
        if turn % 5 == 0 {
            client.next_node();
        }
        done.reads += 1;
        let began = Instant::now();
        let read = client.get(&key);
        let Some((context, read)) = read.as_ref().ok().cloned().and_then(siblings) else {
            let took = began.elapsed();
            done.unanswered
                .push(format!("{key} at {:?} after {took:.1?}: {read:?}", client.node()));
            continue;
        };
        let value = Value::from(format!("{me}-{turn}").as_str());
        let told = client.put(&key, value.clone(), Some(context));
        let outcome = match told {
            Ok(_) => WriteResult::Acknowledged,
            Err(PutError::MaybeApplied(_)) => WriteResult::Maybe,
            Err(_) => WriteResult::NotApplied,
        };
        let (id, read) = (client.last_request(), read.into_keys().collect());
        done.writes.push(Write { id, key, value: Some(value), read, outcome });
    }
    done
}

/// Reads every key from each of `nodes` with a strict quorum.
fn read_all(cluster: &Cluster, nodes: &[usize]) -> Vec<Seen> {
    let mut seen = Vec::new();
    for &node in nodes {
        let mut client = cluster.client(node).with_quorum(Quorum::Strict);
        for key in (0..KEYS).map(key) {
            let mut read = None;
            wait_until("a quorum", || {
                read = client.get(&key).ok().and_then(siblings);
                read.is_some()
            });
            let siblings = read.unwrap().1;
            seen.push(Seen { node, key, siblings });
        }
    }
    seen
}

fn load_ballast(cluster: &Cluster, nodes: usize) {
    thread::scope(|scope| {
        for me in 0..CLIENTS {
            scope.spawn(move || {
                let mut client = cluster.client(me % nodes);
                for number in (me..BALLAST).step_by(CLIENTS) {
                    let key = Key::from(format!("ballast-{number}").as_str());
                    client.put(&key, Value(vec![7; 500]), None).unwrap();
                }
            });
        }
    });
}

/// Prints the results of [`work`], and checks that the final reads from `nodes` contain every
/// acknowledged write.
fn assert_nothing_lost(cluster: &Cluster, nodes: &[usize], all: &[Done]) {
    let reads: usize = all.iter().map(|done| done.reads).sum();
    let unanswered: Vec<&String> = all.iter().flat_map(|done| &done.unanswered).collect();
    let writes: Vec<Write> = all.iter().flat_map(|done| done.writes.clone()).collect();
    let of = |outcome| writes.iter().filter(|write| write.outcome == outcome).count();
    let (stored, maybe) = (of(WriteResult::Acknowledged), of(WriteResult::Maybe));
    println!(
        "{reads} reads, {} unanswered; {stored} writes stored, {maybe} maybe, {} not applied",
        unanswered.len(),
        of(WriteResult::NotApplied)
    );
    let wrongs = judge(&writes, &read_all(cluster, nodes));
    assert!(wrongs.is_empty(), "{wrongs:?}");
    assert!(stored > 100, "only {stored} writes");
    for number in 0..BALLAST {
        let key = Key::from(format!("ballast-{number}").as_str());
        let mut client = cluster.client(nodes[number % nodes.len()]);
        wait_until("the ballast", || matches!(client.get(&key), Ok(Read::Found { .. })));
    }
    for unanswered in unanswered {
        println!("unanswered: {unanswered}");
    }
}

fn assert_even(cluster: &Cluster, node: usize) {
    let members = cluster.members(node);
    let layout = members.membership.current();
    let owned = |id| layout.owners().iter().filter(|owner| **owner == id).count();
    let counts: Vec<usize> = layout.members().iter().map(|member| owned(member.id)).collect();
    let (least, most) = (counts.iter().min().unwrap(), counts.iter().max().unwrap());
    assert!(most - least <= 1, "{counts:?}");
}

/// Grows the cluster from three nodes to six, and then shrinks it to four. During the growth, one
/// of the first three nodes is down for a second.
fn grow_and_shrink(cluster: &mut Cluster, joiners: &[usize]) {
    for &joiner in joiners {
        let address = cluster.address(joiner).to_string();
        cluster.obeyed(0, &["join", &format!("n{joiner}"), &address]);
    }
    let plan = cluster.obeyed(0, &["plan"]);
    println!("{plan}");
    let joins = format!("n3 joins: {}, weight 1, no zone\n", cluster.address(3));
    assert!(plan.contains(&joins));
    cluster.obeyed(0, &["commit"]);
    let started = Instant::now();
    let is_moving = |cluster: &Cluster| {
        let members = cluster.members(0);
        members.membership.change().is_some_and(|change| change.stage == Stage::Moving)
    };
    wait_until("data moves", || is_moving(cluster));
    cluster.kill(1);
    assert!(is_moving(cluster), "a donor died too late");
    println!("a donor is killed after {:.1?}", started.elapsed());
    sleep(Duration::from_secs(1));
    cluster.restart(1);
    let back = Instant::now();
    await_layout(cluster, &[0, 1, 2, 3, 4, 5], 1);
    println!(
        "3 to 6 after {:.1?}, {:.1?} after the donor came back",
        started.elapsed(),
        back.elapsed()
    );
    assert_even(cluster, 3);

    // Two nodes leave. The operator sends the commands to n4, a node that has joined and will stay.
    cluster.obeyed(4, &["leave", "n0"]);
    cluster.obeyed(4, &["leave", "n3"]);
    let started = Instant::now();
    println!("{}", cluster.obeyed(4, &["commit", "--wait"]));
    await_layout(cluster, &[1, 2, 4, 5], 2);
    println!("6 to 4 after {:.1?}", started.elapsed());
    assert_even(cluster, 1);
    sleep(Duration::from_secs(1));
}

#[test]
#[ignore = "slow: `.ci/run slow` runs it"]
fn a_cluster_grows_and_shrinks_under_load_and_loses_nothing() {
    let mut cluster = Cluster::start(3, 3, 2, 2);
    load_ballast(&cluster, 3);
    let joiners: Vec<usize> = (0..3).map(|_| cluster.start_joiner()).collect();
    let all = under_load(&mut cluster, CLIENTS, |cluster| grow_and_shrink(cluster, &joiners));
    assert_nothing_lost(&cluster, &[1, 2, 4, 5], &all);
    assert!(all.iter().all(|done| done.unanswered.is_empty()));
    // A node that has left refuses requests, and says why.
    assert!(cluster.log(0).contains("n0 is no longer a member"), "{}", cluster.log(0));
    let refused = cluster.client(0).get(&key(0));
    assert!(matches!(refused, Err(ClientError::Refused(Refusal::NotAMember))), "{refused:?}");
}

#[test]
fn a_node_removed_while_down_does_not_rejoin() {
    let mut cluster = Cluster::start(4, 3, 2, 2);
    cluster.kill(3);
    cluster.obeyed(0, &["leave", "n3"]);
    let (code, said) = cluster.admin(0, &["commit", "--wait", "1"]);
    // `--wait 1` gives up after one second. Some running nodes may be slower than that, so the
    // error message may list them before the dead node n3.
    let advice = "n3; `dynamo admin ping` shows who answers";
    assert!(code == Some(1) && said.contains("waiting for ") && said.contains(advice), "{said}");
    wait_until("only n3 is waited for", || {
        cluster.obeyed(0, &["status"]).contains("waiting for n3\n")
    });
    cluster.obeyed(0, &["down", "n3"]);
    let started = Instant::now();
    await_layout(&cluster, &[0, 1, 2], 1);
    println!("without the dead node after {:.1?}", started.elapsed());
    cluster.restart(3);
    let mut client = cluster.client(3);
    wait_until("it is told", || {
        matches!(client.get(&key(0)), Err(ClientError::Refused(Refusal::NotAMember)))
    });
    println!("told {:.1?} after the command", started.elapsed());
    assert!(cluster.obeyed(3, &["status"]).contains("n3 is not a member of it"));
    let (code, said) = cluster.admin(3, &["leave", "n0"]);
    assert_eq!(code, Some(1));
    assert!(said.contains("this node is no member of the cluster; ask one that is"), "{said}");
    // The first node in the client's list is not a member. The client must then use the other node.
    let nodes = [cluster.address(3), cluster.address(0)];
    let mut client = Client::connect(&nodes).unwrap();
    client.put(&key(1), Value::from("v"), None).unwrap();
    assert!(matches!(client.get(&key(1)), Ok(Read::Found { .. })));
    // The membership survives a restart of all nodes.
    for node in 0..4 {
        cluster.kill(node);
    }
    (0..4).for_each(|node| cluster.restart(node));
    let refused = cluster.client(3).get(&key(1));
    assert!(matches!(refused, Err(ClientError::Refused(Refusal::NotAMember))), "{refused:?}");
    await_layout(&cluster, &[0, 1, 2, 3], 1);
}

#[test]
fn a_paused_node_is_suspected_and_comes_back() {
    let cluster = Cluster::start(4, 3, 2, 2);
    cluster.signal(1, Signal::STOP);
    let mut client = cluster.client(0);
    let suspects = |cluster: &Cluster| cluster.status(0).suspects.len();
    let mut turn = 0;
    wait_until("it is suspected", || {
        turn += 1;
        let _ = client.put(&key(turn), Value::from("v"), None);
        suspects(&cluster) == 1
    });
    assert!(cluster.obeyed(0, &["status"]).contains("suspect"));
    cluster.signal(1, Signal::CONT);
    let started = Instant::now();
    wait_until("it is trusted", || suspects(&cluster) == 0);
    println!("trusted {:.1?} after it went on", started.elapsed());
}

#[test]
fn a_member_moves_to_another_address() {
    let mut cluster = Cluster::start(3, 3, 2, 2);
    cluster.client(0).put(&key(0), Value::from("v"), None).unwrap();
    cluster.kill(1);
    let address = free_address();
    cluster.configs[1].listen = Some(address);
    cluster.write_config(&cluster.configs[1]);
    cluster.restart(1);
    cluster.obeyed(0, &["address", "n1", &address.to_string()]);
    let plan = cluster.obeyed(0, &["plan"]);
    let change = format!(
        "n1 changes: {address} instead of {}\nnothing moves",
        cluster.configs[1].nodes[1].address
    );
    assert!(plan.contains(&change), "{plan}");
    println!("{}", cluster.obeyed(0, &["commit", "--wait"]));
    await_layout(&cluster, &[0, 1, 2], 1);
    for node in [0, 2] {
        cluster.kill(node);
        cluster.restart(node);
    }
    // Kill another node, so that a strict quorum can only be reached with the node that has changed
    // its address.
    cluster.kill(2);
    let mut client = cluster.client(0).with_quorum(Quorum::Strict);
    wait_until("a quorum with the moved node", || {
        matches!(client.get(&key(0)), Ok(Read::Found { .. }))
    });
}

#[test]
fn of_two_plans_committed_at_once_one_is_carried_out_and_the_other_stays_staged() {
    let mut cluster = Cluster::start(3, 3, 2, 2);
    let joiners = [cluster.start_joiner(), cluster.start_joiner()];
    for (operator, joiner) in joiners.iter().enumerate() {
        let address = cluster.address(*joiner).to_string();
        cluster.obeyed(operator, &["join", &format!("n{joiner}"), &address]);
    }
    let said: Vec<_> = thread::scope(|scope| {
        let commit = |node| {
            let cluster = &cluster;
            scope.spawn(move || cluster.admin(node, &["commit", "--wait"]))
        };
        let both = [0, 1].map(commit);
        both.into_iter().map(|operator| operator.join().unwrap()).collect()
    });
    println!("{said:#?}");
    assert_eq!(said.iter().filter(|(code, _)| *code == Some(0)).count(), 1);
    await_layout(&cluster, &[0, 1, 2], 1);
    let staged = [0, 1].map(|node| cluster.members(node).staged.len());
    assert_eq!(staged.iter().sum::<usize>(), 1, "{staged:?}");
    let layouts: BTreeSet<LayoutHash> = [0, 1, 2]
        .map(|node| LayoutHash::of_layout(cluster.members(node).membership.current()))
        .into();
    assert_eq!(layouts.len(), 1);
    let loser = usize::from(staged[1] == 1);
    println!("{}", cluster.obeyed(loser, &["commit", "--wait"]));
    await_layout(&cluster, &[0, 1, 2, 3, 4], 2);
    assert_even(&cluster, 0);
}

#[test]
fn a_proposed_change_can_be_withdrawn() {
    let mut cluster = Cluster::start(3, 3, 2, 2);
    let nowhere = free_address().to_string();
    cluster.obeyed(0, &["join", "ghost", &nowhere, "--id", "99"]);
    cluster.obeyed(0, &["commit"]);
    wait_until("only the ghost is waited for", || {
        cluster.obeyed(1, &["status"]).contains("waiting for ghost\n")
    });
    let (code, said) = cluster.admin(1, &["down", "n2"]);
    assert!(code == Some(1) && said.contains("to declare it down anyway, add --force"));
    cluster.obeyed(1, &["down", "n2", "--force"]);
    assert!(cluster.obeyed(1, &["status"]).contains("declared down"));
    let (_, said) = cluster.admin(1, &["down", "ghost"]);
    assert!(said.contains("ghost is only to join, and no data moves yet"), "{said}");
    cluster.obeyed(1, &["up", "n2"]);
    assert!(!cluster.obeyed(1, &["status"]).contains("declared down"));
    let started = Instant::now();
    cluster.obeyed(2, &["abort"]);
    await_layout(&cluster, &[0, 1, 2], 1);
    println!("withdrawn after {:.1?}", started.elapsed());
    assert_eq!(cluster.members(1).membership.current().members().len(), 3);
    let (_, said) = cluster.admin(1, &["abort"]);
    assert!(said.contains("no change is under way"), "{said}");
    // The change is withdrawn while an operator's command waits for it. That command must report
    // the withdrawal.
    thread::scope(|scope| {
        let waits = scope.spawn(|| cluster.admin(0, &["commit", "--wait"]));
        wait_until("it is proposed", || cluster.obeyed(1, &["status"]).contains("proposed"));
        cluster.obeyed(1, &["abort"]);
        let (code, said) = waits.join().unwrap();
        assert!(code == Some(1) && said.contains("the change was withdrawn"), "{said}");
    });
    cluster.obeyed(0, &["clear"]);
    // Withdrawing a membership change needs an answer from every node, unless the operator adds
    // `--force`.
    cluster.obeyed(0, &["weight", "n0", "2"]);
    cluster.kill(2);
    cluster.obeyed(0, &["commit"]);
    let (code, said) = cluster.admin(0, &["abort"]);
    assert!(
        code == Some(1) && said.contains("n2 does not answer, and a withdrawal waits"),
        "{said}"
    );
    cluster.obeyed(0, &["abort", "--force"]);
    assert!(cluster.obeyed(0, &["status"]).contains("withdrawn, waiting for"));
    // A node does not start with settings that differ from those of its cluster.
    let mut config = cluster.configs[2].clone();
    config.cluster.r = 1;
    cluster.write_config(&config);
    cluster.spawn(2, &[]);
    assert!(!cluster.came_up(2));
    assert!(cluster.log(2).contains("`r` was 2, and is 1 now"), "{}", cluster.log(2));
    config.cluster.r = 2;
    cluster.write_config(&config);
    cluster.restart(2);
    await_layout(&cluster, &[0, 1, 2], 3);
    cluster.obeyed(0, &["clear"]);
    // A node cannot join if its settings differ from the cluster's.
    let joiner = cluster.start_joiner();
    let mut config = cluster.configs[joiner].clone();
    config.cluster.r = 1;
    config.joiner.as_mut().unwrap().id = Some(77);
    cluster.kill(joiner);
    std::fs::remove_dir_all(&config.data).unwrap();
    cluster.write_config(&config);
    cluster.restart(joiner);
    let there = cluster.address(joiner).to_string();
    let (code, said) = cluster.admin(0, &["join", "n3", &there]);
    assert!(code == Some(1) && said.contains("is of another cluster than n0"), "{said}");
}

#[test]
fn bad_commands_are_refused_in_one_sentence() {
    let mut cluster = Cluster::start(3, 3, 2, 2);
    let joiner = cluster.start_joiner();
    cluster.kill(2);
    let (taken, free) = (cluster.address(2).to_string(), free_address().to_string());
    let there = cluster.address(joiner).to_string();
    for (arguments, expected) in [
        (&["leave", "n9"][..], "no member is called \"n9\"; the members are n0 n1 n2"),
        (&["leave", "n0"], "N is 3, which needs 3 members, not 2"),
        (&["weight", "n0", "0"], "member \"n0\" has weight 0"),
        (&["join", "n0", &free, "--id", "9"], "n0 is a member already"),
        (&["join", "n9", &free], "no node answers at"),
        (&["join", "n9", &there], "is called n3, not n9"),
        (&["join", "n9", &there, "--id", "9"], "is called n3, not n9"),
        (&["join", "n3", &there, "--id", "9"], "not 9; leave --id out"),
        (&["replace", "n1", "n3", &there, "--id", "9"], "not 9; leave --id out"),
        (&["join", "n9", &taken, "--id", "9"], "n2 and n9 would both have the address"),
        (&["join", "n9", &free, "--id", "1"], "1 is the id of n1 already"),
        (&["address", "n0", &free], "start n0 there first"),
        (&["address", "n0", &there], "is n3, not n0; correct one of them"),
        (&["commit"], "nothing is staged at n0"),
        (&["plan"], "nothing is staged at n0"),
        (&["down", "n1"], "no change is under way, so nobody waits for n1"),
    ] {
        let (code, said) = cluster.admin(0, arguments);
        assert_eq!(code, Some(1), "{arguments:?}: {said}");
        assert!(said.starts_with("error: ") && said.contains(expected), "{arguments:?}: {said}");
    }
    cluster.restart(2);
    let (code, said) = cluster.admin(0, &["commit", "--json"]);
    assert!(code == Some(1) && said.starts_with("{\"error\":\"nothing is staged at n0;"), "{said}");
    assert_eq!(cluster.admin(0, &["join", "n9", "nowhere"]).0, Some(64));
    assert_eq!(cluster.admin(0, &["address", "n0", "127.0.0.1:0"]).0, Some(64));
    // `commit` must fail if the operator gives a different plan than the one that was prepared
    // (staged). A staged plan can also be discarded.
    cluster.obeyed(0, &["weight", "n0", "2"]);
    let (_, said) = cluster.admin(0, &["commit", "0badc0de"]);
    assert!(said.contains("not 0badc0de; look at it with"), "{said}");
    let plan = cluster.obeyed(0, &["plan", "--json"]);
    let changes = "\"changes\":[{\"after\":{\"address\":";
    assert!(plan.contains(changes) && plan.contains("\"moves\":["), "{plan}");
    let staged = "staged already; see `dynamo admin plan`";
    cluster.obeyed(0, &["join", "n3", &there]);
    assert!(cluster.admin(0, &["join", "n3", &there]).1.contains(staged));
    assert!(cluster.obeyed(0, &["clear"]).contains("the plan is dropped"));
    assert_eq!(cluster.obeyed(0, &["clear"]), "nothing is staged\n");
    assert_eq!(cluster.admin(0, &["commit"]).0, Some(1));
    // A cluster is identified by its initial members. A node whose configuration file lists
    // different ones belongs to a different cluster.
    let mut config = cluster.configs[joiner].clone();
    let mine = config.joiner.take().unwrap();
    let (name, address) = (mine.name, mine.address);
    config.node = name.clone();
    config.nodes.push(MemberConfig { name, id: 3, address, weight: 1, zone: None });
    cluster.kill(joiner);
    std::fs::remove_dir_all(&config.data).unwrap();
    cluster.write_config(&config);
    cluster.restart(joiner);
    let (code, said) = cluster.admin(joiner, &["ping"]);
    assert!(code == Some(1) && said.matches("from another cluster").count() == 3, "{said}");
    for verb in ["status", "ping", "ring", "transfers", "hints"] {
        let said = cluster.obeyed(0, &[verb, "--json"]);
        assert!(said.starts_with('{') && said.ends_with("}\n"), "{verb}: {said}");
    }
}

/// Runs `count` clients against all nodes while the closure `what` runs. Returns the clients'
/// results.
fn under_load(cluster: &mut Cluster, count: usize, what: impl FnOnce(&mut Cluster)) -> Vec<Done> {
    let stop = Arc::new(AtomicBool::new(false));
    let clients: Vec<_> = (0..count)
        .map(|me| {
            let (nodes, stop) = (cluster.addresses(), stop.clone());
            thread::spawn(move || work(me, nodes, &stop))
        })
        .collect();
    what(cluster);
    stop.store(true, Ordering::SeqCst);
    clients.into_iter().map(|client| client.join().unwrap()).collect()
}

/// Restarts all nodes with these injected faults.
fn suffer(cluster: &mut Cluster, faults: Option<FaultConfig>) {
    for node in 0..cluster.configs.len() {
        cluster.kill(node);
        cluster.configs[node].faults = faults.clone();
        cluster.write_config(&cluster.configs[node]);
        cluster.restart(node);
    }
}

/// Kills each node once during a membership change, and restarts it.
fn storm(rounds: u64, faults: Option<FaultConfig>) {
    let mut cluster = Cluster::start(4, 3, 2, 2);
    load_ballast(&cluster, 4);
    suffer(&mut cluster, faults.clone());
    let joiner = cluster.start_joiner();
    let address = cluster.address(joiner).to_string();
    let all = under_load(&mut cluster, 3, |cluster| {
        let mut version = 0;
        for round in 0..rounds {
            for victim in 0..5 {
                // Send the command to a member that stays up in this round, and stays in the
                // cluster.
                let asked = if victim == 0 { 1 } else { 0 };
                // Before n4 joins again, wait until it has no hints. If it was restarted while it
                // was leaving, it still holds its old copies as hints, and must hand them off
                // first.
                let may_join = || cluster.members(joiner).hints.is_empty();
                wait_until("the former member's handoff", || version % 2 == 1 || may_join());
                match version % 2 {
                    0 => cluster.obeyed(asked, &["join", "n4", &address]),
                    _ => cluster.obeyed(asked, &["leave", "n4"]),
                };
                cluster.obeyed(asked, &["commit"]);
                let started = Instant::now();
                sleep(Duration::from_millis(150 * round + 20 * victim as u64));
                cluster.kill(victim);
                sleep(Duration::from_millis(400));
                cluster.restart(victim);
                version += 1;
                await_layout(cluster, &[0, 1, 2, 3, 4], version);
                println!("layout {version} after {:.1?}, n{victim} killed", started.elapsed());
            }
        }
    });
    suffer(&mut cluster, None);
    assert_nothing_lost(&cluster, &[0, 1, 2, 3], &all);
    // Every read must get an answer, unless the test injects faults that lose datagrams.
    assert!(faults.is_some() || all.iter().all(|done| done.unanswered.is_empty()));
}

#[test]
#[ignore = "takes a minute"]
fn no_write_is_lost_if_a_node_is_killed_during_a_change() {
    storm(6, None);
}

#[test]
#[ignore = "takes minutes"]
fn no_write_is_lost_during_changes_over_a_bad_network() {
    let odds = 0.1;
    let some = FaultConfig { loss: odds, duplicate: odds, reorder: odds, ..FaultConfig::default() };
    storm(1, Some(some));
}

/// Tests a join under the paper's partitioning strategies 1 and 2, in which random tokens decide
/// who owns a key.
#[test]
#[ignore = "slow: `.ci/run slow` runs it"]
fn clusters_with_random_tokens_grow() {
    let (tokens, partitions) = (8, 64);
    for strategy in [
        Strategy::RandomTokens { tokens },
        Strategy::RandomTokensEqualPartitions { tokens, partitions },
    ] {
        let settings = Settings { strategy, ..Settings::new(3, 2, 2) };
        let mut cluster = Cluster::start_with(3, settings);
        load_ballast(&cluster, 3);
        let joiner = cluster.start_joiner();
        cluster.obeyed(0, &["join", "n3", &cluster.address(joiner).to_string()]);
        cluster.obeyed(0, &["commit", "--wait"]);
        await_layout(&cluster, &[0, 1, 2, 3], 1);
        load_ballast(&cluster, 3);
        for digests in [Digests::Objects, Digests::Roots] {
            wait_until(&format!("the copies agree under {strategy:?} by {digests:?}"), || {
                let all: Vec<_> = (0..4).map(|node| cluster.examine(node, digests)).collect();
                disagreements(&all).is_empty()
            });
        }
        let exchanged = || -> u64 {
            (0..4).filter_map(|n| cluster.status(n).counters.get("exchanged").copied()).sum()
        };
        let before = exchanged();
        sleep(Duration::from_secs(8));
        assert_eq!(exchanged(), before, "copies that agree are not exchanged ({strategy:?})");
    }
}
