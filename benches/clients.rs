//! Measures the clients' failures and latencies when one of five nodes dies, and the gateway's rate
//! with pipelines: `cargo bench --bench clients [-- death|pipelines]`. It takes about a minute.
//!
//! The environment variable `DYNAMO` selects a different binary for the nodes. `CLIENT` selects one
//! for the gateway and the command-line client. The client library always comes from this build.

use dynamo_harness::bench::sized;
use dynamo_harness::{Cluster, Running};
use dynamo_node::client::{Client, Key, Read, Value};
use dynamo_node::local::Plan;
use std::io::{BufRead as _, BufReader, Write as _};
use std::net::{SocketAddr, TcpStream};
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::thread::{self, sleep};
use std::time::{Duration, Instant};

const VALUE: &str = match str::from_utf8(&[b'v'; 100]) {
    Ok(text) => text,
    Err(_) => unreachable!(),
};

/// Clients have this much time to notice that a node has died. After this time, every request must
/// succeed.
const WINDOW: Duration = Duration::from_secs(2);

/// Puts or gets a key, and returns whether that succeeded.
type Ask = Box<dyn FnMut(bool, &str) -> bool + Send>;

fn main() {
    let named = |what: &str| std::env::args().any(|argument| argument == what);
    if !named("pipelines") {
        println!("through  request  when          count  failed   p50 ms   p99 ms   max ms");
        ["library", "gateway", "command"].into_iter().for_each(death);
    }
    if !named("death") {
        pipelines();
    }
}

fn program(variable: &str) -> PathBuf {
    std::env::var_os(variable).unwrap_or(env!("CARGO_BIN_EXE_dynamo").into()).into()
}

fn start(nodes: u16) -> Cluster {
    Cluster::start_changed(&Plan { nodes, ..Plan::default() }, &|it| it.program = program("DYNAMO"))
}

fn command(nodes: &[SocketAddr]) -> Command {
    let mut command = Command::new(program("CLIENT"));
    command.env("DYNAMO_NODES", Vec::from_iter(nodes.iter().map(ToString::to_string)).join(","));
    command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
    command
}

fn gateway(cluster: &Cluster) -> (Running, SocketAddr) {
    let address = dynamo_harness::free_tcp_address();
    let mut command = command(&cluster.addresses());
    let running = command.args(["resp", "--listen", &address.to_string()]).spawn().map(Running);
    dynamo_harness::wait_until("the gateway", || TcpStream::connect(address).is_ok());
    (running.expect("a gateway"), address)
}

/// A connection to the gateway.
struct Line(BufReader<TcpStream>);

impl Line {
    fn to(address: SocketAddr) -> Line {
        let socket = TcpStream::connect(address).expect("a gateway");
        socket.set_nodelay(true).expect("an option");
        Line(BufReader::new(socket))
    }

    /// Sends a put or a get for each key, and then reads all replies. Returns true if no reply is
    /// an error.
    fn ask(&mut self, is_put: bool, keys: &[String]) -> bool {
        let text = |key: &String| match is_put {
            true => format!("*3\r\n$3\r\nSET\r\n${}\r\n{key}\r\n$100\r\n{VALUE}\r\n", key.len()),
            false => format!("*2\r\n$3\r\nGET\r\n${}\r\n{key}\r\n", key.len()),
        };
        let commands = String::from_iter(keys.iter().map(text));
        self.0.get_mut().write_all(commands.as_bytes()).expect("a gateway");
        let fails = |_: &&String| {
            let mut reply = String::new();
            self.0.read_line(&mut reply).expect("a reply");
            if reply == "$100\r\n" {
                self.0.read_line(&mut reply).expect("a value");
            }
            !reply.starts_with(['+', '$'])
        };
        keys.iter().filter(fails).count() == 0
    }
}

/// Creates client `number`, which sends requests through the library, the gateway or the command
/// line. The number also selects the node that the client contacts first.
fn client(through: &str, cluster: &Cluster, gateway: SocketAddr, number: usize) -> Ask {
    let mut nodes = cluster.addresses();
    nodes.rotate_left(number % 5);
    match through {
        "library" => {
            let mut client = Client::connect(&nodes).expect("a socket");
            Box::new(move |is_put, key| match is_put {
                true => client.put(&Key::from(key), Value::from(VALUE), None).is_ok(),
                false => matches!(
                    client.get(&Key::from(key)),
                    Ok(Read::Found { .. } | Read::NotFound { .. })
                ),
            })
        }
        "gateway" => {
            let mut line = Line::to(gateway);
            Box::new(move |is_put, key| line.ask(is_put, &[key.into()]))
        }
        _ => Box::new(move |is_put, key| {
            let words: &[&str] = if is_put { &["put", key, VALUE] } else { &["get", key] };
            let output =
                command(&nodes).args(words).arg("--no-context").stderr(Stdio::piped()).output();
            let output = output.expect("a command");
            // "not found" counts as success: the get was answered, but the key's put had failed.
            output.status.success() || output.stderr.starts_with(b"not found")
        }),
    }
}

/// A request: whether it is a put, when it began, how long it took, and whether it succeeded.
type Sample = (bool, Instant, Duration, bool);

/// Kills a node while ten clients put and get their own keys. Five of the clients pause before the
/// kill, and continue when the time [`WINDOW`] has passed after the kill.
fn death(through: &str) {
    let mut cluster = start(5);
    let (_gateway, address) = gateway(&cluster);
    let phase = Duration::from_millis(sized(5_000, 100));
    let pause = Duration::from_millis(if through == "command" { 200 } else { 20 });
    let began = Instant::now() + phase / 5;
    let (dies, settled) = (began + phase, began + phase + sized(WINDOW, phase));
    let work = |number: usize| {
        let mut ask = client(through, &cluster, address, number);
        thread::spawn(move || {
            let mut samples: Vec<Sample> = Vec::new();
            while Instant::now() < settled + phase {
                sleep(pause.mul_f64(2.0 * rand::random::<f64>()));
                if number >= 5 && Instant::now() + 2 * pause > dies {
                    sleep(settled.saturating_duration_since(Instant::now()));
                }
                let key = format!("{number}-{}", samples.len());
                for is_put in [true, false] {
                    let at = Instant::now();
                    let is_ok = ask(is_put, &key);
                    samples.push((is_put, at, at.elapsed(), is_ok));
                }
            }
            samples
        })
    };
    let clients = Vec::from_iter((0..10).map(work));
    sleep(dies.saturating_duration_since(Instant::now()));
    cluster.kill(0);
    let samples = Vec::from_iter(clients.into_iter().flat_map(|it| it.join().expect("a client")));
    let phases = [
        ("before", began..dies),
        ("0 to 2 s", dies..settled),
        ("from 2 s", settled..settled + 9 * phase),
    ];
    for (request, is_put) in [("put", true), ("get", false)] {
        for (when, time) in &phases {
            let all =
                Vec::from_iter(samples.iter().filter(|it| it.0 == is_put && time.contains(&it.1)));
            let (count, failed) = (all.len(), all.iter().filter(|it| !it.3).count());
            let mut ms = Vec::from_iter(all.iter().map(|it| it.2.as_secs_f64() * 1e3));
            ms.sort_by(f64::total_cmp);
            let [p50, p99, max] = [50, 99, 100].map(|percent| {
                ms.get(count.saturating_sub(1) * percent / 100).copied().unwrap_or(f64::NAN)
            });
            println!(
                "{through:<8} {request:<8} {when:<10} {count:>8} {failed:>7} {p50:>8.1} {p99:>8.1} {max:>8.1}"
            );
        }
    }
}

/// Measures pipelining: each connection sends a batch of commands on different keys, and then reads
/// the replies.
fn pipelines() {
    let cluster = start(3);
    let (_gateway, address) = gateway(&cluster);
    let length = Duration::from_millis(sized(2_000, 20));
    println!("\nconnections  pipeline   SETs/s   GETs/s");
    for (connections, depth) in [(1, 1), (1, 16), (1, 100), (1, 1000), (50, 1), (50, 16)] {
        let [sets, gets] = [true, false].map(|is_put| {
            let began = Instant::now();
            let work = |connection: usize| {
                thread::spawn(move || {
                    let (mut line, mut done) = (Line::to(address), 0);
                    while began.elapsed() < length {
                        let key = |i| format!("{connections}-{depth}-{connection}-{i}");
                        let keys = Vec::from_iter((done..done + depth).map(key));
                        done += if line.ask(is_put, &keys) { depth } else { 0 };
                    }
                    done
                })
            };
            let all = Vec::from_iter((0..connections).map(work));
            let done: usize = all.into_iter().map(|it| it.join().expect("a client")).sum();
            done as f64 / began.elapsed().as_secs_f64()
        });
        println!("{connections:>11} {depth:>9} {sets:>8.0} {gets:>8.0}");
    }
}
