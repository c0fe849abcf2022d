//! Evaluates `refines`: gives each step of a node to the refinement check of `models/proofs/`.
//!
//! The check reads one node and nothing else. So it adds nothing to a state, and runs once for each
//! entry of the cache of node steps.

use super::driver::Driver;
use super::memo::{Event, Handled};
use super::{Action, ClusterModel, Host, State};
use crate::scenario::{self, Property, Scenario};
use dynamo_proofs::refinement::{Deviation, Outside, Step};
use dynamo_protocol::store::Store as _;

impl Scenario {
    /// Why the proved model does not describe this scenario; `None` if it does.
    pub fn outside_the_proof(&self) -> Option<Outside> {
        let of_step =
            |it: &scenario::Step| Outside::of_request(&self.cluster, it.is_put(), it.quorum);
        Outside::of(&self.cluster.settings)
            .or(self.membership.is_some().then_some(Outside::LayoutChange))
            .or(self.faults.unnoticed.then_some(Outside::UnnoticedBackup))
            .or(self.clients.iter().flatten().find_map(of_step))
            .or(self.expiry.is_on().then_some(Outside::Expiry))
    }
}

impl ClusterModel {
    /// Whether searches check `refines` although the scenario does not ask for it. A variant of the
    /// protocol and a bug of the museum are meant to deviate.
    pub(crate) fn watches_refinement(&self) -> bool {
        let scenario = self.scenario();
        scenario.outside_the_proof().is_none()
            && self.variant().is_shipped()
            && scenario.cluster.policy.unsafe_choices().next().is_none()
            && scenario.expect.iter().all(|(asked, _)| *asked != Property::Refines)
    }

    /// Why the proved model does not allow an action; `None` if it does.
    pub(crate) fn deviation(&self, before: &State, action: &Action) -> Option<Deviation> {
        let watch = &mut |_, _: &_| {};
        let mut driver = Driver { checks_refinement: true, ..Driver::cached(watch) };
        self.act(before, action, &mut before.clone(), &mut driver);
        driver.deviation
    }

    /// Checks the step by which `before` has handled an event.
    pub(super) fn refine(
        &self,
        before: &Host,
        event: &Event,
        handled: &Handled,
    ) -> Option<Deviation> {
        // An event without an input is one of the machine.
        let (node, [input]) = (handled.host.up()?, <[_; 1]>::try_from(event.inputs()).ok()?);
        let memory =
            |host: &Host| host.up().map(|it| it.progress(it.pending())).unwrap_or_default();
        // A disk that goes back to a backup buffers everything. The model loses such a disk.
        let disk = handled.host.disk();
        let buffered = (disk.has_buffered() && !disk.goes_back())
            .then(|| disk.writes_since(&disk.after_crash()));
        let step = Step {
            settings: self.config().settings(),
            node,
            input: &input,
            effects: &handled.effects,
            memory: [&memory(before), &memory(&handled.host)],
            records: &|name| before.disk().get(name),
            writes: &disk.writes_since(before.disk()),
            buffered: &Vec::from_iter(buffered.into_iter().flatten().map(|(name, _)| name)),
            keys: self.plan().keys(),
        };
        step.check().err()
    }
}
