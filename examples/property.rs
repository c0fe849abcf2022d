//! Checks your own invariant and goal while a node joins. Each is a function of a [`Snapshot`].
//!
//!     cargo run --release --example property

use dynamo::model::Disk;
use dynamo::protocol::door::{Effect, Effects, Input};
use dynamo::protocol::membership::Stage;
use dynamo::protocol::message::{Answer, Message, SameLayout};
use dynamo::protocol::node::Node;
use dynamo::{Check, Report, Scenario, Snapshot};
use std::error::Error;

const SCENARIO: &str = r#"
    format = 1
    title = "A fourth node joins, and a put may come at any time"
    cluster = { nodes = 4, n = 3, r = 2, w = 2 }
    membership = { founders = 3, operators = [["join 3@0"]] }
    client = [{ steps = ["put k"] }]
    search = { delays = 1, keys = "pinned" }  # One placement, in which the key moves.
    expect = { no-lost-write = "holds" }
"#;

const INVARIANT: &str = "a stored put is on two of the owners that a get would ask";

fn is_where_gets_ask(state: &Snapshot) -> bool {
    let is_stored = state.answers().any(|(_client, it)| matches!(it, Answer::Stored { .. }));
    let key = state.keys().next().expect("the scenario has a key");
    let mut members = state.nodes().filter(|node| node.is_member()).map(|node| node.id());
    !is_stored
        || members.all(|node| {
            let asked = match state.stage(node) {
                Some(Stage::Reading) => state.next_owners(node, key),
                _ => state.owners(node, key),
            };
            state.copies().filter(|copy| asked.contains(&copy.node)).count() >= 2
        })
}

/// A variant of the protocol: the old owners send a new owner none of their data.
fn sends_empty_pages(node: &mut Node<Disk>, input: Input) -> Effects {
    let mut effects = node.handle(input);
    for effect in &mut effects.0 {
        if let Effect::Send { message: Message::SameLayout(sent), .. } = effect
            && let SameLayout::RefillPage { objects, .. } = sent
        {
            objects.clear();
        }
    }
    effects
}

/// Checks the invariant twice: on the real protocol, and on the faulty variant `sends_empty_pages`.
/// Returns the two reports in that order.
fn check() -> Result<[Report; 2], Box<dyn Error>> {
    let scenario = Scenario::parse(SCENARIO, "property.rs")?;
    let check = || Check::new(&scenario).always(INVARIANT, is_where_gets_ask);
    let with_goal = check().sometimes("gets ask old and new owners at once", |state| {
        let is_in = |stage| state.nodes().any(|node| state.stage(node.id()) == Some(stage));
        is_in(Stage::Moving) && is_in(Stage::Reading)
    });
    Ok([with_goal.run()?, check().variant(sends_empty_pages).run()?])
}

fn main() -> Result<(), Box<dyn Error>> {
    let [protocol, variant] = check()?;
    println!("The protocol:\n{protocol}\n\nThe variant:\n{variant}\n");
    println!("{}", variant.finding(INVARIANT).and_then(|it| it.trace).ok_or("no counterexample")?);
    Ok(())
}

#[test]
#[ignore = "slow: `.ci/run slow` runs it"]
fn the_invariant_holds_only_if_the_new_owner_gets_the_data() {
    use dynamo::Status::{Holds, Reached, Refuted};
    let [protocol, variant] = check().unwrap();
    let statuses: Vec<_> = protocol.findings().map(|finding| finding.status).collect();
    assert_eq!(statuses, [Holds, Holds, Reached], "{protocol}");
    assert_eq!(variant.finding(INVARIANT).unwrap().status, Refuted, "{variant}");
}
