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
    /// The search reached its limit on states before it found a matching run.
    Undecided,
}

/// How closely a search follows the simulated run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Guide {
    /// The search may take any request or fault that the scenario allows.
    Nothing,
    /// The search takes the same requests and faults as the simulated run, in the same order.
    Timeline,
    /// Like `Timeline`. In addition, a node may start or stop suspecting a peer only if that agrees
    /// with the suspicions recorded at the next event of the simulated run.
    Suspicions,
}

pub(crate) struct Search<'a> {
    pub(crate) model: &'a ClusterModel,
    pub(crate) run: &'a Run,
    /// If set, the search looks for a violation of this property. Otherwise it looks for a run in
    /// which the clients get the same answers as in the simulated run.
    pub(crate) property: Option<Property>,
    /// The maximum number of states for the final search, which does not follow the simulated run's
    /// timeline.
    pub(crate) limit: usize,
}

impl Search<'_> {
    pub(crate) fn verdict(&self) -> Verdict {
        let random = &mut Random::new(self.run.seed);
        for guide in [Guide::Suspicions, Guide::Timeline] {
            // One wrong early choice can keep a depth-first search busy for a long time. So make
            // many short attempts, each with a different random order of actions.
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
        // The stack of the depth-first search. Each entry has the actions that are left to try, the
        // state, and the index of the next event in the simulated run's timeline.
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

    /// Whether each request must end as it did in the simulated run. This is required except in an
    /// unguided search for a violation, where any run that violates the property is enough.
    fn keeps_outcome(&self, guide: Guide) -> bool {
        self.property.is_none() || guide > Guide::Nothing
    }

    /// Applies `action` to `state`, and returns the next state. Returns `None` if a request must
    /// end as it did in the simulated run, but ends differently.
    fn step(&self, state: &State, action: &Action, guide: Guide) -> Option<State> {
        if let Action::Call { client, .. } = *action
            && self.keeps_outcome(guide)
            && self.run.outcome[client][usize::from(state.run.clients[client].done)].is_cut_off
        {
            return Some(after_refusal(self.model, state, client));
        }
        // Collect the answer that each client gets in this step. There are up to two ordinary
        // clients, and one more that performs the model's final read.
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

    fn choices(&self, state: &State, index: usize, guide: Guide) -> Vec<Action> {
        let mut actions = self.model.actions(state);
        actions.retain(|action| self.allows(state, index, guide, action));
        actions
    }

    fn allows(&self, state: &State, place: usize, guide: Guide, action: &Action) -> bool {
        let has_ended = |after: Done| {
            let mut clients = state.run.clients.iter().zip(after);
            clients.all(|(client, done)| client.done >= done)
        };
        // When searching for a violation, ignore the events that came after it in the simulated
        // run. They cannot have caused it.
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

/// The random order in which one search tries actions. Each search draws its own `weights`, so
/// different searches prefer different kinds of action.
struct Order<'a> {
    weights: [usize; 5],
    random: &'a mut Random,
}

impl Order<'_> {
    /// Sorts the actions randomly, biased by the weights. The search pops actions from the end, so
    /// an action with a high weight tends to be tried first.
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
