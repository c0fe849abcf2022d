//! Searches the runs that continue from the state that the Explorer's page shows. Each run that is
//! found gets its own initial state (a `Start`), because it may need a different model than the run
//! that it continues.

use super::states::States;
use super::{Encodes, indexes};
use crate::check::{Ahead, Conclusion, Finder, caveats};
use crate::search::Limits;
use crate::trace::{Trace, model_for};
use serde_json::{Value, json};
use std::sync::Arc;
use std::time::Duration;

/// The time limit of the search for one `/.ahead` request.
const PATIENCE: Duration = Duration::from_secs(20);

/// The maximum number of runs (`Start`s) that the Explorer keeps. A run that is found after that
/// gets no link on the page.
const MAX_STARTS: usize = 1_000;

impl<M: Encodes> States<'_, M> {
    /// Answers the page's request `/.ahead`. Returns the verdicts on the runs that continue `run`,
    /// with their caveats.
    pub(super) fn ahead(&self, run: &Trace) -> Value {
        let ahead = match self.search_from(run) {
            Ok(ahead) => ahead,
            Err(why) => return json!({ "verdicts": [], "caveats": [why] }),
        };
        let broken =
            ahead.broken.iter().map(|it| json!({ "answer": format!("Broken already: {it}.") }));
        let open = ahead
            .verdicts
            .iter()
            .map(|it| json!({ "answer": it.answer(), "link": self.link_to(it) }));
        let mut caveats = caveats(&ahead.verdicts);
        caveats.push(ahead.scope.clone());
        json!({ "verdicts": Vec::from_iter(broken.chain(open)), "caveats": caveats })
    }

    fn search_from(&self, run: &Trace) -> Result<Ahead, String> {
        if run.model.variant().replaces_handle() {
            return Err("A run with a planted bug cannot be continued.".into());
        }
        let report = &self.explorer.report;
        let scenario = run.model.scenario().clone().asking_as(report.model.scenario());
        let model = model_for(&scenario, None).map_err(|it| it.to_string())?;
        let actions = run.actions_after_setup();
        // Check that this model can replay the whole run. A run that was found for a user-defined
        // property may deliver a message that this model prunes.
        if indexes(&model.clone().with_heartbeats(), &actions).len() < actions.len() {
            return Err(
                "This run has a step that the search omits, so it cannot be continued.".into()
            );
        }
        let limits = Limits { time: Some(PATIENCE), ..report.limits_left() };
        Ahead::of(&Trace::new(&model, None, &actions), Finder::new(limits, &mut |_| true))
            .map_err(|it| it.to_string())
    }

    fn link_to(&self, verdict: &Conclusion) -> Option<String> {
        let label = format!("start of a continued run for {}", verdict.name);
        let mut new = self.explorer.start(label, Some(verdict.goal), verdict.run.as_ref()?).ok()?;
        let mut starts = self.starts();
        new.is_unfolded = starts[0].is_unfolded;
        let index = starts.iter().position(|it| it.is_like(&new)).unwrap_or(starts.len());
        if index == starts.len() && index < MAX_STARTS {
            starts.push(Arc::new(new));
        }
        Some(starts.get(index)?.link(index))
    }
}
