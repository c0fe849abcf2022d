//! The requests of an application's clients in one run, with their answers.

use super::Failed;
use super::program::Request;
use crate::scenario::{MAX_CLIENTS, MAX_STEPS};
use std::collections::BTreeSet;

/// A client, and the index of one of its requests.
pub(super) type Place = (usize, usize);

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) enum Answer {
    /// The request failed in this way. `None` stands for any kind of failure, where the kind makes
    /// no difference.
    Failed(Option<Failed>),
    Stored,
    /// A get returned the values of `puts`. `has_tombstone` says that a tombstone was a sibling of
    /// these values. The client cannot see that, but a line of `[outcomes]` must state it.
    Read {
        puts: Vec<Place>,
        has_tombstone: bool,
    },
}

/// For each client, its requests with their answers.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct Logs(pub(super) Vec<Vec<(Request, Answer)>>);

impl Logs {
    pub(super) fn entries(&self) -> impl Iterator<Item = (Place, &Request, &Answer)> {
        self.0.iter().enumerate().flat_map(|(client, log)| {
            let steps = log.iter().enumerate();
            steps.map(move |(step, (request, answer))| ((client, step), request, answer))
        })
    }

    /// The puts and deletes, in the order in which a scenario numbers them.
    pub(super) fn writes(&self) -> impl Iterator<Item = (Place, &Request)> {
        let writes = self.entries().filter(|(_, request, _)| request.is_write());
        writes.map(|(index, request, _)| (index, request))
    }

    pub(super) fn failures(&self) -> usize {
        self.entries().filter(|(.., answer)| matches!(answer, Answer::Failed(_))).count()
    }

    pub(super) fn has_failed_get(&self) -> bool {
        self.entries()
            .any(|(_, request, answer)| !request.is_write() && matches!(answer, Answer::Failed(_)))
    }

    /// Whether some write is refused ("not applied") in these logs, and no get returns a refused
    /// write. In such logs the refusal looks genuine. So a real node that refuses a write, for
    /// example because it is busy, could cause these answers.
    pub(super) fn needs_true_refusal(&self) -> bool {
        let (mut refused, mut returned) = (BTreeSet::new(), BTreeSet::new());
        for (place, _, answer) in self.entries() {
            match answer {
                Answer::Failed(Some(Failed::NotApplied)) => _ = refused.insert(place),
                Answer::Read { puts, .. } => returned.extend(puts.iter().copied()),
                _ => {}
            }
        }
        !refused.is_empty() && refused.is_disjoint(&returned)
    }

    /// Whether the numbers of clients and requests are within the limits of a scenario. Only then
    /// can the model checker search for a run with these logs.
    pub(super) fn fits_a_scenario(&self) -> bool {
        self.0.len() <= MAX_CLIENTS && self.0.iter().all(|log| log.len() <= MAX_STEPS)
    }

    /// Returns what the client sees of the request at `place`.
    pub(super) fn reply(&self, (client, step): Place) -> Result<Vec<String>, Failed> {
        match &self.0[client][step].1 {
            Answer::Failed(kind) => Err(kind.unwrap_or(Failed::NotApplied)),
            Answer::Stored => Ok(Vec::new()),
            Answer::Read { puts, .. } => Ok(self.values(puts.iter().copied())),
        }
    }

    /// The values of these puts, sorted.
    pub(super) fn values(&self, puts: impl Iterator<Item = Place>) -> Vec<String> {
        let values = puts.filter_map(|(client, step)| self.0[client][step].0.value().cloned());
        let mut values = Vec::from_iter(values);
        values.sort();
        values
    }
}
