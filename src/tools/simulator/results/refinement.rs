//! The result of comparing the steps of simulated nodes with the proved model.

use dynamo_proofs::refinement::Tally;
use dynamo_protocol::named;
use serde::{Deserialize, Serialize};

named! {
    /// Selects which node steps are compared with the proved model, when many runs are simulated.
    pub enum Refine: "choice of steps" {
        /// No step.
        Off = "off",
        /// The first 20,000 steps of every 100th run, from the first run on.
        Sample = "sample",
        /// Every step of every run.
        All = "all",
    }
}

impl Refine {
    /// Returns how many node steps to compare with the proved model in run number `run`. The runs
    /// of a simulation are numbered from 0.
    pub(crate) fn steps_of(self, run: u64) -> u64 {
        match self {
            Refine::Sample if run.is_multiple_of(100) => 20_000,
            Refine::Off | Refine::Sample => 0,
            Refine::All => u64::MAX,
        }
    }
}

/// The result of comparing the steps of simulated nodes with the proved model.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct Refinement {
    /// Which steps were checked.
    pub checked: Refine,
    /// The verdicts on the checked steps.
    pub steps: Tally<Deviation>,
}

/// A step of a simulated node that the proved model or an invariant of the node forbids.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct Deviation {
    /// The seed of the run.
    pub seed: u64,
    /// The number of the step in its run, from 1.
    pub step: u64,
    /// The simulated time, in milliseconds.
    pub at_ms: u64,
    /// The name of the node.
    pub node: String,
    /// A description of what the node did, and why the model forbids it.
    pub what: String,
}
