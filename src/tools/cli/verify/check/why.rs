//! `dynamo check --why`: explains the verdicts of one scenario. It prints the changes of a setting
//! or protocol decision that would reverse a verdict.

use super::progress::Meters;
use super::{CheckArgs, commands};
use crate::report::suite::Named;
use crate::verify::columns::hanging;
use crate::verify::say;
use dynamo_models::analyses::brief_ending;
use dynamo_models::check::Report;
use dynamo_models::why::{Reason, Reasons};
use serde_json::Value;
use std::cell::OnceCell;

pub(super) fn check_usage(args: &CheckArgs, scenarios: usize) -> anyhow::Result<()> {
    anyhow::ensure!(
        !args.why || (!args.large.is_asked() && scenarios == 1),
        "--why needs one scenario, in memory: name it, as in `dynamo check hint --why`, or add --n"
    );
    Ok(())
}

/// Searches for the changes that reverse a verdict, and prints each one as soon as it is found. A
/// change that prevents a violation has a cost, such as lower availability. That cost is printed
/// only the first time that the change appears.
pub(super) fn print(args: &CheckArgs, named: &Named, report: &Report) -> anyhow::Result<()> {
    say(if args.search.has_actors() { "\nWhy (by the default encoding):\n" } else { "\nWhy:\n" })?;
    let (meters, failure) = (Meters::new(1), OnceCell::new());
    let meter = meters.start("other choices");
    let mut priced = Vec::new();
    let found = &mut |reason: &Reason| {
        let mut shown = reason.clone();
        if priced.contains(&reason.choice) {
            shown.cost = None;
        } else if reason.cost.is_some() {
            priced.push(reason.choice.clone());
        }
        let mut text = hanging("  ", &shown.to_string()) + "\n";
        if reason.run.is_some() {
            text += &format!("    See the run: {}\n", commands::of_reason(args, named, reason));
        }
        if let Err(error) = meters.hidden(|| say(text)) {
            failure.get_or_init(|| error);
        }
    };
    let all =
        report.why(args.limits(1, 1), found, &mut |it| meter.show(it) && failure.get().is_none());
    meter.finish();
    drop(meters);
    failure.into_inner().map_or(Ok(()), Err)?;
    let ending = if args.verbose {
        all.iter().map(Reasons::to_string).collect()
    } else {
        brief_ending(&all)
    };
    for sentence in ending {
        say(hanging("", &sentence) + "\n")?;
    }
    if let Some(choice) = all.iter().find_map(|it| it.unknown.first()) {
        say(format!("To decide one: {}\n", commands::unlimited_and(&format!("--with {choice}"))))?;
    }
    Ok(())
}

pub(super) fn json(args: &CheckArgs, named: &Named, report: &Report) -> Value {
    let with_commands = |reasons: &Reasons| {
        let mut entry = reasons.json();
        for (index, reason) in reasons.found.iter().enumerate().filter(|it| it.1.run.is_some()) {
            entry["found"][index]["command"] = commands::of_reason(args, named, reason).into();
        }
        entry
    };
    report.why(args.limits(1, 1), &mut |_| (), &mut |_| true).iter().map(with_commands).collect()
}
