//! What real nodes do, and a search of the model does not cover.

use super::{Report, with_delays};
use crate::cluster_model::Class;
use crate::scenario::{Fault, FaultMode, Property, Scenario};

/// One known difference between real nodes and the model. `src/sim/tests/conformance/` and
/// `models/tests/inputs.rs` look for differences that this list lacks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum Gap {
    /// A node suspects a peer whose heartbeats stay away.
    Heartbeats,
    /// A message arrives after its request has timed out.
    LateMessages,
    /// A restarted node checks its disk with its neighbours.
    DiskCheck,
    /// A node that has lost its disk waits for a confirmation of its layout.
    Confirmation,
    /// A node or client repeats a message whose answer stays away.
    Repeats,
    /// Inputs that no scenario gives a node.
    OtherInputs,
}

impl Gap {
    /// All differences.
    pub const ALL: &[Gap] = &[
        Gap::Heartbeats,
        Gap::LateMessages,
        Gap::DiskCheck,
        Gap::Confirmation,
        Gap::Repeats,
        Gap::OtherInputs,
    ];

    /// The differences that apply under the faults of `scenario`.
    pub fn of(scenario: &Scenario) -> impl Iterator<Item = Gap> + '_ {
        Gap::ALL.iter().copied().filter(|gap| gap.applies(scenario))
    }

    pub(super) fn applies(self, scenario: &Scenario) -> bool {
        let faults = &scenario.faults;
        let may = |fault| faults.left(Default::default())[fault] > 0;
        let has_peers = scenario.cluster.nodes > 1;
        let crashes = may(Fault::Crash) || may(Fault::DiskLoss);
        let splits = may(Fault::Partition) || may(Fault::OneWayPartition);
        // The nodes of `down` restart only after the last answer. That restart can change the
        // verdict on a property, but not an outcome.
        let has_properties = !scenario.expect.is_empty() && scenario.sought().is_none();
        let restarts =
            crashes || (has_properties && !crate::scenario::internal::Down::of(faults).is_none());
        let is_silent = restarts || splits;
        let forgets = may(Fault::DiskLoss) || (faults.restored_disks && restarts);
        match self {
            Gap::Heartbeats => has_peers && (crashes || splits),
            Gap::LateMessages => has_peers && is_silent,
            Gap::DiskCheck => restarts && !faults.has(FaultMode::DiskCheck),
            Gap::Confirmation => forgets && scenario.membership.is_none(),
            Gap::Repeats => has_peers && (is_silent || may(Fault::Drop) || may(Fault::Timeout)),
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

    /// The setting that adds this behaviour to `scenario`, or more of it.
    pub fn setting(self, scenario: &Scenario) -> Option<String> {
        let more = |fault: Fault| {
            let total = scenario.faults.total.map_or("", |_| " and a higher total");
            format!("{} = {}{total} in [faults]", fault.budget(), scenario.faults[fault] + 1)
        };
        match self {
            Gap::Heartbeats => Some(more(Fault::Suspicion)),
            Gap::LateMessages => Some(more(Fault::Timeout)),
            Gap::DiskCheck if scenario.faults.restored_disks => {
                Some("restored-disks = \"unnoticed\" in [faults]".into())
            }
            Gap::DiskCheck => Some("disk-check = \"on\" in [faults]".into()),
            Gap::Confirmation => Some("an empty table [membership]".into()),
            Gap::Repeats => Some(more(Fault::Duplicate)),
            Gap::OtherInputs => None,
        }
    }

    /// The variants of the core's `Input` that the model may lack because of this difference.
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
    /// What real nodes do under this scenario's faults and no `holds` covers, each with the setting
    /// that adds it, if any. Empty if no property holds.
    pub fn not_covered(&self) -> Vec<String> {
        let line = |(what, setting)| match setting {
            Some(setting) => format!("{what}: add {setting}"),
            None => what,
        };
        self.named_gaps().map(line).collect()
    }

    /// Like [`Report::not_covered`], without the settings.
    #[doc(hidden)]
    pub fn gaps(&self) -> Vec<String> {
        self.named_gaps().map(|(what, _)| what).collect()
    }

    /// The properties that hold and the outcomes that never happen, each with its report.
    pub(super) fn holding(&self) -> impl Iterator<Item = (&Report, Property)> {
        let bases = self.combined.iter().flat_map(|combined| &combined.bases);
        let reports = self.outcomes.iter().map(|it| &it.search.report).chain(bases).chain([self]);
        let all = reports.flat_map(|it| it.judgements.iter().map(move |one| (it, one.property)));
        all.filter(|(report, property)| report.holds(*property))
    }

    fn named_gaps(&self) -> impl Iterator<Item = (String, Option<String>)> {
        let scenario = self.model.scenario();
        let named = move |gap: Gap| {
            let searched = self.holding().filter(|(report, it)| {
                Class::of(*it) != Class::Availability && report.leaves_open(gap, *it)
            });
            let own = self
                .user_goals
                .holding()
                .map(|it| it.heartbeats.filter(|_| self.searches_gap(gap)));
            let delays = searched.map(|(report, it)| report.delays_in(gap, it)).chain(own);
            let bound = match delays.min().flatten() {
                None => String::new(),
                Some(0) => " (searched only without delays)".into(),
                Some(delays) => format!(" (searched {})", with_delays(delays)),
            };
            Some((format!("{}{bound}", gap.what()), Some(gap.setting(scenario)?)))
        };
        let of_clients =
            self.combined.iter().flat_map(|combined| &combined.gaps).map(|(what, fault)| {
                (what.to_string(), fault.map(|fault| format!("{} = 1 in [faults]", fault.budget())))
            });
        let assumed = self.assumptions().into_iter();
        let assumed = assumed.map(|one| (one.what.into(), one.setting.map(String::from)));
        self.open_gaps().filter_map(named).chain(of_clients).chain(assumed)
    }

    /// The gaps that limit some `holds`.
    pub(super) fn open_gaps(&self) -> impl Iterator<Item = Gap> {
        Gap::of(self.model.scenario()).filter(|gap| {
            self.user_goals.holding().next().is_some()
                || self.holding().any(|(report, it)| report.leaves_open(*gap, it))
        })
    }

    pub(super) fn leaves_open(&self, gap: Gap, property: Property) -> bool {
        gap != Gap::Heartbeats || !self.details.with_all_heartbeats.contains(&property)
    }

    /// Returns a bound on delays within which `property` has no violation, even if nodes behave as
    /// `gap` describes. Returns `None` if no such search has ended.
    pub fn delays_in(&self, gap: Gap, property: Property) -> Option<u8> {
        let &(_, delays) = self.details.heartbeats.iter().find(|it| it.0 == property)?;
        self.searches_gap(gap).then_some(delays)
    }

    fn searches_gap(&self, gap: Gap) -> bool {
        gap == Gap::Heartbeats
            || (gap == Gap::DiskCheck
                && !self.details.has_past
                && self.model.checking_disks().is_some())
    }
}
