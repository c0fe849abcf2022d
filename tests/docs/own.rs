use dynamo_models::check::{Check, Status};
use dynamo_models::cluster_model::Disk;
use dynamo_models::scenario::Scenario;
use dynamo_models::stateright::Snapshot;
use dynamo_protocol::door::{Effect, Effects, Input};
use dynamo_protocol::message::{Answer, AnyLayout, Message, SameLayout};
use dynamo_protocol::node::Node;

const SCENARIO: &str = r#"
    format = 1
    title = "Two owners"
    cluster = { nodes = 2, n = 2, r = 1, w = 2 }
    client = [{ steps = ["put cart", "get cart"] }]
"#;

fn is_on_two_disks(state: &Snapshot) -> bool {
    let is_stored = state.answers().any(|(_, answer)| matches!(answer, Answer::Stored { .. }));
    !is_stored || state.copies().filter(|copy| copy.values() == ["v1"]).count() == 2
}

/// A replica that acknowledges a put, and does not store it.
fn lazy(node: &mut Node<Disk>, input: Input) -> Effects {
    if let Input::Peer { from, view, message: Message::SameLayout(message), .. } = &input
        && let SameLayout::Replicate { id, .. } = *message
    {
        let message = AnyLayout::Replicated { id }.into();
        return Effects(vec![Effect::Send { to: *from, view: *view, message }]);
    }
    node.handle(input)
}

pub fn main() -> Result<(), Box<dyn std::error::Error>> {
    let scenario = Scenario::parse(SCENARIO, "mine.toml")?;
    let check = || Check::new(&scenario).always("two disks", is_on_two_disks);
    let finding = check().run()?.finding("two disks").ok_or("not asked")?;
    assert_eq!(finding.status, Status::Holds);

    let report = check().variant(lazy).run()?;
    let trace = report.finding("two disks").and_then(|finding| finding.trace);
    println!("{report}\n\n{}", trace.ok_or("no counterexample")?);
    Ok(())
}
