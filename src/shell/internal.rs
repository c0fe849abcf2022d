//! For Dynamo's other crates. Nothing here is offered to users.

pub use crate::node::hosts::listen;
