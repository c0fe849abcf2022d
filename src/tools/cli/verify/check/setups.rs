//! Reports a built-in scenario whose `setup`, the scripted steps at the start of each run, cannot
//! be executed. The scenario itself is correct, so a change to the protocol code must be the cause.
//! The command therefore reports an unexpected verdict, and not bad input.

use super::{CheckArgs, is_built_in};
use crate::report::suite::Named;
use crate::verify::colour::say_findings;
use crate::verify::say;
use crate::verify::shards::Part;
use dynamo_models::check::{CheckError, Outcome};
use dynamo_models::cluster_model::ModelError;
use dynamo_models::cluster_model::impossible_setup;
use dynamo_models::scenario::Scenario;
use dynamo_models::trace::{Trace, TraceFile, text};
use serde_json::{Value, json};
use std::collections::BTreeMap;

pub(super) struct StuckSetup {
    name: String,
    step: String,
    /// The run of the setup up to `step`, which is the first step that is impossible.
    run: Trace,
}

impl StuckSetup {
    pub(super) fn of(name: &str, scenario: &Scenario) -> Option<StuckSetup> {
        let (step, run) = impossible_setup(scenario)?;
        Some(StuckSetup { name: name.into(), step, run })
    }

    /// Returns the impossible setup that caused `error` in a built-in scenario. Returns `None` if
    /// the error is not about the setup, or if the user's own file or flags may have caused it.
    pub(super) fn behind(
        error: &CheckError,
        args: &CheckArgs,
        named: &Named,
    ) -> Option<StuckSetup> {
        let is_unchanged = is_built_in(named)
            && args.question.with.is_empty()
            && args.question.member_flag().is_empty();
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

/// Prints the impossible setups in `stuck`, at the end of the output. In a sharded check, `parts`
/// has each scenario's position in the whole job, which the JSON output needs for `dynamo merge`.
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
