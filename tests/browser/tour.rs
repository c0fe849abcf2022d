//! User interactions with the web page. The tests run them both with and without a server.

use crate::chromium::{DESKTOP, LAPTOP, Look, PHONE, Page};

/// Tests the page of guarantees: lowers R until a guarantee breaks, and opens the counterexample.
/// Then steps through that run, takes a different step, and reopens the new run from its link.
pub(crate) fn promises(page: &mut Page, address: &str) {
    page.go_to(&format!("{address}#promises?n=3&r=2&w=2&quorum=strict"));
    page.settle();
    let verdict = "document.querySelector('[data-promise=regular]')?.className";
    assert_eq!(page.text(verdict), "kept");
    page.picture("promises");
    page.fill("r", "1");
    page.wait(&format!("{verdict} === 'broken'"));
    page.settle();
    assert!(
        page.text("document.querySelector('.staleness').innerText")
            .contains("A read finds the latest write in")
    );
    page.fill("r", "9");
    page.wait("document.getElementById('r-problem').textContent.includes('set r to at most 3')");
    page.fill("r", "1");
    page.settle();
    page.click("[data-promise=regular] a", "Watch the run");
    page.wait("document.querySelector('.player')");
    page.settle();
    run(page, address);
}

/// Steps through the run that the page currently shows.
fn run(page: &mut Page, address: &str) {
    let step = "document.querySelector('.controls output').textContent";
    assert!(page.text(step).starts_with("step 0 of "));
    page.press("ArrowRight");
    page.press("ArrowRight");
    page.wait(&format!("{step}.startsWith('step 2 of ')"));
    page.wait("document.querySelector('#here .taken')");
    page.press("End");
    page.wait("document.querySelector('.player.ended')");
    let ending = "document.querySelector('.end').innerText";
    assert!(page.text(ending).contains("This breaks the guarantee"));
    page.picture("run");
    page.press("ArrowLeft");
    page.wait("document.querySelectorAll('#here .choices li').length > 1");
    page.click("#here button", "What can still go wrong");
    page.wait("document.querySelector('#here .promises li')");
    // Branch off: choose a step that the original run did not take.
    page.click("#here .choices li:not(.taken) a", "");
    page.wait("!document.querySelector('.player:not(.ended) .end')");
    page.settle();
    let (told, link) = ("document.querySelector('.story').innerText", page.text("location.href"));
    let story = page.text(told);
    page.leave();
    page.go_to(&link);
    page.settle();
    assert_eq!(page.text(told), story, "the link opens the same run");
    file(page);
    let broken = link.replace("seal=", "seal=x");
    page.go_to(&format!("{address}#promises"));
    page.go_to(&broken);
    page.wait("document.querySelector('.refusal')?.textContent.includes('another version')");
}

/// Saves the open run as a trace file, and loads the file into the page twice: once by drag and
/// drop, and once in damaged form through the upload button.
fn file(page: &mut Page) {
    let told =
        "[...document.querySelectorAll('.story .jump')].map((one) => one.textContent).join()";
    let story = page.text(told);
    page.value(
        "engine.ask(document.querySelector('.exports a').dataset.save).then((answer) => {\
         window.saved = parsed(answer).querySelector('.file').textContent;\
         window.files = (text) => { const all = new DataTransfer(); all.items.add(new File([text], 'run.json')); return all; }; })",
    );
    page.value("location.hash = 'museum'");
    page.wait("shown === 'museum' && !document.querySelector('.player')");
    page.value(
        "document.querySelector('main').dispatchEvent(new DragEvent('drop', { dataTransfer: files(saved), bubbles: true, cancelable: true }))",
    );
    page.wait("document.querySelector('.player')");
    page.settle();
    assert_eq!(page.text(told), story, "the file has the same run");
    page.value(
        "(() => { const field = document.querySelector('input[type=file]'); \
         field.files = files(saved.replace(/\"n0\": \"..../, '\"n0\": \"0000')).files; \
         field.dispatchEvent(new Event('change', { bubbles: true })); })()",
    );
    page.wait("document.querySelector('.notice')?.textContent.includes('After step 1, n0 is in another state')");
}

/// Starts a cluster on the "Dynamo Simulator" page, sends it requests, and fails two nodes. Checks
/// that hints are stored and later handed off.
pub(crate) fn cluster(page: &mut Page, address: &str, nodes_are: &str) {
    page.go_to(&format!("{address}#cluster"));
    page.settle();
    for (field, value) in
        [("nodes", "8"), ("bits", "8"), ("partitions", "16"), ("n", "4"), ("r", "2"), ("w", "3")]
    {
        page.fill(field, value);
    }
    page.fill("nodes", "99");
    page.wait("document.getElementById('nodes-problem').textContent.includes('use 1 to 60')");
    page.fill("nodes", "8");
    page.fill("on", nodes_are);
    page.settle();
    page.click("button", "Start the cluster");
    page.wait("document.querySelectorAll('#nodes .vertex').length === 8");
    let is_simulated = nodes_are == "simulated";
    if is_simulated {
        page.fill("speed", "10");
    }
    page.fill("count", "0");
    page.click("button", "Send them");
    page.wait("document.getElementById('count-problem').textContent.includes('use 1 to')");
    page.fill("count", "200");
    page.click("button", "Send them");
    let finished = "+document.querySelector('#load').dataset.finished >= 200 && document.querySelector('#load').dataset.loaded === 'false'";
    page.wait(finished);
    [2, 5].into_iter().for_each(|node| change(page, node, "Kill it", "down"));
    page.fill("count", "2000");
    page.fill("parallel", "100");
    page.fill("gets", "10");
    if is_simulated {
        page.fill("speed", "1");
    }
    page.click("button", "Send them");
    page.wait("+document.querySelector('#summary').dataset.hints > 10");
    if is_simulated {
        page.wait("document.querySelectorAll('#flights circle').length > 10");
        page.fill("speed", "0.01");
        page.wait("[...document.querySelectorAll('#flights circle')].some((one) => Math.hypot(one.cx.baseVal.value, one.cy.baseVal.value) < 130)");
        page.picture("cluster");
        page.fill("speed", "10");
    }
    [2, 5].into_iter().for_each(|node| change(page, node, "Start it again", "up"));
    page.wait("document.querySelector('#summary').dataset.hints === '0' && document.querySelector('#summary').dataset.agree === 'true'");
    page.click("button", "Add a node");
    page.wait("document.querySelector('[data-node=\"8\"]')?.classList.contains('up')");
    let is_done = "document.querySelector('#summary').dataset.changing === 'false'";
    page.wait(is_done);
    change(page, 0, "Remove it from the cluster", "outside");
    page.fill("node", "8");
    siblings(page);
    page.click("button", "Stop this cluster");
    page.wait("document.querySelector('[data-live=cluster]')");
}

/// Selects `node` in the page, presses `button` in its details, and waits until the page shows the
/// node in `state`.
pub(crate) fn change(page: &mut Page, node: usize, button: &str, state: &str) {
    page.click(&format!("[data-node='{node}']"), "");
    page.wait(&format!(
        "document.querySelector('#details h2')?.textContent.startsWith('n{node} ')"
    ));
    page.click("#details button", button);
    page.wait(&format!(
        "document.querySelector('[data-node=\"{node}\"]').classList.contains('{state}')"
    ));
}

/// Writes one key twice without a context, which creates siblings. Then merges the siblings in the
/// page, as a user would.
fn siblings(page: &mut Page) {
    for value in ["apples", "pears"] {
        page.fill("value", value);
        page.click("form button", "Send");
        page.wait(&format!(
            "document.querySelector('#replies').innerText.includes('= {value} at n8 → stored')"
        ));
    }
    page.fill("operation", "get");
    page.click("form button", "Send");
    page.click("#replies button", "Replace both");
    page.wait("document.querySelector('#replies p').innerText.match(/^put cart = apples, pears .* stored/)");
    page.click("form button", "Send");
    page.wait(
        "document.querySelector('#replies p').innerText.match(/^get cart .* apples, pears$/)",
    );
}

/// axe-core 4.14.1 by Deque Systems (MPL-2.0), unchanged from npm. It checks the accessibility of a
/// page.
const AXE: &str = include_str!("axe.min.js");

/// Checks the accessibility of the current page with the tool axe-core.
fn is_accessible(page: &mut Page, part: &str) {
    let found = page.text(
        "axe.run(document, { resultTypes: ['violations'] }).then((result) => result.violations.map((one) => \
         `${one.id}: ${one.nodes.map((node) => node.html.slice(0, 120)).join(' ')}`).join('; '))",
    );
    assert_eq!(found, "", "{part}");
}

/// Opens every part of the page at phone and desktop size, in dark and light mode.
pub(crate) fn parts(page: &mut Page, address: &str) {
    let looks =
        [DESKTOP, Look { is_dark: true, ..DESKTOP }, PHONE, Look { is_dark: false, ..PHONE }];
    page.go_to(address);
    page.value(&format!("{AXE}; 0"));
    for part in [
        "check",
        "promises?n=3&r=2&w=2",
        "cluster",
        "lessons",
        "lesson?number=2",
        "museum",
        "results",
        "report?name=seeds",
        "scenarios",
        "run?bug=A9",
    ] {
        for look in looks {
            page.look(look);
            page.go_to(&format!("{address}#{part}"));
            page.settle();
            assert_eq!(
                page.value("document.querySelector('.refusal')"),
                serde_json::Value::Null,
                "{part}"
            );
            let is_wide = "document.documentElement.scrollWidth > innerWidth";
            assert_eq!(page.value(is_wide), false, "{part} is wider than {} pixels", look.width);
            is_accessible(page, part);
        }
    }
    page.look(DESKTOP);
}

/// Tests the scenario editor. Opens a scenario that allows a stale read, sets R first to an invalid
/// value and then to one that prevents the stale read, and checks that the edit survives a reload.
pub(crate) fn editor(page: &mut Page, address: &str) {
    let story = "format = 1\ntitle = '<i>Stale</i> </textarea>'\ncluster = { nodes = 2, n = 2, r = 1, w = 1 }\n\
                 client = [{ steps = ['put k', 'get k'] }]\noutcomes = { 'c0.2 = none' = 'never' }";
    let shows = |verdict| {
        format!(
            "document.querySelector('[data-verdict={verdict}]')?.getBoundingClientRect().bottom < innerHeight"
        )
    };
    page.look(LAPTOP);
    page.go_to(&format!("{address}#{}", dynamo_web::Query::new("run").with("text", story)));
    page.settle();
    page.click(".player a", "Edit the scenario");
    page.wait(&shows("possible"));
    page.fill("text", &story.replace("r = 1", "r = 3"));
    page.wait("document.querySelector('#checked .refusal')?.textContent.startsWith('Line 3:')");
    let mended = story.replace("r = 1", "r = 2");
    page.fill("text", &mended);
    page.wait(&shows("never"));
    let link = page.text("location.href");
    page.leave();
    page.go_to(&link);
    page.wait(&shows("never"));
    assert_eq!(page.text("document.querySelector('#text').value"), mended);
    assert_eq!(page.text("document.querySelector('h1').textContent"), "<i>Stale</i> </textarea>");
}
