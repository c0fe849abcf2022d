//! Checks two guarantees of the client library: a put is applied at most once, and a put that the
//! library reports as "not applied" is never applied.
//!
//! The library may send one put under several request ids, and may repeat each id. Each id is an
//! *attempt*. The history checker learns the attempts from the datagrams that the clients send, and
//! not from the library, which is the code under test.
//!
//! If the same attempt is applied twice, the two versions differ only in their dots. So without
//! dotted version vectors, this check detects a second application only if it has a different
//! request id.

use dynamo_properties::history::Write;
use dynamo_protocol::ids::RequestId;
use dynamo_protocol::versions::Dot;
use std::collections::HashMap;

/// What a put writes: the number of its key, and the hash of its value (`None` for a delete).
pub(crate) type Content = (u32, Option<u64>);

/// Tracks the request ids under which the library has sent each put, and what became of the put.
///
/// Never iterate over these maps: their order is random, and runs must be deterministic.
#[derive(Debug, Default)]
pub(crate) struct Attempts {
    /// For each key and value, the latest write with this content that the application has passed
    /// to the library.
    called: HashMap<Content, Write>,
    /// For each request id that the library has sent, the write that it belongs to, and its key and
    /// value.
    sent: HashMap<RequestId, (Write, Content)>,
    fates: HashMap<Write, Fate>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Fate {
    /// A disk has stored the write under this request id. The dot is `None` unless the cluster uses
    /// dotted version vectors.
    Applied(RequestId, Option<Dot>),
    /// The library has reported the write as not applied.
    Refused,
}

/// A violation of the client library's guarantees for a put.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Breach {
    /// One put has created two versions. The fields are the request ids of these versions, which
    /// may be equal.
    AppliedTwice(RequestId, RequestId),
    /// A put was stored under this request id, although the library reports it as not applied.
    RefusedButApplied(RequestId),
}

impl Attempts {
    pub(crate) fn is_empty(&self) -> bool {
        self.sent.is_empty()
    }

    /// Records that the application passes `write`, with this key and value, to the client library.
    pub(crate) fn called(&mut self, write: Write, content: Content) {
        self.called.insert(content, write);
    }

    /// Records that the library has sent a put with this `content` under `id`, and links the id to
    /// the application's write. An id that is used again keeps its first write. If the application
    /// has asked for no such put, the id stays unknown, and the history checker reports any version
    /// with it.
    pub(crate) fn sent(&mut self, id: RequestId, content: Content) {
        if let Some(write) = self.called.get(&content) {
            self.sent.entry(id).or_insert((*write, content));
        }
    }

    /// Returns the write that was sent under `id` with this content.
    pub(crate) fn write(&self, id: RequestId, content: Content) -> Option<Write> {
        let (write, sent) = self.sent.get(&id)?;
        (*sent == content).then_some(*write)
    }

    /// Records that the library reports `write` as not applied. Returns a violation if a disk has
    /// already stored the write.
    pub(crate) fn refused(&mut self, write: Write) -> Option<Breach> {
        match self.fates.insert(write, Fate::Refused) {
            Some(Fate::Applied(id, _)) => Some(Breach::RefusedButApplied(id)),
            Some(Fate::Refused) | None => None,
        }
    }

    /// Records that a disk stores a version with the request id `id`. Returns a violation if the
    /// same put already has a different version, or was reported as not applied.
    pub(crate) fn stored(&mut self, id: RequestId, dot: Option<Dot>) -> Option<Breach> {
        let (write, _) = self.sent.get(&id)?;
        match *self.fates.entry(*write).or_insert(Fate::Applied(id, dot)) {
            Fate::Applied(first, first_dot) if (first, first_dot) == (id, dot) => None,
            Fate::Applied(first, _) => Some(Breach::AppliedTwice(first, id)),
            Fate::Refused => Some(Breach::RefusedButApplied(id)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use dynamo_protocol::ids::{ClientId, NodeId};
    use dynamo_protocol::versions::{Actor, Epoch, Incarnation};

    const CONTENT: Content = (0, Some(7));

    fn id(sequence: u64) -> RequestId {
        RequestId { client: ClientId(1), sequence }
    }

    fn dot(counter: u64) -> Option<Dot> {
        let actor = Actor { node: NodeId(0), incarnation: Incarnation(1), epoch: Epoch(1) };
        Some(Dot { actor, counter })
    }

    /// Returns an `Attempts` in which write number 0 was sent twice, under the request ids 1 and 2.
    fn sent_twice() -> Attempts {
        let mut attempts = Attempts::default();
        attempts.called(0, CONTENT);
        attempts.sent(id(1), CONTENT);
        attempts.sent(id(2), CONTENT);
        attempts
    }

    #[test]
    fn a_second_id_or_a_second_dot_is_a_second_application() {
        let mut attempts = sent_twice();
        assert_eq!(attempts.stored(id(1), dot(1)), None);
        assert_eq!(attempts.stored(id(1), dot(1)), None, "a replica stores the same version");
        assert_eq!(attempts.stored(id(1), dot(2)), Some(Breach::AppliedTwice(id(1), id(1))));
        assert_eq!(attempts.stored(id(2), dot(1)), Some(Breach::AppliedTwice(id(1), id(2))));
    }

    #[test]
    fn a_refusal_is_false_before_and_after_the_application() {
        let (mut early, mut late) = (sent_twice(), sent_twice());
        assert_eq!(early.refused(0), None);
        assert_eq!(early.stored(id(2), None), Some(Breach::RefusedButApplied(id(2))));
        assert_eq!(late.stored(id(2), None), None);
        assert_eq!(late.refused(0), Some(Breach::RefusedButApplied(id(2))));
    }

    #[test]
    fn an_attempt_counts_only_with_the_content_that_a_user_has_passed() {
        let (mut attempts, other) = (sent_twice(), (0, Some(8)));
        attempts.sent(id(3), other);
        assert_eq!(attempts.write(id(2), CONTENT), Some(0));
        assert_eq!([attempts.write(id(2), other), attempts.write(id(3), other)], [None, None]);
    }
}
