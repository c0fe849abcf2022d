//! Audits real nodes: re-executes them from their journals, and checks the answers that their
//! clients received. `dynamo audit` prints the results.
//!
//! | file | what it does |
//! |---|---|
//! | `journals.rs` | finds the journals, and merges their events |
//! | `refinement.rs` | compares each step with the proved model |
//! | `clients.rs` | rebuilds the history of the clients, and checks it |
//! | `order.rs` | tells whether a verdict on that history depends on the nodes' clocks |
//! | `moment.rs` | turns the state of a key into a scenario |

mod clients;
mod journals;
mod moment;
mod order;
mod refinement;

pub use clients::ClientVerdicts;
pub use journals::{Journal, open};
pub use moment::scenario_after;
pub use refinement::Deviation;

use anyhow::Result;
use clients::Clients;
use dynamo_proofs::refinement::Tally;
use dynamo_protocol::ids::NodeId;
use dynamo_protocol::words::shortened;
use dynamo_udp::journal::replay::Difference;
use dynamo_udp::journal::run::{JournalEvent, Skipped};
use jiff::Timestamp;
use journals::joined;
use refinement::Refiner;
use std::cell::RefCell;

/// The maximum number of characters that are printed for one value or record.
const MAX_TEXT: usize = 300;

/// The results of an audit.
pub struct Audit {
    pub nodes: Vec<NodeVerdict>,
    pub clients: ClientVerdicts,
    /// The result of comparing each step with the proved abstract model; `None` if that was
    /// skipped.
    pub refinement: Option<Tally<Deviation>>,
}

/// The result of re-executing the journal of one node.
#[derive(Default)]
pub struct NodeVerdict {
    pub name: String,
    pub inputs: u64,
    /// The times of the node's first and last input, in microseconds since 1970.
    pub span: Option<(u64, u64)>,
    pub skipped: Vec<Skipped>,
    pub difference: Option<Box<Difference>>,
    is_interrupted: bool,
}

/// Re-executes all nodes from their journals, and checks the answers to clients. With `refines`,
/// also compares each step with the proved model. `watch` gets each event with the name of its node,
/// and returns false to interrupt the audit.
pub fn run(
    journals: &[Journal],
    refines: bool,
    watch: &mut dyn FnMut(&str, &JournalEvent) -> Result<bool>,
) -> Result<Audit> {
    let nodes: Vec<NodeId> = journals.iter().map(|journal| journal.header.node).collect();
    let mut clients = Clients::new(&nodes, &journals[0].header.settings);
    for founder in journals[0].header.founding.members().iter().filter(|it| !nodes.contains(&it.id))
    {
        clients.doubt(format!("the journal of {} is missing", founder.name));
    }
    let mut verdicts: Vec<NodeVerdict> = journals
        .iter()
        .map(|journal| NodeVerdict { name: journal.header.name.clone(), ..NodeVerdict::default() })
        .collect();
    let refiners = journals.iter().filter(|_| refines).map(|it| Refiner::of(&it.header.name));
    let refiners = Vec::from_iter(refiners.map(RefCell::new));
    let running = Vec::from_iter(journals.iter().filter(|it| it.grows()).map(|it| it.header.node));
    for (at, event, unrecorded) in joined(journals, &refiners) {
        // A message that its sender's journal lacks suggests a gap. But ignore it if the sender is
        // still running and its journal has simply ended: the sender has not yet written its latest
        // steps to the file.
        let unrecorded = unrecorded
            .filter(|it| !(it.has_ended && running.contains(&it.sender)))
            .map(|it| it.sender);
        if let Some(sender) = journals.iter().find(|it| Some(it.header.node) == unrecorded) {
            clients.doubt(format!("{} sent a message that its journal lacks", sender.header.name));
        }
        let verdict = &mut verdicts[at];
        let goes_on = watch(&verdict.name, &event)?;
        clients.take((nodes[at], &verdict.name), &event);
        verdict.take(event);
        if !goes_on {
            verdicts.iter_mut().for_each(|verdict| verdict.is_interrupted = true);
            clients.doubt("the audit was interrupted".into());
            break;
        }
    }
    let mut clients = clients.verdicts((nodes.len() as u32, journals[0].header.settings));
    clients.is_running = !running.is_empty();
    let mut tally = Tally::default();
    refiners.into_iter().for_each(|refiner| tally.merge(refiner.into_inner().tally));
    Ok(Audit { nodes: verdicts, clients, refinement: refines.then_some(tally) })
}

impl Audit {
    /// Returns the first step that the proved model forbids, if there is one.
    pub fn deviation(&self) -> Option<&Deviation> {
        self.refinement.as_ref()?.first_deviation.as_ref()
    }

    /// Whether a node has differed from the protocol core or from the proved model, or an answer
    /// has violated a property that the settings guarantee.
    pub fn is_wrong(&self) -> bool {
        !self.clients.guaranteed.is_empty()
            || self.deviation().is_some()
            || self.nodes.iter().any(|it| it.difference.is_some())
    }
}

impl NodeVerdict {
    fn take(&mut self, event: JournalEvent) {
        match event {
            JournalEvent::Step(step) => {
                self.inputs += 1;
                let (from, _) = *self.span.get_or_insert((step.time_us, step.time_us));
                self.span = Some((from, step.time_us));
            }
            JournalEvent::Skipped(skipped) => self.skipped.push(skipped),
            JournalEvent::Differs(difference) => self.difference = Some(difference),
        }
    }

    /// Whether some steps of the node could not be re-executed.
    pub fn is_partial(&self) -> bool {
        self.is_interrupted || self.skipped.iter().any(|skipped| skipped.why.is_loss())
    }

    /// Returns the verdict as the command prints it.
    pub fn word(&self) -> &'static str {
        match (&self.difference, self.is_partial()) {
            (Some(_), _) => "differs",
            (None, true) => "conforms as far as judged",
            (None, false) => "conforms",
        }
    }
}

/// Shortens a value or a record to a length that is fit for printing.
pub fn short(text: String) -> String {
    shortened(&text, MAX_TEXT)
}

/// Formats microseconds since 1970 as a time in UTC.
pub fn time(us: u64) -> String {
    match i64::try_from(us).map(Timestamp::from_microsecond) {
        Ok(Ok(time)) => time.strftime("%Y-%m-%d %H:%M:%S%.3f").to_string(),
        // A `Timestamp` cannot express a time after the year 9999.
        _ => format!("{us} µs after 1970"),
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_time_has_milliseconds_and_one_after_the_year_9999_is_a_number() {
        assert_eq!(super::time(0), "1970-01-01 00:00:00.000");
        assert_eq!(super::time(1_000_000_000_123_999), "2001-09-09 01:46:40.123");
        assert_eq!(super::time(1 << 62), "4611686018427387904 µs after 1970");
    }
}
