//! Which mistakes of the core does the property `refines` catch by itself?

use crate::copy::Copy;
use crate::everything;
use crate::list::{CORE, Mistake};

/// The limit of states in one scenario, for a mistake that is expected to be caught.
const STATES: u64 = 30_000;

/// The same for the other mistakes. Each of them is tried in every scenario.
const STATES_IF_ALLOWED: u64 = 1_000;

/// The mechanisms that the proved model leaves out as a whole. Their mistakes are not tried.
const OUTSIDE: [&str; 3] = ["gossip", "layout", "reaping"];

/// The other mistakes that `refines` does not catch, by the reason.
const ALLOWED: &[(&str, &[&str])] = &[];

fn is_within(mistake: &Mistake) -> bool {
    mistake.paths() == CORE && !OUTSIDE.contains(&mistake.mechanism.as_str())
}

#[test]
fn only_mistakes_that_exist_are_allowed() {
    let all = everything().1;
    for name in ALLOWED.iter().flat_map(|(_, names)| *names) {
        assert!(all.iter().any(|mistake| mistake.name == *name && is_within(mistake)), "{name}");
    }
}

#[test]
#[ignore = "takes minutes: it builds a copy of the core and searches scenarios once for each mistake"]
fn every_mistake_deviates_or_is_allowed_for_a_reason() {
    let (workspace, all) = everything();
    let copy = Copy::new(&workspace, &all);
    let refiner = ["--no-default-features", "--example", "refiner"];
    copy.build(&[&["build", "--release", "-p", "dynamo-models"], &refiner[..]].concat());
    assert_eq!(copy.refine(0, STATES_IF_ALLOWED), None, "without a mistake the core follows");
    let wanted = std::env::var("MISTAKE").unwrap_or_default();
    let mut unexpected = Vec::new();
    for (number, mistake @ Mistake { mechanism, name, .. }) in (1..).zip(&all) {
        if !is_within(mistake) || !(name.contains(&wanted) || mechanism.contains(&wanted)) {
            continue;
        }
        let reason = ALLOWED.iter().find(|(_, names)| names.contains(&name.as_str()));
        let found = copy.refine(number, if reason.is_some() { STATES_IF_ALLOWED } else { STATES });
        match (&found, reason) {
            (Some(said), _) => println!("{mechanism}/{name}: caught in {said}"),
            (None, Some((reason, _))) => println!("{mechanism}/{name}: allowed: {reason}"),
            (None, None) => println!("{mechanism}/{name}: MISSED"),
        }
        // A crash of the program or its time limit is no deviation.
        let deviates = found.as_ref().is_some_and(|said| said.contains("dynamo.ivy"));
        if deviates == reason.is_some() || found.is_some() != deviates {
            unexpected.push(name);
        }
    }
    assert!(unexpected.is_empty(), "not as `ALLOWED` says: {unexpected:?}");
}
