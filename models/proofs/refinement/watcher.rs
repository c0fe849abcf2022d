//! Checks the steps of a node that runs for a long time: in the simulator, or from its journal.

use super::{Deviation, Outside, Step, request_of};
use dynamo_protocol::config::Config;
use dynamo_protocol::door::{Effect, Effects, Input, Note};
use dynamo_protocol::ids::Key;
use dynamo_protocol::message::{AnyLayout, Message, Operation, Request, SameLayout};
use dynamo_protocol::node::{Node, OpenRequest, Progress};
use dynamo_protocol::settings::Settings;
use dynamo_protocol::store::{Record, RecordKey};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// A step of a refill concerns all keys. It is checked for those that it names, and for this many
/// that the node has written last.
const RECENT_KEYS: usize = 16;

/// Watches one node. Call [`Watcher::before`] and [`Watcher::after`] around each [`Node::handle`].
#[derive(Debug, Default)]
pub struct Watcher {
    memory: Progress,
    recent: Vec<Key>,
}

/// What a node has done in one step. The fields are those of [`Step`].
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
pub enum Verdict {
    /// The model allows the step.
    Follows,
    /// The model does not describe the step.
    Outside(Outside),
    /// The model forbids the step.
    Deviates(Deviation),
}

impl Watcher {
    /// Notes the node's memory before it handles `input`.
    pub fn before(&mut self, node: &Node, input: &Input) {
        self.memory = node.progress(request_of(input));
    }

    /// Checks the step that the node has just taken.
    pub fn after(&mut self, config: &Config, node: &Node, observed: &Observed<'_>) -> Verdict {
        if let Some(outside) = outside(config, node, observed) {
            return Verdict::Outside(outside);
        }
        let Observed { input, effects, records, writes, buffered } = *observed;
        let (settings, after) = (config.settings(), node.progress(request_of(input)));
        let (memory, keys) = ([&self.memory, &after], &[][..]);
        if let Some(outside) = weak_level(settings, input, memory) {
            return Verdict::Outside(outside);
        }
        let step = Step { settings, node, input, effects, memory, records, writes, buffered, keys };
        let keys = if is_of_refill(&step) { &self.recent } else { keys };
        let checked = Step { keys, ..step }.check();
        self.remember(writes);
        checked.map_or_else(Verdict::Deviates, |()| Verdict::Follows)
    }

    fn remember(&mut self, writes: &[(RecordKey, Option<Record>)]) {
        for (name, _) in writes {
            if let RecordKey::Object(key) = name {
                self.recent.retain(|other| other != key);
                self.recent.truncate(RECENT_KEYS - 1);
                self.recent.insert(0, key.clone());
            }
        }
    }
}

fn outside(config: &Config, node: &Node, observed: &Observed<'_>) -> Option<Outside> {
    // A change leaves copies, hints and refills behind, so the steps after its end are outside too.
    let reasons = [
        (node.membership() != config.founding(), Outside::LayoutChange),
        (observed.effects.0.contains(&Effect::Note(Note::OldDisk)), Outside::UnnoticedBackup),
        (matches!(observed.input, Input::Import { .. }), Outside::Import),
    ];
    let of_step = || reasons.into_iter().find_map(|(applies, reason)| applies.then_some(reason));
    Outside::of(config.settings()).or_else(of_step)
}

/// [`Outside::Levels`] if the node coordinates or forwards a request with a weak level in this step.
fn weak_level(settings: &Settings, input: &Input, memory: [&Progress; 2]) -> Option<Outside> {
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

fn is_of_refill(step: &Step<'_>) -> bool {
    let is_page = |it: &Message| matches!(it, Message::SameLayout(SameLayout::RefillPage { .. }));
    matches!(step.input, Input::Start(_))
        || step.writes.iter().any(|(name, _)| *name == RecordKey::Refill)
        || step.sent().chain(step.received()).any(|(_, message)| is_page(message))
}

/// The verdicts of many steps. `D` describes a deviation, and an earlier one is the smaller.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct Tally<D> {
    /// The number of steps that the model allows.
    pub followed: u64,
    /// The number of steps that the model forbids.
    pub deviated: u64,
    /// The number of steps that the model does not describe, by the reason.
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
    /// Counts a step. `describe` is called if it deviates.
    pub fn count(&mut self, verdict: Verdict, describe: impl FnOnce(Deviation) -> D) {
        match verdict {
            Verdict::Follows => self.followed += 1,
            Verdict::Outside(why) => *self.outside.entry(why.to_string()).or_default() += 1,
            Verdict::Deviates(deviation) => {
                self.deviated += 1;
                self.keep_first(Some(describe(deviation)));
            }
        }
    }

    /// Adds the verdicts of other steps. The sum does not depend on the order.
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
