//! `dynamo simulate`: seeded runs of a cluster with faults.

mod incident;
mod json;
mod plot;
mod promised;
mod service;
mod text;

use super::{cores, heed_interruptions, is_interrupted, judged, say};
use crate::settings::SettingFlags;
use anyhow::{Context as _, bail};
use clap::Args;
use dynamo_models::scenario::Placement;
use dynamo_server::cluster::ClusterTable;
use dynamo_simulator::sweep_until;
use dynamo_simulator::{Outcome, Property, Refine, Seeds, Shard, Simulation, Sum};
use dynamo_text_files::quoted;
use dynamo_udp::config::NodeConfig;
use indicatif::ProgressBar;
use std::num::NonZeroUsize;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

/// Simulate a cluster with faults, and check every answer.
///
/// Clients read and write while messages, nodes and disks fail. Then the faults end, and the
/// replicas must become equal. The same file and seed give the same output on every machine. The
/// folder models/simulations has setups to start from.
#[derive(Args)]
#[command(after_help = "\
Exit codes: 0 every property holds, 1 one is violated or a step deviates from the proved model, 2 Ctrl-C came first, 64 bad \
usage or input.

Examples:
  dynamo simulate --runs 1000
  dynamo simulate outage.toml --config node.toml --w 1 --svg outage.svg
  dynamo simulate risky.toml --minimise lost.json       # then: dynamo replay lost.json")]
pub(crate) struct SimulateArgs {
    /// The setup: cluster, clients and faults [default: five nodes and a mix of all faults]
    #[arg(value_name = "FILE")]
    file: Option<PathBuf>,
    /// Take the nodes, their ring, the settings and the timers from this node configuration file
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    #[command(flatten)]
    settings: SettingFlags,
    /// The first seed
    #[arg(long, default_value_t = 0)]
    seed: u64,
    /// Number of runs. Each run uses the next seed
    #[arg(long, default_value_t = 1)]
    runs: u64,
    /// Simulate only shard I of N, counted from 0: the shards 0/4 to 3/4 together cover all runs
    #[arg(long, value_name = "I/N", default_value = "0/1")]
    shard: Shard,
    /// Threads [default: one per core]
    #[arg(long, value_name = "COUNT")]
    threads: Option<NonZeroUsize>,
    /// Which steps to compare with the proved model (`dynamo prove`): off, sample (the first 20,000
    /// steps of every 100th run) or all (several times slower)
    #[arg(long, value_name = "STEPS", default_value = "sample", conflicts_with_all = ["shrink", "minimise"])]
    refine: Refine,
    /// If the run of --seed violates a property, search for a smaller setup that violates it too.
    /// Write the smallest one found to this file
    #[arg(long, value_name = "FILE", conflicts_with_all = ["runs", "shard", "json"])]
    shrink: Option<PathBuf>,
    /// If the run of --seed violates a property, search the model for the shortest run that
    /// violates it too. Write that run to this file
    #[arg(long, value_name = "FILE", conflicts_with_all = ["runs", "shard", "json", "shrink"])]
    minimise: Option<PathBuf>,
    /// Plot success and latency over time into this file, with the scripted faults marked
    #[arg(long, value_name = "FILE", conflicts_with_all = ["shrink", "minimise"])]
    svg: Option<PathBuf>,
    /// Print one JSON object, as `dynamo merge` reads it
    #[arg(long)]
    json: bool,
}

/// Runs `dynamo simulate`.
///
/// # Errors
/// Fails with a one-sentence message on bad usage or input. Also fails if a file or standard output
/// cannot be written.
pub(crate) fn run(args: SimulateArgs) -> anyhow::Result<ExitCode> {
    heed_interruptions()?;
    let mut simulation = Simulation { protocol: crate::program::protocol(), ..args.simulation()? };
    crate::warn_of_zones(&simulation.cluster.zones);
    promised::demand(&mut simulation);
    if let Some(file) = &args.shrink {
        return smaller(&simulation, args.seed, file);
    }
    if let Some(file) = &args.minimise {
        crate::program::refuse_variant("--minimise")?;
        return incident::minimise(&simulation, args.seed, file);
    }
    let seeds = Seeds { seed: args.seed, runs: args.runs, shard: args.shard };
    seeds.check()?;
    let progress = ProgressBar::new(seeds.here().count() as u64);
    let threads = args.threads.unwrap_or_else(cores);
    let show = |done| {
        progress.set_position(done);
        true
    };
    let swept = sweep_until(&simulation, seeds, args.refine, threads, &show, &crate::INTERRUPTED);
    progress.finish_and_clear();
    let (outcome, refinement, is_complete) = swept?;
    let refinement = (args.refine != Refine::Off).then_some(refinement);
    let sum = Sum { refinement, ..Sum::new(simulation, seeds, outcome, is_complete) };
    tell(&sum, &args.source(), args.json)?;
    if let Some(file) = &args.svg {
        let written = std::fs::write(file, plot::svg(&sum)?);
        written.with_context(|| format!("cannot write {}", file.display()))?;
    }
    Ok(code(&sum, is_complete))
}

impl SimulateArgs {
    /// Returns what to simulate: the given setup file, or else the default setup. `--config`
    /// replaces its cluster and timers, and the flags for single settings are applied last.
    fn simulation(&self) -> anyhow::Result<Simulation> {
        let change = |simulation: &mut Simulation| {
            if let Some(file) = &self.config {
                let config = NodeConfig::read(file)?;
                let members = super::members::of(&config);
                (simulation.nodes, simulation.timers) = (members.len() as u32, config.lengths());
                let Placement { weights, zones, ring } = Placement::of_members(&members);
                (simulation.names, simulation.ids) = (ring.names, ring.ids);
                simulation.cluster = ClusterTable { nodes: None, weights, zones, ..config.cluster };
            }
            let settings = &mut simulation.cluster.settings;
            *settings = self.settings.over(*settings, Some(simulation.nodes))?;
            Ok(())
        };
        if let Some(file) = &self.file {
            return Simulation::read_changed(file, &change);
        }
        let mut simulation = Simulation::usual();
        change(&mut simulation)?;
        simulation.check().map(|()| simulation)
    }

    /// Returns the words of the command line that name the setup, each after a space.
    fn source(&self) -> String {
        let path = |flag: &str, file: &Option<PathBuf>| match file {
            Some(file) => format!("{flag} {}", quoted(file)),
            None => String::new(),
        };
        path("", &self.file) + &path(" --config", &self.config) + &self.settings.words()
    }
}

/// Runs `dynamo merge` on the shards of a simulation. The caller passes the files' contents in
/// `texts`, because a file may be a pipe, which can be read only once.
///
/// # Errors
/// Fails with a one-sentence message if a file is invalid, or cannot be merged with the others.
pub(super) fn merge(files: &[PathBuf], texts: &[String], json: bool) -> anyhow::Result<ExitCode> {
    let mut whole: Option<Sum> = None;
    for (file, text) in files.iter().zip(texts) {
        let name = || file.display().to_string();
        let part = json::parse(text)
            .with_context(|| format!("{} is not the output of `dynamo simulate --json`", name()))?;
        part.check().with_context(name)?;
        match &mut whole {
            Some(whole) => whole.merge(&part).with_context(name)?,
            None => whole = Some(part),
        }
    }
    let Some(whole) = whole else { bail!("there is no file") };
    tell(&whole, "", json)?;
    Ok(code(&whole, whole.is_whole()))
}

fn code(sum: &Sum, is_whole: bool) -> ExitCode {
    judged(sum.wrongs().next().is_some() || sum.deviation().is_some(), is_whole)
}

fn tell(sum: &Sum, source: &str, json: bool) -> anyhow::Result<()> {
    if json {
        say(format_args!("{}\n", json::print(sum)?))
    } else {
        say(format_args!("{}\n", text::of(sum, source)))
    }
}

/// Simulates `seed`. Returns the outcome, and the first guaranteed property that the run violates.
fn violated(simulation: &Simulation, seed: u64) -> anyhow::Result<(Outcome, Property)> {
    let outcome = simulation.run(seed)?;
    let broken =
        outcome.violations.keys().copied().find(|property| simulation.must_hold(*property));
    let property = broken.with_context(|| format!("nothing is wrong in the run of seed {seed}"))?;
    Ok((outcome, property))
}

/// Writes a smaller setup that violates the same property as the run of `seed`.
fn smaller(simulation: &Simulation, seed: u64, file: &Path) -> anyhow::Result<ExitCode> {
    let (_, property) = violated(simulation, seed)?;
    let progress = ProgressBar::new_spinner();
    let shrunk = simulation.shrink(seed, property, &|| {
        progress.tick();
        !is_interrupted()
    })?;
    progress.finish_and_clear();
    let Some((smaller, seed)) = shrunk else { bail!("the run of seed {seed} cannot be repeated") };
    let path = quoted(file);
    let again = format!("{} simulate {path} --seed {seed}", crate::program::name());
    let head = format!("# Violates {property}: {}\n", crate::visible(&again));
    std::fs::write(file, head + &smaller.to_toml()?)
        .with_context(|| format!("cannot write {path}"))?;
    let requests = smaller.run(seed)?.requests;
    let of = |count: u64, what: &str| match count {
        1 => format!("1 {what}"),
        _ => format!("{count} {what}s"),
    };
    let (requests, faults) = (of(requests, "request"), smaller.faults.events.len() as u64);
    say(format_args!(
        "{property} is violated by {requests} and {}; see it again:\n  {again}\n",
        of(faults, "fault"),
    ))?;
    Ok(ExitCode::FAILURE)
}
