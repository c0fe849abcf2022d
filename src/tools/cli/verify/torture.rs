//! `dynamo torture`: fault injection into a real cluster under load.

use super::audit::journals;
use super::check::commands;
use super::incident::minimise;
use super::{
    INCONCLUSIVE, INTERRUPTED, heed_interruptions, is_interrupted, judged, say, tell, write,
};
use crate::settings::SettingFlags;
use crate::table;
use anyhow::{Context, Result};
use dynamo_models::analyses::incident::Incident;
use dynamo_models::scenario::{Fault, Op, Property};
use dynamo_testbed::incident;
use dynamo_testbed::torture::plan::{Kind, Options};
use dynamo_testbed::torture::{self, DiskReport, JOURNALS, Report, torture_disks};
use dynamo_udp::client::Recorder;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;

const TELLING: &[&str] = &[
    "faults-lost",
    "faults-duplicated",
    "faults-held-back",
    "faults-cut-off",
    "suspects",
    "fallback-puts",
    "kept-hints",
    "released-hints",
    "repaired",
    "exchanged",
    "refilled",
];

/// Fault-inject a real cluster under load, and check that no acknowledged write is lost.
///
/// The command starts nodes on free ports. While clients read, write and delete, messages are lost,
/// duplicated and delayed, and two nodes are killed. One of the two also loses its data. Both
/// restart with wrong clocks. After the first minute a node is killed, paused or cut off every 15
/// seconds. In runs of two minutes or more a new node joins. Then the faults end. Once all replicas
/// are equal, every key is read from every node, and the journals of the nodes are compared with
/// the protocol core (`dynamo audit`). With --disks, three nodes run in this process: files are
/// damaged, or the power fails, and the nodes start again. The same seed gives the same plan of
/// requests and faults, but the timing still depends on the operating system.
#[derive(clap::Args)]
#[command(after_help = "\
Exit codes: 0 nothing is lost, 1 a write is lost, the replicas stay different or a node differs from the core, 2 Ctrl-C came first or no put was acknowledged, 64 \
bad usage or input.

Examples:
  dynamo torture --minutes 10
  dynamo torture --changes
  dynamo torture --disks 500")]
pub(crate) struct TortureArgs {
    /// How long the load and the faults last, in seconds
    #[arg(long, value_name = "S", default_value_t = 30, value_parser = clap::value_parser!(u64).range(1..=86_400))]
    seconds: u64,
    /// How long the load and the faults last, in minutes
    #[arg(long, value_name = "M", conflicts_with = "seconds", value_parser = clap::value_parser!(u64).range(1..=1_440))]
    minutes: Option<u64>,
    /// Time limit for the replicas to converge after the faults end, in seconds
    #[arg(long, value_name = "S", default_value_t = 60, value_parser = clap::value_parser!(u64).range(1..=3_600))]
    settle: u64,
    /// Seed for the plan of requests and faults [default: a random seed, which is printed]
    #[arg(long)]
    seed: Option<u64>,
    /// Number of nodes
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u16).range(3..=64))]
    nodes: u16,
    /// Number of clients
    #[arg(long, default_value_t = 4, value_parser = clap::value_parser!(u64).range(1..=256))]
    clients: u64,
    /// Number of keys
    #[arg(long, default_value_t = 20, value_parser = clap::value_parser!(u64).range(1..=100_000))]
    keys: u64,
    /// Probability that a message is lost
    #[arg(long, value_name = "P", default_value_t = 0.1)]
    loss: f64,
    /// Probability that a message arrives twice
    #[arg(long, value_name = "P", default_value_t = 0.1)]
    duplicate: f64,
    /// Probability that a message is delayed
    #[arg(long, value_name = "P", default_value_t = 0.1)]
    reorder: f64,
    /// Do not kill, pause, cut off or add nodes. Messages are still lost, duplicated and delayed
    #[arg(long)]
    no_kills: bool,
    /// Keep changing the cluster: joins, leaves, replacements, and changes of N and W. Some clients
    /// ask for consistency levels
    #[arg(long, conflicts_with = "disks")]
    changes: bool,
    #[command(flatten)]
    settings: SettingFlags,
    /// Test disk faults instead: run COUNT trials with a damaged disk, and half as many with a
    /// power cut
    #[arg(long, value_name = "COUNT", value_parser = clap::value_parser!(u64).range(1..=10_000_000))]
    disks: Option<u64>,
    /// Empty folder for data and logs [default: a new one that is removed at the end]
    #[arg(long, value_name = "DIR")]
    data: Option<PathBuf>,
    /// Record the requests and answers of all clients, for `dynamo audit --history`
    #[arg(long, value_name = "FILE", conflicts_with = "disks")]
    history: Option<PathBuf>,
    /// If a property is violated, write the shortest run of the model that violates it to this file
    #[arg(long, value_name = "FILE", conflicts_with_all = ["disks", "json"])]
    minimise: Option<PathBuf>,
    /// Print one JSON object
    #[arg(long)]
    json: bool,
}

pub(crate) fn run(args: TortureArgs) -> Result<ExitCode> {
    let mut temporary = tempfile::tempdir().context("cannot make a folder for the data")?;
    let own = temporary.path().to_path_buf();
    let folder = args.data.as_deref().unwrap_or(&own);
    let history = tempfile::NamedTempFile::new().context("cannot make a file for the history")?;
    let history = args.history.as_deref().unwrap_or(history.path());
    let options = args.options(folder, history)?;
    heed_interruptions()?;
    if let Some(count) = args.disks {
        let report = torture_disks(folder, options.seed, count, false, &INTERRUPTED)?;
        return print_disks(&report, args.json);
    }
    let report = match torture::run(&options, args.changes, &INTERRUPTED, &|line| tell(line)) {
        Err(error) if is_interrupted() => {
            tell(format_args!("{error:#}"));
            return Ok(INCONCLUSIVE.into());
        }
        report => report?,
    };
    let (conforms, journals) = if report.interrupted {
        (true, "the journals are not checked".into())
    } else {
        journals::conform(&folder.join(JOURNALS), args.json)?
    };
    if args.json {
        let mut object = serde_json::to_value(&report)?;
        object["journals"] = journals;
        say(format_args!("{object}\n"))?;
    } else {
        print(&report)?;
        say(format_args!("\nJournals: {}\n", journals.as_str().unwrap_or_default()))?;
    }
    Ok(match (report.wrongs.is_empty(), report.interrupted, report.is_good() && conforms) {
        (true, true, _) => INCONCLUSIVE.into(),
        (_, _, true) if !report.operations.contains_key("put stored") => {
            tell("inconclusive: no put was acknowledged, so none could be lost");
            INCONCLUSIVE.into()
        }
        (_, _, true) => ExitCode::SUCCESS,
        _ => {
            temporary.disable_cleanup(true);
            let (at, again) = (folder.display(), commands::again(report.seed));
            std::fs::copy(history, folder.join("history.jsonl"))?;
            write(&folder.join("again.txt"), format!("{again}\n"))?;
            if let Some(file) = &args.minimise {
                minimise(&incident_of(&options, &report), file)?;
            }
            tell(format_args!("data, logs, journals and the history of the clients are in {at}"));
            tell(format_args!("again: {again}"));
            ExitCode::FAILURE
        }
    })
}

/// Describes the violated property and the faults of the run, as input for `--minimise`.
fn incident_of(options: &Options, report: &Report) -> Incident {
    // Report a lost write only if the replicas have converged. Before that, a read can miss a write
    // that another replica still holds.
    let property = if report.wrongs.lost.is_empty() || report.rest_after_ms.is_none() {
        Property::Converges
    } else {
        Property::NoLostWrite
    };
    let operations = Op::ALL.iter().map(|op| (*op, true)).collect::<Vec<_>>();
    let outages = options.outages();
    let count = |kind| outages.iter().filter(|outage| outage.kind == kind).count() as u64;
    // The run does not count lost and duplicated messages. So if such a fault had a probability
    // above 0, let the model search use it any number of times.
    let often = |chance: f64| if chance > 0.0 { u64::MAX } else { 0 };
    let faults = [
        (Fault::Crash, count(Kind::Kill)),
        (Fault::DiskLoss, count(Kind::Erase)),
        (Fault::Partition, count(Kind::Split)),
        (Fault::Timeout, often(options.faults.reorder)),
        (Fault::Drop, often(options.faults.loss)),
        (Fault::Duplicate, often(options.faults.duplicate)),
    ];
    incident((options.nodes.into(), options.cluster), property, &operations, &faults)
}

impl TortureArgs {
    fn options(&self, folder: &Path, history: &Path) -> Result<Options> {
        let binary = std::env::current_exe().context("cannot find my own binary")?;
        let seed = self.seed.unwrap_or_else(|| rand::random::<u32>().into());
        let mut options = Options::new(binary, folder.into(), seed);
        (options.nodes, options.clients, options.keys) = (self.nodes, self.clients, self.keys);
        options.load =
            Duration::from_secs(self.minutes.map_or(self.seconds, |minutes| 60 * minutes));
        options.settle = Duration::from_secs(self.settle);
        options.outages = !self.no_kills;
        options.faults.loss = self.loss;
        options.faults.duplicate = self.duplicate;
        options.faults.reorder = self.reorder;
        options.faults.check().map_err(anyhow::Error::msg)?;
        let recorder = Recorder::create(history);
        options.recorder =
            Some(recorder.with_context(|| format!("cannot write {}", history.display()))?);
        options.cluster = self.settings.new_cluster(3, Some(self.nodes.into()))?;
        Ok(options)
    }
}

fn print_disks(report: &DiskReport, json: bool) -> Result<ExitCode> {
    if json {
        say(format_args!("{}\n", serde_json::to_string(report)?))?;
    } else {
        let mut table = table(["damage", "times", "started as new", "writes lost or no recovery"]);
        for (what, [count, anew]) in &report.trials {
            let wrong = report.wrongs.iter().filter(|wrong| wrong.contains(what)).count();
            table.add_row([*what, &count.to_string(), &anew.to_string(), &wrong.to_string()]);
        }
        let wrongs = report.wrongs.iter().take(10).map(|wrong| format!("{wrong}\n"));
        say(format_args!("{table}\n{}seed {}\n", wrongs.collect::<String>(), report.seed))?;
    }
    Ok(judged(!report.wrongs.is_empty(), !is_interrupted()))
}

fn print(report: &Report) -> Result<()> {
    let mut table = table(["operations", "count"]);
    for (what, count) in &report.operations {
        table.add_row([what.clone(), count.to_string()]);
    }
    let counted = TELLING.iter().filter_map(|name| Some((*name, report.counters.get(*name)?)));
    let counted: Vec<String> = counted.map(|(name, value)| format!("{name} {value}")).collect();
    let mut lines = vec![table.to_string()];
    lines.extend(report.outages.iter().cloned());
    lines.push(format!("nodes counted: {}", counted.join(", ")));
    lines.push(match (report.rest_after_ms, &report.unrest) {
        (Some(ms), _) => {
            format!("all replicas equal {:.1} s after the last fault", ms as f64 / 1000.0)
        }
        (None, Some(unrest)) => format!("not finished in time: {unrest}"),
        (None, None) => "not finished in time".into(),
    });
    let read = report.reads - report.unread;
    lines.push(format!(
        "{} writes acknowledged, {read} of {} reads answered",
        report.acknowledged, report.reads
    ));
    let wrongs = &report.wrongs;
    for (what, all) in [
        ("lost writes", &wrongs.lost),
        ("invented writes", &wrongs.invented),
        ("overwritten siblings", &wrongs.outlived),
        ("keys read differently", &report.differing),
    ] {
        lines.push(format!("{what}: {}", all.len()));
        lines.extend(all.iter().take(10).map(|one| format!("  {one}")));
    }
    if report.interrupted {
        lines.push("interrupted: this is what is known so far".into());
    }
    lines.push(format!("seed {}", report.seed));
    say(lines.join("\n") + "\n")
}
