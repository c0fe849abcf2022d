//! `dynamo promises --every`: a table with a row for each configuration.

use crate::report::Sheet;
use crate::verify::columns::{self, paragraph};
use clap::ValueEnum;
use comfy_table::presets;
use dynamo_models::analyses::promises::{Promise, may_be_down_by_rule};
use dynamo_models::scenario::{Cluster, Property};
use dynamo_protocol::settings::{Quorum, ReadRepair, Settings};
use serde_json::{Value, json};

/// A setting that `--every` can vary. The table gets a row for each value of the setting.
#[derive(Clone, Copy, PartialEq, ValueEnum)]
pub(super) enum Every {
    Quorum,
    ReadRepair,
    R,
    W,
}

/// Returns every combination of values for the settings named in `every`. All other settings keep
/// their values from `base`.
pub(super) fn settings(base: Settings, every: &[Every]) -> Vec<Settings> {
    let values = |every: Every, it: Settings| -> Vec<Settings> {
        match every {
            Every::Quorum => Quorum::ALL.iter().map(|&quorum| Settings { quorum, ..it }).collect(),
            Every::ReadRepair => {
                ReadRepair::ALL.iter().map(|&read_repair| Settings { read_repair, ..it }).collect()
            }
            Every::R => (1..=it.n).map(|r| Settings { r, ..it }).collect(),
            Every::W => (1..=it.n).map(|w| Settings { w, ..it }).collect(),
        }
    };
    every.iter().fold(vec![base], |all, &every| {
        let mut more = Vec::new();
        for settings in all.into_iter().flat_map(|it| values(every, it)) {
            if !more.contains(&settings) {
                more.push(settings);
            }
        }
        more
    })
}

/// Returns, as JSON, how many nodes may be down while puts still succeed, and the same number for
/// gets.
pub(super) fn may_be_down(cluster: &Cluster) -> Value {
    let count = |requests| may_be_down_by_rule(cluster, requests);
    json!({ "puts": count(Property::AvailableWrites), "gets": count(Property::AvailableReads) })
}

/// Formats the two table cells that say how many nodes may be down for puts and for gets.
fn nodes_down(answer: &Value) -> [String; 2] {
    ["puts", "gets"].map(|kind| format!("{} of {}*", answer["may-be-down"][kind], answer["nodes"]))
}

const LEGEND: &str = "Yes: the promise holds. No: it breaks without a fault. Letters: it breaks with these faults (c crash, \
    l lost disk, d lost message, u repeated message, t early timeout, p partition; … and others). ?: a limit came first. \
    -: not asked, because one fault loses a write. +: proved of the model for any size. *: by a rule. No mark: searched; \
    --search asks the checker for every answer.";

/// Formats `answers` as a text table. Each answer is a JSON object as `--json` prints it.
pub(in crate::verify) fn table(answers: &[Value]) -> String {
    let headings = Promise::ALL.iter().map(|promise| Sheet::stacked(promise.name()));
    let mut headings: Vec<String> = ["configuration".into()].into_iter().chain(headings).collect();
    if answers.iter().any(|answer| answer["zones"].is_array()) {
        headings.extend(["zone\nlost", "zone:\nwrites", "zone:\nreads"].map(String::from));
    }
    headings.extend(["may be\ndown:\nputs", "may be\ndown:\ngets"].map(String::from));
    let mut conditions = Vec::new();
    let row = |answer: &Value| {
        let word = |key: &str| answer["cluster"][key].to_string().replace('"', "");
        let [n, r, w, quorum, repair] = ["n", "r", "w", "quorum", "read-repair"].map(word);
        let promises = answer["promises"].as_array().map_or(&[][..], Vec::as_slice);
        let cells = Promise::ALL.iter().map(|promise| {
            promises
                .iter()
                .find(|it| it["name"] == promise.name())
                .map_or("-".into(), |it| cell(it, &mut conditions))
        });
        let zones = answer["zones"].as_array().into_iter().flatten();
        let zones = zones.map(|it| if it["verdict"] == "holds" { "Yes*" } else { "No*" }.into());
        [format!("{n}{r}{w}-{quorum}-{repair}")]
            .into_iter()
            .chain(cells)
            .chain(zones)
            .chain(nodes_down(answer))
            .collect()
    };
    let headings: Vec<&str> = headings.iter().map(String::as_str).collect();
    let table = columns::print(presets::NOTHING, &headings, 0..0, answers.iter().map(row));
    let text = |key: &str| answers.first().and_then(|it| it[key].as_str()).unwrap_or_default();
    let mut bounds =
        format!("{} Searches and rules do not cover: {}.", text("bounds"), text("not-covered"));
    let promises = answers.iter().filter_map(|it| it["promises"].as_array()).flatten();
    let excluded = promises.filter_map(|it| it["not-covered"].as_array()).flatten();
    let excluded = std::collections::BTreeSet::from_iter(excluded.filter_map(Value::as_str));
    if !excluded.is_empty() {
        bounds += &format!(" A \"Yes\" may not cover: {}.", Vec::from_iter(excluded).join(", "));
    }
    let note = |(number, text): (u32, &String)| paragraph(&format!("({number}) "), text) + "\n";
    let mut notes: String = (1..).zip(&conditions).map(note).collect();
    let differences = answers.first().and_then(|it| it["store-differs"].as_array());
    let differences = differences.into_iter().flatten().filter_map(Value::as_str);
    notes.extend(differences.map(|it| paragraph("The real store: ", it) + "\n"));
    if answers.iter().any(|answer| answer["zones"].is_array()) {
        notes += "zone: whether a write survives the loss of a zone, and writes and reads are answered without it.\n";
    }
    format!("{table}\n{notes}\n{}\n\n{}\n", paragraph("", LEGEND), paragraph("", &bounds))
}

/// Formats one table cell. If the guarantee holds only under a condition, the condition is added to
/// the footnotes in `conditions`, and the cell cites its number.
fn cell(promise: &Value, conditions: &mut Vec<String>) -> String {
    let letters = |way: &Value| -> String {
        let times = |name: &str| way[name].as_u64().unwrap_or(0).min(9) as usize;
        let faults = dynamo_models::scenario::Fault::ALL.iter();
        faults.flat_map(|it| vec![it.words().letter; times(it.name())]).collect()
    };
    let text = match promise["broken-by"]
        .as_array()
        .map(|it| it.iter().map(letters).collect::<Vec<_>>())
    {
        None => "?".into(),
        Some(ways) if ways.is_empty() => "Yes".into(),
        Some(ways) if ways[0].is_empty() => "No".into(),
        Some(ways) => ways.join(" "),
    };
    let mark = |key: &str, mark| if promise[key] == true { mark } else { "" };
    let text = text + mark("others-may-break-it", " …") + mark("by-rule", "*");
    let text = text + if promise["basis"] == "proof" { "+" } else { "" };
    let Some(condition) = promise["condition"].as_str() else { return text };
    let index = conditions.iter().position(|known| known == condition).unwrap_or_else(|| {
        conditions.push(condition.into());
        conditions.len() - 1
    });
    format!("{text} ({})", index + 1)
}
