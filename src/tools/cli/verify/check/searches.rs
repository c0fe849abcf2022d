//! Lists the searches that a check has run, each with its effort and result, for `--verbose` and
//! `--json`.

use crate::verify::columns::paragraph;
use dynamo_models::check::Report;
use dynamo_models::check::Searched;
use dynamo_models::cluster_model::numbers::grouped;
use serde_json::{Value, json};

pub(super) fn text(report: &Report) -> String {
    let row = |[search, states, probes, seconds]: [&str; 4], result: &str| {
        paragraph(&format!("  {search:15}{states:>12}{probes:>11}{seconds:>9}  "), result)
    };
    let mut lines = vec![
        "The searches, in their order:".into(),
        row(["search", "states", "probes", "seconds"], "end and result"),
    ];
    for group in report.searches().chunk_by(|a, b| a.placement == b.placement) {
        lines.extend(group[0].placement.iter().map(|it| paragraph("  for ", &format!("{it}:"))));
        for it in group {
            let search = it.delays.map_or(it.kind.into(), |delays| format!("{} {delays}", it.kind));
            let seconds = format!("{:.1}", it.elapsed.as_secs_f64());
            lines.push(row(
                [&search, &grouped(it.states), &grouped(it.probes), &seconds],
                &result(it),
            ));
        }
    }
    lines.join("\n")
}

fn result(search: &Searched) -> String {
    let lists = [("a run", &search.refuted), ("no run", &search.cleared)].into_iter();
    let lists = lists.filter(|(_, names)| !names.is_empty());
    let runs = if search.heartbeats { ", with missed heartbeats" } else { "" };
    lists.fold(format!("{}{runs}", search.end), |text, (what, names)| {
        format!("{text}; {what} for {}", names.join(", "))
    })
}

/// Returns the list of searches as JSON. It omits their durations, so that repeating a check gives
/// identical output.
pub(super) fn json(report: &Report) -> Value {
    let object = |it: &Searched| {
        json!({
            "kind": it.kind,
            "row": it.row,
            "delays": it.delays,
            "heartbeats": it.heartbeats,
            "placement": it.placement,
            "budget": it.budget,
            "states": it.states,
            "probes": it.probes,
            "end": it.end,
            "asked": it.asked,
            "refuted": it.refuted,
            "cleared": it.cleared,
        })
    };
    report.searches().iter().map(object).collect()
}
