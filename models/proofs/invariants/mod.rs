//! The invariants of a single running node, on any store. The checker and the simulator both ask them.
//!
//! | file | invariant |
//! |---|---|
//! | `recovery.rs` | a node that cannot trust its disk or its layout does nothing that this forbids |
//! | `work.rs` | all unfinished work of a node has a timer, or a reason to wait |
//!
//! They stand outside the core, because they judge it.

pub(crate) mod recovery;
pub(crate) mod work;
