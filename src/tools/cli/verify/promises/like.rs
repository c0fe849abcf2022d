//! `dynamo promises --like`: the settings of other stores, and how those stores differ from ours.

use crate::verify::columns::paragraph;
use clap::ValueEnum;
use dynamo_models::analyses::promises::{Deletes, Promise, Removal};
use dynamo_models::scenario::Cluster;
use dynamo_protocol::settings::{DurabilityMode, Quorum, ReadRepair, Settings};
use dynamo_protocol::versions::Versioning;

/// Another database whose settings `--like` can translate into this project's settings.
#[derive(Clone, Copy, ValueEnum)]
pub(super) enum Like {
    /// Cassandra with QUORUM for reads and writes
    CassandraQuorum,
    /// Cassandra with ONE for reads and writes
    CassandraOne,
    /// Riak KV with a newly created bucket type, which keeps siblings
    Riak,
}

const CASSANDRA: &[&str] = &[
    "By default it acknowledges a write before it syncs (commitlog_sync: periodic), so this preset has --durability \
     buffered. A crash here is a power cut or a crash of the machine. For commitlog_sync: batch, add --durability durable.",
    "Its client or first coordinator stamps a write. Ours stamps a forwarded put when it arrives. So this preset leaves \
     forwarded puts out. For our store with more than N nodes, ask without --like.",
    "It takes a clock as it is. Our coordinator raises a stamp above its own copy and above what the client has read, \
     so with skewed clocks a later write can lose there and win here.",
    "A read repairs only the replicas that it asked, and none at ONE. So this preset has blocking read repair only if R \
     is a majority. Ours then waits for N-R+1 copies, and Cassandra for R.",
    "Its coordinators keep hints for owners that are down, so replicas stay different less often than shown here.",
    "A node that has lost its disk copies each range from one replica, which may be stale. Ours copies from all, so a \
     lost disk can break there what holds here.",
];

const RIAK: &[&str] = &[
    "This preset is a newly created bucket type. The type `default` has allow_mult = false, and keeps only one of two \
     concurrent writes.",
    "By default it acknowledges a write before it syncs (Bitcask's sync_strategy = none), so this preset has \
     --durability buffered. A crash here is a power cut or a crash of the machine. For o_sync, add --durability durable.",
    "A node that has lost its disk answers reads at once, and its \"not found\" counts towards R (notfound_ok). Ours \
     first copies from all other owners, so a lost disk can break there what holds here.",
    "Its W counts vnodes, which may share a machine: a node that is cut off runs all fallback vnodes itself. So one lost \
     disk can lose an acknowledged write there, unless the bucket sets node_confirms (default 0). Our W counts machines.",
];

impl Like {
    /// Returns this store's default settings, with `n` replicas of each key.
    pub(super) fn settings(self, n: u8) -> Settings {
        let majority = n / 2 + 1;
        let riak = Settings {
            durability: DurabilityMode::Buffered,
            ..Settings::new(n, majority, majority)
        };
        let cassandra = Settings {
            quorum: Quorum::Strict,
            versioning: Versioning::LastWriterWins,
            read_repair: ReadRepair::Blocking,
            anti_entropy: false,
            ..riak
        };
        match self {
            Like::CassandraQuorum => cassandra,
            Like::CassandraOne => {
                Settings { r: 1, w: 1, read_repair: ReadRepair::Off, ..cassandra }
            }
            Like::Riak => riak,
        }
    }

    /// Adjusts `cluster` so that the model behaves like this database. Only Cassandra needs
    /// changes. Its kind of read repair depends on R, unless the user chose one
    /// (`keeps_read_repair`). The cluster also shrinks to N nodes, so that no put is forwarded:
    /// Cassandra timestamps a put before forwarding it, and our store afterwards.
    pub(super) fn adapted(self, mut cluster: Cluster, keeps_read_repair: bool) -> Cluster {
        if matches!(self, Like::Riak) {
            return cluster;
        }
        cluster.read_repair = match cluster.r {
            _ if keeps_read_repair => cluster.read_repair,
            1 => ReadRepair::Off,
            r if r > cluster.n / 2 => ReadRepair::Blocking,
            _ => ReadRepair::Async,
        };
        if (cluster.quorum, cluster.versioning) == (Quorum::Strict, Versioning::LastWriterWins) {
            cluster.nodes = cluster.n;
        }
        cluster
    }

    /// Whether a user of this database could change its configuration from `from` to `to`. The
    /// command suggests only such changes as remedies.
    pub(super) fn can_change(self, from: &Cluster, to: &Cluster) -> bool {
        let keeps_repair = to.read_repair == from.read_repair;
        match self {
            Like::Riak => keeps_repair,
            Like::CassandraQuorum | Like::CassandraOne => {
                let has_repair =
                    keeps_repair || to.read_repair == self.adapted(*to, false).read_repair;
                has_repair && to.versioning == from.versioning
            }
        }
    }

    /// Returns the rule by which this database removes tombstones by default.
    pub(super) fn removal(self) -> Removal {
        match self {
            Like::CassandraQuorum | Like::CassandraOne => Removal::GracePeriod,
            Like::Riak => Removal::OwnersAgree,
        }
    }

    /// Returns whether deleted values stay deleted in this store, and a text that explains the
    /// answer.
    pub(super) fn about_deletes(self, deletes: Deletes) -> (Option<bool>, String) {
        let (holds, answer) = match deletes {
            Deletes::StayWithoutFaults => (Some(true), "A deleted value stays deleted, if no fault happens.".into()),
            Deletes::ComeBack(faults) => (
                Some(false),
                format!(
                    "A deleted value can come back, for example after {faults}, unless repair runs in time \
                     (`dynamo trace grace-period-missed` shows such a run)."
                ),
            ),
            Deletes::ComeBackFromHint => (
                Some(false),
                "A deleted value can come back, for example if an outage has left a hint of it (`dynamo museum B3 \
                 --trace` shows such a run)."
                    .into(),
            ),
            Deletes::Unknown => (None, "No run was found in which a deleted value comes back, but there may be one.".into()),
        };
        let default = match self.removal() {
            Removal::GracePeriod => "Cassandra drops a tombstone after 10 days (gc_grace_seconds).",
            Removal::OwnersAgree => {
                "Riak removes a tombstone 3 seconds after all owners have it (delete_mode)."
            }
        };
        (
            holds,
            format!("{answer} {default} The other answers are about keys that are never deleted."),
        )
    }

    /// Returns a warning to print after a "Yes" for `promise`, if the guarantee holds in our
    /// implementation but the real database can still violate it.
    pub(super) fn caveat(self, promise: Promise) -> Option<String> {
        let vnodes = "W counts vnodes, which may share a machine. Without node_confirms, one lost disk can lose the write.";
        matches!((self, promise), (Like::Riak, Promise::NoLostWrite | Promise::DurableF))
            .then(|| paragraph("     In Riak:    ", vnodes) + "\n")
    }

    /// Returns the store's name, and a list of the ways in which it differs from our implementation
    /// with the same settings.
    pub(super) fn differences(self) -> (&'static str, &'static [&'static str]) {
        match self {
            Like::CassandraQuorum | Like::CassandraOne => ("Cassandra", CASSANDRA),
            Like::Riak => ("Riak", RIAK),
        }
    }
}
