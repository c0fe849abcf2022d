//! Decides reachability on disk, without a state graph.
//!
//! The search keeps two sets. The *layers* hold, by depth, the states not yet known to reach the
//! goal. The *runs* (`owner.rs`) are files with the fingerprints of states that do reach it. A
//! state moves from its layer to a run if it is a goal state, or if a non-fault step leads to a
//! state in a run. The search sweeps up and down the layers, starting at the deepest, until nothing
//! changes. The remaining states cannot reach the goal.

use super::ledger::{Ledger, Phase, Sweep};
use super::owner::{Inbox, Outbox, Reply, Ticket, place_and_action};
use super::paths::{Chunk, Path};
use super::segments::{Writer, encode};
use super::{Halt, Worker};
use crate::property::PropertyKind;
use crate::{Goal, Marks, Space};
use std::ops::ControlFlow::{Break, Continue};

/// Examines the next breadth-first layer for states that can reach the goal. Skips the layers in
/// which nothing new can be found. If all layers are skipped, the search ends. If this call is
/// interrupted, `ledger` stays unchanged.
pub(super) fn level<S: Space>(
    space: &S,
    worker: &mut Worker,
    ledger: &mut Ledger,
    sweep: Sweep,
) -> Result<(), Halt> {
    let (deepest, undecided) = (ledger.layers.len() - 1, ledger.undecided());
    let sweeps = std::iter::successors(Some(sweep), |sweep| Some(sweep.next(deepest)));
    let can_change = |sweep: &Sweep| {
        let layer = &ledger.layers[sweep.depth];
        layer.states > 0 && layer.examined_at != Some(undecided)
    };
    let Some(sweep) = sweeps.take(2 * ledger.layers.len()).find(can_change) else {
        return finish(worker, ledger);
    };
    let reaches = ask_for_successors(space, worker, ledger, sweep.depth)?;
    let here = reaches.iter().flatten().filter(|reaches| **reaches).count() as u64;
    let moved: u64 = worker.gather(&here)?.into_iter().sum();
    if moved > 0 {
        move_to_a_run(space, worker, ledger, sweep.depth, &reaches)?;
    }
    let layer = &mut ledger.layers[sweep.depth];
    (layer.states, layer.examined_at) = (layer.states - moved, Some(undecided));
    ledger.phase = Phase::Backward(sweep.next(deepest));
    Ok(())
}

/// Finds the states at `depth` that are goal states, or have a successor that is known to reach the
/// goal. Returns one flag for each state that this worker stores, grouped by chunk.
fn ask_for_successors<S: Space>(
    space: &S,
    worker: &mut Worker,
    ledger: &Ledger,
    depth: usize,
) -> Result<Vec<Vec<bool>>, Halt> {
    let (layer, workers) = (&ledger.layers[depth], worker.team.size());
    let mut inbox = Inbox::new(worker, ledger.name("successors"));
    let mut reaches = vec![Vec::new(); layer.rounds];
    for (round, reaches) in reaches.iter_mut().enumerate() {
        worker.heed_limits()?;
        let (number, mut outbox) = (round * workers + worker.team.index(), Outbox::new(workers));
        Chunk::read(&layer.paths, &worker.folder, round)?.states(
            space,
            depth,
            |index, _, state| {
                reaches.push(space.goal(state) != Goal::Missed);
                if !reaches[index] && !ledger.runs.is_empty() {
                    space.successors(state, &mut Marks::default(), &mut |action, after| {
                        if !space.is_fault(action) {
                            outbox.ask(space.fingerprint(after), Ticket::new(number, index, 0, 0));
                        }
                    });
                }
                Continue(())
            },
        );
        inbox.swap(worker, outbox)?;
    }
    inbox.answer(worker, &ledger.runs, Reply::AllOfKnown, |ticket| {
        reaches[ticket.chunk() / workers][place_and_action(ticket.step()).0] = true;
    })?;
    Ok(reaches)
}

fn move_to_a_run<S: Space>(
    space: &S,
    worker: &mut Worker,
    ledger: &mut Ledger,
    depth: usize,
    reaches: &[Vec<bool>],
) -> Result<(), Halt> {
    let mut inbox = Inbox::new(worker, ledger.name("reaching"));
    let mut paths = Writer::new(ledger.name("paths"));
    for (round, reaches) in reaches.iter().enumerate() {
        worker.heed_limits()?;
        let (mut moving, mut staying) = (Chunk::default(), Chunk::default());
        let chunk = Chunk::read(&ledger.layers[depth].paths, &worker.folder, round)?;
        chunk.paths(depth, |index, path, _| {
            if reaches[index] { &mut moving } else { &mut staying }.push(path);
            Continue(())
        });
        paths.push(&worker.folder, &encode(&staying))?;
        let mut outbox = Outbox::new(worker.team.size());
        moving.states(space, depth, |_, _, state| {
            outbox.ask(space.fingerprint(state), Ticket::new(0, 0, 0, 0));
            Continue(())
        });
        inbox.swap(worker, outbox)?;
    }
    let run = inbox.answer(worker, &[], Reply::Never, |_| ())?;
    ledger.layers[depth].paths = paths.durable(&worker.folder)?;
    ledger.runs.push(run);
    Ok(())
}

/// Ends the reachability check. The check has removed every state that can reach the goal, so the
/// remaining states cannot. The first remaining state becomes the counterexample.
fn finish(worker: &mut Worker, ledger: &mut Ledger) -> Result<(), Halt> {
    if let Some(depth) = ledger.layers.iter().position(|layer| layer.states > 0) {
        let (layer, mut first) = (&ledger.layers[depth], None::<Path>);
        for round in 0..layer.rounds {
            Chunk::read(&layer.paths, &worker.folder, round)?.paths(depth, |_, path, _| {
                first.get_or_insert_with(|| path.to_vec());
                Break(())
            });
        }
        let first = worker.gather(&first)?.into_iter().flatten().min();
        ledger.findings.refute(PropertyKind::Reachability, first);
    }
    ledger.finish(true);
    Ok(())
}
