//! The actions of an operator in these tests: founding, moving and copying nodes, sending admin
//! commands, and checking the cluster's state.

use super::network::{File, Flag, Machine, Network, Side, member};
use dynamo_fixtures::Disk;
use dynamo_protocol::config::Quorum;
use dynamo_protocol::ids::{ClientId, Key, NodeId, RequestId, Value};
use dynamo_protocol::membership::{Command, LayoutHash, Step, plan};
use dynamo_protocol::message::{Answer, Operation, Request};
use dynamo_protocol::ring::Layout;
use dynamo_server::admin::survey::{Round, Survey};
use dynamo_transport::codec::Frame;
use dynamo_transport::status::{Digests, Members, Status};
use std::collections::BTreeSet;
use std::net::SocketAddr;

pub(super) const FOUNDERS: usize = 3;
const KEYS: u8 = 8;

impl Network {
    pub(super) fn found(&mut self, side: Side) {
        let mut file = File::default();
        for id in 0..FOUNDERS as u64 {
            file.founders.insert(NodeId(id), self.new_address());
        }
        for (id, address) in &file.founders {
            let machine = self.add(side, *id, *address, file.clone());
            self.start(machine, Flag::Bootstrap);
        }
        self.await_whole(self.machines.len() - FOUNDERS);
    }

    pub(super) fn add(&mut self, side: Side, id: NodeId, address: SocketAddr, file: File) -> usize {
        self.machines.push(Machine {
            side,
            id,
            address,
            second: None,
            sources: Default::default(),
            forgets_callers: false,
            file,
            disk: Disk::default(),
            server: None,
        });
        self.machines.len() - 1
    }

    /// Starts a new node whose configuration file lists the same founders as that of the machine
    /// `like`. Returns the step that adds the new node to the cluster.
    pub(super) fn joiner(&mut self, like: usize) -> Step {
        let (id, address) = (NodeId(self.machines.len() as u64), self.new_address());
        let Machine { side, file, .. } = &self.machines[like];
        let mut file = file.clone();
        file.hosts.retain(|node, _| file.founders.contains_key(node));
        let machine = self.add(*side, id, address, file);
        self.start(machine, Flag::Bootstrap);
        Step::Join(member(id, address))
    }

    /// Restarts a node at a new address, without updating the other nodes' configuration files.
    /// Returns the step that writes the new address into the layout.
    pub(super) fn relocate(&mut self, machine: usize) -> Step {
        let address = self.new_address();
        let moved = &mut self.machines[machine];
        moved.address = address;
        moved.file.founders.entry(moved.id).and_modify(|it| *it = address);
        self.start(machine, Flag::None);
        self.address_step(machine)
    }

    pub(super) fn address_step(&self, machine: usize) -> Step {
        let Machine { id, address, .. } = &self.machines[machine];
        Step::Address { node: *id, address: address.to_string() }
    }

    /// Copies the disk of every machine to a new machine with a new address, as in a restore from
    /// backups. Returns the indexes of the new machines, which are not started yet.
    pub(super) fn copy(&mut self) -> Vec<usize> {
        let mut file = File::default();
        let mut copies = Vec::new();
        for original in 0..self.machines.len() {
            let (id, address) = (self.machines[original].id, self.new_address());
            let table = if original < FOUNDERS { &mut file.founders } else { &mut file.hosts };
            table.insert(id, address);
            let copy = self.add(Side::Copy, id, address, File::default());
            let running = self.machines[original].server.as_ref().unwrap();
            self.machines[copy].disk = running.node().store().crashed();
            copies.push(copy);
        }
        for copy in &copies {
            self.machines[*copy].file = file.clone();
        }
        copies
    }

    pub(super) fn status(&self, machine: usize, digests: Digests) -> Option<Status> {
        let server = self.machines[machine].server.as_ref()?;
        (!server.node().is_verifying()).then(|| server.status_at_once(digests))
    }

    pub(super) fn members(&self, machine: usize) -> Option<Box<Members>> {
        self.status(machine, Digests::Layout)?.members
    }

    /// Sends an admin command to `machine`, and returns whether the node accepted it.
    pub(super) fn tell(&mut self, machine: usize, command: Command) -> bool {
        let frame = Frame::Command { nonce: self.now.clock_us, command: Box::new(command) };
        let answer = self.ask(machine, &frame);
        self.wait(30);
        matches!(answer, Some(Frame::Obeyed { result: Ok(()), .. }))
    }

    pub(super) fn request(
        &mut self,
        machine: usize,
        key: &Key,
        operation: Operation,
    ) -> Option<Answer> {
        let client = ClientId(self.now.clock_us);
        let id = RequestId { client, sequence: 1 };
        // Use a strict quorum for gets. With a sloppy quorum, only fallback nodes might answer, and
        // the get would miss a stored key.
        let quorum = (operation == Operation::Get).then_some(Quorum::Strict);
        let request = Request { id, key: key.clone(), operation, quorum };
        match self.ask(machine, &Frame::Request(request))? {
            Frame::Reply { id: answered, answer, .. } if answered == id => Some(answer),
            _ => None,
        }
    }

    pub(super) fn fill(&mut self, machine: usize) {
        for key in 0..KEYS {
            let put = || Operation::Put { context: None, value: Some(Value::from("v")) };
            assert!((0..5).any(|_| matches!(
                self.request(machine, &Key(vec![key]), put()),
                Some(Answer::Stored { .. })
            )));
        }
    }

    /// Lets each client send a put to a random machine, which may be in the other cluster. Does not
    /// wait for the answers.
    pub(super) fn put_anywhere(&mut self) {
        for client in 1..self.clients.len() {
            let (machine, bytes) = (self.draw(self.machines.len()), [1, 3_000][self.draw(2)]);
            let id = RequestId { client: ClientId(self.now.clock_us), sequence: 1 };
            let operation = Operation::Put { context: None, value: Some(Value(vec![0; bytes])) };
            let put = Frame::Request(Request { id, key: Key(vec![KEYS]), operation, quorum: None });
            self.clients[client].endpoint.queue(self.machines[machine].address, &put, self.now.at);
        }
    }

    pub(super) fn check_keys(&mut self, machine: usize) {
        for key in 0..KEYS {
            self.check_key(machine, &Key(vec![key]));
        }
    }

    pub(super) fn check_key(&mut self, machine: usize, key: &Key) {
        let is_result = |it: &Answer| matches!(it, Answer::Found { .. } | Answer::NotFound { .. });
        let answer =
            (0..5).find_map(|_| self.request(machine, key, Operation::Get).filter(is_result));
        assert!(matches!(answer, Some(Answer::Found { .. })), "{answer:?}");
    }

    pub(super) fn commit(&mut self, machine: usize) -> bool {
        let Some(known) = self.members(machine) else { return false };
        let Ok(layout) = plan(known.membership.current(), &known.staged) else { return false };
        self.tell(machine, Command::Commit(LayoutHash::of_layout(&layout)))
    }

    /// Performs a layout change as the operator's manual describes: clears the plan, stages `step`,
    /// commits, and waits until the cluster is healthy.
    #[track_caller]
    pub(super) fn change(&mut self, machine: usize, step: Step) {
        assert!(self.tell(machine, Command::Clear) && self.tell(machine, Command::Stage(step)));
        assert!(self.commit(machine));
        self.await_whole(machine);
    }

    /// Returns the member addresses that `machine` gives to its clients. Asserts that no machine's
    /// address occurs twice, and that the original and its copy do not give out each other's
    /// addresses (unless `may_cross` is set).
    pub(super) fn check_addresses(&self, machine: usize) -> Vec<SocketAddr> {
        let Some(status) = self.status(machine, Digests::Layout) else { return Vec::new() };
        let Machine { side, address, .. } = &self.machines[machine];
        let (mut all, mut seen) = (Vec::new(), BTreeSet::new());
        for (_, at) in status.addresses(*address) {
            if let Some(there) = self.side_at(at) {
                assert!(
                    !there.is_twin_of(*side) || self.may_cross,
                    "{side:?} sends its clients to {at}"
                );
                assert!(seen.insert(at), "{at} counts twice");
            }
            all.push(at);
        }
        all
    }

    fn ask_members(&self, machine: usize) -> Round {
        let ask = |address| {
            let there = self.machines.iter().position(|it| it.is_at(address));
            (address, there.and_then(|it| self.status(it, Digests::Roots)))
        };
        self.check_addresses(machine).into_iter().map(ask).collect()
    }

    /// Asks each member of the cluster of `machine` once for its status, like `dynamo status`.
    pub(super) fn survey(&self, machine: usize) -> Survey {
        let mut survey = Survey::default();
        survey.add(self.ask_members(machine));
        survey
    }

    /// Waits until the cluster of `machine` is fully healthy ("whole"), like
    /// `dynamo status --wait`, and until no layout change is in progress. Panics after two
    /// simulated minutes.
    #[track_caller]
    pub(super) fn await_whole(&mut self, machine: usize) {
        let mut survey = Survey::default();
        for _ in 0..240 {
            self.wait(500);
            survey.add(self.ask_members(machine));
            let has_ended =
                self.members(machine).is_some_and(|it| it.membership.change().is_none());
            if has_ended && survey.is_whole() {
                return;
            }
        }
        panic!("{:?} does not become whole", self.machines[machine].side);
    }

    pub(super) fn describe(&self) -> String {
        let addresses =
            |it: &Layout| Vec::from_iter(it.members().iter().map(|it| it.address.clone()));
        let mut text = String::new();
        for Machine { side, id, address, server, .. } in &self.machines {
            let Some(known) = server.as_ref().and_then(|it| it.node().membership()) else {
                continue;
            };
            let next = known.change().map(|it| addresses(&it.layout));
            text += &format!(
                "{side:?} {id} at {address}: {known}, {:?}, {next:?}\n",
                addresses(known.current())
            );
        }
        text
    }
}
