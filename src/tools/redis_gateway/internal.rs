//! Functions for Dynamo's other crates. They are not part of the public API.

use crate::{Gateway, Settings};
use dynamo_client::internal::Host;

/// Creates a gateway to the nodes at `hosts`, which may be host names. The gateway passes warnings
/// and changes of these nodes to `log`. If `cluster` is given, it serves only the cluster with that
/// name or id.
///
/// `settings.nodes` is only a placeholder here. While no host name resolves, it determines which
/// kind of socket the gateway opens.
pub fn gateway(
    settings: Settings,
    hosts: &[Host],
    cluster: Option<&str>,
    log: fn(&str),
) -> anyhow::Result<Gateway> {
    Gateway::with_hosts(settings, hosts, cluster, log)
}
