//! Starts and ends the simulated faults. After the last fault, checks whether the replicas have
//! converged.

use crate::file::setup::Property;
use crate::parts::versions::name_of;
use crate::results::outcome::FaultKind;
use crate::world::World;
use crate::world::host::Host;
use dynamo_protocol::ids::{Key, NodeId, Value};
use dynamo_protocol::message::{Answer, Operation};
use dynamo_protocol::versions::{Object, Written};

/// The maximum number of members that write to the same key in `ask_everybody`. Each put adds a
/// sibling, and a key can hold only 64 siblings, so large clusters need several keys.
const MEMBERS_PER_KEY: u32 = 32;

/// The value of the puts that test each member after convergence.
const LAST_VALUE: &str = "the last one";

impl World {
    pub(crate) fn begin_fault(&mut self, index: usize) {
        if self.has_ended {
            return;
        }
        let (event, setup) = (self.plan[index].clone(), self.setup.clone());
        for node in setup.nodes_in(&event.crash) {
            self.crash(node, false);
            self.counters.count(FaultKind::Crash.counter());
        }
        for node in setup.nodes_in(&event.erase) {
            self.crash(node, true);
            self.counters.count(FaultKind::DiskLoss.counter());
        }
        if let Some((senders, receivers)) = &event.clog {
            for from in setup.nodes_in([senders]) {
                for to in setup.nodes_in([receivers]) {
                    self.network.clog((from, to), self.now, self.now.after_ms(event.for_ms));
                }
            }
            self.counters.count(FaultKind::Clog.counter());
        }
        if let Some((target, extra_ms)) = &event.slow {
            for node in setup.nodes_in([target]) {
                self.hosts[node as usize].slowness += extra_ms;
                self.counters.count(FaultKind::SlowNode.counter());
            }
        }
        if let Some(targets) =
            event.split.as_ref().or(event.mute.as_ref()).or(event.deafen.as_ref())
        {
            let nodes = setup.nodes_in(targets);
            let far = (0..self.hosts.len() as u32).map(|node| nodes.contains(&node)).collect();
            self.network.cut(index, far, event.deafen.is_none(), event.mute.is_none());
            let is_both_ways = event.split.is_some();
            let kind = if is_both_ways { FaultKind::Partition } else { FaultKind::OneWayPartition };
            self.counters.count(kind.counter());
        }
    }

    pub(crate) fn end_fault(&mut self, index: usize) {
        if self.has_ended {
            return;
        }
        let event = self.plan[index].clone();
        for node in self.setup.nodes_in(event.crash.iter().chain(&event.erase)) {
            if self.hosts[node as usize].recovers() {
                self.restart(node);
            }
        }
        if let Some((target, extra_ms)) = &event.slow {
            for node in self.setup.nodes_in([target]) {
                self.hosts[node as usize].slowness -= extra_ms;
            }
        }
        self.network.heal(index);
    }

    /// Ends all faults permanently, and restarts the nodes that have crashed.
    pub(crate) fn mend(&mut self) {
        self.network.mend();
        if !self.setup.network.stays_lossy {
            self.network.become_reliable();
        }
        for node in 0..self.hosts.len() as u32 {
            let host = &mut self.hosts[node as usize];
            let was_up = host.is_up();
            (host.faults, host.slowness) = (host.is_stopped.into(), 0.0);
            host.server.node_mut().store_mut().limit_memory(None);
            if !was_up && !host.is_stopped {
                self.restart(node);
            }
        }
    }

    /// Whether the cluster has converged: no request or layout change is pending, no hint is left,
    /// no node is fetching lost data, and the owners of every key have equal copies.
    pub(crate) fn agree(&self) -> bool {
        let is_whole = |host: &Host| !host.node().is_refilling();
        !self.clients.are_waiting()
            && !self.ledger.hints.iter().any(|(_, keeper, _)| self.delivers_hints(*keeper))
            && self.is_settled()
            && self.members().all(is_whole)
            && self.differing().next().is_none()
            && self.strays() == 0
    }

    pub(crate) fn delivers_hints(&self, node: u32) -> bool {
        self.hands_off(node) && !self.hosts[node as usize].is_stopped
    }

    pub(crate) fn member_numbers(&self) -> Vec<u32> {
        self.members().map(|host| host.node().id().0 as u32).collect()
    }

    pub(crate) fn members(&self) -> impl Iterator<Item = &Host> {
        self.hosts.iter().filter(|host| self.layouts.latest.has(host.node().id()))
    }

    /// Whether the data on `node` can still reach the keys' owners. Once the cluster has removed
    /// tombstones, a former member or a restored backup never hands off its data, because that data
    /// could bring deleted values back.
    fn hands_off(&self, node: u32) -> bool {
        !self.files.has_reaped
            || (self.layouts.latest.has(NodeId(node.into()))
                && !self.hosts[node as usize].is_restored)
    }

    /// Counts the copies that members still store of keys that they do not own. Returns 0 if the
    /// layout has never changed.
    fn strays(&self) -> usize {
        let nodes = self.members().map(Host::node).filter(|_| self.layouts.latest.version() > 0);
        let copies = nodes.flat_map(|node| node.store().copies().map(|(key, _)| (node.id(), key)));
        copies
            .filter(|(node, key)| !self.layouts.ring.preference_list(key).contains_primary(*node))
            .count()
    }

    /// Erases the disks of all non-members, so that a write counts as lost if only non-members
    /// store it.
    pub(crate) fn erase_outsiders(&mut self) {
        for node in 0..self.hosts.len() as u32 {
            if !self.layouts.latest.has(NodeId(node.into())) {
                self.crash(node, true);
            }
        }
    }

    /// Whether all nodes are ready to talk to each other. That is so if no node suspects a peer,
    /// and every node has verified that its disk is not an old backup. Before then, nodes may drop
    /// messages even on a reliable network. No request may be open either, because its timeout
    /// would make one node suspect another.
    pub(crate) fn are_in_touch(&self) -> bool {
        let mut nodes = self.members().map(Host::node);
        nodes.all(|node| {
            node.suspects().count() + node.pending().count() == 0 && !node.is_checking()
        })
    }

    /// After convergence, checks that each member answers a put and a get.
    pub(crate) fn ask_everybody(&mut self) {
        let value = Some(Value::from(LAST_VALUE));
        let put = Operation::Put { context: None, value };
        let members = self.member_numbers();
        for turn in 0..MEMBERS_PER_KEY {
            let nodes =
                Vec::from_iter(members.iter().copied().filter(|it| it % MEMBERS_PER_KEY == turn));
            self.ask_at_once(&nodes, "put", &put);
            self.ask_at_once(&nodes, "get", &Operation::Get);
        }
    }

    fn ask_at_once(&mut self, nodes: &[u32], kind: &str, operation: &Operation) {
        let mut asked = Vec::new();
        for &node in nodes {
            // No simulated client uses these keys.
            let key = format!("last{}", "+".repeat((node / MEMBERS_PER_KEY) as usize));
            asked.push((node, self.ask_by_hand(node, Key::from(key.as_str()), operation.clone())));
        }
        let end = self.now.after_ms(self.setup.load.timeout_ms as f64);
        let is_last = |it: &Written| it.value == Some(Value::from(LAST_VALUE));
        for (node, id) in asked {
            while !self.clients.by_hand.iter().any(|it| it.0 == id) && self.step(end) {}
            let answer = match self.clients.by_hand.iter().find(|it| it.0 == id) {
                Some((_, Answer::Stored { .. }, _)) => continue,
                Some((_, Answer::Found { siblings, .. }, _)) if siblings.iter().all(is_last) => {
                    continue;
                }
                Some((_, answer, _)) => format!("{answer:?}"),
                None => "no answer".into(),
            };
            let what =
                format!("{} gives a {kind} after all faults: {answer}", self.setup.name(node));
            self.judge.wrong(Property::NoFalseFailure, self.now, what);
        }
        self.clients.by_hand.clear();
    }

    /// Merges all copies of a key, including hints, and passes the result to the history checker.
    pub(crate) fn merge_all(&mut self, key: u32) {
        let name = name_of(key);
        let list = self.layouts.ring.preference_list(&name);
        let has_changed =
            self.layouts.latest.version() > 0 || self.layouts.latest.change().is_some();
        let holders: Vec<u32> = if has_changed {
            (0..self.hosts.len() as u32).collect()
        } else {
            list.primaries().iter().map(|node| node.0 as u32).collect()
        };
        let holders = holders.into_iter().filter(|node| self.hands_off(*node));
        let holders = holders.map(|node| &self.hosts[node as usize]);
        let copies = holders.filter_map(|host| host.node().store().object(&name));
        let hints = self.ledger.hints_of(key);
        let hints = hints.filter(|(_, keeper, _)| self.hands_off(*keeper));
        let hints = hints.filter_map(|(_, keeper, home)| {
            self.hosts[*keeper as usize].node().store().hint(*home, &name)
        });
        let merged = copies.chain(hints).fold(None, |all: Option<Object>, object| {
            Some(all.map_or_else(|| object.clone(), |all| all.merge(object)))
        });
        if let Some(object) = merged {
            self.judge.merged(key, &object, self.now);
        }
    }

    fn differing(&self) -> impl Iterator<Item = Key> + '_ {
        let keys = (0..self.setup.load.keys).map(name_of);
        keys.filter(|key| {
            let list = self.layouts.ring.preference_list(key);
            let mut primaries = list.primaries().iter().map(|node| &self.hosts[node.0 as usize]);
            let copy = |host: &'_ Host| host.node().store().object(key).cloned();
            let first = primaries.next().and_then(copy);
            primaries.any(|host| copy(host) != first)
        })
    }

    pub(crate) fn count_actors(&mut self) {
        for name in self.ledger.written_keys().map(name_of) {
            let first = self.layouts.ring.preference_list(&name).primaries()[0];
            if let Some(object) = self.hosts[first.0 as usize].node().store().object(&name) {
                self.outcome.actors.record(object.context().actors());
            }
        }
    }

    pub(crate) fn disagreement(&self) -> String {
        let hints = self.ledger.hints.len();

        let behind = self.members().filter(|host| host.node().is_refilling()).count();
        let keys = self.differing().count() + self.strays();
        let layouts: String = self.unsettled().map(|node| format!("; {node}")).collect();
        format!(
            "{keys} keys differ, {hints} hints are left, {behind} nodes cannot vouch for all{layouts}"
        )
    }
}
