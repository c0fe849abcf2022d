//! Renders the statistics of the requests: latencies, and observed and predicted stale reads.

use super::{Plan, Snapshot};
use dynamo_latency::{Latency, Legs};
use dynamo_simulator::AGES_MS;
use dynamo_simulator::pbs::{Histogram, Quorum, Study};
use maud::{Markup, html};
use std::num::NonZeroUsize;

const SAMPLES: u64 = 1 << 15;
/// The page groups reads by the time since the latest write. It shows a group's share of stale
/// reads only if the group has at least this many reads.
const MIN_READS: u64 = 20;
const BARS: usize = 40;

pub(super) fn numbers(plan: &Plan, sight: &Snapshot) -> Markup {
    let cells = |latency: &Histogram| {
        if latency.count() == 0 {
            return [(); 4].map(|()| "\u{2013}".into());
        }
        let quantile = |share| latency.quantile(share).ms;
        let all = [latency.mean(), quantile(0.5), quantile(0.99), quantile(0.999)];
        all.map(|ms| format!("{ms:.1} ms"))
    };
    let rows = [("Gets", &sight.latency[0]), ("Puts", &sight.latency[1])];
    html! {
        table {
            thead { tr { th { "Requests" } th { "succeeded" } th { "mean" } th { "median" } th { "99 %" } th { "99.9 %" } } }
            tbody {
                @for (name, latency) in rows {
                    tr {
                        th { (name) }
                        td { (latency.count()) }
                        @for cell in cells(latency) { td { (cell) } }
                    }
                }
            }
        }
        @for (name, latency) in rows { @if latency.count() > 0 { (bars(name, latency)) } }
        (stale(plan, sight))
    }
}

/// Renders a histogram of latencies. The last bar includes all values above the 99.9 % quantile.
fn bars(name: &str, latency: &Histogram) -> Markup {
    let end = latency.quantile(0.999).ms.max(0.1);
    let mut shares = vec![0.0; BARS];
    let mut below = 0.0;
    for (edge, sum) in latency.cumulative() {
        let bar = ((edge / end * BARS as f64) as usize).min(BARS - 1);
        shares[bar] += sum - below;
        below = sum;
    }
    let most = shares.iter().copied().fold(0.0, f64::max);
    html! {
        figure.histogram {
            svg viewBox={ "0 0 " (BARS * 10) " 60" } preserveAspectRatio="none" role="img"
                aria-label={ "Latency of " (name) " up to " (format!("{end:.0}")) " ms" } {
                @for (index, share) in shares.iter().enumerate() {
                    @let height = 58.0 * share / most;
                    rect x=(index * 10) y=(format!("{:.1}", 60.0 - height)) width="9" height=(format!("{height:.1}")) {}
                }
            }
            figcaption { (name) ": 0 to " (format!("{end:.0}")) " ms" }
        }
    }
}

/// Renders the observed share of stale reads by the time since the write. Beside it, shows the
/// prediction of the PBS staleness model for the same message delays.
fn stale(plan: &Plan, sight: &Snapshot) -> Markup {
    let classes = AGES_MS.iter().zip(&sight.staleness.gets).zip(&sight.staleness.stale).enumerate();
    let shown: Vec<_> = classes.filter(|(_, ((_, gets), _))| **gets >= MIN_READS).collect();
    if shown.is_empty() {
        return html! {};
    }
    let middle = |(class, ((age, _), _)): &(usize, ((&f64, _), _))| {
        f64::midpoint(class.checked_sub(1).map_or(0.0, |before| AGES_MS[before]), **age)
    };
    let predicted = prediction(plan, shown.iter().map(middle).collect());
    let percent = |share: f64| format!("{:.1} %", 100.0 * share);
    html! {
        h3 { "Old values" }
        table {
            thead { tr { th { "read up to" } th { "reads" } th { "old, observed" } th { "old, predicted (PBS)" } } }
            tbody {
                @for (index, (_, ((age, gets), stale))) in shown.iter().enumerate() {
                    tr {
                        th { (age) " ms after the write" }
                        td { (gets) }
                        td { (percent(**stale as f64 / **gets as f64)) }
                        td { @if let Some(share) = predicted.get(index) { (percent(*share)) } }
                    }
                }
            }
        }
        p.small {
            "The prediction is for one write at a time, without faults and repairs, through nodes that own the key."
        }
    }
}

/// Returns the share of stale reads that the PBS staleness model predicts for each of `times` after
/// a write.
fn prediction(plan: &Plan, times: Vec<f64>) -> Vec<f64> {
    let predicted = || {
        let Latency::All(latency) = &plan.setup.network.latency else { return None };
        let delay = latency.delay(std::path::Path::new("")).ok()?;
        let legs = Legs::of(delay.clone(), delay).ok()?.with_local_coordinators();
        let settings = &plan.setup.cluster;
        let quorum = Quorum::new(settings.n.into(), settings.r.into(), settings.w.into()).ok()?;
        let study = Study::new(legs, quorum, times, SAMPLES, 0).ok()?;
        let outcome = study.run(NonZeroUsize::MIN, &|_| true)?;
        Some(outcome.consistent().map(|(_, share)| 1.0 - share.p).collect())
    };
    predicted().unwrap_or_default()
}
