//! Searches of any [`stateright::Model`].
//!
//! One pass over the model's states checks up to 64 `always` and `sometimes` properties. Each
//! `eventually` property needs a pass of its own. That pass does not continue from states that meet
//! the condition (`model/space.rs`). A cycle or dead end among the other states is a run that never
//! meets the condition, so it refutes the property.

mod report;
mod space;

pub use report::{Finding, Report, Verdict};

use crate::search::{Found, Pass, Settings};
use crate::{
    Exploration, Limits, MOST_PROPERTIES, Progress, Property, PropertyKind, Query, Search, Stopped,
    fingerprint,
};
use space::{CROSSED_BOUNDARY, ModelSpace, PathStep};
use stateright::{Expectation, Model};
use std::hash::Hash;

/// The engine's representation of a Stateright `eventually` property. Its number is always 0,
/// because each `eventually` property is checked alone, in a separate search.
const LIVENESS: Property = Property::new(0, PropertyKind::Liveness);

/// A Stateright model with all its properties: see [`Search::model`].
pub struct ModelQuery<'a, M: Model> {
    model: &'a M,
    /// Set if the search assumes weak fairness. The function maps an action to a number; actions
    /// with the same number count as the same action for fairness.
    fairness: Option<fn(&M::Action) -> u64>,
}

impl<'a, M> Search<'a, ModelQuery<'a, M>>
where
    M: Model + Sync,
    M::State: Clone + Hash + PartialEq + Send + Sync,
    M::Action: Clone + PartialEq,
{
    /// A search of a Stateright model that checks all its properties. Its result is a [`Report`].
    ///
    /// `eventually` holds if every run reaches a state that meets the condition. Unlike
    /// Stateright's checker, this search also finds runs that loop for ever. It assumes no fairness
    /// unless you call [`Search::weakly_fair`]. Each `eventually` takes another pass over the
    /// states, and the limits apply to each pass separately.
    pub fn model(model: &'a M) -> Self {
        Search::of(ModelQuery { model, fairness: None })
    }

    /// Checks `eventually` under weak fairness: an action that stays enabled is taken infinitely
    /// often.
    pub fn weakly_fair(mut self) -> Self
    where
        M::Action: Hash,
    {
        self.query.fairness = Some(fingerprint);
        self
    }
}

impl<'a, M> Query for ModelQuery<'a, M>
where
    M: Model + Sync,
    M::State: Clone + Hash + PartialEq + Send + Sync,
    M::Action: Clone + PartialEq,
{
    type Answer = Report<M::State, M::Action>;
    type Space = ModelSpace<'a, M>;

    fn answer<E>(
        self,
        mut settings: Settings,
        mut search: impl FnMut(Pass<Self::Space>) -> Result<Found<Self::Space>, E>,
    ) -> Result<Self::Answer, E> {
        let ModelQuery { model, fairness } = self;
        let all = model.properties();
        let (liveness, others): (Vec<_>, Vec<_>) =
            (0..all.len()).partition(|&index| all[index].expectation == Expectation::Eventually);
        let mut findings = Vec::from_iter(all.iter().map(Finding::undecided));
        let mut report = Report::empty();
        // Search at least once even without `always` or `sometimes` properties, because this search
        // counts the states.
        for places in others.chunks(MOST_PROPERTIES).chain(others.is_empty().then_some(&[][..])) {
            let checked = Vec::from_iter(places.iter().map(|&index| all[index].clone()));
            let name = format!(" {:?}", Vec::from_iter(checked.iter().map(|it| it.name)));
            let asked = Vec::from_iter((0..checked.len() as u8).map(Property::invariant));
            let space = ModelSpace::checking(model, checked);
            let found = pass(&space, &asked, &name, &mut settings, &mut search)?;
            for (&index, &property) in places.iter().zip(&asked) {
                findings[index].decide(&space, &found, property);
            }
            report.count(&found);
            if found.stopped == Some(Stopped::Interrupted) {
                return Ok(Report { findings, ..report });
            }
        }
        for index in liveness {
            let finding = &mut findings[index];
            if settings.only_invariants {
                finding.verdict = Verdict::Inconclusive(
                    "this search cannot decide `eventually`; use a breadth-first one",
                );
                continue;
            }
            let name = format!(" eventually {:?} {}", finding.name, fairness.is_some());
            let space = ModelSpace::until(model, all[index].condition, fairness);
            let found = pass(&space, &[LIVENESS], &name, &mut settings, &mut search)?;
            finding.decide(&space, &found, LIVENESS);
            if finding.verdict == Verdict::Holds && found.marks.has(CROSSED_BOUNDARY) {
                finding.verdict =
                    Verdict::Inconclusive("a run leaves the boundary before the condition holds");
            }
            report.unkept = report.unkept.or(found.unkept);
            if found.stopped == Some(Stopped::Interrupted) {
                break;
            }
        }
        Ok(Report { findings, ..report })
    }
}

/// Runs one search of `space`. `ModelSpace` adds an artificial root before the model's initial
/// states. This function excludes that root from the counts and from the state limit.
fn pass<'a, M: Model, E>(
    space: &ModelSpace<'a, M>,
    asked: &[Property],
    name: &str,
    settings: &mut Settings,
    search: &mut impl FnMut(Pass<ModelSpace<'a, M>>) -> Result<Exploration<PathStep<M::Action>>, E>,
) -> Result<Exploration<PathStep<M::Action>>, E> {
    let without_root = |progress: &Progress| Progress {
        unique: progress.unique.saturating_sub(1),
        depth: progress.depth.saturating_sub(1),
        ..*progress
    };
    let states = settings.limits.states.map(|states| states.saturating_add(1));
    let limits = Limits { states, ..settings.limits };
    let report = &mut |progress: &Progress| (settings.report)(&without_root(progress));
    let found = search(Pass { space, asked, limits, report, name })?;
    Ok(Exploration { progress: without_root(&found.progress), ..found })
}
