//! Tests of the simulator and of PBS.

mod links;
mod pbs;
mod simulate;

use dynamo_allocator as _;
