//! Opens Stateright's Explorer with the verdicts of a check. Each verdict links to its
//! counterexample or example, if it has one.
//!
//! Stateright's own search is not used here, for two reasons. It cannot decide `converges` or
//! availability. And whenever it stops, it reports every unrefuted property as holding.

use super::front;
use super::starts::{Start, Starts};
use super::states::States;
use super::{Encodes, ExplorerError, indexes};
use crate::check::conclusions::caption::settings_line;
use crate::check::conclusions::conclusion::{Conclusion, caveats};
use crate::check::planning::goal::Goal;
use crate::check::planning::goal::marks;
use crate::check::{Report, Status};
use crate::cluster_model::ClusterModel;
use crate::cluster_model::hashed::fingerprint;
use crate::cluster_model::numbers::{counted, grouped};
use crate::scenario::{Mechanism, Property};
use crate::trace::{Found, Trace};
use serde_json::{Value, json};
use std::net::TcpListener;

/// Stateright's Explorer for a checked scenario. It opens at the shortest counterexample, or at the
/// initial state if nothing is refuted.
///
/// ```no_run
/// use dynamo_models::check::Check;
/// use dynamo_models::scenario::Scenario;
/// use dynamo_models::stateright::{ActorCluster, Explorer, listen};
///
/// # fn main() -> Result<(), Box<dyn std::error::Error>> {
/// let report = Check::new(&Scenario::load("my.toml")?).run()?;
/// let explorer = Explorer::new(&report, ActorCluster::new)?;
/// println!("http://127.0.0.1:3000{}", explorer.path());
/// Err(explorer.serve(listen("127.0.0.1:3000".parse()?)?).into())
/// # }
/// ```
pub struct Explorer<M> {
    pub(super) report: Report,
    encode: fn(ClusterModel) -> M,
    pub(super) starts: Starts<M>,
    pub(super) verdicts: Vec<Conclusion>,
    /// The index in `starts` of the saved run that `open_at` has added, if any.
    saved: Option<usize>,
    /// The index in `starts` of the run that the page shows first.
    opening: usize,
}

impl<M: Encodes> Explorer<M> {
    /// Builds an Explorer page that lists the verdicts of `report`. `encode` builds the model to
    /// show. Pass `ActorCluster::new` for the actor model, or `|cluster| cluster` for the cluster
    /// model.
    ///
    /// # Errors
    /// Fails if a counterexample cannot be replayed in the model that `encode` builds.
    pub fn new(report: &Report, encode: fn(ClusterModel) -> M) -> Result<Self, ExplorerError> {
        let (starts, verdicts) = (Starts(Vec::new()), Vec::new());
        let mut explorer =
            Explorer { report: report.clone(), encode, starts, verdicts, saved: None, opening: 0 };
        explorer.add_start("start".into(), None, &Trace::new(&report.model, None, &[]))?;
        for verdict in report.conclusions() {
            explorer.add(verdict)?;
        }
        let runs = || explorer.verdicts.iter().filter_map(|it| Some((it, it.run.as_ref()?)));
        let shortest = runs().filter(|it| is_property(it.0.goal)).min_by_key(|it| it.1.steps.len());
        let outcome = runs()
            .filter(|it| matches!(it.0.goal, Goal::Outcome(_)))
            .min_by_key(|it| it.0.is_good());
        explorer.opening =
            shortest.or(outcome).and_then(|it| explorer.start_of(it.0.goal)).unwrap_or(0);
        Ok(explorer)
    }

    /// Adds a protocol mechanism to the page, as a `sometimes` property. `found` is the result of
    /// searching for a run that uses the mechanism.
    ///
    /// # Errors
    /// Fails if the run cannot be replayed in the model that the page shows.
    pub fn add_example(
        &mut self,
        mechanism: Mechanism,
        found: &Found,
    ) -> Result<(), ExplorerError> {
        let (status, trace) = match found {
            Found::Trace(trace) => (Status::Reached, Some(&**trace)),
            Found::Holds => (Status::Unreachable, None),
            Found::Inconclusive => (Status::Inconclusive, None),
        };
        self.add(self.report.conclude(Goal::Example(marks(&[mechanism])), status, trace.cloned()))
    }

    /// Adds a saved run of the same scenario to the page. The page then opens at the last state of
    /// that run.
    ///
    /// # Errors
    /// Fails if the run cannot be replayed in the model that the page shows.
    pub fn open_at(&mut self, trace: &Trace) -> Result<(), ExplorerError> {
        let refuted = trace.property.filter(|_| trace.refutes()).map(Goal::Violation);
        // A saved counterexample refutes its property, even if the check was inconclusive.
        if let Some(goal) = refuted.filter(|it| self.start_of(*it).is_none()) {
            self.verdicts.retain(|it| it.goal != goal);
            self.verdicts.push(self.report.conclude(goal, Status::Refuted, Some(trace.clone())));
        }
        self.opening = self.add_start("start of the saved run".into(), refuted, trace)?;
        self.saved = Some(self.opening);
        Ok(())
    }

    /// Makes the diagrams of the runs added so far show every step. By default, they collapse the
    /// steps of the setup and of gossip.
    pub fn unfold(&mut self) {
        self.starts.0.iter_mut().for_each(|start| start.is_unfolded = true);
    }

    /// The URL path at which the page opens, such as `/?3f9a01c2#/steps/1/0/3`. The query string is
    /// a hash that identifies the scenario and its runs. Without it, the links of two scenarios
    /// would differ only after the `#`, and a browser would not reload the page between them.
    pub fn path(&self) -> String {
        format!("/?{}#/steps/{}", self.identity(), self.link(self.opening))
    }

    /// Returns a short hash of the model's type, the stored runs and the verdicts. A link to a
    /// state is a list of indexes, which has its meaning only for these runs. So the page compares
    /// this hash to detect a link or a server that belongs to another check.
    pub(super) fn identity(&self) -> String {
        let start = |start: &Start<M>| (start.run.model.scenario().content_hash(), start.link(0));
        let starts = Vec::from_iter(self.starts.0.iter().map(start));
        let verdicts = Vec::from_iter(self.verdicts.iter().map(ToString::to_string));
        format!("{:08x}", fingerprint(&(std::any::type_name::<M>(), starts, verdicts)) as u32)
    }

    /// A sentence that says what the page shows at [`Explorer::path`].
    pub fn summary(&self) -> String {
        let Start { goal, run, .. } = &self.starts.0[self.opening];
        let length = counted(run.steps.len(), "action");
        let shown = self.verdicts.iter().find(|it| Some(it.goal) == *goal);
        match (self.saved == Some(self.opening), shown) {
            (true, Some(it)) => format!("The saved run refutes {} after {length}", it.name),
            (true, None) => format!("The saved run has {length}"),
            (false, Some(it)) => format!("{} is {}", it.name, it.verdict()),
            (false, None) => self.summary_without_run(),
        }
    }

    fn summary_without_run(&self) -> String {
        let properties = Vec::from_iter(self.verdicts.iter().filter(|it| is_property(it.goal)));
        let asked = properties.len() + self.unchecked().count();
        let open = asked - properties.iter().filter(|it| it.status == Status::Holds).count();
        if open > 0 {
            let limit = self
                .report
                .limited_by()
                .map_or(String::new(), |limit| format!(", {limit} came first"));
            let states = grouped(self.report.unique());
            return format!(
                "Nothing is refuted in {states} states, but {open} of {asked} properties are undecided{limit}"
            );
        }
        match properties.iter().max_by_key(|it| it.is_good()) {
            Some(it) if it.is_good().is_none() => format!("Every property {} ({it})", it.claim()),
            Some(it) => format!("Every property {} within the scenario's bounds", it.claim()),
            None => "No run with one of the outcomes was found".into(),
        }
    }

    /// Serves the page, and returns only if that fails.
    pub fn serve(self, listener: TcpListener) -> ExplorerError {
        front::serve(self.starts.clone(), listener, &States::new(&self))
    }

    /// Adds a verdict and its run to the page. It replaces any earlier verdict on the same goal.
    fn add(&mut self, verdict: Conclusion) -> Result<(), ExplorerError> {
        if let Some(run) = &verdict.run {
            let kind = if is_property(verdict.goal) { "counterexample" } else { "example" };
            self.add_start(
                format!("start of the {kind} of {}", verdict.name),
                Some(verdict.goal),
                run,
            )?;
        }
        self.verdicts.retain(|it| it.goal != verdict.goal);
        self.verdicts.push(verdict);
        Ok(())
    }

    /// Adds a run and returns its index. The run starts in the state after the scenario's setup.
    fn add_start(
        &mut self,
        label: String,
        goal: Option<Goal>,
        run: &Trace,
    ) -> Result<usize, ExplorerError> {
        self.starts.0.push(self.start(label, goal, run)?);
        Ok(self.starts.0.len() - 1)
    }

    pub(super) fn start(
        &self,
        label: String,
        goal: Option<Goal>,
        run: &Trace,
    ) -> Result<Start<M>, ExplorerError> {
        let model = (self.encode)(run.model.clone());
        let actions = run.actions_after_setup();
        let indexes = indexes(&model, &actions);
        if let Some(impossible) = run.steps.get(run.model.setup().len() + indexes.len()) {
            return Err(ExplorerError::Action(run.words(impossible)));
        }
        Ok(Start { label, goal, model, run: run.clone(), indexes, is_unfolded: false })
    }

    fn start_of(&self, goal: Goal) -> Option<usize> {
        self.starts.0.iter().position(|it| it.goal == Some(goal))
    }

    /// The URL path to the last state of the run with this index.
    fn link(&self, start: usize) -> String {
        self.starts.0[start].link(start)
    }

    /// Returns the scenario's properties that have no verdict, because the search engine that the
    /// check used cannot decide them.
    fn unchecked(&self) -> impl Iterator<Item = Property> {
        let listed = self.report.model.scenario().expect.iter().map(|it| it.0);
        listed.filter(|it| self.verdicts.iter().all(|verdict| verdict.property() != Some(*it)))
    }

    /// Returns the symbol for a verdict that is as expected: normally a tick. An outcome that the
    /// scenario lists with `"?"` gets an arrow, because it has no expectation and may be bad news.
    pub(super) fn tick(&self, verdict: &Conclusion) -> &'static str {
        let is_question = verdict.is_question_of(self.report.model.scenario());
        if is_question && verdict.property().is_none() { "→" } else { "✓" }
    }

    /// Returns the JSON for the page's request `/.status`: all verdicts, and the counts of the
    /// check.
    pub(super) fn status(&self) -> Value {
        let (report, mut lines) = (&self.report, Vec::new());
        for it in &self.verdicts {
            // Use plain symbols and no emoji, because many Linux systems lack an emoji font.
            let sign = match it.is_good() {
                Some(true) => self.tick(it),
                Some(false) => "⚠",
                None => "?",
            };
            let more =
                json!({ "summary": format!("{sign} {}", it.heading()), "meaning": it.meaning() });
            lines.push(entry(
                it.goal,
                &it.name,
                self.start_of(it.goal).map(|start| self.link(start)),
                more,
            ));
        }
        for it in self.unchecked() {
            let more = json!({ "summary": "? Not checked", "meaning": it.meaning() });
            lines.push(entry(Goal::Violation(it), it.name(), None, more));
        }
        if let Some(saved) = self.saved {
            let summary =
                format!("Opened, {}", counted(self.starts.0[saved].run.steps.len(), "action"));
            lines.push(json!(["", "the saved run", self.link(saved), { "summary": summary, "meaning": "" }]));
        }
        json!({
            "done": true,
            "model": std::any::type_name::<M>(),
            "scenario": report.model.scenario().title,
            "settings": settings_line(report.model.scenario()),
            "bounds": report.bounds(),
            "caveats": caveats(&self.verdicts),
            "state_count": report.generated(),
            "unique_state_count": report.unique(),
            "max_depth": report.depth(),
            "limit": report.limited_by(),
            "properties": lines,
        })
    }
}

fn is_property(goal: Goal) -> bool {
    matches!(goal, Goal::Violation(_) | Goal::User { is_wanted: false, .. })
}

/// An entry in Stateright's JSON list of properties. `more` holds extra fields for `page.js`.
pub(super) fn entry(goal: Goal, name: &str, link: Option<String>, more: Value) -> Value {
    let expectation = match goal {
        Goal::Violation(Property::Converges) | Goal::User { is_liveness: true, .. } => "Eventually",
        _ if is_property(goal) => "Always",
        _ => "Sometimes",
    };
    json!([expectation, name, link, more])
}
