//! Builds the scenario that is checked if a user gives only the settings of a cluster, as in
//! `dynamo check --n 3`. The clients and their requests are chosen here.

use crate::Expectation;
use crate::down_key::{nodes_called, take_down};
use crate::remarks::{mark_chosen_clients, name_handoff};
use crate::{
    Cluster, Faults, MAX_NODES, Op, Placement, Problem, Property, Quorum, Scenario, Settings, Step,
};
use dynamo_protocol::policy::Policy;

/// Everything that the user has said about the cluster and the question.
pub struct StandardScenario<'a> {
    /// The settings of the cluster.
    pub settings: Settings,
    /// The number of nodes.
    pub nodes: usize,
    /// The names, weights and zones of all nodes, if they are those of a real cluster.
    pub placement: Placement,
    /// The faults that may happen.
    pub faults: Faults,
    /// The zones and nodes that are down from the start.
    pub zones_down: &'a [String],
    /// The properties to check. If the list is empty, the scenario gets the usual ones.
    pub properties: &'a [Property],
    /// Whether the user has set `handoff`, so that the answer must mention it.
    pub names_handoff: bool,
    /// Sentences to append to the scenario's note.
    pub note: String,
    /// If this is set, the scenario keeps a sample of at most this many nodes, even if further nodes
    /// could matter. Otherwise a cluster in which too many nodes can matter is refused.
    pub sample_size: Option<u8>,
}

impl StandardScenario<'_> {
    /// Returns the scenario, or says why the model cannot check such a cluster.
    pub fn build(&self) -> Result<Scenario, Problem> {
        let nodes = u8::try_from(self.nodes).unwrap_or(u8::MAX);
        let cluster = Cluster { nodes, settings: self.settings, policy: Policy::default() };
        let searched = if cluster.n > MAX_NODES { nodes } else { nodes.min(MAX_NODES) };
        Cluster { nodes: searched, ..cluster }.check()?;
        self.faults.check(&cluster)?;
        let mut scenario = self.with_clients(cluster);
        scenario.placement = self.placement.clone();
        let mut down = Vec::new();
        for zone in self.zones_down {
            down.extend(nodes_called(&self.placement, self.nodes, zone)?);
        }
        if self.names_handoff {
            name_handoff(&mut scenario);
        }
        scenario.note.get_or_insert_default().push_str(&self.note);
        select_properties(&mut scenario, self.properties);
        scenario.spelling.sample_size = self.sample_size.map(|most| most.min(MAX_NODES));
        take_down(&mut scenario, &down)?;
        Ok(scenario)
    }

    /// Returns a scenario on `cluster` whose clients are able to violate the asked properties.
    fn with_clients(&self, cluster: Cluster) -> Scenario {
        let (faults, has_zones) = (self.faults, !self.placement.zones.is_empty());
        let needs_writes =
            |property: &Property| Scenario::needs_writes(*property, cluster.versioning);
        let mut scenario = if self.properties == [Property::NoLostWrite]
            || self.properties.iter().any(needs_writes)
        {
            Scenario::of_writers(cluster, faults)
        } else if self.properties.contains(&Property::NoLostWrite) {
            with_second_writer(standard(cluster, faults))
        } else {
            standard(cluster, faults)
        };
        mark_chosen_clients(&mut scenario);
        if cluster.nodes > MAX_NODES || has_zones {
            // Let each request go to any node. In a large or zoned cluster, a fixed node would have
            // to be tried in every role (owner, fallback or neither), and it might be down.
            scenario.clients.iter_mut().flatten().for_each(|step| step.contact = None);
            scenario.note = Some("Each request may go to any node.".into());
        } else if self.placement.is_real() && cluster.nodes > cluster.n {
            scenario.note = Some("Some requests have a fixed node.".into());
        }
        if self.properties.is_empty() {
            let is_asked = |it: &Property| scenario.expect.iter().any(|(asked, _)| asked == it);
            let left_out = Property::ALL.iter().filter(|it| it.is_usual() && !is_asked(it));
            let names: Vec<&str> = left_out.map(|property| property.name()).collect();
            let text = format!(
                " To try two writers, ask no-lost-write, {} with --property.",
                names.join(" or ")
            );
            scenario.note.get_or_insert_default().push_str(&text);
        }
        scenario
    }
}

/// Makes `scenario` ask only for `properties`, unless that list is empty. Each is expected to hold,
/// unless the scenario expects another verdict or asks for it with `"?"`.
pub fn select_properties(scenario: &mut Scenario, properties: &[Property]) {
    if properties.is_empty() {
        return;
    }
    scenario.set_outcomes([]);
    let known = std::mem::take(&mut scenario.expect);
    for &property in Property::ALL.iter().filter(|property| properties.contains(property)) {
        let listed = known.iter().find(|(listed, _)| *listed == property);
        let default = (!scenario.questions.contains(&property)).then_some(Expectation::Holds);
        scenario.expect.push((property, listed.and_then(|(_, verdict)| *verdict).or(default)));
    }
}

/// Builds the standard scenario with one writer and one reader. If quorums are strict and some node
/// does not own the key, the reader's first get may go to any node. This matters because some
/// properties break only when a non-owner coordinates the get.
fn standard(cluster: Cluster, faults: Faults) -> Scenario {
    let mut scenario = Scenario::standard(cluster, faults);
    if cluster.quorum == Quorum::Strict && cluster.nodes > cluster.n {
        scenario.clients[1][0].contact = None;
        let note = "The reader asks any nodes. There is one writer, and it asks owners of the key: other writers may \
                    break what this one does not.";
        scenario.note = Some(note.into());
    }
    scenario
}

/// Adds a put to the reading client of the standard scenario, so that `no-lost-write` is checked
/// with two writers. Both puts go to the same node. All gets stay, because the other properties
/// need them.
fn with_second_writer(mut scenario: Scenario) -> Scenario {
    let Settings { n, r, w, .. } = scenario.cluster.settings;
    scenario.clients[1].push(Step::at(Op::Put, Some(0)));
    scenario.title = format!("Standard ({n},{r},{w}): two clients write and read one key");
    scenario.note = Some("Both puts go to one node.".into());
    scenario
}
