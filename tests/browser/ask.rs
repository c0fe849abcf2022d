//! Tests the web page's tab "Ask", which shows a scenario editor beside the scenario's verdicts.

use crate::chromium::{LAPTOP, Page};
use crate::served::Served;
use dynamo_harness::commands::{command, finish};
use dynamo_web::Query;
use std::path::Path;

/// Runs `dynamo check` on `file`, and returns its output with all whitespace collapsed to single
/// spaces.
pub(crate) fn checked(file: &Path) -> String {
    Vec::from_iter(finish(command("check").arg(file)).1.split_whitespace()).join(" ")
}

pub(crate) fn homework() {
    let _shared = crate::MACHINE.read();
    let (served, folder) = (Served::start(), tempfile::tempdir().unwrap());
    let file = folder.path().join("homework.toml");
    let mut page = Page::open(&served.address, LAPTOP);
    assert_eq!(page.text("one('nav a:first-child[aria-current]', document).textContent"), "Ask");
    for (r, w) in [(2, 2), (3, 1), (1, 3), (3, 3), (1, 1)] {
        page.click("#homework a", &format!("3, {r}, {w}"));
        page.wait(&format!("one('#checked').innerText.includes('N=3 R={r} W={w}')"));
        let text = page.text("one('#text').value");
        assert!(
            page.text("one('.lines').innerText").ends_with(&text.split('\n').count().to_string())
        );
        std::fs::write(&file, text).unwrap();
        let terminal = checked(&file);
        for (property, holds) in [
            ("read-your-writes", r + w > 3),
            ("durable-f", w > 1),
            ("available-writes", w < 3),
            ("available-reads", r < 3),
        ] {
            let class = if holds { "kept" } else { "broken" };
            let shown = page.text(&format!(
                "all('.{class}[data-goal={property}] p:not(.next)').map((it) => it.innerText).join(' ')"
            ));
            let verdict = if holds { "holds" } else { "is refuted" };
            assert!(shown.starts_with(&format!("{property} {verdict}")), "R={r} W={w}: {shown}");
            assert!(terminal.contains(&shown), "{shown} is not in: {terminal}");
        }
    }
    page.picture("ask");
}

/// A scenario with one quick and one very slow verdict: `regular` is refuted at once, and the
/// search for `no-lost-write` would take hours.
const ENDLESS: &str = r#"format = 1
cluster = { nodes = 4, n = 3, r = 1, w = 1 }
membership = { founders = 3, operators = [["join 3@0"]] }
client = [{ steps = ["put k", "get k"] }]
faults = { crashes = 1 }
expect = { regular = "?", no-lost-write = "?" }
"#;

pub(crate) fn stop() {
    let _shared = crate::MACHINE.read();
    let served = Served::start();
    let query = Query::new("check").with("text", ENDLESS);
    let mut page = Page::open(&format!("{}#{query}", served.address), LAPTOP);
    page.wait("one('[data-verdict=refuted] a') && one('.searching')?.innerText.includes('1 of 2 verdicts open')");
    // The page tags each query with its own id and a sequence number (its `turn`). Once the page
    // has moved on, the server must interrupt any search with the old tag. `expect_ended` checks
    // that by sending a query with such a tag.
    let turn = "`${engine.page}.${engine.turn}`";
    let expect_ended = |page: &mut Page, turn: String| {
        page.wait(&format!(
            "(window.pending ??= fetch('ask', {{ method: 'POST', body: '{}', headers: {{ 'Dynamo-Page': '{turn}' }} }})\
             .then((it) => it.text()).then((it) => (window.answer = it))) && window.answer",
            query.ask("verdicts")
        ));
        assert!(page.text("answer").contains("interrupt"), "{}", page.text("answer"));
    };
    let stopped = page.text(turn);
    page.click("[data-stop]", "Stop");
    page.wait(
        "one('[data-verdict=refuted]') && one('[data-verdict=inconclusive]') && !one('[data-ask]')",
    );
    expect_ended(&mut page, stopped);
    let left = page.text(turn);
    page.leave();
    page.go_to(&served.address);
    expect_ended(&mut page, left);
}
