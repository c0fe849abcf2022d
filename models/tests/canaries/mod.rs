//! Canaries: tests that break one safety mechanism, and expect the checker to notice. They test the
//! mechanisms that the museum (our collection of known bugs) cannot switch off. Each canary is a
//! small scenario that uses the mechanism. A property must hold with the real protocol, and must be
//! refuted with the mechanism broken. The tests do not change the protocol code: they change the
//! messages, timers and records that pass between the model and the nodes.
//!
//! If a setting or a policy choice of the protocol core can break the mechanism, do not write a
//! canary. Add a scenario file (an exhibit) to the museum instead, which takes about 25 lines.

mod disks;
mod hints;
mod layouts;
mod reaping;
mod requests;
mod restored;
mod world;

use dynamo_models::cluster_model::hashed::Hashed;
use dynamo_models::cluster_model::{Disk, Envelope, State};
use dynamo_protocol::store::{Durability, Store};
use world::*;

/// Returns the messages that were sent in the step from `before` to `after`.
fn sent<'a>(before: &'a State, after: &'a State) -> impl Iterator<Item = Hashed<Envelope>> + 'a {
    after.network.iter().filter(|envelope| !before.network.contains(envelope)).cloned()
}

/// Returns `after`, changed so that the writes made since `before` are not durable yet.
fn uncommitted(before: &State, after: &State) -> State {
    let nodes = (0..).zip(before.nodes.iter().zip(&after.nodes));
    let wrote = nodes.filter(|(_, (a, b))| !a.disk().untouched_since(b.disk()));
    wrote.fold(after.clone(), |state, (id, (before, _))| {
        with_disk(&state, node(id), |disk| *disk = layered(before.disk().after_crash(), disk))
    })
}

/// Returns a disk that reads like `visible`, but reverts to `durable` in a crash.
fn layered(durable: Disk, visible: &Disk) -> Disk {
    let mut disk = durable.clone();
    for (name, _) in durable.records().filter(|(name, _)| visible.get(name).is_none()) {
        disk.remove(name, Durability::Buffered);
    }
    for (name, record) in visible.records() {
        disk.put(name.clone(), record.clone(), Durability::Buffered);
    }
    disk
}
