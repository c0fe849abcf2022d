//! Reports in which scenarios the protocol code was compared with the proved abstract model (the
//! refinement check).

use crate::report::suite::Checked;
use crate::verify::columns::paragraph;
use dynamo_models::check::Refinement;
use dynamo_models::cluster_model::numbers::grouped;
use std::collections::BTreeMap;

const FOLLOWS: &str = "The core follows the model that `dynamo prove` proves";

/// Returns a paragraph that says in how many scenarios the core's steps matched the proved model,
/// and why the other scenarios were not compared. Returns `None` if the core deviated in every
/// scenario, because a deviation is printed as a separate verdict.
pub(super) fn text(reports: &[Checked]) -> Option<String> {
    let (mut following, mut outside) = (0, BTreeMap::<String, usize>::new());
    let (mut partial, mut states, mut unchecked) = (0, 0, 0);
    for (_, report) in reports {
        match report.refinement() {
            Refinement::Holds => following += 1,
            Refinement::Outside(why) => *outside.entry(why.to_string()).or_default() += 1,
            Refinement::Partial(count) => (partial, states) = (partial + 1, states + count),
            Refinement::NotChecked => unchecked += 1,
            Refinement::Refuted => {}
            _ => *outside.entry("a changed protocol".into()).or_default() += 1,
        }
    }
    let is_one = reports.len() == 1;
    let reason = |(why, count)| if is_one { why } else { format!("{why} ({count})") };
    let reasons = Vec::from_iter(outside.into_iter().map(reason)).join(", ");
    let among = |count| if is_one { String::new() } else { format!(" of {count} scenarios") };
    let compared = reports
        .iter()
        .filter(|it| matches!(it.1.refinement(), Refinement::Holds | Refinement::Partial(_)));
    let reaping = compared.filter(|it| it.1.model.scenario().cluster.reap).count();
    let sentences = [
        (following, format!("{FOLLOWS}, in every step{}.", among(following))),
        (
            partial,
            format!(
                "The comparison{} with the proved model is partial: it allows the steps to {} states.",
                among(partial),
                grouped(states)
            ),
        ),
        (reaping, "With reaping, only the theorem of `dynamo prove reaping` applies.".into()),
        (unchecked, format!("No step{} was compared with the proved model.", among(unchecked))),
        (reasons.len(), format!("The proved model leaves out {reasons}.")),
    ];
    let text = Vec::from_iter(sentences.into_iter().filter(|it| it.0 > 0).map(|it| it.1)).join(" ");
    (!text.is_empty()).then(|| paragraph("", &text))
}
