//! Tests that a run's settings, verdict and cause are visible on a laptop screen without scrolling,
//! both in the player of `dynamo web` and in the Explorer.

use crate::ask::checked;
use crate::chromium::{LAPTOP, Page};
use crate::explorer::Explorer;
use crate::served::Served;
use dynamo_web::Query;

/// The scenario files to test. Each comes with a part of the label of a button that the test
/// clicks. The button jumps to a step that the explanation of the counterexample mentions.
const RUNS: [(&str, &str); 5] = [
    ("tests/browser/runs/short.toml", "get cart"),
    ("tests/browser/runs/partition.toml", "partition"),
    ("tests/browser/runs/disk.toml", "disk"),
    ("models/scenarios/deletes/reap-livelock.toml", "Step 19"),
    ("tests/browser/runs/join.toml", "Step"),
];

/// JavaScript helpers that the tests inject into the page. `sees` returns whether the middle of a
/// matching element is visible, both in the window and in each scrolling box around it.
/// `unreadable` lists the diagram's labels that overlap, or are smaller than 11 pixels.
const HELPERS: &str = "
    window.sees = (selector) => [...document.querySelectorAll(selector)].some((it) => {
        const { top, height } = it.getBoundingClientRect(), y = top + height / 2;
        for (let up = it.parentElement; up; up = up.parentElement) {
            const box = up.getBoundingClientRect();
            if (getComputedStyle(up).overflowY !== 'visible' && (y < box.top || y > box.bottom)) return false;
        }
        return height > 0 && y > 0 && y < innerHeight;
    });
    window.unreadable = () => {
        const texts = [...document.querySelectorAll('main svg text')];
        const covers = (p, q) => p.x < q.x + q.width - 1 && q.x < p.x + p.width - 1
            && p.y < q.y + q.height - 1 && q.y < p.y + p.height - 1;
        return texts.filter((it) => parseFloat(getComputedStyle(it).fontSize) * it.getScreenCTM().d < 11
            || texts.some((other) => other !== it && covers(it.getBBox(), other.getBBox())))
            .map((it) => it.textContent).join();
    }";

/// Asserts that the run's caption is visible and agrees with `dynamo check`, and that its button
/// for `step` scrolls to that step. `prefix` starts the CSS selectors: it is `.` for the player,
/// which uses classes, and `#` for the Explorer, which uses ids.
fn expect_caption(page: &mut Page, prefix: char, (file, step): (&str, &str)) {
    let terminal = checked(file.as_ref());
    for part in ["settings", "answer", "cause"] {
        let selector = format!("'{prefix}caption {prefix}{part}'");
        assert_eq!(page.value(&format!("sees({selector})")), true, "{file}: {part}");
        let text = page.text(&format!("document.querySelector({selector}).innerText"));
        let text = text.split(". Searches cover").next().unwrap();
        assert!(!text.is_empty() && terminal.contains(text), "{text} is not in: {terminal}");
    }
    assert_eq!(page.text("unreadable()"), "", "{file}");
    page.click(&format!("{prefix}caption button"), step);
    page.wait("sees('svg .named')");
}

pub(crate) fn player() {
    let _shared = crate::MACHINE.read();
    let served = Served::start();
    let mut page = Page::open(&served.address, LAPTOP);
    page.value(HELPERS);
    for run in RUNS {
        let query = Query::new("check").with("text", std::fs::read_to_string(run.0).unwrap());
        page.go_to(&format!("{}#{query}", served.address));
        page.settle();
        page.click("#checked a", "Watch the run");
        page.click("[data-move=last]", "");
        page.settle();
        expect_caption(&mut page, '.', run);
        page.press("End");
        page.wait("['.row.now', '[aria-current] .jump', '.in-flight', '[data-fill]'].every(sees)");
    }
}

pub(crate) fn explorer() {
    let _shared = crate::MACHINE.read();
    let mut page = Page::blank(LAPTOP);
    for run in RUNS {
        let explorer = Explorer::start(run.0, "cluster");
        explorer.show(&mut page, &explorer.link);
        page.value(HELPERS);
        expect_caption(&mut page, '#', run);
        page.wait("sees('#flying') && sees('#what-if')");
    }
}

/// Tests that the Explorer shows all nodes and all next actions without scrolling. The first
/// scenario also provides the screenshot for the README.
pub(crate) fn replicas() {
    let _shared = crate::MACHINE.read();
    let mut page = Page::blank(LAPTOP);
    for (scenario, encoding, last) in [
        ("two-writers --with versioning=vector-clock", "actor", "n2"),
        ("defaults-five-nodes-canary", "cluster", "n4"),
    ] {
        let explorer = Explorer::start(scenario, encoding);
        explorer.show(&mut page, &explorer.link);
        page.value(HELPERS);
        page.wait(&format!("inSight('#nodes')?.innerText.includes('\\n{last} ')"));
        page.wait("sees('.main-flex-left > ul:last-child li:last-child')");
        if encoding == "actor" {
            assert!(
                page.text("inSight('#answer').innerText").starts_with("no-lost-write is refuted")
            );
            page.picture("explorer");
        }
    }
}
