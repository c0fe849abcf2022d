//! Minimises an incident: finds the shortest run of the model that violates the same property in
//! the same way.
//!
//! An *incident* is a violation seen in a long run: a simulation, a fault-injection test, or a real
//! cluster. This module builds small one-key scenarios from the incident's settings, client
//! operations and kinds of fault. It searches each scenario exhaustively, smallest first, until one
//! violates the property.

use crate::cluster_model::ModelError;
use crate::scenario::{Cluster, FaultCounts, Faults, Op, Property, Scenario, Step, Subject};
use crate::search::{Limits, Progress};
use crate::trace::{Found, Trace, counterexample};

/// The maximum number of operations plus faults in a candidate scenario.
pub const MAX_SIZE: usize = 5;

/// The maximum number of operations in a candidate scenario.
const MAX_OPERATIONS: usize = 4;

/// Describes a violation that was seen in a long run, such as a simulation.
#[derive(Clone, Debug)]
pub struct Incident {
    /// The cluster, reduced to a size that can be checked: see
    /// [`crate::analyses::promises::without_bystanders`].
    pub cluster: Cluster,
    /// The violated property.
    pub property: Property,
    /// The kinds of operations that clients have asked for.
    pub operations: Vec<Op>,
    /// How often each kind of fault has happened.
    pub faults: FaultCounts,
}

/// Searches for the shortest run that violates the incident's property, by trying small scenarios
/// one after another. `limits` apply to each scenario separately. If a scenario hits a limit, the
/// search goes on to the next one. The result may then be longer than necessary, or
/// [`Found::Inconclusive`]. The search stops if `report` returns false.
///
/// # Errors
/// The cluster's settings are invalid.
pub fn minimise(
    incident: &Incident,
    limits: Limits,
    report: &mut dyn FnMut(&Progress) -> bool,
) -> Result<Found, ModelError> {
    let mut without = Found::Holds;
    for size in 1..=MAX_SIZE {
        let mut best: Option<Box<Trace>> = None;
        for world in incident.worlds(size) {
            let mut is_stopped = false;
            let mut look = |progress: &Progress| {
                is_stopped = !report(progress);
                !is_stopped
            };
            match counterexample(&world, Some(incident.property), limits, &mut look)? {
                Found::Trace(trace) => {
                    if best.as_ref().is_none_or(|best| trace.steps.len() < best.steps.len()) {
                        best = Some(trace);
                    }
                }
                Found::Inconclusive => without = Found::Inconclusive,
                Found::Holds => {}
            }
            if is_stopped {
                return Ok(best.map_or(Found::Inconclusive, Found::Trace));
            }
        }
        if let Some(best) = best {
            return Ok(Found::Trace(best));
        }
    }
    Ok(without)
}

impl Incident {
    /// The candidate scenarios whose operations and faults add up to `size`.
    fn worlds(&self, size: usize) -> Vec<Scenario> {
        let most = (size - 1).min(self.faults.total().into());
        let mut worlds = Vec::new();
        for faults in 0..=most {
            let operations = size - faults;
            if operations > MAX_OPERATIONS {
                continue;
            }
            for budgets in self.budgets(faults as u8) {
                let faults = Faults { budgets, total: Some(faults as u8), ..Faults::default() };
                for clients in self.clients(operations) {
                    let world = |cluster| self.world(cluster, &clients, faults);
                    worlds.extend(self.clusters().map(world));
                }
            }
        }
        worlds
    }

    /// Returns the fault budgets to try when `faults` faults are allowed. Normally there is one
    /// budget, which allows all the incident's kinds of fault. But liveness and availability are
    /// expensive to check. For these properties, if `faults` is 1, each kind of fault gets a
    /// separate budget. That keeps each search small.
    fn budgets(&self, faults: u8) -> Vec<FaultCounts> {
        let most = self.faults.iter().map(|(fault, times)| (fault, times.min(faults)));
        if self.property.is_about_continuations() && faults == 1 {
            most.map(|one| [one].into_iter().collect()).collect()
        } else {
            vec![most.collect()]
        }
    }

    /// Returns the clusters to try. The cluster without anti-entropy comes first, because
    /// anti-entropy multiplies the states and only adds copies of the data.
    fn clusters(&self) -> impl Iterator<Item = Cluster> {
        let mut plain = self.cluster;
        plain.anti_entropy = false;
        let needs_it = self.property == Property::Converges;
        let plain = (!needs_it || !self.cluster.anti_entropy).then_some(plain);
        plain.into_iter().chain(self.cluster.anti_entropy.then_some(self.cluster))
    }

    fn world(&self, cluster: Cluster, clients: &[Vec<Op>], faults: Faults) -> Scenario {
        let contact = self.property.is_about_continuations().then_some(0);
        let step = |&op: &Op| Step::at(op, contact);
        let clients = clients.iter().map(|script| script.iter().map(step).collect()).collect();
        Scenario {
            expect: vec![(self.property, None)],
            ..Scenario::of("An incident, made small".into(), cluster, clients, faults)
        }
    }

    /// Returns all ways to give `count` operations in total to one or two clients. The first
    /// operation is a put, because there is nothing to read or delete before it. The last operation
    /// is a get if the property constrains what gets return, and otherwise a write.
    fn clients(&self, count: usize) -> Vec<Vec<Vec<Op>>> {
        let is_about_reads = matches!(self.property.subject(), Subject::Answer);
        let mut scripts: Vec<Vec<Op>> = vec![vec![Op::Put]];
        for _ in 1..count {
            let longer = |script: &Vec<Op>| {
                let script = script.clone();
                self.operations.iter().map(move |&op| [&script[..], &[op]].concat())
            };
            scripts = scripts.iter().flat_map(longer).collect();
        }
        scripts.retain(|script| (script.last() == Some(&Op::Get)) == is_about_reads);
        let split = |script: Vec<Op>| {
            let two =
                (1..script.len()).map(|at| vec![script[..at].to_vec(), script[at..].to_vec()]);
            std::iter::once(vec![script.clone()]).chain(two.collect::<Vec<_>>())
        };
        scripts.into_iter().flat_map(split).collect()
    }
}
