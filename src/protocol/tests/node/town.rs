//! Test support: a small cluster whose membership can change, and the messages in flight between
//! its nodes.

use dynamo_fixtures::*;
use dynamo_protocol::config::Config;
use dynamo_protocol::door::{Effect, Input, Start, Timer};
use dynamo_protocol::ids::{Key, NodeId};
use dynamo_protocol::membership::{
    Change, Command, LayoutHash, Membership, Phase, Step, View, plan,
};
use dynamo_protocol::message::{AnyLayout, Message, Request};
use dynamo_protocol::node::Node;
use dynamo_protocol::ring::{Layout, Member, Ring, Strategy};
use dynamo_protocol::settings::{Quorum, Settings};
use dynamo_protocol::versions::Incarnation;
use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;

pub(crate) const STRATEGY: Strategy = Strategy::EqualPartitions { partitions: 64 };

pub(crate) fn member(id: u64) -> Member {
    let (name, address) = (format!("n{id}"), String::new());
    Member { id: NodeId(id), name, weight: 1, zone: None, address }
}

/// Returns a layout with `n` replicas of each key, whose members have the ids 0 to `count`-1.
pub(crate) fn layout(n: u8, count: u64) -> Layout {
    Layout::new(STRATEGY, n, (0..count).map(member).collect()).expect("a valid layout")
}

/// Finds a key that has the given owners in each of the layouts in `lists`.
pub(crate) fn key_of(lists: &[(&Layout, &[u64])]) -> Key {
    let is_it = |key: &Key| {
        let fits = |(layout, owners): &(&Layout, &[u64])| {
            Ring::new(layout).preference_list(key).primaries() == nodes(owners)
        };
        lists.iter().all(fits)
    };
    (0..2000).map(|i| Key::from(&*format!("key-{i}"))).find(is_it).expect("there is such a key")
}

/// Builds a membership directly from its fields. The result may be a state that no real cluster can
/// reach.
pub(crate) fn made_up(cluster: LayoutHash, version: u64, current: &Layout) -> Membership {
    let (absent, change): (BTreeSet<NodeId>, Option<Change>) = (BTreeSet::new(), None);
    let plain = (cluster, version, current, absent, change);
    let bytes = postcard::to_allocvec(&plain).expect("encoding to memory");
    postcard::from_bytes(&bytes).expect("it decodes")
}

/// The sender, the receiver, the sender's view, and the message.
pub(crate) type Sent = (u64, u64, View, Message);

/// The nodes, and the messages in flight.
pub(crate) struct Town {
    pub(crate) config: Arc<Config>,
    pub(crate) hosts: Vec<Host>,
    pub(crate) network: VecDeque<Sent>,
}

impl Town {
    /// Creates `count` nodes with strict quorums. The first `founders` nodes are members of the
    /// cluster.
    pub(crate) fn new((n, r, w): (u8, u8, u8), founders: u64, count: u64) -> Town {
        Town::of((n, r, w), founders, count, Quorum::Strict)
    }

    pub(crate) fn of((n, r, w): (u8, u8, u8), founders: u64, count: u64, quorum: Quorum) -> Town {
        let settings = Settings { quorum, ..PLAIN };
        Town::founded_on(layout(n, founders), (r, w), count, settings)
    }

    /// Creates `count` nodes. Only the nodes in `layout` are members of the cluster.
    pub(crate) fn founded_on(
        layout: Layout,
        (r, w): (u8, u8),
        count: u64,
        settings: Settings,
    ) -> Town {
        let settings = Settings { n: layout.n(), r, w, ..settings };
        let config = Arc::new(Config::founded_on(settings, layout).unwrap());
        let mut town = Town { config, hosts: Vec::new(), network: VecDeque::new() };
        for id in 0..count {
            let node = Node::new(town.config.clone(), NodeId(id), Disk::default());
            let mut host = Host { node, ..USUAL.node(0) };
            let incarnation = Incarnation(id);
            host.take(Input::Start(Start::Bootstrap { incarnation }));
            town.hosts.push(host);
        }
        town
    }

    pub(crate) fn founding(&self) -> Membership {
        (**self.config.founding().expect("it was founded on a layout")).clone()
    }

    pub(crate) fn node(&self, id: u64) -> &Node<Disk> {
        &self.hosts[id as usize].node
    }

    pub(crate) fn membership(&self, id: u64) -> Membership {
        (**self.node(id).membership().expect("it was founded on a layout")).clone()
    }

    /// Returns the layout version of node `id`, and the phase of the layout change that it is in.
    pub(crate) fn at(&self, id: u64) -> (u64, Phase) {
        let view = self.node(id).view();
        (view.version, view.phase)
    }

    /// Lets a node handle an input, and puts its messages in flight.
    pub(crate) fn take(&mut self, id: u64, input: Input) -> Vec<Effect> {
        let effects = self.hosts[id as usize].take(input);
        for effect in &effects {
            if let Effect::Send { to, view, message } = effect {
                self.network.push_back((id, to.0, *view, message.clone()));
            }
        }
        effects
    }

    pub(crate) fn fire(&mut self, id: u64, timer: Timer) -> Vec<Effect> {
        self.take(id, Input::Timer(timer))
    }

    pub(crate) fn ask(&mut self, id: u64, request: Request) -> Vec<Effect> {
        let ambient = self.hosts[id as usize].ambient;
        self.hosts[id as usize].ambient.epoch.0 += 1;
        self.take(id, Input::Client { request, ambient })
    }

    /// Delivers a message whose sender used the layouts `view`.
    pub(crate) fn hear(&mut self, id: u64, from: u64, view: View, message: Message) -> Vec<Effect> {
        let (from, ambient) = (NodeId(from), self.hosts[id as usize].ambient);
        self.take(id, Input::Peer { from, view, message, ambient })
    }

    /// Delivers a message whose sender used the same layouts as the receiver.
    pub(crate) fn hear_here(&mut self, id: u64, from: u64, message: Message) -> Vec<Effect> {
        self.hear(id, from, self.node(id).view(), message)
    }

    /// Delivers `membership` to node `id`, as a `News` message from node `from`.
    pub(crate) fn tell(&mut self, id: u64, from: u64, membership: &Membership) -> Vec<Effect> {
        let news = Message::AnyLayout(AnyLayout::News(Arc::new(membership.clone())));
        self.hear(id, from, membership.view(), news)
    }

    /// Delivers all messages in order. Messages to nodes that do not exist are lost.
    pub(crate) fn deliver_all(&mut self) {
        while let Some((from, to, view, message)) = self.network.pop_front() {
            if (to as usize) < self.hosts.len() {
                self.hear(to, from, view, message);
            }
        }
    }

    /// Lets `from` gossip with `to`, and delivers all messages that follow.
    pub(crate) fn gossip(&mut self, from: u64, to: u64) {
        self.fire(from, Timer::Gossip(NodeId(to)));
        self.deliver_all();
    }

    pub(crate) fn stage(&mut self, id: u64, step: Step) -> Vec<Effect> {
        self.take(id, Input::Operator(Command::Stage(step)))
    }

    /// Gives node `id` an operator's plan for a layout change, and commits the plan.
    pub(crate) fn order(&mut self, id: u64, steps: Vec<Step>) {
        let planned = plan(self.membership(id).current(), &steps).expect("a possible plan");
        steps.into_iter().for_each(|step| {
            self.stage(id, step);
        });
        let hash = LayoutHash::of_layout(&planned);
        self.take(id, Input::Operator(Command::Commit(hash)));
    }

    /// Replaces a node's disk by an empty one and starts the node.
    pub(crate) fn lose_disk(&mut self, id: u64) {
        self.hosts[id as usize].node = Node::new(self.config.clone(), NodeId(id), Disk::default());
        let ambient = &mut self.hosts[id as usize].ambient;
        ambient.epoch.0 += 1;
        let incarnation = Incarnation(1000 * (id + 1) + ambient.epoch.0);
        self.take(id, Input::Start(Start::Amnesia { incarnation, latest: BEFORE }));
    }

    /// Restarts a node after a crash.
    pub(crate) fn restart(&mut self, id: u64) -> Vec<Effect> {
        let disk = self.node(id).store().crashed();
        self.hosts[id as usize].node = Node::new(self.config.clone(), NodeId(id), disk);
        self.take(id, Input::Start(Start::Restart { latest: BEFORE }))
    }
}
