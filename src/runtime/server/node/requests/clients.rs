//! Handles the requests of clients, and sends the answers.
//!
//! A client's session id contains the time at which the session began. That time comes from the
//! client's clock, which may be wrong.

use super::repeats::Asker;
use crate::admission::large::{Queued, is_large};
use crate::admission::{Waiting, key_hash};
use crate::metrics::Requests;
use crate::node::Server;
use dynamo_protocol::door::{Input, Timer};
use dynamo_protocol::ids::RequestId;
use dynamo_protocol::message::{Answer, Message, Operation, Refusal, Request, SameLayout};
use dynamo_transport::codec::{Frame, Refused};
use dynamo_transport::uploads::Upload;
use dynamo_transport::{MAX_SESSION_LEAD_MS, last_session_of, session_started_ms};
use std::net::SocketAddr;
use std::time::Duration;

/// Latencies and counts of client requests.
#[derive(Debug, Default)]
pub(crate) struct Served {
    /// Client requests whose answers are ready, but may be sent only after the commit. Each comes
    /// with the network round-trip time to the farthest replica that took part in it.
    answered: Vec<(Waiting, Duration)>,
    /// Metrics of answered requests: gets at index 0, puts at index 1.
    pub(crate) requests: [Requests; 2],
}

impl Server {
    /// Serves a client's request. A large request first waits until admission control lets it in.
    pub(crate) fn request(&mut self, address: SocketAddr, request: Request) {
        let bytes = self.base.admission.large.bytes_of(&request);
        if !is_large(bytes) || self.base.admission.large.has_arrived(request.id, self.base.now.at) {
            return self.serve(address, request, true);
        }
        self.wait_for_admission(Queued {
            address,
            request,
            upload: None,
            bytes,
            since: self.base.began,
        });
    }

    fn wait_for_admission(&mut self, queued: Queued) {
        if let Some(refused) = self.base.admission.large.push(queued) {
            self.end_wait(refused, false);
        }
        self.end_waits();
    }

    /// Queues the large puts that began to arrive in this event-loop iteration. Then admits the
    /// queued requests for which there is room.
    pub(crate) fn admit_large(&mut self) {
        let uploads = self.base.endpoint.uploads.replace(Vec::new()).unwrap_or_default();
        for Upload { from: address, message, head: request, bytes } in uploads {
            let bytes = bytes.max(self.base.admission.large.bytes_of(&request));
            let (upload, since) = (Some(message), self.base.began);
            self.wait_for_admission(Queued { address, request, upload, bytes, since });
        }
        self.end_waits();
    }

    fn end_waits(&mut self) {
        while let Some((queued, is_admitted)) =
            self.base.admission.large.pop(self.base.now.at, self.closing.has_begun())
        {
            self.end_wait(queued, is_admitted);
        }
    }

    fn end_wait(&mut self, Queued { address, request, upload, .. }: Queued, is_admitted: bool) {
        match upload {
            None => self.serve(address, request, is_admitted),
            Some(message) if is_admitted => self.base.endpoint.resume_upload(address, message),
            // Pass the refused put to the core too. The core records the refusal, so that it never
            // applies a duplicate of this put.
            Some(message)
                if self.base.endpoint.refuse_upload(address, message, self.base.now.at) =>
            {
                self.serve(address, request, false);
            }
            Some(_) => {}
        }
    }

    /// Passes a request to the core. If `has_room` is false, the core refuses it as busy. If a
    /// duplicate of a pending request arrives from a different address, the answer goes to the
    /// original address.
    fn serve(&mut self, address: SocketAddr, request: Request, has_room: bool) {
        let id = request.id;
        let is_put = request.operation != Operation::Get;
        if is_put && self.refuses_session(address, id) {
            self.base.admission.large.end(id);
            return;
        }
        if is_put {
            self.repeats.repeat_answer(&mut self.base, id, Asker::Client(address), address);
        } else {
            self.end_answered_get(id);
        }
        let is_allowed = self.base.node.is_pending(id)
            || self.base.admission.begin(id, address, &request.key, is_put, self.base.began);
        // If the members drop all messages of this process (`ignored.rs`), its data never reaches
        // the cluster. So not even its own copy counts towards a quorum.
        let is_cut_off = self.reception.is_ignored(&self.base)
            && self.takes_requests()
            && !self.base.node.is_pending(id);
        if is_cut_off && !is_put {
            self.base.endpoint.counters.count("refused-cut-off");
            return self.reply(
                id,
                Answer::QuorumUnavailable { got: 0, need: self.base.node.settings().r },
            );
        }
        let input = if is_cut_off {
            self.base.endpoint.counters.count("refused-cut-off");
            Input::Overload(request)
        } else if !(has_room && is_allowed)
            || self.closing.has_begun()
            || !self.base.admission.has_room_beside(self.base.node.open_bytes())
            || self.base.endpoint.is_busy(address, is_put)
        {
            self.base.endpoint.counters.count("refused-busy");
            Input::Overload(request)
        } else {
            Input::Client { request, ambient: self.base.ambient() }
        };
        self.step(input);
        if !self.base.node.is_pending(id) {
            self.base.admission.end(id);
            self.base.admission.large.end(id);
        }
    }

    /// Whether the core serves requests. If not, let the core refuse them, as it names the cause.
    fn takes_requests(&self) -> bool {
        self.base.node.is_member()
            && !self.base.node.is_unconfirmed()
            && !self.base.node.is_verifying()
    }

    /// Records the size of the object in a `Replicate` message, for admission control.
    pub(crate) fn watch_size(&mut self, message: &Message) {
        if let Message::SameLayout(SameLayout::Replicate { key, object, .. }) = message {
            self.base.admission.large.learn_size(key_hash(key), object.value_bytes());
        }
    }

    /// Answers a client. If the result of a get does not fit into the send queue, the client gets a
    /// refusal instead.
    pub(crate) fn reply(&mut self, id: RequestId, answer: Answer) {
        let Some(waiting @ Waiting { address, is_put, .. }) = self.base.admission.end(id) else {
            return;
        };
        self.served.requests[usize::from(is_put)].count(&answer);
        self.base.admission.large.answered(id, waiting.key_hash, &answer, self.base.now.at);
        if !matches!(answer, Answer::Refused(_)) {
            self.served.answered.push((waiting, self.base.detector.distances.of_answer(&answer)));
        }
        let is_read = matches!(answer, Answer::Found { .. } | Answer::NotFound { .. });
        let view = self.base.node.view();
        self.notices.notify(&mut self.base, &self.aliases, address);
        let reply = Frame::Reply { id, view, answer };
        let refused = self.base.endpoint.queue(address, &reply, self.base.now.at);
        if refused == Some(Refused::QueueFull) && is_read {
            let answer = Answer::Refused(Refusal::Busy);
            self.base.send_to(address, &Frame::Reply { id, view, answer });
        }
        if is_put {
            self.repeats.answered(id, Asker::Client(address), reply);
        }
    }

    /// Records the latencies of the answers that this event-loop iteration is about to send.
    pub(crate) fn measure_answers(&mut self) {
        for (Waiting { is_put, since, .. }, distance) in self.served.answered.drain(..) {
            let latency = self.base.now.at.saturating_sub(since);
            self.base.admission.answered(latency, distance);
            self.served.requests[usize::from(is_put)].took(latency);
        }
    }

    /// Refuses a put if its session starts more than [`MAX_SESSION_LEAD_MS`] in the future. The
    /// answer tells the client which session ids are accepted.
    ///
    /// A node remembers only the sessions that started latest. Sessions from the future would
    /// therefore push out all other sessions.
    pub(crate) fn refuses_session(&mut self, address: SocketAddr, id: RequestId) -> bool {
        let now_ms = self.base.now.clock_us / 1000;
        let is_refused = session_started_ms(id.client) > now_ms + MAX_SESSION_LEAD_MS;
        if is_refused {
            self.base.endpoint.counters.count("refused-future-session");
            let answer = Answer::OtherSession { after: last_session_of(now_ms) };
            let reply = Frame::Reply { id, view: self.base.node.view(), answer };
            self.base.send_to(address, &reply);
        }
        is_refused
    }

    /// Makes the core accept new client sessions again after the clock was set back.
    ///
    /// A session id contains the session's start time. When the core forgets a session, it also
    /// refuses all sessions that started earlier. If the clock was ahead, the forgotten session's
    /// start time is now in the future. Without this correction, the node would refuse all puts
    /// until that time.
    pub(crate) fn correct_forgotten_sessions(&mut self) {
        let now_ms = self.base.now.clock_us / 1000;
        if self.base.node.forgotten_sessions() > Some(last_session_of(now_ms + MAX_SESSION_LEAD_MS))
        {
            tracing::warn!(
                "{} serves client sessions again that it forgot while its clock was ahead",
                self.base.me.name
            );
            self.step(Input::Clock { latest: last_session_of(now_ms) });
        }
    }

    /// Ends the get `id` if it has been answered, and only waits for late replicas to do read
    /// repair. A client whose answer was lost sends the get again, and the core would ignore that
    /// retry while the first get is still open.
    fn end_answered_get(&mut self, id: RequestId) {
        if self.base.node.is_answered(id) && !self.base.is_replaying() {
            self.base.timers.cancel(Timer::Straggler(id));
            self.step(Input::Timer(Timer::Straggler(id)));
        }
    }
}
