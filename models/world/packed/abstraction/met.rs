//! What a search of the abstraction has met, for the check of its premises. Each thread notes a thing once.

use super::{AbstractState, Abstraction, cached};
use crate::world::Kind;
use crate::world::memo::Event;
use crate::world::packed::cache::{Caches, key};
use crate::world::packed::parts::Letter;
use crate::world::packed::{PackedAction, PackedState};
use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::sync::{MutexGuard, PoisonError};

/// Hosts, messages and pools are their numbers.
#[derive(Default)]
pub(super) struct Met {
    pub(super) pools: BTreeMap<u32, InPool>,
    /// The events that each host was given.
    pub(super) events: BTreeMap<u32, HashSet<Event>>,
    /// Answers that arrived at once: the host before, the answer, and the host after it.
    pub(super) hurried: HashSet<(u32, Event, u32)>,
    /// Hosts that started again at once, each with its node.
    pub(super) crashed: BTreeSet<(u8, u32)>,
    /// Each host with the other ones that it becomes by a message, a timer or a silent step.
    pub(super) changes: BTreeSet<(u32, u32)>,
    /// Whether a pool or a closure was cut short.
    pub(super) is_incomplete: bool,
}

/// What was met together with one pool.
#[derive(Default)]
pub(super) struct InPool {
    /// Each with its node.
    pub(super) hosts: BTreeSet<(u8, u32)>,
    /// A node, its host with an answered get, and the same without the get.
    pub(super) stragglers: BTreeSet<(u8, u32, u32)>,
    /// Messages whose arrival, at any later time, is taken for a silent step.
    pub(super) letters: BTreeSet<u32>,
}

/// The first number in the key of a note. The kinds of action follow.
enum Noted {
    Letter,
    Crashed,
    Hurried,
    Changed,
    Event,
}

impl Abstraction {
    pub(super) fn met(&self) -> MutexGuard<'_, Met> {
        self.met.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn note_letter(&self, caches: &mut Caches, pool: u32, letter: Letter) {
        once(caches, [Noted::Letter as u32, pool, letter.number, 0], || {
            self.met().pools.entry(pool).or_default().letters.insert(letter.number);
        });
    }

    /// Takes a message out of the network, because silent steps stand for it.
    pub(super) fn set_aside(
        &self,
        caches: &mut Caches,
        state: &mut PackedState,
        pool: u32,
        letter: Letter,
    ) {
        self.note_letter(caches, pool, letter);
        self.take(state, letter);
    }

    pub(super) fn note_crashed(&self, caches: &mut Caches, node: u8, host: u32) {
        once(caches, [Noted::Crashed as u32, host, 0, 0], || {
            self.met().crashed.insert((node, host));
        });
    }

    /// Notes what an action has made of a host, unless the action is a request, a fault or the end of one.
    pub(super) fn note_change(&self, caches: &mut Caches, kind: Kind, old: u32, new: u32) {
        let is_once = matches!(kind, Kind::Call | Kind::FinalRead | Kind::Recover | Kind::MakeRoom);
        if old != new && !is_once && kind.fault().is_none() {
            once(caches, [Noted::Changed as u32, old, new, 0], || {
                self.met().changes.insert((old, new));
            });
        }
    }

    pub(super) fn note_hurried(
        &self,
        caches: &mut Caches,
        state: &AbstractState,
        action: PackedAction,
        after: u32,
    ) {
        let host = state.real.hosts[usize::from(action.node)];
        let ambient = self.real.parts.scenes[state.real.scene].ambients[usize::from(action.node)];
        once(caches, [Noted::Hurried as u32, host, action.number, ambient], || {
            let answer = self.event(state, action);
            self.met().hurried.extend(answer.map(|answer| (host, answer, after)));
        });
    }

    /// Notes that `host`, in the place of the action's node, was given the action's event.
    pub(super) fn note_event(
        &self,
        caches: &mut Caches,
        state: &AbstractState,
        host: u32,
        action: PackedAction,
    ) {
        let read = match action.kind {
            Kind::Call | Kind::LoseAnswer | Kind::Repeat => state.real.scene,
            _ => self.real.parts.scenes[state.real.scene].ambients[usize::from(action.node)],
        };
        once(caches, [Noted::Event as u32 + action.kind as u32, host, action.number, read], || {
            let event = self.event(state, action);
            self.met().events.entry(host).or_default().extend(event);
        });
    }

    /// The request, message or timer that an action gives its node.
    fn event(&self, state: &AbstractState, action: PackedAction) -> Option<Event> {
        let mut whole = self.real.unpack_without_network(&state.real);
        let action = self.real.unpack_action(action);
        self.model().event_of(&mut whole, &action).map(|(_, event)| event)
    }
}

fn once(caches: &mut Caches, read: [u32; 4], note: impl FnOnce()) {
    cached(caches, |answers| &mut answers.noted, key(read), |_| note());
}
