//! `dynamo audit JOURNAL...`: runs the audit of journals, and prints its results as text or as
//! JSON.

use super::coverage::Coverage;
use super::difference::{facts, told};
use super::{AuditArgs, history};
use crate::verify::{
    INCONCLUSIVE, check, columns, heed_interruptions, incident, is_interrupted, judged, refinement,
};
use crate::{say, tell};
use anyhow::Context as _;
use anyhow::Result;
use comfy_table::presets;
use dynamo_models::search::Limits;
use dynamo_proofs::refinement::Tally;
use dynamo_protocol::words::shortened;
use dynamo_testbed::audit::{self, Audit, ClientVerdicts, Deviation, NodeVerdict, time};
use dynamo_text_files::private;
use dynamo_udp::journal::replay::{JournalStep, Mismatch};
use dynamo_udp::journal::run::{JournalEvent, Skipped};
use dynamo_udp::journal::words;
use indicatif::HumanCount;
use serde_json::{Value, json};
use std::path::Path;
use std::process::ExitCode;

/// The maximum number of characters that `--steps` prints for one input or effect.
const MAX_STEP_TEXT: usize = 10_000;

pub(super) fn run(args: &AuditArgs) -> Result<ExitCode> {
    heed_interruptions()?;
    let (journals, empty_files) = audit::open(&args.journals)?;
    for file in empty_files {
        tell(format_args!("warning: {} is empty, and is skipped", file.display()));
    }
    if let (Some(step), Some(key), Some(file)) = (args.from, &args.key, &args.save) {
        match audit::scenario_after(&journals, (step, key), args.faults, is_interrupted)? {
            Ok(scenario) => private::write(file, scenario.to_toml().as_bytes())
                .with_context(|| format!("cannot write {}", file.display()))?,
            Err(last) => {
                tell(format_args!("interrupted after step {last}"));
                return Ok(INCONCLUSIVE.into());
            }
        }
        return check::judge(&check::CheckArgs::of(file.into(), Limits::default()));
    }
    let (mut coverage, mut number) = (args.coverage.as_deref().map(Coverage::of).transpose()?, 0);
    let audit = audit::run(&journals, !args.no_refinement, &mut |name, event| {
        if let JournalEvent::Step(step) = event {
            number += 1;
            if args.steps {
                say(line(number, name, step))?;
            }
            coverage.iter_mut().for_each(|coverage| coverage.take(step));
        }
        Ok(!is_interrupted())
    })?;
    let coverage = coverage.as_ref();
    let text = if args.json {
        format!("{:#}", as_json(&audit, coverage))
    } else {
        as_text(&audit, coverage)
    };
    say(format_args!("{text}\n"))?;
    if let Some(file) = &args.minimise {
        match audit.clients.incident() {
            Some(found) => drop(incident::minimise(&found, file)?),
            None => say("No answer to a client breaks a promise: there is nothing to minimise.\n")?,
        }
    }
    let is_partial = audit.nodes.iter().any(NodeVerdict::is_partial) || audit.clients.is_partial();
    Ok(judged(audit.is_wrong(), !is_partial))
}

/// Re-executes all nodes whose journals are in `folder`. Returns whether all nodes behaved like the
/// protocol core, and a report as JSON or text.
pub(in crate::verify) fn conform(folder: &Path, json: bool) -> Result<(bool, Value)> {
    let audit =
        audit::run(&audit::open(&[folder.into()])?.0, true, &mut |_, _| Ok(!is_interrupted()))?;
    Ok((!audit.is_wrong(), if json { as_json(&audit, None) } else { as_text(&audit, None).into() }))
}

fn line(number: u64, name: &str, step: &JournalStep) -> String {
    let effects = step.effects.0.iter().filter_map(words::of_effect);
    let all = std::iter::once(words::of_input(&step.input)).chain(effects);
    let all: Vec<String> = all.map(|text| shortened(&text, MAX_STEP_TEXT)).collect();
    format!("{number} {} {name}: {}\n", time(step.time_us), all.join("; "))
}

fn as_text(audit: &Audit, coverage: Option<&Coverage>) -> String {
    let Audit { nodes: verdicts, clients, .. } = audit;
    let all: u64 = verdicts.iter().map(|verdict| verdict.inputs).sum();
    let inputs = HumanCount(all);
    let wrong = verdicts.iter().filter_map(|it| {
        let difference = it.difference.as_ref()?;
        Some(match difference.what {
            Mismatch::Store { .. } | Mismatch::OldStore { .. } => {
                format!("the disk of {} has lost or changed a record", it.name)
            }
            _ => format!("{} did something else than the core", it.name),
        })
    });
    let deviates =
        |it: &Deviation| format!("{} took a step that the proved model forbids", it.node);
    let mut wrong: Vec<String> = wrong.chain(audit.deviation().map(deviates)).collect();
    for property in &clients.guaranteed {
        wrong.push(format!("an answer violates {property}, which these settings guarantee"));
    }
    let first = match (wrong.is_empty(), verdicts.iter().any(NodeVerdict::is_partial)) {
        (false, _) => format!("Differs: {}.", wrong.join("; ")),
        (true, false) if clients.is_partial() => format!(
            "Inconclusive: the core does the same in all {inputs} inputs, but answers to clients could not be judged."
        ),
        (true, false) => format!("Conforms: the core does the same in all {inputs} inputs."),
        (true, true) => format!(
            "Inconclusive: the core does the same in {inputs} inputs, and others could not be judged."
        ),
    };
    let rows = verdicts.iter().map(|verdict| {
        let [from, to] = verdict.span.map(|(from, to)| [from, to].map(time)).unwrap_or_default();
        let inputs = HumanCount(verdict.inputs).to_string();
        vec![verdict.name.clone(), inputs, from, to, verdict.word().into()]
    });
    let head = ["node", "inputs", "from (UTC)", "to", "result"];
    let mut text = format!("{first}\n\n{}", columns::print(presets::NOTHING, &head, 1..2, rows));
    for verdict in verdicts {
        for Skipped { segment, why } in &verdict.skipped {
            text += &format!("\n\n{}", columns::paragraph("", &format!("{segment} {why}.")));
        }
        if let Some(difference) = &verdict.difference {
            text += &format!("\n\n{}", told(&verdict.name, difference));
        }
    }
    if let Some(tally) = &audit.refinement {
        text += &format!("\n\n{}", refinement_text(tally));
    }
    text += &format!("\n\n{}", clients_text(clients));
    if let Some(coverage) = coverage {
        text += &format!("\n\n{}", coverage.text());
    }
    text
}

fn as_json(audit: &Audit, coverage: Option<&Coverage>) -> Value {
    let node = |verdict: &NodeVerdict| {
        let skipped = verdict.skipped.iter();
        let skipped = skipped.map(|it| json!({ "file": it.segment, "why": it.why.to_string() }));
        let difference = verdict.difference.as_ref().map(|difference| {
            let facts = facts(difference).into_iter();
            let mut object: Value =
                facts.map(|(title, texts)| (title.replace(' ', "-"), json!(texts))).collect();
            object["number"] = difference.step.number.into();
            object["time-us"] = difference.step.time_us.into();
            object
        });
        json!({
            "node": verdict.name,
            "inputs": verdict.inputs,
            "from-us": verdict.span.map(|(from, _)| from),
            "to-us": verdict.span.map(|(_, to)| to),
            "result": verdict.word(),
            "skipped": skipped.collect::<Vec<_>>(),
            "difference": difference,
        })
    };
    json!({
        "nodes": audit.nodes.iter().map(node).collect::<Vec<_>>(),
        "refinement": audit.refinement,
        "clients": clients_json(&audit.clients),
        "coverage": coverage.map(Coverage::json),
    })
}

fn refinement_text(tally: &Tally<Deviation>) -> String {
    let mut text = columns::paragraph("", &refinement::sentences(tally));
    if let Some(Deviation { time_us, node, number, input, what }) = &tally.first_deviation {
        text += &format!("\n\n{node}, input {number}, {} UTC", time(*time_us));
        for (title, line) in [("input", input), ("wrong", what)] {
            text += &format!("\n{}", columns::paragraph(&format!("  {title:16}"), line));
        }
    }
    text
}

fn clients_text(clients: &ClientVerdicts) -> String {
    if clients.operations == 0 {
        let why = clients.end.as_ref().map(|end| format!(": {end}")).unwrap_or_default();
        return format!("No answer to a client was judged{why}.");
    }
    let end = clients.end.as_ref().map(|end| format!(" After them, {end}.")).unwrap_or_default();
    let latest =
        if clients.is_running { " The latest gets of running nodes may be missing." } else { "" };
    let mut text = format!(
        "Judged {} of {} answers to clients.{end}{latest}\n\n{}",
        HumanCount(clients.judged),
        HumanCount(clients.answers),
        history::text(&clients.findings).trim_end()
    );
    if clients.broken().next().is_some() {
        text += "\n\nLines are those of --steps.";
    }
    for (property, known) in clients.broken().filter_map(|it| Some((it, clients.known(it)?))) {
        text += &format!("\nThese settings and {property}: {known}");
    }
    text
}

fn clients_json(clients: &ClientVerdicts) -> Value {
    json!({
        "operations": clients.operations,
        "running": clients.is_running,
        "answers": clients.answers,
        "judged-answers": clients.judged,
        "not-judged-after": clients.end,
        "violated-guarantees": Vec::from_iter(clients.guaranteed.iter().map(|it| it.name())),
        "properties": clients.findings.iter().map(history::as_json).collect::<Vec<_>>(),
    })
}
