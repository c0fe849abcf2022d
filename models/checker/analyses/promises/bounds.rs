//! Describes the limits of the answers of `dynamo promises`: the cluster sizes, requests and faults
//! that were considered.

use super::LARGEST_SEARCHED;
use crate::scenario::Fault;

/// Returns a paragraph that says which clusters, requests and faults the answers apply to. `most`
/// is the maximum number of faults in a run.
pub fn bounds(most: u8) -> String {
    format!(
        "{PROVED} {} Some answers follow from rules, which were compared with such searches up to N = \
         {LARGEST_SEARCHED}.",
        explored_within(most)
    )
}

/// Like [`bounds`], but for answers that come only from searches
/// ([`Answer::searched`](super::words::Answer::searched)).
pub fn bounds_of_searches(most: u8) -> String {
    format!(
        "{} Of more than {} nodes, a rule says how many may be down. Anti-entropy is off, except in the question \
         whether replicas become equal again. With anti-entropy, that search omits lost disks and repeated messages.",
        explored_within(most),
        LARGEST_SEARCHED + 1
    )
}

const PROVED: &str = "A proved \"Yes\" is proved of the model for any size (`dynamo prove`); the code follows the model \
    in the steps that were compared. It covers deletes and any number of faults, except lost disks beyond those asked \
    about. A restored backup counts as a lost disk.";

fn explored_within(most: u8) -> String {
    let faults = match most {
        0 => "without any fault",
        1 => "with at most one fault",
        _ => "with at most two faults",
    };
    let gaps = Vec::from_iter(crate::check::Gap::ALL.iter().map(|gap| gap.what())).join("; ");
    format!(
        "A searched \"Yes\" held in every run of a small cluster, in every order of messages, {faults}. The \
         cluster has one key, at most two writes, and two reads at any nodes. This is no proof for larger ones. \
         After a fault, real nodes do more than was searched: {gaps}."
    )
}

/// Returns a phrase that lists the cases about which `dynamo promises` says nothing, because
/// neither its searches nor its rules cover them. `most` is the maximum number of faults in a run.
pub fn not_covered(most: u8) -> String {
    let more = ["faults", "two faults at once", "three faults at once"][usize::from(most.min(2))];
    let more = format!("{more}, except lost disks that an answer names");
    let unusual = Fault::unusual();
    format!(
        "deletes, several keys, nodes that join or leave, consistency levels below R or W, clocks that disagree, {unusual}, and {more}"
    )
}
