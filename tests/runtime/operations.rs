//! Tests the features that an operator relies on: metrics, health probes, logs, fairness between
//! clients, and rolling upgrades.

use crate::support::{Cluster, DYNAMO, PATIENCE, Signal, free_tcp_address, patient, wait_until};
use dynamo_client::wire::caller::Caller;
use dynamo_protocol::ids::{ClientId, RequestId};
use dynamo_protocol::message::{Answer, Operation, Refusal, Request};
use dynamo_protocol::settings::Settings;
use dynamo_server::admission::MAX_ALLOWANCE;
use dynamo_transport::codec::Frame;
use dynamo_transport::status::disagreements;
use dynamo_udp::client::{Key, Read};
use dynamo_udp::local::Plan;
use serde_json::Value;
use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::time::Instant;

fn http(cluster: &Cluster, path: &str) -> String {
    let (mut socket, mut text) =
        (TcpStream::connect(cluster.configs[0].metrics.unwrap()).unwrap(), String::new());
    let _ = socket.write_all(format!("GET {path} HTTP/1.1\r\n\r\n").as_bytes());
    let _ = socket.read_to_string(&mut text);
    text.split_once("\r\n\r\n")
        .map_or("closed".into(), |(head, body)| format!("{} {body}", &head[9..12]))
}

#[test]
fn metrics_and_probes_say_how_a_node_is() {
    let mut cluster =
        Cluster::start_changed(&patient(3), &|it| it.configs[0].metrics = Some(free_tcp_address()));
    cluster.client(0).put(&"private".into(), "v".into(), None).unwrap();
    cluster.client(0).put(&Key(vec![0; 1025]), "v".into(), None).unwrap_err();
    let metrics = http(&cluster, "/metrics");
    for line in [
        "dynamo_ready 1",
        r#"dynamo_requests_total{operation="put",result="ok"} 1"#,
        r#"dynamo_requests_total{operation="put",result="refused"} 1"#,
        r#"dynamo_request_duration_seconds_bucket{operation="put",le="+Inf"} 1"#,
        r#"dynamo_request_duration_seconds_count{operation="get"} 0"#,
    ] {
        assert!(
            metrics.lines().any(|it| it == line) && !metrics.contains("private"),
            "{line}: {metrics}"
        );
    }
    let dashboard: Value =
        serde_json::from_str(include_str!("../../deploy/grafana/dynamo.json")).unwrap();
    for panel in dashboard["panels"].as_array().unwrap() {
        let query = panel["targets"][0]["expr"].as_str().unwrap();
        let name = query.split(['(', '{']).find(|it| it.starts_with("dynamo_")).unwrap();
        assert!(metrics.lines().any(|line| line.split([' ', '{']).next() == Some(name)), "{name}");
    }
    let silent =
        [(); 200].map(|()| TcpStream::connect(cluster.configs[0].metrics.unwrap()).unwrap());
    assert_eq!(cluster.values(0, "private"), ["v"]);
    wait_until("silent connections are closed", || http(&cluster, "/readyz") == "200 ok\n");
    drop(silent);
    (0..2).for_each(|node| cluster.kill(node));
    std::fs::remove_dir_all(&cluster.configs[0].data).unwrap();
    cluster.spawn(0, &["--json"]);
    assert!(cluster.came_up(0));
    assert_eq!(
        ["/livez", "/readyz"].map(|path| http(&cluster, path)),
        ["200 ok\n", "503 refilling\n"]
    );
    cluster.signal(0, Signal::TERM);
    assert_eq!(cluster.ended(0), Some(0));
    let log: Vec<Value> =
        cluster.log(0).lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    assert!(log[0]["level"] == "WARN" && log[log.len() - 1]["message"] == "ended", "{log:?}");
}

#[test]
fn a_greedy_client_hears_busy_and_another_is_served() {
    let plan = Plan {
        nodes: 2,
        request_timeout_ms: 600_000,
        cluster: Settings::new(2, 2, 1),
        ..Plan::default()
    };
    let mut cluster = Cluster::start_plan(&plan);
    // Kill one of the two nodes. With R=2, every get then stays pending.
    cluster.kill(1);
    let (node, mut greedy) = (cluster.address(0), Caller::towards(cluster.address(0)).unwrap());
    for number in 0..=MAX_ALLOWANCE as u64 {
        greedy.ping(node, PATIENCE).unwrap().unwrap();
        let id = RequestId { client: ClientId(number), sequence: 1 };
        let request = Request { id, key: "hot".into(), operation: Operation::Get, quorum: None };
        greedy.send(node, &Frame::Request(request)).unwrap();
    }
    let reply = greedy.receive(Instant::now() + PATIENCE).unwrap().unwrap().1;
    assert!(
        matches!(reply, Frame::Reply { answer: Answer::Refused(Refusal::Busy), .. }),
        "{reply:?}"
    );
    assert_eq!(cluster.counter(0, "refused-busy"), 1);
    cluster.client(0).put(&"cold".into(), "v".into(), None).unwrap();
}

#[test]
#[ignore = "needs the program of the last release in DYNAMO_RELEASED, which .ci/released builds"]
fn installed_release_serves_beside_this_version() {
    let released = std::env::var("DYNAMO_RELEASED").unwrap();
    // Set W = N, so that every put needs nodes of both the old and the new program version.
    let plan = Plan { cluster: Settings::new(3, 3, 3), ..patient(3) };
    let mut cluster = Cluster::start_changed(&plan, &|it| it.program = (&released).into());
    cluster.program = DYNAMO.into();
    let (mut keys, value) = (Vec::new(), "v".repeat(5000));
    for upgraded in 0..=3 {
        for node in 0..3 {
            let key = format!("{upgraded}-{node}");
            let mut old_client = std::process::Command::new(&released);
            old_client.args([
                "put",
                &key,
                "old",
                "--no-context",
                "--node",
                &cluster.address(node).to_string(),
            ]);
            let output = old_client.output().unwrap();
            assert!(output.status.success(), "{key}: {output:?}");
            cluster.client(node).put(&Key::from(&*key), value.as_str().into(), None).unwrap();
            keys.push(key);
            keys.iter().for_each(|key| assert_eq!(cluster.values(node, key), ["old", &value]));
        }
        assert_eq!(disagreements(&[0, 1, 2].map(|node| cluster.status(node))), []);
        if upgraded < 3 {
            cluster.stop(upgraded);
            cluster.restart(upgraded);
            // Wait until a get with R=N succeeds, which shows that no node drops messages any more.
            // After a start, a node drops a neighbour's messages until the neighbour confirms that
            // the node's disk is not an old backup.
            let reads =
                |node| matches!(cluster.client(node).get(&"0-0".into()), Ok(Read::Found { .. }));
            wait_until("all nodes hear each other", || (0..3).all(reads));
        }
    }
}

#[test]
#[ignore = "needs the program of the last release in DYNAMO_RELEASED, which .ci/released builds"]
fn installed_release_serves_a_running_client_after_an_upgrade_and_a_downgrade() {
    let released = std::env::var("DYNAMO_RELEASED").unwrap();
    let plan = Plan { cluster: Settings::new(3, 1, 3), ..patient(3) };
    let mut cluster = Cluster::start_changed(&plan, &|it| it.program = (&released).into());
    let mut clients = [cluster.client(0), cluster.client(1)];
    for (node, program) in [(0, DYNAMO), (1, DYNAMO), (0, &released)] {
        cluster.kill(node);
        if program == released {
            std::fs::remove_dir_all(&cluster.configs[node].data).unwrap();
        }
        cluster.program = program.into();
        cluster.restart(node);
        for client in &mut clients {
            let key = || Key(rand::random::<[u8; 8]>().into());
            wait_until("a put", || client.put(&key(), "v".into(), None).is_ok());
        }
    }
}

#[test]
#[ignore = "needs the program of the last release in DYNAMO_RELEASED, which .ci/released builds"]
fn installed_release_serves_in_a_join_with_this_version() {
    let released = std::env::var("DYNAMO_RELEASED").unwrap();
    let mut cluster = Cluster::start_changed(&patient(3), &|it| it.program = (&released).into());
    let keys = Vec::from_iter((0..20).map(|key| key.to_string()));
    for key in &keys {
        cluster.client(0).put(&Key::from(&**key), "v".into(), None).unwrap();
    }
    // First a node of this version joins members of the last release. Then a node of the last
    // release joins, with the admin commands sent to the node of this version.
    for (version, program, contact) in [(1, DYNAMO, 0), (2, &released, 3)] {
        cluster.program = program.into();
        let new = cluster.start_joiner();
        cluster.obeyed(contact, &["join", &format!("n{new}"), &cluster.address(new).to_string()]);
        cluster.obeyed(contact, &["commit"]);
        wait_until("the join ends", || cluster.are_in_layout(&Vec::from_iter(0..=new), version));
        keys.iter().for_each(|key| assert_eq!(cluster.values(new, key), ["v"]));
    }
}

#[test]
fn a_blind_write_claims_to_replace_nothing_only_with_dotted_versions() {
    use dynamo_protocol::versions::Versioning::{Dotted, LastWriterWins, VectorClock};
    for versioning in [Dotted, LastWriterWins, VectorClock { limit: None }] {
        let cluster = Cluster::start_with(1, Settings { versioning, ..Settings::new(1, 1, 1) });
        cluster.succeeds("put k old");
        let put = cluster.succeeds("put k new");
        let is_kept = cluster.values(0, "k").contains(&"old".to_string());
        assert_eq!([is_kept, put.contains("nothing")], [versioning == Dotted; 2], "{put}");
    }
}
