//! Searches the over-approximating model (the *abstraction*), and tries to find a real run for each
//! of its counterexamples (*candidates*).

use super::{Pass, Report};
use crate::check::Method;
use crate::check::shorten::shortened;
use crate::cluster_model::{Abstraction, Action, DEVIATED, Narrowed, Orders, Packed, PremiseError};
use crate::scenario::{FaultCounts, Property, Subject};
use crate::search::Threads;
use std::collections::BTreeSet;
use std::convert::Infallible;

#[derive(Clone, Copy)]
pub(super) enum Search {
    BreadthFirst,
    /// Random walks with this many steps in total.
    Walks(u64),
}

/// The searches that try to confirm a counterexample of the over-approximating model with a real
/// run. They are tried in this order. Each entry gives the kind of search, the interleavings to
/// explore, and a flag. If the flag is true, clients must contact the same nodes as in that
/// counterexample.
const ATTEMPTS: [(Search, Orders, bool); 6] = [
    (Search::BreadthFirst, Orders::Prompt, true),
    (Search::Walks(WALKED_STEPS), Orders::Prompt, false),
    (Search::BreadthFirst, Orders::NoAntiEntropy, true),
    (Search::BreadthFirst, Orders::Prompt, false),
    (Search::Walks(WALKED_STEPS), Orders::All, false),
    (Search::BreadthFirst, Orders::All, true),
];

/// The state limit of one narrowed search, which explores only a subset of the model's runs.
const NARROWED_STATES: u64 = 200_000;

/// The total number of steps of the random walks in one attempt.
const WALKED_STEPS: u64 = 2_000_000;

impl Pass<'_> {
    pub(super) fn abstracted(&mut self, states: Option<u64>, report: Report<'_>) {
        let Some(mut abstraction) = self.abstraction.take() else { return };
        let (open, storage, every_way) = (self.open.clone(), self.storage, self.strategy.every_way);
        abstraction.judge_only(&open);
        let mut limits = self.limits(states);
        // Reserve some of the remaining time for later searches. They may have to confirm a
        // counterexample on the real model, or to resume an exhaustive search.
        limits.time =
            limits.time.map(|time| time - time / if storage.continues() { 2 } else { 10 });
        let asked = BTreeSet::from_iter(open.iter().copied().map(Abstraction::stand_in));
        let asked = Vec::from_iter(asked);
        let Ok(done) = self.count(report, |report| {
            Ok::<_, Infallible>(storage.explore(&abstraction, &asked, every_way, limits, report))
        });
        self.note_deviation(abstraction.real());
        let mut doubtful = Vec::new();
        for (refuted, candidate) in &done.refuted {
            for &property in open.iter().filter(|it| Abstraction::stand_in(**it) == *refuted) {
                if !self.realise(&abstraction, property, abstraction.outline(candidate), report) {
                    doubtful.push(property);
                }
            }
        }
        if done.hit_limit() {
            self.abstraction = Some(abstraction).filter(|_| states.is_some());
            return;
        }
        self.conclude(&abstraction, &doubtful);
    }

    /// Gives the verdict `holds` to the undecided properties, after a complete search of the
    /// over-approximating model (`abstraction`). First checks that the protocol code meets the
    /// abstraction's assumptions. The properties in `doubtful` stay undecided: the abstraction
    /// violates them, but no real counterexample was found.
    fn conclude(&mut self, abstraction: &Abstraction, doubtful: &[Property]) {
        let sure: Vec<Property> =
            self.open.iter().copied().filter(|it| !doubtful.contains(it)).collect();
        if sure.len() < self.open.len() {
            self.no_abstraction =
                Some("it has a counterexample for which no real run was found".into());
        }
        if sure.is_empty() {
            return;
        }
        let threads = Threads::new(self.strategy.limits.threads);
        let checked = abstraction.check_premises(threads, &self.goes_on());
        match checked {
            Ok(()) => {
                sure.into_iter().for_each(|property| self.close(property, Method::Abstraction))
            }
            Err(PremiseError::Broken(premise)) => self.no_abstraction = Some(premise),
            Err(PremiseError::Unfinished) => {}
        }
    }

    /// Tries to confirm a counterexample of the over-approximating model. Searches for a real
    /// counterexample with the same faults or fewer. Returns true if one is found, or is already
    /// known.
    fn realise(
        &mut self,
        abstraction: &Abstraction,
        property: Property,
        (outline, faults): (Vec<Action>, FaultCounts),
        report: Report<'_>,
    ) -> bool {
        // Skip the search if it has already failed for this property and these faults. If all
        // minimal sets of faults are wanted (`every_way`), skip it after any failure for this
        // property, because an exhaustive search is then needed anyway.
        let is_vain = |it: &(Property, FaultCounts)| {
            it.0 == property && (self.strategy.every_way || it.1 == faults)
        };
        let attempts = if self.unreal.iter().any(is_vain) { &[] } else { &ATTEMPTS[..] };
        for &(search, orders, is_guided) in attempts {
            if !self.is_covered(property, faults) {
                let calls = is_guided.then_some(&outline[..]);
                let part = Narrowed { whole: abstraction.real(), orders, calls, faults };
                self.search(search, &part, &[property], report);
            }
        }
        let is_real = self.is_covered(property, faults);
        self.unreal.extend((!is_real).then_some((property, faults)));
        is_real
    }

    fn note_deviation(&mut self, searched: &Packed) {
        if searched.has_deviated() {
            self.found.marks.add(DEVIATED);
        }
    }

    pub(super) fn narrowed(&mut self, search: Search, orders: Orders, report: Report<'_>) {
        let (whole, faults) = (self.packed(), self.model.scenario().faults.budgets);
        let part = Narrowed { whole: &whole, orders, calls: None, faults };
        let mut open = self.unrefuted();
        open.retain(|it| !self.unreal.contains(&(*it, faults)));
        open.retain(|it| matches!(search, Search::Walks(_)) || it.subject() == Subject::Answer);
        self.search(search, &part, &open, report);
    }

    fn search(
        &mut self,
        search: Search,
        part: &Narrowed<'_>,
        asked: &[Property],
        report: Report<'_>,
    ) {
        if self.has_ended || asked.is_empty() {
            return;
        }
        let limits = self.limits(Some(NARROWED_STATES));
        let Ok(done) = self.count(report, |report| {
            Ok::<_, Infallible>(match search {
                Search::BreadthFirst => part.in_memory(asked, false, limits, report),
                Search::Walks(steps) => part.walk(asked, steps, limits, report),
            })
        });
        if matches!(search, Search::Walks(_)) && asked == self.open {
            self.extent.walked += done.progress.generated;
        }
        self.note_deviation(part.whole);
        for (property, trace) in part.whole.unpacked(done).refuted {
            let trace = shortened(self.model, property, trace, &self.goes_on());
            self.refute(property, trace, Method::Narrowed);
        }
    }
}
