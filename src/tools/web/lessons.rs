//! The page's lessons and exercises. In a lesson, the user breaks a guarantee and then restores it.
//! In an exercise, the user finds the cheapest settings that keep some guarantees. The checker
//! tests the user's settings with every single fault and every order of events. The texts and tasks
//! are in `lessons.toml`.

use crate::form::{Control, Field, setting};
use crate::promises::{covered, item};
use crate::scenarios::{exhibit, find};
use crate::{Query, Refusal, Work};
use dynamo_models::analyses::promises::words::Answer;
use dynamo_models::analyses::promises::{Promise, table};
use dynamo_models::check::{self, Check};
use dynamo_models::cluster_model::numbers::grouped;
use dynamo_models::scenario::{Cluster, Merge, Property, ReadRepair};
use maud::{Markup, html};
use serde::Deserialize;
use std::sync::LazyLock;

#[derive(Deserialize)]
struct Course {
    lesson: Vec<Lesson>,
    exercise: Vec<Lesson>,
}

#[derive(Deserialize)]
struct Lesson {
    title: String,
    text: String,
    fields: Vec<String>,
    begin: String,
    task: Vec<Task>,
}

#[derive(Deserialize)]
struct Task {
    what: String,
    goal: Goal,
    seen: String,
}

#[derive(Deserialize)]
#[serde(rename_all = "kebab-case")]
enum Goal {
    Break(Promise, u8),
    Keep(Vec<Promise>),
    KeepCheaply(Vec<Promise>),
    Returns(bool),
    Resurfaces(bool),
}

static COURSE: LazyLock<Course> = LazyLock::new(|| {
    toml::from_str(include_str!("lessons.toml")).expect("the tests read every lesson")
});

/// The name of the form field in the lesson about deletes.
const DELETE: &str = "a-delete-leaves";

/// The choices in the lesson about deletes, as (form value, description, (bug id, is fixed)). Each
/// choice runs the scenario of a known bug from the museum, either with the bug or with its fix.
const DELETES: [(&str, &str, (&str, bool)); 3] = [
    ("nothing", "Each replica removes its copy", ("B11", false)),
    ("tombstone-for-a-time", "Each replica removes the tombstone when it likes", ("B4", false)),
    ("tombstone", "The tombstone stays until every replica has it", ("B4", true)),
];

/// The name of the form field in the lesson about carts. Its values are the names of [`Merge`].
const MERGE: &str = "clients-merge-by";
/// The way of merging conflicting shopping carts that the form preselects in the lesson about
/// carts. It must not be the answer to the lesson's first task, or the user would have nothing to
/// solve.
const FIRST_MERGE: Merge = Merge::ObservedRemove;

/// Returns the cost that exercises ask the user to minimise: R + W, plus 1 if read repair is
/// blocking.
fn cost(r: u8, w: u8, read_repair: ReadRepair) -> u8 {
    r + w + u8::from(read_repair == ReadRepair::Blocking)
}

fn all() -> impl Iterator<Item = &'static Lesson> {
    COURSE.lesson.iter().chain(&COURSE.exercise)
}

fn link(number: usize) -> Query {
    Query::new("lesson").with("number", number)
}

pub(crate) fn list() -> Markup {
    let items = |from: usize, lessons: &[Lesson]| {
        html! { @for (number, lesson) in (from..).zip(lessons) {
            li { a href={ "#" (link(number)) } { (lesson.title) } }
        } }
    };
    html! {
        header {
            h1 { "Break it, then mend it" }
            p { "In each lesson you choose settings, and the checker tries every order of events and every single fault." }
        }
        ol.lessons { (items(1, &COURSE.lesson)) }
        h2 { "Exercises" }
        p { "Keep a guarantee at the least cost. The cost is the number of copies that a read and a write wait for, and one more if a read \
            waits until other copies are repaired." }
        ul.lessons { (items(1 + COURSE.lesson.len(), &COURSE.exercise)) }
    }
}

/// Finds the lesson that a query names. Returns (lesson number, lesson, task number).
fn asked(query: &Query) -> Result<(usize, &'static Lesson, usize), Refusal> {
    let number: usize = query.parsed("number")?.unwrap_or(1);
    let lesson = number.checked_sub(1).and_then(|place| all().nth(place));
    let lesson = lesson.ok_or_else(|| Refusal::new("There is no such lesson."))?;
    Ok((number, lesson, query.parsed("task")?.unwrap_or(1).clamp(1, lesson.task.len())))
}

/// Renders one task of a lesson, with the settings that the user has chosen.
pub(crate) fn lesson(query: &Query) -> Result<Markup, Refusal> {
    let (number, lesson, task) = asked(query)?;
    let cluster = lesson.cluster(query);
    let shown = cluster.clone().or_else(|_| lesson.cluster(&Query::default()))?;
    let leaves = query.get(DELETE).unwrap_or("tombstone");
    let merge = query.get(MERGE).unwrap_or(FIRST_MERGE.name());
    let deletes = DELETES.map(|(value, about, _)| (value, about));
    Ok(html! {
        header {
            p.eyebrow { a href="#lessons" { "All lessons" } }
            h1 { (lesson.title) }
            @for text in lesson.text.split("\n\n") { p { (text) } }
        }
        div.beside {
            form.card data-live="lesson" aria-label="Your settings" {
                input type="hidden" name="number" value=(number);
                input type="hidden" name="task" value=(task);
                div.fields { @for key in &lesson.fields {
                    @if key == DELETE { (Field(DELETE, "A delete leaves", Control::Choice(&deletes), "").show(leaves)) }
                    @else if key == MERGE { (Field(MERGE, "Clients merge by", Control::Choice(Merge::NAMES), "").show(merge)) }
                    @else { (setting(key, &shown, query)) }
                } }
            }
            div #answers data-part aria-live="polite" {
                h2 { "Task " (task) " of " (lesson.task.len()) }
                p { b { (lesson.task[task - 1].what) } }
                @match cluster {
                    Ok(_) => div.waiting data-ask=(query.ask("judge").with("number", number).with("task", task)) {
                        "Trying every order of events."
                    },
                    Err(refusal) => (crate::refused(&refusal)),
                }
            }
        }
    })
}

/// The result of checking a lesson's task, as (the task is solved, the settings work but cost too
/// much, the checker's findings as HTML).
type Judged = (bool, bool, Markup);

/// Checks whether the user's settings solve the task, and renders the result.
pub(crate) fn judge(query: &Query, work: &mut Work<'_>) -> Result<Markup, Refusal> {
    let (number, lesson, place) = asked(query)?;
    let task = &lesson.task[place - 1];
    let cluster = || lesson.cluster(query);
    let (is_done, is_too_dear, findings) = match &task.goal {
        Goal::Break(promise, most) => promised(&cluster()?, &[*promise], *most, false, None, work)?,
        Goal::Keep(promises) => promised(&cluster()?, promises, 1, true, None, work)?,
        Goal::KeepCheaply(promises) => {
            promised(&cluster()?, promises, 1, true, least(promises), work)?
        }
        Goal::Returns(wanted) => deleted(query, *wanted, work)?,
        Goal::Resurfaces(wanted) => shopped(query, *wanted, work)?,
    };
    let next = if place < lesson.task.len() {
        Some((query.ask("lesson").with("task", place + 1), "Next task"))
    } else {
        all().nth(number).map(|next| (link(number + 1), next.title.as_str()))
    };
    Ok(html! {
        div.task.done[is_done] data-done=(is_done) {
            (findings)
            @if is_done {
                p.seen { b { "Done. " } (task.seen) }
                p {
                    @if let Some((link, name)) = next { a.go href={ "#" (link) } { (name) } }
                    @else { a.go href="#lessons" { "That was the last one. All lessons" } }
                }
            } @else if is_too_dear { p { "The guarantee holds, but there are cheaper settings." } }
            @else { p { "Not yet. Change the settings." } }
        }
    })
}

/// Checks the user's settings against `promises`, with at most `most` faults. If `wanted` is true,
/// the task is solved when all guarantees hold. Otherwise it is solved when one is violated. If
/// `least` is given, the cost of the settings must not exceed it.
fn promised(
    cluster: &Cluster,
    promises: &[Promise],
    most: u8,
    wanted: bool,
    least: Option<u8>,
    work: &mut Work<'_>,
) -> Result<Judged, Refusal> {
    let mut find = |promise| Answer::find(cluster, promise, most, work.limits, work.report);
    let answers: Vec<Answer> = promises.iter().map(|it| find(*it)).collect::<Result<_, _>>()?;
    let is_reached = if wanted {
        answers.iter().all(|answer| answer.holds() == Some(true))
    } else {
        answers.iter().any(|answer| answer.holds() == Some(false))
    };
    let cost = cost(cluster.r, cluster.w, cluster.read_repair);
    let findings = html! {
        ul.promises { @for answer in &answers { (item(&Query::default(), cluster, answer, &[])) } }
        @if least.is_some() { p { "The cost of your settings: " (cost) "." } }
        (covered(most, html! {}))
    };
    let is_cheap = least.is_none_or(|least| cost <= least);
    Ok((is_reached && is_cheap, is_reached && !is_cheap, findings))
}

/// Checks the user's choice in the lesson about deletes, by searching the scenario of a known bug.
fn deleted(query: &Query, wanted: bool, work: &mut Work<'_>) -> Result<Judged, Refusal> {
    let chosen = query.get(DELETE).unwrap_or("tombstone");
    let known = DELETES.iter().find(|(value, ..)| *value == chosen);
    let (_, about, (bug, is_safe)) =
        known.ok_or_else(|| Refusal::of(DELETE, "There is no such choice."))?;
    let exhibit = exhibit(bug)?;
    let world = if *is_safe { &exhibit.safe } else { &exhibit.broken };
    let report = Check::new(world).limits(work.limits).progress(&mut *work.report).run()?;
    let (returns, class, told) = match report.properties()[0].status {
        check::Status::Refuted => (Some(true), "broken", "A deleted value can come back."),
        check::Status::Holds => (Some(false), "kept", "No run brings a deleted value back."),
        _ => (None, "", "A limit came before an answer."),
    };
    let next = html! {
        p.next {
            @if returns == Some(true) {
                a.go href={ "#" (Query::new("run").with("bug", bug)) } { "Watch it happen" }
            }
            span.effort { (grouped(report.unique())) " states" }
        }
    };
    let text = format!("{about}. {told}");
    let findings = html! { ul.promises { li class=(class) { p { (text) } (next) } } };
    Ok((returns == Some(wanted), false, findings))
}

/// Checks the user's choice in the lesson about shopping carts. The suite has one scenario for each
/// way to merge carts, and this function searches the chosen one.
fn shopped(query: &Query, wanted: bool, work: &mut Work<'_>) -> Result<Judged, Refusal> {
    let merge = query.get(MERGE).map_or(Ok(FIRST_MERGE), str::parse);
    let merge = merge.map_err(|_| Refusal::of(MERGE, "There is no such choice."))?;
    let name = format!("cart-{merge}");
    let report = Check::new(find(&name)?).limits(work.limits).progress(&mut *work.report).run()?;
    let holds = |property| match report.property(property)?.status {
        check::Status::Holds => Some(true),
        check::Status::Refuted => Some(false),
        _ => None,
    };
    let answers = [
        (Property::NoLostItem, "No run loses an added item.", "An added item can be lost."),
        (
            Property::NoReturnedItem,
            "No run brings a removed item back.",
            "A removed item can come back.",
        ),
    ];
    let findings = html! {
        ul.promises { @for (property, kept, broken) in answers {
            @let run = Query::new("run").with("scenario", &name).with("property", property);
            @match holds(property) {
                Some(true) => li.kept { p { (kept) } },
                Some(false) => li.broken { p { (broken) } p.next { a.go href={ "#" (run) } { "Watch it happen" } } },
                None => li { p { "A limit came before an answer." } },
            }
        } }
        p.small { "Two shoppers, one cart, no fault: " (grouped(report.unique())) " states." }
    };
    let is_done = holds(Property::NoLostItem) == Some(true)
        && holds(Property::NoReturnedItem) == Some(!wanted);
    Ok((is_done, false, findings))
}

impl Lesson {
    /// Builds the lesson's cluster. Some settings come from the user's `query`, and the lesson
    /// defines the others.
    fn cluster(&self, query: &Query) -> Result<Cluster, Refusal> {
        let begin = Query::parse(&format!("?{}", self.begin));
        let chosen = self.fields.iter().filter(|key| query.has(key));
        let chosen = chosen.map(|key| (key, query.get(key).unwrap_or_default()));
        chosen.fold(begin, |asked, (key, value)| asked.with(key, value)).cluster()
    }
}

/// Returns the lowest cost of any N=3 configuration that keeps these guarantees under any single
/// fault. The answer comes from the precomputed table of theorems.
fn least(promises: &[Promise]) -> Option<u8> {
    let keeps = |row: &&table::Row| {
        let mut all = promises.iter().map(|promise| row.broken_by(promise.property()));
        row.configuration.n == 3 && all.all(|ways| ways.is_some_and(<[_]>::is_empty))
    };
    let costs = table::rows().iter().filter(keeps).map(|row| row.configuration);
    costs.map(|known| cost(known.r, known.w, known.read_repair)).min()
}
