//! Simulated clients. Each has one request at a time, and remembers what it read and wrote, so that
//! its answers can be checked. A client sends its request once, to one node. With `[library]`, it
//! passes the request to the client library instead.

use crate::base::queue::Time;
use crate::base::random::pick;
use crate::parts::load::Task;
use crate::parts::places::NO_CLIENT;
use crate::parts::versions::{Version, name_of};
use crate::world::datagrams::Line;
use crate::world::{Finished, Happening, World};
use dynamo_judge::long::{Begun, Write};
use dynamo_protocol::ids::{ClientId, NodeId, RequestId, Value};
use dynamo_protocol::internal::PutResult;
use dynamo_protocol::level::Quorum;
use dynamo_protocol::message::{Answer, Operation, Replicas, Request};
use dynamo_protocol::versions::Context;
use dynamo_shell::wire::codec::Frame;
use std::collections::BTreeMap;

/// The minimum time between two requests of a client: one microsecond. If requests take no time and
/// there is no pause, simulated time would never advance.
const LEAST_THINKING_MS: f64 = 0.001;

#[derive(Debug, Default)]
pub(crate) struct Client {
    pub(crate) line: Line,
    session: u64,
    asked: u64,
    waiting: Option<Waiting>,
    memory: BTreeMap<u32, Memory>,
}

#[derive(Debug)]
struct Waiting {
    id: RequestId,
    key: u32,
    task: Task,
    called: Time,
    /// The time of the last acknowledgement of a write to this key before this request was sent.
    acknowledged: Option<Time>,
    asks: Asks,
}

#[derive(Debug)]
enum Asks {
    Get(Begun),
    Put(Write),
}

#[derive(Debug, Default)]
struct Memory {
    /// The context of the session's latest read, and the writes that the read returned. Cleared
    /// when the session uses the context for a write.
    context: Option<(Context, Vec<Write>)>,
    read: Vec<Write>,
    /// The session's own acknowledged writes that its latest read has seen. A read sees a write if
    /// it returns that write, or a newer write that replaced it. The session's other acknowledged
    /// writes are in `own`.
    read_own: Vec<Write>,
    own: Vec<Write>,
}

impl World {
    pub(crate) fn begin(&mut self, client: u32) {
        if !self.has_load() || client < self.retired {
            return;
        }
        if let Some(held) = &mut self.operator.runbook.held_clients {
            return held.push(client);
        }
        let (task, key) = self.draw_task();
        self.asked += 1;
        if self.requests.is_some_and(|most| self.asked >= most) {
            self.has_ended = true;
        }
        let knows = self.clients[client as usize].memory.get(&key);
        let has_read = knows.is_some_and(|memory| memory.context.is_some());
        match task {
            Task::Put | Task::Delete if has_read => self.put(client, key, task),
            Task::Blind | Task::Probe(_) => self.put(client, key, task),
            Task::Get | Task::Put | Task::Update | Task::Delete => self.get(client, key, task),
        }
    }

    fn has_load(&self) -> bool {
        !self.has_ended || self.writers.is_some()
    }

    /// Returns the next task and its key.
    fn draw_task(&mut self) -> (Task, u32) {
        if let Some(writers) = &self.writers {
            return writers.task(self.asked as usize, &mut self.random.load);
        }
        let task = self.load.task(&mut self.random.load);
        let key = match task {
            Task::Probe(_) => (self.asked % self.acknowledged.len() as u64) as u32,
            _ => self.load.key(&mut self.random.load),
        };
        (task, key)
    }

    fn get(&mut self, client: u32, key: u32, task: Task) {
        let begun = self.judge.history.begin(key);
        self.ask(client, key, task, Operation::Get, |_, _| Asks::Get(begun));
    }

    fn put(&mut self, client: u32, key: u32, task: Task) {
        let memory = self.clients[client as usize].memory.entry(key).or_default();
        let is_blind = matches!(task, Task::Blind | Task::Probe(_));
        let known = if is_blind { None } else { memory.context.take() };
        let (context, read) = known.map_or((None, vec![]), |(context, read)| (Some(context), read));
        let large = self.writers.as_ref().and_then(|writers| writers.large_bytes(self.asked));
        let value = (task != Task::Delete).then(|| {
            let mut bytes = self.asked.to_string().into_bytes();
            bytes.resize(large.unwrap_or(self.setup.load.value_bytes) as usize, b'.');
            Value(bytes)
        });
        let operation = Operation::Put { context, value: value.clone() };
        self.ask(client, key, task, operation, |world, id| {
            Asks::Put(world.judge.call(Version::new(id, value.as_ref()), key, &read))
        });
    }

    fn ask(
        &mut self,
        client: u32,
        key: u32,
        task: Task,
        operation: Operation,
        asks: impl FnOnce(&mut Self, RequestId) -> Asks,
    ) {
        if self.clients[client as usize].session == 0 {
            self.begin_session(client);
        }
        let asking = &mut self.clients[client as usize];
        asking.asked += 1;
        let id = RequestId { client: ClientId(asking.session), sequence: asking.asked };
        let asks = asks(self, id);
        let (called, acknowledged) = (self.now, self.acknowledged[key as usize]);
        let waiting = Waiting { id, key, task, called, acknowledged, asks };
        self.clients[client as usize].waiting = Some(waiting);
        let name = name_of(key);
        let node = self.load.contact(&self.ring, &name, &mut self.random.load);
        let request = Request { id, key: name, operation, quorum: self.draw_level() };
        if let Some(sockets) = &mut self.sockets {
            return sockets.calls.push_back((client, request));
        }
        self.send_to_node(client, node, &Frame::Request(request));
        let latest = self.now.after_ms(self.setup.load.timeout_ms as f64);
        self.queue.push_in_line(latest, Happening::GiveUp { id });
    }

    /// Records that the library takes the request of `client` now, so that the wait for its turn
    /// does not count as latency. Returns the write if the request is a put.
    pub(crate) fn begin_call(&mut self, client: u32) -> Option<Write> {
        let waiting = self.clients[client as usize].waiting.as_mut()?;
        (waiting.called, waiting.acknowledged) =
            (self.now, self.acknowledged[waiting.key as usize]);
        match &mut waiting.asks {
            Asks::Put(write) => Some(*write),
            Asks::Get(begun) => {
                *begun = self.judge.history.begin(waiting.key);
                None
            }
        }
    }

    /// Draws a consistency level for half of the requests, if the setup lists any.
    fn draw_level(&mut self) -> Option<Quorum> {
        let choices = Some(2 * self.levels.len()).filter(|count| *count > 0)?;
        Quorum::of_request(None, *self.levels.get(pick(&mut self.random.load, choices))?)
    }

    fn begin_session(&mut self, client: u32) {
        self.sessions.push(client);
        // Session numbers start at 1, so the number of sessions is the newest session's number.
        let session = self.sessions.len() as u64;
        let asking = &mut self.clients[client as usize];
        let line = std::mem::take(&mut asking.line);
        *asking = Client { line, session, ..Client::default() };
    }

    pub(crate) fn answered(&mut self, id: RequestId, answer: Answer) {
        let client = self.client_of(id);
        let waiting = &mut self.clients[client as usize].waiting;
        let Some(waiting) = waiting.take_if(|waiting| waiting.id == id) else { return };
        self.counters.count(name_of_answer(&answer));
        self.finish_request(&waiting, name_of_answer(&answer));
        let asking = &mut self.clients[client as usize];
        match (&waiting.asks, answer) {
            (Asks::Put(write), Answer::Stored { .. }) => {
                self.outcome.put_ms.record(self.now.ms() - waiting.called.ms());
                let memory = asking.memory.entry(waiting.key).or_default();
                memory.own.push(*write);
                self.judge.acknowledge(waiting.key, *write, self.now);
                if self.judge.history.holds_replaced(waiting.key) {
                    self.merge_all(waiting.key);
                }
                self.acknowledged[waiting.key as usize] = Some(self.now);
            }
            (Asks::Get(begun), Answer::Found { siblings, context, replicas }) => {
                let returned =
                    self.judge.read(waiting.key, siblings.iter().map(Version::of), self.now);
                self.outcome.siblings.record(returned.len());
                self.has_read(client, &waiting, begun, returned, context, &replicas);
            }
            (Asks::Get(begun), Answer::NotFound { deletes, context, replicas }) => {
                let tombstones = deletes.into_iter().map(Version::tombstone);
                let returned = self.judge.read(waiting.key, tombstones, self.now);
                self.has_read(client, &waiting, begun, returned, context, &replicas);
            }
            (asks, answer) => {
                let maybe_applied = matches!(asks, Asks::Put(_))
                    && PutResult::of(&answer) == PutResult::MaybeApplied;
                let is_lost = matches!(answer, Answer::TimedOut | Answer::OtherSession { .. });
                if maybe_applied || is_lost {
                    self.begin_session(client);
                }
                return self.go_on(client);
            }
        }
        match (waiting.task, &waiting.asks) {
            (Task::Update | Task::Put | Task::Delete, Asks::Get(_)) => {
                self.put(client, waiting.key, waiting.task);
            }
            (Task::Probe(probe), Asks::Put(_)) => {
                let later = self.now.after_ms(self.setup.load.probes_ms[probe]);
                self.queue.push(later, Happening::Probe { client, key: waiting.key, probe });
            }
            _ => self.go_on(client),
        }
    }

    /// Sends a get that measures staleness (a probe), in a new session. It is called a chosen time
    /// after the put of the same key was acknowledged.
    pub(crate) fn probe(&mut self, client: u32, key: u32, probe: usize) {
        if !self.has_ended {
            self.begin_session(client);
            self.get(client, key, Task::Probe(probe));
        }
    }

    fn has_read(
        &mut self,
        client: u32,
        waiting: &Waiting,
        begun: &Begun,
        returned: Vec<Write>,
        context: Context,
        replicas: &Replicas,
    ) {
        let key = waiting.key;
        self.outcome.get_ms.record(self.now.ms() - waiting.called.ms());
        let memory = self.clients[client as usize].memory.entry(key).or_default();
        let history = &self.judge.history;
        // `read_own` lists the session's writes that its previous read has seen. If the new read is
        // at least as recent, it has seen them too. Otherwise move them back to `own`, the list of
        // writes that are checked for read-your-writes.
        if !history.covers(key, &returned, &memory.read) {
            memory.own.append(&mut memory.read_own);
        }
        let (own, read) = (&memory.own, &memory.read);
        let is_regular = self.judge.answered((key, begun), &returned, read, own, self.now);
        if let Some(at) = waiting.acknowledged {
            self.outcome.staleness.record(waiting.called.ms() - at.ms(), is_regular);
        }
        if let Task::Probe(probe) = waiting.task {
            self.outcome.probe(self.setup.load.probes_ms[probe], probe, is_regular);
            // This get measures staleness. Record how many of the replicas that answered it already
            // had the new value.
            let is_fresh = |node: &&NodeId| self.fresh.get(&(waiting.id, **node)) == Some(&true);
            self.outcome.fresh_copies.record(replicas.primaries.iter().filter(is_fresh).count());
        }
        let history = &self.judge.history;
        let is_covered = |write: &Write| history.covers(key, &returned, &[*write]);
        let (covered, own) = memory.own.drain(..).partition::<Vec<Write>, _>(is_covered);
        memory.own = own;
        memory.read_own.extend(covered);
        memory.context = Some((context, returned.clone()));
        memory.read = returned;
    }

    /// Abandons a request that has timed out. Its client continues with a new session.
    pub(crate) fn give_up(&mut self, id: RequestId) {
        let client = self.client_of(id);
        let waiting = &mut self.clients[client as usize].waiting;
        if let Some(waiting) = waiting.take_if(|waiting| waiting.id == id) {
            self.counters.count("given-up");
            self.finish_request(&waiting, "given-up");
            self.begin_session(client);
            self.go_on(client);
        }
    }

    fn finish_request(&mut self, waiting: &Waiting, result: &'static str) {
        let (at_ms, key) = (waiting.called.ms(), waiting.key);
        let (took_ms, is_get) = (self.now.ms() - at_ms, matches!(waiting.asks, Asks::Get(_)));
        if let Some(finished) = &mut self.finished {
            finished.push(Finished { at_ms, took_ms, key, is_get, result });
        }
    }

    /// Returns the client of a request. Only a scripted client uses session 0.
    pub(crate) fn client_of(&self, id: RequestId) -> u32 {
        *self.sessions.get(id.client.0.wrapping_sub(1) as usize).unwrap_or(&NO_CLIENT)
    }

    fn go_on(&mut self, client: u32) {
        if self.load.is_open() {
            return self.idle.push(client);
        }
        if self.setup.load.batches {
            self.idle.push(client);
            if self.idle.len() == self.clients.len() {
                for client in std::mem::take(&mut self.idle) {
                    self.think(client);
                }
            }
            return;
        }
        self.think(client);
    }

    pub(crate) fn think(&mut self, client: u32) {
        let ms = self.load.think(&mut self.random.load);
        self.queue.push(self.now.after_ms(ms.max(LEAST_THINKING_MS)), Happening::Begin { client });
    }

    /// Starts the next request of a load with a fixed rate (open loop), and schedules the following
    /// one. The request is dropped if all clients are busy.
    pub(crate) fn arrive(&mut self) {
        let Some(gap) = self.load.gap(&mut self.random.load).filter(|_| self.has_load()) else {
            return;
        };
        self.queue.push(self.now.after_ms(gap), Happening::Arrive);
        match self.idle.pop() {
            Some(client) => self.begin(client),
            None => self.counters.count("no-free-client"),
        }
    }

    pub(crate) fn are_waiting(&self) -> bool {
        self.clients.iter().any(|client| client.waiting.is_some())
    }
}

fn name_of_answer(answer: &Answer) -> &'static str {
    match answer {
        Answer::Stored { .. } => "puts-stored",
        Answer::Found { .. } => "gets-found",
        Answer::NotFound { .. } => "gets-not-found",
        Answer::QuorumUnavailable { .. } => "quorum-unavailable",
        Answer::TimedOut | Answer::OtherSession { .. } => "timed-out",
        Answer::Refused(_) => "refused",
    }
}
