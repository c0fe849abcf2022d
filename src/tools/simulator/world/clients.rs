//! Simulated clients. Each has one request at a time, and remembers what it read and wrote, so that
//! its answers can be checked. A client sends its request once, to one node. With `[library]`, it
//! passes the request to the client library instead.

use crate::parts::clients::{Asks, Waiting};
use crate::parts::load::Task;
use crate::parts::versions::{Version, name_of};
use crate::results::service::Sample;
use crate::world::{Happening, World};
use dynamo_properties::history::{Begun, Write};
use dynamo_protocol::ids::{NodeId, RequestId};
use dynamo_protocol::message::PutResult;
use dynamo_protocol::message::{Answer, Operation, Replicas, Request};
use dynamo_protocol::versions::Context;
use dynamo_transport::codec::Frame;

/// The minimum time between two requests of a client: one microsecond. If requests take no time and
/// there is no pause, simulated time would never advance.
const LEAST_THINKING_MS: f64 = 0.001;

impl World {
    pub(crate) fn begin(&mut self, client: u32) {
        if !self.has_load() || client < self.clients.retired {
            return;
        }
        if let Some(held) = &mut self.operator.runbook.held_clients {
            return held.push(client);
        }
        let (task, key) = self.workload.begin_task(&mut self.random.load);
        if self.workload.is_used_up() {
            self.has_ended = true;
        }
        let knows = self.clients.all[client as usize].memory.get(&key);
        let has_read = knows.is_some_and(|memory| memory.context.is_some());
        let has_just_read = knows.is_some_and(|memory| memory.is_just_read);
        match task {
            Task::Put if has_read => self.put(client, key, task),
            Task::Delete if has_just_read => self.put(client, key, task),
            Task::Blind | Task::Probe(_) => self.put(client, key, task),
            Task::Get | Task::Put | Task::Update | Task::Delete => self.get(client, key, task),
        }
    }

    fn has_load(&self) -> bool {
        !self.has_ended || self.workload.writers.is_some()
    }

    fn get(&mut self, client: u32, key: u32, task: Task) {
        let begun = self.judge.history.begin(key);
        self.ask(client, key, task, Operation::Get, |_, _| Asks::Get(begun));
    }

    fn put(&mut self, client: u32, key: u32, task: Task) {
        let memory = self.clients.all[client as usize].memory.entry(key).or_default();
        memory.is_just_read = false;
        let is_blind = matches!(task, Task::Blind | Task::Probe(_));
        let known = if is_blind { None } else { memory.context.take() };
        let (context, read) = known.map_or((None, vec![]), |(context, read)| (Some(context), read));
        let value =
            (task != Task::Delete).then(|| self.workload.value(self.setup.load.value_bytes));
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
        let id = self.clients.next_id(client);
        let asks = asks(self, id);
        let (called, acknowledged) = (self.now, self.ledger.acknowledged[key as usize]);
        let waiting = Waiting { id, key, task, called, acknowledged, asks };
        self.clients.all[client as usize].waiting = Some(waiting);
        let name = name_of(key);
        let node =
            self.workload.load.contact(client, &self.layouts.ring, &name, &mut self.random.load);
        let request = Request {
            id,
            key: name,
            operation,
            quorum: self.workload.draw_level(&mut self.random.load),
        };
        if let Some(sockets) = &mut self.sockets {
            return sockets.calls.push_back((client, request));
        }
        self.send_to_node(client, node, &Frame::Request(request));
        let latest = self.now.after_ms(self.setup.load.timeout_ms as f64);
        self.queue.push_in_line(latest, Happening::GiveUp { id });
    }

    /// Records that the client library starts on the request of `client` now. The library handles
    /// one request at a time, and the time spent waiting for it must not count as latency. Returns
    /// the write if the request is a put.
    pub(crate) fn begin_call(&mut self, client: u32) -> Option<Write> {
        let waiting = self.clients.all[client as usize].waiting.as_mut()?;
        (waiting.called, waiting.acknowledged) =
            (self.now, self.ledger.acknowledged[waiting.key as usize]);
        match &mut waiting.asks {
            Asks::Put(write) => Some(*write),
            Asks::Get(begun) => {
                *begun = self.judge.history.begin(waiting.key);
                None
            }
        }
    }

    pub(crate) fn answered(&mut self, id: RequestId, answer: Answer) {
        let result = name_of_answer(&answer);
        let Some((client, waiting)) = self.clients.finish(id, result, self.now) else { return };
        self.counters.count(result);
        let (is_in_doubt, is_missing) = (answer.is_in_doubt(), answer.leaves_nothing_to_delete());
        let asking = &mut self.clients.all[client as usize];
        match (&waiting.asks, answer) {
            (Asks::Put(write), Answer::Stored { .. }) => {
                self.outcome.put_ms.record(self.now.ms() - waiting.called.ms());
                let memory = asking.memory.entry(waiting.key).or_default();
                memory.own.push(*write);
                self.judge.acknowledge(waiting.key, *write, self.now);
                if self.judge.history.holds_replaced(waiting.key) {
                    self.merge_all(waiting.key);
                }
                self.ledger.acknowledged[waiting.key as usize] = Some(self.now);
                self.ledger.acknowledgements.insert((waiting.key, *write), self.now);
                self.outcome.service.record(&self.sample(client, &waiting));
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
                self.record_failure(client, &waiting);
                let maybe_applied = matches!(asks, Asks::Put(_))
                    && PutResult::of(&answer) == PutResult::MaybeApplied;
                let is_lost = matches!(answer, Answer::TimedOut | Answer::OtherSession { .. });
                if maybe_applied || is_lost {
                    self.clients.begin_session(client);
                }
                return self.go_on(client);
            }
        }
        if let Asks::Get(_) = waiting.asks {
            let memory = self.clients.all[client as usize].memory.entry(waiting.key).or_default();
            memory.is_just_read = !(is_in_doubt || (is_missing && waiting.task == Task::Delete));
        }
        match (waiting.task, &waiting.asks) {
            (Task::Delete, Asks::Get(_)) if is_in_doubt || is_missing => self.go_on(client),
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
            self.clients.begin_session(client);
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
        let memory = self.clients.all[client as usize].memory.entry(key).or_default();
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
            let is_fresh =
                |node: &&NodeId| self.ledger.fresh.get(&(waiting.id, **node)) == Some(&true);
            self.outcome.fresh_copies.record(replicas.primaries.iter().filter(is_fresh).count());
        }
        let history = &self.judge.history;
        let is_covered = |write: &Write| history.covers(key, &returned, &[*write]);
        let (covered, own) = memory.own.drain(..).partition::<Vec<Write>, _>(is_covered);
        memory.own = own;
        memory.read_own.extend(covered);
        memory.context = Some((context, returned.clone()));
        let outdated = self.ledger.outdated_since(key, &returned);
        memory.read = returned;
        // Find the time since which the result is stale. Normally that is when a newer write was
        // acknowledged. But a get can also miss a write that is older than the newest one it
        // returns. Then use the key's last acknowledgement before the get began.
        let since = outdated.filter(|since| *since <= waiting.called).or(waiting.acknowledged);
        let stale_ms = since.filter(|_| !is_regular).map(|since| waiting.called.ms() - since.ms());
        self.outcome.service.record(&Sample { stale_ms, ..self.sample(client, waiting) });
    }

    /// Returns the statistics record for `waiting`, the request of `client` that has just ended.
    /// The record describes a success that is not stale; callers override the fields that differ.
    fn sample(&self, client: u32, waiting: &Waiting) -> Sample {
        Sample {
            at_ms: waiting.called.ms() - self.load_began.ms(),
            zone: self.workload.load.zone_of(client),
            is_get: matches!(waiting.asks, Asks::Get(_)),
            latency_ms: Some(self.now.ms() - waiting.called.ms()),
            stale_ms: None,
        }
    }

    fn record_failure(&mut self, client: u32, waiting: &Waiting) {
        self.outcome.service.record(&Sample { latency_ms: None, ..self.sample(client, waiting) });
    }

    /// Abandons a request that has timed out. Its client continues with a new session.
    pub(crate) fn give_up(&mut self, id: RequestId) {
        if let Some((client, waiting)) = self.clients.finish(id, "given-up", self.now) {
            self.record_failure(client, &waiting);
            self.counters.count("given-up");
            self.clients.begin_session(client);
            self.go_on(client);
        }
    }

    fn go_on(&mut self, client: u32) {
        if self.workload.load.is_open() {
            return self.clients.idle.push(client);
        }
        if self.setup.load.batches {
            self.clients.idle.push(client);
            if self.clients.idle.len() == self.clients.all.len() {
                for client in std::mem::take(&mut self.clients.idle) {
                    self.think(client);
                }
            }
            return;
        }
        self.think(client);
    }

    pub(crate) fn think(&mut self, client: u32) {
        let ms = self.workload.load.think(&mut self.random.load);
        self.queue.push(self.now.after_ms(ms.max(LEAST_THINKING_MS)), Happening::Begin { client });
    }

    /// Starts the next request of a load with a fixed rate (open loop), and schedules the following
    /// one. The request fails if all clients are busy.
    pub(crate) fn arrive(&mut self) {
        let Some(gap) = self.workload.load.gap(&mut self.random.load).filter(|_| self.has_load())
        else {
            return;
        };
        self.queue.push(self.now.after_ms(gap), Happening::Arrive);
        match self.clients.idle.pop() {
            Some(client) => self.begin(client),
            None => self.drop_request(),
        }
    }

    /// Counts a request as failed because no client was free to send it. Such requests are assigned
    /// to the zones round-robin.
    fn drop_request(&mut self) {
        let turn = self.counters.get("no-free-client") as u32;
        self.counters.count("no-free-client");
        let task = self.workload.load.task(&mut self.random.dropped);
        self.outcome.service.record(&Sample {
            at_ms: self.now.ms() - self.load_began.ms(),
            zone: self.workload.load.zone_of(turn),
            is_get: matches!(task, Task::Get | Task::Update),
            latency_ms: None,
            stale_ms: None,
        });
    }
}

/// Returns the name under which the results count `answer`, such as `puts-stored`.
pub fn name_of_answer(answer: &Answer) -> &'static str {
    match answer {
        Answer::Stored { .. } => "puts-stored",
        Answer::Found { .. } => "gets-found",
        Answer::NotFound { .. } => "gets-not-found",
        Answer::QuorumUnavailable { .. } => "quorum-unavailable",
        Answer::TimedOut | Answer::OtherSession { .. } => "timed-out",
        Answer::Refused(_) => "refused",
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::queue::Time;
    use crate::file::setup::Simulation;
    use crate::parts::sockets::Sockets;
    use crate::world::Prepared;

    /// Returns a world with one client and one key. The client's requests wait in `Sockets::calls`,
    /// so that the test answers them. The client has sent the get that precedes its first delete.
    fn deleting_world() -> World {
        let text = "nodes = 3\ncluster = { n = 2, r = 1, w = 1 }\nlibrary = {}\n\
            load = { clients = 1, keys = 1, mix = { delete = 1 } }";
        let setup: Simulation = toml::from_str(text).unwrap();
        let mut world = World::new(&Prepared::new(&setup).unwrap(), 0);
        while sockets(&mut world).calls.is_empty() && world.step(Time(u64::MAX)) {}
        world
    }

    fn sockets(world: &mut World) -> &mut Sockets {
        world.sockets.as_mut().unwrap()
    }

    /// Answers the client's open request with `answer`, and returns that request's operation.
    fn reply(world: &mut World, answer: Answer) -> Operation {
        let (_, request) = sockets(world).calls.pop_front().expect("a request");
        world.answered(request.id, answer);
        request.operation
    }

    fn nothing_found(world: &World, primaries: Vec<NodeId>, fallbacks: Vec<NodeId>) -> Answer {
        let context = world.files.config.versioning().empty_context();
        Answer::NotFound { deletes: vec![], context, replicas: Replicas { primaries, fallbacks } }
    }

    #[test]
    fn a_delete_reads_again_after_a_blind_put() {
        let world = &mut deleting_world();
        let stored = Answer::Stored { replicas: Replicas::default() };
        let nothing = nothing_found(world, vec![NodeId(0)], vec![]);
        assert_eq!(reply(world, nothing.clone()), Operation::Get);
        assert!(sockets(world).calls.is_empty(), "there is nothing to delete");
        world.get(0, 0, Task::Get);
        reply(world, nothing);
        world.put(0, 0, Task::Blind);
        reply(world, stored);
        world.begin(0);
        assert_eq!(reply(world, Answer::TimedOut), Operation::Get);
        assert!(sockets(world).calls.is_empty(), "the get has failed");
    }

    #[test]
    fn a_delete_is_not_sent_if_only_fallbacks_have_found_nothing() {
        let world = &mut deleting_world();
        reply(world, nothing_found(world, vec![], vec![NodeId(2)]));
        assert!(sockets(world).calls.is_empty());
        world.begin(0);
        assert_eq!(reply(world, Answer::TimedOut), Operation::Get);
    }
}
