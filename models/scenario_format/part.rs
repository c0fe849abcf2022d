//! The removable parts of a scenario. Leaving out parts makes a scenario small enough to check.

use super::{Durability, Expectation, Fault, Op, Problem, Property, Quorum, ReadRepair, Scenario};
use dynamo_protocol::{named, names::unknown};
use std::{fmt, str::FromStr};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Part {
    /// A client with all its steps: `c1`.
    Client(u8),
    /// One step of a client: the client's index and the step's index, both from 0. The text form
    /// counts steps from 1, so the second step of client 1 is `c1.2`.
    Step(u8, u8),
    /// One unit of the budget for this kind of fault. It is displayed as the fault's name, such as
    /// `crash`.
    Fault(Fault),
    Feature(Feature),
}

named! {
    /// A part of a scenario that can be left out, other than a client, a step or a fault. Leaving
    /// out `node` removes one node each time.
    pub enum Feature: "part" {
        /// The choice of any node for requests that name none. If it is left out, client `c` sends
        /// such requests to node `c` modulo N.
        AnyContact = "any-contact",
        /// The cluster's last node.
        Node = "node",
        /// Sloppy quorums. If they are left out, all quorums are strict.
        Sloppy = "sloppy",
        /// Anti-entropy.
        AntiEntropy = "anti-entropy",
        /// Read repair.
        ReadRepair = "read-repair",
        /// The removal of tombstones.
        Reap = "reap",
        /// Buffered writes. If they are left out, all writes are durable.
        Buffered = "buffered",
        /// The check of `linearizable`, which stores the whole history in every state.
        Linearizable = "linearizable",
    }
}

impl Scenario {
    /// Returns all parts that can be removed from the scenario. A kind of fault with a budget of 2
    /// is listed twice. The first write is not listed, so that one client step always remains. If
    /// there is no write, the first step remains instead.
    ///
    /// The list is empty if the scenario has a `setup` or a `[past]`, because those may depend on
    /// any part.
    pub fn parts(&self) -> Vec<Part> {
        if !self.setup.is_empty() || !self.past.is_empty() {
            return Vec::new();
        }
        let steps = self
            .clients
            .iter()
            .enumerate()
            .flat_map(|(client, steps)| (0..steps.len()).map(move |index| (client, index)));
        let writes = |&(client, index): &(usize, usize)| self.clients[client][index].op != Op::Get;
        let stays = steps.clone().find(writes).unwrap_or_default();
        let steps = steps.filter(|&step| step != stays);
        let steps = steps.map(|(client, index)| Part::Step(client as u8, index as u8));
        let faults = self.faults.budgets.iter().map(|(fault, times)| (Part::Fault(fault), times));
        let features = Feature::ALL.iter().map(|&it| (Part::Feature(it), it.times(self)));
        let others = faults.chain(features);
        let others = others.flat_map(|(part, times)| std::iter::repeat_n(part, times.into()));
        steps.chain(others).collect()
    }

    /// Returns a copy of the scenario without `parts`. The copy drops each expected `refuted`
    /// verdict, because the counterexample may need a removed part. It keeps each expected `holds`,
    /// unless a client or a step is removed.
    pub fn without(&self, parts: &[Part]) -> Result<Scenario, Problem> {
        let mut smaller = Scenario { reaches: Vec::new(), ..self.clone() };
        let keeps_scripts = !parts.iter().any(|part| part.is_of_script());
        for (_, expected) in &mut smaller.expect {
            *expected = expected.filter(|verdict| keeps_scripts && *verdict == Expectation::Holds);
        }
        for part in parts {
            let is_there = match *part {
                Part::Client(client) => usize::from(client) < self.clients.len(),
                Part::Step(client, index) => {
                    let steps = self.clients.get(usize::from(client));
                    steps.is_some_and(|steps| usize::from(index) < steps.len())
                }
                Part::Fault(fault) => {
                    let budget = &mut smaller.faults.budgets[fault];
                    let is_there = *budget > 0;
                    *budget = budget.saturating_sub(1);
                    is_there
                }
                Part::Feature(feature) => {
                    let is_there = feature.times(&smaller) > 0;
                    if is_there {
                        feature.leave_out(&mut smaller);
                    }
                    is_there
                }
            };
            if !is_there {
                let message = format!("the scenario has no `{part}` that could be left out");
                let mut names: Vec<String> = self.parts().iter().map(Part::to_string).collect();
                names.dedup();
                let help = if names.is_empty() {
                    "leave nothing out".into()
                } else {
                    format!("it has {}", names.join(", "))
                };
                return Err(Problem::new(message, help));
            }
        }
        let is_left = |client: usize, index: usize| {
            let (client, index) = (client as u8, index as u8);
            !parts.contains(&Part::Client(client)) && !parts.contains(&Part::Step(client, index))
        };
        // `parts` identifies steps by their position in the original scenario. So `index` must
        // count the removed steps too.
        for (client, steps) in smaller.clients.iter_mut().enumerate() {
            let mut index = 0..;
            steps.retain(|_| index.next().is_some_and(|index| is_left(client, index)));
        }
        smaller.clients.retain(|steps| !steps.is_empty());
        if smaller.clients.is_empty() {
            return Err(Problem::new("no client has a step left", "leave out fewer of them"));
        }
        // `after` clauses and `[outcomes]` refer to requests by position, so removing a step makes
        // them wrong. Fail if there is an `after` clause, and otherwise drop the outcomes.
        if !smaller.clients.iter().map(Vec::len).eq(self.clients.iter().map(Vec::len)) {
            if !self.waits.is_empty() {
                return Err(Problem::new(
                    "`after` names the steps by their places",
                    "remove the step in the file",
                ));
            }
            smaller.set_outcomes([]);
        }
        Ok(smaller)
    }
}

impl Feature {
    fn times(self, scenario: &Scenario) -> u8 {
        let (cluster, down) = (&scenario.cluster, scenario.faults.down);
        let mut steps = scenario.clients.iter().flatten();
        let is_there = match self {
            // Do not send requests to fixed nodes if some nodes are down. The chosen node could be
            // one of them, and then all requests to it would fail.
            Feature::AnyContact if !down.is_none() => false,
            Feature::AnyContact => cluster.nodes > 1 && steps.any(|step| step.contact.is_none()),
            Feature::Node => {
                let asked = steps.filter_map(|step| step.contact).max().map_or(0, |node| node + 1);
                // Keep at least two nodes: a partition needs them.
                let needed = down.least_nodes(cluster.n).max(asked).max(2);
                let spare = cluster.nodes.saturating_sub(needed);
                let is_fixed = scenario.membership.is_some() || scenario.refers_to_zones();
                return if is_fixed { 0 } else { spare };
            }
            Feature::Sloppy => scenario.asks_sloppily(),
            Feature::AntiEntropy => cluster.anti_entropy,
            Feature::ReadRepair => cluster.read_repair != ReadRepair::Off,
            Feature::Reap => cluster.reap,
            Feature::Buffered => cluster.durability != Durability::Durable,
            Feature::Linearizable => {
                let mut asked = scenario.expect.iter().map(|(property, _)| *property);
                scenario.expect.len() > 1 && asked.any(|asked| asked == Property::Linearizable)
            }
        };
        is_there.into()
    }

    fn leave_out(self, scenario: &mut Scenario) {
        let owners = scenario.cluster.n;
        let steps = scenario.clients.iter_mut().enumerate();
        let steps = steps.flat_map(|(client, steps)| steps.iter_mut().map(move |it| (client, it)));
        match self {
            Feature::AnyContact => steps.for_each(|(client, step)| {
                step.contact.get_or_insert(client as u8 % owners);
            }),
            Feature::Node => {
                scenario.cluster.nodes -= 1;
                scenario.f = scenario.f.min(scenario.cluster.nodes);
                scenario.placement.shorten(scenario.cluster.nodes);
            }
            Feature::Sloppy => {
                for (_, step) in steps {
                    step.quorum = Quorum::of_request(None, step.level().unwrap_or_default());
                }
                scenario.cluster.quorum = Quorum::Strict;
            }
            Feature::AntiEntropy => scenario.cluster.anti_entropy = false,
            Feature::ReadRepair => scenario.cluster.read_repair = ReadRepair::Off,
            Feature::Reap => scenario.cluster.reap = false,
            Feature::Buffered => scenario.cluster.durability = Durability::Durable,
            Feature::Linearizable => {
                scenario.expect.retain(|(property, _)| *property != Property::Linearizable);
            }
        }
    }
}

impl Part {
    pub(crate) fn is_of_script(self) -> bool {
        matches!(self, Part::Client(_) | Part::Step(..))
    }
}

impl fmt::Display for Part {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Part::Client(client) => f.pad(&format!("c{client}")),
            Part::Step(client, index) => f.pad(&format!("c{client}.{}", index + 1)),
            Part::Fault(fault) => fault.fmt(f),
            Part::Feature(feature) => feature.fmt(f),
        }
    }
}

impl FromStr for Part {
    type Err = Problem;

    fn from_str(text: &str) -> Result<Part, Problem> {
        let text = &*super::spelling::plain(text);
        let client = |text: &str| text.strip_prefix('c')?.parse().ok();
        let step = |text: &str| {
            let (of, number) = text.split_once('.')?;
            Some(Part::Step(client(of)?, number.parse::<u8>().ok()?.checked_sub(1)?))
        };
        let fault = || {
            let fault = Fault::ALL.iter().find(|fault| fault.is_called(text));
            fault.map(|fault| Part::Fault(*fault))
        };
        if let Some(part) = client(text).map(Part::Client).or_else(|| step(text)).or_else(fault) {
            return Ok(part);
        }
        let faults = Fault::ALL.iter().map(|fault| (fault.name(), Part::Fault(*fault)));
        let features = Feature::ALL.iter().map(|feature| (feature.name(), Part::Feature(*feature)));
        let parts: Vec<(&str, Part)> = faults.chain(features).collect();
        let part = parts.iter().find(|(name, _)| *name == text).map(|(_, part)| *part);
        part.ok_or_else(|| {
            let names: Vec<&str> = parts.iter().map(|(name, _)| *name).collect();
            let mut problem = unknown("part", text, &names);
            problem.help += "; a client is `c1`, its second step `c1.2`";
            problem
        })
    }
}
