//! The actions of a packed state.

use super::cache::{Caches, List, Lists, key, spread};
use super::parts::{OTHER_TOPICS, Scene};
use super::{Packed, PackedAction, PackedState};
use crate::world::network::fates;
use crate::world::state::is_cut_off;
use crate::world::{Action, ClusterModel, State};
use dynamo_protocol::ids::NodeId;

impl Packed {
    /// The same as [`ClusterModel::actions`].
    pub(super) fn offer(&self, caches: &mut Caches, state: &PackedState, actions: &mut Vec<PackedAction>) {
        if self.model.is_reduced()
            && let Some(action) = self.model.ample(&self.unpack(state))
        {
            return actions.push(self.pack_action(action));
        }
        let scene = &self.parts.scenes[state.scene];
        let (mut outlines, mut up, mut has_chores) = (0_u128, 0_u32, false);
        for (node, host) in self.hosts(state).enumerate() {
            outlines = outlines.wrapping_add(host.outline);
            up |= u32::from(host.is_up) << node;
            has_chores |= !host.chores.is_empty();
        }

        let is_quiet = spread(state.network.is_empty().into());
        let read = outlines.wrapping_add(scene.hash).wrapping_add(is_quiet);
        let ask = || self.ask(&mut caches.actions, state, &ClusterModel::client_actions);
        let list = caches.client_actions.answer(read, ask);
        actions.extend_from_slice(caches.actions.get(list));
        self.orders(caches, state, scene, actions);

        let mut topics = 0;
        for letter in &state.network {
            topics |= self.parts.envelopes[letter.number].topics;
            let (from, to) = (NodeId(letter.from().into()), NodeId(letter.to().into()));
            let arrives = up >> letter.to() & 1 == 1 && !is_cut_off(scene.far_side, from, to);
            fates(arrives, letter.is_orphan, scene.left, |kind| {
                actions.push(PackedAction { kind, node: letter.to(), number: letter.number });
            });
        }

        let work = if has_chores { self.work(caches, state, scene) } else { 0 };
        let terms = [outlines, scene.faults, spread(topics), work];
        let mut ask = || self.ask(&mut caches.actions, state, &ClusterModel::node_actions);
        let list = match topics >> OTHER_TOPICS {
            0 => caches.node_actions.answer(terms.into_iter().fold(0, u128::wrapping_add), ask),
            _ => ask(),
        };
        actions.extend_from_slice(caches.actions.get(list));
    }

    /// An order reads the operator's place in its script, and the contact.
    fn orders(
        &self,
        caches: &mut Caches,
        state: &PackedState,
        scene: &Scene,
        actions: &mut Vec<PackedAction>,
    ) {
        for (operator, orders) in self.model.operators().iter().enumerate() {
            let given = scene.run.ordered[operator];
            let Some(order) = orders.get(usize::from(given)) else { continue };
            let read = [operator as u32, given.into(), state.hosts[usize::from(order.contact)], 0];
            let rule = |model: &ClusterModel, state: &State, actions: &mut Vec<Action>| {
                actions.extend(model.next_order(state, operator));
            };
            let list =
                caches.orders.answer(key(read), || self.ask(&mut caches.actions, state, &rule));
            actions.extend_from_slice(caches.actions.get(list));
        }
    }

    /// The sum of the hashes of all timers that have work.
    fn work(&self, caches: &mut Caches, state: &PackedState, scene: &Scene) -> u128 {
        let mut sum = 0_u128;
        for (node, host) in self.hosts(state).enumerate() {
            for (place, &(timer, hash, peer)) in (0..).zip(&host.chores) {
                // A node can have heard of a peer that the model does not have.
                let Some(&other) = state.hosts.get(peer.0 as usize) else { continue };
                let read = [state.hosts[node], place, other, scene.ambients[peer.0 as usize]];
                let ask = || {
                    let state = self.unpack_without_network(state);
                    self.model.has_work(&state, NodeId(node as u64), timer)
                };
                if caches.has_work.answer(key(read), ask) {
                    sum = sum.wrapping_add(hash);
                }
            }
        }
        sum
    }

    /// Asks a rule of the model for its actions.
    fn ask(
        &self,
        lists: &mut Lists<PackedAction>,
        state: &PackedState,
        rule: &dyn Fn(&ClusterModel, &State, &mut Vec<Action>),
    ) -> List {
        let mut actions = Vec::new();
        rule(&self.model, &self.unpack(state), &mut actions);
        lists.add(actions.into_iter().map(|action| self.pack_action(action)))
    }
}
