//! Measures whether `dynamo check` notices mistakes: bugs that are planted in the protocol core on
//! purpose. The test plants all mistakes from this folder in a copy of the workspace, and builds
//! that copy once. It then enables one mistake at a time, and checks the default suite of
//! scenarios. If the suite misses a mistake, or no scenario can show it, the test runs the core's
//! own tests.
//!
//! ```text
//! cargo test --test mistakes                      which entries are out of date
//! cargo test --test mistakes -- --ignored noticed --nocapture
//! cargo test --test mistakes -- --ignored deviates --nocapture
//! MISTAKE=hint cargo test ...        only those with "hint" in their name or mechanism
//! SHARE=3/20 cargo test ...          only the third of twenty shares
//! ```

mod copy;
mod list;
mod noticed_in;
mod refinement;
mod weave;

use copy::{CORE_TESTS, Copy, REDUCTION_TESTS, SIMULATOR_TESTS, UNIT_TESTS, sources};
use list::{Catcher, Mistake, mistakes};
use noticed_in::NoticedIn;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Mutex;
use std::sync::atomic::{AtomicUsize, Ordering};
use weave::find;

/// Cargo arguments that build `runner.rs`. They name no package, so that the libraries get the same
/// features as for the tests, and are compiled only once.
const RUNNER: [&str; 4] = ["build", "--release", "--example", "runner"];

/// The planted bugs of `hidden/` that the search of the coarse abstraction does not find. Only the
/// test of the abstraction's assumptions (premises) detects them. Each entry has the bug's name,
/// and a part of the expected error message.
const ONLY_BY_PREMISE: [(&str, &str); 3] = [
    ("a-retry-sends-a-forwarded-put-on", "a background step"),
    ("ack-for-another-put", "an open request"),
    ("a-new-disk-refuses-every-session", "a new client"),
];

/// The planted bugs of `hidden/` on whose scenarios the coarse abstraction gives no verdict. The
/// first keeps a layout change from finishing, and the second needs last-writer-wins.
const NOT_COARSE: [&str; 2] = ["only-a-new-confirmation-opens-a-stage", "equal-roots-end-a-refill"];

/// The check that detected a planted bug, with its message. `None` if no check detected the bug.
type Found = Option<(Catcher, String)>;

/// Each planted bug replaces a piece of source text. If that text has changed, the bug cannot be
/// planted, and would silently go untested.
#[test]
fn every_mistake_is_up_to_date() {
    let (workspace, all) = everything();
    let outdated = outdated(&workspace, &all);
    assert!(outdated.is_empty(), "bring these up to date:\n{}", outdated.join("\n"));
    for mistake in all.iter().filter(|mistake| mistake.caught_by == Catcher::Hidden) {
        let file = format!("models/tests/mistakes/hidden/{}.toml", mistake.name);
        assert!(workspace.join(&file).exists(), "write {file}");
    }
}

/// Compiles the source with all planted bugs. If a type has changed, a bug's new code may no longer
/// compile, even though the text that it replaces is still in the source.
#[test]
#[ignore = "compiles a copy of the core; `.ci/thorough` runs it"]
fn every_mistake_compiles() {
    let (workspace, all) = everything();
    let planted = [
        "-p",
        "dynamo-models",
        "-p",
        "dynamo-server",
        "-p",
        "dynamo-client",
        "--no-default-features",
    ];
    Copy::new(&workspace, &all).build(&[&["check"], &planted[..]].concat());
}

#[test]
#[ignore = "takes minutes: it builds a copy of the core and checks the suite once for each mistake"]
fn every_mistake_is_noticed() {
    let (workspace, all) = everything();
    let (copy, outdated) = (Copy::new(&workspace, &all), outdated(&workspace, &all));
    outdated.iter().for_each(|line| println!("OUT OF DATE {line}"));
    let is_asked = |&(number, mistake): &(usize, &Mistake)| {
        // Skip the bugs of `hidden/`. The test `no_reduction_hides_a_mistake` covers them.
        mistake.is_selected(number)
            && mistake.caught_by != Catcher::Hidden
            && !outdated.iter().any(|line| line.starts_with(&format!("{}: ", mistake.name)))
    };
    let numbered = all.iter().enumerate().map(|(index, mistake)| (index + 1, mistake));
    let asked: Vec<_> = numbered.filter(is_asked).collect();
    assert!(!asked.is_empty(), "MISTAKE and SHARE select no mistake");

    let are_for_check = asked.iter().any(|(_, mistake)| mistake.caught_by == Catcher::Check);
    if are_for_check {
        copy.build(&RUNNER);
        assert_eq!(
            copy.check(0, &Mistake::default(), ""),
            None,
            "without a mistake every verdict is as expected"
        );
    }
    let mut noticed_in = NoticedIn::load(&workspace);
    let mut found = by_check(&copy, &asked, &noticed_in);
    for ((_, mistake), found) in asked.iter().zip(&found) {
        if let Some((_, said)) = found {
            noticed_in.learn(mistake, said);
        }
    }
    noticed_in.save(&all);
    for catcher in [
        Catcher::Simulator,
        Catcher::Copies,
        Catcher::Library,
        Catcher::UnitTests,
        Catcher::Verdicts,
    ] {
        by_tests(&copy, catcher, &asked, &mut found);
    }
    let is_reduction = |mistake: &Mistake| mistake.caught_by == Catcher::Reductions;
    let left = || found.iter().zip(&asked).filter(|(found, _)| found.is_none());
    if left().any(|(_, (_, mistake))| is_reduction(mistake)) {
        copy.build(&[&REDUCTION_TESTS[..], &["--no-run"]].concat());
        assert_eq!(copy.reductions(0), None, "without a mistake the reductions are sound");
    }
    let is_of_core = |mistake: &Mistake| mistake.caught_by < Catcher::Reductions;
    if left().any(|(_, (_, mistake))| is_of_core(mistake)) {
        CORE_TESTS.iter().for_each(|tests| copy.build(&[&tests[..], &["--no-run"]].concat()));
        assert_eq!(copy.test(0), None, "without a mistake the core passes its tests");
    }
    for (found, (number, mistake)) in found.iter_mut().zip(&asked) {
        if found.is_none() && mistake.caught_by < Catcher::Verdicts {
            *found = if is_reduction(mistake) {
                copy.reductions(*number).map(|said| (Catcher::Reductions, said))
            } else {
                copy.test(*number).map(|said| (Catcher::CoreTests, said))
            };
            tell(mistake, found);
        }
    }
    print!("{}", table(&asked, &found));
    let missed = asked.iter().zip(&found).filter(|((_, mistake), found)| {
        found.as_ref().is_none_or(|(catcher, _)| *catcher > mistake.caught_by)
    });
    let missed: Vec<&str> = missed.map(|((_, mistake), _)| mistake.name.as_str()).collect();
    assert!(missed.is_empty(), "not noticed by what was expected to: {missed:?}");
    assert!(outdated.is_empty(), "some mistakes are out of date, see above");
}

/// Each scenario in `hidden/` is named after a planted bug that violates the scenario's property.
/// With that bug enabled, neither the check nor the coarse abstraction alone may report `holds`.
#[test]
#[ignore = "builds a copy of the core; `.ci/thorough` runs it"]
fn no_reduction_hides_a_mistake() {
    let (workspace, all) = everything();
    let copy = Copy::new(&workspace, &all);
    copy.build(&RUNNER);
    for file in std::fs::read_dir(workspace.join("models/tests/mistakes/hidden")).unwrap() {
        let file = file.unwrap().path();
        let index = all.iter().position(|it| *it.name == *file.file_stem().unwrap()).unwrap();
        if !all[index].is_selected(index + 1) {
            continue;
        }
        let (verdicts, coarse) = copy.answers(0, &file);
        assert_eq!(
            coarse.is_empty(),
            NOT_COARSE.contains(&&*all[index].name),
            "{file:?}: {coarse}"
        );
        assert!(verdicts.contains(": holds") && !coarse.contains("Broken"), "{file:?}");
        let (verdicts, coarse) = copy.answers(index + 1, &file);
        assert!(!verdicts.contains(": holds") && !coarse.contains(": holds"), "{file:?}");
        for (_, premise) in ONLY_BY_PREMISE.iter().filter(|it| it.0 == all[index].name) {
            assert!(coarse.contains(premise), "only this premise shows it: {premise}");
        }
    }
}

/// Applications are checked on an ideal store, which runs none of the core's code and so cannot
/// show a bug in it. The additional check of the real cluster, on one key, must detect such a bug.
#[test]
#[ignore = "builds a copy of the core; `.ci/thorough` runs it"]
fn the_ideal_store_hides_no_mistake() {
    let (workspace, all) = everything();
    let copy = Copy::new(&workspace, &all);
    copy.build(&RUNNER);
    assert!(copy.application(0).starts_with("both stay: holds\n  on a regular store"));
    let index = all.iter().position(|one| one.name == "a-get-returns-the-newest-copy").unwrap();
    let report = copy.application(index + 1);
    assert!(report.starts_with("both stay: refuted"), "{report}");
}

/// Returns the path of the workspace, and the list of all bugs to plant.
fn everything() -> (PathBuf, Vec<Mistake>) {
    let models = Path::new(concat!(env!("CARGO_MANIFEST_DIR"), "/../../models"));
    let workspace = models.parent().expect("the workspace").to_owned();
    (workspace, mistakes(&models.join("tests/mistakes")))
}

/// Returns one line for each planted bug that is out of date: the source text that it replaces does
/// not occur exactly once.
fn outdated(workspace: &Path, all: &[Mistake]) -> Vec<String> {
    let sources = sources(workspace);
    let line = |mistake: &Mistake| {
        let count = find(&sources, 0, mistake).err()?;
        Some(format!("{}: its text occurs {count} times", mistake.name))
    };
    all.iter().filter_map(line).collect()
}

/// Runs the scenario suite once for each planted bug that a scenario can expose. Uses all CPU
/// cores, with one bug on each.
fn by_check(copy: &Copy, asked: &[(usize, &Mistake)], noticed_in: &NoticedIn) -> Vec<Found> {
    let (next, found) = (AtomicUsize::new(0), Mutex::new(vec![None; asked.len()]));
    std::thread::scope(|scope| {
        for _ in 0..std::thread::available_parallelism().map_or(1, usize::from) {
            scope.spawn(|| {
                while let Some((index, (number, mistake))) = {
                    let index = next.fetch_add(1, Ordering::Relaxed);
                    asked.get(index).map(|mistake| (index, mistake))
                } {
                    if mistake.caught_by > Catcher::Check {
                        continue;
                    }
                    let said = copy.check(*number, mistake, noticed_in.scenarios(mistake));
                    let noticed = said.map(|said| (Catcher::Check, said));
                    tell(mistake, &noticed);
                    found.lock().expect("no panic")[index] = noticed;
                }
            });
        }
    });
    found.into_inner().expect("no panic")
}

/// Runs the simulations or tests that `catcher` stands for, once for each planted bug that they are
/// expected to detect. Stores the results in `found`.
fn by_tests(copy: &Copy, catcher: Catcher, asked: &[(usize, &Mistake)], found: &mut [Found]) {
    let of_catcher = |(_, mistake): &(usize, &Mistake)| mistake.caught_by == catcher;
    if !asked.iter().any(of_catcher) {
        return;
    }
    let run = if catcher == Catcher::Copies {
        copy.build(&[&SIMULATOR_TESTS[..], &["--no-run"]].concat());
        Copy::simulate_copies
    } else if catcher == Catcher::Library {
        copy.build(&[&SIMULATOR_TESTS[..], &["--no-run"]].concat());
        Copy::simulate_library
    } else if catcher == Catcher::UnitTests {
        copy.build(&[&UNIT_TESTS[..], &["--no-run"]].concat());
        Copy::unit_tests
    } else if catcher == Catcher::Verdicts {
        copy.build(&[&REDUCTION_TESTS[..], &["--no-run"]].concat());
        Copy::verdicts
    } else {
        copy.build(&["build", "--release", "--example", "seeds"]);
        Copy::simulate
    };
    assert_eq!(run(copy, 0), None, "without a mistake no promise is broken");
    let of_catcher = found.iter_mut().zip(asked).filter(|(_, asked)| of_catcher(asked));
    for (found, (number, mistake)) in of_catcher {
        *found = run(copy, *number).map(|said| (catcher, said));
        tell(mistake, found);
    }
}

fn tell(mistake: &Mistake, found: &Found) {
    let Mistake { mechanism, name, thought, .. } = mistake;
    match found {
        Some((catcher, said)) => println!("{mechanism}/{name}: {catcher:?}: {said}"),
        None => println!("{mechanism}/{name}: not noticed ({thought})"),
    }
}

/// Formats a table that counts the detected bugs, by the mechanism that they break and by the check
/// that detected them.
fn table(asked: &[(usize, &Mistake)], found: &[Found]) -> String {
    let mut counts: BTreeMap<&str, [usize; 4]> = BTreeMap::new();
    for ((_, mistake), found) in asked.iter().zip(found) {
        let column = match found {
            Some((Catcher::Check, _)) => 1,
            Some(_) => 2,
            None => 3,
        };
        for name in [mistake.mechanism.as_str(), "~ all"] {
            let counts = counts.entry(name).or_default();
            counts[0] += 1;
            counts[column] += 1;
        }
    }
    let mut table = String::from("| mechanism | planted | `dynamo check` | tests | nobody |\n");
    table += "|---|---:|---:|---:|---:|\n";
    for (mechanism, [planted, check, tests, nobody]) in counts {
        let mechanism = mechanism.trim_start_matches("~ ");
        table += &format!("| {mechanism} | {planted} | {check} | {tests} | {nobody} |\n");
    }
    table
}
