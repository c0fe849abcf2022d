//! Processes one breadth-first level of the search on disk. It checks the states of one depth,
//! computes their successors, and writes the new ones to disk.

use super::ledger::{Counts, Findings, Layer, Ledger, Phase, Sweep};
use super::owner::{Inbox, Outbox, Recent, Reply, Ticket, place_and_action};
use super::paths::{Chunk, MOST_ACTIONS, Path};
use super::segments::{SegmentList, Writer, encode};
use super::{Halt, SpillError, Worker};
use crate::lasso::Survey;
use crate::property::{Property, PropertyKind};
use crate::{Coverage, Goal, Known, Marks, Space, Stopped};
use serde::{Deserialize, Serialize};
use std::ops::ControlFlow;

pub(super) struct Explorer<'a, S> {
    space: &'a S,
    known: Known,
    recent: Recent,
    survey: Survey,
}

/// A worker collects this many steps before it looks up their target states in the cache
/// [`Recent`]. It drops each step whose target it has seen recently.
const STEPS_AT_A_TIME: usize = 256;

/// The violations and counts from expanding one chunk of states.
#[derive(Default, Serialize, Deserialize)]
struct ChunkResult {
    steps: Coverage,
    agreed: u64,
    agreed_on_something: u64,
    known: u64,
    /// Records where each coverage flag first appeared in this chunk. An entry is added when a
    /// state's steps set a new flag. It holds all flags set so far, and the path to that state.
    marks: Vec<(Marks, Path)>,
    refuted: Vec<(Property, Path)>,
    diverging: Option<Path>,
    gave_up: Option<Stopped>,
    has_too_many_actions: bool,
}

/// Selects the states to expand: all states at `depth`. If `last` is set, expansion stops after the
/// state with that path.
#[derive(Clone, Copy)]
struct Level<'a> {
    depth: usize,
    last: Option<&'a [u16]>,
}

/// For each chunk of states that this worker has expanded, the steps that were the first to reach a
/// new state.
type Winners = Vec<Vec<u32>>;

impl<'a, S: Space> Explorer<'a, S> {
    pub(super) fn new(space: &'a S, known: Known) -> Self {
        Explorer { space, known, recent: Recent::default(), survey: Survey::default() }
    }

    /// Starts the search on disk by storing the initial state: its (empty) path, and its
    /// fingerprint.
    pub(super) fn start(&self, worker: &mut Worker, ledger: &mut Ledger) -> Result<(), Halt> {
        let mut inbox = Inbox::new(worker, ledger.name("visited"));
        let (mut outbox, mut chunk) = (Outbox::new(worker.team.size()), Chunk::default());
        if worker.team.index() == 0 {
            outbox.ask(self.space.fingerprint(&self.space.initial()), Ticket::new(0, 0, 0, 0));
            chunk.push(&[]);
        }
        inbox.swap(worker, outbox)?;
        let run = inbox.answer(worker, &[], Reply::Never, |_| ())?;
        let mut paths = Writer::new(ledger.name("paths"));
        paths.push(&worker.folder, &encode(&chunk))?;
        let (paths, before) = (paths.durable(&worker.folder)?, ledger.counts);
        ledger.layers.push(Layer { states: 1, rounds: 1, paths, before, examined_at: None });
        ledger.runs.push(run);
        ledger.phase = Phase::Forward;
        Ok(())
    }

    /// Computes the next breadth-first layer of states. `findings` changes during the work.
    /// `ledger` changes only when the layer is complete, so that it is always valid as a
    /// checkpoint.
    pub(super) fn level(
        &mut self,
        worker: &mut Worker,
        ledger: &mut Ledger,
        findings: &mut Findings,
    ) -> Result<(), Halt> {
        let depth = ledger.layers.len() - 1;
        let mut counts = ledger.counts;
        let level = Level { depth, last: None };
        let Some(inbox) = self.expand(worker, ledger, level, &mut counts, findings)? else {
            ledger.counts = self.count_up_to_the_end(worker, ledger, findings)?;
            ledger.findings.clone_from(findings);
            ledger.finish(false);
            return Ok(());
        };
        // Check the state limit at this point, because the properties of all counted states have
        // now been checked.
        worker.heed(worker.limits)?;
        let (run, winners) = sift(worker, ledger, depth, inbox, &mut counts)?;
        let next =
            next_layer(worker, ledger, winners, Counts { depth: depth as u32 + 1, ..counts })?;
        if next.states == 0 {
            let diverging = findings.diverging.take();
            findings.refute(PropertyKind::Liveness, diverging);
        }
        ledger.findings.clone_from(findings);
        let goes_back = PropertyKind::Reachability.is_among(&findings.open);
        if next.states > 0 {
            ledger.counts = next.before;
            ledger.layers.push(next);
            ledger.runs.push(run);
            if let Some(old) = depth.checked_sub(1).filter(|_| !goes_back) {
                ledger.layers[old].paths = SegmentList::default();
            }
        } else if goes_back {
            ledger.counts = counts;
            ledger.runs.clear();
            ledger.phase = Phase::Backward(Sweep::from(depth));
        } else {
            ledger.counts = counts;
            ledger.finish(true);
        }
        Ok(())
    }

    /// Corrects the state counts of a search that stopped because every property was refuted. The
    /// counts must equal those of the search in memory, which stops earlier: at the state whose
    /// steps find the last violation or the last wanted coverage flag. This function therefore
    /// repeats that state's breadth-first level, and counts only up to that state.
    fn count_up_to_the_end(
        &mut self,
        worker: &mut Worker,
        ledger: &Ledger,
        findings: &Findings,
    ) -> Result<Counts, Halt> {
        let parents =
            findings.refuted.iter().map(|(_, path)| &path[..path.len().saturating_sub(1)]);
        let last = parents.fold(&findings.marked_at[..], |a, b| {
            std::cmp::max_by_key(a, b, |path| (path.len(), *path))
        });
        let level = Level { depth: last.len(), last: Some(last) };
        let mut counts = ledger.layers[level.depth].before;
        self.recent = Recent::default();
        if let Some(inbox) =
            self.expand(worker, ledger, level, &mut counts, &mut findings.clone())?
        {
            sift(worker, ledger, level.depth, inbox, &mut counts)?;
        }
        Ok(counts)
    }

    /// Phase 1 of a breadth-first level: checks the states and computes their successors. Sends
    /// each successor's fingerprint to the worker that is responsible for it, and returns the
    /// fingerprints that this worker received. Returns `None` if every property is refuted before
    /// the level ends.
    fn expand(
        &mut self,
        worker: &mut Worker,
        ledger: &Ledger,
        level: Level,
        counts: &mut Counts,
        findings: &mut Findings,
    ) -> Result<Option<Inbox>, Halt> {
        let (layer, wanted) = (&ledger.layers[level.depth], self.space.wanted());
        let mut inbox = Inbox::new(worker, ledger.name("visited"));
        for round in 0..layer.rounds {
            worker.heed_limits()?;
            let chunk = Chunk::read(&layer.paths, &worker.folder, round)?;
            let number = round * worker.team.size() + worker.team.index();
            let mut outbox = Outbox::new(worker.team.size());
            let result = self.expand_chunk(&chunk, number, level, findings, &mut outbox);
            inbox.swap(worker, outbox)?;
            for result in worker.gather(&result)? {
                result.add_to(counts, findings, wanted)?;
            }
            let is_refuted = findings.open.is_empty() && !findings.refuted.is_empty();
            if is_refuted && counts.marks.include(wanted) && level.last.is_none() {
                return Ok(None);
            }
        }
        Ok(Some(inbox))
    }

    fn expand_chunk(
        &mut self,
        chunk: &Chunk,
        number: usize,
        level: Level,
        findings: &Findings,
        outbox: &mut Outbox,
    ) -> ChunkResult {
        let Explorer { space, known, recent, survey } = self;
        let (mut result, mut marks) = (ChunkResult::default(), Marks::default());
        let (mut open, mut steps) = (findings.open.clone(), Vec::new());
        let seeks_lasso = PropertyKind::Liveness.is_among(&open) && findings.diverging.is_none();
        let asks_goal = open.iter().any(|property| property.kind != PropertyKind::Invariant);
        chunk.states(*space, level.depth, |place, path, state| {
            if level.last.is_some_and(|last| path > last) {
                return ControlFlow::Break(());
            }
            let violated = space.violated(state).with(space.violated_ahead(state, &open, known));
            if violated != Default::default() {
                let refuted = open.extract_if(.., |property| violated.has(*property));
                result.refuted.extend(refuted.map(|property| (property, path.to_vec())));
            }
            if seeks_lasso
                && result.diverging.is_none()
                && survey.diverges(*space, state, &|states| known.may_go_on(states))
            {
                result.diverging = Some(path.to_vec());
            }
            let goal = if asks_goal { space.goal(state) } else { Goal::Missed };
            result.agreed += u64::from(goal != Goal::Missed);
            result.agreed_on_something += u64::from(goal == Goal::Met);
            let (before, mut index) = (marks, 0);
            space.successors(state, &mut marks, &mut |action, after| {
                let (fingerprint, kind) = (space.fingerprint(after), space.kind(action));
                result.steps.count(kind, false);
                steps.push((fingerprint, Ticket::new(number, place, index, kind)));
                index += 1;
            });
            if steps.len() >= STEPS_AT_A_TIME {
                recent.ask(&mut steps, outbox);
            }
            result.has_too_many_actions |= index > MOST_ACTIONS;
            if marks != before {
                result.marks.push((marks, path.to_vec()));
            }
            known.gave_up().map_or(ControlFlow::Continue(()), |_| ControlFlow::Break(()))
        });
        recent.ask(&mut steps, outbox);
        ChunkResult { known: known.len() as u64, gave_up: known.gave_up(), ..result }
    }
}

impl ChunkResult {
    /// Adds the results for one chunk of states to the totals. Call it in the order of the chunks,
    /// so that the first violation is the same as in the search in memory.
    fn add_to(
        self,
        counts: &mut Counts,
        findings: &mut Findings,
        wanted: Marks,
    ) -> Result<(), Halt> {
        for (property, path) in self.refuted {
            if findings.open.contains(&property) {
                findings.open.retain(|open| *open != property);
                findings.refuted.push((property, path));
            }
        }
        findings.diverging = findings.diverging.take().or(self.diverging);
        for (marks, path) in self.marks {
            if !counts.marks.include(Marks(marks.0 & wanted.0)) {
                findings.marked_at = path;
            }
            counts.marks = counts.marks.with(marks);
        }
        counts.coverage = counts.coverage.with(self.steps);
        counts.agreed += self.agreed;
        counts.agreed_on_something += self.agreed_on_something;
        counts.known = counts.known.max(self.known);
        match self.gave_up {
            _ if self.has_too_many_actions => Err(SpillError::TooManyActions.into()),
            Some(stopped) => Err(Halt::Stopped(stopped)),
            None => Ok(()),
        }
    }
}

/// Phase 2 of a breadth-first level: drops the successors that were visited before, and counts the
/// new states. Returns the fingerprints of the new states, and the steps that found them.
fn sift(
    worker: &mut Worker,
    ledger: &Ledger,
    depth: usize,
    inbox: Inbox,
    counts: &mut Counts,
) -> Result<(SegmentList, Winners), Halt> {
    let mut winners = vec![Vec::new(); ledger.layers[depth].rounds];
    let (workers, mut new) = (worker.team.size(), Coverage::default());
    let run = inbox.answer(worker, &ledger.runs[..=depth], Reply::FirstOfNew, |ticket| {
        winners[ticket.chunk() / workers].push(ticket.step());
        new.count_new(ticket.kind());
    })?;
    counts.coverage = worker.gather(&new)?.into_iter().fold(counts.coverage, Coverage::with);
    Ok((run, winners))
}

/// Phase 3 of a breadth-first level: stores the new states for the next level. Each worker builds
/// the paths to the states that it found first, and sends each path to the worker that will store
/// it.
fn next_layer(
    worker: &mut Worker,
    ledger: &Ledger,
    winners: Winners,
    before: Counts,
) -> Result<Layer, Halt> {
    let (me, workers, depth) = (worker.team.index(), worker.team.size(), ledger.layers.len() - 1);
    let won: Vec<Vec<u64>> = worker.gather(&winners.iter().map(|it| it.len() as u64).collect())?;
    let states: u64 = won.iter().flatten().sum();
    let rounds = states.div_ceil(worker.folder.sizes.chunk_states * workers as u64).max(1);
    let chunk_states = states.div_ceil(rounds * workers as u64);
    let mut paths = Writer::new(ledger.name("paths"));
    let (mut earlier, mut filling) = (0, (me as u64, Chunk::default()));
    for (round, mut steps) in winners.into_iter().enumerate() {
        worker.heed_limits()?;
        let mut number = earlier + won[..me].iter().map(|won| won[round]).sum::<u64>();
        earlier += won.iter().map(|won| won[round]).sum::<u64>();
        steps.sort_unstable();
        let mut steps = steps.into_iter().map(place_and_action).peekable();
        let (mut pieces, mut child) = (Vec::<(u64, Chunk)>::new(), Path::new());
        let parents = Chunk::read(&ledger.layers[depth].paths, &worker.folder, round)?;
        parents.paths(depth, |place, path, _| {
            while let Some((_, action)) = steps.next_if(|(parent, _)| *parent == place) {
                if pieces.is_empty() || number % chunk_states == 0 {
                    pieces.push((number / chunk_states, Chunk::default()));
                }
                child.clear();
                child.extend_from_slice(path);
                child.push(action);
                pieces.last_mut().into_iter().for_each(|(_, piece)| piece.push(&child));
                number += 1;
            }
            ControlFlow::Continue(())
        });
        let mut parcels = vec![Vec::new(); workers];
        pieces.iter().for_each(|piece| parcels[piece.0 as usize % workers].push(piece));
        for (chunk, piece) in worker.swap::<_, Vec<(u64, Chunk)>>(&parcels)?.into_iter().flatten() {
            if chunk != filling.0 {
                paths.push(&worker.folder, &encode(&filling.1))?;
                filling = (chunk, Chunk::default());
            }
            filling.1.append(piece);
        }
    }
    paths.push(&worker.folder, &encode(&filling.1))?;
    let paths = paths.durable(&worker.folder)?;
    Ok(Layer { states, rounds: rounds as usize, paths, before, examined_at: None })
}
