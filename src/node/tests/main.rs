//! Tests of what the node sends and receives.

mod changing_links;
mod codec;
mod health;
mod released;
mod transfers;
mod turns;
