//! Searches all runs of some clients on an *ideal store*, which has no nodes and no messages.
//!
//! The store keeps a register with siblings for each key. Any request may fail, and a failed put may still
//! take effect at any later time. A [`Rule`] says which puts a get may return.
//!
//! Each request begins as soon as its client may send it. This loses no runs: an earlier put is
//! visible for longer, and an earlier get has fewer acknowledged puts that it must return. So the
//! search chooses only the order in which requests end. Each of its steps ends one request.
//!
//! | file | job |
//! |---|---|
//! | this one | the search, and what it needs to know of the clients |
//! | `registers.rs` | the writes of one state, and the sets that a get may return |

mod registers;

pub(crate) use registers::Rule;

use crate::cluster_model::hashed::long_fingerprint;
use dynamo_protocol::application::Failed;
use registers::{MAX_WRITES, Registers, Writes};
use std::collections::{HashMap, HashSet};

/// If `Bounds::failures` is `None`, a client that sends another request after more than this many
/// failures is assumed to retry for ever. The search cuts that client off.
const MAX_FAILURES_OF_A_CLIENT: usize = 8;

/// Identifies the state of one client after some replies. The implementation of [`Clients`] chooses
/// these numbers.
pub(crate) type Point = usize;

/// The next request of a client.
#[derive(Clone, Copy)]
pub(crate) struct Call {
    /// A number that identifies the key. Requests for the same key have the same number.
    pub(crate) key: usize,
    pub(crate) kind: CallKind,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum CallKind {
    Get,
    /// A put or a delete that replaces what the client's last get of the key has returned.
    Write,
    /// A put that replaces nothing.
    BlindWrite,
}

pub(crate) enum Reply {
    Stored,
    Failed(Failed),
    /// The result of a get: a set of puts and deletes. Each is identified by the `Point` at which
    /// its client sent it.
    Read(Vec<Point>),
}

/// The clients of a search: a user's functions, or the scripts of a scenario.
pub(crate) trait Clients {
    /// Returns the request that a client at `point` sends next, or `None` if the client has
    /// finished.
    fn call(&self, point: Point) -> Option<Call>;

    /// Whether `client` may send its next request now. `points` has the current state of every
    /// client.
    fn may_begin(&self, client: usize, points: &[Point]) -> bool;

    /// Returns the state of a client that is at `point` and receives `reply`. If this returns
    /// `None`, the search omits all runs with this reply.
    fn after(&mut self, point: Point, reply: &Reply) -> Option<Point>;
}

/// The limits on the runs that a search explores.
#[derive(Clone, Copy)]
pub(crate) struct Bounds {
    /// The maximum number of requests of each client.
    pub(crate) requests: usize,
    /// The maximum number of failed requests of all clients together. `None` means no limit.
    pub(crate) failures: Option<usize>,
    /// If true, each get begins and ends in the same step, so it sees every write that is
    /// acknowledged by then. This gives fewer runs, and they are easier to repeat on real nodes.
    pub(crate) has_instant_gets: bool,
}

/// A state that the search has reached.
pub(crate) struct Visit {
    pub(crate) points: Vec<Point>,
    /// Whether the run ends in this state, because each client has finished, waits for another
    /// client, or has reached a bound.
    pub(crate) is_last: bool,
}

#[derive(Clone, Hash)]
struct State {
    clients: Vec<Client>,
    registers: Registers,
    /// The number of failed requests so far. It stays 0 if failures have no bound, so that it does
    /// not make otherwise equal states differ.
    failures: usize,
}

#[derive(Clone, Copy, Default, Hash)]
struct Client {
    point: Point,
    requests: usize,
    failures: usize,
    /// The client's open request, or `None` until its next request begins. For a get, the set has
    /// the writes of its key that were acknowledged when the get began. For a write, the set has
    /// only that write.
    open: Option<Writes>,
}

/// A depth-first search. The caller takes its states one by one, and can stop at any time.
pub(crate) struct IdealSearch {
    rule: Rule,
    bounds: Bounds,
    /// The states that are still to visit. Each comes with the length of the run before its last
    /// step, and with the client that took that step. `visit` rebuilds `order` from these two.
    stack: Vec<(State, usize, Option<usize>)>,
    seen: HashSet<u128>,
    /// Maps a write, given by its client and its request index, to its bit in a `Writes` set.
    bits: HashMap<(usize, usize), usize>,
    /// The run that leads to the last visited state: for each step, the client whose request ended.
    pub(crate) order: Vec<usize>,
    /// The number of replies that the search has tried.
    pub(crate) replies: usize,
    /// Whether some client was cut off, because it wanted to send more requests than the bounds
    /// allow.
    pub(crate) is_cut: bool,
    /// Whether some runs were left out, because they have more failed requests than the bound
    /// allows.
    pub(crate) lacks_failures: bool,
    /// Whether the search has left out runs because they have too many writes.
    pub(crate) has_overflowed: bool,
}

impl IdealSearch {
    /// Prepares a search in which the clients begin at `points`.
    pub(crate) fn new(points: &[Point], rule: Rule, bounds: Bounds) -> IdealSearch {
        let clients = points.iter().map(|&point| Client { point, ..Client::default() }).collect();
        let first = State { clients, registers: Registers::default(), failures: 0 };
        IdealSearch {
            rule,
            bounds,
            stack: vec![(first, 0, None)],
            seen: HashSet::new(),
            bits: HashMap::new(),
            order: Vec::new(),
            replies: 0,
            is_cut: false,
            lacks_failures: false,
            has_overflowed: false,
        }
    }

    /// Returns the next state, or `None` if the search is complete.
    pub(crate) fn visit(&mut self, clients: &mut dyn Clients) -> Option<Visit> {
        let (mut state, depth, last) = self.stack.pop()?;
        self.order.truncate(depth);
        self.order.extend(last);
        let points = Vec::from_iter(state.clients.iter().map(|client| client.point));
        let mut calls = self.begin_requests(&mut state, &points, clients);
        // Partial-order reduction: if a get may return any put, ending a write first loses no
        // answers of later gets. So if some write is open, explore only the step that ends it.
        if self.rule.allows_any_put()
            && let Some(&write) = calls.iter().find(|(_, call)| call.kind != CallKind::Get)
        {
            calls = vec![write];
        }
        for &(client, call) in calls.iter().rev() {
            for (reply, after) in self.ends(&state, client, call) {
                self.replies += 1;
                if let Some(point) = clients.after(points[client], &reply) {
                    self.push(after, client, point);
                }
            }
        }
        Some(Visit { points, is_last: calls.is_empty() })
    }

    /// Begins each request that may begin. Returns all open requests, each with its client.
    fn begin_requests(
        &mut self,
        state: &mut State,
        points: &[Point],
        clients: &dyn Clients,
    ) -> Vec<(usize, Call)> {
        let mut calls = Vec::new();
        for (number, client) in state.clients.iter_mut().enumerate() {
            let Some(call) = clients.call(client.point) else { continue };
            if client.open.is_none() && clients.may_begin(number, points) {
                let is_endless =
                    self.bounds.failures.is_none() && client.failures > MAX_FAILURES_OF_A_CLIENT;
                if is_endless || client.requests >= self.bounds.requests {
                    self.is_cut = true;
                } else if call.kind == CallKind::Get {
                    client.open = Some(state.registers.acknowledged(call.key));
                } else if let Some(bit) = self.bit_of(number, client.requests) {
                    client.open = Some(state.registers.begin(bit, (number, client.point), call));
                }
            }
            if client.open.is_some() {
                calls.push((number, call));
            }
        }
        calls
    }

    fn bit_of(&mut self, client: usize, step: usize) -> Option<usize> {
        let next = self.bits.len();
        let bit = *self.bits.entry((client, step)).or_insert(next);
        self.has_overflowed |= bit >= MAX_WRITES;
        (bit < MAX_WRITES).then_some(bit)
    }

    /// Returns each possible reply to the open request of `client`, with the state after it.
    /// Failures are last in the list, so they end up on top of the stack. The search thus takes
    /// them first, and quickly detects a client that retries for ever.
    fn ends(&mut self, state: &State, client: usize, call: Call) -> Vec<(Reply, State)> {
        let open = state.clients[client].open.expect("the request has begun");
        let mut ends = Vec::new();
        if call.kind == CallKind::Get {
            let now = state.registers.acknowledged(call.key);
            let acknowledged = if self.bounds.has_instant_gets { now } else { open };
            let sets = state.registers.readable(call.key, acknowledged, self.rule);
            self.has_overflowed |= sets.is_none();
            for set in sets.into_iter().flatten() {
                let mut after = state.clone();
                after.registers.read(client, call.key, set, self.rule);
                ends.push((Reply::Read(state.registers.senders(set)), after));
            }
        } else {
            let mut after = state.clone();
            after.registers.acknowledge(open);
            ends.push((Reply::Stored, after));
        }
        if self.bounds.failures.is_some_and(|most| state.failures >= most) {
            self.lacks_failures = true;
            return ends;
        }
        let mut failed = state.clone();
        failed.failures += usize::from(self.bounds.failures.is_some());
        failed.clients[client].failures += 1;
        if call.kind == CallKind::Get {
            ends.push((Reply::Failed(Failed::NotApplied), failed));
            return ends;
        }
        let mut refused = failed.clone();
        if refused.registers.refuse(open, self.rule) {
            ends.push((Reply::Failed(Failed::NotApplied), refused));
        }
        ends.push((Reply::Failed(Failed::MaybeApplied), failed));
        ends
    }

    fn push(&mut self, mut state: State, client: usize, point: Point) {
        let moved = &mut state.clients[client];
        (moved.point, moved.requests, moved.open) = (point, moved.requests + 1, None);
        if self.seen.insert(long_fingerprint(&state)) {
            self.stack.push((state, self.order.len(), Some(client)));
        }
    }
}
