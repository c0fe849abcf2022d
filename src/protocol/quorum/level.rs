//! Consistency levels: how many replicas one request waits for, and which replicas count towards
//! that number.

use crate::ids::NodeId;
use crate::names::{Problem, unknown};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::fmt;
use core::str::FromStr;
use serde::{Deserialize, Serialize};

/// Selects which nodes count towards R and W.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Quorum {
    /// Only the key's top N nodes count.
    Strict,
    /// The first N healthy nodes of the key's preference list count (paper §4.6).
    Sloppy,
    /// A consistency level for one request. It is not valid as a cluster setting.
    Level(Level),
}

/// The consistency level of a request. The default waits for the cluster's R or W.
///
/// ```
/// use dynamo_protocol::quorum::level::{Count, Level};
///
/// let all = Level::from(Count::All);
/// let riak = Level::from(Count::Quorum).with_owners(Count::Number(1)); // r=quorum, pr=1
/// ```
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
#[non_exhaustive]
pub struct Level {
    /// How many replicas must answer. If set, it overrides the cluster's R or W.
    pub replicas: Option<Count>,
    /// How many of the answers must come from owners instead of fallbacks: Riak's `pr` and `pw`.
    pub owners: Option<Count>,
    /// Whether the quorum is strict; `None` if the cluster's setting decides.
    is_strict: Option<bool>,
}

/// A number of replicas of a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Count {
    /// A fixed number of replicas. The level `one` is `Number(1)`.
    Number(u8),
    /// A majority of the N replicas.
    Quorum,
    /// All N replicas.
    All,
    /// A majority of the owners in the zone of the node that the client asks. The quorum is strict.
    LocalQuorum,
    /// A majority of the owners in every zone that has owners of the key. The quorum is strict.
    EachQuorum,
}

/// One condition of a consistency level: at least `need` of the nodes in `owners` must answer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Demand {
    pub owners: Vec<NodeId>,
    pub need: u8,
    /// Whether a fallback may answer in place of an owner.
    pub counts_fallbacks: bool,
}

impl Quorum {
    /// The kinds of quorum that a cluster can have.
    pub const ALL: &'static [Quorum] = &[Quorum::Strict, Quorum::Sloppy];

    /// The name and the help text of each kind.
    pub const NAMES: &'static [(&'static str, &'static str)] = &[
        ("strict", "Only the key's top N nodes count."),
        ("sloppy", "The first N healthy nodes of the key's preference list count (paper §4.6)."),
    ];

    /// The name of the kind in files, flags and JSON.
    pub const fn name(self) -> &'static str {
        if self.is_sloppy() { "sloppy" } else { "strict" }
    }

    /// Combines a request's kind of quorum (strict or sloppy) with its consistency level. Returns
    /// `kind` unchanged if the level sets neither `replicas` nor `owners`.
    pub fn of_request(kind: Option<Quorum>, level: Level) -> Option<Quorum> {
        if level.counts().next().is_none() {
            return kind;
        }
        Some(Quorum::Level(Level { is_strict: kind.map(|kind| !kind.is_sloppy()), ..level }))
    }

    /// Returns the request's own consistency level, if it has one.
    pub fn level(self) -> Option<Level> {
        match self {
            Quorum::Level(level) => Some(level),
            Quorum::Strict | Quorum::Sloppy => None,
        }
    }

    /// Returns `Strict` or `Sloppy`. Returns `None` for a consistency level that uses the cluster's
    /// default.
    pub const fn kind(self) -> Option<Quorum> {
        match self {
            Quorum::Level(Level { is_strict: None, .. }) => None,
            _ => Some(if self.is_sloppy() { Quorum::Sloppy } else { Quorum::Strict }),
        }
    }

    /// Whether the quorum is sloppy, so that fallbacks may replace owners.
    pub const fn is_sloppy(self) -> bool {
        matches!(self, Quorum::Sloppy | Quorum::Level(Level { is_strict: Some(false), .. }))
    }

    /// Makes a request's consistency level strict or sloppy. A level that counts replicas by zone
    /// is always strict. For other levels the request may choose. If it does not, the cluster's
    /// default, `usual`, applies.
    #[must_use]
    pub fn in_cluster(self, usual: Quorum) -> Quorum {
        let Quorum::Level(level) = self else { return self };
        let is_strict = level.has_zones() || !self.kind().unwrap_or(usual).is_sloppy();
        Quorum::Level(Level { is_strict: Some(is_strict), ..level })
    }
}

impl Level {
    /// Returns this consistency level with one more condition: at least `owners` answers must come
    /// from owners of the key, not from fallbacks.
    #[must_use]
    pub fn with_owners(self, owners: Count) -> Level {
        Level { owners: Some(owners), ..self }
    }

    /// Returns the names that scenarios and flags use for the fields `replicas` and `owners`. They
    /// are `r` and `pr` for a get, and `w` and `pw` for a put.
    pub fn names(is_put: bool) -> [&'static str; 2] {
        if is_put { ["w", "pw"] } else { ["r", "pr"] }
    }

    /// Formats the level as it is written in a step of a scenario, such as ` r=all pr=2`. Each word
    /// has a space before it.
    pub fn words(self, is_put: bool) -> String {
        let counts = Level::names(is_put).into_iter().zip([self.replicas, self.owners]);
        counts.filter_map(|(name, count)| Some(format!(" {name}={}", count?))).collect()
    }

    fn counts(self) -> impl Iterator<Item = Count> {
        self.replicas.into_iter().chain(self.owners)
    }

    /// Whether the level depends on the zone of the node that the client asks.
    pub fn is_local(self) -> bool {
        self.counts().any(|count| count == Count::LocalQuorum)
    }

    /// Whether the level counts replicas by their zones.
    pub fn has_zones(self) -> bool {
        self.is_local() || self.counts().any(|count| count == Count::EachQuorum)
    }

    /// Whether a request at this consistency level may succeed with fewer than `usual` answers, for
    /// a key with `n` replicas. With a per-zone level, one answer may be enough, because a zone may
    /// have a single replica.
    pub fn can_be_below(self, usual: u8, n: u8) -> bool {
        self.replicas.is_some_and(|count| match count {
            Count::LocalQuorum | Count::EachQuorum => usual > 1,
            Count::Number(_) | Count::Quorum | Count::All => count.of(n) < usual,
        })
    }

    /// Returns the conditions that this level sets for a key with the given `owners`. `asked` is
    /// the node that the client contacts; its zone is the local zone.
    pub fn demands<Zone: PartialEq>(
        self,
        owners: &[NodeId],
        asked: NodeId,
        zone: impl Fn(NodeId) -> Zone,
    ) -> Vec<Demand> {
        let beside =
            |node| owners.iter().copied().filter(|owner| zone(*owner) == zone(node)).collect();
        let mut demands = Vec::new();
        for (count, counts_fallbacks) in [(self.replicas, true), (self.owners, false)] {
            let Some(count) = count else { continue };
            let groups: Vec<Vec<NodeId>> = match count {
                Count::LocalQuorum => [beside(asked)].into(),
                Count::EachQuorum => owners.iter().copied().map(beside).collect(),
                Count::Number(_) | Count::Quorum | Count::All => [owners.into()].into(),
            };
            for owners in groups {
                demands.push(Demand {
                    need: count.of(owners.len() as u8),
                    owners,
                    counts_fallbacks,
                });
            }
        }
        demands
    }
}

impl From<Count> for Level {
    fn from(replicas: Count) -> Level {
        Level { replicas: Some(replicas), ..Level::default() }
    }
}

impl Count {
    const NAMES: [(&'static str, Count); 5] = [
        ("one", Count::Number(1)),
        ("quorum", Count::Quorum),
        ("all", Count::All),
        ("local-quorum", Count::LocalQuorum),
        ("each-quorum", Count::EachQuorum),
    ];

    /// Returns how many of `replicas` replicas this count requires. The result is at least 1.
    pub fn of(self, replicas: u8) -> u8 {
        match self {
            Count::Number(number) => number.max(1),
            Count::All => replicas.max(1),
            Count::Quorum | Count::LocalQuorum | Count::EachQuorum => replicas / 2 + 1,
        }
    }
}

impl fmt::Display for Count {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match Count::NAMES.iter().find(|(_, count)| count == self) {
            Some((name, _)) => f.pad(name),
            None => self.of(0).fmt(f),
        }
    }
}

/// Parsing also accepts Cassandra's spellings, such as `LOCAL_QUORUM` and `TWO`. `LOCAL_ONE` is
/// treated as plain `one`, so the replica that answers may be in any zone.
impl FromStr for Count {
    type Err = Problem;

    fn from_str(text: &str) -> Result<Count, Problem> {
        if let Ok(number) = text.parse::<i64>() {
            let number = u8::try_from(number).ok().filter(|number| *number > 0);
            let problem = || Problem::new(format!("the level is {text}"), "use 1 to N replicas");
            return number.map(Count::Number).ok_or_else(problem);
        }
        let name = crate::names::plain(text);
        let aliases = [("local-one", 1), ("two", 2), ("three", 3)]
            .map(|(name, number)| (name, Count::Number(number)));
        let count =
            Count::NAMES.iter().chain(&aliases).find(|named| named.0 == name).map(|named| named.1);
        count.ok_or_else(|| unknown("level", text, &Count::NAMES.map(|(name, _)| name)))
    }
}

impl fmt::Display for Quorum {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.name())
    }
}

impl FromStr for Quorum {
    type Err = Problem;

    fn from_str(text: &str) -> Result<Quorum, Problem> {
        let kind = Quorum::ALL.iter().copied().find(|kind| kind.name() == text);
        kind.ok_or_else(|| unknown("quorum", text, &["strict", "sloppy"]))
    }
}
