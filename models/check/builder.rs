//! [`Check`], the entry point for checking a scenario.

use super::outcomes::{OutcomeList, Seeker};
use super::passes::Early;
use super::storage::Storage;
use super::{
    CheckError, Cleared, Judgement, Method, Options, Report, can_judge_depth_first, key, passes,
    placed,
};
use crate::clock::Instant;
use crate::cluster_model::{Action, ClusterModel, Disk, Variant};
use crate::scenario::{Property, Scenario, Switch};
use crate::search::{Exploration, Limits, Progress, Spill, Team};
#[cfg(feature = "stateright")]
use crate::stateright::{self, Order, Snapshot, UserProperty};
use dynamo_protocol::door::{Effects, Input};
use dynamo_protocol::node::Node;
use std::path::Path;

/// The model that a [`Check`] searches. Both encodings have the same actions and the same verdicts.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum Encoding {
    /// The hand-written cluster model. It is the faster encoding.
    #[default]
    Cluster,
    /// Stateright actors: [`ActorCluster`](crate::stateright::ActorCluster).
    #[cfg(feature = "stateright")]
    Actor,
}

/// The search that a [`Check`] runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Engine {
    /// Our engine, breadth-first. The default for the cluster model.
    Dynamo,
    /// Our engine, depth-first, in less memory. Counterexamples are not the shortest, and
    /// `converges` is not checked.
    DynamoDfs,
    /// Stateright's breadth-first checker. The default for actors.
    #[cfg(feature = "stateright")]
    StaterightBfs,
    /// Stateright's depth-first checker.
    #[cfg(feature = "stateright")]
    StaterightDfs,
}

impl Engine {
    /// Whether this engine can check `property` on the given model (`encoding`). Always true for
    /// the actor model, because our own engine then checks every property that Stateright cannot
    /// check.
    #[doc(hidden)]
    pub fn can_judge(self, encoding: Encoding, property: Property) -> bool {
        match self {
            _ if encoding != Encoding::Cluster => true,
            Engine::Dynamo => true,
            Engine::DynamoDfs => can_judge_depth_first(property),
            #[cfg(feature = "stateright")]
            Engine::StaterightBfs | Engine::StaterightDfs => stateright::can_judge(property),
        }
    }
}

/// A builder that checks a scenario. By default, `Check::new(&scenario).run()` runs in memory and
/// has no limits. For each property it uses the cheapest search that gives a verdict. The other
/// methods change these defaults. A scenario with a [bound on delays](Scenario::delays) is always
/// searched by our breadth-first engine, on the cluster model and in memory.
#[must_use]
pub struct Check<'a> {
    scenario: &'a Scenario,
    options: Options,
    encoding: Encoding,
    engine: Option<Engine>,
    variant: Variant,
    #[cfg(feature = "stateright")]
    own: Vec<UserProperty>,
    overflow: Option<&'a Path>,
    disk: Option<&'a Path>,
    team: Option<&'a mut dyn Team>,
    progress: Box<dyn FnMut(&Progress) -> bool + 'a>,
    early: Early<'a>,
}

impl<'a> Check<'a> {
    /// A check of `scenario` with the default settings.
    pub fn new(scenario: &'a Scenario) -> Check<'a> {
        Check {
            scenario,
            options: Options::default(),
            encoding: Encoding::default(),
            engine: None,
            variant: Variant::default(),
            #[cfg(feature = "stateright")]
            own: Vec::new(),
            overflow: None,
            disk: None,
            team: None,
            progress: Box::new(|_| true),
            early: Early::default(),
        }
    }

    /// Chooses the model: the cluster model, or Stateright actors.
    pub fn encoding(self, encoding: Encoding) -> Self {
        Check { encoding, ..self }
    }

    /// Chooses the search: ours, or Stateright's.
    pub fn engine(self, engine: Engine) -> Self {
        Check { engine: Some(engine), ..self }
    }

    /// Limits states, time and memory. A property that is undecided when a limit is hit is
    /// inconclusive.
    pub fn limits(mut self, limits: Limits) -> Self {
        self.options.limits = limits;
        self
    }

    /// Turns the state-space reductions on or off. With [`Switch::Off`] the search explores every
    /// run, which takes many more states.
    pub fn reductions(mut self, reductions: Switch) -> Self {
        self.options.reductions = reductions;
        self
    }

    /// Writes checkpoints of an in-memory search to `folder`, and resumes from a checkpoint found
    /// there.
    pub fn checkpoints(mut self, folder: &Path) -> Self {
        self.options.checkpoints = Some(folder.into());
        self
    }

    /// Sets the limits, the reductions and the checkpoint folder in one call.
    #[doc(hidden)]
    pub fn options(self, options: &Options) -> Self {
        Check { options: options.clone(), ..self }
    }

    /// Runs a variant of the protocol: every node calls `handle` in place of [`Node::handle`].
    ///
    /// `handle` usually calls `node.handle(input)`, and changes the input, the effects or the disk.
    /// Its result must depend only on its arguments, because the search caches that result. A
    /// variant turns off symmetry reduction and the smaller, over-approximating model.
    pub fn variant(
        self,
        handle: impl Fn(&mut Node<Disk>, Input) -> Effects + Send + Sync + 'static,
    ) -> Self {
        Check { variant: Variant::new(handle), ..self }
    }

    /// Adds an invariant: a condition that must be true in every state. Stateright checks the
    /// invariant on the actor model, in an extra search with the same limits. You can add up to 16
    /// invariants and goals in total. Each needs a unique name that no built-in property or
    /// mechanism has.
    #[cfg(feature = "stateright")]
    pub fn always(
        mut self,
        name: &'static str,
        condition: impl Fn(&Snapshot<'_>) -> bool + Send + Sync + 'static,
    ) -> Self {
        self.own.push(UserProperty {
            name,
            is_goal: false,
            condition: std::sync::Arc::new(condition),
        });
        self
    }

    /// Adds a goal: a condition that must be true in some state. It is checked like
    /// [`Check::always`].
    #[cfg(feature = "stateright")]
    pub fn sometimes(
        mut self,
        name: &'static str,
        condition: impl Fn(&Snapshot<'_>) -> bool + Send + Sync + 'static,
    ) -> Self {
        self.own.push(UserProperty {
            name,
            is_goal: true,
            condition: std::sync::Arc::new(condition),
        });
        self
    }

    /// Lets a search that runs out of memory restart on disk, in a new subfolder of `folder`.
    pub fn overflow(self, folder: &'a Path) -> Self {
        Check { overflow: Some(folder), ..self }
    }

    /// Stores the visited states on disk, in `folder`. If the folder contains an unfinished search,
    /// that search is resumed.
    pub fn on_disk(self, folder: &'a Path) -> Self {
        Check { disk: Some(folder), ..self }
    }

    /// Makes this check one worker of a distributed search [on disk](Check::on_disk). A distributed
    /// search always explores the full model, and never a smaller approximation.
    pub fn team(self, team: &'a mut dyn Team) -> Self {
        Check { team: Some(team), ..self }
    }

    /// Calls `progress` from time to time. The search stops if it returns false.
    pub fn progress(self, progress: impl FnMut(&Progress) -> bool + 'a) -> Self {
        Check { progress: Box::new(progress), ..self }
    }

    /// Calls `found` with each verdict as soon as it is known, while a large scenario is still
    /// being searched.
    pub fn early_verdicts(mut self, found: impl FnMut(&Judgement, Method) + 'a) -> Self {
        self.early.verdicts = Box::new(found);
        self
    }

    /// Calls `found` when a search with a bound on delays has cleared some properties, and the check
    /// goes on.
    pub fn early_bounds(mut self, found: impl FnMut(&[Property], &Cleared) + 'a) -> Self {
        self.early.bounds = Box::new(found);
        self
    }

    /// Runs the check. Fails if the scenario's cluster is invalid, if the settings conflict, or on
    /// an I/O error; a refuted property is not an error.
    pub fn run(mut self) -> Result<Report, CheckError> {
        self.refuse_conflicts()?;
        let (scenario, mut options, began) = (self.scenario, self.options.clone(), Instant::now());
        let outcomes = self.seeker().verdicts()?;
        options.limits.time = options.limits.time.map(|it| it.saturating_sub(began.elapsed()));
        let report = Report { outcomes, ..self.run_placed(scenario, &options)? };
        #[cfg(feature = "stateright")]
        let report = report.with_own(&self.own, &options, &mut self.progress)?;
        Ok(report)
    }

    /// Lists all that the clients can see, in place of a check. Like the lines of `[outcomes]`, the list
    /// always comes from our breadth-first engine, in memory.
    pub fn outcomes(mut self) -> Result<OutcomeList, CheckError> {
        self.seeker().list()
    }

    fn seeker(&mut self) -> Seeker<'_> {
        let Check { scenario, variant, options, progress, .. } = self;
        Seeker { scenario, variant, options, progress, began: Instant::now() }
    }

    fn chosen_engine(&self) -> Engine {
        self.engine.unwrap_or(match self.encoding {
            Encoding::Cluster => Engine::Dynamo,
            #[cfg(feature = "stateright")]
            Encoding::Actor => Engine::StaterightBfs,
        })
    }

    fn refuse_conflicts(&self) -> Result<(), CheckError> {
        let (engine, is_cluster) = (self.chosen_engine(), self.encoding == Encoding::Cluster);
        let is_saved = self.options.checkpoints.is_some() || self.disk.is_some();
        let conflicts = [
            (
                is_saved && (engine != Engine::Dynamo || !is_cluster),
                "only our breadth-first engine on the cluster model can save a search",
            ),
            (
                is_saved && !self.variant.is_shipped(),
                "the search of a variant cannot be saved: a later one could not tell whether the variant is the same",
            ),
            (self.team.is_some() && self.disk.is_none(), "a team needs a search on disk"),
            (
                engine == Engine::DynamoDfs && !is_cluster,
                "our depth-first engine does not search actors: choose Stateright's",
            ),
        ];
        if let Some((_, why)) = conflicts.into_iter().find(|(applies, _)| *applies) {
            return Err(CheckError::Unsupported(why));
        }
        let is_ours = matches!(engine, Engine::Dynamo | Engine::DynamoDfs);
        #[cfg(feature = "stateright")]
        let is_ours = {
            UserProperty::refusal(&self.own)
                .map_or(Ok(()), |why| Err(CheckError::Unsupported(why)))?;
            is_ours && self.own.is_empty()
        };
        if !is_ours && self.options.limits.memory_bytes.is_some() {
            return Err(CheckError::Memory);
        }
        Ok(())
    }

    /// Checks the scenario in each placement of its keys.
    fn run_placed(&mut self, scenario: &Scenario, options: &Options) -> Result<Report, CheckError> {
        let (encoding, engine) = (self.encoding, self.chosen_engine());
        let is_usual =
            (encoding, engine) == (Encoding::Cluster, Engine::Dynamo) && self.team.is_none();
        if !is_usual && scenario.delays().is_none() {
            return placed::in_each(scenario, options, &mut |placed, options| {
                let models = passes::models(placed, &self.variant, options)?;
                let can_judge = |property| engine.can_judge(encoding, property);
                passes::one_by_one(&models, options, can_judge, |model, asked, limits| {
                    self.search(model, asked, limits)
                })
            });
        }
        let in_memory =
            options.checkpoints.as_deref().map_or(Storage::Memory(self.overflow), Storage::Kept);
        let storage = self.disk.map_or(in_memory, Storage::Spilled);
        let Check { variant, progress, early, .. } = self;
        passes::in_stages((scenario, variant), options, storage, progress, early)
    }

    /// Runs one exhaustive search with the chosen engine.
    fn search(
        &mut self,
        model: &ClusterModel,
        asked: &[Property],
        limits: Limits,
    ) -> Result<Exploration<Action>, CheckError> {
        let (engine, report) = (self.chosen_engine(), &mut *self.progress);
        if let (Some(team), Some(folder)) = (&mut self.team, self.disk) {
            let (packed, spill) = (model.packed(), Spill::new(folder, &key(model, asked)));
            return Ok(packed.unpacked(packed.in_team(asked, limits, &spill, *team, report)?));
        }
        #[cfg(feature = "stateright")]
        {
            let order = match engine {
                Engine::StaterightBfs => Some(Order::BreadthFirst),
                Engine::StaterightDfs => Some(Order::DepthFirst),
                Engine::Dynamo | Engine::DynamoDfs => None,
            };
            if self.encoding == Encoding::Actor {
                return Ok(stateright::on_actors(model, asked, order, limits, report));
            }
            if let Some(order) = order {
                return Ok(stateright::run(model.clone(), asked, order, limits, report));
            }
        }
        assert_eq!(engine, Engine::DynamoDfs, "our breadth-first engine searches in stages");
        Ok(model.search_depth_first(asked, limits, report))
    }
}
