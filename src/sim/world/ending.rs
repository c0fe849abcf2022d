//! The end of a run, after the last fault.
//!
//! The replicas must converge, and `dynamo status` must call the cluster whole. Every member must
//! then answer requests. A cluster that has changed is also restarted, because a wrong rollback
//! counter shows only at a start.

use crate::base::queue::Time;
use crate::parts::places::Place;
use crate::world::World;
use crate::world::host::Host;
use dynamo_shell::admin::survey::{Round, Survey};
use dynamo_shell::wire::status::Digests;
use dynamo_shell::wire::transfers::MAX_AGE;

/// Interval between two checks of the cluster, in milliseconds.
const LOOK_EVERY_MS: f64 = 250.0;

impl World {
    /// Fails with the reason if the cluster does not become whole. The last fault ended at `mended`.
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
            // A request that was dropped during the last change can still time out, and then makes
            // its receiver a suspect. A forwarded put waits longest: 2.5 timeouts.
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

    /// Returns false if `condition` does not hold within `settle-ms`.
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
