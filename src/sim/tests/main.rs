//! Tests of the simulator and of PBS.

mod pbs;
mod simulate;

use dynamo_allocator as _;
