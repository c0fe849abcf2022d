//! Tests the mode `late-puts`, in which a put reaches its node after its client has given up.

use crate::scenario;
use dynamo_models::check::{Check, Report, Status};
use dynamo_models::scenario::Scenario;
use dynamo_models::trace::{TraceFile, replay_on_core, svg};

/// Asks whether a put that has failed can overwrite two later ones.
fn overwrites(faults: &str) -> Report {
    let cluster = "nodes = 3, n = 3, r = 2, w = 2, quorum = 'strict', versioning = 'last-writer-wins', anti-entropy = 'off'";
    let outcome = "'c0.1 = failed, c0.2 = stored, c0.3 = stored, c0.4 = v1' = '?'";
    let rest = format!("faults = {{ {faults} }}\noutcomes = {{ {outcome} }}");
    Check::new(&scenario(cluster, "put k@0, put k@0, put k@0, get k@0", &rest)).run().unwrap()
}

#[test]
fn a_late_put_overwrites_two_later_ones() {
    let report = overwrites("late-puts = 'on'");
    let run = report.outcomes()[0].trace.clone().expect("it is possible");
    assert!(run.to_string().contains("a late put reaches n0: put k=v1"), "{run}");
    assert!(svg::diagram(&run).contains("late put"));
    assert_eq!(replay_on_core(&TraceFile::of(&run)).unwrap().last(), run.last());
}

#[test]
fn a_lost_answer_lets_a_put_be_late_unless_the_file_excludes_that() {
    assert_eq!(overwrites("lost-answers = 1").outcomes()[0].status, Status::Reached);
    let report = overwrites("lost-answers = 1, late-puts = 'off'");
    assert_eq!(report.outcomes()[0].status, Status::Unreachable);
    assert!(report.conclusions()[0].verdict().contains("without late puts"), "{report}");
}

#[test]
fn with_dots_a_late_put_replaces_nothing_that_its_client_has_not_read() {
    let text = "format = 1
        cluster = { nodes = 2, n = 2, r = 1, w = 2, quorum = 'strict', anti-entropy = 'off' }
        client = [{ steps = ['put k@0', 'put k@0', 'get k@0'] }]
        faults.late-puts = 'on'
        expect = { no-lost-write = 'holds', regular = 'holds' }";
    let report = Check::new(&Scenario::parse(text, "dots").unwrap()).run().unwrap();
    report.assert_holds();
    assert!(!report.gaps().iter().any(|gap| gap.contains("given up")), "{report}");
}

#[test]
fn a_put_of_the_setup_is_never_late() {
    let names_late_puts = |setup: &str| {
        let cluster = "nodes = 2, n = 2, r = 1, w = 1, anti-entropy = 'off'";
        let rest = format!("setup = [{setup}]\nfaults.crashes = 1\nexpect.no-lost-write = 'holds'");
        let report = Check::new(&scenario(cluster, "put k@0", &rest)).run();
        report.unwrap().gaps().iter().any(|gap| gap.contains("given up"))
    };
    assert!(names_late_puts("") && !names_late_puts("'call 0'"));
}
