//! Tests of the simulator, and of the staleness estimates (PBS).

mod links;
mod pbs;
mod refinement;
mod simulate;

use dynamo_allocator as _;
