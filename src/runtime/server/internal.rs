//! Functions and types for Dynamo's other crates. They are not part of the public API.

pub use crate::admin::catch_up::AskPages;
pub use crate::node::examine::name_cluster;
pub use crate::node::hosts::{listen, resolve_host};
pub use crate::sources::Sources;

use crate::admin::survey::Survey;
use crate::file::BadFile;
use crate::storage::files::Files;
use crate::storage::{Generation, Log, Opened};
use dynamo_protocol::ids::NodeId;
use dynamo_protocol::settings::BadSetting;
use dynamo_protocol::store::{Record, RecordKey};
use dynamo_protocol::versions::Versioning;
use dynamo_transport::batching::Batching;
use dynamo_transport::codec::{self, Frame, Header, Refused};
use dynamo_transport::status::Status;
use serde::de::DeserializeOwned;
use std::io;
use std::net::SocketAddr;
use std::ops::Bound;
use std::path::Path;

/// Returns whether the socket may send the last datagram from [`crate::Server::next_datagram`] in
/// one batch with other datagrams.
pub fn last_batching_of_node(server: &crate::Server) -> Batching {
    server.endpoint.batching
}

/// Decodes the frames of an unfragmented datagram. Skips the cluster id (stamp), if the datagram
/// has one.
pub fn frames(datagram: &[u8]) -> Result<Vec<Frame>, Refused> {
    let (format, _, piece) = Header::parse_any(datagram)?;
    codec::decode_all(format.split(piece)?.1)
}

/// Returns the address at which a client can reach each member. `status` must be the answer to
/// `Digests::Layout` from the node at `asked`.
pub fn addresses(status: &Status, asked: SocketAddr) -> Vec<(NodeId, SocketAddr)> {
    let (moved, mut all) = (status.moved(asked), Vec::new());
    for member in status.members.iter().flat_map(|it| it.membership.members()) {
        let address = moved.get(&member.id).copied().or(member.address.parse().ok());
        all.extend(address.map(|it| (member.id, it)));
    }
    all
}

/// Parses a TOML file. The tables in `names` become the fields of `Extras`, and the rest of the
/// file becomes a `T`.
pub fn parse_with_extras<T: DeserializeOwned, Extras: DeserializeOwned>(
    file: &Path,
    text: &str,
    names: &[&str],
    check: impl FnOnce(&T) -> Result<(), BadSetting>,
) -> Result<(T, Extras), BadFile> {
    crate::file::parse_with_extras(file, text, names, check)
}

/// Opens the log of a node. Recovery treats an object as damaged if it is not valid under the
/// versioning scheme `versioning`.
pub fn open_log<F: Files>(
    files: F,
    answered: Option<(Generation, u64)>,
    versioning: Option<Versioning>,
) -> io::Result<Opened<F>> {
    Log::open_as(files, answered, versioning)
}

/// Returns the names of the unreadable records that recovery has found. An entry is `None` if the
/// record's name is unreadable too.
pub fn damaged_records(log: &Log<impl Files>) -> &[Option<RecordKey>] {
    log.damaged_records()
}

/// Iterates over the readable records of a damaged log, which a repair copies to a new log.
pub fn salvage(log: &Log<impl Files>) -> impl Iterator<Item = io::Result<(RecordKey, Record)>> {
    log.salvage()
}

/// Copies to `out` the damaged bytes that [`Log::patch`] would overwrite or remove.
pub fn save_damaged(log: &Log<impl Files>, out: &mut impl io::Write) -> io::Result<()> {
    log.save_damaged(out)
}

/// Returns the first record name in the range that starts at `from`, using only the in-memory
/// index. If `horizon_of` is given, may skip records that were created after the last call of
/// `fix_horizon` for that node.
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

/// Does one step of the key-by-key comparison of the ranges that differ in `survey`. The survey
/// uses the result in its next polling round. Returns `Some(false)` if this round has no more work,
/// and `None` if a node has given no usable answer.
pub fn compare_keys(survey: &mut Survey, is_deep: bool, ask: &mut AskPages<'_>) -> Option<bool> {
    survey.compare_keys(is_deep, ask)
}

/// Whether the node is a former member that does not deliver its hints, because the addresses in
/// its configuration file contradict the layout. The node logs a warning about that file.
pub fn withholds_hints(server: &crate::Server) -> bool {
    server.withholds_hints()
}
