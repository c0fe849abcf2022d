//! Finds the ways in which gossip can change a node. It does so by running the protocol code, and
//! has no hand-written list of cases.
//!
//! A node may receive any entry of the *board*, the set of all gossip sent so far (`board.rs`). It
//! may also fire its gossip timers. It does both in any order, and with repetitions. Such a step is
//! *quiet* if it sends only gossip that is already on the board, and changes at most two lists of
//! the node: the peers that have confirmed the current stage of the layout change, and the peers
//! that are behind. Every other step is *loud*.
//!
//! The search does not take quiet steps separately. It takes each loud step, from each node state
//! that quiet steps can reach. So a node receives a confirmation only when a loud step needs it.
//! This loses no run if the node's other steps ignore stored confirmations, which
//! `premises/confirmations.rs` checks.

use super::gossip_steps::{Hearing, Step};
use crate::abstraction::caches::{Caches, cached};
use crate::abstraction::{AbstractState, Abstraction};
use crate::packed::PackedAction;
use crate::packed::cache::key;
use crate::state::event::{self, Event};
use crate::state::hashed::fingerprint;
use crate::state::{Action, Hashed, Host};
use dynamo_protocol::door::{Ambient, Effect, Timer};
use dynamo_protocol::ids::NodeId;
use dynamo_scenario::Kind;
use smallvec::SmallVec;

struct LoudStep {
    /// An index into [`QuietRuns::paths`]. That path has the gossip steps that the node takes
    /// before `action`.
    path: usize,
    action: PackedAction,
    result: Step,
    /// The interned number of the board (the set of all sent gossip) after the step.
    board: u32,
}

/// The result of trying all gossip on one node state, breadth first. `listeners` has the node
/// states that *quiet* steps reach, which are steps that only record a peer's progress. `loud` has
/// all other gossip steps from these states.
struct QuietRuns {
    listeners: Vec<u32>,
    /// For each entry of `listeners`, the gossip steps that lead to it from the first entry.
    paths: Vec<Vec<PackedAction>>,
    loud: Vec<LoudStep>,
}

impl Abstraction {
    /// Returns the gossip steps that the search must take at `node`: those that do more than record
    /// a peer's progress (the *loud* steps).
    ///
    /// The caller tries each returned step after every possible background merge. So it is usually
    /// enough to return the steps of the node's current state. If a merge changes which steps are
    /// loud, the result also includes the steps of the merged state.
    pub(super) fn hearings_at(
        &self,
        caches: &mut Caches,
        state: &AbstractState,
        node: u8,
    ) -> SmallVec<[Hearing; 8]> {
        let mut all = SmallVec::<[Hearing; 8]>::new();
        let mut unmerged = None;
        for host in self.closure_at(caches, state, node) {
            let ask = |caches: &mut Caches| {
                let hearings = self.hearings(caches, node, host, state.board);
                caches.abstraction.gossip.hearing_lists.add(hearings)
            };
            let read = key([host, state.board, 0, 0]);
            let list = cached(caches, |all| &mut all.gossip.hearings, read, ask);
            let hearings = caches.abstraction.gossip.hearing_lists.get(list);
            let action = |hearing: &Hearing| hearing.action;
            let is_same =
                |count: usize| all[..count].iter().map(action).eq(hearings.iter().map(action));
            if !unmerged.is_some_and(is_same) {
                all.extend_from_slice(hearings);
            }
            unmerged.get_or_insert(hearings.len());
        }
        all
    }

    /// Returns the gossip steps that do more at `host` than record a peer's progress (the *loud*
    /// steps). Finding them is slow, so this reuses the result from the search of another key
    /// placement if there is one (`shared.rs`).
    fn hearings(&self, caches: &mut Caches, node: u8, host: u32, board: u32) -> Vec<Hearing> {
        let whole = &self.real.parts.hosts[host].host;
        if whole.up().is_none() {
            return Vec::new();
        }
        let situation = self.situation(whole, board);
        let first = caches.abstraction.gossip.listener(whole.clone());
        let paths = if let Some(known) = self.known_paths(whole, situation) {
            let packed = |action: &Action| self.real.pack_action(action.clone());
            known.iter().map(|path| path.iter().map(packed).collect()).collect()
        } else {
            let paths = self.loud_paths(caches, node, host, board);
            let unpacked = |action: &PackedAction| self.real.unpack_action(*action);
            let found = paths.iter().map(|path| path.iter().map(unpacked).collect());
            self.note_paths(situation, found.collect());
            paths
        };
        let mut hearings = Vec::new();
        for path in paths {
            let (&action, quiet) = path.split_last().expect("a path ends with its loud step");
            let mut listener = first;
            for &step in quiet {
                listener = self.gossip_step(caches, listener, step).listener;
            }
            let host = self.real.pack_host(node.into(), caches.abstraction.gossip.host(listener));
            hearings.push(Hearing { host, action });
        }
        hearings
    }

    /// Tries all gossip at `host`, and returns one path for each *loud* step. A path consists of
    /// *quiet* steps, which only record a peer's progress, and then one loud step, which does more.
    ///
    /// A loud step is omitted if a step that is already kept sends the same messages, and quiet
    /// steps lead from the kept step's result to the omitted step's result. It is not enough that
    /// the two results differ only in their confirmations. A bug could keep a confirmation from an
    /// earlier stage, and the search must still reach that state.
    fn loud_paths(
        &self,
        caches: &mut Caches,
        node: u8,
        host: u32,
        board: u32,
    ) -> Vec<Vec<PackedAction>> {
        let whole = &self.real.parts.hosts[host].host;
        let has_requests = whole.up().is_some_and(|up| up.pending().next().is_some());
        // A node stops suspecting a peer when it receives a message from that peer. This matters if
        // the message also brings a new view, which restarts the open requests. So in that case,
        // equal gossip from different senders counts as different steps.
        let does_sender_matter = has_requests && self.most_faults() > 0;
        let sender = |step: &LoudStep| {
            let is_message = step.action.kind == Kind::Deliver;
            (does_sender_matter && is_message).then(|| self.real.envelope(step.action.number).from)
        };
        let first = caches.abstraction.gossip.listener(whole.clone());
        let runs = self.quiet_runs(caches, node, first, board);
        for path in &runs.paths[1..] {
            self.note_quiet_path(caches, host, path);
        }
        // Each entry has a kept step, and the node states that quiet steps reach from its result.
        // These states are computed only when they are first needed.
        let mut kept: Vec<(LoudStep, Option<Vec<u32>>)> = Vec::new();
        for step in runs.loud {
            let after = step.result.listener;
            let mut is_covered = false;
            for (other, reached) in &mut kept {
                let sends_the_same = (other.result.others, other.board, sender(other))
                    == (step.result.others, step.board, sender(&step));
                let start = other.result.listener;
                if !sends_the_same || !caches.abstraction.gossip.are_alike(start, after) {
                    continue;
                }
                let reach = || self.quiet_runs(caches, node, start, step.board).listeners;
                if start == after || reached.get_or_insert_with(reach).contains(&after) {
                    is_covered = true;
                    break;
                }
            }
            if !is_covered {
                kept.push((step, None));
            }
        }
        let path = |(step, _): (LoudStep, _)| [&runs.paths[step.path][..], &[step.action]].concat();
        kept.into_iter().map(path).collect()
    }

    fn quiet_runs(&self, caches: &mut Caches, node: u8, first: u32, board: u32) -> QuietRuns {
        let actions = self.gossip_actions(caches, node, first, board);
        let mut runs =
            QuietRuns { listeners: vec![first], paths: vec![Vec::new()], loud: Vec::new() };
        let mut index = 0;
        while let Some(&before) = runs.listeners.get(index) {
            for &action in &actions {
                let result = self.gossip_step(caches, before, action);
                let mut grown = board;
                for sent in 0..caches.abstraction.gossip.gossip.get(result.gossip).len() {
                    let packet = caches.abstraction.gossip.gossip.get(result.gossip)[sent];
                    grown = self.board_with(caches, grown, packet);
                }
                let is_alike = caches.abstraction.gossip.are_alike(first, result.listener);
                if !is_alike || grown != board || result.others.is_some() {
                    runs.loud.push(LoudStep { path: index, action, result, board: grown });
                } else if !runs.listeners.contains(&result.listener) {
                    runs.listeners.push(result.listener);
                    runs.paths.push([&runs.paths[index][..], &[action]].concat());
                }
            }
            index += 1;
        }
        runs
    }

    /// Returns all gossip actions that are possible in the node state `listener`: the delivery of
    /// each message that it may receive from `board`, and each of its gossip timers.
    fn gossip_actions(
        &self,
        caches: &mut Caches,
        node: u8,
        listener: u32,
        board: u32,
    ) -> Vec<PackedAction> {
        let id = NodeId(node.into());
        let ask = |caches: &mut Caches| {
            let delivery = |envelope| self.real.pack_envelope(&envelope).action(Kind::Deliver);
            caches.abstraction.actions.add(self.audible(id, board).into_iter().map(delivery))
        };
        let read = key([board, node.into(), 0, 0]);
        let list = cached(caches, |all| &mut all.gossip.deliveries, read, ask);
        let mut actions = caches.abstraction.actions.get(list).to_vec();
        for &timer in &caches.abstraction.gossip.host(listener).timers {
            if matches!(timer, Timer::Gossip(_)) {
                let fire = Action::Fire { node: id, timer, premature: false };
                actions.push(self.real.pack_action(fire));
            }
        }
        actions
    }

    /// Converts a gossip action into the event that the node handles: a message or a timer.
    pub(in crate::abstraction) fn gossip_event(&self, action: PackedAction) -> Event {
        if action.kind == Kind::Deliver {
            return Event::Message(self.real.envelope(action.number).clone(), Ambient::default());
        }
        match self.real.unpack_action(action) {
            Action::Fire { timer, .. } => Event::Timer(timer),
            _ => unreachable!("gossip has only messages and timers"),
        }
    }

    /// Runs the protocol code for one gossip message or gossip timer on the node state `listener`,
    /// and caches the result.
    fn gossip_step(&self, caches: &mut Caches, listener: u32, action: PackedAction) -> Step {
        let cache = &mut caches.abstraction.gossip;
        if let Some(known) = cache.known_step(listener, action) {
            return *known;
        }
        let mut after = match cache.spare.take() {
            Some((of, copy)) if of == listener => copy,
            _ => Host::clone(cache.host(listener)),
        };
        let event = self.gossip_event(action);
        let mut effects = after.take(self.model().variant(), &event).expect("the node runs");
        let next = if after == **cache.host(listener) {
            cache.spare = Some((listener, after));
            listener
        } else {
            cache.listener(Hashed::new(after))
        };
        let sent = event::sent(&effects, NodeId(action.node.into()));
        let gossip = sent.filter(|envelope| envelope.message.is_gossip());
        let gossip = cache.gossip.add(gossip.map(|sent| self.real.pack_envelope(&sent)));
        effects.0.retain(|effect| match effect {
            Effect::Send { message, .. } => !message.is_gossip(),
            _ => matches!(effect, Effect::Reply { .. }),
        });
        let others = (!effects.0.is_empty()).then(|| fingerprint(&effects.0));
        *cache.known_step(listener, action).insert(Step { listener: next, gossip, others })
    }
}
