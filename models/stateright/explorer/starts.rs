//! The model that Stateright's Explorer serves. It has several initial states: one for exploring
//! the scenario freely, and one for each counterexample or example that the page links to.
//!
//! Each run needs its own initial state, because the runs of one scenario can come from different
//! models. For example, the model for `linearizable` records the history, and a counterexample may
//! need the keys at other positions on the ring. The initial state also determines what the diagram
//! highlights.

use super::{Encodes, follow};
use crate::cluster_model::hashed::{Hashed, fingerprint};
use crate::cluster_model::{Action, ClusterModel, Host};
use crate::scenario::{Mechanism, Property};
use crate::search::{Marks, Space as _, number};
use crate::stateright::space;
use crate::trace::{Trace, svg};
use ::stateright::{Model, Path};
use serde_json::{Value, json};

/// The reason why a run is shown.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Purpose {
    /// The empty run, from which the user explores freely.
    Scenario,
    Refutes(Property),
    Reaches(Mechanism),
    /// A counterexample of the user-defined property with this name.
    RefutesOwn(&'static str),
    /// A run that reaches the user-defined goal with this name.
    ReachesOwn(&'static str),
    /// A run that was loaded from a trace file. The value is the property that the run refutes, if
    /// any.
    Saved(Option<Property>),
}

#[derive(Clone)]
pub(super) struct Start<M> {
    pub(super) purpose: Purpose,
    pub(super) model: M,
    /// The cluster model from which `model` was built. It is used to draw the diagrams.
    pub(super) cluster: ClusterModel,
    pub(super) run: Vec<Action>,
    /// For each action in `run`, its position among the actions that are possible at that point.
    pub(super) indexes: Vec<usize>,
    /// The protocol mechanisms (such as read repair) that this run demonstrates.
    pub(super) mechanisms: Vec<Mechanism>,
    pub(super) is_unfolded: bool,
}

#[derive(Clone)]
pub(super) struct Starts<M>(pub(super) Vec<Start<M>>);

impl Purpose {
    /// An entry in Stateright's JSON list of properties. `more` holds extra fields for `page.js`.
    pub(super) fn entry(self, link: Option<String>, more: Value) -> Value {
        let (expectation, name) = self.heading();
        json!([expectation, name, link, more])
    }

    /// Returns the kind of the property in Stateright's terms, such as `Always`, and the property's
    /// name.
    fn heading(self) -> (&'static str, &'static str) {
        match self {
            Purpose::Refutes(Property::Converges) => ("Eventually", Property::Converges.name()),
            Purpose::Refutes(property) => ("Always", property.name()),
            Purpose::Reaches(mechanism) => ("Sometimes", mechanism.name()),
            Purpose::RefutesOwn(name) => ("Always", name),
            Purpose::ReachesOwn(name) => ("Sometimes", name),
            Purpose::Scenario | Purpose::Saved(_) => ("", "the saved run"),
        }
    }

    pub(super) fn meaning(self) -> &'static str {
        match self {
            Purpose::Refutes(property) => property.meaning(),
            Purpose::Reaches(mechanism) => Mechanism::NAMES[mechanism as usize].1,
            _ => "",
        }
    }

    fn refuted(self) -> Option<Property> {
        match self {
            Purpose::Refutes(property) | Purpose::Saved(Some(property)) => Some(property),
            _ => None,
        }
    }

    /// The name of the initial state.
    fn label(self) -> String {
        let (_, name) = self.heading();
        match self {
            Purpose::Scenario => "start".into(),
            Purpose::Refutes(_) | Purpose::RefutesOwn(_) => {
                format!("start of the counterexample of {name}")
            }
            Purpose::Reaches(_) | Purpose::ReachesOwn(_) => {
                format!("start of the example of {name}")
            }
            Purpose::Saved(_) => "start of the saved run".into(),
        }
    }
}

impl<M: Encodes> Start<M> {
    /// Corrects the JSON that Stateright sends to the browser for one state. Adds readable text,
    /// and says whether each property is true in that state.
    pub(super) fn correct(&self, indexes: &[usize], view: &mut Value) -> Option<()> {
        let (actions, state) = follow(&space(&self.model), indexes)?;
        let trace = Trace::new(&self.cluster, None, &actions);
        let action = actions
            .last()
            .and(trace.steps.last())
            .map_or(self.purpose.label(), |it| trace.words(it));
        view["action"] = self.cluster.readable(&action).into();
        // Append the state's fingerprint. The page treats states with equal text as the same state,
        // but the text omits details, so different states could otherwise look equal.
        let stage = |(node, host): (usize, &Hashed<Host>)| {
            Some(format!("\nn{node}: {}", self.cluster.stage(node, host)?))
        };
        let stages = String::from_iter(trace.last().nodes.iter().enumerate().filter_map(stage));
        let text = format!("{state:?}{stages}\nfingerprint: {:016x}", fingerprint(&state));
        view["state"] = self.cluster.readable(text.trim_start()).into();
        view["outcome"] = Value::Null;
        let truths = self.truths(&actions, &state).into_iter();
        let mut entries = Vec::from_iter(truths.map(|it| self.truth_entry(&actions, it)));
        entries.extend(self.last_entry().filter(|_| actions == self.run));
        view["properties"] = entries.into();
        Some(())
    }

    /// Returns whether each property is true after `actions`. The property that this run refutes
    /// comes first. A liveness or availability property is listed only in the last state of its
    /// counterexample, because its truth is unknown in other states.
    fn truths(&self, actions: &[Action], state: &<M as Model>::State) -> Vec<(Property, bool)> {
        let (own, violated) = (self.purpose.refuted(), space(&self.model).violated(state));
        let others = self.cluster.asked().filter(|&property| Some(property) != own);
        let truth = |property: Property| match property.is_about_continuations() {
            _ if Some(property) == own && actions == self.run => Some((property, false)),
            true => None,
            false => Some((property, !violated.has(number(property)))),
        };
        own.into_iter().chain(others).filter_map(truth).collect()
    }

    fn truth_entry(&self, actions: &[Action], (property, is_true): (Property, bool)) -> Value {
        let more = match is_true {
            true => json!({ "icon": "", "summary": "True here" }),
            false => {
                let why = Trace::new(&self.cluster, Some(property), actions).why();
                let why = why.map_or(String::new(), |why| format!(": {why}"));
                let finding = format!("{property} is false here{why}.");
                json!({ "icon": "⚠", "summary": "False here", "finding": finding })
            }
        };
        Purpose::Refutes(property).entry(None, more)
    }

    /// Returns an extra entry for the page's list of properties, to be shown in the run's last
    /// state. The entry says which mechanism, goal or user-defined property the run demonstrates.
    /// The state itself does not record that.
    fn last_entry(&self) -> Option<Value> {
        let (icon, summary, verb) = match self.purpose {
            Purpose::Reaches(_) | Purpose::ReachesOwn(_) => ("✓", "Reached here", "reached"),
            Purpose::RefutesOwn(_) => ("⚠", "False here", "false"),
            _ => return None,
        };
        let (name, meaning) = (self.purpose.heading().1, self.purpose.meaning());
        let finding = format!("{name} is {verb} here. {meaning}");
        Some(
            self.purpose
                .entry(None, json!({ "icon": icon, "summary": summary, "finding": finding })),
        )
    }

    /// Draws the run as an SVG diagram. Highlights the first violated property, and the steps that
    /// use the demonstrated mechanisms.
    fn diagram(&self, actions: &[Action], state: &<M as Model>::State) -> String {
        let refuted = self.truths(actions, state).into_iter().find(|(_, is_true)| !is_true);
        let trace = Trace::new(&self.cluster, refuted.map(|(property, _)| property), actions);
        let trace = if self.is_unfolded { trace.unfolded() } else { trace };
        svg::diagram(&trace.reaching(&self.mechanisms))
    }
}

impl<M: Encodes> Model for Starts<M> {
    /// The index of the initial state from which the run began, and the current state in that run's
    /// model.
    type State = (usize, <M as Model>::State);
    type Action = Action;

    fn init_states(&self) -> Vec<Self::State> {
        self.0.iter().map(|start| space(&start.model).initial()).enumerate().collect()
    }

    fn actions(&self, (start, state): &Self::State, actions: &mut Vec<Action>) {
        actions.extend(space(&self.0[*start].model).actions(state));
    }

    fn next_state(&self, (start, state): &Self::State, action: Action) -> Option<Self::State> {
        Some((*start, space(&self.0[*start].model).step(state, &action, &mut Marks::default())))
    }

    /// Returns nothing: [`Start::correct`] supplies the text of a state.
    fn format_step(&self, _: &Self::State, _: Action) -> Option<String> {
        None
    }

    fn as_svg(&self, path: Path<Self::State, Action>) -> Option<String> {
        let (start, state) = path.last_state().clone();
        Some(self.0[start].diagram(&path.into_actions(), &state))
    }
}
