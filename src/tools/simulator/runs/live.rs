//! A simulated cluster that the web page controls: time passes when [`Live::advance`] is called,
//! and requests and faults come from outside. The same calls give the same result.

use crate::base::queue::Time;
use crate::file::setup::{Load as Asked, MAX_NODES, Simulation};
use crate::parts::load::Load;
use crate::parts::places::Place;
use crate::results::outcome::Outcome;
use crate::world::host::Host;
use crate::world::{Happening, Prepared, World};
use anyhow::Result;
use dynamo_protocol::ids::{Key, NodeId, RequestId};
use dynamo_protocol::membership::{Membership, Step};
use dynamo_protocol::message::{Answer, Operation};
use dynamo_protocol::ring::Ring;
use dynamo_protocol::versions::Object;
use dynamo_transport::leg::Leg;
use std::collections::BTreeMap;
use std::sync::Arc;

pub use crate::parts::clients::Finished;
pub use crate::world::clients::name_of_answer;

const BY_HAND: usize = usize::MAX;

/// The simulator keeps at most this many events for a paused node. Further messages are lost, as
/// with a full socket buffer.
const MAX_HELD: usize = 4096;

pub struct Live {
    world: World,
    paused: BTreeMap<u32, Vec<Happening>>,
    far: Vec<bool>,
    /// A cache of the comparison of all copies: (number of disk changes so far, whether the copies
    /// were equal). It is valid until a disk changes again.
    equal: (u64, bool),
}

/// The hash ring of the newest membership that any node has seen. It is cached, because assigning
/// all partitions to nodes is slow.
#[derive(Clone, Debug, Default)]
pub struct LatestRing(Option<(u64, Arc<Ring>)>);

impl LatestRing {
    /// Updates the cached hash ring from the nodes' current views of the membership, and returns
    /// the ring. Returns `None` if no node has had such a view yet.
    pub fn look<'a>(
        &mut self,
        known: impl IntoIterator<Item = &'a Arc<Membership>>,
    ) -> Option<Arc<Ring>> {
        let latest = known.into_iter().max_by_key(|known| known.version());
        let seen = self.0.as_ref().map(|(version, _)| *version);
        if let Some(latest) = latest.filter(|latest| Some(latest.version()) > seen) {
            self.0 = Some((latest.version(), Arc::new(Ring::new(latest.current()))));
        }
        self.0.as_ref().map(|(_, ring)| Arc::clone(ring))
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NodeState {
    pub is_member: bool,
    pub is_up: bool,
    /// Whether the node's process is paused: it is alive, but does nothing.
    pub is_paused: bool,
    pub is_far: bool,
    /// Whether the node has lost its disk, and is still fetching its data from other nodes.
    pub is_refilling: bool,
    /// The peers that this node's failure detector suspects.
    pub suspects: Vec<NodeId>,
    /// The number of hints that the node keeps for other nodes.
    pub hints: usize,
    /// The number of objects that the node stores as an owner; `None` if they were not counted.
    pub copies: Option<u64>,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Flight {
    pub from: u32,
    pub to: u32,
    /// How far the message has travelled, from 0 (just sent) to 1 (arrived).
    pub progress: f64,
    /// The kind of the message: a write, an acknowledgement, a read or a response. `None` for
    /// pings.
    pub leg: Option<Leg>,
}

impl Live {
    /// Creates a cluster without clients. `setup.load.clients` is ignored, but the other fields of
    /// `setup.load` apply.
    pub fn new(mut setup: Simulation, seed: u64) -> Result<Live> {
        setup.check()?;
        setup.load.clients = 0;
        let far = vec![false; setup.nodes as usize];
        let mut world = World::new(&Prepared::new(&setup)?, seed);
        (world.has_ended, world.clients.finished) = (true, Some(Vec::new()));
        Ok(Live { world, paused: BTreeMap::new(), far, equal: (0, true) })
    }

    pub fn now_ms(&self) -> f64 {
        self.world.now.ms()
    }

    /// Advances simulated time by `ms`. Stops early after `events` events.
    pub fn advance(&mut self, ms: f64, events: usize) {
        let end = self.world.now.after_ms(ms);
        for _ in 0..events {
            if !self.step(end) {
                self.world.now = end;
                break;
            }
        }
    }

    pub fn next(&mut self) {
        self.step(Time(u64::MAX));
    }

    fn step(&mut self, end: Time) -> bool {
        let Some((now, happening)) = self.world.queue.pop_until(end) else { return false };
        self.world.now = now;
        match happening.node().and_then(|node| self.paused.get_mut(&node)) {
            // Discard the timer event of a paused node. The node's timers are set again when it
            // resumes.
            Some(_) if matches!(happening, Happening::Wake { .. }) => {}
            Some(held) if held.len() < MAX_HELD => held.push(happening),
            Some(_) => {}
            None => self.world.happen(happening),
        }
        true
    }

    /// Kills a node. With `erases`, its disk is lost too.
    pub fn crash(&mut self, node: u32, erases: bool) {
        self.resume(node);
        if self.world.hosts[node as usize].is_up() {
            self.world.crash(node, erases);
        }
    }

    pub fn restart(&mut self, node: u32) {
        let host = &mut self.world.hosts[node as usize];
        if !host.is_up() && host.recovers() {
            self.world.restart(node);
        }
    }

    pub fn pause(&mut self, node: u32) {
        if self.world.hosts[node as usize].is_up() {
            self.paused.entry(node).or_default();
        }
    }

    /// Resumes a paused node. It receives everything that has arrived meanwhile.
    pub fn resume(&mut self, node: u32) {
        if let Some(held) = self.paused.remove(&node) {
            held.into_iter().for_each(|event| self.world.queue.push(self.world.now, event));
            self.world.reset_alarm(node);
        }
    }

    /// Puts a node on the far side of a network partition if `is_far` is true, and on the near side
    /// otherwise. Messages between the sides are lost.
    pub fn cut_off(&mut self, node: u32, is_far: bool) {
        self.far[node as usize] = is_far;
        self.world.network.heal(BY_HAND);
        if self.far.contains(&true) {
            self.world.network.cut(BY_HAND, self.far.clone(), true, true);
        }
    }

    /// Sends a request to a node. If the node answers, a later call of [`Live::answers`] returns
    /// that answer.
    pub fn ask(&mut self, node: u32, key: Key, operation: Operation) -> RequestId {
        self.world.ask_by_hand(node, key, operation)
    }

    pub fn answers(&mut self) -> Vec<(RequestId, Answer, f64)> {
        let answers = self.world.clients.by_hand.drain(..);
        answers.map(|(id, answer, ended)| (id, answer, ended.ms())).collect()
    }

    /// Starts `load.clients` clients, which send `count` requests in total. Clients of an earlier
    /// load stop. The number of keys and the timeout come from the cluster's setup, not from
    /// `load`.
    pub fn load(&mut self, load: &Asked, count: u64) -> Result<()> {
        let world = &mut self.world;
        let mut setup = Simulation::clone(&world.setup);
        let (keys, timeout_ms) = (setup.load.keys, setup.load.timeout_ms);
        setup.load = Asked { keys, timeout_ms, ..load.clone() };
        setup.check()?;
        (world.workload.load, world.setup) = (Load::new(&setup)?, Arc::new(setup));
        (world.workload.limit, world.has_ended) = (Some(world.workload.begun + count), count == 0);
        world.clients.replace_all(load.clients).for_each(|client| world.think(client));
        Ok(())
    }

    pub fn is_loaded(&self) -> bool {
        !self.world.has_ended || self.world.clients.are_waiting()
    }

    pub fn outcome(&self) -> &Outcome {
        &self.world.outcome
    }

    pub fn finished(&self) -> &[Finished] {
        self.world.clients.finished.as_deref().unwrap_or_default()
    }

    pub fn ring(&mut self) -> Arc<Ring> {
        Arc::clone(&self.world.layouts.ring)
    }

    pub fn is_changing(&self) -> bool {
        known(&self.world).any(|membership| membership.change().is_some())
    }

    /// Starts a new node, and adds it to the cluster. The change is not immediate, because it
    /// spreads by gossip.
    pub fn join(&mut self) -> Result<(), String> {
        self.must_be_settled()?;
        let world = &mut self.world;
        let id = world.hosts.len() as u32;
        if id >= MAX_NODES {
            return Err(format!("a cluster has at most {MAX_NODES} nodes"));
        }
        world.bootstrap(id);
        self.far.push(false);
        self.cut_off(id, false);
        self.commit(Step::Join(self.world.joiner(id)))
    }

    pub fn leave(&mut self, node: u32) -> Result<(), String> {
        self.must_be_settled()?;
        self.commit(Step::Leave(NodeId(node.into())))
    }

    fn must_be_settled(&self) -> Result<(), String> {
        if self.is_changing() {
            Err("the members are changing; wait until the change is complete".into())
        } else {
            Ok(())
        }
    }

    /// Proposes and commits a membership change, as an operator would. The commands go to the first
    /// member that is up and not paused.
    fn commit(&mut self, step: Step) -> Result<(), String> {
        let hosts = (0..).zip(&self.world.hosts);
        let mut members = hosts.filter(|(_, host)| host.is_up() && host.node().is_member());
        let (contact, _) =
            members.find(|(node, _)| !self.paused.contains_key(node)).ok_or("no member runs")?;
        self.world.commit(contact, &[step]).map_err(|error| error.to_string())
    }

    pub fn count(&self) -> usize {
        self.world.hosts.len()
    }

    pub fn nodes(&self) -> Vec<NodeState> {
        let hosts = (0..).zip(&self.world.hosts);
        let state = |(number, host): (u32, &Host)| {
            let (node, is_up) = (host.node(), host.is_up());
            NodeState {
                is_member: !is_up || node.is_member(),
                is_up,
                is_paused: self.paused.contains_key(&number),
                is_far: self.far[number as usize],
                is_refilling: is_up && node.is_refilling(),
                suspects: if is_up { node.suspects().collect() } else { Vec::new() },
                hints: node.hints(),
                copies: Some(node.store().copies().count() as u64),
            }
        };
        hosts.map(state).collect()
    }

    /// Returns up to `most` of the messages that are in flight.
    pub fn flights(&self, most: usize) -> Vec<Flight> {
        let now = self.world.now.ms();
        let flight = |(arrives, happening): (Time, &Happening)| match happening {
            Happening::Datagram { from, sent, datagram } => {
                let (Place::Node(from), Place::Node(to)) =
                    (Place::of(*from), Place::of(datagram.to))
                else {
                    return None;
                };
                let progress = (now - sent.ms()) / (arrives.ms() - sent.ms()).max(1e-9);
                Some(Flight { from, to, progress, leg: Some(datagram.leg) })
            }
            _ => None,
        };
        self.world.queue.waiting().filter_map(flight).take(most).collect()
    }

    /// Whether the cluster has converged: the owners of each key have equal copies, no hint is
    /// left, and no request is pending.
    pub fn agree(&mut self) -> bool {
        let is_quiet = |host: &Host| host.node().hints() == 0 && !host.node().is_refilling();
        if self.world.clients.are_waiting() || !self.world.hosts.iter().all(is_quiet) {
            return false;
        }
        if self.equal.0 != self.world.ledger.written {
            self.equal = (self.world.ledger.written, self.are_equal());
        }
        self.equal.1
    }

    fn are_equal(&mut self) -> bool {
        let ring = self.ring();
        // For each key, keep the first copy found, and count the owners whose copy equals it.
        let mut known: BTreeMap<&Key, (&Object, usize)> = BTreeMap::new();
        for host in &self.world.hosts {
            for (key, object) in host.node().store().copies() {
                if ring.preference_list(key).contains_primary(host.node().id()) {
                    let (first, count) = known.entry(key).or_insert((object, 0));
                    *count += usize::from(*first == object);
                }
            }
        }
        known.iter().all(|(key, (_, count))| *count == ring.preference_list(key).primaries().len())
    }
}

/// Returns each running node's view of the membership.
fn known(world: &World) -> impl Iterator<Item = &Arc<Membership>> {
    world.hosts.iter().filter(|host| host.is_up()).filter_map(|host| host.node().membership())
}
