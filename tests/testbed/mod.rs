//! Tests the subcommands that put load on real nodes, inject faults into them, replay traces on
//! them and audit them.

pub(crate) mod audit;
mod audit_answers;
mod bench;
mod histories;
mod measure;
mod replay;
mod torture;
