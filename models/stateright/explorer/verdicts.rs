//! Opens Stateright's Explorer with the verdicts of a check. Each verdict links to its
//! counterexample or example, if it has one.
//!
//! Stateright's own search is not used here, for two reasons. It cannot decide `converges` or
//! availability. And whenever it stops, it reports every unrefuted property as holding.

use super::front::{self, Corrections};
use super::starts::{Purpose, Start, Starts};
use super::{Encodes, ExplorerError, indexes, joined};
use crate::check::{Finding, Outcome, OutcomeVerdict, Report, Status, with_delays};
use crate::cluster_model::ClusterModel;
use crate::cluster_model::numbers::{counted, grouped};
use crate::scenario::Mechanism;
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
    report: Report,
    encode: fn(ClusterModel) -> M,
    starts: Starts<M>,
    lines: Vec<Line>,
    /// The index in `starts` of the run that the page shows first.
    opening: usize,
}

/// A line in the page's list of properties.
struct Line {
    subject: Purpose,
    verdict: String,
    /// The index in `starts` of the run that this line links to.
    start: Option<usize>,
}

impl<M: Encodes> Explorer<M> {
    /// Builds an Explorer page that lists the verdicts of `report`. `encode` builds the model to
    /// show. Pass `ActorCluster::new` for the actor model, or `|cluster| cluster` for the cluster
    /// model.
    ///
    /// # Errors
    /// Fails if a counterexample cannot be replayed in the model that `encode` builds.
    pub fn new(report: &Report, encode: fn(ClusterModel) -> M) -> Result<Self, ExplorerError> {
        let (starts, lines) = (Starts(Vec::new()), Vec::new());
        let mut explorer = Explorer { report: report.clone(), encode, starts, lines, opening: 0 };
        explorer.add_start(Purpose::Scenario, &Trace::new(&report.model, None, &[]))?;
        for (index, Finding { name, status, trace, .. }) in report.findings().enumerate() {
            let subject = match (report.judgements.get(index), status) {
                (Some(judgement), _) => Purpose::Refutes(judgement.property),
                (None, Status::Reached | Status::Unreachable) => Purpose::ReachesOwn(name),
                _ if report.outcomes().iter().any(|it| it.claim.name == name) => {
                    Purpose::ReachesOwn(name)
                }
                (None, _) => Purpose::RefutesOwn(name),
            };
            explorer.add_result(subject, status, trace.as_ref())?;
        }
        let is_judged = |property| report.judgements.iter().any(|it| it.property == property);
        for &(property, _) in report.model.scenario().expect.iter().filter(|it| !is_judged(it.0)) {
            explorer.add_line(Purpose::Refutes(property), "? Not checked".into(), None);
        }
        let runs = explorer.starts.0.iter().enumerate().skip(1);
        let counterexamples = runs.filter(|it| !matches!(it.1.purpose, Purpose::ReachesOwn(_)));
        let shortest = counterexamples.min_by_key(|(_, start)| start.run.len());
        let outcome = report.outcomes().iter().filter(|it| it.finding.trace.is_some());
        let outcome = outcome
            .min_by_key(|it| it.claim.is_possible)
            .map(|it| Purpose::ReachesOwn(&it.claim.name));
        let example = explorer.starts.0.iter().position(|it| Some(it.purpose) == outcome);
        explorer.opening = shortest.map(|(index, _)| index).or(example).unwrap_or(0);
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
        self.add_result(Purpose::Reaches(mechanism), status, trace)
    }

    /// Adds a saved run of the same scenario to the page. The page then opens at the last state of
    /// that run.
    ///
    /// # Errors
    /// Fails if the run cannot be replayed in the model that the page shows.
    pub fn open_at(&mut self, trace: &Trace) -> Result<(), ExplorerError> {
        let refuted = trace.property.filter(|_| trace.refutes());
        self.opening = self.add_start(Purpose::Saved(refuted), trace)?;
        let (start, length) = (Some(self.opening), self.length(self.opening));
        // If the saved run is a counterexample, show its property as refuted, even if the check was
        // inconclusive.
        if let Some(subject) = refuted.map(Purpose::Refutes)
            && !self.lines.iter().any(|line| line.subject == subject && line.start.is_some())
        {
            self.lines.retain(|line| line.subject != subject);
            self.add_line(subject, format!("{} after {length}", verdict(Status::Refuted)), start);
        }
        self.add_line(Purpose::Saved(refuted), format!("Opened, {length}"), start);
        Ok(())
    }

    /// Makes the diagrams of the runs added so far show each step of the setup and of gossip.
    pub fn unfold(&mut self) {
        self.starts.0.iter_mut().for_each(|start| start.is_unfolded = true);
    }

    /// The path at which the page opens, such as `/#/steps/1/0/3`.
    pub fn path(&self) -> String {
        format!("/#/steps/{}", self.link(self.opening))
    }

    /// A sentence that says what the page shows at [`Explorer::path`].
    pub fn summary(&self) -> String {
        let (report, length) = (&self.report, self.length(self.opening));
        let is_property =
            |it: &&Line| matches!(it.subject, Purpose::Refutes(_) | Purpose::RefutesOwn(_));
        let asked = self.lines.iter().filter(is_property).count();
        let holding = report.findings().filter(|it| it.status == Status::Holds).count();
        match self.starts.0[self.opening].purpose {
            Purpose::Refutes(property) => format!("{property} is refuted after {length}"),
            Purpose::RefutesOwn(name) => format!("{name} is refuted after {length}"),
            Purpose::Saved(Some(property)) => {
                format!("The saved run refutes {property} after {length}")
            }
            Purpose::Saved(None) => format!("The saved run has {length}"),
            Purpose::ReachesOwn(name) => format!("{name} is possible after {length}"),
            _ if asked == 0 && !report.outcomes().is_empty() => {
                "No run with one of the outcomes was found".into()
            }
            _ if holding == asked => match report.model.scenario().delays() {
                Some(delays) => format!("Every property holds {}", with_delays(delays)),
                None => "Every property holds within the scenario's bounds".into(),
            },
            _ => format!(
                "Nothing is refuted in {} states, but {} of {asked} properties are undecided{}",
                grouped(report.unique()),
                asked - holding,
                report.limited_by().map_or(String::new(), |limit| format!(", {limit} came first"))
            ),
        }
    }

    /// Serves the page, and returns only if that fails.
    pub fn serve(self, listener: TcpListener) -> ExplorerError {
        front::serve(self.starts.clone(), listener, &self)
    }

    fn add_result(
        &mut self,
        subject: Purpose,
        status: Status,
        trace: Option<&Trace>,
    ) -> Result<(), ExplorerError> {
        let start = trace.map(|trace| self.add_start(subject, trace)).transpose()?;
        let after = start.map_or(String::new(), |start| format!(" after {}", self.length(start)));
        let bound = match (status, self.report.model.scenario().delays()) {
            (Status::Holds | Status::Unreachable, Some(delays)) => {
                format!(" {}", with_delays(delays))
            }
            _ => String::new(),
        };
        let mut outcomes = self.report.outcomes().iter();
        let verdict = match outcomes.find(|it| Purpose::ReachesOwn(&it.claim.name) == subject) {
            Some(it) => outcome_verdict(it),
            None => format!("{}{after}{bound}", verdict(status)),
        };
        self.add_line(subject, verdict, start);
        Ok(())
    }

    fn add_line(&mut self, subject: Purpose, verdict: String, start: Option<usize>) {
        self.lines.push(Line { subject, verdict, start });
    }

    /// Adds a run and returns its index. The run starts in the state after the scenario's setup.
    fn add_start(&mut self, purpose: Purpose, trace: &Trace) -> Result<usize, ExplorerError> {
        let (cluster, model) = (trace.model.clone(), (self.encode)(trace.model.clone()));
        let steps = trace.steps.iter().skip(cluster.setup().len());
        let run = Vec::from_iter(steps.map(|step| step.action.clone()));
        let indexes = indexes(&crate::stateright::space(&model), &run);
        if let Some(impossible) = run.get(indexes.len()) {
            return Err(ExplorerError::Action(cluster.readable(&impossible.to_string())));
        }
        let mechanisms = trace.reaches().iter().map(|(mechanism, _)| *mechanism).collect();
        self.starts.0.push(Start {
            purpose,
            model,
            cluster,
            run,
            indexes,
            mechanisms,
            is_unfolded: false,
        });
        Ok(self.starts.0.len() - 1)
    }

    /// The URL path to the last state of the run with this index.
    fn link(&self, start: usize) -> String {
        joined(&[&[start], &self.starts.0[start].indexes[..]].concat())
    }

    fn length(&self, start: usize) -> String {
        let Start { cluster, run, .. } = &self.starts.0[start];
        counted(cluster.setup().len() + run.len(), "action")
    }
}

fn outcome_verdict(one: &OutcomeVerdict) -> String {
    let sign = if one.outcome() == Outcome::AsExpected { "✓" } else { "⚠" };
    match (one.finding.status, one.search.report.model.scenario().delays()) {
        (Status::Reached, _) => format!("{sign} Possible"),
        (Status::Unreachable, None) => format!("{sign} Never"),
        (Status::Unreachable, Some(delays)) => format!("{sign} Never {}", with_delays(delays)),
        (status, _) => verdict(status).into(),
    }
}

/// A status as text. The symbols are not emoji, because many Linux systems lack a font for those.
fn verdict(status: Status) -> &'static str {
    match status {
        Status::Holds => "✓ Holds",
        Status::Refuted => "⚠ Refuted",
        Status::Reached => "✓ Reached",
        Status::Unreachable => "⚠ Never reached",
        Status::Inconclusive => "? Inconclusive",
    }
}

impl<M: Encodes> Corrections for Explorer<M> {
    fn script(&self) -> String {
        let page = json!({ "opening": self.path(), "setup": self.report.model.setup().len() });
        format!("const dynamo = {page};\n{}", include_str!("page.js"))
    }

    fn status(&self, status: &mut Value) {
        let report = &self.report;
        let line = |line: &Line| {
            let link = line.start.map(|start| self.link(start));
            let more = json!({ "summary": line.verdict, "meaning": line.subject.meaning() });
            line.subject.entry(link, more)
        };
        *status = json!({
            "done": true,
            "model": std::any::type_name::<M>(),
            "scenario": report.model.scenario().title,
            "bounds": report.bounds(),
            "state_count": report.generated(),
            "unique_state_count": report.unique(),
            "max_depth": report.depth(),
            "limit": report.limited_by(),
            "properties": Vec::from_iter(self.lines.iter().map(line)),
        });
    }

    fn state(&self, path: &[usize], view: &mut Value) -> Option<()> {
        self.starts.0.get(path[0])?.correct(&path[1..], view)
    }
}
