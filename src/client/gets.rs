//! Implements gets. A get has no side effects, so the client may ask a second node while it still
//! waits for the first (a hedged request).
//!
//! A fallback stores only the hints of recent puts. A quorum that consists only of fallbacks
//! therefore finds nothing for a key that was written earlier. In that case the client repeats the
//! get, and requires that at least one owner of the key answers.

use super::outgoing::Outgoing;
use super::watch::{Event, Watch};
use super::{Batch, Candidates, Client, ClientError, Count, Key, Quorum, Read, outcome};
use dynamo_protocol::ids::RequestId;
use dynamo_protocol::message::{Answer, Operation, Request};
use dynamo_transport::codec::Frame;
use std::collections::BTreeMap;
use std::io;
use std::net::SocketAddr;
use std::time::{Duration, Instant};

/// If a get has no answer after this time plus twice the time at which answers count as late
/// (`RoundTrip::patience`), the client also asks the next node. It does so even if the first node
/// answers pings, because that node may be unable to reach its peers.
const ALONE_FOR: Duration = Duration::from_millis(100);

/// The client waits at most `timeout / ALONE_FOR_ONE_IN` for one node before it also asks the next.
const ALONE_FOR_ONE_IN: u32 = 4;

/// The maximum number of coordinators that the client tries when it repeats a get because only
/// fallbacks have answered.
const MAX_SECOND_OPINIONS: usize = 3;

/// A batch of concurrent gets.
struct Gets<'a> {
    keys: &'a [Key],
    quorum: Option<Quorum>,
    /// The latest answer for each key. Once it is `Found` or `NotFound`, later answers are ignored.
    answers: Vec<Option<Answer>>,
    /// For each outstanding request: its node, and the index of its key.
    open: BTreeMap<RequestId, (SocketAddr, usize)>,
    /// The number of keys that have no result yet.
    missing: usize,
}

fn is_result(answer: &Option<Answer>) -> bool {
    matches!(answer, Some(Answer::Found { .. } | Answer::NotFound { .. }))
}

fn lacks_owner(answer: &Option<Answer>) -> bool {
    matches!(answer, Some(Answer::Found { replicas, .. } | Answer::NotFound { replicas, .. })
        if replicas.are_fallbacks())
}

impl Gets<'_> {
    fn waits_for(&self, node: SocketAddr) -> bool {
        self.open.values().any(|(asked, index)| *asked == node && !is_result(&self.answers[*index]))
    }
}

impl Client {
    /// Reads a key (paper §4.1). Asks one node after another, until one returns a result. A dead
    /// node delays the get by about 30 ms. If only fallbacks have answered, repeats the get and
    /// requires an answer from an owner of the key; see [`Read::is_in_doubt`].
    ///
    /// # Errors
    /// `Refused` if no node serves the request; `Io` if the socket fails.
    pub fn get(&mut self, key: &Key) -> Result<Read, ClientError> {
        let mut reads = self.get_all(std::slice::from_ref(key)).map_err(ClientError::Io)?;
        reads.pop().unwrap_or(Ok(Read::TimedOut))
    }

    /// Reads several keys at the same time, through one node. For each key, returns the result that
    /// [`Client::get`] would return.
    ///
    /// # Errors
    /// The socket fails.
    pub fn get_all(&mut self, keys: &[Key]) -> io::Result<Vec<Result<Read, ClientError>>> {
        let answers = match self.recorder.clone() {
            None => self.answers(keys)?,
            // In a recorded history each client may have only one request in flight, so send the
            // gets one by one.
            Some(recorder) => {
                let mut answers = Vec::new();
                for key in keys {
                    let open = recorder.call(&self.get_request(key, self.quorum(false)))?;
                    let answer = self.answers(std::slice::from_ref(key))?.pop().flatten();
                    recorder.end(&open, answer.as_ref())?;
                    answers.push(answer);
                }
                answers
            }
        };
        Ok(answers.into_iter().map(|it| it.map_or(Ok(Read::TimedOut), outcome::read)).collect())
    }

    fn answers(&mut self, keys: &[Key]) -> io::Result<Vec<Option<Answer>>> {
        let Some(first) = keys.first() else { return Ok(Vec::new()) };
        let nodes = self.candidates(first, false)?;
        let mut answers = self.ask_in_turn(nodes, keys, self.quorum(false))?;
        if answers.iter().all(Option::is_none) && self.follows_new_cluster() {
            return self.answers(keys);
        }
        self.ask_for_owners(keys, &mut answers)?;
        Ok(answers)
    }

    /// Repeats the gets that only fallbacks have answered, and now requires that at least one owner
    /// answers (level `pr=1`). If a repeated get fails, its first answer stays in `answers`.
    fn ask_for_owners(&mut self, keys: &[Key], answers: &mut [Option<Answer>]) -> io::Result<()> {
        let doubted = keys.iter().zip(answers).filter(|(_, answer)| lacks_owner(answer));
        let (keys, answers): (Vec<Key>, Vec<_>) =
            doubted.map(|(key, answer)| (key.clone(), answer)).unzip();
        let Some(first) = keys.first() else { return Ok(()) };
        // Do not use suspected nodes as coordinators. The owners are probably down, and each
        // repeated get would otherwise wait for them again.
        let mut nodes = self.candidates(first, false)?;
        nodes.retain(|node| !self.suspects.lock().is_silent(*node));
        nodes.truncate(MAX_SECOND_OPINIONS);
        let level = self.level(false).unwrap_or_default().with_owners(Count::Number(1));
        let seconds = self.ask_in_turn(nodes, &keys, Quorum::of_request(self.quorum, level))?;
        for (answer, second) in answers.into_iter().zip(seconds) {
            if is_result(&second) {
                *answer = second;
            }
        }
        Ok(())
    }

    /// Sends gets for `keys` to one of `nodes` after another, until each key has a result or no
    /// node is left. Returns the latest answer for each key, or `None` if no node has answered for
    /// it.
    fn ask_in_turn(
        &mut self,
        nodes: Candidates,
        keys: &[Key],
        quorum: Option<Quorum>,
    ) -> io::Result<Vec<Option<Answer>>> {
        let mut nodes = nodes.into_iter().peekable();
        let (answers, missing) = (vec![None; keys.len()], keys.len());
        let mut gets = Gets { keys, quorum, answers, open: BTreeMap::new(), missing };
        let (mut watches, mut is_late) = (Batch::<Watch>::new(), false);
        while gets.missing > 0 {
            let is_stuck = |watch: &Watch| watch.is_suspected || !gets.waits_for(watch.node);
            if (is_late || watches.last().is_none_or(is_stuck))
                && let Some(node) = nodes.next()
            {
                watches.push(self.ask(node, &mut gets)?);
            }
            let awaited = watches.iter().filter(|watch| gets.waits_for(watch.node));
            let Some(end) = awaited.map(|watch| self.deadline(watch)).max() else { break };
            let alone = watches.last().filter(|_| nodes.peek().is_some());
            let until = alone.map_or(end, |watch| self.end_of_turn(watch, watches.len()));
            let is_open = |from, id| gets.open.get(&id).is_some_and(|(node, _)| *node == from);
            let event = self.listen(&mut watches, until, is_open)?;
            is_late = matches!(event, Event::Deadline);
            match event {
                Event::Reply(id, answer) => self.take(&mut gets, id, answer),
                Event::Deadline if nodes.peek().is_none() => {
                    let silent = watches.iter().filter(|watch| gets.waits_for(watch.node));
                    silent.for_each(|watch| self.lost(watch.node));
                    self.sessions.of_gets().renew();
                    break;
                }
                Event::Deadline => self.turn_away(),
                Event::Other => {}
            }
        }
        Ok(gets.answers)
    }

    /// Returns the time at which the client should also ask the next node. `watch` monitors the
    /// node that was asked last, and `asked` is the number of nodes asked so far.
    ///
    /// The client waits for the longest allowed time if it has not measured any latency yet, or if
    /// a large transfer was seen: a second get would only compete with that answer for bandwidth.
    fn end_of_turn(&self, watch: &Watch, asked: usize) -> Instant {
        let longest = self.timeout / ALONE_FOR_ONE_IN;
        if self.usual.mean().is_none() || watch.has_transferred() {
            return watch.began + longest;
        }
        watch.began + longest.min((ALONE_FOR + 2 * self.usual.patience()) * asked as u32)
    }

    /// Asks `node` for the keys that have no result yet.
    fn ask(&mut self, node: SocketAddr, gets: &mut Gets<'_>) -> io::Result<Watch> {
        self.current = node;
        self.poll_members(node)?;
        let mut sent = Batch::with_capacity(gets.missing);
        for (index, key) in gets.keys.iter().enumerate() {
            if !is_result(&gets.answers[index]) {
                let request = self.get_request(key, gets.quorum);
                gets.open.insert(request.id, (node, index));
                let frame = Frame::Request(request);
                self.caller.queue(node, &frame)?;
                sent.push(Outgoing::Frame(frame));
            }
        }
        Ok(self.send_and_watch(node, sent))
    }

    fn take(&mut self, gets: &mut Gets<'_>, id: RequestId, answer: Answer) {
        let Some((node, index)) = gets.open.remove(&id) else { return };
        if is_result(&gets.answers[index]) {
            return;
        }
        (gets.answers[index], self.current) = (Some(answer), node);
        if is_result(&gets.answers[index]) { gets.missing -= 1 } else { self.turn_away() }
    }

    fn get_request(&mut self, key: &Key, quorum: Option<Quorum>) -> Request {
        self.last = self.sessions.of_gets().next_id();
        Request { id: self.last, key: key.clone(), operation: Operation::Get, quorum }
    }
}
