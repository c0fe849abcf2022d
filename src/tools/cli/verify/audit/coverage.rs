//! `dynamo audit --coverage`: shows which kinds of step in a scenario's state space also occurred
//! in a run of real nodes.

use crate::verify::check::progress::Meters;
use crate::verify::{columns, interruptible, scenarios};
use anyhow::Result;
use dynamo_models::analyses::situation::{Situation, situations};
use dynamo_models::scenario::Scenario;
use dynamo_udp::journal::replay::JournalStep;
use indicatif::HumanCount;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

/// Compares the kinds of step (*situations*) in a real run with those in a scenario's state space.
/// Steps are classified by their input and their effects.
pub(super) struct Coverage {
    scenario: String,
    states: u64,
    is_partial: bool,
    possible: BTreeSet<Situation>,
    met: BTreeMap<Situation, u64>,
}

impl Coverage {
    /// Searches the scenario called `name`, and collects all kinds of step that occur in its state
    /// space. `name` is resolved as in `dynamo trace`.
    pub(super) fn of(name: &Path) -> Result<Coverage> {
        let file = scenarios::file(name)?;
        let scenario = scenarios::load(&file)?;
        anyhow::ensure!(
            scenario.search.delays.is_none(),
            "{} bounds its delays, but coverage needs all runs: name another scenario",
            name.display()
        );
        let (name, meters) = (Scenario::name_of(&file), Meters::new(1));
        let meter = meters.start(&name);
        let (possible, done) =
            situations(&scenario, interruptible(), &mut |so_far| meter.show(so_far))?;
        meter.finish();
        Ok(Coverage {
            scenario: name,
            states: done.progress.unique,
            is_partial: done.hit_limit(),
            possible,
            met: BTreeMap::new(),
        })
    }

    pub(super) fn take(&mut self, step: &JournalStep) {
        if let Some(situation) = Situation::of(&step.input, &step.effects) {
            *self.met.entry(situation).or_default() += 1;
        }
    }

    fn never(&self) -> impl Iterator<Item = String> {
        self.possible.iter().filter(|it| !self.met.contains_key(it)).map(ToString::to_string)
    }

    pub(super) fn text(&self) -> String {
        let never: Vec<String> = self.never().collect();
        let all = self.possible.len();
        let so_far = if self.is_partial { " so far: a limit came first" } else { "" };
        let mut text = format!(
            "The run has met {} of the {all} situations in the state space of {} ({} states{so_far}).",
            all - never.len(),
            self.scenario,
            HumanCount(self.states)
        );
        let others = self.met.keys().filter(|it| !self.possible.contains(it)).count();
        if others > 0 {
            text += &format!(" It has met {others} others.");
        }
        if !never.is_empty() {
            text += "\n\nNever met:";
        }
        never.iter().fold(text, |text, it| text + "\n" + &columns::paragraph("  ", it))
    }

    pub(super) fn json(&self) -> Value {
        let met: serde_json::Map<String, Value> =
            self.met.iter().map(|(it, times)| (it.to_string(), (*times).into())).collect();
        json!({
            "scenario": self.scenario,
            "states": self.states,
            "is-complete": !self.is_partial,
            "situations": self.possible.len(),
            "never-met": self.never().collect::<Vec<_>>(),
            "met": met,
        })
    }
}
