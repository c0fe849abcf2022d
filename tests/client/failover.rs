//! Tests how clients and the Redis gateway handle nodes that are silent or slow. The nodes are
//! mocks, so the test controls the order of all messages.

use crate::client::redis_gateway::{Line, gateway};
use crate::support::{Cluster, PATIENCE, Running, wait_until};
use dynamo_client::wire::caller::Caller;
use dynamo_client::wire::now_ms;
use dynamo_protocol::ids::{ClientId, NodeId, RequestId};
use dynamo_protocol::message::{Answer, Operation, Request};
use dynamo_protocol::versions::{Versioning, Written};
use dynamo_transport::codec::Frame;
use dynamo_udp::client::{Client, Key, PutError, Read, Value};
use rustix::process::{Pid, Signal, WaitOptions, kill_process, waitpid};
use socket2::SockRef;
use std::collections::BTreeSet;
use std::io::Write as _;
use std::net::{Shutdown, SocketAddr, UdpSocket};
use std::thread;
use std::time::{Duration, Instant};

/// A pause that is long enough for two time limits to expire. After `FRESH_FOR`, a client no longer
/// assumes that a silent node is up. After `SLOW`, the Redis gateway treats a write as slow.
const PAUSE: Duration = Duration::from_millis(200);

/// A mock node, with the requests that it has seen. It answers only when the test calls one of its
/// methods. Like a real node, it ignores the repetition of a request.
struct Mock(Caller, BTreeSet<RequestId>);

type Asked = (SocketAddr, Request);

impl Mock {
    fn new() -> Mock {
        Mock(Caller::bind("127.0.0.1:0".parse().unwrap()).unwrap(), BTreeSet::new())
    }

    fn address(&self) -> SocketAddr {
        self.0.address().unwrap()
    }

    /// Waits at most `time` for a request, and returns it. Answers pings while it waits.
    fn request_within(&mut self, time: Duration) -> Option<Asked> {
        let deadline = Instant::now() + time;
        loop {
            match self.0.receive(deadline).unwrap()? {
                (from, Frame::Ping { nonce }) => {
                    let pong = Frame::Pong { nonce, node: NodeId(0), clock_ms: now_ms() };
                    self.0.send(from, &pong).unwrap();
                }
                (_, Frame::Request(request)) if !self.1.insert(request.id) => {}
                (from, Frame::Request(request)) => return Some((from, request)),
                // The gateway asks each node which cluster it belongs to. The mock can ignore that,
                // because the gateway also uses nodes that do not answer.
                (_, Frame::Examine { .. }) => {}
                other => panic!("{other:?}"),
            }
        }
    }

    fn request(&mut self) -> Asked {
        self.request_within(PATIENCE).expect("a request")
    }

    /// Answers a request: a put with `Stored`, and a get with the value "v".
    fn answer(&mut self, (from, request): &Asked) {
        let (context, replicas) = (Versioning::Dotted.empty_context(), Default::default());
        let by = RequestId { client: ClientId(1), sequence: 1 };
        let siblings = vec![Written { by, value: Some("v".into()) }];
        let answer = match request.operation {
            Operation::Get => Answer::Found { siblings, context, replicas },
            Operation::Put { .. } => Answer::Stored { replicas },
        };
        let reply = Frame::Reply { id: request.id, view: Default::default(), answer };
        self.0.send(*from, &reply).unwrap();
    }

    /// Runs `work`, and answers all requests and pings until `work` returns.
    fn serves<T: Send>(&mut self, work: impl FnOnce() -> T + Send) -> T {
        thread::scope(|scope| {
            let work = scope.spawn(work);
            while !work.is_finished() {
                self.request_within(PAUSE / 20).inspect(|asked| self.answer(asked));
            }
            work.join().unwrap()
        })
    }

    /// Collects the requests that arrived while this mock node was not answering.
    fn missed(&mut self) -> Vec<Asked> {
        std::iter::from_fn(|| self.request_within(PAUSE)).collect()
    }

    /// Opens a connection to the Redis gateway, and sends one get that this mock node answers. The
    /// gateway then assumes that the node is up, and waits the full timeout for its later answers.
    fn line(&mut self, gateway: SocketAddr) -> Line {
        let mut line = Line::to(gateway);
        self.serves(|| wait_until("a value", || line.ask("GET other") == "v"));
        self.missed();
        line
    }

    /// Answers gets until the gateway has finished with all earlier client connections. Fails if
    /// the gateway sends a put meanwhile.
    fn gets_no_put(&mut self, gateway: SocketAddr) {
        let mut line = Line::to(gateway);
        wait_until("the connection ends", || {
            for asked in self.missed() {
                assert_eq!(asked.1.operation, Operation::Get);
                self.answer(&asked);
            }
            line.ask("INFO").contains("connected_clients:1\r")
        });
    }

    /// Answers a get with `siblings`.
    fn finds(&mut self, (from, request): &Asked, siblings: Vec<Written>) {
        let (context, replicas) = (Versioning::Dotted.empty_context(), Default::default());
        let answer = Answer::Found { siblings, context, replicas };
        self.0
            .send(*from, &Frame::Reply { id: request.id, view: Default::default(), answer })
            .unwrap();
    }

    /// Serves a `SET` of the key `k`, and returns the version that it writes.
    fn stores(&mut self, line: &mut Line, value: &str) -> Written {
        thread::scope(|scope| {
            scope.spawn(|| assert_eq!(line.ask(&format!("SET k {value}")), "OK"));
            loop {
                let asked = self.request();
                self.answer(&asked);
                if let Operation::Put { value, .. } = asked.1.operation {
                    return Written { by: asked.1.id, value };
                }
            }
        })
    }

    fn gateway(&self) -> (Running, SocketAddr) {
        let flags = format!("--timeout-ms 600000 --node {}", self.address());
        gateway(&Cluster::start(1, 1, 1, 1), &flags)
    }
}

/// Returns a client that knows both mock nodes, and has already received an answer from `first`.
/// The client's timeout is longer than any test.
fn client_of(first: &mut Mock, second: &Mock) -> Client {
    let nodes = [first.address(), second.address()];
    let mut client = Client::connect(&nodes).unwrap().with_timeout(100 * PATIENCE);
    first.serves(|| wait_until("a pong", || client.ping().unwrap().is_some()));
    client
}

#[test]
fn an_idle_client_sends_no_put_to_a_dead_node() {
    let (mut dead, mut live) = (Mock::new(), Mock::new());
    let mut client = client_of(&mut dead, &live).with_timeout(PATIENCE);
    thread::sleep(PAUSE);
    live.serves(|| client.put(&Key::from("k"), Value::from("v"), None)).unwrap();
    assert_eq!(dead.missed(), []);
}

#[test]
fn a_get_leaves_a_dead_node_before_the_timeout_and_other_clients_avoid_it() {
    let (mut dead, mut live) = (Mock::new(), Mock::new());
    let [mut first, mut second] = [(); 2].map(|()| client_of(&mut dead, &live));
    let get = thread::spawn(move || first.get(&Key::from("first")));
    let asked = live.request();
    live.answer(&asked);
    assert!(matches!(get.join().unwrap(), Ok(Read::Found { .. })));
    let get = thread::spawn(move || (second.get(&Key::from("second")), second));
    let asked = live.request();
    live.answer(&asked);
    let (read, mut second) = get.join().unwrap();
    assert!(matches!(read, Ok(Read::Found { .. })));
    let ids = Vec::from_iter(dead.missed().into_iter().map(|(_, request)| request.id));
    // Check that the second client asked the live node first. Any request that it sent to the dead
    // node must have a higher id.
    assert!(ids.iter().all(|id| id.client != asked.1.id.client || *id > asked.1.id), "{ids:?}");
    dead.serves(|| second.get(&Key::from("back"))).unwrap();
}

#[test]
fn a_put_without_an_answer_goes_to_no_second_node() {
    let (mut dying, mut live) = (Mock::new(), Mock::new());
    let mut client = client_of(&mut dying, &live).with_timeout(Duration::from_secs(4));
    let put = thread::spawn(move || client.put(&Key::from("k"), Value::from("v"), None));
    dying.request();
    assert!(matches!(live.serves(|| put.join().unwrap()), Err(PutError::MaybeApplied(_))));
}

#[test]
fn a_client_fails_over_between_ipv4_and_ipv6() {
    let Ok(six) = Caller::bind("[::1]:0".parse().unwrap()) else {
        // Write to stderr directly, because the test harness would hide the output of `eprintln!`.
        return writeln!(std::io::stderr(), "skipped: this machine has no IPv6").unwrap();
    };
    let mut nodes = [Mock::new(), Mock(six, BTreeSet::new())];
    for _ in 0..2 {
        let client = Client::connect(&[nodes[0].address(), nodes[1].address()]);
        let mut client = client.unwrap().with_timeout(PATIENCE);
        let mut put = || client.put(&Key::from("k"), Value::from("v"), None).is_ok();
        nodes[1].serves(|| wait_until("a put", &mut put));
        nodes.reverse();
    }
}

#[test]
fn a_set_replaces_nothing_after_its_client_has_closed_the_connection() {
    let mut node = Mock::new();
    let (_gateway, address) = node.gateway();
    let mut line = node.line(address);
    line.0.write_all(b"SET k old\r\n").unwrap();
    let read = node.request();
    // Send one more command, and then close the connection.
    line.0.write_all(b"DEL k\r\n").unwrap();
    drop(line);
    assert_eq!(node.request_within(PAUSE), None);
    node.answer(&read);
    node.gets_no_put(address);
}

#[test]
fn an_abandoned_set_does_not_create_its_key() {
    let mut node = Mock::new();
    let (_gateway, address) = node.gateway();
    let mut line = node.line(address);
    line.0.write_all(b"SET k old\r\n").unwrap();
    let read = node.request();
    drop(line);
    assert_eq!(node.request_within(PAUSE), None);
    let (context, replicas) = (Versioning::Dotted.empty_context(), Default::default());
    let answer = Answer::NotFound { deletes: Vec::new(), context, replicas };
    node.0.send(read.0, &Frame::Reply { id: read.1.id, view: Default::default(), answer }).unwrap();
    node.gets_no_put(address);
}

/// Sends `commands` and closes the sending side of the connection, all in one TCP segment. `nc -N`
/// behaves almost like this.
fn send_and_half_close(line: &mut Line, commands: &str) {
    SockRef::from(&line.0).set_tcp_cork(true).unwrap();
    line.0.write_all(commands.as_bytes()).unwrap();
    line.0.shutdown(Shutdown::Write).unwrap();
}

#[test]
fn a_client_that_half_closes_at_once_is_served_by_slow_nodes_too() {
    let mut node = Mock::new();
    let (_gateway, address) = node.gateway();
    let mut line = node.line(address);
    send_and_half_close(&mut line, "SET k v\r\nDEL k\r\n");
    let read = node.request();
    assert_eq!(node.request_within(PAUSE), None);
    node.answer(&read);
    assert_eq!(node.serves(|| line.rest()), "+OK\r\n:1\r\n");
}

/// A client closes only its sending side while the node is stalled, and must still get exactly its
/// replies. The test reads TCP urgent data inline, to check that the gateway sends none: a proxy
/// may pass such data on as ordinary bytes, or cut off the replies at it.
#[test]
fn a_client_that_half_closes_during_a_stall_gets_exactly_its_replies() {
    let mut node = Mock::new();
    let (_gateway, address) = node.gateway();
    for (commands, replies) in [
        ("SET k v", "+OK"),
        ("DEL k l", ":2"),
        ("GET k", "$1\r\nv"),
        ("GET k\r\nSET k v", "$1\r\nv\r\n+OK"),
        ("DYNAMO.SET k '' v", "+OK"),
    ] {
        let mut line = node.line(address);
        SockRef::from(&line.0).set_out_of_band_inline(true).unwrap();
        line.0.write_all(format!("{commands}\r\n").as_bytes()).unwrap();
        let first = node.request();
        line.0.write_all(b"DEL k\r\n").unwrap();
        let others = node.missed();
        line.0.shutdown(Shutdown::Write).unwrap();
        [first].iter().chain(&others).for_each(|asked| node.answer(asked));
        assert_eq!(node.serves(|| line.rest()), format!("{replies}\r\n:1\r\n"));
    }
}

/// A client that has closed only its sending side may really be gone, because a TCP proxy makes a
/// closed connection look half closed. So its delayed `SET` must not replace a newer value.
#[test]
fn a_half_closed_set_replaces_no_later_set_of_another_gateway() {
    let mut node = Mock::new();
    let gateways = [(); 2].map(|()| node.gateway());
    let [mut old, mut new] = gateways.each_ref().map(|it| node.line(it.1));
    old.0.write_all(b"SET k old\r\n").unwrap();
    let read = node.request();
    assert_eq!(node.request_within(PAUSE), None);
    old.0.shutdown(Shutdown::Write).unwrap();
    let later = node.stores(&mut new, "new");
    node.finds(&read, vec![later]);
    assert!(node.serves(|| old.rest()).starts_with("-ERR not applied: the client has closed"));
}

#[test]
fn get_shows_the_later_of_two_sets_that_did_not_see_each_other() {
    let mut node = Mock::new();
    let gateways = [(); 2].map(|()| node.gateway());
    let [mut older, mut younger] = gateways.each_ref().map(|it| node.line(it.1));
    let siblings = vec![node.stores(&mut younger, "old"), node.stores(&mut older, "new")];
    younger.0.write_all(b"GET k\r\nQUIT\r\n").unwrap();
    let read = node.request();
    node.finds(&read, siblings);
    assert_eq!(younger.rest(), "$3\r\nnew\r\n+OK\r\n");
}

#[test]
fn a_set_behind_a_slow_get_is_abandoned_with_it() {
    let mut node = Mock::new();
    let (_gateway, address) = node.gateway();
    let mut line = node.line(address);
    line.0.write_all(b"GET k\r\nPING\r\nSET k old\r\n").unwrap();
    let read = node.request();
    drop(line);
    assert_eq!(node.request_within(PAUSE), None);
    node.answer(&read);
    node.gets_no_put(address);
}

#[test]
fn a_set_that_has_ended_during_a_pause_of_the_gateway_is_abandoned() {
    let mut node = Mock::new();
    let (gateway, address) = node.gateway();
    let mut line = node.line(address);
    let signal = |signal| kill_process(Pid::from_child(&gateway.0), signal).unwrap();
    signal(Signal::STOP);
    waitpid(Some(Pid::from_child(&gateway.0)), WaitOptions::UNTRACED).unwrap();
    send_and_half_close(&mut line, "SET k old\r\n");
    drop(line);
    thread::sleep(2 * PAUSE);
    signal(Signal::CONT);
    node.gets_no_put(address);
}

/// A client sends a `SET` and closes the sending side of its connection. That `SET` must not
/// replace a later one from another connection. The later `SET` may wait for the first or overtake
/// it, depending on the machine's speed.
#[test]
fn a_half_closed_set_replaces_no_later_set() {
    let mut node = Mock::new();
    let (_gateway, address) = node.gateway();
    let [mut old, mut new] = [(); 2].map(|()| node.line(address));
    send_and_half_close(&mut old, "SET k old\r\n");
    let read = node.request();
    new.0.write_all(b"SET k new\r\nQUIT\r\n").unwrap();
    let mut values = Vec::new();
    let mut serve = |node: &mut Mock| {
        while let Some(asked) = node.request_within(PAUSE) {
            node.answer(&asked);
            if let Operation::Put { value, .. } = asked.1.operation {
                values.extend(value);
            }
        }
    };
    serve(&mut node);
    node.answer(&read);
    serve(&mut node);
    assert!(!values.starts_with(&["new", "old"].map(Value::from)), "{values:?}");
    assert_eq!(node.serves(|| new.rest()), "+OK\r\n+OK\r\n");
}

#[test]
fn a_set_waits_for_a_slow_set_of_its_key_on_another_connection() {
    let mut node = Mock::new();
    let (_gateway, address) = node.gateway();
    let [mut old, mut new] = [(); 2].map(|()| node.line(address));
    old.0.write_all(b"SET k old\r\n").unwrap();
    let mut asked = node.request();
    assert_eq!(node.request_within(PAUSE), None);
    new.0.write_all(b"SET k new\r\n").unwrap();
    assert_eq!(node.request_within(PAUSE), None, "the second SET has begun");
    for value in [Some("old"), None, Some("new")] {
        node.answer(&asked);
        asked = node.request();
        let put = match &asked.1.operation {
            Operation::Put { value, .. } => value.clone(),
            Operation::Get => None,
        };
        assert_eq!(put, value.map(Value::from));
    }
}

#[test]
fn a_pipeline_overlaps_different_keys_each_put_in_a_session_of_its_own() {
    let mut node = Mock::new();
    let (_gateway, address) = node.gateway();
    let mut line = node.line(address);
    line.0.write_all(b"SET a 1\r\nSET b 2\r\nGET a\r\nSET c 3\r\nQUIT\r\n").unwrap();
    for (keys, sessions) in [("abc", 1), ("abc", 3), ("a", 1)] {
        let asked = Vec::from_iter(keys.chars().map(|_| node.request()));
        assert_eq!(String::from_iter(asked.iter().map(|(_, it)| it.key.to_string())), keys);
        assert_eq!(BTreeSet::from_iter(asked.iter().map(|(_, it)| it.id.client)).len(), sessions);
        asked.iter().rev().for_each(|asked| node.answer(asked));
    }
    assert_eq!(line.rest(), "+OK\r\n+OK\r\n$1\r\nv\r\n+OK\r\n+OK\r\n");
}

/// A relay between client and node drops two datagrams: the first request that contains the value
/// (the put), and the first answer that contains it (to the get). Both commands must succeed.
#[test]
fn a_client_repeats_a_request_whose_datagram_is_lost() {
    let cluster = Cluster::start(1, 1, 1, 1);
    let (relay, node) = (UdpSocket::bind("127.0.0.1:0").unwrap(), cluster.address(0));
    let (address, value) = (relay.local_addr().unwrap(), "v".repeat(900));
    let relay = thread::spawn(move || {
        let (mut buffer, mut client, mut lost) = ([0; 2000], node, [false; 2]);
        while let Ok((length @ 1.., from)) = relay.recv_from(&mut buffer) {
            client = if from == node { client } else { from };
            let has_value = buffer[..length].windows(900).any(|it| it == [b'v'; 900]);
            if !has_value || std::mem::replace(&mut lost[usize::from(from == node)], true) {
                relay.send_to(&buffer[..length], if from == node { client } else { node }).unwrap();
            }
        }
        lost
    });
    cluster.succeeds(&format!("put k {value} --node {address}"));
    assert!(cluster.succeeds(&format!("get k --node {address}")).contains(&value));
    UdpSocket::bind("127.0.0.1:0").unwrap().send_to(&[], address).unwrap();
    assert_eq!((relay.join().unwrap(), cluster.values(0, "k")), ([true; 2], vec![value]));
}
