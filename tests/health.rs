//! What nodes and `dynamo status` say about the health of a cluster.

use crate::support::{Cluster, free_tcp_address, patient, wait_until};
use dynamo_node::local::Plan;
use dynamo_protocol::versions::Versioning;
use dynamo_shell::counters::Counters;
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

/// The status code and the body of the answer to a request such as `GET /readyz`.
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

/// The sources in `folder` without their tests.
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
    let all = sources(&root.join("shell")) + &sources(&root.join("node"));
    let notes = fs::read_to_string(root.join("shell/counters.rs")).unwrap();
    let zeros = Counters::zeros();
    for (text, before) in [(&all, ".count(\""), (&all, ".add(\""), (&notes, " => \"")] {
        for name in text.split(before).skip(1).filter_map(|rest| rest.split('"').next()) {
            let exists = name.starts_with("faults-") || zeros.iter().any(|(it, _)| it == name);
            assert!(exists, "add {name} to OF_A_NODE in src/shell/counters.rs");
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
}
