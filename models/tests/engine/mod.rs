//! Tests the search engine on the cluster model: its counts, cycles, checkpoints and limits.

mod checkpoints;
mod counts;
mod engines;
mod graphs;
mod lassos;
mod memory;
mod spill;
