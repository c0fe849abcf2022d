//! Small helpers of a trace: mark it as the run of a user's property or application, list its
//! actions, draw it for the Explorer, and test it for concurrent puts.

use super::{Refuted, Trace};
use crate::state::Action;
use std::collections::BTreeMap;

impl Trace {
    /// Returns the actions of this trace after those of the scenario's `setup`. Passing them to
    /// [`Trace::new`] replays the run.
    pub fn actions_after_setup(&self) -> Vec<Action> {
        self.steps.iter().skip(self.model.setup().len()).map(|it| it.action.clone()).collect()
    }

    /// Marks this trace as a counterexample to the user-defined property `name`. The property is false in
    /// the last state of the trace, or in all its states if `is_liveness` is true.
    pub fn refuting(mut self, name: &'static str, is_liveness: bool) -> Trace {
        self.refuted = Some(Refuted { name, is_liveness });
        self
    }

    /// Marks this trace as a run of a user's application. `labels` maps the model's placeholders, such as
    /// `v1`, to the application's values and keys. `results` is a sentence that says what the
    /// application's clients have returned.
    pub fn of_application(mut self, labels: BTreeMap<String, String>, results: String) -> Trace {
        (self.model.labels, self.results) = (labels.into(), Some(results));
        self
    }

    /// Draws this trace as an SVG diagram for the Explorer. Also returns the y coordinate at which each
    /// step's row begins, followed by the one at which the last row ends.
    pub fn explored_diagram(&self) -> (String, Vec<f64>) {
        crate::trace::svg::explored(self)
    }

    /// Whether this trace has two puts of one key, of which neither replaces the other.
    pub fn has_concurrent_puts(&self) -> bool {
        let (plan, ghost) = (self.model.plan(), &self.last().run.ghost);
        (0..plan.keys().len()).any(|key| ghost.most_concurrent(plan.puts_of(key)) > 1)
    }
}
