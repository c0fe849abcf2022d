//! Handles operators' commands. An operator builds a plan for a layout change on one node, step by
//! step, and then commits the plan on that node.

use super::confirmation;
use crate::door::Ignored;
use crate::ids::NodeId;
use crate::limits;
use crate::membership::{Command, CommandError, LayoutHash, Membership, Phase, Stage, Step, plan};
use crate::node::base::{Base, Recovery, suffice};
use crate::store::{Durability, Record, RecordKey};
use alloc::vec::Vec;

/// Returns the steps of the plan that an operator has staged on this node.
pub(crate) fn staged(base: &Base) -> Vec<Step> {
    match base.store.get(&RecordKey::Staged) {
        Some(Record::Staged(steps)) => steps,
        _ => Vec::new(),
    }
}

/// Validates an operator's command, and returns the membership that would result. Returns `None` if
/// the command leaves the membership as it is.
pub(crate) fn check(base: &Base, command: &Command) -> Result<Option<Membership>, CommandError> {
    let membership = base.membership().ok_or(CommandError::NoLayout)?;
    if !membership.current().has(base.id) {
        return Err(CommandError::NotAMember);
    }
    if confirmation::is_guess(base, command) {
        return Ok(None);
    }
    if (base.fetches_all() && !waits_for_the_dead(base)) || !base.is_confirmed() {
        return Err(CommandError::LostDisk);
    }
    match command {
        Command::Stage(step) => {
            let mut steps = staged(base);
            steps.push(step.clone());
            if steps.len() > limits::MAX_STAGED {
                return Err(CommandError::TooManySteps);
            }
            plan(membership.current(), &steps)?;
            Ok(None)
        }
        Command::Clear => Ok(None),
        Command::Commit(hash) => commit(membership, &staged(base), *hash).map(Some),
        Command::Down(_) | Command::Up(_) if membership.is_contested() => {
            Err(CommandError::Contested)
        }
        Command::Down(node) => declare_down(base, membership, *node).map(Some),
        Command::Up(node) => match membership.change() {
            Some(_) if !membership.down().contains(node) => Err(CommandError::NotDown(*node)),
            Some(change) if change.stage == Stage::Reading => {
                Err(CommandError::TooLateForUp(*node))
            }
            Some(_) => Ok(Some(membership.declare_up(*node))),
            None => Err(CommandError::NotDown(*node)),
        },
        Command::Abort => match membership.change() {
            None => Err(CommandError::NothingProposed),
            Some(_) if membership.is_withdrawal() => Err(CommandError::Withdrawn),
            Some(change) if change.stage > Stage::Proposed => Err(CommandError::TooLateToAbort),
            Some(_) => Ok(Some(membership.withdraw())),
        },
    }
}

/// Whether this node's refill waits only for suspected nodes, and these are at most half of its
/// neighbours. The other neighbours have sent their copies, so they use the same layout.
///
/// The node then accepts commands although it is still refilling. After a restore of the whole
/// cluster, all running nodes may be in this state, and an operator must be able to remove the dead
/// nodes through one of them.
fn waits_for_the_dead(base: &Base) -> bool {
    let neighbours = &base.rings.neighbours;
    let missing = Vec::from_iter(neighbours.iter().filter(|peer| base.must_fetch_from(**peer)));
    2 * missing.len() <= neighbours.len() && missing.iter().all(|node| base.suspects.contains(node))
}

/// Applies the plan's `steps` to the current layout, and returns a membership that proposes the
/// result. Fails unless the result has the `hash` that the operator has reviewed.
fn commit(
    membership: &Membership,
    steps: &[Step],
    hash: LayoutHash,
) -> Result<Membership, CommandError> {
    if membership.change().is_some() {
        return Err(CommandError::ChangeUnderWay);
    }
    let layout = plan(membership.current(), steps)?;
    if layout == *membership.current() {
        return Err(CommandError::NothingStaged);
    }
    if LayoutHash::of_layout(&layout) != hash {
        return Err(CommandError::OtherPlan);
    }
    Ok(membership.propose(layout))
}

fn declare_down(
    base: &Base,
    membership: &Membership,
    node: NodeId,
) -> Result<Membership, CommandError> {
    if membership.change().is_none() {
        return Err(CommandError::NoChange(node));
    }
    if membership.is_withdrawal() {
        return Err(CommandError::Withdrawn);
    }
    if !membership.has(node) || base.rings.down.contains(&node) {
        return Err(CommandError::NotAwaited(node));
    }
    // A joining node cannot be declared down before data moves. It could otherwise join with an old
    // disk, which may contain values that the cluster has since deleted.
    if base.rings.view.phase == Phase::Settled && !membership.current().has(node) {
        return Err(CommandError::Newcomer(node));
    }
    let without = membership.declare_down(node);
    if suffice(base.config.settings(), &without, &base.rings.current) {
        Ok(without)
    } else {
        Err(CommandError::TooManyDown(node))
    }
}

/// Executes a command, or ignores an invalid one. Returns the new membership, if it has changed.
pub(crate) fn command(base: &mut Base, command: Command) -> Option<Membership> {
    match (check(base, &command), command) {
        (Err(_), _) => base.ignore(Ignored::BadCommand),
        (Ok(Some(membership)), _) => return Some(membership),
        (Ok(None), Command::Stage(step)) => {
            let mut steps = staged(base);
            steps.push(step);
            base.store.put(RecordKey::Staged, Record::Staged(steps), Durability::Durable);
        }
        (Ok(None), Command::Up(_)) => base.undergo(Recovery::Confirmed),
        (Ok(None), _) => base.store.remove(&RecordKey::Staged, Durability::Durable),
    }
    None
}

/// Removes the operator's stored plan once the cluster has irrevocably chosen the layout that this
/// plan produces. If a competing plan won instead, the stored plan is kept for the operator to
/// review.
pub(crate) fn forget_decided_plan(base: &mut Base) {
    let staged = staged(base);
    let Some(membership) = base.membership().filter(|_| !staged.is_empty()) else { return };
    let is_decided = membership.change().is_some_and(|change| {
        change.stage > Stage::Proposed
            && plan(membership.current(), &staged).as_ref() == Ok(&change.layout)
    });
    if is_decided {
        base.store.remove(&RecordKey::Staged, Durability::Durable);
    }
}
