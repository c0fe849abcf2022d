//! The refinement check: it checks that one step of a real node is a sequence of actions of the
//! proved model `dynamo.ivy`.
//!
//! The check needs no other node and no history. So the model checker, the simulator and the audit
//! of journals can all use it. It works on one key at a time.
//!
//! First, `facts.rs` translates the node's input, and its disk and memory before the step, into
//! facts of the model. It translates the node's output and its state after the step into *claims*:
//! facts that the model still has to reach. Then `follow.rs` applies the model's actions for this
//! node until all claims are true. It evaluates each action's guards exactly as the model writes
//! them.
//!
//! If the layout can change, `change/` does the same for the three models of layout changes.
//! `reaping.rs` does it for the removal of tombstones. `sloppy.rs` checks that a sloppy request has
//! enough answers. `horizons.rs` lets a page of a refill omit a key only if the check saw that the
//! key was created after the first page. If a journal begins after that first page, any key may be
//! omitted.
//!
//! The check applies the model's action `lose_disk` only when the node starts again, although the
//! theorems count a lost disk from the moment of the loss. This makes no difference, because a node
//! takes no step while it is down.
//!
//! The model checker builds a [`CoreStep`] itself. The simulator and the audit use a [`Watcher`].
//!
//! Checking single steps is enough: all steps that pass together form a run of the model. There are
//! two reasons. First, a message is translated to the same fact for its sender and its receiver.
//! Second, a guard reads only the node's own state, and facts that stay true once they are true. So
//! facts at other nodes cannot make a guard false. A test checks this for every guard.

mod change;
mod facts;
mod follow;
pub(crate) mod horizons;
mod lookup;
pub(crate) mod reaping;
mod sides;
mod sloppy;
mod state;
mod subject;
#[cfg(test)]
mod tests;
mod universe;
mod watcher;
mod words;

use dynamo_protocol::config::{DurabilityMode, Quorum};
use dynamo_protocol::door::{Effects, Input};
use dynamo_protocol::ids::Key;
use dynamo_protocol::inspect::{Layouts, Progress};
use dynamo_protocol::node::Node;
use dynamo_protocol::settings::Settings;
use dynamo_protocol::store::{Record, RecordKey};
use dynamo_protocol::versions::Versioning;
use horizons::Horizons;
use sides::Side;
use std::fmt;
use subject::Subject;

/// One call of [`Node::handle`].
pub struct CoreStep<'a> {
    /// The cluster's settings.
    pub settings: &'a Settings,
    /// The node after the step. Its store is not read.
    pub node: &'a Node,
    /// The input that the node handled in this step.
    pub input: &'a Input,
    /// The effects that the node produced in this step, such as messages to send.
    pub effects: &'a Effects,
    /// Snapshots of the node's memory before and after the step. Both must be taken for the same
    /// request ids. These ids must include the input's own request ([`request_of`]).
    pub memory: [&'a Progress; 2],
    /// Looks up a disk record as it was before the step.
    pub records: &'a dyn Fn(&RecordKey) -> Option<Record>,
    /// The records that the step has written or removed, in order.
    pub writes: &'a [(RecordKey, Option<Record>)],
    /// The disk records whose latest write is only buffered, so that a crash can undo it.
    pub buffered: &'a [RecordKey],
    /// Keys to check in addition to those that occur in the step. A step of a refill (fetching data
    /// from other nodes) needs them, because it also affects keys that it does not mention.
    pub keys: &'a [Key],
}

pub use facts::request_of;
pub use watcher::{Observed, StepVerdict, Tally, Watcher};

/// Describes a step of a real node that the proved abstract model does not allow.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Deviation {
    model: &'static str,
    key: Option<Key>,
    reason: String,
}

/// A feature that the proved abstract model does not describe. Steps that use such a feature are
/// not compared with the model.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum Outside {
    /// The cluster uses vector clocks or last-writer-wins, not dotted version vectors.
    Versioning,
    /// Writes are buffered, so a crash can lose acknowledged writes.
    Buffering,
    /// The cluster garbage-collects tombstones, which the theorems of `dynamo.ivy` do not cover.
    /// The steps are still checked. Steps that vote on a tombstone or remove it are compared with
    /// `reaping.ivy`, and all other steps with the usual models.
    Reaping,
    /// Nodes join or leave, which the theorems of `dynamo.ivy` do not cover. Such steps are still
    /// checked: they are compared with the models of layout changes.
    LayoutChange,
    /// A node runs on a disk that was restored from a backup, and does not know that.
    UnnoticedBackup,
    /// An operator imports objects that this cluster has not written.
    Import,
    /// A request has a consistency level that can be weaker than the cluster's R or W.
    Levels,
    /// Tombstones or hints expire.
    Expiry,
}

impl Outside {
    /// All features that the proved model does not describe.
    pub const ALL: &[Outside] = &[
        Outside::Versioning,
        Outside::Buffering,
        Outside::Reaping,
        Outside::LayoutChange,
        Outside::UnnoticedBackup,
        Outside::Levels,
        Outside::Import,
        Outside::Expiry,
    ];

    /// Whether the cluster's settings alone decide if this feature is in use (see [`Outside::of`]).
    /// The use of the other features depends on what clients and operators do.
    pub const fn is_setting(self) -> bool {
        matches!(self, Outside::Versioning | Outside::Buffering | Outside::Reaping)
    }

    /// Returns [`Outside::Levels`] if this put or get may wait for fewer replicas than the
    /// cluster's W or R, and `None` otherwise. Requests that wait for more replicas are within the
    /// proved model, because a larger quorum contains a quorum of the usual size.
    pub fn of_request(
        settings: &Settings,
        is_put: bool,
        quorum: Option<Quorum>,
    ) -> Option<Outside> {
        let usual = if is_put { settings.w } else { settings.r };
        quorum?.level()?.can_be_below(usual, settings.n).then_some(Outside::Levels)
    }

    /// Returns the reason why the proved model does not cover a cluster with these settings, or
    /// `None` if it does.
    pub fn of(settings: &Settings) -> Option<Outside> {
        let reasons = [
            (settings.versioning != Versioning::Dotted, Outside::Versioning),
            (settings.durability != DurabilityMode::Durable, Outside::Buffering),
            (settings.reap, Outside::Reaping),
        ];
        reasons.into_iter().find_map(|(applies, reason)| applies.then_some(reason))
    }
}

impl fmt::Display for Outside {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Outside::Versioning => "vector clocks or last-writer-wins",
            Outside::Buffering => "buffered writes",
            Outside::Reaping => "reaped tombstones",
            Outside::LayoutChange => "changes of the layout",
            Outside::UnnoticedBackup => "backups that are restored unnoticed",
            Outside::Import => "imported objects",
            Outside::Levels => "consistency levels below R or W",
            Outside::Expiry => "expiry",
        })
    }
}

impl Deviation {
    /// The name of the model that forbids the step, as in `models/proofs/NAME.ivy`.
    pub fn model(&self) -> &'static str {
        self.model
    }
}

impl fmt::Display for Deviation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.key.iter().try_for_each(|key| write!(f, "key `{key}`: "))?;
        f.write_str(&self.reason)
    }
}

impl std::error::Error for Deviation {}

impl CoreStep<'_> {
    /// Checks that the model of a fixed layout allows this step. Do not call this for a step that
    /// uses a feature listed in [`Outside`].
    pub fn check(&self) -> Result<(), Deviation> {
        self.check_from(None)
    }

    /// Like [`CoreStep::check`], but the layout may change. `before` is the result of [`Node::layouts`]
    /// before the step.
    pub(crate) fn check_from(&self, before: Option<Layouts>) -> Result<(), Deviation> {
        self.check_within(before, &|_| Horizons::default())
    }

    fn check_within(
        &self,
        before: Option<Layouts>,
        horizons: &dyn Fn(&Key) -> Horizons,
    ) -> Result<(), Deviation> {
        let ends = before.zip(self.node.layouts());
        let path = ends.map(|(before, after)| self.path(before, after)).unwrap_or_default();
        if !path.is_empty() {
            let deviation = |reason| Deviation { model: "agreement", key: None, reason };
            change::agreement::follow(self, &path).map_err(deviation)?;
        }
        for key in
            self.concerned_keys().into_iter().filter(|it| self.reaped(path.first(), it).is_none())
        {
            let deviation = |(model, reason)| Deviation { model, key: Some(key.clone()), reason };
            self.check_key(&path, &key, horizons(&key)).map_err(deviation)?;
        }
        Ok(())
    }

    fn check_key(
        &self,
        path: &[Layouts],
        key: &Key,
        mut horizons: Horizons,
    ) -> Result<(), (&'static str, String)> {
        if let Some(name) =
            self.buffered.iter().find(|name| facts::is_on_disk(name, self.node.id(), key))
        {
            let reason = format!("a crash can undo the write of {name:?}, unlike in the model");
            return Err(("dynamo", reason));
        }
        let view = self.node.view();
        self.keep_valid(
            &mut horizons[0],
            Side::Before,
            path.first().map_or(view, |first| first.view),
            key,
        );
        self.keep_valid(&mut horizons[1], Side::After, view, key);
        let subject = Subject::new(self, path, key, horizons);
        follow::follow(self, path, &subject).map_err(|reason| ("dynamo", reason))?;
        if !path.is_empty() {
            change::follow::follow(self, path, &subject)?;
        }
        let model = if path.is_empty() { "dynamo" } else { "changes" };
        self.count_sloppy_quorums(path, key).map_err(|reason| (model, reason))
    }
}
