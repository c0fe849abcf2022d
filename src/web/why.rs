//! The reasons for the verdicts of a scenario, as `dynamo check --why` prints them.

use crate::check::{searching, text};
use crate::scenarios::bounded;
use crate::{Query, Refusal, Work};
use dynamo_models::check::Check;
use dynamo_models::scenario::Scenario;
use dynamo_models::scenario::internal::ask_openly;
use dynamo_models::search::Limits;
use dynamo_models::why::Reason;
use maud::{Markup, html};

/// The reasons are a placeholder, which the page's script fills in.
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
    Ok(html! {
        @for reasons in &all {
            ul.promises.answers {
                @for reason in &reasons.found {
                    li.asked data-choice=(reason.choice) {
                        p { (reason) }
                        @if let Some(link) = link(&scenario, reason) {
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

/// The address of the run that a removed protection allows.
fn link(scenario: &Scenario, reason: &Reason) -> Option<Query> {
    reason.run.as_ref()?;
    let mut changed = reason.choice.applied_to(scenario).ok()?;
    let line = scenario.outcomes().iter().find(|it| it.name == reason.goal);
    changed.set_outcomes(line.map(|it| (it.outcome.clone(), false)));
    changed.expect = reason.property.iter().map(|it| (*it, None)).collect();
    ask_openly(&mut changed);
    Some(Query::new("run").with("text", changed.to_bare_toml()))
}
