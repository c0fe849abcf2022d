//! Describes what was checked: the cluster, its clients, and the faults that were allowed.
//!
//! There are two forms. `Report::bounds` is one sentence. `Report::header` is a table with labelled
//! rows, which also lists the excluded faults, the fairness assumption and the scenario's note.

use crate::check::{Report, with_delays};
use crate::cluster_model::Kind;
use crate::cluster_model::numbers::counted;
use crate::scenario::WRITE_AFTER_FAILED_GET;
use crate::scenario::{Batches, Fault, FaultSwitch, Membership, Property, Scenario, Versioning};
use crate::scenario::{NodeNumbers, Task::Command, Task::Request, is_calm};
use dynamo_protocol::ids::NodeId;

/// The text of the row `stamps` if a coordinator may raise the timestamp of a write.
const RAISED_STAMPS: &str = "a coordinator raises a stamp above its own copy and above what the client has \
    read. Cassandra takes a clock as it is, so there a later write can lose where it wins here: add --with stamp=as-given";
/// The text of the row `stamps` if a write's timestamp is always the time of the clock.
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
    /// A further paragraph of the scenario's note. Its row has no label.
    More,
}

impl Label {
    /// The word that is printed at the start of the row.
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
        let is_brief = false;
        format!("{nodes}, {}", self.describe_runs(is_brief))
    }

    /// Describes what limits the checked runs: the keys, the clients and the faults. This is
    /// [`Report::bounds`] without the number of nodes.
    pub fn bounds_of_runs(&self) -> String {
        let is_brief = false;
        self.describe_runs(is_brief)
    }

    /// Like [`Report::bounds_of_runs`], but without the state-space reductions and the steps of the setup.
    pub fn brief_bounds(&self) -> String {
        let is_brief = true;
        self.describe_runs(is_brief)
    }

    /// Describes what limits the checked runs besides the cluster: the keys, the clients and the
    /// faults. With `is_brief`, the text omits the state-space reductions and the steps of the
    /// scenario's setup.
    fn describe_runs(&self, is_brief: bool) -> String {
        let scenario = self.model.scenario();
        let mut disturbances = vec![self.possible_faults()];
        if let Some(delays) = scenario.search.delays {
            disturbances.push(format!("runs {}", with_delays(delays)));
        }
        if let Some(membership) = &scenario.membership {
            disturbances.push(possible_changes(membership));
        }
        // A report on an `Application`, whose clients are the user's own Rust code, combines many
        // checks. Such a report has its own description of the clients.
        if let Some(clients) = &self.application {
            return format!("{clients}, {}", joined(disturbances, ", "));
        }

        let mut text = self.describe_keys_and_clients();
        let has_setup = !scenario.setup.is_empty();
        let has_properties = !scenario.expect.is_empty();
        let seeks_outcome = scenario.sought.is_some();
        if has_properties && !has_setup && !seeks_outcome {
            text +=
                if is_brief { ", a final get" } else { ", then a get once nothing is in flight" };
        }
        for clause in disturbances.into_iter().chain(self.space.placements()) {
            text += &format!(", {clause}");
        }
        if self.omits_writes {
            text += &format!(
                ", no write after a failed get ({WRITE_AFTER_FAILED_GET} = \"on\" sends it)"
            );
        }
        if has_properties && !is_brief {
            text += self.model.leaves_out();
        }

        // The text ends with what has happened before the search begins.
        if has_setup {
            text += ", after a fixed setup";
            if !is_brief {
                text += &format!(" ({})", joined(&scenario.setup, ", "));
            }
        }
        let earlier_writes = scenario.past.len();
        if earlier_writes > 0 {
            text += if is_brief && has_setup { " and " } else { ", after " };
            text += &counted(earlier_writes, "earlier write");
        }
        text
    }

    /// Counts the keys, the clients and their operations, as in `1 key, 2 clients with 3
    /// operations`.
    fn describe_keys_and_clients(&self) -> String {
        let scenario = self.model.scenario();
        // The clients' lists also contain operations that start before the search: the calls in the
        // scenario's setup, and the earlier writes in `[past]`. Do not count those operations.
        let all_operations = scenario.clients.iter().flatten().count();
        let setup_calls =
            self.model.setup().iter().filter(|action| Kind::of(action) == Kind::Call).count();
        let remaining = all_operations - setup_calls - scenario.past.len();
        let noun = if setup_calls > 0 { "further operation" } else { "operation" };
        let operations = counted(remaining, noun);
        let keys = counted(self.model.plan().keys().len(), "key");
        let clients = counted(scenario.clients.len(), "client");
        format!("{keys}, {clients} with {operations}")
    }

    /// Describes the faults that a run may have: the nodes that are down from the start, the number
    /// of further faults, and the settings that change what can go wrong.
    fn possible_faults(&self) -> String {
        let scenario = self.model.scenario();
        let faults = scenario.faults;
        let mut text = String::new();
        let down = faults.down;
        if !down.is_none() {
            text += &NodeNumbers::of(scenario).down(down);
            text += " known to be down until the clients have finished, ";
        }
        text += &self.budgets_left();
        if faults.restored_disks {
            text += if faults.disk_check {
                ", a crash takes a disk back to its backup, and nobody tells the node"
            } else {
                ", a crash may take a disk back to an earlier state"
            };
        }
        if scenario.batches == Batches::Small {
            text += ", one item in each page, batch and leaf";
        }
        if faults.zone_cuts {
            text += ", partitions only between zones";
        }
        if let Some(zone) = scenario.lost_zone() {
            text += &format!(", disks are lost only in zone {zone}");
        }
        for key in scenario.expiry.keys() {
            text += &format!(", {key} expire");
        }
        let has_stamps = scenario.cluster.versioning.has_stamps();
        for switch in faults.switches() {
            let has_no_effect = switch == FaultSwitch::SKEWED_CLOCKS && !has_stamps;
            text += ", ";
            text += if has_no_effect {
                "clocks that disagree (these versions have no stamps, so it changes nothing)"
            } else {
                switch.meaning
            };
        }
        text
    }

    /// Describes how many faults of each kind may still happen after the scenario's setup.
    fn budgets_left(&self) -> String {
        let faults = self.model.scenario().faults;
        let spent_in_setup = self.model.initial().spent;
        let left = faults.left(spent_in_setup);
        if left.total() == 0 {
            // If the scenario has faults at all, they have happened before the search begins.
            return if is_calm(&faults) { "no faults".into() } else { "no further faults".into() };
        }
        // The scenario may also limit the faults of all kinds together. Mention that limit only if
        // it is lower than the sum of the limits for each kind.
        if let Some(total) = faults.total {
            let total_left = total.saturating_sub(spent_in_setup.total());
            if total_left < left.total() {
                return format!("at most {left}, {} in all", counted(total_left.into(), "fault"));
            }
        }
        format!("at most {left}")
    }

    /// Describes the fairness assumption under which `converges` is checked. Returns `None` if
    /// `converges` is not checked.
    pub fn fairness(&self) -> Option<String> {
        self.property(Property::Converges).map(|_| self.model.fairness())
    }

    /// Lists what cannot happen in this scenario. The list has each kind of fault that is not
    /// allowed. It also has membership changes, if the scenario has none.
    pub fn excluded(&self) -> Vec<&'static str> {
        let scenario = self.model.scenario();
        let forbidden_faults = Fault::ALL.iter().filter(|&&fault| scenario.faults[fault] == 0);
        let mut excluded: Vec<_> = forbidden_faults.map(|fault| fault.words().many).collect();
        if scenario.membership.is_none() {
            excluded.push("changes of the layout");
        }
        excluded
    }

    /// Returns the scenario's title, and below it a table that describes what was checked.
    pub fn header(&self) -> String {
        let mut text = self.model.scenario().title.clone();
        for (label, row) in self.header_rows() {
            // The labels fill a column of 10 characters. A row without a label is not indented.
            let width = if label == Label::More { 0 } else { 10 };
            text += &format!("\n{:width$}{row}", label.name());
        }
        text
    }

    /// Returns the rows of the table that describes what was checked, each with its label.
    pub fn header_rows(&self) -> Vec<(Label, String)> {
        let scenario = self.model.scenario();
        let cluster = &scenario.cluster;
        let nodes = counted(cluster.nodes.into(), "node");
        let mut rows = vec![(Label::Cluster, cluster.line(&nodes) + &scenario.placement.unusual())];

        // The model may contain only a part of a large cluster, and then it renumbers the nodes.
        // The rows for the keys and the clients show the numbers that the user knows.
        let numbers = NodeNumbers::of(scenario);
        let node_names =
            |nodes: &[NodeId]| joined(nodes.iter().map(|node| numbers.name(node.0)), " ");
        for key in self.model.plan().keys() {
            let preference_list = self.model.config().ring().preference_list(key);
            let mut row = format!("{key}: {}", node_names(preference_list.primaries()));
            let fallbacks: Vec<NodeId> = preference_list.fallbacks().collect();
            if !fallbacks.is_empty() {
                row += &format!(", fallbacks {}", node_names(fallbacks.as_slice()));
            }
            rows.push((Label::Key, row));
        }
        for (client, steps) in scenario.clients.iter().enumerate() {
            let requests =
                (0..steps.len()).map(|index| numbers.task(scenario, Request(client, index), ""));
            rows.push((Label::Client, format!("c{client}: {}", joined(requests, ", "))));
        }
        if scenario.has_cart() {
            rows.push((Label::Cart, scenario.cart.to_string()));
        }
        for earlier_write in &scenario.past {
            rows.push((Label::Before, numbers.past(earlier_write)));
        }

        if let Some(membership) = &scenario.membership {
            rows.push((Label::Members, format!("the first {} of the nodes", membership.founders)));
            for (operator, orders) in membership.operators.iter().enumerate() {
                let commands = (0..orders.len())
                    .map(|index| numbers.task(scenario, Command(operator, index), ""));
                rows.push((Label::Operator, format!("{operator}: {}", joined(commands, ", "))));
            }
            for owners in self.space.placed.owners() {
                rows.push((Label::Owners, owners));
            }
        }
        rows.push((Label::Bounds, self.bounds()));
        rows.extend(clock_rows(scenario));
        rows.push((Label::Excluded, self.excluded().join(", ")));
        if let Some(fairness) = self.fairness() {
            rows.push((Label::Fairness, fairness));
        }

        // Each paragraph of the scenario's note becomes one row, without its line breaks.
        if let Some(note) = &scenario.note {
            for (index, paragraph) in note.trim().split("\n\n").enumerate() {
                let label = if index == 0 { Label::Note } else { Label::More };
                rows.push((label, joined(paragraph.split_whitespace(), " ")));
            }
        }
        rows
    }
}

/// Returns the rows that say which clock skews were tried, and how last-writer-wins chooses a
/// timestamp. Returns no rows if the scenario has no clock skew that could matter.
fn clock_rows(scenario: &Scenario) -> Vec<(Label, String)> {
    if !scenario.has_skew() {
        return Vec::new();
    }
    let skews = match scenario.clocks() {
        Some(ticks) => format!("only ahead by {ticks:?} writes"),
        None => "equal, one write apart, and far apart in each order".into(),
    };
    let mut rows = vec![(Label::Clocks, skews)];
    let cluster = &scenario.cluster;
    if cluster.versioning == Versioning::LastWriterWins {
        // `unsafe_choices` lists the setting `stamp` only if its value is `as-given`. With that
        // value, a coordinator takes the timestamp from its clock and never raises it.
        let is_as_given = cluster.policy.unsafe_choices().any(|(setting, _)| setting == "stamp");
        let stamps = if is_as_given { GIVEN_STAMPS } else { RAISED_STAMPS };
        rows.push((Label::Stamps, stamps.into()));
    }
    rows
}

/// Describes the membership changes that a run may have: the number of operator commands, and the
/// pairs of nodes that may gossip.
fn possible_changes(membership: &Membership) -> String {
    let commands: usize = membership.operators.iter().map(Vec::len).sum();
    let pairs = joined(&membership.gossips, " ");
    let gossips = if pairs.is_empty() {
        "gossip between any two nodes".into()
    } else {
        format!("gossip begun {pairs} only")
    };
    format!("{}, {gossips}, one at a time", counted(commands, "operator command"))
}

/// Formats each of `items`, and puts `separator` between them.
fn joined<T: ToString>(items: impl IntoIterator<Item = T>, separator: &str) -> String {
    items.into_iter().map(|item| item.to_string()).collect::<Vec<_>>().join(separator)
}
