//! Lists the changes (*choices*) that `--why` tries. Each gives a *neighbour*: a scenario that
//! differs from the original in that one choice.

use crate::cluster_model::placements::has_changes;
use crate::scenario::together;
use crate::scenario::{Choice, Fault, Quorum, Scenario, Step};
use dynamo_protocol::policy::Policy;
use dynamo_protocol::quorum::level::Count;
use dynamo_protocol::settings::SETTINGS;

/// A protection of the protocol, with the choice that removes it and so re-creates a known bug of
/// the museum. Each line of `protections.txt` describes one protection.
pub(super) struct Protection {
    pub(super) choice: Choice,
    pub(super) bug: &'static str,
    /// The protection that the choice removes, as a noun phrase.
    pub(super) name: &'static str,
    /// A clause that says what a node does without the protection.
    pub(super) otherwise: &'static str,
}

pub(super) fn protections() -> impl Iterator<Item = Protection> {
    include_str!("protections.txt").lines().map(|line| {
        let columns = Vec::from_iter(line.split(" | "));
        let [choice, bug, name, otherwise] = columns.try_into().expect("four columns");
        Protection { choice: choice.parse().expect("a choice"), bug, name, otherwise }
    })
}

/// Returns the protection by which a new or wiped owner fetches its keys before it answers
/// requests. Many other stores lack this protection. The `choice` that removes it sets two policy
/// keys, because during a layout change neither key alone is enough.
pub(super) fn fetching_first() -> Protection {
    Protection {
        choice: "commit=at-once,while-refilling=answers".parse().expect("a choice"),
        bug: "E4",
        name: "owners that fetch their keys before they answer",
        otherwise: "a new or wiped owner answers at once",
    }
}

/// Lists the changes to `scenario` (choices) that `--why` tries if the check has found no
/// counterexample or example, as when a property holds. Each change may make such a run possible.
/// The most likely ones come first.
pub(super) fn risks(scenario: &Scenario) -> Vec<Choice> {
    let fetches = has_changes(scenario) || scenario.faults[Fault::DiskLoss] > 0;
    let first = Vec::from_iter(fetches.then(|| fetching_first().choice));
    [first, settings(scenario), wrong_choices(scenario)].concat()
}

/// Lists the choices that may prevent a run that the check has found. The list never includes a
/// choice that injects a bug.
pub(super) fn remedies(scenario: &Scenario) -> Vec<Choice> {
    let mut all = settings(scenario);
    if let Some(choice) = majorities(scenario).filter(|choice| !all.contains(choice)) {
        all.push(choice);
    }
    all.push(Choice::new("n", scenario.cluster.n + 1));
    all.extend(scenario.expiry.is_on().then(|| Choice::new("expiry", "off")));
    all
}

/// Returns one combined choice that raises to a majority each R, W and per-request level that is
/// below one. Returns `None` if there is nothing to raise, if the scenario lacks gets or puts, or
/// if a consistency level depends on zones.
pub(super) fn majorities(scenario: &Scenario) -> Option<Choice> {
    let (cluster, mut raised) = (&scenario.cluster, Vec::new());
    let has_gets = scenario.clients.iter().flatten().any(|step| !step.is_put());
    if !has_gets || scenario.puts().is_empty() || scenario.levels().any(|level| level.has_zones()) {
        return None;
    }
    let majority = Count::Quorum.of(cluster.n);
    for (key, size) in [("r", cluster.r), ("w", cluster.w)] {
        if size < majority && is_used(scenario, key) {
            raised.push(Choice::new(key, majority));
        }
    }
    for (name, step) in requests(scenario) {
        if own_count(step).is_some_and(|count| count.of(cluster.n) < majority) {
            raised.push(Choice::new(name, Count::Quorum));
        }
    }
    together(raised)
}

/// Returns each request with its name. For example, `c0.1` is the first request of client 0.
fn requests(scenario: &Scenario) -> impl Iterator<Item = (String, &Step)> {
    scenario.clients.iter().enumerate().flat_map(|(client, steps)| {
        (1..).zip(steps).map(move |(number, step)| (format!("c{client}.{number}"), step))
    })
}

fn own_count(step: &Step) -> Option<Count> {
    step.quorum?.level()?.replicas
}

/// Whether any request uses the cluster's setting `key`, which is `r` or `w`. A request with its
/// own consistency level does not. If the clients send no gets (or no puts) at all, the setting
/// still counts as used if the scenario has properties, because their checks add such requests.
fn is_used(scenario: &Scenario, key: &str) -> bool {
    let steps = scenario.clients.iter().flatten().filter(|step| step.is_put() == (key == "w"));
    let counts = Vec::from_iter(steps.map(own_count));
    counts.contains(&None) || (counts.is_empty() && !scenario.expect.is_empty())
}

/// Lists the values of `[policy]` that inject a known bug. It omits the policy keys for which
/// `scenario` already injects one.
pub(super) fn wrong_choices(scenario: &Scenario) -> Vec<Choice> {
    let mut all = Vec::from_iter(protections().map(|it| it.choice));
    all.retain(|it| Policy::default().choose(&it.key, &it.value));
    all.retain(|it| scenario.cluster.policy.unsafe_choices().all(|made| made.0 != it.key));
    all
}

/// Lists the choices that inject no bug: each other value of a setting, each other consistency
/// level of a request that has its own, and the fix for each bug that the scenario injects. N and
/// the ring's settings are not varied.
fn settings(scenario: &Scenario) -> Vec<Choice> {
    let (cluster, mut all) = (&scenario.cluster, Vec::new());
    let has_delete = scenario.clients.iter().flatten().any(|step| step.op.is_delete());
    for setting in SETTINGS {
        let key = setting.key;
        match key {
            "n" | "strategy" | "partitions" | "tokens" | "placement" => {}
            "reap" if !has_delete => {}
            "r" | "w" if !is_used(scenario, key) => {}
            "r" | "w" => all.extend((1..=cluster.n).map(|it| Choice::new(key, it))),
            "clock-limit" if cluster.versioning.name() == "vector-clock" => {
                all.push(Choice::new(key, 1));
            }
            _ => all.extend(setting.names.iter().map(|it| Choice::new(key, it.0))),
        }
    }
    all.retain(|it| present(scenario, &it.key).as_ref() != Some(&it.value));
    for (key, safe) in Policy::default().choices() {
        if cluster.policy.unsafe_choices().any(|it| it.0 == key) {
            all.push(Choice::new(key, safe));
        }
    }
    for (name, step) in requests(scenario) {
        let values = step.quorum.map(|quorum| other_levels(quorum, cluster.n)).unwrap_or_default();
        all.extend(values.iter().map(|value| Choice::new(&name, value)));
    }
    all
}

/// Lists the alternatives to a request's own `quorum`: the other kind of quorum, and other
/// consistency levels. They are needed because a request with its own level ignores the cluster's R
/// and W, so changing those would not affect it.
fn other_levels(quorum: Quorum, n: u8) -> Vec<String> {
    let mut others = Vec::new();
    if let Some(kind) = quorum.kind() {
        others.extend(Quorum::ALL.iter().filter(|it| **it != kind).map(ToString::to_string));
    }
    let Some(own) = quorum.level().and_then(|it| it.replicas) else { return others };
    let mut counts = vec![Count::Number(1), Count::Quorum, Count::All];
    counts.dedup_by_key(|it| it.of(n));
    match own {
        Count::LocalQuorum => counts.push(Count::EachQuorum),
        Count::EachQuorum => counts.push(Count::LocalQuorum),
        _ => counts.retain(|it| it.of(n) != own.of(n)),
    }
    others.extend(counts.iter().map(ToString::to_string));
    others
}

/// Returns the current value of the setting or policy key `key` in `scenario`. Returns `None` if
/// `key` is neither, as for the name of a request.
pub(super) fn present(scenario: &Scenario, key: &str) -> Option<String> {
    let setting = scenario.cluster.entries().find(|it| it.0.key == key);
    let decision = scenario.cluster.policy.choices().find(|it| it.0 == key);
    setting.map(|it| it.1.to_string()).or(decision.map(|it| it.1.into()))
}
