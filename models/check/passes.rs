//! Divides the time between a scenario's two *passes*: the searches for `linearizable`, and the
//! searches for all other properties.

use super::pass::{Extent, Pass, STAGES, Stage};
use super::storage::Storage;
use super::{CheckError, Decision, Judgement, Method, Options, Report, Strategy};
use crate::clock::Instant;
use crate::cluster_model::{Action, ClusterModel, ModelError, Variant};
use crate::scenario::{Property, Scenario};
use crate::search::{Exploration, Limits, Progress};

/// Builds the two models of a check: the main one, and one that records the history of operations
/// for `linearizable`.
pub(super) fn models(
    scenario: &Scenario,
    variant: &Variant,
    options: &Options,
) -> Result<[ClusterModel; 2], ModelError> {
    let model = ClusterModel::varied(scenario, variant.clone())?;
    let model =
        if options.reductions.is_on() { model.up_to_symmetry() } else { model.without_pruning() };
    Ok([model.clone(), model.with_history()])
}

/// Checks the properties in stages, from cheap searches to expensive ones. Each stage runs on both
/// models (with and without the history of operations) before the next stage starts. So a long
/// search on one model cannot use up the time that the other model needs.
pub(super) fn in_stages(
    models: &[ClusterModel; 2],
    options: &Options,
    storage: Storage<'_>,
    report: &mut dyn FnMut(&Progress) -> bool,
    found: &mut dyn FnMut(&Judgement, Method),
) -> Result<Report, CheckError> {
    let began = Instant::now();
    let asked = models.each_ref().map(|model| Vec::from_iter(model.asked()));
    let strategy = Strategy::of(models[0].scenario(), options.limits);
    let mut passes = [0, 1].map(|pass| {
        let (model, asked) = (&models[pass], &asked[pass]);
        (!asked.is_empty()).then(|| Pass::new(model, asked, strategy, storage, began))
    });
    let stages = if options.reductions.is_on() { STAGES } else { &[Stage::Last] };
    let report_of = |passes: &[Option<Pass<'_>>; 2]| {
        Report::of(&models[0], passes.each_ref().map(|it| it.as_ref().map(Pass::decision)), |_| {
            true
        })
    };
    let is_open = |pass: &Option<Pass<'_>>| pass.as_ref().is_some_and(|pass| !pass.is_done());
    let mut told = Vec::new();
    for (&stage, pass) in stages.iter().flat_map(|stage| [(stage, 0), (stage, 1)]) {
        if stage != stages[0] && is_open(&passes[pass]) {
            let so_far = report_of(&passes);
            for &(property, method) in so_far.methods.iter().filter(|it| !told.contains(*it)) {
                so_far
                    .judgements
                    .iter()
                    .filter(|it| it.property == property)
                    .for_each(|it| found(it, method));
            }
            told = so_far.methods;
        }
        // Run the search for `linearizable` first, because it usually ends early. The search for
        // the other properties could otherwise use up all the time.
        if (stage, pass) == (Stage::Last, 0) && is_open(&passes[0]) {
            passes[1].iter_mut().try_for_each(|history| history.run(Stage::Half, report))?;
        }
        passes[pass].iter_mut().try_for_each(|pass| pass.run(stage, report))?;
    }
    let extents = passes.iter().flatten().filter_map(Pass::extent);
    let extent = extents
        .reduce(|a, b| Extent { depth: a.depth.min(b.depth), walked: a.walked.min(b.walked) });
    Ok(Report { extent, ..report_of(&passes) }.with_premise(options.limits, report))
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
    let mut decisions = [None, None];
    // Run the search for `linearizable` first, with half of the time. It usually ends early, and
    // the search for the other properties then gets all the time that is left.
    for place in [1, 0].into_iter().filter(|&place| !asked[place].is_empty()) {
        let share = if place == 1 && !asked[0].is_empty() { 2 } else { 1 };
        let time = options.limits.time.map(|time| time.saturating_sub(began.elapsed()) / share);
        let found = pass(&models[place], &asked[place], Limits { time, ..options.limits })?;
        decisions[place] =
            Some(Decision::of(found, &asked[place]).hunted(&models[place], options.limits));
    }
    Ok(Report::of(&models[0], decisions, can_judge).with_premise(options.limits, &mut |_| true))
}
