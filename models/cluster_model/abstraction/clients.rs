//! Adds failed requests and late puts, which the real model has only while a fault is open.
//!
//! **A request may fail without any effect once its node has crashed.** In the real model, a client
//! gives up between the node's crash and its restart. Here crash and restart are one step
//! (`steps.rs`), which is skipped if it changes nothing. So a request may fail at any later time,
//! or spend a crash from the budget itself, as a lost message does (`losses.rs`). This also covers
//! a put sent to the id (*alias*) that the node had before its restart (`rules/sessions.rs`).
//!
//! **A late put arrives after its client has given up** (`rules/late_puts.rs`). The abstraction
//! contains each real run with late puts, for three reasons:
//!
//! 1. It offers a late put wherever the real model does, at no higher cost in faults. The real rule
//!    reads which faults are open, which is not tracked here. So if the scenario has a fault that
//!    stays open for a while, every put may be late for free. Otherwise the rule reads only the
//!    `down` nodes, which are the same here, and the remaining budget, which is no smaller here.
//! 2. The put then waits in the network as a forwarded put does. No reduction merges that message,
//!    delivers it early or sets it aside, so it can arrive at any later time.
//! 3. The put arrives as a request to its node. Like any request, it is tried after each background
//!    merge (`silent.rs`), and `premises/` tests it.

use super::caches::{Caches, cached};
use super::steps::Meet;
use super::{AbstractState, Abstraction};
use crate::packed::PackedAction;
use crate::rules::ClusterModel;
use crate::state::Action;
use dynamo_protocol::ids::NodeId;
use dynamo_scenario::{Fault, FaultCounts, Kind};
use smallvec::SmallVec;

/// Returns `model`, in which any put may be late for free if the scenario's faults can stay open.
pub(super) fn doubting(model: &ClusterModel) -> ClusterModel {
    use Fault::{Crash, DiskLoss, FullDisk, OneWayPartition, Partition};
    let allowed = model.faults().left(FaultCounts::default());
    let staying_open = [Crash, DiskLoss, FullDisk, OneWayPartition, Partition];
    let doubts_every_put = staying_open.into_iter().any(|fault| allowed[fault] > 0);
    ClusterModel { doubts_every_put, ..model.clone() }
}

impl Abstraction {
    /// Calls `meet` with each state in which a client has given up on a crashed node, instead of
    /// sending one of the requests in `offered`.
    pub(super) fn requests_to_dead_nodes(
        &self,
        caches: &mut Caches,
        state: &AbstractState,
        offered: &[PackedAction],
        meet: &mut Meet<'_>,
    ) {
        // With restored disks or lasting faults, a crashed node stays down, as in the real model.
        if self.in_all(state, Fault::Crash) == 0 || self.restores() || self.faults_last(state) {
            return;
        }
        let run = &self.real.parts.scenes[state.real.scene].run;
        for client in 0..self.model().plan().clients() {
            let mut contacts: SmallVec<[u8; 8]> = SmallVec::new();
            for action in offered {
                let caller = self.real.parts.actions[action.number].client();
                if action.kind == Kind::Call && caller == Some(client) {
                    contacts.push(action.node);
                }
            }
            // A get fails only if all its possible contacts are down. A put fails if one is.
            let group_size =
                if self.model().tries_all_nodes(run, client) { contacts.len() } else { 1 };
            for group in contacts.chunks(group_size.max(1)) {
                let Some(crashed) = self.after_crashes(caches, state, group) else { continue };
                let give_up = Action::GiveUp { client, node: NodeId(group[0].into()) };
                let name = 1 << 64 | (client as u128) << 8 | u128::from(group[0]);
                let give_up = self.packed_action(caches, name, || give_up);
                self.run(caches, (&crashed, true), give_up, meet);
            }
        }
    }

    /// Returns `state` after spending one crash from the budget for each of `nodes` that has not
    /// crashed yet. Returns `None` if the budget is too small.
    fn after_crashes(
        &self,
        caches: &mut Caches,
        state: &AbstractState,
        nodes: &[u8],
    ) -> Option<AbstractState> {
        let mut after = state.clone();
        for &node in nodes.iter().filter(|node| !state.lossy.has_node(**node)) {
            if self.left(&after)[Fault::Crash] == 0 {
                return None;
            }
            after = self.spend(caches, &after, Fault::Crash);
            after.lossy = after.lossy.with_node(node);
        }
        Some(after)
    }

    /// Returns `action` in its compact form. `name` is the key of that result in the cache of
    /// moves. It must be at least 2^32, because lower keys are the numbers of hosts.
    pub(super) fn packed_action(
        &self,
        caches: &mut Caches,
        name: u128,
        action: impl FnOnce() -> Action,
    ) -> PackedAction {
        let ask =
            |caches: &mut Caches| caches.abstraction.actions.add([self.real.pack_action(action())]);
        let list = cached(caches, |answers| &mut answers.moves, name, ask);
        caches.abstraction.actions.get(list)[0]
    }
}
