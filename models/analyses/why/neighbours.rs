//! The choices that make a *neighbour*: a scenario that differs in one choice.

use crate::cluster_model::placements::has_changes;
use crate::scenario::internal::together;
use crate::scenario::{Choice, Fault, Op, Quorum, Scenario, Step};
use dynamo_protocol::level::Count;
use dynamo_protocol::policy::Policy;
use dynamo_protocol::settings::SETTINGS;

/// A line of `protections.txt`: the words for a choice that re-creates a bug of the museum.
pub(super) struct Protection {
    pub(super) choice: Choice,
    pub(super) bug: &'static str,
    /// The protection that the choice removes, as a noun phrase.
    pub(super) name: &'static str,
    /// The behaviour without it, as a clause.
    pub(super) otherwise: &'static str,
}

pub(super) fn protections() -> impl Iterator<Item = Protection> {
    include_str!("protections.txt").lines().map(|line| {
        let columns = Vec::from_iter(line.split(" | "));
        let [choice, bug, name, otherwise] = columns.try_into().expect("four columns");
        Protection { choice: choice.parse().expect("a choice"), bug, name, otherwise }
    })
}

/// Many other stores lack this protection. In a change, neither of its two choices removes it alone.
pub(super) fn fetching_first() -> Protection {
    Protection {
        choice: "commit=at-once,while-refilling=answers".parse().expect("a choice"),
        bug: "E4",
        name: "owners that fetch their keys before they answer",
        otherwise: "a new or wiped owner answers at once",
    }
}

/// The choices that may allow a run, the most likely first.
pub(super) fn risks(scenario: &Scenario) -> Vec<Choice> {
    let fetches = has_changes(scenario) || scenario.faults[Fault::DiskLoss] > 0;
    let first = Vec::from_iter(fetches.then(|| fetching_first().choice));
    [first, settings(scenario), wrong_choices(scenario)].concat()
}

/// The choices that may prevent a run. A wrong choice is never one.
pub(super) fn remedies(scenario: &Scenario) -> Vec<Choice> {
    let mut all = settings(scenario);
    if let Some(choice) = majorities(scenario).filter(|choice| !all.contains(choice)) {
        all.push(choice);
    }
    all.push(Choice::new("n", scenario.cluster.n + 1));
    all.extend(scenario.expiry.is_on().then(|| Choice::new("expiry", "off")));
    all
}

/// Raises each quorum that is below a majority. `None` if none is, or if zones count.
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

/// Each request with its name, such as `c0.1`.
fn requests(scenario: &Scenario) -> impl Iterator<Item = (String, &Step)> {
    scenario.clients.iter().enumerate().flat_map(|(client, steps)| {
        (1..).zip(steps).map(move |(number, step)| (format!("c{client}.{number}"), step))
    })
}

fn own_count(step: &Step) -> Option<Count> {
    step.quorum?.level()?.replicas
}

/// Whether a request waits for the setting `r` or `w`. Properties add requests of a kind that no client sends.
fn is_used(scenario: &Scenario, key: &str) -> bool {
    let steps = scenario.clients.iter().flatten().filter(|step| step.is_put() == (key == "w"));
    let counts = Vec::from_iter(steps.map(own_count));
    counts.contains(&None) || (counts.is_empty() && !scenario.expect.is_empty())
}

/// The wrong choices of `[policy]` for the decisions that `scenario` makes correctly.
pub(super) fn wrong_choices(scenario: &Scenario) -> Vec<Choice> {
    let mut all = Vec::from_iter(protections().map(|it| it.choice));
    all.retain(|it| Policy::default().choose(&it.key, &it.value));
    all.retain(|it| scenario.cluster.policy.unsafe_choices().all(|made| made.0 != it.key));
    all
}

/// The other values of settings and levels, and the correction of each wrong choice. N and the ring stay.
fn settings(scenario: &Scenario) -> Vec<Choice> {
    let (cluster, mut all) = (&scenario.cluster, Vec::new());
    let has_delete = scenario.clients.iter().flatten().any(|it| it.op == Op::Delete);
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

/// A request with its own level ignores R and W.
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

/// The value of a setting or a decision in `scenario`. `None` for a request.
pub(super) fn present(scenario: &Scenario, key: &str) -> Option<String> {
    let setting = scenario.cluster.entries().find(|it| it.0.key == key);
    let decision = scenario.cluster.policy.choices().find(|it| it.0 == key);
    setting.map(|it| it.1.to_string()).or(decision.map(|it| it.1.into()))
}
