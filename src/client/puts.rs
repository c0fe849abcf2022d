//! Implements puts. The client sends a put to a second node only after the first node has refused
//! it, so each put has at most one coordinator.
//!
//! Each put in flight has its own session, because a node ignores a put that arrives after a later
//! put of the same session.

use super::watch::Event;
use super::{Client, Context, Doubt, Key, PutError, Value};
use crate::wire::codec::Frame;
use dynamo_protocol::ids::RequestId;
use dynamo_protocol::internal::PutResult;
use dynamo_protocol::message::{Answer, Operation, Refusal, Replicas, Request};
use std::collections::BTreeMap;
use std::io;
use std::net::SocketAddr;

/// A put or a delete, for [`Client::put_all`].
#[derive(Clone, Debug)]
pub struct Put {
    /// The key to write.
    pub key: Key,
    /// The value to write. `None` deletes the key.
    pub value: Option<Value>,
    /// The context from an earlier get. The put replaces the versions that this get returned.
    pub context: Option<Context>,
    /// Request ids that this put's id must exceed. See [`Client::continue_after`]. The put's
    /// sequence number exceeds theirs too.
    pub after: Vec<RequestId>,
}

/// The id and the result of a put.
type Outcome = (RequestId, Result<Replicas, PutError>);

/// Whether the put was certainly not applied, and may be sent to another node.
fn can_move(outcome: &Outcome) -> bool {
    use Refusal::{Busy, DiskFull, LevelTooHigh, NoLevels, NotAMember};
    matches!(
        outcome.1,
        Err(PutError::NobodyThere
            | PutError::Refused(Busy | DiskFull | LevelTooHigh | NoLevels | NotAMember))
    )
}

/// Sets the outcome of every put that no node has accepted to `refusal`.
fn refuse(outcomes: &mut [Outcome], refusal: Refusal) {
    let left = outcomes.iter_mut().filter(|outcome| can_move(outcome));
    left.for_each(|outcome| outcome.1 = Err(PutError::Refused(refusal)));
}

fn copy(error: &io::Error) -> io::Error {
    io::Error::new(error.kind(), error.to_string())
}

impl Client {
    /// Writes a key (paper §4.1), and returns the replicas that stored the value. Pass the context
    /// from an earlier get to replace the versions that this get returned. Without a context, the
    /// put replaces nothing and becomes a sibling of the existing versions.
    ///
    /// # Errors
    /// [`PutError`] says whether the put was certainly not applied.
    pub fn put(
        &mut self,
        key: &Key,
        value: Value,
        context: Option<Context>,
    ) -> Result<Replicas, PutError> {
        self.put_one(Put { key: key.clone(), value: Some(value), context, after: Vec::new() })
    }

    /// Deletes a key: a put of a tombstone.
    ///
    /// # Errors
    /// As [`Client::put`].
    pub fn delete(&mut self, key: &Key, context: Option<Context>) -> Result<Replicas, PutError> {
        self.put_one(Put { key: key.clone(), value: None, context, after: Vec::new() })
    }

    fn put_one(&mut self, put: Put) -> Result<Replicas, PutError> {
        self.put_all(&[&put]).pop().map_or(Err(PutError::NobodyThere), |(_, result)| result)
    }

    /// Writes several keys concurrently through one node, in no particular order. For each put,
    /// returns its id and the result that [`Client::put`] would give. A busy node accepts at most
    /// 32 puts from one client, and refuses the rest.
    pub fn put_all(&mut self, puts: &[&Put]) -> Vec<(RequestId, Result<Replicas, PutError>)> {
        self.put_all_while(puts, &|| true)
    }

    /// Like [`Client::put_all`], but calls `is_wanted` before it sends puts to a node. If
    /// `is_wanted` returns false, the remaining puts are not sent, and fail as refused.
    #[doc(hidden)]
    pub fn put_all_while(
        &mut self,
        puts: &[&Put],
        is_wanted: &dyn Fn() -> bool,
    ) -> Vec<(RequestId, Result<Replicas, PutError>)> {
        // In a recorded history each client may have only one request in flight, so send the puts
        // one by one.
        if self.recorder.is_some() && puts.len() > 1 {
            return puts.iter().flat_map(|put| self.put_all_while(&[put], is_wanted)).collect();
        }
        let mut outcomes =
            Vec::from_iter(puts.iter().map(|_| (self.last, Err(PutError::NobodyThere))));
        if let Err(error) = self.offer(puts, &mut outcomes, is_wanted) {
            for outcome in outcomes.iter_mut().filter(|outcome| can_move(outcome)) {
                outcome.1 = Err(PutError::NotSent(copy(&error)));
            }
        }
        outcomes
    }

    /// Sends the puts to a live node. If that node refuses some of them, sends these to the next
    /// live node, and so on. Stops when no node is left, or when no remaining put could succeed on
    /// another node.
    fn offer(
        &mut self,
        puts: &[&Put],
        outcomes: &mut [Outcome],
        is_wanted: &dyn Fn() -> bool,
    ) -> io::Result<()> {
        let Some(first) = puts.first() else { return Ok(()) };
        let mut nodes = self.candidates(&first.key, true)?;
        let has_choice = nodes.len() > 1;
        while outcomes.iter().any(can_move)
            && let Some(node) = self.choose(&mut nodes)?
        {
            if self.is_too_old(node, true)? {
                refuse(outcomes, Refusal::NoLevels);
                continue;
            }
            if !is_wanted() {
                refuse(outcomes, Refusal::Busy);
                break;
            }
            self.current = node;
            let mut open = BTreeMap::new();
            let sent = self.send_puts(node, puts, outcomes, &mut open);
            let failure =
                sent.and_then(|sent| self.await_puts(sent, has_choice, outcomes, &mut open)).err();
            if !open.is_empty() {
                self.lost(node);
            }
            for (id, place) in open {
                let doubt = failure.as_ref().map_or(Doubt::NoAnswer, |it| Doubt::Io(copy(it)));
                outcomes[place] = (id, Err(self.doubt(place, doubt)));
            }
            failure.map_or(Ok(()), Err)?;
        }
        if outcomes.iter().any(can_move) && self.follows_new_cluster() {
            return self.offer(puts, outcomes, is_wanted);
        }
        Ok(())
    }

    /// Sends the puts that no node has accepted yet, and records their indexes in `open`.
    fn send_puts(
        &mut self,
        node: SocketAddr,
        puts: &[&Put],
        outcomes: &[Outcome],
        open: &mut BTreeMap<RequestId, usize>,
    ) -> io::Result<Vec<Frame>> {
        self.poll_members(node)?;
        let mut sent = Vec::with_capacity(puts.len());
        let addressee = self.identities.get(&node).ok_or(io::ErrorKind::NotConnected)?;
        self.caller.address_puts(node, *addressee);
        while self.sessions.len() < puts.len() {
            self.sessions.push(self.sessions[0].fork());
        }
        for (place, put) in puts.iter().enumerate().filter(|(place, _)| can_move(&outcomes[*place]))
        {
            let session = &mut self.sessions[place];
            self.last = session.id_of_put(&put.after);
            let operation =
                Operation::Put { context: put.context.clone(), value: put.value.clone() };
            let request = Request {
                id: self.last,
                key: put.key.clone(),
                operation,
                quorum: self.quorum(true),
            };
            self.recorded = self.recorder.as_ref().map(|it| it.call(&request)).transpose()?;
            open.insert(self.last, place);
            let frame = Frame::Request(request);
            self.caller.queue(node, &frame)?;
            sent.push(frame);
        }
        Ok(sent)
    }

    /// Waits for the current node to answer the puts in `open`. If `has_choice` is true, the client
    /// has other nodes to try. It then stops waiting once the node has ignored pings for half of
    /// the timeout.
    fn await_puts(
        &mut self,
        sent: Vec<Frame>,
        has_choice: bool,
        outcomes: &mut [Outcome],
        open: &mut BTreeMap<RequestId, usize>,
    ) -> io::Result<()> {
        let mut watch = [self.send_and_watch(self.current, sent)];
        while !open.is_empty() {
            let end = watch[0].began + self.timeout;
            let silent_since = watch[0].silent_since.filter(|_| has_choice);
            let until = silent_since.map_or(end, |since| end.min(since + self.timeout / 2));
            match self.listen(&mut watch, until, |_, id| open.contains_key(&id))? {
                Event::Reply(id, answer) => {
                    self.record(Some(&answer))?;
                    let Some(place) = open.remove(&id) else { continue };
                    outcomes[place] = (id, self.result(place, answer));
                    if can_move(&outcomes[place]) {
                        self.turn_away();
                    }
                }
                Event::Deadline => return self.record(None),
                Event::Other => {}
            }
        }
        Ok(())
    }

    fn record(&mut self, answer: Option<&Answer>) -> io::Result<()> {
        match (&self.recorder, self.recorded.take()) {
            (Some(recorder), Some(open)) => recorder.end(&open, answer),
            _ => Ok(()),
        }
    }

    fn result(&mut self, session: usize, answer: Answer) -> Result<Replicas, PutError> {
        match PutResult::of(&answer) {
            PutResult::Stored(replicas) => return Ok(replicas.clone()),
            PutResult::Refused(refusal) => return Err(PutError::Refused(refusal)),
            PutResult::MaybeApplied => {}
        }
        let doubt = match answer {
            Answer::QuorumUnavailable { got, need } => Doubt::QuorumUnavailable { got, need },
            Answer::OtherSession { after } => {
                self.sessions[session].renew_after(after);
                Doubt::OtherSession
            }
            _ => Doubt::TimedOut,
        };
        Err(self.doubt(session, doubt))
    }

    /// Handles a put whose outcome is unknown: the next put uses a new session and another node.
    fn doubt(&mut self, session: usize, doubt: Doubt) -> PutError {
        self.sessions[session].renew();
        self.identities.remove(&self.current);
        match &mut self.routing {
            Some(routing) => routing.silent(self.current, crate::system::now()),
            None => self.turn_away(),
        }
        PutError::MaybeApplied(doubt)
    }
}
