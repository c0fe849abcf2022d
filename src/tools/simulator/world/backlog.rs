//! Checks that background work, such as repair or handoff, finishes although clients keep writing
//! after the last fault (a steady load).
//!
//! A fixed time limit would not do, because the time depends on the data, the links and the faults.
//! So the simulator first measures the time in a *control run*. That run is identical up to the
//! last fault. After it, the clients only overwrite existing keys, so the amount of work does not
//! grow.

use crate::parts::versions::name_of;
use crate::parts::writers::Period;
use crate::world::World;
use dynamo_properties::history::Write;
use std::collections::{BTreeMap, BTreeSet};

/// Each kind of work may take this many times as long as in the control run.
const FACTOR: f64 = 3.0;

/// Extra time that is allowed on top of `FACTOR`, counted in anti-entropy intervals. It is needed
/// because the nodes' timers are random.
const SPARE_EXCHANGES: f64 = 4.0;

const LOOK_EVERY_MS: f64 = 250.0;

/// For each kind of work, when it was last seen unfinished, in milliseconds after the last fault.
pub(crate) type WorkTimes = BTreeMap<Work, f64>;

/// The kinds of background work. The order matters: work of one kind may have to wait for the kinds
/// listed before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Work {
    IndexRebuild,
    Refill,
    Change,
    Cleanup,
    Handoff,
    Repair,
}

impl Work {
    fn name(self) -> &'static str {
        match self {
            Work::IndexRebuild => "an index rebuild",
            Work::Refill => "a refill",
            Work::Change => "a layout change",
            Work::Cleanup => "a cleanup",
            Work::Handoff => "the handoff of earlier hints",
            Work::Repair => "the repair of earlier writes",
        }
    }

    fn time_in(self, times: &WorkTimes) -> f64 {
        times.range(..=self).map(|(_, ms)| *ms).fold(0.0, f64::max)
    }
}

impl World {
    /// Lets the clients keep writing until all background work has finished, and returns how long
    /// each kind took. Fails if some work takes too long.
    ///
    /// `control` holds the times of the control run, which set the limits. If it is `None`, this
    /// run is the control run, and only `settle-ms` limits the time.
    pub(crate) fn work_off(&mut self, control: Option<&WorkTimes>) -> Result<WorkTimes, String> {
        if let Some(writers) = &mut self.workload.writers {
            writers.period = if control.is_some() { Period::Repair } else { Period::Control };
        }
        let (mended, mut times) = (self.now, WorkTimes::new());
        let spare_ms = SPARE_EXCHANGES * self.setup.timers.exchange_ms as f64;
        let (mut hints, mut writes) = (self.ledger.hints.clone(), self.acknowledged_writes());
        loop {
            hints.retain(|hint| self.ledger.hints.contains(hint) && self.delivers_hints(hint.1));
            let mut open = self.work_of_nodes();
            // Forget the writes that have reached all their owners. Skip this during a layout
            // change, because the final owners are known only after it.
            if !open.contains(&Work::Change) {
                writes.retain(|(key, writes)| !self.is_at_all_owners(*key, writes));
            }
            open.extend((!hints.is_empty()).then_some(Work::Handoff));
            open.extend((!writes.is_empty()).then_some(Work::Repair));
            let Some(first) = open.first() else { return Ok(times) };
            let ms = self.now.ms() - mended.ms();
            let usual_ms = control.map(|control| first.time_in(control));
            let is_late = usual_ms.is_some_and(|usual_ms| ms > FACTOR * usual_ms + spare_ms);
            if is_late || ms >= self.setup.settle_ms as f64 {
                let load = match usual_ms {
                    Some(usual_ms) => {
                        format!("writes; beside overwrites it takes {usual_ms:.0} ms")
                    }
                    None => "overwrites".into(),
                };
                return Err(format!("{} has not ended after {ms:.0} ms of {load}", first.name()));
            }
            times.extend(open.into_iter().map(|work| (work, ms)));
            let next = self.now.after_ms(LOOK_EVERY_MS);
            while self.step(next) {}
            self.now = next;
        }
    }

    fn work_of_nodes(&self) -> BTreeSet<Work> {
        let mut open = BTreeSet::new();
        open.extend((!self.operator.runbook.is_done()).then_some(Work::Change));
        open.extend((!self.is_settled()).then_some(Work::Cleanup));
        for host in self.members() {
            let node = host.node();
            let is_changing = node.membership().is_some_and(|known| known.change().is_some());
            open.extend(is_changing.then_some(Work::Change));
            open.extend(node.is_refilling().then_some(Work::Refill));
            open.extend(node.is_sweeping().then_some(Work::IndexRebuild));
        }
        open
    }

    /// For each key, the acknowledged writes that no acknowledged write has replaced.
    fn acknowledged_writes(&self) -> Vec<(u32, Vec<Write>)> {
        self.ledger
            .written_keys()
            .map(|key| (key, self.judge.history.frontier(key).to_vec()))
            .collect()
    }

    fn is_at_all_owners(&self, key: u32, writes: &[Write]) -> bool {
        let name = name_of(key);
        self.layouts.ring.preference_list(&name).primaries().iter().all(|owner| {
            let copy = self.hosts[owner.0 as usize].node().store().object(&name);
            self.judge.preserves(key, copy, writes)
        })
    }
}
