//! Parses a scenario's `[expiry]` table, which models data that other databases drop after a
//! timeout. Expiry exists only in the model: a real node has no such setting.

use super::table::Table;
use super::{Cluster, Problem, ScenarioError, Switch};

pub(super) const KEYS: &[&str] = &["tombstones", "hints"];

/// The kinds of data that expire in a scenario. The model has no clock, so the checker may let data
/// expire at any step at which no message or request is in flight.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Expiry {
    /// Whether the running nodes drop a tombstone after a grace period, even if a replica has
    /// missed it.
    pub tombstones: bool,
    /// Whether a fallback drops a hint after some time, if the owner that the hint is for is still
    /// down or unreachable.
    pub hints: bool,
}

impl Expiry {
    /// Whether anything expires.
    #[inline]
    pub fn is_on(self) -> bool {
        self.tombstones || self.hints
    }

    /// The keys of `[expiry]` that are on.
    pub fn keys(self) -> impl Iterator<Item = &'static str> {
        KEYS.iter().zip([self.tombstones, self.hints]).filter(|(_, is_on)| *is_on).map(|it| *it.0)
    }
}

/// Parses `[expiry]`, which may be absent.
pub(super) fn read(root: &Table<'_>, cluster: &Cluster) -> Result<Expiry, ScenarioError> {
    let Some(table) = root.table("[expiry]")? else { return Ok(Expiry::default()) };
    table.only(KEYS)?;
    let is_on = |key| table.name_or(key, Switch::Off).map(Switch::is_on);
    let expiry = Expiry { tombstones: is_on("tombstones")?, hints: is_on("hints")? };
    if expiry.tombstones && cluster.reap {
        let problem = Problem::new("tombstones both expire and are reaped", "set reap to `off`");
        return Err(table.problem_with("tombstones", problem));
    }
    Ok(expiry)
}
