//! Tests the verbs that load, torture, replay and audit real nodes.

pub(crate) mod audit;
mod audit_answers;
mod bench;
mod histories;
mod measure;
mod replay;
mod torture;
