//! Describes how many nodes may be down while the cluster still answers puts and gets.

use super::{LARGEST_SEARCHED, may_be_down, may_be_down_by_rule};
use crate::check::CheckError;
use crate::scenario::{Cluster, Property, Quorum};
use crate::search::{Limits, Progress};

/// A sentence that says how many nodes may be down while requests are still answered.
///
/// # Errors
/// The cluster's settings are invalid.
pub fn down(
    cluster: &Cluster,
    limits: Limits,
    report: &mut dyn FnMut(&Progress) -> bool,
) -> Result<String, CheckError> {
    // Search only small clusters. For larger ones a search takes too long, so use a formula.
    let is_small = cluster.nodes <= LARGEST_SEARCHED + 1;
    let mut spare = |requests| {
        if is_small {
            may_be_down(cluster, requests, limits, report)
        } else {
            Ok(Some(may_be_down_by_rule(cluster, requests)))
        }
    };
    let (puts, gets) = (spare(Property::AvailableWrites)?, spare(Property::AvailableReads)?);
    let (Some(puts), Some(gets)) = (puts, gets) else {
        return Ok("A limit came before it was known how many nodes may be down.".into());
    };
    let nodes = cluster.nodes;
    let count = |count: u8| match count {
        0 => "every node is up".to_string(),
        1 => "any one node is down".to_string(),
        count => format!("any {count} nodes are down"),
    };
    let answered = if puts == gets {
        format!("writes and reads are answered while {}", count(puts))
    } else {
        format!("writes are answered while {}, reads while {}", count(puts), count(gets))
    };
    Ok(match nodes {
        1 => format!("In a cluster of one node, {answered}."),
        _ => {
            let strict = if cluster.quorum == Quorum::Sloppy && nodes > cluster.n {
                "strict quorums, or "
            } else {
                ""
            };
            let fewer = match puts + gets {
                0 => String::new(),
                _ => format!(" With {strict}a higher r or w, fewer may be down."),
            };
            format!("In a cluster of {nodes} nodes, {answered}.{fewer}")
        }
    })
}
