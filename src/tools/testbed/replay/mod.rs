//! Replays a trace of the model on nodes outside the model, and compares every node after every
//! step.
//!
//! | module | purpose |
//! |---|---|
//! | [`stage`] | follows the trace: which inputs the nodes get, and what they must send |
//! | [`udp`] | a cluster of real node processes, whose datagrams are held until their step |
//! | [`process`] | one of these processes |
//!
//! The simulator's cluster is [`dynamo_simulator::stepped::Stepped`].

pub mod process;
pub mod stage;
pub mod udp;

use anyhow::Result;
use dynamo_models::trace::Trace;
use dynamo_simulator::stepped::Stepped;
use stage::follow;
use std::path::Path;

/// An environment in which a trace can be replayed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, clap::ValueEnum)]
pub enum Venue {
    /// The model
    Model,
    /// The simulator
    Sim,
    /// Real processes that talk over UDP
    Udp,
}

impl Venue {
    pub fn name(self) -> &'static str {
        match self {
            Venue::Model => "model",
            Venue::Sim => "sim",
            Venue::Udp => "udp",
        }
    }
}

/// Replays a model trace in `venue`, and compares all nodes with the model after each step.
/// `binary` is the path of `dynamo`, which [`Venue::Udp`] needs. `watch` is called with the number
/// of each matching step, counted from 1. An error describes the first step that differs.
pub fn replay(
    trace: &Trace,
    venue: Venue,
    binary: &Path,
    watch: &mut dyn FnMut(usize),
) -> Result<()> {
    match venue {
        // There is nothing to compare: the model itself produced the trace.
        Venue::Model => (1..=trace.steps.len()).for_each(watch),
        Venue::Sim => {
            let goes_back = trace.model.scenario().faults.restored_disks;
            let config = trace.model.config().clone();
            follow(trace, &mut Stepped::new(config, trace.nodes() as u32, goes_back)?, watch)?;
        }
        Venue::Udp => follow(trace, &mut udp::UdpCluster::new(trace, binary)?, watch)?,
    }
    Ok(())
}
