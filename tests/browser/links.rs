//! Tests that the page of `dynamo web` leads to the run that it has announced.

use crate::ask::checked;
use crate::chromium::Page;
use crate::faithful::{WINDOW, drop_file, shows};
use crate::served::Served;
use dynamo_harness::commands::{command, finish};

/// If the page has too little time to find a run, it shows a command that finds the run.
pub(crate) fn long_search() {
    let _shared = crate::MACHINE.read();
    let served = Served::start();
    let cluster = "n=3&r=2&w=2&quorum=strict&read-repair=blocking";
    let mut page = Page::open(&format!("{}#promises?{cluster}", served.address), WINDOW);
    let watch = "all('[data-promise=monotonic-reads] a').find((link) => link.innerText.includes('Watch the run'))";
    page.wait(watch);
    let hurried = Served::with_timeout("10ms");
    let run = page.text(&format!("{watch}.hash"));
    page.go_to(&format!("{}{run}", hurried.address));
    page.wait("one('.verdict code')");
    let line = page.text("one('.verdict code').textContent");
    let shown = finish(&mut command(line.strip_prefix("dynamo ").unwrap())).1;
    assert!(shown.contains("loses its disk"), "{shown}");
}

pub(crate) fn saved_change() {
    let _shared = crate::MACHINE.read();
    let (served, folder) = (Served::start(), tempfile::tempdir().unwrap());
    let mut page =
        Page::open(&format!("{}#check?scenario=two-writers&delays=2", served.address), WINDOW);
    page.click("#checked a", "Why?");
    page.click("[data-choice='versioning=vector-clock'] a", "Watch the run");
    page.wait("one('.player')");
    let saved = page.saved("[data-save*=toml]");
    assert!(saved.contains("delays = 2"), "{saved}");
    let file = folder.path().join("run.toml");
    std::fs::write(&file, saved).unwrap();
    let (verdicts, answer) = (checked(&file), page.text("one('.caption .answer').innerText"));
    assert!(answer.contains("is refuted") && verdicts.contains(&answer), "{answer}: {verdicts}");
}

pub(crate) fn old_traces() {
    let _shared = crate::MACHINE.read();
    let served = Served::start();
    let mut page = Page::open(&served.address, WINDOW);
    for (name, steps) in [("format-2-cut-off", 5), ("format-2-session", 4)] {
        let text = std::fs::read_to_string(format!("models/tests/traces/golden/{name}.json"));
        drop_file(&mut page, &text.unwrap());
        page.wait(&shows("main", "its own digests were not compared"));
        let is_tab_marked = page.value("Boolean(one('nav [aria-current]', document))");
        page.click("main li a", "");
        page.wait("one('.player, .refusal')");
        assert!(page.text("main.innerText").contains(&format!("step 0 of {steps}")), "{name}");
        page.press("End");
        page.wait(&format!("{} && one('#here button')", shows(".end", "c0.1 = timed-out")));
        assert_eq!(is_tab_marked, false, "the list of a file's runs belongs to no tab");
    }
}
