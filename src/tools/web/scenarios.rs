//! Embeds the scenarios of `dynamo check` and of the known bugs (the museum) in the page.

use crate::{Query, Refusal};
use dynamo_models::check::with_delays;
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

/// Whether `name` is the name of a folder (a topic) in the built-in suite of scenarios.
pub(crate) fn is_topic(name: &str) -> bool {
    SCENARIOS.iter().any(|(topic, ..)| *topic == name)
}

/// Returns `scenario` with the bound on delays that the field `delays` of `query` gives. Without
/// that field, the scenario is unchanged.
pub(crate) fn bounded(mut scenario: Scenario, query: &Query) -> Result<Scenario, Refusal> {
    query.parsed("delays")?.map_or(Ok(()), |delays| scenario.set_delays(delays))?;
    Ok(scenario)
}

/// Returns a link to the player for the scenario that `query` names. The link keeps the query's
/// bound on delays, if it has one.
pub(crate) fn run_link(query: &Query) -> Query {
    let fields =
        ["scenario", "text", "delays"].into_iter().filter_map(|it| Some((it, query.get(it)?)));
    fields.fold(Query::new("run"), |link, (field, value)| link.with(field, value))
}

/// Renders three links that repeat the search of `query`, limited to runs with at most 1, 2 or 3
/// delays.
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

/// Returns a link to the shortest run in which these protocol mechanisms occur, in the scenario of
/// `link`.
pub(crate) fn reaching(link: Query, mechanisms: &[Mechanism]) -> Query {
    let names = Vec::from_iter(mechanisms.iter().map(|mechanism| mechanism.name()));
    link.with("reaches", names.join("."))
}
