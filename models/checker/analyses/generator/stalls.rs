//! Tests that a layout change ends while a member that is declared down stays dead.
//!
//! `converges` cannot test this, because it assumes that each crashed node restarts. But an
//! operator declares a member down precisely because that member will not restart.

use crate::cluster_model::{Kind, Packed, PackedAction, State};
use crate::search::Space as _;
use dynamo_engine::Walk;
use dynamo_protocol::ids::NodeId;
use std::collections::HashSet;

/// A run counts as stalled if no node has reached a new state for this many fairly scheduled steps.
/// That is enough for every timer to fire several times.
const QUIET_STEPS: usize = 200;
/// A run that still makes progress after this many steps gets no verdict.
const MAX_STEPS: usize = 3_000;

/// Continues `walk` fairly and without faults, but never restarts the node `dead`. Returns true if
/// a layout change gets stuck although all running members have declared that node down. The new
/// steps are appended to `walk`. If `dead` is up, the function takes no step and returns false.
pub(super) fn stalls_without(walk: &mut Walk<Packed>, dead: u8) -> bool {
    let (mut taken, mut seen) = (Vec::<PackedAction>::new(), HashSet::new());
    let (last_step, mut quiet, mut stalls) = (walk.actions.len() + MAX_STEPS, 0, false);
    walk.follow(|Walk { space, state, actions, refuted, .. }| {
        let cluster = space.unpack(state);
        let is_up = cluster.up(NodeId(dead.into())).is_some();
        if is_up || !refuted.is_empty() || actions.len() >= last_step {
            return None;
        }
        let known = seen.len();
        seen.extend(cluster.nodes.iter().map(|host| host.short_hash()));
        quiet = if seen.len() == known { quiet + 1 } else { 0 };
        let mut duties = space.actions(state);
        duties.retain(|action| {
            // Leave out faults and the restart of `dead`. Also leave out flushes, reaping and the
            // final read: they could repeat for ever, and a layout change does not wait for them.
            !space.is_fault(action)
                && (action.kind, action.node) != (Kind::Recover, dead)
                && !matches!(action.kind, Kind::Flush | Kind::Reap | Kind::FinalRead)
        });
        let has_orders = duties.iter().any(|action| action.kind == Kind::Order);
        let is_skipped = skips(&cluster, dead);
        if quiet >= QUIET_STEPS || duties.is_empty() || (is_skipped.is_none() && !has_orders) {
            // Report a stall only if `dead` is the only node that is down. If the scenario keeps
            // another node down, the change is right to wait for that one.
            let down = cluster.nodes.iter().filter(|host| host.up().is_none()).count();
            stalls = is_skipped == Some(true) && down == 1;
            return None;
        }
        // To be fair, take an action that was never taken, or else the least recently taken one.
        let next = *duties.iter().min_by_key(|duty| taken.iter().position(|old| old == *duty))?;
        taken.retain(|old| *old != next);
        taken.push(next);
        Some(next)
    });
    stalls
}

/// Whether every running member that knows of a layout change has `dead` declared down, and so does
/// not wait for it. Returns `None` if no running member knows of a change.
fn skips(cluster: &State, dead: u8) -> Option<bool> {
    let mut all_skip = None;
    for node in cluster.nodes.iter().filter_map(|host| host.up()).filter(|node| node.is_member()) {
        if let Some(layouts) = node.layouts().filter(|known| known.membership.change().is_some()) {
            all_skip = Some(all_skip != Some(false) && layouts.down.contains(&NodeId(dead.into())));
        }
    }
    all_skip
}
