//! Checks facts of the kind `left`. Such a fact names something that remains in a run and keeps the
//! replicas from converging, such as a hint that is never delivered.

use super::fields::{Checked, list, word};
use super::requests::is_refilling;
use super::run::{Nodes, Run, objects, writes_in};
use dynamo_models::scenario::ReadRepair;
use dynamo_protocol::ids::{Key, NodeId};
use dynamo_protocol::versions::Object;
use serde_json::Value;
use std::collections::BTreeSet;

pub(super) fn left(run: &Run, fact: &Value) -> Checked {
    let step = run.step_in(fact)?;
    ensure!(is_left(run, fact, step)?, "the state before step {step} does not have it");
    let lasso = run.trace.lasso().ok_or("the run has no cycle")?;
    let mut is_permanent = true;
    for step in lasso.stem + 1..=lasso.stem + lasso.cycle.max(1) {
        is_permanent &= is_left(run, fact, step)?;
    }
    ensure!(fact["is-permanent"] == is_permanent, "in {lasso:?}, permanent is {is_permanent}");
    Ok(())
}

fn is_left(run: &Run, fact: &Value, step: usize) -> Checked<bool> {
    let state = run.before(step);
    let up = || run.nodes().filter_map(|it| state.up(it));
    Ok(match word(&fact["kind"]) {
        "hint" | "copies" | "stranded" | "tombstone" => {
            let keys = run.trace.model.plan().keys().iter();
            let found = keys.map(|key| is_stored(run, fact, step, key));
            found.collect::<Checked<Vec<bool>>>()?.contains(&true)
        }
        "refill" => run.node_set(&fact["nodes"])?.iter().all(|it| is_refilling(run, step, *it)),
        "open-change" => up().any(|it| it.membership().is_some_and(|it| it.change().is_some())),
        "layouts" => {
            BTreeSet::from_iter(up().map(|it| it.membership().map(|it| it.digest()))).len() > 1
        }
        "stopped" => {
            let is_stopped = |node: &NodeId| state.up(*node).is_none_or(|it| !it.is_started());
            run.node_set(&fact["nodes"])?.iter().all(is_stopped)
        }
        "partition" => state.far_side != 0,
        "work" => state.nodes.iter().any(|it| !it.timers.is_empty()),
        "message" => !state.network.is_empty(),
        kind => return Err(format!("the kind `{kind}` is unknown")),
    })
}

fn is_stored(run: &Run, fact: &Value, step: usize, key: &Key) -> Checked<bool> {
    let state = run.before(step);
    let own = |node: NodeId| objects(state, node, key).remove(&None);
    let owners = run.owners(state, key);
    Ok(match word(&fact["kind"]) {
        "hint" => {
            let hint = objects(state, run.node(&fact["node"])?, key)
                .remove(&Some(run.node(&fact["home"])?));
            hint.is_some() && writes_in(hint.as_ref()) == run.names(&fact["writes"])?
        }
        "copies" => {
            let (mut nodes, mut copies, mut is_true) = (Nodes::new(), BTreeSet::new(), true);
            for copy in list(&fact["copies"])? {
                let node = run.node(&copy["node"])?;
                is_true &= writes_in(own(node).as_ref()) == run.names(&copy["writes"])?;
                nodes.insert(node);
                copies.insert(own(node));
            }
            is_true && copies.len() > 1 && owners.contains(&nodes)
        }
        "stranded" => {
            let (write, nodes) = (run.write(&fact["write"])?, run.node_set(&fact["nodes"])?);
            nodes.iter().all(|it| run.has(state, *it, write))
                && owners.iter().any(|it| it.is_disjoint(&nodes))
        }
        _ => run
            .node_set(&fact["nodes"])?
            .iter()
            .all(|it| own(*it).as_ref().is_some_and(Object::is_deleted)),
    })
}

pub(super) fn off(run: &Run, fact: &Value) -> Checked {
    let cluster = &run.trace.model.scenario().cluster;
    let is_on = match word(&fact["setting"]) {
        "handoff" => cluster.handoff,
        "read-repair" => cluster.read_repair != ReadRepair::Off,
        "anti-entropy" => cluster.anti_entropy,
        setting => return Err(format!("the setting `{setting}` is unknown")),
    };
    ensure!(!is_on, "it is on");
    Ok(())
}
