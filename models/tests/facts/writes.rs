//! Checks the facts that say which nodes store a write, and why other nodes lack it.

use super::fields::{Checked, list, word};
use super::requests::is_refilling;
use super::run::{Nodes, Request, Run, objects, returned, writes_in};
use dynamo_models::cluster_model::Action;
use dynamo_protocol::ids::NodeId;
use dynamo_protocol::message::{AnyLayout, Message};
use dynamo_protocol::versions::Object;
use serde_json::Value;

pub(super) fn lacks(run: &Run, fact: &Value, all: &[Value]) -> Checked {
    let replies =
        Vec::from_iter(all.iter().filter_map(|read| read["replies"].as_array()).flatten());
    let write = run.write(&fact["write"])?;
    ensure!(!list(&fact["at"])?.is_empty(), "it names no node");
    for at in list(&fact["at"])? {
        let (node, step) = (run.node(&at["node"])?, run.step_in(at)?);
        let before = run.before(step);
        let is_sent = || {
            let mut sent =
                run.trace.flights.iter().filter(|it| it.to == node && it.sent + 1 < step);
            sent.any(|it| run.carries(&it.message, write))
        };
        let is_true = match word(&fact["why"]) {
            "unstored" => !run.nodes().any(|it| run.has_had(step, it, write)),
            "in-flight" => {
                before.network.iter().any(|it| it.to == node && run.carries(&it.message, write))
            }
            "unsent" => !run.has_had(step, node, write) && !is_sent(),
            "unreached" => !run.has_had(step, node, write),
            "" => {
                let hints = objects(before, run.node(&fact["why"]["hint-on"])?, &write.key);
                hints.get(&Some(node)).is_some_and(|it| run.covers(it, write))
            }
            why => {
                lacks_after(run, write, why, node, step)?;
                continue;
            }
        };
        ensure!(is_true, "the reason is false for {node}");
        ensure!(!run.has(before, node, write), "{node} has the write before step {step}");
        // A reason such as `in-flight` stays true for several steps. If the fact explains the
        // result of a get, it must name the step in which this node replied to the get.
        let is_now = |reply: &&Value| reply["node"] == at["node"] && reply["step"] == at["step"];
        let explains_a_get = !replies.is_empty() && step <= run.trace.steps.len();
        ensure!(
            !explains_a_get || replies.iter().any(is_now),
            "{node} does not reply in step {step}"
        );
    }
    Ok(())
}

/// Checks that `node` lacks `write` because of an event in `step`, such as a lost message or a lost
/// disk. `why` names the event.
fn lacks_after(run: &Run, write: &Request, why: &str, node: NodeId, step: usize) -> Checked {
    let (before, it) = (run.before(step), run.step(step)?);
    ensure!(!run.has(&it.after, node, write), "{node} has the write after step {step}");
    let flight = it.flight.map(|it| &run.trace.flights[it]).filter(|it| it.to == node);
    let is_offered = flight.is_some_and(|it| run.carries(&it.message, write));
    let is_lost = matches!(it.action, Action::Drop(_) | Action::Lose(_));
    let (disk, had) = (before.host(node).disk(), run.has(before, node, write));
    let held = objects(before, node, &write.key);
    let own = held.get(&None).filter(|it| run.covers(it, write));
    let is_removed = had && !it.action.is_fault();
    let is_true = match why {
        "message-lost" => is_offered && is_lost,
        "disk-full" => is_offered && !is_lost && disk.is_full,
        "other-layout" => {
            let view = before.up(node).map(|it| it.view());
            is_offered
                && matches!(&it.action, Action::Deliver(it) | Action::Duplicate(it) if Some(it.view) != view)
        }
        "declined" => is_offered && !is_lost && !disk.is_full,
        "disk-lost" => had && [Action::LoseDisk(node), Action::Wipe(node)].contains(&it.action),
        "buffer-lost" => had && it.action == Action::Crash(node) && !disk.goes_back(),
        "backup" => had && it.action == Action::Crash(node) && disk.goes_back(),
        "crashed" => had && it.action == Action::Crash(node),
        "hint-expired" => had && matches!(it.action, Action::ExpireHint { .. }),
        "tombstone-expired" => had && matches!(it.action, Action::ExpireTombstones(_)),
        "handed-off" => {
            let message = flight.map(|it| &it.message);
            is_removed
                && own.is_none()
                && matches!(message, Some(Message::AnyLayout(AnyLayout::HandedOff { .. })))
        }
        "reaped" => is_removed && held.values().any(Object::is_deleted),
        "moved" => {
            let list = it.after.up(node).map(|it| it.ring().preference_list(&write.key));
            is_removed && list.is_some_and(|it| !it.contains_primary(node))
        }
        "dropped" => had,
        _ => return Err(format!("the reason `{why}` is unknown")),
    };
    ensure!(is_true, "the reason is false for {node} in `{}`", it.action);
    Ok(())
}

pub(super) fn outranked(run: &Run, fact: &Value) -> Checked {
    let (write, by) = (run.write(&fact["write"])?, run.writes(&fact["by"])?);
    ensure!(fact["last-writer-wins"] == run.is_last_writer_wins(), "the versioning is another");
    ensure!(!by.is_empty(), "it names no other write");
    for it in &by {
        ensure!(it.key == write.key && it.name != write.name, "{} is not a rival", it.name);
        ensure!(!it.overwrote.contains(&write.name), "{} overwrote it", it.name);
    }
    let by = run.names(&fact["by"])?;
    if fact["at"].is_null() {
        let states = run.trace.steps.iter().map(|it| &it.after);
        let all =
            states.flat_map(|state| run.nodes().map(move |it| objects(state, it, &write.key)));
        let all = std::collections::BTreeSet::from_iter(all.flat_map(|it| it.into_values()));
        let displaces = |winner: &Object| {
            let mut losers = all.iter().filter(|it| run.covers(it, write));
            losers.any(|it| !run.covers(&it.merge(winner), write))
        };
        for name in &by {
            let mut winners = all.iter().filter(|it| writes_in(Some(it)).contains(name));
            ensure!(winners.any(displaces), "no copy with {name} displaces it");
        }
        return Ok(());
    }
    let (node, step) = (run.node(&fact["at"]["node"])?, run.step_in(&fact["at"])?);
    let it = run.step(step)?;
    let flight = it.flight.map(|it| &run.trace.flights[it]).filter(|it| it.to == node);
    let meets = run.has(run.before(step), node, write)
        || flight.is_some_and(|it| run.carries(&it.message, write))
        || (write.sent, write.node) == (Some(step), node);
    ensure!(meets, "the write is not at {node} in step {step}");
    ensure!(!run.has(&it.after, node, write), "{node} has the write after step {step}");
    let held = objects(&it.after, node, &write.key);
    let held = held.values().flat_map(|it| writes_in(Some(it))).collect();
    ensure!(by.is_subset(&held), "{node} holds {held:?}");
    Ok(())
}

pub(super) fn uncounted(run: &Run, fact: &Value) -> Checked {
    let (write, last) = (run.write(&fact["write"])?, run.trace.last());
    let holders = Nodes::from_iter(run.nodes().filter(|it| run.has(last, *it, write)));
    ensure!(holders == run.node_set(&fact["nodes"])?, "{holders:?} have the write");
    for node in holders.iter().filter_map(|it| last.up(*it)) {
        let is_owner = node.ring().preference_list(&write.key).contains_primary(node.id());
        ensure!(!is_owner || !node.copy_counts(&write.key), "gets read {}", node.id());
    }
    Ok(())
}

pub(super) fn superseded(run: &Run, fact: &Value) -> Checked {
    let write = run.write(&fact["write"])?;
    let is_later = run.writes(&fact["by"])?.iter().any(|it| it.overwrote.contains(&write.name));
    ensure!(run.is_last_writer_wins() && is_later, "it is not overwritten");
    Ok(())
}

/// Whether `node` stores exactly this write before `step`. A later write that overwrote it does not
/// count.
fn holds(run: &Run, step: usize, node: NodeId, write: &Request) -> bool {
    objects(run.before(step), node, &write.key)
        .values()
        .any(|it| writes_in(Some(it)).contains(&write.name))
}

pub(super) fn stamped_late(run: &Run, fact: &Value) -> Checked {
    let (write, other) = (run.write(&fact["write"])?, run.write(&fact["other"])?);
    let first = |write| {
        (1..=run.trace.steps.len() + 1)
            .find(|it| run.nodes().any(|node| holds(run, *it, node, write)))
    };
    let late = first(write).ok_or("it is never stored")?;
    ensure!(
        write.sent < other.sent && first(other).is_some_and(|it| it < late),
        "the order is another"
    );
    ensure!(holds(run, late, run.node(&fact["node"])?, write), "another node stores it first");
    Ok(())
}

pub(super) fn unseen(run: &Run, fact: &Value) -> Checked {
    let (write, other) = (run.write(&fact["write"])?, run.write(&fact["other"])?);
    let client = |it: &Request| it.name.split('.').next().map(String::from);
    let is_earlier =
        |it: &&Request| client(it) == client(write) && it.key == write.key && it.sent < write.sent;
    let answers = run.requests.values().filter(is_earlier).filter_map(|it| it.answer.as_ref());
    let reads = answers.filter_map(|(step, answer)| Some((step, returned(answer)?)));
    let (_, read) = reads.max().ok_or("no get comes before it")?;
    let has_it =
        |name: &String| *name == other.name || run.requests[name].overwrote.contains(&other.name);
    ensure!(!read.iter().any(has_it), "its client has read {read:?}");
    Ok(())
}

pub(super) fn brought(run: &Run, fact: &Value) -> Checked {
    let (write, node, step) =
        (run.write(&fact["write"])?, run.node(&fact["node"])?, run.step_in(fact)?);
    let flight = &run.trace.flights[run.step(step)?.flight.ok_or("no message arrives")?];
    ensure!((flight.from, flight.to) == (run.node(&fact["from"])?, node), "it is another message");
    ensure!(
        flight.message.to_string().starts_with(word(&fact["message"])),
        "it is `{}`",
        flight.message
    );
    ensure!(
        !holds(run, step, node, write) && holds(run, step + 1, node, write),
        "it brings nothing"
    );
    Ok(())
}

pub(super) fn refilled(run: &Run, fact: &Value) -> Checked {
    let (write, node, step) =
        (run.write(&fact["write"])?, run.node(&fact["node"])?, run.step_in(fact)?);
    let after = &run.step(step)?.after;
    ensure!(is_refilling(run, step, node) && !is_refilling(run, step + 1, node), "no refill ends");
    ensure!(!run.has(after, node, write), "{node} has the write");
    Ok(())
}

pub(super) fn blind(run: &Run, fact: &Value) -> Checked {
    let step = run.step(run.write(&fact["write"])?.sent.ok_or("it is never sent")?)?;
    ensure!(step.text.contains(" blind"), "it is sent as `{}`", step.text);
    Ok(())
}

pub(super) fn concurrent(run: &Run, fact: &Value) -> Checked {
    let names = run.names(&fact["writes"])?;
    ensure!(names.len() > 1, "it names fewer than two writes");
    for write in run.writes(&fact["writes"])? {
        ensure!(
            write.overwrote.is_disjoint(&names),
            "{} overwrote {:?}",
            write.name,
            write.overwrote
        );
    }
    Ok(())
}

/// Checks a `violation` fact, which says what makes the property false. This checks only that the
/// writes and nodes that it names occur in the run.
pub(super) fn violation(run: &Run, fact: &Value) -> Checked {
    ensure!(fact["kind"].is_string(), "it has no kind");
    for (name, value) in fact.as_object().into_iter().flatten().filter(|it| !it.1.is_null()) {
        match name.as_str() {
            "writes" => _ = run.writes(value)?,
            "nodes" | "down" => _ = run.node_set(value)?,
            "node" | "holder" => _ = run.node(value)?,
            _ => {}
        }
    }
    Ok(())
}
