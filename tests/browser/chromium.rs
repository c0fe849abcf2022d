//! Controls a real browser with the Chrome DevTools protocol, through a pipe. The tests need only
//! nine commands. The existing crates generate code for the whole protocol, which takes minutes to
//! compile.

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use dynamo_harness::Running;
use serde_json::{Value, json};
use std::io::{BufRead, BufReader, Write};
use std::path::{Path, PathBuf};
use std::process::{ChildStdin, ChildStdout, Command, Stdio};
use std::thread::sleep;
use std::time::{Duration, Instant};
use tempfile::TempDir;

/// How long a test waits for the page. The limit is generous because the machine may be busy.
const PATIENCE: Duration = Duration::from_secs(120);

/// Chromium or Chrome, if one is on PATH.
pub(crate) fn installed() -> Option<PathBuf> {
    let names = ["chromium", "chromium-browser", "google-chrome", "chrome"];
    let path = std::env::var_os("PATH")?;
    let folders: Vec<PathBuf> = std::env::split_paths(&path).collect();
    names
        .iter()
        .flat_map(|name| folders.iter().map(move |folder| folder.join(name)))
        .find(|file| file.is_file())
}

/// A page in its own browser. Dropping the value stops the browser.
pub(crate) struct Page {
    _browser: Running,
    input: ChildStdin,
    output: BufReader<ChildStdout>,
    session: Option<String>,
    sent: u64,
    _profile: TempDir,
}

/// The browser's screen size and colour scheme.
#[derive(Clone, Copy)]
pub(crate) struct Look {
    pub(crate) width: u32,
    pub(crate) height: u32,
    pub(crate) is_dark: bool,
}

pub(crate) const DESKTOP: Look = Look { width: 1280, height: 860, is_dark: false };
pub(crate) const LAPTOP: Look = Look { width: 1366, height: 768, is_dark: false };
pub(crate) const PHONE: Look = Look { width: 390, height: 844, is_dark: true };

impl Page {
    /// Opens an address of `dynamo web`.
    pub(crate) fn open(address: &str, look: Look) -> Page {
        let mut page = Page::blank(look);
        page.go_to(address);
        page
    }

    pub(crate) fn blank(look: Look) -> Page {
        let profile = tempfile::tempdir().unwrap();
        let binary = installed().expect("the test runs only if it is there");
        // The browser reads commands from file descriptor 3, and answers on file descriptor 4.
        let mut command = Command::new("sh");
        command.args(["-c", r#"exec "$0" "$@" 3<&0 4>&1 </dev/null >/dev/null 2>&1"#]).arg(binary);
        command.args([
            "--headless=new",
            "--remote-debugging-pipe",
            "--disable-gpu",
            "--no-first-run",
        ]);
        command.args([
            "--disable-background-networking",
            "--disable-component-update",
            "--disable-sync",
        ]);
        command.arg(format!("--user-data-dir={}", profile.path().display()));
        // The browser needs this flag to start as the user root, which is usual in containers.
        if rustix::process::getuid().is_root() {
            command.arg("--no-sandbox");
        }
        let mut browser = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
        let input = browser.stdin.take().unwrap();
        let output = BufReader::new(browser.stdout.take().unwrap());
        let _browser = Running(browser);
        let mut page = Page { _browser, input, output, session: None, sent: 0, _profile: profile };
        let target = page.command("Target.createTarget", json!({ "url": "about:blank" }));
        let attach = json!({ "targetId": target["targetId"], "flatten": true });
        let session = page.command("Target.attachToTarget", attach);
        page.session = session["sessionId"].as_str().map(String::from);
        page.look(look);
        page
    }

    /// Starts to load `address`, and does not wait for the page.
    pub(crate) fn navigate(&mut self, address: &str) {
        self.command("Page.navigate", json!({ "url": address }));
    }

    /// Sets the browser's screen size and colour scheme.
    pub(crate) fn look(&mut self, look: Look) {
        let Look { width, height, is_dark } = look;
        let size = json!({ "width": width, "height": height, "deviceScaleFactor": 1, "mobile": width < 600 });
        self.command("Emulation.setDeviceMetricsOverride", size);
        let scheme = json!({ "name": "prefers-color-scheme", "value": if is_dark { "dark" } else { "light" } });
        let motion = json!({ "name": "prefers-reduced-motion", "value": "reduce" });
        self.command("Emulation.setEmulatedMedia", json!({ "features": [scheme, motion] }));
        self.command("Emulation.setScrollbarsHidden", json!({ "hidden": true }));
    }

    /// Disconnects the browser from the network.
    pub(crate) fn go_offline(&mut self) {
        self.command("Network.enable", json!({}));
        let none = json!({ "offline": true, "latency": 0, "downloadThroughput": 0, "uploadThroughput": 0 });
        self.command("Network.emulateNetworkConditions", none);
    }

    /// Opens an address, or follows a link within the page that is open.
    pub(crate) fn go_to(&mut self, address: &str) {
        let (page, question) = address.split_once('#').unwrap_or((address, ""));
        if self.value("location.href.split('#')[0]") == page {
            self.value(&format!("location.hash = {question:?}"));
        } else {
            self.navigate(address);
        }
        self.wait("document.readyState === 'complete' && typeof engine === 'object'");
        self.wait("location.hash.slice(1) === (shown ?? '')");
    }

    /// Navigates away from the page, so that opening the next address reloads it.
    pub(crate) fn leave(&mut self) {
        self.navigate("about:blank");
        self.wait("typeof engine === 'undefined'");
    }

    /// Evaluates a JavaScript expression in the page. If the result is a JavaScript promise, waits
    /// for its value.
    #[track_caller]
    pub(crate) fn value(&mut self, expression: &str) -> Value {
        let asked =
            json!({ "expression": expression, "awaitPromise": true, "returnByValue": true });
        let answer = self.command("Runtime.evaluate", asked);
        assert!(answer["exceptionDetails"].is_null(), "{expression}: {answer:#}");
        answer["result"]["value"].clone()
    }

    #[track_caller]
    pub(crate) fn text(&mut self, expression: &str) -> String {
        let value = self.value(expression);
        value.as_str().unwrap_or_else(|| panic!("{expression} is {value}")).to_owned()
    }

    /// Waits until the JavaScript expression `condition` is true in the page.
    #[track_caller]
    pub(crate) fn wait(&mut self, condition: &str) {
        let deadline = Instant::now() + PATIENCE;
        while self.value(&format!("Boolean({condition})")) != true {
            if Instant::now() > deadline {
                let shown = self.text("document.querySelector('main')?.innerText ?? 'no page'");
                panic!("waited in vain for {condition}; the page shows:\n{shown}");
            }
            sleep(Duration::from_millis(30));
        }
    }

    /// Waits until all of the page's pending queries have been answered.
    #[track_caller]
    pub(crate) fn settle(&mut self) {
        self.wait("!document.querySelector('[data-ask], [aria-busy]')");
    }

    /// Clicks the first element that fits the selector and contains the text.
    #[track_caller]
    pub(crate) fn click(&mut self, selector: &str, text: &str) {
        // Prefer `click()`, which follows links. SVG elements lack it, so they get a mouse event.
        self.wait(&format!(
            "(() => {{ const one = [...document.querySelectorAll({selector:?})].find((one) => one.textContent.includes({text:?})); \
             if (one?.click) one.click(); else one?.dispatchEvent(new MouseEvent('click', {{ bubbles: true }})); \
             return one; }})()"
        ));
    }

    /// Returns the text of the file that the link with this selector saves.
    #[track_caller]
    pub(crate) fn saved(&mut self, selector: &str) -> String {
        self.text(&format!(
            "engine.ask(one({selector:?}).dataset.save).then((answer) => one('.file', parsed(answer)).textContent)"
        ))
    }

    /// Sets the value of a form field, as a user would.
    #[track_caller]
    pub(crate) fn fill(&mut self, field: &str, value: &str) {
        let set = format!(
            "(() => {{ const one = document.getElementById({field:?}); one.value = {value:?}; \
             for (const kind of ['input', 'change']) one.dispatchEvent(new Event(kind, {{ bubbles: true }})); }})()"
        );
        self.value(&set);
    }

    pub(crate) fn press(&mut self, key: &str) {
        for kind in ["keyDown", "keyUp"] {
            self.command("Input.dispatchKeyEvent", json!({ "type": kind, "key": key }));
        }
    }

    /// Takes a screenshot, and saves it in `docs/images` if `UPDATE` is set.
    pub(crate) fn picture(&mut self, name: &str) {
        let shot = self.command("Page.captureScreenshot", json!({ "format": "png" }));
        let picture = BASE64_STANDARD.decode(shot["data"].as_str().unwrap()).unwrap();
        assert!(picture.len() > 10_000, "{name} shows nothing");
        if std::env::var_os("UPDATE").is_some() {
            let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("docs/images");
            std::fs::create_dir_all(&folder).unwrap();
            std::fs::write(folder.join(name).with_extension("png"), picture).unwrap();
        }
    }

    /// Sends a DevTools command to the browser, and waits for its answer. Ignores events that
    /// arrive before the answer.
    #[track_caller]
    fn command(&mut self, method: &str, params: Value) -> Value {
        self.sent += 1;
        let mut command = json!({ "id": self.sent, "method": method, "params": params });
        if let Some(session) = &self.session {
            command["sessionId"] = json!(session);
        }
        self.input.write_all(format!("{command}\0").as_bytes()).expect("the browser runs");
        loop {
            let mut answer = Vec::new();
            self.output.read_until(0, &mut answer).expect("the browser answers");
            assert!(!answer.is_empty(), "the browser has ended at {method}");
            let mut answer: Value = serde_json::from_slice(&answer[..answer.len() - 1]).unwrap();
            if answer["id"] == self.sent {
                assert!(answer["error"].is_null(), "{method}: {answer}");
                return answer["result"].take();
            }
        }
    }
}
