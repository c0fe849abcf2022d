//! Plots how likely a read is to miss the latest write (probabilistically bounded staleness).

use crate::promises::DELAYS;
use crate::{Query, Refusal};
use dynamo_simulator::pbs::{Histogram, Outcome, Quorum, Study};
use maud::{Markup, html};
use std::num::NonZeroUsize;

/// The number of trials for one curve. With this many, each point's 95 % confidence interval is
/// less than one percentage point wide.
const SAMPLES: u64 = 1 << 16;
/// The times for which the probability is printed, in milliseconds.
const TIMES: [f64; 4] = [0.0, 1.0, 10.0, 100.0];
/// The width of the plot.
const WIDTH: f64 = 560.0;
/// The height of the plot.
const HEIGHT: f64 = 220.0;
/// The margin for labels to the left of the plot.
const LEFT: f64 = 44.0;
/// The margin for labels below the plot.
const BELOW: f64 = 34.0;

/// Renders the staleness curve for the query's N, R, W and delays, with a one-sentence summary.
pub(crate) fn curve(query: &Query) -> Result<Markup, Refusal> {
    let cluster = query.cluster()?;
    let name = query.get("delays").unwrap_or(DELAYS);
    let refused = |error: &dyn std::fmt::Display| Refusal::of("delays", format!("{error}."));
    let legs = dynamo_latency::Legs::named(name)
        .ok_or_else(|| refused(&format!("the delays {name:?} are unknown")))?;
    let quorum = Quorum::new(cluster.n.into(), cluster.r.into(), cluster.w.into());
    let quorum = quorum.map_err(|error| refused(&error))?;
    let study = Study::new(legs, quorum, TIMES.to_vec(), SAMPLES, 0);
    let study = study.map_err(|error| refused(&error))?;
    let outcome = study.run(NonZeroUsize::MIN, &|_| true).expect("nothing stops it");
    let ms = |latency: &Histogram| format!("up to {:.1} ms", latency.quantile(0.999).ms);
    Ok(html! {
        div.staleness {
            @if quorum.is_strict() {
                p {
                    "At once, while nothing fails: R + W > N, so each read asks a copy that has every acknowledged write. A write that is \
                    not acknowledged yet can still appear, and be gone in the next read."
                }
            } @else {
                p { (told(&outcome)) }
                (plot(&outcome))
            }
            p.small {
                "A read waits " b { (ms(&outcome.read)) } " and a write " b { (ms(&outcome.write)) }
                " in 999 of 1,000 cases. " (SAMPLES) " simulated pairs with the delays " code { (name) }
                ", without faults and repairs (Bailis et al., PVLDB 2012)."
            }
        }
    })
}

/// Summarises the curve in one sentence, such as "A read finds the latest write in 43.7 % of cases
/// if it follows at once, in 92.6 % after 10 ms."
fn told(outcome: &Outcome) -> String {
    let mut shares = outcome.consistent().map(|(t, p)| match t {
        0.0 => format!("{:.1} % of cases if it follows at once", 100.0 * p.p),
        t => format!("{:.1} % after {t} ms", 100.0 * p.p),
    });
    let first = shares.next().unwrap_or_default();
    let others: Vec<String> = shares.collect();
    format!("A read finds the latest write in {first}, in {}.", others.join(", in "))
}

/// Plots the share of consistent reads against the time since the write. The colours come from the
/// page's style sheet.
fn plot(outcome: &Outcome) -> Markup {
    let end = outcome.visibility.quantile(0.999).ms.max(1e-3);
    let x = |t: f64| LEFT + t / end * (WIDTH - LEFT - 12.0);
    let y = |p: f64| 8.0 + (1.0 - p) * (HEIGHT - BELOW - 8.0);
    let points = outcome.curve(end).into_iter().map(|(t, p)| format!("{:.1},{:.1} ", x(t), y(p)));
    html! {
        svg.plot viewBox={ "0 0 " (WIDTH) " " (HEIGHT) } role="img"
            aria-label="The share of reads that find the latest write, over the time since the write" {
            @for p in [0.0, 0.5, 1.0] {
                line.grid x1=(LEFT) x2=(WIDTH - 12.0) y1=(y(p)) y2=(y(p)) {}
                text x=(LEFT - 6.0) y=(y(p) + 4.0) text-anchor="end" { (100.0 * p) " %" }
            }
            @for part in [0.0, 0.25, 0.5, 0.75, 1.0] {
                text x=(x(part * end)) y=(HEIGHT - 16.0) text-anchor=(if part == 1.0 { "end" } else { "middle" }) {
                    (format!("{:.*}", usize::from(part * end < 10.0), part * end))
                }
            }
            text x=((LEFT + WIDTH) / 2.0) y=(HEIGHT - 2.0) text-anchor="middle" {
                "milliseconds between the write and the read"
            }
            polyline.curve points=(points.collect::<String>()) {}
        }
    }
}
