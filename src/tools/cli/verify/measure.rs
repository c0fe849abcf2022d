//! `dynamo measure`: measures stale reads on real nodes, and compares them with the estimate of PBS
//! (probabilistically bounded staleness).

use super::pbs;
use super::{columns, cores, fail, heed_interruptions, is_interrupted, say};
use crate::report::numbers::{ms, share};
use clap::Args;
use comfy_table::presets;
use dynamo_latency::Latency;
use dynamo_simulator::pbs::{CONFIDENCE, Histogram, Legs, Outcome, Quorum, Study, wilson};
use dynamo_testbed::measure::{Measurement, Options, Probe, run as measure};
use indicatif::ProgressBar;
use serde_json::{Value, json};
use std::process::ExitCode;

/// The number of random trials for the predicted staleness (PBS).
const SAMPLES: u64 = 1_000_000;

/// A statistic of a latency histogram, with its name.
type Statistic = (&'static str, fn(&Histogram) -> f64);

const STATISTICS: [Statistic; 3] = [
    ("mean", Histogram::mean),
    ("p50", |all| all.quantile(0.5).ms),
    ("p99", |all| all.quantile(0.99).ms),
];

/// Measure how stale reads are on real nodes, and compare with `dynamo pbs`.
///
/// The command runs N nodes on this machine, each with a socket and a disk of its own, and delays
/// their messages. Clients put new keys, wait t ms after the acknowledgement, and get them. There
/// is no read repair, no anti-entropy and no fault. A message that would take more than 2 s is
/// lost. A request that takes more than 1 s fails, and is left out of the results.
#[derive(Args)]
#[command(after_help = "\
Exit codes: 0 done, 1 the nodes fail, 2 Ctrl-C came first (what was measured until then is printed), 64 \
bad usage or input.

Examples:
  dynamo measure --distribution exponential:0.1:1 --t 0 1 2 5 10 20 50
  dynamo measure --distribution lnkd-disk --r 2 --puts 2000 --json")]
pub(crate) struct MeasureArgs {
    /// The distribution of message delays. Takes the same values as in `dynamo pbs`, except wan
    #[arg(long, value_name = "NAME")]
    distribution: String,
    #[command(flatten)]
    options: Options,
    /// Print one JSON object
    #[arg(long)]
    json: bool,
}

pub(crate) fn run(args: MeasureArgs) -> anyhow::Result<ExitCode> {
    heed_interruptions()?;
    let options = &args.options;
    let quorum = Quorum::new(options.n.into(), options.r.into(), options.w.into())?;
    let latency = Latency::Legs(args.distribution.clone());
    let [w, a, r, s] = latency.legs("".as_ref())?;
    let legs = Legs::new(w, a, r, s, None)?.with_local_coordinators();
    let study = Study::new(legs, quorum, options.t.clone(), SAMPLES, 0)?;
    options.check()?;
    let Some(expected) = study.run(cores(), &|_| !is_interrupted()) else {
        eprintln!("interrupted: there is no result");
        return Ok(2.into());
    };
    let progress = ProgressBar::new(options.puts);
    let report = measure(&std::env::current_exe()?, latency, options, &|begun| {
        progress.set_position(begun);
        !is_interrupted()
    });
    progress.finish_and_clear();
    let report = match report {
        Ok(report) => report,
        Err(error) => return fail(&error, args.json),
    };
    let text = if args.json {
        format!("{:#}", json_of(&args, &report, &expected))
    } else {
        text(&args, quorum, &report, &expected)
    };
    say(format_args!("{text}\n"))?;
    Ok(if report.interrupted { 2.into() } else { ExitCode::SUCCESS })
}

/// Returns a triple for each delay between a put and its get: the delay, the measured counts, and
/// the probability of a consistent read that PBS predicts. Skips delays without any gets.
fn measured<'a>(
    report: &'a Measurement,
    expected: &'a Outcome,
) -> impl Iterator<Item = (f64, &'a Probe, f64)> {
    let all = expected.consistent().zip(&report.probes).map(|((t, pbs), probe)| (t, probe, pbs.p));
    all.filter(|(_, probe, _)| probe.gets > 0)
}

/// Returns the measured latencies of puts, gets and pings. Puts and gets are paired with the
/// latencies that the PBS model predicts.
fn latencies<'a>(
    report: &'a Measurement,
    expected: &'a Outcome,
) -> impl Iterator<Item = (&'static str, &'a Histogram, Option<&'a Histogram>)> {
    let put = ("put", &report.put, Some(&expected.write));
    let get = ("get", &report.get, Some(&expected.read));
    let all = [put, get, ("ping", &report.ping, None)];
    all.into_iter().filter(|(_, measured, _)| measured.count() > 0)
}

fn json_of(args: &MeasureArgs, report: &Measurement, expected: &Outcome) -> Value {
    let consistent = measured(report, expected).map(|(t, probe, pbs)| {
        let p = wilson(probe.fresh, probe.gets);
        let true_ms = probe.after_ms / probe.gets as f64;
        json!({ "t-ms": t, "true-t-ms": true_ms, "gets": probe.gets, "fresh": probe.fresh,
            "p": p.p, "low": p.low, "high": p.high, "pbs": pbs })
    });
    let mut object = json!({
        "distribution": args.distribution,
        "n": args.options.n,
        "r": args.options.r,
        "w": args.options.w,
        "clients": args.options.clients,
        "failed": report.failed,
        "interrupted": report.interrupted,
        "confidence": CONFIDENCE,
        "p-consistent": consistent.collect::<Vec<_>>(),
    });
    for (what, measured, pbs) in latencies(report, expected) {
        for (name, of) in STATISTICS {
            object[format!("{what}-{name}-ms")] = of(measured).into();
            if let Some(pbs) = pbs {
                object[format!("{what}-{name}-pbs-ms")] = of(pbs).into();
            }
        }
    }
    object
}

fn text(args: &MeasureArgs, quorum: Quorum, report: &Measurement, expected: &Outcome) -> String {
    let interval = format!("{:.0} % interval", 100.0 * CONFIDENCE);
    let times = latencies(report, expected).map(|(what, measured, pbs)| {
        let both = STATISTICS
            .map(|(_, of)| [ms(of(measured)), pbs.map_or_else(String::new, |pbs| ms(of(pbs)))]);
        [what.to_owned()].into_iter().chain(both.into_iter().flatten()).collect()
    });
    let consistent = measured(report, expected).map(|(t, probe, pbs)| {
        let p = wilson(probe.fresh, probe.gets);
        let after = probe.after_ms / probe.gets as f64;
        let enclosed = format!("{} to {}", share(p.low), share(p.high));
        let (after, gets) = (format!("{after:.3}"), probe.gets.to_string());
        vec![t.to_string(), after, gets, share(p.p), enclosed, share(pbs)]
    });
    let head = ["t ms", "truly", "gets", "P(consistent)", &interval, "PBS"];
    let quantiles = ["ms", "mean", "PBS", "p50", "PBS", "p99", "PBS"];
    let state = if report.interrupted { ", interrupted" } else { "" };
    format!(
        "{}: real nodes on this machine, {} clients, {} requests failed{state}\n\n{}\n\n{}",
        pbs::title(&args.distribution, quorum),
        args.options.clients,
        report.failed,
        columns::print(presets::NOTHING, &quantiles, 1..7, times),
        columns::print(presets::NOTHING, &head, 1..6, consistent),
    )
}
