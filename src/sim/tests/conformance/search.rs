//! Searches the model, depth-first, for a run that matches a simulated run.
//!
//! A run of the model *matches* if each request ends in the same way, and begins after all requests
//! that ended before it in the simulated run. The model's run may order more requests: a client
//! cannot tell that from a slow link.
//!
//! The first searches follow the simulated run's timeline, which is fast. Only the last search,
//! which tries every action, can show that the model has no matching run.

use crate::allowances::{after_refusal, is_explained};
use crate::draw::{Outer, Random};
use crate::run::{Done, Ending, Run, pair};
use dynamo_models::cluster_model::hashed::long_fingerprint;
use dynamo_models::cluster_model::{Action, ClusterModel, State, client_of, request_id};
use dynamo_models::scenario::Property;
use dynamo_protocol::door::{Effect, Timer};
use std::collections::HashSet;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Verdict {
    Inside,
    Outside,
    /// The search reached its limit.
    Undecided,
}

/// How closely a search follows the simulated run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Guide {
    /// Any requests and faults of the scenario.
    Nothing,
    /// The same outer events, in the same order.
    Timeline,
    /// Also, each suspicion begins or ends only where it did so in the simulated run.
    Suspicions,
}

pub(crate) struct Search<'a> {
    pub(crate) model: &'a ClusterModel,
    pub(crate) run: &'a Run,
    /// If set, the search looks for a violation of this property instead of the run's outcome.
    pub(crate) property: Option<Property>,
    /// The limit of the last search, in states.
    pub(crate) limit: usize,
}

impl Search<'_> {
    pub(crate) fn verdict(&self) -> Verdict {
        let random = &mut Random::new(self.run.seed);
        for guide in [Guide::Suspicions, Guide::Timeline] {
            // An early wrong choice traps a depth-first search, so start again in another order.
            for attempt in 0..64 {
                match self.search(guide, 50 << (attempt / 12), random) {
                    Verdict::Inside => return Verdict::Inside,
                    Verdict::Outside => break,
                    Verdict::Undecided => {}
                }
            }
        }
        self.search(Guide::Nothing, self.limit, random)
    }

    fn search(&self, guide: Guide, limit: usize, random: &mut Random) -> Verdict {
        let initial = self.model.initial();
        let mut visited = HashSet::new();
        let order =
            &mut Order { weights: [(); 5].map(|()| random.one_of(&[30, 100, 300])), random };
        // Each entry has a state, its place in the timeline, and the actions that are left to try.
        let mut path = vec![(order.sorted(self.choices(&initial, 0, guide)), initial, 0)];
        while let Some((choices, state, place)) = path.last_mut() {
            let Some(action) = choices.pop() else {
                path.pop();
                continue;
            };
            let place = *place + usize::from(guide > Guide::Nothing && outer(&action).is_some());
            let Some(next) = self.step(state, &action, guide) else { continue };
            if self.is_goal(&next) {
                return Verdict::Inside;
            }
            if visited.insert(long_fingerprint(&(&next, place))) {
                if visited.len() > limit {
                    return Verdict::Undecided;
                }
                path.push((order.sorted(self.choices(&next, place, guide)), next, place));
            }
        }
        Verdict::Outside
    }

    fn is_goal(&self, state: &State) -> bool {
        let mut clients = self.run.outcome.iter().zip(&state.run.clients);
        match self.property {
            Some(property) => state.violated.has(property),
            None => clients.all(|(requests, client)| usize::from(client.done) == requests.len()),
        }
    }

    /// Whether the search demands the simulated run's outcome. Any run may violate a property.
    fn keeps_outcome(&self, guide: Guide) -> bool {
        self.property.is_none() || guide > Guide::Nothing
    }

    /// Takes a step. Returns `None` if a request ends differently than in the simulated run.
    fn step(&self, state: &State, action: &Action, guide: Guide) -> Option<State> {
        if let Action::Call { client, .. } = *action
            && self.keeps_outcome(guide)
            && self.run.outcome[client][usize::from(state.run.clients[client].done)].is_cut_off
        {
            return Some(after_refusal(self.model, state, client));
        }
        // The last client is the one of the final read.
        let mut endings = [Ending::Failed; 3];
        let next = self.model.explain(state, action, &mut |_, effects| {
            for effect in &effects.0 {
                let Effect::Reply { id, answer } = effect else { continue };
                let (index, client) =
                    (client_of(id.client), &state.run.clients[client_of(id.client)]);
                if *id == request_id(index, client.session, client.done.into()) {
                    endings[index] = Ending::of(self.model, answer);
                }
            }
        });
        let agrees = self.run.outcome.iter().enumerate().all(|(client, requests)| {
            let step = state.run.clients[client].done;
            next.run.clients[client].done == step
                || requests[usize::from(step)].ending == endings[client]
        });
        (agrees || !self.keeps_outcome(guide)).then_some(next)
    }

    fn choices(&self, state: &State, place: usize, guide: Guide) -> Vec<Action> {
        let mut actions = self.model.actions(state);
        actions.retain(|action| self.allows(state, place, guide, action));
        actions
    }

    fn allows(&self, state: &State, place: usize, guide: Guide, action: &Action) -> bool {
        let has_ended = |after: Done| {
            let mut clients = state.run.clients.iter().zip(after);
            clients.all(|(client, done)| client.done >= done)
        };
        // The events after a violation cannot help to find it.
        let end = self.property.map_or(self.run.timeline.len(), |it| self.run.violated[&it]);
        let moment = self.run.timeline[..end].get(place);
        let past = &self.run.timeline[..if guide > Guide::Nothing { place } else { end }];
        match *action {
            _ if !is_explained(action, past) => false,
            Action::FinalRead { .. } => !self.keeps_outcome(guide),
            Action::Suspect { node, peer }
            | Action::Fire { node, timer: Timer::Retry(peer), .. } => {
                let agrees =
                    |suspicions: u16| (suspicions & pair(node, peer) != 0) == action.is_fault();
                guide < Guide::Suspicions || moment.is_none_or(|next| agrees(next.suspicions))
            }
            _ if guide > Guide::Nothing => outer(action).is_none_or(|outer| {
                moment.is_some_and(|next| next.outer == outer && has_ended(next.after))
            }),
            Action::Call { client, .. } if self.keeps_outcome(guide) => {
                let step = usize::from(state.run.clients[client].done);
                has_ended(self.run.outcome[client][step].after)
            }
            _ => true,
        }
    }
}

/// The random order in which one search tries actions. Each search prefers other kinds of action.
struct Order<'a> {
    weights: [usize; 5],
    random: &'a mut Random,
}

impl Order<'_> {
    /// Sorts the actions so that the first one to try comes last.
    fn sorted(&mut self, mut actions: Vec<Action>) -> Vec<Action> {
        actions.sort_by_cached_key(|action| {
            self.random.below(match action {
                Action::Deliver(_) => 2 * self.weights[0],
                Action::Lose(_) => self.weights[1],
                Action::Fire { premature: true, .. } => self.weights[3] / 4,
                Action::Suspect { .. } | Action::Fire { timer: Timer::Retry(_), .. } => {
                    2 * self.weights[2]
                }
                Action::Fire { .. } => self.weights[3],
                _ => self.weights[4],
            })
        });
        actions
    }
}

fn outer(action: &Action) -> Option<Outer> {
    Some(match *action {
        Action::Call { client, node, .. } => Outer::Call(client, node),
        Action::Crash(node) => Outer::Crash(node),
        Action::LoseDisk(node) => Outer::LoseDisk(node),
        Action::Recover(node) => Outer::Recover(node),
        Action::Partition(far) => Outer::Partition(far),
        Action::Heal => Outer::Heal,
        _ => return None,
    })
}
