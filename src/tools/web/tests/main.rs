//! Tests the HTML that the page's queries return, without a browser.

mod clusters;
mod questions;
mod runs;

use dynamo_models::search::Limits;
use dynamo_web::cluster::Clusters;
use dynamo_web::{Query, Work};

/// The answer to a query.
fn ask(question: &str) -> String {
    ask_with(&Clusters::default(), question)
}

fn ask_with(clusters: &Clusters, question: &str) -> String {
    // This limit is high enough for every search that these tests need to finish.
    let limits = Limits { states: Some(100_000), ..Limits::default() };
    dynamo_web::answer(question, &mut Work { limits, report: &mut |_| true, clusters })
}

/// Returns the query of each link in the HTML `answer`.
fn links(answer: &str) -> Vec<String> {
    let links = answer.split("href=\"#").skip(1).filter_map(|rest| rest.split('"').next());
    links.map(|link| link.replace("&amp;", "&")).collect()
}

/// Returns the values of `attribute` (such as `data-ask`) in the HTML `answer`. Each value is a
/// query.
fn asked(answer: &str, attribute: &str) -> Vec<String> {
    let start = format!("{attribute}=\"");
    let all = answer.split(&start).skip(1).filter_map(|rest| rest.split('"').next());
    all.map(|question| question.replace("&amp;", "&")).collect()
}

/// Returns the first link in the HTML `answer` that opens a run.
fn run_in(answer: &str) -> String {
    let run = links(answer).into_iter().find(|link| Query::parse(link).about() == "run");
    run.unwrap_or_else(|| panic!("no link to a run in {answer}"))
}
