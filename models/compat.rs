//! Deprecated names from earlier releases. Each name forwards to its replacement, and is still
//! exported from its original module.

#![allow(deprecated)]

use crate::scenario::Fault;
use crate::trace::{Step, Trace};
use crate::world::{Action, ClusterModel, Plan, client_of, request_id};
use dynamo_protocol::door::Timer;
use dynamo_protocol::ids::RequestId;

pub mod seal {
    pub use crate::hashed::{fingerprint, long_fingerprint};

    #[deprecated(note = "use `hashed::Hashed`")]
    pub type Sealed<T> = crate::hashed::Hashed<T>;
}

pub(crate) mod check {
    #[deprecated(note = "use `check::Options`")]
    pub type How = crate::check::Options;

    /// Deprecated helpers that turned background repair off. They are no longer needed, because the
    /// checker now over-approximates background repair, with or without faults.
    pub mod repair {
        use crate::scenario::{ReadRepair, Scenario, Versioning};
        use dynamo_protocol::policy::Policy;

        #[deprecated(note = "see `Strategy::first_states`")]
        pub const WHOLE_STATES: u64 = 250_000;

        /// Returns a copy of a fault-free scenario with background repair turned off. Returns
        /// `None` if repair is already off. Also returns `None` if repair could matter, that is, if
        /// it could deliver data that the put itself does not deliver.
        #[deprecated(note = "`check` abstracts repair by itself")]
        pub fn without_repair(scenario: &Scenario) -> Option<Scenario> {
            let cluster = &scenario.cluster;
            let is_covered = scenario.faults.budgets.is_none()
                && scenario.begins_empty()
                && scenario.membership.is_none()
                && !cluster.reap
                && cluster.versioning == Versioning::Dotted
                && cluster.policy == Policy::default();
            let mut smaller = Scenario { reaches: Vec::new(), ..scenario.clone() };
            smaller.cluster.anti_entropy = false;
            if cluster.read_repair == ReadRepair::Async {
                smaller.cluster.read_repair = ReadRepair::Off;
            }
            (is_covered && smaller.cluster != *cluster).then_some(smaller)
        }
    }
}

pub(crate) mod ways {
    #[deprecated(note = "use `ways::SearchOptions`")]
    pub type How = crate::ways::SearchOptions;
}

#[deprecated(note = "use `explore::Threads`")]
pub type Crew = crate::explore::Threads;

#[deprecated(note = "use `ways::Way`")]
pub type Way = crate::ways::Way;

#[deprecated(note = "read `TraceFile::core_version`")]
pub const CORE_VERSION: &str = env!("CARGO_PKG_VERSION");

#[deprecated(note = "`svg::diagram` includes the styles, and `svg::heads` has the arrow heads")]
pub fn definitions() -> String {
    format!("<style>{}</style>\n{}", crate::trace::svg::STYLE, crate::trace::svg::heads())
}

#[doc(hidden)]
impl crate::ways::Way {
    #[deprecated(note = "use `Trace::new` on `trace::model_for(&way.world, ..)`")]
    pub fn counterexample(
        &self,
        property: crate::scenario::Property,
    ) -> Result<Trace, crate::world::ModelError> {
        let model = crate::trace::model_for(&self.world, Some(property))?;
        Ok(Trace::new(&model, Some(property), &self.trace))
    }
}

#[doc(hidden)]
impl ClusterModel {
    #[deprecated(note = "has no effect: `check::decide` reduces by itself")]
    #[must_use]
    pub fn reduced(self) -> ClusterModel {
        self
    }

    #[deprecated(note = "always false: `check::decide` reduces by itself")]
    pub fn is_reduced(&self) -> bool {
        false
    }

    #[deprecated(note = "use `without_pruning`")]
    pub fn with_the_dead(self) -> ClusterModel {
        self.without_pruning()
    }
}

#[doc(hidden)]
impl Fault {
    #[deprecated(note = "use `words().letter`")]
    pub const fn letter(self) -> char {
        self.words().letter
    }

    #[deprecated(note = "use `words().one`")]
    pub const fn one(self) -> &'static str {
        self.words().one
    }

    #[deprecated(note = "use `words().many`")]
    pub const fn many(self) -> &'static str {
        self.words().many
    }
}

#[doc(hidden)]
impl Action {
    #[deprecated(note = "match on `Kind::of(action)`")]
    pub fn is_background(&self) -> bool {
        match self {
            Action::Fire { timer, .. } => !matches!(timer, Timer::Request(_)),
            other => matches!(other, Action::Flush(_)),
        }
    }
}

#[doc(hidden)]
impl Plan {
    #[deprecated(note = "use `Plan::step` and `Plan::key`")]
    pub fn key_of_request(&self, id: RequestId) -> Option<usize> {
        let step = usize::try_from(id.sequence).ok()?.checked_sub(1)?;
        Some(self.key(self.step(client_of(id.client), step)?))
    }

    #[deprecated(note = "print the `request_id` of the client's step")]
    pub fn operation_name(&self, operation: usize) -> String {
        let client = (0..=self.clients()).rfind(|&it| self.operation(it, 0) <= operation);
        let client = client.unwrap_or(0);
        request_id(client, 0, operation - self.operation(client, 0)).to_string()
    }
}

#[doc(hidden)]
impl Trace {
    #[deprecated(note = "use `format!(\"c{client}\")`")]
    pub fn client_name(&self, client: usize) -> String {
        format!("c{client}")
    }
}

#[doc(hidden)]
impl Step {
    #[deprecated(note = "match on `Step::action`")]
    pub fn call(&self, trace: &Trace) -> Option<(usize, dynamo_protocol::ids::NodeId)> {
        self.client_call(trace).map(|(client, node, _)| (client, node))
    }

    #[deprecated(note = "match on `Step::action`")]
    pub fn request(&self) -> Option<String> {
        match &self.action {
            Action::Call { what, .. } | Action::LoseAnswer { what, .. } => Some(what.clone()),
            Action::FinalRead { key, .. } => Some(format!("get {key}")),
            _ => None,
        }
    }
}

#[cfg(feature = "stateright")]
pub(crate) mod actors {
    use crate::stateright::Participant;
    use dynamo_protocol::config::Config;
    use dynamo_protocol::ids::NodeId;
    use std::sync::Arc;

    #[deprecated(note = "use `NodeActor`")]
    pub type DynamoNode = Participant;

    #[doc(hidden)]
    impl Participant {
        #[deprecated(note = "use `NodeActor::at`")]
        pub fn new(config: Arc<Config>, id: NodeId, nodes: usize) -> Participant {
            Participant::Node { config, id, nodes, has_timers: true }
        }

        #[deprecated(note = "use `ActorEncoding::without_timers`")]
        #[must_use]
        pub fn without_timers(mut self) -> Participant {
            if let Participant::Node { has_timers, .. } = &mut self {
                *has_timers = false;
            }
            self
        }
    }
}
