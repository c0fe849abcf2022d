//! The flag `--delays`, and the results of the searches with a bound on delays.

use clap::Args;
use dynamo_models::check::{Cleared, Finding, Runs};
use dynamo_models::scenario::Scenario;
use serde_json::{Value, json};

#[derive(Args, Clone, Copy, Default)]
pub(in crate::verify) struct DelaysArg {
    /// Search only the runs with at most K delays (1 to 8). A delay is a late message, or a
    /// background round out of turn. With 1 or 2, the search ends even if the cluster changes
    #[arg(long, value_name = "K")]
    pub(in crate::verify) delays: Option<u8>,
}

impl DelaysArg {
    pub(in crate::verify) fn apply(self, scenario: &mut Scenario) -> anyhow::Result<()> {
        Ok(self.delays.map_or(Ok(()), |delays| scenario.set_delays(delays))?)
    }
}

/// Adds the fields `delays` and `placements` to a property's JSON object. They say up to how many
/// delays no violation was found, overall and for each choice of the keys' owners. Adds nothing if
/// the finding has no such bounds.
pub(super) fn add_json(object: &mut Value, finding: &Finding) {
    let placement = |it: &Cleared| {
        json!({
            "placement": it.placement,
            "delays": it.runs.delays(),
            "delays-without-heartbeats": it.delays_without_heartbeats,
            "complete": it.runs == Runs::All,
        })
    };
    let cleared = finding.cleared();
    if !cleared.is_empty() {
        object["delays"] = finding.delays().into();
        object["placements"] = cleared.iter().map(placement).collect();
    }
}
