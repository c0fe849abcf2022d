//! For Dynamo's other crates. Nothing here is offered to users.

pub use crate::admin::catch_up::AskPages;
pub use crate::node::examine::name_cluster;
pub use crate::node::hosts::{listen, resolve_host};
pub use crate::round_trip::RoundTrip;
pub use crate::sources::Sources;
pub use crate::wire::alias::{PingFor, is_same_node};
pub use crate::wire::batching::Batching;
pub use crate::wire::cluster::Cluster;
pub use crate::wire::inquiry::Horizons;
pub use crate::wire::notice::Notice;
pub use crate::wire::uploads::PutBody;

use crate::admin::survey::Survey;
use crate::file::BadFile;
use crate::log::{Generation, Log, Opened, files::Files};
use crate::wire::codec::{self, Frame, Header, Refused};
use crate::wire::endpoint::Endpoint;
use crate::wire::status::Status;
use dynamo_protocol::ids::{NodeId, RequestId};
use dynamo_protocol::membership::LayoutHash;
use dynamo_protocol::settings::BadSetting;
use dynamo_protocol::store::{Record, RecordKey};
use dynamo_protocol::versions::Versioning;
use serde::de::DeserializeOwned;
use std::io;
use std::net::SocketAddr;
use std::ops::Bound;
use std::path::Path;
use std::time::Duration;

/// Makes the endpoint talk only to `cluster`. `None` means the first that answers.
pub fn bind(endpoint: &mut Endpoint, cluster: Option<LayoutHash>) {
    endpoint.bind(cluster);
}

pub fn cluster(endpoint: &Endpoint) -> Option<LayoutHash> {
    endpoint.cluster()
}

/// Whether another cluster was the last to answer at `address`.
pub fn is_foreign(endpoint: &Endpoint, address: SocketAddr) -> bool {
    endpoint.is_foreign(address)
}

/// How the datagram that [`Endpoint::next`] has last returned may be sent.
pub fn last_batching(endpoint: &Endpoint) -> Batching {
    endpoint.batching
}

/// How the datagram that [`crate::Shell::next_datagram`] has last returned may be sent.
pub fn last_batching_of_node(shell: &crate::Shell) -> Batching {
    shell.endpoint.batching
}

/// Like [`Endpoint::queue`], for a put that is already encoded.
pub fn queue_put(
    endpoint: &mut Endpoint,
    to: SocketAddr,
    id: RequestId,
    body: &PutBody,
    now: Duration,
) -> Option<Refused> {
    endpoint.queue_put(to, id, body, now)
}

/// The whole frames in a datagram, with or without a stamp.
pub fn frames(datagram: &[u8]) -> Result<Vec<Frame>, Refused> {
    let (format, _, piece) = Header::parse_any(datagram)?;
    codec::decode_all(format.split(piece)?.1)
}

/// Where a client finds each member. `status` answers `Digests::Layout`, and comes from `asked`.
pub fn addresses(status: &Status, asked: SocketAddr) -> Vec<(NodeId, SocketAddr)> {
    let (moved, mut all) = (status.moved(asked), Vec::new());
    for member in status.members.iter().flat_map(|it| it.membership.members()) {
        let address = moved.get(&member.id).copied().or(member.address.parse().ok());
        all.extend(address.map(|it| (member.id, it)));
    }
    all
}

/// Parses a TOML file, and reads the tables `names` apart from the rest, as the fields of `Extras`.
pub fn parse_with_extras<T: DeserializeOwned, Extras: DeserializeOwned>(
    file: &Path,
    text: &str,
    names: &[&str],
    check: impl FnOnce(&T) -> Result<(), BadSetting>,
) -> Result<(T, Extras), BadFile> {
    crate::file::parse_with_extras(file, text, names, check)
}

/// Opens the log of a node. An object that `versioning` does not admit is damage.
pub fn open_log<F: Files>(
    files: F,
    answered: Option<(Generation, u64)>,
    versioning: Option<Versioning>,
) -> io::Result<Opened<F>> {
    Log::open_as(files, answered, versioning)
}

/// The unreadable records that recovery has found; `None` if the name is unreadable too.
pub fn damaged_records(log: &Log<impl Files>) -> &[Option<RecordKey>] {
    log.damaged_records()
}

/// The records that a repair must copy.
pub fn salvage(log: &Log<impl Files>) -> impl Iterator<Item = io::Result<(RecordKey, Record)>> {
    log.salvage()
}

/// Copies the bytes that [`Log::patch`] would destroy to `out`.
pub fn save_damaged(log: &Log<impl Files>, out: &mut impl io::Write) -> io::Result<()> {
    log.save_damaged(out)
}

/// The first name within `from`. May pass over names beyond a reader's horizon. Reads no file.
pub fn first_name(
    log: &Log<impl Files>,
    from: Bound<&RecordKey>,
    horizon_of: Option<NodeId>,
) -> Option<RecordKey> {
    log.first_name(from, horizon_of)
}

pub fn fix_horizon(log: &mut Log<impl Files>, reader: NodeId) {
    log.fix_horizon(reader);
}

/// Makes one inquiry about the ranges that differ in `survey`. The result counts in its next round.
/// Returns false if this round has no more work, and `None` if a node has given no usable answer.
pub fn compare_keys(survey: &mut Survey, is_deep: bool, ask: &mut AskPages<'_>) -> Option<bool> {
    survey.compare_keys(is_deep, ask)
}

/// Whether the node is a former member that warns of a stale file.
pub fn withholds_hints(shell: &crate::Shell) -> bool {
    shell.withholds_hints()
}
