//! Tests how nodes and `dynamo status` report the health of a cluster.

use crate::support::{Cluster, free_tcp_address, patient, wait_until};
use dynamo_protocol::versions::Versioning;
use dynamo_transport::counters::Counters;
use dynamo_udp::local::Plan;
use serde_json::{Value, json};
use std::fs;
use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::path::Path;

/// A cluster whose nodes serve metrics.
fn monitored(plan: &Plan) -> Cluster {
    Cluster::start_changed(plan, &|cluster| {
        cluster.configs.iter_mut().for_each(|it| it.metrics = Some(free_tcp_address()));
    })
}

/// Sends an HTTP request such as `GET /readyz` to `node`. Returns the response's status code and
/// body.
fn http(cluster: &Cluster, node: usize, request: &str) -> String {
    let mut socket = TcpStream::connect(cluster.configs[node].metrics.unwrap()).unwrap();
    socket.write_all(format!("{request} HTTP/1.1\r\n\r\n").as_bytes()).unwrap();
    let mut text = String::new();
    socket.read_to_string(&mut text).unwrap();
    let (head, body) = text.split_once("\r\n\r\n").unwrap();
    format!("{} {body}", &head[9..12])
}

fn metric(cluster: &Cluster, node: usize, name: &str) -> Option<u64> {
    let (text, name) = (http(cluster, node, "GET /metrics"), format!("dynamo_{name} "));
    text.lines().find_map(|line| line.strip_prefix(&name)?.parse().ok())
}

#[test]
fn a_port_on_loopback_refuses_the_names_of_other_sites() {
    let cluster = monitored(&patient(3));
    for (host, code) in [("localhost:9", "200"), ("127.0.0.2:9", "200"), ("site.example:9", "403")]
    {
        let mut socket = TcpStream::connect(cluster.configs[0].metrics.unwrap()).unwrap();
        write!(socket, "GET /livez HTTP/1.1\r\nHost: {host}\r\n\r\n").unwrap();
        let text = std::io::read_to_string(socket).unwrap();
        assert_eq!(&text[9..12], code, "{host}");
    }
}

#[test]
fn metrics_have_keys_bytes_and_counters_from_zero() {
    let mut cluster = monitored(&patient(3));
    assert_eq!(http(&cluster, 0, "HEAD /livez"), "200 ");
    assert_eq!(metric(&cluster, 0, r#"events_total{event="journal-failed"}"#), Some(0));
    for key in ["a", "b", "b"] {
        cluster.client(0).put(&key.into(), "v".repeat(10_000).as_str().into(), None).unwrap();
    }
    cluster.stop(0);
    cluster.restart(0);
    wait_until("metrics", || metric(&cluster, 0, "keys") == Some(2));
    let [live, all, free] = ["disk_live_bytes", "disk_bytes", "disk_free_bytes"]
        .map(|name| metric(&cluster, 0, name).unwrap());
    assert!(30_000 < live && live + 10_000 < all && free > 0, "{live}, {all}, {free}");
}

/// Returns the text of the source files in `folder`, without their tests.
fn sources(folder: &Path) -> String {
    let read = |path: &Path| match path.file_name().unwrap().to_str().unwrap() {
        "tests" | "tests.rs" => String::new(),
        _ if path.is_dir() => sources(path),
        _ => fs::read_to_string(path).unwrap().split("mod tests {").next().unwrap().into(),
    };
    fs::read_dir(folder).unwrap().map(|entry| read(&entry.unwrap().path())).collect()
}

#[test]
fn every_counter_in_the_sources_exists_from_zero() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("src");
    let all = sources(&root.join("runtime")) + &sources(&root.join("transport"));
    let notes = fs::read_to_string(root.join("transport/counters.rs")).unwrap();
    let zeros = Counters::zeros();
    for (text, before) in [(&all, ".count(\""), (&all, ".add(\""), (&notes, " => \"")] {
        for name in text.split(before).skip(1).filter_map(|rest| rest.split('"').next()) {
            let exists = name.starts_with("faults-") || zeros.iter().any(|(it, _)| it == name);
            assert!(exists, "add {name} to OF_A_NODE in src/transport/counters.rs");
        }
    }
}

#[test]
fn a_context_outlives_a_restart_but_not_its_cluster() {
    let mut plan = patient(3);
    plan.cluster.versioning = Versioning::VectorClock { limit: None };
    let mut cluster = Cluster::start_plan(&plan);
    cluster.succeeds("put k old --no-context");
    cluster.succeeds("get k --context first");
    cluster.succeeds("get k --context second");
    (0..3).for_each(|node| _ = cluster.stop(node));
    (0..3).for_each(|node| cluster.spawn(node, &[]));
    assert!((0..3).all(|node| cluster.came_up(node)));
    let said = cluster.command("put k next --context first").output().unwrap().stderr;
    assert!(!String::from_utf8(said).unwrap().contains("another cluster"));

    (0..3).for_each(|node| cluster.kill(node));
    for node in 0..3 {
        fs::remove_dir_all(&cluster.configs[node].data).unwrap();
        cluster.spawn(node, &["--bootstrap"]);
    }
    assert!((0..3).all(|node| cluster.came_up(node)));
    let said = cluster.succeeds("put k new --context second");
    assert!(said.contains("another cluster") && said.contains("blind"), "{said}");
    // The key now has a value, so further writes with the other cluster's context must be refused.
    // They would be sent without a context, and with vector clocks that would replace the value.
    for (write, why) in
        [("put k newer", "the key has a value"), ("delete k", "the file of --context")]
    {
        let said = cluster.exits(1, &format!("{write} --context second"));
        assert!(said.contains(&format!("not applied: {why}")), "{said}");
    }
    assert_eq!(cluster.values(0, "k"), ["new"]);
    cluster.succeeds("get k --context second");
    cluster.succeeds("put k newer --context second");
}

#[test]
fn a_get_saves_its_context_over_no_other_kind_of_file() {
    let cluster = Cluster::start_plan(&patient(3));
    cluster.succeeds("put k value");
    let file = cluster.folder().join("notes");
    for content in ["my notes", r#"["a", "b", "c"]"#] {
        fs::write(&file, content).unwrap();
        let said = cluster.exits(64, "get k --context notes");
        assert!(said.contains("notes holds no context"), "{said}");
        assert_eq!(fs::read_to_string(&file).unwrap(), content);
    }

    // A script may name a blank file, and may use one file for several keys in turn.
    fs::write(&file, "\n").unwrap();
    cluster.exits(1, "get other --context notes");
    cluster.succeeds("get k --context notes");
    cluster.succeeds("put k next --context notes");
    assert_eq!(cluster.values(0, "k"), ["next"]);
}

/// Runs `dynamo status --json`, and returns the exit code and the parsed output.
fn status(cluster: &Cluster, flags: &str) -> (i32, Value) {
    let output = cluster.command(format!("status --json {flags}").trim()).output().unwrap();
    (output.status.code().unwrap(), serde_json::from_slice(&output.stdout).unwrap())
}

fn wait_until_whole(cluster: &Cluster) {
    assert!(cluster.succeeds("status --wait 60").contains("the cluster is whole"));
    let nodes = 0..cluster.configs.len();
    wait_until("whole", || nodes.clone().all(|node| metric(cluster, node, "whole") == Some(1)));
}

#[test]
fn a_cluster_is_not_whole_until_a_node_has_the_writes_that_it_missed() {
    let mut cluster = monitored(&patient(3));
    wait_until_whole(&cluster);

    cluster.kill(2);
    cluster.client(0).put(&"k".into(), "v".into(), None).unwrap();
    assert_eq!(status(&cluster, "--timeout-ms 200").0, 1);
    // Set a very long interval for anti-entropy, so that it never runs and the missed write is not
    // repaired.
    let restart_all = |cluster: &mut Cluster, exchange_ms| {
        for node in 0..3 {
            cluster.configs[node].exchange_ms = exchange_ms;
            cluster.write_config(&cluster.configs[node]);
            cluster.restart(node);
        }
    };
    (0..2).for_each(|node| cluster.kill(node));
    restart_all(&mut cluster, 600_000);
    wait_until("only the range differs", || {
        let (code, object) = status(&cluster, "");
        assert_ne!(code, 0, "{object}");
        code == 2 && object["reasons"] == json!(["the replicas of 1 ranges differ"])
    });
    assert_eq!(metric(&cluster, 2, "whole"), Some(0));

    (0..3).for_each(|node| cluster.kill(node));
    restart_all(&mut cluster, 200);
    wait_until_whole(&cluster);
    assert_eq!(metric(&cluster, 2, "keys"), Some(1));
}

#[test]
fn a_node_that_rebuilds_its_trees_is_not_compared() {
    let mut cluster = monitored(&patient(3));
    let lines = (0..200).map(|key| format!("{{\"key\":\"{key}\",\"values\":[\"v\"]}}\n"));
    fs::write(cluster.folder().join("keys"), lines.collect::<String>()).unwrap();
    cluster.succeeds("import keys");
    wait_until_whole(&cluster);
    cluster.stop(0);
    // A restarted node adds its keys to its Merkle trees in batches. With this long pause between
    // batches, it adds only the first batch, and the trees stay incomplete.
    cluster.configs[0].settle_ms = 600_000;
    cluster.write_config(&cluster.configs[0]);
    cluster.restart(0);
    wait_until("the trees are the only reason", || {
        let (code, object) = status(&cluster, "");
        assert!(code != 0 && object["ranges-that-differ"].as_u64().unwrap_or(0) == 0, "{object}");
        object["reasons"] == json!([format!("{} rebuilds its Merkle trees", cluster.address(0))])
    });
    assert_eq!(metric(&cluster, 0, "whole"), Some(0));
    wait_until("n1 distrusts the copies of n0", || metric(&cluster, 1, "whole") == Some(0));
    cluster.succeeds("status --deep --wait 60");
}

#[test]
fn a_node_that_reaches_no_quorum_is_not_ready() {
    let mut cluster = monitored(&patient(3));
    wait_until_whole(&cluster);
    (1..3).for_each(|node| cluster.kill(node));
    wait_until("n0 is cut off", || http(&cluster, 0, "GET /readyz") == "503 cut off\n");
    assert_eq!(http(&cluster, 0, "GET /livez"), "200 ok\n");
    assert_eq!(metric(&cluster, 0, "whole"), Some(0));
    let (code, object) = status(&cluster, &format!("--node {}", cluster.address(0)));
    assert_eq!((code, &object["nodes"][0]["state"]), (1, &json!("cut-off")));
    (1..3).for_each(|node| cluster.restart(node));
    wait_until_whole(&cluster);
}

#[test]
fn a_node_that_nobody_hears_is_not_ready() {
    let mut cluster = monitored(&patient(3));
    let deaf = dynamo_udp::faults::Partition {
        from_ms: 0,
        until_ms: 1 << 30,
        others: vec![cluster.address(2)],
    };
    for node in 0..2 {
        cluster.stop(node);
        cluster.configs[node].faults.get_or_insert_default().partitions = vec![deaf.clone()];
        cluster.configs[node].exchange_ms = 20;
        cluster.write_config(&cluster.configs[node]);
        cluster.restart(node);
    }
    wait_until("n2 is cut off", || http(&cluster, 2, "GET /readyz") == "503 cut off\n");
    let received = cluster.counter(2, "received");
    wait_until("n2 has heard the others", || {
        assert_eq!(http(&cluster, 2, "GET /readyz"), "503 cut off\n");
        cluster.counter(2, "received") > received + 50
    });
}
