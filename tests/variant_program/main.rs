//! Tests `dynamo::main_with`. If `VARIANT` is set, this program acts as the `dynamo` command with
//! that protocol variant. Otherwise it runs the tests, which start it again with `VARIANT` set.

mod detector;
#[allow(unreachable_pub)] // The file is the text of the manual.
mod manual;

use detector::Detector;
use dynamo_allocator as _;
use libtest_mimic::{Arguments, Trial};
use std::path::Path;
use std::process::{Command, ExitCode};

fn main() -> ExitCode {
    match std::env::var("VARIANT").as_deref() {
        Ok("manual") => manual::main(),
        Ok(name) => dynamo::main_with(Detector { skips_the_silent: name == "mistake" }),
        Err(_) => {
            type Test = fn(&Path);
            let tests: [(&str, Test); 3] = [
                ("a_mistake_is_found_and_replayed_everywhere", found_and_replayed),
                ("the_program_of_the_manual_checks_and_simulates", program_of_the_manual),
                ("a_verb_that_knows_only_the_shipped_protocol_refuses", refused_verbs),
            ];
            let trial = |(name, test): (&str, fn(&Path))| {
                Trial::test(name, move || {
                    test(tempfile::tempdir()?.path());
                    Ok(())
                })
            };
            libtest_mimic::run(&Arguments::from_args(), tests.map(trial).into()).exit_code()
        }
    }
}

/// Runs the command of `variant` in `folder`, or the shipped command if `variant` is `shipped`.
/// Asserts the exit code, and returns all output with single spaces.
#[track_caller]
fn run(folder: &Path, variant: &str, words: &str, code: i32) -> String {
    let (shipped, own) = (env!("CARGO_BIN_EXE_dynamo").into(), std::env::current_exe().unwrap());
    let mut command = Command::new(if variant == "shipped" { shipped } else { own });
    command.args(words.split(' ')).env("VARIANT", variant).env("XDG_CACHE_HOME", folder);
    let output = command.current_dir(folder).output().unwrap();
    let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    assert_eq!(output.status.code(), Some(code), "{words}: {text}");
    Vec::from_iter(text.split_whitespace()).join(" ")
}

fn found_and_replayed(folder: &Path) {
    let scenario = r#"
        format = 1
        cluster = { nodes = 2, n = 2, r = 1, w = 2, quorum = "strict", anti-entropy = "off" }
        client = [{ steps = ["put k@0", "get k@1"] }]
        expect = { regular = "holds" }
    "#;
    std::fs::write(folder.join("two.toml"), scenario).unwrap();
    let right = run(folder, "right", "check two.toml", 0);
    assert!(right.contains("Protocol: the variant detector-1"), "{right}");

    let wrong = run(folder, "mistake", "check two.toml", 1);
    let own = std::env::current_exe().unwrap();
    assert!(wrong.contains(&format!("See a run: {} trace ", own.display())), "{wrong}");

    let trace = run(folder, "mistake", "trace two.toml --save run.json", 0);
    for part in ["n0 sets timer Round { watcher: ", "has_beaten: true }", "has_beaten: false }"] {
        assert!(trace.contains(part), "`{part}` is missing in: {trace}");
    }
    assert!(!trace.contains('#'), "a timer lacks its fields: {trace}");
    let replayed = run(folder, "mistake", "replay run.json", 0);
    assert_eq!(replayed.matches("every node is as in the model").count(), 3, "{replayed}");

    for verb in ["trace", "replay", "explore --port 0"] {
        for other in ["shipped", "manual"] {
            let said = run(folder, other, &format!("{verb} run.json"), 2);
            assert!(said.contains("this trace is of the variant detector-1"), "{said}");
        }
    }
    run(folder, "shipped", "trace two-writers --with versioning=vector-clock --save lost.json", 0);
    assert!(run(folder, "right", "replay lost.json", 2).contains("is of the shipped protocol"));
}

fn program_of_the_manual(folder: &Path) {
    assert!(run(folder, "manual", "check", 0).contains("3 properties hold"));
    let mean = |variant| {
        let json: serde_json::Value =
            serde_json::from_str(&run(folder, variant, "simulate --runs 1 --json", 0)).unwrap();
        json["outcome"].to_string()
    };
    assert_ne!(mean("manual"), mean("shipped"));
}

fn refused_verbs(folder: &Path) {
    for words in ["promises --n 3", "museum", "web", "check generated", "torture"] {
        let said = run(folder, "right", words, 64);
        assert!(said.contains("knows only the shipped protocol"), "{said}");
    }
}
