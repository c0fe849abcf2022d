//! Evaluates `refines`, which says that the protocol code follows the proved models. Each step of a
//! node is passed to the refinement check and to the single-node invariants in `models/proofs/`.
//!
//! The check depends on only one node's step. So it adds no data to the model's states, and its
//! result is cached together with that step.

use crate::rules::ClusterModel;
use crate::rules::memo::Memo;
use crate::state::event::{Deviation, Event, Handled};
use crate::state::{Disk, Host};
use dynamo_proofs::refinement::{CoreStep, Outside};
use dynamo_proofs::{NodeStep, Reaping, Work, check_with_horizons, idle_work};
use dynamo_protocol::door::Timer;
use dynamo_protocol::ids::{NodeId, RequestId};
use dynamo_protocol::inspect::{stale_cache, votes};
use dynamo_protocol::node::Node;
use dynamo_protocol::store::{Record, RecordKey, Store as _};
use dynamo_scenario::{Problem, Property, Scenario};
use std::sync::Arc;

/// Returns a feature of `scenario` that the proved models do not cover, if there is one. Its steps
/// then cannot be compared with these models. The refinement check is limited to the nodes' timers,
/// their recovery, and their votes on removing tombstones.
pub fn uncompared(scenario: &Scenario) -> Option<Outside> {
    let has_own_model = |it: &Outside| match it {
        Outside::Reaping | Outside::LayoutChange => true,
        _ => *it == Outside::Levels && scenario.membership.is_some(),
    };
    Outside::ALL.iter().copied().find(|it| !has_own_model(it) && scenario.has(*it))
}

/// Returns an error if the scenario lists the property `refines`, but uses a feature that the
/// proved models do not cover. No search could then show that `refines` holds.
pub(crate) fn check_comparable(scenario: &Scenario) -> Result<(), Problem> {
    let is_asked = scenario.expect.iter().any(|(asked, _)| *asked == Property::Refines);
    let Some(outside) = uncompared(scenario).filter(|_| is_asked) else { return Ok(()) };
    let problem = format!("`refines` cannot be checked: the proved model has no {outside}");
    Err(Problem::new(problem, "ask for other properties"))
}

/// Returns `model` with four extra checks in `refines`, which are too slow for an exhaustive search:
///
/// - A node's cached values must equal freshly computed ones.
/// - After each disk write, a restart from that disk must set the timers for all unfinished work.
/// - After a clean stop, a node that hears from no neighbour must begin a new incarnation.
/// - A node with an open request must keep its invariants through each event of a layout change.
pub fn auditing_steps(model: ClusterModel) -> ClusterModel {
    // Start with an empty cache of node steps. A cached step includes the result of its refinement
    // check, and the old results lack the extra checks.
    let memo = Arc::new(Memo::of(model.variant().clone()));
    ClusterModel { audits_steps: true, memo, ..model }
}

impl ClusterModel {
    /// Whether searches check `refines` (the code follows the proved model) even though the
    /// scenario does not list that property. They skip it for a user's protocol variant or a
    /// deliberate bug, because those differ from the proved model on purpose.
    pub fn watches_refinement(&self) -> bool {
        let scenario = self.scenario();
        self.variant().is_shipped()
            && scenario.cluster.policy.unsafe_choices().next().is_none()
            && scenario.expect.iter().all(|(asked, _)| *asked != Property::Refines)
    }

    /// Checks one node step against the proved abstract model. In the step, the host `before`
    /// handled `event`, with the result `handled`.
    pub(crate) fn refine(
        &self,
        before: &Host,
        event: &Event,
        handled: &Handled,
    ) -> Option<Deviation> {
        let (effects, writes) =
            (&handled.effects, &handled.host.disk().writes_since(before.disk()));
        let mut all = Vec::new();
        if let (Some(before), Some(after)) = (before.up(), handled.host.up())
            && let [input] = &event.inputs()[..]
            && let Some(breach) = (NodeStep { before, input, effects, writes, after }).breach()
        {
            all.push(breach.to_string());
        }
        if let Some(it) = self.compare(before, event, handled, writes) {
            all.push(format!("is not one of models/proofs/{}.ivy: {it}", it.model()));
        }
        if !all.is_empty() {
            return Some(all.join(", and ").into());
        }
        if std::ptr::eq(before, &*handled.host) {
            return None;
        }
        let mut idle = self.idle_work(&handled.host).into_iter();
        if let Some(abandoned) = idle.find(|work| !self.idle_work(before).contains(work)) {
            return Some(abandoned.breach().into());
        }
        let node = handled.host.up().filter(|node| self.audits_steps && node.is_started())?;
        if let Some(cache) = stale_cache(node) {
            return Some(format!("caches {cache} wrongly").into());
        }
        let is_of_request = match event {
            Event::Message(envelope, _) => envelope.message.request().is_some(),
            _ => matches!(event, Event::Request(..) | Event::Timer(Timer::Request(_))),
        };
        if is_of_request && let Some(breach) = self.breach_in_a_change(&handled.host) {
            return Some(format!("leaves a request open, with which {breach}").into());
        }
        if let Event::Start(..) = event
            && let Some(breach) = self.breach_after_a_clean_stop(&handled.host)
        {
            return Some(breach);
        }
        let has_new_disk = !writes.is_empty() || *event == Event::Flush;
        has_new_disk.then(|| self.idle_after_restart(&handled.host, node.id()))?
    }

    pub(super) fn idle_work<'a>(&self, host: &'a Host) -> Vec<Work<'a>> {
        let Some(node) = host.up() else { return Vec::new() };
        idle_work(node, node.store().records(), &host.timers, self.plan().keys())
    }

    fn compare(
        &self,
        before: &Host,
        event: &Event,
        handled: &Handled,
        writes: &[(RecordKey, Option<Record>)],
    ) -> Option<dynamo_proofs::refinement::Deviation> {
        let (is_compared, reaps) =
            (uncompared(self.scenario()).is_none(), self.config().settings().reap);
        if !is_compared && !reaps {
            return None;
        }
        // Skip events that give the node no input, such as a crash or a flush. If an event has
        // several operator commands, check only the last one, the commit. The earlier commands only
        // stage the plan, which the proved models do not describe.
        let (node, input) = (handled.host.up()?, event.inputs().pop()?);
        let memory =
            |host: &Host| host.up().map(|it| it.progress(it.pending())).unwrap_or_default();
        // The model simulates a backup by marking all writes after the backup as buffered. A real
        // node would not buffer these writes, so do not report them as buffered to the refinement
        // check. The proved model treats a restored backup as a lost disk instead.
        let disk = handled.host.disk();
        let buffered = (disk.has_buffered() && !disk.goes_back())
            .then(|| disk.writes_since(&disk.after_crash()));
        // The coarse abstraction deletes the records of client sessions, but a real node that has
        // forwarded a put has such a record. The refinement check needs that record if a new layout
        // makes the node coordinate the put itself. So supply the record here.
        let is_forwarded = |id: &RequestId| before.up().is_some_and(|up| up.is_forwarded(*id));
        let taken_back = event.request().filter(|id| self.keeps_sessions && is_forwarded(id));
        let dropped_record = |name: &RecordKey| {
            let id = taken_back?;
            (*name == RecordKey::Session(id.client)).then_some(Record::Session(id.sequence))
        };
        let step = CoreStep {
            settings: self.config().settings(),
            node,
            input: &input,
            effects: &handled.effects,
            memory: [&memory(before), &memory(&handled.host)],
            records: &|name| before.disk().get(name).or_else(|| dropped_record(name)),
            writes,
            buffered: &Vec::from_iter(buffered.into_iter().flatten().map(|(name, _)| name)),
            keys: self.plan().keys(),
        };
        let stopped =
            || Node::new(self.config().clone(), node.id(), before.disk().clone()).layouts();
        let layouts = before.up().map_or_else(stopped, |it| it.layouts());
        if reaps {
            let votes = &before.up().map(|it| votes(it, step.keys, false)).unwrap_or_default();
            let homes = &(0..self.scenario().cluster.nodes.into()).map(NodeId).collect();
            if let Err(it) =
                (Reaping { step: &step, layouts: layouts.as_ref(), votes, homes }).check()
            {
                return Some(it);
            }
        }
        let nodes = [before.up(), Some(node)];
        is_compared
            .then(|| check_with_horizons(&step, layouts, nodes, Disk::is_beyond_horizon).err())?
    }
}
