//! Embeds the scenarios of `dynamo check` and of the known bugs (the museum) in the page. Also
//! renders each scenario with its verdicts.

use crate::{Query, Refusal, Work};
use dynamo_models::check::{Judgement, Report, Verdict, check, with_delays};
use dynamo_models::cluster_model::numbers::grouped;
use dynamo_models::scenario::{Exhibit, Mechanism, Museum, Scenario};
use include_dir::{Dir, File, include_dir};
use maud::{Markup, html};
use std::path::Path;
use std::sync::LazyLock;

static SUITE: Dir<'_> = include_dir!("$DYNAMO_MODELS/scenarios");
static EXHIBITS: Dir<'_> = include_dir!("$DYNAMO_MODELS/museum");

pub(crate) static MUSEUM: LazyLock<Museum> = LazyLock::new(|| {
    let mut museum = Museum::default();
    let is_exhibit = |file: &&File<'_>| file.path().extension().is_some_and(|end| end == "toml");
    for file in EXHIBITS.files().filter(is_exhibit) {
        let (text, name) = (file.contents_utf8().unwrap_or_default(), file.path().display());
        museum.add(text, &name.to_string()).expect("the tests read every exhibit");
    }
    museum
});

/// The museum of known bugs.
pub fn museum() -> &'static Museum {
    &MUSEUM
}

/// The files of the default suite, each with its path in the suite's folder.
pub fn suite() -> impl Iterator<Item = (&'static Path, &'static str)> {
    let files = SUITE.dirs().flat_map(Dir::files);
    files.filter_map(|file| Some((file.path(), file.contents_utf8()?)))
}

pub(crate) fn exhibit(bug: &str) -> Result<&'static Exhibit, Refusal> {
    let exhibit = MUSEUM.worlds.iter().find(|exhibit| exhibit.bug == bug);
    exhibit.ok_or_else(|| Refusal::new(format!("The museum has no run of a bug {bug:?}.")))
}

/// All scenarios of the suite: the topic, the name, and the scenario.
static SCENARIOS: LazyLock<Vec<(&str, &str, Scenario)>> = LazyLock::new(|| {
    let read = |topic: &'static Dir<'_>| {
        let folder = topic.path().to_str().unwrap_or_default();
        topic.files().filter_map(move |file| {
            let name = file.path().file_stem()?.to_str()?;
            Some((folder, name, Scenario::parse(file.contents_utf8()?, name).ok()?))
        })
    };
    SUITE.dirs().flat_map(read).collect()
});

pub(crate) fn find(name: &str) -> Result<&'static Scenario, Refusal> {
    let found = SCENARIOS.iter().find(|(_, known, _)| *known == name);
    let found = found.map(|(.., scenario)| scenario);
    found.ok_or_else(|| Refusal::new(format!("There is no scenario called {name:?}.")))
}

/// Applies the field `delays` of `query` to a scenario.
pub(crate) fn bounded(mut scenario: Scenario, query: &Query) -> Result<Scenario, Refusal> {
    query.parsed("delays")?.map_or(Ok(()), |delays| scenario.set_delays(delays))?;
    Ok(scenario)
}

/// The link to the runs of the scenario that `query` names, with its bound on delays.
pub(crate) fn run_link(query: &Query) -> Query {
    let fields = ["scenario", "delays"].into_iter().filter_map(|it| Some((it, query.get(it)?)));
    fields.fold(Query::new("run"), |link, (field, value)| link.with(field, value))
}

/// Renders links that repeat the search of `query` with a bound on delays.
pub(crate) fn delay_links(query: &Query) -> Markup {
    html! {
        p.small {
            "A delay is a late message, or a background round out of turn. Search only the runs "
            @for delays in 1..=3 {
                a href={ "#" (query.clone().with("delays", delays)) } { (with_delays(delays)) }
                (if delays < 3 { ", " } else { "." })
            }
        }
    }
}

pub(crate) fn page() -> Markup {
    html! {
        header {
            h1 { "Every scenario of the suite" }
            p {
                "Each is a small cluster with a few clients and faults. Open one, and the checker explores it while you \
                wait."
            }
        }
        @for scenarios in SCENARIOS.chunk_by(|(one, ..), (other, ..)| one == other) {
            details.card {
                summary { (scenarios[0].0) }
                ul {
                    @for (_, name, scenario) in scenarios {
                        li { a href={ "#" (Query::new("check").with("scenario", name)) } { (scenario.title) } }
                    }
                }
            }
        }
    }
}

/// Renders a scenario's page. The verdicts are a placeholder, which the page's script fills in when
/// the search ends.
pub(crate) fn scenario(query: &Query) -> Result<Markup, Refusal> {
    let scenario = bounded(find(query.get("scenario").unwrap_or_default())?.clone(), query)?;
    Ok(html! {
        header {
            p.eyebrow { "A scenario of the suite" }
            h1 { (scenario.title) }
            @if let Some(note) = &scenario.note { p { (note) } }
        }
        div.waiting data-ask=(query.ask("verdicts")) { "Exploring every order of events." }
        (delay_links(query))
        details.small { summary { "The scenario as a file" } pre { (scenario.to_toml()) } }
    })
}

/// Checks the scenario in `query`, and renders its verdicts and the number of explored states.
pub(crate) fn verdicts(query: &Query, work: &mut Work<'_>) -> Result<Markup, Refusal> {
    let name = query.get("scenario").unwrap_or_default();
    let report = check(&bounded(find(name)?.clone(), query)?, &work.limits.into(), work.report)?;
    let item = |Judgement { property, verdict, .. }: &Judgement| {
        let run = run_link(query).with("property", property);
        let (class, word) = match verdict {
            Verdict::Holds => ("kept", "Holds"),
            Verdict::Refuted(_) => ("broken", "Refuted"),
            Verdict::Inconclusive => ("open", "Unknown"),
        };
        html! {
            li class=(class) data-property=(property) data-verdict=(verdict.name()) {
                @let delays = report.delays(*property).filter(|_| *verdict == Verdict::Holds);
                p { b { (word) @if let Some(it) = delays { " " (with_delays(it)) } } " " (property.meaning()) }
                @if *verdict == Verdict::Inconclusive {
                    @for cleared in report.cleared(*property) { p.small { (cleared) } }
                }
                @if let Verdict::Refuted(actions) = verdict {
                    p.next { a.go href={ "#" (run) } { "Watch the run" } span.effort { (actions.len()) " steps" } }
                }
            }
        }
    };
    let is_topic = SCENARIOS.iter().any(|(topic, ..)| *topic == name);
    Ok(html! {
        div data-states=(report.unique()) {
            ul.promises { @for judgement in &report.judgements { (item(judgement)) } }
            (examples(query, &report))
            p.small {
                (grouped(report.unique())) " states explored just now. "
                @if let Some(limit) = report.limited_by() { "The search was cut short: " (limit) " came first. " }
                "In a terminal: " code { "dynamo check " @if is_topic { (name) "/" } (name)
                    @if let Some(delays) = query.get("delays") { " --delays " (delays) }
                }
            }
        }
    })
}

/// Renders the protocol mechanisms that must occur in some run of a scenario (its *sometimes*
/// properties). If a mechanism occurs, its name links to a shortest run with it.
fn examples(query: &Query, report: &Report) -> Markup {
    let demanded = &report.model.scenario().reaches;
    let link = |mechanisms: &[Mechanism]| reaching(run_link(query), mechanisms);
    let is_reached = |mechanism: &Mechanism| report.reached().any(|it| it == *mechanism);
    let item = |mechanism: &Mechanism| {
        let (class, word) = match (is_reached(mechanism), report.limited_by()) {
            (true, _) => ("kept", "In some run"),
            (false, Some(_)) => ("open", "Unknown"),
            (false, None) => ("broken", "In no run"),
        };
        html! {
            li class=(class) data-mechanism=(mechanism) {
                p { b { (word) } " " (mechanism.meaning()) }
                @if is_reached(mechanism) {
                    p.next { a.go href={ "#" (link(&[*mechanism])) } { "Watch it happen" } }
                }
            }
        }
    };
    html! {
        @if !demanded.is_empty() {
            h2 { "What must happen sometimes" }
            ul.promises { @for mechanism in demanded { (item(mechanism)) } }
        }
        @if demanded.len() > 1 && demanded.iter().all(is_reached) {
            p { a.go href={ "#" (link(demanded)) } { "Search one run with all of these" } }
        }
    }
}

/// Returns a link to the shortest run in which these protocol mechanisms occur, in the scenario of
/// `link`.
pub(crate) fn reaching(link: Query, mechanisms: &[Mechanism]) -> Query {
    let names = Vec::from_iter(mechanisms.iter().map(|mechanism| mechanism.name()));
    link.with("reaches", names.join("."))
}
