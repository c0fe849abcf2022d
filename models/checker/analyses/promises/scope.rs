//! Lists the features that a "Yes" of `dynamo promises` does not cover. The same list gives the
//! printed text, and decides whether an answer covers a given scenario. So `tests/falsifier/` tests
//! an answer on exactly the scenarios that its text allows.

use super::Source;
use super::words::Answer;
use crate::check::Outside;
use crate::guarantees::proved::needs_strict_requests;
use crate::scenario::{Fault, Scenario};
use std::fmt;

#[derive(Clone, Copy)]
enum Excluded {
    Outside(Outside),
    SloppyRequests,
    OwnQuorums,
    Backups,
}

impl Excluded {
    fn is_in(self, scenario: &Scenario) -> bool {
        match self {
            Excluded::Outside(feature) => scenario.has(feature),
            Excluded::SloppyRequests => scenario.asks_sloppily(),
            Excluded::OwnQuorums => scenario.clients.iter().flatten().any(|it| it.quorum.is_some()),
            Excluded::Backups => {
                scenario.faults.restored_disks && scenario.faults[Fault::Crash] > 0
            }
        }
    }
}

impl fmt::Display for Excluded {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Excluded::Outside(feature) => feature.fmt(f),
            Excluded::SloppyRequests => f.write_str("requests that ask for a sloppy quorum"),
            Excluded::OwnQuorums => {
                f.write_str("requests with their own consistency level or kind of quorum")
            }
            Excluded::Backups => f.write_str("restored backups"),
        }
    }
}

impl Answer {
    fn excluded(&self) -> Vec<Excluded> {
        let is_proved = self.source == Source::Proof;
        let features = Outside::ALL.iter().filter(|feature| !feature.is_setting());
        let features = features.map(|&feature| match feature {
            Outside::Levels if !is_proved => Excluded::OwnQuorums,
            Outside::UnnoticedBackup if !is_proved => Excluded::Backups,
            _ => Excluded::Outside(feature),
        });
        let needs_owners = is_proved && needs_strict_requests(self.promise.property());
        features.chain(needs_owners.then_some(Excluded::SloppyRequests)).collect()
    }

    /// Describes the actions of clients and operators that this answer does not cover, such as
    /// restoring a backup.
    pub fn not_covered(&self) -> Vec<String> {
        self.excluded().iter().map(ToString::to_string).collect()
    }

    /// Whether this answer applies to `scenario`, which is so if the scenario uses none of the
    /// features that [`Answer::not_covered`] lists.
    pub fn covers(&self, scenario: &Scenario) -> bool {
        !self.excluded().iter().any(|it| it.is_in(scenario))
    }
}

/// Adapts `answer` to another database (`dynamo promises --like`) that has strict quorums, and
/// gives a write its timestamp before it forwards the write to an owner. In our protocol, a
/// forwarded put gets its timestamp only at the owner, so a delayed put can overwrite a newer one.
/// Some answers therefore have the condition `FewNodes`, which limits the cluster's size. In the
/// other database, nodes that do not own the key cannot change an answer, so this function removes
/// that condition.
pub fn without_forwarding(mut answer: Answer) -> Answer {
    answer.terms.conditions.retain(|it| *it != super::Condition::FewNodes);
    Answer { forwards: false, ..answer }
}
