//! Runs `dynamo explore` as a user does.
#![cfg(feature = "verify")]

use crate::support::{Running, command, file, finish};
use serde_json::Value;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

const STALE: &str = r#"
format = 1
title = "A read may go backwards"
cluster = { nodes = 2, n = 2, r = 1, w = 1, quorum = "strict", read-repair = "off", anti-entropy = "off" }
client = [{ steps = ["put k@0"] }, { steps = ["get k@0", "get k@1"] }]
[expect]
no-lost-write = "holds"
monotonic-reads = "refuted"
linearizable = "refuted"
"#;

/// Builds a `dynamo explore` command for the scenario `file`. An empty `file` means no scenario.
fn explore(file: &Path, arguments: &str) -> Command {
    let mut command = command("explore");
    command.args(Some(file).filter(|file| *file != Path::new("")));
    command.args(arguments.split_whitespace());
    command.current_dir(env!("CARGO_TARGET_TMPDIR"));
    command
}

fn refusal(file: &Path, arguments: &str) -> String {
    let stderr = crate::support::refusal(&explore(file, arguments).output().expect("dynamo runs"));
    assert_eq!(stderr.trim_end().lines().count(), 1, "{stderr}");
    stderr
}

/// A running `dynamo explore` process. It is killed if the test fails.
pub(crate) struct Page {
    child: Running,
    sentence: String,
    /// Host and port.
    host: String,
    /// The part of the address after `#/steps`.
    path: String,
}

impl Page {
    pub(crate) fn open(file: &Path, arguments: &str) -> Page {
        let mut command = explore(file, &format!("{arguments} --port 0"));
        let mut child = command.stdout(Stdio::piped()).spawn().expect("dynamo runs");
        let mut lines = BufReader::new(child.stdout.as_mut().expect("a pipe")).lines();
        let mut line = || lines.next().expect("a line").expect("text");
        let (sentence, address) = (line(), line());
        let rest = address.strip_prefix("http://").expect(&address);
        let (host, link) = rest.split_once("/?").expect(&address);
        let (_, path) = link.split_once("#/steps").expect(&address);
        let (host, path) = (host.to_string(), path.to_string());
        Page { child: Running(child), sentence, host, path }
    }

    fn ask(&self, path: &str, headers: &str) -> String {
        let mut stream = TcpStream::connect(&self.host).expect("it listens");
        write!(stream, "GET {path} HTTP/1.0\r\n{headers}\r\n\r\n").expect("a request");
        let mut response = String::new();
        stream.read_to_string(&mut response).expect("a response");
        response
    }

    fn get(&self, path: &str) -> String {
        let response = self.ask(path, &format!("Host: {}", self.host));
        let (head, body) = response.split_once("\r\n\r\n").expect("a head and a body");
        assert!(head.starts_with("HTTP/1.") && head.contains(" 200 "), "{head}");
        body.to_string()
    }

    pub(crate) fn json(&self, path: &str) -> Value {
        serde_json::from_str(&self.get(path)).expect("JSON")
    }

    /// Fetches the Explorer's JSON for the state at `path`, such as `/1/0/2`.
    fn view(&self, path: &str) -> Value {
        let (before, last) = path.rsplit_once('/').expect("a path");
        self.json(&format!("/.states{before}"))[last.parse::<usize>().expect("a number")].take()
    }

    /// Returns the verdict that the page lists for a property, and the JSON of the state that the
    /// verdict links to.
    pub(crate) fn verdict(&self, name: &str) -> (String, Option<Value>) {
        let status = self.json("/.status");
        let mut lines = status["properties"].as_array().expect("a list").iter();
        let line = lines.find(|line| line[1] == name).unwrap_or_else(|| panic!("{name}: {status}"));
        let view = line[2].as_str().map(|link| self.view(&format!("/{link}")));
        (text(&line[3]["summary"]).into(), view)
    }

    /// Asserts that a property is refuted, and that its link leads to a diagram that says so.
    /// Returns the diagram.
    fn counterexample(&self, name: &str) -> String {
        let (verdict, view) = self.verdict(name);
        assert!(verdict.starts_with("⚠ Refuted after"), "{name}: {verdict}");
        let diagram = text(&view.expect("a link")["svg"]).to_owned();
        assert!(diagram.contains(&format!("{name} is false.")), "{diagram}");
        diagram
    }

    /// Stops the server with the signal that Ctrl-C sends.
    fn interrupt(mut self) {
        let pid = self.child.0.id().to_string();
        let sent = Command::new("kill").args(["-INT", &pid]).status().expect("kill runs");
        assert!(sent.success());
        assert_eq!(self.child.0.wait().expect("it ends").code(), Some(0));
    }
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_else(|| panic!("{value} is not a text"))
}

#[test]
fn the_page_opens_at_the_bad_step() {
    let page = Page::open(&file("stale.toml", STALE), "");
    assert_eq!(page.sentence, "monotonic-reads is refuted after 3 actions:");
    assert_eq!(page.path.split('/').count(), 1 + 1 + 3, "the initial state and 3 steps");
    let view = page.view(&page.path);
    assert_eq!(view["action"], "c1 asks n1: get k");
    let state = text(&view["state"]);
    assert!(state.starts_with("monotonic-reads: FALSE\n"), "{state}");
    assert!(state.contains("n0 holds k=v1") && state.contains("acknowledged: v1"), "{state}");
    assert_eq!(page.verdict("no-lost-write"), ("✓ Holds".into(), None));
    page.counterexample("monotonic-reads");
    page.counterexample("linearizable");
    assert_eq!(page.json("/.status")["properties"].as_array().map(Vec::len), Some(3));
    page.interrupt();
}

/// Visits every state in the Explorer. A property must have a warning icon exactly if the state's
/// text says that the property is false.
#[test]
fn the_icons_are_true_at_every_state() {
    let page = Page::open(
        &file("stale-icons.toml", STALE),
        "--property no-lost-write --property monotonic-reads",
    );
    let (mut waiting, mut seen, mut warnings) = (vec![String::new()], 0, 0);
    while let Some(path) = waiting.pop() {
        for view in page.json(&format!("/.states{path}")).as_array().expect("a list") {
            let here = format!("{path}/{}", view["actionIndex"]);
            let properties = view["properties"].as_array().expect("a list").iter();
            let warned = properties.filter(|property| property[3]["icon"] == "⚠");
            let warned: Vec<&str> = warned.map(|property| text(&property[1])).collect();
            let lines = text(&view["state"]).lines();
            let wrong: Vec<&str> = lines.filter_map(|line| line.strip_suffix(": FALSE")).collect();
            assert_eq!(warned, wrong, "at {here}");
            assert_eq!(text(&view["svg"]).contains(" is false."), !wrong.is_empty(), "at {here}");
            (seen, warnings) = (seen + 1, warnings + warned.len());
            waiting.extend(Some(here).filter(|here| here.split('/').count() < 8));
        }
    }
    assert!(seen >= 30 && warnings > 0, "{seen} states, {warnings} warnings");
    page.interrupt();
}

#[test]
fn the_outcome_of_a_question_gets_no_tick_and_its_own_cause() {
    let lines = "[outcomes]\n'c0.1 = stored' = 'possible'\n'c1.1 = v1' = '?'";
    let page = Page::open(&file("question.toml", &format!("{STALE}{lines}")), "");
    assert!(page.verdict("c0.1 = stored").0.starts_with("✓ Possible"));
    assert!(page.verdict("c1.1 = v1").0.starts_with("→ Possible"));
    let link = &page.json("/.status")["properties"][4][2];
    let drawing = page.json(&format!("/.diagram/{}", text(link)));
    assert_eq!(drawing["answer"], "Possible: the get c1.1 returns v1.");
}

#[test]
fn the_actors_can_be_explored() {
    let page = Page::open(&file("stale-actors.toml", STALE), "--encoding actor");
    assert!(page.sentence.starts_with("monotonic-reads is refuted"), "{}", page.sentence);
    assert_eq!(page.view(&page.path)["action"], "c1 asks n1: get k");
    assert!(text(&page.json("/.status")["model"]).ends_with("ActorCluster"));
    page.counterexample("linearizable");
    page.interrupt();
}

/// The Explorer must label a request with its client's name. After a timeout, client c0 starts a
/// new session, which the protocol calls c16. The label must still be c0.
#[test]
fn a_request_has_the_name_of_its_client() {
    let deletes =
        STALE.replace("w = 1", "w = 2").replace("put k@0", "put k@0\", \"delete-blind k@0");
    let deletes = deletes.replace("[expect]", "[faults]\ntimeouts = 1\n[expect]");
    for encoding in ["cluster", "actor"] {
        let arguments = format!("--encoding {encoding} --property no-lost-write");
        let page = Page::open(&file("sessions.toml", &deletes), &arguments);
        let mut path = page.path.clone();
        for action in ["c0 asks n0: put", "FAULT n0 early request-timeout", "c0 asks n0: delete"] {
            let views = page.json(&format!("/.states{path}"));
            let mut views = views.as_array().expect("a list").iter();
            let index = views.position(|view| text(&view["action"]).starts_with(action));
            path += &format!("/{}", index.expect(action));
        }
        let next = page.get(&format!("/.states{path}"));
        assert!(
            next.contains("request-timeout c0.2") && next.contains("deleted-by-c0.2"),
            "{next}"
        );
        for unreadable in ["c16.", "Id(", "RequestId"] {
            assert!(!next.contains(unreadable), "{unreadable} in {next}");
        }
    }
}

#[test]
fn a_scenario_that_holds_opens_at_the_start() {
    let page = Page::open(&file("holds.toml", STALE), "--property no-lost-write");
    assert!(page.sentence.starts_with("Every property holds"), "{}", page.sentence);
    assert_eq!(page.path, "/0");
    page.interrupt();
}

/// The page must open even if the exploration cannot finish.
#[test]
fn an_incomplete_exploration_is_inconclusive() {
    let large = STALE.replace("[expect]", "[faults]\ncrashes = 8\ndrops = 8\n[expect]");
    let large = large.replace("nodes = 2", "nodes = 7").replace("n = 2", "n = 5");
    let large = large.replace("\"put k@0\"", "\"put k\", \"get k\", \"put k\", \"get k\"");
    let large = file("large.toml", &large);
    let page = Page::open(&large, "--property no-lost-write --timeout 1s");
    assert!(page.sentence.starts_with("Nothing is refuted in"), "{}", page.sentence);
    assert!(page.sentence.contains("the limit of time came first"), "{}", page.sentence);
    assert_eq!(page.verdict("no-lost-write"), ("? Inconclusive".into(), None));
    assert_eq!(page.path, "/0");
    page.interrupt();
}

#[test]
fn a_mechanism_links_to_its_example_or_is_never_reached() {
    let reaches = format!("reaches = ['siblings', 'fresh-epoch']{STALE}");
    let page = Page::open(&file("reaches.toml", &reaches), "");
    assert_eq!(page.verdict("siblings"), ("⚠ Unreachable".into(), None));
    let (verdict, view) = page.verdict("fresh-epoch");
    assert_eq!(verdict, "✓ Reached after 1 action");
    assert!(text(&view.expect("a link")["svg"]).contains("reached: fresh-epoch"));
}

/// The Explorer must try every choice of the key's owners (placement). The first choice has two
/// copies in each zone. The counterexample needs a different choice, with three copies in zone a.
#[test]
fn a_counterexample_may_need_another_placement_of_the_key() {
    let zoned = r#"
format = 1
title = "Four copies in two zones"
cluster = { nodes = 5, n = 4, r = 2, w = 3, quorum = "strict", read-repair = "off", anti-entropy = "off", zones = ["a", "b", "a", "b", "a"] }
client = [{ steps = ["put k@0"] }]
expect = { durable-f = "refuted" }
"#;
    let page = Page::open(&file("zoned.toml", zoned), "--timeout 1h");
    assert!(page.counterexample("durable-f").contains("put k~"), "the key of another placement");
}

#[test]
fn a_property_that_the_engine_cannot_decide_does_not_hold() {
    let page = Page::open(Path::new("reap-livelock"), "--engine stateright-bfs");
    assert!(page.sentence.contains("2 of 2 properties are undecided"), "{}", page.sentence);
    assert_eq!(page.verdict("converges"), ("? Not checked".into(), None));
}

#[test]
fn a_cluster_can_be_given_by_flags() {
    let page = Page::open(Path::new(""), "--n 2 --r 1 --w 2 --quorum strict --timeout 1h");
    page.counterexample("available-writes");
    assert_eq!(page.verdict("available-reads").0, "✓ Holds");
}

#[test]
fn a_bug_of_the_museum_opens_at_its_counterexample() {
    let page = Page::open(Path::new("a1"), "--timeout 1h");
    page.counterexample("no-lost-write");
}

/// Saves the trace that `dynamo trace` finds for `scenario`, and returns the path of the file.
fn saved(name: &str, scenario: &str) -> PathBuf {
    let saved = file(name, "");
    assert_eq!(finish(command("trace --save").arg(&saved).arg(scenario)).0, Some(0));
    saved
}

#[test]
fn a_saved_example_marks_its_mechanisms() {
    let page =
        Page::open(&saved("saved-example.json", "figure-3"), "--timeout 0s --encoding actor");
    assert!(page.sentence.starts_with("The saved run has"), "{}", page.sentence);
    assert!(text(&page.view(&page.path)["svg"]).contains("reached: reconciled"));
}

#[test]
fn a_saved_run_opens_at_its_end_and_decides_its_property() {
    let page = Page::open(&saved("saved-run.json", "reap-livelock"), "--timeout 0s");
    assert!(page.sentence.starts_with("The saved run refutes converges"), "{}", page.sentence);
    assert_eq!(page.verdict("can-converge").0, "? Inconclusive");
    assert_eq!(page.verdict("the saved run").1, Some(page.view(&page.path)));
    assert!(page.counterexample("converges").contains("class=\"cycle\""));
}

/// The Explorer refuses requests that another website triggers in the user's browser. Such a
/// request has a foreign `Host` header (DNS rebinding) or a foreign `Origin` header.
#[test]
fn other_sites_get_nothing() {
    let page = Page::open(&file("guarded.toml", STALE), "");
    let own = format!("Host: {}", page.host);
    let from_elsewhere = format!("{own}\r\nOrigin: http://evil.example");
    for headers in ["Host: evil.example", from_elsewhere.as_str()] {
        let response = page.ask("/.status", headers);
        assert!(response.lines().next().is_some_and(|head| head.contains("403")), "{response}");
    }
    assert!(page.ask("/.status", &own).contains(" 200 "));
    page.interrupt();
}

#[test]
fn a_forwarded_port_is_served_but_not_a_page_of_another_port() {
    let page = Page::open(&file("forwarded.toml", STALE), "");
    for (port, status) in [(8080, " 200 "), (8081, " 403 ")] {
        let headers = format!("Host: localhost:8080\r\nOrigin: http://localhost:{port}");
        let response = page.ask("/.status", &headers);
        assert!(response.lines().next().is_some_and(|head| head.contains(status)), "{response}");
    }
    page.interrupt();
}

#[test]
fn a_taken_port_is_reported_in_one_sentence() {
    let taken = TcpListener::bind("127.0.0.1:0").expect("a port");
    let port = taken.local_addr().expect("an address").port();
    let message = refusal(&file("taken.toml", STALE), &format!("--port {port}"));
    assert!(message.contains(&format!("127.0.0.1:{port} cannot be listened on")), "{message}");
    assert!(message.contains("choose another port"), "{message}");
}

#[test]
fn bad_input_is_refused_in_one_sentence() {
    for (file, sentence) in [
        ("missing.toml", "there is no file missing.toml"),
        ("missing.json", "missing.json"),
        ("E12", "E12 is a bug of a single rule"),
        ("", "nothing to explore"),
    ] {
        let message = refusal(Path::new(file), "--port 0");
        assert!(message.contains(sentence), "{message}");
    }
}

#[test]
fn a_run_of_ones_own_is_judged_against_every_goal_and_the_bound() {
    let wrong =
        format!("{STALE}[search]\ndelays = 1\n[outcomes]\n'c1.1 = v1, c1.2 = none' = 'never'");
    let page = Page::open(&file("branch.toml", &wrong), "");
    let (mut path, mut view, mut actions) = ("/0".to_string(), Value::Null, String::new());
    for action in ["c0 asks", "c1 asks n0", "c1 asks n1"] {
        assert!(!view.to_string().contains('⚠'), "{view}");
        let next = page.json(&format!("/.successors{path}"));
        view = next
            .as_array()
            .unwrap()
            .iter()
            .find(|it| text(&it["action"]).starts_with(action))
            .unwrap()
            .clone();
        path += &format!("/{}", view["actionIndex"]);
        actions += text(&view["action"]);
    }
    let warned = view["properties"].as_array().unwrap().iter().filter(|it| it[3]["icon"] == "⚠");
    assert_eq!(
        Vec::from_iter(warned.map(|it| text(&it[1]))),
        ["monotonic-reads", "linearizable", "c1.1 = v1, c1.2 = none"]
    );
    assert!(!actions.contains("leaves the bound"), "one message is late: {actions}");
    assert!(view["svg"].is_null());
    let wider = wrong.replace("nodes = 2", "nodes = 3").replace("n = 2", "n = 3");
    let next = Page::open(&file("wider.toml", &wider), "").json("/.successors/0/0");
    let is_beyond = |start: &str| {
        let mut actions = next.as_array().unwrap().iter().map(|it| text(&it["action"]));
        actions.find(|it| it.starts_with(start)).expect(start).contains("leaves the bound")
    };
    assert!(is_beyond("c1 asks") && !is_beyond("n0 "), "{next}");
}
