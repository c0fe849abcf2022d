//! Turns an ending into a scenario and a line of `[outcomes]`, and a run of that scenario back into replies.

use super::endings::{Answer, Logs, Place};
use super::program::{Replies, Request};
use super::{ApplicationError, Failed};
use crate::scenario::internal::{UNTITLED, has_questions};
use crate::scenario::{ClientOutcome, MAX_KEY_CHARS, Scenario};
use crate::trace::{Event, Trace};
use dynamo_protocol::internal::PutResult;
use dynamo_protocol::message;
use std::collections::{BTreeMap, BTreeSet};

/// A trace shows this many characters of a value.
const SHOWN_CHARS: usize = 40;

/// The cluster and its faults, and the order of the clients.
pub(super) struct Setting {
    text: String,
    /// The scenario with one get, for its settings.
    pub(super) scenario: Scenario,
    /// For each client, a number. It starts when all clients with a lower one have ended.
    pub(super) stages: Vec<usize>,
}

impl Setting {
    pub(super) fn parse(text: &str) -> Result<Setting, ApplicationError> {
        let has_key = |key: &str| {
            let starts = text.lines().map(|line| line.trim_start().trim_start_matches('['));
            starts
                .filter_map(|line| line.strip_prefix(key))
                .any(|rest| rest.starts_with([' ', '=', ']']))
        };
        let own = ["client", "past", "outcomes", "expect", "reaches"]
            .into_iter()
            .find(|key| has_key(key));
        if let Some(key) = own {
            let why = format!(
                "the closures of an application are its clients and questions: remove `{key}`"
            );
            return Err(ApplicationError::Unsupported(why));
        }
        // The text of a raw string often begins with an empty line. The numbers of its lines then stay.
        let text = match text.strip_prefix('\n') {
            _ if has_key("format") => text.into(),
            rest => format!("format = 1\n{}", rest.unwrap_or(text)),
        };
        let scenario = parse(&text, "[[client]]\nsteps = [\"get k\"]")?;
        Ok(Setting { text, scenario, stages: Vec::new() })
    }

    /// The table `[[client]]` for each log.
    pub(super) fn scripts(&self, logs: &Logs) -> String {
        let (names, mut text) = (key_names(logs), String::new());
        for (client, log) in logs.0.iter().enumerate() {
            let mut steps = Vec::new();
            for (request, _) in log {
                let op = match request {
                    Request::Get(_) => "get",
                    Request::Put(..) => "put",
                    Request::Delete(_) => "delete",
                };
                steps.push(format!("{op} {}", names[request.key()]));
            }
            for earlier in
                (0..client).filter(|other| self.stages[*other] + 1 == self.stages[client])
            {
                steps[0] += &format!(" after c{earlier}.{}", logs.0[earlier].len());
            }
            text += &format!("[[client]]\nsteps = {steps:?}\n");
        }
        text
    }

    /// The scenario with `scripts`. It asks nothing.
    pub(super) fn with_scripts(&self, scripts: &str) -> Result<Scenario, ApplicationError> {
        parse(&self.text, scripts)
    }
}

fn parse(setting: &str, scripts: &str) -> Result<Scenario, ApplicationError> {
    let mut scenario = Scenario::parse(&format!("{setting}\n{scripts}"), "the application")?;
    if has_questions(&scenario) || !scenario.outcomes().is_empty() || !scenario.past.is_empty() {
        let why = "the closures of an application are its clients and questions: remove the others";
        return Err(ApplicationError::Unsupported(why.into()));
    }
    if scenario.title == UNTITLED {
        scenario.title = "An application".into();
    }
    scenario.expect.clear();
    Ok(scenario)
}

/// The name of each key in a scenario. A key keeps its own if a step can have it, and no label is a part of it.
fn key_names(logs: &Logs) -> BTreeMap<&str, String> {
    let is_label = |word: &str| {
        let number = word.strip_prefix('v').or(word.strip_prefix("key"));
        number.is_some_and(|number| number.parse::<usize>().is_ok())
    };
    let mut names = BTreeMap::new();
    for (_, request, _) in logs.entries() {
        let key = request.key();
        let is_plain = (1..=MAX_KEY_CHARS).contains(&key.len())
            && key.chars().all(|letter| letter.is_ascii_alphanumeric() || "._/:-".contains(letter))
            && !key.split(|letter: char| !letter.is_alphanumeric()).any(is_label);
        let name = if is_plain { key.into() } else { format!("key{}", names.len() + 1) };
        names.entry(key).or_insert(name);
    }
    names
}

/// `v1` for the first write, and so on.
fn value_names(logs: &Logs) -> BTreeMap<Place, String> {
    (1..).zip(logs.writes()).map(|(number, (place, _))| (place, format!("v{number}"))).collect()
}

/// The answers of `logs` as an outcome of `scenario`, which has its scripts.
pub(super) fn line(logs: &Logs, scenario: &Scenario) -> ClientOutcome {
    let (names, mut parts) = (value_names(logs), Vec::new());
    for ((client, step), _, answer) in logs.entries() {
        let request = format!("c{client}.{}", step + 1);
        let ending = match answer {
            Answer::Stored => "stored".into(),
            Answer::Failed(None) => "failed".into(),
            Answer::Failed(Some(Failed::NotApplied)) => "refused".into(),
            Answer::Failed(Some(_)) => format!("failed, {request} != refused"),
            Answer::Read { puts, .. } if puts.is_empty() => "none".into(),
            Answer::Read { puts, has_tombstone } => {
                let siblings = puts.iter().map(|put| names[put].as_str());
                Vec::from_iter(siblings.chain(has_tombstone.then_some("deleted"))).join("|")
            }
        };
        parts.push(format!("{request} = {ending}"));
    }
    ClientOutcome::parse(&parts.join(", "), scenario).expect("the scenario has these requests")
}

/// The text that people see for each value, and for each renamed key. Equal values also name their puts.
pub(super) fn labels(logs: &Logs) -> BTreeMap<String, String> {
    let (names, mut labels) = (value_names(logs), BTreeMap::new());
    let shown = |request: &Request| request.value().map(|value| quoted(value));
    for (place @ (client, step), request) in logs.writes() {
        let Some(mut label) = shown(request) else { continue };
        let mut others = logs.writes().filter(|(other, _)| *other != place);
        if others.any(|(_, other)| shown(other) == shown(request)) {
            label += &format!("(c{client}.{})", step + 1);
        }
        labels.insert(names[&place].clone(), label);
    }
    for (key, name) in key_names(logs).into_iter().filter(|(key, name)| key != name) {
        labels.insert(name, quoted(key));
    }
    labels
}

fn quoted(text: &str) -> String {
    match text.char_indices().nth(SHOWN_CHARS) {
        Some((end, _)) => format!("{:?}", format!("{}…", &text[..end])),
        None => format!("{text:?}"),
    }
}

/// The replies that the nodes give in `run`. It takes only the requests from `logs`, and none of their answers.
pub(super) fn replies_in(run: &Trace, logs: &Logs) -> Vec<Replies> {
    let mut all = vec![Replies::new(); logs.0.len()];
    for step in &run.steps {
        for (client, replies) in all.iter_mut().enumerate() {
            if usize::from(step.after.run.clients[client].done) == replies.len() {
                continue;
            }
            let answer = step.events.iter().find_map(|event| match event {
                Event::Answers { client: to, answer, .. } if *to == client => Some(answer),
                _ => None,
            });
            let request = logs.0[client][replies.len()].0.clone();
            let reply =
                if request.is_write() { end_of_write(answer) } else { end_of_get(answer, logs) };
            replies.push((request, reply));
        }
    }
    all
}

fn end_of_write(answer: Option<&message::Answer>) -> Result<Vec<String>, Failed> {
    match answer.map(PutResult::of) {
        Some(PutResult::Stored(_)) => Ok(Vec::new()),
        Some(PutResult::Refused(_)) => Err(Failed::NotApplied),
        Some(PutResult::MaybeApplied) | None => Err(Failed::MaybeApplied),
    }
}

fn end_of_get(answer: Option<&message::Answer>, logs: &Logs) -> Result<Vec<String>, Failed> {
    match answer {
        Some(message::Answer::Found { siblings, .. }) => {
            let values = siblings.iter().filter_map(|sibling| sibling.value.as_ref());
            let returned = BTreeSet::from_iter(values.map(ToString::to_string));
            let puts = value_names(logs).into_iter().filter(|(_, name)| returned.contains(name));
            Ok(logs.values(puts.map(|(place, _)| place)))
        }
        Some(message::Answer::NotFound { .. }) => Ok(Vec::new()),
        _ => Err(Failed::NotApplied),
    }
}
