//! The simulated network: latency, loss, duplicates, partitions, and links that delay all messages
//! for a while (clogs).

use crate::base::queue::Time;
use crate::base::random::uniform;
use crate::file::setup::Simulation;
use crate::file::unsteady::{LinkBounds, LinkConditions};
use crate::parts::bandwidth::Bandwidth;
use crate::parts::places::Place;
use anyhow::Result;
use dynamo_latency::{Draws, Latency};
use dynamo_transport::leg::Leg;
use rand_xoshiro::Xoshiro256PlusPlus;

#[derive(Clone, Debug)]
pub(crate) struct Network {
    /// The latency and loss of every link that is not listed in `others`.
    usual: Class,
    others: Vec<(Ends, Class)>,
    duplicate: f64,
    /// The longest time that a message may take, in milliseconds.
    longest: f64,
    cuts: Vec<Cut>,
    /// The links that are blocked for a while (clogged), as ((sender, receiver), end time).
    /// Messages on such a link are delayed until the end time.
    clogs: Vec<((u32, u32), Time)>,
    /// The limits for random changes of the links' conditions (`[steady.links]`). `None` if the
    /// links do not change, or the faults have ended.
    bounds: Option<LinkBounds>,
    /// The present random conditions of all links. If set, they replace the latency and loss in
    /// `usual` and `others`.
    conditions: Option<LinkConditions>,
    /// The queues of the nodes' links; `None` if the bandwidth is unlimited.
    bandwidth: Option<Bandwidth>,
    /// The latency between a client and a node.
    client: Draws,
}

/// Selects the network links from any node in `from` to any node in `to`. An empty list stands for
/// all nodes.
#[derive(Clone, Debug)]
struct Ends {
    from: Vec<u32>,
    to: Vec<u32>,
}

#[derive(Clone, Debug)]
struct Class {
    legs: [Draws; 4],
    loss: f64,
}

/// A network partition. It blocks the messages between two groups of nodes, in one or both
/// directions.
#[derive(Clone, Debug)]
struct Cut {
    name: usize,
    far: Vec<bool>,
    /// Whether messages from the nodes marked in `far` to the other nodes are lost.
    out: bool,
    /// Whether messages from the other nodes to the nodes marked in `far` are lost.
    into: bool,
}

impl Network {
    pub(crate) fn new(setup: &Simulation, bounds: Option<LinkBounds>) -> Result<Network> {
        let network = &setup.network;
        let class = |latency: &Latency, loss| -> Result<Class> {
            let legs = latency.legs(&setup.folder)?.map(Draws::new);
            Ok(Class { legs, loss })
        };
        let mut others = Vec::new();
        for link in &network.links {
            let ends = Ends { from: setup.nodes_in(&link.from), to: setup.nodes_in(&link.to) };
            others.push((ends, class(&link.latency, link.loss)?));
        }
        Ok(Network {
            usual: class(&network.latency, network.loss)?,
            others,
            duplicate: network.duplicate,
            longest: setup.timers.reap_ms as f64,
            cuts: Vec::new(),
            clogs: Vec::new(),
            bounds,
            conditions: None,
            bandwidth: network.mbit.map(|mbit| Bandwidth::new(mbit, setup.nodes)),
            client: Draws::new(network.client.delay(&setup.folder)?),
        })
    }

    /// If the setup has changing links, and their present conditions have expired, draws new
    /// conditions.
    pub(crate) fn change_links(&mut self, now: Time, random: &mut Xoshiro256PlusPlus) {
        if self.conditions.is_none_or(|conditions| conditions.until <= now) {
            self.conditions = self.bounds.map(|bounds| bounds.draw(now, random));
        }
    }

    /// Whether the links have limited bandwidth.
    pub(crate) fn is_narrow(&self) -> bool {
        self.bandwidth.is_some()
    }

    /// Queues a datagram on the sender's and the receiver's link. Returns the time at which it has
    /// passed both, or `None` if a full queue drops it.
    pub(crate) fn pass(&mut self, ends: (Place, Place), bytes: usize, now: Time) -> Option<Time> {
        let Some(bandwidth) = &mut self.bandwidth else { return Some(now) };
        let rate_share = self.conditions.map_or(1.0, |conditions| conditions.rate_share);
        bandwidth.pass(ends, bytes, rate_share, now)
    }

    /// Draws the latency of a datagram between a client and a node, in milliseconds.
    pub(crate) fn client_ms(&mut self, random: &mut Xoshiro256PlusPlus) -> f64 {
        self.client.next(random)
    }

    /// Returns the arrival times of a message that is sent now. There are two if the message is
    /// duplicated, and none if it is lost.
    pub(crate) fn arrivals(
        &mut self,
        (from, to): (u32, u32),
        leg: Leg,
        now: Time,
        random: &mut Xoshiro256PlusPlus,
    ) -> [Option<Time>; 2] {
        let fits = |(ends, _): &&mut (Ends, Class)| {
            let has = |nodes: &[u32], node| nodes.is_empty() || nodes.contains(&node);
            has(&ends.from, from) && has(&ends.to, to)
        };
        let class = match self.others.iter_mut().find(fits) {
            Some((_, class)) => class,
            None => &mut self.usual,
        };
        // Draw the same random numbers whether the message is lost or not. Removing one fault then
        // does not change all later random choices. That helps to shrink a failing run.
        let clogged = self.clogs.iter().filter(|(link, _)| *link == (from, to));
        let free = clogged.map(|(_, until)| *until).max().unwrap_or(now);
        let loss = self.conditions.map_or(class.loss, |conditions| conditions.loss);
        let mut copy = |chance: f64| {
            let comes = uniform(random) < chance;
            let ms = match self.conditions {
                Some(conditions) => conditions.latency_ms(random),
                None => class.legs[leg as usize].next(random),
            };
            let arrival = now.max(free).after_ms(ms);
            // Drop a message that would take longer than `reap-ms`. Tombstone removal is safe only
            // if no message is delayed that long.
            let lives = arrival <= now.after_ms(self.longest);
            (comes && lives).then_some(arrival)
        };
        let first = copy(1.0 - loss);
        let second = if self.duplicate > 0.0 { copy(self.duplicate) } else { None };
        // A message that was lost does not arrive as a duplicate either.
        [first, second.filter(|_| first.is_some())]
    }

    /// Draws how often a datagram between a node and a client arrives: 0 times if it is lost, 2
    /// times if it is duplicated, and otherwise once.
    pub(crate) fn copies(&self, random: &mut Xoshiro256PlusPlus) -> u8 {
        let is_lost = uniform(random) < self.usual.loss;
        let is_duplicated = uniform(random) < self.duplicate;
        if is_lost { 0 } else { 1 + u8::from(is_duplicated) }
    }

    /// Whether a partition drops the datagrams from `from` to `to`. A node is passed as a list of
    /// one. A client is passed as the list of all nodes in its zone. A partition separates the
    /// nodes marked in `cut.far` from the rest, and a client is on the marked side only if all
    /// nodes of its zone are. A client without a zone has an empty list, and is never cut off.
    pub(crate) fn is_cut(&self, from: &[u32], to: &[u32]) -> bool {
        let is_far = |cut: &Cut, group: &[u32]| group.iter().all(|node| cut.far[*node as usize]);
        let mut cuts = self.cuts.iter().filter(|_| !from.is_empty() && !to.is_empty());
        cuts.any(|cut| match (is_far(cut, from), is_far(cut, to)) {
            (true, false) => cut.out,
            (false, true) => cut.into,
            _ => false,
        })
    }

    pub(crate) fn cut(&mut self, name: usize, far: Vec<bool>, out: bool, into: bool) {
        self.cuts.push(Cut { name, far, out, into });
    }

    pub(crate) fn heal(&mut self, name: usize) {
        self.cuts.retain(|cut| cut.name != name);
    }

    pub(crate) fn clog(&mut self, link: (u32, u32), now: Time, until: Time) {
        self.clogs.retain(|(_, until)| *until > now);
        self.clogs.push((link, until));
    }

    pub(crate) fn mend(&mut self) {
        self.cuts.clear();
        self.clogs.clear();
        (self.bounds, self.conditions) = (None, None);
    }

    /// Sets the probability of loss for all links, except those for which the setup has its own
    /// entry.
    pub(crate) fn set_loss(&mut self, loss: f64) {
        self.usual.loss = loss;
    }

    pub(crate) fn become_reliable(&mut self) {
        self.duplicate = 0.0;
        self.set_loss(0.0);
        self.others.iter_mut().for_each(|(_, class)| class.loss = 0.0);
    }
}
