//! Tracks the requests that the user sends to a cluster from the web page, and formats their
//! answers.

use super::saved::{Row, to_microseconds};
use super::{Reply, Unanswered, name_of_result};
use dynamo_protocol::ids::NodeId;
use dynamo_protocol::message::{Answer, PutResult, Replicas};
use dynamo_protocol::versions::{Context, Written};
use dynamo_protocol::words::visible;
use dynamo_simulator::pbs::Histogram;
use std::collections::{BTreeMap, BTreeSet};

/// The maximum number of answered requests that the page shows. The same limit applies to requests
/// that still wait for an answer.
pub(crate) const MAX_ANSWERS: usize = 8;

#[derive(Default)]
pub(super) struct Answers {
    /// The unanswered requests by their number, each with its description.
    pub(super) waiting: BTreeMap<u64, (Row, String)>,
    /// All of the user's requests that have ended, for the export as CSV or JSON.
    pub(super) finished: Vec<Row>,
    /// Latency of the user's gets and puts that have succeeded. A delete counts as a put.
    pub(super) latency: [Histogram; 2],
    /// The latest `MAX_ANSWERS` answers, newest first, which the page shows.
    answered: Vec<Answered>,
    /// The context of the user's latest read of each key.
    pub(super) contexts: BTreeMap<String, Context>,
    /// The keys that the user has read, and has not written since. A delete of any other key reads
    /// first, as the client library does.
    pub(super) just_read: BTreeSet<String>,
    /// The request numbers of the pending gets that were sent to fetch the context for a delete.
    pub(super) before_delete: BTreeSet<u64>,
    /// The deletes whose gets have succeeded, as (node, key). `act::send_deletes` sends them.
    pub(super) due_deletes: Vec<(usize, String)>,
}

/// The answer to a request, in words.
#[derive(Clone, Default)]
pub(crate) struct Answered {
    /// The key of the request. Empty if the entry is not about a request.
    pub key: String,
    /// The node that was asked.
    pub node: Option<usize>,
    /// A description of the request, such as `get cart at n2`.
    pub request: String,
    pub answer: String,
    /// The values that a get has returned, as they were typed.
    pub values: Vec<String>,
}

impl Answers {
    /// Ends the requests that wait for `node`, which is down.
    pub(super) fn give_up(&mut self, node: usize, now_ms: f64) {
        let lost = self.waiting.iter().filter(|(_, (row, _))| row.node == Some(node));
        let why = Unanswered::GivenUp(format!("n{node} went down"));
        let reply =
            |ticket| Reply { ticket: Some(ticket), answer: Err(why.clone()), ended_ms: now_ms };
        let replies = lost.map(|(ticket, _)| reply(*ticket)).collect();
        self.take(replies);
    }

    pub(super) fn take(&mut self, replies: Vec<Reply>) {
        for Reply { ticket, answer, ended_ms } in replies {
            let (mut row, request) = match ticket.map(|ticket| self.waiting.remove(&ticket)) {
                Some(Some(asked)) => asked,
                Some(None) => continue,
                None => (Row::default(), "the cluster".into()),
            };
            let (key, node) = (row.key.clone(), row.node);
            let is_missing = answer.as_ref().is_ok_and(Answer::leaves_nothing_to_delete);
            let has_read = answer.as_ref().is_ok_and(|answer| self.remember(&key, answer));
            let is_before_delete = ticket.is_some_and(|ticket| self.before_delete.remove(&ticket));
            let deleting_node = if is_before_delete { row.node } else { None };
            row.result = name_of_result(&answer);
            row.took_ms = to_microseconds(ended_ms - row.at_ms);
            match answer {
                Ok(Answer::Found { .. } | Answer::NotFound { .. }) => {
                    self.latency[0].record(row.took_ms)
                }
                Ok(Answer::Stored { .. }) => self.latency[1].record(row.took_ms),
                _ => {}
            }
            let (answer, values) = in_words(answer, row.operation);
            if ticket.is_some() {
                row.value = row.value.or((!values.is_empty()).then(|| values.join(", ")));
                self.finished.push(row);
            }
            self.show(Answered { key: key.clone(), node, request, answer, values });
            match deleting_node {
                Some(node) if is_missing => {
                    self.just_read.remove(&key);
                    self.drop_delete(node, &key, "there is nothing to delete");
                }
                Some(node) if has_read => self.due_deletes.push((node, key)),
                Some(node) => self.drop_delete(node, &key, "the key could not be read first"),
                None => {}
            }
        }
    }

    /// Keeps the context of a get's `answer`. Returns whether a delete may rely on that answer.
    fn remember(&mut self, key: &str, answer: &Answer) -> bool {
        let (Answer::Found { context, .. } | Answer::NotFound { context, .. }) = answer else {
            return false;
        };
        self.contexts.insert(key.into(), context.clone());
        if answer.is_in_doubt() {
            self.just_read.remove(key);
            return false;
        }
        self.just_read.insert(key.into());
        true
    }

    /// Shows that the delete of `key` at `node` is not sent, and `why`.
    pub(super) fn drop_delete(&mut self, node: usize, key: &str, why: &str) {
        let request = visible(&format!("delete {key} at n{node}"));
        self.show(Answered { request, answer: format!("not sent: {why}"), ..Answered::default() });
    }

    fn show(&mut self, answered: Answered) {
        self.answered.insert(0, answered);
        self.answered.truncate(MAX_ANSWERS);
    }

    pub(super) fn shown(&self) -> Vec<Answered> {
        let waiting =
            self.waiting.values().rev().take(MAX_ANSWERS).map(|(row, request)| Answered {
                key: row.key.clone(),
                request: request.clone(),
                answer: "no answer yet".into(),
                ..Answered::default()
            });
        waiting.chain(self.answered.iter().cloned()).collect()
    }
}

/// Describes the `answer` to a request, and returns the values that a get has found. The text of a
/// failed put or delete says whether it may still be applied.
fn in_words(answer: Result<Answer, Unanswered>, operation: &str) -> (String, Vec<String>) {
    let in_doubt = |cause: String| {
        if operation == "get" {
            cause
        } else {
            format!("{cause}; the {operation} may still take effect")
        }
    };
    let text = match answer {
        Ok(Answer::Stored { replicas }) => stored(&replicas),
        Ok(Answer::Found { siblings, .. }) => return found(&siblings),
        Ok(Answer::NotFound { .. }) => "there is no value".into(),
        Ok(answer) => {
            let cause = match answer {
                Answer::QuorumUnavailable { got, need } => {
                    format!("only {got} of {need} nodes answered")
                }
                _ => answer.to_string(),
            };
            if matches!(PutResult::of(&answer), PutResult::MaybeApplied) {
                in_doubt(cause)
            } else {
                cause
            }
        }
        Err(Unanswered::GivenUp(why)) => in_doubt(why),
        Err(Unanswered::NotSent(why)) => format!("not sent: {why}"),
        Err(Unanswered::NotChanged(why)) => why,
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
    let stored = siblings.iter().filter_map(|written| written.value.as_ref());
    let values = Vec::from_iter(stored.map(|value| String::from_utf8_lossy(&value.0).into_owned()));
    let deleted =
        if values.len() < siblings.len() { ", and a delete that had not seen it" } else { "" };
    (visible(&values.join(" and ")) + deleted, values)
}
