//! The page that explains a scenario's verdicts, like `dynamo check --why`. It tries single changes
//! to the scenario, and lists those that reverse a verdict.

use crate::check::{searching, text};
use crate::scenarios::{bounded, run_link};
use crate::{Query, Refusal, Work};
use dynamo_models::check::Check;
use dynamo_models::check::{caveats, settings_line};
use dynamo_models::scenario::{Choice, Scenario};
use dynamo_models::search::Limits;
use dynamo_models::why::Reason;
use maud::{Markup, html};

/// Renders the page with a placeholder for the explanations. The page's script requests them
/// separately (see `reasons`), because they need searches.
pub(crate) fn page(query: &Query) -> Result<Markup, Refusal> {
    Ok(html! {
        h1 { "Why: " (scenario(query)?.title) }
        div data-ask=(query.ask("reasons")) { (searching("Trying each single change.", html! {})) }
        p { a href={ "#" (query.ask("check")) } { "Back to the verdicts" } }
    })
}

pub(crate) fn reasons(query: &Query, work: &mut Work<'_>) -> Result<Markup, Refusal> {
    let scenario = scenario(query)?;
    let report = Check::new(&scenario).limits(work.limits).progress(&mut *work.report).run()?;
    let all = report.why(Limits { states: None, ..work.limits }, &mut |_| (), work.report);
    let verdicts = report.conclusions();
    Ok(html! {
        p { "Checked only: " (settings_line(&scenario)) "; " (report.bounds_of_runs()) "." }
        @for caveat in caveats(&verdicts) { p.small { (caveat) } }
        @for reasons in &all {
            @if let Some(it) = verdicts.iter().find(|it| it.name == reasons.goal) { h2 { (it.answer()) } }
            ul.promises.answers {
                @for reason in &reasons.found {
                    li.asked data-choice=(reason.choice) {
                        p { (reason) }
                        @if let Some(link) = link(query, reason) {
                            p.next { a.go href={ "#" (link) } { "Watch the run" } }
                        }
                    }
                }
            }
            p.small { (reasons) }
        }
    })
}

fn scenario(query: &Query) -> Result<Scenario, Refusal> {
    bounded(Scenario::parse(&text(query)?, "the text")?, query)
}

/// Returns the link to the run that becomes possible with the change that `reason` describes.
/// Returns `None` if the reason has no such run.
fn link(query: &Query, reason: &Reason) -> Option<Query> {
    reason.run.as_ref()?;
    Some(run_link(query).with("with", &reason.choice).with("goal", &reason.goal))
}

/// Returns a variant of `scenario` with the single change `choice`, such as `w=1`. The variant
/// checks only `goal`, which names a property or an entry of `[outcomes]`.
pub(crate) fn neighbour(
    scenario: &Scenario,
    choice: &str,
    goal: &str,
) -> Result<Scenario, Refusal> {
    let mut changed = choice.parse::<Choice>()?.applied_to(scenario)?;
    let line = scenario.outcomes.iter().find(|it| it.name == goal);
    changed.set_outcomes(line.map(|it| (it.outcome.clone(), false)));
    changed.expect = if line.is_some() { Vec::new() } else { vec![(goal.parse()?, None)] };
    changed.ask_openly();
    Ok(changed)
}
