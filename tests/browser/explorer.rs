//! Tests that the Explorer of `dynamo explore` shows the verdicts of `dynamo check` without
//! scrolling.

use crate::chromium::{DESKTOP, Page};
use dynamo_harness::Serving;
use dynamo_harness::commands::command;
use serde_json::Value;
use std::io::{BufRead, BufReader};
use std::process::{Command, Stdio};

/// The scenarios to explore, with their flags. The second field names the property whose
/// counterexample the page must show first, if any.
const SCENARIOS: [(&str, Option<&str>); 3] = [
    ("lecture-322-concurrent", Some("monotonic-reads")),
    ("hint-handoff-off", Some("converges")),
    ("hint --property no-lost-write --property converges --property available-writes", None),
];

/// JavaScript that defines `inSight(selector)`. The function returns the first matching element
/// that is visible without scrolling.
pub(crate) const IN_SIGHT: &str = "window.inSight = (selector) => [...document.querySelectorAll(selector)].find((one) => { \
    const box = one.getBoundingClientRect(), frame = one.closest('.hscroll')?.getBoundingClientRect(); \
    return box.height > 0 && box.bottom > (frame?.top ?? 0) && box.bottom <= Math.min(innerHeight, frame?.bottom ?? innerHeight); })";

/// A running `dynamo explore`.
pub(crate) struct Explorer {
    _process: Serving,
    pub(crate) link: String,
}

impl Explorer {
    pub(crate) fn start(scenario: &str, encoding: &str) -> Explorer {
        Explorer::start_at(0, scenario, encoding)
    }

    pub(crate) fn port(&self) -> u16 {
        self.link.split([':', '/']).nth(4).and_then(|port| port.parse().ok()).expect("a port")
    }

    pub(crate) fn start_at(port: u16, scenario: &str, encoding: &str) -> Explorer {
        let mut command = dynamo("explore", scenario, encoding);
        let mut process =
            command.arg(format!("--port={port}")).stdout(Stdio::piped()).spawn().unwrap();
        let link = BufReader::new(process.stdout.as_mut().unwrap()).lines().nth(1);
        Explorer { link: link.expect("a link").unwrap(), _process: Serving(process) }
    }

    /// Opens `link`, and waits until the page shows the verdicts and a state.
    pub(crate) fn show(&self, page: &mut Page, link: &str) {
        let origin = self.link.split("/?").next();
        page.navigate(link);
        page.wait(&format!(
            "location.origin === {:?} && document.querySelector('.hscroll svg') && window.app.status().properties.length",
            origin.unwrap()
        ));
        page.value(IN_SIGHT);
    }
}

fn dynamo(verb: &str, scenario: &str, encoding: &str) -> Command {
    command(&format!("{verb} {scenario} --encoding {encoding} --timeout 1h"))
}

pub(crate) fn cluster() {
    let _shared = crate::MACHINE.read();
    let mut page = Page::blank(DESKTOP);
    compare(&mut page, "cluster", "ClusterModel");
    expect_cycle(&mut page, "cluster");
}

pub(crate) fn actors() {
    let _shared = crate::MACHINE.read();
    let mut page = Page::blank(DESKTOP);
    compare(&mut page, "actor", "ActorCluster");
    expect_cycle(&mut page, "actor");
    let explorer = Explorer::start("E1 --delays 1", "actor");
    explorer.show(&mut page, &explorer.link);
    expect_violation(&mut page, "no-lost-write");
}

/// Tests the Explorer's "what if" button. The test takes some steps by hand, asks what can still go
/// wrong from there, and opens the counterexample that is found.
pub(crate) fn what_if() {
    let _shared = crate::MACHINE.read();
    let mut page = Page::blank(DESKTOP);
    let ask_after = |page: &mut Page, actions: &[&str]| {
        page.value("location.hash = '#/steps/0'");
        for (taken, action) in actions.iter().enumerate() {
            page.wait(&format!("app.selectedStep().pathSteps().length === {}", taken + 2));
            page.click(".main-flex-left > ul:last-child a", action);
        }
        page.wait(&format!("app.selectedStep().pathSteps().length === {}", actions.len() + 2));
        page.click("#what-if", "");
    };
    for encoding in ["cluster", "actor"] {
        let explorer = Explorer::start("lecture-311-concurrent --property regular", encoding);
        explorer.show(&mut page, &explorer.link);
        ask_after(&mut page, &["c1 asks", "c0 asks"]);
        page.click("#ahead a", "Watch the run");
        expect_violation(&mut page, "regular");
        assert!(page.text("app.selectedStep().pathSteps()[2].action").starts_with("c1 asks"));
        // After these steps, `regular` can no longer be violated: each get has either ended, or
        // will ask a node that has the write.
        ask_after(
            &mut page,
            &["c0 asks", "c0 asks", "n0 -> n1 replicate", "n0 -> n2 replicate", "c0 asks"],
        );
        page.wait("inSight('#ahead')?.innerText.includes('regular holds from here')");

        let explorer = Explorer::start("reap-livelock", encoding);
        explorer.show(&mut page, &explorer.link);
        ask_after(&mut page, &["c0 asks"]);
        page.click("#ahead a", "Watch the run");
        expect_violation(&mut page, "converges");
    }
}

/// Opens the Explorer's start page for a scenario with a livelock, and checks that the page shows
/// the cycle. The node names must stay visible above the long diagram.
fn expect_cycle(page: &mut Page, encoding: &str) {
    let explorer = Explorer::start("reap-livelock", encoding);
    explorer.show(page, explorer.link.split('#').next().unwrap());
    expect_violation(page, "converges");
    page.wait("inSight('svg .cycle') && inSight('svg .box') && inSight('.main-flex-left > ul:last-child')");
    page.value("location.hash += '?offset=2'");
    page.wait("document.querySelector('svg .later') && document.querySelector('svg .cycle')");
    page.value("location.hash = '#/steps/1/0/999'");
    page.wait("inSight('#note')?.innerText.includes('does not fit')");
}

fn compare(page: &mut Page, encoding: &str, model: &str) {
    for (scenario, refuted) in SCENARIOS {
        let checked = dynamo("check", scenario, encoding).arg("--json").output().unwrap();
        let checked: Value = serde_json::from_slice(&checked.stdout).unwrap();
        let checked = checked["properties"].as_array().unwrap();
        let explorer = Explorer::start(scenario, encoding);
        explorer.show(page, &explorer.link);

        let lines = page.text("document.querySelector('#verdicts').innerText");
        let (examples, verdicts): (Vec<&str>, Vec<&str>) =
            lines.lines().partition(|line| line.contains(": Sometimes "));
        assert_eq!(verdicts, Vec::from_iter(checked.iter().map(line)), "{scenario}");
        page.wait("inSight('#verdicts li:last-child')");
        let all = page.text("document.body.innerText");
        assert!(all.contains(&format!("Model: {model}")), "{all}");
        for word in ["Searching", "explore everything", "Id(", "RequestId", "c16.", "c32."] {
            assert!(!all.contains(word), "{scenario} shows {word}:\n{all}");
        }
        match refuted {
            Some(property) => expect_violation(page, property),
            None => assert!(!all.contains('⚠') && !examples.is_empty(), "{all}"),
        }

        for property in checked.iter().filter(|property| property["verdict"] == "refuted") {
            let name = property["name"].as_str().unwrap();
            page.click("#verdicts a", name);
            expect_violation(page, name);
        }
        for mechanism in examples.iter().filter_map(|line| line.rsplit(' ').next()) {
            page.click("#verdicts a", mechanism);
            page.wait(&format!(
                "inSight('#findings')?.innerText.includes('✓ {mechanism} is reached')"
            ));
        }
    }
}

/// The line that the page must show for a verdict of `dynamo check --json`.
fn line(property: &Value) -> String {
    let name = property["name"].as_str().unwrap();
    let kind = if name == "converges" { "Eventually" } else { "Always" };
    match property["verdict"].as_str().unwrap() {
        "holds" => format!("✓ Holds: {kind} {name}"),
        "refuted" => format!(
            "⚠ Refuted after {} actions: {kind} {name}",
            property["counterexample"]["steps"].as_array().unwrap().len()
        ),
        other => panic!("{name} is {other}"),
    }
}

/// Asserts that the page marks the violation in three places: the sentence above the diagram, the
/// diagram, and the list of actions.
fn expect_violation(page: &mut Page, property: &str) {
    page.wait(&format!("inSight('#findings')?.innerText.startsWith('⚠ {property} is false here')"));
    page.wait(&format!(
        "[...document.querySelectorAll('svg text.bad')].some((one) => \
         one.textContent.endsWith('{property} is false.') && inSight(`svg text.bad[y=\"${{one.getAttribute('y')}}\"]`))"
    ));
    page.wait("document.querySelector('.is-selected-state').innerText.startsWith('⚠')");
}
