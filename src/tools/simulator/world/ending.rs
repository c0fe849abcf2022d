//! The final checks of a run, after the last fault has ended.
//!
//! The replicas must converge, and `dynamo status` must report the cluster as fully healthy
//! ("whole"). Every member must then answer requests. If the layout has changed, all members are
//! also restarted. That tests the rollback counters, by which nodes detect restored backups: a
//! wrong counter has an effect only when a node starts.

use crate::base::queue::Time;
use crate::parts::places::Place;
use crate::world::World;
use crate::world::host::Host;
use dynamo_server::admin::survey::{Round, Survey};
use dynamo_transport::status::Digests;
use dynamo_transport::transfers::MAX_AGE;

/// Interval between two checks of the cluster, in milliseconds.
const LOOK_EVERY_MS: f64 = 250.0;

impl World {
    /// Runs the final checks. Fails with the reason if the cluster does not converge or does not
    /// become fully healthy. `mended` is the time at which the last fault ended.
    pub(crate) fn end(&mut self, mended: Time) -> Result<(), String> {
        let stopped = self.now;
        if !self.run_until(|world| world.operator.runbook.is_done() && world.agree()) {
            return Err(format!("{}; {}", self.disagreement(), self.verdict_of_status()));
        }
        self.outcome.settled_ms.record(self.now.ms() - mended.ms());
        self.count_actors();
        if self.setup.network.stays_lossy {
            // Make the network reliable, so that large transfers can finish. Lost datagrams have
            // slowed them down.
            self.network.become_reliable();
            self.run_for(MAX_AGE.as_millis() as f64);
        }
        if self.layouts.latest.version() > 0 {
            // Wait until all requests from the time of the last layout change have timed out. Such
            // a timeout makes the sender suspect the receiver, which would disturb the checks
            // below. The longest wait is that for a forwarded put: 2.5 request timeouts.
            self.run_for(3.0 * self.setup.timers.request_timeout_ms as f64);
        }
        let latest = stopped.after_ms(self.setup.settle_ms as f64);
        while !self.are_in_touch() && self.step(latest) {}
        self.await_whole()?;
        self.ask_everybody();
        self.erase_outsiders();
        if self.layouts.latest.version() > 0 {
            self.await_whole()?;
            for node in self.member_numbers() {
                self.stop(node);
                self.boot(node);
            }
            self.await_whole()?;
        }
        Ok(())
    }

    /// Asks all members for their status, as `dynamo status` does.
    pub(crate) fn poll(&self) -> Round {
        let has_trees = self.files.config.settings().anti_entropy;
        let digests = if has_trees { Digests::Roots } else { Digests::Objects };
        let ask =
            |host: &Host| (self.places.address(Place::Node(host.place)), host.status(digests));
        self.members().map(ask).collect()
    }

    fn survey(&self) -> Survey {
        let mut survey = Survey::default();
        survey.add(self.poll());
        survey
    }

    fn verdict_of_status(&self) -> String {
        match self.survey().reasons().join(", ") {
            reasons if reasons.is_empty() => "`dynamo status` shows no fault".into(),
            reasons => format!("the cluster is not whole: {reasons}"),
        }
    }

    fn await_whole(&mut self) -> Result<(), String> {
        let is_whole = self.run_until(|world| world.survey().is_whole());
        is_whole.then_some(()).ok_or_else(|| self.verdict_of_status())
    }

    /// Advances the simulation until `condition` holds. Returns false if that does not happen
    /// within the setup's `settle-ms`.
    fn run_until(&mut self, condition: impl Fn(&World) -> bool) -> bool {
        let latest = self.now.after_ms(self.setup.settle_ms as f64);
        while !condition(self) {
            if self.now >= latest {
                return false;
            }
            let next = self.now.after_ms(LOOK_EVERY_MS).min(latest);
            while self.step(next) {}
            self.now = next;
        }
        true
    }

    fn run_for(&mut self, ms: f64) {
        let end = self.now.after_ms(ms);
        while self.step(end) {}
    }
}
