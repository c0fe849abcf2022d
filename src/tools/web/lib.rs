//! The web page of `dynamo web`. It shows a cluster's guarantees, runs that violate them, lessons,
//! live clusters with fault injection, the museum of bugs, and the project's reports.
//!
//! The page is hypertext. Whatever it shows is the answer to a *query*, and a query is the part of
//! a link behind the `#`, such as `promises?n=3&r=2&w=2`. [`answer`] turns a query into HTML. So
//! each state of the page is a link, and there is one interface for both engines that do the work:
//!
//! - the server of `dynamo web`, which gets the question as `POST /ask`;
//! - a WebAssembly module in a worker (`wasm/`), in a page that is one file and needs no server.
//!
//! An answer may contain elements with `data-ask="QUESTION"`. The script of the page
//! (`page/lab.js`) replaces each of them by the answer to its query. So quick parts of an answer
//! appear at once, and slow ones when they are found. The script knows nothing about Dynamo.
//!
//! Some queries are *commands*: they start a cluster, change one, or open a file. A command begins
//! with `!`. The page sends a command only when the user presses a button. Following a link never
//! sends one, because another site can open any link.
//!
//! To add a part to the page, add an arm to [`answer`].

mod check;
pub mod cluster;
mod form;
mod homework;
mod lessons;
mod museum;
pub mod page;
mod promises;
mod query;
mod results;
mod run;
mod scenarios;
mod staleness;
mod why;

pub use query::{Query, Refusal};
pub use scenarios::{museum, suite};

use cluster::Clusters;
use dynamo_models::search::{Limits, Progress};
use maud::{Markup, Render, html};

/// The resources for answering one query: search limits, a progress callback, and the running
/// clusters.
pub struct Work<'a> {
    /// The limits of each search.
    pub limits: Limits,
    /// A callback that receives the search's progress from time to time. If it returns false, the
    /// search stops.
    pub report: &'a mut dyn FnMut(&Progress) -> bool,
    /// The clusters that run for this page.
    pub clusters: &'a Clusters,
}

/// Answers a query with HTML. If the query cannot be answered, the HTML gives the reason and names
/// the form field that caused it.
pub fn answer(question: &str, work: &mut Work<'_>) -> String {
    let query = Query::parse(question);
    let answered = match query.about() {
        "promises" => promises::page(&query),
        "promise" => promises::promise(&query, work),
        "down" => promises::down(&query, work),
        "staleness" => staleness::curve(&query),
        "run" => run::page(&query, work),
        "here" => run::here(&query),
        "ahead" => run::ahead(&query, work),
        "no-return" => run::no_return(&query),
        "export" => run::export(&query).map(|text| file(&text)),
        "museum" => Ok(museum::page()),
        "lessons" => Ok(lessons::list()),
        "lesson" => lessons::lesson(&query),
        "judge" => lessons::judge(&query, work),
        "results" => Ok(results::page()),
        "report" => results::report(&query),
        "scenarios" => Ok(scenarios::page()),
        "cluster" => Ok(cluster::form(&query, work.clusters)),
        "watch" => cluster::watch(&query, work.clusters),
        "tick" => cluster::tick(&query, work.clusters),
        "requests" => cluster::requests(&query, work.clusters).map(|text| file(&text)),
        "" | "check" => check::page(&query),
        "verdicts" => check::verdicts(&query, work),
        "why" => why::page(&query),
        "reasons" => why::reasons(&query, work),
        // Nothing is left to do here. The page sends this query with a higher navigation counter,
        // and that already makes the server interrupt the page's earlier searches.
        "stop" => Ok(html! {}),
        "!start" => cluster::start(&query, work.clusters),
        "!act" => cluster::act(&query, work.clusters),
        "!end" => cluster::end(&query, work.clusters),
        "!open" => run::open(&query),
        other => Err(Refusal::new(format!("There is no page called {other:?}."))),
    };
    answered.unwrap_or_else(|refusal| refused(&refusal)).into_string()
}

/// Wraps a file's text in HTML. The page's script offers it as a download when the user follows a
/// link with `data-save`.
fn file(text: &str) -> Markup {
    html! { pre.file { (text) } }
}

fn refused(refusal: &Refusal) -> Markup {
    html! { p.refusal role="alert" data-field=[refusal.field.as_deref()] { (refusal.message) } }
}

/// Renders a verdict as a list item. `next` contains links to what the user can do next.
fn verdict(class: &str, word: &str, text: impl Render, next: Markup) -> Markup {
    html! { li class=(class) { p { b { (word) } " " (text) } (next) } }
}
