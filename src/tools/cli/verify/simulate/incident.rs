//! `dynamo simulate --minimise`: finds a short run with the same violation as a long simulation.

use super::{smaller, violated};
use crate::verify::incident::minimise as shortest;
use dynamo_models::scenario::{Fault, Op};
use dynamo_simulator::{FaultKind, Simulation};
use dynamo_testbed::incident;
use std::path::Path;
use std::process::ExitCode;

/// Searches the model for the shortest run that violates the same property as the simulation of
/// `seed`, and writes it to `file`. If the search finds none, writes a smaller simulation setup to
/// a `.toml` file with the same name.
pub(super) fn minimise(
    simulation: &Simulation,
    seed: u64,
    file: &Path,
) -> anyhow::Result<ExitCode> {
    let (outcome, property) = violated(simulation, seed)?;
    let setup = simulation;
    let mix = &setup.load.mix;
    let operations = [
        (Op::Put, mix.put + mix.update > 0.0),
        (Op::PutBlind, mix.blind > 0.0),
        (Op::Get, mix.get + mix.update > 0.0),
        (Op::Delete, mix.delete > 0.0),
    ];
    let faults = [
        (Fault::Crash, outcome.faults(FaultKind::Crash)),
        (Fault::DiskLoss, outcome.faults(FaultKind::DiskLoss)),
        (
            Fault::Partition,
            outcome.faults(FaultKind::Partition) + outcome.faults(FaultKind::OneWayPartition),
        ),
        (Fault::Timeout, outcome.faults(FaultKind::Clog) + outcome.faults(FaultKind::SlowNode)),
        // If the simulation can lose or duplicate messages, let the model search do so any number
        // of times.
        (Fault::Drop, if setup.network.loss > 0.0 { u64::MAX } else { 0 }),
        (Fault::Duplicate, if setup.network.duplicate > 0.0 { u64::MAX } else { 0 }),
    ];
    let cluster = (setup.nodes, setup.cluster.settings);
    if !shortest(&incident(cluster, property, &operations, &faults), file)? {
        return smaller(simulation, seed, &file.with_extension("toml"));
    }
    Ok(ExitCode::FAILURE)
}
