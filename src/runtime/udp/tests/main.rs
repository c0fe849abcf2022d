//! Tests of a node with its socket and its data folder.

mod aliases;
mod damage;
mod health;
mod released;
mod turns;
