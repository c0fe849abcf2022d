//! Simulates one run of a scenario, with the shipped client and the shipped server.

use crate::agenda::{Gap, Move, Random, agenda, hardware};
use crate::history::RunHistory;
use crate::process::{Call, Connection, Pause, Process, Routing, Wake};
use crate::user::{Next, User};
use dynamo_models::cluster_model::ClusterModel;
use dynamo_models::scenario::{self, Ending, Fault, Property, Scenario, Versioning};
use dynamo_protocol::config::{Config, Quorum};
use dynamo_protocol::ids::{Key, NodeId, RequestId};
use dynamo_protocol::membership::Step;
use dynamo_protocol::message::{Operation, Request};
use dynamo_simulator::scripted::Scripted;
use dynamo_transport::codec::{Datagram, Frame, frames_of};
use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::time::Duration;

/// Within this time, all nodes suspect a dead peer, and the messages of a request have arrived.
const SETTLING: Duration = Duration::from_secs(2);

/// Identifies a step: (index of the client, index of the step in that client's script).
type StepId = (usize, usize);

/// What the clients have seen in a run.
#[derive(Clone, Default)]
pub(crate) struct Run {
    pub(crate) endings: BTreeMap<StepId, Ending>,
    /// For each step, the names of the events that had ended before it began: steps of other
    /// clients, and the layout change.
    pub(crate) before: BTreeMap<StepId, Vec<String>>,
    /// Like `before`, for the operator's command. `None` unless a node has accepted the command.
    pub(crate) before_command: Option<Vec<String>>,
    pub(crate) violated: BTreeSet<Property>,
    /// The names of the features that the run has exercised.
    pub(crate) features: BTreeSet<&'static str>,
    /// The requests, faults and answers with their times.
    pub(crate) log: String,
}

impl Run {
    /// The run's answers, as a line of `[outcomes]`.
    pub(crate) fn line(&self) -> String {
        let answers = self.endings.iter().map(|(step, end)| format!("{} = {end}", name(*step)));
        Vec::from_iter(answers).join(", ")
    }
}

fn name((client, index): StepId) -> String {
    format!("c{client}.{}", index + 1)
}

/// A client of the scenario: its application, and the library below it.
struct Participant {
    user: User,
    process: Process,
    /// The settings and the socket of the present `Client`.
    connection: Option<(Connection, SocketAddr)>,
    /// The connection settings for a step that names no node with `@`.
    free: Connection,
    /// Whether each step gets a new `Client`, as each `dynamo get` or `dynamo put` does.
    reconnects: bool,
    /// The time at which the library wakes without a datagram. `None` between two steps.
    deadline: Option<Duration>,
    /// Whether the network holds back the put of the current step, to deliver it late.
    is_put_late: bool,
}

struct Runner<'a> {
    scenario: &'a Scenario,
    key: Key,
    /// The key's owners in the first layout.
    owners: Vec<NodeId>,
    cluster: Scripted,
    random: Random,
    clients: Vec<Participant>,
    history: RunHistory,
    /// The bit set of the nodes that a partition cuts off at present.
    far: u8,
    /// How many more puts may be late because of `late-puts = "on"`.
    spare_late_puts: u8,
    /// The first datagram of each held-back put, with its sender. Retransmissions are dropped.
    late_puts: BTreeMap<RequestId, (SocketAddr, Datagram)>,
    run: Run,
}

/// Simulates the scenario of `model` on the model's ring. Unless a suffix such as `~7` pins the
/// key, the run adds a random suffix, so that the key's owners vary between runs.
pub(crate) fn simulate(model: &ClusterModel, seed: u64) -> Run {
    let (scenario, mut random) = (model.scenario(), Random::new(seed));
    let named = scenario.keys()[0];
    let is_pinned = scenario::stem(named) != named;
    let key = if is_pinned { named.into() } else { format!("{named}~{}", 1 + random.below(99)) };
    // Build a new configuration: the model's may have gossip off, but real nodes always gossip.
    let layout = model.config().founding().unwrap().current().clone();
    let config = Config::founded_on(*model.config().settings(), layout).unwrap();
    let nodes = scenario.cluster.nodes.into();
    let cluster = Scripted::new(config, nodes, hardware(scenario, &mut random), seed).unwrap();
    let key = Key::from(key.as_str());
    let owners = model.config().ring().preference_list(&key).primaries();
    let mut runner = Runner {
        scenario,
        key: key.clone(),
        owners: owners.to_vec(),
        cluster,
        random,
        clients: Vec::new(),
        history: RunHistory::new(scenario.cluster.versioning == Versioning::LastWriterWins),
        far: 0,
        spare_late_puts: scenario.faults[Fault::LostAnswer],
        late_puts: BTreeMap::new(),
        run: Run::default(),
    };
    runner.note(format!("the key {key} has the owners {owners:?}"));
    runner.feature("other owners", owners.iter().any(|node| node.0 >= owners.len() as u64));
    runner.skew_clocks();
    (0..scenario.clients.len()).for_each(|client| runner.add_client(client));
    let down = runner.take_down();
    for (next, gap) in agenda(scenario, &down, &mut runner.random) {
        runner.make(next);
        runner.pass(gap);
    }
    runner.pass(Gap { awaits_steps: true, time: SETTLING });
    runner.feature("suspicion", runner.cluster.count("suspects") > 0);
    Run { violated: runner.history.violated, ..runner.run }
}

impl Runner<'_> {
    fn note(&mut self, text: String) {
        self.run.log += &format!("{:9.1} ms  {text}\n", self.cluster.now().at.as_secs_f64() * 1e3);
    }

    fn feature(&mut self, name: &'static str, is_exercised: bool) {
        if is_exercised {
            self.run.features.insert(name);
        }
    }

    fn nodes(&self) -> std::ops::Range<u32> {
        0..self.scenario.cluster.nodes.into()
    }

    fn skew_clocks(&mut self) {
        if self.scenario.faults.excludes_skew || self.random.one_in(5) {
            return;
        }
        let most_ms = self.random.one_of(&[50.0, 3_000.0, 3_000.0]);
        let skews = Vec::from_iter(self.nodes().map(|_| self.random.time(0.0, most_ms)));
        self.nodes().zip(&skews).for_each(|(node, skew)| self.cluster.set_skew(node, *skew));
        self.note(format!("the clocks are ahead by {skews:.0?}"));
        self.feature(
            "skewed clocks",
            self.scenario.cluster.versioning == Versioning::LastWriterWins,
        );
    }

    fn add_client(&mut self, client: usize) {
        let mut nodes = Vec::from_iter(self.nodes().map(|node| self.cluster.address(node)));
        let first = self.random.below(nodes.len());
        nodes.rotate_left(first);
        let routings = [Routing::Default, Routing::ServerDriven, Routing::PartitionAware];
        let (routing, reconnects) = (self.random.one_of(&routings), self.random.one_in(3));
        self.note(format!("c{client}: {routing:?} from n{first}, reconnects: {reconnects}"));
        self.clients.push(Participant {
            user: User::new(self.scenario, client),
            process: Process::spawn(self.random.below(usize::MAX) as u64),
            connection: None,
            free: Connection { nodes, routing, quorum: None },
            reconnects,
            deadline: None,
            is_put_late: false,
        });
    }

    /// Crashes and returns the nodes of the fault `down`, and waits until their peers suspect them.
    fn take_down(&mut self) -> Vec<u32> {
        let choices = [vec![self.scenario.clone()], scenario::Down::other_choices(self.scenario)];
        let choices = Vec::from_iter(choices.iter().flatten().map(|choice| choice.faults.down));
        let chosen = self.random.one_of(&choices);
        let down = Vec::from_iter(chosen.nodes().map(|node| node as u32));
        // Let the startup messages arrive first, because the model begins with none in flight.
        self.pass(Gap { awaits_steps: false, time: SETTLING / 4 });
        if !down.is_empty() {
            down.iter().for_each(|node| self.cluster.crash(*node, false));
            self.note(format!("the nodes {down:?} are down"));
            self.feature("down", true);
            self.pass(Gap { awaits_steps: false, time: SETTLING });
        }
        down
    }

    fn make(&mut self, next: Move) {
        match next {
            Move::Step(client) => return self.begin(client),
            Move::Command => return self.command(),
            Move::Crash(node) => self.cluster.crash(node, false),
            Move::LoseDisk(node) => self.cluster.crash(node, true),
            Move::Restart(node) => self.cluster.restart(node),
            Move::Partition(far) => {
                let holds = self.random.one_in(2);
                let sides = self.nodes().map(|node| far >> node & 1 == 1).collect();
                self.cluster.partition(sides, holds);
                self.far = far;
                self.feature(if holds { "delaying partition" } else { "losing partition" }, true);
                return self.note(format!("Partition({far:#b}), delays datagrams: {holds}"));
            }
            Move::Heal => {
                self.cluster.heal();
                self.far = 0;
            }
            Move::DeliverLatePuts => return self.deliver_late_puts(),
        }
        self.feature("crash", matches!(next, Move::Crash(_)));
        self.feature("lost disk", matches!(next, Move::LoseDisk(_)));
        self.note(format!("{next:?}"));
    }

    fn command(&mut self) {
        let order = &self.scenario.membership.as_ref().unwrap().operators[0][0];
        let member = |node: u8| self.cluster.member(node.into());
        let step = match order.what[0] {
            scenario::Move::Join(new) => Step::Join(member(new)),
            scenario::Move::Leave(old) => Step::Leave(NodeId(old.into())),
            scenario::Move::Replace(old, new) => {
                Step::Replace { old: NodeId(old.into()), new: member(new) }
            }
            scenario::Move::Replication(replication) => Step::Replication(replication),
            other => panic!("{other:?} is never drawn"),
        };
        if self.cluster.change_layout(order.contact.into(), &[step]) {
            self.run.before_command = Some(self.ended_steps(None));
            self.note(order.to_string());
        }
    }

    /// Names the last step that has ended, for each client but `except`.
    fn ended_steps(&self, except: Option<usize>) -> Vec<String> {
        let others = (0..self.clients.len()).filter(|client| Some(*client) != except);
        let last = |client: usize| Some((client, self.clients[client].user.done.checked_sub(1)?));
        others.filter_map(last).map(name).collect()
    }

    fn has_open_step(&self) -> bool {
        self.clients.iter().any(|client| client.deadline.is_some())
    }

    fn pass(&mut self, gap: Gap) {
        while gap.awaits_steps && self.has_open_step() {
            self.advance(Duration::MAX);
        }
        let end = self.cluster.now().at + gap.time;
        while self.cluster.now().at < end {
            self.advance(end);
        }
        self.history.check_disks(&self.cluster.versions(&self.key));
    }

    /// Handles one event that is due by `end`, and runs the clients that have something to do.
    fn advance(&mut self, end: Duration) {
        let deadlines = self.clients.iter().filter_map(|client| client.deadline);
        self.cluster.step(deadlines.fold(end, Duration::min));
        for client in 0..self.clients.len() {
            let Participant { deadline, connection, .. } = &self.clients[client];
            let (Some(deadline), Some((_, socket))) = (*deadline, connection) else { continue };
            let (now, arrived) = (self.cluster.now(), self.cluster.receive(*socket));
            if deadline <= now.at || !arrived.is_empty() {
                self.wake(client, Wake { now, arrived, call: None });
            }
        }
    }

    fn begin(&mut self, client: usize) {
        while self.clients[client].deadline.is_some() {
            self.advance(Duration::MAX);
        }
        let mut before = self.ended_steps(Some(client));
        if self.cluster.has_changed_layout() {
            before.push("o0.1".into());
            self.feature("step after a layout change", true);
        } else {
            self.feature("step in a layout change", self.run.before_command.is_some());
        }
        self.feature("overlapping steps", self.has_open_step());
        let Participant { user, reconnects, connection, .. } = &mut self.clients[client];
        let (id, step) = ((client, user.done), user.step().clone());
        let has_reconnected = *reconnects && connection.take().is_some();
        self.feature("new client", has_reconnected);
        self.feature(if step.contact.is_some() { "named contact" } else { "free contact" }, true);
        self.feature("level", step.quorum.and_then(Quorum::level).is_some());
        self.feature("kind of quorum", step.quorum.and_then(Quorum::kind).is_some());
        self.note(format!("{} begins: {step}", name(id)));
        self.run.before.insert(id, before);
        self.clients[client].is_put_late = step.is_put() && self.draw_lateness(&step);
        let next = self.clients[client].user.begin(&mut self.history);
        self.follow(client, next);
    }

    /// Decides whether the network holds back the write of `step` on its way to the node. That
    /// needs `late-puts = "on"`, or a partition that could leave the write in doubt anyway.
    fn draw_lateness(&mut self, step: &scenario::Step) -> bool {
        if self.spare_late_puts > 0 && self.random.one_in(2) {
            self.spare_late_puts -= 1;
            return true;
        }
        let Some(node) = step.contact else { return false };
        let Scenario { cluster, membership, faults, .. } = self.scenario;
        let needs_peer = cluster.w > 1 || !self.owners.contains(&NodeId(node.into()));
        let is_plain = step.quorum.is_none() && membership.is_none() && faults.down.is_none();
        self.far == 1 << node && needs_peer && is_plain && self.random.one_in(2)
    }

    fn deliver_late_puts(&mut self) {
        // Deliver nothing while a client still waits for its held-back put: it must give up first.
        if self.clients.iter().any(|client| client.is_put_late) {
            return;
        }
        for (socket, datagram) in std::mem::take(&mut self.late_puts).into_values() {
            self.note(format!("a late put travels on to {}", datagram.to));
            self.feature("late put", true);
            self.cluster.send(socket, datagram);
        }
    }

    fn follow(&mut self, client: usize, next: Next) {
        match next {
            Next::Call(method, level) => {
                let connection = self.connect(client);
                let (_, socket) = self.clients[client].connection.as_ref().unwrap();
                let (now, arrived) = (self.cluster.now(), self.cluster.receive(*socket));
                let call = Some(Call { connection, key: self.key.clone(), level, method });
                self.wake(client, Wake { now, arrived, call });
            }
            Next::End(ending) => {
                let participant = &mut self.clients[client];
                let id = (client, participant.user.done);
                participant.user.end();
                (participant.deadline, participant.is_put_late) = (None, false);
                self.run.endings.insert(id, ending);
                self.note(format!("{} = {ending}", name(id)));
            }
        }
    }

    /// Returns a new connection, unless the client's present one fits its step. A step with `@`
    /// needs a client that talks only to that node.
    fn connect(&mut self, client: usize) -> Option<(Connection, SocketAddr)> {
        let Participant { user, connection, free, .. } = &mut self.clients[client];
        let quorum = user.step().quorum.and_then(Quorum::kind);
        let wanted = match user.step().contact {
            Some(node) => {
                let nodes = vec![self.cluster.address(node.into())];
                Connection { nodes, routing: Routing::ServerDriven, quorum }
            }
            None => Connection { quorum, ..free.clone() },
        };
        if connection.as_ref().is_some_and(|(present, _)| *present == wanted) {
            return None;
        }
        *connection = Some((wanted, self.cluster.open_socket()));
        connection.clone()
    }

    fn wake(&mut self, client: usize, wake: Wake) {
        let (sent, pause) = self.clients[client].process.run(wake);
        sent.into_iter().for_each(|datagram| self.send(client, datagram));
        match pause {
            Pause::Until(deadline) => self.clients[client].deadline = Some(deadline),
            Pause::Returned(returned) => {
                self.note(format!("c{client} gets {returned}"));
                let next = self.clients[client].user.resume(returned, &mut self.history);
                self.follow(client, next);
            }
        }
    }

    /// Passes a client's datagram to the network, and records the write in it.
    fn send(&mut self, client: usize, datagram: Datagram) {
        let Participant { user, connection, is_put_late, .. } = &self.clients[client];
        let (socket, mut put) = (connection.as_ref().unwrap().1, None);
        for frame in frames_of(&datagram.bytes).unwrap_or_default() {
            if let Frame::Request(Request { id, operation: Operation::Put { value, .. }, .. }) =
                frame
            {
                self.history.send(id, user.write, value);
                put = Some(id);
            }
        }
        match put {
            Some(id) if *is_put_late => _ = self.late_puts.entry(id).or_insert((socket, datagram)),
            _ => self.cluster.send(socket, datagram),
        }
    }
}
