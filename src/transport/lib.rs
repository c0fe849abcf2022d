//! The transport between nodes and clients: frames, fragments, encryption and congestion control.
//! No module here has a socket or a clock.
//!
//! | module | purpose |
//! |---|---|
//! | [`codec`], `header` | encodes frames and datagrams |
//! | [`endpoint`] | turns frames into datagrams and back, and limits the queues |
//! | [`transfers`], `receiver` | sends frames larger than a datagram, and repeats lost pieces |
//! | [`fragments`] | reassembles such large frames |
//! | `traffic` | classifies large frames as requests, batches or repairs |
//! | `uploads` | encodes a large put once, and recognises it early for admission control |
//! | `window` | congestion control |
//! | `batching` | decides which datagrams may share a system call |
//! | [`encryption`] | encrypts and authenticates datagrams |
//! | [`status`], [`scan`] | the content of a status answer, and of a page of keys |
//! | `notice` | a node's warnings to a client, which are sent with a pong or a reply |
//! | `alias` | a node's second id, which changes when the node may have forgotten puts |
//! | `inquiry` | requests that scan keys or compare replicas, and may omit new records |
//! | `cluster` | reads from a status answer which cluster the node belongs to |
//! | `counters` | named counts of the events of a node |
//! | `round_trip` | estimates when an answer is late |
//! | `leg` | the four legs of a request, each of which can have its own latency |
//! | `recent` | counts the bytes of the most recent period, to estimate a capacity |
//! | `moment` | points in time |

pub mod alias;
pub mod batching;
pub mod cluster;
pub mod codec;
pub mod counters;
pub mod encryption;
pub mod endpoint;
pub mod fragments;
mod header;
pub mod inquiry;
pub mod leg;
pub mod moment;
pub mod notice;
mod receiver;
pub mod recent;
pub mod round_trip;
pub mod scan;
pub mod status;
pub mod traffic;
pub mod transfers;
pub mod uploads;
mod window;

use dynamo_protocol::ids::{ClientId, NodeId};
use dynamo_protocol::membership::Membership;

/// The number of random bits at the end of a client session's id. The bits before them are the time
/// at which the session began, in milliseconds since 1970.
pub const SESSION_RANDOM_BITS: u32 = 22;

/// How far a client's clock may be ahead of a node's clock, in milliseconds. A node refuses a
/// session whose start time is further in the future.
///
/// A session that the node once accepted may later exceed this limit. That shows that the node's
/// own clock was set back.
pub const MAX_SESSION_LEAD_MS: u64 = 15_000;

/// When a client session began, by the client's clock, in milliseconds since 1970.
pub fn session_started_ms(client: ClientId) -> u64 {
    client.0 >> SESSION_RANDOM_BITS
}

/// Returns the highest possible id of a session that begins at `ms`, in milliseconds since 1970.
pub fn last_session_of(ms: u64) -> ClientId {
    ClientId(((ms + 1) << SESSION_RANDOM_BITS) - 1)
}

/// Returns the name of `node`, or its id if no layout in `membership` lists the node.
pub fn name_of(membership: &Membership, node: NodeId) -> String {
    let member = membership.members().find(|member| member.id == node);
    member.map_or_else(|| node.to_string(), |member| member.name.clone())
}
