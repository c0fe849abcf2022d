//! Parses the user's command for a cluster.

use super::saved::{Row, to_microseconds};
use super::{Change, Watched};
use crate::form::Control::{Choice, Number};
use crate::form::Field;
use crate::{Query, Refusal};
use dynamo_protocol::ids::{Key, Value};
use dynamo_protocol::message::Operation;
use dynamo_protocol::words::visible;
use dynamo_simulator::{Contact, Load, Mix};

pub(super) const MAX_CHARS: u32 = 200;

pub(super) const LOAD: [Field<'_>; 4] = [
    Field("count", "Reads and writes", Number(1, 100_000), "200"),
    Field("parallel", "At a time", Number(1, 1_000), "10"),
    Field("gets", "Reads, in percent", Number(0, 100), "50"),
    Field("keys", "Keys", Choice(KEYS), "uniform"),
];

const KEYS: &[(&str, &str)] = &[
    ("uniform", "All keys alike"),
    ("hotspot", "A tenth of the keys gets nine tenths of the requests"),
    ("zipf", "The k-th key gets a share of 1/k"),
];

pub(super) fn act(query: &Query, watched: &mut Watched) -> Result<(), Refusal> {
    let count = watched.cluster.look().nodes.len();
    let node = || match query.parsed::<usize>("node")? {
        Some(node) if node < count => Ok(node),
        Some(node) => Err(Refusal::of("node", format!("There is no node n{node}."))),
        None => Err(Refusal::of("node", "Choose a node.")),
    };
    let change = match query.get("do").unwrap_or_default() {
        "choose" => {
            watched.chosen = Some(node()?).filter(|node| watched.chosen != Some(*node));
            return Ok(());
        }
        "ask" => return ask(query, watched, node()?),
        "load" => return load(query, watched),
        "fail" => Change::Fail(node()?),
        "wipe" => Change::Wipe(node()?),
        "restart" => Change::Restart(node()?),
        "pause" => Change::Pause(node()?),
        "resume" => Change::Resume(node()?),
        "cut-off" => Change::CutOff(node()?),
        "rejoin" => Change::Rejoin(node()?),
        "join" => Change::Join,
        "remove" => Change::Remove(node()?),
        "step" => Change::Step,
        "speed" => Change::Speed(query.parsed::<f64>("speed")?.unwrap_or(1.0).clamp(0.0, 1_000.0)),
        other => return Err(Refusal::new(format!("There is no action {other:?}."))),
    };
    let changed = match change {
        Change::Join | Change::Remove(_) if !watched.plan.gossips => {
            Err("nodes tell each other about members by gossip, which is off here".into())
        }
        Change::CutOff(_) | Change::Rejoin(_) | Change::Speed(_) | Change::Step
            if watched.plan.is_real =>
        {
            Err("only the simulator can do this".into())
        }
        change => watched.cluster.change(change),
    };
    changed.map_err(|why| Refusal::new(format!("Not done: {why}.")))
}

fn ask(query: &Query, watched: &mut Watched, node: usize) -> Result<(), Refusal> {
    let text = |field: &str| match query.get(field) {
        None => Err(Refusal::of(field, format!("Write a {field}."))),
        Some(text) if text.chars().count() > MAX_CHARS as usize => Err(Refusal::of(
            field,
            format!("This {field} is too long: use up to {MAX_CHARS} characters."),
        )),
        Some(text) => Ok(text.to_owned()),
    };
    let key = text("key")?;
    let context = watched.answers.contexts.get(&key).cloned();
    let is_delete = query.get("operation") == Some("delete");
    let reads_first = is_delete && !watched.answers.just_read.contains(&key);
    let operation = match query.get("operation") {
        Some("put") => {
            let context = context.filter(|_| query.get("replaces") == Some("on"));
            Operation::Put { context, value: Some(Value::from(text("value")?.as_str())) }
        }
        Some("delete") if !reads_first => Operation::Put { context, value: None },
        _ => Operation::Get,
    };
    watched.key = Some(key.clone());
    let sent = send(watched, node, &key, operation);
    let ticket = sent.map_err(|why| Refusal::new(format!("Not sent: {why}.")))?;
    if reads_first {
        watched.answers.before_delete.insert(ticket);
    }
    Ok(())
}

/// Sends each delete whose preceding get has succeeded, with the context that the get has read.
pub(super) fn send_deletes(watched: &mut Watched) {
    for (node, key) in std::mem::take(&mut watched.answers.due_deletes) {
        let context = watched.answers.contexts.get(&key).cloned();
        if let Err(why) = send(watched, node, &key, Operation::Put { context, value: None }) {
            watched.answers.drop_delete(node, &key, &why);
        }
    }
}

/// Sends one request, and returns its number.
fn send(
    watched: &mut Watched,
    node: usize,
    key: &str,
    operation: Operation,
) -> Result<u64, String> {
    let sight = watched.cluster.look();
    if !sight.nodes[node].is_up {
        return Err(format!("n{node} is down, and cannot be asked"));
    }
    let at_ms = to_microseconds(sight.now_ms);
    let mut row = Row { at_ms, key: key.into(), node: Some(node), ..Row::default() };
    row.operation = match &operation {
        Operation::Get => "get",
        Operation::Put { value: None, .. } => "delete",
        Operation::Put { value: Some(value), .. } => {
            row.value = Some(String::from_utf8_lossy(&value.0).into_owned());
            "put"
        }
    };
    if operation != Operation::Get {
        watched.answers.just_read.remove(key);
    }
    let value = row.value.as_ref().map_or(String::new(), |value| format!(" = {value}"));
    let description = visible(&format!("{} {key}{value} at n{node}", row.operation));
    let ticket = watched.cluster.ask(node, Key::from(key), operation);
    watched.answers.waiting.insert(ticket, (row, description));
    Ok(ticket)
}

fn load(query: &Query, watched: &mut Watched) -> Result<(), Refusal> {
    let [count, parallel, gets, _] = &LOAD;
    let (count, clients) = (count.number(query)?, parallel.number(query)?);
    let gets = f64::from(gets.number(query)?);
    let choice = match query.get("keys") {
        Some("hotspot") => {
            let keys = (watched.plan.setup.load.keys / 10).max(1);
            dynamo_simulator::Choice::Hotspot { keys, share: 0.9 }
        }
        Some("zipf") => dynamo_simulator::Choice::Zipf(1.0),
        _ => dynamo_simulator::Choice::Uniform,
    };
    let mix = Mix { get: gets, put: 100.0 - gets, update: 0.0, blind: 0.0, delete: 0.0 };
    let think = dynamo_latency::Delay::Constant(0.0);
    let load = Load { clients, choice, mix, think, contact: Contact::Random, ..Load::default() };
    let started = watched.cluster.load(&load, count.into());
    started.map_err(|why| Refusal::new(format!("Not started: {why}.")))
}
