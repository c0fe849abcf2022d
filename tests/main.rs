//! Tests of the command and of real clusters. They are one program, because each further one would be linked with everything again.

mod audit;
mod check_cli;
mod cluster;
mod cluster_cli;
mod cluster_tables;
mod disks;
mod docs;
mod explore_cli;
mod help_cli;
mod histories_cli;
mod hostile;
mod judges;
mod large;
mod largest;
mod measure;
mod membership;
mod museum_cli;
mod pbs_cli;
mod production;
mod promises_cli;
mod replay;
mod report_cli;
mod reports;
mod ring_cli;
mod routing;
mod sessions;
mod simulate_cli;
mod support;
mod theorems_cli;
mod tidy;
mod torture;
mod trace_cli;

use dynamo_allocator as _;
