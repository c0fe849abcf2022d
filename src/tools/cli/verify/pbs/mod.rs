//! `dynamo pbs`: an estimate of staleness and latency (Bailis et al., PVLDB 2012).

mod plot;

use super::{columns, cores, heed_interruptions, is_interrupted, say};
use crate::experiments::{self, Lab};
use crate::report::numbers::{interval, ms, share};
use anyhow::Context as _;
use clap::Args;
use comfy_table::presets;
use dynamo_simulator::pbs::{CONFIDENCE, Outcome, Quantile, Quorum, Study, closed};
use indicatif::ProgressBar;
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::num::NonZeroUsize;
use std::path::PathBuf;
use std::process::ExitCode;

/// The quantile that is printed for read latency, write latency and t-visibility (the time until a
/// write is visible to reads).
const SHARE: f64 = 0.999;

/// The values of k for which the command prints the probability that a read returns one of the last
/// k versions.
const VERSIONS: [u32; 5] = [1, 2, 3, 5, 10];

/// Estimate how stale reads are, and how long reads and writes take.
///
/// The estimate uses the WARS model of Bailis et al. (PVLDB 2012). The letters name four message
/// delays: of the write (W), its acknowledgement (A), the read (R), and its response (S). A write
/// goes to all N replicas, and completes after --w acknowledgements. A read starts t ms later, and
/// completes after --r responses. The read is consistent if one of those responding replicas had
/// the write when the read arrived. Nothing fails, and nothing is repaired.
#[derive(Args)]
#[command(after_help = "\
A .toml file for --distribution has a delay in milliseconds for each leg, and optionally `remote`, which is \
added to both ways of all replicas but one:
  w = { pareto = { scale = 1.05, shape = 1.51 } }
  a = { normal = { mean = 5, deviation = 2 } }
  r = { shifted = { by = 1, of = { uniform = { low = 0, high = 2 } } } }
  s = { empirical = \"answers.txt\" }
  remote = 75

Write measured delays one per line, or in a table with a heading: \"bench.csv#Latency\" names its column. \
Values may have a unit, as in 2.5s.

Exit codes: 0 done, 2 Ctrl-C came first, 64 bad usage or input.

Examples:
  dynamo pbs --distribution lnkd-disk --t 0 1 10 50
  dynamo pbs --distribution exponential:0.1:1 --r 2 --svg pbs.svg
  dynamo pbs --table --samples 100000")]
pub(crate) struct PbsArgs {
    /// The distribution of message delays. Presets from the PBS paper: lnkd-ssd, lnkd-disk, ymmr,
    /// ymmr-code (ymmr as in the paper's simulator) and wan. Or
    /// exponential:RATE_OF_W:RATE_OF_THE_OTHERS, with rates per millisecond for the write message
    /// and for the other messages. Or, for all four messages, normal:MEAN:DEVIATION, uniform:LOW:HIGH,
    /// pareto:SCALE:SHAPE, constant:MS or a table of measured one-way delays. Or a file that ends in .toml
    #[arg(long, value_name = "NAME", required_unless_present = "table")]
    distribution: Option<String>,
    /// Replicas of a key
    #[arg(long, default_value_t = 3)]
    n: usize,
    /// Answers that a read waits for
    #[arg(long, default_value_t = 1)]
    r: usize,
    /// Acknowledgements that a write waits for
    #[arg(long, default_value_t = 1)]
    w: usize,
    /// Delays from a write's acknowledgement to the following read, in milliseconds
    #[arg(long, value_name = "MS", num_args = 1.., allow_negative_numbers = true,
        default_values_t = [0.0, 1.0, 2.0, 5.0, 10.0, 20.0, 50.0, 100.0])]
    t: Vec<f64>,
    /// Let a replica coordinate each request, so that messages to and from that replica take no
    /// time
    #[arg(long)]
    local: bool,
    /// Number of random trials
    #[arg(long, default_value_t = 1_000_000)]
    samples: u64,
    /// Random seed. The result depends on the seed, but not on the machine or the number of threads
    #[arg(long, default_value_t = 0)]
    seed: u64,
    /// Threads [default: one per core]
    #[arg(long, value_name = "COUNT")]
    threads: Option<NonZeroUsize>,
    /// Print one JSON object
    #[arg(long)]
    json: bool,
    /// Also write a plot to this file: the probability of a consistent read against the time since
    /// the write
    #[arg(long, value_name = "FILE")]
    svg: Option<PathBuf>,
    /// Reproduce Table 4 of the PBS paper (Bailis et al.), and print it as Markdown
    #[arg(long, conflicts_with_all = ["distribution", "n", "r", "w", "t", "local", "json", "svg"])]
    table: bool,
}

pub(crate) fn run(args: PbsArgs) -> anyhow::Result<ExitCode> {
    heed_interruptions()?;
    let Some(name) = &args.distribution else {
        return table_4(&args);
    };
    let quorum = Quorum::new(args.n, args.r, args.w)?;
    let legs = dynamo_latency::legs(name)?;
    let sources: BTreeSet<_> =
        [&legs.w, &legs.a, &legs.r, &legs.s].iter().flat_map(|it| it.sources()).collect();
    let is_one_table = !sources.is_empty() && !dynamo_text_files::has_ending(name, "toml");
    let (legs, name) = if args.local {
        (legs.with_local_coordinators(), format!("{name} (local coordinators)"))
    } else {
        (legs, name.clone())
    };
    let study = Study::new(legs, quorum, args.t.clone(), args.samples, args.seed)?;
    let progress = ProgressBar::new(args.samples);
    let outcome = study.run(args.threads.unwrap_or_else(cores), &|done| {
        progress.set_position(done);
        !is_interrupted()
    });
    progress.finish_and_clear();
    let Some(outcome) = outcome else {
        eprintln!("interrupted: there is no result");
        return Ok(2.into());
    };
    if let Some(file) = &args.svg {
        let picture = plot::svg(&title(&name, quorum), &args.t, &outcome)?;
        std::fs::write(file, picture)
            .with_context(|| format!("cannot write the plot to {}", file.display()))?;
    }
    let text = if args.json {
        let mut object = json_of(&args, &name, quorum, &outcome);
        if !sources.is_empty() {
            object["measured"] = json!(sources);
        }
        format!("{object:#}")
    } else {
        let mut read: String = sources.iter().map(|source| format!("Read {source}\n")).collect();
        if is_one_table {
            read +=
                "Each sample counts as the one-way delay of one message, not as a round trip.\n";
        }
        read + &text(&args, &name, quorum, &outcome)
    };
    say(format_args!("{text}\n"))?;
    Ok(ExitCode::SUCCESS)
}

/// Prints the paper's Table 4 beside our results, as Markdown.
fn table_4(args: &PbsArgs) -> anyhow::Result<ExitCode> {
    let spinner = ProgressBar::new_spinner();
    let goes_on = |_: &str| {
        spinner.tick();
        !is_interrupted()
    };
    let threads = args.threads.unwrap_or_else(cores);
    let lab = Lab { threads, samples: args.samples, seed: args.seed, goes_on: &goes_on };
    let table = experiments::pbs_table(&lab);
    spinner.finish_and_clear();
    if is_interrupted() {
        eprintln!("interrupted: there is no result");
        return Ok(2.into());
    }
    say(format_args!("{}\n", table?.markdown()))?;
    Ok(ExitCode::SUCCESS)
}

pub(super) fn title(name: &str, quorum: Quorum) -> String {
    format!("{name}, N={} R={} W={}", quorum.n, quorum.r, quorum.w)
}

fn told(outcome: &Outcome) -> [(&'static str, Quantile); 3] {
    [
        ("read", outcome.read.quantile(SHARE)),
        ("write", outcome.write.quantile(SHARE)),
        ("t-visibility", outcome.visibility.quantile(SHARE)),
    ]
}

/// The probability that a read returns one of the latest k versions, for each of [`VERSIONS`].
fn within_versions(quorum: Quorum) -> impl Iterator<Item = (u32, f64)> {
    VERSIONS.into_iter().map(move |k| (k, 1.0 - closed::k_stale(quorum, f64::from(k))))
}

fn json_of(args: &PbsArgs, name: &str, quorum: Quorum, outcome: &Outcome) -> Value {
    let consistent = outcome.consistent();
    let versions = within_versions(quorum).map(|(k, p)| json!({ "k": k, "p": p }));
    let mut object = json!({
        "distribution": name,
        "n": quorum.n,
        "r": quorum.r,
        "w": quorum.w,
        "samples": args.samples,
        "seed": args.seed,
        "confidence": CONFIDENCE,
        "p-consistent": consistent
            .map(|(t, p)| json!({ "t-ms": t, "p": p.p, "low": p.low, "high": p.high }))
            .collect::<Vec<_>>(),
        "p-within-k-versions": versions.collect::<Vec<_>>(),
    });
    for (name, Quantile { ms, low, high }) in told(outcome) {
        object[format!("{name}-p999-ms")] = ms.into();
        object[format!("{name}-p999-interval-ms")] = json!([low, high]);
    }
    object
}

fn text(args: &PbsArgs, name: &str, quorum: Quorum, outcome: &Outcome) -> String {
    let confidence = format!("{:.0} % interval", 100.0 * CONFIDENCE);
    let quantiles = told(outcome)
        .map(|(name, quantile)| vec![name.into(), ms(quantile.ms), interval(&quantile)]);
    let consistent = outcome.consistent().map(|(t, p)| {
        vec![t.to_string(), share(p.p), format!("{} to {}", share(p.low), share(p.high))]
    });
    let versions: Vec<String> =
        within_versions(quorum).map(|(k, p)| format!("{k}: {}", share(p))).collect();
    let strict = if quorum.is_strict() { "R + W > N: every read is consistent.\n" } else { "" };
    format!(
        "{}, {} samples, seed {}\n\n{}\n\n{}\n\n{strict}\
         Within k versions, if quorums are random and nothing spreads: {}",
        title(name, quorum),
        args.samples,
        args.seed,
        columns::print(presets::NOTHING, &["p99.9", "ms", &confidence], 1..3, quantiles),
        columns::print(presets::NOTHING, &["t ms", "P(consistent)", &confidence], 1..3, consistent),
        versions.join(", "),
    )
}
