//! Describes a run by its requests: one line for each, with its client, key, value and answer.

use super::Failed;
use super::logs::{Logs, Place};
use super::program::{Replies, Request};
use super::scripts::quoted;
use crate::trace::Trace;

/// Describes each request of `run` in one line, in the order in which the requests begin. `replies`
/// has each client's requests with their answers.
pub(super) fn lines_of_run(run: &Trace, replies: &[Replies]) -> Vec<String> {
    // Each entry is a request, and the last other request that began while it was open, if any.
    let mut requests: Vec<(Place, Option<Place>)> = Vec::new();
    for (index, step) in run.steps.iter().enumerate() {
        for client in 0..replies.len() {
            let (before, after) =
                (&run.before(index).run.clients[client], &step.after.run.clients[client]);
            let (place, has_ended) = ((client, usize::from(before.done)), after.done > before.done);
            if before.waiting.is_none() && (after.waiting.is_some() || has_ended) {
                requests.push((place, None));
            }
            let latest = requests.last().map(|(latest, _)| *latest);
            if has_ended && let Some(own) = requests.iter_mut().find(|entry| entry.0 == place) {
                own.1 = latest.filter(|latest| *latest != place);
            }
        }
    }
    let mut lines = Vec::new();
    for ((client, step), overlapped) in requests {
        let Some((request, reply)) = replies[client].get(step) else { continue };
        let mut line = line((client, step), request, reply);
        if let Some((client, step)) = overlapped {
            line += &format!(" (it ends after c{client}.{} has begun)", step + 1);
        }
        lines.push(line);
    }
    lines
}

/// Describes each request of `logs` in one line, client by client. This is for answers for which no
/// real run was found, so that the order of the requests is unknown.
pub(super) fn lines_of_ending(logs: &Logs) -> Vec<String> {
    logs.entries().map(|(index, request, _)| line(index, request, &logs.reply(index))).collect()
}

/// Formats one request with its reply, such as `c0.2 put "n" = "1": stored`.
fn line((client, step): Place, request: &Request, reply: &Result<Vec<String>, Failed>) -> String {
    let value = request.value().map_or(String::new(), |value| format!(" = {}", quoted(value)));
    let answer = match reply {
        Err(Failed::MaybeApplied) => "failed, maybe applied".into(),
        Err(_) if request.is_write() => "failed, not applied".into(),
        Err(_) => "failed".into(),
        Ok(_) if request.is_write() => "stored".into(),
        Ok(siblings) if siblings.is_empty() => "nothing".into(),
        Ok(siblings) => Vec::from_iter(siblings.iter().map(|value| quoted(value))).join(" and "),
    };
    format!("c{client}.{} {} {}{value}: {answer}", step + 1, request.verb(), quoted(request.key()))
}
