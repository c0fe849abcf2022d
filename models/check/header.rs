//! Describes what was checked: the cluster, its clients, and the faults that were allowed.

use super::{Report, with_delays};
use crate::cluster_model::Kind;
use crate::cluster_model::numbers::counted;
use crate::scenario::internal::{Down, Task::Command, Task::Request, is_calm, written};
use crate::scenario::{Batches, Fault, FaultMode, Membership, Property, Versioning};

const RAISED_STAMPS: &str = "a coordinator raises a stamp above its own copy and above what the client has \
    read. Cassandra takes a clock as it is, so there a later write can lose where it wins here";

impl Report {
    /// Returns a sentence that says what was checked: the numbers of nodes, keys, clients,
    /// operations and faults. It does not list the kinds of fault that were not allowed.
    pub fn bounds(&self) -> String {
        let nodes = counted(self.model.scenario().cluster.nodes.into(), "node");
        format!("{nodes}, {}", self.bounds_of_runs())
    }

    pub(super) fn bounds_of_runs(&self) -> String {
        let scenario = self.model.scenario();
        let taken =
            self.model.setup().iter().filter(|action| Kind::of(action) == Kind::Call).count();
        let past = scenario.past.len();
        let operations = scenario.clients.iter().map(Vec::len).sum::<usize>() - taken - past;
        let (final_read, setup) = match scenario.setup.is_empty() {
            true if scenario.expect.is_empty() || scenario.sought().is_some() => {
                ("", String::new())
            }
            true => (", then a get once nothing is in flight", String::new()),
            false => {
                let steps = joined(&scenario.setup, ", ");
                ("", format!(", after a fixed setup ({steps})"))
            }
        };
        let past = match past {
            0 => String::new(),
            past => format!(", after {}", counted(past, "earlier write")),
        };
        format!(
            "{}, {} with {}{final_read}, {}{}{}{}{}{setup}{past}",
            counted(self.model.plan().keys().len(), "key"),
            counted(scenario.clients.len(), "client"),
            counted(operations, if taken > 0 { "further operation" } else { "operation" }),
            self.possible_faults(),
            scenario.delays().map_or_else(String::new, |it| format!(", runs {}", with_delays(it))),
            scenario.membership.as_ref().map_or_else(String::new, possible_changes),
            self.placements(),
            if scenario.expect.is_empty() { "" } else { self.model.leaves_out() },
        )
    }

    fn possible_faults(&self) -> String {
        let faults = self.model.scenario().faults;
        let mut text = match Down::of(&faults) {
            down if down.is_none() => String::new(),
            down => format!("{down} known to be down until the clients have finished, "),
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
        let scenario = self.model.scenario();
        let cluster = &scenario.cluster;
        let nodes = counted(cluster.nodes.into(), "node");
        let mut lines = vec![
            scenario.title.clone(),
            format!("cluster   {}{}", cluster.line(&nodes), scenario.placement.unusual()),
        ];
        for key in self.model.plan().keys() {
            let list = self.model.config().ring().preference_list(key);
            let fallbacks = match list.fallbacks().collect::<Vec<_>>().as_slice() {
                [] => String::new(),
                nodes => format!(", fallbacks {}", joined(nodes, " ")),
            };
            lines.push(format!("key       {key}: {}{fallbacks}", joined(list.primaries(), " ")));
        }
        for (client, steps) in scenario.clients.iter().enumerate() {
            let steps = (0..steps.len()).map(|it| written(scenario, Request(client, it)));
            lines.push(format!("client    c{client}: {}", joined(steps, ", ")));
        }
        lines.extend(scenario.has_cart().then(|| format!("cart      {}", scenario.cart)));
        lines.extend(scenario.past.iter().map(|write| format!("before    {write}")));
        if let Some(membership) = &scenario.membership {
            let founders = membership.founders;
            lines.push(format!("members   the first {founders} of the nodes"));
            for (operator, orders) in membership.operators.iter().enumerate() {
                let orders = (0..orders.len()).map(|it| written(scenario, Command(operator, it)));
                lines.push(format!("operator  {operator}: {}", joined(orders, ", ")));
            }
            lines.extend(self.placed.owners().iter().map(|owners| format!("owners    {owners}")));
        }
        lines.push(format!("bounds    {}", self.bounds()));
        lines.extend(scenario.has_skew().then(|| match scenario.clocks() {
            Some(ticks) => format!("clocks    only ahead by {ticks:?} writes"),
            None => "clocks    equal, one write apart, and far apart in each order".into(),
        }));
        if scenario.has_skew() && cluster.versioning == Versioning::LastWriterWins {
            lines.push(format!("stamps    {RAISED_STAMPS}"));
        }
        lines.push(format!("excluded  {}", self.excluded().join(", ")));
        lines.extend(self.fairness().map(|fairness| format!("fairness  {fairness}")));
        if let Some(note) = &scenario.note {
            let unwrapped = |text: &str| text.split_whitespace().collect::<Vec<_>>().join(" ");
            let paragraphs: Vec<String> = note.trim().split("\n\n").map(unwrapped).collect();
            lines.push(format!("note      {}", paragraphs.join("\n")));
        }
        lines.join("\n")
    }
}

fn possible_changes(membership: &Membership) -> String {
    let orders: usize = membership.operators.iter().map(Vec::len).sum();
    let pairs = joined(&membership.gossips, " ");
    let gossips = match pairs.is_empty() {
        true => "gossip between any two nodes".into(),
        false => format!("gossip begun {} only", pairs),
    };
    format!(", {}, {gossips}, one at a time", counted(orders, "operator command"))
}

fn joined<T: ToString>(items: impl IntoIterator<Item = T>, by: &str) -> String {
    items.into_iter().map(|it| it.to_string()).collect::<Vec<_>>().join(by)
}
