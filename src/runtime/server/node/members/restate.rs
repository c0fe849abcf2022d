//! Adds address corrections to a layout change that an operator commits at this node.
//!
//! A node is *away* if its layout lists neither the node itself at its real address, nor any member
//! at the address where the node hears it (`docs/disks.md`). Such a node may belong to a
//! restored copy of a cluster, whose layout still has the addresses of the original cluster. A
//! commit there therefore sets the address of every member that stays. If the new layout mixed
//! addresses of both clusters, the copy would trust that layout, and would contact the nodes of the
//! original.

use super::checks::checked;
use crate::addresses::NOWHERE;
use crate::node::base::Base;
use dynamo_protocol::membership::{Command, CommandError, LayoutHash, Step, plan};
use dynamo_protocol::ring::Layout;
use std::collections::BTreeSet;

/// Returns the steps that the operator has staged, followed by the address corrections that a
/// commit would add.
pub(crate) fn planned_steps(base: &Base) -> Vec<Step> {
    let mut steps = base.node.staged();
    steps.extend(restated(base));
    steps
}

fn restated(base: &Base) -> Vec<Step> {
    let staged = base.node.staged();
    let Some(known) = base.node.membership() else { return Vec::new() };
    if staged.is_empty() || known.change().is_some() {
        return Vec::new();
    }
    let Ok(next) = plan(known.current(), &staged) else { return Vec::new() };
    if base.book.is_away() {
        all_addresses(base, known.current(), &next)
    } else {
        outdated(base, known.current(), &next)
    }
}

/// Returns steps that correct outdated address changes in the staged plan. A change is outdated
/// if it was staged before this process started, and the member now answers from a different
/// address. This happens after a restore, because a backup includes the plan of the original
/// node.
fn outdated(base: &Base, present: &Layout, next: &Layout) -> Vec<Step> {
    let mut steps = Vec::new();
    for member in next.members().iter().filter(|it| !base.named.contains(&it.id)) {
        let moves =
            present.members().iter().any(|it| it.id == member.id && it.address != member.address);
        let heard = base.book.heard(member.id).filter(|_| !base.detector.is_silent(member.id));
        let heard = heard.map(|it| it.to_string());
        if let Some(address) = heard.filter(|it| moves && *it != member.address) {
            steps.push(Step::Address { node: member.id, address });
        }
    }
    steps
}

fn all_addresses(base: &Base, present: &Layout, next: &Layout) -> Vec<Step> {
    let mut taken = BTreeSet::new();
    let mut open = Vec::new();
    for member in next.members() {
        if present.has(member.id) && !base.named.contains(&member.id) {
            open.push(member);
        } else {
            taken.extend(member.address.parse::<std::net::SocketAddr>());
        }
    }
    // Assign addresses first to the members that answer. Each address is used only once, and
    // the old address of a silent member may now belong to a member that answers.
    open.sort_by_key(|it| base.detector.is_silent(it.id) || base.book.heard(it.id).is_none());
    let mut steps = Vec::new();
    for member in open {
        let found = base.book.heard(member.id).or(base.book.in_file(member.id));
        let address = found.filter(|it| taken.insert(*it)).unwrap_or(NOWHERE).to_string();
        if address != member.address {
            steps.push(Step::Address { node: member.id, address });
        }
    }
    steps
}

/// Returns the commands for the core that commit the staged plan: the address corrections, and
/// then the commit. `hash` identifies the new layout that the operator expects. It is accepted
/// whether it was computed with or without the corrections.
pub(crate) fn commit(base: &Base, hash: LayoutHash) -> Result<Vec<Command>, String> {
    let planned = planned_steps(base);
    let (Some(plain), Some(whole)) = (hash_of(base, &base.node.staged()), hash_of(base, &planned))
    else {
        return checked(&base.node, Command::Commit(hash));
    };
    checked(&base.node, Command::Commit(if hash == whole { plain } else { hash }))?;
    if is_unheard(base) {
        return Err(format!(
            "{} is not at its address in the layout, and hears no member; commit at another member, or start one",
            base.me.name
        ));
    }
    if planned.len() > dynamo_protocol::limits::MAX_STAGED {
        return Err(CommandError::TooManySteps.to_string());
    }
    let mut commands = Vec::from_iter(restated(base).into_iter().map(Command::Stage));
    commands.push(Command::Commit(whole));
    Ok(commands)
}

fn hash_of(base: &Base, steps: &[Step]) -> Option<LayoutHash> {
    let layout = plan(base.node.membership()?.current(), steps).ok()?;
    Some(LayoutHash::of_layout(&layout))
}

/// Whether this node is not at its address in the layout, and has heard from no other member.
/// The members drop the messages of such a node, so a change that it commits could never
/// finish.
fn is_unheard(base: &Base) -> bool {
    let Some(known) = base.node.membership() else { return false };
    let others = Vec::from_iter(known.members().filter(|it| it.id != base.me.id));
    let hears = others.iter().any(|it| base.book.heard(it.id).is_some());
    let listens_elsewhere =
        base.book.heard(base.me.id).is_some_and(|at| !base.book.lists(base.me.id, at));
    (base.book.is_away() || listens_elsewhere) && !others.is_empty() && !hears
}
