//! Tests two applications of the store: create-if-absent and shopping carts. The tests cover what
//! the expected verdicts in `scenarios/questions/` do not.

use dynamo_models::check::{Encoding, Status};
use dynamo_models::cluster_model::ClusterModel;
use dynamo_models::scenario::{Property, Scenario, Step};

fn scenario(clients: &[&[&str]], rest: &str) -> Scenario {
    let cluster = "nodes = 2, n = 2, r = 1, w = 2, quorum = 'strict', anti-entropy = 'off'";
    let scripts = Vec::from_iter(clients.iter().map(|steps| steps.join(", ")));
    crate::scenario(cluster, &scripts.join("; "), rest)
}

#[test]
fn a_scenario_without_expectations_checks_what_its_clients_need() {
    use Property::{NoLostItem, NoReturnedItem, NoSiblings};
    let cases: [(&[&[&str]], &[Property]); 5] = [
        (&[&["get k", "put k"], &["get k", "put k"]], &[NoSiblings]),
        (&[&["get k", "put k"], &["put k", "get k"]], &[]),
        (&[&["get k", "put k"], &["get j", "put j"]], &[]),
        (&[&["get k", "put k", "get k", "put k"]], &[]),
        (&[&["get k", "add a to k"], &["get k", "remove a from k"]], &[NoLostItem, NoReturnedItem]),
    ];
    for (clients, expected) in cases {
        let asked = scenario(clients, "").expect.into_iter().map(|(property, _)| property);
        assert_eq!(
            Vec::from_iter(asked.filter(|it| it.is_of_application())),
            expected,
            "{clients:?}"
        );
    }
}

#[test]
fn a_wrong_step_of_a_cart_says_what_to_write() {
    for (step, help) in [
        ("add cart milk", "write `add ITEM to KEY`"),
        ("remove milk to cart", "write `remove ITEM from KEY`"),
        ("add", "write `add ITEM to KEY`"),
        ("add m#1 to cart", "has a bad item"),
        ("add milk to", "names no key"),
    ] {
        let problem = step.parse::<Step>().unwrap_err().to_string();
        assert!(problem.contains(help), "{step}: {problem}");
    }
}

#[test]
fn a_cart_that_cannot_be_checked_is_refused() {
    let refusal = |scenario| ClusterModel::new(&scenario).unwrap_err().to_string();
    assert!(refusal(scenario(&[&["add a to k", "put k"]], "")).contains("plain value"));
    let without_cart = scenario(&[&["put k"]], "expect.no-lost-item = 'holds'");
    assert!(refusal(without_cart).contains("no step changes a cart"));
}

/// A client removes an item from a cart and adds it again. The item's presence is then correct, and
/// must not be reported as a removed item that came back. Only the history of operations can tell
/// the two cases apart.
#[test]
fn an_item_that_is_added_again_has_not_returned() {
    let steps = ["add a to k@0", "get k@0", "remove a from k@0", "get k@0", "add a to k@0"];
    let expect = "expect = { no-lost-item = 'holds', no-returned-item = 'holds' }";
    for merge in ["union", "observed-remove"] {
        let scenario = scenario(&[&steps], &format!("cart = '{merge}'\n{expect}"));
        let report = crate::verdicts_only(&scenario).run().unwrap();
        assert!(report.findings().all(|it| it.status == Status::Holds), "{merge}: {report}");
    }
}

#[test]
fn both_encodings_explain_the_item_that_resurfaces() {
    let scenario = Scenario::load(Scenario::find(crate::SCENARIOS, "cart-union").unwrap()).unwrap();
    for encoding in [Encoding::Cluster, Encoding::Actor] {
        let report = crate::verdicts_only(&scenario).encoding(encoding).run().unwrap();
        let why = report.finding("no-returned-item").unwrap().trace.unwrap().why().unwrap();
        assert_eq!(why, "the item milk was removed, but the merged cart holds eggs, milk");
    }
}
