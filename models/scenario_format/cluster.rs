//! The cluster of a scenario: its size, its settings, and any deliberately enabled bugs.

use super::{MAX_NODES, Problem, limits::between};
use dynamo_protocol::named;
use dynamo_protocol::policy::Policy;
use dynamo_protocol::settings::{Given, Settings};
use std::ops::{Deref, DerefMut};

/// The `[cluster]` and `[policy]` tables of a scenario. It dereferences to its [`Settings`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Cluster {
    /// Number of nodes: 1 to [`MAX_NODES`].
    pub nodes: u8,
    /// N, R, W and the other protocol settings.
    pub settings: Settings,
    /// Switches that deliberately change the protocol, to re-create known bugs.
    pub policy: Policy,
}

named! {
    /// An on/off setting.
    pub enum Switch: "switch" {
        /// Turned off.
        Off = "off",
        /// Turned on.
        On = "on",
    }
}

impl Switch {
    /// Whether this is [`Switch::On`].
    #[inline]
    pub fn is_on(self) -> bool {
        self == Switch::On
    }
}

/// The settings that were added to the scenario format later, each with the value that applied
/// before it existed. Content hashes and cluster descriptions omit a setting that has this value.
/// So adding the setting did not change the hashes and descriptions of older scenarios.
const IMPLIED: [(&str, &str); 4] =
    [("handoff", "on"), ("anti-entropy", "off"), ("durability", "durable"), ("reap", "off")];

/// Whether the setting `key` was added to the scenario format later, and `value` is the value that
/// applied before it existed. See [`IMPLIED`].
pub(super) fn is_implied(key: &str, value: &Given) -> bool {
    IMPLIED.iter().any(|&(known, implied)| key == known && *value == implied.into())
}

pub(super) fn check_size(nodes: i64) -> Result<(), Problem> {
    between("nodes", nodes, 1, MAX_NODES.into()).map_err(|mut problem| {
        if nodes > 0 {
            problem.help += ", or ask `dynamo promises`, which answers for larger clusters";
        }
        problem
    })
}

impl Cluster {
    /// Validates the cluster. The parser does this already; call it only for a cluster that is
    /// built in code.
    pub fn check(&self) -> Result<(), Problem> {
        check_size(self.nodes.into())?;
        self.settings.check(Some(self.nodes.into())).map_err(|bad| bad.problem)
    }

    /// Describes the cluster in one line, such as `3 nodes, N=3 R=2 W=2, strict quorum, dotted
    /// versions, read repair off`. The caller passes the first part, here `3 nodes`, in `nodes`.
    pub fn line(&self, nodes: &str) -> String {
        let limit = match self.versioning.clock_limit() {
            Some(limit) => format!(" of at most {limit} pairs"),
            None => String::new(),
        };
        format!(
            "{nodes}, N={} R={} W={}, {} quorum, {} versions{limit}, read repair {}{}",
            self.n,
            self.r,
            self.w,
            self.quorum,
            self.versioning.name(),
            self.read_repair,
            self.unusual(),
        )
    }

    /// Returns the last part of the one-line description [`Cluster::line`], such as
    /// `, handoff off`. It lists the settings that differ from their value in `IMPLIED`, and any
    /// deliberate bugs that are turned on.
    fn unusual(&self) -> String {
        let settings = self.settings.entries().filter_map(|(setting, value)| {
            let is_known = IMPLIED.iter().any(|(key, _)| *key == setting.key);
            let is_unusual = is_known && !is_implied(setting.key, &value);
            is_unusual.then(|| format!(", {} {value}", setting.key))
        });
        settings.chain(self.bugs()).collect()
    }

    fn bugs(&self) -> impl Iterator<Item = String> {
        self.policy
            .unsafe_choices()
            .map(|(decision, choice)| format!(", UNSAFE {decision} {choice}"))
    }
}

/// A shorter form of [`Cluster::line`]. It always names N, R, W and the kind of quorum, but other
/// settings only if they differ from a real node's defaults.
pub fn brief_line(cluster: &Cluster, nodes: &str) -> String {
    let Settings { n, r, w, quorum, .. } = cluster.settings;
    let mut line = format!("{nodes}, N={n} R={r} W={w}, {quorum} quorum");
    let usual = Settings { quorum, ..Settings::new(n, r, w) };
    // Omit the settings of the ring. They only decide which nodes own a key, and the verdict names
    // the owners when they matter.
    let ring = ["strategy", "partitions", "tokens", "placement"];
    for (setting, value) in cluster.settings.entries().filter(|it| !ring.contains(&it.0.key)) {
        if usual.entries().any(|it| it.0.key == setting.key && it.1 == value) {
            continue;
        }
        // Omit the word `versioning`, because a value such as `last-writer-wins` is clear by
        // itself.
        if setting.key == "versioning" {
            line += &format!(", {value}");
        } else {
            line += &format!(", {} {value}", setting.key);
        }
    }
    line.extend(cluster.bugs());
    line
}

/// Formats `settings` as command-line flags. The result has N, R and W, the settings named in
/// `always`, and every setting that differs from a real node's default.
pub fn setting_flags(settings: &Settings, always: &[&str]) -> String {
    let Settings { n, r, w, .. } = *settings;
    let (mut flags, usual) = (format!("--n {n} --r {r} --w {w}"), Settings::new(n, r, w));
    for (setting, value) in settings.entries() {
        let is_usual = usual.entries().any(|other| other.0.key == setting.key && other.1 == value);
        if !is_usual || always.contains(&setting.key) {
            flags += &format!(" --{} {value}", setting.key);
        }
    }
    flags
}

impl Deref for Cluster {
    type Target = Settings;

    #[inline]
    fn deref(&self) -> &Settings {
        &self.settings
    }
}

impl DerefMut for Cluster {
    fn deref_mut(&mut self) -> &mut Settings {
        &mut self.settings
    }
}
