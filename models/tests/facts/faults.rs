//! Checks the facts about faults, commands and injected bugs.

use super::fields::{Checked, list, word};
use super::run::{Nodes, Run};
use dynamo_models::cluster_model::Action;
use dynamo_models::trace::{Event, Step, model_for};
use dynamo_protocol::ids::NodeId;
use serde_json::{Value, json};

pub(super) fn fault(run: &Run, fact: &Value) -> Checked {
    let step = run.step_in(fact)?;
    let action = &run.step(step)?.action;
    let side = |set: u8| Vec::from_iter(run.nodes().map(|it| it.0).filter(|it| set >> it & 1 == 1));
    let truth = match action {
        Action::Crash(node) if fact["kind"] == "backup" => {
            ensure!(run.before(step).host(*node).disk().goes_back(), "the disk has no backup");
            json!({"kind": "backup", "node": node.0})
        }
        Action::Crash(node) => json!({"kind": "crash", "node": node.0}),
        Action::ShutDown(node) => json!({"kind": "shut-down", "node": node.0}),
        Action::Recover(node) if down_from_the_start(run).contains(node) => {
            json!({"kind": "return", "node": node.0})
        }
        Action::LoseDisk(node) => json!({"kind": "disk-loss", "node": node.0}),
        Action::Fill(node) => json!({"kind": "full-disk", "node": node.0}),
        Action::Partition(set) => json!({"kind": "partition", "nodes": side(*set)}),
        Action::OneWayPartition(set) => json!({"kind": "one-way-partition", "nodes": side(*set)}),
        Action::Drop(it) => json!({"kind": "drop", "from": it.from.0, "to": it.to.0}),
        Action::Duplicate(it) => json!({"kind": "duplicate", "from": it.from.0, "to": it.to.0}),
        Action::Fire { node, premature: true, .. } => json!({"kind": "timeout", "node": node.0}),
        Action::Suspect { node, peer } => {
            json!({"kind": "suspicion", "node": node.0, "peer": peer.0})
        }
        Action::Repeat { node, .. } => json!({"kind": "repeated-put", "node": node.0}),
        Action::LoseAnswer { node, client, .. } => {
            json!({"kind": "lost-answer", "node": node.0, "client": client})
        }
        Action::ExpireTombstones(key) => {
            json!({"kind": "tombstones-expire", "key": key.to_string()})
        }
        Action::ExpireHint { node, home, .. } => {
            json!({"kind": "hint-expires", "node": node.0, "home": home.0})
        }
        _ => return Err(format!("the step is `{action}`")),
    };
    let fields = fact.as_object().into_iter().flatten();
    let mut fields = fields.filter(|(name, _)| !["fact", "step"].contains(&name.as_str()));
    ensure!(fields.all(|(name, value)| truth[name] == *value), "the step is {truth}");
    Ok(())
}

fn down_from_the_start(run: &Run) -> Nodes {
    run.trace.model.scenario().faults.down.nodes().map(NodeId).collect()
}

pub(super) fn down(run: &Run, fact: &Value) -> Checked {
    let nodes = run.node_set(&fact["nodes"])?;
    let crashes = run.trace.steps.iter().map_while(|it| match it.action {
        Action::Crash(node) => Some(node),
        _ => None,
    });
    let crashed = Nodes::from_iter(crashes);
    ensure!(
        nodes == down_from_the_start(run) && nodes.is_subset(&crashed),
        "{crashed:?} crash first"
    );
    Ok(())
}

pub(super) fn skew(run: &Run, fact: &Value) -> Checked {
    let (scenario, ahead) = (run.trace.model.scenario(), run.node_set(&fact["nodes"])?);
    let stampers = Nodes::from_iter(run.requests.values().filter_map(|write| {
        let holder = |step| run.nodes().find(|node| run.has(run.before(step), *node, write));
        (1..=run.trace.steps.len() + 1).find_map(holder)
    }));
    ensure!(ahead.is_subset(&stampers), "one of them has stamped nothing");
    let behind = &stampers - &ahead;
    let leads = |node: &NodeId| behind.iter().all(|it| scenario.skew(it.0) < scenario.skew(node.0));
    ensure!(
        !behind.is_empty() && !ahead.is_empty() && ahead.iter().all(leads),
        "they are not ahead"
    );
    Ok(())
}

/// Checks a fact that only quotes a setting, such as `clock-limit`. The scenario's file must
/// contain that setting.
pub(super) fn setting(run: &Run, fact: &Value) -> Checked {
    let line = match word(&fact["fact"]) {
        "past" => "[past]".into(),
        "union" => "cart = \"union\"".into(),
        _ => format!("clock-limit = {}", fact["limit"]),
    };
    ensure!(run.trace.model.scenario().to_toml().contains(&line), "the scenario lacks {line}");
    Ok(())
}

pub(super) fn command(run: &Run, fact: &Value) -> Checked {
    let action = &run.step(run.step_in(fact)?)?.action;
    let Action::Order { what, .. } = action else { return Err(format!("the step is `{action}`")) };
    ensure!(what == word(&fact["command"]), "the command is `{what}`");
    Ok(())
}

/// Checks the fact that an injected bug first shows in a certain step. It replays the run on nodes
/// without the bug. The events of the two runs must be equal before that step, and differ in it.
pub(super) fn bug(run: &Run, fact: &Value) -> Checked {
    let mut scenario = run.trace.model.scenario().clone();
    let choices =
        scenario.cluster.policy.unsafe_choices().map(|(name, it)| format!("{name} = {it}"));
    let choices = Vec::from_iter(choices);
    let named = list(&fact["choices"])?;
    ensure!(named.iter().map(word).eq(&choices), "the choices are {choices:?}");
    scenario.cluster.policy = Default::default();
    scenario.setup.clear();
    let model = model_for(&scenario, run.trace.property).map_err(|error| error.to_string())?;
    let mut twin = dynamo_models::trace::Trace::new(&model, None, &[]);
    twin.steps.clear();
    let step = run.step_in(fact)?;
    run.step(step)?;
    for (number, it) in (1..=step).zip(&run.trace.steps) {
        twin.push(it.action.clone());
        let (wrong, right) = (visible(it), visible(&twin.steps[number - 1]));
        ensure!((wrong != right) == (number == step), "step {number}: {wrong:?} and {right:?}");
    }
    Ok(())
}

fn visible(step: &Step) -> Vec<&Event> {
    let is_bookkeeping = |event: &&Event| match event {
        Event::Other(text) => text.starts_with("now false"),
        other => matches!(other, Event::Coordinates(_)),
    };
    step.events.iter().filter(|it| !is_bookkeeping(it)).collect()
}
