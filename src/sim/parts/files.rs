//! The configuration files of all nodes. A node reads them when it starts, and sees no later edit.

use crate::parts::places::Place;
use dynamo_protocol::config::Config;
use dynamo_protocol::ids::NodeId;
use dynamo_protocol::membership::Membership;
use dynamo_protocol::ring::{Layout, Member};
use dynamo_protocol::settings::Settings;
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;

pub(crate) struct Files {
    pub(crate) config: Arc<Config>,
    cluster_name: Option<String>,
    /// The table `[hosts]`.
    pub(crate) hosts: BTreeMap<NodeId, SocketAddr>,
    /// Whether the files have ever had `reap = "on"`.
    pub(crate) has_reaped: bool,
}

/// The address of `member` in its layout. A founder that has none is at its first place.
pub(crate) fn listed(member: &Member) -> SocketAddr {
    member.address.parse().unwrap_or(Place::Node(member.id.0 as u32).address())
}

impl Files {
    pub(crate) fn new(config: Arc<Config>, cluster_name: Option<String>) -> Files {
        Files { has_reaped: config.settings().reap, config, cluster_name, hosts: BTreeMap::new() }
    }

    pub(crate) fn membership(&self) -> &Arc<Membership> {
        self.config.founding().expect("a setup has members")
    }

    pub(crate) fn founding(&self) -> &Layout {
        self.membership().current()
    }

    pub(crate) fn founders(&self) -> BTreeMap<NodeId, SocketAddr> {
        self.founding().members().iter().map(|member| (member.id, listed(member))).collect()
    }

    /// The founders and `[hosts]`.
    pub(crate) fn addresses(&self) -> BTreeMap<NodeId, SocketAddr> {
        let mut all = self.founders();
        all.extend(&self.hosts);
        all
    }

    /// Writes the address of `node` among the founders if it is one, and otherwise into `[hosts]`.
    pub(crate) fn set_address(&mut self, node: NodeId, address: SocketAddr) {
        match self.founding().readdress(node, address.to_string()) {
            Ok(founding) => _ = self.configure(*self.config.settings(), founding),
            Err(_) => _ = self.hosts.insert(node, address),
        }
    }

    /// Changes `reap` to its other value.
    pub(crate) fn switch_reaping(&mut self) {
        let settings = Settings { reap: !self.config.settings().reap, ..*self.config.settings() };
        // The setting does not go with all others. The nodes then restart as they are.
        self.has_reaped |= self.configure(settings, self.founding().clone());
    }

    /// Replaces the settings and the founders. Returns false if the files would be invalid.
    fn configure(&mut self, settings: Settings, founding: Layout) -> bool {
        let Ok(config) = Config::founded_as(self.cluster_name.as_deref(), settings, founding)
        else {
            return false;
        };
        self.config = Arc::new(config.with_policy(*self.config.policy()));
        true
    }
}
