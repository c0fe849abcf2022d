//! Evaluates the status reports of all nodes for an operator, for example to decide whether the
//! cluster is healthy. The commands `dynamo status` and `dynamo admin` share this code with the
//! simulator.

pub(crate) mod catch_up;
pub mod room;
pub mod survey;
