//! Tests real nodes over UDP: their disks, their faults and the procedures of an operator.

mod bad_datagrams;
mod busy_commands;
mod cluster;
pub(crate) mod disks;
mod encryption;
mod expiry;
mod health;
mod host;
mod large_values;
mod largest_layout;
mod launcher;
mod levels;
mod limited_hosts;
mod membership;
pub(crate) mod old_layouts;
mod operations;
mod other_clusters;
mod procedures;
mod refusals;
mod resize;
mod splits;
mod variants;
