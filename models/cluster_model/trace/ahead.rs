//! Explains a violation of `converges`, `can-converge` or `available-*`. Such a violation is not
//! visible in the last state of a trace, so this module searches the states that can follow. Trace
//! files therefore need no stored verdict. The module also finds the *point of no return*: the step
//! after which the violation is unavoidable.

use super::Trace;
use crate::State;
use crate::hashed::fingerprint;
use crate::numbers::counted;
use crate::search::{Known, cut_off_within};
use dynamo_scenario::{Property, Quorum};
use std::collections::HashSet;

/// The state limit for a search that tests whether a violation can still be avoided from one state.
const MAX_STATES: usize = 200_000;

impl Trace {
    /// Explains why the trace's liveness or availability property is false at the end of the trace.
    /// Returns `None` if the property is true there, or is of another kind.
    pub(super) fn ahead(&self) -> Option<&str> {
        let why = || match self.property? {
            Property::Converges => self.never_settles(),
            Property::CanConverge => self.never_agrees(),
            property => self.never_answered(property),
        };
        self.ahead.get_or_init(why).as_deref()
    }

    fn never_agrees(&self) -> Option<String> {
        let states = cut_off_within(&self.model, self.last(), usize::MAX)?;
        if states == 1 {
            return Some("nothing can happen any more, and the replicas are not equal".into());
        }
        let gone = if self.model.config().settings().reap { ", all deleted keys gone" } else { "" };
        Some(format!(
            "without further faults only {} can follow, and in none of them, nor here, are all \
             replicas equal, all hints at home{gone} and no message on its way",
            counted(states - 1, "state")
        ))
    }

    fn never_answered(&self, property: Property) -> Option<String> {
        let mut unanswered =
            self.model.failing_probes(self.last(), &[property], &mut Known::default());
        let (first, down) = unanswered.pop()?;
        let key = &self.model.plan().keys()[first.key];
        let level = first.quorum.and_then(Quorum::level).unwrap_or_default();
        let level = level.words(property == Property::AvailableWrites);
        let kind = first.quorum.and_then(Quorum::kind).map_or(String::new(), |it| format!(" {it}"));
        let request = match property {
            Property::AvailableWrites => {
                format!("puts {key}{level}{kind} is told that it is stored")
            }
            _ => format!("gets {key}{level}{kind} is told what there is"),
        };
        let down: Vec<String> = down.iter().map(ToString::to_string).collect();
        let down = match down.as_slice() {
            [] => "even with every node up".to_string(),
            down => format!("with {} down", down.join(" and ")),
        };
        Some(format!("{down}, whatever else happens, no fresh client that {request}"))
    }

    /// Returns the first step, counted from 1, after which the violation is unavoidable. That means
    /// that every fault-free continuation violates the property before all requests and messages
    /// are finished. Returns 0 if the violation is unavoidable from the start. Returns `None` if
    /// the trace is not a counterexample, or if the search is too large.
    ///
    /// For `can-converge` and `available-*`, the result is always the last step, because a shortest
    /// counterexample ends as soon as the violation is unavoidable. For `converges`, there is a
    /// result only if the replicas can never agree again after the trace.
    pub fn point_of_no_return(&self) -> Option<usize> {
        let property = self.property.filter(|_| self.refutes())?;
        if property == Property::Converges {
            let packed = self.model.packed();
            let is_cut_off = |&step: &usize| {
                cut_off_within(&packed, &packed.pack(self.before(step)), MAX_STATES).is_some()
            };
            let setup = self.model.setup().len();
            let first = (setup..=self.steps.len()).rev().take_while(is_cut_off).last();
            // Never report a step earlier than the last fault. Before that fault, the replicas may
            // be unable to agree for an unrelated reason.
            let last_fault = self.steps.iter().rposition(|step| step.action.is_fault());
            return first.map(|first| first.max(last_fault.map_or(0, |step| step + 1)));
        }
        if property.is_about_continuations() {
            return Some(self.steps.len());
        }
        // Examine the states from last to first, because late states are cheaper to search. Do not
        // stop at a state in which the violation is avoidable. The violation may be unavoidable in
        // an earlier state, if a fault in between opened a way to avoid it.
        let mut first = self.steps.len();
        for step in (0..self.steps.len()).rev() {
            if !self.is_avoidable(self.before(step), property)? {
                first = step;
            }
        }
        Some(first)
    }

    /// Whether some fault-free run from `state` ends without violating the property; `None` if the
    /// search reaches [`MAX_STATES`]. The search is depth-first, because one such run is enough.
    fn is_avoidable(&self, state: &State, property: Property) -> Option<bool> {
        let mut seen = HashSet::from([fingerprint(state)]);
        let mut left = vec![state.clone()];
        while let Some(state) = left.pop() {
            if self.model.has_ended(&state) {
                return Some(true);
            }
            for action in self.model.actions(&state).iter().filter(|action| !action.is_fault()) {
                let after = self.model.step(&state, action);
                if !after.violated.has(property) && seen.insert(fingerprint(&after)) {
                    left.push(after);
                }
            }
            if seen.len() > MAX_STATES {
                return None;
            }
        }
        Some(false)
    }
}
