//! Checks a scenario for each distinct position of its keys on the ring (each *placement*, see
//! `placements.rs`), and merges the reports. A property holds if it holds in all placements.

use super::hunt::Hunted;
use super::pass::Extent;
use super::{CheckError, Cleared, Judgement, Method, Options, Report, Verdict};
use crate::clock::Instant;
use crate::cluster_model::numbers::counted;
use crate::cluster_model::placements::{Placements, has_changes};
use crate::cluster_model::{Action, ClusterModel};
use crate::scenario::{Property, Scenario};
use crate::search::{Exploration, Limits};

/// Records which positions of the keys on the ring (*placements*) were checked for a report.
#[derive(Clone, Debug, Default)]
pub(super) struct Placed {
    /// The number of distinct key positions on the ring. Later positions are not searched if no
    /// property still holds.
    count: usize,
    /// The number of ring positions that were skipped, because no key name was found that hashes to
    /// them.
    missed: usize,
    /// Whether a change moves a key in some placement.
    pub(super) moves: bool,
    /// The properties that were refuted only in another model: with a moved key, with other clocks, or
    /// with the check of the disk.
    refuting: Vec<(Property, ClusterModel)>,
    /// How far each property was searched in each placement.
    pub(super) cleared: Vec<(Property, Cleared)>,
    /// The owners of the keys in each placement.
    pub(super) owners: Vec<String>,
    /// [`Hunted::delays`] of all placements.
    pub(super) hunted: Vec<(Property, Option<u8>)>,
}

impl Placed {
    pub(super) fn add_hunt(&mut self, log: &Hunted) {
        self.refuting.extend_from_slice(&log.models);
        self.hunted.extend_from_slice(&log.delays);
    }
}

/// A function that checks a scenario with its keys at one position on the ring.
type Check<'a> = dyn FnMut(&Scenario, &Options) -> Result<Report, CheckError> + 'a;

/// Runs `check` for one placement after the other, and merges the reports. The limits apply to the
/// sum of all these checks.
pub(super) fn in_each(
    scenario: &Scenario,
    options: &Options,
    check: &mut Check<'_>,
) -> Result<Report, CheckError> {
    let began = Instant::now();
    let Placements { scenarios, missed } = Placements::of(scenario)?;
    let mut all = merged(scenario, vec![check(scenario, options)?], missed);
    all.placed.count = scenarios.len();
    for mut other in scenarios.into_iter().skip(1) {
        other.expect.retain(|(property, _)| all.holds(*property));
        if other.expect.is_empty() {
            continue;
        }
        let states = options.limits.states.map(|states| states.saturating_sub(all.unique()));
        let time = options.limits.time.map(|time| time.saturating_sub(began.elapsed()));
        let options =
            Options { limits: Limits { states, time, ..options.limits }, ..options.clone() };
        all.add(check(&other, &options)?);
    }
    Ok(all)
}

/// Merges the reports on all placements into the one on `scenario`, whose keys are not renamed.
pub(super) fn merged(scenario: &Scenario, mut reports: Vec<Report>, missed: usize) -> Report {
    let cleared = reports.iter_mut().flat_map(|it| it.placed.cleared.drain(..)).collect();
    let (count, own) =
        (reports.len(), reports.iter().position(|it| it.model.scenario() == scenario));
    let mut all = reports.remove(own.unwrap_or(0));
    let (moves, owners) = (all.model.moves_a_key(), Vec::from_iter(all.model.placement()));
    all.placed = Placed { count, missed, moves, cleared, owners, ..all.placed };
    reports.into_iter().for_each(|other| all.add(other));
    all
}

impl Report {
    pub(super) fn holds(&self, property: Property) -> bool {
        self.judgements.iter().any(|it| it.property == property && it.verdict == Verdict::Holds)
    }

    /// Merges `other`, the report for another ring position of the keys, into this report. The
    /// worse verdict counts.
    fn add(&mut self, other: Report) {
        for judgement @ Judgement { property, verdict, .. } in &other.judgements {
            let mine = self.judgements.iter().find(|it| it.property == *property);
            if let (Some(Verdict::Refuted(_)), _) | (Some(Verdict::Inconclusive), Verdict::Holds) =
                (mine.map(|it| &it.verdict), verdict)
            {
                continue;
            }
            let method = other.method(*property);
            if *verdict != Verdict::Holds || method == Some(Method::Abstraction) {
                self.methods.retain(|(decided, _)| decided != property);
                self.methods.extend(method.map(|method| (*property, method)));
            }
            if let Verdict::Refuted(_) = verdict {
                self.placed.refuting.push((*property, other.placed_model(*property).clone()));
            }
            // This report may not list the property yet. `only-merges` and `refines` are added to a
            // report only when a search finds them violated (`premise.rs`).
            if self.judgements.iter().all(|it| it.property != *property) {
                self.judgements.push(judgement.clone());
            }
            let mine = self.judgements.iter_mut().filter(|it| it.property == *property);
            mine.for_each(|it| it.verdict = verdict.clone());
        }
        self.placed.moves |= other.model.moves_a_key();
        let owners = other.model.placement().filter(|it| !self.placed.owners.contains(it));
        self.placed.owners.extend(owners);
        self.placed.hunted.extend(other.placed.hunted);
        self.extent = self.extent.into_iter().chain(other.extent).reduce(Extent::shared);
        self.omits_repair |= other.omits_repair;
        self.no_abstraction = self.no_abstraction.take().or(other.no_abstraction);
        for (mine, theirs) in [(&mut self.main, other.main), (&mut self.history, other.history)] {
            if let (Some(mine), Some(theirs)) = (mine, theirs) {
                add_effort(mine, theirs);
            }
        }
    }

    /// Returns the model with the keys at the ring position where `property` was refuted. If the
    /// property was not refuted, returns the model with the original keys.
    pub(super) fn placed_model(&self, property: Property) -> &ClusterModel {
        let refuting = self.placed.refuting.iter().find(|(refuted, _)| *refuted == property);
        refuting.map_or(&self.model, |(_, model)| model)
    }

    /// Returns the part of [`Report::bounds`] that says how many ring positions of the keys were
    /// checked. The text is empty if the cluster has no zones, weights or changes.
    pub(super) fn placements(&self) -> String {
        let Placed { count, missed, .. } = self.placed;
        let scenario = self.model.scenario();
        if self.model.placement().is_none() {
            return String::new();
        }
        if scenario.pins_keys() {
            return ", keys pinned to one placement".into();
        }
        let count = count / (1 + scenario.with_other_clocks().count());
        let keys = if scenario.keys().len() > 1 { "one key at a time" } else { "the key" };
        let mut text = format!(", {} of {keys} on the ring", counted(count, "placement"));
        text.extend(has_changes(scenario).then_some(" (the owners of each in one order)"));
        text.extend((missed > 0).then(|| format!(", without {missed} very rare ones")));
        text
    }
}

/// Adds the statistics of `other` to `sum`. Counterexamples are not copied: they belong to a
/// different model.
fn add_effort(sum: &mut Exploration<Action>, other: Exploration<Action>) {
    if other.hit_limit() {
        sum.stopped = other.stopped;
    }
    let before = sum.progress;
    sum.progress = before.and(&other.progress);
    sum.progress.agreed += before.agreed;
    sum.progress.agreed_on_something += before.agreed_on_something;
    sum.progress.exchanged_bytes += before.exchanged_bytes;
    sum.elapsed += other.elapsed;
    sum.marks = sum.marks.with(other.marks);
    sum.coverage = sum.coverage.with(other.coverage);
    sum.unkept = sum.unkept.take().or(other.unkept);
}
