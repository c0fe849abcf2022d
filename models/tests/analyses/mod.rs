//! Tests the analyses that run many checks, such as `promises`, `museum` and `--why`.

mod generator;
mod incident;
mod moment;
pub(crate) mod museum;
mod promises;
mod table;
mod theorems;
pub(crate) mod verdicts;
mod why;
