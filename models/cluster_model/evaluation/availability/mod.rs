//! Checks `available-writes` and `available-reads`. These properties say that a new request can
//! still succeed while nodes of at most f zones are down (without zones: at most f nodes). No node
//! recovers meanwhile, and no further fault happens.
//!
//! A nested search decides this for each state and each such set of nodes. It starts from a
//! *configuration*: the state after these nodes have crashed, without the scenario's clients. From
//! there, messages can arrive, messages from crashed nodes can be lost, and timers can fire, but
//! not prematurely. At any moment, one extra client may send its request to a running node. That
//! client may retry once per node, because a failed request can be what makes the coordinator
//! suspect a crashed node. A configuration omits the disks of crashed nodes and the messages to
//! them, so many states have the same configuration.
//!
//! A configuration is available if an available configuration can be reached from it. The search
//! uses this fact to save work. It first follows a single path, losses first, then deliveries. The
//! path ends at a configuration that is known to be available, or that has no successor. In the
//! second case, the search tries all actions from there. If a request then succeeds, the whole path
//! is cached as available. Otherwise the search tries all actions from the start of the path.
//!
//! `one_try.rs` has a faster test that can often prove that a request cannot succeed.

mod one_try;

use crate::rules::ClusterModel;
use crate::rules::driver::Driver;
use crate::state::event::Event;
use crate::state::hashed::fingerprint;
use crate::state::plan::request_id;
use crate::state::{
    Action, Client, Envelope, Hashed, Host, Network, Run, State, Violated, Waiting,
};
use dynamo_engine::Known;
use dynamo_properties::bounded_history::{Ghost, Puts};
use dynamo_protocol::door::{Effect, Effects, Timer};
use dynamo_protocol::ids::{NodeId, RequestId, Value};
use dynamo_protocol::message::{Answer, Operation, Request};
use dynamo_scenario::{Property, Quorum};
use smallvec::{SmallVec, smallvec};
use std::collections::HashSet;
use std::sync::atomic::Ordering;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Unanswered {
    pub property: Property,
    /// The key, as an index into [`Plan::keys`](crate::Plan::keys).
    pub key: usize,
    pub down: Vec<NodeId>,
}

/// The number of states after which `can_answer` tries the faster test of `one_try.rs`. If a
/// request can succeed at all, the search nearly always finds that within this many states.
const SHORT_SEARCH: usize = 200;

/// A bit set of the nodes that are down.
type Down = u32;

/// The request that tests availability: a put or a get of one key. An extra client, the *fresh
/// client*, sends this request.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) struct Question {
    pub(crate) property: Property,
    pub(crate) key: usize,
    pub(crate) quorum: Option<Quorum>,
}

/// The first session number of the fresh client, the extra client that tests availability. The
/// number must be higher than all other sessions, because nodes may refuse old sessions.
pub(crate) const FRESH_SESSION: u8 = u8::MAX / 2;

impl ClusterModel {
    /// Finds requests that cannot succeed from `state`. Returns the first such request for each
    /// `available-*` property in `open`. `known` caches earlier results and records whether a
    /// search hit a limit. In that case the list may be incomplete.
    pub fn unanswered(
        &self,
        state: &State,
        open: &[Property],
        known: &mut Known,
    ) -> Vec<Unanswered> {
        let all = self.failing_probes(state, open, known).into_iter();
        all.map(|(Question { property, key, .. }, down)| Unanswered { property, key, down })
            .collect()
    }

    /// Returns the extra requests (*probes*) that test the availability property `property`. There
    /// is one for each combination of a key and a quorum setting that the clients use.
    pub(crate) fn probes(&self, property: Property) -> impl Iterator<Item = Question> + use<> {
        let quorums = self.scenario().probing_quorums(property == Property::AvailableWrites);
        let keys = self.plan().keys().len();
        quorums
            .into_iter()
            .flat_map(move |quorum| (0..keys).map(move |key| Question { property, key, quorum }))
    }

    /// For each availability property in `open`, finds the first test request (*probe*) that cannot
    /// succeed from `state`. Returns each such request with the nodes that are down when it fails.
    pub(crate) fn failing_probes(
        &self,
        state: &State,
        open: &[Property],
        known: &mut Known,
    ) -> Vec<(Question, Vec<NodeId>)> {
        let available = [Property::AvailableWrites, Property::AvailableReads];
        let asked: Vec<Property> =
            available.into_iter().filter(|property| open.contains(property)).collect();
        let questions: Vec<Question> = asked.iter().flat_map(|it| self.probes(*it)).collect();
        let mut unanswered: Vec<(Question, _)> = Vec::new();
        for down in self.sets_down(state) {
            if unanswered.len() == asked.len() || !known.may_go_on(0) {
                break;
            }
            if known.has(self.name(state, down, Puts::default())) {
                continue;
            }
            let configuration = self.with_down(state, down);
            for question in self.unanswered_from(configuration, &questions, known) {
                if unanswered.iter().all(|(first, _)| first.property != question.property) {
                    unanswered.push((question, members(down)));
                }
            }
        }
        unanswered
    }

    /// Returns the sets of nodes to crash for the availability test, smallest first. Each set
    /// includes the nodes that are already down, and spans at most `f` zones.
    pub(crate) fn sets_down(&self, state: &State) -> Vec<Down> {
        let already = down(state);
        let most = u32::from(self.scenario().f);
        let sets = (0..1 << state.nodes.len())
            .filter(|set: &Down| set & already == already)
            .filter(|&set| self.scenario().placement.zones_of(set) <= most);
        let mut sets: Vec<Down> = sets.collect();
        sets.sort_by_key(|set| set.count_ones());
        sets
    }

    /// Builds the state in which an availability test starts. It is `state` after the nodes in
    /// `down` have crashed, without the scenario's clients.
    fn with_down(&self, state: &State, down: Down) -> State {
        let is_down = |node: NodeId| down >> node.0 & 1 == 1;
        let host = |(node, host): (u64, &Hashed<Host>)| {
            if !is_down(NodeId(node)) {
                return host.clone();
            }
            self.handled(host, &Event::LoseDisk).expect("every host can lose its disk").host.clone()
        };
        let epoch = |(node, &epoch)| if is_down(NodeId(node)) { 0 } else { epoch };
        // Clear the history, but keep the number of puts. The model uses that number as the time on
        // the nodes' clocks.
        let mut ghost = Ghost::new(0, false);
        let called = 0..state.run.ghost.called.len();
        ghost.called = called.fold(Puts::default(), |set, put| set.with(Puts::one(put)));
        let run = Run {
            clients: smallvec![Hashed::new(Client::default()); state.run.clients.len()],
            ghost,
            epochs: (0..).zip(&state.run.epochs).map(epoch).collect(),
            // Disable operator commands: availability must hold without help from operators.
            ordered: smallvec![u8::MAX; state.run.ordered.len()],
            late_ticks: state.run.late_ticks,
        };
        let mut configuration = State {
            nodes: (0..).zip(&state.nodes).map(host).collect(),
            network: Network::new(),
            run: Hashed::new(run),
            spent: self.faults().budgets,
            // Heal any partition: availability is defined for crashed nodes only.
            far_side: 0,
            violated: Violated::default(),
        };
        self.arriving(state, down).for_each(|hashed| configuration.put_in_flight(hashed));
        // End the suspicion of each running peer, because it would answer its next heartbeat.
        for node in state.nodes.iter().filter_map(|host| host.up()) {
            for &peer in node.silent().iter().filter(|peer| !is_down(**peer)) {
                let retry = Event::Timer(Timer::Retry(peer));
                self.handle(
                    &mut configuration,
                    node.id(),
                    &retry,
                    &mut Driver::cached(&mut |_, _| {}),
                );
            }
        }
        configuration
    }

    /// Returns the messages in flight to nodes that are not in `down`. A message from a node in
    /// `down` is marked as an orphan, which means that it may be lost.
    fn arriving(&self, state: &State, down: Down) -> impl Iterator<Item = Hashed<Envelope>> {
        let is_down = move |node: NodeId| down >> node.0 & 1 == 1;
        let arriving = state.network.iter().filter(move |hashed| !is_down(hashed.to));
        arriving.map(move |hashed| {
            let loses_sender = is_down(hashed.from) && !hashed.orphan;
            if loses_sender { self.memo.orphaned(hashed) } else { hashed.clone() }
        })
    }

    /// Returns a fingerprint of everything in `state` that the availability test reads, with the
    /// nodes in `down` left out. States with equal fingerprints give [`Self::with_down`] the same
    /// result. `reaped` holds the tombstones that were garbage-collected since the test began.
    fn name(&self, state: &State, down: Down, reaped: Puts) -> u64 {
        let is_down = |node: NodeId| down >> node.0 & 1 == 1;
        let left = |node| Some(NodeId(node)).filter(|node| !is_down(*node));
        let nodes = (0..).zip(state.nodes.iter().zip(&state.run.epochs));
        let nodes: SmallVec<[_; 8]> = nodes.map(|(node, host)| left(node).map(|_| host)).collect();
        let arriving = self.arriving(state, down).map(|envelope| envelope.long_hash());
        let mut network: SmallVec<[_; 16]> = arriving.collect();
        network.sort_unstable();
        network.dedup();
        fingerprint(&(nodes, network, state.run.ghost.called.len(), state.run.late_ticks, reaped))
    }

    fn name_of(&self, configuration: &State) -> u64 {
        self.name(configuration, down(configuration), configuration.run.ghost.reaped)
    }

    /// Returns those requests in `questions` that cannot succeed in any run from `start`.
    fn unanswered_from(
        &self,
        start: State,
        questions: &[Question],
        known: &mut Known,
    ) -> Vec<Question> {
        let mut walked = vec![self.name_of(&start)];
        let mut here = start.clone();
        while !known.has(walked[walked.len() - 1]) {
            let mut arrivals = self.arrivals(&here);
            let loss = arrivals.pop_if(|last| matches!(last, Action::Lose(_)));
            let arrival = loss.or_else(|| arrivals.into_iter().next());
            let next = arrival.or_else(|| self.free_actions(&here).into_iter().next());
            let next = next.map(|action| self.go_on(&here, &action).0);
            let next = next.map(|next| (self.name_of(&next), next));
            match next.filter(|(name, _)| !walked.contains(name)) {
                Some((name, next)) => {
                    walked.push(name);
                    here = next;
                }
                None => return self.ask_at_the_end(start, here, &walked, questions, known),
            }
        }
        walked.into_iter().for_each(|name| known.add(name));
        Vec::new()
    }

    /// Returns the requests in `questions` that cannot succeed in any run from `start`. The caller
    /// has already followed one path from `start` to `end`; `walked` holds the fingerprints of the
    /// states on that path. A success from `end` also counts for `start`, so `end` is searched
    /// first.
    fn ask_at_the_end(
        &self,
        start: State,
        end: State,
        walked: &[u64],
        questions: &[Question],
        known: &mut Known,
    ) -> Vec<Question> {
        let mut open = questions.to_vec();
        open.retain(|question| !self.can_answer(&end, *question, known));
        let answered = if open.is_empty() { walked } else { &walked[..1] };
        if walked.len() > 1 {
            open.retain(|question| !self.can_answer(&start, *question, known));
        }
        if known.gave_up().is_some() {
            return Vec::new();
        }
        if open.is_empty() {
            answered.iter().for_each(|&name| known.add(name));
        }
        open
    }

    /// Whether the request `question` succeeds in some run from `start`. The search is depth-first,
    /// and tries promising actions first. If the search hits a limit, it also returns true, so the
    /// caller must check `known` before it uses the result.
    fn can_answer(&self, start: &State, question: Question, known: &Known) -> bool {
        let mut seen = HashSet::new();
        let mut work = vec![start.clone()];
        while let Some(state) = work.pop() {
            if !seen.insert(fingerprint(&state)) {
                continue;
            }
            if !known.may_go_on(seen.len()) {
                return true;
            }
            if seen.len() == SHORT_SEARCH && self.every_try_fails(start, question, known) {
                return false;
            }
            let mut next = Vec::new();
            if self.may_ask(&state) {
                for node in state.nodes.iter().filter_map(|host| host.up()) {
                    match self.ask_fresh(&state, node.id(), question) {
                        (_, Some(true)) => return true,
                        (after, _) => next.push(after),
                    }
                }
            }
            let mut actions = self.free_actions(&state);
            let fresh = self.fresh_id(&state);
            actions.sort_by_key(|action| match action {
                Action::Deliver(envelope) => envelope.message.request() != Some(fresh),
                _ => true,
            });
            for action in actions {
                match self.go_on(&state, &action) {
                    (_, Some(true)) => return true,
                    (after, _) => next.push(after),
                }
            }
            work.extend(next.into_iter().rev());
        }
        false
    }

    /// Returns the possible actions, except faults and recoveries from faults. Message deliveries
    /// come first.
    fn free_actions(&self, configuration: &State) -> Vec<Action> {
        let mut actions = self.arrivals(configuration);
        self.node_actions(configuration, &mut actions);
        actions.retain(|action| {
            !action.is_fault()
                && !matches!(action, Action::Recover(_) | Action::MakeRoom(_) | Action::Wipe(_))
        });
        actions
    }

    /// Returns the possible message deliveries. They are followed by the message losses that an
    /// earlier fault explains, such as a crash of the receiver.
    fn arrivals(&self, configuration: &State) -> Vec<Action> {
        let mut actions = Vec::new();
        self.network_actions(configuration, &mut actions);
        actions.retain(|action| !action.is_fault());
        actions.sort_by_key(|action| matches!(action, Action::Lose(_)));
        actions
    }

    /// Applies `action` and returns the next state. If the step answers the request that tests
    /// availability, also returns whether that request succeeded.
    fn go_on(&self, before: &State, action: &Action) -> (State, Option<bool>) {
        let mut after = before.clone();
        // Only the answer to the availability request matters. Other answers are ignored.
        match self.event_of(&mut after, action) {
            Some((node, event)) => self.let_handle(after, node, event.later()),
            None => (after, None),
        }
    }

    /// Sends the request that tests availability to `node`. Returns the next state and, if the node
    /// answers at once, whether the request succeeded.
    fn ask_fresh(&self, before: &State, node: NodeId, question: Question) -> (State, Option<bool>) {
        let mut after = before.clone();
        let (key, acknowledged) = (question.key as u8, Puts::default());
        let reader = self.plan().clients();
        let fresh = &mut *after.run.clients[reader];
        // Use a new session for each retry.
        fresh.session = FRESH_SESSION + fresh.done;
        fresh.waiting = Some(Waiting { node, key, acknowledged });
        let request = self.fresh_request(self.fresh_id(&after), question);
        let event = Event::Request(request, self.ambient(&after, node));
        // Advance the clock, so that this request is later than all earlier puts.
        self.let_handle(after, node, event.later())
    }

    pub(crate) fn fresh_request(&self, id: RequestId, question: Question) -> Request {
        let operation = match question.property {
            Property::AvailableWrites => {
                Operation::Put { context: None, value: Some(Value::from("fresh")) }
            }
            _ => Operation::Get,
        };
        let quorum = question.quorum;
        Request { id, key: self.plan().keys()[question.key].clone(), operation, quorum }
    }

    fn let_handle(&self, mut state: State, node: NodeId, event: Event) -> (State, Option<bool>) {
        self.probed.fetch_add(1, Ordering::Relaxed);
        let fresh = self.fresh_id(&state);
        let mut answered = None;
        let mut watch = |_, effects: &Effects| {
            for effect in &effects.0 {
                if let Effect::Reply { id, answer } = effect
                    && *id == fresh
                {
                    answered = Some(is_good(answer));
                }
            }
        };
        self.handle(&mut state, node, &event, &mut Driver::cached(&mut watch));
        let State { nodes, network, .. } = &mut state;
        network.retain(|envelope| nodes[envelope.to.0 as usize].up().is_some());
        self.prune(&mut state);
        (state, answered)
    }

    fn fresh_id(&self, configuration: &State) -> RequestId {
        let reader = self.plan().clients();
        let fresh = &configuration.run.clients[reader];
        request_id(reader, fresh.session, usize::from(fresh.done))
    }

    fn may_ask(&self, configuration: &State) -> bool {
        let fresh = &configuration.run.clients[self.plan().clients()];
        fresh.waiting.is_none() && usize::from(fresh.done) < configuration.nodes.len()
    }
}

/// Whether checking a property needs a nested search from each state.
pub(crate) fn looks_ahead(property: &Property) -> bool {
    matches!(property, Property::AvailableWrites | Property::AvailableReads)
}

pub(crate) fn is_good(answer: &Answer) -> bool {
    matches!(answer, Answer::Stored { .. } | Answer::Found { .. } | Answer::NotFound { .. })
}

fn down(state: &State) -> Down {
    let down = (0..).zip(&state.nodes).filter(|(_, host)| host.up().is_none());
    down.fold(0, |set, (node, _)| set | 1 << node)
}

fn members(down: Down) -> Vec<NodeId> {
    (0..u64::from(Down::BITS)).filter(|node| down >> node & 1 == 1).map(NodeId).collect()
}
