//! What a node reports about itself. The protocol uses none of it.
//!
//! | file | what it does |
//! |---|---|
//! | `report.rs` | builds the status and the metrics |
//! | `health.rs` | decides whether the node is ready, and whether the cluster is healthy |
//! | `examine.rs` | counts and hashes records, a few in each event-loop iteration |
//! | `confirmations.rs` | records which ranges are equal on other owners |
//! | `rivals.rs` | records the peers that use a different layout with the same version |

mod confirmations;
mod examine;
mod health;
mod report;
mod rivals;

pub(super) use examine::Examination;

use super::base::Base;
use super::members::Reception;
use confirmations::Confirmations;
use examine::Examinations;
use rivals::Rivals;

/// The state that a node keeps only for its reports.
#[derive(Debug, Default)]
pub(super) struct Monitor {
    pub(super) examinations: Examinations,
    pub(super) confirmations: Confirmations,
    pub(super) rivals: Rivals,
    /// Whether the driver injects faults.
    pub(super) is_faulty: bool,
    /// The random id of the node's store, reported as `STORE_ID`.
    store_id: Option<u64>,
    cluster_name: Option<String>,
}

impl Monitor {
    pub(super) fn new(store_id: Option<u64>, cluster_name: Option<String>) -> Monitor {
        Monitor { store_id, cluster_name, ..Monitor::default() }
    }
}

/// Borrows the parts of a server that a report reads.
pub(super) struct Health<'a> {
    pub(super) base: &'a Base,
    pub(super) monitor: &'a Monitor,
    pub(super) reception: &'a Reception,
    pub(super) is_closing: bool,
}
