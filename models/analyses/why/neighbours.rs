//! The choices that make a *neighbour*: a scenario that differs in one choice.

use crate::scenario::{Choice, Op, Quorum, Scenario};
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

/// The wrong choices of `[policy]` for the decisions that `scenario` makes correctly.
pub(super) fn wrong_choices(scenario: &Scenario) -> Vec<Choice> {
    let mut all = Vec::from_iter(protections().map(|it| it.choice));
    all.retain(|it| Policy::default().choose(&it.key, &it.value));
    all.retain(|it| scenario.cluster.policy.unsafe_choices().all(|made| made.0 != it.key));
    all
}

/// The other values of settings and levels, and the correction of each wrong choice. N and the ring stay.
pub(super) fn settings(scenario: &Scenario) -> Vec<Choice> {
    let (cluster, mut all) = (&scenario.cluster, Vec::new());
    let has_delete = scenario.clients.iter().flatten().any(|it| it.op == Op::Delete);
    for setting in SETTINGS {
        let key = setting.key;
        match key {
            "n" | "strategy" | "partitions" | "tokens" | "placement" => {}
            "reap" if !has_delete => {}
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
    for (client, steps) in scenario.clients.iter().enumerate() {
        for (number, step) in (1..).zip(steps) {
            let values = step.quorum.map(|it| other_levels(it, cluster.n)).unwrap_or_default();
            all.extend(values.iter().map(|it| Choice::new(format!("c{client}.{number}"), it)));
        }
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
