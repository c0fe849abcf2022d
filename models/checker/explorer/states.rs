//! Answers the requests of the Explorer's page about a state: its text, its diagram, and which
//! properties are true in it.

use super::Encodes;
use super::front::Corrections;
use super::starts::Start;
use super::verdicts::{Explorer, entry};
use crate::check::conclusions::caption::Caption;
use crate::check::conclusions::conclusion::Conclusion;
use crate::check::monitor::{Monitor, asking_all};
use crate::check::planning::goal::Goal;
use crate::cluster_model::hashed::fingerprint;
use crate::cluster_model::{Action, ClusterModel};
use crate::cluster_model::{BEYOND_THE_BOUND, WithinBound};
use crate::scenario::NodeNumbers;
use crate::scenario::{Property, Sought};
use crate::trace::{Trace, svg};
use ::stateright::Model;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// A state that the page has asked for, with the run that leads to it. `path` is its address: the
/// index of a `Start`, and then the index of each action among those that were possible.
#[derive(Clone)]
struct Position<M: Encodes> {
    path: Vec<usize>,
    start: Arc<Start<M>>,
    state: <M as Model>::State,
    trace: Trace,
    /// One entry for each of `Explorer::verdicts`. A monitor follows the run and evaluates that
    /// verdict's goal in each state. `None` if the goal cannot be evaluated in this way.
    monitors: Vec<Option<Monitor>>,
    bound: Option<WithinBound>,
    leaves_bound: bool,
}

pub(super) struct States<'a, M: Encodes> {
    pub(super) explorer: &'a Explorer<M>,
    identity: String,
    /// The runs at which a user can start: first those of `explorer`, and then those that
    /// `ahead.rs` has found since.
    starts: Mutex<Vec<Arc<Start<M>>>>,
    /// A cache of the last position. The page asks for each prefix of a path in turn, so the next
    /// position usually needs only one more step.
    last: Mutex<Option<Position<M>>>,
}

impl<'a, M: Encodes> States<'a, M> {
    pub(super) fn new(explorer: &'a Explorer<M>) -> Self {
        let starts = Mutex::new(explorer.starts.0.iter().cloned().map(Arc::new).collect());
        States { explorer, identity: explorer.identity(), starts, last: Mutex::new(None) }
    }

    pub(super) fn starts(&self) -> MutexGuard<'_, Vec<Arc<Start<M>>>> {
        self.starts.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn position(&self, path: &[usize]) -> Option<Position<M>> {
        let mut last = self.last.lock().unwrap_or_else(PoisonError::into_inner);
        let mut at = match last.take() {
            Some(known) if path.starts_with(&known.path) => known,
            _ => self.start(*path.first()?)?,
        };
        for &index in &path[at.path.len()..] {
            at = self.next(at, index)?;
        }
        Some(last.insert(at).clone())
    }

    fn start(&self, index: usize) -> Option<Position<M>> {
        let (start, report) = (self.starts().get(index)?.clone(), &self.explorer.report);
        let judged = asking_all(&start.run.model, report.model.scenario())?;
        let monitor = |it: &Conclusion| Monitor::new(it.goal, &judged, &report.own_properties);
        Some(Position {
            path: vec![index],
            start: start.clone(),
            state: start.model.init_states().remove(0),
            trace: Trace::new(&start.run.model, None, &[]),
            monitors: self.explorer.verdicts.iter().map(monitor).collect(),
            bound: WithinBound::start(&start.run.model),
            leaves_bound: false,
        })
    }

    /// Takes the action with this `index` among those that are possible at `at`, and returns the
    /// new position. Returns `None` if there is no such action.
    fn next(&self, mut at: Position<M>, index: usize) -> Option<Position<M>> {
        let start = at.start.clone();
        let model = &start.model;
        let action: Action = super::actions_of(model, &at.state).into_iter().nth(index)?;
        at.state = model.next_state(&at.state, action.clone())?;
        at.path.push(index);
        at.trace.push(action.clone());
        for monitor in at.monitors.iter_mut().flatten() {
            monitor.step(&action);
        }
        let was_within = at.bound.is_some();
        at.bound = at.bound.and_then(|it| it.after(&action, at.trace.last()));
        at.leaves_bound = was_within && at.bound.is_none();
        Some(at)
    }

    /// Returns each verdict, and whether its goal (a violation or an example) is met at `at`. If
    /// `at` is the end of a stored run, that run's verdict comes first. Liveness and availability
    /// cannot be evaluated in a single state, so they appear only at the end of their
    /// counterexample.
    fn truths(&self, at: &Position<M>) -> Vec<(&'a Conclusion, bool)> {
        let (start, mut all) = (&at.start, Vec::new());
        for (verdict, monitor) in self.explorer.verdicts.iter().zip(&at.monitors) {
            if Some(verdict.goal) == start.goal && at.path[1..] == start.indexes {
                all.insert(0, (verdict, true));
            } else if let Some(monitor) = monitor {
                all.push((verdict, monitor.is_met()));
            }
        }
        all
    }

    /// The state in the form of Stateright's JSON, without a diagram.
    fn view(&self, at: &Position<M>) -> Value {
        let (trace, cluster) = (&at.trace, &at.trace.model);
        let mut action = match trace.steps.last() {
            Some(step) if at.path.len() > 1 => cluster.labelled(&trace.words(step)),
            _ => at.start.label.clone(),
        };
        if at.leaves_bound {
            action += BEYOND_THE_BOUND;
        }
        let mut text = cluster.state_in_words(trace.last());
        let numbers = NodeNumbers::of(cluster.scenario());
        // The nodes in one stage of a layout change share a line, as in "n0 n1: moving".
        let mut stages: Vec<(String, String)> = Vec::new();
        for (node, host) in trace.last().nodes.iter().enumerate() {
            let Some(stage) = cluster.stage(node, host) else { continue };
            let name = numbers.name(node as u64);
            match stages.iter_mut().find(|(_, known)| *known == stage) {
                Some((names, _)) => *names += &format!(" {name}"),
                None => stages.push((name.to_string(), stage)),
            }
        }
        for (names, stage) in stages {
            text += &format!("\n{names}: {}", numbers.named(&stage));
        }
        // Add a fingerprint. The page treats states with equal text as the same state, but the text
        // above omits details in which states can differ.
        text += &format!("\nfingerprint: {:016x}", fingerprint(&at.state));
        let truths = self.truths(at).into_iter();
        let properties =
            truths.map(|(it, is_met)| entry(it.goal, &it.name, None, self.truth(at, it, is_met)));
        json!({
            "actionIndex": at.path.last(),
            "action": action,
            "state": text.trim_start(),
            "outcome": null,
            "properties": Vec::from_iter(properties),
        })
    }

    fn truth(&self, at: &Position<M>, verdict: &Conclusion, is_met: bool) -> Value {
        let name = &verdict.name;
        let (icon, summary, finding) = match (verdict.goal, is_met) {
            (Goal::Violation(_) | Goal::User { is_wanted: false, .. }, false) => {
                ("", "True here", None)
            }
            (_, false) => ("", "Not here", None),
            (Goal::Violation(property), true) => {
                let why = self
                    .judged(at, Some(property))
                    .why()
                    .map_or(String::new(), |why| format!(": {}", at.trace.model.labelled(&why)));
                ("⚠", "False here", Some(format!("{name} is false here{why}.")))
            }
            (Goal::User { is_liveness: true, .. }, true) => {
                ("⚠", "Never true", Some(format!("{name} is never true in this run.")))
            }
            (Goal::User { is_wanted: false, .. }, true) => {
                ("⚠", "False here", Some(format!("{name} is false here.")))
            }
            (Goal::Outcome(Sought::Line(line)), true)
                if !self.explorer.report.model.scenario().outcomes[line].is_possible =>
            {
                (
                    "⚠",
                    "Reached here",
                    Some(format!("{name} is reached here, but is expected never to happen.")),
                )
            }
            (Goal::Example(_), true) => (
                "✓",
                "Reached here",
                Some(format!("{name} is reached here. {}", verdict.meaning())),
            ),
            (_, true) => (
                self.explorer.tick(verdict),
                "Reached here",
                Some(format!("{name} is reached here.")),
            ),
        };
        json!({ "icon": icon, "summary": summary, "finding": finding })
    }

    /// Rebuilds the run to `at` in a model that checks `property`, so that the trace can explain a
    /// violation. If the run's own model does not check it, the model of its monitor is used.
    fn judged(&self, at: &Position<M>, property: Option<Property>) -> Trace {
        let mut model: &ClusterModel = &at.trace.model;
        if let Some(property) = property
            && !model.asked().any(|it| it == property)
        {
            let index =
                self.explorer.verdicts.iter().position(|it| it.property() == Some(property));
            model = index.and_then(|it| at.monitors[it].as_ref()).map_or(model, Monitor::model);
        }
        let steps = &at.trace.steps[model.setup().len()..];
        Trace::new(model, property, &Vec::from_iter(steps.iter().map(|it| it.action.clone())))
    }

    /// Returns the run to `at`, prepared for a diagram. The trace is marked with the first property
    /// that is false at `at`, and with the protocol mechanisms that the stored run demonstrates.
    fn drawn(&self, at: &Position<M>) -> Trace {
        let start = &at.start;
        let mut met = self.truths(at).into_iter().filter(|it| it.1).map(|it| it.0.goal);
        let trace = match met
            .find(|it| matches!(it, Goal::Violation(_) | Goal::User { is_wanted: false, .. }))
        {
            Some(Goal::Violation(property)) => self.judged(at, Some(property)),
            Some(Goal::User { name, is_liveness, .. }) => {
                self.judged(at, None).refuting(name, is_liveness)
            }
            _ => self.judged(at, None),
        };
        let trace = trace.reaching(&Vec::from_iter(start.run.reaches().iter().map(|it| it.0)));
        if start.is_unfolded { trace.unfolded() } else { trace }
    }

    fn successors(&self, path: &[usize]) -> Option<Value> {
        if path.is_empty() {
            return Some((0..).map_while(|it| self.start(it)).map(|it| self.view(&it)).collect());
        }
        let at = self.position(path)?;
        let next = (0..).map_while(|index| self.next(at.clone(), index));
        let mut views = Vec::from_iter(next.map(|next| self.view(&next)));
        // Two different actions can have the same text, because the text omits some details. Number
        // the repeated texts, so that the user can tell the actions apart.
        let mut counts = BTreeMap::new();
        for view in &mut views {
            let action = view["action"].as_str().unwrap_or_default().to_owned();
            let count = counts.entry(action.clone()).and_modify(|count| *count += 1).or_insert(1);
            if *count > 1 {
                view["action"] = format!("{action} (choice {count})").into();
            }
        }
        Some(views.into())
    }

    /// Returns the diagram for the state at `path`, as JSON. If `path` is a prefix of a stored run,
    /// the diagram shows that whole run. Its cycle and its highlighted steps then stay visible
    /// while the user steps through it.
    fn diagram(&self, path: &[usize]) -> Option<Value> {
        let start = self.starts().get(*path.first()?)?.clone();
        let whole = [&path[..1], &start.indexes].concat();
        let trace =
            self.drawn(&self.position(if whole.starts_with(path) { &whole } else { path })?);
        let folds = Vec::from_iter(
            trace
                .rows()
                .iter()
                .filter(|it| it.is_folded())
                .map(|it| [it.steps.start + 1, it.steps.end]),
        );
        let verdict = self.explorer.verdicts.iter().find(|it| Some(it.goal) == start.goal);
        let mut caption = Caption::of(&trace, verdict.and_then(Conclusion::outcome_line));
        // For the run of an `Application`, the caption must give the verdict on the user's
        // condition, and not on the line of `[outcomes]` that was generated to find the run.
        if let (Some(caption), Some(verdict)) = (&mut caption, verdict)
            && matches!(verdict.goal, Goal::User { .. })
            && !verdict.words.is_empty()
            && whole.starts_with(path)
        {
            caption.answer = verdict.answer();
        }
        let (svg, tops) = trace.explored_diagram();
        Some(json!({
            "svg": svg,
            "setup": trace.model.setup().len(),
            "tops": tops,
            "folds": folds,
            "flying": Vec::from_iter((0..=trace.steps.len()).map(|it| trace.in_flight(it))),
            "answer": caption.as_ref().map(|it| &it.answer),
            "cause": caption.as_ref().map(|it| &it.cause),
            "marks": caption.as_ref().map(|it| &it.steps),
        }))
    }
}

impl<M: Encodes> Corrections for States<'_, M> {
    fn script(&self) -> String {
        let page = json!({ "opening": self.explorer.path(), "identity": self.identity });
        format!("const dynamo = {page};\n{}", include_str!("page.js"))
    }

    fn identity(&self) -> Option<&str> {
        Some(&self.identity)
    }

    fn status(&self, status: &mut Value) {
        *status = self.explorer.status();
    }

    fn state(&self, path: &[usize], view: &mut Value) -> Option<()> {
        let at = match path.split_last()? {
            (&start, []) => self.start(start)?,
            (&last, before) => self.next(self.position(before)?, last)?,
        };
        *view = self.view(&at);
        view["svg"] = svg::diagram(&self.drawn(&at)).into();
        Some(())
    }

    /// Answers the extra URLs that `page.js` uses. Stateright's own `/.states` includes a diagram
    /// for every successor, but the page shows only one. So the page asks for `/.successors`, which
    /// has no diagrams, and for a single `/.diagram`.
    fn answer(&self, url: &str) -> Option<Value> {
        let mut parts = url.split('/').skip(1);
        let (what, path): (_, Option<Vec<usize>>) =
            (parts.next()?, parts.map(|it| it.parse().ok()).collect());
        match what {
            ".identity" => Some(self.identity.clone().into()),
            ".successors" => self.successors(&path?),
            ".ahead" => Some(self.ahead(&self.position(&path?)?.trace)),
            ".diagram" => self.diagram(&path?),
            _ => None,
        }
    }
}
