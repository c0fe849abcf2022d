//! Replaces the host names in the text of a configuration file by a placeholder address, so that
//! the file can be parsed without DNS lookups.

use dynamo_client::names::Host;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use toml::Spanned;
use toml::de::DeValue;

/// The address of a member whose host name does not resolve. The kernel sends nothing to port 0.
pub(super) const UNRESOLVED: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::UNSPECIFIED), 0);

pub(super) fn has_port(host: &str) -> bool {
    host.parse().is_ok_and(|it: Host| it.port() > 0 || matches!(it, Host::Literal(_)))
}

#[derive(Default)]
pub(super) struct HostNames {
    /// The members (founders and joining node) whose address is a host name, as pairs of the node's
    /// name and that host.
    pub(super) members: Vec<(String, Host)>,
    pub(super) listen: Option<Host>,
    pub(super) metrics: Option<Host>,
}

/// Replaces each syntactically valid host name in `text` by [`UNRESOLVED`]. Returns the new text
/// and the host names that were replaced.
#[inline] // Compiled by the caller, unoptimised: see the profiles in Cargo.toml.
pub(super) fn take(text: &str) -> (String, HostNames) {
    let (mut names, mut spans) = (HostNames::default(), Vec::new());
    let Ok(file) = dynamo_text_files::toml_text::parse(text).map(Spanned::into_inner) else {
        return (text.into(), names);
    };
    let mut take = |value: Option<&Spanned<DeValue<'_>>>| {
        let host = value?.get_ref().as_str()?.parse().ok();
        let host = host.filter(|it| matches!(it, Host::Name(..)))?;
        spans.push(value?.span());
        Some(host)
    };
    (names.listen, names.metrics) = (take(file.get("listen")), take(file.get("metrics")));
    let founders = file.get("nodes").and_then(|nodes| nodes.get_ref().as_array());
    for member in founders.into_iter().flatten().chain(file.get("joiner")) {
        let name = member.get_ref().get("name").and_then(|name| name.get_ref().as_str());
        let host = take(member.get_ref().get("address"));
        names.members.extend(name.map(String::from).zip(host));
    }
    let mut text = text.to_owned();
    spans.sort_by_key(|span| span.start);
    for span in spans.into_iter().rev() {
        text.replace_range(span, &format!("\"{UNRESOLVED}\""));
    }
    (text, names)
}
