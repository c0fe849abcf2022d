//! The state of the simulated clients: their sessions, their pending requests, and the results that
//! they remember for each key.

use crate::base::queue::Time;
use crate::parts::load::Task;
use crate::parts::places::NO_CLIENT;
use crate::parts::secrets::{secrets, seed_of};
use dynamo_properties::history::{Begun, Write};
use dynamo_protocol::ids::{ClientId, RequestId};
use dynamo_protocol::message::Answer;
use dynamo_protocol::versions::Context;
use dynamo_transport::encryption::{Encryption, Role};
use dynamo_transport::endpoint::{Endpoint, QUEUE_BYTES};
use std::collections::BTreeMap;
use std::ops::Range;

#[derive(Default)]
pub(crate) struct Clients {
    pub(crate) all: Vec<Client>,
    is_sealed: bool,
    /// The client of each session. Sessions are numbered from 1.
    sessions: Vec<u32>,
    /// The idle clients. With a fixed request rate, they wait until the next request is due. With
    /// the setting `batches`, they wait until all other clients are idle too.
    pub(crate) idle: Vec<u32>,
    /// Clients with a number below this one have stopped permanently.
    pub(crate) retired: u32,
    /// The endpoint for requests that belong to no simulated client, such as those of the web
    /// page's user. They have the client number [`NO_CLIENT`].
    console: Line,
    /// The answers to the requests that were sent through `console`.
    pub(crate) by_hand: Vec<(RequestId, Answer, Time)>,
    /// A log of all finished requests; `None` if this run keeps no such log.
    pub(crate) finished: Option<Vec<Finished>>,
}

#[derive(Debug, Default)]
pub(crate) struct Client {
    line: Line,
    session: u64,
    asked: u64,
    pub(crate) waiting: Option<Waiting>,
    pub(crate) memory: BTreeMap<u32, Memory>,
}

#[derive(Debug)]
pub(crate) struct Waiting {
    pub(crate) id: RequestId,
    pub(crate) key: u32,
    pub(crate) task: Task,
    pub(crate) called: Time,
    /// The time of the last acknowledgement of a write to this key before this request was sent.
    pub(crate) acknowledged: Option<Time>,
    pub(crate) asks: Asks,
}

#[derive(Debug)]
pub(crate) enum Asks {
    Get(Begun),
    Put(Write),
}

#[derive(Debug, Default)]
pub(crate) struct Memory {
    /// The context of the session's latest read, and the writes that the read returned. Cleared
    /// when the session uses the context for a write.
    pub(crate) context: Option<(Context, Vec<Write>)>,
    /// Whether the session has read the key, and has not written it since. Otherwise a delete reads
    /// first, as `ClientStore::delete` does.
    pub(crate) is_just_read: bool,
    pub(crate) read: Vec<Write>,
    /// The session's own acknowledged writes that its latest read has seen. A read sees a write if
    /// it returns that write, or a newer write that replaced it. The session's other acknowledged
    /// writes are in `own`.
    pub(crate) read_own: Vec<Write>,
    pub(crate) own: Vec<Write>,
}

/// A simulated client's network endpoint.
#[derive(Debug)]
pub(crate) struct Line {
    pub(crate) endpoint: Endpoint,
    /// The time of the scheduled wake-up that sends further pieces of a large request.
    pub(crate) woken: Option<Time>,
}

impl Default for Line {
    fn default() -> Line {
        Line { endpoint: Endpoint::new(0, QUEUE_BYTES), woken: None }
    }
}

/// A finished request of a client.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Finished {
    /// When the request was sent, in simulated milliseconds.
    pub at_ms: f64,
    /// The request's latency, in simulated milliseconds.
    pub took_ms: f64,
    /// The number of the request's key.
    pub key: u32,
    /// True for a get, and false for a put or a delete.
    pub is_get: bool,
    /// The result, such as `puts-stored` or `timed-out`.
    pub result: &'static str,
}

impl Clients {
    pub(crate) fn new(count: u32, is_sealed: bool) -> Clients {
        let mut clients = Clients { is_sealed, ..Clients::default() };
        clients.replace_all(count);
        clients
    }

    /// Retires all clients, and adds `count` new ones. Returns their numbers.
    pub(crate) fn replace_all(&mut self, count: u32) -> Range<u32> {
        self.retired = self.all.len() as u32;
        self.all.extend((0..count).map(|_| Client::default()));
        self.retired..self.retired + count
    }

    pub(crate) fn line(&mut self, client: u32) -> &mut Line {
        let line = match client {
            NO_CLIENT => &mut self.console,
            client => &mut self.all[client as usize].line,
        };
        if self.is_sealed && line.endpoint.encryption.is_none() {
            let me = !u64::from(client);
            line.endpoint.encryption =
                Some(Box::new(Encryption::new(secrets(&[Role::Client]), me, seed_of(me, 0))));
        }
        line
    }

    /// The id of the newest session.
    pub(crate) fn latest_session(&self) -> ClientId {
        ClientId(self.sessions.len() as u64)
    }

    /// Returns a new session id, whose answers go to `client`.
    pub(crate) fn open_session(&mut self, client: u32) -> ClientId {
        self.sessions.push(client);
        self.latest_session()
    }

    /// Starts a new session for `client`. The client forgets what it has read and written, and
    /// keeps only its network endpoint.
    pub(crate) fn begin_session(&mut self, client: u32) {
        let ClientId(session) = self.open_session(client);
        let asking = &mut self.all[client as usize];
        let line = std::mem::take(&mut asking.line);
        *asking = Client { line, session, ..Client::default() };
    }

    /// Returns the id for the next request of `client`.
    pub(crate) fn next_id(&mut self, client: u32) -> RequestId {
        if self.all[client as usize].session == 0 {
            self.begin_session(client);
        }
        let asking = &mut self.all[client as usize];
        asking.asked += 1;
        RequestId { client: ClientId(asking.session), sequence: asking.asked }
    }

    /// Returns the number of the client that has sent request `id`, or `NO_CLIENT` if the session
    /// is unknown. Sessions are numbered from 1.
    pub(crate) fn client_of(&self, id: RequestId) -> u32 {
        *self.sessions.get(id.client.0.wrapping_sub(1) as usize).unwrap_or(&NO_CLIENT)
    }

    /// Ends the request `id` with `result`. Returns the number of its client, and the client's
    /// record of the request. Returns `None` if the request has already ended.
    pub(crate) fn finish(
        &mut self,
        id: RequestId,
        result: &'static str,
        now: Time,
    ) -> Option<(u32, Waiting)> {
        let client = self.client_of(id);
        let waiting = self.all[client as usize].waiting.take_if(|waiting| waiting.id == id)?;
        if let Some(finished) = &mut self.finished {
            let (at_ms, is_get) = (waiting.called.ms(), matches!(waiting.asks, Asks::Get(_)));
            finished.push(Finished {
                at_ms,
                took_ms: now.ms() - at_ms,
                key: waiting.key,
                is_get,
                result,
            });
        }
        Some((client, waiting))
    }

    pub(crate) fn are_waiting(&self) -> bool {
        self.all.iter().any(|client| client.waiting.is_some())
    }
}
