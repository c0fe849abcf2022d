//! Checks several scenarios in parallel, and divides the threads and the memory among them.

use super::progress::Meters;
use super::setups::StuckSetup;
use super::{CheckArgs, Interim, OnReport, status};
use crate::report::suite::{Checked, Named};
use crate::verify::{cores, is_interrupted, scenarios};
use dynamo_models::check::Check;
use dynamo_models::search::{Progress, Threads};
use std::num::NonZero;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};

/// Checks several scenarios in parallel, and returns their reports in the order of `scenarios`.
/// Calls `tell` with each report as soon as it is ready. After Ctrl-C, scenarios that have not
/// started are skipped.
pub(in crate::verify) fn check_all<'a>(
    scenarios: &'a [Named],
    args: &CheckArgs,
    interim: &Interim,
    tell: &mut OnReport,
) -> anyhow::Result<Vec<Checked<'a>>> {
    let threads = args.threads.unwrap_or_else(cores).get();
    let jobs = args.jobs.map_or(threads, usize::from).clamp(1, scenarios.len().max(1));
    let tell = Mutex::new(tell);
    // When fewer scenarios remain than can run in parallel, give each scenario more threads.
    let limits = |index: usize| args.limits(jobs, jobs.min(scenarios.len() - index));
    let meters = Meters::new(scenarios.len());
    let failed = AtomicBool::new(false);
    let check = |(index, named): (usize, &'a Named)| {
        if is_interrupted() || failed.load(Ordering::Relaxed) {
            return None;
        }
        let meter = meters.start(&named.name);
        let show = |progress: &Progress| meter.show(progress) && !failed.load(Ordering::Relaxed);
        let check = args.configure(args.search.check(&named.scenario)).limits(limits(index));
        let check = args.with_effort(check);
        let check = args.for_suite(check, named, scenarios.len());
        let which = (named, scenarios.len());
        let checked =
            status::during(check.progress(show), Check::run, args, which, &meters, interim);
        meter.finish();
        if let Err(error) = &checked
            && let Some(stuck) = StuckSetup::behind(error, args, named)
        {
            interim.stuck.lock().expect("no thread panics here").insert(index, stuck);
            if args.fail_fast {
                crate::interrupt();
            }
            return None;
        }
        let checked = checked.map_err(|it| scenarios::located(it, named)).and_then(|report| {
            if !failed.load(Ordering::Relaxed) {
                let mut tell = tell.lock().expect("no thread panics here");
                meters.hidden(|| tell(named, &report))?;
            }
            Ok((named, report))
        });
        if checked.is_err() {
            // After an error (bad input, or a closed standard output), start no further scenario.
            failed.store(true, Ordering::Relaxed);
        }
        Some(checked)
    };
    let pieces = scenarios.iter().enumerate().collect();
    Threads::new(NonZero::new(jobs)).share(pieces, check).into_iter().flatten().collect()
}
