//! Tests the subcommands that check, explore and explain a scenario.

mod check;
mod delays;
mod deployment;
pub(crate) mod event_order;
pub(crate) mod explore;
mod front_ends;
mod museum;
mod node_files;
mod oracles;
mod outcomes;
mod overclaims;
mod partial_results;
mod promises;
mod prove;
mod questions;
mod saved_runs;
mod shards;
mod theorems;
mod trace;
mod why;
mod without;
