//! The `[search]` table, which limits the runs that a check covers.

use super::clocks::{self, Clocks};
use super::limits::between;
use super::table::Table;
use super::{MAX_BUDGET, Problem, Scenario, ScenarioError};
use dynamo_protocol::named;

pub(super) const KEYS: &[&str] = &["delays", "keys", "clocks", "numbering"];

/// The `[search]` table of a scenario.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct SearchBounds {
    /// The maximum number of delays in a run. A delay is a deviation from the default schedule,
    /// such as a late message, or background work that starts out of order. See "The bound on
    /// delays" in `docs/search.md`.
    pub delays: Option<u8>,
    /// Where the keys may lie on the ring. With `None`, the checker decides.
    pub keys: Option<Keys>,
    /// The only clock skew that a check tries.
    pub clocks: Option<Clocks>,
    /// Whether the file says `numbering = "old"`, as the scenario in a stored trace may do. The
    /// model normally numbers the nodes so that the first key's preference list is n0, n1 and so
    /// on. With the old numbering, a few keys get a preference list in another order.
    pub has_old_numbering: bool,
}

named! {
    /// The values of `keys` in `[search]`.
    pub enum Keys: "choice" {
        /// A check tries every placement of a key on the ring.
        Anywhere = "anywhere",
        /// A check tries only the position that the key's name hashes to.
        Pinned = "pinned",
    }
}

named! {
    /// The values of `numbering` in `[search]`.
    pub enum Numbering: "numbering" {
        Ring = "ring",
        Old = "old",
    }
}

/// Parses `[search]`, which may be absent.
pub(super) fn read(root: &Table<'_>, scenario: &Scenario) -> Result<SearchBounds, ScenarioError> {
    let Some(table) = root.table("[search]")? else { return Ok(SearchBounds::default()) };
    table.only(KEYS)?;
    Ok(SearchBounds {
        delays: table.bounded("delays", 1, MAX_BUDGET)?,
        keys: table.get("keys").map(|_| table.name_or("keys", Keys::Anywhere)).transpose()?,
        clocks: clocks::read(&table, scenario)?,
        has_old_numbering: table.name_or("numbering", Numbering::Ring)? == Numbering::Old,
    })
}

/// The lines of `[search]` that differ from the defaults, each with its comment.
pub(super) fn lines(scenario: &Scenario) -> impl Iterator<Item = (String, &'static str)> {
    let SearchBounds { delays, keys, clocks: _, has_old_numbering } = scenario.search;
    let lines = [
        delays.map(|it| (format!("delays = {it}"), "runs with more delays are not searched")),
        keys.map(|keys| match keys {
            Keys::Anywhere => ("keys = \"anywhere\"".into(), "every placement is tried"),
            Keys::Pinned => ("keys = \"pinned\"".into(), "no other placement is tried"),
        }),
        scenario.clocks().map(|it| (format!("clocks = {it:?}"), "no other skew is tried")),
        has_old_numbering.then(|| ("numbering = \"old\"".into(), "for a trace of a release")),
    ];
    lines.into_iter().flatten()
}

impl Scenario {
    /// Bounds the delays in a run. Fails unless `delays` is from 1 to [`MAX_BUDGET`].
    pub fn set_delays(&mut self, delays: u8) -> Result<(), Problem> {
        between("delays", delays.into(), 1, MAX_BUDGET.into())?;
        self.search.delays = Some(delays);
        Ok(())
    }

    /// Whether each key is checked only at the ring position that its name hashes to.
    pub fn pins_keys(&self) -> bool {
        self.search.keys == Some(Keys::Pinned)
    }

    /// Whether the file says `keys = "anywhere"`.
    pub fn tries_keys_anywhere(&self) -> bool {
        self.search.keys == Some(Keys::Anywhere)
    }

    /// Makes a check try every placement of the keys.
    pub fn try_keys_anywhere(&mut self) {
        self.search.keys = Some(Keys::Anywhere);
    }

    /// Returns the number of ticks by which each node's clock is ahead, if `[search]` sets
    /// `clocks`.
    pub fn clocks(&self) -> Option<&[u8]> {
        self.search.clocks.as_ref().map(|all| &all[..self.cluster.nodes.into()])
    }
}
