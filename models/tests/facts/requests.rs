//! Checks the facts about requests and their answers.

use super::fields::{Checked, list, roles, word};
use super::run::{Nodes, Request, Run, merged, objects, returned, writes_in};
use dynamo_models::cluster_model::{Action, State};
use dynamo_models::scenario::ReadRepair;
use dynamo_models::trace::Flight;
use dynamo_protocol::ids::NodeId;
use dynamo_protocol::message::{Answer, AnyLayout, Message, SameLayout};
use dynamo_protocol::store::RecordKey;
use dynamo_protocol::versions::Object;
use serde_json::Value;

fn answer_in(request: &Request, step: usize) -> Checked<&Answer> {
    let answer = request.answer.as_ref().filter(|it| it.0 == step);
    answer.map(|it| &it.1).ok_or_else(|| format!("the answer is {:?}", request.answer))
}

fn is_blocking(run: &Run) -> bool {
    run.trace.model.scenario().cluster.read_repair == ReadRepair::Blocking
}

pub(super) fn acknowledged(run: &Run, fact: &Value) -> Checked {
    let (write, step) = (run.write(&fact["write"])?, run.step_in(fact)?);
    let answer = answer_in(write, step)?;
    let Answer::Stored { replicas } = answer else { return Err(format!("the answer is {answer}")) };
    let mut holders = roles(replicas);
    ensure!(fact["counted"] == holders.len(), "the answer counts {replicas:?}");
    holders.retain(|node, _| run.has_had(step + 1, *node, write));
    ensure!(run.replicas(&fact["replicas"])? == holders, "{holders:?} of {replicas:?} have had it");
    Ok(())
}

pub(super) fn read(run: &Run, fact: &Value) -> Checked {
    let (get, step) = (run.request(&fact["request"])?, run.step_in(fact)?);
    let answer = answer_in(get, step)?;
    let (Answer::Found { replicas, .. } | Answer::NotFound { replicas, .. }) = answer else {
        return Err(format!("the answer is {answer}"));
    };
    let (named, counted) = (run.replicas(&fact["replies"])?, roles(replicas));
    // The fact must name exactly the replicas that the answer counts. With blocking read repair it
    // may name fewer, because the answer also counts copies that arrived after the result was
    // merged.
    let is_part = named.iter().all(|(node, role)| counted.get(node) == Some(role));
    ensure!(named == counted || (is_blocking(run) && is_part), "the answer counts {replicas:?}");
    let mut copies = Vec::new();
    for reply in list(&fact["replies"])? {
        let (node, at) = (run.node(&reply["node"])?, run.step_in(reply)?);
        let copy = copy_of(run, get, (node, named[&node]), at, step)?;
        let writes = writes_in(copy.as_ref());
        ensure!(writes == run.names(&reply["writes"])?, "{node} replied with {writes:?}");
        copies.extend(copy);
    }
    let all = writes_in(merged(copies).as_ref());
    ensure!(returned(answer) == Some(all), "the answer is not the merge, but {answer}");
    Ok(())
}

/// Returns the copy that `node` supplied for `get` in the step `at`. Fails if `node` supplied none
/// in that step, or if the copy had not reached the coordinator by the step `end`.
fn copy_of(
    run: &Run,
    get: &Request,
    (node, is_fallback): (NodeId, bool),
    at: usize,
    end: usize,
) -> Checked<Option<Object>> {
    if node == get.node {
        // The coordinator reads its own copy when the get arrives. It reads the copy again only
        // after a timeout, or when its layout changes.
        let (it, view) = (run.step(at)?, |state: &State| state.up(node).map(|it| it.view()));
        let asks_again = matches!(it.action, Action::Fire { node: it, .. } if it == node)
            || view(run.before(at)) != view(&it.after);
        let is_later = get.sent.is_some_and(|sent| sent < at && at <= end);
        ensure!(
            get.sent == Some(at) || (asks_again && is_later),
            "{node} reads nothing in step {at}"
        );
        // An owner answers from its own copy, and a fallback from its hints. During a layout
        // change, a new owner can be asked as a fallback, and then answers from its own copy if it
        // has one.
        let mut hints = objects(run.before(at), node, &get.key);
        let own = hints.remove(&None);
        let is_changing = it.after.up(node).and_then(|it| it.membership()?.change()).is_some();
        let is_owner = !is_fallback || (is_changing && own.is_some());
        return Ok(if is_owner { own } else { merged(hints.into_values()) });
    }
    let is_it = |it: &&Flight| it.from == node && it.sent + 1 == at && run.has_arrived(it, end);
    let copy = run.flights(get).filter(is_it).find_map(|it| match &it.message {
        Message::AnyLayout(AnyLayout::Copy { object, .. }) => Some(object.clone()),
        _ => None,
    });
    copy.ok_or_else(|| format!("no copy that {node} sent in step {at} has arrived"))
}

pub(super) fn ended_before(run: &Run, fact: &Value) -> Checked {
    let (get, write) = (run.request(&fact["request"])?, run.write(&fact["write"])?);
    let end = get.answer.as_ref().ok_or("the get has no answer")?.0;
    ensure!(write.sent.is_none_or(|sent| end < sent), "the write was sent in {:?}", write.sent);
    Ok(())
}

pub(super) fn precedes(run: &Run, fact: &Value) -> Checked {
    let (write, later) = (run.write(&fact["write"])?, run.write(&fact["later"])?);
    let Some((end, Answer::Stored { .. })) = &write.answer else {
        return Err(format!("the answer is {:?}", write.answer));
    };
    // The writes of `[past]` are all sent and answered in step 0, so their steps do not show their
    // order. Accept any order for them.
    let is_later = later.sent.is_some_and(|sent| *end < sent || *end == 0);
    ensure!(is_later, "the later write was sent in {:?}", later.sent);
    Ok(())
}

pub(super) fn failed(run: &Run, fact: &Value) -> Checked {
    let (request, step) = (run.request(&fact["request"])?, run.step_in(fact)?);
    let (kind, action) = (word(&fact["kind"]), &run.step(step)?.action);
    let is_true = match kind {
        "unanswered" | "not-sent" => {
            let is_unsent = request.sent.is_none() && run.before(step).up(request.node).is_none();
            request.given_up == Some(step)
                && fact["node"] == request.node.0
                && is_unsent == (kind == "not-sent")
        }
        "omitted" => {
            let (client, _) = request.name.split_once('.').expect("a request's name");
            let is_failed_get = |get: &&Request| {
                let has_result =
                    get.answer.as_ref().is_some_and(|(_, answer)| returned(answer).is_some());
                get.name.starts_with(&format!("{client}.")) && get.op == "get" && !has_result
            };
            let mut failed_gets = run.requests.values().filter(is_failed_get);
            matches!(action, Action::Omit(_))
                && request.sent.is_none()
                && failed_gets.any(|get| get.key == request.key)
        }
        "answer-lost" => request.sent == Some(step) && matches!(action, Action::LoseAnswer { .. }),
        _ => return failed_with_answer(run, fact, request, step),
    };
    ensure!(is_true, "the step is `{action}`");
    Ok(())
}

/// Returns the node that produced the answer which the client got in `step`, and the step in which
/// it produced that answer. For a forwarded request, this is the node that it was forwarded to.
fn decision(run: &Run, request: &Request, step: usize) -> (NodeId, usize) {
    let flight = run.trace.steps[step - 1].flight.map(|it| &run.trace.flights[it]);
    let is_answer =
        |it: &&Flight| matches!(it.message, Message::AnyLayout(AnyLayout::Forwarded { .. }));
    flight.filter(is_answer).map_or((request.node, step), |it| (it.from, it.sent + 1))
}

fn failed_with_answer(run: &Run, fact: &Value, request: &Request, step: usize) -> Checked {
    let answer = answer_in(request, step)?;
    let (coordinator, decided) = decision(run, request, step);
    let is_reply = |it: &&Flight| {
        let Message::AnyLayout(message) = &it.message else { return false };
        matches!(message, AnyLayout::Copy { .. } | AnyLayout::Replicated { .. })
            && it.to == coordinator
            && run.has_arrived(it, decided)
    };
    let heard = Nodes::from_iter(run.flights(request).filter(is_reply).map(|it| it.from));
    let is_true = match (word(&fact["kind"]), answer) {
        ("too-few", Answer::QuorumUnavailable { got, need }) => {
            let named = run.replicas(&fact["replicas"])?;
            for (node, is_fallback) in named.iter().filter(|it| *it.0 != coordinator) {
                let role = was_asked_as_fallback(run, request, *node);
                ensure!(role == *is_fallback, "{node} was asked in the other role");
            }
            named.keys().filter(|it| **it != coordinator).eq(&heard)
                && named.len() == usize::from(*got)
                && fact["need"] == *need
                && got < need
        }
        ("missing", Answer::QuorumUnavailable { .. }) => {
            let missing = run.node_set(&fact["missing"])?;
            let zones = &run.trace.model.scenario().placement.zones;
            let is_in = |zone| missing.iter().all(|it| zones[it.0 as usize] == zone);
            !missing.is_empty()
                && missing.is_disjoint(&heard)
                && fact["zone"].as_str().is_none_or(is_in)
        }
        ("unrepaired", Answer::QuorumUnavailable { .. }) => request.op == "get" && is_blocking(run),
        ("renewed", Answer::QuorumUnavailable { .. }) => {
            let steps = request.sent.unwrap_or(1)..=decided + 1;
            let mut views =
                Vec::from_iter(steps.filter_map(|it| Some(run.before(it).up(coordinator)?.view())));
            views.dedup();
            run.node(&fact["node"])? == coordinator && views.len() > 1
        }
        ("forwarded", Answer::TimedOut) => {
            let ends = (run.node(&fact["node"])?, run.node(&fact["to"])?);
            let mut flights = run.flights(request).filter(|it| (it.from, it.to) == ends);
            flights.any(|it| matches!(it.message, Message::AnyLayout(AnyLayout::Forward(_))))
        }
        ("refused", Answer::Refused(_)) | ("session-forgotten", Answer::OtherSession { .. }) => {
            run.node(&fact["node"])? == coordinator
        }
        ("timed-out", Answer::TimedOut | Answer::QuorumUnavailable { .. }) => {
            [coordinator, request.node].contains(&run.node(&fact["node"])?)
        }
        _ => false,
    };
    ensure!(is_true, "{coordinator} answered `{answer}`, and had heard {heard:?}");
    Ok(())
}

fn was_asked_as_fallback(run: &Run, request: &Request, node: NodeId) -> bool {
    run.flights(request).filter(|it| it.to == node).any(|it| {
        let Message::SameLayout(message) = &it.message else { return false };
        matches!(
            message,
            SameLayout::Read { home: Some(_), .. } | SameLayout::Replicate { home: Some(_), .. }
        )
    })
}

pub(super) fn is_refilling(run: &Run, step: usize, node: NodeId) -> bool {
    run.before(step).host(node).disk().records().any(|it| *it.0 == RecordKey::Refill)
}

pub(super) fn refilling(run: &Run, fact: &Value) -> Checked {
    ensure!(is_refilling(run, run.step_in(fact)?, run.node(&fact["node"])?), "it is not refilling");
    Ok(())
}

pub(super) fn unconfirmed(run: &Run, fact: &Value) -> Checked {
    let waits = |node: &NodeId| run.trace.last().up(*node).is_some_and(|up| up.is_unconfirmed());
    ensure!(run.node_set(&fact["nodes"])?.iter().all(waits), "a node is confirmed");
    Ok(())
}

/// Checks the fact that too few of a key's owners are up for a request to succeed. `down` lists
/// nodes that also count as down: the check of availability takes them down after the run's last
/// step.
pub(super) fn shortage(run: &Run, fact: &Value, down: &Nodes) -> Checked {
    let (owners, last) = (run.node_set(&fact["owners"])?, run.trace.last());
    let keys = run.trace.model.plan().keys();
    let all = Vec::from_iter(keys.iter().flat_map(|key| run.owners(last, key)));
    ensure!(all.iter().any(|it| owners.is_subset(it)), "the owners are {all:?}");
    let up = owners.iter().filter(|it| last.up(**it).is_some() && !down.contains(it)).count();
    ensure!(fact["need"].as_u64() > Some(up as u64), "{up} of them are up");
    Ok(())
}
