//! Builds the page's HTML document. It contains the styles, the script, the first view, and the
//! code that fetches or computes all later views.

use crate::cluster::Clusters;
use crate::{Work, answer};
use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use dynamo_models::search::Limits;
use dynamo_models::trace::svg;
use flate2::Compression;
use flate2::write::GzEncoder;
use maud::{DOCTYPE, PreEscaped, html};
use std::io::Write as _;

/// Selects where the page's queries are computed.
#[derive(Clone, Copy, Debug)]
pub enum Engine<'a> {
    /// The server that sent the page answers the queries.
    Server,
    /// A WebAssembly module inside the page answers the queries. The field is that module, compiled
    /// from the crate `dynamo-wasm`.
    Module(&'a [u8]),
}

/// The entries of the navigation bar, as (queries, label). An entry links to its first query, and is
/// marked while the page shows any of them.
const PARTS: &[(&[&str], &str)] = &[
    (&["check", "why"], "Ask"),
    (&["promises"], "Promises"),
    (&["lessons", "lesson"], "Lessons"),
    (&["cluster", "watch"], "Cluster"),
    (&["museum"], "Museum"),
    (&["results", "report"], "Results"),
    (&["scenarios"], "All scenarios"),
];

/// Returns the whole page as one self-contained HTML document. The document already contains the
/// first view, so the user sees something before the engine has started.
pub fn page(engine: Engine<'_>) -> String {
    let clusters = Clusters::default();
    let mut work = Work { limits: Limits::default(), report: &mut |_| true, clusters: &clusters };
    let first = PreEscaped(answer("check", &mut work));
    let document = html! {
        (DOCTYPE)
        html lang="en" {
            head {
                meta charset="utf-8";
                meta name="viewport" content="width=device-width, initial-scale=1";
                title { "Dynamo: what is guaranteed, and what breaks it" }
                link rel="icon" href="data:,";
                style { (PreEscaped(include_str!("lab.css"))) }
            }
            body {
                // The arrow heads that all diagrams share.
                svg width="0" height="0" aria-hidden="true" { (PreEscaped(svg::heads())) }
                header.top {
                    a.brand href="#check" { "Dynamo" }
                    nav aria-label="Parts of this page" {
                        @for (queries, name) in PARTS { a href={ "#" (queries[0]) } data-shows=(queries.join(" ")) { (name) } }
                    }
                    form data-do="!open?" data-at-once {
                        label.go title="A trace or a scenario. Or drop it anywhere on this page" {
                            "Open a file"
                            input type="file" name="file" accept=".json,.toml,.journal";
                        }
                    }
                }
                main tabindex="-1" { (first) }
                footer.small {
                    "The code that answers here is the code that runs on the nodes. An answer covers small clusters \
                    within the stated bounds; it is not a proof for larger ones."
                }
                @match engine {
                    Engine::Server => script { (PreEscaped(include_str!("server.js"))) },
                    Engine::Module(module) => {
                        script #module type="text/plain" { (PreEscaped(BASE64_STANDARD.encode(packed(module)))) }
                        script { (PreEscaped(include_str!("module.js"))) }
                    }
                }
                script { (PreEscaped(include_str!("lab.js"))) }
            }
        }
    };
    document.into_string()
}

/// Compresses the WebAssembly module with gzip, to about a third of its size.
fn packed(module: &[u8]) -> Vec<u8> {
    let mut packer = GzEncoder::new(Vec::new(), Compression::best());
    packer.write_all(module).and_then(|()| packer.finish()).expect("memory can be written")
}
