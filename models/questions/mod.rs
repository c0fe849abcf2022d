//! Analyses that run many checks and combine their results.

#[doc(hidden)]
pub mod incident;
#[doc(hidden)]
pub mod moment;
#[doc(hidden)]
pub mod shrink;
#[doc(hidden)]
pub mod theorems;
#[doc(hidden)]
pub mod ways;
