//! Tests the search for the shortest run that explains an incident. Each incident is a museum bug.
//! The search is given only the bug's settings, operations and kinds of faults. It must find a run
//! that is no longer than the museum's run.

use dynamo_models::analyses::incident::{Incident, minimise};
use dynamo_models::scenario::{Exhibit, Museum, Op};
use dynamo_models::search::Limits;
use dynamo_models::trace::Found;

fn incident(exhibit: &Exhibit) -> Incident {
    let world = &exhibit.broken;
    let steps = || world.clients.iter().flatten();
    let operations = Op::ALL.iter().copied().filter(|op| steps().any(|step| step.op == *op));
    Incident {
        cluster: world.cluster,
        property: exhibit.property,
        operations: operations.collect(),
        faults: world.faults.budgets,
    }
}

#[test]
fn a_bug_of_the_museum_is_found_in_no_more_steps() {
    let limits = Limits { states: Some(300_000), ..Limits::default() };
    let museum = Museum::load(concat!(models!(), "/museum")).unwrap();
    for bug in ["A1", "A2", "A5", "A8", "A10", "A11", "A12", "A13", "A15", "B1", "B2", "B11"] {
        let exhibit = museum.worlds.iter().find(|exhibit| exhibit.bug == bug).expect(bug);
        let Ok(Found::Trace(trace)) = minimise(&incident(exhibit), limits, &mut |_| true) else {
            panic!("{bug} is not found")
        };
        let length = trace.length();
        let length = length.operations + length.faults + length.background;
        assert!(trace.refutes() && length <= exhibit.within, "{bug}: {}", trace.length());
    }
}

/// If the protocol guarantees the property, the search for a shortest run finds no counterexample.
#[test]
fn a_promise_that_holds_has_no_shortest_run() {
    let museum = Museum::load(concat!(models!(), "/museum")).unwrap();
    let exhibit = museum.worlds.iter().find(|exhibit| exhibit.bug == "A1").expect("A1");
    let mut incident = incident(exhibit);
    incident.cluster = exhibit.safe.cluster;
    let found = minimise(&incident, Limits::default(), &mut |_| true);
    assert!(matches!(found, Ok(Found::Holds)));
}
