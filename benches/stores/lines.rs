//! Benchmark clients for stores that use TCP. Each client has its own connection, and one thread
//! drives them all.

use super::{Measured, Turn, VALUE};
use dynamo::bench::stores::{Protocol, Request};
use hdrhistogram::Histogram;
use mio::net::TcpStream;
use mio::{Events, Interest, Poll, Token};
use std::io::{ErrorKind, Read as _, Write as _};
use std::net::SocketAddr;
use std::time::Instant;

struct Line<P> {
    socket: TcpStream,
    input: Vec<u8>,
    sent: Instant,
    protocol: P,
}

impl<P> Line<P> {
    fn write(&mut self, bytes: &[u8]) {
        // The write cannot block: requests are small, and the previous one was answered.
        self.socket.write_all(bytes).expect("the server takes it");
    }
}

pub(crate) fn run<P: Protocol>(fresh: &P, servers: &[SocketAddr], turn: &Turn) -> Measured {
    let mut poll = Poll::new().expect("a poll");
    let mut latency_us = Histogram::new_with_max(60_000_000, 3).expect("a histogram");
    let mut number = turn.first;
    let mut ask = |line: &mut Line<P>| {
        number += 1;
        let place = if turn.is_put { number } else { 1 + number * 7919 % turn.first };
        let request = if turn.is_put { Request::Put(&VALUE) } else { Request::Get };
        let request = line.protocol.request(&format!("key-{place:012}"), request).expect("no scan");
        line.sent = Instant::now();
        line.write(&request);
    };
    let connect = |place: usize| {
        let socket =
            std::net::TcpStream::connect(servers[place % servers.len()]).expect("a server");
        socket.set_nodelay(true).and(socket.set_nonblocking(true)).expect("options");
        let socket = TcpStream::from_std(socket);
        Line { socket, input: Vec::new(), sent: Instant::now(), protocol: fresh.clone() }
    };
    let mut lines: Vec<Line<P>> = (0..turn.clients).map(connect).collect();
    for (place, line) in lines.iter_mut().enumerate() {
        let registry = poll.registry();
        registry.register(&mut line.socket, Token(place), Interest::READABLE).expect("a poll");
    }
    let start = Instant::now();
    lines.iter_mut().for_each(&mut ask);
    let (mut busy, mut events, mut buffer) = (lines.len(), Events::with_capacity(256), [0; 16384]);
    while busy > 0 {
        poll.poll(&mut events, None).expect("a poll");
        for event in &events {
            let line = &mut lines[event.token().0];
            loop {
                match line.socket.read(&mut buffer) {
                    Ok(0) => panic!("the server has closed a connection"),
                    Ok(length) => line.input.extend_from_slice(&buffer[..length]),
                    Err(error) if error.kind() == ErrorKind::WouldBlock => break,
                    Err(error) => panic!("{error}"),
                }
            }
            let mut reply = Vec::new();
            let is_answered = line.protocol.hear(&mut line.input, &mut reply).expect("a success");
            if !reply.is_empty() {
                line.write(&reply);
            }
            if is_answered {
                latency_us.saturating_record(line.sent.elapsed().as_micros() as u64);
                match start.elapsed() < turn.length {
                    true => ask(line),
                    false => busy -= 1,
                }
            }
        }
    }
    Measured { rate: latency_us.len() as f64 / start.elapsed().as_secs_f64(), latency_us }
}
