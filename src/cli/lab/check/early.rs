//! Prints on standard error what is known before a check ends.

use super::progress::Meters;
use super::{CheckArgs, answer, delays, details};
use crate::lab::columns::paragraph;
use dynamo_lab::report::suite::Named;
use dynamo_models::check::internal::{Interim, with_interim};
use dynamo_models::check::{Check, Method, Verdict};
use std::cell::RefCell;
use std::time::{Duration, Instant};

const GOES_ON: &str = "--quick would end here. The check goes on, and may now run for hours.\n\
    Ctrl-C ends it with all that is known by then.";

/// A check that ends within this time prints only its answer.
const PATIENCE: Duration = Duration::from_secs(3);

/// The early results of one scenario.
pub(super) struct Lines<'a> {
    args: &'a CheckArgs,
    named: &'a Named,
    meters: &'a Meters,
    /// Only a single scenario gets a line for each result.
    is_alone: bool,
    began: Instant,
    held: RefCell<Vec<String>>,
}

impl<'a> Lines<'a> {
    pub(super) fn new(
        (args, named): (&'a CheckArgs, &'a Named),
        meters: &'a Meters,
        scenarios: usize,
    ) -> Lines<'a> {
        Lines {
            args,
            named,
            meters,
            is_alone: scenarios == 1,
            began: Instant::now(),
            held: RefCell::default(),
        }
    }

    pub(super) fn announcing(&'a self, check: Check<'a>) -> Check<'a> {
        if self.args.large.is_silent() {
            return check;
        }
        let check = check
            .early_bounds(|all, cleared| self.add(&format!("{cleared}: {}", delays::names(all))))
            .early_verdicts(|one, method| {
                let verdict = if one.verdict == Verdict::Holds { "holds" } else { "is refuted" };
                self.add(&format!("{} {verdict}{}", one.property, self.how(method)));
            });
        with_interim(check, |interim| match interim {
            Interim::Outcome { name, is_possible, method } => {
                let verdict = if is_possible { "possible" } else { "never" };
                self.add(&format!("{verdict}{}: {name}", self.how(method)));
            }
            Interim::Quick(report) => {
                let answer =
                    answer::text(self.args, &(self.named, report.clone()), self.began.elapsed());
                self.held.take();
                self.meters.hidden(|| crate::tell(format!("\n{answer}\n{GOES_ON}\n")));
            }
        })
    }

    fn how(&self, method: Method) -> String {
        let is_shown = self.args.verbose || method == Method::Bounded;
        if is_shown { format!(", {}", details::place(method)) } else { String::new() }
    }

    fn add(&self, text: &str) {
        if self.is_alone && !self.args.json {
            let time = format!("{:6.1} s  ", self.began.elapsed().as_secs_f64());
            self.held.borrow_mut().push(paragraph(&time, text));
            self.print_if_due();
        }
    }

    pub(super) fn print_if_due(&self) {
        if self.args.verbose || self.args.large.is_asked() || self.began.elapsed() >= PATIENCE {
            for line in self.held.take() {
                self.meters.hidden(|| crate::tell(line));
            }
        }
    }
}
