//! Replaces a counterexample or example by one with fewer kinds of fault, so that its explanation
//! blames only the faults that are needed.
//!
//! Removing steps from the run cannot do this, because a faulty step often does necessary work too.
//! A duplicate also delivers the message, and a step that loses an answer also makes the client's
//! call. A shortest run may also use a fault only because that saves steps.

use super::follow_ups::{FollowUp, list_search};
use super::shorten::{confirmed, shortened};
use crate::check::planning::record::Run;
use crate::check::{Method, Report};
use crate::clock::Instant;
use crate::cluster_model::Walker;
use crate::scenario::Fault;

/// The number of steps of the random walks that try to do without one kind of fault.
const STEPS: u64 = 10_000;

impl FollowUp<'_> {
    /// For each kind of fault that a run in `report` uses, takes some walks without that kind. If
    /// they find a run, the new run replaces the old one, even if it is longer.
    pub(crate) fn drop_needless_faults(&self, report: &mut Report) {
        let (began, mut steps) = (Instant::now(), 0);
        for finding in report.findings.iter_mut().filter(|finding| finding.goal.has_flag()) {
            let Some((run, _)) = self.query.runs(finding.goal).next() else { continue };
            if let Some(better) = self.with_fewer_faults(run, &mut steps)
                && let Ok(trace) = self.query.trace(&better, Method::Narrowed)
            {
                (finding.trace, finding.method) = (Some(trace), Some(Method::Narrowed));
            }
        }
        list_search(report, "fewer-faults", steps, "budget", began);
    }

    /// Returns a run for the goal of `run` that lacks some of its kinds of fault, if the walks find
    /// one. Adds their steps to `steps`. Faults that the scenario's `setup` uses always stay.
    fn with_fewer_faults(&self, run: &Run, steps: &mut u64) -> Option<Run> {
        let (model, property, deadline) = (&run.model, run.goal.flag(), self.query.deadline);
        let in_setup = model.initial().spent;
        if run.faults == in_setup {
            return None;
        }
        let whole = model.clone().with_heartbeats().packed();
        let mut best: Option<Run> = None;
        for &fault in Fault::ALL {
            let mut fewer = best.as_ref().unwrap_or(run).faults;
            if fewer[fault] == in_setup[fault] {
                continue;
            }
            fewer[fault] = in_setup[fault];
            let walker = Walker { whole: &whole, faults: Some(fewer), seed: 0 };
            let has_time = || deadline.met().is_none();
            let found = walker.walk(&[property], STEPS, deadline.left(), &mut |_| has_time());
            let found = whole.unpacked(found);
            *steps += found.progress.generated;
            let is_full_search = false;
            if let Some(actions) = confirmed(model, property, &found, is_full_search).next() {
                let actions = shortened(model, property, actions.into(), &has_time);
                best = Some(Run::new(run.goal, model, actions));
            }
        }
        best
    }
}
