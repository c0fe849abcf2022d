//! Recognises host names in a configuration file. `hosts.rs` resolves them.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};

/// The address of a member whose host name does not resolve. The kernel sends nothing to port 0.
pub(super) const UNRESOLVED: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::UNSPECIFIED), 0);

pub(super) fn has_port(host: &str) -> bool {
    let parts = host.rsplit_once(':').filter(|(name, _)| !name.is_empty() && !name.contains(':'));
    let is_name = parts.is_some_and(|(_, port)| port.parse::<u16>().is_ok_and(|port| port > 0));
    is_name || host.parse::<SocketAddr>().is_ok()
}

/// Parses the text of a configuration file. Returns `(member name, host name)` for each member
/// whose address is a host name.
#[inline] // Compiled by the caller, unoptimised: see the profiles in Cargo.toml.
pub(super) fn in_file(text: &str) -> impl Iterator<Item = (String, String)> + use<> {
    let mut file: toml::Table = text.parse().unwrap_or_default();
    let founders = file.get("nodes").and_then(|nodes| nodes.as_array().cloned());
    founders.into_iter().flatten().chain(file.remove("joiner")).filter_map(|member| {
        let (name, host) = (member.get("name")?.as_str()?, member.get("address")?.as_str()?);
        host.parse::<SocketAddr>().is_err().then(|| (name.into(), host.into()))
    })
}
