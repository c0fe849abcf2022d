//! Stops checks at random points, with each kind of limit (states, time, memory and so on). A limit
//! may make a verdict inconclusive, but must never change it to a different verdict.

use crate::is_thorough;
use crate::scenario;
use dynamo_models::check::{Check, Report, Runs, Status};
use dynamo_models::cluster_model::{Bound, Bounded};
use dynamo_models::scenario::{Property, Scenario};
use dynamo_models::search::{Limits, ProcessMemory};
use dynamo_models::trace::model_for;
use rand::{RngExt as _, SeedableRng as _};
use std::cell::Cell;
use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, Ordering};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Limit {
    States,
    Time,
    EstimatedMemory,
    /// The process exceeds its memory limit from some moment until the end of the check.
    FullMemory,
    /// The process exceeds its memory limit for only one reading, so only one search stops.
    MemoryPeak,
    Callback,
    Signal,
}

use Limit::{Callback, EstimatedMemory, FullMemory, MemoryPeak, Signal, States, Time};

thread_local!(static FULL_READINGS: Cell<u64> = const { Cell::new(0) });

/// A fake reading of the process's memory use. It returns a huge value for the next `FULL_READINGS`
/// calls, and then 0.
fn taken() -> Option<u64> {
    Some(FULL_READINGS.replace(FULL_READINGS.get().saturating_sub(1)).min(1) << 40)
}

/// The size of a check that runs without limits: its number of progress reports, and its peak
/// memory.
#[derive(Default)]
struct Size {
    reports: u64,
    bytes: u64,
}

/// Repeats the check that produced `whole`, but stops it with `limit` after the fraction `share` of
/// its work. Returns the report, and all partial results of the form "no counterexample in these
/// runs" that the check announced while running or at its end.
fn stopped(
    (whole, size): (&Report, &Size),
    limit: Limit,
    share: f64,
) -> (Report, Vec<(Property, Runs)>) {
    let part = |all: u64| (all as f64 * share) as u64;
    let stop = &*Box::leak(Box::<AtomicBool>::default());
    let limits = Limits {
        // Always limit the states. If `limit` stops the search that would find the counterexample,
        // the remaining searches of a large scenario would otherwise not end.
        states: Some(if limit == States { part(whole.unique()) } else { 2 * whole.unique() }),
        memory_bytes: (limit == EstimatedMemory).then(|| part(size.bytes)),
        process: Some(ProcessMemory { limit_bytes: 1 << 40, taken, explorations: 1 }),
        time: (limit == Time).then(|| whole.elapsed().mul_f64(share)),
        threads: 1.try_into().ok(),
        stop: Some(stop),
    };
    let (mut reports, mut bounds, moment) = (0, Vec::new(), part(size.reports) + 1);
    let check = Check::new(whole.model.scenario()).limits(limits).progress(|_| {
        reports += 1;
        if reports == moment {
            FULL_READINGS.set(if limit == FullMemory {
                u64::MAX
            } else {
                (limit == MemoryPeak).into()
            });
            stop.store(limit == Signal, Ordering::Relaxed);
        }
        reports != moment || limit != Callback
    });
    let report = check.quick().run().unwrap();
    FULL_READINGS.set(0);
    for &(property, _) in &whole.model.scenario().expect {
        bounds.extend(
            report.property(property).unwrap().cleared().iter().map(|it| (property, it.runs)),
        );
    }
    (report, bounds)
}

/// Whether `property` has a counterexample with at most `delays` delays. This runs the bounded
/// search directly, without `Check`, both with and without heartbeats.
fn is_refuted_within(scenario: &Scenario, property: Property, delays: u8) -> bool {
    let model = model_for(scenario, Some(property)).unwrap();
    [model.packed(), model.with_heartbeats().packed()].iter().any(|packed| {
        let space = Bounded::new(packed, Bound::Delays(delays));
        space.search(&[property], Limits::default(), &mut |_| true).trace(property).is_some()
    })
}

/// Stops the check of `scenario` at many points with each kind of limit, and asserts that no result
/// is wrong. Returns the number of distinct claims "this property holds up to K delays" that it
/// verified.
fn stop_everywhere(scenario: &Scenario) -> usize {
    let mut size = Size::default();
    let check = Check::new(scenario).progress(|it| {
        size = Size { reports: size.reports + 1, bytes: size.bytes.max(it.memory_bytes) };
        true
    });
    let whole = check.run().unwrap();
    assert!(
        whole.limited_by().is_none() && whole.findings().any(|it| it.trace.is_some()),
        "{whole}"
    );
    let rng = &mut rand_xoshiro::Xoshiro256PlusPlus::seed_from_u64(7);
    let points = if is_thorough() { 24 } else { 6 };
    let (mut claimed, mut effective) = (BTreeSet::new(), BTreeSet::new());
    for limit in [States, Time, EstimatedMemory, FullMemory, MemoryPeak, Callback, Signal] {
        for share in (0..points).map(|it| (f64::from(it) + rng.random::<f64>()) / f64::from(points))
        {
            let (report, bounds) = stopped((&whole, &size), limit, share);
            for (now, right) in report.findings().zip(whole.findings()) {
                let is_open = now.status == Status::Inconclusive;
                assert!(is_open || now.status == right.status, "{limit:?} at {share}: {now}");
                assert!(!is_open || report.limited_by().is_some(), "{limit:?} at {share}: {now}");
                effective.extend(is_open.then_some(limit));
            }
            for one in report.properties().iter().filter(|one| one.status == Status::Holds) {
                let gaps = |report: &Report| {
                    BTreeSet::from_iter(report.property(one.property().unwrap()).unwrap().gaps())
                };
                assert!(
                    gaps(&whole).is_subset(&gaps(&report)),
                    "{limit:?} at {share} closes a gap"
                );
            }
            assert!(bounds.iter().all(|it| it.1 != Runs::All), "{limit:?} at {share}");
            claimed.extend(bounds.iter().filter_map(|it| Some((it.0, it.1.delays()?))));
        }
    }
    assert!(effective.len() >= 5, "only {effective:?} have stopped a check");
    for &(property, delays) in &claimed {
        assert!(!is_refuted_within(scenario, property, delays), "{property} with {delays} delays");
    }
    claimed.len()
}

/// Builds a scenario in which only the extra search with heartbeats finds the counterexample to
/// `regular`.
fn fallback(rest: &str) -> Scenario {
    let cluster = "nodes = 3, n = 2, r = 1, w = 2, read-repair = 'off', anti-entropy = 'off'";
    let expect = "expect = { regular = 'refuted', no-lost-write = 'holds' }";
    scenario(
        cluster,
        "put k, get k",
        &format!(
            "past.writes = ['v1 on 0 1']\nfaults.crashes = 1\nsearch.keys = 'pinned'\n{expect}\n{rest}"
        ),
    )
}

#[test]
fn no_limit_changes_a_verdict_of_the_full_model() {
    stop_everywhere(&fallback(""));
}

/// A limit must not change the gaps that a verdict reports (the real behaviour that it does not
/// cover). Without a limit, the full model decides this scenario. With a limit on states, the
/// coarse abstraction does.
#[test]
fn no_limit_closes_a_gap() {
    let rest = "faults.crashes = 1\nexpect.no-lost-write = 'holds'";
    let put = scenario("nodes = 3, n = 3, r = 2, w = 2, anti-entropy = 'off'", "put k@0", rest);
    let [plain, limited] = [None, Some(200)].map(|states| {
        Check::new(&put).limits(Limits { states, ..Limits::default() }).run().unwrap()
    });
    assert_ne!(plain.method(Property::NoLostWrite), limited.method(Property::NoLostWrite));
    assert!(
        plain
            .property(Property::NoLostWrite)
            .unwrap()
            .gaps()
            .eq(limited.property(Property::NoLostWrite).unwrap().gaps())
    );
}

#[test]
fn no_limit_changes_a_verdict_within_a_bound() {
    assert!(stop_everywhere(&fallback("search.delays = 2")) > 0);
}

#[test]
fn no_limit_changes_an_outcome_or_a_property_about_the_future() {
    let rest = "faults.crashes = 1
        expect = { converges = 'holds', available-writes = 'refuted', available-reads = 'holds' }
        outcomes = { 'c0.1 = stored, c0.2 = none' = 'never', 'c0.1 = failed' = 'possible' }";
    stop_everywhere(&scenario("nodes = 2, n = 2, r = 1, w = 2", "put k@0, get k@1", rest));
}

#[test]
#[ignore = "slow: `.ci/run slow` runs it"]
fn no_limit_clears_a_bound_within_which_heartbeats_refute() {
    // The bound on delays turns off the random walks, which would otherwise find the run first.
    let faults = "faults = { crashes = 1, disk-check = 'on' }\nsearch.delays = 1";
    let large = scenario("nodes = 4, n = 3, r = 2, w = 2", "put cart@1, get cart", faults);
    assert!(is_refuted_within(&large, Property::ReadYourWrites, 1));
    stop_everywhere(&Scenario { expect: vec![(Property::ReadYourWrites, None)], ..large });
}
