//! Checks a scenario: runs the explorations that it needs, and turns them into verdicts and a report.
//!
//! There are up to two models (*passes*). `linearizable` needs the order of all operations in the state, so it
//! has its own; the first pass judges all other properties. `decide.rs` chooses the searches of a pass.

mod decide;
mod engine;
mod header;
mod part;
mod pass;
mod placed;
mod premise;
pub mod repair;
mod shorten;

pub use decide::Method;
#[doc(hidden)]
pub use decide::{Decision, Strategy, decide};
#[doc(hidden)]
pub use part::refute_in_part;
#[doc(hidden)]
pub use shorten::refutes;

use crate::SOURCES;
use crate::clock::Instant;
use crate::explore::{
    CheckpointError, Coverage, Exploration, Limits, Marks, Progress, Spill, SpillError, Stopped,
    Team, explore_in_team,
};
use crate::scenario::{Expectation, Mechanism, Property, Scenario, Switch};
use crate::trace::model_for;
use crate::world::{Action, ClusterModel, Kind, ModelError};
use engine::Engine;
use pass::{Pass, STAGES, Stage};
use std::path::{Path, PathBuf};
use std::time::Duration;

/// The result for one property. `Holds` is no proof: it covers only the stated bounds.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// True at every state within the bounds.
    Holds,
    /// False after these actions. [`Report::method`] tells whether a shorter sequence may exist.
    Refuted(Vec<Action>),
    /// The exploration met a limit before it could decide.
    Inconclusive,
}

#[derive(Clone, Debug)]
pub struct Judgement {
    pub property: Property,
    pub verdict: Verdict,
    pub expected: Option<Expectation>,
}

#[derive(Clone, Debug)]
pub struct Report {
    pub model: ClusterModel,
    /// The exploration that judged all properties but `linearizable`, if any was asked.
    pub main: Option<Exploration<Action>>,
    /// The exploration that judged `linearizable`, if asked. Its states carry the history.
    pub history: Option<Exploration<Action>>,
    /// The verdicts on the properties that the engine can judge, in the order of the scenario.
    pub judgements: Vec<Judgement>,
    /// Whether a `holds` comes from the abstraction, in which merges stand for repair in the background.
    pub omits_repair: bool,
    /// The search that decided each property.
    pub methods: Vec<(Property, Method)>,
    /// Why the abstraction could not decide a scenario that was large enough to need it.
    pub no_abstraction: Option<String>,
    placed: placed::Placed,
}

#[derive(Clone, Debug)]
pub struct How {
    /// Whether to use the reductions that are sound for the scenario: symmetry of clients
    /// ([`ClusterModel::up_to_symmetry`]), and the removal of messages that can have no effect any more (see
    /// [`ClusterModel::with_the_dead`]). Large scenarios are also searched in an abstraction.
    pub reductions: Switch,
    /// Limits of each pass; that of time holds for all passes together.
    pub limits: Limits,
    /// The folder for checkpoints. Without one, no checkpoint is written.
    pub checkpoints: Option<PathBuf>,
}

impl Default for How {
    fn default() -> How {
        How { reductions: Switch::On, limits: Limits::default(), checkpoints: None }
    }
}

impl From<Limits> for How {
    fn from(limits: Limits) -> How {
        How { limits, ..How::default() }
    }
}

#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum CheckError {
    #[error(transparent)]
    Model(#[from] ModelError),
    #[error(transparent)]
    Checkpoint(#[from] CheckpointError),
    #[error(transparent)]
    Spill(#[from] SpillError),
    /// A limit on the engine's own memory was given to a Stateright checker, which does not report its
    /// memory.
    #[error("Stateright does not tell how much memory it takes: limit that of the process")]
    Memory,
}

/// How a check ended, in the order of precedence of exit codes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Outcome {
    /// Every verdict is as expected, or nothing was expected of it.
    AsExpected,
    Inconclusive,
    /// Some verdict differs from what is expected.
    Different,
}

/// Checks a scenario in memory, by the cheapest searches that decide its properties.
pub fn check(
    scenario: &Scenario,
    how: &How,
    report: &mut dyn FnMut(&Progress) -> bool,
) -> Result<Report, CheckError> {
    check_watched(scenario, how, None, report, &mut |_, _| ())
}

/// Like [`check`]. A search that runs out of memory goes on in a new folder within `overflow`. In a large scenario,
/// `found` gets each verdict that is known before the end.
pub fn check_watched(
    scenario: &Scenario,
    how: &How,
    overflow: Option<&Path>,
    report: &mut dyn FnMut(&Progress) -> bool,
    found: &mut dyn FnMut(&Judgement, Method),
) -> Result<Report, CheckError> {
    let engine = how.checkpoints.as_deref().map_or(Engine::Memory(overflow), Engine::Kept);
    placed::in_each(scenario, how, &mut |scenario, how, is_only| {
        let mut found = |one: &Judgement, method| {
            if is_only || one.verdict != Verdict::Holds {
                found(one, method);
            }
        };
        check_in_stages(scenario, how, engine, report, &mut found)
    })
}

/// Checks a scenario with the visited states in `folder`, and continues what it finds there. With a `team`, this is one of
/// its workers, and only the whole model is searched. Without, each thread is one.
pub fn check_spilled(
    scenario: &Scenario,
    how: &How,
    folder: &Path,
    team: Option<&mut dyn Team>,
    report: &mut dyn FnMut(&Progress) -> bool,
) -> Result<Report, CheckError> {
    let Some(team) = team else {
        return placed::in_each(scenario, how, &mut |scenario, how, _| {
            check_in_stages(scenario, how, Engine::Spilled(folder), report, &mut |_, _| ())
        });
    };
    let pass = |model: &ClusterModel, asked: &[Property], limits| {
        let (packed, spill) = (model.packed(), Spill::new(folder, &key(model, asked)));
        Ok(packed.unpacked(explore_in_team(&packed, asked, limits, &spill, team, report)?))
    };
    check_by(scenario, how, |_| true, pass)
}

/// Runs each stage for both passes before the next stage, so that a long search does not use up the time of a short one.
fn check_in_stages(
    scenario: &Scenario,
    how: &How,
    engine: Engine<'_>,
    report: &mut dyn FnMut(&Progress) -> bool,
    found: &mut dyn FnMut(&Judgement, Method),
) -> Result<Report, CheckError> {
    let (began, models) = (Instant::now(), models(scenario, how)?);
    let asked = models.each_ref().map(|model| Vec::from_iter(model.asked()));
    let strategy = Strategy::of(scenario, how.limits);
    let mut passes = [0, 1].map(|pass| {
        let (model, asked) = (&models[pass], &asked[pass]);
        (!asked.is_empty()).then(|| Pass::new(model, asked, strategy, engine, began))
    });
    let stages = if how.reductions.is_on() { STAGES } else { &[Stage::Last] };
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
        // The pass with history mostly ends early, and must not wait for the whole time of the main pass.
        if (stage, pass) == (Stage::Last, 0) && is_open(&passes[0]) {
            passes[1].iter_mut().try_for_each(|history| history.run(Stage::Half, report))?;
        }
        passes[pass].iter_mut().try_for_each(|pass| pass.run(stage, report))?;
    }
    Ok(report_of(&passes).with_premise(how.limits, report))
}

/// The models of the two passes.
fn models(scenario: &Scenario, how: &How) -> Result<[ClusterModel; 2], ModelError> {
    let model = ClusterModel::new(scenario)?;
    let model = if how.reductions.is_on() { model.up_to_symmetry() } else { model.with_the_dead() };
    Ok([model.clone(), model.with_history()])
}

/// Checks a scenario depth-first, which takes less memory. Counterexamples are not the shortest, `converges`
/// is not judged, and no checkpoint is written.
pub fn check_depth_first(
    scenario: &Scenario,
    how: &How,
    report: &mut dyn FnMut(&Progress) -> bool,
) -> Result<Report, CheckError> {
    let pass = |model: &ClusterModel, asked: &[Property], limits| {
        Ok(model.search_depth_first(asked, limits, report))
    };
    check_by(scenario, how, can_judge_depth_first, pass)
}

/// Whether the depth-first search can judge a property. `converges` needs the graph of all steps, which that
/// search does not keep.
pub fn can_judge_depth_first(property: Property) -> bool {
    !property.is_about_convergence()
}

/// The key of a checkpoint: everything that the results of an exploration depend on. If something is missing
/// here, a check continues from a checkpoint of another question.
fn key(model: &ClusterModel, asked: &[Property]) -> String {
    let (scenario, variant) = (model.scenario().content_hash(), model.variant());
    format!("{SOURCES} {scenario} {asked:?} {variant:?}")
}

/// Checks a scenario with a given engine. `pass` explores one model for the given properties; `can_judge`
/// says which properties the engine supports.
pub(crate) fn check_by(
    scenario: &Scenario,
    how: &How,
    can_judge: impl Fn(Property) -> bool,
    mut pass: impl FnMut(&ClusterModel, &[Property], Limits) -> Result<Exploration<Action>, CheckError>,
) -> Result<Report, CheckError> {
    placed::in_each(scenario, how, &mut |it, how, _| passes_by(it, how, &can_judge, &mut pass))
}

fn passes_by(
    scenario: &Scenario,
    how: &How,
    can_judge: impl Fn(Property) -> bool,
    mut pass: impl FnMut(&ClusterModel, &[Property], Limits) -> Result<Exploration<Action>, CheckError>,
) -> Result<Report, CheckError> {
    let (began, models) = (Instant::now(), models(scenario, how)?);
    let asked =
        models.each_ref().map(|model| Vec::from_iter(model.asked().filter(|it| can_judge(*it))));
    let mut decisions = [None, None];
    // The pass with history goes first, with half of the time: it mostly ends early, and leaves the rest.
    for place in [1, 0].into_iter().filter(|&place| !asked[place].is_empty()) {
        let share = if place == 1 && !asked[0].is_empty() { 2 } else { 1 };
        let time = how.limits.time.map(|time| time.saturating_sub(began.elapsed()) / share);
        let found = pass(&models[place], &asked[place], Limits { time, ..how.limits })?;
        decisions[place] = Some(Decision::of(found, &asked[place]));
    }
    Ok(Report::of(&models[0], decisions, can_judge).with_premise(how.limits, &mut |_| true))
}

impl Verdict {
    pub fn name(&self) -> &'static str {
        match self {
            Verdict::Holds => "holds",
            Verdict::Refuted(_) => "refuted",
            Verdict::Inconclusive => "inconclusive",
        }
    }
}

impl Judgement {
    pub fn outcome(&self) -> Outcome {
        match (&self.verdict, self.expected) {
            (Verdict::Inconclusive, _) => Outcome::Inconclusive,
            (_, None)
            | (Verdict::Holds, Some(Expectation::Holds))
            | (Verdict::Refuted(_), Some(Expectation::Refuted)) => Outcome::AsExpected,
            _ => Outcome::Different,
        }
    }
}

impl Report {
    /// The report on the decisions of the main pass, and of that with history.
    fn of(
        model: &ClusterModel,
        passes: [Option<Decision>; 2],
        can_judge: impl Fn(Property) -> bool,
    ) -> Report {
        let judge = |&(property, expected): &(Property, Option<Expectation>)| {
            let pass = passes[usize::from(property == Property::Linearizable)].as_ref();
            let verdict = pass.map_or(Verdict::Inconclusive, |pass| pass.verdict(property));
            Judgement { property, verdict, expected }
        };
        let judged = model.scenario().expect.iter().filter(|(property, _)| can_judge(*property));
        let judgements = judged.map(judge).collect();
        let methods: Vec<_> =
            passes.iter().flatten().flat_map(|pass| pass.methods.clone()).collect();
        let omits_repair = methods.iter().any(|(_, method)| *method == Method::Abstraction);
        let no_abstraction = passes.iter().flatten().find_map(|pass| pass.no_abstraction.clone());
        let [main, history] = passes.map(|pass| pass.map(|pass| pass.exploration));
        Report {
            model: model.clone(),
            main,
            history,
            judgements,
            omits_repair,
            methods,
            no_abstraction,
            placed: placed::Placed::default(),
        }
    }

    /// The search that decided a property; `None` if it is inconclusive.
    pub fn method(&self, property: Property) -> Option<Method> {
        self.methods.iter().find(|(decided, _)| *decided == property).map(|(_, method)| *method)
    }

    /// Takes over the counterexamples of a smaller scenario for the properties that are inconclusive, as far as they are
    /// runs of this scenario, too.
    #[doc(hidden)]
    pub fn adopt(&mut self, smaller: &Report) {
        for place in 0..self.judgements.len() {
            let Judgement { property, verdict, .. } = self.judgements[place].clone();
            let theirs = smaller.judgements.iter().find(|other| other.property == property);
            if let (Verdict::Inconclusive, Some(Verdict::Refuted(trace))) =
                (verdict, theirs.map(|it| &it.verdict))
                && model_for(self.model.scenario(), Some(property))
                    .is_ok_and(|model| refutes(&model, property, trace))
            {
                self.judgements[place].verdict = Verdict::Refuted(trace.clone());
                self.methods.push((property, Method::Narrowed));
            }
        }
    }

    pub fn outcome(&self) -> Outcome {
        let reached = match self.unreached().next() {
            None => Outcome::AsExpected,
            Some(_) if self.limited_by().is_some() => Outcome::Inconclusive,
            Some(_) => Outcome::Different,
        };
        self.judgements.iter().map(Judgement::outcome).fold(reached, Ord::max)
    }

    pub fn reached(&self) -> impl Iterator<Item = Mechanism> {
        let marks = self.marks();
        Mechanism::ALL.iter().copied().filter(move |&it| marks.has(it as u32))
    }

    /// The mechanisms that the scenario demands and that no step reached. Empty if every property was
    /// refuted: then the exploration ended early, and no `holds` depends on these mechanisms.
    pub fn unreached(&self) -> impl Iterator<Item = Mechanism> {
        let marks = self.marks();
        let claims = self.passes().any(|pass| pass.stopped != Some(Stopped::AllRefuted));
        let demanded = self.model.scenario().reaches.iter().copied();
        demanded.filter(move |&it| claims && !marks.has(it as u32))
    }

    fn marks(&self) -> Marks {
        self.passes().fold(Marks::default(), |all, pass| all.with(pass.marks))
    }

    /// The number of steps of each kind of action, in both passes. [`Kind`] gives the numbers of the kinds.
    pub fn coverage(&self) -> Coverage {
        self.passes().fold(Coverage::default(), |all, pass| all.with(pass.coverage))
    }

    pub fn never_taken(&self) -> impl Iterator<Item = Kind> {
        let coverage = self.coverage();
        self.allowed().filter(move |&kind| coverage.of(kind as u8).steps == 0)
    }

    pub fn allowed(&self) -> impl Iterator<Item = Kind> {
        Kind::ALL.iter().copied().filter(|kind| kind.is_allowed(self.model.scenario()))
    }

    pub fn passes(&self) -> impl Iterator<Item = &Exploration<Action>> {
        self.main.iter().chain(&self.history)
    }

    pub fn unique(&self) -> u64 {
        self.passes().map(|pass| pass.progress.unique).sum()
    }

    pub fn generated(&self) -> u64 {
        self.passes().map(|pass| pass.progress.generated).sum()
    }

    pub fn depth(&self) -> u32 {
        self.passes().map(|pass| pass.progress.depth).max().unwrap_or(0)
    }

    pub fn elapsed(&self) -> Duration {
        self.passes().map(|pass| pass.elapsed).sum()
    }

    pub fn unkept(&self) -> Option<&str> {
        self.passes().find_map(|pass| pass.unkept.as_deref())
    }

    pub fn limited_by(&self) -> Option<&'static str> {
        let limited = self.passes().find(|pass| pass.hit_limit())?;
        limited.stopped.map(Stopped::reason)
    }
}

/// What the model cannot express, so that no verdict covers it. `docs/check.md` has the whole list.
pub const NEVER_COVERED: &str = "requests that are lost or late on the way to a node, real time, limits of size, and all that lies outside the protocol core (docs/check.md has the whole list)";

impl Report {
    /// The model on which a property was judged: `linearizable` has its own pass, and a counterexample its placement.
    pub fn model_of(&self, property: Property) -> ClusterModel {
        let model = self.placed_model(property).clone();
        match property {
            Property::Linearizable => model.with_history(),
            Property::OnlyMerges => model_for(model.scenario(), Some(property)).unwrap_or(model),
            _ => model,
        }
    }
}
