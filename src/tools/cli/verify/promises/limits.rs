//! Formats the basis of the answers of `dynamo promises` (a proof, a rule or a search), and what
//! they do not cover. By default this is one short paragraph. With `--verbose`, each answer has its
//! own details.

use crate::verify::columns::paragraph;
use dynamo_models::analyses::promises::Source;
use dynamo_models::analyses::promises::words::{Answer, not_covered, notes};
use dynamo_models::check::Outside;
use dynamo_models::cluster_model::numbers::counted;
use dynamo_models::scenario::Cluster;

const CHANGES: &str = "Through joins, leaves and changes of N, it is proved of further models that no node drops the \
    last copy of an acknowledged write, and that strict reads with R + W > N see strict writes. These theorems have more \
    premises: for example, `admin down` counts as a lost disk. The models are composed on paper (docs/proofs.md).";

pub(super) fn of_answer(answer: &Answer) -> String {
    format!(
        "{}\n{}",
        paragraph("     Basis:      ", &answer.basis()),
        of_yeses(std::slice::from_ref(answer))
    )
}

/// Returns one line that lists each feature which some guarantee that holds among `answers` does
/// not cover. Returns an empty string if there is no such feature.
pub(super) fn of_yeses(answers: &[Answer]) -> String {
    let mut all = Vec::new();
    for feature in
        answers.iter().filter(|it| it.holds() == Some(true)).flat_map(Answer::not_covered)
    {
        if !all.contains(&feature) {
            all.push(feature);
        }
    }
    if all.is_empty() {
        String::new()
    } else {
        paragraph("     Not with:   ", &all.join(", ")) + "\n"
    }
}

pub(super) fn brief(answers: &[Answer], most: u8) -> String {
    let proved = answers.iter().filter(|it| it.source == Source::Proof).map(|it| it.promise.name());
    let start = match Vec::from_iter(proved).join(", ").as_str() {
        "" => "The answers".into(),
        proved => format!("Proved of the model for any size: {proved}. The other answers"),
    };
    let text = format!(
        "{start} come from rules and from searches of a small cluster with one key and at most {}. They do not \
         cover: {}. After a fault, real nodes do more than was searched. --verbose has the details.",
        counted(most.into(), "fault"),
        not_covered(most)
    );
    format!("\n{}\n", paragraph("", &text))
}

pub(super) fn whole(cluster: &Cluster, most: u8, bounds: &str) -> String {
    let bounded = format!("{bounds} Searches and rules do not cover: {}.", not_covered(most));
    let is_modelled =
        Outside::of(cluster).is_none() && cluster.policy.unsafe_choices().next().is_none();
    notes(cluster)
        .into_iter()
        .chain(is_modelled.then(|| CHANGES.into()))
        .chain([bounded])
        .map(|it| format!("\n{}\n", paragraph("", &it)))
        .collect()
}
