//! The player: one run of the model, step by step, with all other steps that were possible.
//!
//! | query | its answer |
//! |---|---|
//! | `run` | the run: its diagram, its story, and each node's copies after each step |
//! | `here` | the steps that are possible at one point of the run |
//! | `ahead` | what can still go wrong from there, found by the checker |
//! | `no-return` | the step after which the violation cannot be avoided |
//! | `export` | the run as a file |
//!
//! A link names the run's scenario and its steps (`world.rs`). If the link has no steps, the
//! checker searches for a shortest run that violates the guarantee, or that reaches the mechanisms
//! in the field `reaches`. The command `open` turns a file into such a link.

mod player;
mod switches;
mod world;

pub(crate) use world::fault_names;

use crate::scenarios::{delay_links, reaching};
use crate::{Query, Refusal, Work, check, verdict};
use base64::prelude::{BASE64_STANDARD, Engine as _};
use dynamo_models::analyses::promises::words;
use dynamo_models::check::{Ahead, Conclusion, Finder};
use dynamo_models::scenario::Scenario;
use dynamo_models::trace::{self, Found, Mismatch, Trace, TraceFile, replay_on_core};
use maud::{Markup, html};
use world::{Origin, World, places};

/// Shows a run in the player, or says that no run breaks the guarantee.
pub(crate) fn page(query: &Query, work: &mut Work<'_>) -> Result<Markup, Refusal> {
    let world = World::read(query)?;
    if query.has("steps") {
        return Ok(player::player(&world, &world.replay(query)?, query));
    }
    let (world, found, verdicts) = world.search(work)?;
    let (class, verdict) = match found {
        Found::Trace(run) => return Ok(player::player(&world, &run, query)),
        Found::Inconclusive => ("open", "Unknown: a limit came before all runs were tried."),
        Found::Holds if !world.reaches.is_empty() => {
            ("open", "No run reaches all that is listed here.")
        }
        Found::Holds if verdicts.iter().any(|it| it.is_good() != Some(true)) => {
            ("open", "There is no run to show.")
        }
        Found::Holds => ("holds", "No run breaks it, within the bounds of its scenario."),
    };
    let walk = world.link.clone().with("steps", "");
    let has_example = matches!(world.from, Origin::Suite | Origin::Text)
        && world.reaches.is_empty()
        && !world.scenario.reaches.is_empty();
    let example = reaching(world.link.clone().without(&["property"]), &world.scenario.reaches);
    Ok(html! {
        section.card.verdict.(class) {
            p.eyebrow { (world.scenario.title) }
            h1 { (verdict) }
            (check::list(&verdicts, &world.scenario, &|_| None))
            @if class == "open" && matches!(world.from, Origin::Suite | Origin::Text) { (delay_links(&world.link)) }
            @if let ("open", Origin::Promise { promise, faults, .. }) = (class, &world.from) {
                @let count = faults.iter().map(|(_, times)| times).sum::<u8>().max(1);
                p { "A terminal can search longer: " code {
                    "dynamo promises " (words::flags(&world.link.cluster()?)) " --faults " (count) " --show " (promise) " --timeout 1h"
                } }
            }
            @if let Some(property) = world.property.filter(|_| verdicts.is_empty()) { p { (property.meaning()) } }
            @for mechanism in &world.reaches {
                p {
                    (mechanism.meaning())
                    @if world.reaches.len() > 1 {
                        " " a href={ "#" (reaching(world.link.clone(), &[*mechanism])) } { "Search a run to this alone" }
                    }
                }
            }
            @if has_example { p { a.go href={ "#" (example) } { "Watch a run that succeeds" } } }
            p { a.go href={ "#" (walk) } { "Walk through it yourself" } " " (player::edit(&world)) " " (player::other_decision(&world)) }
        }
    })
}

/// Returns the link that shows the run of `verdict` in the player. `query` must name the scenario
/// that the verdict is about. Returns `None` if the verdict has no run.
pub(crate) fn link(query: &Query, verdict: &Conclusion) -> Option<Query> {
    World::read(query).ok()?.link_of(verdict)
}

/// Renders the steps that are possible at the end of the run in `query`. The page requests this
/// list whenever the user stops at a step.
pub(crate) fn here(query: &Query) -> Result<Markup, Refusal> {
    let world = World::read(query)?;
    Ok(player::choices(&world, &world.replay(query)?))
}

pub(crate) fn no_return(query: &Query) -> Result<Markup, Refusal> {
    let run = World::read(query)?.replay(query)?;
    Ok(match run.point_of_no_return() {
        Some(step) if step < run.steps.len() => html! {
            p.no-return data-mark=(step) {
                "Point of no return: after step " (step) " every run without further faults breaks the guarantee."
            }
        },
        _ => html! {},
    })
}

/// Checks all continuations of the run in `query`, and renders the verdicts. They tell the user
/// what can still go wrong from this point.
pub(crate) fn ahead(query: &Query, work: &mut Work<'_>) -> Result<Markup, Refusal> {
    let world = World::read(query)?;
    let run = world.replay(query)?;
    let Ahead { broken, verdicts, scope } = Ahead::of(&run, Finder::new(work.limits, work.report))?;
    let link = |it: &Conclusion| Some(world.clone().link_of(it)?.with("at", run.steps.len()));
    Ok(html! {
        ul.promises {
            @for property in &broken { (verdict("broken", "Broken already:", html! { (property) ", which demands: " (property.meaning()) }, html! {})) }
        }
        (check::list(&verdicts, &world.scenario, &link))
        p.small { (scope) }
    })
}

/// Returns the run as the text of a file. The field `format` selects `json` (a trace that `dynamo`
/// can replay), `toml` (the editor's text), `svg` or `txt`.
pub(crate) fn export(query: &Query) -> Result<String, Refusal> {
    let world = World::read(query)?;
    let run = world.replay(query)?;
    Ok(match query.get("format") {
        Some("json") => TraceFile::of(&run).to_json(),
        // The user's text lacks the link's `with` and `delays`, so generate the TOML instead.
        Some("toml") if query.has("with") || query.has("delays") => world.scenario.to_bare_toml(),
        Some("toml") => check::text(&world.editor())?,
        Some("svg") => trace::svg::diagram(&run),
        _ => trace::text::text(&run),
    })
}

/// The first bytes of a node's journal file (`dynamo_udp::journal::format::MAGIC`).
const JOURNAL: &str = "dynamo journal";

/// Opens a trace file or a scenario file, and redirects the page to a run. The field `file`
/// has the file's bytes in Base64. A trace comes from
/// `dynamo trace --save` or from the player, and is first replayed on the protocol core. A scenario
/// may come from `dynamo audit --from`; the page then shows a shortest run that violates one of its
/// guarantees.
pub(crate) fn open(query: &Query) -> Result<Markup, Refusal> {
    let missing = if query.has("file") { "The file is empty." } else { "Choose a file." };
    let bytes = BASE64_STANDARD.decode(query.get("file").ok_or_else(|| Refusal::new(missing))?)?;
    if bytes.starts_with(JOURNAL.as_bytes()) {
        return Err(Refusal::new(
            "This is the journal of a node. `dynamo audit JOURNALS --from STEP --key KEY --save FILE` writes what the \
             nodes held at that step: open that file here.",
        ));
    }
    let text = &dynamo_text_files::decode(&bytes)
        .map_err(|why| Refusal::new(format!("This file cannot be read: {why}.")))?;
    let traces = TraceFile::all_in(text);
    if traces.is_err() && !text.trim_start().starts_with('{') {
        // The text is not JSON, so treat it as a scenario. If it cannot be parsed, go to the page
        // `check`, whose scenario editor shows the error.
        let page = if Scenario::parse(text, "this file").is_ok() { "run" } else { "check" };
        return Ok(html! { div data-go=(Query::new(page).with("text", text)) {} });
    }
    let refuse = |why: &dyn std::fmt::Display| {
        Refusal::new(format!(
            "This is not a trace file, or it is damaged: {why}. `dynamo trace NAME --save FILE` writes one."
        ))
    };
    let files = traces.map_err(|error| refuse(&error))?;
    let is_compared = files.iter().all(TraceFile::has_comparable_digests);
    let mut runs = Vec::new();
    for file in files {
        runs.push(match replay_on_core(&file) {
            Ok(run) => run,
            Err(ref mismatch @ Mismatch::OtherVersion { ref stored_steps, .. }) => {
                return Ok(html! { p.refusal { (difference(mismatch)) } pre { (stored_steps) } });
            }
            Err(mismatch) => return Err(Refusal::new(difference(&mismatch))),
        });
    }
    match runs.as_slice() {
        [] => Err(refuse(&"it holds no run")),
        [run] if is_compared => Ok(html! { div data-go=(link_of_saved(run)) {} }),
        _ => Ok(html! {
            div data-page {
                h1 { "This file has " (runs.len()) @if runs.len() == 1 { " run" } @else { " runs" } }
                @if !is_compared { p { (trace::json::DIGESTS_NOT_COMPARED) } }
                ol {
                    @for run in &runs {
                        li { a href={ "#" (link_of_saved(run)) } {
                            (run.model.scenario().title)
                            @if let Some(property) = run.property { ": " (property) }
                        } }
                    }
                }
            }
        }),
    }
}

fn link_of_saved(run: &Trace) -> Query {
    let world = World::of_text(run.model.scenario().clone(), run.property);
    let world = world.reaching(run.reaches().iter().map(|&(mechanism, _)| mechanism).collect());
    world.link_to(run, &places(run))
}

/// Describes, in one sentence, the first difference between a trace file and its replay.
fn difference(mismatch: &Mismatch) -> String {
    match mismatch {
        Mismatch::Digest { step, node, .. } => format!(
            "After step {step}, {node} is in another state than this trace says: the file was changed."
        ),
        other => format!("This trace cannot be replayed: {other}."),
    }
}
