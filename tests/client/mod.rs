//! Tests the client library, its verbs and the Redis gateway against real nodes.

mod cart;
mod export;
mod failover;
mod first_contact;
mod load_balancer;
pub(crate) mod redis_gateway;
mod routing;
mod sessions;
mod store;
