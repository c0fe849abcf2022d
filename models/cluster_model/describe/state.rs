//! Prints states as text: first the violated properties, then the data on each node.

use crate::state::cluster::ONE_WAY;
use crate::state::{Client, Disk, Host, Numbering, Process, State};
use dynamo_protocol::ids::NodeId;
use dynamo_protocol::node::Node;
use dynamo_protocol::store::{Record, RecordKey, Store};
use dynamo_scenario::Property;
use std::fmt;

/// Prints the violated properties, then the same summary as `ClusterModel::describe`. Properties
/// that hold are not printed, because a state does not record which properties are checked.
impl fmt::Debug for State {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&with_violations(self, &Numbering::default()))
    }
}

pub(crate) fn with_violations(state: &State, numbering: &Numbering) -> String {
    let violated = Property::ALL.iter().filter(|property| state.violated.has(**property));
    let lines = String::from_iter(violated.map(|property| format!("{property}: FALSE\n")));
    format!("{lines}{}", Summary(state, numbering))
}

pub(crate) struct Summary<'a>(pub(crate) &'a State, pub(crate) &'a Numbering);

impl fmt::Display for Summary<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Summary(state, numbering) = *self;
        let shown = |client: &Client| {
            let mut client = client.clone();
            if let Some(waiting) = &mut client.waiting {
                waiting.node = numbering.node(waiting.node);
            }
            client
        };
        writeln!(f, "\nnodes")?;
        for (index, host) in state.nodes.iter().enumerate() {
            write!(f, "  {} ", numbering.node(NodeId(index as u64)))?;
            write_host(f, host, numbering)?;
            writeln!(f)?;
        }
        if state.far_side != 0 {
            let how = if state.far_side & ONE_WAY == 0 { "cut off from" } else { "not heard by" };
            writeln!(
                f,
                "{how} the others: {}",
                numbering.names(state.far_side & !ONE_WAY).join(" ")
            )?;
        }
        writeln!(f, "messages in flight: {}", state.network.len())?;
        for envelope in &state.network {
            let orphan = if envelope.orphan { " (its sender has crashed since)" } else { "" };
            let dying = if envelope.dying != 0 { " (a reaper waits for its end)" } else { "" };
            writeln!(f, "  {}{orphan}{dying}", numbering.envelope(envelope))?;
        }
        let (reader, scripted) = state.run.clients.split_last().unzip();
        writeln!(f, "clients")?;
        for (index, client) in scripted.into_iter().flatten().enumerate() {
            writeln!(f, "  c{index}: {}", shown(client))?;
        }
        if let Some(reader) = reader.filter(|reader| ***reader != Client::default()) {
            writeln!(f, "  final reader: {}", shown(reader))?;
        }
        writeln!(f, "faults spent: {}", state.spent)?;
        write!(f, "acknowledged: {}", state.run.ghost.acknowledged)
    }
}

fn write_host(f: &mut fmt::Formatter<'_>, host: &Host, numbering: &Numbering) -> fmt::Result {
    match &host.process {
        Process::Up(node) => write_running(f, node, numbering)?,
        Process::Down(disk) => {
            f.write_str("DOWN, on disk:")?;
            write_disk(f, disk, numbering)?;
        }
    }
    write_list(f, "timers", host.timers.iter().map(|timer| numbering.map(timer)))
}

/// A node on one line: its copies, its open requests and its suspects.
pub fn write_node(f: &mut fmt::Formatter<'_>, node: &Node<Disk>) -> fmt::Result {
    write_running(f, node, &Numbering::default())
}

fn write_running(
    f: &mut fmt::Formatter<'_>,
    node: &Node<Disk>,
    numbering: &Numbering,
) -> fmt::Result {
    f.write_str("holds")?;
    write_disk(f, node.store(), numbering)?;
    write_list(f, "pending", node.pending().map(|request| numbering.map(&request)))?;
    if let Some(state) = node.describe_variant(numbering).filter(|state| state != "()") {
        write!(f, "; {state}")?;
    }
    write_list(f, "suspects", node.suspects().map(|peer| numbering.node(peer)))
}

fn write_disk(f: &mut fmt::Formatter<'_>, disk: &Disk, numbering: &Numbering) -> fmt::Result {
    let mut empty = true;
    for (name, record) in disk.records() {
        let Record::Object(object) = record else { continue };
        f.write_str(if empty { " " } else { ", " })?;
        empty = false;
        let object = numbering.map(object);
        match numbering.map(name) {
            RecordKey::Hint { home, key } => write!(f, "for {home}: {key}={object}")?,
            RecordKey::Object(key) => write!(f, "{key}={object}")?,
            _ => {}
        }
    }
    if empty {
        f.write_str(" nothing")?;
    }
    if disk.get(&RecordKey::Refill).is_some() {
        f.write_str(" (refilling)")?;
    }
    if disk.has_buffered() {
        f.write_str(" (partly buffered)")?;
    }
    Ok(())
}

fn write_list<T: fmt::Display>(
    f: &mut fmt::Formatter<'_>,
    name: &str,
    items: impl Iterator<Item = T>,
) -> fmt::Result {
    let items: Vec<String> = items.map(|item| item.to_string()).collect();
    if items.is_empty() { Ok(()) } else { write!(f, "; {name}: {}", items.join(", ")) }
}

impl fmt::Display for Client {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} answered", self.done)?;
        match &self.waiting {
            Some(waiting) => write!(f, ", waits for {}", waiting.node),
            None => Ok(()),
        }
    }
}
