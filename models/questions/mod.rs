//! Code that asks the checker many questions, and puts its answers together.

pub mod incident;
pub mod moment;
pub mod shrink;
pub mod theorems;
pub mod ways;
