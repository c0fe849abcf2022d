//! Encodes a run as a link. The link identifies a scenario. It also says which guarantee the run
//! should violate, or which protocol mechanisms it should show. It also lists the run's steps:
//! `steps=0.3.1` takes the first of the possible actions, then the fourth, then the second.
//!
//! The fields `text` and `scenario` always identify the scenario as the user wrote it. The checker
//! may split that scenario into cases, such as one for each choice of the nodes that are down. If
//! the run belongs to such a case, the field `case` has the scenario text of that case.
//!
//! Some switches of the model have no key in a scenario's text. The link has a field for each of them
//! that is on (`switches.rs`).
//!
//! In a different version of the protocol, the same numbers may select different actions. To detect
//! that, a link has a checksum (the field `seal`) of all node states at the end of the run.

use super::switches;
use crate::promises::FORM_FIELDS;
use crate::scenarios::reaching;
use crate::{Query, Refusal, Work, scenarios};
use dynamo_models::analyses::promises::{Promise, counterexample, smallest, words};
use dynamo_models::check::{Conclusion, Finder};
use dynamo_models::scenario::inherit_members;
use dynamo_models::scenario::{Exhibit, Fault, FaultCounts, Faults, Mechanism, Property, Scenario};
use dynamo_models::trace::{Found, Step, Trace, model_for};

/// A scenario, the link that identifies it, and what a run of it should show: a violation, or
/// certain protocol mechanisms.
#[derive(Clone)]
pub(super) struct World {
    pub(super) scenario: Scenario,
    /// The property that is checked first; the scenario may list others.
    pub(super) property: Option<Property>,
    /// If the run is an example of an entry in the scenario's table `[outcomes]`, the index of that
    /// entry.
    pub(super) outcome: Option<usize>,
    /// The mechanisms that must occur in the run. Used when the page shows an example run instead
    /// of a counterexample.
    pub(super) reaches: Vec<Mechanism>,
    /// The link to this scenario, without the steps of a run.
    pub(super) link: Query,
    pub(super) from: Origin,
}

/// Where a scenario comes from.
#[derive(Clone)]
pub(super) enum Origin {
    /// The suite of `dynamo check`.
    Suite,
    /// The scenario's whole text is in the link.
    Text,
    /// The scenario of a known bug from the museum. If `is_safe` is true, the bug is fixed.
    Bug { exhibit: &'static Exhibit, is_safe: bool },
    /// A small generated scenario that tests the guarantee `promise` with the given `faults`.
    Promise { asked: Query, promise: Promise, faults: FaultCounts },
}

impl World {
    fn new(link: Query, scenario: Scenario, property: Option<Property>, from: Origin) -> World {
        let link = property.iter().fold(link, |link, property| link.with("property", property));
        World { scenario, property, outcome: None, reaches: Vec::new(), link, from }
    }

    /// Sets the protocol mechanisms, such as a handoff, that must occur in a run of this scenario.
    /// Also adds them to the link.
    pub(super) fn reaching(self, reaches: Vec<Mechanism>) -> World {
        let link = if reaches.is_empty() { self.link } else { reaching(self.link, &reaches) };
        World { reaches, link, ..self }
    }

    /// Creates a `World` for a scenario that the user did not write. Its link contains TOML text
    /// that is generated from the scenario.
    pub(super) fn of_text(scenario: Scenario, property: Option<Property>) -> World {
        let link = Query::new("run").with("text", scenario.to_bare_toml());
        World::new(switches::written(link, &scenario), scenario, property, Origin::Text)
    }

    /// Reads the scenario of a run from `query`. If the query has the fields `steps` and `case`,
    /// the result is that case of the scenario.
    pub(super) fn read(query: &Query) -> Result<World, Refusal> {
        let mut world = World::question(query)?;
        if let Some(case) = query.get("case").filter(|_| query.has("steps")) {
            world = world.in_case(Scenario::parse(case, "the scenario in this link")?);
        }
        switches::read(query, &mut world.scenario);
        world.link = switches::written(world.link, &world.scenario);
        Ok(world.about(query.parsed("outcome")?))
    }

    fn in_case(self, mut case: Scenario) -> World {
        inherit_members(&mut case, &self.scenario);
        let link = switches::written(self.link.with("case", case.to_bare_toml()), &case);
        World { scenario: Scenario { note: self.scenario.note, ..case }, link, ..self }
    }

    fn about(self, outcome: Option<usize>) -> World {
        let link = outcome
            .iter()
            .fold(self.link.without(&["outcome"]), |link, it| link.with("outcome", it));
        World { outcome, link, ..self }
    }

    /// Returns the link that opens this scenario in the editor. If the user wrote or chose the
    /// scenario, the editor shows that original, not the case that this run belongs to.
    pub(super) fn editor(&self) -> Query {
        match self.from {
            Origin::Suite | Origin::Text => scenarios::run_link(&self.link).ask("check"),
            _ => Query::new("check").with("text", self.scenario.to_bare_toml()),
        }
    }

    /// Returns the link that shows the run of `verdict`, or `None` if the verdict has no run.
    pub(super) fn link_of(self, verdict: &Conclusion) -> Option<Query> {
        let found = verdict.run.as_ref()?;
        let world = self.of_run(found).about(verdict.outcome_line());
        // Replay the run in the model that the link will use. The search may have used symmetry
        // reduction, and then the same actions have different indexes in its model.
        let model = model_for(&world.scenario, world.property).ok()?;
        let run = Trace::new(&model, world.property, &found.actions_after_setup());
        Some(world.link_to(&run, &places(&run)))
    }

    /// Creates the `World` for a scenario that the user wrote or chose from the suite. If `query`
    /// has the fields `with` and `goal`, the run uses a variant of `scenario` with one change (see
    /// `why.rs`). The link to the editor still opens the unchanged scenario.
    fn written(query: &Query, scenario: Scenario, from: Origin) -> Result<World, Refusal> {
        let (mut scenario, mut link) =
            (scenarios::bounded(scenario, query)?, scenarios::run_link(query));
        if let Some((choice, goal)) = query.get("with").zip(query.get("goal")) {
            scenario = crate::why::neighbour(&scenario, choice, goal)?;
            link = link.with("with", choice).with("goal", goal);
        }
        Ok(World::new(link, scenario, query.parsed("property")?, from).reaching(mechanisms(query)?))
    }

    /// Returns the scenario that a query names. The query has one of four fields: `scenario` (a
    /// name in the suite), `text` (a whole scenario), `bug` (a museum id), or `promise` (together
    /// with a cluster's settings).
    fn question(query: &Query) -> Result<World, Refusal> {
        let run = Query::new("run");
        if let Some(name) = query.get("scenario") {
            return World::written(query, scenarios::find(name)?.clone(), Origin::Suite);
        }
        if let Some(text) = query.get("text") {
            let scenario = Scenario::parse(text, "the scenario in this link")?;
            return World::written(query, scenario, Origin::Text);
        }
        if let Some(bug) = query.get("bug") {
            let (exhibit, link) = (scenarios::exhibit(bug)?, run.with("bug", bug));
            let is_safe = query.get("decision") == Some("right");
            let (scenario, link) = if is_safe {
                (&exhibit.safe, link.with("decision", "right"))
            } else {
                (&exhibit.broken, link)
            };
            let (scenario, property) = (scenario.clone(), Some(exhibit.property));
            let from = Origin::Bug { exhibit, is_safe };
            return Ok(World {
                scenario,
                property,
                outcome: None,
                reaches: Vec::new(),
                link,
                from,
            });
        }
        let promise: Option<Promise> = query.parsed("promise")?;
        let promise = promise
            .ok_or_else(|| Refusal::new("This link names no scenario, bug or guarantee."))?;
        let cluster = query.cluster()?;
        let faults = faults(query.get("faults").unwrap_or(""))?;
        let worlds = promise.scenarios(&smallest(cluster), Faults::at_most(faults));
        let index: usize = query.parsed("world")?.unwrap_or(0);
        let scenario = worlds.into_iter().nth(index);
        let scenario =
            scenario.ok_or_else(|| Refusal::new("This guarantee has no such scenario."))?;
        let link = run.of_cluster(&cluster).with("promise", promise);
        let link = link.with("faults", fault_names(&faults)).with("world", index);
        let (mut link, mut asked) = (link, Query::new("promises").of_cluster(&cluster));
        for (field, carried) in FORM_FIELDS {
            if let Some(value) = query.get(carried) {
                (link, asked) = (link.with(carried, value), asked.with(field, value));
            }
        }
        let from = Origin::Promise { asked, promise, faults };
        Ok(World {
            scenario,
            property: Some(promise.property()),
            outcome: None,
            reaches: Vec::new(),
            link,
            from,
        })
    }

    /// Returns the link to `run`. `places` gives each step's index among the actions that were
    /// possible.
    pub(super) fn link_to(&self, run: &Trace, places: &[usize]) -> Query {
        self.link.clone().with("steps", written(places)).with("seal", checksum(run))
    }

    /// Replays the steps that a link lists. Fails if a step is impossible, or if the final state
    /// does not match the link's checksum.
    pub(super) fn replay(&self, query: &Query) -> Result<Trace, Refusal> {
        let other = || {
            Refusal::new(
                "This link was made by another version of the protocol: the run is different now. Search it \
                 again from the page of guarantees or scenarios.",
            )
        };
        let model = model_for(&self.scenario, self.property)?;
        let mut run = Trace::new(&model, self.property, &[]);
        let model = model.with_heartbeats();
        let places = query.get("steps").unwrap_or("").split('.').filter(|index| !index.is_empty());
        for index in places {
            let index = index.parse();
            let index: usize =
                index.map_err(|_| Refusal::new("The steps in this link are damaged."))?;
            let action = model.actions(run.last()).into_iter().nth(index).ok_or_else(other)?;
            run.push(action);
        }
        match query.get("seal") {
            Some(named) if named != checksum(&run) => Err(other()),
            _ => Ok(run.reaching(&self.reaches)),
        }
    }

    /// Searches for a shortest run that violates the guarantee, or in which the wanted protocol
    /// mechanisms occur. Returns three things:
    ///
    /// - The scenario of that run, because a guarantee may be checked in several scenarios.
    /// - The result of the search.
    /// - The verdicts to show if no run was found.
    pub(super) fn search(
        self,
        work: &mut Work<'_>,
    ) -> Result<(World, Found, Vec<Conclusion>), Refusal> {
        let Origin::Promise { promise, faults, .. } = self.from else {
            let mut finder = Finder::new(work.limits, work.report);
            let found = match (self.reaches.is_empty(), self.property) {
                (false, _) => finder.example(&self.scenario, &self.reaches)?,
                (true, None) => finder.any(&self.scenario)?,
                (true, property) => finder.counterexample(&self.scenario, property)?,
            };
            if matches!(found, Found::Holds) && self.reaches.is_empty() {
                // No violation exists. Also check that each mechanism in `reaches` can occur,
                // because "holds" means little if the scenario never exercises them.
                for mechanism in &self.scenario.reaches {
                    finder.example(&self.scenario, &[*mechanism])?;
                }
            }
            return Ok(match &found {
                Found::Trace(run) => (self.of_run(run), found, Vec::new()),
                _ => (self, found, finder.conclusions()),
            });
        };
        let cluster = smallest(self.link.cluster()?);
        let found = counterexample(&cluster, promise, faults, work.limits, work.report)?;
        let Found::Trace(run) = &found else { return Ok((self, found, Vec::new())) };
        let worlds = promise.scenarios(&cluster, Faults::at_most(faults));
        let index = worlds.iter().position(|world| world == run.model.scenario()).unwrap_or(0);
        let mut world = World::read(&self.link.with("world", index))?;
        // If the run's scenario is not one of `worlds`, put that scenario's text into the link.
        if !world.has_scenario_of(run) {
            world = world.in_case(run.model.scenario().clone());
        }
        Ok((world, found, Vec::new()))
    }

    /// Whether `run` has the clients and the faults of this scenario.
    fn has_scenario_of(&self, run: &Trace) -> bool {
        let its = run.model.scenario();
        its.clients == self.scenario.clients && its.faults == self.scenario.faults
    }

    /// Adapts this `World` to a `run` that a search has found. The search may have changed the
    /// scenario, to move the key, skew the clocks or check disks. The link must then contain the
    /// text of the changed scenario, or the run could not be replayed.
    fn of_run(self, run: &Trace) -> World {
        let is_same = self.has_scenario_of(run);
        if is_same && run.property == self.property {
            return self;
        }
        let World { link, scenario, from, .. } = match self.from {
            Origin::Suite | Origin::Text => self.clone(),
            _ => World::of_text(self.scenario, None),
        };
        let world = World::new(link.without(&["property"]), scenario, run.property, from)
            .reaching(self.reaches);
        if is_same { world } else { world.in_case(run.model.scenario().clone()) }
    }

    /// The heading of a run that breaks the guarantee.
    pub(super) fn heading(&self) -> String {
        match &self.from {
            Origin::Promise { promise, faults, .. } => words::broken(*promise, &[*faults]),
            _ => self.scenario.title.clone(),
        }
    }
}

/// Encodes a run as indexes: for each step, the position of its action among the actions that were
/// possible. The scenario's setup steps are skipped.
pub(super) fn places(run: &Trace) -> Vec<usize> {
    let steps = run.steps.iter().enumerate().skip(run.model.setup().len());
    let place = |(number, step): (usize, &Step)| {
        let actions = run.model.actions(run.before(number));
        actions.iter().position(|action| *action == step.action).expect("the step was possible")
    };
    steps.map(place).collect()
}

pub(super) fn written(places: &[usize]) -> String {
    places.iter().map(ToString::to_string).collect::<Vec<_>>().join(".")
}

/// Returns a checksum of all nodes' states at the end of a run, as four hexadecimal digits.
fn checksum(run: &Trace) -> String {
    let digests = run.steps.last().map(|step| step.digests.as_slice()).unwrap_or_default();
    let mixed = digests.iter().fold(0u16, |mixed, digest| {
        mixed.rotate_left(5) ^ u16::from_le_bytes([digest[0], digest[1]])
    });
    format!("{mixed:04x}")
}

/// Parses the protocol mechanisms that a link asks for, such as `reaches=hint-kept.hint-released`.
fn mechanisms(query: &Query) -> Result<Vec<Mechanism>, Refusal> {
    let names = query.get("reaches").unwrap_or("").split('.').filter(|name| !name.is_empty());
    names.map(|name| name.parse().map_err(|error| Refusal::of("reaches", error))).collect()
}

/// Formats faults for use in a link, such as `crash.drop`.
pub(crate) fn fault_names(faults: &FaultCounts) -> String {
    let names = faults.iter().flat_map(|(fault, times)| vec![fault.name(); times.into()]);
    names.collect::<Vec<_>>().join(".")
}

fn faults(names: &str) -> Result<FaultCounts, Refusal> {
    let mut faults = FaultCounts::default();
    for name in names.split('.').filter(|name| !name.is_empty()) {
        let fault: Fault = name.parse().map_err(|error| Refusal::of("faults", error))?;
        faults[fault] += 1;
    }
    Ok(faults)
}
