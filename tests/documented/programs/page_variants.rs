//! The program of docs/variants.md, "A first variant".

use dynamo::variant::{Input, Operation, Out, Role, Variant, data};
use dynamo::{Check, Scenario, Simulation, Status};
use std::time::Duration;

/// A node collects puts for 5 ms, and then starts them together.
pub struct Batching;

data! {
    pub struct BatchEnds;
}

impl Variant for Batching {
    const NAME: &str = "batching-1";
    type Msg = ();
    type State = Vec<Input>;
    type Timer = BatchEnds;

    fn role((): &()) -> Role {
        Role::Background
    }

    fn on_input(&self, batch: &mut Vec<Input>, input: Input, out: &mut Out<Self>) {
        match &input {
            Input::Client { request, .. } if request.operation != Operation::Get => {
                out.hold(request.id);
                if batch.is_empty() {
                    out.set_timer(BatchEnds, Duration::from_millis(5));
                }
                batch.push(input);
            }
            _ => out.handle(input),
        }
    }

    fn on_timeout(&self, batch: &mut Vec<Input>, _: BatchEnds, out: &mut Out<Self>) {
        for put in batch.drain(..) {
            out.handle(put);
        }
    }
}

const SCENARIO: &str = r#"
    format = 1
    title = "Two writers at one node"
    cluster = { nodes = 2, n = 2, r = 1, w = 2, anti-entropy = "off" }
    client = [{ steps = ["put cart@0"] }, { steps = ["put cart@0"] }]
"#;

pub fn main() -> Result<(), Box<dyn std::error::Error>> {
    let scenario = Scenario::parse(SCENARIO, "mine.toml")?;
    let report = Check::new(&scenario).protocol(Batching).run()?;
    println!("{report}");
    assert_eq!(report.finding("no-lost-write").ok_or("not asked")?.status, Status::Holds);

    let simulation = Simulation::parse("nodes = 5\ncluster = { n = 3, r = 2, w = 2 }")?;
    let outcome = Simulation { protocol: Batching.into(), ..simulation }.run(1)?;
    println!("A put takes {:.1} ms on average.", outcome.put_ms.mean());
    assert_eq!(outcome.failures(), 0);
    Ok(())
}
