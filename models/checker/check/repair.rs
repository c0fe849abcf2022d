//! Answers a large question without faults in a smaller world: the same cluster without anti-entropy and without read
//! repair after the answer.
//!
//! Without faults, the coordinator of a put sends its object to every owner, and no such message is lost. Every copy is
//! a merge of such objects. So whatever a repair brings to an owner, the owner has it already, or the puts' own messages
//! are on their way with it. A run with repairs therefore has a twin without: those messages arrive in place of each
//! repair, and their acknowledgements wait. Copies and answers to clients are the same, so a property of them that
//! holds in the smaller world holds in the whole one. `models/tests/reductions/repair.rs` compares the two.
//!
//! The reverse is not claimed: every counterexample comes from the whole world, and is a shortest one there.
//!
//! The argument trusts that a repair only merges. The suite checks that, so it must never depend on this file: the whole
//! world is explored first, up to [`WHOLE_STATES`].

use crate::explore::Space as _;
use crate::explore::{Exploration, Limits, Progress, Stopped};
use crate::scenario::{Property, ReadRepair, Scenario, Versioning};
use crate::world::{Action, ClusterModel};
use dynamo_protocol::policy::Policy;

/// The states of the whole world that are explored before the smaller one is asked.
pub const WHOLE_STATES: u64 = 250_000;

/// The scenario without repair in the background; `None` if it has none, or if the argument does not cover it.
pub fn without_repair(scenario: &Scenario) -> Option<Scenario> {
    let cluster = &scenario.cluster;
    let is_covered = scenario.faults.budgets.is_none()
        && scenario.begins_empty()
        && scenario.membership.is_none()
        && !cluster.reap
        && cluster.versioning == Versioning::Dotted
        && cluster.policy == Policy::default();
    let mut smaller = Scenario { reaches: Vec::new(), ..scenario.clone() };
    smaller.cluster.anti_entropy = false;
    if cluster.read_repair == ReadRepair::Async {
        smaller.cluster.read_repair = ReadRepair::Off;
    }
    (is_covered && smaller.cluster != *cluster).then_some(smaller)
}

/// Explores a model. Also says whether a `holds` comes from the smaller world.
pub(super) fn explore_either(
    whole: &ClusterModel,
    asked: &[Property],
    limits: Limits,
    report: &mut dyn FnMut(&Progress) -> bool,
) -> (Exploration<Action>, bool) {
    let may_help = !asked.iter().any(|property| property.is_about_continuations())
        && limits.states.is_none_or(|states| states > WHOLE_STATES);
    let smaller = without_repair(whole.scenario()).filter(|_| may_help);
    let Some(Ok(smaller)) = smaller.as_ref().map(ClusterModel::new) else {
        return (whole.search(asked, limits, report), false);
    };
    let mut all = whole.search(asked, Limits { states: Some(WHOLE_STATES), ..limits }, report);
    if all.stopped != Some(Stopped::States) {
        return (all, false);
    }
    let mut go_on = |all: &mut Exploration<Action>, model: &ClusterModel, open: &[Property]| {
        let time = limits.time.map(|time| time.saturating_sub(all.elapsed));
        let more = model.search(open, Limits { time, ..limits }, report);
        add(all, &more);
        more.refuted
    };
    let mut open = asked.to_vec();
    open.retain(|property| all.trace(*property).is_none());
    let undecided = open.len();
    // A mechanism that the scenario demands has to be reached in the whole world.
    if all.marks.include(whole.wanted()) {
        let smaller = if whole.has_history() { smaller.with_history() } else { smaller };
        let refuted = go_on(&mut all, &smaller.up_to_symmetry(), &open);
        match all.stopped {
            None => open.retain(|property| refuted.iter().any(|(other, _)| other == property)),
            Some(Stopped::Time | Stopped::Interrupted) => return (all, false),
            Some(_) if refuted.is_empty() => return (all, false),
            Some(_) => {}
        }
        if open.is_empty() {
            return (all, true);
        }
    }
    // The whole world begins anew, and so do the counts.
    (all.progress, all.coverage) = Default::default();
    let refuted = go_on(&mut all, whole, &open);
    all.refuted.extend(refuted);
    let has_helped = open.len() < undecided && !all.hit_limit();
    all.stopped.take_if(|_| has_helped);
    (all, has_helped)
}

/// Adds the effort of a later exploration, and takes over how it ended.
fn add(all: &mut Exploration<Action>, more: &Exploration<Action>) {
    all.progress = Progress {
        unique: all.progress.unique + more.progress.unique,
        generated: all.progress.generated + more.progress.generated,
        depth: all.progress.depth.max(more.progress.depth),
        ..more.progress
    };
    all.stopped = more.stopped;
    all.elapsed += more.elapsed;
    all.marks = all.marks.with(more.marks);
    all.coverage = all.coverage.with(more.coverage);
}
