//! Tests that the Explorer cuts off no text, and shows an answer that arrives late.

use crate::chromium::{Look, Page};
use crate::explorer::{Explorer, IN_SIGHT};
use crate::faithful::{LOST_WRITE, WINDOW, shows};
use dynamo::Application;
use dynamo::actor::{ActorCluster, listen};
use dynamo::client::Store;

const NARROW: Look = Look { width: 1024, ..WINDOW };

/// JavaScript that lists the diagram's texts that pass the right edge of the diagram or of its box.
const CUT_OFF: &str = "[...document.querySelectorAll('.hscroll text')].filter((text) => \
    ['svg', '.hscroll'].some((frame) => text.getBoundingClientRect().right > text.closest(frame).getBoundingClientRect().right))\
    .map((text) => text.textContent).join()";

/// Asserts that the box with this selector is in the window, and hides nothing below its edge.
#[track_caller]
fn expect_whole(page: &mut Page, selector: &str) {
    let hidden = page
        .value(&format!("((box) => box.scrollHeight - box.clientHeight)(inSight({selector:?}))"));
    assert!(hidden.as_i64().unwrap() <= 1, "{selector} hides {hidden} pixels");
}

pub(crate) fn diagrams() {
    let _shared = crate::MACHINE.read();
    let mut page = Page::blank(WINDOW);
    for scenario in [LOST_WRITE, "E4", "defaults-five-nodes-canary"] {
        let explorer = Explorer::start(scenario, "cluster");
        explorer.show(&mut page, &explorer.link);
        for look in [WINDOW, NARROW] {
            page.look(look);
            assert_eq!(page.text(CUT_OFF), "", "{scenario} at {} pixels", look.width);
            // The names of the nodes stay at the top of a diagram that has shrunk.
            page.value("document.querySelector('.hscroll').scrollTo(0, 1e6)");
            page.wait("Math.abs(inSight('svg .box')?.getBoundingClientRect().top - inSight('.hscroll').getBoundingClientRect().top - 9) < 4");
        }
    }
}

pub(crate) fn stages() {
    let _shared = crate::MACHINE.read();
    let mut page = Page::blank(WINDOW);
    let explorer = Explorer::start("resize-three-to-five-at-once", "cluster");
    explorer.show(&mut page, &explorer.link);
    expect_whole(&mut page, "#rest");
    page.wait(&shows("#rest", "n0 n1 n2 n3 n4: still fetching its keys"));
}

/// The user asks what can still go wrong, selects another step, and returns before the answer.
pub(crate) fn late_answer() {
    let _shared = crate::MACHINE.read();
    let mut page = Page::blank(WINDOW);
    let explorer = Explorer::start("partition-322-exchange-off", "cluster");
    explorer.show(&mut page, &explorer.link);
    let go = |page: &mut Page, path: &str| {
        page.value(&format!("location.hash = '#/steps{path}'"));
        page.wait(&format!("app.selectedStep().path === '{path}'"));
    };
    go(&mut page, "/0");
    page.value(
        "{ const held = new Promise((resolve) => (window.release = resolve)), own = fetch; \
         fetch = (url) => (url.startsWith('/.ahead') ? held.then(() => own(url)) : own(url)); }",
    );
    page.click("#what-if", "");
    go(&mut page, "/0/0");
    go(&mut page, "/0");
    page.value("release()");
    page.wait(&shows("#ahead", "These are the runs that go on from here"));
    for selector in ["#ahead", "#caveats", "#verdicts"] {
        expect_whole(&mut page, selector);
    }
}

/// Tests non-Latin keys, which only an `Application` can have. A Chinese character is double width.
pub(crate) fn other_scripts() {
    let _shared = crate::MACHINE.read();
    let keys = ["корзина", "购物车购物车购物车"];
    let cluster = r#"cluster = { nodes = 1, n = 1, r = 1, w = 1, anti-entropy = "off" }"#;
    let application = Application::on(cluster).unwrap();
    let puts = |store: &mut dyn Store| keys.iter().all(|key| store.put(key, "яблоки").is_ok());
    let report = application.client(puts).always("a put fails", |stored| !stored[0]).run().unwrap();
    let explorer = dynamo::actor::Explorer::new(&report, ActorCluster::new).unwrap();
    let listener = listen(([127, 0, 0, 1], 0).into()).unwrap();
    let link = format!("http://{}{}", listener.local_addr().unwrap(), explorer.path());
    std::thread::spawn(move || explorer.serve(listener));

    let mut page = Page::blank(WINDOW);
    page.navigate(&link);
    page.wait("document.querySelector('.hscroll svg')");
    page.value(IN_SIGHT);
    for selector in [".hscroll", ".path-list", "#nodes"] {
        let shown = page.text(&format!("inSight({selector:?}).textContent"));
        assert!(
            keys.iter().all(|key| shown.contains(key)) && shown.contains("яблоки"),
            "{selector}: {shown}"
        );
    }
    assert_eq!(page.text(CUT_OFF), "");
}

pub(crate) fn end_of_a_run() {
    let _shared = crate::MACHINE.read();
    let mut page = Page::blank(WINDOW);
    let explorer = Explorer::start("tests/browser/runs/short.toml", "cluster");
    explorer.show(&mut page, &explorer.link);
    let choices = "document.querySelector('.main-flex-left > ul:last-child')";
    let remark = format!("getComputedStyle({choices}, '::before').content");
    assert_eq!(page.text(&remark), "none");
    page.wait(&format!(
        "({choices}.querySelector('a')?.click(), {remark}.includes('The run has ended'))"
    ));
}
