//! Tests that the checker's properties can fail. Each test replaces the protocol by an obviously
//! broken ("absurd") store from `stores.rs`, and expects the checker to refute certain properties.
//!
//! This tests the code that evaluates the properties. In contrast, the bugs in `mistakes/` test
//! whether the scenarios are thorough.

mod drawn;
mod stores;

use dynamo_models::check::{Encoding, Outcome, Report, Status};
use dynamo_models::scenario::{Property, Scenario};
use stores::*;

const ALL: &[&str] = &["dotted", "vector-clock", "last-writer-wins"];
const WITH_SIBLINGS: &[&str] = &["dotted", "vector-clock"];
const DURABILITIES: [&str; 3] = ["durable", "buffered", "one-durable"];

struct Row {
    name: &'static str,
    store: Store,
    /// The requests of the scenario's only client, separated by commas.
    steps: &'static str,
    /// The properties that this store violates, separated by spaces. The checker must refute each.
    refutes: &'static str,
    /// An outcome that is possible with this store, but not with the real protocol. May be empty.
    outcome: &'static str,
    versionings: &'static [&'static str],
}

macro_rules! table {
    ($($store:ident | $steps:literal | $refutes:literal | $outcome:literal | $versionings:expr;)*) => {
        &[$(Row {
            name: stringify!($store),
            store: $store,
            steps: $steps,
            refutes: $refutes,
            outcome: $outcome,
            versionings: $versionings,
        }),*]
    };
}

const TABLE: &[Row] = table! {
    drops_values | "put k@0, get k@1" | "no-lost-write durable-f read-your-writes regular linearizable" | "c0.1 = stored, c0.2 = none" | ALL;
    swaps_two_values | "put k@0, get k@1, put k@1" | "no-lost-write read-your-writes regular linearizable" | "c0.2 = v2" | ALL;
    writes_another_key | "put k@0, get j@1, get k@1" | "no-lost-write durable-f read-your-writes regular linearizable" | "c0.2 != none" | ALL;
    stores_nothing | "put k@0, get k@1" | "no-lost-write durable-f read-your-writes regular linearizable" | "c0.2 = none" | ALL;
    ignores_deletes | "put k@0, get k@0, delete k@0, get k@1" | "no-lost-write read-your-writes regular linearizable" | "c0.4 = v1" | ALL;
    ignores_updates | "add milk to k@0, get k@0, remove milk from k@0" | "no-lost-write no-returned-item" | "" | ALL;
    ignores_contexts | "put k@0, get k@1, put k@1" | "no-false-concurrency bounded-siblings" | "" | WITH_SIBLINGS;
    empties_carts | "add milk to k@0, get k@1" | "no-lost-write no-lost-item regular linearizable" | "c0.2 != v1" | ALL;
    stores_twice | "put k@0" | "no-false-concurrency bounded-siblings" | "" | &["dotted"];
    answers_garbage | "put k@0, get k@1" | "read-your-writes regular linearizable" | "c0.2 != v1" | ALL;
    adds_a_sibling | "put k@0, get k@1" | "regular linearizable" | "c0.2 != v1" | ALL;
    always_finds_v1 | "get k@1, put k@0, get k@1" | "regular linearizable" | "c0.1 = v1" | ALL;
    finds_nothing | "put k@0, get k@1, put k@1" | "read-your-writes regular linearizable no-siblings" | "c0.2 = none" | ALL;
    finds_nothing_in_odd_steps | "put k@0, get k@1, get k@1" | "monotonic-reads" | "c0.2 = v1, c0.3 = none" | ALL;
    finds_nothing_in_even_steps | "get k@1, put k@0, get k@1, get k@1" | "monotonic-reads" | "c0.3 = v1, c0.4 = none" | ALL;
    never_answers | "put k@0, get k@1" | "no-false-failure available-writes available-reads" | "c0.1 = unanswered" | ALL;
    answers_only_once | "put k@0, get k@1" | "no-false-failure" | "c0.1 = stored, c0.2 = failed" | ALL;
    denies_its_membership | "put k@0, get k@1" | "no-false-failure available-writes available-reads" | "c0.1 = refused" | ALL;
    refuses_and_applies | "put k@0, get k@1" | "no-false-failure regular linearizable" | "c0.1 = refused" | ALL;
    refuses_and_deletes | "put k@0" | "no-false-failure" | "" | ALL;
    corrupts_replicas | "put k@0, put j@0, get k@0, put k@0" | "unique-dots durable-f" | "" | ALL;
    only_pretends_to_replicate | "put k@0" | "durable-f converges can-converge" | "" | ALL;
    keeps_a_false_hint | "put k@0, put k@0" | "unique-dots converges" | "" | ALL;
    revives_its_first_version | "put k@0, get k@0, delete k@0, get k@0" | "no-resurrection" | "" | ALL;
    forgets_at_a_get | "put k@0, get k@0" | "only-merges" | "" | ALL;
};

impl Row {
    /// Builds the scenario for this row. `f`, the number of nodes that may be lost, is 1, except in
    /// rows about `available-*`. Those need `f = 0`, because a request needs answers from both
    /// nodes.
    fn scenario(&self, cluster: &str) -> Scenario {
        let steps = Vec::from_iter(self.steps.split(", "));
        let f = u8::from(!self.refutes.contains("available"));
        let mut text = format!(
            "format = 1\nf = {f}\nclient = [{{ steps = {steps:?} }}]\n\
             cluster = {{ nodes = 2, n = 2, r = 2, w = 2, anti-entropy = 'off', {cluster} }}\n"
        );
        for property in self.refutes.split(' ') {
            text += &format!("expect.{property} = 'holds'\n");
        }
        if !self.outcome.is_empty() {
            text += &format!("outcomes = {{ '{}' = 'never' }}\n", self.outcome);
        }
        Scenario::parse(&text, self.name).unwrap()
    }
}

fn has_run(status: Status) -> bool {
    matches!(status, Status::Refuted | Status::Reached)
}

/// Checks every row of `TABLE` twice. With the real protocol, all verdicts must be as expected.
/// With the row's broken store, each listed property must be refuted, and the outcome must be
/// reached. The check does not compare a broken store with the proved model.
fn assert_table(encoding: Encoding) {
    let mut wrong = Vec::new();
    for row in TABLE {
        for (versioning, durability) in
            row.versionings.iter().flat_map(|it| DURABILITIES.map(|durability| (it, durability)))
        {
            let cluster = format!("versioning = '{versioning}', durability = '{durability}'");
            let scenario = row.scenario(&cluster);
            let check = || crate::verdicts_only(&scenario).encoding(encoding);
            let control = check().run().unwrap();
            assert_eq!(
                control.outcome(),
                Outcome::AsExpected,
                "{}, {cluster}: {control}",
                row.name
            );
            let report = check().variant(row.store).run().unwrap();
            for name in control.findings().map(|it| it.name) {
                if !has_run(report.finding(&name).unwrap().status) {
                    wrong.push(format!("{} passes `{name}` with {cluster}", row.name));
                }
            }
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[test]
fn the_cluster_model_refutes_each_absurd_store() {
    assert_table(Encoding::Cluster);
}

#[test]
fn the_actors_refute_each_absurd_store() {
    assert_table(Encoding::Actor);
}

/// `refines` has no row, because it applies only to durable writes and dotted versions, and the
/// rows also run with other settings. The next test covers it.
#[test]
fn each_property_has_a_row() {
    for property in Property::ALL.iter().filter(|it| **it != Property::Refines) {
        let has_it = |row: &Row| row.refutes.split(' ').any(|it| it == property.name());
        assert!(TABLE.iter().any(has_it), "{property}");
    }
}

fn report(store: Store, steps: &'static str, refutes: &'static str, encoding: Encoding) -> Report {
    let row = Row { name: "absurd", store, steps, refutes, outcome: "", versionings: ALL };
    let scenario = row.scenario("quorum = 'strict'");
    crate::verdicts_only(&scenario).encoding(encoding).variant(store).run().unwrap()
}

#[test]
fn a_store_that_drops_values_leaves_the_proved_model() {
    let report = report(drops_values, "put k@0", "refines", Encoding::Cluster);
    assert_eq!(report.finding("refines").unwrap().status, Status::Refuted);
}

#[test]
fn a_false_refusal_fails_a_check_that_does_not_ask_for_it() {
    for encoding in [Encoding::Cluster, Encoding::Actor] {
        let honest = report(denies_its_membership, "put k@0", "no-lost-write", encoding);
        assert_eq!(honest.outcome(), Outcome::AsExpected, "{honest}");
        let lying = report(refuses_and_applies, "put k@0", "no-lost-write", encoding);
        assert_eq!(lying.outcome(), Outcome::Different, "{lying}");
        let why = lying.finding("no-false-failure").unwrap().trace.unwrap().why().unwrap();
        assert_eq!(why, "the client was told that v1 is refused, but n0 stores it");
    }
}

#[test]
fn a_run_names_the_value_that_no_client_has_sent() {
    let report = report(adds_a_sibling, "put k@0, get k@1", "regular", Encoding::Cluster);
    let run = report.finding("regular").unwrap().trace.unwrap();
    assert_eq!(
        run.why().unwrap(),
        "the get returned `garbage`, which no client had sent for this key"
    );
}

#[test]
fn an_outcome_has_the_values_that_the_client_sees() {
    let row = TABLE.iter().find(|it| it.name == "adds_a_sibling").unwrap();
    let scenario = row.scenario("quorum = 'strict'");
    let list = crate::verdicts_only(&scenario).variant(row.store).outcomes().unwrap();
    let lines = Vec::from_iter(list.outcomes.iter().map(ToString::to_string));
    assert_eq!(lines, ["c0.1 = stored, c0.2 = v1|invented"]);
    let parse = |text| dynamo_models::scenario::ClientOutcome::parse(text, &scenario).unwrap();
    assert!(list.outcomes.contains(&parse(&lines[0])));
    assert!(parse(&lines[0]).includes(&parse("c0.2 has v1")));
}
