//! `dynamo simulate --minimise`.

use super::{smaller, violated};
use crate::lab::incident::{incident, minimise as shortest};
use dynamo_models::scenario::{Fault, Op};
use dynamo_sim::{FaultKind, Setup};
use std::path::Path;
use std::process::ExitCode;

/// Writes the shortest run of the model that violates the same property as the run of `seed`. If
/// there is none within the limits, writes a smaller setup beside `file`.
pub(super) fn minimise(setup: &Setup, seed: u64, file: &Path) -> anyhow::Result<ExitCode> {
    let (outcome, property) = violated(setup, seed)?;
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
        // The network repeats and loses messages all the time.
        (Fault::Drop, if setup.network.loss > 0.0 { u64::MAX } else { 0 }),
        (Fault::Duplicate, if setup.network.duplicate > 0.0 { u64::MAX } else { 0 }),
    ];
    let cluster = (setup.nodes, setup.cluster.settings);
    if !shortest(&incident(cluster, property, &operations, &faults), file)? {
        return smaller(setup, seed, &file.with_extension("toml"));
    }
    Ok(ExitCode::FAILURE)
}
