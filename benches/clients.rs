//! Measures the rate of the Redis gateway with pipelines: `cargo bench --bench clients`. Each
//! connection sends a batch of commands on different keys, and then reads the replies.

use dynamo_harness::bench::sized;
use dynamo_harness::{Cluster, Running, free_tcp_address, wait_until};
use std::io::{BufRead as _, BufReader, Write as _};
use std::net::{SocketAddr, TcpStream};
use std::process::Stdio;
use std::thread;
use std::time::{Duration, Instant};

const VALUE_BYTES: usize = 100;

/// Sends a put or a get for each key, and then reads all replies. Returns true if no reply is an
/// error.
fn ask(connection: &mut BufReader<TcpStream>, is_put: bool, keys: &[String]) -> bool {
    let value = "v".repeat(VALUE_BYTES);
    let mut commands = String::new();
    for key in keys {
        commands +=
            &if is_put { format!("SET {key} {value}\r\n") } else { format!("GET {key}\r\n") };
    }
    connection.get_mut().write_all(commands.as_bytes()).expect("a gateway");
    let mut is_ok = true;
    for _ in keys {
        let mut reply = String::new();
        connection.read_line(&mut reply).expect("a reply");
        if reply == format!("${VALUE_BYTES}\r\n") {
            connection.read_line(&mut reply).expect("a value");
        }
        is_ok &= reply.starts_with(['+', '$']);
    }
    is_ok
}

/// Returns the commands a second that succeed, over `connections` with `depth` commands a batch.
fn rate(gateway: SocketAddr, is_put: bool, connections: usize, depth: usize) -> f64 {
    let (began, length) = (Instant::now(), Duration::from_millis(sized(2_000, 20)));
    let work = |number: usize| {
        thread::spawn(move || {
            let socket = TcpStream::connect(gateway).expect("a gateway");
            socket.set_nodelay(true).expect("an option");
            let (mut connection, mut done) = (BufReader::new(socket), 0);
            while began.elapsed() < length {
                let key = |index| format!("{connections}-{depth}-{number}-{index}");
                let keys = Vec::from_iter((done..done + depth).map(key));
                done += if ask(&mut connection, is_put, &keys) { depth } else { 0 };
            }
            done
        })
    };
    let threads = Vec::from_iter((0..connections).map(work));
    let done: usize = threads.into_iter().map(|thread| thread.join().expect("a client")).sum();
    done as f64 / began.elapsed().as_secs_f64()
}

fn main() {
    let (cluster, address) = (Cluster::start(3, 3, 2, 2), free_tcp_address());
    let gateway =
        cluster.command(&format!("resp --listen {address}")).stderr(Stdio::null()).spawn();
    let _gateway = Running(gateway.expect("a gateway"));
    wait_until("the gateway", || TcpStream::connect(address).is_ok());
    println!("connections  pipeline   SETs/s   GETs/s");
    for (connections, depth) in [(1, 1), (1, 16), (1, 100), (1, 1000), (50, 1), (50, 16)] {
        let [sets, gets] = [true, false].map(|is_put| rate(address, is_put, connections, depth));
        println!("{connections:>11} {depth:>9} {sets:>8.0} {gets:>8.0}");
    }
}
