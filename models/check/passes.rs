//! Divides the time between a scenario's two *passes*: the searches for `linearizable`, and the
//! searches for all other properties.

use super::hunt::hunted;
use super::pass::{Extent, Pass};
use super::schedule::{self, Passes, Prelude};
use super::storage::Storage;
use super::{
    CheckError, Cleared, Decision, Judgement, Method, Options, Report, Runs, Strategy, placed,
};
use crate::clock::Instant;
use crate::cluster_model::placements::Placements;
use crate::cluster_model::{Action, ClusterModel, ModelError, Variant};
use crate::scenario::{Property, Scenario};
use crate::search::{Exploration, Limits, Progress};
use std::collections::BTreeSet;

/// Builds the two models of a check: the main one, and one that records the history of operations
/// for `linearizable`.
pub(super) fn models(
    scenario: &Scenario,
    variant: &Variant,
    options: &Options,
) -> Result<[ClusterModel; 2], ModelError> {
    let model = ClusterModel::varied(scenario, variant.clone())?;
    let model = match options.reductions.is_on() {
        // An outcome tells clients with equal steps apart.
        true if scenario.sought().is_some() => model,
        true => model.up_to_symmetry(),
        false => model.without_pruning(),
    };
    Ok([model.clone(), model.with_history()])
}

/// The callbacks for results that are known before a check ends.
pub(super) struct Early<'a> {
    pub(super) verdicts: Box<OnVerdict<'a>>,
    pub(super) bounds: Box<OnBound<'a>>,
}

impl Default for Early<'_> {
    fn default() -> Self {
        Early { verdicts: Box::new(|_, _| ()), bounds: Box::new(|_, _| ()) }
    }
}

type OnVerdict<'a> = dyn FnMut(&Judgement, Method) + 'a;
type OnBound<'a> = dyn FnMut(&[Property], &Cleared) + 'a;

/// Checks all placements of `scenario` in stages, from cheap searches to expensive ones.
pub(super) fn in_stages(
    (scenario, variant): (&Scenario, &Variant),
    options: &Options,
    storage: Storage<'_>,
    report: &mut dyn FnMut(&Progress) -> bool,
    early: &mut Early<'_>,
) -> Result<Report, CheckError> {
    let (began, strategy) = (Instant::now(), Strategy::of(scenario, options.limits));
    let Placements { scenarios, missed } = Placements::of(scenario)?;
    let models = scenarios.iter().map(|placed| models(placed, variant, options));
    let mut models = models.collect::<Result<Vec<_>, _>>()?;
    if models.len() > 1 {
        models.sort_by_cached_key(|[model, _]| !model.moves_a_key());
    }
    let mut placements = Vec::from_iter(models.iter().map(|both| {
        let asked = both.iter().map(|model| (model, Vec::from_iter(model.asked())));
        let asked = asked.filter(|(_, asked)| !asked.is_empty());
        Vec::from_iter(asked.map(|it| Pass::new(it.0, &it.1, strategy, storage, began)))
    }));
    let reports = |placements: &Passes<'_>| {
        Vec::from_iter(models.iter().zip(placements).map(|(both, it)| report_of(&both[0], it)))
    };
    let prelude = match (options.reductions.is_on(), storage.continues()) {
        (false, _) => Prelude::None,
        (true, true) => Prelude::Brief,
        (true, false) => Prelude::Whole,
    };
    let (rounds, mut told) = (schedule::rounds(scenario, prelude), Announced::default());
    schedule::run(&mut placements, &rounds, report, &mut |placements, stage| {
        if stage != rounds[0][0] {
            told.verdicts(&placed::merged(scenario, reports(placements), missed), early);
        }
        told.bounds(placements, early);
        true
    })?;
    let reports = reports(&placements).into_iter();
    drop(placements);
    let reports = reports.map(|it| it.with_premise(options.limits, report));
    Ok(placed::merged(scenario, reports.collect(), missed))
}

/// The report on one placement, whose main model is `model`.
fn report_of(model: &ClusterModel, passes: &[Pass<'_>]) -> Report {
    let pass = |has_history| passes.iter().find(|it| it.model.has_history() == has_history);
    let mut report =
        Report::of(model, [false, true].map(|it| pass(it).map(Pass::decision)), |_| true);
    report.extent = passes.iter().filter_map(Pass::extent).reduce(Extent::shared);
    let placement = model.placement();
    for pass in passes {
        let cleared = |&it| (it, Cleared { placement: placement.clone(), runs: pass.runs(it) });
        report.placed.cleared.extend(pass.asked.iter().map(cleared));
        report.placed.add_hunt(&pass.hunted);
    }
    report
}

/// The early results that the callbacks already know.
#[derive(Default)]
struct Announced {
    verdicts: Vec<Property>,
    /// The index of a pass, and of one of its bounded searches.
    bounds: BTreeSet<(usize, usize)>,
}

impl Announced {
    fn verdicts(&mut self, so_far: &Report, early: &mut Early<'_>) {
        for &(property, method) in &so_far.methods {
            let judgement = so_far.judgements.iter().find(|it| it.property == property);
            if let Some(judgement) = judgement.filter(|_| !self.verdicts.contains(&property)) {
                self.verdicts.push(property);
                (early.verdicts)(judgement, method);
            }
        }
    }

    fn bounds(&mut self, placements: &Passes<'_>, early: &mut Early<'_>) {
        for (index, pass) in placements.iter().flatten().enumerate() {
            for (search, done) in pass.finished.iter().enumerate() {
                if !done.cleared.is_empty() && self.bounds.insert((index, search)) {
                    let (placement, runs) = (pass.model.placement(), Runs::UpTo(done.delays));
                    (early.bounds)(&done.cleared, &Cleared { placement, runs });
                }
            }
        }
    }
}

impl Report {
    /// How far an inconclusive check came: the depth up to which it has searched the full model,
    /// and the steps of its random runs.
    #[doc(hidden)]
    pub fn extent(&self) -> Option<(u32, u64)> {
        self.extent.map(|it| (it.depth, it.walked))
    }
}

/// Runs one search on each of the two models: the main model, and the model for `linearizable`. The
/// closure `pass` searches a model for the given properties. `can_judge` says which properties that
/// closure can check.
pub(super) fn one_by_one(
    models: &[ClusterModel; 2],
    options: &Options,
    can_judge: impl Fn(Property) -> bool,
    mut pass: impl FnMut(&ClusterModel, &[Property], Limits) -> Result<Exploration<Action>, CheckError>,
) -> Result<Report, CheckError> {
    let began = Instant::now();
    let asked =
        models.each_ref().map(|model| Vec::from_iter(model.asked().filter(|it| can_judge(*it))));
    let (mut decisions, mut placed) = ([None, None], placed::Placed::default());
    // Run the search for `linearizable` first, with half of the time. It usually ends early, and
    // the search for the other properties then gets all the time that is left.
    for place in [1, 0].into_iter().filter(|&place| !asked[place].is_empty()) {
        let share = if place == 1 && !asked[0].is_empty() { 2 } else { 1 };
        let time = options.limits.time.map(|time| time.saturating_sub(began.elapsed()) / share);
        let found = pass(&models[place], &asked[place], Limits { time, ..options.limits })?;
        let (decision, log) =
            hunted(&models[place], Decision::of(found, &asked[place]), options.limits);
        decisions[place] = Some(decision);
        placed.add_hunt(&log);
    }
    let report = Report { placed, ..Report::of(&models[0], decisions, can_judge) };
    Ok(report.with_premise(options.limits, &mut |_| true))
}
