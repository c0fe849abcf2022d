//! The invariant of a single node: all work on its disk has a timer that is set, or a reason to wait.
//!
//! `converges` often misses a forgotten timer, because anti-entropy or a peer does the work instead.
//! These rules read the records and the rings, and share no code with the mechanisms.

use dynamo_protocol::door::Timer;
use dynamo_protocol::ids::{Key, NodeId};
use dynamo_protocol::membership::Phase;
use dynamo_protocol::node::{Flag, Node};
use dynamo_protocol::ring::Ring;
use dynamo_protocol::store::{Record, RecordKey, Refill};
use std::collections::BTreeSet;
use std::fmt;

/// Something that a node has still to do.
#[derive(Clone, Copy, PartialEq)]
#[non_exhaustive]
pub enum Work<'a> {
    Hint(NodeId, &'a Key),
    /// A copy or a hint for a node that no longer owns the key.
    Leftover(&'a Key),
    Refill(&'a Refill),
    Tombstone(&'a Key),
    Sweep,
    Change,
    DiskCheck,
}

/// The reasons why work may have no timer. The step that ends a reason must set the timer.
enum Wait {
    DiskCheck,
    HandoffIsOff,
    /// The hints of a former member could bring deleted values back.
    Withheld,
    NotAMember,
    DataMoves,
    /// The cleanup or the sweep will put the tombstone into the index.
    Scan,
}

/// The work of `node` that has none of the `timers`, and no reason to wait. `records` are those of its
/// store. A refill must fetch at least `keys`.
pub fn idle_work<'a>(
    node: &Node,
    records: impl Iterator<Item = (&'a RecordKey, &'a Record)>,
    timers: &BTreeSet<Timer>,
    keys: &[Key],
) -> Vec<Work<'a>> {
    if !node.is_started() {
        return Vec::new();
    }
    let mut all = Work::of(node, records);
    all.retain(|work| !work.has_timer(node, timers, keys) && work.wait(node, timers).is_none());
    all
}

impl<'a> Work<'a> {
    /// Says that a step has left this work idle.
    pub fn breach(self) -> String {
        format!("leaves {self} without a timer, and without a reason to wait")
    }

    fn of(
        node: &Node,
        records: impl Iterator<Item = (&'a RecordKey, &'a Record)>,
    ) -> Vec<Work<'a>> {
        let mut all = Vec::from_iter(node.is_sweeping().then_some(Work::Sweep));
        all.extend(node.membership().and_then(|it| it.change()).map(|_| Work::Change));
        all.extend(node.is_verifying().then_some(Work::DiskCheck));
        let owners = |key| node.ring().preference_list(key).primaries();
        for record in records {
            match record {
                (RecordKey::Hint { home, key }, _) => {
                    all.push(Work::Hint(*home, key));
                    all.extend((!owners(key).contains(home)).then_some(Work::Leftover(key)));
                }
                (RecordKey::Object(key), Record::Object(object)) => {
                    let is_deleted = object.siblings().all(|it| it.value.is_none());
                    match owners(key).iter().position(|it| *it == node.id()) {
                        None => all.push(Work::Leftover(key)),
                        Some(0) if is_deleted && node.settings().reap => {
                            all.push(Work::Tombstone(key))
                        }
                        Some(_) => {}
                    }
                }
                (_, Record::Refill(refill)) => all.push(Work::Refill(refill)),
                _ => {}
            }
        }
        all
    }

    fn has_timer(self, node: &Node, timers: &BTreeSet<Timer>, keys: &[Key]) -> bool {
        match self {
            Work::Hint(home, _) => timers.contains(&Timer::Handoff(home)),
            Work::Leftover(_) => timers.contains(&Timer::Settle) && node.is_settling(),
            Work::DiskCheck => timers.contains(&Timer::Verify),
            Work::Change => {
                let mut members = node.membership().into_iter().flat_map(|it| it.members());
                members.all(|it| it.id == node.id() || timers.contains(&Timer::Gossip(it.id)))
            }
            Work::Sweep => timers.contains(&Timer::Settle),
            Work::Tombstone(key) => {
                timers.contains(&Timer::Reap)
                    && node.store().get(&RecordKey::Tombstone(key.clone())).is_some()
            }
            Work::Refill(refill) => fetches(node, refill, timers, keys),
        }
    }

    fn wait(self, node: &Node, timers: &BTreeSet<Timer>) -> Option<Wait> {
        let has_reaped =
            node.settings().reap || node.store().get(&Flag::Reaped.name(node.id())).is_some();
        let scans = timers.contains(&Timer::Settle) && (node.is_settling() || node.is_sweeping());
        Some(match self {
            _ if node.is_verifying() && self != Work::DiskCheck => Wait::DiskCheck,
            Work::Hint(..) if !node.settings().handoff => Wait::HandoffIsOff,
            Work::Hint(..) if !node.is_member() && has_reaped => Wait::Withheld,
            Work::Refill(_) if !node.is_member() => Wait::NotAMember,
            Work::Leftover(_) | Work::Tombstone(_) if node.view().phase != Phase::Settled => {
                Wait::DataMoves
            }
            Work::Tombstone(_) if scans => Wait::Scan,
            _ => return None,
        })
    }
}

/// Whether the node will ask some peer, and each that it still needs for one of `keys`.
fn fetches(node: &Node, refill: &Refill, timers: &BTreeSet<Timer>, keys: &[Key]) -> bool {
    let layouts = node.layouts();
    let rings: [&Ring; 2] = [layouts.as_ref().map_or(node.ring(), |it| &it.rings[0]), node.ring()];
    let is_left = |peer: &&NodeId| {
        let is_down = layouts.as_ref().is_some_and(|it| it.down.contains(peer));
        **peer != node.id() && !refill.merged.contains(peer) && !is_down
    };
    let is_asked = |peer: &NodeId| timers.contains(&Timer::Exchange(*peer));
    let lacking = keys.iter().filter(|key| !node.copy_counts(key));
    let needed =
        lacking.flat_map(|key| rings.map(|it| it.preference_list(key).primaries())).flatten();
    needed.filter(is_left).all(is_asked)
        && rings.into_iter().flat_map(Ring::nodes).filter(is_left).any(is_asked)
}

impl fmt::Display for Work<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Work::Hint(home, key) => write!(f, "the hint of `{key}` for {home}"),
            Work::Leftover(key) => write!(f, "the leftover copy of `{key}`"),
            Work::Refill(_) => f.write_str("the refill"),
            Work::Tombstone(key) => write!(f, "the tombstone of `{key}`"),
            Work::Change => f.write_str("the gossip about the change"),
            Work::DiskCheck => f.write_str("the check of the disk"),
            Work::Sweep => f.write_str("the rebuild of the indexes"),
        }
    }
}
