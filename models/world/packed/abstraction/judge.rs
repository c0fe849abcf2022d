//! Judges the stores of an abstract state, and decides `converges`.
//!
//! A state stands for every combination of its nodes' closures, so each combination is judged.
//!
//! `converges` has three parts.
//!
//! 1. Every state can *come to rest* without luck: all scripts end, and the network empties. The engine decides that on the
//!    graph of steps. A real node may have merged more than the abstract one, and then leave that path for another abstract
//!    state; this happens finitely often, because copies only grow.
//! 2. Wherever a run comes to rest, the real nodes reach agreement by their own timers and messages, from each combination
//!    of copies.
//! 3. No node returns to an earlier state (`progress.rs`). So on every run the nodes stop changing. From then on the order
//!    of steps makes no difference, and a fair run takes the steps of the first two parts, too. These would change a node,
//!    unless the replicas agree.

use super::steps::Meet;
use super::{AbstractState, Abstraction, cached};
use crate::explore::{Agreement, Marks, Space as _};
use crate::scenario::Property;
use crate::world::packed::PackedState;
use crate::world::packed::cache::Caches;
use crate::world::{Kind, Violated};

/// The most steps of the real nodes on their way from rest to agreement. A longer way counts as none.
const MOST_STEPS: usize = 4096;

impl Abstraction {
    /// Whether `test` holds for each combination of silent merges. No node suspects another in them.
    pub(super) fn in_all_combinations(
        &self,
        caches: &mut Caches,
        state: &AbstractState,
        test: &mut dyn FnMut(&mut Caches, &PackedState) -> bool,
    ) -> bool {
        let copies: Vec<_> = self
            .nodes()
            .map(|node| {
                self.trusting(caches, node, state.real.hosts[usize::from(node)], state.pool)
            })
            .collect();
        let mut real = state.real.clone();
        (0..copies.iter().map(|hosts| hosts.len()).product()).all(|mut number: usize| {
            for (node, hosts) in (0..).zip(&copies) {
                self.set_host(&mut real, node, hosts[number % hosts.len()]);
                number /= hosts.len();
            }
            test(caches, &real)
        })
    }

    /// The states in the closure of a host after all retries.
    pub(super) fn trusting(
        &self,
        caches: &mut Caches,
        node: u8,
        host: u32,
        pool: u32,
    ) -> super::silent::Hosts {
        let suspects = |host: u32| {
            self.real.parts.hosts[host].host.up().map_or(0, |node| node.suspects().count())
        };
        let mut closure = self.closure(caches, node, host, pool);
        let least = closure.iter().map(|host| suspects(*host)).min();
        closure.retain(|host| Some(suspects(*host)) == least);
        closure
    }

    /// The properties of stores that are false in some combination, and whether a merge can change what the cluster as a
    /// whole holds.
    pub(super) fn false_of_stores(
        &self,
        caches: &mut Caches,
        state: &AbstractState,
    ) -> (Violated, bool) {
        let ask = |caches: &mut Caches| {
            let held =
                |real: &PackedState| self.model().held(&self.real.unpack_without_network(real));
            let (mut violated, mut is_visible) = (Violated::default(), false);
            let alone = AbstractState { real: state.real.without_network(), ..*state };
            let before = self.real.asks_resurrection.then(|| held(&state.real));
            self.in_all_combinations(caches, &alone, &mut |caches, real| {
                violated = violated.with(self.real.false_of_stores(caches, real));
                is_visible |= before.is_some_and(|before| before != held(real));
                true
            });
            if self.real.asks_unique_dots && self.pools[state.pool].has_clash(self.model()) {
                violated.judge(Property::UniqueDots, false);
            }
            (violated, is_visible)
        };
        let ghost = self.real.parts.scenes[state.real.scene].ghost;
        let terms = [self.real.shown(&state.real), ghost, self.pools[state.pool].hash];
        let read = terms.into_iter().fold(self.real.up(&state.real).into(), u128::wrapping_add);
        let (violated, is_visible) = cached(caches, |answers| &mut answers.stores, read, ask);
        // Messages can hold objects that no disk has held.
        (violated.with(self.real.false_of_stores(caches, &state.real)), is_visible)
    }

    /// `no-resurrection` speaks of steps. So a merge that brings the cluster something back is a step of its own.
    pub(super) fn visible_merges(
        &self,
        caches: &mut Caches,
        state: &AbstractState,
        meet: &mut Meet<'_>,
    ) {
        if !self.real.asks_resurrection || !self.false_of_stores(caches, state).1 {
            return;
        }
        for node in self.nodes() {
            for &host in &self.closure_at(caches, state, node)[1..] {
                let after = self.with_host(caches, state, node, host);
                meet(None, true, self.tidied(caches, after));
            }
        }
    }

    fn have_finished(&self, state: &AbstractState) -> bool {
        let (plan, run) = (self.model().plan(), &self.real.parts.scenes[state.real.scene].run);
        let mut scripts = run.clients[..plan.clients()].iter().enumerate();
        scripts.all(|(client, script)| plan.step(client, script.done.into()).is_none())
    }

    /// Whether all scripts have ended, and all messages that are left are owed objects.
    pub(super) fn comes_to_rest(&self, caches: &mut Caches, state: &AbstractState) -> bool {
        let mut letters = state.real.network.iter();
        self.have_finished(state)
            && letters.all(|&letter| self.is_owed(state, letter, self.facts(caches, letter)))
    }

    /// The ways to empty the network once all scripts have ended.
    fn rests(&self, caches: &mut Caches, state: &AbstractState) -> Vec<AbstractState> {
        let mut cleared = Vec::new();
        if self.have_finished(state) {
            self.clear(caches, (state.clone(), false), &state.real.network, &mut cleared);
        }
        cleared.into_iter().map(|(state, _)| state).collect()
    }

    /// A way to rest that spends a fault is a step, so that a candidate names all its faults.
    pub(super) fn rests_by_faults(
        &self,
        caches: &mut Caches,
        state: &AbstractState,
        meet: &mut Meet<'_>,
    ) {
        if self.asks_convergence && !self.left(state).is_none() {
            let rests = self.rests(caches, state).into_iter();
            rests
                .filter(|rest| self.spent(rest) != self.spent(state))
                .for_each(|rest| meet(None, true, rest));
        }
    }

    /// Whether the real nodes reach agreement after each way to rest that spends no fault.
    pub(super) fn converges_at_rest(&self, caches: &mut Caches, state: &AbstractState) -> bool {
        let mut rests = self.rests(caches, state);
        rests.retain(|rest| self.spent(rest) == self.spent(state));
        rests.iter().all(|state| {
            let read = self.hosts_hash(&state.real).wrapping_add(self.pools[state.pool].hash);
            cached(
                caches,
                |answers| &mut answers.converges,
                read,
                |caches| {
                    self.in_all_combinations(caches, state, &mut |caches, real| {
                        self.agrees(caches, real)
                    })
                },
            )
        })
    }

    /// All that the way to agreement depends on: the hosts, the history, and the scene if a node has yet to start.
    fn hosts_hash(&self, real: &PackedState) -> u128 {
        let scene = &self.real.parts.scenes[real.scene];
        match self.real.hosts(real).all(|host| host.is_up) {
            true => real.sum.wrapping_sub(scene.hash).wrapping_add(scene.ghost),
            false => real.sum,
        }
    }

    /// Whether one run of the real model reaches agreement: messages arrive in order, then the first timer fires that
    /// leads to a new state.
    fn agrees(&self, caches: &mut Caches, start: &PackedState) -> bool {
        let (mut here, mut walked) = (start.clone(), Vec::new());
        let agrees = loop {
            let read = self.hosts_hash(&here);
            if let Some(known) = caches.abstraction.converges.get(read) {
                break known;
            }
            if walked.contains(&read) || walked.len() > MOST_STEPS {
                return false;
            }
            walked.push(read);
            match self.next_round(caches, &here) {
                Some(next) => here = next,
                None => break self.real.agreement(&here) != Agreement::Apart,
            }
        };
        for read in walked {
            caches.abstraction.converges.answer(read, || agrees);
        }
        agrees
    }

    /// The first action that changes a host, and all messages that follow from it; `None` if there is none.
    fn next_round(&self, caches: &mut Caches, state: &PackedState) -> Option<PackedState> {
        let mut actions = Vec::new();
        self.real.offer(caches, state, &mut actions);
        actions.retain(|action| action.kind.fault().is_none() && action.kind != Kind::FinalRead);
        actions.into_iter().find_map(|mut action| {
            let (mut before, mut after) = (state.clone(), PackedState::default());
            for _ in 0..MOST_STEPS {
                self.real.go(caches, &mut after, &before, action, &mut Marks::default());
                let Some(letter) = after.network.first() else {
                    return (after.hosts != state.hosts).then_some(after);
                };
                let arrives = self.real.up(&after) >> letter.to() & 1 == 1;
                action = letter.action(if arrives { Kind::Deliver } else { Kind::Lose });
                std::mem::swap(&mut before, &mut after);
            }
            None
        })
    }
}
