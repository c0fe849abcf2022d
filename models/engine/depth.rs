//! Depth-first search, for large spaces. It stores whole states only for the current path. For
//! every other visited state it stores a fingerprint (a hash), which needs 10 to 21 bytes including
//! the hash table. A breadth-first search keeps whole layers, which may be millions of states.
//!
//! Depth-first search has two drawbacks. Its counterexamples need not be the shortest. And it
//! checks only invariants, because it keeps no graph of the steps. The search uses one thread: with
//! more, the counterexamples would depend on the number of threads.

use crate::clock::Instant;
use crate::coverage::Coverage;
use crate::known::Known;
use crate::limits::growth_bytes;
use crate::property::Property;
use crate::space::{Marks, Space};
use crate::{Exploration, Limits, Progress, STATE_BYTES, Stopped};
use hashbrown::HashTable;
use hashbrown::hash_table::Entry;
use std::{mem, vec};

/// The search reports its progress, and checks the time and memory limits, each time it has found
/// this many new states.
const REPORT_EVERY: u64 = 1024;

pub(crate) fn explore<S: Space>(
    space: &S,
    asked: &[Property],
    limits: Limits,
    report: &mut dyn FnMut(&Progress) -> bool,
) -> Exploration<S::Action> {
    let started = Instant::now();
    let mut known = Known::default();
    known.keep_to(limits, started);
    let search = DepthFirst {
        space,
        limits,
        report,
        stop_when_all_refuted: !asked.is_empty(),
        open: asked.to_vec(),
        seen: HashTable::new(),
        stack: Vec::new(),
        known,
        refuted: Vec::new(),
        marks: Marks::default(),
        coverage: Coverage::default(),
        progress: Progress::default(),
        started,
    };
    search.explore()
}

struct DepthFirst<'a, S: Space> {
    space: &'a S,
    limits: Limits,
    report: &'a mut dyn FnMut(&Progress) -> bool,
    /// Whether to stop when all properties are refuted. False if there are none to check.
    stop_when_all_refuted: bool,
    open: Vec<Property>,
    seen: HashTable<u64>,
    stack: Vec<Frame<S>>,
    known: Known,
    refuted: Vec<(Property, Vec<S::Action>)>,
    marks: Marks,
    coverage: Coverage,
    progress: Progress,
    started: Instant,
}

struct Frame<S: Space> {
    state: S::State,
    by: Option<S::Action>,
    left: vec::IntoIter<S::Action>,
}

impl<S: Space> DepthFirst<'_, S> {
    fn explore(mut self) -> Exploration<S::Action> {
        let stopped = self.run().or(self.known.gave_up());
        self.measure();
        Exploration {
            progress: self.progress,
            stopped,
            elapsed: self.started.elapsed(),
            refuted: self.refuted,
            marks: self.marks,
            coverage: self.coverage,
            unkept: None,
        }
    }

    fn run(&mut self) -> Option<Stopped> {
        let initial = self.space.initial();
        let mut after = initial.clone();
        self.is_new(self.space.fingerprint(&initial) as u64);
        self.enter(initial, None);
        while let Some(frame) = self.stack.last_mut() {
            let Some(action) = frame.left.next() else {
                self.stack.pop();
                continue;
            };
            self.space.step_into(&mut after, &frame.state, &action, &mut self.marks);
            self.progress.generated += 1;
            let kind = self.space.kind(&action);
            let is_new = self.is_new(self.space.fingerprint(&after) as u64);
            self.coverage.count(kind, is_new);
            if let Some(frame) = self.stack.last().filter(|_| is_new) {
                let mut state = mem::replace(&mut after, frame.state.clone());
                self.space.judge(&frame.state, &mut state);
                self.enter(state, Some(action));
            }
            let is_done = self.open.is_empty() && self.marks.include(self.space.wanted());
            if self.stop_when_all_refuted && is_done {
                return Some(Stopped::AllRefuted);
            }
            if let Some(limit) = is_new.then(|| self.limit()).flatten() {
                return Some(limit);
            }
        }
        None
    }

    fn is_new(&mut self, fingerprint: u64) -> bool {
        match self.seen.entry(fingerprint, |&it| it == fingerprint, |&it| it) {
            Entry::Occupied(_) => false,
            Entry::Vacant(vacant) => {
                vacant.insert(fingerprint);
                true
            }
        }
    }

    fn enter(&mut self, state: S::State, by: Option<S::Action>) {
        self.progress.unique += 1;
        let ahead = self.space.violated_ahead(&state, &self.open, &mut self.known);
        let violated = self.space.violated(&state).with(ahead);
        let left = self.space.actions(&state).into_iter();
        self.stack.push(Frame { state, by, left });
        self.progress.depth = self.progress.depth.max(self.stack.len() as u32 - 1);
        let refuted: Vec<Property> =
            self.open.iter().copied().filter(|&property| violated.has(property)).collect();
        for property in refuted {
            let way = self.stack.iter().filter_map(|frame| frame.by.clone()).collect();
            self.refuted.push((property, way));
            self.open.retain(|open| *open != property);
        }
    }

    fn limit(&mut self) -> Option<Stopped> {
        if let Some(stopped) = self.known.gave_up() {
            return Some(stopped);
        }
        if self.limits.states.is_some_and(|limit| self.progress.unique >= limit) {
            return Some(Stopped::States);
        }
        if !self.progress.unique.is_multiple_of(REPORT_EVERY) {
            return None;
        }
        self.measure();
        let interrupted = || (!(self.report)(&self.progress)).then_some(Stopped::Interrupted);
        let growth = growth_bytes(&self.seen) + self.known.growth_bytes();
        self.limits.met(&self.progress, growth, self.started.elapsed()).or_else(interrupted)
    }

    fn measure(&mut self) {
        let progress = &mut self.progress;
        progress.queue = self.stack.len() as u64;
        progress.known = self.known.len() as u64;
        progress.visited_bytes = self.seen.allocation_size() as u64;
        progress.memory_bytes = progress.visited_bytes
            + progress.queue * STATE_BYTES
            + self.known.bytes()
            + self.space.bytes();
    }
}
