//! `dynamo audit --history`: checks a history of client requests and answers.

use crate::verify::judged;
use crate::{say, table};
use anyhow::{Context, Result};
use clap::ValueEnum;
use dynamo_models::cluster_model::numbers::counted;
use dynamo_properties::clients::{Finding, Store, Verdict};
use dynamo_testbed::histories::{Assumed, Caveat, History};
use serde_json::json;
use std::fs::File;
use std::io::{BufReader, stdin};
use std::path::Path;
use std::process::ExitCode;

/// A kind of store, for `--store`.
#[derive(Clone, Copy, Debug, ValueEnum)]
pub(super) enum Kind {
    /// Each write replaces the value
    Register,
    /// Each write adds or removes an element
    Set,
    /// Each write adds a number
    Counter,
    /// A write replaces the versions that its client has read (its context). Concurrent writes are
    /// all kept
    Siblings,
}

pub(super) fn run(
    file: &Path,
    store: Option<Kind>,
    initial: Option<String>,
    json: bool,
) -> Result<ExitCode> {
    let is_set = matches!(store, Some(Kind::Set));
    let store = store.map(|kind| match kind {
        Kind::Register => Store::Register,
        Kind::Counter => Store::Counter,
        Kind::Set | Kind::Siblings => Store::Siblings,
    });
    let assumed = Assumed { store, initial };
    let history = match file.to_str() {
        Some("-") => History::read(stdin().lock(), &assumed, is_set),
        _ => File::open(file)
            .map_err(Into::into)
            .and_then(|input| History::read(BufReader::new(input), &assumed, is_set)),
    };
    let name = || file.display().to_string();
    let history = history.with_context(name)?;
    let (operations, keys, findings) = history.check().with_context(name)?;
    if json {
        let findings: Vec<_> = findings.iter().map(as_json).collect();
        let all = json!({
            "operations": operations,
            "keys": keys,
            "format": history.format(),
            "judged-as": history.kind(),
            "initial": history.initial(),
            "notes": history.notes(),
            "caveats": history.caveats().map(caveat_as_json).collect::<Vec<_>>(),
            "properties": findings,
        });
        say(format_args!("{all}\n"))?;
    } else {
        let initial = history.initial().map(|value| format!(", {value} at the start"));
        let mut head = format!(
            "{} on {}, read as {}\nJudged as {}{}. To say otherwise: --store, --initial\n",
            counted(operations as usize, "operation"),
            counted(keys, "key"),
            history.format(),
            history.kind(),
            initial.unwrap_or_default()
        );
        history.notes().iter().for_each(|note| head += &format!("{note}\n"));
        history.caveats().for_each(|caveat| head += &format!("{caveat}\n"));
        say(head + &text(&findings))?;
    }
    if operations == 0 {
        eprintln!("{}: there is no operation, so nothing was judged", name());
        return Ok(2.into());
    }
    if findings.iter().all(|finding| finding.verdict == Verdict::NotJudged) {
        eprintln!("{}: no property applies to these answers, so nothing was judged", name());
        return Ok(2.into());
    }
    let has = |verdict| findings.iter().any(|finding| finding.verdict == verdict);
    Ok(judged(has(Verdict::Refuted), !has(Verdict::Inconclusive)))
}

fn caveat_as_json(caveat: &Caveat) -> serde_json::Value {
    json!({
        "what": caveat.cause.name(),
        "count": caveat.count,
        "first-line": caveat.first_line,
        "text": caveat.to_string(),
    })
}

/// Formats the verdicts as a table, followed by the first violation of each property.
pub(super) fn text(findings: &[Finding]) -> String {
    let mut table = table(["promise", "verdict", "violations"]);
    for finding in findings {
        let count = match finding.violations {
            0 => String::new(),
            count => count.to_string(),
        };
        table.add_row([finding.property.to_string(), name(finding.verdict).into(), count]);
    }
    let why = findings.iter().filter_map(|finding| {
        let what = match finding.verdict {
            Verdict::Refuted => "first violation: ",
            _ => "",
        };
        Some(format!("\n{}: {what}{}\n", finding.property, finding.why.as_ref()?))
    });
    format!("{table}\n{}", why.collect::<String>())
}

fn name(verdict: Verdict) -> &'static str {
    match verdict {
        Verdict::Holds => "holds",
        Verdict::Refuted => "refuted",
        Verdict::Inconclusive => "inconclusive",
        Verdict::NotJudged => "not judged",
    }
}

pub(super) fn as_json(finding: &Finding) -> serde_json::Value {
    json!({
        "property": finding.property.to_string(),
        "verdict": name(finding.verdict),
        "violations": finding.violations,
        "why": finding.why,
    })
}
