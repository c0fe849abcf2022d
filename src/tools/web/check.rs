//! The editor page, which shows a scenario's text beside its verdicts. When the user edits the
//! text, the page's URL stores the new text.
//!
//! The engine gives only one answer to each query. So the page asks for the verdicts in rounds,
//! each of which searches more states than the last. A verdict that is found quickly is then shown
//! without waiting for the slow ones.

use crate::scenarios::{bounded, delay_links, find, is_topic, reaching, run_link, suite};
use crate::{Query, Refusal, Work, homework, run};
use dynamo_models::check::{Check, Outcome, Report, Status, with_delays};
use dynamo_models::check::{Conclusion, Finder, caveats, method_line, settings_line};
use dynamo_models::cluster_model::numbers::{counted, grouped};
use dynamo_models::scenario::{Scenario, ScenarioError};
use dynamo_models::search::Progress;
use maud::{Markup, html};

/// The number of states after which the first round of the search is interrupted.
const FIRST_STATES: u64 = 10_000;
/// The factor by which the number of states grows from one round to the next. Each round searches
/// from the beginning again.
const GROWTH: u64 = 4;

/// Returns the scenario text that the editor shows: the field `text` of `query`, or else the text
/// of the built-in scenario that its field `scenario` names.
pub(crate) fn text(query: &Query) -> Result<String, Refusal> {
    if query.has("text") {
        return Ok(query.get("text").unwrap_or_default().into());
    }
    let name = query.get("scenario").unwrap_or_default();
    match suite().find(|(path, _)| path.file_stem().is_some_and(|it| it == name)) {
        Some((_, text)) => Ok(text.into()),
        None => Ok(find(name)?.to_toml()),
    }
}

/// Renders the editor page. In place of the verdicts it has a placeholder, for which the page's
/// script requests the content separately.
pub(crate) fn page(query: &Query) -> Result<Markup, Refusal> {
    let query = &if query.has("scenario") || query.has("text") {
        query.ask("check")
    } else {
        query.ask("check").with("text", homework::FIRST_TEXT)
    };
    let text = text(query)?;
    let result = match Scenario::parse(&text, "the text") {
        Err(error) => mistake(&text, &error),
        Ok(scenario) => html! {
            h1 { (scenario.title) }
            div data-ask=(query.ask("verdicts").with("states", FIRST_STATES)) {
                (searching("Searching the orders of events.", html! {}))
            }
            @if let Some(note) = &scenario.note { p { (note) } }
            @if let Some(delays) = query.parsed("delays")? {
                p.small {
                    "Searches cover the runs " (with_delays(delays)) ". "
                    a href={ "#" (query.clone().without(&["delays"])) } { "Remove this bound" }
                }
            }
            (delay_links(query))
        },
    };
    Ok(html! {
        div.stage {
            form.editor data-live="check" {
                (homework::choices(query, &text))
                div.sheet {
                    pre.lines aria-hidden="true" {}
                    // An HTML parser drops the first line break in a `textarea`. Add one, so that a
                    // text that starts with an empty line keeps it.
                    textarea #text name="text" spellcheck="false" wrap="off" { "\n" (text) }
                }
                label.small for="text" { "Edit the scenario, and it is checked again. The address has your text." }
                @if let Some(delays) = query.get("delays") { input type="hidden" name="delays" value=(delays); }
            }
            div #checked data-part aria-live="polite" { (result) }
        }
    })
}

/// Renders the `status` of a running search, with a Stop button. If the user presses the button,
/// the page shows `known`, the results so far.
pub(crate) fn searching(status: &str, known: Markup) -> Markup {
    html! {
        p.searching { button type="button" data-stop { "Stop" } " " span.waiting { (status) } }
        template { p.stopped { "Stopped." } (known) }
    }
}

fn mistake(text: &str, error: &ScenarioError) -> Markup {
    let line = error.line.and_then(|number| text.lines().nth(number.checked_sub(1)?));
    html! {
        p.refusal role="alert" {
            @if let Some(number) = error.line { "Line " (number) ": " }
            (error.message) ": " (error.help) "."
        }
        @if let Some(line) = line { pre { (line) } }
    }
}

/// Checks the scenario of `query`, and renders its verdicts. If the query has the field `states`,
/// the search is interrupted after that many states. The result then shows the verdicts so far, and
/// makes the page request the next round with more states.
pub(crate) fn verdicts(query: &Query, work: &mut Work<'_>) -> Result<Markup, Refusal> {
    let scenario = bounded(Scenario::parse(&text(query)?, "the text")?, query)?;
    let (round, mut is_cut) = (query.parsed::<u64>("states")?, false);
    // End the round through the progress callback, not through a limit on states. A limit would
    // change which searches the checker chooses, so the last round could find different runs than
    // `dynamo check`.
    let mut goes_on = |progress: &Progress| {
        is_cut |= round.is_some_and(|states| progress.unique > states);
        (work.report)(progress) && !is_cut
    };
    let report = Check::new(&scenario).limits(work.limits).progress(&mut goes_on).run()?;
    let (mut all, mut finder) =
        (report.conclusions(), Finder::new(report.limits_left(), &mut goes_on));
    for mechanism in &scenario.reaches {
        if all.iter().all(|it| it.mechanisms() != [*mechanism]) {
            finder.example(&scenario, &[*mechanism])?;
        }
    }
    all.extend(finder.conclusions());
    all.sort_by_key(|it| {
        (it.outcome != Outcome::Different, !it.mechanisms().is_empty(), it.run.is_none())
    });
    let known = result(query, &scenario, &report, &all);
    let Some(states) = round.filter(|_| is_cut) else { return Ok(known) };
    let (open, decided): (Vec<_>, Vec<_>) =
        all.into_iter().partition(|it| it.status == Status::Inconclusive);
    let (asked, unique) =
        (counted(open.len() + decided.len(), "verdict"), grouped(report.unique()));
    Ok(html! {
        div data-ask=(query.clone().with("states", states.max(1).saturating_mul(GROWTH))) {
            (searching(&format!("{} of {asked} open after {unique} states.", open.len()), known))
            (list(&decided, &scenario, &|it| link(query, it)))
            @for it in &open { p.waiting { (it.name) ": open" @if let Some(far) = &it.searched { ", " (far) } } }
        }
    })
}

/// Returns the link to the page that shows the counterexample or example run of `verdict`.
fn link(query: &Query, verdict: &Conclusion) -> Option<Query> {
    match &verdict.mechanisms()[..] {
        [] => run::link(&run_link(query), verdict),
        mechanisms => Some(reaching(run_link(query), mechanisms)),
    }
}

fn result(query: &Query, scenario: &Scenario, report: &Report, all: &[Conclusion]) -> Markup {
    let unexpected = Vec::from_iter(
        all.iter().filter(|it| it.outcome == Outcome::Different).map(|it| it.name.as_str()),
    );
    let reaches_all =
        all.iter().all(|it| it.mechanisms().is_empty() || it.status == Status::Reached);
    html! {
        div data-states=(report.unique()) {
            (list(all, scenario, &|it| link(query, it)))
            @if !unexpected.is_empty() { p { b { "Not as the scenario expects: " } (unexpected.join("; ")) } }
            @if scenario.reaches.len() > 1 && reaches_all {
                p { a.go href={ "#" (reaching(run_link(query), &scenario.reaches)) } { "Search one run that reaches all of these" } }
            }
            p { a href={ "#" (run_link(query).ask("why")) } { "Why? Try each single change" } }
            p.small {
                "Checked only: " (settings_line(scenario)) "; " (report.bounds_of_runs()) ". "
                (method_line(report)) " "
                @if let Some(name) = query.get("scenario") {
                    "In a terminal: " code { "dynamo check " @if is_topic(name) { (name) "/" } (name)
                        @if let Some(delays) = query.get("delays") { " --delays " (delays) }
                    }
                }
            }
        }
    }
}

/// Renders a list of verdicts, followed by their caveats. `link` returns the link to the run that
/// belongs to a verdict.
pub(crate) fn list(
    all: &[Conclusion],
    scenario: &Scenario,
    link: &dyn Fn(&Conclusion) -> Option<Query>,
) -> Markup {
    let class = |it: &Conclusion| match it.is_good() {
        // Use a neutral style if the user only asked whether an outcome is possible. Neither answer
        // is good or bad then.
        Some(_) if it.is_question_of(scenario) && it.property().is_none() => "asked",
        Some(true) => "kept",
        Some(false) => "broken",
        None => "open",
    };
    html! {
        ul.promises.answers {
            @for it in all {
                li class=(class(it)) title=(it.meaning()) data-property=[it.property()] data-mechanism=[it.mechanisms().first()]
                    data-goal=(it.name) data-verdict=(it.word()) {
                    p { b { (it.answer()) } }
                    @if !it.mechanisms().is_empty() { p { (it.meaning()) } }
                    @if let Some(cause) = it.cause() { p { (cause) } }
                    @if let Some((run, link)) = it.run.as_ref().zip(link(it)) {
                        p.next {
                            a.go href={ "#" (link) } data-steps=(run.steps.len() - run.model.setup().len()) { "Watch the run" }
                            span.effort { (it.heading()) }
                        }
                    }
                }
            }
        }
        @for caveat in caveats(all) { p.small { (caveat) } }
    }
}
