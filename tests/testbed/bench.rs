//! Tests that `dynamo bench` really performs the operations that it reports.

use crate::client::redis_gateway::gateway;
use crate::support::{Cluster, DYNAMO, Running, free_tcp_address, patient, wait_until};
use serde_json::Value;
use std::process::{Command, Stdio};

/// Runs `dynamo bench` briefly at a fixed request rate. Returns the kinds of operation that it ran,
/// and the number of successful inserts.
fn bench(cluster: &Cluster, flags: &str) -> (String, usize) {
    let said = cluster
        .succeeds(&format!("bench --json --keys 30 --clients 4 --rate 1000 --seconds 0.1 {flags}"));
    let all = serde_json::from_str::<Value>(&said).unwrap()["operations"].take();
    let count = |it: &Value| it["succeeded"].as_u64().unwrap_or(0) as usize;
    assert_eq!(all.as_object().unwrap().values().map(count).sum::<usize>(), 100, "{said}");
    (Vec::from_iter(all.as_object().unwrap().keys().cloned()).join(" "), count(&all["insert"]))
}

#[test]
fn each_workload_has_its_operations() {
    let (mut cluster, mut keys) = (Cluster::start_plan(&patient(3)), 30);
    let (_gateway, address) = gateway(&cluster, "");
    for (flags, expected) in [
        ("a --plot plot.svg", "read update"),
        ("b --distribution hotspot", "read update"),
        ("c --partition-aware", "read"),
        ("d", "insert read"),
        ("e", "insert scan"),
        ("f", "read read-modify-write"),
        (&format!("insert --redis {address}"), "insert"),
    ] {
        let (operations, inserts) = bench(&cluster, &format!("--workload {flags}"));
        keys += inserts;
        assert_eq!((&*operations, cluster.succeeds("keys").lines().count()), (expected, keys));
    }
    assert!(std::fs::read_to_string(cluster.folder().join("plot.svg")).unwrap().contains("update"));
    let said = cluster
        .exits(1, &format!("bench --redis {address} --wait 1 --no-fill --rate 100 --seconds 0.2"));
    assert!(said.contains("one of the failures: ERR unknown command"), "{said}");
    (0..3).for_each(|node| cluster.kill(node));
    assert!(cluster.exits(1, "bench").contains("too few nodes answer"));
}

#[test]
fn the_clients_are_spread_over_the_nodes_that_answer() {
    let cluster = Cluster::start_plan(&patient(3));
    let silent = [(); 2].map(|()| std::net::UdpSocket::bind("127.0.0.1:0").unwrap());
    let nodes = silent.iter().map(|it| it.local_addr().unwrap()).chain(cluster.addresses());
    let nodes = Vec::from_iter(nodes.map(|it| it.to_string())).join(",");
    wait_until("the nodes coordinate similar shares of the puts", || {
        let puts = || [0, 1, 2].map(|node| cluster.counter(node, "fresh-epoch"));
        let before = puts();
        cluster
            .succeeds(&format!("bench --workload insert --clients 15 --seconds 1 --node {nodes}"));
        let after = puts();
        let mut shares = [0, 1, 2].map(|node| after[node] - before[node]);
        shares.sort_unstable();
        2 * shares[2] < 3 * shares[0]
    });
}

#[test]
#[ignore = "needs jq and a Redis server"]
fn installed_redis_is_compared() {
    let short = [("CLIENTS", "2"), ("ROUNDS", "1"), ("TURN", "0.2")];
    let output = Command::new("benches/redis.sh").arg(DYNAMO).envs(short).output().unwrap();
    let said = String::from_utf8_lossy(&output.stdout);
    assert!(output.status.success() && said.contains("2 clients: "), "{output:?}");
    let [ours, redis, ratio] = ["2 clients: ", "Redis ", "ratio "].map(|label| {
        let rest = said.split_once(label).unwrap().1;
        rest.split(['/', ' ']).next().unwrap().parse::<f64>().unwrap()
    });
    assert!(ours > 0.0 && redis > 0.0 && (ours / redis - ratio).abs() < 0.006, "{said}");
}

#[test]
#[ignore = "needs etcd"]
fn installed_etcd_is_measured() {
    let (cluster, address) = (Cluster::start(1, 1, 1, 1), free_tcp_address());
    let [url, peers] = [address, free_tcp_address()].map(|it| format!("http://{it}"));
    let mut etcd = Command::new("etcd");
    etcd.args([
        "--listen-client-urls",
        &url,
        "--advertise-client-urls",
        &url,
        "--listen-peer-urls",
        &peers,
    ]);
    etcd.args(["--max-request-bytes", "10000"]).current_dir(cluster.folder()).stderr(Stdio::null());
    let _etcd = Running(etcd.spawn().unwrap());
    let short = format!("bench --etcd {address} --keys 1 --seconds 0.01");
    wait_until("etcd", || cluster.command(&short).output().unwrap().status.success());
    assert_eq!(
        bench(&cluster, &format!("--etcd {address} --workload e --value-bytes 5000")).0,
        "insert scan"
    );
    assert!(cluster.exits(1, &format!("{short} --value-bytes 16000")).contains("etcd refuses"));
}

#[test]
#[ignore = "needs jq and GNU time"]
fn installed_tools_run_the_script_of_the_report() {
    let short =
        [("DYNAMO", DYNAMO), ("KEYS", "500"), ("TURN", "0.1"), ("TURNS", "1"), ("LOAD", "5")];
    let output = Command::new("benches/operations.sh").envs(short).output().unwrap();
    let said = String::from_utf8_lossy(&output.stdout);
    let is_equal = said.contains("equal, 500 of 500 keys, 50 with");
    assert!(output.status.success() && is_equal, "{output:?}");
    let is_twin = |line: &&str| line.starts_with("its twin") && line.contains("read p50");
    assert_eq!(said.lines().filter(is_twin).count(), 3, "{said}");
}
