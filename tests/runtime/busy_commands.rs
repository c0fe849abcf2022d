//! Tests on real nodes that operator commands, such as `status --wait` and `export`, finish
//! although clients keep writing.

use crate::client::redis_gateway::{Line, gateway};
use crate::support::{Cluster, Running, patient, wait_until};
use dynamo_protocol::ring::Ring;
use dynamo_protocol::settings::Settings;
use dynamo_udp::local::Plan;
use std::fs;
use std::io::{BufRead as _, BufReader};
use std::process::Stdio;

#[test]
fn a_cluster_with_a_hot_key_is_whole() {
    // With W=1, a put is acknowledged before the other replicas have it. Under this load, some
    // write is therefore always on its way to them.
    let plan = Plan { cluster: Settings::new(3, 1, 1), ..patient(3) };
    let cluster = Cluster::start_changed(&plan, &|cluster| {
        for config in &mut cluster.configs {
            config.faults = Some(toml::from_str("latency = { constant = 50 }").unwrap());
        }
    });
    let mut load = cluster.command("bench --workload a --keys 1 --rate 200 --seconds 600");
    let mut load = Running(load.stderr(Stdio::null()).spawn().unwrap());
    wait_until("the load", || cluster.counter(0, "received") > 500);
    cluster.succeeds("status --wait 60");
    cluster.succeeds("status --deep --wait 60");
    assert_eq!(load.0.try_wait().unwrap(), None);
}

#[test]
fn keys_and_export_do_not_chase_new_keys() {
    let cluster = Cluster::start_plan(&patient(3));
    // Use keys of 900 bytes, so that one page of output fills the pipe. The command then blocks
    // until the test reads, and the test can add new keys in the middle of the scan.
    let import = |prefix: String| {
        let line = |key| format!("{{\"key\":\"{prefix}{key:0900}\",\"values\":[\"v\"]}}\n");
        fs::write(cluster.folder().join("in"), String::from_iter((0..300).map(line))).unwrap();
        cluster.succeeds("import in --timeout-ms 60000");
    };
    for (prefix, verb, lines) in [("a", "keys", 300), ("b", "export -", 302)] {
        import(format!("{prefix}1"));
        let mut command = cluster.command(&format!("{verb} --prefix {prefix} --timeout-ms 60000"));
        let mut running = Running(command.stdout(Stdio::piped()).spawn().unwrap());
        let mut output = BufReader::new(running.0.stdout.take().unwrap());
        output.fill_buf().unwrap();
        import(format!("{prefix}2"));
        assert_eq!(output.lines().count(), lines, "{verb}");
    }
}

#[test]
fn a_scan_omits_a_new_key_but_not_a_hint_that_becomes_a_new_object() {
    let plan = Plan { nodes: 2, request_timeout_ms: 200, ..Plan::default() };
    let mut cluster = Cluster::start_plan(&Plan { cluster: Settings::new(1, 1, 1), ..plan });
    let ring = Ring::new(cluster.members(0).membership.current());
    let is_of_n1 = |key: &String| ring.preference_list(&key.as_str().into()).primaries()[0].0 == 1;
    let keys = Vec::from_iter((100..).map(|key| format!("k{key}")).filter(is_of_n1).take(4));
    let put = |cluster: &Cluster, node, key: &str| {
        wait_until("a put", || cluster.client(node).put(&key.into(), "v".into(), None).is_ok());
    };
    let restart_fallback = |cluster: &mut Cluster, handoff| {
        cluster.stop(0);
        cluster.configs[0].cluster.handoff = handoff;
        cluster.write_config(&cluster.configs[0]);
        cluster.restart(0);
    };
    restart_fallback(&mut cluster, false);
    cluster.stop(1);
    keys[..3].iter().for_each(|key| put(&cluster, 0, key));
    cluster.restart(1);

    let (_gateway, address) = gateway(&cluster, "");
    let mut line = Line::to(address);
    let page = line.ask("SCAN 0 COUNT 1");
    let cursor = page.strip_suffix(&format!(" {}", keys[0])).expect(&page);
    assert_eq!(cluster.status(0).hints, 3);
    restart_fallback(&mut cluster, true);
    wait_until("the handoff", || cluster.status(0).hints == 0);
    put(&cluster, 1, &keys[3]);
    assert_eq!(line.ask(&format!("SCAN {cursor}")), format!("0 {} {}", keys[1], keys[2]));
}
