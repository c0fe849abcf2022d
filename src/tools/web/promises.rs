//! The page that shows a cluster's guarantees: a form for the settings, and one sentence for each
//! guarantee.

use crate::form::fields;
use crate::run::fault_names;
use crate::{Query, Refusal, Work};
use dynamo_models::analyses::promises::words::{
    self, Answer, MOST_FAULTS, bounds, not_covered, notes,
};
use dynamo_models::analyses::promises::{Promise, Remedy};
use dynamo_models::scenario::Cluster;
use maud::{Markup, html};

/// The name of the default distribution of message delays. The plot of stale reads uses it.
pub(crate) const DELAYS: &str = "lnkd-disk";

/// The form's fields other than the cluster settings, as (name in the form, name in a run's link).
/// The link keeps them to restore the form later, and renames them as it uses these names itself.
pub(crate) const FORM_FIELDS: [(&str, &str); 2] =
    [("faults", "form-faults"), ("delays", "form-delays")];

/// Renders the page of guarantees: the form and the answers. When a field changes, only the element
/// `#answers` is replaced, so that the form keeps what the user has typed.
pub(crate) fn page(query: &Query) -> Result<Markup, Refusal> {
    let asked = query.cluster().and_then(|cluster| Ok((cluster, faults(query)?)));
    let shown = match &asked {
        Ok((cluster, _)) => *cluster,
        Err(_) => Query::default().cluster()?,
    };
    let faults = asked.as_ref().map_or(1, |(_, faults)| *faults);
    Ok(html! {
        (riddle())
        div.beside {
            form.card data-live="promises" aria-label="The cluster" {
                h2 { "A cluster" }
                div.fields { (fields(&shown, query, faults, query.get("delays").unwrap_or(DELAYS))) }
            }
            div #answers data-part aria-live="polite" {
                @match &asked {
                    Ok((cluster, faults)) => (answers(query, cluster, *faults)),
                    Err(refusal) => (crate::refused(refusal)),
                }
            }
        }
    })
}

/// Renders the quiz at the top of the page. Most people answer it wrongly.
fn riddle() -> Markup {
    let run = Query::new("run").with("n", 3).with("r", 2).with("w", 2).with("quorum", "strict");
    let run = run.with("promise", Promise::MonotonicReads);
    let explained = |verdict: &str| {
        html! {
            p {
                b { (verdict) } " A client reads the new value, and then the old one. Nothing has to fail: the \
                write is still on its way to the second copy. R + W > N helps only once the write is \
                acknowledged."
            }
            p { a.go href={ "#" (run) } { "Watch it happen" } }
        }
    };
    html! {
        section.riddle {
            p.eyebrow { "A question that most people get wrong" }
            h1 { "Three copies. A write waits for two, a read waits for two. Can a read go back in time?" }
            div.guesses {
                details name="guess" { summary { "No, R + W > N" } (explained("It can.")) }
                details name="guess" { summary { "Yes, it can" } (explained("Right.")) }
            }
        }
    }
}

fn faults(query: &Query) -> Result<u8, Refusal> {
    match query.parsed("faults")?.unwrap_or(1) {
        faults if faults <= MOST_FAULTS => Ok(faults),
        faults => {
            let message = format!("{faults} faults make too many runs: the most is {MOST_FAULTS}.");
            Err(Refusal::of("faults", message))
        }
    }
}

fn answers(query: &Query, cluster: &Cluster, faults: u8) -> Markup {
    let asked = |about: &str| Query::new(about).of_cluster(cluster).with("faults", faults);
    let delays = query.get("delays").unwrap_or(DELAYS);
    html! {
        h2 { (words::title(cluster)) }
        p.summary { (cluster.promises(cluster.nodes.into())) }
        ul.promises {
            @for promise in Promise::ALL {
                li.waiting data-long[faults > 1] data-ask=(asked("promise").with("promise", promise).with("delays", delays)) {
                    (question_of(*promise))
                }
            }
        }
        p.waiting data-ask=(asked("down")) { "How many nodes may be down?" }
        section.card {
            h3 { "How soon does a read find a write?" }
            div.waiting data-ask=(asked("staleness").with("delays", delays)) { "Simulating reads and writes." }
        }
        (covered(faults, html! { @for note in notes(cluster) { p { (note) } } }))
        details.small {
            summary { "In a terminal" }
            p { code { "dynamo promises " (words::flags(cluster)) @if faults != 1 { " --faults " (faults) } } }
        }
    }
}

/// Renders a note on the bounds of the scenarios: which runs the verdicts cover, and which not.
pub(crate) fn covered(faults: u8, notes: Markup) -> Markup {
    html! {
        details.small {
            summary { "What these answers cover" }
            p { (bounds(faults)) }
            p { "Not covered: " (not_covered(faults)) "." }
            (notes)
        }
    }
}

/// Returns the text that the page shows for `promise` while the checker is still searching.
fn question_of(promise: Promise) -> &'static str {
    match promise {
        Promise::NoLostWrite => "Does an acknowledged write survive a fault?",
        Promise::DurableF => "Does it survive one more lost disk?",
        Promise::ConcurrentWrites => "Are two writes at the same time both kept?",
        Promise::ReadYourWrites => "Does a client read its own writes?",
        Promise::Regular => "Does a read see every acknowledged write?",
        Promise::MonotonicReads => "Can a read go back in time?",
        Promise::Linearizable => "Is it like a single copy?",
        Promise::Converges => "Do the replicas become equal again?",
    }
}

/// Checks the guarantee that the query names, and renders the verdict as a list item.
pub(crate) fn promise(query: &Query, work: &mut Work<'_>) -> Result<Markup, Refusal> {
    let (cluster, faults) = (query.cluster()?, faults(query)?);
    let promise: Option<Promise> = query.parsed("promise")?;
    let promise = promise.ok_or_else(|| Refusal::new("No promise is named."))?;
    let mut find = |promise| Answer::find(&cluster, promise, faults, work.limits, work.report);
    // Hide `durable-f` if `no-lost-write` is violated, because it is then violated too. It is the
    // stronger guarantee: no acknowledged write is lost even if one more disk is lost.
    if promise == Promise::DurableF && find(Promise::NoLostWrite)?.holds() == Some(false) {
        return Ok(html! {});
    }
    let answer = find(promise)?;
    let remedies = answer.remedies.iter().map(|remedy| advice(query, &cluster, &answer, remedy));
    Ok(item(query, &cluster, &answer, &remedies.collect::<Vec<_>>()))
}

/// Renders the answer about one guarantee as a list item. If the guarantee is violated, the item
/// links to a run that shows the violation. `form` has the values of the page's form.
pub(crate) fn item(form: &Query, cluster: &Cluster, answer: &Answer, more: &[Markup]) -> Markup {
    let (class, word) = match answer.holds() {
        Some(true) => ("kept", "Yes"),
        Some(false) => ("broken", "No"),
        None => ("open", "Unknown"),
    };
    let run = answer.broken_by.iter().flatten().next().map(|faults| {
        let mut run = Query::new("run").of_cluster(cluster).with("promise", answer.promise);
        for (field, carried) in FORM_FIELDS {
            if let Some(value) = form.get(field) {
                run = run.with(carried, value);
            }
        }
        run.with("faults", fault_names(faults))
    });
    html! {
        li class=(class) data-promise=(answer.promise) {
            @if answer.holds() == Some(false) {
                p { b { (word) } " " (answer.claim()) }
                p { "Risk: " (answer.sentence()) }
            } @else {
                p { b { (word) } " " (answer.sentence()) }
            }
            p.next {
                @if let Some(run) = run { a.go href={ "#" (run) } { "Watch the run" } }
                @for part in more { (part) }
                span.effort { (answer.basis()) }
                @if answer.holds() == Some(true) {
                    span.effort { "not with " (answer.not_covered().join(", ")) }
                }
            }
        }
    }
}

/// Renders a remedy for a violated guarantee, as a link that applies the suggested settings to the
/// form.
fn advice(asked: &Query, cluster: &Cluster, answer: &Answer, remedy: &Remedy) -> Markup {
    let mut query = asked.ask("promises").without(&["promise"]).of_cluster(cluster);
    for (key, value) in &remedy.changes {
        query = query.with(key, value);
    }
    let lead = if remedy.broken_by.is_empty() { "To get it: " } else { "Less often: " };
    html! { span title={ "What it costs: " (remedy.costs()) } {
        (lead) a href={ "#" (query) } { (answer.advice(remedy)) }
    } }
}

pub(crate) fn down(query: &Query, work: &mut Work<'_>) -> Result<Markup, Refusal> {
    Ok(html! { p { (words::down(&query.cluster()?, work.limits, work.report)?) } })
}
