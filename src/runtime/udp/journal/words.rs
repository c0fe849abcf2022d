//! Describes inputs, effects and records as text for people.

use crate::journal::answers::Content;
use dynamo_protocol::door::{Effect, Input, Start};
use dynamo_protocol::store::{Record, RecordKey};

pub fn of_input(input: &Input) -> String {
    match input {
        Input::Start(Start::Bootstrap { .. }) => "it starts for the first time".into(),
        Input::Start(Start::Restart { .. }) => {
            "it starts again, on the disk of its last run".into()
        }
        Input::Start(Start::Amnesia { .. }) => "it starts again, and its disk is lost".into(),
        Input::Start(Start::Restored { .. }) => "it starts again, on an older disk".into(),
        Input::Client { request, .. } => format!("{} asks: {request}", request.id.client),
        Input::Overload(request) => {
            format!("{} asks while the node is busy: {request}", request.id.client)
        }
        Input::Peer { from, message, .. } => format!("{from} sends: {message}"),
        Input::Timer(timer) => format!("its timer fires: {timer}"),
        Input::Stop => "it stops, with all its writes on disk".into(),
        Input::Clock { .. } => {
            "its clock shows that it has forgotten sessions of the future".into()
        }
        Input::Operator(command) => format!("an operator commands: {command:?}"),
        Input::Verify { .. } => "it asks the others whether its disk is an old backup".into(),
        Input::Import { key, object } => format!("an operator imports {key}={object}"),
        Input::Suspect(_) => "its failure detector suspects another node".into(),
        Input::Silent(_) => "another node has missed its heartbeats".into(),
        Input::Mark => "it marks its disk, so that older backups of it are recognised".into(),
    }
}

/// Describes an effect in words. Returns `None` for effects that only set or cancel a timer, or
/// report an event for logs and counters.
pub fn of_effect(effect: &Effect) -> Option<String> {
    match effect {
        Effect::Send { to, message, .. } => Some(format!("sends {to} {message}")),
        Effect::Reply { id, answer } => Some(format!("answers {}: {answer}", id.client)),
        Effect::SetTimer { .. } | Effect::CancelTimer(_) | Effect::Note(_) => None,
    }
}

pub fn of_record(name: &RecordKey, content: &Content) -> String {
    let name = of_name(name);
    match content {
        Some(record) => match &**record {
            Record::Object(object) => format!("{name} = {object}"),
            record => format!("{name} = {record:?}"),
        },
        None => format!("{name}: none"),
    }
}

pub(crate) fn of_name(name: &RecordKey) -> String {
    match name {
        RecordKey::Object(key) => key.to_string(),
        RecordKey::Hint { home, key } => format!("{key} (hint for {home})"),
        RecordKey::Counter(key) => format!("{key} (counter)"),
        name => format!("{name:?}"),
    }
}
