//! The `[search]` table, which limits the runs that a check covers. `Scope` stores this table, and
//! other newer parts of a scenario.
//!
//! [`Scenario`] and its tables have only public fields, so a new field would break the released
//! API. `Scope` is therefore stored in a private field of `faults.zones`. Other crates reach it
//! only through methods.

use super::claims::{Claims, OPEN};
use super::clocks::{self, Clocks};
use super::limits::between;
use super::table::Table;
use super::{FaultMode, MAX_BUDGET, Problem, Property, Scenario, ScenarioError};
use dynamo_protocol::named;
use std::collections::BTreeSet;
use std::sync::Mutex;

pub(super) const KEYS: &[&str] = &["delays", "keys", "clocks", "numbering"];

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Scope {
    delays: Option<u8>,
    pub(super) keys: Option<Keys>,
    clocks: Option<Clocks>,
    has_old_numbering: bool,
    claims: Claims,
    pub(super) waits: super::after::Waits,
    pub(super) down: super::down::Down,
    pub(super) spelled: super::remarks::Spelled,
    /// The properties whose expected verdict in `[expect]` is `"?"`, with one bit for each
    /// property.
    pub(super) open: u32,
    /// The fault modes that are on (see `modes.rs`), with one bit for each mode.
    pub(super) modes: u32,
}

named! {
    /// The values of `keys` in `[search]`. They say whether a check tries every placement of a key
    /// on the ring, or only the position that the key's name hashes to.
    pub enum Keys: "choice" {
        Anywhere = "anywhere",
        Pinned = "pinned",
    }
}

named! {
    /// The values of `numbering` in `[search]`. `old` numbers the nodes as earlier releases did, so
    /// that their traces still replay.
    pub enum Numbering: "numbering" {
        Ring = "ring",
        Old = "old",
    }
}

/// Says which shortcuts of the checker a scenario rules out. Each field names the feature of the
/// scenario that prevents one shortcut, for use in messages. `None` means that nothing in `Scope`
/// prevents it.
pub struct Obstacles {
    /// The feature that prevents a search of the abstraction, the over-approximating model.
    pub to_abstraction: Option<&'static str>,
    /// The feature that prevents the symmetry reduction between identical clients.
    pub to_symmetry: Option<&'static str>,
    /// The feature that prevents the use of Stateright's plain `ActorModel` of nodes and clients.
    pub to_plain_actors: Option<&'static str>,
    /// The feature that prevents shrinking the scenario by removing steps of its clients.
    pub(crate) to_removing_steps: Option<&'static str>,
}

/// Returns the features of `scenario` that rule out shortcuts of the checker.
///
/// The pattern below lists every field of `Scope` on purpose. A new field then causes a compile
/// error, so its author must decide which shortcuts it rules out.
pub fn obstacles(scenario: &Scenario) -> Obstacles {
    let Scope {
        // A bound on delays prevents nothing here, because it uses separate searches.
        delays: _,
        // These fields only select which models are searched. They do not change what a step does.
        keys: _,
        clocks: _,
        has_old_numbering: _,
        // An outcome is searched in a separate model, which never uses symmetry.
        claims: _,
        // These change only the output.
        spelled: _,
        open: _,
        down,
        waits,
        modes,
    } = scenario.faults.zones.scope;
    let after = (!waits.is_empty()).then_some("`after`");
    let lasting = scenario.faults.has(FaultMode::Lasting).then_some("lasting faults");
    let has_other_mode = modes & !(1 << FaultMode::Lasting as u32) != 0;
    let late_puts = scenario.faults.has(FaultMode::LatePuts).then_some("late puts");
    let other_mode = late_puts.or(has_other_mode.then_some("special mode of a fault"));
    let down = (!down.is_none()).then_some("`down`");
    Obstacles {
        to_abstraction: other_mode,
        to_symmetry: after.or(other_mode),
        to_plain_actors: after.or(lasting).or(down).or(other_mode),
        to_removing_steps: after,
    }
}

/// Whether the file asks for a property or an outcome with `"?"`.
pub fn has_questions(scenario: &Scenario) -> bool {
    scenario.expect.iter().any(|(property, _)| is_open(scenario, *property))
        || scenario.outcomes().iter().any(|it| it.expected() == OPEN)
}

pub(super) fn is_open(scenario: &Scenario, property: Property) -> bool {
    scenario.faults.zones.scope.open >> property as u32 & 1 == 1
}

/// Whether the file says `keys = "anywhere"`.
pub fn tries_keys_anywhere(scenario: &Scenario) -> bool {
    scenario.faults.zones.scope.keys == Some(Keys::Anywhere)
}

/// Sets `keys = "anywhere"`.
pub fn try_keys_anywhere(scenario: &mut Scenario) {
    scenario.faults.zones.scope.keys = Some(Keys::Anywhere);
}

/// Marks each property that has no expected verdict with `"?"`, so that it is printed in
/// `[expect]`. Does this only if printing and parsing the scenario would otherwise change its list
/// of properties.
pub fn ask_openly(scenario: &mut Scenario) {
    let printed = Scenario::parse(&scenario.to_bare_toml(), "--print");
    if printed.is_ok_and(|it| it.expect != scenario.expect) {
        for (property, _) in scenario.expect.iter().filter(|it| it.1.is_none()) {
            scenario.faults.zones.scope.open |= 1 << *property as u32;
        }
    }
}

/// Returns `list` as a static slice, so that [`Scope`] can hold it and still be `Copy`. The memory
/// is never freed. `all` remembers the earlier lists, so each distinct list is leaked only once.
pub(super) fn interned<T: Ord>(all: &Mutex<BTreeSet<&'static [T]>>, list: Vec<T>) -> &'static [T] {
    let mut all = all.lock().expect("no thread panics here");
    let list = all.get(&list[..]).copied().unwrap_or_else(|| list.leak());
    all.insert(list);
    list
}

/// Parses `[search]`, which may be absent.
pub(super) fn read(root: &Table<'_>, scenario: &mut Scenario) -> Result<(), ScenarioError> {
    let Some(table) = root.table("[search]")? else { return Ok(()) };
    table.only(KEYS)?;
    scenario.faults.zones.scope = Scope {
        delays: table.bounded("delays", 1, MAX_BUDGET)?,
        keys: table
            .entries()
            .into_iter()
            .any(|(key, ..)| key == "keys")
            .then_some(table.name_or("keys", Keys::Anywhere)?),
        clocks: clocks::read(&table, scenario)?,
        has_old_numbering: table.name_or("numbering", Numbering::Ring)? == Numbering::Old,
        ..scenario.faults.zones.scope
    };
    Ok(())
}

/// The lines of `[search]` that differ from the defaults, each with its comment.
pub(super) fn lines(scenario: &Scenario) -> impl Iterator<Item = (String, &'static str)> {
    let Scope { delays, keys, has_old_numbering, .. } = scenario.faults.zones.scope;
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
    pub(crate) fn claims(&self) -> Claims {
        self.faults.zones.scope.claims
    }

    pub(crate) fn claims_mut(&mut self) -> &mut Claims {
        &mut self.faults.zones.scope.claims
    }

    /// Returns the maximum number of delays in a run, if the scenario sets one. A delay is a
    /// deviation from the default schedule, such as a late message, or background work that starts
    /// out of order. See "The bound on delays" in `docs/search.md`.
    pub fn delays(&self) -> Option<u8> {
        self.faults.zones.scope.delays
    }

    /// Bounds the delays in a run. Fails unless `delays` is from 1 to [`MAX_BUDGET`].
    pub fn set_delays(&mut self, delays: u8) -> Result<(), Problem> {
        between("delays", delays.into(), 1, MAX_BUDGET.into())?;
        self.faults.zones.scope.delays = Some(delays);
        Ok(())
    }

    /// Whether each key is checked only at the ring position that its name hashes to.
    #[doc(hidden)]
    pub fn pins_keys(&self) -> bool {
        self.faults.zones.scope.keys == Some(Keys::Pinned)
    }

    /// Returns the number of ticks by which each node's clock is ahead, if `[search]` sets
    /// `clocks`. A check then tries only this clock skew.
    #[doc(hidden)]
    pub fn clocks(&self) -> Option<&[u8]> {
        self.faults.zones.scope.clocks.as_ref().map(|all| &all[..self.cluster.nodes.into()])
    }

    pub(crate) fn with_clocks(mut self, clocks: Clocks) -> Scenario {
        self.faults.zones.scope.clocks = Some(clocks);
        self
    }

    /// Whether the nodes are numbered as in releases up to 426f05fb, so that traces of those
    /// releases still replay. With that numbering, the owners of a few keys are not n0, n1 and so
    /// on.
    #[doc(hidden)]
    pub fn has_old_numbering(&self) -> bool {
        self.faults.zones.scope.has_old_numbering
    }
}
