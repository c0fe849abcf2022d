//! Measures what clients notice while five nodes lose 0.1 % of their datagrams, and have one fault
//! after another: `cargo bench --bench service`. It takes ten minutes.
//!
//! Each client reads one of its keys, appends a number, and writes the key back. At the end, each
//! acknowledged number must be there. `SECONDS_A_FAULT` sets the length of a row.

use dynamo_harness::bench::sized;
use dynamo_harness::{Cluster, Running, Signal, free_tcp_address, wait_until};
use dynamo_udp::client::{Client, Context, Key, Read};
use dynamo_udp::local::Plan;
use std::collections::BTreeSet;
use std::io::{BufRead as _, BufReader, Write as _};
use std::net::{SocketAddr, TcpStream};
use std::process::Stdio;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::thread::{self, sleep};
use std::time::{Duration, Instant};

const FAULTS: [&str; 6] = ["none", "killed", "restarted", "slow", "deaf", "new disk"];
const PATHS: [&str; 2] = ["library", "gateway"];
const CLIENTS_A_PATH: usize = 10;
const KEYS_A_CLIENT: usize = 200;
const PAUSE: Duration = Duration::from_millis(50);

/// A node's file fixes its partitions, so the first row begins at a fixed time after the start.
const WARM_UP: Duration = Duration::from_secs(5);

type Numbers = BTreeSet<usize>;

enum Appender {
    /// With the context of the last get.
    Library(Box<Client>, Option<Context>),
    Gateway(BufReader<TcpStream>),
}

fn numbers(text: &str) -> impl Iterator<Item = usize> {
    text.trim().split(',').filter_map(|number| number.parse().ok())
}

fn command(line: &mut BufReader<TcpStream>, text: &str) -> Option<String> {
    let mut reply = String::new();
    line.get_mut().write_all(format!("{text}\r\n").as_bytes()).expect("a gateway");
    line.read_line(&mut reply).expect("a reply");
    let (is_error, has_value) =
        (reply.starts_with('-'), reply.starts_with('$') && reply != "$-1\r\n");
    reply.clear();
    if has_value {
        line.read_line(&mut reply).expect("a value");
    }
    (!is_error).then_some(reply)
}

impl Appender {
    fn new(client: usize, cluster: &Cluster, gateway: SocketAddr) -> Appender {
        if client < CLIENTS_A_PATH {
            let mut nodes = cluster.addresses();
            nodes.rotate_left(client % 5);
            return Appender::Library(Box::new(Client::connect(&nodes).expect("a socket")), None);
        }
        Appender::Gateway(BufReader::new(TcpStream::connect(gateway).expect("a gateway")))
    }

    fn get(&mut self, key: &str) -> Option<Numbers> {
        let (client, last) = match self {
            Appender::Library(client, last) => (client, last),
            Appender::Gateway(line) => {
                return Some(numbers(&command(line, &format!("GET {key}"))?).collect());
            }
        };
        let (siblings, context) = match client.get(&Key::from(key)).ok()? {
            read if read.is_in_doubt() => return None,
            Read::Found { siblings, context, .. } => (siblings, context),
            Read::NotFound { context, .. } => (Vec::new(), context),
            Read::QuorumUnavailable { .. } | Read::TimedOut => return None,
        };
        *last = Some(context);
        let values = siblings.iter().filter_map(|written| written.value.as_ref());
        Some(values.flat_map(|value| numbers(str::from_utf8(&value.0).expect("text"))).collect())
    }

    fn put(&mut self, key: &str, numbers: &Numbers) -> Option<()> {
        let value = Vec::from_iter(numbers.iter().map(usize::to_string)).join(",");
        match self {
            Appender::Library(client, last) => {
                client.put(&Key::from(key), value.as_str().into(), last.take()).ok().map(drop)
            }
            Appender::Gateway(line) => command(line, &format!("SET {key} {value}")).map(drop),
        }
    }
}

#[derive(Default)]
struct Row {
    latencies: Vec<Duration>,
    failed_gets: usize,
    failed_puts: usize,
}

#[derive(Default)]
struct Log {
    rows: [Row; FAULTS.len()],
    acknowledged: Vec<usize>,
}

fn key(client: usize, number: usize) -> String {
    format!("{client}:{}", number % KEYS_A_CLIENT)
}

/// Appends until `fault` is beyond the last one.
fn append(client: usize, appender: &mut Appender, fault: &AtomicUsize) -> Log {
    let mut log = Log::default();
    for number in 0.. {
        sleep(PAUSE.mul_f64(2.0 * rand::random::<f64>()));
        let Some(row) = log.rows.get_mut(fault.load(Relaxed)) else { break };
        let (key, began) = (key(client, number), Instant::now());
        let read = appender.get(&key);
        row.latencies.push(began.elapsed());
        let Some(mut numbers) = read else {
            row.failed_gets += 1;
            continue;
        };
        numbers.insert(number);
        let began = Instant::now();
        match appender.put(&key, &numbers) {
            Some(()) => log.acknowledged.push(number),
            None => row.failed_puts += 1,
        }
        row.latencies.push(began.elapsed());
    }
    log
}

/// Makes n2 drop the datagrams of all other nodes during the row "deaf".
fn start(length: Duration) -> Cluster {
    Cluster::start_changed(&Plan { nodes: 5, ..Plan::default() }, &|cluster| {
        let others = [0, 1, 3, 4].map(|node| cluster.address(node).to_string());
        let [from, until] = [4, 5].map(|row| (WARM_UP + length * row).as_millis());
        let deaf = format!(
            "partitions = [{{ from-ms = {from}, until-ms = {until}, others = {others:?} }}]"
        );
        for (node, config) in cluster.configs.iter_mut().enumerate() {
            let table = format!("loss = 0.001\n{}", if node == 2 { &deaf } else { "" });
            config.faults = Some(toml::from_str(&table).expect("faults"));
        }
    })
}

fn inject(cluster: &mut Cluster, fault: &str, end: Instant) {
    match fault {
        "killed" => cluster.kill(0),
        "restarted" => cluster.restart(0),
        "slow" => {
            while Instant::now() + Duration::from_millis(500) < end {
                cluster.signal(1, Signal::STOP);
                sleep(Duration::from_millis(450));
                cluster.signal(1, Signal::CONT);
                sleep(Duration::from_millis(50));
            }
        }
        "new disk" => {
            // Let the deaf node recover first, so that there is one fault at a time.
            sleep(end.saturating_duration_since(Instant::now()) / 4);
            cluster.kill(3);
            std::fs::remove_dir_all(&cluster.configs[3].data).expect("a data folder");
            cluster.restart(3);
        }
        _ => {}
    }
    sleep(end.saturating_duration_since(Instant::now()));
}

fn print<'a>(fault: &str, path: &str, rows: impl Iterator<Item = &'a Row>) {
    let mut all = Row::default();
    for row in rows {
        all.latencies.extend(&row.latencies);
        all.failed_gets += row.failed_gets;
        all.failed_puts += row.failed_puts;
    }
    let Row { mut latencies, failed_gets, failed_puts } = all;
    latencies.sort();
    let count = latencies.len();
    let [p50, p99, p999, max] = [500, 990, 999, 1000].map(|per_mille| {
        let place = (count * per_mille).div_ceil(1000).saturating_sub(1);
        latencies.get(place).map_or(0.0, |latency| latency.as_secs_f64() * 1e3)
    });
    println!(
        "| {fault} | {path} | {count} | {failed_gets} | {failed_puts} | {p50:.1} | {p99:.0} | {p999:.0} | {max:.0} |"
    );
}

fn main() {
    let seconds = std::env::var("SECONDS_A_FAULT").map(|text| text.parse().expect("a number"));
    let length = Duration::from_secs(seconds.unwrap_or(sized(100, 1)));
    let began = Instant::now();
    let mut cluster = start(length);
    let address = free_tcp_address();
    let gateway =
        cluster.command(&format!("resp --listen {address}")).stderr(Stdio::null()).spawn();
    let _gateway = Running(gateway.expect("a gateway"));
    wait_until("the gateway", || TcpStream::connect(address).is_ok());
    let clients = 0..PATHS.len() * CLIENTS_A_PATH;
    let mut appenders =
        Vec::from_iter(clients.map(|client| Appender::new(client, &cluster, address)));
    sleep((began + WARM_UP).saturating_duration_since(Instant::now()));
    let fault = &AtomicUsize::new(0);
    let logs: Vec<Log> = thread::scope(|scope| {
        let threads = appenders.iter_mut().enumerate();
        let threads = Vec::from_iter(
            threads.map(|(client, appender)| scope.spawn(move || append(client, appender, fault))),
        );
        for (name, row) in FAULTS.iter().zip(1..) {
            inject(&mut cluster, name, began + WARM_UP + length * row);
            fault.fetch_add(1, Relaxed);
        }
        threads.into_iter().map(|thread| thread.join().expect("a log")).collect()
    });
    println!(
        "| fault | through | requests | failed gets | failed puts | p50 ms | p99 ms | p99.9 ms | max ms |"
    );
    println!("|---|---|---:|---:|---:|---:|---:|---:|---:|");
    for (path, logs) in PATHS.iter().zip(logs.chunks(CLIENTS_A_PATH)) {
        for (row, fault) in FAULTS.iter().enumerate() {
            print(fault, path, logs.iter().map(|log| &log.rows[row]));
        }
        print("all", path, logs.iter().flat_map(|log| &log.rows));
    }
    cluster.succeeds("status --wait 120");
    let (mut acknowledged, mut lost) = (0, 0);
    for (client, (appender, log)) in appenders.iter_mut().zip(&logs).enumerate() {
        let read = |number| appender.get(&key(client, number)).expect("a final read");
        let kept = Numbers::from_iter((0..KEYS_A_CLIENT).flat_map(read));
        acknowledged += log.acknowledged.len();
        lost += log.acknowledged.iter().filter(|number| !kept.contains(number)).count();
    }
    println!("\n{lost} of {acknowledged} acknowledged additions are lost");
    assert_eq!(lost, 0);
}
