//! A built-in scenario whose `setup` has become impossible. The user has changed the protocol, not the
//! scenario, so that is an unexpected verdict and not bad input.

use super::{CheckArgs, is_built_in};
use crate::lab::colour::say_findings;
use crate::lab::say;
use crate::lab::shards::Part;
use dynamo_lab::report::suite::Named;
use dynamo_models::check::{CheckError, Outcome};
use dynamo_models::cluster_model::ModelError;
use dynamo_models::cluster_model::internal::impossible_setup;
use dynamo_models::scenario::Scenario;
use dynamo_models::trace::{Trace, TraceFile, text};
use serde_json::{Value, json};
use std::collections::BTreeMap;

pub(super) struct StuckSetup {
    name: String,
    step: String,
    /// The steps before `step`.
    run: Trace,
}

impl StuckSetup {
    pub(super) fn of(name: &str, scenario: &Scenario) -> Option<StuckSetup> {
        let (step, run) = impossible_setup(scenario)?;
        Some(StuckSetup { name: name.into(), step, run })
    }

    /// `None` if `error` is another one, or if the user's flags may have caused it.
    pub(super) fn behind(
        error: &CheckError,
        args: &CheckArgs,
        named: &Named,
    ) -> Option<StuckSetup> {
        let is_unchanged = is_built_in(named) && args.question.with.is_empty();
        let is_of_setup = matches!(error, CheckError::Model(ModelError::Setup(_)));
        if !is_of_setup || !is_unchanged || args.is_for_another_verb {
            return None;
        }
        StuckSetup::of(&named.name, &named.scenario)
    }

    pub(super) fn text(&self) -> String {
        let StuckSetup { name, step, run } = self;
        let steps = if run.steps.is_empty() {
            "It is the first step.\n".into()
        } else {
            format!("The steps so far:\n\n{}", text::text(run))
        };
        format!(
            "NOT AS EXPECTED in {name}: the step `{step}` of its setup can no longer happen. {steps}"
        )
    }

    pub(super) fn json(&self) -> Value {
        json!({
            "scenario": self.name,
            "title": self.run.model.scenario().title,
            "impossible-setup": { "step": self.step, "run": TraceFile::of(&self.run) },
            "properties": [],
            "outcomes": [],
        })
    }
}

/// Prints the `stuck` setups, last of all. `parts` has each scenario's place in a sharded check.
pub(super) fn print(
    args: &CheckArgs,
    stuck: &BTreeMap<usize, StuckSetup>,
    parts: &[Option<Part>],
) -> anyhow::Result<()> {
    if args.large.is_silent() {
        return Ok(());
    }
    for (place, one) in stuck {
        if args.json {
            let mut line = one.json();
            parts[*place].iter().for_each(|part| part.mark(&mut line, Outcome::Different));
            say(format_args!("{line}\n"))?;
        } else {
            say_findings(&format!("\n{}", one.text()))?;
        }
    }
    Ok(())
}
