//! The benchmark driver for this project's store. All clients share one socket.

use super::servers::{Servers, wait_for};
use super::{Measured, Turn, VALUE};
use dynamo_node::local::Plan;
use dynamo_node::wire::caller::{Caller, PING_TIMEOUT};
use dynamo_node::wire::codec::Frame;
use dynamo_node::wire::seal::{Role, Secret, Secrets};
use dynamo_protocol::ids::{ClientId, Key, RequestId, Value};
use dynamo_protocol::message::{Answer, Operation, Refusal, Request};
use dynamo_protocol::settings::Settings;
use hdrhistogram::Histogram;
use std::collections::HashMap;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::{Duration, Instant};

fn plan() -> Plan {
    Plan { nodes: 3, port: 17420, cluster: Settings::new(3, 2, 2), ..Plan::default() }
}

fn nodes() -> Vec<SocketAddr> {
    plan().addresses().expect("ports")
}

const SECRETS: &str = "member.secrets";

fn caller(servers: &Servers) -> Caller {
    let secrets = Secrets::read(&servers.folder.path().join(SECRETS)).ok();
    Caller::towards(nodes()[0]).expect("a socket").sealed(secrets.as_ref())
}

pub(crate) fn start(is_sealed: bool) -> Option<Servers> {
    // `DYNAMO` selects another build of the program, for comparisons.
    let program = std::env::var_os("DYNAMO").map(PathBuf::from);
    let program = program.unwrap_or_else(|| env!("CARGO_BIN_EXE_dynamo").into());
    let mut servers = Servers::new();
    if is_sealed {
        let secret = Secret::new(Role::Member, rand::random());
        std::fs::write(servers.folder.path().join(SECRETS), secret.line()).expect("a file");
    }
    for mut config in plan().configs(servers.folder.path()).expect("a plan") {
        config.secrets = is_sealed.then(|| SECRETS.into());
        let file = servers.folder.path().join(format!("{}.toml", config.name()));
        std::fs::write(&file, toml::to_string(&config).expect("a configuration")).expect("a file");
        let arguments = ["node", "--bootstrap", "--config"].map(String::from);
        let arguments = [&arguments[..], &[file.display().to_string()]].concat();
        servers.start(&program, &arguments)?;
    }
    let mut caller = caller(&servers);
    for node in nodes() {
        wait_for("a node", || caller.ping(node, PING_TIMEOUT).expect("a socket"));
    }
    Some(servers)
}

pub(crate) fn run(servers: &Servers, turn: &Turn) -> Measured {
    let nodes = nodes();
    let mut caller = caller(servers);
    let mut latency_us = Histogram::new_with_max(60_000_000, 3).expect("a histogram");
    let mut sent: HashMap<RequestId, (Instant, u64)> = HashMap::new();
    let mut number = turn.first;
    let mut ask = |caller: &mut Caller, id: RequestId, again: Option<u64>| {
        let operation = match turn.is_put {
            true => Operation::Put { context: None, value: Some(Value(VALUE.into())) },
            false => Operation::Get,
        };
        number += u64::from(again.is_none());
        let place =
            again.unwrap_or(if turn.is_put { number } else { 1 + number * 7919 % turn.first });
        let key = Key::from(format!("key-{place:012}").as_str());
        let node = nodes[(place % nodes.len() as u64) as usize];
        let request = Frame::Request(Request { id, key, operation, quorum: None });
        caller.queue(node, &request).expect("within limits");
        (Instant::now(), place)
    };
    let start = Instant::now();
    for client in 1..=turn.clients as u64 {
        let id = RequestId { client: ClientId(turn.first << 10 | client), sequence: 1 };
        sent.insert(id, ask(&mut caller, id, None));
    }
    while !sent.is_empty() {
        let answer = caller.receive(Instant::now() + Duration::from_secs(5)).expect("a socket");
        let Some((_, Frame::Reply { id, answer, .. })) = answer else { panic!("{answer:?}") };
        let Some((at, place)) = sent.remove(&id) else { continue };
        if answer == Answer::Refused(Refusal::Busy) {
            // Retry the request. Its latency still counts from the first attempt.
            let id = RequestId { sequence: id.sequence + 1, ..id };
            sent.insert(id, (at, ask(&mut caller, id, Some(place)).1));
            continue;
        }
        assert!(matches!(answer, Answer::Stored { .. } | Answer::Found { .. }), "{answer:?}");
        latency_us.saturating_record(at.elapsed().as_micros() as u64);
        if start.elapsed() < turn.length {
            let next = RequestId { sequence: id.sequence + 1, ..id };
            sent.insert(next, ask(&mut caller, next, None));
        }
    }
    Measured { rate: latency_us.len() as f64 / start.elapsed().as_secs_f64(), latency_us }
}
