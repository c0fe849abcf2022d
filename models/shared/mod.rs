//! Small modules that several parts of the checker use.

pub mod numbers;
pub(crate) mod placements;
pub mod seal;
pub mod situation;
