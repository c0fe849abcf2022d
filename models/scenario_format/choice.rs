//! Parses a change to a scenario, such as `r=2`, and applies it. The flags `--with` and `--why` use
//! this notation.

use super::cluster::check_size;
use super::parse::Restored;
use super::spelling::plain;
use super::{
    Expiry, Fault, FaultSwitch, Faults, MAX_NODES, Problem, Quorum, Scenario, Switch, large,
};
use super::{down, down_key};
use dynamo_protocol::names::unknown;
use dynamo_protocol::policy::Policy;
use dynamo_protocol::settings::SETTINGS;
use std::fmt;
use std::str::FromStr;

/// A change to a scenario, written as `KEY=VALUE`. It can set:
/// - a setting of the cluster (`r=2`), or the number of nodes (`nodes=5`);
/// - a decision of `[policy]` (`store=overwrite`);
/// - the consistency level or the kind of quorum of one request (`c0.2=all`);
/// - a budget or a switch of `[faults]` (`crashes=1`);
/// - `keys=pinned` or `expiry=off`.
///
/// Several values that change together are joined with commas, as in `r=2,w=2`.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Choice {
    /// The name of the thing to change, such as the setting `r` or the request `c0.2`.
    pub key: String,
    /// The new value for `key`.
    pub value: String,
    /// More pairs of a key and a value, which are applied together with the first pair.
    others: Vec<(String, String)>,
}

impl Choice {
    /// Creates the choice `key=value`. It is not validated until [`Choice::applied_to`] is called.
    pub fn new(key: impl ToString, value: impl ToString) -> Choice {
        Choice { key: key.to_string(), value: value.to_string(), others: Vec::new() }
    }

    fn parts(&self) -> impl DoubleEndedIterator<Item = (&str, &str)> {
        let others = self.others.iter().map(|(key, value)| (key.as_str(), value.as_str()));
        [(self.key.as_str(), self.value.as_str())].into_iter().chain(others)
    }

    /// Returns a copy of `scenario` with this choice applied, and with an empty `reaches` list. If
    /// the choice raises N above the number of nodes, nodes are added. Fails if the result would
    /// not be a valid scenario file.
    pub fn applied_to(&self, scenario: &Scenario) -> Result<Scenario, Problem> {
        let mut changed = Scenario { reaches: Vec::new(), ..scenario.clone() };
        // Apply all settings at once, because they are validated against each other. For example, R
        // must not exceed N.
        let given = |key: &str| Some(self.parts().rfind(|part| part.0 == key)?.1.into());
        changed.cluster.settings = scenario.cluster.with(None, given).map_err(|bad| bad.problem)?;
        let ring = &mut changed.placement.ring;
        let (old, new) = (&scenario.cluster, &changed.cluster);
        if !ring.lists.is_empty() && (old.n, old.strategy) != (new.n, new.strategy) {
            // `ring.lists` has preference lists for the old N and strategy, so mark them as
            // incomplete. `revalidate` computes new ones if it knows the whole cluster.
            ring.omitted = ring.omitted.max(1);
        }
        if changed.cluster.n > large::all_nodes(scenario) {
            let nodes = changed.cluster.n.to_string();
            set_nodes(&mut changed, &nodes)?;
        }
        for (key, value) in self.parts() {
            if SETTINGS.iter().all(|setting| setting.key != key) {
                set(&mut changed, key, value)?;
            }
        }
        revalidate(&mut changed)?;
        if changed.cluster.nodes > MAX_NODES {
            let down = changed.faults.down;
            let named = down.nodes().skip(down.unnamed()).map(|node| node as usize);
            down_key::take_down(&mut changed, &Vec::from_iter(named))?;
        }
        Ok(changed)
    }
}

/// Combines `choices` into one choice that applies them all. Returns `None` if `choices` is empty.
pub fn together(choices: impl IntoIterator<Item = Choice>) -> Option<Choice> {
    choices.into_iter().reduce(|mut all, choice| {
        all.others.push((choice.key, choice.value));
        all.others.extend(choice.others);
        all
    })
}

/// Applies one `key=value` pair whose key is not a protocol setting. `applied_to` handles the
/// settings itself.
fn set(scenario: &mut Scenario, key: &str, value: &str) -> Result<(), Problem> {
    if let Some((_, choices)) = Policy::accepted().find(|decision| decision.0 == key) {
        let is_known = scenario.cluster.policy.choose(key, value);
        return if is_known { Ok(()) } else { Err(unknown(key, value, choices)) };
    }
    if let Some(switch) = FaultSwitch::named(key) {
        switch.set(&mut scenario.faults, value.parse::<Switch>()?.is_on());
        return Ok(());
    }
    let (faults, given) = (&mut scenario.faults, || format!("{key}={value}").parse::<Faults>());
    match (key, Fault::ALL.iter().find(|fault| fault.is_called(key))) {
        (_, Some(&fault)) => {
            let budget = given()?[fault];
            faults.total = faults.total.map(|total| total + budget.saturating_sub(faults[fault]));
            faults.budgets[fault] = budget;
        }
        ("restored-disks", _) => {
            let restored: Restored = value.parse()?;
            let checks_disks = faults.disk_check && !faults.restored_disks;
            faults.restored_disks = restored != Restored::Off;
            faults.disk_check = checks_disks || restored == Restored::Unnoticed;
        }
        ("total", _) => faults.total = given()?.total,
        (down::KEY, _) if faults.down.is_none() => faults.down = given()?.down,
        (down::KEY, _) => {
            return Err(Problem::new("the scenario has `down` already", "change it in the file"));
        }
        (super::WRITE_AFTER_FAILED_GET, _) => {
            scenario.writes_after_failed_get = value.parse::<Switch>()?.is_on();
        }
        ("keys", _) => scenario.search.keys = Some(value.parse()?),
        ("nodes", _) => set_nodes(scenario, value)?,
        ("expiry", _) if value == "off" => scenario.expiry = Expiry::default(),
        ("expiry", _) => return Err(unknown(key, value, &["off"])),
        _ => set_level(scenario, key, value)?,
    }
    Ok(())
}

fn set_nodes(scenario: &mut Scenario, value: &str) -> Result<(), Problem> {
    if large::all_nodes(scenario) != scenario.cluster.nodes {
        return Err(Problem::new(
            "the nodes stand for a larger cluster",
            "change them in the file",
        ));
    }
    let wrong = |_| Problem::new(format!("nodes is `{value}`"), "write it as in nodes=5");
    scenario.cluster.nodes = value.parse().map_err(wrong)?;
    if scenario.placement.zones.is_empty() {
        scenario.placement.resize(scenario.cluster.nodes.into());
    }
    // A cluster above `MAX_NODES` is allowed only if it can be reduced to a smaller one (see
    // `large.rs`). That is impossible with `[past]` or skewed clocks, which have a value for each
    // node.
    if scenario.cluster.nodes > MAX_NODES && scenario.past.is_empty() && !scenario.has_skew() {
        return Ok(());
    }
    check_size(scenario.cluster.nodes.into())
}

fn set_level(scenario: &mut Scenario, request: &str, value: &str) -> Result<(), Problem> {
    for (client, steps) in scenario.clients.iter_mut().enumerate() {
        for (number, step) in (1..).zip(steps) {
            if request != format!("c{client}.{number}") {
                continue;
            }
            let mut kind = step.quorum.and_then(Quorum::kind);
            let mut level = step.level().unwrap_or_default();
            match value.parse() {
                Ok(other) => kind = Some(other),
                Err(_) => level.replicas = Some(value.parse()?),
            }
            step.quorum = Quorum::of_request(kind, level);
            return Ok(());
        }
    }
    let message = format!("`{request}` is not a setting, a decision or a request");
    Err(Problem::new(message, "write it as in r=2, store=overwrite or c0.1=all"))
}

/// Validates a scenario that was changed after parsing. If the scenario is the reduced form of a
/// larger cluster (see `large.rs`), this first adds any nodes that the change makes necessary.
pub fn revalidate(scenario: &mut Scenario) -> Result<(), Problem> {
    large::refit(scenario)?;
    let parsed = Scenario::parse(&scenario.to_bare_toml(), "");
    parsed.map(drop).map_err(|it| Problem::new(it.message, it.help))
}

impl FromStr for Choice {
    type Err = Problem;

    fn from_str(text: &str) -> Result<Choice, Problem> {
        let wrong = || Problem::new(format!("`{text}` has no value"), "write it as in r=2");
        let mut parts = Vec::new();
        for part in text.split(',') {
            let (key, value) = part.split_once('=').ok_or_else(wrong)?;
            parts.push(Choice::new(plain(key), plain(value)));
        }
        together(parts).ok_or_else(wrong)
    }
}

impl fmt::Display for Choice {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}={}", self.key, self.value)?;
        self.others.iter().try_for_each(|(key, value)| write!(f, ",{key}={value}"))
    }
}
