//! Caches the effects of gossip across the key placements of one check. A *placement* is one choice
//! of the key's owners, and each placement has its own search.
//!
//! Most of a search's time goes into finding the *loud* steps of a node state: the gossip steps
//! that do more than record a peer's progress (`hearing.rs`). These hardly depend on the placement.
//! So a search records which steps were loud in each *situation*. A situation consists of the
//! gossip sent so far, and a summary of the node state that omits keys and values. If the search of
//! a later placement meets a known situation, it runs only the recorded steps on its own node
//! state.
//!
//! **This assumes that the situation determines which gossip steps are loud.** Two rules test the
//! assumption on the protocol code:
//!
//! - A situation is reused only if all node states that had it, in all earlier searches, had the
//!   same loud steps.
//! - A later search still tries all gossip at one in [`SPOT_CHECK_ONE_IN`] node states, and
//!   compares the result with the recorded one.
//!
//! No node is renamed, and a situation includes the node's id. Each placement still runs all its
//! requests, refills and loud steps on the protocol code. So the search still finds a bug that
//! depends on a node's id.

use crate::abstraction::Abstraction;
use crate::evaluation::shown::objects;
use crate::state::hashed::long_fingerprint;
use crate::state::{Action, Hashed, Host};
use dynamo_protocol::door::Timer;
use dynamo_protocol::ids::NodeId;
use dynamo_protocol::inspect::heard_of_peers;
use std::collections::HashMap;
use std::sync::{Arc, MutexGuard, PoisonError};

const SPOT_CHECK_ONE_IN: u64 = 16;

/// The gossip steps that the search must take from one node state. Each entry is a path: zero or
/// more *quiet* steps, which only record a peer's progress, and then one *loud* step, which does
/// more.
pub(super) type LoudPaths = Vec<Vec<Action>>;

/// A cache of the gossip steps that earlier searches have found. Its key is the *situation*: a hash
/// of the gossip sent so far, and of the parts of a node's state that gossip depends on.
#[derive(Clone, Default)]
#[non_exhaustive]
pub struct KnownGossip {
    /// The gossip steps for each situation hash. The value is `None` if two node states with the
    /// same hash had different steps. Such an entry is never reused.
    situations: HashMap<u128, Option<Arc<LoudPaths>>>,
}

impl KnownGossip {
    fn add(&mut self, situation: u128, paths: Option<Arc<LoudPaths>>) {
        let known = self.situations.entry(situation).or_insert_with(|| paths.clone());
        if *known != paths {
            *known = None;
        }
    }

    /// Gives a copy of this cache to `space`, so that its search can reuse the known gossip steps.
    /// If an earlier attempt of that search has found other steps, `check_premises` will fail.
    pub fn lend_to(&self, space: &mut Abstraction) {
        let differs = |(situation, found): (&u128, &Option<Arc<LoudPaths>>)| {
            self.situations.get(situation).is_some_and(|known| known.is_some() && known != found)
        };
        if space.found_gossip().situations.iter().any(differs) {
            space.met().has_other_gossip = true;
        }
        space.known_gossip = self.clone();
    }

    /// Adds the gossip steps that the search of `space` has found to this cache. Call this only
    /// after `space.check_premises` has succeeded.
    pub fn learn_from(&mut self, space: &Abstraction) {
        for (situation, paths) in &space.found_gossip().situations {
            self.add(*situation, paths.clone());
        }
    }
}

impl Abstraction {
    /// Returns the key under which the gossip steps of `host` are cached. It is a hash of `board`
    /// (the gossip sent so far), and of the parts of `host` that gossip is assumed to depend on.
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

    /// Returns the gossip steps that earlier searches have found for `situation`, if any. Returns
    /// `None` for a sample of the node states, so that the caller computes their steps again and
    /// `note_paths` can test the cache.
    pub(super) fn known_paths(&self, host: &Hashed<Host>, situation: u128) -> Option<&LoudPaths> {
        if host.short_hash().is_multiple_of(SPOT_CHECK_ONE_IN) {
            return None;
        }
        self.known_gossip.situations.get(&situation)?.as_deref()
    }

    /// Records the gossip steps `paths` that were just computed for `situation`. If an earlier
    /// search found different steps for it, this sets a flag that makes `check_premises` fail.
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
