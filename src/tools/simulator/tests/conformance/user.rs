//! Simulates the application behind one client of a scenario. It turns each step into calls of the
//! client library, and their results into the step's outcome (`Ending`).
//!
//! The application handles contexts and deletes in the same way as `ClientStore`. It cannot use
//! `ClientStore`, because that type hides the kind of a failure and has no consistency levels.

use crate::history::{Known, RunHistory};
use crate::process::{Method, Returned};
use dynamo_client::{ClientError, Context, Doubt, Level, PutError, Quorum, Read, Value};
use dynamo_models::scenario::{Ending, Op, Scenario, Step};
use dynamo_properties::bounded_history::Puts;

/// What the application does next.
pub(crate) enum Next {
    Call(Method, Level),
    End(Ending),
}

pub(crate) struct User {
    steps: Vec<Step>,
    /// The number of steps that have ended.
    pub(crate) done: usize,
    /// The number of the write that the present step makes, or else of the next write.
    pub(crate) write: usize,
    /// The context of the last successful read.
    context: Option<Context>,
    empty_context: Context,
    known: Known,
    /// Whether the key was read, and has been neither put nor deleted since.
    has_just_read: bool,
    /// Whether the last step `get` has failed.
    has_failed_get: bool,
    writes_after_failed_get: bool,
}

impl User {
    pub(crate) fn new(scenario: &Scenario, client: usize) -> User {
        let earlier = scenario.clients[..client].iter().flatten();
        User {
            steps: scenario.clients[client].clone(),
            done: 0,
            write: earlier.filter(|step| step.is_put()).count(),
            context: None,
            empty_context: scenario.cluster.versioning.empty_context(),
            known: Known::default(),
            has_just_read: false,
            has_failed_get: false,
            writes_after_failed_get: scenario.writes_after_failed_get,
        }
    }

    /// The step that is open, or else the next one.
    pub(crate) fn step(&self) -> &Step {
        &self.steps[self.done]
    }

    pub(crate) fn begin(&mut self, history: &mut RunHistory) -> Next {
        self.known.acknowledged = history.acknowledged();
        match self.step().op {
            Op::Get => Next::Call(Method::Get, self.level()),
            Op::Put | Op::Delete if self.has_failed_get && !self.writes_after_failed_get => {
                Next::End(Ending::Refused)
            }
            Op::Delete if !self.has_just_read => Next::Call(Method::Get, Level::default()),
            _ => self.send_write(history),
        }
    }

    fn level(&self) -> Level {
        self.step().quorum.and_then(Quorum::level).unwrap_or_default()
    }

    fn send_write(&mut self, history: &mut RunHistory) -> Next {
        let (context, read) = match self.step().op {
            Op::PutBlind => (None, Puts::default()),
            _ => (self.context.clone(), self.known.read),
        };
        history.call(self.write, read);
        let method = if self.step().op.is_delete() {
            Method::Delete(context.unwrap_or(self.empty_context.clone()))
        } else {
            self.has_just_read = false;
            Method::Put(Value::from(format!("v{}", self.write + 1).as_str()), context)
        };
        Next::Call(method, self.level())
    }

    /// Takes the result of a call.
    pub(crate) fn resume(&mut self, returned: Returned, history: &mut RunHistory) -> Next {
        match returned {
            Returned::Get(read) if self.step().is_put() => match read {
                Ok(read) if failure_of(&read).is_none() && !read.is_in_doubt() => {
                    self.remember(&read, history);
                    if read.leaves_nothing_to_delete() {
                        self.has_just_read = false;
                        return Next::End(Ending::Stored);
                    }
                    self.send_write(history)
                }
                _ => Next::End(Ending::Refused),
            },
            Returned::Get(read) => Next::End(self.end_get(read, history)),
            Returned::Write(Ok(())) => {
                history.acknowledge(self.write);
                self.known.own = self.known.own.with(Puts::one(self.write));
                self.has_just_read = false;
                Next::End(Ending::Stored)
            }
            Returned::Write(Err(error)) => Next::End(match error {
                PutError::Refused(_) => Ending::Refused,
                PutError::NobodyThere | PutError::MaybeApplied(Doubt::NoAnswer) => {
                    Ending::Unanswered
                }
                PutError::MaybeApplied(_) => Ending::TimedOut,
                PutError::NotSent(error) => panic!("a simulated socket has failed: {error}"),
            }),
        }
    }

    fn end_get(&mut self, read: Result<Read, ClientError>, history: &mut RunHistory) -> Ending {
        self.has_failed_get = true;
        let read = match read {
            Ok(read) => read,
            Err(ClientError::Refused(_)) => return Ending::Refused,
            Err(error) => panic!("a simulated get has failed: {error}"),
        };
        if let Some(failure) = failure_of(&read) {
            return failure;
        }
        self.has_failed_get = false;
        let ending = history.check_get(history.found(&read), self.known);
        self.remember(&read, history);
        ending
    }

    fn remember(&mut self, read: &Read, history: &RunHistory) {
        if let Read::Found { context, .. } | Read::NotFound { context, .. } = read {
            self.context = Some(context.clone());
            self.known.read = history.found(read);
            self.has_just_read = true;
        }
    }

    /// Goes on to the next step.
    pub(crate) fn end(&mut self) {
        self.write += usize::from(self.step().is_put());
        self.done += 1;
    }
}

fn failure_of(read: &Read) -> Option<Ending> {
    match read {
        Read::Found { .. } | Read::NotFound { .. } => None,
        Read::QuorumUnavailable { .. } => Some(Ending::TimedOut),
        Read::TimedOut => Some(Ending::Unanswered),
    }
}
