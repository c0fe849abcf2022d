//! Builds a copy of the workspace with all deliberate mistakes planted in its source. At run time,
//! an environment variable enables one of the mistakes.

use crate::list::{CHECK, CLIENT, CORE, Mistake, REDUCTIONS, SERVER, TRANSPORT};
use crate::weave::{Place, find, weave};
use dynamo_models::clock::Instant;
use std::collections::BTreeMap;
use std::fs;
use std::os::unix::process::ExitStatusExt as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;

/// Source code that is added to the protocol core, but only in the copy of the workspace.
const PLANTED: &str = r#"
extern crate std;

/// Whether `DYNAMO_MISTAKE` enables the injected bug `number` in this process.
pub fn planted(number: usize) -> bool {
    static CHOSEN: std::sync::LazyLock<usize> = std::sync::LazyLock::new(|| {
        std::env::var("DYNAMO_MISTAKE").ok().and_then(|text| text.parse().ok()).unwrap_or(0)
    });
    *CHOSEN == number
}
"#;

/// The files and folders that the copy of the workspace needs in order to build.
const PARTS: [&str; 9] = [
    "Cargo.toml",
    "Cargo.lock",
    "src",
    "models",
    "tests",
    "benches",
    "examples",
    "reports",
    "docs",
];

/// Returns the source files in which bugs can be planted: those of the protocol core, the server,
/// the transport, the client, the state-space reductions and the check. Tests are excluded.
pub(crate) fn sources(workspace: &Path) -> Vec<(String, String)> {
    let parts = [CORE, REDUCTIONS, SERVER, TRANSPORT, CLIENT, CHECK].concat();
    let files = parts.into_iter().map(|folder| walk(&workspace.join(folder)));
    let mut sources = Vec::new();
    for file in files.flatten() {
        let name = file.strip_prefix(workspace).expect("it is in there");
        let name = name.to_string_lossy().into_owned();
        if name.ends_with(".rs") && !name.contains("/tests/") {
            sources.push((name, fs::read_to_string(&file).expect("source is text")));
        }
    }
    sources
}

/// The copy of the workspace that contains the planted mistakes. It is kept between runs, so that
/// only changed files are compiled again.
pub(crate) struct Copy(PathBuf);

impl Copy {
    /// Copies the workspace, and inserts the deliberate bugs (`mistakes`) into its source. Skips a
    /// bug if the source text that it replaces does not occur exactly once.
    pub(crate) fn new(workspace: &Path, mistakes: &[Mistake]) -> Copy {
        let sources = sources(workspace);
        let numbered = (1..).zip(mistakes);
        let places: Vec<Place> =
            numbered.filter_map(|(number, mistake)| find(&sources, number, mistake).ok()).collect();
        let mut contents: BTreeMap<PathBuf, Vec<u8>> = BTreeMap::new();
        for part in PARTS {
            for file in walk(&workspace.join(part)) {
                let name = file.strip_prefix(workspace).expect("it is in there").to_owned();
                contents.insert(name, fs::read(&file).expect("it can be read"));
            }
        }
        for (file, (name, source)) in sources.iter().enumerate() {
            let places = places.iter().filter(|place| place.file == file).collect();
            let mut woven = weave(source, places);
            if name == "src/protocol/lib.rs" {
                woven += PLANTED;
            }
            contents.insert(name.into(), woven.into_bytes());
        }
        for root in [
            "models/cluster_model/lib.rs",
            "src/runtime/server/lib.rs",
            "src/transport/lib.rs",
            "src/client/lib.rs",
            "models/checker/lib.rs",
        ] {
            let root = contents.get_mut(Path::new(root)).expect("the root of the crate");
            root.extend(b"pub(crate) use dynamo_protocol::planted;\n");
        }
        contents.insert("models/examples/runner.rs".into(), include_bytes!("runner.rs").into());
        contents.insert("models/examples/refiner.rs".into(), include_bytes!("refiner.rs").into());
        contents.insert(
            "src/tools/simulator/examples/seeds.rs".into(),
            include_bytes!("seeds.rs").into(),
        );
        let copy = workspace.join("target/mistakes");
        write(&copy, &contents);
        Copy(copy)
    }

    /// Runs cargo in the copy and waits for it.
    pub(crate) fn build(&self, arguments: &[&str]) {
        let status = self.cargo().args(arguments).status().expect("cargo runs");
        assert!(
            status.success(),
            "the planted core does not build: does `new` have the type of `old`?"
        );
    }

    /// Checks the default suite with the planted bug `number` enabled, and begins with the scenarios
    /// `first`. Returns the unexpected verdicts if the suite detects the bug. `mistake` can specify
    /// which property must detect the bug, and in at least how many scenarios.
    pub(crate) fn check(&self, number: usize, mistake: &Mistake, first: &str) -> Option<String> {
        let mut runner = Command::new(self.0.join("target/release/examples/runner"));
        runner.env("DYNAMO_FIRST", first);
        runner.env("DYNAMO_SCENARIOS", mistake.scenarios.unwrap_or(1).to_string());
        run(runner.envs(mistake.property.iter().map(|name| ("DYNAMO_PROPERTY", name))), number)
    }

    /// Checks one scenario with the planted bug `mistake` enabled. Returns two texts: the verdicts
    /// of the normal check, and the verdicts of the coarse abstraction (`docs/search.md`) on its
    /// own.
    pub(crate) fn answers(&self, mistake: usize, scenario: &Path) -> (String, String) {
        let mut runner = Command::new(self.0.join("target/release/examples/runner"));
        let output = runner.arg(scenario).env("DYNAMO_MISTAKE", mistake.to_string()).output();
        let said = String::from_utf8(output.expect("it was built").stdout).expect("text");
        let lines_of = |prefix| {
            String::from_iter(said.split_inclusive('\n').filter(|line| line.starts_with(prefix)))
        };
        let (verdicts, coarse) = (lines_of("verdict: "), lines_of("coarse: "));
        assert!(!verdicts.is_empty(), "the check of {scenario:?} has not ended: {said}");
        println!("mistake {mistake}: {verdicts}{coarse}");
        (verdicts, coarse)
    }

    /// Checks a correct application with the planted bug `mistake`, and returns the report.
    pub(crate) fn application(&self, mistake: usize) -> String {
        let mut runner = Command::new(self.0.join("target/release/examples/runner"));
        let output =
            runner.arg("--application").env("DYNAMO_MISTAKE", mistake.to_string()).output();
        String::from_utf8(output.expect("it was built").stdout).expect("text")
    }

    /// Enables the planted bug `mistake`, and checks that nodes follow the proved model
    /// (`refines`). Searches up to `states` states of each scenario. Returns the first forbidden
    /// step, if any.
    pub(crate) fn refine(&self, mistake: usize, states: u64) -> Option<String> {
        let mut refiner = Command::new(self.0.join("target/release/examples/refiner"));
        run(refiner.arg(states.to_string()), mistake)
    }

    /// Enables the planted bug `mistake`, and runs the test that compares the core with
    /// `converges.ivy`, the proved model of convergence. Returns the name of the broken rule, if
    /// any.
    pub(crate) fn rounds(&self, mistake: usize) -> Option<String> {
        let mut cargo = self.cargo();
        cargo.args(ROUND_TESTS).arg("the_core_follows").env("PROPTEST_MAX_SHRINK_ITERS", "0");
        let output = cargo.env("DYNAMO_MISTAKE", mistake.to_string()).output().expect("cargo runs");
        let said = String::from_utf8_lossy(&output.stdout);
        let rule = said.lines().find_map(|line| line.strip_prefix("Test failed: "));
        assert!(rule.is_some() || said.contains("1 passed"), "{output:?}");
        rule.map(String::from)
    }

    /// Simulates up to a thousand seeds with the planted bug `mistake` enabled. Returns the first
    /// violated property, if any.
    pub(crate) fn simulate(&self, mistake: usize) -> Option<String> {
        run(&mut Command::new(self.0.join("target/release/examples/seeds")), mistake)
    }

    /// Enables the planted bug `mistake`, and simulates two clusters that share one network. Runs
    /// all these tests with 10 seeds, and then one of them with 500. Returns the first failure, if
    /// any.
    pub(crate) fn simulate_copies(&self, mistake: usize) -> Option<String> {
        [("10", "copies::"), ("500", "a_copy_never")].into_iter().find_map(|(runs, tests)| {
            run(self.cargo().args(SIMULATOR_TESTS).arg(tests).env("RUNS", runs), mistake)
        })
    }

    /// Enables the planted bug `mistake`, and runs the tests of the transport, the server and the
    /// client. Returns the first failure, if any.
    pub(crate) fn unit_tests(&self, mistake: usize) -> Option<String> {
        run(self.cargo().args(UNIT_TESTS), mistake)
    }

    /// Enables the planted bug `mistake`, and runs the client library's tests in simulated time.
    /// They use the same small set of seeds as a plain `cargo test`. Returns the first failure, if
    /// any.
    pub(crate) fn simulate_library(&self, mistake: usize) -> Option<String> {
        ["library::", "service::"].into_iter().find_map(|tests| {
            run(self.cargo().env_remove("THOROUGH").args(SIMULATOR_TESTS).arg(tests), mistake)
        })
    }

    /// Runs the protocol core's tests with the planted bug `mistake` enabled. The slow tests with
    /// random inputs run last. Returns the first failure, if any.
    pub(crate) fn test(&self, mistake: usize) -> Option<String> {
        let slow = ["total::", "agree::", "cluster::"];
        let skipped: Vec<&str> = slow.iter().flat_map(|name| ["--skip", name]).collect();
        let mut runs = [&skipped[..], &[]]
            .into_iter()
            .flat_map(|skipped| CORE_TESTS.map(|tests| (tests, skipped)));
        runs.find_map(|(tests, skipped)| {
            let mut cargo = self.cargo();
            // Do not let Proptest save a failing input, because it would run that input again for
            // the next planted bug.
            cargo.env("PROPTEST_DISABLE_FAILURE_PERSISTENCE", "1");
            run(cargo.args(tests).args(["--", "--include-ignored"]).args(skipped), mistake)
        })
    }

    /// Enables one mistake in a state-space reduction, and runs the tests that compare reduced and
    /// unreduced searches. Returns the first failure, if any.
    pub(crate) fn reductions(&self, mistake: usize) -> Option<String> {
        // The fastest tests come first.
        [
            "coarse",
            "stories",
            "outcomes",
            "abstraction",
            "packed",
            "symmetry",
            "verdicts",
            "messages",
        ]
        .into_iter()
        .find_map(|tests| {
            let mut cargo = self.cargo();
            run(
                cargo.args(REDUCTION_TESTS).args([
                    "--",
                    "--include-ignored",
                    &format!("reductions::{tests}"),
                ]),
                mistake,
            )
        })
    }

    /// Enables the planted bug `mistake`, and runs the tests of how the checker derives its
    /// verdicts, also under limits. Returns the first failure, if any.
    pub(crate) fn verdicts(&self, mistake: usize) -> Option<String> {
        [
            "conclusions::",
            "a_limit_before",
            "a_bound_without",
            "false_holds::",
            "limits::",
            "own_code::ideal",
        ]
        .into_iter()
        .find_map(|tests| {
            run(
                self.cargo().env_remove("THOROUGH").args(REDUCTION_TESTS).args([
                    tests,
                    "--",
                    "--include-ignored",
                ]),
                mistake,
            )
        })
    }

    fn cargo(&self) -> Command {
        let mut cargo = Command::new(env!("CARGO"));
        cargo.current_dir(&self.0).env("CARGO_TARGET_DIR", self.0.join("target"));
        cargo.env("THOROUGH", "1");
        cargo.env("CARGO_PROFILE_RELEASE_DEBUG", "0").env("RUSTFLAGS", "--cap-lints=allow");
        cargo
    }
}

/// Cargo arguments that run the core's unit tests and its integration tests.
pub(crate) const CORE_TESTS: [&[&str]; 2] = [
    &["test", "--release", "-p", "dynamo-protocol", "--lib"],
    &["test", "--release", "--test", "protocol"],
];

/// Cargo arguments that run the tests of the state-space reductions.
pub(crate) const REDUCTION_TESTS: [&str; 4] = ["test", "--release", "--test", "models"];

const ROUND_TESTS: [&str; 6] = ["test", "--release", "-p", "dynamo-proofs", "--test", "rounds"];

/// Cargo arguments that run the tests of the transport, the server and the client.
pub(crate) const UNIT_TESTS: [&str; 11] = [
    "test",
    "--release",
    "-p",
    "dynamo-server",
    "-p",
    "dynamo-client",
    "-p",
    "dynamo-library-tests",
    "--lib",
    "--test",
    "transport",
];

pub(crate) const SIMULATOR_TESTS: [&str; 4] = ["test", "--release", "--test", "simulator"];

/// The time limit for one run of the suite or of some tests. A planted mistake may cause an endless
/// loop.
const TIME_LIMIT: Duration = Duration::from_secs(600);

const SIGKILL: i32 = 9;

/// Runs `program` with the planted bug `mistake` enabled. Returns the reason if the program fails.
/// A run that is killed for its time or memory has not noticed the bug, because the machine may only be busy.
fn run(program: &mut Command, mistake: usize) -> Option<String> {
    let output = tempfile::tempfile().expect("a file for the output");
    let (out, errors) = (output.try_clone(), output.try_clone());
    program.env("DYNAMO_MISTAKE", mistake.to_string()).stdin(Stdio::null());
    program.stdout(out.expect("a handle")).stderr(errors.expect("a handle"));
    let (mut child, start) = (program.spawn().expect("it was built"), Instant::now());
    let status = loop {
        if let Some(status) = child.try_wait().expect("it is a child") {
            break status;
        }
        if start.elapsed() > TIME_LIMIT {
            // A test would outlive the `cargo` that has started it. Without `pkill` it does.
            let mut children = Command::new("pkill");
            children.args(["-KILL", "-P", &child.id().to_string()]).status().ok();
            child.kill().expect("it is a child");
        }
        std::thread::sleep(Duration::from_millis(20));
    };
    let said = read(output);
    // If only a test is killed, its `cargo` says so and fails in the usual way.
    if status.signal() == Some(SIGKILL) || said.contains("(signal: 9, SIGKILL") {
        assert_ne!(mistake, 0, "{program:?} was killed, even without a mistake");
        println!("inconclusive: with mistake {mistake}, {program:?} ran out of time or memory");
        return None;
    }
    if status.success() {
        return None;
    }
    let panic = said.lines().find(|line| line.contains("panicked at"));
    let last = said.lines().rev().find(|line| !line.trim().is_empty()).unwrap_or_default();
    Some(panic.map_or(last, str::trim).to_owned())
}

fn read(mut file: fs::File) -> String {
    use std::io::{Read as _, Seek as _};
    let mut text = Vec::new();
    file.rewind().and_then(|()| file.read_to_end(&mut text)).expect("it can be read");
    String::from_utf8_lossy(&text).into_owned()
}

/// Writes the files that have changed, and removes those that no longer exist.
fn write(copy: &Path, contents: &BTreeMap<PathBuf, Vec<u8>>) {
    for folder in ["src", "models", "tests", "benches", "examples"] {
        for file in walk(&copy.join(folder)) {
            if !contents.contains_key(file.strip_prefix(copy).expect("it is in there")) {
                fs::remove_file(file).expect("it is ours");
            }
        }
    }
    for (name, content) in contents {
        let path = copy.join(name);
        if fs::read(&path).is_ok_and(|old| old == *content) {
            continue;
        }
        fs::create_dir_all(path.parent().expect("it is in a folder")).expect("it can be made");
        fs::write(path, content).expect("it can be written");
    }
}

/// All files at or below a path; empty if it does not exist.
fn walk(path: &Path) -> Vec<PathBuf> {
    let Ok(entries) = fs::read_dir(path) else {
        return if path.is_file() { vec![path.to_owned()] } else { Vec::new() };
    };
    entries.flat_map(|entry| walk(&entry.expect("it can be read").path())).collect()
}
