//! Describes the source of each answer of `dynamo promises`: a proof, a search, or a closed-form
//! rule.

use super::words::Answer;
use super::{LARGEST_SEARCHED, Promise, Source, smallest};
use crate::cluster_model::numbers::{counted, grouped};

impl Source {
    /// Returns the value of the JSON field `basis`. `Table` gives `search`, because the table only
    /// stores the results of earlier searches.
    pub(super) fn name(self) -> &'static str {
        match self {
            Source::Proof => "proof",
            Source::Table | Source::Search => "search",
            Source::Rule => "rule",
        }
    }
}

impl Answer {
    /// Returns a phrase that says where the answer comes from: a proof, a rule or a search.
    pub fn basis(&self) -> String {
        let states = grouped(self.states);
        match self.source {
            Source::Proof => {
                format!("proved of the model for any size ({})", self.theorems().join(", "))
            }
            Source::Rule => format!("by rule, compared with searches up to N = {LARGEST_SEARCHED}"),
            Source::Search if !super::is_searchable(&self.cluster) => {
                "no theorem and no rule applies, and the cluster is too large to search".into()
            }
            Source::Table | Source::Search => {
                let nodes = counted(smallest(self.cluster).nodes.into(), "node");
                let faults = match self.terms.faults.budgets.is_none() {
                    true => "no fault".into(),
                    false if self.source == Source::Table => "at most 1 fault".into(),
                    false => format!("at most {}", counted(self.most.into(), "fault")),
                };
                let when = if self.source == Source::Table { "" } else { " just now" };
                let disk =
                    if self.promise == Promise::DurableF { ", and then one lost disk" } else { "" };
                format!("searched{when} with at most {nodes} and {faults}{disk} ({states} states)")
            }
        }
    }

    /// Returns the names of the theorems that prove this answer. The list is empty if the answer
    /// does not come from a proof.
    pub(super) fn theorems(&self) -> &'static [&'static str] {
        let proved = super::proved(&self.cluster, self.promise, self.most);
        proved.filter(|_| self.source == Source::Proof).map_or(&[], |proved| proved.theorems)
    }
}
