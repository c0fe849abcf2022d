//! A baseline for the benchmark: servers with only a socket and a log, and no store. A server
//! appends all waiting messages to its log, syncs once, and then sends a datagram for each message.
//! A put is answered when a second server has received it. There are no gets.

use super::servers::{Servers, wait_for};
use super::{Measured, Turn, VALUE};
use hdrhistogram::Histogram;
use std::collections::HashSet;
use std::fs::File;
use std::net::{SocketAddr, UdpSocket};
use std::os::unix::fs::FileExt as _;
use std::time::{Duration, Instant};

/// The command-line flag that makes this program a baseline server. The server's number and the
/// path of its log follow the flag.
pub(crate) const SERVE: &str = "--raw-server";

/// The bytes of a message: its kind, the client's port and number, a 16-byte key, and the value.
type Message = [u8; HEAD + VALUE.len()];
const HEAD: usize = 20;
const PUT: u8 = 0;
const REPLICATE: u8 = 1;
const STORED: u8 = 2;

/// The log is preallocated with this many zero bytes at a time, as in the real node.
const STEP: usize = 256 << 10;

fn address(port: u16) -> SocketAddr {
    ([127, 0, 0, 1], port).into()
}

fn server(number: u64) -> SocketAddr {
    address(17450 + (number % 3) as u16)
}

fn bind(address: SocketAddr) -> UdpSocket {
    let socket = UdpSocket::bind(address).expect("a free port");
    socket2::SockRef::from(&socket).set_recv_buffer_size(4 << 20).expect("a buffer");
    socket
}

pub(crate) fn start() -> Option<Servers> {
    let mut servers = Servers::new();
    for number in ["0", "1", "2"] {
        let log = servers.folder.path().join(number);
        servers.start(
            &std::env::current_exe().ok()?,
            &[SERVE, number, log.to_str()?].map(String::from),
        )?;
        wait_for("a raw server", || log.exists().then_some(()));
    }
    Some(servers)
}

pub(crate) fn serve(me: u64, log: &str) -> std::io::Result<()> {
    let (socket, log) = (bind(server(me)), File::create(log)?);
    let (mut open, mut end, mut zeroed) = (HashSet::new(), 0, 0);
    let mut message: Message = [0; _];
    loop {
        let (mut batch, mut sends) = (Vec::new(), Vec::new());
        socket.set_nonblocking(false).and_then(|()| socket.peek_from(&mut message))?;
        socket.set_nonblocking(true)?;
        while let Ok((_, from)) = socket.recv_from(&mut message) {
            let (kind, name) = (message[0], message[1..HEAD].to_vec());
            message[0] = STORED.min(kind + 1);
            match kind {
                PUT if open.insert(name.clone()) => {
                    sends.extend([1, 2].map(|next| (server(me + next), message)))
                }
                REPLICATE => sends.push((from, message)),
                _ if open.remove(&name) => {
                    sends.push((address(u16::from_le_bytes([name[0], name[1]])), message))
                }
                _ => {}
            }
            if kind != STORED {
                batch.extend(message);
            }
        }
        while zeroed < end + batch.len() {
            log.write_all_at(&vec![0; STEP], zeroed as u64)?;
            zeroed += STEP;
        }
        if !batch.is_empty() {
            log.write_all_at(&batch, end as u64).and_then(|()| log.sync_data())?;
            end += batch.len();
        }
        for (to, message) in sends {
            socket.send_to(&message, to)?;
        }
    }
}

pub(crate) fn run(_: &Servers, turn: &Turn) -> Measured {
    let socket = bind(address(0));
    socket.set_read_timeout(Some(Duration::from_secs(5))).expect("a timeout");
    let port = socket.local_addr().expect("an address").port().to_le_bytes();
    let mut latency_us = Histogram::new_with_max(60_000_000, 3).expect("a histogram");
    let mut number = turn.first;
    let mut ask = |client: u8| {
        number += 1;
        let key = format!("key-{number:012}");
        let put = [&[PUT, port[0], port[1], client], key.as_bytes(), &VALUE].concat();
        socket.send_to(&put, server(number)).expect("a socket");
        Instant::now()
    };
    let start = Instant::now();
    let mut sent: Vec<Instant> = (0..=u8::MAX).take(turn.clients).map(&mut ask).collect();
    let (mut busy, mut answer) = (sent.len(), [0; HEAD]);
    // There are no retries: if a full socket drops a datagram, its client stays idle.
    while busy > 0 && socket.recv(&mut answer).is_ok() {
        let sent = &mut sent[usize::from(answer[3])];
        latency_us.saturating_record(sent.elapsed().as_micros() as u64);
        match start.elapsed() < turn.length {
            true => *sent = ask(answer[3]),
            false => busy -= 1,
        }
    }
    Measured { rate: latency_us.len() as f64 / start.elapsed().as_secs_f64(), latency_us }
}
