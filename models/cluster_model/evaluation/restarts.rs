//! Restarts copies of a node, to test the code that runs at a start.
//!
//! A scenario allows only a few crashes. Without these copies, the search would never restart a
//! node from most of the disk states that it reaches.

use crate::rules::ClusterModel;
use crate::state::Host;
use crate::state::event::{Deviation, Event};
use dynamo_protocol::door::{Start, Timer};
use dynamo_protocol::ids::{ClientId, NodeId};
use dynamo_protocol::store::{Record, RecordKey, Store as _};
use dynamo_protocol::versions::Incarnation;

/// An incarnation that no node of a scenario has.
const UNUSED: Incarnation = Incarnation(u64::MAX);

impl ClusterModel {
    /// Crashes and restarts a copy of `host`, even if the scenario allows no crash. Returns a
    /// violation if the restarted node has unfinished work for which it has set no timer.
    pub(super) fn idle_after_restart(&self, host: &Host, node: NodeId) -> Option<Deviation> {
        let restarted = self.restarted(host, node)?;
        let breach = self.idle_work(&restarted).first()?.breach();
        Some(format!("writes a disk on which a restart {breach}").into())
    }

    /// Stops a copy of `host` cleanly, restarts it, and lets its check of the disk time out. No
    /// neighbour has then vouched for the disk, which may be a backup of a stopped node. Returns a
    /// violation if the node keeps its incarnation, because it could reuse the ids of lost writes.
    pub(super) fn breach_after_a_clean_stop(&self, host: &Host) -> Option<Deviation> {
        // A single node has no neighbour that it could ask, so it has to trust its disk.
        if self.scenario().cluster.nodes == 1 {
            return None;
        }
        let id = host.up()?.id();
        let (stopped, _) = host.after(self.config(), &Event::Stop)?;
        let (flushed, _) = stopped.after(self.config(), &Event::Flush)?;
        let mut copy = self.restarted(&flushed, id)?;
        for event in [Event::Verify(UNUSED, ClientId(0)), Event::Timer(Timer::Verify)] {
            (copy, _) = copy.after(self.config(), &event)?;
        }
        let is_serving = copy.up().is_some_and(|node| node.is_started() && !node.is_verifying());
        let Some(Record::Identity { incarnation, .. }) = copy.disk().get(&RecordKey::Identity)
        else {
            return None;
        };
        let breach = "has a disk on which it keeps its incarnation after a clean stop, although no \
                      neighbour vouches for that disk";
        (is_serving && incarnation != UNUSED).then(|| breach.into())
    }

    fn restarted(&self, host: &Host, node: NodeId) -> Option<Host> {
        let (crashed, _) = host.after(self.config(), &Event::Crash)?;
        let restart = Event::Start(node, Start::Restart { latest: ClientId(0) });
        let (restarted, _) = crashed.after(self.config(), &restart)?;
        Some(restarted)
    }
}
