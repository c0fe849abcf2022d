//! Lists each way in which the clients could end. Any request may fail, and a get may return any of the puts
//! of its key that have begun. So the list has every real ending, and many others.

use super::program::{Next, Program, Replies, Request};
use super::{ApplicationError, Failed};
use crate::cluster_model::hashed::long_fingerprint;
use crate::scenario::{MAX_CLIENTS, MAX_STEPS};
use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

/// The most answers that one listing tries. That takes about a second.
const MAX_ANSWERS: usize = 200_000;

/// A client, and the index of one of its requests.
pub(super) type Place = (usize, usize);

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) enum Answer {
    /// `None` if the kind of failure makes no difference.
    Failed(Option<Failed>),
    Stored,
    /// A get returns the values of these puts. A client cannot see a tombstone beside them, but a line can.
    Read {
        puts: Vec<Place>,
        has_tombstone: bool,
    },
}

/// For each client, its requests with their answers.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct Logs(pub(super) Vec<Vec<(Request, Answer)>>);

#[derive(Clone, Copy)]
pub(super) struct Bounds {
    /// Of each client.
    pub(super) requests: usize,
    /// Of all clients together. Without this bound, a client that passes `requests` ends the listing.
    pub(super) failures: Option<usize>,
}

#[derive(Default)]
pub(super) struct Listing {
    /// For each goal, the endings that meet it.
    pub(super) meeting: BTreeMap<usize, BTreeSet<Logs>>,
    /// The endings in which all clients return, and no request fails.
    pub(super) successes: BTreeSet<Logs>,
    /// The most requests of one client.
    pub(super) longest: usize,
    /// Whether a client had more to send than the bound allows.
    pub(super) is_cut: bool,
    /// Whether the bound has kept a request from failing.
    pub(super) lacks_failures: bool,
}

pub(super) struct Lister<'a> {
    pub(super) program: &'a dyn Program,
    /// For each client, a number. It starts when all clients with a lower one have ended.
    pub(super) stages: &'a [usize],
    pub(super) has_siblings: bool,
    /// The next request of a client, by the fingerprint of its number and its replies.
    pub(super) known: HashMap<u128, Option<Request>>,
}

impl Lister<'_> {
    /// `None` if `bounds` are too wide.
    pub(super) fn list(&mut self, bounds: Bounds) -> Result<Option<Listing>, ApplicationError> {
        let mut open = vec![Logs(vec![Vec::new(); self.stages.len()])];
        let (mut listing, mut seen, mut tried) = (Listing::default(), HashSet::new(), 0);
        while let Some(logs) = open.pop() {
            let mut pending = self.pending(&logs)?;
            let has_ended = pending.is_empty();
            let senders = pending.len();
            pending.retain(|(client, _)| logs.0[*client].len() < bounds.requests);
            listing.is_cut |= pending.len() < senders;
            // An early write only gives the gets more to choose from, so the other orders add nothing.
            if let Some(write) = pending.iter().position(|(_, request)| request.is_write()) {
                pending = vec![pending.swap_remove(write)];
            }
            let may_fail = bounds.failures.is_none_or(|most| logs.failures() < most);
            listing.lacks_failures |= !may_fail && !pending.is_empty();
            for (client, request) in &pending {
                for answer in self.answers(&logs, request, may_fail) {
                    let mut longer = logs.clone();
                    longer.0[*client].push((request.clone(), answer));
                    tried += 1;
                    open.extend(seen.insert(long_fingerprint(&longer)).then_some(longer));
                }
            }
            if tried > MAX_ANSWERS || (listing.is_cut && bounds.failures.is_none()) {
                return Ok(None);
            }
            if pending.is_empty() {
                self.add(&mut listing, logs, has_ended)?;
            }
        }
        listing.meeting.values_mut().for_each(merge_kinds_of_failure);
        Ok(Some(listing))
    }

    /// The next request of each client that runs.
    fn pending(&mut self, logs: &Logs) -> Result<Vec<(usize, Request)>, ApplicationError> {
        let mut pending: Vec<(usize, Request)> = Vec::new();
        for client in 0..self.stages.len() {
            if pending.first().is_some_and(|(first, _)| self.stages[*first] < self.stages[client]) {
                break;
            }
            let replies = logs.replies(client);
            let name = long_fingerprint(&(client, &replies));
            if !self.known.contains_key(&name) {
                let next = match self.program.next(client, &replies)? {
                    Next::Sends(request) => Some(request),
                    Next::Panics(message) if replies.is_empty() => {
                        let why =
                            format!("client c{client} panics before its first request, {message}");
                        return Err(ApplicationError::Unsupported(why));
                    }
                    _ if replies.is_empty() => {
                        let why = format!("client c{client} sends no request: remove it");
                        return Err(ApplicationError::Unsupported(why));
                    }
                    _ => None,
                };
                self.known.insert(name, next);
            }
            pending.extend(self.known[&name].clone().map(|request| (client, request)));
        }
        Ok(pending)
    }

    /// Failures come last, so that the search meets an endless retry at once.
    fn answers(&self, logs: &Logs, request: &Request, may_fail: bool) -> Vec<Answer> {
        let (mut answers, mut failures) = (vec![Answer::Stored], vec![None]);
        if request.is_write() {
            failures = vec![Some(Failed::NotApplied), Some(Failed::MaybeApplied)];
        } else {
            answers = self.reads(logs, request.key());
        }
        if may_fail {
            answers.extend(failures.into_iter().map(Answer::Failed));
        }
        answers
    }

    fn reads(&self, logs: &Logs, key: &str) -> Vec<Answer> {
        let (mut sets, mut has_delete) = (vec![Vec::new()], false);
        for (place, request) in logs.writes().filter(|(_, request)| request.key() == key) {
            if request.value().is_none() {
                has_delete = true;
            } else if !self.has_siblings {
                sets.push(vec![place]);
            } else if sets.len() <= MAX_ANSWERS {
                sets.extend(Vec::from_iter(sets.iter().map(|set| [&set[..], &[place]].concat())));
            }
        }
        let mut reads = Vec::new();
        for puts in sets {
            if has_delete && self.has_siblings && !puts.is_empty() {
                reads.push(Answer::Read { puts: puts.clone(), has_tombstone: true });
            }
            reads.push(Answer::Read { puts, has_tombstone: false });
        }
        reads
    }

    fn add(
        &self,
        listing: &mut Listing,
        mut logs: Logs,
        has_ended: bool,
    ) -> Result<(), ApplicationError> {
        // The clients after one that is cut have not started.
        logs.0.retain(|log| !log.is_empty());
        listing.longest = logs.0.iter().map(Vec::len).fold(listing.longest, usize::max);
        let replies = Vec::from_iter((0..logs.0.len()).map(|client| logs.replies(client)));
        for goal in self.program.judge(&replies)?.goals {
            listing.meeting.entry(goal).or_default().insert(logs.clone());
        }
        if has_ended && logs.failures() == 0 {
            listing.successes.insert(logs);
        }
        Ok(())
    }
}

/// Replaces two endings that differ only in the kind of one failure by one ending. Each needs a search.
fn merge_kinds_of_failure(endings: &mut BTreeSet<Logs>) {
    for client in 0..MAX_CLIENTS {
        for step in 0..MAX_STEPS {
            let with = |logs: &Logs, kind| {
                let mut logs = logs.clone();
                logs.0[client][step].1 = Answer::Failed(kind);
                logs
            };
            let is_refused = |logs: &&Logs| {
                let entry = logs.0.get(client).and_then(|log| log.get(step));
                entry.is_some_and(|(_, answer)| *answer == Answer::Failed(Some(Failed::NotApplied)))
            };
            for refused in Vec::from_iter(endings.iter().filter(is_refused).cloned()) {
                if endings.remove(&with(&refused, Some(Failed::MaybeApplied))) {
                    endings.remove(&refused);
                    endings.insert(with(&refused, None));
                }
            }
        }
    }
}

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
        writes.map(|(place, request, _)| (place, request))
    }

    pub(super) fn failures(&self) -> usize {
        self.entries().filter(|(.., answer)| matches!(answer, Answer::Failed(_))).count()
    }

    pub(super) fn has_failed_get(&self) -> bool {
        self.entries()
            .any(|(_, request, answer)| !request.is_write() && matches!(answer, Answer::Failed(_)))
    }

    /// Whether this ending needs a refused write, and no get returns such a write.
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

    /// What `client` has seen.
    fn replies(&self, client: usize) -> Replies {
        let reply = |answer: &Answer| match answer {
            Answer::Failed(kind) => Err(kind.unwrap_or(Failed::NotApplied)),
            Answer::Stored => Ok(Vec::new()),
            Answer::Read { puts, .. } => Ok(self.values(puts.iter().copied())),
        };
        self.0[client].iter().map(|(request, answer)| (request.clone(), reply(answer))).collect()
    }

    /// The values of these puts, sorted.
    pub(super) fn values(&self, puts: impl Iterator<Item = Place>) -> Vec<String> {
        let values = puts.filter_map(|(client, step)| self.0[client][step].0.value().cloned());
        let mut values = Vec::from_iter(values);
        values.sort();
        values
    }
}
