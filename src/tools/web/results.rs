//! Precomputed results that are built into the page: the table of theorems, and the repository's
//! reports.

use crate::run::fault_names;
use crate::{Query, Refusal};
use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use dynamo_models::analyses::promises::{Promise, table};
use dynamo_models::analyses::theorems::{Configuration, required};
use dynamo_models::scenario::{Fault, FaultCounts, Property};
use dynamo_reports::FILES as REPORTS;
use maud::{Markup, PreEscaped, html};
use pulldown_cmark::{Event, Options, Parser, Tag, TagEnd};

/// The guarantees in the table, with the headings of their columns.
const COLUMNS: [(Promise, &str); 7] = [
    (Promise::NoLostWrite, "A write stays"),
    (Promise::DurableF, "also if one more disk is lost"),
    (Promise::ReadYourWrites, "Clients read their own writes"),
    (Promise::Regular, "Reads see every write"),
    (Promise::MonotonicReads, "Reads do not go back"),
    (Promise::Linearizable, "Like a single copy"),
    (Promise::Converges, "Copies become equal without anti-entropy"),
];

fn reports() -> impl Iterator<Item = (&'static str, &'static str)> {
    REPORTS.files().filter_map(|file| {
        let name = file.path().to_str()?.strip_suffix(".md").filter(|it| *it != "README")?;
        Some((name, file.contents_utf8()?))
    })
}

pub(crate) fn page() -> Markup {
    let title =
        |text: &'static str| text.lines().next().unwrap_or_default().trim_start_matches("# ");
    html! {
        header {
            h1 { "What three copies can guarantee" }
            p {
                "Each row is a cluster, each column a guarantee. Every single fault was tried, in every order of events. "
                "Open a cell to watch the run that breaks the guarantee."
            }
        }
        (theorems())
        section {
            h2 { "Measurements" }
            ul {
                @for (name, text) in reports() {
                    li { a href={ "#" (Query::new("report").with("name", name)) } { (title(text)) } }
                }
            }
        }
    }
}

/// Renders the table of guarantees for each configuration. Common configurations come first, and
/// the others are in a collapsed section.
fn theorems() -> Markup {
    let usual: Vec<Configuration> = required().collect();
    let (first, others): (Vec<_>, Vec<_>) =
        table::rows().iter().partition(|row| usual.contains(&row.configuration));
    html! {
        (rows(&first))
        details { summary { (others.len()) " more clusters, with other numbers of copies" } (rows(&others)) }
    }
}

fn rows(rows: &[&table::Row]) -> Markup {
    html! {
        div.scroll {
            table.theorems {
                thead {
                    tr {
                        th { "N, R, W" } th { "Quorums" } th { "Read repair" }
                        @for (_, heading) in COLUMNS { th { (heading) } }
                    }
                }
                tbody {
                    @for row in rows {
                        @let Configuration { n, r, w, quorum, read_repair } = row.configuration;
                        @let cluster = Query::new("promises").with("n", n).with("r", r).with("w", w)
                            .with("quorum", quorum).with("read-repair", read_repair);
                        tr title={ (row.states) " states" } {
                            th { a href={ "#" (cluster) } { (n) ", " (r) ", " (w) } }
                            td data-head="Quorums" { (quorum) } td data-head="Read repair" { (read_repair) }
                            @for (promise, _) in COLUMNS { (cell(row, promise, &cluster)) }
                        }
                    }
                }
            }
        }
    }
}

/// Renders one cell of the table: `yes` if the guarantee holds, or else the faults that violate it,
/// with a link to a counterexample.
fn cell(row: &table::Row, promise: Promise, cluster: &Query) -> Markup {
    let property: Property = promise.property();
    let heading = COLUMNS.iter().find(|(known, _)| *known == promise).map(|(_, heading)| heading);
    let Some(ways) = row.broken_by(property) else { return html! { td data-head=[heading] {} } };
    let Some(first) = ways.iter().min_by_key(|way| way.total()) else {
        return html! { td.kept data-head=[heading] { b { "yes" } } };
    };
    let words = |way: &FaultCounts| {
        way.iter().map(|(fault, _)| short(fault)).collect::<Vec<_>>().join(" and ")
    };
    let all = ways.iter().map(words).collect::<Vec<_>>().join(" or ");
    let text = match first.total() {
        0 => "no".into(),
        _ => format!("not after {all}"),
    };
    let run = cluster.ask("run").with("promise", promise).with("faults", fault_names(first));
    // Turn anti-entropy off, as it was when the table was computed. Otherwise it would repair the
    // replicas, and the link would show no counterexample.
    let run = if promise == Promise::Converges { run.with("anti-entropy", "off") } else { run };
    html! { td.broken data-head=[heading] { a href={ "#" (run) } { (text) } } }
}

fn short(fault: Fault) -> &'static str {
    match fault {
        Fault::Crash => "a crash",
        Fault::Drop => "a lost message",
        Fault::Duplicate => "a repeated message",
        Fault::Timeout => "a late answer",
        Fault::DiskLoss => "a lost disk",
        Fault::Partition => "a partition",
        Fault::OneWayPartition => "a one-way partition",
        Fault::LostAnswer => "a lost answer",
        Fault::Suspicion => "missed heartbeats",
        Fault::FullDisk => "a full disk",
        Fault::RepeatedPut => "a repeated put",
    }
}

pub(crate) fn report(query: &Query) -> Result<Markup, Refusal> {
    let name = query.get("name").unwrap_or_default();
    let found = reports().find(|(known, _)| *known == name);
    let (_, text) =
        found.ok_or_else(|| Refusal::new(format!("There is no report called {name:?}.")))?;
    let mut is_link = false;
    let events = Parser::new_ext(text, Options::ENABLE_TABLES).map(|event| match event {
        Event::Start(Tag::Image { link_type, dest_url, title, id }) => {
            let dest_url = inlined(&dest_url).map_or(dest_url, Into::into);
            Event::Start(Tag::Image { link_type, dest_url, title, id })
        }
        Event::Start(Tag::Link { link_type, dest_url, title, id }) => {
            let is_on_the_web = dest_url.contains("://").then(|| dest_url.to_string());
            let target = link_to_report(name, &dest_url).or(is_on_the_web);
            is_link = target.is_some();
            // Keep the links to other reports and to the web. Show any other link as plain text: it
            // leads to a file of the repository, which the web page does not serve.
            let link = |target: String| Tag::Link { link_type, dest_url: target.into(), title, id };
            target.map(link).map_or(Event::Text("".into()), Event::Start)
        }
        Event::End(TagEnd::Link) if !is_link => Event::Text("".into()),
        event => event,
    });
    let mut out = String::new();
    pulldown_cmark::html::push_html(&mut out, events);
    // Turn empty header cells into plain cells, because an empty header tells a screen reader
    // nothing.
    let out = out.replace("<th></th>", "<td></td>");
    Ok(html! {
        p { a href="#results" { "All results" } }
        article.report { (PreEscaped(out)) }
    })
}

/// Turns a Markdown link to a report into a link within the page. Drops the link's anchor, because
/// the page reads the text after `#` as a query.
fn link_to_report(current: &str, link: &str) -> Option<String> {
    let file = link.split('#').next()?;
    let name = if file.is_empty() { current } else { file.strip_suffix(".md")? };
    let (name, _) = reports().find(|(known, _)| *known == name)?;
    Some(format!("#{}", Query::new("report").with("name", name)))
}

/// Returns an SVG picture from the reports as a `data:` URL.
fn inlined(path: &str) -> Option<String> {
    let picture = REPORTS.get_file(path)?;
    Some(format!("data:image/svg+xml;base64,{}", BASE64_STANDARD.encode(picture.contents())))
}
