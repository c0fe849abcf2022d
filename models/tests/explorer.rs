//! Tests that the library behind `dynamo explore` reports every failure. `tests/explore_cli.rs` and
//! `tests/browser/` test the web page.

#![expect(deprecated, reason = "these tests also show that the released `explore::Space` works")]

use dynamo_models::check::Check;
use dynamo_models::cluster_model::{ClusterModel, Violated};
use dynamo_models::explore::{Marks, Space};
use dynamo_models::scenario::Scenario;
use dynamo_models::stateright::{
    ActorCluster, EXPLORE_EVERYTHING, Explorable, Explorer, ExplorerError, free_address, listen,
    serve,
};
use stateright::{Model, Property};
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

/// A model that panics in its first step.
#[derive(Clone)]
struct Broken;

impl Space for Broken {
    type State = u8;
    type Action = u8;

    fn initial(&self) -> u8 {
        0
    }

    fn actions(&self, _: &u8) -> Vec<u8> {
        vec![0]
    }

    fn step(&self, _: &u8, _: &u8, _: &mut Marks) -> u8 {
        panic!("a mistake in the model")
    }

    fn violated(&self, _: &u8) -> Violated {
        Violated::default()
    }
}

impl Model for Broken {
    type State = u8;
    type Action = u8;

    fn init_states(&self) -> Vec<u8> {
        vec![0]
    }

    fn actions(&self, state: &u8, actions: &mut Vec<u8>) {
        actions.extend(Space::actions(self, state));
    }

    fn next_state(&self, state: &u8, action: u8) -> Option<u8> {
        Some(self.step(state, &action, &mut Marks::default()))
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![
            Property::always("nothing", |_, _| true),
            Property::always(EXPLORE_EVERYTHING, |_, _| true),
        ]
    }
}

impl Explorable for Broken {}

/// Returns a free address, and both ends of a connection to it. While that connection is open, the
/// operating system does not give the port to another test.
fn reserved() -> (SocketAddr, [TcpStream; 2]) {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
    let address = listener.local_addr().expect("an address");
    let near = TcpStream::connect(address).expect("it listens");
    (address, [near, listener.accept().expect("a connection").0])
}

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
fn a_bare_model_shows_no_dummy_property() {
    let (address, _reserved) = reserved();
    thread::spawn(move || serve(Broken, address));
    for path in ["/.status", "/.states"] {
        let answer = std::io::read_to_string(ask(address, path)).expect("an answer");
        assert!(answer.contains("nothing") && !answer.contains(EXPLORE_EVERYTHING), "{answer}");
    }
}

#[test]
fn a_counterexample_that_the_encoding_cannot_take_is_an_error() {
    let scenario = Scenario::parse(ONE_COPY, "one copy").expect("a scenario");
    let report = Check::new(&scenario).run().expect("a report");
    assert_eq!(Explorer::new(&report, |same| same).expect("a page").path(), "/#/steps/1/0");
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
fn a_panic_of_the_model_ends_the_serving() {
    let (address, _reserved) = reserved();
    let server = thread::spawn(move || serve(Broken, address));
    let _page = ask(address, "/.states/0");
    let end = server.join().expect("serve returns");
    assert!(matches!(end, ExplorerError::Stopped(_)), "{end}");
    assert!(end.to_string().starts_with("the Explorer has stopped unexpectedly"), "{end}");
}

#[test]
fn a_taken_port_is_an_error() {
    let taken = TcpListener::bind("127.0.0.1:0").expect("a free port");
    let address = taken.local_addr().expect("an address");
    let error = free_address(address).expect_err("it is taken");
    assert!(error.to_string().contains(&address.to_string()), "{error}");
}
