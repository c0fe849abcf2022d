//! For Dynamo's other crates. Nothing here is offered to users.

use crate::{Gateway, Settings};

/// A gateway that resolves `names` again, one for each of its nodes, and reports changes to `log`.
pub fn gateway(
    settings: Settings,
    names: Vec<String>,
    cluster: Option<&str>,
    log: fn(&str),
) -> anyhow::Result<Gateway> {
    Gateway::with_names(settings, names, cluster, log)
}
