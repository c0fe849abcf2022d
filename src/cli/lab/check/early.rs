//! Prints on standard error what is known before a check ends.

use super::progress::Meters;
use super::verdicts::{self, place};
use super::{CheckArgs, delays};
use crate::lab::columns::paragraph;
use dynamo_lab::report::suite::Named;
use dynamo_models::check::internal::{Interim, with_interim};
use dynamo_models::check::{Check, Verdict};
use std::time::Instant;

const GOES_ON: &str = "--quick would end here. The check goes on, and may now run for hours.\n\
    Ctrl-C ends it with all that is known by then.";

/// Only a single scenario gets a line for each result.
pub(super) fn announced<'a>(
    check: Check<'a>,
    (args, named): (&'a CheckArgs, &'a Named),
    meters: &'a Meters,
    scenarios: usize,
) -> Check<'a> {
    if args.large.is_silent() {
        return check;
    }
    let (began, tell) = (Instant::now(), |text: String| meters.hidden(|| crate::tell(text)));
    let line = move |text: String| {
        if scenarios == 1 && !args.json {
            tell(paragraph(&format!("{:6.1} s  ", began.elapsed().as_secs_f64()), &text));
        }
    };
    let check = check
        .early_bounds(move |all, cleared| line(format!("{cleared}: {}", delays::names(all))))
        .early_verdicts(move |one, method| {
            let verdict = if one.verdict == Verdict::Holds { "holds" } else { "is refuted" };
            line(format!("{} {verdict}, {}", one.property, place(method)));
        });
    with_interim(check, move |interim| match interim {
        Interim::Outcome { name, is_possible, method } => {
            line(format!(
                "{}, {}: {name}",
                if is_possible { "possible" } else { "never" },
                place(method)
            ));
        }
        Interim::Quick(report) => {
            let answer = verdicts::text(args, &(named, report.clone()), began.elapsed());
            tell(format!("\n{answer}\n{GOES_ON}\n"));
        }
    })
}
