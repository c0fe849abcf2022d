//! Runs the user's code on given replies.
//!
//! A closure cannot be paused or copied. So a client's closure runs from its start each time, and
//! gets the recorded replies. At its first request without a reply, it is stopped by unwinding.

use super::{ApplicationError, Failed, Store};
use dynamo_engine::panics;
use std::cell::RefCell;
use std::collections::BTreeSet;
use std::fmt::{self, Debug};
use std::panic;

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) enum Request {
    Get(String),
    Put(String, String),
    Delete(String),
}

/// One client's requests so far, each with its result: the values that a get has returned (none for
/// a write), or the failure.
pub(super) type Replies = Vec<(Request, Result<Vec<String>, Failed>)>;

/// What a client does next, after it has received a given list of replies.
#[derive(PartialEq)]
pub(super) enum Next<T> {
    Sends(Request),
    Returns(T),
    Panics(String),
}

/// Identifies a value that a client has returned. It is an index into `Closures::results`.
pub(super) type ResultId = usize;

/// The result of evaluating the user's conditions at the end of one run.
#[derive(Default)]
pub(super) struct Judged {
    /// The goals that the run meets: the indexes of the `always` conditions that it violates, and
    /// of the `sometimes` conditions that it satisfies. The index after the last condition means
    /// that the user's code has panicked.
    pub(super) goals: Vec<usize>,
    /// A clause for the report that describes the clients' results, or the panic.
    pub(super) words: String,
}

/// The user's clients and conditions, behind a trait that hides the type of the clients' results.
pub(super) trait Program {
    /// Runs `client` on `replies`, and keeps its result if it returns.
    fn next(&self, client: usize, replies: &Replies) -> Result<Next<ResultId>, ApplicationError>;

    /// Evaluates the conditions at the end of a run. `last` has each client's last action. If a
    /// client still has a request to send, the run meets no goal, unless another client has
    /// panicked. The clients' results are described in `Judged::words` only if `describes` is true.
    fn judge(&self, last: &[&Next<ResultId>], describes: bool) -> Judged;
}

type Client<'a, T> = Box<dyn Fn(&mut dyn Store) -> T + 'a>;
type Condition<'a, T> = Box<dyn Fn(&[T]) -> bool + 'a>;

pub(super) struct Closures<'a, T> {
    pub(super) clients: Vec<Client<'a, T>>,
    /// Each condition, with the result that the check searches for: false for `always` (a
    /// counterexample), and true for `sometimes` (an example).
    pub(super) conditions: Vec<(Condition<'a, T>, bool)>,
    /// The values that clients have returned, indexed by `ResultId`. `T` need not be `Clone`, so
    /// `judge` takes the values out while the conditions read them, and then puts them back.
    pub(super) results: RefCell<Vec<Option<T>>>,
}

impl<T: Debug + PartialEq> Closures<'_, T> {
    fn replay(&self, client: usize, replies: &Replies) -> Result<Next<T>, ApplicationError> {
        let mut store = Replay { replies, done: 0, unanswered: None, just_read: BTreeSet::new() };
        let result = panics::catch(|| (self.clients[client])(&mut store));
        let next = match (store.unanswered, result) {
            (Some(request), _) => Next::Sends(request),
            (None, Ok(result)) => Next::Returns(result),
            (None, Err(message)) => Next::Panics(message),
        };
        match replies.get(store.done) {
            Some((request, _)) => Err(deviation(client, &Next::Sends(request.clone()), &next)),
            None => Ok(next),
        }
    }
}

impl<T: Debug + PartialEq> Program for Closures<'_, T> {
    fn next(&self, client: usize, replies: &Replies) -> Result<Next<ResultId>, ApplicationError> {
        let first = self.replay(client, replies)?;
        // If the client has returned or panicked, run it again to test that it is deterministic. A
        // request needs no such test here, because the next replay repeats and compares it.
        if !matches!(first, Next::Sends(_)) {
            let second = self.replay(client, replies)?;
            if first != second && !matches!((&first, &second), (Next::Panics(_), Next::Panics(_))) {
                return Err(deviation(client, &first, &second));
            }
        }
        Ok(match first {
            Next::Sends(request) => Next::Sends(request),
            Next::Panics(message) => Next::Panics(message),
            Next::Returns(result) => {
                let mut results = self.results.borrow_mut();
                results.push(Some(result));
                Next::Returns(results.len() - 1)
            }
        })
    }

    fn judge(&self, last: &[&Next<ResultId>], describes: bool) -> Judged {
        let (panic, mut ids) = (self.conditions.len(), Vec::new());
        for (client, next) in last.iter().enumerate() {
            match next {
                Next::Panics(message) => {
                    let words = format!("client c{client} panics {message}");
                    return Judged { goals: vec![panic], words };
                }
                Next::Returns(id) => ids.push(*id),
                Next::Sends(_) => {}
            }
        }
        let mut judged = Judged::default();
        if ids.len() < self.clients.len() {
            return judged;
        }
        let mut kept = self.results.borrow_mut();
        let results = Vec::from_iter(ids.iter().filter_map(|id| kept[*id].take()));
        if describes {
            judged.words = format!("the clients return {results:?}");
        }
        for (goal, (condition, sought)) in self.conditions.iter().enumerate() {
            match panics::catch(|| condition(&results)) {
                Ok(value) => judged.goals.extend((value == *sought).then_some(goal)),
                Err(message) => {
                    judged.goals.extend((!sought).then_some(goal));
                    judged.goals.push(panic);
                    judged.words += &format!(", and a condition panics {message}");
                }
            }
        }
        for (id, result) in ids.into_iter().zip(results) {
            kept[id] = Some(result);
        }
        judged
    }
}

fn deviation<T: Debug>(client: usize, first: &Next<T>, second: &Next<T>) -> ApplicationError {
    ApplicationError::NotDeterministic(format!(
        "client c{client} is not deterministic: after the same answers, it once {first} and once {second}"
    ))
}

/// Gives a client its replies, and unwinds at the first request that has none.
struct Replay<'a> {
    replies: &'a Replies,
    done: usize,
    unanswered: Option<Request>,
    /// The keys that were read, and have been neither put nor deleted since.
    just_read: BTreeSet<String>,
}

impl Replay<'_> {
    fn ask(&mut self, request: Request) -> Result<Vec<String>, Failed> {
        // A `Drop` in the user's code may use the store while the client is being unwound.
        // Unwinding again would abort the process, and an error could make the `Drop` panic or
        // retry for ever. So let the request succeed with no values.
        if std::thread::panicking() {
            return Ok(Vec::new());
        }
        if let (None, Some((asked, reply))) = (&self.unanswered, self.replies.get(self.done))
            && *asked == request
        {
            self.done += 1;
            return reply.clone();
        }
        self.unanswered.get_or_insert(request);
        panic::resume_unwind(Box::new(()))
    }
}

impl Store for Replay<'_> {
    fn get(&mut self, key: &str) -> Result<Vec<String>, Failed> {
        let values = self.ask(Request::Get(key.into()))?;
        self.just_read.insert(key.into());
        Ok(values)
    }

    fn put(&mut self, key: &str, value: &str) -> Result<(), Failed> {
        self.just_read.remove(key);
        self.ask(Request::Put(key.into(), value.into())).map(drop)
    }

    fn delete(&mut self, key: &str) -> Result<(), Failed> {
        if !self.just_read.contains(key) {
            self.get(key)?;
        }
        self.ask(Request::Delete(key.into()))?;
        self.just_read.remove(key);
        Ok(())
    }
}

impl Request {
    pub(super) fn key(&self) -> &str {
        let (Request::Get(key) | Request::Put(key, _) | Request::Delete(key)) = self;
        key
    }

    pub(super) fn verb(&self) -> &'static str {
        match self {
            Request::Get(_) => "get",
            Request::Put(..) => "put",
            Request::Delete(_) => "delete",
        }
    }

    pub(super) fn is_write(&self) -> bool {
        !matches!(self, Request::Get(_))
    }

    pub(super) fn value(&self) -> Option<&String> {
        if let Request::Put(_, value) = self { Some(value) } else { None }
    }
}

impl<T: Debug> fmt::Display for Next<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Next::Sends(Request::Get(key)) => write!(f, "gets {key:?}"),
            Next::Sends(Request::Put(key, value)) => write!(f, "puts {value:?} at {key:?}"),
            Next::Sends(Request::Delete(key)) => write!(f, "deletes {key:?}"),
            Next::Returns(result) => write!(f, "returns {result:?}"),
            Next::Panics(message) => write!(f, "panics {message}"),
        }
    }
}
