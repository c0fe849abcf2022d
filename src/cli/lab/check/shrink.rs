//! Helps the user after a limit has stopped a check. Finds smaller scenarios that can be explored
//! completely, and the parts that make the original scenario large.

use super::{CheckArgs, Interim, commands};
use crate::lab::columns::paragraph;
use crate::lab::is_interrupted;
use dynamo_lab::report::suite::Named;
use dynamo_models::analyses::shrink::{Costly, Keep, Smaller, Tried, shrink};
use dynamo_models::check::internal::with_other_owners;
use dynamo_models::check::{Gap, Judgement, Options, Report, Verdict};
use dynamo_models::cluster_model::numbers::grouped;
use dynamo_models::cluster_model::placements::has_changes;
use dynamo_models::scenario::{Feature, Part, Scenario};
use dynamo_models::search::{Limits, Progress, Stopped};
use indicatif::ProgressBar;
use serde_json::{Value, json};
use std::time::{Duration, Instant};

/// The maximum time spent searching for smaller scenarios.
const LONGEST: Duration = Duration::from_secs(30);
/// The minimum time allowed for finding smaller scenarios, even if the original check was shorter.
const SHORTEST: Duration = Duration::from_secs(2);
/// The time for finding a smaller scenario is divided by this number to give the limit for one
/// candidate. This keeps one large candidate from using up all of that time.
const TRIALS: u32 = 5;
/// The maximum number of scenario parts that the output lists as causes of a large state space.
const TOLD: usize = 3;
/// After this time, a user may well press Ctrl-C.
const LONG_CHECK: Duration = Duration::from_secs(10);

/// Smaller variants of a scenario that can be searched completely. There are at most two: one keeps
/// as many client steps as possible, and the other as many faults and settings as possible.
pub(super) struct Answerable<'a> {
    asked: &'a Scenario,
    /// Whether smaller scenarios were searched for.
    was_searched: bool,
    found: Vec<Smaller>,
    /// See [`Report::extent`].
    extent: Option<(u32, u64)>,
    is_safety_open: bool,
}

/// Returns the part of `--timeout` that the main check may use. The rest is kept for checking
/// smaller scenarios if the main check does not finish. In a change, the bounded searches make
/// better use of the time.
pub(super) fn time_of_the_check(scenario: &Scenario, timeout: Duration) -> Duration {
    timeout - (timeout / if has_changes(scenario) { 20 } else { 5 }).min(LONGEST)
}

/// If a limit has stopped the check, searches for smaller scenarios that can be checked completely.
/// This takes about as long as the check did, and stays within `--timeout`, counted from `began`.
pub(super) fn answerable<'a>(
    args: &CheckArgs,
    named: &'a Named,
    report: &Report,
    began: Instant,
    interim: &Interim,
) -> anyhow::Result<Answerable<'a>> {
    let mut answerable = Answerable {
        extent: report.extent(),
        is_safety_open: report
            .judgements
            .iter()
            .any(|it| it.verdict == Verdict::Inconclusive && !it.property.is_about_continuations()),
        ..Answerable::new(&named.scenario)
    };
    let limited = report.limited_by().is_some_and(|by| by != Stopped::Interrupted.reason());
    if !limited || !applies(args, &named.scenario) {
        if report.limited_by().is_some() {
            answerable.found =
                interim.smaller.lock().expect("no thread panics here").take().unwrap_or_default();
        }
        return Ok(answerable);
    }
    answerable.was_searched = true;
    let left = args.timeout.map_or(LONGEST, |timeout| timeout.saturating_sub(began.elapsed()));
    let left = left.min(LONGEST);
    let time = report.elapsed().max(SHORTEST).min(left) / 2;
    // The first candidate is the smallest, and nothing is suggested if it fails. If a limit on states
    // ends it anyway, it gets all the time, so that a busy machine makes a suggestion too.
    let first_time = (report.limited_by() == Some(Stopped::States.reason())).then_some(left);
    answerable.search(args, [left, time], first_time)?;
    Ok(answerable)
}

fn applies(args: &CheckArgs, scenario: &Scenario) -> bool {
    scenario.outcomes().is_empty() && args.checkpoint.is_none()
}

/// Ctrl-C leaves no time for a search. So a long check without a limit makes one on its way.
pub(super) fn prepare_for_interruption(
    args: &CheckArgs,
    scenario: &Scenario,
    began: Instant,
    interim: &Interim,
) {
    let has_limit = args.timeout.is_some() || args.max_states.is_some();
    if has_limit || began.elapsed() < LONG_CHECK || !applies(args, scenario) {
        return;
    }
    interim.smaller.lock().expect("no thread panics here").get_or_insert_with(|| {
        let mut answerable = Answerable::new(scenario);
        // An error only costs the suggestion.
        _ = answerable.search(args, [SHORTEST, SHORTEST / 2], Some(SHORTEST));
        answerable.found
    });
}

impl<'a> Answerable<'a> {
    fn new(asked: &'a Scenario) -> Answerable<'a> {
        Answerable {
            asked,
            was_searched: false,
            found: Vec::new(),
            extent: None,
            is_safety_open: false,
        }
    }

    /// Takes at most `left` in all, `time` for each of the two variants, and `first_time` for the smallest scenario.
    fn search(
        &mut self,
        args: &CheckArgs,
        [left, time]: [Duration; 2],
        mut first_time: Option<Duration>,
    ) -> anyhow::Result<()> {
        let spinner = ProgressBar::new_spinner();
        let end = Instant::now() + left;
        for keep in [Keep::Steps, Keep::Features] {
            let end = end.min(Instant::now() + time);
            let mut explore = |scenario: &Scenario| {
                let share = end.saturating_duration_since(Instant::now()).min(time / TRIALS);
                let left = first_time.take().unwrap_or(share);
                if left.is_zero() || is_interrupted() {
                    return Ok(Tried::TimeIsUp);
                }
                let limits = Limits { time: Some(left), ..args.limits(1, 1) };
                let show = |progress: &Progress| {
                    let states = grouped(progress.unique);
                    spinner
                        .set_message(format!("looking for what makes it large: {states} states"));
                    spinner.tick();
                    !is_interrupted()
                };
                let how = Options { limits, ..args.options() };
                let check = with_other_owners(args.search.check(scenario, &how), false);
                let smaller = check.progress(show).run()?;
                anyhow::Ok(match smaller.limited_by() {
                    None => Tried::Done(Box::new(smaller)),
                    Some(_) if is_interrupted() => Tried::TimeIsUp,
                    Some(_) => Tried::TooLarge(smaller.unique()),
                })
            };
            let found = shrink(self.asked, keep, &mut explore)?;
            let is_new = |new: &Smaller| {
                let mut known = self.found.iter();
                !known.any(|old| self.without(old) == self.without(new))
            };
            let found = found.filter(|new| is_new(new) && !new.left_out.is_empty());
            self.found.extend(found);
        }
        spinner.finish_and_clear();
        Ok(())
    }

    /// The result as text; empty if the check has decided everything.
    pub(super) fn text(&self) -> String {
        let extent = self.extent.filter(|(depth, _)| self.is_safety_open && *depth > 0);
        let mut text = extent.map(|it| how_far(it, self.asked)).unwrap_or_default();
        if self.found.is_empty() {
            let none = "No smaller scenario with the same faults and changes was decided in the time that was \
                        left. Try fewer clients, steps or nodes, or give more time with --timeout.";
            text.extend(self.was_searched.then(|| format!("\n{}\n", paragraph("", none))));
            return text;
        }
        text += "\n";
        if !self.costly().is_empty() {
            text += "What multiplies the states, measured on smaller scenarios:\n";
        }
        for costly in self.costly().iter().take(TOLD) {
            let (before, after) = costly.grew.unwrap_or_default();
            let [before, after] = [before, after].map(grouped);
            text += &format!(
                "  {:12} {:.0} times as many: {after} instead of {before}{}\n",
                costly.part,
                costly.factor(),
                if costly.part == Part::Feature(Feature::AnyContact) {
                    " (clients may ask any node)"
                } else {
                    ""
                }
            );
        }
        text += "What can be explored completely:\n";
        for smaller in &self.found {
            let report = &smaller.report;
            let (states, seconds) = (grouped(report.unique()), report.elapsed().as_secs_f64());
            let without = names(&self.without(smaller));
            let is_refuted = |it: &&Judgement| matches!(it.verdict, Verdict::Refuted(_));
            let refuted = report.judgements.iter().filter(is_refuted);
            let refuted: Vec<_> = refuted.map(|judgement| judgement.property).collect();
            let asked = report.judgements.iter().map(|it| it.property);
            let empty = Vec::from_iter(asked.filter(|it| report.missing_premise(*it).is_some()));
            let verdicts = match refuted.is_empty() {
                true if !empty.is_empty() => {
                    format!("everything holds, but nothing there can break {}", names(&empty))
                }
                true => "everything holds".into(),
                false => format!("refuted: {}", names(&refuted)),
            };
            let line = format!("{without}: {states} states in {seconds:.1} s, {verdicts}");
            text += &format!("{}\n", paragraph("  without ", &line));
            text += &format!("    {}\n", self.command(smaller));
        }
        text
    }

    /// The result for `--json`.
    pub(super) fn json(&self) -> Value {
        let costly = |costly: &Costly| {
            let (before, after) = costly.grew.unzip();
            json!({ "part": costly.part.to_string(), "without": before, "with": after })
        };
        let property =
            |it: &Judgement| json!({ "name": it.property, "verdict": it.verdict.name() });
        let smaller = |smaller: &Smaller| {
            let Smaller { report, .. } = smaller;
            let without = self.without(smaller).iter().map(Part::to_string).collect::<Vec<_>>();
            json!({
                "without": without,
                "unique": report.unique(),
                "seconds": report.elapsed().as_secs_f64(),
                "properties": report.judgements.iter().map(property).collect::<Vec<_>>(),
                "command": self.command(smaller),
            })
        };
        json!({
            "searched": self.extent.map(|(depth, steps)| json!({ "depth": depth, "random-steps": steps })),
            "multiplies-states": self.costly().iter().map(costly).collect::<Vec<_>>(),
            "can-be-explored": self.found.iter().map(smaller).collect::<Vec<_>>(),
        })
    }

    /// Returns the parts that make the scenario large, starting with the part that increases the
    /// state count by the largest factor. Includes only omitted parts whose factor was measured,
    /// and does not round to 1.
    fn costly(&self) -> Vec<Costly> {
        let left_out = self.found.iter().flat_map(|smaller| &smaller.left_out);
        let mut costly: Vec<Costly> =
            left_out.filter(|it| it.grew.is_some() && it.factor() >= 1.5).copied().collect();
        costly.sort_by(|a, b| b.factor().total_cmp(&a.factor()).then(a.part.cmp(&b.part)));
        let mut told = Vec::new();
        costly.retain(|it| {
            !told.contains(&it.part) && {
                told.push(it.part);
                true
            }
        });
        costly
    }

    /// Returns the parts of the scenario that `smaller` omits, as arguments for `--without`. Later
    /// steps and clients come first, because removing one renumbers those after it.
    fn without(&self, smaller: &Smaller) -> Vec<Part> {
        let is_out = |part| smaller.left_out.iter().any(|costly| costly.part == part);
        let left_out = smaller.left_out.iter().map(|costly| costly.part);
        let mut parts: Vec<Part> = left_out.filter(|part| !part.is_of_script()).collect();
        parts.sort();
        for (client, steps) in self.asked.clients.iter().enumerate().rev() {
            let client = client as u8;
            let steps = (0..steps.len() as u8).map(|index| Part::Step(client, index));
            match steps.clone().all(is_out) {
                true => parts.push(Part::Client(client)),
                false => parts.extend(steps.rev().filter(|&step| is_out(step))),
            }
        }
        parts
    }

    /// The command that checks the smaller scenario.
    fn command(&self, smaller: &Smaller) -> String {
        let parts = names(&self.without(smaller)).replace(' ', "");
        commands::this_and(&format!("--without {parts}"))
    }
}

fn how_far((depth, walked): (u32, u64), scenario: &Scenario) -> String {
    let has_gap = Gap::of(scenario).any(|it| it == Gap::Heartbeats);
    let gap = if has_gap { " without heartbeats" } else { "" };
    let walks = match walked {
        0 => String::new(),
        _ => format!(", nor in {} steps of random runs", grouped(walked)),
    };
    let text = format!(
        "The inconclusive safety properties have no violation in any run of the model of up to {depth} steps{gap}{walks}."
    );
    format!("\n{}\n", paragraph("", &text))
}

fn names(things: &[impl ToString]) -> String {
    things.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ")
}
