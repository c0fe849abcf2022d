//! Checks scenarios as `dynamo check` does, to see whether they detect a planted bug (a mistake).
//! The smallest scenarios run early, and the generated ones last. This program is compiled in the
//! copy of the workspace that contains the mistakes, as an example of `dynamo-models`.
//!
//! The arguments are scenarios or folders. Without arguments, the program checks the default suite.
//! For named scenarios, it also prints the setup, and the counterexamples of unexpected verdicts.
//! With the argument `--application`, it checks one correct application instead.
//!
//! It reads these environment variables:
//!
//! - `DYNAMO_MISTAKE` selects the mistake.
//! - `DYNAMO_FIRST` names scenarios that run before all others, with spaces between them.
//! - `DYNAMO_SCENARIOS` (default 1): the program fails as soon as this many scenarios have an
//!   unexpected verdict.
//! - `DYNAMO_PROPERTY`: if it is set, other properties are ignored.
//! - `DYNAMO_ONLY` selects the hand-written scenarios (`written`) or the generated ones
//!   (`generated`). `own` checks the hand-written ones as if they were a user's own files, for
//!   which the checker switches to the abstraction sooner.
//! - `DYNAMO_WITHOUT` lists kinds of generated scenarios to skip.

use dynamo_models::application::{Application, Store};
use dynamo_models::check::{Check, Outcome, Report, Verdict};
use dynamo_models::cluster_model::{KnownGossip, RealPuts, coarse, coarse_form, model_like};
use dynamo_models::cluster_model::placements::Placements;
use dynamo_models::cluster_model::{Abstraction, ClusterModel};
use dynamo_models::search::{Exhaust as _, Limits, Threads};
use dynamo_models::analyses::generator::draws::{Draw, draws};
use dynamo_models::scenario::{Property, Scenario, Tier};
use dynamo_models::trace::{Trace, text::text};
use std::collections::BTreeMap;
use std::num::NonZero;
use std::process::ExitCode;

const STUCK: &str = "its setup is impossible";

/// One scenario of the suite.
enum Case<'a> {
    Written(&'a Scenario),
    Generated(Draw),
}

fn main() -> ExitCode {
    let here = env!("CARGO_MANIFEST_DIR");
    let mut paths: Vec<String> = std::env::args().skip(1).collect();
    if paths == ["--application"] {
        println!("{}", correct_application());
        return ExitCode::SUCCESS;
    }
    let tells = !paths.is_empty();
    if !tells {
        paths.push(format!("{here}/scenarios"));
    }
    let load = |path: &String| Scenario::load_all(path).expect("scenarios can be read");
    let mut scenarios: Vec<_> = paths.iter().flat_map(load).collect();
    scenarios.retain(|(_, scenario)| scenario.tier == Tier::Default);
    let golden = std::fs::read_to_string(format!("{here}/tests/golden/suite.txt"));
    let golden = golden.expect("the golden file is there");
    let states: BTreeMap<&str, u64> = golden.lines().filter_map(size).collect();
    let states = |name: &String| states.get(name.as_str()).copied().unwrap_or(100_000);
    scenarios.sort_by_key(|(name, _)| states(name));
    let enough = std::env::var("DYNAMO_SCENARIOS").map_or(1, |text| text.parse().expect("a number"));
    let only = std::env::var("DYNAMO_ONLY").unwrap_or_default();
    let check_written = |name: &String, scenario: &Scenario| {
        // Set a state limit, because a planted bug may make the state space infinite. The limit is
        // generous because it also applies to the searches that look ahead from single states.
        // A look-ahead search can be far larger than the main search.
        let limit = 10 * states(name) + 1_100_000;
        let limits = Limits { states: Some(limit), threads: NonZero::new(1), ..Limits::default() };
        let mut check = Check::new(scenario).limits(limits);
        if only == "own" {
            // Save time by not repeating the check with other owners of the key. That could change
            // only a verdict's caveat, not the verdict.
            check = check.with_variations(false);
        } else if !tells {
            check = check.testing_the_protocol();
        }
        let Ok(report) = check.run() else { return vec![STUCK.into()] };
        println!("{name}: {} states", report.unique());
        if tells {
            tell(&report);
        }
        wrong(&report)
    };
    let mut cases = Vec::new();
    if only != "generated" {
        cases.extend(scenarios.iter().map(|(name, scenario)| (name.clone(), Case::Written(scenario))));
    }
    if !tells && only != "written" && only != "own" {
        let skipped = std::env::var("DYNAMO_WITHOUT").unwrap_or_default();
        for draw in draws(0) {
            let name = draw.name();
            if name.rsplit_once('-').is_some_and(|(kind, _)| skipped.split(',').all(|other| other != kind)) {
                cases.push((format!("generated-{name}"), Case::Generated(draw)));
            }
        }
    }
    let first = std::env::var("DYNAMO_FIRST").unwrap_or_default();
    let places: BTreeMap<&str, usize> = first.split(' ').zip(0..).collect();
    cases.sort_by_key(|(name, _)| places.get(name.as_str()).copied().unwrap_or(usize::MAX));
    let mut noticed = Vec::new();
    for (name, case) in cases {
        println!("{name}");
        let mut wrong = match case {
            Case::Written(scenario) => check_written(&name, scenario),
            Case::Generated(draw) => check_generated(&draw),
        };
        wrong.retain(|it| it != STUCK || std::env::var("DYNAMO_PROPERTY").is_err());
        if !wrong.is_empty() {
            noticed.push(format!("{name}: {}", wrong.join(", ")));
            println!("{}", noticed.join("; "));
            if noticed.len() >= enough {
                return ExitCode::FAILURE;
            }
        }
    }
    ExitCode::SUCCESS
}

/// Returns the unexpected results of a generated scenario.
fn check_generated(draw: &Draw) -> Vec<String> {
    if draw.with_impossible_setup().is_some() {
        return vec![STUCK.into()];
    }
    let tested = draw.test();
    if tested.stall.is_some() {
        return vec!["a change never ends".into()];
    }
    tested.sample.refuted.as_ref().map(wrong).unwrap_or_default()
}

/// Checks an application that is correct on the ideal store: a get returns both of two concurrent puts.
fn correct_application() -> Report {
    let put = |store: &mut dyn Store, value| store.put("k", value).map(|()| 0);
    Application::on("cluster = { nodes = 3, n = 3, r = 2, w = 2, quorum = 'strict' }")
        .expect("it is a cluster")
        .client(|store| put(store, "a"))
        .client(|store| put(store, "b"))
        .then(|store| store.get("k").map(|siblings| siblings.len()))
        .always("both stay", |all| !matches!(all, [Ok(_), Ok(_), Ok(0 | 1)]))
        .run()
        .expect("the code is deterministic")
}

/// Returns the unexpected results in `report`. If `DYNAMO_PROPERTY` is set, only a refutation of
/// that property counts.
fn wrong(report: &Report) -> Vec<String> {
    let different = report.properties().iter().filter(|j| j.outcome() == Outcome::Different);
    let verdicts = different.map(|j| format!("{}: {}", j.property().unwrap(), j.word()));
    let lines = report.outcomes().iter().filter(|it| it.outcome() == Outcome::Different);
    let verdicts = verdicts.chain(lines.map(|it| format!("{}: {}", it.name, it.word())));
    let unreached = report.unreached().map(|it| format!("{} is not reached", it.name()));
    let wanted = std::env::var("DYNAMO_PROPERTY").map(|name| format!("{name}: refuted"));
    let counts = |wrong: &String| {
        report.outcome() == Outcome::Different && wanted.as_ref().ok().is_none_or(|it| it == wrong)
    };
    verdicts.chain(unreached).filter(counts).collect()
}

/// Prints the verdicts, the setup, and the counterexamples of unexpected verdicts.
fn tell(report: &Report) {
    for conclusion in report.properties() {
        println!("verdict: {}: {}", conclusion.property().unwrap(), conclusion.word());
    }
    println!("{report}\nno abstraction: {:?}", report.no_abstraction());
    tell_coarse(report);
    println!("{}", text(&Trace::new(&report.model, None, &[])));
    for different in report.properties().iter().filter(|j| j.outcome() == Outcome::Different) {
        if let Some(actions) = &different.actions() {
            let model = report.model_of(different.property().unwrap());
            println!("{}", text(&Trace::new(&model, Some(different.property().unwrap()), actions)));
        }
    }
}

/// Prints the verdicts of the coarse abstraction on its own. A normal check may not show them,
/// because a search of real runs can decide the property first.
fn tell_coarse(report: &Report) {
    for property in report.model.asked() {
        let model = report.model_of(property);
        let scenario = report.model.scenario();
        // During a layout change, a normal check does not use the coarse abstraction for
        // `no-false-failure`. Run it here anyway, because it should still detect the planted bug.
        let is_forced = scenario.membership.is_some() && property == Property::NoFalseFailure;
        let forced = is_forced.then_some(RealPuts::All);
        let Some(puts) = coarse_form(&model, property).or(forced) else { continue };
        // For a layout change, search every placement of the key, as a normal check does. The
        // placements share the results about gossip, through `KnownGossip`.
        let mut models = Vec::new();
        if scenario.membership.is_some() {
            let all = Placements::of(scenario).expect("it was checked").scenarios;
            models.extend(all.iter().map(|one| model_like(&model, one).expect("it was checked")));
        } else {
            models.push(model);
        }
        let mut known = KnownGossip::default();
        let mut doubts = models.iter().filter_map(|one| doubt(one, puts, property, &mut known));
        println!("coarse: {property}: {}", doubts.next().unwrap_or("holds".into()));
    }
}

/// Searches the coarse abstraction of `model`. Returns `None` if that shows that `property` holds,
/// and otherwise the reason why it does not show this.
fn doubt(model: &ClusterModel, puts: RealPuts, property: Property, known: &mut KnownGossip) -> Option<String> {
    let mut space = coarse(model, puts).expect("it applies");
    known.lend_to(&mut space);
    space.judge_only(&[property]);
    let limits = Limits { states: Some(1_000_000), ..Limits::default() };
    let found = space.in_memory(&[Abstraction::stand_in(property)], false, limits, &mut |_| true);
    if found.stopped.is_some() || !found.refuted.is_empty() {
        return Some("open".into());
    }
    if let Err(error) = space.check_premises(Threads::new(None), &|| true) {
        return Some(format!("{error:?}"));
    }
    known.learn_from(&space);
    None
}

/// Parses a line of the golden file into a scenario's name and its number of states.
fn size(line: &str) -> Option<(&str, u64)> {
    let (name, counts) = line.split_once(": ")?;
    let of_pass = |pass: &str| pass.trim().split('/').next()?.parse::<u64>().ok();
    Some((name, counts.split('|').filter_map(of_pass).sum()))
}
