//! Repeats a run of the ideal store (`ideal_store/`) in the cluster model, which runs the real
//! protocol code.
//!
//! The requests are sent in the order of the ideal run. For each request, a backtracking search
//! chooses the coordinator, the other owners that its messages reach, and, if the request must
//! fail, the fault that causes this. All other messages stay in flight. The search takes only
//! actions that the cluster model allows, so the result is a real run.
//!
//! The search is incomplete. If it finds no run, `search.rs` asks the checker.

use super::logs::{Answer, Logs, Place};
use super::scripts::{Setting, key_names, reply_of};
use crate::cluster_model::{Action, ClusterModel, Kind, State};
use crate::trace::Trace;
use dynamo_protocol::door::{Effect, Timer};
use dynamo_protocol::ids::{Key, NodeId, RequestId};
use dynamo_protocol::message;
use std::collections::BTreeMap;

/// The maximum number of attempts (`Way`s) that the search tries, over all requests. One attempt
/// takes about 0.1 ms.
const MAX_TRIES: usize = 2_000;
/// The maximum number of actions in one call of `take_all`. The limit is needed because a modified
/// protocol could send messages for ever.
const MAX_ACTIONS: usize = 100;

/// Returns a run of the cluster in which the clients get the replies of `logs`. `order` has the clients in
/// the order in which their requests end.
pub(super) fn reenact(setting: &Setting, logs: &Logs, order: &[usize]) -> Option<Trace> {
    let model = ClusterModel::new(&setting.scenario_of(logs)?).ok()?;
    let keys = key_names(logs).into_iter().map(|(key, name)| (key, Key::from(name.as_str())));
    let mut search = Reenactment { model: &model, logs, keys: keys.collect(), tries: 0 };
    let (open, answers) = (BTreeMap::new(), BTreeMap::new());
    let start = Position { state: model.initial(), actions: Vec::new(), open, answers };
    let actions = search.play(&parts(logs, order), &start).ok()?;
    Some(Trace::new(&model, None, &actions))
}

/// One unit of the run to repeat. It is usually a whole request, which both `begins` and `ends`. A
/// write that a get sees before the write has ended is split into two parts, around that get.
#[derive(Clone, Copy)]
struct Part {
    place: Place,
    begins: bool,
    ends: bool,
}

/// Turns the requests of `order` into a list of parts. If a get may have seen another client's
/// unfinished write, that write begins right before the first such get, and ends later.
fn parts(logs: &Logs, order: &[usize]) -> Vec<Part> {
    let (mut parts, mut done) = (Vec::<Part>::new(), vec![0; logs.0.len()]);
    for &client in order {
        let place = (client, done[client]);
        let (request, answer) = &logs.0[client][done[client]];
        for other in (0..done.len()).filter(|other| *other != client) {
            let write = (other, done[other]);
            let Some((next, _)) = logs.0[other].get(done[other]) else { continue };
            let is_needed = match answer {
                Answer::Read { puts, .. } if next.value().is_some() => puts.contains(&write),
                // An answer does not say which deletes the get has seen. So assume that the get
                // needs this delete if it found a tombstone or no value.
                Answer::Read { puts, has_tombstone } => {
                    next.is_write() && (*has_tombstone || puts.is_empty())
                }
                _ => false,
            };
            if is_needed && next.key() == request.key() && !parts.iter().any(|p| p.place == write) {
                parts.push(Part { place: write, begins: true, ends: false });
            }
        }
        let begins = !parts.iter().any(|part| part.place == place);
        parts.push(Part { place, begins, ends: true });
        done[client] += 1;
    }
    parts
}

/// The run so far.
#[derive(Clone)]
struct Position {
    state: State,
    actions: Vec<Action>,
    /// For each client with an open request, the id of that request. The id is read from the
    /// request's messages, so a request that has sent none has no entry.
    open: BTreeMap<usize, RequestId>,
    /// For each client, the answer to its last request, if a node has given one.
    answers: BTreeMap<usize, message::Answer>,
}

impl Position {
    fn push(&mut self, model: &ClusterModel, action: Action) {
        let (before, mut answers) = (&self.state, Vec::new());
        let after = model.explain(before, &action, &mut |_, effects| {
            for effect in &effects.0 {
                if let Effect::Reply { id, answer } = effect
                    && !matches!(action, Action::LoseAnswer { .. })
                {
                    answers.push((before.client_index(id.client), answer.clone()));
                }
            }
        });
        for (client, answer) in answers {
            // Record the answer only if this action ends the client's request. A client that has
            // already given up does not receive it.
            let has_ended =
                |&client: &usize| before.run.clients[client].done != after.run.clients[client].done;
            self.answers.extend(client.filter(has_ended).map(|client| (client, answer)));
        }
        self.state = after;
        self.actions.push(action);
    }
}

/// The choices that the search makes to run one `Part` (a request, or one half of a write) in the
/// cluster.
struct Way<'a> {
    /// The action that sends the request to its coordinator. `None` if an earlier part has sent it.
    call: Option<&'a Action>,
    /// The owners that no message of the request reaches in this part.
    unreached: Vec<NodeId>,
    /// The fault to inject so that the request fails, if any.
    fault: Option<&'a Action>,
}

struct Reenactment<'a> {
    model: &'a ClusterModel,
    logs: &'a Logs,
    /// Maps each key of the application to its name in the model.
    keys: BTreeMap<&'a str, Key>,
    tries: usize,
}

impl<'a> Reenactment<'a> {
    /// Runs `parts` from the position `before`, with backtracking. Returns the actions of the whole
    /// run. If that fails, returns the key of a request that could not get its expected reply.
    fn play(&mut self, parts: &[Part], before: &Position) -> Result<Vec<Action>, &'a str> {
        let Some((part, rest)) = parts.split_first() else { return Ok(before.actions.clone()) };
        let key = self.logs.0[part.place.0][part.place.1].0.key();
        let offered = self.model.actions(&before.state);
        for way in self.ways(*part, key, &offered) {
            self.tries += 1;
            if self.tries > MAX_TRIES {
                break;
            }
            let Some(after) = self.take(*part, &way, before) else { continue };
            match self.play(rest, &after) {
                // A later request failed. If it has the same key, try the next way for this part.
                // If it has another key, changing this part rarely helps, so backtrack further, to
                // the last request on that key.
                Err(other) if other == key => {}
                result => return result,
            }
        }
        Err(key)
    }

    /// Lists the ways to run `part`: each combination of a coordinator, the owners to reach, and a
    /// fault. The ways that reach the fewest owners come first.
    fn ways<'o>(&self, part: Part, key: &str, offered: &'o [Action]) -> Vec<Way<'o>> {
        let owners = self.model.config().ring().preference_list(&self.keys[key]).primaries();
        let fails = self.logs.reply(part.place).is_err();
        let is_call = |action: &&Action| match action {
            Action::Call { client, node, .. } => *client == part.place.0 && owners.contains(node),
            Action::LoseAnswer { client, node, .. } => {
                fails && *client == part.place.0 && owners.contains(node)
            }
            _ => false,
        };
        let mut calls = vec![None];
        if part.begins {
            calls = offered.iter().filter(is_call).map(Some).collect();
        }
        let mut faults = vec![None];
        if fails && part.ends {
            let is_of_a_node = |action: &&Action| {
                matches!(Kind::of(action), Kind::Crash | Kind::Partition | Kind::OneWayPartition)
            };
            faults.extend(offered.iter().filter(is_of_a_node).map(Some));
        }
        let mut ways = Vec::new();
        for reached in 0..1_u32 << owners.len() {
            let left_out = owners.iter().enumerate().filter(|(index, _)| reached >> index & 1 == 0);
            let unreached = Vec::from_iter(left_out.map(|(_, owner)| *owner));
            for &call in &calls {
                if call.and_then(contact).is_some_and(|node| unreached.contains(&node)) {
                    continue;
                }
                let way =
                    |&fault: &Option<&'o Action>| Way { call, unreached: unreached.clone(), fault };
                ways.extend(faults.iter().map(way));
            }
        }
        ways.sort_by_key(|way| std::cmp::Reverse(way.unreached.len()));
        ways
    }

    /// Runs `part` with the choices in `way`. Returns `None` if the request does not get the reply
    /// that `self.logs` has for it.
    fn take(&self, part: Part, way: &Way<'_>, before: &Position) -> Option<Position> {
        let (client, step) = part.place;
        let has_ended = |at: &Position| usize::from(at.state.run.clients[client].done) > step;
        let mut at = before.clone();
        if let Some(call) = way.call {
            at.answers.remove(&client);
            at.push(self.model, call.clone());
            let sent = at.state.network.iter().filter(|new| !before.state.network.contains(new));
            at.open.remove(&client);
            at.open.extend(sent.filter_map(|new| Some((client, new.message.request()?))));
        }
        let id = at.open.get(&client).copied();
        let wanted = self.logs.reply(part.place);
        // Deliver the request's messages to the chosen owners, until the request ends. If it must
        // fail, deliver them even after that: a put whose answer is lost still goes on in the
        // cluster after its client has given up.
        self.take_all(&mut at, &|at, action| {
            let Action::Deliver(sent) = action else { return false };
            let is_of_request = id.is_some() && sent.message.request() == id;
            is_of_request
                && !way.unreached.contains(&sent.to)
                && (!has_ended(at) || wanted.is_err())
        });
        if part.ends && wanted.is_err() && !has_ended(&at) {
            if let Some(fault) = way.fault {
                if !self.model.actions(&at.state).contains(fault) {
                    return None;
                }
                at.push(self.model, fault.clone());
            }
            self.take_all(&mut at, &|at, action| {
                !has_ended(at) && ends_request(action, client, id)
            });
            self.take_all(&mut at, &|_, action| {
                matches!(Kind::of(action), Kind::Recover | Kind::Heal)
            });
        }
        let is_right = if has_ended(&at) {
            reply_of(at.answers.get(&client), self.logs, part.place) == wanted
        } else {
            !part.ends
        };
        is_right.then_some(at)
    }

    /// Takes possible actions for which `is_wanted` is true, until none is left. It takes a fault
    /// only if no other wanted action is possible.
    fn take_all(&self, at: &mut Position, is_wanted: &dyn Fn(&Position, &Action) -> bool) {
        for _ in 0..MAX_ACTIONS {
            let offered = self.model.actions(&at.state).into_iter();
            let wanted = offered.filter(|action| is_wanted(at, action));
            let Some(action) = wanted.min_by_key(Action::is_fault) else { return };
            at.push(self.model, action);
        }
    }
}

fn contact(call: &Action) -> Option<NodeId> {
    match call {
        Action::Call { node, .. } | Action::LoseAnswer { node, .. } => Some(*node),
        _ => None,
    }
}

/// Whether `action` helps to make the request `id` of `client` fail: the client gives up, a message
/// of the request is lost, or the request times out.
fn ends_request(action: &Action, client: usize, id: Option<RequestId>) -> bool {
    match action {
        Action::GiveUp { client: other, .. } => *other == client,
        Action::Lose(sent) | Action::Drop(sent) => id.is_some() && sent.message.request() == id,
        Action::Fire { timer: Timer::Request(other), .. } => Some(*other) == id,
        _ => false,
    }
}
