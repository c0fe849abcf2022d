//! A *situation* summarises one step of a node: the kind of its input and the kinds of its effects,
//! without keys, values or node names. Comparing situations shows whether the checker explores the
//! same kinds of step that real nodes take.

use crate::cluster_model::{Action, ClusterModel, ModelError, State, reached};
use crate::scenario::Scenario;
use crate::search::{self, Exploration, Limits, Marks, Progress, Space};
use dynamo_engine as engine;
use dynamo_protocol::door::{Effect, Effects, Input, Start};
use dynamo_protocol::message::Answer;
use std::collections::BTreeSet;
use std::fmt::{self, Write as _};
use std::sync::Mutex;

/// A summary of one node step: the kind of its input, and the kinds of its effects. It is printed
/// as `read: sends copy`, for example.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Situation {
    input: String,
    effects: BTreeSet<String>,
}

impl Situation {
    /// Classifies one step of a node by the kinds of its input and effects. Returns `None` for a
    /// request to stop, and for inputs from the clock, the operator, an import, or the check for a
    /// restored backup.
    pub fn of(input: &Input, effects: &Effects) -> Option<Situation> {
        let input = match input {
            Input::Start(Start::Bootstrap { .. }) => "first start".into(),
            Input::Start(Start::Restart { .. }) => "restart".into(),
            Input::Start(Start::Amnesia { .. }) => "restart without the disk".into(),
            Input::Start(Start::Restored { .. }) => "restart on an older disk".into(),
            Input::Client { request, .. } | Input::Overload(request) => first_word(request),
            Input::Peer { message, .. } => first_word(message),
            Input::Suspect(_) | Input::Silent(_) => "suspicion".into(),
            Input::Timer(timer) => format!("timer {}", first_word(timer)),
            Input::Clock { .. }
            | Input::Operator(_)
            | Input::Verify { .. }
            | Input::Mark
            | Input::Stop
            | Input::Import { .. } => {
                return None;
            }
        };
        Some(Situation { input, effects: effects.0.iter().filter_map(kind).collect() })
    }
}

impl fmt::Display for Situation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Situation { input, effects } = self;
        if effects.is_empty() {
            return write!(f, "{input}: nothing");
        }
        let effects: Vec<&str> = effects.iter().map(String::as_str).collect();
        write!(f, "{input}: {}", effects.join(", "))
    }
}

/// Names the kind of an effect, such as `sends copy`. Returns `None` for timers, and for notes that
/// do not report a protocol mechanism.
fn kind(effect: &Effect) -> Option<String> {
    match effect {
        Effect::Send { message, .. } => Some(format!("sends {}", first_word(message))),
        Effect::Reply { answer, .. } => Some(
            match answer {
                Answer::Stored { .. } => "answers stored",
                Answer::Found { .. } => "answers found",
                Answer::NotFound { .. } => "answers not found",
                Answer::QuorumUnavailable { .. } => "answers quorum unavailable",
                Answer::TimedOut => "answers timed out",
                Answer::Refused(_) => "refuses",
                Answer::OtherSession { .. } => "does not serve the session",
            }
            .into(),
        ),
        Effect::Note(_) => reached(effect).map(|mechanism| mechanism.to_string()),
        Effect::SetTimer { .. } | Effect::CancelTimer(_) => None,
    }
}

/// Returns the first word of a value's `Display` text. For messages and timers, that word is their
/// kind. Formatting stops there, because the rest can be long.
fn first_word(text: &impl fmt::Display) -> String {
    struct Word(String);
    impl fmt::Write for Word {
        fn write_str(&mut self, text: &str) -> fmt::Result {
            let end = text.find([' ', ',']);
            self.0.push_str(&text[..end.unwrap_or(text.len())]);
            end.map_or(Ok(()), |_| Err(fmt::Error))
        }
    }
    let mut word = Word(String::new());
    // An error here only means that formatting stopped after the first word.
    let _ = write!(word, "{text}");
    word.0
}

pub fn situations(
    scenario: &Scenario,
    limits: Limits,
    report: &mut dyn FnMut(&Progress) -> bool,
) -> Result<(BTreeSet<Situation>, Exploration<Action>), ModelError> {
    let watched = Watched { model: ClusterModel::new(scenario)?, seen: Mutex::default() };
    let done = search::of(&watched, &[], limits, report).breadth_first();
    Ok((watched.seen.into_inner().unwrap_or_default(), done))
}

struct Watched {
    model: ClusterModel,
    seen: Mutex<BTreeSet<Situation>>,
}

impl Space for Watched {
    type State = State;
    type Action = Action;

    fn initial(&self) -> State {
        Space::initial(&self.model)
    }

    fn actions(&self, state: &State) -> Vec<Action> {
        Space::actions(&self.model, state)
    }

    fn step(&self, state: &State, action: &Action, _: &mut Marks) -> State {
        let mut all = Vec::new();
        let after = self.model.explain(state, action, &mut |_, effects| all.push(effects.clone()));
        let inputs = self.model.inputs(state, action);
        let situations =
            inputs.iter().zip(&all).filter_map(|((_, input), it)| Situation::of(input, it));
        if let Ok(mut seen) = self.seen.lock() {
            seen.extend(situations);
        }
        after
    }

    fn violated(&self, state: &State) -> engine::Violated {
        Space::violated(&self.model, state)
    }
}
