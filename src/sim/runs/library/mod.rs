//! A run whose clients send their requests through the shipped client library (`[library]`).
//!
//! The library blocks, so the clients take turns: one request is in the library at a time. Earlier
//! requests may still be under way in the cluster.
//!
//! | file | purpose |
//! |---|---|
//! | `system.rs` | the world as the library's clocks, random numbers and sockets |
//! | `user.rs` | makes the requests of one client, and reports their results to the history checker |
//! | `cluster.rs` | a cluster for tests that call the library themselves, and choose each fault |

pub(crate) mod cluster;
mod system;
mod user;

use crate::file::setup::Property;
use crate::results::outcome::Outcome;
use crate::results::refinement::Deviation;
use crate::world::World;
use dynamo_proofs::refinement::Tally;
use dynamo_protocol::message::Request;
use std::sync::atomic::{AtomicBool, Ordering};
use system::SharedWorld;
use user::User;

/// Simulates the run of `world`. Returns `None` if `interrupted` is set during the load.
pub(crate) fn run(world: World, interrupted: &AtomicBool) -> Option<(Outcome, Tally<Deviation>)> {
    let (load, begin) = (world.setup.load.clone(), world.now);
    let end = begin.after_ms(load.duration_ms as f64);
    let shared = SharedWorld::new(world);
    let mut users = Vec::from_iter((0..load.clients).map(|number| User::new(&shared, number)));
    while !shared.world().has_ended && shared.world().now < end {
        if interrupted.load(Ordering::Relaxed) {
            return None;
        }
        if let Some((client, request)) = next_call(&shared) {
            users[client as usize].call(&shared, request);
        } else if !shared.world().step(end) {
            break;
        }
    }
    synchronise_clocks(&shared, &mut users);
    shared.world().end_load(begin, end);
    let mended = shared.world().now;
    while let Some((client, request)) = next_call(&shared) {
        users[client as usize].call(&shared, request);
    }
    let ended = shared.world().end(mended);
    match ended {
        Ok(()) => {
            for user in &mut users {
                if let Err(what) = user.check_recovery(&shared) {
                    report(&shared, Property::NoFalseFailure, what);
                }
            }
        }
        Err(what) => report(&shared, Property::Converges, what),
    }
    Some(shared.world().finish())
}

fn next_call(shared: &SharedWorld) -> Option<(u32, Request)> {
    shared.world().sockets().calls.pop_front()
}

/// Ends the skew of the clocks, which is a fault too: a node refuses the sessions of a client whose
/// clock differs much from its own. All clocks jump forward to the fastest one that is possible.
fn synchronise_clocks(shared: &SharedWorld, users: &mut [User]) {
    let mut world = shared.world();
    let skew = world.setup.machines.clock_skew_ms as i64 * 1000;
    world.hosts.iter_mut().for_each(|host| host.skew = skew);
    users.iter_mut().for_each(|user| user.skew = skew);
}

fn report(shared: &SharedWorld, property: Property, what: String) {
    let world = &mut *shared.world();
    world.judge.wrong(property, world.now, what);
}
