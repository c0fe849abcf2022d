//! The table of all settings. Each entry has the setting's key, help text and values, and functions
//! to parse and print it.

use super::given::{Choice, Given, switch};
use super::{DEFAULT_PARTITIONS, DEFAULT_TOKENS, DurabilityMode, Quorum, ReadRepair, Settings};
use crate::names::Problem;
use crate::ring::{MAX_PARTITIONS, MAX_TOKENS_PER_NODE, Strategy};
use crate::versions::Versioning;
use alloc::format;

/// A setting: a key in the table `[cluster]`, and a flag with the same name.
pub struct Setting {
    /// The key in `[cluster]`, and the name of the flag.
    pub key: &'static str,
    /// The help text, in one sentence.
    pub about: &'static str,
    /// The possible values, each with its help text; empty if the value is a number.
    pub names: &'static [(&'static str, &'static str)],
    /// Returns the value; `None` if the setting does not apply.
    pub(super) get: fn(&Settings) -> Option<Given>,
    /// Sets the value. Fails if the value conflicts with a setting that comes earlier in
    /// `SETTINGS`.
    pub(super) set: fn(&mut Settings, &Choice<'_>) -> Result<(), Problem>,
}

/// All settings, in the order in which they are read and printed. If the validation of a setting
/// depends on another setting, that other setting must come first.
pub const SETTINGS: &[Setting] = &[
    Setting {
        key: "n",
        about: "Replicas of a key.",
        names: &[],
        get: |settings| Some(u32::from(settings.n).into()),
        set: |settings, to| {
            let why = "a key cannot have more replicas than there are nodes";
            settings.n = match to.nodes {
                Some(nodes) => to.replicas(nodes, "nodes", why)?,
                None => to.number(1, u8::MAX.into())? as u8,
            };
            Ok(())
        },
    },
    Setting {
        key: "r",
        about: "Replicas that a get waits for.",
        names: &[],
        get: |settings| Some(u32::from(settings.r).into()),
        set: |settings, to| {
            let why = "a read cannot wait for more replicas than there are";
            settings.r = to.quorum_size(settings.n, why)?;
            Ok(())
        },
    },
    Setting {
        key: "w",
        about: "Replicas that a put waits for.",
        names: &[],
        get: |settings| Some(u32::from(settings.w).into()),
        set: |settings, to| {
            let why = "a write cannot wait for more replicas than there are";
            settings.w = to.quorum_size(settings.n, why)?;
            Ok(())
        },
    },
    Setting {
        key: "quorum",
        about: "Whose answers count towards R and W, unless a request says otherwise.",
        names: Quorum::NAMES,
        get: |settings| Some(settings.quorum.name().into()),
        set: |settings, to| to.name().map(|quorum| settings.quorum = quorum),
    },
    Setting {
        key: "versioning",
        about: "How the versions of a key are ordered.",
        names: VERSIONINGS,
        get: |settings| Some(settings.versioning.name().into()),
        set: |settings, to| {
            let name = to.one_of(VERSIONINGS)?;
            if name != settings.versioning.name() {
                settings.versioning = match name {
                    "vector-clock" => Versioning::VectorClock { limit: None },
                    "last-writer-wins" => Versioning::LastWriterWins,
                    _ => Versioning::Dotted,
                };
            }
            Ok(())
        },
    },
    Setting {
        key: "clock-limit",
        about: "Pairs that a vector clock keeps; without it, all.",
        names: &[],
        get: |settings| settings.versioning.clock_limit().map(|limit| u32::from(limit).into()),
        set: |settings, to| match &mut settings.versioning {
            Versioning::VectorClock { limit } => {
                *limit = Some(to.number(1, u8::MAX.into())? as u8);
                Ok(())
            }
            other => Err(Problem::new(
                format!(
                    "clock-limit truncates vector clocks, but versioning is `{}`",
                    other.name()
                ),
                "remove clock-limit or set versioning to `vector-clock`",
            )),
        },
    },
    Setting {
        key: "read-repair",
        about: "What a get does about stale replicas.",
        names: ReadRepair::NAMES,
        get: |settings| Some(settings.read_repair.name().into()),
        set: |settings, to| to.name().map(|repair| settings.read_repair = repair),
    },
    Setting {
        key: "handoff",
        about: "Whether fallbacks give their hints back.",
        names: &[
            ("on", "Fallbacks give their hints back."),
            ("off", "Fallbacks keep their hints."),
        ],
        get: |settings| Some(switch(settings.handoff)),
        set: |settings, to| to.is_on().map(|is_on| settings.handoff = is_on),
    },
    Setting {
        key: "anti-entropy",
        about: "Whether replicas compare Merkle trees and exchange what differs.",
        names: &[
            ("on", "Replicas compare Merkle trees."),
            ("off", "Replicas do not compare Merkle trees."),
        ],
        get: |settings| Some(switch(settings.anti_entropy)),
        set: |settings, to| to.is_on().map(|is_on| settings.anti_entropy = is_on),
    },
    Setting {
        key: "durability",
        about: "Which writes are on disk before they are answered.",
        names: DurabilityMode::NAMES,
        get: |settings| Some(settings.durability.name().into()),
        set: |settings, to| to.name().map(|durability| settings.durability = durability),
    },
    Setting {
        key: "reap",
        about: "Whether tombstones that every replica holds are removed.",
        names: &[
            ("on", "Tombstones that every replica holds are removed."),
            ("off", "Tombstones stay."),
        ],
        get: |settings| Some(switch(settings.reap)),
        set: |settings, to| {
            settings.reap = to.is_on()?;
            // After a tombstone is removed, a delayed copy of it must not override a new put.
            // Dotted versions give the put a new epoch, and last-writer-wins gives it a later
            // timestamp. But a vector clock would restart at 1, so the tombstone would win (museum
            // bug B1).
            if settings.reap
                && !matches!(settings.versioning, Versioning::Dotted | Versioning::LastWriterWins)
            {
                let name = settings.versioning.name();
                return Err(Problem::new(
                    format!(
                        "reap is `on`, but versioning is `{name}`; vector clocks are not reaped"
                    ),
                    "set versioning to `dotted` or reap to `off`",
                ));
            }
            Ok(())
        },
    },
    Setting {
        key: "strategy",
        about: "The paper's partitioning strategy (§6.2): 1, 2 or 3.",
        names: &[],
        get: |settings| Some(u32::from(settings.strategy.number()).into()),
        set: |settings, to| {
            let number = to.number(1, 3)?;
            let (tokens, partitions) = (DEFAULT_TOKENS, DEFAULT_PARTITIONS);
            if number != i64::from(settings.strategy.number()) {
                settings.strategy = match number {
                    1 => Strategy::RandomTokens { tokens },
                    2 => Strategy::RandomTokensEqualPartitions { tokens, partitions },
                    _ => Strategy::EqualPartitions { partitions },
                };
            }
            Ok(())
        },
    },
    Setting {
        key: "partitions",
        about: "Equal partitions of the ring, under strategies 2 and 3.",
        names: &[],
        get: |settings| settings.strategy.sizes().1.map(Given::from),
        set: |settings, to| match &mut settings.strategy {
            Strategy::RandomTokens { .. } => Err(has_no(1, "partitions")),
            Strategy::RandomTokensEqualPartitions { partitions, .. }
            | Strategy::EqualPartitions { partitions }
            | Strategy::EvenZones { partitions } => {
                *partitions = to.number(to.nodes.unwrap_or(1), MAX_PARTITIONS)? as u32;
                Ok(())
            }
        },
    },
    Setting {
        key: "tokens",
        about: "Tokens of a node of weight 1, under strategies 1 and 2.",
        names: &[],
        get: |settings| settings.strategy.sizes().0.map(Given::from),
        set: |settings, to| match &mut settings.strategy {
            Strategy::EqualPartitions { .. } | Strategy::EvenZones { .. } => {
                Err(has_no(3, "tokens"))
            }
            Strategy::RandomTokensEqualPartitions { tokens, .. }
            | Strategy::RandomTokens { tokens } => {
                *tokens = to.number(1, MAX_TOKENS_PER_NODE)? as u32;
                Ok(())
            }
        },
    },
    Setting {
        key: "placement",
        about: "Where the replicas go that remain after each zone has one; under strategy 3.",
        names: PLACEMENTS,
        // Omit the default value when printing, so that releases without this setting can still
        // read the file.
        get: |settings| {
            matches!(settings.strategy, Strategy::EvenZones { .. }).then(|| "even".into())
        },
        set: |settings, to| {
            let (None, Some(partitions)) = settings.strategy.sizes() else {
                return Err(has_no(settings.strategy.number(), "placement"));
            };
            settings.strategy = match to.one_of(PLACEMENTS)? {
                "even" => Strategy::EvenZones { partitions },
                _ => Strategy::EqualPartitions { partitions },
            };
            Ok(())
        },
    },
];

const PLACEMENTS: &[(&str, &str)] = &[
    ("ring", "They go to the next nodes on the ring, in any zone. This is the default."),
    ("even", "They are spread evenly over the zones."),
];

/// All keys of the table `[cluster]`: `nodes`, the settings, `weights`, `zones` and `name`. The
/// keys `nodes`, `weights` and `zones` describe the members. A node's own configuration file lists
/// the members in `[[nodes]]` instead.
pub const CLUSTER_KEYS: &[&str] = &{
    let mut keys = ["nodes"; SETTINGS.len() + 4];
    let mut index = 0;
    while index < SETTINGS.len() {
        keys[index + 1] = SETTINGS[index].key;
        index += 1;
    }
    keys[index + 1] = "weights";
    keys[index + 2] = "zones";
    keys[index + 3] = "name";
    keys
};

pub(super) const VERSIONINGS: &[(&str, &str)] = &[
    ("dotted", "Dotted version vectors."),
    ("vector-clock", "The paper's vector clocks (§4.4)."),
    ("last-writer-wins", "The highest timestamp wins; there are no siblings."),
];

impl Setting {
    /// Returns the help text of `value`. If `value` is a number, returns the setting's own help
    /// text.
    pub fn about(&self, value: &Given) -> &'static str {
        let is_it = |(name, _): &&(&str, &str)| matches!(value, Given::Text(text) if text == name);
        self.names.iter().find(is_it).map_or(self.about, |(_, about)| about)
    }
}

fn has_no(strategy: u8, key: &str) -> Problem {
    Problem::new(format!("strategy {strategy} has no {key}"), format!("remove {key}"))
}
