//! The invariants of a single running node. They work with any implementation of the store, so both
//! the model checker and the simulator check them.
//!
//! | file | invariant |
//! |---|---|
//! | `recovery.rs` | a node that cannot trust its disk or its layout takes no unsafe action |
//! | `work.rs` | all unfinished work of a node has a timer, or a reason to wait |
//!
//! They are kept outside the protocol core, so that they are independent of the code that they
//! check.

pub(crate) mod recovery;
pub(crate) mod work;
