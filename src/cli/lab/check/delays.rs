//! The flag `--delays`, and the results of the searches with a bound on delays.

use clap::Args;
use dynamo_models::check::internal::Conclusion;
use dynamo_models::check::{Cleared, Report, Runs};
use dynamo_models::scenario::{Property, Scenario};
use serde_json::{Value, json};

#[derive(Args, Clone, Copy, Default)]
pub(in crate::lab) struct DelaysArg {
    /// Search only the runs with at most K delays (1 to 8). A delay is a late message, or a
    /// background round out of turn. With 1 or 2, the search ends even if the cluster changes
    #[arg(long, value_name = "K")]
    pub(in crate::lab) delays: Option<u8>,
}

impl DelaysArg {
    pub(in crate::lab) fn apply(self, scenario: &mut Scenario) -> anyhow::Result<()> {
        Ok(self.delays.map_or(Ok(()), |delays| scenario.set_delays(delays))?)
    }
}

/// Explains the bounds of the inconclusive verdicts. `limits.rs` explains a scenario's own bound.
pub(super) fn legend(all: &[Conclusion]) -> Option<String> {
    let text =
        "A bound counts delays. A delay is a late message, or a background round out of turn.";
    all.iter().any(|it| it.searched.is_some() && it.delays.is_none()).then(|| text.into())
}

/// Adds `delays` and `placements` to the JSON object of a property that was searched with a bound.
pub(super) fn add_json(object: &mut Value, report: &Report, property: Property) {
    let placement = |it: &Cleared| {
        json!({
            "placement": it.placement,
            "delays": it.runs.delays(),
            "delays-without-heartbeats": it.delays_without_heartbeats,
            "complete": it.runs == Runs::All,
        })
    };
    let cleared = report.cleared(property);
    if !cleared.is_empty() {
        object["delays"] = report.delays(property).into();
        object["placements"] = cleared.iter().map(placement).collect();
    }
}
