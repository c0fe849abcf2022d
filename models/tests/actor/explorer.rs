//! Tests that the library behind `dynamo explore` reports every failure. `tests/checker/explore.rs` and
//! `tests/browser/` test the web page.

use dynamo_models::check::Check;
use dynamo_models::cluster_model::ClusterModel;
use dynamo_models::scenario::Scenario;
use dynamo_models::stateright::{ActorCluster, Explorer, listen};
use dynamo_protocol::door::Input;
use std::io::Write;
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::thread;
use std::time::Duration;

const ONE_COPY: &str = r#"
format = 1
title = "One copy"
cluster = { nodes = 1, n = 1, r = 1, w = 1, quorum = "strict", anti-entropy = "off" }
client = [{ steps = ["put k@0"] }]
expect = { durable-f = "refuted" }
"#;

/// Sends a request as soon as the server listens.
fn ask(address: SocketAddr, path: &str) -> TcpStream {
    let connects = |_| {
        thread::sleep(Duration::from_millis(5));
        TcpStream::connect(address).ok()
    };
    let mut page = (0..6_000).find_map(connects).expect("it listens");
    write!(page, "GET {path} HTTP/1.0\r\nHost: {address}\r\n\r\n").expect("a request");
    page
}

#[test]
fn a_counterexample_that_the_encoding_cannot_take_is_an_error() {
    let scenario = Scenario::parse(ONE_COPY, "one copy").expect("a scenario");
    let report = Check::new(&scenario).run().expect("a report");
    assert!(Explorer::new(&report, |same| same).expect("a page").path().ends_with("#/steps/1/0"));
    let other = |_| {
        let scenario = Scenario::parse(&ONE_COPY.replace("put k", "get k"), "no put");
        ClusterModel::new(&scenario.expect("a scenario")).expect("a model")
    };
    let error = Explorer::new(&report, other).err().expect("it has no put");
    assert!(error.to_string().contains("`c0 asks n0: put k=v1 blind` is not among"), "{error}");
}

#[test]
fn the_properties_and_goals_of_a_user_are_listed() {
    let scenario = ONE_COPY.replace("durable-f = \"refuted\"", "no-lost-write = \"holds\"");
    let scenario = Scenario::parse(&scenario, "one copy").expect("a scenario");
    let check = Check::new(&scenario).sometimes("begins", |_| true).always("never", |_| false);
    let explorer =
        Explorer::new(&check.run().expect("a report"), ActorCluster::new).expect("a page");
    assert_eq!(explorer.summary(), "never is refuted after 0 actions");
    let listener = listen(([127, 0, 0, 1], 0).into()).expect("a free port");
    let address = listener.local_addr().expect("an address");
    thread::spawn(move || explorer.serve(listener));
    let get = |path| std::io::read_to_string(ask(address, path)).expect("an answer");
    let status = get("/.status");
    for line in [r#"["Sometimes","begins","1","#, r#"["Always","never","2","#] {
        assert!(status.contains(line), "{status}");
    }
    assert!(get("/.states").contains("never is false here"));
}

#[test]
fn the_run_to_a_panic_of_a_variant_is_served() {
    let scenario = Scenario::parse(ONE_COPY, "one copy").expect("a scenario");
    let check = Check::new(&scenario).variant(|node, input| {
        assert!(!matches!(input, Input::Client { .. }), "a mistake in the variant");
        node.handle(input)
    });
    let explorer =
        Explorer::new(&check.run().expect("a report"), ActorCluster::new).expect("a page");
    let steps = explorer.path().split_once("#/steps").expect("a run").1.to_owned();
    let listener = listen(([127, 0, 0, 1], 0).into()).expect("a free port");
    let address = listener.local_addr().expect("an address");
    thread::spawn(move || explorer.serve(listener));
    let answer = |path: &str| std::io::read_to_string(ask(address, path)).expect("an answer");
    let diagram = answer(&format!("/.diagram{steps}"));
    assert!(diagram.contains("a mistake in the variant"), "{diagram}");
    assert!(answer("/.status?another").starts_with("HTTP/1.1 409"));
}

#[test]
fn a_taken_port_is_an_error() {
    let taken = TcpListener::bind("127.0.0.1:0").expect("a free port");
    let address = taken.local_addr().expect("an address");
    let error = listen(address).expect_err("it is taken");
    assert!(error.to_string().contains(&address.to_string()), "{error}");
}
