//! Converts between an application and the model checker. An *ending* (the clients' requests and
//! answers in one run) becomes a scenario and a line of `[outcomes]`. A run of that scenario
//! becomes replies for the user's code.

use super::logs::{Answer, Logs, Place};
use super::program::{Replies, Request};
use super::{ApplicationError, Failed};
use crate::scenario::UNTITLED;
use crate::scenario::{ClientOutcome, MAX_KEY_CHARS, Op, Scenario};
use crate::trace::{Event, Trace};
use dynamo_properties::bounded_history::MAX_PUTS;
use dynamo_protocol::message;
use dynamo_protocol::message::PutResult;
use dynamo_protocol::words::{escaped, shortened};
use std::collections::{BTreeMap, BTreeSet};

/// A trace shows this many characters of a value.
const SHOWN_CHARS: usize = 40;

/// The maximum numbers of requests and of clients in a run that is repeated in the cluster model.
/// The model stores them in small bit sets.
const MAX_REENACTED_REQUESTS: usize = 63;
const MAX_REENACTED_CLIENTS: usize = 15;

/// The cluster and its faults, and the order of the clients.
pub(super) struct Setting {
    text: String,
    /// The parsed `text`, with one dummy client that sends a get. It is used to read the settings
    /// and faults.
    pub(super) scenario: Scenario,
    /// For each client, its stage. A client starts when all clients of lower stages have finished.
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
        // Add the line `format = 1` if it is missing. A raw string often begins with an empty line.
        // Replace that line, so that the line numbers in error messages stay correct.
        let text = match text.strip_prefix('\n') {
            _ if has_key("format") => text.into(),
            rest => format!("format = 1\n{}", rest.unwrap_or(text)),
        };
        let scenario = parse(&text, "[[client]]\nsteps = [\"get k\"]")?;
        Ok(Setting { text, scenario, stages: Vec::new() })
    }

    /// Returns TOML text with one `[[client]]` table for each client in `logs`. A client's first
    /// step waits for the last steps of the clients in the previous stage.
    pub(super) fn scripts(&self, logs: &Logs) -> String {
        let mut text = String::new();
        for (client, mut steps) in steps_of(logs).into_iter().enumerate() {
            for earlier in
                (0..client).filter(|other| self.stages[*other] + 1 == self.stages[client])
            {
                steps[0] += &format!(" after c{earlier}.{}", logs.0[earlier].len());
            }
            text += &format!("[[client]]\nsteps = {steps:?}\n");
        }
        text
    }

    /// Returns the user's scenario with the `[[client]]` tables in `scripts` added. The scenario
    /// has no properties to check yet.
    pub(super) fn with_scripts(&self, scripts: &str) -> Result<Scenario, ApplicationError> {
        parse(&self.text, scripts)
    }

    /// Returns a scenario in which the clients send the requests of `logs`. It is meant for
    /// replaying a single run, so it may have more clients and steps than a search allows. Returns
    /// `None` if `logs` is too large even for that.
    pub(super) fn scenario_of(&self, logs: &Logs) -> Option<Scenario> {
        if logs.fits_a_scenario() {
            return self.with_scripts(&self.scripts(logs)).ok();
        }
        if logs.writes().count() > MAX_PUTS
            || logs.entries().count() > MAX_REENACTED_REQUESTS
            || logs.0.len() > MAX_REENACTED_CLIENTS
        {
            return None;
        }
        let parsed = |steps: Vec<String>| steps.iter().map(|step| step.parse().ok()).collect();
        let clients = steps_of(logs).into_iter().map(parsed).collect::<Option<_>>()?;
        Some(Scenario { clients, ..self.scenario.clone() })
    }
}

/// Returns each client's requests as the steps of a scenario.
fn steps_of(logs: &Logs) -> Vec<Vec<String>> {
    let names = key_names(logs);
    // The log already has the read of each delete as a request of its own.
    let step = |(request, _): &(Request, _)| match request {
        Request::Delete(_) => format!("{} {}", Op::DeleteBlind, names[request.key()]),
        _ => format!("{} {}", request.verb(), names[request.key()]),
    };
    logs.0.iter().map(|log| log.iter().map(step).collect()).collect()
}

fn parse(setting: &str, scripts: &str) -> Result<Scenario, ApplicationError> {
    let mut scenario = Scenario::parse(&format!("{setting}\n{scripts}"), "the application")?;
    if scenario.has_questions() || !scenario.outcomes.is_empty() || !scenario.past.is_empty() {
        let why = "the closures of an application are its clients and questions: remove the others";
        return Err(ApplicationError::Unsupported(why.into()));
    }
    if scenario.title == UNTITLED {
        scenario.title = "An application".into();
    }
    scenario.expect.clear();
    // The user's code decides what a client does after a failed get.
    scenario.writes_after_failed_get = true;
    Ok(scenario)
}

/// Maps each key of the application to its name in a scenario. A key keeps its own name if that is
/// valid in a scenario's step, and contains no word like `v1` or `key1`, which `labels` would
/// replace in a trace. Any other key gets a name such as `key1`.
pub(super) fn key_names(logs: &Logs) -> BTreeMap<&str, String> {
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

/// Returns the name of each write's value in the scenario: `v1` for the first write, and so on.
fn value_names(logs: &Logs) -> BTreeMap<Place, String> {
    (1..).zip(logs.writes()).map(|(number, (place, _))| (place, format!("v{number}"))).collect()
}

/// Converts the answers in `logs` to a line of `[outcomes]`. The clients of `scenario` must send
/// the requests of `logs`.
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

/// Maps the scenario's names, such as `v1` and `key1`, to the application's own values and keys,
/// for display in a trace. If two puts write equal values, each label also names its request, as in
/// `"1"(c0.2)`.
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

pub(super) fn quoted(text: &str) -> String {
    format!("\"{}\"", escaped(shortened(text, SHOWN_CHARS).as_bytes()))
}

/// Returns the replies that each client receives in `run`. `logs` supplies only the requests. The
/// answers come from the run itself, so that the caller can confirm them independently.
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
            replies.push((request, reply_of(answer, logs, (client, replies.len()))));
        }
    }
    all
}

/// Converts a node's `answer` to the result that the user's code receives for the request `step` of
/// `client`. `answer` is `None` if the client got no answer.
pub(super) fn reply_of(
    answer: Option<&message::Answer>,
    logs: &Logs,
    (client, step): Place,
) -> Result<Vec<String>, Failed> {
    if logs.0[client][step].0.is_write() { end_of_write(answer) } else { end_of_get(answer, logs) }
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
            Ok(logs.values(puts.map(|(index, _)| index)))
        }
        Some(message::Answer::NotFound { .. }) => Ok(Vec::new()),
        _ => Err(Failed::NotApplied),
    }
}
