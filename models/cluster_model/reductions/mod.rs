//! The state-space reductions. Each file starts with its argument for soundness.
//!
//! | module | what it leaves out | can show |
//! |---|---|---|
//! | `pruning`, `late` | messages and timers that change nothing | `holds`, `refuted` |
//! | `symmetry` | runs that differ only in the names of clients | `holds`, `refuted` |
//! | `abstraction` | the order of background work; it allows more runs than the model | `holds` |
//! | `bounded` | runs with more than a few delays | `refuted`, `holds` within the bound |
//! | `narrowed`, `last_put` | most runs | `refuted` |

pub(crate) mod abstraction;
pub(crate) mod bounded;
pub(crate) mod last_put;
mod late;
pub(crate) mod narrowed;
pub(crate) mod pruning;
mod symmetry;
