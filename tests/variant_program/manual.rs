use dynamo::variant::{Input, Operation, Out, Role, Variant, data};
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

pub fn main() -> std::process::ExitCode {
    dynamo::main_with(Batching)
}
