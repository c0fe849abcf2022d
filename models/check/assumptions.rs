//! The assumptions about clocks and clients on which a "holds" rests: that clocks agree, and that
//! no put arrives late.
//!
//! A [`Gap`](super::Gap) depends only on the scenario's faults. An assumption also depends on the
//! goal, because it matters for only some properties and outcomes.

use super::Report;
use crate::scenario::internal::{Down, names_request, sought_line};
use crate::scenario::{Ending, Fault, FaultMode, Kind, Property, Scenario, SetupStep};

/// Runs of real clusters that a verdict leaves out.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Assumption {
    /// The name in JSON.
    pub name: &'static str,
    /// The name in a list on the screen.
    pub(super) short_name: &'static str,
    /// What is left out, as a noun phrase.
    pub what: &'static str,
    /// The setting that adds these runs.
    pub setting: Option<&'static str>,
}

const EQUAL_CLOCKS: Assumption = Assumption {
    name: "skewed-clocks",
    short_name: "skewed clocks",
    what: "clocks that disagree",
    setting: Some("skewed-clocks = \"on\" in [faults]"),
};

const NO_LATE_PUT: Assumption = Assumption {
    name: "late-puts",
    short_name: "late puts",
    what: "a put that arrives after its client has given up",
    setting: Some("late-puts = \"on\" in [faults]"),
};

impl Report {
    /// The assumptions of a "holds" for `property`.
    pub(super) fn assumptions_of(&self, property: Property) -> Vec<Assumption> {
        let (scenario, mut all) = (self.model.scenario(), Vec::new());
        if assumes_equal_clocks(scenario) && self.follow_ups.with_skew.get(&property) != Some(&true)
        {
            all.push(EQUAL_CLOCKS);
        }
        if assumes_no_late_put(scenario) {
            all.push(NO_LATE_PUT);
        }
        all
    }

    /// Returns the assumptions on which at least one "holds" of this report rests.
    pub(super) fn assumptions(&self) -> Vec<Assumption> {
        let (scenario, has_user_goals) =
            (self.model.scenario(), self.user_goals.holding().next().is_some());
        let mut made = Vec::new();
        for (report, property) in self.holding() {
            made.extend(report.assumptions_of(property));
        }
        made.extend((has_user_goals && assumes_equal_clocks(scenario)).then_some(EQUAL_CLOCKS));
        made.extend((has_user_goals && assumes_no_late_put(scenario)).then_some(NO_LATE_PUT));
        [EQUAL_CLOCKS, NO_LATE_PUT].into_iter().filter(|one| made.contains(one)).collect()
    }
}

/// Whether the clocks of two nodes can decide between two writes, and the scenario lets them agree.
pub(super) fn assumes_equal_clocks(scenario: &Scenario) -> bool {
    let (cluster, puts) = (&scenario.cluster, scenario.puts());
    let writes = |key| puts.iter().filter(|put| put.step.key == key).count();
    cluster.versioning.has_stamps()
        && cluster.nodes > 1
        && !scenario.faults.skewed_clocks
        && scenario.keys().into_iter().any(|key| writes(key) > 1)
}

/// Whether a fault can make a put fail in a run that the question is about, and the scenario has no late puts.
pub(super) fn assumes_no_late_put(scenario: &Scenario) -> bool {
    if scenario.faults.has(FaultMode::LatePuts) {
        return false;
    }
    let mut faults = scenario.faults.left(Default::default()).iter();
    let can_fail = !Down::of(&scenario.faults).is_none()
        || faults.any(|(fault, _)| !matches!(fault, Fault::Duplicate | Fault::RepeatedPut));
    can_fail && scenario.puts().iter().any(|put| may_matter(scenario, (put.client, put.index)))
}

/// Whether a late arrival of `put` could change the verdict. It cannot if the setup sends the put,
/// because the setup also fixes its arrival. Nor can it if the scenario seeks an outcome that says
/// that this put is stored, or that names no other request.
fn may_matter(scenario: &Scenario, put: (usize, usize)) -> bool {
    let (client, index) = put;
    let is_call_of_client = |step: &&SetupStep| matches!(step, SetupStep::Once { kind: Kind::Call, of: Some(of), .. } if usize::from(*of) == client);
    if index < scenario.setup.iter().filter(is_call_of_client).count() {
        return false;
    }
    let Some(line) = sought_line(scenario) else { return true };
    let scripts = scenario.clients.iter().enumerate();
    let requests =
        scripts.flat_map(|(client, steps)| (0..steps.len()).map(move |step| (client, step)));
    let named = Vec::from_iter(requests.filter(|request| names_request(line, *request)));
    named != [put] && line.endings.get(&put) != Some(&Ending::Stored)
}
