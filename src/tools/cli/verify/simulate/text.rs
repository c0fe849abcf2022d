//! The result of a simulation as text.

use super::service::percent;
use crate::verify::{columns, refinement};
use comfy_table::presets;
use dynamo_protocol::words::shortened;
use dynamo_simulator::pbs::{Histogram, Proportion, Quantile, wilson};
use dynamo_simulator::{
    AGES_MS, Demand, Deviation, Outcome, Property, Refine, Refinement, Sum, Violation, demand_on,
};
use dynamo_transport::traffic::BYTES;

/// Formats the results in `sum` as text. `source` holds the command-line arguments that select the
/// simulation's setup, each preceded by a space.
pub(super) fn of(sum: &Sum, source: &str) -> String {
    let outcome = &sum.outcome;
    if outcome.runs == 0 {
        return head(sum) + "\n\nNo run has ended, so nothing is known.";
    }
    let mut parts = vec![head(sum), shortfall(sum), super::service::tables(sum), properties(sum)];
    parts.extend([steps(sum, source), latencies(outcome)]);
    parts.push(if outcome.probes.is_empty() { staleness(outcome) } else { probes(outcome) });
    parts.push(contexts(outcome));
    parts.push(listed("Bytes that the nodes sent, by kind of message", outcome.bytes()));
    let counts = outcome.counts.iter().filter(|(name, _)| !name.starts_with(BYTES));
    let counts = counts.map(|(name, count)| (name.as_str(), *count));
    parts.push(listed("Counts of answers, node actions and faults", counts));
    parts.extend(again(sum, source));
    parts.retain(|part| !part.is_empty());
    parts.join("\n\n")
}

fn head(sum: &Sum) -> String {
    let Sum { setup, seed, runs, of, shards, is_complete, outcome, .. } = sum;
    let last = seed + runs - 1;
    let seeds = if *runs == 1 { format!("seed {seed}") } else { format!("seeds {seed} to {last}") };
    let some = match (shards.len() as u64 == *of, is_complete) {
        (true, true) => String::new(),
        (_, false) => ", NOT RUN TO THEIR END".into(),
        (false, true) => format!(", {} of {of} shares", shards.len()),
    };
    let cluster = &setup.cluster;
    let title = crate::visible(if setup.title.is_empty() { "a cluster" } else { &setup.title });
    format!(
        "{title}: {} nodes, N={} R={} W={}\n{} runs, {seeds}{some}: {} requests in {:.1} simulated \
         minutes, {} packets",
        setup.nodes,
        cluster.n,
        cluster.r,
        cluster.w,
        outcome.runs,
        outcome.requests,
        outcome.load_ns as f64 / 60e9,
        outcome.packets,
    )
}

/// Returns a warning if the time limit of the load ended the runs before the clients had sent the
/// configured number of requests. Otherwise returns an empty string.
fn shortfall(sum: &Sum) -> String {
    let load = &sum.setup.load;
    match load.requests {
        Some(each) if sum.outcome.requests < each.saturating_mul(sum.outcome.runs) => format!(
            "`duration-ms = {}` ended the load before `requests = {each}`; raise it in [load].",
            load.duration_ms
        ),
        _ => String::new(),
    }
}

fn properties(sum: &Sum) -> String {
    let judged = Property::ALL.iter().copied();
    let judged = judged.filter(|property| demand_on(*property) != Demand::Unjudged);
    // Do not list the property `only-merges`. A setup may name it, but the simulator does not
    // evaluate it directly. It is checked when the steps are compared with the proved model.
    let judged = judged.filter(|property| *property != Property::OnlyMerges);
    let rows = judged.map(|property| {
        let violation = sum.outcome.violations.get(&property);
        let runs = violation.map_or(0, |violation| violation.runs);
        let Proportion { p, low, high } = wilson(runs, sum.outcome.runs.max(1));
        let verdict = match (sum.setup.must_hold(property), runs) {
            (true, 0) => "holds",
            (true, _) => "VIOLATED",
            (false, _) => "may break",
        };
        let interval = format!("{} to {}", percent(low), percent(high));
        vec![property.to_string(), verdict.into(), runs.to_string(), percent(p), interval]
    });
    let head = ["property", "", "runs that violate it", "share", "95 % interval"];
    let table = columns::print(presets::NOTHING, &head, 2..5, rows);
    let first =
        sum.outcome.violations.iter().map(|(property, Violation { seed, at_ms, what, .. })| {
            let first = format!("seed {seed}, {at_ms:.0} ms: {what}");
            "\n".to_string() + &columns::paragraph(&format!("  {property}: "), &first)
        });
    match first.collect::<String>() {
        first if first.is_empty() => table,
        first => format!("{table}\n\nWhere each was violated first:{first}"),
    }
}

/// Describes how the simulated steps compare with the proved model. Empty if they were not
/// compared.
fn steps(sum: &Sum, source: &str) -> String {
    let Some(Refinement { checked, steps }) = &sum.refinement else { return String::new() };
    let mut text = refinement::sentences(steps);
    if steps.deviated > 0 {
        text += " That includes the steps that break an invariant of a single node.";
    }
    if *checked == Refine::Sample {
        text += " This is a sample; `--refine all` checks every step.";
    }
    text = columns::paragraph("", &text);
    if let Some(Deviation { seed, at_ms, node, what, .. }) = sum.deviation() {
        let first = format!("seed {seed}, {at_ms} ms, {node}: {}", shortened(what, 500));
        text += &format!("\n{}", columns::paragraph("  First:        ", &first));
        text += &format!("\n  See it again: dynamo simulate{source} --seed {seed} --refine all");
    }
    text
}

fn latencies(outcome: &Outcome) -> String {
    let of = |name: &str, all: &Histogram| {
        let quantile = |q| match all.count() {
            0 => "-".into(),
            _ => {
                let Quantile { ms, .. } = all.quantile(q);
                format!("{ms:.2}")
            }
        };
        let mean = if all.count() == 0 { "-".into() } else { format!("{:.2}", all.mean()) };
        let quantiles = [0.5, 0.95, 0.99, 0.999].map(quantile);
        [name.to_owned(), all.count().to_string()]
            .into_iter()
            .chain(quantiles)
            .chain([mean])
            .collect::<Vec<_>>()
    };
    let rows = [
        of("successful gets", &outcome.get_ms),
        of("successful puts", &outcome.put_ms),
        of("until all agree", &outcome.settled_ms),
    ];
    columns::print(
        presets::NOTHING,
        &["milliseconds", "count", "p50", "p95", "p99", "p99.9", "mean"],
        1..7,
        rows,
    )
}

/// Formats a table of stale gets, grouped by the time since the key's last acknowledged put.
fn staleness(outcome: &Outcome) -> String {
    let staleness = &outcome.staleness;
    let ends = AGES_MS.map(|end| format!("up to {end}"));
    let classes = ends.into_iter().chain(["more".into()]);
    let counts = staleness.gets.iter().zip(&staleness.stale);
    let rows = classes.zip(counts).filter(|(_, (gets, _))| **gets > 0);
    let rows = rows.map(|(class, (gets, stale))| {
        let Proportion { p, low, high } = wilson(*stale, *gets);
        let interval = format!("{} to {}", percent(low), percent(high));
        vec![class, gets.to_string(), stale.to_string(), percent(p), interval]
    });
    let head = ["ms since the last put", "gets", "stale", "share", "95 % interval"];
    columns::print(presets::NOTHING, &head, 1..5, rows)
}

/// Formats a table of how many gets returned the latest put, grouped by the delay after that put.
fn probes(outcome: &Outcome) -> String {
    let rows = outcome.probes.iter().filter(|probe| probe.gets > 0).map(|probe| {
        let Proportion { p, low, high } = wilson(probe.fresh, probe.gets);
        let interval = format!("{} to {}", percent(low), percent(high));
        let counts = [probe.gets, probe.fresh].map(|count| count.to_string());
        let shares = [percent(p), interval];
        [probe.after_ms.to_string()].into_iter().chain(counts).chain(shares).collect()
    });
    columns::print(
        presets::NOTHING,
        &["t ms", "gets", "consistent", "share", "95 % interval"],
        1..5,
        rows,
    )
}

/// Returns a sentence that states the largest number of entries in any key's version vector,
/// measured after the replicas have converged.
fn contexts(outcome: &Outcome) -> String {
    match outcome.actors.0.len() {
        0 => String::new(),
        len => format!("Once all agree, the context of a key names at most {} actors.", len - 1),
    }
}

/// Lists named counts below `heading`. Returns an empty text if there are none.
fn listed<'a>(heading: &str, counts: impl IntoIterator<Item = (&'a str, u64)>) -> String {
    let counts = counts.into_iter().map(|(name, count)| format!("{name}={count}"));
    let mut lines = vec![String::new()];
    for count in counts {
        match lines.last_mut().filter(|line| line.len() + count.len() < 96) {
            Some(line) => *line += &format!(" {count}"),
            None => lines.push(format!(" {count}")),
        }
    }
    if lines[0].is_empty() { String::new() } else { format!("{heading}:\n {}", lines.join("\n ")) }
}

/// Returns the commands that reproduce the first violation.
fn again(sum: &Sum, source: &str) -> Option<String> {
    let (property, violation) = sum.wrongs().next()?;
    Some(format!(
        "{property} is violated. See it again, or look for a smaller setup in which it is:\n  \
         dynamo simulate{source} --seed {seed}\n  \
         dynamo simulate{source} --seed {seed} --shrink smaller.toml",
        seed = violation.seed,
    ))
}
