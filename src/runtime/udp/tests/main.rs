//! Tests of a node with its socket, its data folder and its journal.

mod aliases;
mod damage;
mod health;
mod journal;
mod released;
mod turns;
