//! One changed choice of a scenario, as `--with` and `--why` write it.

use super::cluster::check_size;
use super::down::{self, Down};
use super::parse::Restored;
use super::spelling::plain;
use super::{
    Expiry, Fault, FaultMode, Faults, MAX_NODES, Problem, Quorum, Scenario, Switch, large,
};
use dynamo_protocol::names::unknown;
use dynamo_protocol::policy::Policy;
use dynamo_protocol::settings::SETTINGS;
use std::fmt;
use std::str::FromStr;

/// A value for a setting (`r=2`), for a decision of `[policy]` (`store=overwrite`), or for the level or
/// the kind of quorum of one request (`c0.2=all`). It can also be `nodes=5`, a budget or a switch of `[faults]`
/// (`crashes=1`), `keys=pinned` or `expiry=off`. Several values that change together are written `r=2,w=2`.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Choice {
    /// The setting, the decision or the request.
    pub key: String,
    /// Its new value.
    pub value: String,
    /// The further keys and values that change with it.
    others: Vec<(String, String)>,
}

impl Choice {
    /// [`Choice::applied_to`] checks the names.
    pub fn new(key: impl ToString, value: impl ToString) -> Choice {
        Choice { key: key.to_string(), value: value.to_string(), others: Vec::new() }
    }

    fn parts(&self) -> impl DoubleEndedIterator<Item = (&str, &str)> {
        let others = self.others.iter().map(|(key, value)| (key.as_str(), value.as_str()));
        [(self.key.as_str(), self.value.as_str())].into_iter().chain(others)
    }

    /// `scenario` with this choice, and without `reaches`. A higher N adds the nodes that it needs.
    /// Fails if no file could say that.
    pub fn applied_to(&self, scenario: &Scenario) -> Result<Scenario, Problem> {
        let mut changed = Scenario { reaches: Vec::new(), ..scenario.clone() };
        // The settings limit each other, so they change in one step.
        let given = |key: &str| Some(self.parts().rfind(|part| part.0 == key)?.1.into());
        changed.cluster.settings = scenario.cluster.with(None, given).map_err(|bad| bad.problem)?;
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
            let down = Down::of(&changed.faults);
            let named = down.nodes().skip(down.unnamed()).map(|node| node as usize);
            down::take_down(&mut changed, &Vec::from_iter(named))?;
        }
        Ok(changed)
    }
}

/// One choice that makes all of `choices`. `None` if there is none.
pub fn together(choices: impl IntoIterator<Item = Choice>) -> Option<Choice> {
    choices.into_iter().reduce(|mut all, choice| {
        all.others.push((choice.key, choice.value));
        all.others.extend(choice.others);
        all
    })
}

/// Sets a value that is not a setting.
fn set(scenario: &mut Scenario, key: &str, value: &str) -> Result<(), Problem> {
    if let Some((_, choices)) = Policy::DECISIONS.iter().find(|decision| decision.0 == key) {
        let is_known = scenario.cluster.policy.choose(key, value);
        return if is_known { Ok(()) } else { Err(unknown(key, value, choices)) };
    }
    if let Ok(mode) = key.parse::<FaultMode>() {
        scenario.faults.switch(mode, value.parse::<Switch>()?.is_on());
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
            let checks_disks = faults.modes().any(|mode| mode == FaultMode::DiskCheck);
            faults.restored_disks = restored != Restored::Off;
            faults.unnoticed = checks_disks || restored == Restored::Unnoticed;
        }
        ("total", _) => faults.total = given()?.total,
        (down::KEY, _) if Down::of(faults).is_none() => {
            faults.zones.scope.down = Down::of(&given()?)
        }
        (down::KEY, _) => {
            return Err(Problem::new("the scenario has `down` already", "change it in the file"));
        }
        ("keys", _) => faults.zones.scope.keys = Some(value.parse()?),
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
    // `[past]` and the clocks have a value for each node, so no smaller cluster stands for this one.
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

/// Checks a scenario that was changed after parsing. If it stands for a larger cluster, it may gain nodes.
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
