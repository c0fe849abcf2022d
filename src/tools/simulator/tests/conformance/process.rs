//! Runs the shipped [`Client`] in simulated time, so that the calls of several clients overlap.
//!
//! A call of the library blocks, so each client has a thread. That thread runs only while the
//! simulation waits for it: from a [`Wake`] until the library sleeps or returns. Runs therefore stay
//! deterministic.

// The library measures time with `Instant`. The real clock is read once, as an arbitrary start.
#![allow(clippy::disallowed_types)]

use dynamo_client::system::{SimulatedSystem, simulate};
use dynamo_client::{Client, ClientError, Context, Key, Level, PutError, Quorum, Read, Value};
use dynamo_server::node::Now;
use dynamo_transport::codec::Datagram;
use rand_xoshiro::Xoshiro256PlusPlus;
use rand_xoshiro::rand_core::{Rng as _, SeedableRng as _};
use std::cell::RefCell;
use std::collections::VecDeque;
use std::fmt;
use std::net::SocketAddr;
use std::rc::Rc;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::time::{Duration, Instant};

/// How a client chooses among its nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Routing {
    Default,
    ServerDriven,
    PartitionAware,
}

/// The settings with which a [`Client`] is created.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Connection {
    pub(crate) nodes: Vec<SocketAddr>,
    pub(crate) routing: Routing,
    pub(crate) quorum: Option<Quorum>,
}

/// One call of the library.
pub(crate) struct Call {
    /// If set, a new client with these settings and this socket replaces the present one.
    pub(crate) connection: Option<(Connection, SocketAddr)>,
    pub(crate) key: Key,
    pub(crate) level: Level,
    pub(crate) method: Method,
}

pub(crate) enum Method {
    Get,
    Put(Value, Option<Context>),
    Delete(Context),
}

pub(crate) enum Returned {
    Get(Result<Read, ClientError>),
    Write(Result<(), PutError>),
}

impl fmt::Display for Returned {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Returned::Get(Ok(Read::Found { replicas, .. } | Read::NotFound { replicas, .. })) => {
                write!(f, "a result from {replicas:?}")
            }
            Returned::Get(failure) => write!(f, "{failure:?}"),
            Returned::Write(result) => write!(f, "{result:?}"),
        }
    }
}

/// The message with which the simulation resumes a client's thread.
pub(crate) struct Wake {
    pub(crate) now: Now,
    pub(crate) arrived: Vec<(SocketAddr, Vec<u8>)>,
    /// The next call, if the previous one has returned.
    pub(crate) call: Option<Call>,
}

/// Why a client's thread has stopped running.
pub(crate) enum Pause {
    /// The library waits for a datagram, at most until this simulated time.
    Until(Duration),
    Returned(Returned),
}

/// The simulation's handle of a client's thread. The thread exits when the handle is dropped.
pub(crate) struct Process {
    wakes: Sender<Wake>,
    pauses: Receiver<(Vec<Datagram>, Pause)>,
}

impl Process {
    pub(crate) fn spawn(seed: u64) -> Process {
        let ((wakes, woken), (paused, pauses)) = (channel(), channel());
        std::thread::spawn(move || {
            serve(ClientMachine {
                woken,
                paused,
                start: Instant::now(),
                now: Now::default(),
                random: Xoshiro256PlusPlus::seed_from_u64(seed),
                socket: None,
                inbox: VecDeque::new(),
                sent: Vec::new(),
            });
        });
        Process { wakes, pauses }
    }

    /// Runs the client until it pauses. Also returns the datagrams that it has sent meanwhile.
    pub(crate) fn run(&self, wake: Wake) -> (Vec<Datagram>, Pause) {
        self.wakes.send(wake).expect("the client's thread runs");
        self.pauses.recv().expect("the client does not panic")
    }
}

/// The clock, the random numbers and the socket that the library sees.
struct ClientMachine {
    woken: Receiver<Wake>,
    paused: Sender<(Vec<Datagram>, Pause)>,
    /// The `Instant` that represents the start of the simulated run.
    start: Instant,
    now: Now,
    random: Xoshiro256PlusPlus,
    socket: Option<SocketAddr>,
    inbox: VecDeque<(SocketAddr, Vec<u8>)>,
    sent: Vec<Datagram>,
}

impl ClientMachine {
    fn pause(&mut self, pause: Pause) {
        let sent = std::mem::take(&mut self.sent);
        self.paused.send((sent, pause)).expect("the simulation waits for the client");
    }

    /// Blocks until the next [`Wake`], and returns its call. Returns `None` if the run has ended.
    fn wait(&mut self) -> Option<Option<Call>> {
        let Wake { now, arrived, call } = self.woken.recv().ok()?;
        if let Some((_, socket)) = call.as_ref().and_then(|call| call.connection.as_ref()) {
            self.socket = Some(*socket);
            self.inbox.clear();
        }
        self.now = now;
        self.inbox.extend(arrived);
        Some(call)
    }
}

impl SimulatedSystem for ClientMachine {
    fn now(&self) -> Instant {
        self.start + self.now.at
    }

    fn clock_us(&self) -> u64 {
        self.now.clock_us
    }

    fn random(&mut self) -> u64 {
        self.random.next_u64()
    }

    fn bind(&mut self) -> SocketAddr {
        self.socket.expect("a connection has a socket")
    }

    fn send(&mut self, _socket: SocketAddr, datagram: Datagram) {
        self.sent.push(datagram);
    }

    fn receive(&mut self, _socket: SocketAddr) -> Option<(SocketAddr, Vec<u8>)> {
        self.inbox.pop_front()
    }

    fn sleep(&mut self, _socket: SocketAddr, deadline: Instant) {
        if self.inbox.is_empty() {
            self.pause(Pause::Until(deadline - self.start));
            self.wait().expect("a run ends only after its calls");
        }
    }
}

/// Executes the calls of one client, until the run ends.
fn serve(machine: ClientMachine) {
    let machine = Rc::new(RefCell::new(machine));
    let _guard = simulate(machine.clone());
    let mut client = None;
    loop {
        let Some(Some(call)) = machine.borrow_mut().wait() else { return };
        if let Some((connection, _)) = &call.connection {
            client = Some(connect(connection));
        }
        let returned = execute(client.as_mut().expect("the first call connects"), call);
        machine.borrow_mut().pause(Pause::Returned(returned));
    }
}

fn connect(connection: &Connection) -> Client {
    let client = Client::connect(&connection.nodes).expect("a connection has nodes");
    let client = match connection.routing {
        Routing::Default => client,
        Routing::ServerDriven => client.server_driven(),
        Routing::PartitionAware => client.partition_aware(),
    };
    match connection.quorum {
        Some(quorum) => client.with_quorum(quorum),
        None => client,
    }
}

fn execute(client: &mut Client, Call { key, level, method, .. }: Call) -> Returned {
    client.set_read_level(level);
    client.set_write_level(level);
    match method {
        Method::Get => Returned::Get(client.get(&key)),
        Method::Put(value, context) => Returned::Write(client.put(&key, value, context).map(drop)),
        Method::Delete(context) => Returned::Write(client.delete(&key, Some(context)).map(drop)),
    }
}
