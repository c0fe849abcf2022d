//! Renders a run: a diagram, a description of each step, and each node's copies after each step.
//! The page's script computes nothing; it only shows and hides these parts.

use super::world::{Origin, World, places, written};
use crate::Query;
use crate::museum::consequence;
use dynamo_models::check::with_delays;
use dynamo_models::check::{Caption, outcomes_of, settings_line};
use dynamo_models::cluster_model::{Action, Host, Process, State, Violated};
use dynamo_models::cluster_model::{BEYOND_THE_BOUND, WithinBound};
use dynamo_models::scenario::NodeNumbers;
use dynamo_models::scenario::remark_on_nodes;
use dynamo_models::scenario::{Mechanism, Property};
use dynamo_models::trace::{Row, Step, Trace, svg};
use maud::{Markup, PreEscaped, html};

/// Renders the player for a run. It opens at the step in the query's field `at`, or else at the
/// beginning.
pub(super) fn player(world: &World, run: &Trace, query: &Query) -> Markup {
    let run = &if query.has("unfold") { run.clone().unfolded() } else { run.clone() };
    let (places, count) = (places(run), run.steps.len());
    let folds = Vec::from_iter(run.rows().into_iter().filter(Row::is_folded));
    let link = world.link_to(run, &places);
    let at = query.parsed("at").ok().flatten().unwrap_or(0).min(count);
    let refutes = run.refutes();
    let (kind, heading) = headings(world, run);
    let files = [("json", "trace file"), ("toml", "scenario"), ("svg", "picture"), ("txt", "text")];
    html! {
        article.player data-link=(world.link.ask("here")) data-path=(written(&places))
            data-setup=(run.model.setup().len()) data-whole=(link) {
            header {
                h1 { (heading) }
                div.small.about {
                    span { (kind) } (edit(world))
                    @if !folds.is_empty() { a href={ "#" (link.clone().with("unfold", "on")) } { "Unfold all steps" } }
                    (about(world))
                }
                (caption(world, run))
            }
            (controls(count, at, &link))
            div.stage {
                figure.diagram tabindex="0" { (PreEscaped(svg::played(run))) }
                div.told {
                    ol.story {
                        li data-step="0" { button.jump type="button" { "The beginning." } (nodes(run, &run.initial, &run.initial)) }
                        @for ((number, step), sentence) in (1..).zip(&run.steps).zip(run.story()) {
                            @let fold = folds.iter().find(|it| it.steps.contains(&(number - 1)));
                            @let summary = fold.filter(|it| it.steps.end == number);
                            li data-step=(number) class=[step.action.is_fault().then_some("fault")] data-folded[fold.is_some()] {
                                @if let Some(row) = summary {
                                    p.fold { "Steps " (row.number()) ": " (run.model.labelled(&row.text))
                                        @for (line, _) in &row.events { br; (run.model.labelled(line)) } }
                                }
                                button.jump type="button" { (run.model.labelled(&sentence)) }
                                (truth(run, number, step))
                                (reached(run, number))
                                @for (_, line) in run.marked_steps().filter(|it| it.0 + 1 == number) { p.small { (run.model.labelled(line)) } }
                                (nodes(run, run.before(number - 1), &step.after))
                                (flying(run, number))
                            }
                        }
                    }
                    @if refutes {
                        p.broken.end { b { "This breaks the guarantee" } @if let Some(why) = run.why() { ": " (why) } "." }
                        div data-ask=(link.ask("no-return")) {}
                    }
                    @for claim in outcomes_of(run) {
                        p.end.broken[!claim.is_possible] { b { "This is possible: " } (claim.name) " (expected: " (claim.expected()) ")." }
                    }
                    section #here.card aria-live="polite" {}
                }
            }
            p.small.exports {
                "Save this run as "
                @for (format, name) in files {
                    a href="#" data-save=(link.ask("export").with("format", format)) download={ "run." (format) } { (name) } " "
                }
            }
        }
    }
}

/// Renders the caption of a run: the cluster's settings, the verdict, and an explanation of its
/// cause. Each step that the explanation mentions gets a button that jumps to it.
fn caption(world: &World, run: &Trace) -> Markup {
    html! {
        div.caption {
            p.settings {
                (settings_line(&world.scenario))
                @if let Some(delays) = world.scenario.search.delays { ". Searches cover the runs " (with_delays(delays)) }
            }
            @if let Some(remark) = remark_on_nodes(&world.scenario) { p.settings { (remark) } }
            @if world.scenario.faults.has_effects_of_format_2 {
                p.settings {
                    "This run comes from a trace of format 2, in which faults had other effects. A check today may not find it."
                }
            }
            @if let Some(Caption { answer, cause, steps }) = Caption::of(run, world.outcome) {
                p { b.answer { (answer) } " " span.cause { (cause) } }
                p.buttons {
                    @for (number, action) in steps {
                        button type="button" data-step=(number) title=(action) { "Step " (number) ": " (action) }
                    }
                    button type="button" data-move="last" { "To the end" }
                }
            }
        }
    }
}

fn flying(run: &Trace, number: usize) -> Markup {
    let messages = run.in_flight(number);
    html! { p.small.in-flight { "Messages in flight: " (messages.len()) @for it in messages { " " code { (it) } } } }
}

/// Returns two texts for the top of the player: the kind of run, such as "A run that succeeds", and
/// the run's heading.
fn headings(world: &World, run: &Trace) -> (&'static str, String) {
    let is_reached = |wanted: &Mechanism| run.reaches().iter().any(|(it, _)| it == wanted);
    let is_example = !world.reaches.is_empty() && world.reaches.iter().all(is_reached);
    let is_sound = run.steps.iter().all(|step| step.after.violated == Violated::default());
    match (run.refutes(), is_example) {
        (true, _) => ("A run that breaks a guarantee", world.heading()),
        (false, true) if is_sound => ("A run that succeeds", world.heading()),
        (false, true) => ("A run that reaches its goal, and breaks a guarantee", world.heading()),
        (false, false) => match outcomes_of(run).iter().min_by_key(|it| it.is_possible) {
            Some(claim) if claim.is_possible => ("A run with a possible outcome", world.heading()),
            Some(_) => ("A run with an outcome that should never happen", world.heading()),
            None if is_sound => ("Your own run", "Nothing is broken so far".into()),
            None => ("Your own run", "A guarantee is broken".into()),
        },
    }
}

/// Renders a link to the editor page, which shows the scenario's text and all its verdicts.
pub(super) fn edit(world: &World) -> Markup {
    html! { a href={ "#" (world.editor()) } { "Edit the scenario, and see all verdicts" } }
}

/// Renders where the run's scenario comes from, with a link back to that page.
fn about(world: &World) -> Markup {
    html! {
        @match &world.from {
            Origin::Promise { asked, .. } => {
                p { a href={ "#" (asked) } { "Back to what this cluster guarantees" } }
            }
            Origin::Text | Origin::Suite => {
                @if let Some(note) = &world.scenario.note { details { summary { "Note" } p { (note) } } }
            }
            Origin::Bug { exhibit, .. } => {
                p { "Bug " b { (exhibit.bug) } ", seen in: " (exhibit.source) }
                p { (other_decision(world)) }
            }
        }
    }
}

/// For the scenario of a known bug, renders a switch between the buggy and the fixed protocol.
/// Renders nothing for other scenarios.
pub(super) fn other_decision(world: &World) -> Markup {
    let Origin::Bug { exhibit, is_safe } = &world.from else { return html! {} };
    let changes = exhibit.changes.iter().map(|(key, value)| format!("{key} = {value}"));
    let changes = changes.collect::<Vec<_>>().join(", ");
    let link = |is_safe: bool| {
        let link = Query::new("run").with("bug", &exhibit.bug);
        if is_safe { link.with("decision", "right") } else { link }
    };
    html! {
        span.switch role="group" aria-label="The decision that causes the bug" {
            a href={ "#" (link(false)) } aria-current=[(!is_safe).then_some("true")] { "with the bug: " (changes) }
            a href={ "#" (link(true)) } aria-current=[is_safe.then_some("true")] { "without it" }
        }
    }
}

fn controls(count: usize, at: usize, link: &Query) -> Markup {
    let button = |go: &str, name: &str, sign: &str| {
        html! { button type="button" data-move=(go) aria-label=(name) title=(name) { (sign) } }
    };
    html! {
        div.controls role="group" aria-label="Play the run" {
            (button("first", "To the beginning (Home)", "|\u{25c0}"))
            (button("back", "One step back (left arrow)", "\u{25c0}"))
            (button("play", "Play or pause (space)", "\u{25b6}\u{fe0e} Play"))
            (button("forward", "One step forward (right arrow)", "\u{25b6}"))
            (button("last", "To the end (End)", "\u{25b6}|"))
            input type="range" min="0" max=(count) value=(at) aria-label="Step";
            output { "step " (at) " of " (count) }
            button type="button" data-move="present" aria-pressed="false" title="One step a screen, in large letters (P)" { "Present" }
            button type="button" data-copy=(link) { "Copy link" }
        }
    }
}

/// Renders the guarantees that held before this step and are violated after it.
fn truth(run: &Trace, number: usize, step: &Step) -> Markup {
    let before = run.before(number - 1).violated;
    let asked = run.model.scenario().expect.iter().map(|(property, _)| *property);
    let fresh: Vec<Property> =
        asked.filter(|asked| step.after.violated.has(*asked) && !before.has(*asked)).collect();
    html! { @for property in fresh { p.broken { b { "Broken: " } (consequence(property)) } } }
}

/// Renders the protocol mechanisms, such as a handoff, that first occur in step `number`. Only
/// those that the run is meant to show are listed.
fn reached(run: &Trace, number: usize) -> Markup {
    let here = run.reaches().iter().filter(|(_, step)| step + 1 == number);
    html! {
        @for (mechanism, _) in here { p.kept data-reached=(mechanism) { b { "Reached: " } (mechanism.meaning()) } }
    }
}

/// Renders the copies that each node holds after a step. Copies that the step wrote are
/// highlighted, and copies that it removed are struck out.
fn nodes(run: &Trace, before: &State, after: &State) -> Markup {
    let copies = |host: &Host| run.model.copies_in_words(host);
    let numbers = NodeNumbers::of(run.model.scenario());
    html! {
        dl.nodes {
            @for (number, (old, host)) in before.nodes.iter().zip(&after.nodes).enumerate() {
                @let is_down = matches!(host.process, Process::Down(_));
                @let (old, copies) = (copies(old), copies(host));
                div.node.down[is_down].changed[old != copies] {
                    dt { (numbers.name(number as u64)) @if is_down { " is down" } }
                    @if let Some(stage) = run.model.stage(number, host) { dd.empty { (numbers.named(&stage)) } }
                    @if copies.is_empty() && old.is_empty() { dd.empty { "no copy" } }
                    @for copy in old.iter().filter(|copy| !copies.contains(copy)) { dd { del { (copy) } } }
                    @for copy in &copies {
                        dd { @if old.contains(copy) { (copy) } @else { ins { (copy) } } }
                    }
                }
            }
        }
    }
}

/// Renders the steps that are possible at the end of the run. Each is a link that appends the step
/// to the run.
pub(super) fn choices(world: &World, run: &Trace) -> Markup {
    let (places, actions) = (places(run), run.model.actions(run.last()));
    let mut bound = WithinBound::start(&run.model);
    for step in &run.steps[run.model.setup().len()..] {
        bound = bound.and_then(|it| it.after(&step.action, &step.after));
    }
    let choice = |(index, action): (usize, &Action)| {
        let mut longer = run.clone();
        longer.push(action.clone());
        let sentence = longer.tell(longer.steps.last().expect("the step that was taken"));
        let link = world.link_to(&longer, &[&places[..], &[index]].concat());
        html! {
            li.fault[action.is_fault()] data-place=(index) {
                a href={ "#" (link.with("at", longer.steps.len())) } { (sentence) }
                @if bound.as_ref().is_some_and(|it| it.after(action, longer.last()).is_none()) { (BEYOND_THE_BOUND) }
            }
        }
    };
    html! {
        button.go type="button" data-fill=(world.link_to(run, &places).ask("ahead")) { "What can still go wrong from here?" }
        div {}
        h2 { (if actions.is_empty() { "Nothing more can happen here" } else { "What else can happen here?" }) }
        ul.choices { @for action in actions.iter().enumerate() { (choice(action)) } }
    }
}
