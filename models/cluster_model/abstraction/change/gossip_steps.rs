//! Caches the results of gossip messages and gossip timers for `hearing.rs`, within one search.

use crate::packed::PackedAction;
use crate::packed::cache::{Cache, List, Lists, key};
use crate::packed::parts::Packet;
use crate::state::hashed::long_fingerprint;
use crate::state::{Hashed, Host, Process};
use dynamo_protocol::inspect::{forget_confirmations, set_peers_behind};
use dynamo_scenario::MAX_NODES;

/// A gossip step that the search must take, because it does more than record a peer's progress (a
/// *loud* step). `host` is the interned number of the node state in which `action` happens.
#[derive(Clone, Copy)]
pub(super) struct Hearing {
    pub(super) host: u32,
    pub(super) action: PackedAction,
}

/// One thread's caches for the results of gossip messages and gossip timers.
#[derive(Default)]
pub(in crate::abstraction) struct GossipSteps {
    /// The node states that gossip steps have produced. The search visits only a few of them, so
    /// they are kept here and not interned with the search's node states. A *listener* is an index
    /// into this list.
    listeners: Vec<Listener>,
    indexes: Cache<u32>,
    /// The number of each gossip action among those of its node, as an index into `Listener::steps`.
    slots: Cache<u32>,
    /// For each node, how many of its gossip actions have a number in `slots`.
    slot_counts: [u32; MAX_NODES as usize],
    pub(super) gossip: Lists<Packet>,
    /// For each board (set of sent gossip) and node, the actions that deliver a message from that
    /// board to that node.
    pub(super) deliveries: Cache<List>,
    pub(super) hearings: Cache<List>,
    pub(super) hearing_lists: Lists<Hearing>,
    /// An index into `listeners`, and a mutable copy of that node state. Most gossip steps leave
    /// the node unchanged, so the next step can reuse the copy instead of cloning the state.
    pub(super) spare: Option<(u32, Host)>,
}

struct Listener {
    host: Hashed<Host>,
    /// A hash of the node state, without its records of which peers have confirmed the stage and
    /// which are behind. These records are all that a *quiet* gossip step may change.
    rest: u128,
    /// The known results of gossip actions in this state. The search tries all these actions
    /// together, so one list is much faster than scattered entries of a hash table.
    steps: Vec<Option<Step>>,
}

/// The result of handling one gossip message or gossip timer: the node's new state (an index into
/// `GossipSteps::listeners`), and what the node has sent.
#[derive(Clone, Copy)]
pub(super) struct Step {
    pub(super) listener: u32,
    pub(super) gossip: List,
    /// A hash of the step's replies to clients and of its messages other than gossip. `None` if the
    /// step has sent neither.
    pub(super) others: Option<u64>,
}

impl GossipSteps {
    pub(super) fn listener(&mut self, host: Hashed<Host>) -> u32 {
        self.indexes.answer(long_fingerprint(&host), || {
            let mut rest = Host::clone(&host);
            if let Process::Up(node) = &mut rest.process {
                forget_confirmations(node);
                set_peers_behind(node, &[]);
            }
            self.listeners.push(Listener {
                host,
                rest: long_fingerprint(&rest),
                steps: Vec::new(),
            });
            self.listeners.len() as u32 - 1
        })
    }

    /// Returns the cache entry for the result of `action` in the node state `listener`.
    pub(super) fn known_step(&mut self, listener: u32, action: PackedAction) -> &mut Option<Step> {
        let count = &mut self.slot_counts[usize::from(action.node)];
        let slot = self.slots.answer(key([action.number, action.kind as u32, 0, 0]), || {
            *count += 1;
            *count - 1
        });
        let steps = &mut self.listeners[listener as usize].steps;
        if steps.len() <= slot as usize {
            steps.resize(*count as usize, None);
        }
        &mut steps[slot as usize]
    }

    pub(super) fn host(&self, listener: u32) -> &Hashed<Host> {
        &self.listeners[listener as usize].host
    }

    /// Whether two node states are equal, apart from their records of which peers have confirmed
    /// the stage and which are behind.
    pub(super) fn are_alike(&self, one: u32, other: u32) -> bool {
        self.listeners[one as usize].rest == self.listeners[other as usize].rest
    }
}
