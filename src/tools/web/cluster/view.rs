//! Renders a running cluster: the ring, the nodes, the answers and the statistics. Each part has an
//! id and the attribute `data-part`, so that the page's script can replace just the changed parts.

use super::act::{LOAD, MAX_CHARS};
use super::answers::Answered;
use super::{Flight, NodeState, Snapshot, Watched, numbers};
use crate::Query;
use crate::form::Control::{Choice, Text};
use crate::form::Field;
use dynamo_protocol::ids::Key;
use dynamo_transport::leg::Leg;
use maud::{Markup, html};
use std::f64::consts::TAU;

/// The radius of the circle on which the nodes are drawn.
const RADIUS: f64 = 205.0;
/// The radius of the outer circle, which shows the partitions.
const OUTER: f64 = 245.0;
const MAX_ARCS: usize = 256;

/// Builds the command that performs the action `what` on cluster `id`.
fn act(id: u64, what: &str) -> Query {
    Query::new("!act").with("id", id).with("do", what)
}

/// The whole page of a cluster that has just started.
pub(super) fn page(id: u64, watched: &mut Watched) -> Markup {
    let sight = watched.look();
    let (setup, settings) = (&watched.plan.setup, &watched.plan.setup.cluster);
    html! {
        header {
            h1 { (setup.title) }
            p {
                "Started with " (setup.nodes) " nodes, N=" (settings.n) " R=" (settings.r) " W=" (settings.w) ", " (settings.quorum) " quorums, "
                (if watched.plan.is_real { "real nodes over UDP on this machine" } else { "simulated" }) "."
            }
        }
        div.town data-tick=(Query::new("tick").with("id", id)) {
            div.picture {
                @if let Some(speed) = sight.speed { (clock(id, speed)) }
                svg.ring viewBox="-280 -280 560 560" role="group" aria-label="The ring" {
                    (arcs(&sight))
                    (nodes(id, watched, &sight))
                    (flights(&sight))
                }
                (summary(&sight))
                p.buttons {
                    button type="button" data-do=(act(id, "join")) { "Add a node" }
                    button type="button" data-do=(Query::new("!end").with("id", id)) { "Stop this cluster" }
                }
                details.small {
                    summary { "How to read the ring" }
                    p {
                        "The outer ring is the key space, each partition in the colour of its first owner. The number below a \
                        node counts its copies, the brown one the hints that it keeps for others. After a request, a thick \
                        border marks the owners of its key."
                        @if sight.speed.is_some() { " Dots are messages: blue ones write, green ones read, grey ones answer." }
                    }
                }
            }
            div.side {
                (details(id, watched, &sight))
                (by_hand(id, &sight))
                (answers(id, watched, &sight))
                (load(id))
                (loaded(id, watched, &sight))
            }
        }
    }
}

/// Renders the parts of the cluster's page that may have changed. The ring's partitions and the
/// load statistics are included only if `with_numbers` is true, because they are too slow to redraw
/// on every update.
pub(super) fn parts(id: u64, watched: &mut Watched, with_numbers: bool) -> Markup {
    let sight = watched.look();
    html! {
        svg {
            @if with_numbers { (arcs(&sight)) }
            (nodes(id, watched, &sight))
            (flights(&sight))
        }
        (summary(&sight))
        (details(id, watched, &sight))
        (answers(id, watched, &sight))
        (contacts(&sight))
        @if with_numbers { (loaded(id, watched, &sight)) }
    }
}

fn clock(id: u64, speed: f64) -> Markup {
    let speeds = [
        (0.0, "paused"),
        (0.01, "100 times slower"),
        (0.1, "10 times slower"),
        (1.0, "real time"),
        (10.0, "10 times faster"),
        (1000.0, "as fast as possible"),
    ];
    html! {
        form.clock data-do=(act(id, "speed")) data-at-once {
            label for="speed" { "Time" }
            select #speed name="speed" {
                @for (value, name) in speeds { option value=(value) selected[value == speed] { (name) } }
            }
            button type="button" data-do=(act(id, "step")) { "One event" }
        }
    }
}

/// Returns a point on a circle. `turn` is the angle as a fraction of a full circle, clockwise from
/// the top.
fn point(radius: f64, turn: f64) -> (f64, f64) {
    (radius * (turn * TAU).sin(), -radius * (turn * TAU).cos())
}

/// Draws the ring's partitions, each in the colour of its first owner. If there are more than
/// `MAX_ARCS`, only a sample is drawn.
fn arcs(sight: &Snapshot) -> Markup {
    let all: Vec<_> = sight.ring.iter().flat_map(|ring| ring.ranges()).map(|(_, it)| it).collect();
    let count = all.len().min(MAX_ARCS);
    let arc = |index: usize| {
        let owners = all[index * all.len() / count].primaries();
        let names: Vec<String> = owners.iter().map(ToString::to_string).collect();
        let first = owners.first().map_or(0, |owner| owner.0 as usize);
        let [from, to] = [index, index + 1].map(|edge| edge as f64 / count as f64);
        let to = to - 0.0008_f64.min(0.2 / count as f64);
        let ((ax, ay), (bx, by)) = (point(OUTER, from), point(OUTER, to));
        let large = u8::from(to - from > 0.5);
        let path = format!("M{ax:.1} {ay:.1}A{OUTER} {OUTER} 0 {large} 1 {bx:.1} {by:.1}");
        html! { path.arc style={ "--hue:" (hue(first, sight)) } d=(path) { title { (names.join(", ")) } } }
    };
    html! { g #arcs data-part { @for index in 0..count { (arc(index)) } } }
}

fn hue(node: usize, sight: &Snapshot) -> usize {
    360 * node / sight.nodes.len().max(1)
}

fn place(node: usize, sight: &Snapshot) -> (f64, f64) {
    point(RADIUS, node as f64 / sight.nodes.len() as f64)
}

/// Returns the CSS class and the description of a node's state.
fn state(node: &NodeState) -> (&'static str, &'static str) {
    match node {
        NodeState { is_member: false, .. } => ("outside", "does not take part"),
        NodeState { is_up: false, .. } => ("down", "is down"),
        NodeState { is_paused: true, .. } => ("paused", "is paused"),
        NodeState { is_far: true, .. } => ("far", "is cut off from the others"),
        NodeState { is_refilling: true, .. } => ("refilling", "copies what it has lost"),
        _ => ("up", "is up"),
    }
}

fn nodes(id: u64, watched: &Watched, sight: &Snapshot) -> Markup {
    let radius = (640.0 / sight.nodes.len() as f64).clamp(8.5, 19.0);
    let owners = match (&watched.key, &sight.ring) {
        (Some(key), Some(ring)) => {
            let list = ring.preference_list(&Key::from(key.as_str()));
            list.primaries().iter().map(|node| node.0 as usize).collect()
        }
        _ => Vec::new(),
    };
    html! {
        g #nodes data-part {
            @for (number, node) in sight.nodes.iter().enumerate() {
                @let (x, y) = place(number, sight);
                g.vertex.(state(node).0).chosen[watched.chosen == Some(number)].owner[owners.contains(&number)]
                    tabindex="0" role="button" aria-label={ "n" (number) " " (state(node).1) ", " (node.hints) " hints" }
                    data-node=(number) data-do=(act(id, "choose").with("node", number))
                    transform=(format!("translate({x:.1} {y:.1})")) {
                    circle r=(format!("{radius:.1}")) style={ "--hue:" (hue(number, sight)) } {}
                    text text-anchor="middle" dy="0.35em" { "n" (number) }
                    @if let (true, Some(copies)) = (sight.nodes.len() <= 16, node.copies) {
                        text.load text-anchor="middle" y=(radius + 12.0) { (copies) }
                    }
                    @if node.hints > 0 {
                        g.hints transform=(format!("translate({:.1} {:.1})", radius * 0.9, -radius * 0.9)) {
                            circle r="8" {} text text-anchor="middle" dy="0.35em" { (node.hints) }
                        }
                    }
                }
            }
        }
    }
}

fn flights(sight: &Snapshot) -> Markup {
    let dot = |flight: &Flight| {
        let (from, to) = (place(flight.from as usize, sight), place(flight.to as usize, sight));
        let along = |a: f64, b: f64| format!("{:.1}", a + (b - a) * flight.progress);
        let class = match flight.leg {
            Some(Leg::Write) => "write",
            Some(Leg::Read) => "read",
            Some(Leg::Answer | Leg::Acknowledgement) => "reply",
            None => "ping",
        };
        html! { circle.(class) cx=(along(from.0, to.0)) cy=(along(from.1, to.1)) r="4" {} }
    };
    html! { g #flights data-part { @for flight in &sight.flights { (dot(flight)) } } }
}

fn summary(sight: &Snapshot) -> Markup {
    let hints: usize = sight.nodes.iter().map(|node| node.hints).sum();
    let is_away = |node: &&NodeState| !node.is_up || node.is_paused || node.is_far;
    let away = sight.nodes.iter().filter(is_away).count();
    let (agree, copies) = match sight.agree {
        Some(true) => ("true", "all replicas agree"),
        Some(false) => ("false", "replicas differ, or requests are on their way"),
        None => ("unknown", "nodes that are down cannot be compared"),
    };
    html! {
        p #summary data-part data-hints=(hints) data-agree=(agree) data-away=(away) data-changing=(sight.is_changing) {
            b { (format!("{:.1} s", (sight.now_ms / 100.0).floor() / 10.0)) } " \u{b7} "
            (away) " of " (sight.nodes.len()) " nodes away \u{b7} " (hints) (if hints == 1 { " hint" } else { " hints" }) " \u{b7} "
            (copies)
            @if sight.is_changing { " \u{b7} the members are changing" }
        }
    }
}

/// Renders the details of the selected node, and the buttons that act on it.
fn details(id: u64, watched: &Watched, sight: &Snapshot) -> Markup {
    let chosen = watched.chosen.and_then(|chosen| Some((chosen, sight.nodes.get(chosen)?)));
    let Some((number, node)) = chosen else {
        return html! { section #details.card data-part { p { "Choose a node in the ring to break it or to look into it." } } };
    };
    let suspects: Vec<String> = node.suspects.iter().map(ToString::to_string).collect();
    let is_real = sight.speed.is_none();
    let button = |what: &str, label: &str| {
        html! { button type="button" data-do=(act(id, what).with("node", number)) { (label) } " " }
    };
    html! {
        section #details.card data-part {
            h2 { "n" (number) " " (state(node).1) }
            p {
                @if let Some(copies) = node.copies { (copies) " copies, " }
                (node.hints) " hints for others."
                @if !suspects.is_empty() { " It takes " (suspects.join(", ")) " for failed." }
            }
            p.buttons {
                @if node.is_up {
                    (button("fail", "Kill it"))
                    (button("wipe", "Kill it, delete its disk"))
                    @if node.is_paused { (button("resume", "Go on")) } @else { (button("pause", "Pause")) }
                    @if !is_real {
                        @if node.is_far { (button("rejoin", "Reconnect")) } @else { (button("cut-off", "Cut it off")) }
                    }
                    @if node.is_member { (button("remove", "Remove it from the cluster")) }
                } @else {
                    (button("restart", "Start it again"))
                }
            }
        }
    }
}

/// Renders the menu of nodes that the user can send a request to. The menu grows when a node joins.
fn contacts(sight: &Snapshot) -> Markup {
    html! {
        select #node name="node" data-part {
            @for number in 0..sight.nodes.len() { option value=(number) { "n" (number) } }
        }
    }
}

fn by_hand(id: u64, sight: &Snapshot) -> Markup {
    const OPERATIONS: &[(&str, &str)] = &[("get", ""), ("put", ""), ("delete", "")];
    const FIELDS: &[Field<'_>] = &[
        Field("operation", "Operation", Choice(OPERATIONS), "put"),
        Field("key", "Key", Text(MAX_CHARS), "cart"),
        Field("value", "Value", Text(MAX_CHARS), "apples"),
    ];
    html! {
        form.card novalidate data-do=(act(id, "ask")) {
            h2 { "One request" }
            div.fields.wide {
                @for field in FIELDS { (field.show(field.3)) }
                div.field data-name="node" {
                    label for="node" { "Asked node" }
                    (contacts(sight))
                    p.problem #node-problem {}
                }
            }
            p { label { input type="checkbox" name="replaces" value="on"; " replace what I have read last; without this, the store keeps both values" } }
            button type="submit" { "Send" }
        }
    }
}

/// Renders the latest answers. If the newest answer for a key has siblings, a form lets the user
/// merge them, as with the paper's shopping cart.
fn answers(id: u64, watched: &Watched, sight: &Snapshot) -> Markup {
    let shown = watched.answers.shown();
    let is_newest = |place: usize, answer: &Answered| {
        shown[..place].iter().all(|newer| newer.key != answer.key)
    };
    let merge = |Answered { key, values, node, .. }: &Answered| {
        // Ask the node that has answered the get, or else another one that reaches its peers.
        let is_usable =
            |node: &NodeState| node.is_up && node.is_member && !node.is_paused && !node.is_far;
        let asked = node.filter(|node| sight.nodes.get(*node).is_some_and(is_usable));
        let contact = asked.or_else(|| sight.nodes.iter().position(is_usable)).unwrap_or(0);
        let all = if values.len() == 2 { "both" } else { "all" };
        let query = act(id, "ask").with("operation", "put").with("key", key);
        // Leave the input field empty if a value has control characters or invalid UTF-8. The field
        // cannot hold them, so submitting the form would store a changed value.
        let is_lost = |letter: char| letter.is_control() || letter == char::REPLACEMENT_CHARACTER;
        let both = Some(values.join(", ")).filter(|both| !both.contains(is_lost));
        html! {
            form data-do=(query.with("replaces", "on").with("node", contact)) {
                label {
                    "No write had read another, so the store keeps " (all) ". Write one value for " (all) ": "
                    input name="value" value=[both] maxlength="200";
                }
                " " button type="submit" { "Replace " (all) }
            }
        }
    };
    html! {
        section #replies data-part aria-live="polite" {
            @for (place, answer) in shown.iter().enumerate() {
                p { code { (answer.request) } " \u{2192} " (answer.answer) }
                @if answer.values.len() > 1 && is_newest(place, answer) { (merge(answer)) }
            }
        }
    }
}

fn load(id: u64) -> Markup {
    html! {
        form.card novalidate data-do=(act(id, "load")) {
            h2 { "Many requests" }
            div.fields.wide {
                @for field in &LOAD { (field.show(field.3)) }
            }
            p.small { "The others write. A write is often two requests: the client first reads the key, as for a shopping cart." }
            button type="submit" { "Send them" }
        }
    }
}

fn loaded(id: u64, watched: &Watched, sight: &Snapshot) -> Markup {
    let file = |format: &str| Query::new("requests").with("id", id).with("format", format);
    html! {
        p #load.small data-part data-finished=(sight.finished) data-loaded=(sight.is_loaded) {
            (sight.finished) " requests finished" (if sight.is_loaded { ", more are on their way" } else { "" }) ". "
            @if sight.finished > 0 {
                "Save them as " a href="#" data-save=(file("csv")) download="requests.csv" { "CSV" } " or "
                a href="#" data-save=(file("json")) download="requests.json" { "JSON" } "."
            }
        }
        section #numbers data-part { (numbers::numbers(&watched.plan, sight)) }
    }
}
