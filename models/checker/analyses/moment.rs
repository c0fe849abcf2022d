//! Builds a scenario from a real cluster's journals. It takes the state of one key at a chosen
//! step, and writes that state into the scenario's `[past]` table. The checker then explores what
//! could happen next.

use crate::analyses::promises::without_bystanders;
use crate::scenario::{
    Cluster, Expectation, FaultCounts, Faults, MAX_CLIENTS, MAX_NODES, MAX_NOTE_CHARS, MAX_STEPS,
    Op, PastWrite, Property, Scenario, Step,
};
use dynamo_protocol::config::Config;
use dynamo_protocol::door::{Effect, Effects, Input, Note, Start};
use dynamo_protocol::ids::{Key, NodeId, RequestId, Value};
use dynamo_protocol::membership::Membership;
use dynamo_protocol::message::{Answer, Operation};
use dynamo_protocol::policy::Policy;
use dynamo_protocol::ring::Ring;
use dynamo_protocol::store::{Record, RecordKey};
use dynamo_protocol::versions::{Context, Dot, Object};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The properties that the generated scenario checks. Each of the others is omitted for one of two
/// reasons: it depends on a client's session, or it depends only on the cluster's settings.
const PROPERTIES: [Property; 2] = [Property::NoLostWrite, Property::Regular];

/// If more than this many puts are in memory, the puts that later writes have replaced are
/// discarded.
const MAX_PUTS: usize = 1024;

/// The longest name of a key or a value in the scenario, in characters.
const MAX_NAME: usize = 40;

/// The copies of one key on all nodes, and its writes, as reconstructed step by step from the
/// nodes' journals.
pub struct Moment {
    key: Key,
    /// The copies of the key on each node. In the inner map, the node's own copy is under `None`,
    /// and a hint is under the id of the owner that it is meant for.
    copies: BTreeMap<NodeId, BTreeMap<Option<NodeId>, Object>>,
    puts: BTreeMap<RequestId, Put>,
    /// The nodes that were killed before they wrote their last steps to the journal. Their disks
    /// may contain more than the journal shows.
    pub unsure: BTreeSet<NodeId>,
    /// The latest membership in the journals. `None` if the membership has never changed.
    members: Option<Arc<Membership>>,
    /// When `puts` grows beyond this size, the puts that no longer matter are dropped from it.
    limit: usize,
}

/// A put or a delete of the key.
struct Put {
    id: RequestId,
    value: Option<Value>,
    context: Option<Context>,
    /// The write's unique identifier. `None` until a node has stored the write.
    dot: Option<Dot>,
    /// True if the put was acknowledged. Reset to false when a tombstone that deleted the put is
    /// garbage-collected, so that the put does not count as lost.
    is_acknowledged: bool,
}

impl Put {
    /// Whether this put replaces `other`, that is, whether its client had read the value of
    /// `other`.
    fn replaces(&self, other: &Put) -> bool {
        matches!((&self.context, other.dot), (Some(Context::Dotted(read)), Some(dot)) if read.contains(dot))
    }

    /// Whether `copy` holds this put, or a version that has replaced it.
    fn is_in(&self, copy: &Object) -> bool {
        self.dot.is_some_and(|dot| copy.holds(dot, self.id))
    }
}

impl Moment {
    /// Returns the state of `key` before the cluster's first step. The cluster must use dotted
    /// versions, because this type identifies each write by its dot.
    pub fn of(key: Key) -> Moment {
        let (copies, puts, unsure, members) = Default::default();
        Moment { key, copies, puts, unsure, members, limit: MAX_PUTS }
    }

    /// Applies the next journalled step of a node. Fails if the state can no longer be
    /// reconstructed.
    pub fn take(
        &mut self,
        node: NodeId,
        input: &Input,
        effects: &Effects,
        writes: &[(RecordKey, Option<Arc<Record>>)],
    ) -> Result<(), String> {
        match input {
            Input::Start(Start::Bootstrap { .. } | Start::Amnesia { .. }) => {
                self.copies.insert(node, BTreeMap::new());
                self.unsure.remove(&node);
            }
            Input::Start(Start::Restored { .. }) => {
                return Err(format!(
                    "{node} has started on a restored disk, and no journal says what it held"
                ));
            }
            Input::Client { request, .. } if request.key == self.key => {
                if let Operation::Put { value, context } = request.operation.clone() {
                    let put =
                        Put { id: request.id, value, context, dot: None, is_acknowledged: false };
                    self.puts.entry(request.id).or_insert(put);
                }
            }
            _ => {}
        }
        let is_reaped = effects.0.contains(&Effect::Note(Note::Reaped));
        for (name, content) in writes {
            self.write(node, name, content.as_deref(), is_reaped)?;
        }
        for effect in &effects.0 {
            if let Effect::Reply { id, answer: Answer::Stored { .. } } = effect
                && let Some(put) = self.puts.get_mut(id)
            {
                put.is_acknowledged = true;
            }
        }
        if self.puts.len() > self.limit {
            let matter: BTreeSet<RequestId> = self.matter().iter().map(|put| put.id).collect();
            self.puts.retain(|id, put| put.dot.is_none() || matter.contains(id));
            self.limit = 2 * self.puts.len().max(MAX_PUTS);
        }
        Ok(())
    }

    /// Applies one write to a node's disk. `is_reaped` is true if the step garbage-collects a
    /// tombstone.
    fn write(
        &mut self,
        node: NodeId,
        name: &RecordKey,
        content: Option<&Record>,
        is_reaped: bool,
    ) -> Result<(), String> {
        let copies = self.copies.get_mut(&node).ok_or_else(|| {
            format!("the journal of {node} does not begin when the cluster was founded")
        })?;
        let home = match (name, content) {
            (RecordKey::Object(key), _) if *key == self.key => None,
            (RecordKey::Hint { home, key }, _) if *key == self.key => Some(*home),
            (RecordKey::Membership, Some(Record::Membership(known))) => {
                if self.members.as_ref().is_none_or(|it| it.version() <= known.version()) {
                    self.members = Some(known.clone());
                }
                return Ok(());
            }
            _ => return Ok(()),
        };
        if let Some(Record::Object(object)) = content {
            copies.insert(home, object.clone());
            for (dot, by) in object.dots() {
                if let Some(put) = self.puts.get_mut(&by) {
                    put.dot = Some(dot);
                }
            }
        } else if let Some(before) = copies.remove(&home)
            && is_reaped
            && home.is_none()
        {
            // The node garbage-collected a tombstone. The puts that this tombstone deleted now
            // leave no trace, but they must not count as lost.
            let gone = self.puts.values_mut().filter(|put| put.is_in(&before));
            gone.for_each(|put| put.is_acknowledged = false);
        }
        Ok(())
    }

    /// Returns the ids of the writes that some node's copy or hint holds.
    fn held(&self) -> BTreeSet<RequestId> {
        let copies = self.copies.values().flat_map(BTreeMap::values);
        copies.flat_map(Object::dots).map(|(_, by)| by).collect()
    }

    /// Returns the writes that the scenario must include. These are all writes that some copy still
    /// stores, and also all acknowledged writes that no other acknowledged write has replaced. A
    /// write in the second group is included even if it is already lost.
    fn matter(&self) -> Vec<&Put> {
        let known: Vec<&Put> = self.puts.values().filter(|put| put.dot.is_some()).collect();
        let (held, is_acknowledged) = (self.held(), |put: &&&Put| put.is_acknowledged);
        let acknowledged: Vec<&&Put> = known.iter().filter(is_acknowledged).collect();
        let is_last = |put: &Put| {
            put.is_acknowledged && !acknowledged.iter().any(|other| other.replaces(put))
        };
        known.iter().filter(|put| held.contains(&put.id) || is_last(put)).copied().collect()
    }

    /// Builds a scenario that starts in this state and allows up to `faults` faults of the usual
    /// kinds. `names` and `config` describe the real nodes. `when` is a description of the step,
    /// for the scenario's title. Fails if the state cannot be expressed as a scenario.
    pub fn scenario(
        &self,
        config: &Config,
        names: &BTreeMap<NodeId, String>,
        when: &str,
        faults: u8,
    ) -> Result<Scenario, String> {
        if let Some(id) = self.held().iter().find(|id| !self.puts.contains_key(id)) {
            return Err(format!(
                "the put {id} is in none of these journals; name those of all nodes"
            ));
        }
        let matter = self.matter();
        let most = MAX_CLIENTS * MAX_STEPS;
        if matter.is_empty() || matter.len() > most {
            return Err(match matter.len() {
                0 => format!("no node holds {} at this step; --steps prints all steps", self.key),
                many => format!(
                    "{many} versions of {} are held at once, and a scenario has at most {most}",
                    self.key
                ),
            });
        }
        // Sort the writes so that each one comes after the writes that it has replaced.
        let age = |put: &&Put| matter.iter().filter(|other| put.replaces(other)).count();
        let mut writes = matter.clone();
        writes.sort_by_key(|put| (age(put), put.id));
        let (cluster, nodes) = self.cluster(config)?;
        if let Some(node) = nodes.iter().find(|node| !names.contains_key(node)) {
            return Err(format!("the journal of {node} is missing; name those of all nodes"));
        }
        let step = |put: &&Put| Step {
            edit: None,
            op: if put.value.is_none() { Op::DeleteBlind } else { Op::PutBlind },
            // Always name the key `k`, because a real key may contain characters that a scenario
            // forbids. The preference list of `k` is n0, n1, ...
            key: "k".into(),
            contact: Some(put.dot.and_then(|dot| place(&nodes, dot.actor.node)).unwrap_or(0)),
            quorum: None,
        };
        let steps: Vec<Step> = writes.iter().map(step).collect();
        let budgets = FaultCounts::each(faults);
        let faults = Faults { budgets, total: Some(faults), ..Faults::default() };
        Ok(Scenario {
            title: format!("{} {when}", short(&self.key)),
            note: Some(self.note(&writes, &nodes, names)),
            past: (1..).zip(&writes).map(|(at, _)| self.past(at, &writes, &nodes)).collect(),
            clients: steps.chunks(MAX_STEPS).map(<[_]>::to_vec).collect(),
            expect: PROPERTIES.map(|property| (property, Some(Expectation::Holds))).to_vec(),
            ..Scenario::standard(cluster, faults)
        })
    }

    /// Builds the `[past]` entry for the write with the number `value` (from 1). The entry says
    /// which nodes store the write. `nodes[i]` is the real node that the scenario calls node `i`.
    fn past(&self, value: u8, writes: &[&Put], nodes: &[NodeId]) -> PastWrite {
        let write = writes[usize::from(value) - 1];
        let (mut on, mut hints) = (BTreeSet::new(), BTreeSet::new());
        for (&node, copies) in &self.copies {
            let Some(at) = place(nodes, node) else { continue };
            for (home, _) in copies.iter().filter(|(_, copy)| write.is_in(copy)) {
                match home {
                    None => drop(on.insert(at)),
                    Some(home) => hints.extend(place(nodes, *home).map(|home| (at, home))),
                }
            }
        }
        let over = (1..value).filter(|other| write.replaces(writes[usize::from(other - 1)]));
        let (over, unanswered) = (over.collect(), !write.is_acknowledged);
        let (on, hints) = (on.into_iter().collect(), hints.into_iter().collect());
        PastWrite { value, over, unanswered, on, hints }
    }

    /// Returns the scenario's cluster, and the ids of the real nodes that it includes, in
    /// preference-list order. It includes the key's owners, the nodes with hints, and as many other
    /// nodes as can affect a verdict.
    fn cluster(&self, config: &Config) -> Result<(Cluster, Vec<NodeId>), String> {
        let ring = match &self.members {
            Some(members) if members.change().is_some() => {
                return Err(
                    "the members are changing at this step, and a scenario begins with one layout"
                        .into(),
                );
            }
            Some(members) => Arc::new(Ring::new(members.current())),
            None => config.ring().clone(),
        };
        let list: Vec<NodeId> = ring.preference_list(&self.key).all().collect();
        let settings = ring.replication(config.settings()).over(config.settings());
        let policy = Policy::default();
        let nodes = list.len().min(MAX_NODES.into()) as u8;
        let mut cluster = without_bystanders(Cluster { nodes, settings, policy });
        let (owners, others) = list.split_at(settings.n.into());
        let has_hints =
            |node| self.copies.get(node).is_some_and(|it| it.keys().any(Option::is_some));
        // Include all fallbacks in preference-list order, up to the last one that has a hint.
        // Skipping one would change the positions of the others. A scenario with `[past]` also
        // needs at least two nodes.
        let holders = others.iter().rposition(has_hints).map_or(0, |last| last + 1);
        let enough = usize::from(cluster.nodes.max(2)).saturating_sub(owners.len());
        let count = owners.len() + others.len().min(holders.max(enough));
        if count > MAX_NODES.into() {
            return Err(format!(
                "{count} nodes hold copies or hints of {}, and a scenario has at most {MAX_NODES} nodes",
                self.key
            ));
        }
        cluster.nodes = count as u8;
        // Turn anti-entropy off. It only adds copies of the data, and it makes the state space
        // about ten times as large.
        cluster.anti_entropy = false;
        Ok((cluster, list[..count].to_vec()))
    }

    /// Writes the scenario's note. It says which real nodes and values the names n0, v1, ... stand
    /// for, and what the scenario leaves out.
    fn note(&self, writes: &[&Put], nodes: &[NodeId], names: &BTreeMap<NodeId, String>) -> String {
        let nodes = nodes.iter().enumerate().map(|(at, node)| format!("n{at} is {}", names[node]));
        let writes = (1..).zip(writes).map(|(at, put)| {
            let value = put.value.as_ref().map_or("a delete".into(), short);
            format!("v{at} is {value} ({})", put.id)
        });
        let all: Vec<String> = nodes.chain(writes).collect();
        let mut end = ". Left out: other keys, open requests, messages on their way, anti-entropy, and which nodes \
                       were down or suspected."
            .to_owned();
        for node in &self.unsure {
            end += &format!(
                " {} was killed before its journal had its last steps, and may hold more.",
                names[node]
            );
        }
        let room = MAX_NOTE_CHARS.saturating_sub(end.chars().count());
        all.join(", ").chars().take(room).collect::<String>() + &end
    }
}

fn place(nodes: &[NodeId], node: NodeId) -> Option<u8> {
    nodes.iter().position(|it| *it == node).map(|at| at as u8)
}

/// A key or value, truncated to [`MAX_NAME`] characters.
fn short(text: &impl ToString) -> String {
    dynamo_protocol::words::shortened(&text.to_string(), MAX_NAME)
}
