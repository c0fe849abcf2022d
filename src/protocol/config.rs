//! The configuration of a node: the settings of its cluster, and the cluster's initial layout (its
//! members and the ranges that they own).

use crate::membership::Membership;
use crate::names::Problem;
use crate::policy::Policy;
use crate::ring::{Layout, Ring};
use crate::settings::Settings;
pub use crate::settings::{DurabilityMode, Quorum, ReadRepair};
use crate::variant::Protocol;
use crate::versions::Versioning;
use alloc::format;
use alloc::sync::Arc;

/// The configuration of a node. It does not change while the node runs, and is not part of the
/// node's state.
#[derive(Clone, Debug)]
pub struct Config {
    settings: Settings,
    /// Whether nodes gossip about cluster membership (paper §4.8).
    gossip: bool,
    policy: Policy,
    /// Whether background work handles only one item per message or step. Only the model checker
    /// uses this.
    has_small_batches: bool,
    ring: Arc<Ring>,
    founding: Option<Arc<Membership>>,
    protocol: Protocol,
}

impl Config {
    /// Configures a cluster whose ring never changes.
    pub fn new(settings: Settings, ring: Ring) -> Result<Config, Problem> {
        settings.check(None).map_err(|bad| bad.problem)?;
        if settings.n != ring.n() {
            let message = format!("n is {}, but the ring was made for {}", settings.n, ring.n());
            return Err(Problem::new(message, "make the ring from the same settings"));
        }
        let (policy, ring) = (Policy::default(), Arc::new(ring));
        Ok(Config {
            settings,
            gossip: false,
            policy,
            has_small_batches: false,
            ring,
            founding: None,
            protocol: Protocol::default(),
        })
    }

    /// Configures a cluster whose initial layout was `layout`. The layout may have changed since.
    pub fn founded_on(settings: Settings, layout: Layout) -> Result<Config, Problem> {
        Config::founded_as(None, settings, layout)
    }

    /// Like [`Config::founded_on`], with a cluster name. The name distinguishes this cluster from
    /// others that have the same layout and settings.
    pub fn founded_as(
        name: Option<&str>,
        settings: Settings,
        layout: Layout,
    ) -> Result<Config, Problem> {
        let config = Config::new(settings, Ring::new(&layout))?;
        // Nodes must not work together if they disagree on owners, quorums or the order of
        // versions. So these settings and the initial layout form the cluster's identity. All other
        // settings may differ between nodes, and may change at each start.
        let shared = (settings.r, settings.w, settings.versioning, settings.quorum);
        let founding = match name {
            Some(name) => Membership::founding(layout, &(shared, name)),
            None => Membership::founding(layout, &shared),
        };
        Ok(Config { gossip: true, founding: Some(Arc::new(founding)), ..config })
    }

    /// Turns gossip off. Model-checker scenarios without membership changes use this to reduce the
    /// number of states.
    #[must_use]
    pub fn without_gossip(self) -> Config {
        Config { gossip: false, ..self }
    }

    /// Replaces the policy, which is the set of deliberately enabled bugs. A model-checker scenario
    /// uses this to re-create a known bug.
    #[must_use]
    pub fn with_policy(self, policy: Policy) -> Config {
        Config { policy, ..self }
    }

    /// Makes the nodes run `protocol`. If that is a user's variant of the protocol, the variant's
    /// name becomes part of the cluster's identity, so its nodes refuse nodes that run another
    /// protocol.
    #[must_use]
    pub fn running(mut self, protocol: &Protocol) -> Config {
        if let Some((name, old)) = protocol.name().zip(self.founding.as_ref()) {
            let shared = (old.cluster(), "variant", name);
            self.founding = Some(Arc::new(Membership::founding(old.current().clone(), &shared)));
        }
        self.modelling(protocol)
    }

    /// Like [`Config::running`], but does not add the variant's name to the cluster's identity. The
    /// model checker needs this to compare the disks of nodes that run a user's variant with those
    /// of nodes that run the unmodified protocol.
    #[must_use]
    pub fn modelling(self, protocol: &Protocol) -> Config {
        Config { protocol: protocol.clone(), ..self }
    }

    /// The protocol that the nodes run.
    pub fn protocol(&self) -> &Protocol {
        &self.protocol
    }

    /// Makes background work handle only one item per page or batch. The model checker then needs
    /// only two keys to exercise the code that continues with a second page or batch.
    #[must_use]
    pub fn with_small_batches(self) -> Config {
        Config { has_small_batches: true, ..self }
    }

    pub(crate) fn has_small_batches(&self) -> bool {
        self.has_small_batches
    }

    /// Returns the maximum number of items in a page or batch: `limit`, or 1 with small batches.
    pub(crate) fn batch(&self, limit: usize) -> usize {
        if self.has_small_batches { 1 } else { limit }
    }

    /// The known bugs that this node deliberately re-creates; none in production.
    pub fn policy(&self) -> &Policy {
        &self.policy
    }

    /// The cluster's settings. N, R and W are the initial values; a later layout may override them.
    pub fn settings(&self) -> &Settings {
        &self.settings
    }

    /// Whether nodes gossip about cluster membership (paper §4.8).
    pub fn gossips(&self) -> bool {
        self.gossip
    }

    /// The versioning scheme of the cluster.
    pub fn versioning(&self) -> Versioning {
        self.settings.versioning
    }

    /// Returns the hash ring of the cluster's initial layout.
    pub fn ring(&self) -> &Arc<Ring> {
        &self.ring
    }

    /// The cluster's initial membership; `None` if the cluster was configured without a layout.
    pub fn founding(&self) -> Option<&Arc<Membership>> {
        self.founding.as_ref()
    }
}
