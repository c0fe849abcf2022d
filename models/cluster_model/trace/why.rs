//! Explains in one sentence why a property is false at the end of a trace. This is not possible for
//! every kind of violation.

use super::cause::false_refusal;
use super::{Event, Step, Trace};
use crate::identify::versions_in;
use crate::shown::objects;
use crate::{Action, Ghost, Host, Puts, State};
use dynamo_judge::internal::refused;
use dynamo_protocol::message::Answer;
use dynamo_protocol::store::{Record, RecordKey};
use dynamo_protocol::versions::Written;
use dynamo_scenario::{Fault, NodeCondition, Property};

impl Trace {
    /// Returns the closing lines of a trace. They list each node's copies, the acknowledged writes,
    /// and the reason why the property is false.
    pub fn summary(&self) -> Vec<String> {
        let mut lines = self.situation(self.last());
        if !self.model.scenario().outcomes().is_empty() {
            let met = NodeCondition::ALL.iter().filter(|it| self.last().meets(**it));
            let mut parts = vec![self.outcome().to_string()];
            parts.retain(|answers| !answers.is_empty());
            parts.extend(met.map(ToString::to_string));
            lines.push(format!("outcome: {}", parts.join(", ")));
        }
        lines.extend(self.late_lines());
        let deciding = self.marked_steps().next().map(|(step, _)| step);
        lines
            .extend(deciding.map(|it| {
                format!("the cause is step {}: {}", it + 1, self.words(&self.steps[it]))
            }));
        lines.extend(self.why().map(|why| format!("because {why}")));
        lines
    }

    /// A line for each node, and one for the acknowledged writes.
    pub(super) fn situation(&self, state: &State) -> Vec<String> {
        let former = crate::members::former(&self.model.disks(state));
        let stage = |node: usize| {
            let (host, id) = (&state.nodes[node], dynamo_protocol::ids::NodeId(node as u64));
            let is_unaware = former >> node & 1 == 1
                && super::layouts::known(host).is_some_and(|it| it.current().has(id));
            let removed = if is_unaware { "was removed, and does not know it; " } else { "" };
            self.model.stage(node, host).map(|it| format!(" ({removed}{it})"))
        };
        let nodes =
            (0..self.nodes()).map(|node| holdings(state, node) + &stage(node).unwrap_or_default());
        let acknowledged = self.names(state.run.ghost.acknowledged);
        let acknowledged = if acknowledged.is_empty() { "nothing" } else { &acknowledged };
        nodes.chain([format!("acknowledged: {acknowledged}")]).collect()
    }

    /// Names the members that hold an overwritten value which no newer version hides any more.
    fn resurrection(&self) -> Option<String> {
        let gone = self.before(self.steps.len().checked_sub(1)?).run.ghost.gone;
        let values = gone.shared(self.model.held(self.last()));
        let disks = self.model.disks(self.last());
        let holds =
            |node: &usize| disks[*node].copies.iter().any(|it| !it.held.shared(values).is_empty());
        let nodes = Vec::from_iter((0..disks.len()).filter(holds).map(|node| format!("n{node}")));
        let (values, nodes) = (self.names(values), nodes.join(", "));
        Some(format!(
            "{values} was overwritten, but is on {nodes}, and no newer version hides it any more"
        ))
    }

    /// Explains in one sentence why the property is false at the end of the trace. Returns `None`
    /// if the property is not false, or if there is no short explanation.
    pub fn why(&self) -> Option<String> {
        let property = self.property.filter(|_| self.refutes())?;
        match property {
            Property::NoLostWrite => Some(self.loss(self.model.lost(self.last(), 0))),
            Property::DurableF => self.danger(),
            Property::NoLostItem => self.item(self.model.lost_item(self.last())?, "was added"),
            Property::NoReturnedItem => {
                self.item(self.model.returned_item(self.last())?, "was removed")
            }
            Property::NoSiblings => {
                self.model.rivals(self.last()).map(|rivals| match rivals.len() {
                    1 => format!(
                        "{} succeeded over a write that its client had not read",
                        self.names(rivals)
                    ),
                    _ => format!("{} succeeded without seeing each other", self.names(rivals)),
                })
            }
            Property::NoResurrection if !self.last().run.ghost.revived.is_empty() => {
                let back = self.names(self.last().run.ghost.revived);
                Some(format!(
                    "{back} was deleted, a replica has no tombstone any more, and a get has returned it"
                ))
            }
            Property::NoResurrection => self.resurrection(),
            _ if property.is_about_continuations() => self.ahead().map(str::to_string),
            Property::OnlyMerges => Some("the last step has taken a version from a copy".into()),
            Property::Refines => {
                let last = self.steps.len().checked_sub(1)?;
                let deviation =
                    self.model.deviation(self.before(last), &self.steps[last].action)?;
                Some(format!("the last step {deviation}"))
            }
            Property::NoFalseFailure => false_refusal(self).or_else(|| {
                let since = if self.model.setup().is_empty() { "" } else { " after the setup" };
                Some(format!("a request failed before any fault{since}"))
            }),
            _ => self.steps.last().and_then(|step| self.wrong_answer(property, step)),
        }
    }

    /// Returns a sentence that lists the acknowledged puts that were lost, and the values that
    /// their keys still have.
    fn loss(&self, lost: Puts) -> String {
        let plan = self.model.plan();
        let of_keys = (0..plan.keys().len()).map(|key| plan.puts_of(key));
        let of_keys = of_keys.filter(|puts| !puts.shared(lost).is_empty());
        let left = self.model.held(self.last()).shared(of_keys.fold(Puts::default(), Puts::with));
        let has_it = |host: &Host| !self.puts_on(host).shared(lost).is_empty();
        let holder = self.last().nodes.iter().position(|host| has_it(host));
        let lost = self.names(lost);
        if let (Some(node), true) = (holder, left.is_empty()) {
            return format!(
                "{lost} was acknowledged, and no owner has it: the copy on n{node} does not count any more"
            );
        }
        match left.is_empty() {
            true => format!("{lost} was acknowledged, and no copy of it is left"),
            false => format!(
                "{lost} was acknowledged, but when the copies are merged only {} is left",
                self.names(left)
            ),
        }
    }

    /// Returns a sentence that explains why a shopping cart is wrong. `add` is the number of the
    /// put that added the item. `fate` is "was added" or "was removed". The sentence also lists the
    /// items that the merged cart really contains.
    fn item(&self, add: usize, fate: &str) -> Option<String> {
        let item = self.model.plan().step_of(add).edit.as_ref()?.item();
        let cart = self.model.cart_of(self.last(), add);
        let items = Vec::from_iter(cart.items()).join(", ");
        let items = if items.is_empty() { "nothing" } else { &items };
        Some(format!("{item} {fate}, but when the copies are merged the cart holds {items}"))
    }

    /// Describes a minimal set of disks whose loss would lose an acknowledged write.
    fn danger(&self) -> Option<String> {
        let lost = |removed| self.model.lost(self.last(), removed);
        let mut removals = self.model.removals(self.last());
        let removed = removals.find(|&removed| !lost(removed).is_empty())?;
        let without = |removed: u32, node: usize| removed & !(1 << node);
        let needed = (0..self.nodes()).fold(removed, |removed, node| {
            let fewer = without(removed, node);
            if lost(fewer).is_empty() { removed } else { fewer }
        });
        let holders = (0..self.nodes()).filter(|node| needed >> node & 1 == 1);
        let holders: Vec<String> = holders.map(|node| format!("n{node}")).collect();
        let writes = self.names(lost(needed));
        let too = if self.last().spent[Fault::DiskLoss] > 0 { " too" } else { "" };
        Some(match &holders[..] {
            [] => self.loss(lost(0)),
            [one] => {
                format!("now only {one} holds {writes}; if its disk is lost{too}, {writes} is gone")
            }
            all => format!(
                "now only {} hold {writes}; if their disks are lost{too}, {writes} is gone",
                all.join(" and ")
            ),
        })
    }

    /// Describes what is wrong with the answer of the last step.
    fn wrong_answer(&self, property: Property, step: &Step) -> Option<String> {
        let (client, answer) = step.events.iter().find_map(|event| match event {
            Event::Answers { client, answer, .. } => Some((*client, answer)),
            _ => None,
        })?;
        let before = self.before(self.steps.len() - 1);
        let key = self.key_read(before, client, &step.action)?;
        let invention = self.invention(&step.after.run.ghost, key, answer);
        if let Some(what) = invention {
            return Some(format!("the get returned {what}"));
        }
        let returned = self.model.returned(answer);
        let refused = returned.shared(refused(&step.after.run.ghost));
        if property == Property::Regular && !refused.is_empty() {
            return Some(format!("the get returned {}, which was refused", self.names(refused)));
        }
        let covered = step.after.run.ghost.covered_by(returned);
        let memory =
            before.run.clients[client].memory.get(&(key as u8)).cloned().unwrap_or_default();
        let missing =
            |puts: Puts| Some(self.names(puts.without(covered))).filter(|names| !names.is_empty());
        let reason = match property {
            Property::ReadYourWrites => missing(memory.own)
                .map(|names| format!("c{client} was told earlier that its {names} is stored")),
            Property::MonotonicReads => {
                let back =
                    self.names(before.run.clients[client].vanished(key as u8).shared(returned));
                missing(memory.read)
                    .map(|names| format!("c{client} had read {names} before"))
                    .or_else(|| Some(format!("c{client} had seen before that {back} is deleted")))
            }
            Property::Regular => {
                let waiting = before.run.clients[client].waiting.as_ref();
                let of_key = self.model.plan().puts_of(key);
                let now = before.run.ghost.acknowledged.shared(of_key);
                let acknowledged = waiting.map_or(now, |waiting| waiting.acknowledged);
                let old = step.after.run.ghost.overwritten_by(acknowledged).shared(returned);
                missing(acknowledged)
                    .map(|names| format!("{names} was acknowledged before the get began"))
                    .or_else(|| Some(format!("{} had been overwritten before", self.names(old))))
            }
            _ => None,
        }?;
        Some(
            reason
                + &self
                    .replacement(
                        step.after
                            .run
                            .ghost
                            .acknowledged
                            .shared(self.model.plan().puts_of(key))
                            .without(covered),
                        returned,
                    )
                    .unwrap_or_default(),
        )
    }

    /// A clause that names the `returned` write which has removed a `missing` one from a copy.
    pub(super) fn replacement(&self, missing: Puts, returned: Puts) -> Option<String> {
        let held = |host: &Host| self.puts_on(host);
        for (place, step) in self.steps.iter().enumerate() {
            for (old, new) in self.before(place).nodes.iter().zip(&step.after.nodes) {
                let lost = held(old).without(held(new)).shared(missing);
                let by = held(new).without(held(old)).shared(returned);
                if !lost.is_empty() && !by.is_empty() && new.up().is_some() {
                    let (lost, by) = (self.names(lost), self.names(by));
                    return Some(format!(
                        "; {by} replaced {lost} in step {} without having read it",
                        place + 1
                    ));
                }
            }
        }
        None
    }

    /// The puts in the copies and hints of `host`.
    pub(super) fn puts_on(&self, host: &Host) -> Puts {
        let ghost = &self.last().run.ghost;
        let copies = objects(host.disk()).map(|(key, it)| self.model.puts_in(ghost, key, it));
        copies.fold(Puts::default(), Puts::with)
    }

    /// A clause on a version in `answer` that no client has sent for the key with the index `key`.
    pub(super) fn invention(&self, ghost: &Ghost, key: usize, answer: &Answer) -> Option<String> {
        let is_sent = |it: &Written| {
            self.model.sent_put(ghost, key, it).is_some_and(|it| ghost.called.has(it))
        };
        let what = match versions_in(answer).into_iter().find(|it| !is_sent(it))?.value {
            Some(value) => format!("`{value}`"),
            None => "a tombstone".into(),
        };
        Some(format!("{what}, which no client had sent for this key"))
    }

    /// The key that a client has just read, as an index into the plan's keys.
    pub(super) fn key_read(&self, before: &State, client: usize, action: &Action) -> Option<usize> {
        let plan = self.model.plan();
        let script = &before.run.clients[client];
        match (&script.waiting, action) {
            (Some(waiting), _) => Some(usize::from(waiting.key)),
            (None, Action::FinalRead { key, .. }) => plan.keys().iter().position(|k| k == key),
            (None, _) => Some(plan.key(plan.step(client, usize::from(script.done))?)),
        }
    }

    pub(super) fn names(&self, puts: Puts) -> String {
        let names: Vec<String> = puts.iter().map(|put| self.model.plan().put_name(put)).collect();
        names.join(", ")
    }
}

/// The copies and hints of a node, such as `n0 holds k = v1 {n0:1}`.
fn holdings(state: &State, node: usize) -> String {
    let host = &state.nodes[node];
    let copies = copies(host);
    let copies = if copies.is_empty() { "nothing".into() } else { copies.join("; ") };
    let down = if host.up().is_none() { " (down)" } else { "" };
    format!("n{node}{down} holds {copies}")
}

/// Lists the contents of a node's disk as text. A copy looks like `k = v1 {n0:1}`, and a hint like
/// `for n2: k = v1 {n0:1}`.
#[doc(hidden)]
pub fn copies(host: &Host) -> Vec<String> {
    let copies = host.disk().records().filter_map(|(name, record)| match (name, record) {
        (RecordKey::Object(key), Record::Object(object)) => Some(format!("{key} = {object}")),
        (RecordKey::Hint { home, key }, Record::Object(object)) => {
            Some(format!("for {home}: {key} = {object}"))
        }
        _ => None,
    });
    copies.collect()
}
