//! The *gaps*: behaviours of real nodes that a scenario's model leaves out, such as missed
//! heartbeats. A "holds" says nothing about these behaviours, unless an extra search has tried
//! them.
//!
//! `Gap` lists the behaviours, and says when each matters and which setting adds it to a scenario.
//! The methods of `Report` say which gaps limit its verdicts, and how far each gap was searched.

use super::{Report, with_delays};
use crate::cluster_model::Class;
use crate::scenario::internal::Down;
use crate::scenario::{Fault, FaultCounts, FaultMode, Property, Scenario};

/// One known difference between real nodes and the model. `src/tools/simulator/tests/conformance/` and
/// `models/tests/cluster_model/inputs.rs` look for differences that this list lacks.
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
        let checks_properties = !scenario.expect.is_empty() && scenario.sought().is_none();
        let has_down_nodes = !Down::of(faults).is_none();
        let may_restart = may_crash || (checks_properties && has_down_nodes);

        let may_be_unreachable = may_restart || may_split;
        let may_miss_answer = may_be_unreachable || allows(Fault::Drop) || allows(Fault::Timeout);
        let may_lose_data = allows(Fault::DiskLoss) || (faults.restored_disks && may_restart);
        match self {
            Gap::Heartbeats => has_peers && (may_crash || may_split),
            Gap::LateMessages => has_peers && may_be_unreachable,
            Gap::DiskCheck => may_restart && !faults.has(FaultMode::DiskCheck),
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
    #[doc(hidden)]
    pub const fn inputs(self) -> &'static [&'static str] {
        match self {
            Gap::Heartbeats => &["Suspect"],
            Gap::DiskCheck => &["Verify", "Mark"],
            Gap::OtherInputs => &["Overload", "Import", "Clock"],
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
    #[doc(hidden)]
    pub fn gaps(&self) -> Vec<String> {
        self.named_gaps().map(|(behaviour, _setting)| behaviour).collect()
    }

    /// Returns each property that holds, together with the report that says so. That is this report
    /// or one nested in it. An outcome that never happens counts too: in its own report, it appears
    /// as a property that holds.
    pub(super) fn holding(&self) -> impl Iterator<Item = (&Report, Property)> {
        let of_outcomes = self.outcomes.iter().map(|line| &line.search.report);
        // A verdict on a user's client code rests on the reports of several other checks.
        let of_other_checks = self.combined.iter().flat_map(|combined| &combined.bases);
        let reports = of_outcomes.chain(of_other_checks).chain([self]);
        let checked = reports.flat_map(|report| {
            report.judgements.iter().map(move |judgement| (report, judgement.property))
        });
        checked.filter(|(report, property)| report.holds(*property))
    }

    /// Describes everything that the `holds` verdicts leave out: behaviours of real nodes, failures
    /// of real clients, and runs that an assumption excludes. Each description comes with the
    /// setting that would add it to the scenario, if there is one.
    fn named_gaps(&self) -> impl Iterator<Item = (String, Option<String>)> {
        let of_nodes = self.open_gaps().filter_map(move |gap| {
            // A behaviour of nodes is listed only if some setting can add it.
            let setting = gap.setting(self.model.scenario())?;
            Some((self.describe_gap_with_bound(gap), Some(setting)))
        });
        let client_failures = self.combined.iter().flat_map(|combined| &combined.gaps);
        let of_clients = client_failures.map(|(failure, fault)| {
            let setting = fault.map(|fault| format!("{} = 1 in [faults]", fault.budget()));
            (failure.to_string(), setting)
        });
        let of_assumptions = self.assumptions().into_iter().map(|assumption| {
            (String::from(assumption.what), assumption.setting.map(String::from))
        });
        of_nodes.chain(of_clients).chain(of_assumptions)
    }

    /// Describes the behaviour `gap`, which the scenario leaves out. If extra searches have tried
    /// that behaviour, the text adds the bound on delays that they reached for all verdicts.
    fn describe_gap_with_bound(&self, gap: Gap) -> String {
        // Collect the bound of each verdict that `gap` limits, or `None` if it was not searched.
        let mut bounds: Vec<Option<u8>> = Vec::new();
        for (report, property) in self.holding() {
            // Availability gets no extra searches, and would hide the bounds of the other verdicts.
            if Class::of(property) != Class::Availability && report.leaves_open(gap, property) {
                bounds.push(report.delays_in(gap, property));
            }
        }
        for user_goal in self.user_goals.holding() {
            let is_searched = user_goal.heartbeats.is_some() && self.searches_gap(gap);
            bounds.push(if is_searched { user_goal.heartbeats } else { None });
        }
        // `None` is less than each `Some`, so one verdict without a bound leaves no common bound.
        let common_bound = bounds.into_iter().min().flatten();
        let remark = match common_bound {
            None => String::new(),
            Some(0) => " (searched only without delays)".into(),
            Some(delays) => format!(" (searched {})", with_delays(delays)),
        };
        format!("{}{remark}", gap.what())
    }

    /// Returns the behaviours of real nodes that at least one `holds` verdict does not fully cover.
    pub(super) fn open_gaps(&self) -> impl Iterator<Item = Gap> {
        Gap::of(self.model.scenario()).filter(|gap| {
            // A verdict on a property that a user has written covers no such behaviour fully.
            let user_goal_holds = self.user_goals.holding().next().is_some();
            user_goal_holds
                || self.holding().any(|(report, property)| report.leaves_open(*gap, property))
        })
    }

    /// Whether the verdict on `property` omits some runs in which nodes behave as `gap` describes.
    /// Missed heartbeats are the only such behaviour that a search can cover fully.
    pub(super) fn leaves_open(&self, gap: Gap, property: Property) -> bool {
        let is_fully_covered =
            gap == Gap::Heartbeats && self.details.with_all_heartbeats.contains(&property);
        !is_fully_covered
    }

    /// Returns a bound on delays within which `property` has no violation, even if nodes behave as
    /// `gap` describes. Returns `None` if no such search has ended.
    pub fn delays_in(&self, gap: Gap, property: Property) -> Option<u8> {
        // The searches with missed heartbeats also try the disk check, so both share one bound.
        let bounds = &self.details.heartbeats;
        let &(_, delays) = bounds.iter().find(|(searched, _)| *searched == property)?;
        if self.searches_gap(gap) { Some(delays) } else { None }
    }

    /// Whether the extra searches that precede a "holds" try the behaviour `gap`. They always add
    /// missed heartbeats. They add a restarted node's check of its disk if the model supports that.
    /// A check that continues a saved run may have to drop it, so its report never claims it.
    fn searches_gap(&self, gap: Gap) -> bool {
        match gap {
            Gap::Heartbeats => true,
            Gap::DiskCheck => !self.details.has_past && self.model.checking_disks().is_some(),
            Gap::LateMessages | Gap::Confirmation | Gap::Repeats | Gap::OtherInputs => false,
        }
    }
}
