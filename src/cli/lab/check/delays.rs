//! The flag `--delays`, and the results of the searches with a bound on delays.

use crate::lab::columns::paragraph;
use clap::Args;
use dynamo_models::check::{Cleared, Report, Runs, Verdict};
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

/// Says how far the inconclusive properties were searched in each placement.
pub(super) fn text(report: &Report) -> Option<String> {
    let mut groups: Vec<(Vec<Cleared>, Vec<Property>)> = Vec::new();
    for one in report.judgements.iter().filter(|it| it.verdict == Verdict::Inconclusive) {
        let cleared = report.cleared(one.property);
        match groups.iter_mut().find(|(same, _)| *same == cleared) {
            Some((_, properties)) => properties.push(one.property),
            None => groups.push((cleared, vec![one.property])),
        }
    }
    groups.retain(|(cleared, _)| cleared.iter().any(|it| !it.is_empty()));
    let mut lines = vec![HEADING.to_string()];
    for (cleared, properties) in &groups {
        lines.push(paragraph("  ", &names(properties)));
        lines.extend(cleared.iter().map(|it| paragraph("    ", &it.to_string())));
    }
    (!groups.is_empty()).then(|| lines.join("\n"))
}

const HEADING: &str =
    "Searched in part (a delay is a late message, or a background round out of turn):";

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

pub(super) fn names(properties: &[Property]) -> String {
    Vec::from_iter(properties.iter().map(|it| it.name())).join(", ")
}
