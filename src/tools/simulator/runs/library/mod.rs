//! Simulates a run whose clients send their requests through the real client library (the table
//! `[library]` of a setup file).
//!
//! The library's calls block, so only one client has a request in the library at a time. The nodes
//! may still be working on earlier requests.
//!
//! | file | purpose |
//! |---|---|
//! | `system.rs` | gives the library simulated clocks, random numbers and sockets |
//! | `user.rs` | makes one client's requests, and reports their results to the history checker |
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

/// Runs the simulation `world` to its end. Returns `None` if `interrupted` is set while the clients
/// still generate requests.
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

/// Sets the clocks of all nodes and clients to the same time. Clock skew must end with the other
/// faults, because a node refuses the sessions of a client whose clock differs much from its own.
/// All clocks get the largest possible skew, so that no clock goes back.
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
