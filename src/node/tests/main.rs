//! Tests of what the node sends and receives.

mod codec;
mod health;
mod released;
mod transfers;
mod turns;
