//! The page of `dynamo web`: what a cluster guarantees, the runs that break a guarantee, lessons,
//! clusters to break, the museum and all results.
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
//! Some texts are *commands*: they start a cluster, do something to one, or open a file. A command
//! begins with `!`. The page sends it only when the user presses a button, never because a link
//! says so: a page of another site may open any link.
//!
//! To add a part to the page, add an arm to [`answer`].

#![warn(missing_docs)]

#[doc(hidden)]
pub mod cluster;
#[doc(hidden)]
mod compat;
mod form;
mod lessons;
mod museum;
pub mod page;
mod promises;
mod query;
mod results;
mod run;
mod scenarios;
mod staleness;

pub use query::{Query, Refusal};
pub use scenarios::{museum, suite};

use cluster::Clusters;
use dynamo_models::explore::{Limits, Progress};
use maud::{Markup, Render, html};

/// The context of an answer: search limits, a progress callback, and the running clusters.
pub struct Work<'a> {
    /// The limits of each search.
    pub limits: Limits,
    /// Receives progress from time to time. It stops the work by returning false.
    pub report: &'a mut dyn FnMut(&Progress) -> bool,
    /// The clusters that run for this page.
    pub clusters: &'a Clusters,
}

/// The answer to a query, as HTML. A query that cannot be answered gets the reason, and the field
/// of the form that is to blame.
pub fn answer(question: &str, work: &mut Work<'_>) -> String {
    let query = Query::parse(question);
    let answered = match query.about() {
        "" | "promises" => promises::page(&query),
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
        "check" => scenarios::scenario(&query),
        "verdicts" => scenarios::verdicts(&query, work),
        "!start" => cluster::start(&query, work.clusters),
        "!act" => cluster::act(&query, work.clusters),
        "!end" => cluster::end(&query, work.clusters),
        "!open" => run::open(&query),
        other => Err(Refusal::new(format!("There is no page called {other:?}."))),
    };
    answered.unwrap_or_else(|refusal| refused(&refusal)).into_string()
}

/// The text of a file. Links with `data-save` save it.
fn file(text: &str) -> Markup {
    html! { pre.file { (text) } }
}

fn refused(refusal: &Refusal) -> Markup {
    html! { p.refusal role="alert" data-field=[refusal.field.as_deref()] { (refusal.message) } }
}

/// A verdict as an item of a list, with links to the next steps.
fn verdict(class: &str, word: &str, text: impl Render, next: Markup) -> Markup {
    html! { li class=(class) { p { b { (word) } " " (text) } (next) } }
}
