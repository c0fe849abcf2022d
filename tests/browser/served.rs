//! The page as `dynamo web` serves it.

use crate::chromium::{DESKTOP, Page};
use crate::tour;
use dynamo_harness::Serving;
use dynamo_harness::commands::command;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpStream;
use std::process::Stdio;

/// A running `dynamo web`.
pub(crate) struct Served {
    _process: Serving,
    pub(crate) address: String,
}

impl Served {
    /// Starts a server whose searches have so much time that a busy machine changes no answer.
    pub(crate) fn start() -> Served {
        Served::with_timeout("10m")
    }

    pub(crate) fn with_timeout(timeout: &str) -> Served {
        let mut web = command(&format!("web --port 0 --no-browser --timeout {timeout}"));
        let mut process = web.stdout(Stdio::piped()).spawn().unwrap();
        let mut line = String::new();
        BufReader::new(process.stdout.take().unwrap()).read_line(&mut line).unwrap();
        let address = line.split(' ').next().unwrap().to_owned();
        assert!(address.starts_with("http://127.0.0.1:"), "{line}");
        Served { _process: Serving(process), address }
    }
}

pub(crate) fn tour() {
    let _shared = crate::MACHINE.read();
    let served = Served::start();
    let mut page = Page::open(&served.address, DESKTOP);
    tour::promises(&mut page, &served.address);
    tour::cluster(&mut page, &served.address, "real");
    tour::parts(&mut page, &served.address);
}

pub(crate) fn editor() {
    let _shared = crate::MACHINE.read();
    let served = Served::start();
    tour::editor(&mut Page::open(&served.address, DESKTOP), &served.address);
}

/// Tests that the page stays responsive with a large cluster: no JavaScript task may run for 100
/// ms. Other programs on the machine can also cause delays, so it is enough if one of three
/// attempts passes.
pub(crate) fn large() {
    let _alone = crate::MACHINE.write();
    let served = Served::start();
    let mut page = Page::open(&served.address, DESKTOP);
    let mut longest = Vec::new();
    for _ in 0..3 {
        page.go_to(&format!("{}#cluster?nodes=60&n=3&partitions=256&bits=12", served.address));
        page.click("button", "Start the cluster");
        page.wait("document.querySelectorAll('#nodes .vertex').length === 60");
        page.value(
            "window.tasks = []; new PerformanceObserver((list) => tasks.push(...list.getEntries().map((one) => one.duration)))\
             .observe({ entryTypes: ['longtask'] })",
        );
        // Show that the check can fail: it detects a task that does block the page.
        page.value("setTimeout(() => { const end = performance.now() + 150; while (performance.now() < end); })");
        page.wait("tasks.some((duration) => duration >= 150)");
        page.value("tasks.length = 0");
        page.fill("speed", "1");
        page.fill("count", "10000");
        page.fill("parallel", "500");
        page.click("button", "Send them");
        page.wait("+document.querySelector('#load').dataset.finished >= 10000");
        let most = page.value("Math.max(0, ...tasks)").as_f64().unwrap();
        longest.push(most);
        if most <= 100.0 {
            return;
        }
        page.leave();
    }
    panic!("the main thread was held up for {longest:?} ms");
}

/// A page of another site can send requests to this machine, but gets no answers.
pub(crate) fn other_sites() {
    let served = Served::start();
    let host = served.address.trim_start_matches("http://").trim_end_matches('/');
    let ask = |headers: &str| {
        let mut stream = TcpStream::connect(host).unwrap();
        let request = format!(
            "POST /ask HTTP/1.1\r\n{headers}Content-Length: 6\r\nConnection: close\r\n\r\nmuseum"
        );
        stream.write_all(request.as_bytes()).unwrap();
        let mut answer = String::new();
        stream.read_to_string(&mut answer).unwrap();
        answer.lines().next().unwrap_or_default().to_owned()
    };
    assert!(ask(&format!("Host: {host}\r\nDynamo-Page: a.1\r\n")).contains("200"));
    assert!(ask(&format!("Host: {host}\r\n")).contains("403"), "no header of the page");
    assert!(
        ask("Host: evil.example\r\nDynamo-Page: a.1\r\n").contains("403"),
        "another name for this machine"
    );
}
