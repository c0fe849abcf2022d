//! Journals of nodes. The core is deterministic, so a node that writes down its inputs and what its
//! store answered can be re-executed, in linear time. If every effect and every write is the same,
//! what ran is what was checked.
//!
//! | module | purpose |
//! |---|---|
//! | `recorder` | wraps a node's store, and notes what goes in and comes out |
//! | `files` | writes the notes into files of limited size |
//! | [`segment`] | reads a file |
//! | [`replay`] | re-executes a node, and names the first step that differs |
//! | [`run`] | does so for all files of a node |
//! | `observer` | shows each re-executed step to a further check |
//! | [`join`] | puts the steps of all nodes into one order |
//! | `words` | says what a step is |
//! | [`format`](mod@format) | the format of the files |

#![warn(missing_docs)]

mod answers;
#[doc(hidden)]
mod compat;
#[doc(hidden)]
pub mod files;
pub mod format;
pub mod join;
mod known;
#[doc(hidden)]
pub mod observer;
#[doc(hidden)]
pub mod recorder;
pub mod replay;
pub mod run;
pub mod segment;
#[doc(hidden)]
pub mod words;

pub use answers::Content;
