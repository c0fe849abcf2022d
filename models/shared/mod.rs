//! Small modules that several parts of the checker use.

pub mod hashed;
#[doc(hidden)]
pub mod numbers;
pub(crate) mod placements;
#[doc(hidden)]
pub mod situation;
