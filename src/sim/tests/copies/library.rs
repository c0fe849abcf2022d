//! The book and the routing of the client library, without sockets. The client puts new keys, one at
//! a time.

use dynamo_client::internal::{Answers, Book, Identity, Routing};
use dynamo_protocol::ids::{ClientId, Key, RequestId, Value};
use dynamo_protocol::message::{Answer, Operation, Request};
use dynamo_shell::internal;
use dynamo_shell::node::Now;
use dynamo_shell::wire::codec::Frame;
use dynamo_shell::wire::endpoint::Endpoint;
use dynamo_shell::wire::status::Digests;
use std::net::SocketAddr;
use std::time::{Duration, Instant};

const THINK: Duration = Duration::from_millis(40);
const TIMEOUT: Duration = Duration::from_millis(500);
const UPDATE_BOOK_EVERY: Duration = Duration::from_secs(3);

/// The nonces of the two kinds of status request.
const FOR_BOOK: u64 = 1;
const FOR_ROUTING: u64 = 2;

pub(super) struct Library {
    book: Book,
    answers: Answers,
    next_update: Duration,
    pub(super) routing: Routing,
    /// Stands for the start of the simulation.
    epoch: Instant,
    /// The node that the client waits for, and the request. A poll for the layout has no id.
    open: Option<(SocketAddr, Option<RequestId>)>,
    /// When the open request times out, or the next one begins.
    due: Duration,
    /// The keys of the acknowledged puts.
    pub(super) stored: Vec<Key>,
}

fn key_of(id: RequestId) -> Key {
    Key(id.client.0.to_be_bytes().into())
}

fn examine(nonce: u64) -> Frame {
    Frame::Examine { nonce, digests: Digests::Layout }
}

impl Library {
    pub(super) fn new(given: Vec<SocketAddr>) -> Library {
        let epoch = Instant::now();
        Library {
            book: Book::new(&given, None),
            answers: Answers::new(),
            next_update: Duration::ZERO,
            routing: Routing::new(epoch),
            epoch,
            open: None,
            due: Duration::ZERO,
            stored: Vec::new(),
        }
    }

    pub(super) fn receive(&mut self, from: SocketAddr, frame: Frame, now: Duration) {
        match frame {
            Frame::Examined { nonce: FOR_BOOK, status } => {
                self.answers.extend(Identity::of(from, &status).map(|it| (from, it)));
                return;
            }
            Frame::Examined { status, .. } if self.open == Some((from, None)) => {
                self.routing.polled(Some((from, &status)), self.epoch + now);
            }
            Frame::Reply { id, view, answer } if self.open == Some((from, Some(id))) => {
                self.routing.compare(from, view, self.epoch + now);
                if matches!(answer, Answer::Stored { .. }) {
                    self.stored.push(key_of(id));
                }
            }
            _ => return,
        }
        self.routing.heard(from);
        (self.open, self.due) = (None, now + THINK);
    }

    /// Sends what is due. `random` chooses among nodes.
    pub(super) fn work(&mut self, endpoint: &mut Endpoint, now: Now, random: usize) {
        if now.at >= self.next_update {
            self.update_book(endpoint, now.at);
        }
        if now.at < self.due {
            return;
        }
        let (instant, others) = (self.epoch + now.at, self.book.nodes(0));
        if let Some((node, request)) = self.open.take() {
            self.routing.silent(node, instant);
            if request.is_none() {
                self.routing.polled(None, instant);
            }
        }
        self.due = now.at + TIMEOUT;
        if let Some(node) = self.routing.next_poll(&others, instant, |count| random % count) {
            self.open = Some((node, None));
            endpoint.queue(node, &examine(FOR_ROUTING), now.at);
            return;
        }
        let id = RequestId { client: ClientId(now.clock_us), sequence: 1 };
        let order = self.routing.order(&key_of(id), true, &others, instant);
        // The library fails over to any of these nodes, so some puts begin further down.
        let node = order[if random.is_multiple_of(4) { random / 4 % order.len() } else { 0 }];
        let operation = Operation::Put { context: None, value: Some(Value::from("v")) };
        let request = Request { id, key: key_of(id), operation, quorum: None };
        self.open = Some((node, Some(id)));
        endpoint.queue(node, &Frame::Request(request), now.at);
    }

    fn update_book(&mut self, endpoint: &mut Endpoint, now: Duration) {
        self.book.update_given(&std::mem::take(&mut self.answers));
        if let Some(cluster) = self.book.cluster() {
            internal::bind(endpoint, Some(cluster));
        }
        for node in self.book.given() {
            endpoint.queue(node, &examine(FOR_BOOK), now);
        }
        self.next_update = now + UPDATE_BOOK_EVERY;
    }
}
