//! The flags for the consistency level of one request.

use dynamo_protocol::ids::Key;
use dynamo_protocol::quorum::level::{Count, Level};
use dynamo_protocol::ring::Ring;
use dynamo_transport::status::Status;

#[derive(clap::Args)]
pub(super) struct ReadLevel {
    /// How many replicas the read waits for: a number, `one`, `quorum`, `all`, `each-quorum` (a
    /// majority of the key's owners in each zone) or `local-quorum` (a majority of its owners in
    /// the zone of --node) [default: R of the cluster]
    #[arg(long, value_name = "LEVEL")]
    r: Option<Count>,
    /// How many of the replicas that answer the read must be owners of the key, not fallbacks
    #[arg(long, value_name = "LEVEL", value_parser = crate::settings::owners)]
    pr: Option<Count>,
}

#[derive(clap::Args)]
pub(super) struct WriteLevel {
    /// How many replicas the write waits for: a number, `one`, `quorum`, `all`, `each-quorum` (a
    /// majority of the key's owners in each zone) or `local-quorum` (a majority of its owners in
    /// the zone of --node) [default: W of the cluster]
    #[arg(long, value_name = "LEVEL")]
    w: Option<Count>,
    /// How many of the replicas that acknowledge the write must be owners of the key, not fallbacks
    #[arg(long, value_name = "LEVEL", value_parser = crate::settings::owners)]
    pw: Option<Count>,
}

impl WriteLevel {
    /// Returns a warning if a `local-quorum` write of `key` waits for only one replica, although
    /// the cluster's W is larger. One lost disk could then lose the write. The function `status`
    /// fetches the layout from the node that coordinated the write.
    pub(super) fn warning(
        &self,
        key: &Key,
        status: impl FnOnce() -> Option<Status>,
    ) -> Option<String> {
        let status = (self.w == Some(Count::LocalQuorum)).then(status)??;
        let members = status.members.as_ref()?;
        let layout = members.membership.current();
        let (ring, w) = (Ring::new(layout), status.replication(layout)?.w);
        let zone = |node| layout.members().iter().find(|it| it.id == node)?.zone.as_ref();
        let demands =
            Level::from(self).demands(ring.preference_list(key).primaries(), members.me.id, zone);
        let is_one = demands.iter().all(|it| {
            it.need == 1 && it.owners.iter().any(|owner| zone(*owner) == zone(members.me.id))
        });
        (is_one && w > 1).then(|| format!(
            "warning: local-quorum is 1 replica of this key in the zone of {}, but W is {w}. One \
             lost disk can lose this write; if your zones are racks, use --w quorum",
            members.me.name
        ))
    }

    /// Returns the consistency level of the read that `--replace` makes before the write. A
    /// `local-quorum` write also reads with `local-quorum`, so that it succeeds while other zones
    /// are unreachable. Any other write reads with the cluster's R.
    pub(super) fn of_replace(&self) -> Level {
        level(self.w.filter(|count| *count == Count::LocalQuorum), None)
    }
}

impl From<&ReadLevel> for Level {
    fn from(flags: &ReadLevel) -> Level {
        level(flags.r, flags.pr)
    }
}

impl From<&WriteLevel> for Level {
    fn from(flags: &WriteLevel) -> Level {
        level(flags.w, flags.pw)
    }
}

fn level(replicas: Option<Count>, owners: Option<Count>) -> Level {
    let owners = owners.filter(|count| *count != Count::Number(0));
    owners.into_iter().fold(replicas.map(Level::from).unwrap_or_default(), Level::with_owners)
}
