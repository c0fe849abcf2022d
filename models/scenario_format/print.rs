//! Prints a [`Scenario`] as the text of its file.

use super::after::{Task, written};
use super::cluster::is_implied;
use super::{Batches, FORMAT, Fault, Merge, Scenario, Schedule, Tier, WRITE_AFTER_FAILED_GET};
use dynamo_protocol::ring::Strategy;
use dynamo_protocol::settings::Given;
use std::fmt::Write;

struct Line {
    text: String,
    comment: String,
    /// Whether the content hash omits this line. A line is omitted if older files did not have the
    /// setting, and its value is the one that those files assume.
    implied: bool,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Style {
    /// Prints each line with its comment. The comments of a block are aligned.
    Commented,
    Bare,
    /// The text from which the content hash is computed. It omits comments, and each line whose
    /// `implied` flag is set.
    Hashed,
}

/// The text of the scenario file, with an empty line between blocks.
pub(super) fn file(scenario: &Scenario, style: Style) -> String {
    let mut blocks = vec![head(scenario), reaches(scenario), cluster(scenario)];
    blocks.extend([ring(scenario), policy(scenario)]);
    blocks.extend(clients(scenario));
    blocks.extend([past(scenario), membership(scenario), faults(scenario)]);
    blocks.extend([expiry(scenario), search(scenario), outcomes(scenario), expect(scenario)]);
    let mut text = String::new();
    for block in blocks.iter().filter(|block| !block.is_empty()) {
        if !text.is_empty() {
            text.push('\n');
        }
        let commented = block.iter().filter(|line| !line.comment.is_empty());
        let width = commented.map(|line| line.text.chars().count()).max().unwrap_or(0);
        for line in block.iter().filter(|line| style != Style::Hashed || !line.implied) {
            let _ = match line.comment.as_str() {
                comment if style == Style::Commented && !comment.is_empty() => {
                    writeln!(text, "{:width$}  # {comment}", line.text)
                }
                _ => writeln!(text, "{}", line.text),
            };
        }
    }
    text
}

/// Formats items as a TOML array of strings.
fn list<T: ToString>(items: impl IntoIterator<Item = T>) -> String {
    let items = items.into_iter().map(|item| format!("\"{}\"", item.to_string()));
    format!("[{}]", items.collect::<Vec<_>>().join(", "))
}

fn head(scenario: &Scenario) -> Vec<Line> {
    let schedule = match scenario.schedule {
        Schedule::Concurrent => "the scripts interleave in every way",
        Schedule::Sequential => "a client starts when the one before it has finished",
    };
    let tier = match scenario.tier {
        Tier::Default => "always checked",
        Tier::Long => "checked only with --all",
    };
    let mut lines = vec![
        plain(format!("format = {FORMAT}")),
        plain(format!("title = {}", quoted(&scenario.title))),
        line(format!("schedule = \"{}\"", scenario.schedule), schedule),
        line(format!("tier = \"{}\"", scenario.tier), tier),
        line(
            format!("f = {}", scenario.f),
            "stores that vanish under durable-f, nodes down under available-*",
        ),
    ];
    if scenario.batches == Batches::Small {
        lines.push(line("batches = \"small\"", "one item in each page, batch and leaf"));
    }
    if scenario.has_cart() || scenario.cart != Merge::ObservedRemove {
        lines.push(line(format!("cart = \"{}\"", scenario.cart), "how clients merge siblings"));
    }
    if scenario.writes_after_failed_get {
        let text = format!("{WRITE_AFTER_FAILED_GET} = \"on\"");
        lines.push(line(text, "clients ignore the errors of their gets"));
    }
    if let Some(note) = &scenario.note {
        lines.push(plain(format!("note = {}", quoted(note))));
    }
    if !scenario.setup.is_empty() {
        let happens = "happens first, in this one order";
        lines.push(line(format!("setup = {}", list(&scenario.setup)), happens));
    }
    lines
}

fn reaches(scenario: &Scenario) -> Vec<Line> {
    let demanded = scenario.reaches.iter();
    let mut lines: Vec<Line> =
        demanded.map(|reached| line(format!("  \"{reached}\","), reached.meaning())).collect();
    if !lines.is_empty() {
        lines.insert(0, plain("reaches = ["));
        lines.push(plain("]"));
    }
    lines
}

fn cluster(scenario: &Scenario) -> Vec<Line> {
    let nodes = format!("nodes = {}", scenario.cluster.nodes);
    let remark = super::large::remark(scenario).unwrap_or_default();
    let mut lines = vec![plain("[cluster]"), line(nodes, &remark)];
    for (setting, value) in scenario.cluster.settings.entries() {
        if setting.key == "handoff" && super::remarks::omits_handoff(scenario) {
            continue;
        }
        let text = match &value {
            Given::Number(number) => format!("{} = {number}", setting.key),
            Given::Text(text) | Given::Other(text) => format!("{} = \"{text}\"", setting.key),
        };
        let implied = match setting.key {
            // Older scenario files have neither `strategy` nor `partitions`, and imply 64 equal
            // partitions. Omit that value from the content hash, so that the hashes of those files
            // stay the same.
            "strategy" | "partitions" => {
                scenario.cluster.strategy == Strategy::EqualPartitions { partitions: 64 }
            }
            key => is_implied(key, &value),
        };
        lines.push(Line { implied, ..line(text, setting.about(&value)) });
    }
    let placement = scenario.placement.lines().into_iter();
    lines.extend(placement.map(|(text, comment)| line(text, comment)));
    lines
}

fn ring(scenario: &Scenario) -> Vec<Line> {
    let lines = scenario.placement.ring.lines().into_iter();
    under(line("[ring]", "of a real cluster"), lines.map(|(text, comment)| line(text, comment)))
}

fn policy(scenario: &Scenario) -> Vec<Line> {
    let choices = scenario.cluster.policy.unsafe_choices();
    let choices = choices.map(|(decision, choice)| plain(format!("{decision} = \"{choice}\"")));
    under(line("[policy]", "UNSAFE, to re-create a known bug"), choices)
}

fn clients(scenario: &Scenario) -> impl Iterator<Item = Vec<Line>> {
    let puts = scenario.puts();
    let script = move |(client, steps): (usize, &Vec<super::Step>)| {
        let values: Vec<String> =
            puts.iter().filter(|put| put.client == client).map(|put| put.to_string()).collect();
        let comment = match values.as_slice() {
            [] => String::new(),
            values => format!("writes {}", values.join(", ")),
        };
        let steps = (0..steps.len()).map(|it| written(scenario, Task::Request(client, it)));
        vec![plain("[[client]]"), line(format!("steps = {}", list(steps)), &comment)]
    };
    scenario.clients.iter().enumerate().map(script)
}

fn past(scenario: &Scenario) -> Vec<Line> {
    let writes = (!scenario.past.is_empty()).then(|| list(&scenario.past));
    let writes = writes.map(|writes| plain(format!("writes = {writes}")));
    under(line("[past]", "written before the exploration begins"), writes.into_iter())
}

fn membership(scenario: &Scenario) -> Vec<Line> {
    let Some(membership) = &scenario.membership else { return Vec::new() };
    let operators =
        Vec::from_iter(membership.operators.iter().enumerate().map(|(operator, orders)| {
            list((0..orders.len()).map(|it| written(scenario, Task::Command(operator, it))))
        }));
    let mut lines = vec![
        plain("[membership]"),
        line(format!("founders = {}", membership.founders), "members at first"),
        plain(format!("operators = [{}]", operators.join(", "))),
    ];
    let gossips = &membership.gossips;
    if !gossips.is_empty() {
        lines.push(line(format!("gossips = {}", list(gossips)), "no others are begun"));
    }
    lines
}

fn faults(scenario: &Scenario) -> Vec<Line> {
    let faults = &scenario.faults;
    let budget = |&fault: &Fault| {
        let implied = faults[fault] == 0 && !fault.is_always_printed();
        if fault == Fault::Partition && faults.zone_cuts {
            return line(format!("zone-cuts = {}", faults[fault]), "partitions between zones");
        }
        Line { implied, ..plain(format!("{} = {}", fault.budget(), faults[fault])) }
    };
    let total = faults.total.map(|total| line(format!("total = {total}"), "of all kinds together"));
    let restored = match (faults.restored_disks, faults.disk_check) {
        (false, _) => None,
        (true, false) => Some(("on", "a crash takes a disk back to any earlier state")),
        (true, true) => Some(("unnoticed", "to its backup, and nobody tells the node")),
    };
    let restored =
        restored.map(|(choice, what)| line(format!("restored-disks = \"{choice}\""), what));
    let switches = faults.switches().map(|on| line(format!("{} = \"on\"", on.key), on.meaning));
    // An explicit `off`, such as `late-puts = "off"`, does not change the model. Mark the line as
    // implied, so that the content hash omits it.
    let exclusions = faults.exclusions().map(|off| Line {
        implied: true,
        ..line(format!("{} = \"off\"", off.key), "a check does not try this")
    });
    let lost = scenario.lost_zone();
    let lost =
        lost.map(|zone| line(format!("zone-loss = {}", quoted(zone)), "no other zone loses disks"));
    let head = [line("[faults]", "total budgets")].into_iter();
    // Omit newer kinds of fault whose budget is 0, so that earlier versions can read the file.
    let is_printed = |fault: &&Fault| Fault::USUAL.contains(fault) || faults[**fault] > 0;
    let budgets = Fault::ALL.iter().filter(is_printed).map(budget);
    let down = Some(faults.down).filter(|it| !it.is_none());
    let down =
        down.map(|it| line(format!("down = {}", it.value()), "until the clients have finished"));
    head.chain(budgets)
        .chain(down)
        .chain(restored)
        .chain(switches)
        .chain(exclusions)
        .chain(lost)
        .chain(total)
        .collect()
}

fn expiry(scenario: &Scenario) -> Vec<Line> {
    let keys = scenario.expiry.keys().map(|key| plain(format!("{key} = \"on\"")));
    under(line("[expiry]", "dropped after a time, in the model only"), keys)
}

fn search(scenario: &Scenario) -> Vec<Line> {
    under(plain("[search]"), super::search::lines(scenario).map(|(text, why)| line(text, why)))
}

fn outcomes(scenario: &Scenario) -> Vec<Line> {
    let lines =
        scenario.outcomes.iter().map(|it| format!("\"{}\" = \"{}\"", it.name, it.expected()));
    under(plain("[outcomes]"), lines.map(plain))
}

/// Returns the lines of the `[expect]` table, or no lines if the scenario expects no verdict. A
/// file without this table gets the default list of properties.
fn expect(scenario: &Scenario) -> Vec<Line> {
    let expected = scenario.expect.iter().filter_map(|&(property, verdict)| {
        let is_open = scenario.questions.contains(&property);
        let verdict = verdict.map(|it| it.name()).or(is_open.then_some(super::claims::OPEN))?;
        let text = format!("{property} = \"{verdict}\"");
        Some(line(text, property.meaning()))
    });
    under(plain("[expect]"), expected)
}

/// Returns the lines of a TOML table: the header `head`, then the entries. Returns no lines if
/// there are no entries.
fn under(head: Line, entries: impl Iterator<Item = Line>) -> Vec<Line> {
    let mut entries = entries.peekable();
    let head = entries.peek().map(|_| head);
    head.into_iter().chain(entries).collect()
}

fn plain(text: impl Into<String>) -> Line {
    line(text, "")
}

fn line(text: impl Into<String>, comment: &str) -> Line {
    Line { text: text.into(), comment: comment.into(), implied: false }
}

/// A TOML string. A text with line breaks becomes a multi-line string.
pub(super) fn quoted(text: &str) -> String {
    let multiline = text.contains('\n');
    let mut quoted = String::from(if multiline { "\"\"\"\n" } else { "\"" });
    for c in text.chars() {
        match c {
            '"' | '\\' => quoted.extend(['\\', c]),
            '\n' | '\t' => quoted.push(c),
            c if c.is_control() => {
                let _ = write!(quoted, "\\u{:04X}", u32::from(c));
            }
            c => quoted.push(c),
        }
    }
    quoted.push_str(if multiline { "\"\"\"" } else { "\"" });
    quoted
}
