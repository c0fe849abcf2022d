//! Implements puts. The client sends a put to a second node only after the first node has refused
//! it, so each put has at most one coordinator.
//!
//! Each put in flight has its own session, because a node ignores a put that arrives after a later
//! put of the same session.

use super::outgoing::Outgoing;
use super::watch::{Event, Watch};
use super::{Batch, Candidates, Client, Context, Doubt, Key, PutError, Value};
use dynamo_protocol::ids::{NodeId, RequestId};
use dynamo_protocol::message::PutResult;
use dynamo_protocol::message::{Answer, Operation, Refusal, Replicas, Request};
use dynamo_transport::codec::Frame;
use dynamo_transport::uploads::PutBody;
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
    /// The context from an earlier get. The put replaces the versions that this get returned. For a
    /// delete without a context, the client first reads the key, and uses that context.
    pub context: Option<Context>,
    /// Request ids that this put's id must exceed, so that a reader can tell which of two siblings
    /// was written later. The put also gets a higher sequence number than each of these ids. There
    /// is one exception: the put's id does not exceed an id whose time is too far in the future,
    /// because nodes would then refuse the put.
    pub after: Vec<RequestId>,
}

/// The id and the result of a put.
pub(super) type Outcome = (RequestId, Result<Replicas, PutError>);

/// For each put in flight: its node, and its index in the batch.
type Open = BTreeMap<RequestId, (SocketAddr, usize)>;

/// The puts of a batch that go to one node.
struct Share {
    node: SocketAddr,
    addressee: NodeId,
    /// The indexes of these puts in the batch.
    places: Batch<usize>,
    /// Whether the client knows other nodes that could coordinate these puts.
    has_choice: bool,
}

/// Whether the put was certainly not applied, and may be sent to another node.
fn can_move(outcome: &Outcome) -> bool {
    use Refusal::{Busy, DiskFull, LevelTooHigh, NotAMember, NotAnOwner};
    matches!(
        outcome.1,
        Err(PutError::NobodyThere
            | PutError::Refused(Busy | DiskFull | LevelTooHigh | NotAMember | NotAnOwner))
    )
}

/// Sets the outcome of every put that no node has accepted to `refusal`.
fn refuse<'a>(outcomes: impl IntoIterator<Item = &'a mut Outcome>, refusal: Refusal) {
    let left = outcomes.into_iter().filter(|outcome| can_move(outcome));
    left.for_each(|outcome| outcome.1 = Err(PutError::Refused(refusal)));
}

fn copy(error: &io::Error) -> io::Error {
    io::Error::new(error.kind(), format!("the socket failed: {error}"))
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

    /// Deletes a key: a put of a tombstone. With the context from an earlier get, it removes the
    /// versions that this get returned. Without a context, it does such a get first. If that get
    /// [leaves nothing to delete](super::Read::leaves_nothing_to_delete), the delete writes
    /// nothing, and returns the replicas that answered the get.
    ///
    /// # Errors
    /// As [`Client::put`]. If the get fails, the delete is not applied.
    pub fn delete(&mut self, key: &Key, context: Option<Context>) -> Result<Replicas, PutError> {
        self.put_one(Put { key: key.clone(), value: None, context, after: Vec::new() })
    }

    fn put_one(&mut self, put: Put) -> Result<Replicas, PutError> {
        self.put_all(&[&put]).pop().map_or(Err(PutError::NobodyThere), |(_, result)| result)
    }

    /// Writes several keys concurrently, in no particular order. For each put,
    /// returns its id and the result that [`Client::put`] would give. A busy node accepts at most
    /// 32 puts from one client, and refuses the rest.
    pub fn put_all(&mut self, puts: &[&Put]) -> Vec<(RequestId, Result<Replicas, PutError>)> {
        self.put_all_while(puts, &|| true)
    }

    /// Like [`Client::put_all`], but calls `is_wanted` before it sends puts to a node. If
    /// `is_wanted` returns false, the remaining puts are not sent, and fail as refused.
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
        if puts.iter().any(|put| put.is_unread_delete()) {
            return self.read_and_put_all(puts, is_wanted);
        }
        let mut outcomes =
            Vec::from_iter(puts.iter().map(|_| (self.last, Err(PutError::NobodyThere))));
        self.sessions.is_ordered = puts.iter().any(|put| !put.after.is_empty());
        let encode = |put: &&Put| {
            PutBody::of(&put.key, put.context.as_ref(), put.value.as_ref()?, self.quorum(true))
        };
        let bodies = Batch::from_iter(puts.iter().map(encode));
        if let Err(error) = self.offer(puts, &bodies, &mut outcomes, is_wanted) {
            for outcome in outcomes.iter_mut().filter(|outcome| can_move(outcome)) {
                outcome.1 = Err(PutError::NotSent(copy(&error)));
            }
        }
        outcomes
    }

    /// Sends each put to a live node. If that node refuses it, sends it to the next live node, and so
    /// on. Stops when no node is left, or when no remaining put could succeed on another node.
    /// `bodies` has the encoding of each large put.
    fn offer(
        &mut self,
        puts: &[&Put],
        bodies: &[Option<PutBody>],
        outcomes: &mut [Outcome],
        is_wanted: &dyn Fn() -> bool,
    ) -> io::Result<()> {
        let mut tried = Batch::from_elem(Candidates::new(), puts.len());
        loop {
            let shares = self.assign(puts, outcomes, &mut tried)?;
            if shares.is_empty() {
                break;
            }
            if !is_wanted() {
                refuse(outcomes.iter_mut(), Refusal::Busy);
                break;
            }
            let mut open = BTreeMap::new();
            let mut watches = Batch::new();
            let sent = shares.iter().try_for_each(|share| {
                watches.push(self.send_puts(share, puts, bodies, &mut open)?);
                Ok(())
            });
            let has_choice = shares.iter().all(|share| share.has_choice);
            let failure = sent
                .and_then(|()| self.await_puts(&mut watches, has_choice, outcomes, &mut open))
                .err();
            for (id, (node, index)) in open {
                self.current = node;
                self.lost(node);
                let doubt = failure.as_ref().map_or(Doubt::NoAnswer, |it| Doubt::Io(copy(it)));
                outcomes[index] = (id, Err(self.doubt(index, doubt)));
            }
            failure.map_or(Ok(()), Err)?;
        }
        if outcomes.iter().any(can_move) && self.follows_new_cluster() {
            return self.offer(puts, bodies, outcomes, is_wanted);
        }
        Ok(())
    }

    /// Chooses a live node for each put that no node has accepted. Puts share a node if they can,
    /// because they then share datagrams and commits. `tried` lists, for each put, the nodes that
    /// have refused it or have not answered.
    fn assign(
        &mut self,
        puts: &[&Put],
        outcomes: &mut [Outcome],
        tried: &mut [Candidates],
    ) -> io::Result<Batch<Share>> {
        let mut left =
            Batch::from_iter((0..puts.len()).filter(|index| can_move(&outcomes[*index])));
        let mut shares = Batch::<Share>::new();
        while let Some(&first) = left.first() {
            let mut nodes = self.candidates(&puts[first].key, true)?;
            let has_choice = nodes.len() > 1;
            nodes.retain(|node| !tried[first].contains(node));
            let mut silent = nodes.clone();
            let chosen = self.choose(&mut nodes)?;
            silent.retain(|node| !nodes.contains(node) && Some(*node) != chosen);
            left.iter().for_each(|index| tried[*index].extend_from_slice(&silent));
            let Some(node) = chosen else {
                left.remove(0);
                continue;
            };
            let owns = |index: usize| {
                self.routing.as_ref().is_some_and(|it| it.owns(node, &puts[index].key))
            };
            let forwards = left.len() > 1 && !owns(first);
            let fits = |index: &usize| {
                *index == first || (!tried[*index].contains(&node) && (forwards || owns(*index)))
            };
            let places;
            (places, left) = left.into_iter().partition(fits);
            places.iter().for_each(|index| tried[*index].push(node));
            if let Some(share) = shares.iter_mut().find(|share| share.node == node) {
                // Add the puts to the node's existing share, because each share gets its own
                // `Watch`. Pongs reach only the first `Watch` of a node, and puts are resent only
                // after a pong. So a second `Watch` would never resend its puts.
                share.places.extend(places);
                share.has_choice &= has_choice;
            } else {
                let addressee = *self.aliases.get(&node).ok_or(io::ErrorKind::NotConnected)?;
                shares.push(Share { node, addressee, places, has_choice });
            }
        }
        Ok(shares)
    }

    /// Sends the puts of `share`, and records them in `open`.
    fn send_puts(
        &mut self,
        share: &Share,
        puts: &[&Put],
        bodies: &[Option<PutBody>],
        open: &mut Open,
    ) -> io::Result<Watch> {
        self.current = share.node;
        self.poll_members(share.node)?;
        self.caller.address_puts(share.node, share.addressee);
        let mut sent = Batch::with_capacity(share.places.len());
        for &index in &share.places {
            let Put { key, value, context, after } = puts[index];
            self.last = self.sessions.of_put(share.node, index).id_of_put(after);
            let (id, quorum) = (self.last, self.quorum(true));
            let request = || {
                let operation = Operation::Put { context: context.clone(), value: value.clone() };
                Request { id, key: key.clone(), operation, quorum }
            };
            self.recorded = self.recorder.as_ref().map(|it| it.call(&request())).transpose()?;
            open.insert(id, (share.node, index));
            let outgoing = match &bodies[index] {
                Some(body) => Outgoing::LargePut(id, body.clone()),
                None => Outgoing::Frame(Frame::Request(request())),
            };
            outgoing.queue(&mut self.caller, share.node)?;
            sent.push(outgoing);
        }
        Ok(self.send_and_watch(share.node, sent))
    }

    /// Waits for the answers to the puts in `open`. If `has_choice` is true, the client has other
    /// nodes to try. It then stops waiting for a node that has ignored pings for half of the timeout.
    fn await_puts(
        &mut self,
        watches: &mut Batch<Watch>,
        has_choice: bool,
        outcomes: &mut [Outcome],
        open: &mut Open,
    ) -> io::Result<()> {
        loop {
            watches.retain(|watch| open.values().any(|(node, _)| *node == watch.node));
            let end = |watch: &Watch| {
                let end = watch.began + self.timeout;
                let silent_since = watch.silent_since.filter(|_| has_choice);
                silent_since.map_or(end, |since| end.min(since + self.timeout / 2))
            };
            let Some(until) = watches.iter().map(end).max() else { return Ok(()) };
            let is_open = |from, id| open.get(&id).is_some_and(|(node, _)| *node == from);
            match self.listen(watches, until, is_open)? {
                Event::Reply(id, answer) => {
                    self.record(Some(&answer))?;
                    let Some((node, index)) = open.remove(&id) else { continue };
                    self.current = node;
                    outcomes[index] = (id, self.result(index, id, answer));
                    if can_move(&outcomes[index]) {
                        self.turn_away();
                    }
                }
                Event::Deadline => return self.record(None),
                Event::Other => {}
            }
        }
    }

    fn record(&mut self, answer: Option<&Answer>) -> io::Result<()> {
        match (&self.recorder, self.recorded.take()) {
            (Some(recorder), Some(open)) => recorder.end(&open, answer),
            _ => Ok(()),
        }
    }

    fn result(
        &mut self,
        session: usize,
        id: RequestId,
        answer: Answer,
    ) -> Result<Replicas, PutError> {
        match PutResult::of(&answer) {
            PutResult::Stored(replicas) => return Ok(replicas.clone()),
            PutResult::Refused(refusal) => return Err(PutError::Refused(refusal)),
            PutResult::MaybeApplied => {}
        }
        let doubt = match answer {
            Answer::QuorumUnavailable { got, need } => Doubt::QuorumUnavailable { got, need },
            Answer::OtherSession { after } => {
                self.sessions.of_put(self.current, session).renew_after(id.client, after);
                Doubt::OtherSession
            }
            _ => Doubt::TimedOut,
        };
        Err(self.doubt(session, doubt))
    }

    /// Handles a put whose outcome is unknown: the next put uses a new session and another node.
    fn doubt(&mut self, session: usize, doubt: Doubt) -> PutError {
        self.sessions.of_put(self.current, session).renew();
        self.aliases.remove(&self.current);
        if let Some(routing) = &mut self.routing {
            routing.silent(self.current, crate::system::now());
        }
        self.turn_away();
        PutError::MaybeApplied(doubt)
    }
}
