//! Shares the loud steps of gossip between the placements of one check.
//!
//! Finding the loud steps of a node state (`hearing.rs`) takes most of a search, and the placements of a
//! change differ only in the owners of the key. So a search records which steps were loud in each
//! *situation*: a board, and a summary of a node state that omits keys and values. The search of a later
//! placement replays the steps of a known situation on its own node state, and omits the others.
//!
//! **The premise is that the situation decides which gossip is loud.** It is tested on the protocol code:
//!
//! - A situation is shared only if all node states that had it, in all earlier searches, agreed.
//! - A later search still tries all gossip at one in [`SPOT_CHECK_ONE_IN`] node states, and compares.
//!
//! No node is renamed, and a situation includes the node's id. Each placement still runs all its requests,
//! refills and loud steps on the protocol code. So a mistake that reads the number of a node still shows.

use crate::abstraction::Abstraction;
use crate::properties::shown::objects;
use crate::state::hashed::long_fingerprint;
use crate::state::{Action, Hashed, Host};
use dynamo_protocol::door::Timer;
use dynamo_protocol::ids::NodeId;
use dynamo_protocol::internal::heard_of_peers;
use std::collections::HashMap;
use std::sync::{Arc, MutexGuard, PoisonError};

const SPOT_CHECK_ONE_IN: u64 = 16;

/// The loud steps of one situation. Each entry has some quiet steps, and then the loud one.
pub(super) type LoudPaths = Vec<Vec<Action>>;

/// The loud steps of each situation that some searches have met.
#[derive(Clone, Default)]
#[non_exhaustive]
pub struct KnownGossip {
    /// The value is `None` if two node states with that situation had different loud steps.
    situations: HashMap<u128, Option<Arc<LoudPaths>>>,
}

impl KnownGossip {
    fn add(&mut self, situation: u128, paths: Option<Arc<LoudPaths>>) {
        let known = self.situations.entry(situation).or_insert_with(|| paths.clone());
        if *known != paths {
            *known = None;
        }
    }

    /// Lets the search of `space` use what is known so far.
    pub fn lend_to(&self, space: &mut Abstraction) {
        space.known_gossip = self.clone();
    }

    /// Adds what the search of `space` has found. Call this only after its premises have passed.
    pub fn learn_from(&mut self, space: &Abstraction) {
        for (situation, paths) in &space.found_gossip().situations {
            self.add(*situation, paths.clone());
        }
    }
}

impl Abstraction {
    /// Returns a hash of `board`, and of the parts of `host` that gossip should depend on.
    pub(super) fn situation(&self, host: &Host, board: u32) -> u128 {
        let Some(node) = host.up() else { return 0 };
        let peers = || self.nodes().map(|peer| NodeId(peer.into()));
        let mut requests = Vec::new();
        for id in node.pending() {
            let awaited = Vec::from_iter(peers().filter(|peer| node.needs_answer(id, *peer)));
            let kind = (self.is_of_put(Some(id)), node.is_forwarded(id), node.is_answered(id));
            requests.push((kind, awaited));
        }
        let layout = (node.membership().map(|known| known.digest()), node.is_unconfirmed());
        let work = (node.has_done(), node.is_refilling(), node.hints());
        let awaited = Vec::from_iter(peers().filter(|peer| node.waits_for(*peer)));
        let timers = host.timers.iter().filter(|timer| matches!(timer, Timer::Gossip(_)));
        long_fingerprint(&(
            (node.id(), self.boards[board].hash, self.most_faults() > 0),
            (layout, work, heard_of_peers(node), Vec::from_iter(timers)),
            (requests, awaited, objects(host.disk()).count()),
        ))
    }

    /// Returns the loud steps that earlier searches have found, unless `host` gets a spot check.
    pub(super) fn known_paths(&self, host: &Hashed<Host>, situation: u128) -> Option<&LoudPaths> {
        if host.short_hash().is_multiple_of(SPOT_CHECK_ONE_IN) {
            return None;
        }
        self.known_gossip.situations.get(&situation)?.as_deref()
    }

    /// Records the loud steps that the protocol code has in `situation`, and compares them with the known ones.
    pub(super) fn note_paths(&self, situation: u128, paths: LoudPaths) {
        if let Some(Some(known)) = self.known_gossip.situations.get(&situation)
            && **known != paths
        {
            self.met().has_other_gossip = true;
        }
        self.found_gossip().add(situation, Some(Arc::new(paths)));
    }

    fn found_gossip(&self) -> MutexGuard<'_, KnownGossip> {
        self.found_gossip.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
