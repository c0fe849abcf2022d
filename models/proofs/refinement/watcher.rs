//! Compares the steps of a long-running node with the proved model. The steps come from the
//! simulator, or from a real node's journal.

use super::facts::key_of;
use super::horizons::Creations;
use super::reaping::Reaping;
use super::{CoreStep, Deviation, Outside, request_of};
use dynamo_protocol::config::Config;
use dynamo_protocol::door::{Effect, Effects, Input, Note, Timer};
use dynamo_protocol::ids::{Key, NodeId};
use dynamo_protocol::inspect::{Flag, Layouts, OpenRequest, Progress};
use dynamo_protocol::inspect::{Vote, votes};
use dynamo_protocol::membership::Phase;
use dynamo_protocol::message::{AnyLayout, Message, Operation, Request, SameLayout};
use dynamo_protocol::node::Node;
use dynamo_protocol::settings::Settings;
use dynamo_protocol::store::{Record, RecordKey};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// The number of recently written keys to remember. A step of a refill or of a layout
/// change affects all keys, and checking them all would take too long. Such a step is checked only
/// for the remembered keys, and for the keys that it mentions.
const RECENT_KEYS: usize = 16;

/// Checks each step of one node against the proved model. Call [`Watcher::before`] and
/// [`Watcher::after`] around each call of [`Node::handle`].
#[derive(Debug, Default)]
pub struct Watcher {
    memory: Progress,
    layouts: Option<Layouts>,
    recent: Vec<Key>,
    creations: Creations,
    votes: BTreeMap<Key, Vote>,
    /// The nodes for which the watched node has ever stored a hint.
    homes: BTreeSet<NodeId>,
}

/// One call of [`Node::handle`], as seen from outside the node: its input, its effects, and its
/// disk writes. `records` looks up a disk record as it was before the call. `buffered` lists the
/// records whose latest write a crash can undo.
#[expect(missing_docs)]
pub struct Observed<'a> {
    pub input: &'a Input,
    pub effects: &'a Effects,
    pub records: &'a dyn Fn(&RecordKey) -> Option<Record>,
    pub writes: &'a [(RecordKey, Option<Record>)],
    pub buffered: &'a [RecordKey],
}

/// The result of the check of one step.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StepVerdict {
    /// The model allows the step.
    Follows,
    /// The step was not checked, because it uses a feature that the model does not describe.
    Outside(Outside),
    /// The model forbids the step.
    Deviates(Deviation),
}

impl Watcher {
    /// Takes a snapshot of the node's memory. Call this just before the node handles `input`.
    pub fn before(&mut self, node: &Node, input: &Input) {
        self.layouts = node.layouts();
        self.creations.before(node);
        // Some inputs can affect every open request: a new view restarts them all, and gossip can
        // make the node send their messages again. The snapshot must then include all open
        // requests.
        let may_touch_all = node.membership().is_some_and(|it| it.change().is_some())
            || matches!(input, Input::Operator(_))
            || matches!(
                input,
                Input::Peer {
                    message: Message::AnyLayout(AnyLayout::Gossip { .. } | AnyLayout::News(_)),
                    ..
                }
            );
        self.memory = if may_touch_all {
            node.progress(node.pending())
        } else {
            node.progress(request_of(input))
        };
        if node.settings().reap {
            let mut keys =
                Vec::from_iter(self.memory.requests.iter().map(|it| key_of(&it.1).clone()));
            match input {
                Input::Peer { message, .. } => keys.extend(message.keys().cloned()),
                Input::Import { key, .. } => keys.push(key.clone()),
                _ => {}
            }
            self.votes = votes(node, &keys, *input == Input::Timer(Timer::Reap));
        }
    }

    /// Checks the step that the node has just taken.
    pub fn after(&mut self, config: &Config, node: &Node, observed: &Observed<'_>) -> StepVerdict {
        self.creations.after(node, observed);
        let outside = outside(config, observed);
        if let Some(outside) = outside.filter(|_| !config.settings().reap) {
            return StepVerdict::Outside(outside);
        }
        let Observed { input, effects, records, writes, buffered } = *observed;
        let mut ids = BTreeSet::from_iter(effects.0.iter().filter_map(|effect| match effect {
            Effect::Send { message, .. } => message.request(),
            Effect::Reply { id, .. } | Effect::SetTimer { timer: Timer::Request(id), .. } => {
                Some(*id)
            }
            _ => None,
        }));
        ids.extend(request_of(input));
        if self.layouts.as_ref().is_some_and(|it| it.view != node.view()) {
            ids.extend(node.pending());
        }
        self.memory.requests.retain(|(id, _)| ids.contains(id));
        let (settings, after) = (config.settings(), node.progress(ids));
        let (memory, keys) = ([&self.memory, &after], &[][..]);
        let step =
            CoreStep { settings, node, input, effects, memory, records, writes, buffered, keys };
        let Watcher { layouts, votes, homes, recent, .. } = &*self;
        let reaping = Reaping { step: &step, layouts: layouts.as_ref(), votes, homes };
        // A request with a consistency level below R or W is skipped only while the cluster has its
        // first layout. The models of layout changes do describe such requests.
        let is_fixed = |_: &_| layouts.iter().chain(&node.layouts()).all(|it| it.is_founding);
        let verdict = if settings.reap
            && let Err(deviation) = reaping.check()
        {
            StepVerdict::Deviates(deviation)
        } else if let Some(outside) =
            outside.or(weak_level(settings, input, memory).filter(is_fixed))
        {
            StepVerdict::Outside(outside)
        } else {
            let keys = if affects_all_keys(&step) { recent } else { keys };
            let checked = CoreStep { keys, ..step }
                .check_within(layouts.clone(), &|key| self.creations.horizons(key));
            checked.map_or_else(StepVerdict::Deviates, |()| StepVerdict::Follows)
        };
        self.remember(writes);
        verdict
    }

    fn remember(&mut self, writes: &[(RecordKey, Option<Record>)]) {
        for (name, _) in writes {
            if let RecordKey::Object(key) = name {
                self.recent.retain(|other| other != key);
                self.recent.truncate(RECENT_KEYS - 1);
                self.recent.insert(0, key.clone());
            } else if let RecordKey::Hint { home, .. } = name {
                self.homes.insert(*home);
            }
        }
    }
}

fn outside(config: &Config, observed: &Observed<'_>) -> Option<Outside> {
    let reasons = [
        (observed.effects.0.contains(&Effect::Note(Note::OldDisk)), Outside::UnnoticedBackup),
        (matches!(observed.input, Input::Import { .. }), Outside::Import),
    ];
    let of_step = || reasons.into_iter().find_map(|(applies, reason)| applies.then_some(reason));
    Outside::of(config.settings()).filter(|it| *it != Outside::Reaping).or_else(of_step)
}

/// Returns [`Outside::Levels`] if the node is coordinating or forwarding a request that may wait
/// for fewer replicas than the cluster's R or W.
pub(super) fn weak_level(
    settings: &Settings,
    input: &Input,
    memory: [&Progress; 2],
) -> Option<Outside> {
    let of =
        |it: &Request| Outside::of_request(settings, it.operation != Operation::Get, it.quorum);
    let arrived = match input {
        Input::Client { request, .. }
        | Input::Peer { message: Message::AnyLayout(AnyLayout::Forward(request)), .. } => {
            of(request)
        }
        _ => None,
    };
    let mut open = memory.into_iter().flat_map(|it| &it.requests);
    arrived.or(open.find_map(|(_, request)| match request {
        OpenRequest::Put { quorum, .. } => Outside::of_request(settings, true, Some(*quorum)),
        OpenRequest::Get { quorum, .. } => Outside::of_request(settings, false, Some(*quorum)),
        OpenRequest::Forward(request) => of(request),
    }))
}

fn affects_all_keys(step: &CoreStep<'_>) -> bool {
    let is_page = |it: &Message| matches!(it, Message::SameLayout(SameLayout::RefillPage { .. }));
    let is_done =
        |it: &Message| matches!(it, Message::AnyLayout(AnyLayout::Gossip { done: true, .. }));
    let records = [RecordKey::Refill, RecordKey::Membership, Flag::Unfetched.name(step.node.id())];
    matches!(step.input, Input::Start(_))
        || step.writes.iter().any(|(name, _)| records.contains(name))
        || step.node.view().phase != Phase::Settled && step.sent().any(|it| is_done(it.1))
        || step.sent().chain(step.received()).any(|(_, message)| is_page(message))
}

/// Counts the verdicts of many steps. `D` is a description of a step that the model forbids. Its
/// ordering must put earlier steps first.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct Tally<D> {
    /// The number of steps that the model allows.
    pub followed: u64,
    /// The number of steps that the model forbids.
    pub deviated: u64,
    /// The number of unchecked steps, grouped by the feature that the model does not describe.
    pub outside: BTreeMap<String, u64>,
    /// The first step that the model forbids.
    pub first_deviation: Option<D>,
}

impl<D> Default for Tally<D> {
    fn default() -> Tally<D> {
        Tally { followed: 0, deviated: 0, outside: BTreeMap::new(), first_deviation: None }
    }
}

impl<D: Ord> Tally<D> {
    /// Counts the verdict of one step. If the model forbids the step, calls `describe` to build its
    /// description.
    pub fn count(&mut self, verdict: StepVerdict, describe: impl FnOnce(Deviation) -> D) {
        match verdict {
            StepVerdict::Follows => self.followed += 1,
            StepVerdict::Outside(why) => *self.outside.entry(why.to_string()).or_default() += 1,
            StepVerdict::Deviates(deviation) => {
                self.deviated += 1;
                self.keep_first(Some(describe(deviation)));
            }
        }
    }

    /// Adds the counts of `other` to this tally. The result does not depend on the order of
    /// merging.
    pub fn merge(&mut self, other: Tally<D>) {
        self.followed += other.followed;
        self.deviated += other.deviated;
        for (why, steps) in other.outside {
            *self.outside.entry(why).or_default() += steps;
        }
        self.keep_first(other.first_deviation);
    }

    fn keep_first(&mut self, other: Option<D>) {
        self.first_deviation = self.first_deviation.take().into_iter().chain(other).min();
    }
}
