//! The analyses behind the verbs of the `dynamo` command. Most run many checks, and combine the
//! results.
//!
//! | module | what it is for |
//! |---|---|
//! | `promises` | what one cluster configuration guarantees, and the faults that break it |
//! | `theorems` | the same for many configurations, as a table |
//! | `ways` | the search for minimal sets of faults, which `promises` and `theorems` use |
//! | `why` | the single changes to a scenario, such as another setting, that reverse a verdict |
//! | `museum` | known bugs of Dynamo-like stores, each with a scenario that shows it |
//! | `generator` | randomly generated scenarios, tested by seeded runs |
//! | `incident` | reduces a violation in a long run to a shortest counterexample |
//! | `moment` | turns the state of a key in a real cluster into a scenario |
//! | `situation` | compares the steps of real nodes with those of a state space |

pub mod generator;
pub mod incident;
pub mod moment;
pub mod museum;
pub mod promises;
pub mod situation;
pub mod theorems;
pub mod ways;
pub mod why;

pub use promises::scope::without_forwarding;
pub use why::words::brief_ending;
