//! Tests of what the node sends and receives.

mod aliases;
mod changing_links;
mod codec;
mod damage;
mod health;
mod released;
mod transfers;
mod turns;
