//! `dynamo promises --require`: fails unless the named guarantees hold.

use dynamo_models::analyses::promises::words::Answer;
use dynamo_models::analyses::promises::zones::ZoneAnswer;
use dynamo_models::analyses::promises::{Condition, Promise};
use dynamo_models::scenario::Property;
use dynamo_protocol::names::{Problem, unknown};
use serde_json::{Value, json};

/// The guarantees that concern the loss or outage of a whole zone. Each entry has the name that
/// `--require` accepts, and the property that must hold despite that fault.
const OF_ZONES: [(&str, Property); 3] = [
    ("zone-durable", Property::DurableF),
    ("zone-writes", Property::AvailableWrites),
    ("zone-reads", Property::AvailableReads),
];

/// A guarantee that the user requires.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Requirement {
    Promise(Promise),
    OfZones(&'static str, Property),
}

pub(super) fn requirement(name: &str) -> Result<Requirement, Problem> {
    if let Some((name, property)) = OF_ZONES.into_iter().find(|(known, _)| *known == name) {
        return Ok(Requirement::OfZones(name, property));
    }
    let names = Promise::ALL.iter().map(|promise| promise.name());
    let names = Vec::from_iter(names.chain(OF_ZONES.map(|(name, _)| name)));
    name.parse().map(Requirement::Promise).map_err(|_| unknown("promise", name, &names))
}

/// The guarantees of `--require` that are not met. `broken` lists those that do not hold, or hold
/// only under conditions. `open` lists those that the check could not decide.
#[derive(Default)]
pub(super) struct Gate {
    pub(super) broken: Vec<String>,
    pub(super) open: Vec<String>,
}

impl Gate {
    pub(super) fn of(required: &[Requirement], answers: &[Answer], zones: &[ZoneAnswer]) -> Gate {
        let mut gate = Gate::default();
        for requirement in required {
            match *requirement {
                Requirement::Promise(promise) => {
                    gate.judge(promise, answers.iter().find(|answer| answer.promise == promise));
                }
                Requirement::OfZones(name, property) => {
                    match zones.iter().find(|answer| answer.property == property) {
                        Some(answer) if answer.broken_by.is_none() => {}
                        Some(_) => gate.broken.push(name.into()),
                        None => gate.broken.push(format!("{name} (the nodes have no zones)")),
                    }
                }
            }
        }
        gate
    }

    /// Adds `promise` to `broken` if `answer` refutes it, or says that it holds only under
    /// conditions. Adds it to `open` if `answer` is undecided. `answer` is `None` if a weaker
    /// guarantee is already broken; `promise` then counts as broken too.
    fn judge(&mut self, promise: Promise, answer: Option<&Answer>) {
        let Some(answer) = answer else { return self.broken.push(promise.to_string()) };
        // Ignore `FewNodes`. That condition excludes only clusters that are larger than the one
        // that the user has asked about.
        let is_conditional = answer.terms.conditions.iter().any(|one| *one != Condition::FewNodes);
        match answer.holds() {
            Some(true) if is_conditional => {
                self.broken.push(format!("{promise} (it has conditions)"))
            }
            Some(true) => {}
            Some(false) => self.broken.push(promise.to_string()),
            None => self.open.push(promise.to_string()),
        }
    }

    pub(super) fn sentence(&self) -> String {
        match (self.broken.join(", "), self.open.join(", ")) {
            (broken, _) if !broken.is_empty() => format!("REQUIRED, BUT NOT KEPT: {broken}."),
            (_, open) if !open.is_empty() => format!("REQUIRED, BUT UNDECIDED: {open}."),
            _ => "Every required promise is kept.".into(),
        }
    }

    pub(super) fn json(&self) -> Value {
        json!({ "broken": self.broken, "undecided": self.open })
    }
}
