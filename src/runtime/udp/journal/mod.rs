//! Records and replays the journals of nodes. A journal holds a node's inputs and its store's
//! answers. The protocol core is deterministic, so the journal is enough to re-execute the node, in
//! linear time. If the replay gives the same effects and writes, the node behaved exactly like the
//! code that was model-checked.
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

mod answers;
pub mod files;
pub mod format;
pub mod join;
mod known;
pub mod observer;
pub mod recorder;
pub mod replay;
pub mod run;
pub mod segment;
pub mod words;

pub use answers::Content;
pub use join::Unrecorded;
