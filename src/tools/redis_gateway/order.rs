//! Decides which sibling `GET` shows.
//!
//! Request ids sort by the start of their session, so they do not tell which put was later. A new
//! session for each put would fix that, but would overflow the nodes' session tables. So a gateway
//! uses a *timestamp*, in microseconds since 1970, as the sequence number of a put.
//!
//! A new put gets a higher request id and a higher timestamp than every sibling that the gateway
//! has read. So clocks decide only between puts that did not see each other.
//!
//! Only `SET` and `DEL` write timestamps. Redis clients expect the last writer to win, but other
//! clients expect to see every sibling. So `GET` ignores all timestamped siblings but the latest,
//! and reports a conflict if the remaining siblings have different values.

use crate::writes::SLOW;
use dynamo_client::values_among;
use dynamo_client::wire::now_us;
use dynamo_protocol::ids::{ClientId, RequestId, Value};
use dynamo_protocol::versions::Written;
use std::ops::Range;

/// The range of sequence numbers that are taken as timestamps: the years 2005 to 2255 in
/// microseconds. Clients other than gateways count from 1, so their numbers are far lower.
const TIMESTAMPS: Range<u64> = 1 << 50..1 << 53;

/// The time at which a write began.
#[derive(Clone, Copy)]
pub(crate) struct Timestamp(u64);

impl Timestamp {
    pub(crate) fn now() -> Timestamp {
        Timestamp(now_us())
    }

    /// Returns a request id to add to `Put::after`. The put's sequence number must then exceed this
    /// timestamp, which is how a put gets its timestamp.
    pub(crate) fn as_bound(self) -> RequestId {
        RequestId { client: ClientId(0), sequence: self.0 }
    }

    /// Whether `sibling` is a newer write, which began at least `SLOW` after this write. The client
    /// may then have given up on this write and sent the newer one. A timestamp in the future does
    /// not count.
    pub(crate) fn is_overtaken_by(self, sibling: &Written) -> bool {
        (self.0 + SLOW.as_micros() as u64..=now_us()).contains(&sibling.by.sequence)
    }
}

/// Whether the write's sequence number is a timestamp, which means that the write comes from `SET`
/// or `DEL`. Client id 0 is excluded: `dynamo import` uses it for values without a context, and
/// gives them random sequence numbers that could look like timestamps.
fn has_timestamp(written: &Written) -> bool {
    written.by.client != ClientId(0) && TIMESTAMPS.contains(&written.by.sequence)
}

/// Returns the request ids of the values that do not come from `SET`.
pub(crate) fn foreign_values(siblings: &[Written]) -> impl Iterator<Item = RequestId> {
    let is_foreign = |written: &&Written| written.value.is_some() && !has_timestamp(written);
    siblings.iter().filter(is_foreign).map(|written| written.by)
}

/// Returns the sibling with the highest timestamp. The highest request id decides if timestamps are
/// equal, or if no sibling has one.
pub(crate) fn latest<'a>(siblings: impl IntoIterator<Item = &'a Written>) -> Option<&'a Written> {
    let rank =
        |written: &&Written| (has_timestamp(written).then_some(written.by.sequence), written.by);
    siblings.into_iter().max_by_key(rank)
}

/// What a Redis client sees of a key.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Shown<'a> {
    Missing,
    Value(&'a Value),
    /// The values differ, and at least one does not come from `SET`. A client that saw
    /// only one of them would destroy the others with its next `SET`.
    Conflict,
}

impl<'a> Shown<'a> {
    pub(crate) fn of(siblings: impl IntoIterator<Item = &'a Written>) -> Shown<'a> {
        let (timed, others): (Vec<_>, Vec<_>) =
            siblings.into_iter().partition(|written| has_timestamp(written));
        match values_among(others.into_iter().chain(latest(timed))).as_slice() {
            [] => Shown::Missing,
            [first, rest @ ..] if rest.iter().all(|value| value == first) => Shown::Value(first),
            _ => Shown::Conflict,
        }
    }

    pub(crate) fn exists(&self) -> bool {
        *self != Shown::Missing
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn written(client: u64, sequence: u64, value: Option<&str>) -> Written {
        Written {
            by: RequestId { client: ClientId(client), sequence },
            value: value.map(Value::from),
        }
    }

    #[test]
    fn timestamps_decide_only_among_the_writes_of_set_and_del() {
        let (now, a) = (now_us(), Value::from("a"));
        let set = written(2, now + 1, Some("a"));
        let cases = [
            (written(3, now, Some("b")), Shown::Value(&a)),
            (written(1, now + 2, None), Shown::Missing),
            (written(3, 1, Some("a")), Shown::Value(&a)),
            (written(1, 1, Some("b")), Shown::Conflict),
            (written(3, 1, None), Shown::Value(&a)),
            (written(0, now, Some("imported")), Shown::Conflict),
        ];
        for (other, expected) in cases {
            assert_eq!(Shown::of([&set, &other]), expected, "{other:?}");
        }
    }
}
