//! Tests that the model's clients keep all state that a later step may need.

use dynamo_models::check::{Check, Outcome};
use dynamo_models::scenario::Scenario;

/// A client keeps the context of its first get when its second get fails. Otherwise its next put
/// would replace nothing and create a sibling. The history checker would report that sibling as a
/// bug of the store.
#[test]
fn a_get_that_fails_leaves_the_context_of_the_one_before() {
    let text = r#"
        format = 1
        title = "A put after a get that has failed"
        cluster = { nodes = 3, n = 3, r = 2, w = 2, quorum = "strict", read-repair = "off", anti-entropy = "off" }
        client = [{ steps = ["put k@0", "get k@0", "get k@2", "put k@1"] }]
        faults = { partitions = 1 }
        expect = { no-false-concurrency = "holds", bounded-siblings = "holds" }
    "#;
    let scenario = Scenario::parse(text, "test").unwrap_or_else(|error| panic!("{error}"));
    let report = Check::new(&scenario).run().expect("a model");
    assert_eq!(report.outcome(), Outcome::AsExpected, "{:?}", report.properties());
}
