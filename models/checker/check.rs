//! Checks a scenario: runs the explorations that it needs, and turns them into verdicts and a report.
//!
//! There are up to two explorations (*passes*). `linearizable` needs the order of all operations in the
//! state, so it has its own; the first pass judges all other properties.

mod header;
pub mod repair;

use crate::SOURCES;
use crate::clock::Instant;
use crate::explore::{
    Checkpoint, CheckpointError, Coverage, Exploration, Limits, Marks, Progress, Spill, SpillError,
    Stopped, Team, explore_in_team, explore_kept, explore_spilled,
};
use crate::scenario::{Expectation, Mechanism, Property, Scenario, Switch};
use crate::world::{Action, ClusterModel, Kind, ModelError};
use std::path::{Path, PathBuf};
use std::time::Duration;

/// The result for one property. `Holds` is no proof: it covers only the stated bounds.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// True at every state within the bounds.
    Holds,
    /// False after these actions. The breadth-first engine finds a shortest sequence.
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
    /// Whether a `holds` was found without repair in the background ([`repair`]).
    pub omits_repair: bool,
}

#[derive(Clone, Debug)]
pub struct How {
    /// Whether to use the reductions that are sound for the scenario: symmetry of clients
    /// ([`ClusterModel::up_to_symmetry`]), and the removal of messages that can have no effect any more (see
    /// [`ClusterModel::with_the_dead`]). Large questions without faults also leave out [`repair`].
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

/// Checks a scenario. Explores its whole state space, unless a limit is met or every property asked is
/// refuted earlier.
pub fn check(
    scenario: &Scenario,
    how: &How,
    report: &mut dyn FnMut(&Progress) -> bool,
) -> Result<Report, CheckError> {
    let mut omits_repair = false;
    let pass = |model: &ClusterModel, asked: &[Property], limits| match &how.checkpoints {
        None if how.reductions.is_on() => {
            let (found, is_smaller) = repair::explore_either(model, asked, limits, report);
            omits_repair |= is_smaller;
            Ok(found)
        }
        None => Ok(model.search(asked, limits, report)),
        Some(folder) => {
            let checkpoint = Checkpoint::new(folder, &key(model, asked));
            let packed = model.packed();
            Ok(packed.unpacked(explore_kept(&packed, asked, limits, &checkpoint, report)?))
        }
    };
    let checked = check_by(scenario, how, |_| true, pass)?;
    Ok(Report { omits_repair, ..checked })
}

/// Checks a scenario with the visited states in `folder`, and continues what it finds there. With a `team`, this is one of
/// its workers; without, each thread is one. The result is that of [`check`] without [`repair`].
pub fn check_spilled(
    scenario: &Scenario,
    how: &How,
    folder: &Path,
    mut team: Option<&mut dyn Team>,
    report: &mut dyn FnMut(&Progress) -> bool,
) -> Result<Report, CheckError> {
    let pass = |model: &ClusterModel, asked: &[Property], limits| {
        let (packed, spill) = (model.packed(), Spill::new(folder, &key(model, asked)));
        let found = match &mut team {
            Some(team) => explore_in_team(&packed, asked, limits, &spill, *team, report),
            None => explore_spilled(&packed, asked, limits, &spill, report),
        };
        Ok(packed.unpacked(found?))
    };
    check_by(scenario, how, |_| true, pass)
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
    property != Property::Converges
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
    let began = Instant::now();
    let model = ClusterModel::new(scenario)?;
    let model = if how.reductions.is_on() { model.up_to_symmetry() } else { model.with_the_dead() };
    let mut pass = |model: &ClusterModel| {
        let asked: Vec<Property> = model.asked().filter(|&asked| can_judge(asked)).collect();
        let limits = limits_of_pass(how.limits, model, began);
        (!asked.is_empty()).then(|| pass(model, &asked, limits)).transpose()
    };
    let main = pass(&model)?;
    let history = pass(&model.clone().with_history())?;
    let judge = |&(property, expected): &(Property, Option<Expectation>)| {
        let linearizable = property == Property::Linearizable;
        let exploration = if linearizable { &history } else { &main };
        Judgement { property, verdict: verdict(exploration.as_ref(), property), expected }
    };
    let judged = scenario.expect.iter().filter(|(property, _)| can_judge(*property));
    let judgements = judged.map(judge).collect();
    model.forget_steps();
    Ok(Report { model, main, history, judgements, omits_repair: false })
}

/// The limits of the next pass. All passes together take no longer than the limit of time: the first gets half
/// of it if there is a second one.
fn limits_of_pass(limits: Limits, model: &ClusterModel, began: Instant) -> Limits {
    let is_last = model.has_history() || model.clone().with_history().asked().next().is_none();
    let left = |time: Duration| time.saturating_sub(began.elapsed()) / if is_last { 1 } else { 2 };
    Limits { time: limits.time.map(left), ..limits }
}

fn verdict(exploration: Option<&Exploration<Action>>, property: Property) -> Verdict {
    match exploration {
        Some(done) => match done.trace(property) {
            Some(trace) => Verdict::Refuted(trace.to_vec()),
            None if done.hit_limit() => Verdict::Inconclusive,
            None => Verdict::Holds,
        },
        None => Verdict::Inconclusive,
    }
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

/// What the model cannot express yet, so that no verdict covers it.
pub const NEVER_COVERED: &str = "requests and answers lost or repeated between client and node (a scenario can ask for `repeated-puts`); clocks that disagree, except in the stamps of versions (`skewed-clocks`)";

impl Report {
    /// The model on which a property was judged: `linearizable` has its own pass.
    pub fn model_of(&self, property: Property) -> ClusterModel {
        let model = self.model.clone();
        if property == Property::Linearizable { model.with_history() } else { model }
    }
}
