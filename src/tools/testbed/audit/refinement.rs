//! Compares each re-executed step with the proved model.

use super::short;
use dynamo_proofs::refinement::{Observed, Tally, Watcher};
use dynamo_protocol::door::Input;
use dynamo_protocol::node::Node;
use dynamo_udp::journal::observer::{Observer, Replayed};
use dynamo_udp::journal::words;
use serde::Serialize;

/// A recorded step that matches the protocol core, but that the proved abstract model does not
/// allow.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub struct Deviation {
    pub time_us: u64,
    pub node: String,
    /// The input's sequence number, counted from the start of the node's process.
    pub number: u64,
    pub input: String,
    pub what: String,
}

/// Compares the steps of one node with the proved abstract model.
pub(super) struct Refiner {
    name: String,
    watcher: Watcher,
    pub(super) tally: Tally<Deviation>,
}

impl Refiner {
    pub(super) fn of(name: &str) -> Refiner {
        Refiner { name: name.into(), watcher: Watcher::default(), tally: Tally::default() }
    }
}

impl Observer for Refiner {
    fn before(&mut self, node: &Node, input: &Input) {
        self.watcher.before(node, input);
    }

    fn after(&mut self, &Replayed { config, node, step, records, buffered }: &Replayed<'_>) {
        let writes = step.writes.iter().map(|(name, it)| (name.clone(), it.as_deref().cloned()));
        let (input, effects, writes) = (&step.input, &step.effects, &Vec::from_iter(writes));
        let observed = Observed { input, effects, records, writes, buffered };
        self.tally.count(self.watcher.after(config, node, &observed), |what| Deviation {
            time_us: step.time_us,
            node: self.name.clone(),
            number: step.number,
            input: short(words::of_input(input)),
            what: short(what.to_string()),
        });
    }
}
