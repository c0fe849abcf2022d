//! Describes a state for people, and replaces request ids by readable names.
//!
//! `state.rs` prints the nodes, the messages and the clients.

pub(crate) mod state;

use crate::rules::ClusterModel;
use crate::state::plan::client_of;
use crate::state::{Numbering, State};
use dynamo_protocol::ids::{ClientId, RequestId};
use dynamo_scenario::NodeNumbers;
use dynamo_scenario::Property;
use state::Summary;

impl ClusterModel {
    /// Describes a state as text. The text first says whether each checked property is true *in
    /// this state*. Then it lists the nodes, messages, clients, faults so far and acknowledged
    /// puts.
    pub fn describe(&self, state: &State) -> String {
        let truth = |property: Property| match state.violated.has(property) {
            true => format!("{property}: FALSE\n"),
            false if property.is_about_continuations() => {
                format!("{property}: depends on the states that can follow\n")
            }
            false => format!("{property}: true in this state\n"),
        };
        let truths: String = self.asked().map(truth).collect();
        self.labelled(&format!("{truths}{}", Summary(state, &self.numbering())))
    }

    pub(crate) fn numbering(&self) -> Numbering {
        Numbering(Some(NodeNumbers::of(self.scenario())))
    }

    /// Replaces the model's placeholders in `text`, such as `v1` and `key1`, by the values and keys
    /// of the user's application. `text` must not already contain the user's own names, because a
    /// name that looks like a placeholder would be replaced too. Also gives the nodes their names.
    pub fn labelled(&self, text: &str) -> String {
        NodeNumbers::of(self.scenario()).labelled(text, &self.labels)
    }

    /// Rewrites the request ids in `text` to use client indexes instead of session ids. This is one
    /// half of [`ClusterModel::readable`]. Applying it twice gives the same result as once.
    pub(crate) fn with_client_numbers(&self, text: &str) -> String {
        let is_in_word = |c: char| c.is_alphanumeric() || c == '.';
        let is_key = |word: &str| self.plan().keys().iter().any(|key| key.0 == word.as_bytes());
        let rename = |piece: &str| {
            let word = piece.trim_end_matches(|c| c == '.' || !is_in_word(c));
            match request(word).filter(|_| !is_key(word)) {
                Some(id) => {
                    format!("c{}.{}{}", client_of(id.client), id.sequence, &piece[word.len()..])
                }
                None => piece.to_owned(),
            }
        };
        text.split_inclusive(|c| !is_in_word(c)).map(rename).collect()
    }
}

/// Parses a request id such as `c32.3`.
fn request(word: &str) -> Option<RequestId> {
    let (session, sequence) = word.strip_prefix('c')?.split_once('.')?;
    Some(RequestId { client: ClientId(session.parse().ok()?), sequence: sequence.parse().ok()? })
}
