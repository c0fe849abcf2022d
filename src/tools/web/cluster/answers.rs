//! Tracks the requests that the user sends to a cluster from the web page, and formats their
//! answers.

use super::Reply;
use dynamo_protocol::ids::NodeId;
use dynamo_protocol::message::{Answer, Replicas};
use dynamo_protocol::versions::{Context, Written};
use std::collections::BTreeMap;

/// The maximum number of answered requests that the page shows. The same limit applies to requests
/// that still wait for an answer.
pub(crate) const MAX_ANSWERS: usize = 8;

#[derive(Default)]
pub(super) struct Answers {
    /// The unanswered requests by their number, each as (key, description of the request).
    pub(super) waiting: BTreeMap<u64, (String, String)>,
    /// The answered requests, newest first.
    answered: Vec<Answered>,
    /// The context of the user's latest read of each key.
    pub(super) contexts: BTreeMap<String, Context>,
}

/// The answer to a request, in words.
#[derive(Clone, Default)]
pub(crate) struct Answered {
    /// The key of the request. Empty if there is no answer yet, or if the entry is not about a
    /// request.
    pub key: String,
    /// A description of the request, such as `get cart at n2`.
    pub request: String,
    pub answer: String,
    /// The values that a get has returned.
    pub values: Vec<String>,
}

impl Answers {
    pub(super) fn take(&mut self, replies: Vec<Reply>) {
        for (ticket, answer) in replies {
            let (key, request) = match ticket.map(|ticket| self.waiting.remove(&ticket)) {
                Some(Some(asked)) => asked,
                Some(None) => continue,
                None => (String::new(), "the cluster".into()),
            };
            if let Ok(Answer::Found { context, .. } | Answer::NotFound { context, .. }) = &answer {
                self.contexts.insert(key.clone(), context.clone());
            }
            let (answer, values) = in_words(answer);
            self.answered.insert(0, Answered { key, request, answer, values });
            self.answered.truncate(MAX_ANSWERS);
        }
    }

    pub(super) fn shown(&self) -> Vec<Answered> {
        let waiting = self.waiting.values().rev().take(MAX_ANSWERS).map(|(_, request)| Answered {
            request: request.clone(),
            answer: "no answer yet".into(),
            ..Answered::default()
        });
        waiting.chain(self.answered.iter().cloned()).collect()
    }
}

fn in_words(answer: Result<Answer, String>) -> (String, Vec<String>) {
    let text = match answer {
        Ok(Answer::Stored { replicas }) => stored(&replicas),
        Ok(Answer::Found { siblings, .. }) => return found(&siblings),
        Ok(Answer::NotFound { .. }) => "there is no value".into(),
        Ok(Answer::QuorumUnavailable { got, need }) => format!(
            "only {got} of {need} nodes answered; if this was a write, it may still appear later"
        ),
        Ok(answer) => answer.to_string(),
        Err(why) => why,
    };
    (text, Vec::new())
}

/// Describes where a put was stored, for example `stored by n1, n2; n4 keeps a hint`.
fn stored(replicas: &Replicas) -> String {
    let names =
        |nodes: &[NodeId]| nodes.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ");
    let (owners, fallbacks) = (names(&replicas.primaries), names(&replicas.fallbacks));
    match replicas.fallbacks.len() {
        0 => format!("stored by {owners}"),
        1 => format!("stored by {owners}; {fallbacks} keeps a hint"),
        _ => format!("stored by {owners}; {fallbacks} keep hints"),
    }
}

fn found(siblings: &[Written]) -> (String, Vec<String>) {
    let values: Vec<String> =
        siblings.iter().filter_map(|written| Some(written.value.as_ref()?.to_string())).collect();
    let deleted = match values.len() < siblings.len() {
        true => ", and a delete that had not seen it",
        false => "",
    };
    (values.join(" and ") + deleted, values)
}
