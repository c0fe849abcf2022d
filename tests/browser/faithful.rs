//! Tests that a page shows only the verdict for its own scenario, and that the page of a live
//! cluster keeps the text that a user has typed.

use crate::chromium::{Look, Page};
use crate::explorer::Explorer;
use crate::served::Served;
use dynamo_harness::commands::{command, finish};

pub(crate) const WINDOW: Look = Look { width: 1280, height: 800, is_dark: false };
pub(crate) const LOST_WRITE: &str = "two-writers --with versioning=vector-clock";

pub(crate) fn shows(selector: &str, text: &str) -> String {
    format!("document.querySelector({selector:?})?.innerText.includes({text:?})")
}

pub(crate) fn replaced_server() {
    let _shared = crate::MACHINE.read();
    let mut page = Page::blank(WINDOW);
    let refuted = Explorer::start(LOST_WRITE, "actor");
    refuted.show(&mut page, &refuted.link);
    page.wait(&shows("#verdicts", "Refuted after 4 actions"));
    let (port, old_link) = (refuted.port(), refuted.link.clone());
    drop(refuted);
    page.value("location.hash = '#/steps/0/1'");
    page.wait(&shows("#note", "The server has stopped"));

    let holding = Explorer::start_at(port, "two-writers", "actor");
    for link in [&holding.link, &old_link] {
        page.navigate(link);
        page.wait(&shows("#verdicts", "Holds: Always no-lost-write"));
    }
    page.wait(&shows("#note", "of another scenario"));
}

/// Another server takes over an open tab's port. The tab must notice, on a click and on focus.
pub(crate) fn old_tab() {
    let _shared = crate::MACHINE.read();
    let mut page = Page::blank(WINDOW);
    for ask in ["document.querySelector('#what-if').click()", "dispatchEvent(new Event('focus'))"] {
        let refuted = Explorer::start(LOST_WRITE, "actor");
        refuted.show(&mut page, &refuted.link);
        page.value("location.hash = '#/steps/0/0'");
        page.wait("app.selectedStep().path === '/0/0'");
        let port = refuted.port();
        drop(refuted);
        let holding = Explorer::start_at(port, "two-writers", "actor");
        page.value(&format!("setTimeout(() => {ask})"));
        page.wait(&shows("#note", "The server has changed"));
        assert_eq!(page.value(&shows("#ahead", "holds from here")), false);

        page.value("setTimeout(() => history.back())");
        page.wait("history.state !== undefined && location.search === `?${dynamo.identity}`");
        page.value("location.hash = '#/steps/0/0/0'");
        page.wait("window.app?.selectedStep().path === '/0/0/0'");
        page.value("window.isOld = true; setTimeout(() => location.reload())");
        page.wait("!window.isOld && window.app?.selectedStep().path === '/0/0/0'");
        assert!(holding.link.contains(&page.text("location.search")));
    }
}

pub(crate) fn merges() {
    let _shared = crate::MACHINE.read();
    let served = Served::start();
    let mut page = Page::open(&served.address, WINDOW);
    page.go_to(&format!("{}#cluster?nodes=3&n=3&r=2&w=2", served.address));
    page.settle();
    page.click("button", "Start the cluster");
    page.wait("document.querySelectorAll('#nodes .vertex').length === 3");
    page.fill("speed", "1000");
    page.fill("node", "1");
    for value in ["a".repeat(120), "b".repeat(120)] {
        send(&mut page, "put", &value, &format!("{value} at n1 → stored"));
    }
    send(&mut page, "get", "", "a and b");
    page.click("#replies button", "Replace both");
    page.wait(&shows(".notice", "too long"));
    page.value("{ one('#replies input').value = ''; one('#replies button').click(); }");
    page.wait(&shows(".notice:last-of-type", "Write a value"));

    page.click("[data-node='0']", "");
    page.click("#details button", "Cut it off");
    page.wait(&shows("#details", "is cut off"));
    page.value("{ one('#replies input').value = 'c'; const merge = one('#replies button'); merge.click(); merge.click(); }");
    page.wait(&shows("#replies p", "put cart = c at n1 → stored"));
    send(&mut page, "get", "", "get cart at n1 → c");
    page.wait(&shows("#load", "5 requests finished"));
    let saved = page.saved("#load a");
    // Latencies must be simulated times, not the much longer interval between the page's polls.
    for row in saved.lines().skip(1) {
        assert!(row.split(',').nth(1).unwrap().parse::<f64>().unwrap() < 200.0, "{saved}");
    }
}

pub(crate) fn ways_on_and_back() {
    let _shared = crate::MACHINE.read();
    let served = Served::start();
    let mut page = Page::open(&served.address, WINDOW);
    page.click("#checked button, #checked a", "Why?");
    page.click("[data-choice^='r='] a, [data-choice^='versioning'] a", "Watch the run");
    page.wait("document.querySelector('.player')");
    let saved = page.saved("[data-save*=toml]");
    page.go_to(&format!(
        "{}#promises?n=3&r=1&w=1&quorum=strict&faults=0&delays=wan",
        served.address
    ));
    page.click("[data-promise=regular] a", "Watch the run");
    page.click("main a", "Back to what this cluster guarantees");
    page.wait("one('#faults')?.value === '0' && one('#delays').value === 'wan'");
    drop_file(&mut page, &saved);
    page.wait("document.querySelector('.player')");

    let trace =
        finish(&mut command(&format!("check {LOST_WRITE} --property no-lost-write --json"))).1;
    for several in [format!("[{trace}, {trace}]"), format!("{trace}{trace}")] {
        drop_file(&mut page, &several);
        page.wait(&shows("main", "This file has 2 runs"));
        page.click("main li a", "no-lost-write");
        page.wait("document.querySelector('.player')");
    }
    drop_parts(&mut page, "['title = \"', new Uint8Array([0xe9]), '\"']");
    page.wait(&shows(".notice", "it is not UTF-8 text"));
}

pub(crate) fn changed_run() {
    let _shared = crate::MACHINE.read();
    let folder = tempfile::tempdir().unwrap();
    let saved = folder.path().join("lost.run");
    assert_eq!(finish(command(&format!("trace {LOST_WRITE} --save")).arg(&saved)).0, Some(0));
    let mut page = Page::blank(WINDOW);
    let explorer = Explorer::start(&saved.display().to_string(), "cluster");
    explorer.show(&mut page, &explorer.link);
    page.wait(&shows("#verdicts", "Refuted after 4 actions"));
    for flags in ["--with versioning=dotted", "--without c1"] {
        let changed = Explorer::start(&format!("{} {flags}", saved.display()), "cluster");
        page.navigate(&changed.link);
        page.wait(&shows("#verdicts", "Holds: Eventually converges"));
        assert_eq!(page.value(&shows("#verdicts", "Refuted")), false, "{flags}");
    }
}

pub(crate) fn room_of_the_explorer() {
    let _shared = crate::MACHINE.read();
    let mut page = Page::blank(WINDOW);
    for scenario in [LOST_WRITE, "E4"] {
        let explorer = Explorer::start(scenario, "cluster");
        explorer.show(&mut page, &explorer.link);
        page.wait("inSight('#nodes') && inSight('#rest')?.innerText.includes('acknowledged')");
        let scrolls = "['#flying', '#rest'].map((id) => document.querySelector(id))\
                       .some((box) => box.scrollHeight > box.clientHeight + 1)";
        assert_eq!(page.value(scrolls), false, "{scenario}");
    }
}

fn start_cluster(page: &mut Page, address: &str) {
    page.go_to(&format!("{address}#cluster?nodes=3&n=3"));
    page.settle();
    page.click("button", "Start the cluster");
}

/// Sends a request with the page's form, and waits until the newest reply contains `reply`.
pub(crate) fn send(page: &mut Page, operation: &str, value: &str, reply: &str) {
    page.fill("operation", operation);
    page.fill("value", value);
    page.click("form button", "Send");
    page.wait(&shows("#replies p", reply));
}

pub(crate) fn typed_text() {
    let _shared = crate::MACHINE.read();
    let served = Served::start();
    let mut page = Page::open(&served.address, WINDOW);
    start_cluster(&mut page, &served.address);
    page.wait("document.querySelectorAll('#nodes .vertex').length === 3");
    page.fill("speed", "10");
    let values = ["=José's \"x\"", "<b>я\\блоки"];
    for value in values {
        send(&mut page, "put", value, &format!("{value} at n0 → stored"));
    }
    send(&mut page, "get", "", &values.join(" and "));

    // Submit the form of the reply as the Enter key would: while its input field still has the
    // focus.
    page.value(
        "{ const field = one('#replies input'); field.focus(); field.form.requestSubmit(); }",
    );
    let both = values.join(", ");
    page.wait(&shows("#replies p", &format!("put cart = {both} at n0 → stored")));
    send(&mut page, "get", "", &format!("→ {both}"));

    page.wait(&shows("#load", "5 requests finished"));
    let csv = page.saved("#load a");
    assert!(csv.contains(",put,cart,puts-stored,0,\"'=José's \"\"x\"\"\"\n"), "{csv}");
}

pub(crate) fn no_cluster_ends_unasked() {
    let _shared = crate::MACHINE.read();
    let served = Served::start();
    let mut page = Page::open(&served.address, WINDOW);
    let mut links = Vec::new();
    for _ in 0..3 {
        page.go_to(&format!("{}#cluster?nodes=3&n=3", served.address));
        page.settle();
        page.value("{ const start = one('button.large'); start.click(); start.click(); }");
        page.wait("document.querySelectorAll('#nodes .vertex').length === 3");
        links.push(page.text("location.href"));
    }
    start_cluster(&mut page, &served.address);
    page.wait(&shows("body", "3 clusters are running"));
    page.go_to(&links[0]);
    page.wait("document.querySelectorAll('#nodes .vertex').length === 3");
}

/// Drops a file with `text` on the page.
pub(crate) fn drop_file(page: &mut Page, text: &str) {
    drop_parts(page, &format!("[{text:?}]"));
}

/// Drops a file whose content is the JavaScript array `parts`.
fn drop_parts(page: &mut Page, parts: &str) {
    page.value(&format!(
        "{{ const all = new DataTransfer(); all.items.add(new File({parts}, 'file')); \
         document.querySelector('main').dispatchEvent(\
         new DragEvent('drop', {{ dataTransfer: all, bubbles: true, cancelable: true }})); }}"
    ));
}

pub(crate) fn own_question() {
    let _shared = crate::MACHINE.read();
    let served = Served::start();
    let open = |page: &mut Page, part: &str| {
        page.go_to(&format!("{}#{part}", served.address));
        page.settle();
    };
    let mut page = Page::open(&served.address, WINDOW);
    page.click("#checked button, #checked a", "Why?");
    page.wait(&shows("main", "With r=2,w=2"));

    open(&mut page, "lesson?number=1&task=2");
    page.fill("w", "");
    page.wait(&shows("main", "whole number"));
    assert_eq!(page.value(&shows("#answers", "Done")), false);

    open(&mut page, "promises?n=3&r=1&w=1&quorum=strict&faults=0&delays=wan");
    page.wait("all('details code').some((code) => code.textContent.includes('--faults 0'))");
    let advice = page.text("one('[data-promise=regular] a[href^=\"#promises\"]').href");
    assert!(advice.contains("faults=0") && advice.contains("delays=wan"), "{advice}");

    open(&mut page, "promises?n=5&nodes=4");
    assert_eq!(page.text("one('#n').value"), "5");

    open(&mut page, "report?name=checker");
    let local =
        "all('main a').map((it) => it.getAttribute('href')).filter((it) => !/^(#|http)/.test(it))";
    assert_eq!(page.text(&format!("{local}.join()")), "");

    drop_file(&mut page, "");
    page.wait(&shows("body", "The file is empty"));
    drop_file(&mut page, "format = 1\nclustre = { n = 1, r = 1, w = 1 }");
    page.wait(&shows("#checked .refusal", "Line 2"));
    drop_file(&mut page, &finish(&mut command(&format!("check {LOST_WRITE} --json"))).1);
    page.wait("document.querySelector('.player')");
}
