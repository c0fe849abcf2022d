//! Makes a simulation check the guarantees that `dynamo promises` reports as proved for its
//! settings.

use dynamo_models::analyses::promises::{Promise, proved};
use dynamo_models::scenario::Cluster;
use dynamo_protocol::policy::Policy;
use dynamo_simulator::Simulation;

/// Adds `read-your-writes` and `regular` to the properties that must hold in `simulation`, if a
/// theorem proves them for its settings and its number of lost disks. A property that the setup
/// already lists is left as it is.
pub(super) fn demand(setup: &mut Simulation) {
    // Skip simulations with `[changes]`. The theorems assume that the membership stays fixed, and
    // that all requests use the cluster's R and W.
    if setup.changes.is_some() {
        return;
    }
    let nodes = u8::try_from(setup.nodes).unwrap_or(u8::MAX);
    let cluster = Cluster { nodes, settings: *setup.cluster, policy: Policy::default() };
    for promise in [Promise::ReadYourWrites, Promise::Regular] {
        let property = promise.property();
        let is_named = setup.holds.contains(&property) || setup.may_fail.contains(&property);
        if !is_named && proved(&cluster, promise, lost_disks(setup)).is_some() {
            setup.holds.push(property);
        }
    }
}

/// Returns the maximum number of disks that one run of `setup` can lose, by random and by scheduled
/// faults together.
fn lost_disks(setup: &Simulation) -> u8 {
    let crashes = setup.faults.crashes.as_ref().filter(|crashes| crashes.erase > 0.0);
    let random = crashes.map_or(0, |crashes| u64::from(crashes.disk_losses));
    let planned = setup.nodes_in(setup.faults.events.iter().flat_map(|event| &event.erase)).len();
    u8::try_from(random + planned as u64).unwrap_or(u8::MAX)
}
