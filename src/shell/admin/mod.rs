//! What an operator concludes from the status of all nodes. The commands `dynamo status` and
//! `dynamo admin` share this code with the simulator.

pub mod room;
pub mod survey;
