//! For Dynamo's other crates. Nothing here is offered to users.

use crate::{Gateway, Settings};
use dynamo_client::internal::Host;

/// A gateway to the nodes at `hosts`, which reports changes to `log`. `settings.nodes` only selects
/// the first socket while no host resolves.
pub fn gateway(
    settings: Settings,
    hosts: &[Host],
    cluster: Option<&str>,
    log: fn(&str),
) -> anyhow::Result<Gateway> {
    Gateway::with_hosts(settings, hosts, cluster, log)
}
