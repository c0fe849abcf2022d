//! Checks a variant of the protocol without changing the crate. In the variant, a fallback deletes
//! a hint as soon as it has sent the hint.
//!
//!     cargo run --release --example variant

use dynamo::model::Disk;
use dynamo::protocol::door::{Effect, Effects, Input};
use dynamo::protocol::message::{Message, SameLayout};
use dynamo::protocol::node::Node;
use dynamo::protocol::store::{Durability, RecordKey, Store};
use dynamo::{Check, Encoding, Scenario};
use std::error::Error;

const SCENARIO: &str = r#"
    format = 1
    title = "One owner and one fallback, and either may crash"
    cluster = { nodes = 2, n = 1, r = 1, w = 1 }
    client = [{ steps = ["put cart", "put cart"] }]
    faults = { crashes = 1 }
    expect = { no-lost-write = "holds" }
"#;

/// The protocol variant. The checker calls this function instead of `Node::handle`.
fn release_on_send(node: &mut Node<Disk>, input: Input) -> Effects {
    let effects = node.handle(input);
    for effect in &effects.0 {
        if let Effect::Send { to, message: Message::SameLayout(sent), .. } = effect
            && let SameLayout::Handoff { key, .. } = sent
        {
            let hint = RecordKey::Hint { home: *to, key: key.clone() };
            node.store_mut().remove(&hint, Durability::Durable);
        }
    }
    effects
}

fn main() -> Result<(), Box<dyn Error>> {
    let scenario = Scenario::parse(SCENARIO, "variant.rs")?;
    let check = || Check::new(&scenario).encoding(Encoding::Actor);
    println!("The protocol:\n{}\n", check().run()?);
    let report = check().variant(release_on_send).run()?;
    println!("The variant:\n{report}\n");
    report.findings().filter_map(|finding| finding.trace).for_each(|trace| println!("{trace}"));
    Ok(())
}

#[test]
fn the_variant_loses_a_write_that_the_protocol_keeps() {
    let scenario = Scenario::parse(SCENARIO, "variant.rs").unwrap();
    for encoding in [Encoding::Actor, Encoding::Cluster] {
        let check = || Check::new(&scenario).encoding(encoding);
        let finding = |check: Check| check.run().unwrap().finding("no-lost-write").unwrap();
        assert_eq!(finding(check()).status, dynamo::Status::Holds);
        let trace = finding(check().variant(release_on_send)).trace.unwrap();
        assert!(trace.refutes() && trace.to_string().contains("n1 handoff n0"), "{trace}");
    }
}
