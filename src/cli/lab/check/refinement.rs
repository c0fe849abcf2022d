//! Reports in which scenarios the protocol code was compared with the proved abstract model (the
//! refinement check).

use crate::lab::columns::paragraph;
use dynamo_lab::report::suite::Checked;
use dynamo_models::check::Refinement;
use std::collections::BTreeMap;

const FOLLOWS: &str =
    "The core follows the model that `dynamo prove` proves, in every step explored";

/// Returns a paragraph that says in how many scenarios the core's steps matched the proved model,
/// and why the other scenarios were not compared. Returns `None` if the core deviated in every
/// scenario, because a deviation is printed as a separate verdict.
pub(super) fn text(reports: &[Checked]) -> Option<String> {
    let (mut following, mut outside) = (0, BTreeMap::<String, usize>::new());
    for (_, report) in reports {
        match report.refinement() {
            Refinement::Holds => following += 1,
            Refinement::Outside(why) => *outside.entry(why.to_string()).or_default() += 1,
            Refinement::Refuted => {}
            _ => *outside.entry("a changed protocol".into()).or_default() += 1,
        }
    }
    let is_one = reports.len() == 1;
    let reason = |(why, count)| if is_one { why } else { format!("{why} ({count})") };
    let reasons = Vec::from_iter(outside.into_iter().map(reason)).join(", ");
    let follows = match following {
        0 => None,
        _ if is_one => Some(format!("{FOLLOWS}.")),
        _ => Some(format!("{FOLLOWS} of {following} scenarios.")),
    };
    let outside = (!reasons.is_empty()).then(|| format!("The proved model leaves out {reasons}."));
    let text = Vec::from_iter(follows.into_iter().chain(outside)).join(" ");
    (!text.is_empty()).then(|| paragraph("", &text))
}
