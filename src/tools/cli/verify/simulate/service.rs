//! What the clients of a simulation saw in each phase, as a table and as JSON.

use crate::verify::columns;
use comfy_table::presets;
use dynamo_simulator::{Phase, Seen, Served, Sum};
use serde_json::{Value, json};

const QUANTILES: [(&str, f64); 3] = [("p50", 0.5), ("p99", 0.99), ("p99.9", 0.999)];

/// Formats two tables: the success and latency of the requests, and the stale gets. Both are split
/// by phase, a period in which the same scripted faults last. Returns an empty text if `sum` has no
/// data on phases.
pub(super) fn tables(sum: &Sum) -> String {
    let (mut requests, mut stale) = (Vec::new(), Vec::new());
    for (index, phase) in sum.outcome.service.phases.iter().enumerate() {
        let mut groups = vec![(heading(sum, index), phase.total())];
        if !phase.faults.is_empty() {
            let zones = phase.by_zone(&sum.setup.load.zones).into_iter();
            groups.extend(zones.map(|(zone, seen)| (format!("  clients in {zone}"), seen)));
        }
        for (name, seen) in groups {
            requests.push(row(&name, "gets", &seen.gets));
            requests.push(row("", "puts", &seen.puts));
            stale.extend(stale_row(name, &seen));
        }
    }
    if requests.is_empty() {
        return String::new();
    }
    let head = ["what clients saw", "", "sent", "succeeded", "p50 ms", "p99 ms", "p99.9 ms"];
    let requests = columns::print(presets::NOTHING, &head, 2..7, requests);
    if stale.is_empty() {
        return format!("{requests}\n\nNo get was stale.");
    }
    let head = ["stale gets", "count", "share", "p50 age in ms", "highest age in ms"];
    format!("{requests}\n\n{}", columns::print(presets::NOTHING, &head, 1..5, stale))
}

/// Names a phase by its times and its faults, as in `2 to 8 s: crash zone a`.
fn heading(sum: &Sum, index: usize) -> String {
    let phases = &sum.outcome.service.phases;
    let Phase { from_ms, to_ms, faults, .. } = &phases[index];
    let times = format!("{} to {} s", from_ms / 1e3, to_ms / 1e3);
    match index {
        _ if !faults.is_empty() => format!("{times}: {}", crate::visible(&faults.join(", "))),
        0 if phases.len() == 1 => times,
        0 => format!("{times}: before"),
        _ => format!("{times}: after"),
    }
}

fn row(name: &str, kind: &str, served: &Served) -> Vec<String> {
    let success = served.success().map_or("-".into(), percent);
    let mut row = vec![name.into(), kind.into(), served.count().to_string(), success];
    for (_, q) in QUANTILES {
        row.push(match served.quantile(q) {
            Some(ms) => format!("{ms:.2}"),
            None if served.count() == 0 => "-".into(),
            None => "fails".into(),
        });
    }
    row
}

fn stale_share(seen: &Seen) -> f64 {
    seen.stale.count() as f64 / seen.gets.succeeded.count().max(1) as f64
}

fn stale_row(name: String, seen: &Seen) -> Option<Vec<String>> {
    let (median, highest) = (seen.stale.quantile(0.5)?, seen.stale.quantile(1.0)?);
    let (count, share) = (seen.stale.count().to_string(), percent(stale_share(seen)));
    Some(vec![name, count, share, format!("{median:.1}"), format!("{highest:.1}")])
}

/// Returns the figures of each phase as JSON. A latency quantile is null if it falls among the
/// failed requests, which count as slower than all others.
pub(super) fn json(sum: &Sum) -> Vec<Value> {
    let mut phases = Vec::new();
    for phase in &sum.outcome.service.phases {
        let mut figures = seen_json(&phase.total());
        figures["from-ms"] = phase.from_ms.into();
        figures["to-ms"] = phase.to_ms.into();
        figures["faults"] = phase.faults.clone().into();
        for (zone, seen) in phase.by_zone(&sum.setup.load.zones) {
            figures["zones"][zone] = seen_json(&seen);
        }
        phases.push(figures);
    }
    phases
}

fn seen_json(seen: &Seen) -> Value {
    let served = |served: &Served| {
        let mut figures =
            json!({ "sent": served.count(), "failed": served.failed, "success": served.success() });
        for (name, q) in QUANTILES {
            figures[format!("{name}-ms")] = served.quantile(q).into();
        }
        figures
    };
    let stale = json!({
        "count": seen.stale.count(),
        "share": stale_share(seen),
        "p50-age-ms": seen.stale.quantile(0.5),
        "highest-age-ms": seen.stale.quantile(1.0),
    });
    json!({ "gets": served(&seen.gets), "puts": served(&seen.puts), "stale-gets": stale })
}

/// Formats a fraction as a percentage. A value near 0 or 1 is never rounded to `0 %` or `100 %`.
pub(super) fn percent(share: f64) -> String {
    match format!("{:.2} %", 100.0 * share).as_str() {
        "0.00 %" if share > 0.0 => "< 0.01 %".into(),
        "100.00 %" if share < 1.0 => "> 99.99 %".into(),
        "0.00 %" => "0 %".into(),
        "100.00 %" => "100 %".into(),
        text => text.into(),
    }
}
