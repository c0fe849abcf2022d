//! Describes what was checked: the cluster, its clients, and the faults that were allowed.

use crate::check::{Report, with_delays};
use crate::cluster_model::Kind;
use crate::cluster_model::numbers::counted;
use crate::scenario::internal::{
    Down, NodeNumbers, Task::Command, Task::Request, is_calm, written,
};
use crate::scenario::{Batches, Fault, FaultMode, Membership, Property, Versioning};
use dynamo_protocol::ids::NodeId;

const RAISED_STAMPS: &str = "a coordinator raises a stamp above its own copy and above what the client has \
    read. Cassandra takes a clock as it is, so there a later write can lose where it wins here: add --with stamp=as-given";
const GIVEN_STAMPS: &str = "a coordinator takes its clock as it is, as Cassandra does";

/// The kind of a row of [`Report::header`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "each is named like its label")]
pub enum Label {
    Cluster,
    Key,
    Client,
    Cart,
    Before,
    Members,
    Operator,
    Owners,
    Bounds,
    Clocks,
    Stamps,
    Excluded,
    Fairness,
    Note,
    /// A further paragraph of the note.
    More,
}

impl Label {
    /// The word before the row.
    pub fn name(self) -> &'static str {
        match self {
            Label::Cluster => "cluster",
            Label::Key => "key",
            Label::Client => "client",
            Label::Cart => "cart",
            Label::Before => "before",
            Label::Members => "members",
            Label::Operator => "operator",
            Label::Owners => "owners",
            Label::Bounds => "bounds",
            Label::Clocks => "clocks",
            Label::Stamps => "stamps",
            Label::Excluded => "excluded",
            Label::Fairness => "fairness",
            Label::Note => "note",
            Label::More => "",
        }
    }
}

impl Report {
    /// Returns a sentence that says what was checked: the numbers of nodes, keys, clients,
    /// operations and faults. It does not list the kinds of fault that were not allowed.
    pub fn bounds(&self) -> String {
        let nodes = counted(self.model.scenario().cluster.nodes.into(), "node");
        format!("{nodes}, {}", self.bounds_of_runs(false))
    }

    /// Describes what limits the checked runs besides the cluster: the keys, the clients and the
    /// faults. With `is_brief`, it omits the reductions and the steps of the setup.
    pub(crate) fn bounds_of_runs(&self, is_brief: bool) -> String {
        let scenario = self.model.scenario();
        let delays = scenario.delays().map(|delays| format!("runs {}", with_delays(delays)));
        let changes = scenario.membership.as_ref().map(possible_changes);
        let faults = [Some(self.possible_faults()), delays, changes].into_iter().flatten();
        if let Some(combined) = &self.combined {
            return joined([combined.clients.clone()].into_iter().chain(faults), ", ");
        }
        let (setup, past) = (&scenario.setup, scenario.past.len());
        let taken =
            self.model.setup().iter().filter(|action| Kind::of(action) == Kind::Call).count();
        let left = scenario.clients.iter().flatten().count() - taken - past;
        let operations = counted(left, if taken > 0 { "further operation" } else { "operation" });
        let keys = counted(self.model.plan().keys().len(), "key");
        let clients = counted(scenario.clients.len(), "client");
        let mut text = format!("{keys}, {clients} with {operations}");
        let has_properties = !scenario.expect.is_empty();
        if setup.is_empty() && has_properties && scenario.sought().is_none() {
            text +=
                if is_brief { ", a final get" } else { ", then a get once nothing is in flight" };
        }
        text.extend(faults.chain(self.placements()).map(|part| format!(", {part}")));
        if has_properties && !is_brief {
            text += self.model.leaves_out();
        }
        if !setup.is_empty() {
            text += ", after a fixed setup";
            text.extend((!is_brief).then(|| format!(" ({})", joined(setup, ", "))));
        }
        if past > 0 {
            text += if is_brief && !setup.is_empty() { " and " } else { ", after " };
            text += &counted(past, "earlier write");
        }
        text
    }

    fn possible_faults(&self) -> String {
        let faults = self.model.scenario().faults;
        let mut text = match Down::of(&faults) {
            down if down.is_none() => String::new(),
            down => {
                NodeNumbers::of(self.model.scenario()).down(down)
                    + " known to be down until the clients have finished, "
            }
        };
        text += &self.budgets_left();
        text += match (faults.restored_disks, faults.unnoticed) {
            (false, _) => "",
            (true, false) => ", a crash may take a disk back to an earlier state",
            (true, true) => ", a crash takes a disk back to its backup, and nobody tells the node",
        };
        if self.model.scenario().batches == Batches::Small {
            text += ", one item in each page, batch and leaf";
        }
        if faults.zones.cuts {
            text += ", partitions only between zones";
        }
        if let Some(zone) = self.model.scenario().lost_zone() {
            text += &format!(", disks are lost only in zone {zone}");
        }
        text.extend(self.model.scenario().expiry.keys().map(|key| format!(", {key} expire")));
        let has_stamps = self.model.scenario().cluster.versioning.has_stamps();
        for mode in faults.modes() {
            text += ", ";
            text += match mode == FaultMode::SkewedClocks && !has_stamps {
                true => {
                    "clocks that disagree (these versions have no stamps, so it changes nothing)"
                }
                false => mode.meaning(),
            };
        }
        text
    }

    /// Describes the faults that may still happen after the scenario's setup, as text.
    fn budgets_left(&self) -> String {
        let (faults, spent) = (self.model.scenario().faults, self.model.initial().spent);
        let left = faults.left(spent);
        let in_all = faults.total.map(|total| total.saturating_sub(spent.total()));
        match in_all.filter(|&in_all| in_all < left.total()) {
            _ if left.total() == 0 && !is_calm(&faults) => "no further faults".into(),
            _ if left.total() == 0 => "no faults".into(),
            Some(in_all) => {
                format!("at most {left}, {} in all", counted(in_all.into(), "fault"))
            }
            None => format!("at most {left}"),
        }
    }

    /// Describes the fairness assumption under which `converges` is checked. Returns `None` if
    /// `converges` is not checked.
    #[doc(hidden)]
    pub fn fairness(&self) -> Option<String> {
        let is_judged = self.judgements.iter().any(|one| one.property == Property::Converges);
        is_judged.then(|| self.model.fairness())
    }

    /// Lists what cannot happen in this scenario. The list has each kind of fault that is not
    /// allowed. It also has membership changes, if the scenario has none.
    pub fn excluded(&self) -> Vec<&'static str> {
        let scenario = self.model.scenario();
        let faults = Fault::ALL.iter().filter(|&&fault| scenario.faults[fault] == 0);
        let changes = scenario.membership.is_none().then_some("changes of the layout");
        faults.map(|fault| fault.words().many).chain(changes).collect()
    }

    #[doc(hidden)]
    pub fn header(&self) -> String {
        let mut text = self.model.scenario().title.clone();
        for (label, row) in self.header_rows() {
            let width = if label == Label::More { 0 } else { 10 };
            text += &format!("\n{:width$}{row}", label.name());
        }
        text
    }

    pub(crate) fn header_rows(&self) -> Vec<(Label, String)> {
        let scenario = self.model.scenario();
        let cluster = &scenario.cluster;
        let nodes = counted(cluster.nodes.into(), "node");
        let mut rows = vec![(Label::Cluster, cluster.line(&nodes) + &scenario.placement.unusual())];
        let numbers = NodeNumbers::of(scenario);
        let names =
            |nodes: &[NodeId]| joined(nodes.iter().map(|node| NodeId(numbers.number(node.0))), " ");
        for key in self.model.plan().keys() {
            let list = self.model.config().ring().preference_list(key);
            let fallbacks = match list.fallbacks().collect::<Vec<_>>().as_slice() {
                [] => String::new(),
                nodes => format!(", fallbacks {}", names(nodes)),
            };
            let nodes = names(list.primaries()) + &fallbacks;
            rows.push((Label::Key, format!("{key}: {nodes}")));
        }
        let as_written = numbers.contacts(scenario);
        for (client, steps) in scenario.clients.iter().enumerate() {
            let steps = (0..steps.len()).map(|it| written(&as_written, Request(client, it)));
            rows.push((Label::Client, format!("c{client}: {}", joined(steps, ", "))));
        }
        rows.extend(scenario.has_cart().then(|| (Label::Cart, scenario.cart.to_string())));
        rows.extend(scenario.past.iter().map(|write| (Label::Before, write.to_string())));
        if let Some(membership) = &scenario.membership {
            rows.push((Label::Members, format!("the first {} of the nodes", membership.founders)));
            for (operator, orders) in membership.operators.iter().enumerate() {
                let orders = (0..orders.len()).map(|it| written(scenario, Command(operator, it)));
                rows.push((Label::Operator, format!("{operator}: {}", joined(orders, ", "))));
            }
            rows.extend(self.placed.owners().into_iter().map(|owners| (Label::Owners, owners)));
        }
        rows.push((Label::Bounds, self.bounds()));
        rows.extend(scenario.has_skew().then(|| match scenario.clocks() {
            Some(ticks) => (Label::Clocks, format!("only ahead by {ticks:?} writes")),
            None => (Label::Clocks, "equal, one write apart, and far apart in each order".into()),
        }));
        if scenario.has_skew() && cluster.versioning == Versioning::LastWriterWins {
            let is_given = cluster.policy.unsafe_choices().any(|(decision, _)| decision == "stamp");
            rows.push((Label::Stamps, if is_given { GIVEN_STAMPS } else { RAISED_STAMPS }.into()));
        }
        rows.push((Label::Excluded, self.excluded().join(", ")));
        rows.extend(self.fairness().map(|fairness| (Label::Fairness, fairness)));
        let paragraphs = scenario.note.iter().flat_map(|note| note.trim().split("\n\n"));
        for (index, paragraph) in paragraphs.enumerate() {
            let label = if index == 0 { Label::Note } else { Label::More };
            rows.push((label, joined(paragraph.split_whitespace(), " ")));
        }
        rows
    }
}

fn possible_changes(membership: &Membership) -> String {
    let orders: usize = membership.operators.iter().map(Vec::len).sum();
    let pairs = joined(&membership.gossips, " ");
    let gossips = match pairs.is_empty() {
        true => "gossip between any two nodes".into(),
        false => format!("gossip begun {} only", pairs),
    };
    format!("{}, {gossips}, one at a time", counted(orders, "operator command"))
}

fn joined<T: ToString>(items: impl IntoIterator<Item = T>, by: &str) -> String {
    items.into_iter().map(|it| it.to_string()).collect::<Vec<_>>().join(by)
}
