//! Decides which sibling `GET` shows.
//!
//! Request ids sort by the start of their session, so they do not tell which put was later. A new
//! session for each put would fix that, but would overflow the nodes' session tables. So a gateway
//! uses a *timestamp*, in microseconds since 1970, as the sequence number of a put.
//!
//! A new put gets a higher request id and a higher timestamp than every sibling that the gateway
//! has read. So clocks decide only between puts that did not see each other.

use crate::writes::SLOW;
use dynamo_client::wire::now_us;
use dynamo_protocol::ids::{ClientId, RequestId};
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

/// Returns the sibling that `GET` shows, normally the one with the highest timestamp. If the
/// sibling with the highest request id has no timestamp, that sibling wins instead. It may come
/// from a gateway of an earlier release, which orders its puts by id alone.
pub(crate) fn latest<'a>(siblings: impl IntoIterator<Item = &'a Written>) -> Option<&'a Written> {
    let timestamp = |it: &Written| Some(it.by.sequence).filter(|it| TIMESTAMPS.contains(it));
    let pairs = siblings.into_iter().map(|it| (it, it));
    let (by_id, by_time) = pairs.reduce(|(by_id, by_time), (next, _)| {
        (
            std::cmp::max_by_key(by_id, next, |it| it.by),
            std::cmp::max_by_key(by_time, next, |it| (timestamp(it), it.by)),
        )
    })?;
    Some(if timestamp(by_id).is_some() { by_time } else { by_id })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn timestamps_decide_unless_the_highest_id_has_none() {
        let winner = |ids: &[(u64, u64)]| {
            let written = |&(client, sequence)| Written {
                by: RequestId { client: ClientId(client), sequence },
                value: None,
            };
            latest(&Vec::from_iter(ids.iter().map(written))).unwrap().by.client.0
        };
        let now = now_us();
        assert_eq!(winner(&[(1, 900), (2, 1)]), 2);
        assert_eq!(winner(&[(1, now), (2, 1)]), 2);
        assert_eq!(winner(&[(1, u64::MAX), (2, now + 1), (3, now)]), 2);
    }
}
