//! The searches with a bound on delays (`cluster_model/reductions/bounded/`).

use super::{Pass, Report};
use crate::check::Method;
use crate::check::shorten::{confirmed, shortened};
use crate::cluster_model::{Action, Bound, Bounded, Class, Packed, PremiseError};
use crate::scenario::Property;
use crate::search::{Exploration, Stopped, Threads};
use std::convert::Infallible;
use std::sync::Arc;

/// A search with a bound on delays that has come to its end.
pub(in crate::check) struct Finished {
    class: Class,
    pub(in crate::check) delays: u8,
    pub(super) states: u64,
    /// The properties that no run within the bound violates.
    pub(in crate::check) cleared: Vec<Property>,
}

/// A bound is raised beyond 2 only while each delay multiplies the states by this factor. With less
/// growth, the full model is not much larger, and its search gives a verdict.
const LEAST_GROWTH: u64 = 3;

impl Pass<'_> {
    /// Searches `class` with `delays`, if the search with one delay fewer has ended within `most`
    /// states.
    pub(super) fn delayed(&mut self, class: Class, delays: u8, most: u64, report: Report<'_>) {
        let wanted = self.model.scenario().delays();
        let done = Vec::from_iter(self.finished.iter().filter(|it| it.class == class));
        let is_worthwhile = match done[..] {
            [.., last] if last.states > most => false,
            [_, .., before, last] => last.states >= LEAST_GROWTH * before.states,
            _ => true,
        };
        if done.len() != usize::from(delays) || !(is_worthwhile || wanted.is_some()) {
            return;
        }
        // A check without a bound must not spend all its time on a search that gives no answer.
        let limit = (delays == 0 && wanted.is_none()).then_some(most);
        let Some((states, mut cleared)) = self.bounded(class, Bound::Delays(delays), limit, report)
        else {
            return;
        };
        if delays > 0 && !cleared.is_empty() && self.is_pruned {
            let threads = Threads::new(self.strategy.limits.threads);
            match self.packed().late_answers_are_idle((threads, &|| true)) {
                Ok(()) => {}
                Err(PremiseError::Broken(_) | PremiseError::Unfinished) => {
                    (self.is_pruned, self.packed) = (false, None);
                    return self.delayed(class, delays, most, report);
                }
            }
        }
        cleared.retain(|_| delays > 0);
        if wanted == Some(delays) {
            cleared.iter().for_each(|&property| self.close(property, Method::Bounded));
        }
        self.finished.push(Finished { class, delays, states, cleared });
    }

    /// Searches the open properties of `class` within `bound`. If the search ends, returns its number
    /// of states and the properties that it has cleared.
    pub(super) fn bounded(
        &mut self,
        class: Class,
        bound: Bound,
        states: Option<u64>,
        report: Report<'_>,
    ) -> Option<(u64, Vec<Property>)> {
        let mut open = self.unrefuted();
        open.retain(|it| Class::of(*it) == class);
        open.first()?;
        let (packed, limits) = (self.packed(), self.limits(states));
        let Ok(done) = self.count(report, |report| {
            Ok::<_, Infallible>(Bounded::new(&packed, bound).search(&open, limits, report))
        });
        self.found.marks = self.found.marks.with(done.marks);
        open.retain(|&it| !self.refute_by(&done, it) && done.trace(it).is_none());
        if self.model.scenario().delays().is_some() {
            self.found.coverage = self.found.coverage.with(done.coverage);
            if done.hit_limit() {
                (self.has_ended, self.found.stopped) = (true, done.stopped);
            } else if self.open.iter().any(|it| done.trace(*it).is_some()) {
                self.found.stopped = Some(Stopped::StatesAhead);
            }
        }
        (!done.hit_limit()).then_some((done.progress.unique, open))
    }

    /// Refutes `property` by a run of `done`, if the full model confirms one.
    fn refute_by(&mut self, done: &Exploration<Action>, property: Property) -> bool {
        let model = self.searched_model();
        let Some(run) = confirmed(&model, property, done).next() else { return false };
        let run = shortened(&model, property, run.to_vec(), &self.goes_on());
        self.refute(property, run, Method::Narrowed);
        true
    }

    fn searched_model(&self) -> crate::cluster_model::ClusterModel {
        let has_to_keep_all = self.model.prunes() && !self.is_pruned;
        if has_to_keep_all { self.model.clone().without_pruning() } else { self.model.clone() }
    }

    /// The packed model. Consecutive searches share it, because filling its caches takes long.
    pub(super) fn packed(&mut self) -> Arc<Packed> {
        let packed = self.packed.take().unwrap_or_else(|| self.searched_model().packed().into());
        self.packed.insert(packed).clone()
    }
}
