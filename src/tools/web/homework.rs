//! The scenario that the editor shows at first, and links that set its N, R and W to one of five
//! combinations. The combinations come from a homework exercise in a lecture on Dynamo.

use crate::Query;
use maud::{Markup, html};
use serde::Deserialize;
use toml::{Spanned, Value};

pub(crate) const FIRST_TEXT: &str = r#"format = 1
title = "Does a get see the put?"

[cluster]
nodes = 3
n = 3  # copies of each key
r = 1  # answers that a get waits for
w = 1  # answers that a put waits for
quorum = "strict"

[[client]]
steps = ["put cart", "get cart"]

[faults]
crashes = 0

[expect]  # "?", "holds" or "refuted"
read-your-writes = "?"
durable-f = "?"
available-writes = "?"
available-reads = "?"
"#;

const CHOICES: [[u8; 3]; 5] = [[3, 2, 2], [3, 3, 1], [3, 1, 3], [3, 3, 3], [3, 1, 1]];

#[derive(Deserialize)]
struct File {
    cluster: Quorums,
}

#[derive(Deserialize)]
struct Quorums {
    #[serde(alias = "N")]
    n: Spanned<Value>,
    #[serde(alias = "R")]
    r: Spanned<Value>,
    #[serde(alias = "W")]
    w: Spanned<Value>,
}

/// Returns the scenario `text` with N, R and W set to `values`, and everything else exactly as it
/// was typed. Returns `None` if `text` is not valid TOML with all three settings.
fn with_quorums(text: &str, values: [u8; 3]) -> Option<String> {
    let Quorums { n, r, w } = dynamo_text_files::toml_text::read::<File>(text).ok()?.cluster;
    let mut edits = Vec::from_iter([n.span(), r.span(), w.span()].into_iter().zip(values));
    edits.sort_by_key(|(span, _)| span.start);
    let mut text = text.to_string();
    for (span, value) in edits.into_iter().rev() {
        text.replace_range(span, &value.to_string());
    }
    Some(text)
}

/// Renders a link for each combination in `CHOICES`, which opens `text` with that N, R and W. The
/// links are disabled if `text` has no N, R and W to replace.
pub(crate) fn choices(query: &Query, text: &str) -> Markup {
    let link = |text| query.ask("check").without(&["scenario"]).with("text", text);
    html! {
        p #homework.small data-part {
            "N, R, W: "
            span.switch {
                @for choice in CHOICES {
                    @let changed = with_quorums(text, choice);
                    a aria-current=[(changed.as_deref() == Some(text)).then_some("true")]
                        href=[changed.map(|it| format!("#{}", link(it)))] {
                        (choice.map(|it| it.to_string()).join(", "))
                    }
                }
            }
        }
    }
}
