//! Analyses that run many checks and combine their results.

pub mod incident;
pub mod moment;
pub mod shrink;
pub mod theorems;
pub mod ways;
