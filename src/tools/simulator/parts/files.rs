//! Simulates the configuration files of the nodes, which are the same for all nodes. A node reads
//! its file when it starts, and does not see later edits.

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
    /// The table `[hosts]`, which has the addresses of nodes that are not founding members.
    pub(crate) hosts: BTreeMap<NodeId, SocketAddr>,
    /// Whether the files have ever had `reap = "on"`.
    pub(crate) has_reaped: bool,
}

/// Returns the address that the layout lists for `member`. If the layout lists none, returns the
/// address that the simulator initially gives to that node.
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

    /// Returns all addresses in the files: those of the founding members, and those in `[hosts]`.
    pub(crate) fn addresses(&self) -> BTreeMap<NodeId, SocketAddr> {
        let mut all = self.founders();
        all.extend(&self.hosts);
        all
    }

    /// Writes a new address for `node` into the files. It goes into the list of founding members if
    /// `node` is one of them, and otherwise into `[hosts]`.
    pub(crate) fn set_address(&mut self, node: NodeId, address: SocketAddr) {
        match self.founding().readdress(node, address.to_string()) {
            Ok(founding) => _ = self.configure(*self.config.settings(), founding),
            Err(_) => _ = self.hosts.insert(node, address),
        }
    }

    /// Toggles the setting `reap`, which enables the removal of tombstones.
    pub(crate) fn switch_reaping(&mut self) {
        let settings = Settings { reap: !self.config.settings().reap, ..*self.config.settings() };
        // Some other settings do not allow `reap`. In that case `configure` leaves the files
        // unchanged, and the nodes restart with their old settings.
        self.has_reaped |= self.configure(settings, self.founding().clone());
    }

    /// Replaces the settings and the founding layout in the files. Returns false, and changes
    /// nothing, if the result would be an invalid configuration.
    fn configure(&mut self, settings: Settings, founding: Layout) -> bool {
        let Ok(config) = Config::founded_as(self.cluster_name.as_deref(), settings, founding)
        else {
            return false;
        };
        let config = config.running(self.config.protocol());
        self.config = Arc::new(config.with_policy(*self.config.policy()));
        true
    }
}
