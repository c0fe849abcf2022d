//! Small modules that several parts of the checker use.

pub mod hashed;
pub mod numbers;
pub(crate) mod placements;
pub mod situation;
