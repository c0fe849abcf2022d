//! Tests the client library, the subcommands that use it, and the Redis gateway against real nodes.

mod cart;
mod export;
mod failover;
mod first_contact;
mod holdings;
mod load_balancer;
pub(crate) mod redis_gateway;
mod routing;
mod sessions;
mod store;
