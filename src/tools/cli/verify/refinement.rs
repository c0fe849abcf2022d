//! Reports how many steps of a long run conform to the proved model, for `audit` and `simulate`.

use dynamo_models::cluster_model::numbers::grouped;
use dynamo_proofs::refinement::Tally;

/// Returns a sentence that says whether the checked steps follow the proved model. A second
/// sentence counts the steps that the model does not cover, if there are any.
pub(super) fn sentences<D>(tally: &Tally<D>) -> String {
    let steps = |count| format!("{} step{}", grouped(count), if count == 1 { "" } else { "s" });
    let model = "the model that `dynamo prove` proves";
    let within = match (tally.followed, tally.deviated) {
        (0, 0) => format!("No step was compared with {model}."),
        (followed, 0) => format!("The code follows {model}, in all {} checked.", steps(followed)),
        (followed, deviated) => {
            format!(
                "The code DEVIATES from {model}, in {deviated} of {}.",
                steps(followed + deviated)
            )
        }
    };
    let outside = tally.outside.iter().map(|(why, count)| format!("{why} ({})", steps(*count)));
    match Vec::from_iter(outside).join(", ") {
        outside if outside.is_empty() => within,
        outside => format!("{within} The model leaves out {outside}."),
    }
}
