//! The properties, evaluated on the states of the model. `models/properties/property.rs` lists them.
//!
//! | file | job |
//! |---|---|
//! | `invariants.rs` | decides after which steps each invariant is evaluated, and implements the simple invariants |
//! | `busy_changes.rs` | applies the events of a layout change to copies of a node with an open request |
//! | `restarts.rs` | restarts copies of a node, after a crash or a clean stop |
//! | `shown.rs`, `members.rs` | extracts the copies that properties read; decides how former members count |
//! | `no_lost_write.rs` | `no-lost-write` and `durable-f` |
//! | `convergence.rs` | whether the replicas agree, for `converges` and `can-converge` |
//! | `availability/` | `available-writes` and `available-reads` |
//! | `refinement.rs` | `refines` |
//! | `refusals.rs`, `rivals.rs`, `cart.rs` | refused puts; `no-siblings`; the properties of carts |
//! | `outcomes.rs` | matches the clients' answers against the lines of a scenario's `[outcomes]` |

pub(crate) mod availability;
mod busy_changes;
pub(crate) mod cart;
pub(crate) mod convergence;
pub(crate) mod invariants;
pub(crate) mod members;
mod no_lost_write;
pub(crate) mod outcomes;
pub(crate) mod refinement;
pub(crate) mod refusals;
mod restarts;
mod rivals;
pub(crate) mod shown;
