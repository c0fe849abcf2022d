//! The settings of a cluster. Configuration files have them in the table `[cluster]`. Commands that
//! start or model a cluster take them as flags.
//!
//! [`SETTINGS`] describes each setting once: its key, its values, its help text, how to read it and
//! how to print it. Parsers, printers, help texts and error messages use this table. A new
//! setting is a field of [`Settings`] and a row of that table.

mod given;
mod promises;
mod replication;
mod table;

pub use crate::quorum::level::Quorum;
pub use given::{BadSetting, Given};
pub use table::{CLUSTER_KEYS, SETTINGS, Setting};

use crate::named;
use crate::names::{Problem, unknown};
use crate::ring::{Layout, LayoutError, Member, Strategy};
use crate::versions::Versioning;
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use given::Choice;
use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// The default number of partitions under strategies 2 and 3.
pub const DEFAULT_PARTITIONS: u32 = 1024;

/// The default number of tokens of a node of weight 1 under strategies 1 and 2.
pub const DEFAULT_TOKENS: u32 = 128;

named! {
    /// What a get does about replicas that hold an old copy (paper §5).
    pub enum ReadRepair: "read-repair" {
        /// Stale replicas stay as they are.
        Off = "off",
        /// A get repairs stale replicas after it has answered.
        Async = "async",
        /// A get answers once N-R+1 replicas hold what it returns, so that no later get misses it.
        Blocking = "blocking",
    }
}

named! {
    /// Which writes are on disk before they are answered (paper §6.1).
    pub enum DurabilityMode: "durability" {
        /// Every write is on disk before it is answered.
        Durable = "durable",
        /// Writes reach the disk later: a crash loses what is still in the buffer.
        Buffered = "buffered",
        /// As buffered, but one replica of each put has it on disk before it answers.
        OneDurable = "one-durable",
    }
}

/// The settings of a cluster. [`SETTINGS`] has their keys and help texts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Settings {
    /// N: replicas of a key (paper §4.3).
    pub n: u8,
    /// R: replicas that a get waits for (paper §4.5).
    pub r: u8,
    /// W: replicas that a put waits for (paper §4.5).
    pub w: u8,
    /// Whether fallbacks count towards R and W (sloppy) or not (strict). A request can override
    /// this.
    pub quorum: Quorum,
    /// How the versions of a key are ordered (paper §4.4).
    pub versioning: Versioning,
    /// Whether and when a get repairs stale replicas.
    pub read_repair: ReadRepair,
    /// Whether fallbacks deliver their hints to the owners (hinted handoff, paper §4.6).
    pub handoff: bool,
    /// Whether replicas compare Merkle trees and exchange the objects that differ (paper §4.7).
    pub anti_entropy: bool,
    /// Which writes must reach the disk before they are acknowledged.
    pub durability: DurabilityMode,
    /// Whether tombstones are removed once all nodes agree.
    pub reap: bool,
    /// How the ring is partitioned (paper §6.2).
    pub strategy: Strategy,
}

impl Versioning {
    /// Returns the name of this versioning scheme in files, flags and JSON.
    pub const fn name(self) -> &'static str {
        match self {
            Versioning::Dotted => table::VERSIONINGS[0].0,
            Versioning::VectorClock { .. } => table::VERSIONINGS[1].0,
            Versioning::LastWriterWins => table::VERSIONINGS[2].0,
        }
    }

    /// Whether versions are stamped with the time of the node's clock.
    pub const fn has_stamps(self) -> bool {
        matches!(self, Versioning::LastWriterWins | Versioning::VectorClock { limit: Some(_) })
    }

    /// The maximum number of entries in a vector clock; `None` if there is no limit.
    pub const fn clock_limit(self) -> Option<u8> {
        match self {
            Versioning::VectorClock { limit } => limit,
            Versioning::Dotted | Versioning::LastWriterWins => None,
        }
    }
}

impl Settings {
    /// Returns settings with the given N, R and W, and defaults for everything else.
    pub const fn new(n: u8, r: u8, w: u8) -> Settings {
        Settings {
            n,
            r,
            w,
            quorum: Quorum::Sloppy,
            versioning: Versioning::Dotted,
            read_repair: ReadRepair::Async,
            handoff: true,
            anti_entropy: true,
            durability: DurabilityMode::Durable,
            reap: false,
            strategy: Strategy::EqualPartitions { partitions: DEFAULT_PARTITIONS },
        }
    }

    /// Reads the settings from a table that must contain N, R and W. `nodes` is the number of
    /// nodes, if it is known.
    pub fn read(
        nodes: Option<u32>,
        given: impl Fn(&str) -> Option<Given>,
    ) -> Result<Settings, BadSetting> {
        if let Some(missing) = ["n", "r", "w"].into_iter().find(|key| given(key).is_none()) {
            let message = format!("[cluster] has no `{missing}`");
            let problem = Problem::new(message, format!("add `{missing} = 3`"));
            return Err(BadSetting { key: None, problem });
        }
        Settings::new(1, 1, 1).with(nodes, given)
    }

    /// Returns these settings with overrides applied. `given` returns the new value for a key, if
    /// any.
    pub fn with(
        mut self,
        nodes: Option<u32>,
        given: impl Fn(&str) -> Option<Given>,
    ) -> Result<Settings, BadSetting> {
        for &Setting { key, get, set, .. } in SETTINGS {
            if let Some(value) = given(key).or_else(|| get(&self)) {
                let bad = |problem| BadSetting { key: Some(key), problem };
                set(&mut self, &Choice { key, value, nodes }).map_err(bad)?;
            }
        }
        Ok(self)
    }

    /// Checks the settings against each other and against the number of nodes.
    pub fn check(self, nodes: Option<u32>) -> Result<(), BadSetting> {
        self.with(nodes, |_| None).map(drop)
    }

    /// Every setting that applies, with its value. For instance, `tokens` does not apply under
    /// strategy 3.
    pub fn entries(&self) -> impl Iterator<Item = (&'static Setting, Given)> + '_ {
        SETTINGS.iter().filter_map(|setting| Some((setting, (setting.get)(self)?)))
    }

    /// The first layout of a cluster with these settings and members.
    pub fn layout(&self, members: Vec<Member>) -> Result<Layout, LayoutError> {
        Layout::new(self.strategy, self.n, members)
    }

    /// The size of the smallest cluster in which all these settings have an effect: N nodes, plus
    /// one fallback if quorums are sloppy.
    pub fn least_nodes(&self) -> u8 {
        self.n.saturating_add(self.quorum.is_sloppy().into())
    }
}

impl Serialize for Settings {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        to.collect_map(self.entries().map(|(setting, value)| (setting.key, value)))
    }
}

impl<'de> Deserialize<'de> for Settings {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Settings, D::Error> {
        let given = BTreeMap::<String, Given>::deserialize(from)?;
        let keys: Vec<&str> = SETTINGS.iter().map(|setting| setting.key).collect();
        if let Some(key) = given.keys().find(|key| !keys.contains(&key.as_str())) {
            return Err(D::Error::custom(unknown("setting", key, &keys)));
        }
        Settings::read(None, |key| given.get(key).cloned()).map_err(D::Error::custom)
    }
}
