//! Formats the list of replicas that answered a request, as text and as JSON.

use dynamo_protocol::ids::NodeId;
use dynamo_protocol::message::Replicas;
use serde_json::{Value, json};

/// Lists the replicas that answered, as in `n0 n2 and fallback n4`.
pub(super) fn text(replicas: &Replicas) -> String {
    let fallbacks = match replicas.fallbacks.as_slice() {
        [] => String::new(),
        [one] => format!("fallback {one}"),
        many => format!("fallbacks {}", names(many).join(" ")),
    };
    let owners = names(&replicas.primaries).join(" ");
    let parts = [owners, fallbacks].into_iter().filter(|part| !part.is_empty());
    parts.collect::<Vec<_>>().join(" and ")
}

/// Returns the [`text`] of `replicas` if one of them is a fallback, or if `verbose` is set.
pub(super) fn worth_telling(replicas: &Replicas, verbose: bool) -> Option<String> {
    (verbose || !replicas.fallbacks.is_empty()).then(|| text(replicas))
}

pub(super) fn as_json(replicas: &Replicas) -> Value {
    json!({ "owners": names(&replicas.primaries), "fallbacks": names(&replicas.fallbacks) })
}

fn names(nodes: &[NodeId]) -> Vec<String> {
    nodes.iter().map(ToString::to_string).collect()
}
