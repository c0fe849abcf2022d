//! The *gaps*: behaviours of real nodes that a scenario's model leaves out, such as missed
//! heartbeats. A "holds" says nothing about these behaviours, unless an extra search has tried
//! them.
//!
//! `Gap` lists the behaviours, and says when each matters and which setting adds it to a scenario.
//! The methods of `Report` and `Finding` say which gaps limit its verdicts, and how far each gap was searched.

use super::assumptions::{assumptions, unsearched_variations};
use super::planning::goal::Goal;
use super::{Finding, Report, with_delays};
use crate::cluster_model::Class;
use crate::scenario::{Fault, FaultCounts, Scenario};
use dynamo_protocol::words::{capitalised, listed};
use std::collections::{BTreeMap, BTreeSet};

/// One known difference between real nodes and the model. `models/tests/cluster_model/inputs.rs`
/// looks for inputs that this list lacks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum Gap {
    /// A node suspects a peer whose heartbeats do not arrive.
    Heartbeats,
    /// A message arrives after its request has timed out.
    LateMessages,
    /// A restarted node checks its disk with its neighbours.
    DiskCheck,
    /// A node that has lost its disk waits for a confirmation of its layout.
    Confirmation,
    /// A node or client repeats a message that got no answer.
    Repeats,
    /// Inputs that no scenario gives a node: overload, imports and clocks that jump.
    OtherInputs,
}

impl Gap {
    /// All known differences between real nodes and the model.
    pub const ALL: &[Gap] = &[
        Gap::Heartbeats,
        Gap::LateMessages,
        Gap::DiskCheck,
        Gap::Confirmation,
        Gap::Repeats,
        Gap::OtherInputs,
    ];

    /// The differences between real nodes and the model that matter under the faults of `scenario`.
    pub fn of(scenario: &Scenario) -> impl Iterator<Item = Gap> + '_ {
        Gap::ALL.iter().copied().filter(|gap| gap.applies(scenario))
    }

    /// Whether real nodes would show this behaviour under the faults of `scenario`, while the model
    /// of the scenario leaves it out.
    pub(super) fn applies(self, scenario: &Scenario) -> bool {
        let faults = &scenario.faults;
        let none_spent = FaultCounts::default();
        let allows = |fault: Fault| faults.left(none_spent)[fault] > 0;
        let has_peers = scenario.cluster.nodes > 1;
        let may_crash = allows(Fault::Crash) || allows(Fault::DiskLoss);
        let may_split = allows(Fault::Partition) || allows(Fault::OneWayPartition);

        // The nodes that the setting `down` keeps down restart only after the clients' last answer.
        // That restart can change the verdict on a property, but not the clients' answers.
        let checks_properties = !scenario.expect.is_empty() && scenario.sought.is_none();
        let has_down_nodes = !faults.down.is_none();
        let may_restart = may_crash || (checks_properties && has_down_nodes);

        let may_be_unreachable = may_restart || may_split;
        let may_miss_answer = may_be_unreachable || allows(Fault::Drop) || allows(Fault::Timeout);
        let may_lose_data = allows(Fault::DiskLoss) || (faults.restored_disks && may_restart);
        match self {
            Gap::Heartbeats => has_peers && (may_crash || may_split),
            Gap::LateMessages => has_peers && may_be_unreachable,
            Gap::DiskCheck => may_restart && !faults.disk_check,
            Gap::Confirmation => may_lose_data && scenario.membership.is_none(),
            Gap::Repeats => has_peers && may_miss_answer,
            Gap::OtherInputs => true,
        }
    }

    /// The name in JSON.
    pub const fn name(self) -> &'static str {
        match self {
            Gap::Heartbeats => "heartbeats",
            Gap::LateMessages => "late-messages",
            Gap::DiskCheck => "disk-check",
            Gap::Confirmation => "confirmation",
            Gap::Repeats => "repeats",
            Gap::OtherInputs => "other-inputs",
        }
    }

    /// What real nodes do, as a noun phrase.
    pub const fn what(self) -> &'static str {
        match self {
            Gap::Heartbeats => "noticing a dead or cut-off peer by heartbeats",
            Gap::LateMessages => "an early timeout, after which the message still arrives",
            Gap::DiskCheck => "the check of the disk at a restart",
            Gap::Confirmation => "the wait for a confirmed layout after a lost disk",
            Gap::Repeats => "repeating a message that got no answer",
            Gap::OtherInputs => "overload, imports and clocks that jump",
        }
    }

    /// The setting that adds this behaviour to `scenario`, or more of it. `None` if no setting
    /// does.
    pub fn setting(self, scenario: &Scenario) -> Option<String> {
        // Formats the setting that allows one more fault of this kind than the scenario does.
        let one_more = |fault: Fault| {
            let key = fault.budget();
            let count = scenario.faults[fault] + 1;
            let total = if scenario.faults.total.is_some() { " and a higher total" } else { "" };
            format!("{key} = {count}{total} in [faults]")
        };
        match self {
            Gap::Heartbeats => Some(one_more(Fault::Suspicion)),
            Gap::LateMessages => Some(one_more(Fault::Timeout)),
            // With restored disks, the value "unnoticed" is what turns on the disk check.
            Gap::DiskCheck if scenario.faults.restored_disks => {
                Some("restored-disks = \"unnoticed\" in [faults]".into())
            }
            Gap::DiskCheck => Some("disk-check = \"on\" in [faults]".into()),
            Gap::Confirmation => Some("an empty table [membership]".into()),
            Gap::Repeats => Some(one_more(Fault::Duplicate)),
            Gap::OtherInputs => None,
        }
    }

    /// The variants of the protocol core's `Input` that the model may never give a node, because it
    /// leaves out this behaviour.
    pub const fn inputs(self) -> &'static [&'static str] {
        match self {
            Gap::Heartbeats => &["Silent"],
            Gap::DiskCheck => &["Verify", "Mark"],
            Gap::OtherInputs => &["Overload", "Import", "Clock", "Stop", "Suspect"],
            Gap::LateMessages | Gap::Confirmation | Gap::Repeats => &[],
        }
    }
}

impl Report {
    /// Lists what real nodes do under this scenario's faults, but no `holds` verdict covers. Each
    /// line names the setting that adds the behaviour, if there is one. The list is empty if no
    /// property holds.
    pub fn not_covered(&self) -> Vec<String> {
        let mut lines = Vec::new();
        for (behaviour, setting) in self.named_gaps() {
            lines.push(match setting {
                Some(setting) => format!("{behaviour}: add {setting}"),
                None => behaviour,
            });
        }
        lines
    }

    /// Like [`Report::not_covered`], without the settings.
    pub fn gaps(&self) -> Vec<String> {
        self.named_gaps().into_iter().map(|(behaviour, _setting)| behaviour).collect()
    }

    /// Returns the findings that say that no run meets their goal, such as "holds". A verdict on a
    /// condition of a user's client code comes from several other checks. If such a verdict has no
    /// trace, the list has the findings of those checks (`bases`) in its place.
    pub(crate) fn holding(&self) -> Vec<&Finding> {
        let mut holding = Vec::new();
        for finding in self.asked() {
            match &finding.condition {
                Some(condition) if finding.trace.is_none() => holding.extend(&condition.bases),
                None if finding.status.has_no_run() => holding.push(finding),
                _ => {}
            }
        }
        holding
    }

    fn named_gaps(&self) -> Vec<(String, Option<String>)> {
        let without_run = self.findings.iter().filter(|finding| finding.trace.is_none());
        let conditions = without_run.filter_map(|finding| finding.condition.as_deref());
        let of_clients = conditions.flat_map(|condition| condition.gaps.iter().copied()).collect();
        let mut named = named_gaps(self.model.scenario(), &self.holding(), &of_clients);
        if self.model.variant().changes_the_protocol() && !self.holding().is_empty() {
            named.extend(HIDDEN_FROM_VARIANTS.map(|behaviour| (behaviour.into(), None)));
        }
        named
    }

    /// Returns the behaviours of real nodes that at least one `holds` verdict does not fully cover.
    pub fn open_gaps(&self) -> impl Iterator<Item = Gap> {
        let holding = self.holding();
        let is_open = move |gap: &Gap| holding.iter().any(|finding| finding.leaves_open(*gap));
        Gap::of(self.model.scenario()).filter(is_open)
    }

    /// Describes the behaviours of real nodes and the assumptions that the verdict `finding` does
    /// not cover. A line of `[outcomes]` is searched in its own models, so it gets its own list.
    /// All other verdicts share the list of the whole report.
    pub(super) fn gaps_of(&self, finding: &Finding) -> Vec<String> {
        let Goal::Outcome(_) = finding.goal else { return self.gaps() };
        let named = named_gaps(finding.space.scenario(), &[finding], &BTreeSet::new());
        named.into_iter().map(|(behaviour, _setting)| behaviour).collect()
    }
}

/// Behaviours of real nodes that the model leaves out, because the standard protocol does not
/// depend on them. A variant may depend on them, so the report on a variant lists them as gaps.
const HIDDEN_FROM_VARIANTS: [&str; 4] = [
    "three or more equal messages in flight",
    "placements that differ only in the ids of nodes",
    "gossip between nodes that agree",
    "real time: the clock advances only with each put",
];

/// Describes everything that the verdicts `holding` leave out: behaviours of real nodes, the
/// failures of real clients in `of_clients`, and runs that an assumption excludes. Each description
/// comes with the setting that would add it to `scenario`, if there is one.
fn named_gaps(
    scenario: &Scenario,
    holding: &[&Finding],
    of_clients: &BTreeSet<(&'static str, Option<Fault>)>,
) -> Vec<(String, Option<String>)> {
    let mut named = Vec::new();
    for gap in Gap::of(scenario) {
        // A behaviour of nodes is listed only if some setting can add it.
        if let Some(setting) = gap.setting(scenario)
            && holding.iter().any(|finding| finding.leaves_open(gap))
        {
            named.push((describe_with_bound(gap, holding), Some(setting)));
        }
    }
    for (failure, fault) in of_clients {
        let setting = fault.map(|fault| format!("{} = 1 in [faults]", fault.budget()));
        named.push((failure.to_string(), setting));
    }
    for assumption in assumptions(holding) {
        named.push((assumption.what.into(), assumption.setting.map(String::from)));
    }
    named
}

/// Describes the behaviour `gap`, which the scenario leaves out. If extra searches have tried that
/// behaviour, the text adds the bound on delays that they reached for all verdicts in `holding`.
fn describe_with_bound(gap: Gap, holding: &[&Finding]) -> String {
    // The extra searches with missed heartbeats skip the availability properties, so these have no
    // bound on delays. Leave them out, or the minimum below would be `None` even if all other
    // verdicts have a bound.
    let limited = holding
        .iter()
        .filter(|finding| finding.goal.class() != Class::Availability && finding.leaves_open(gap));
    // `None` is less than each `Some`, so one verdict without a bound leaves no common bound.
    let remark = match limited.map(|finding| finding.delays_in(gap)).min().flatten() {
        None => String::new(),
        Some(0) => " (searched only without delays)".into(),
        Some(delays) => format!(" (searched {})", with_delays(delays)),
    };
    format!("{}{remark}", gap.what())
}

impl Finding {
    /// Returns the behaviours of real nodes, such as missed heartbeats, that this verdict does not
    /// fully cover. They matter only for a verdict without a counterexample or example, such as
    /// "holds".
    pub fn gaps(&self) -> impl Iterator<Item = Gap> {
        Gap::of(self.space.scenario()).filter(|gap| self.leaves_open(*gap))
    }

    /// Whether this verdict omits some runs in which nodes behave as `gap` describes. Missed
    /// heartbeats are the only such behaviour that a search can cover fully.
    pub(super) fn leaves_open(&self, gap: Gap) -> bool {
        !(gap == Gap::Heartbeats && self.covers_heartbeats)
    }

    /// Returns a bound on delays within which no run meets the goal, even if nodes behave as `gap`
    /// describes. Returns `None` if no such search has ended.
    pub fn delays_in(&self, gap: Gap) -> Option<u8> {
        let delays = self.heartbeats?;
        // The searches with missed heartbeats also try the disk check and the wait after a lost
        // disk, if the model supports them. But a check that continues a saved run may have to omit
        // both. So its report never says that they were searched.
        let restarting = || self.space.model().checking_disks().filter(|_| !self.space.has_past);
        let is_searched = match gap {
            Gap::Heartbeats => true,
            Gap::DiskCheck => restarting().is_some(),
            Gap::Confirmation => {
                restarting().is_some_and(|model| model.scenario().membership.is_some())
            }
            Gap::LateMessages | Gap::Repeats | Gap::OtherInputs => false,
        };
        is_searched.then_some(delays)
    }
}

impl Report {
    /// Returns one sentence on the parts of the model that the `holds` verdicts cover only within a
    /// bound on delays, or not at all. `None` if there is no such part.
    pub fn bounded_parts(&self) -> Option<String> {
        let mut parts_by_extent: BTreeMap<String, Vec<&str>> = BTreeMap::new();
        let holding = self.holding();
        for (part, gaps) in BOUNDED_PARTS {
            if let Some(extent) = searched_extent(gaps, &holding) {
                parts_by_extent.entry(extent).or_default().push(part);
            }
        }
        for part in unsearched_variations(&holding) {
            parts_by_extent.entry(NOT_SEARCHED.into()).or_default().push(part);
        }
        let mut clauses = Vec::new();
        for (extent, parts) in parts_by_extent.into_iter().rev() {
            clauses.push(format!("{} were {extent}", listed(parts, " and ")));
        }
        (!clauses.is_empty()).then(|| capitalised(&clauses.join("; ")) + ".")
    }
}

/// The behaviours of real nodes that no proof covers in general, each with its gaps.
const BOUNDED_PARTS: [(&str, &[Gap]); 2] = [
    ("checks at a restart", &[Gap::DiskCheck, Gap::Confirmation]),
    ("missed heartbeats", &[Gap::Heartbeats]),
];

const NOT_SEARCHED: &str = "not searched";

/// Says how far `gaps` were searched for the verdicts `holding`. Returns `None` if the gaps were
/// searched as far as the rest of the scenario.
fn searched_extent(gaps: &[Gap], holding: &[&Finding]) -> Option<String> {
    let (mut bounds, mut omits_availability) = (Vec::new(), false);
    for finding in holding {
        for gap in finding.gaps().filter(|gap| gaps.contains(gap)) {
            let (reached, own_bound) =
                (finding.delays_in(gap), finding.space.scenario().search.delays);
            if reached.is_none() && finding.goal.class() == Class::Availability {
                omits_availability = true;
            } else if own_bound.is_none() || reached < own_bound {
                bounds.push(reached);
            }
        }
    }
    let exception = if omits_availability { ", and not for availability" } else { "" };
    // `None` (not searched) is less than each `Some`, so one unsearched gap decides the result.
    match bounds.into_iter().min() {
        None => omits_availability.then(|| format!("{NOT_SEARCHED} for availability")),
        Some(None) => Some(NOT_SEARCHED.into()),
        Some(Some(0)) => Some(format!("searched only without delays{exception}")),
        Some(Some(delays)) => Some(format!("searched only {}{exception}", with_delays(delays))),
    }
}
