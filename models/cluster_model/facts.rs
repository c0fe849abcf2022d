//! Facts about a model that the text of a verdict needs: which positions of the keys on the ring
//! the model covers, whether the scenario's `setup` steps alone decide a property, and how to
//! describe a state with the user's names.

use crate::placements::Placements;
use crate::rules::ClusterModel;
use crate::state::State;
use crate::trace::Trace;
use dynamo_protocol::ids::{NodeId, Value};
use dynamo_protocol::words::listed;
use dynamo_scenario::{Property, Scenario};

/// Looks for a step of the scenario's `setup` that is impossible for some placement of the keys on
/// the ring. Returns the text of the first such step, and the run up to that step.
pub fn impossible_setup(scenario: &Scenario) -> Option<(String, Trace)> {
    for mut placed in Placements::of(scenario).ok()?.scenarios {
        let steps = std::mem::take(&mut placed.setup);
        let model = ClusterModel::new(&placed).ok()?;
        if let Err((step, actions)) = model.follow_setup(&steps) {
            let run = Trace::new(&model, None, &actions[model.setup().len()..]);
            return Some((step.to_string(), run));
        }
    }
    None
}

fn has_pinned_keys(scenario: &Scenario) -> bool {
    scenario.pins_keys() || scenario.keys().iter().any(|it| dynamo_scenario::stem(it) != *it)
}

/// Whether the check tries only the default owners of the scenario's key, although other owners
/// could change a verdict. Returns false if the scenario file has pinned the key on purpose.
pub fn has_untried_placements(scenario: &Scenario) -> bool {
    !has_pinned_keys(scenario) && crate::placements::has_default_placement(scenario)
}

/// Detects a verdict that is trivially true. Returns the reason if the scenario's `setup` or
/// settings alone make it impossible for `models` to violate `property`, or to reach the outcome
/// that they search for.
pub fn decided_by_setup(models: &[&ClusterModel], property: Property) -> Option<&'static str> {
    let is_hopeless = |it: &&ClusterModel| {
        it.seeks_outcome() && it.is_hopeless(&ClusterModel::clone(it).with_history().initial())
    };
    if property == Property::NoFalseFailure && models.iter().all(|it| it.starts_in_fault) {
        return Some(if models[0].down().is_none() {
            "a lasting fault of the setup excuses every failure"
        } else {
            "`down` excuses every failure"
        });
    }
    if matches!(property, Property::NoFalseConcurrency | Property::BoundedSiblings)
        && models[0].is_register()
    {
        return Some("last-writer-wins keeps no siblings");
    }
    let scenario = models[0].scenario();
    let has_fallbacks = scenario.cluster.nodes > 1 && scenario.asks_sloppily();
    let has_one_copy = scenario.cluster.n == 1 && !has_fallbacks && scenario.membership.is_none();
    if has_one_copy && property.is_about_convergence() && !scenario.cluster.reap {
        return Some("each key has only one copy");
    }
    let is_beyond_f =
        |it: &&ClusterModel| !it.down().is_none() && it.sets_down(&it.initial()).is_empty();
    if matches!(property, Property::AvailableWrites | Property::AvailableReads)
        && models.iter().any(is_beyond_f)
    {
        return Some("it says nothing while more than `f` are down: raise `f` in the file");
    }
    models
        .iter()
        .all(is_hopeless)
        .then_some("the one run of the setup has already given another answer")
}

impl ClusterModel {
    /// Whether the two models share the same cache of node steps.
    pub fn share_steps(&self, other: &ClusterModel) -> bool {
        std::sync::Arc::ptr_eq(&self.memo, &other.memo)
    }

    /// Returns the value that the put with the number `put` has sent, in the run that led to `state`.
    /// Returns `None` if that put is a delete.
    pub fn sent_value(&self, state: &State, put: usize) -> Option<Value> {
        let cart = state.run.ghost.notes().and_then(|it| it.carts.get(&put));
        cart.cloned().or_else(|| self.plan().value(put))
    }

    /// Returns a sentence for the report that names the key's owners, if the check tries only one of
    /// several possible placements of the key. Otherwise returns `None`.
    pub fn only_placement(&self) -> Option<String> {
        if has_pinned_keys(self.scenario()) {
            return Some(format!("This is with pinned keys: {}.", self.owners()));
        }
        let advice = "see `keys = \"anywhere\"`";
        has_untried_placements(self.scenario())
            .then(|| format!("The key was tried only with {}; {advice}.", self.owners_in_words()))
    }

    /// Describes which nodes store the scenario's first key, for example as `the owners n0 and n1, and
    /// the fallback n2`.
    pub fn owners_in_words(&self) -> String {
        let list = self.config().ring().preference_list(&self.plan().keys()[0]);
        let named = |role: &str, nodes: &[NodeId]| {
            format!(
                "the {role}{} {}",
                if nodes.len() == 1 { "" } else { "s" },
                listed(self.numbering().map(&nodes.to_vec()), " and ")
            )
        };
        let mut text = named("owner", list.primaries());
        let fallbacks = Vec::from_iter(list.fallbacks());
        if self.scenario().asks_sloppily() && !fallbacks.is_empty() {
            text += &format!(", and {}", named("fallback", &fallbacks));
        }
        self.labelled(&text)
    }

    /// Formats `state` for display: its `Debug` text with its violated properties, using the user's
    /// node numbers and value names.
    pub fn state_in_words(&self, state: &State) -> String {
        self.labelled(&crate::describe::state::with_violations(state, &self.numbering()))
    }

    /// Describes the copies that `host` stores, like [`crate::trace::copies`], but with the user's node
    /// numbers and value names.
    pub fn copies_in_words(&self, host: &crate::Host) -> Vec<String> {
        let copies = crate::trace::summary::numbered_copies(host, &self.numbering());
        copies.iter().map(|copy| self.labelled(copy)).collect()
    }

    /// Returns a caveat for a search that continues an existing run. Such a search keeps the run's
    /// owners and clock skew, and the sentence names them. Returns `None` if a normal check would not
    /// try other owners or clocks either.
    pub fn placement_of_run(&self) -> Option<String> {
        let clocks = if self.scenario().has_skew() { ", and the clocks of this run" } else { "" };
        let has_others =
            self.placement().is_some() || crate::placements::has_default_placement(self.scenario());
        (has_others || !clocks.is_empty()).then(|| {
            format!(
                "This is only for {}{clocks}.",
                self.placement().unwrap_or_else(|| self.owners())
            )
        })
    }

    /// For a scenario with a layout change, returns a hash that is equal for key placements which
    /// differ only by a renaming of nodes. Returns `None` for other scenarios.
    pub fn kind_of_placement(&self) -> Option<u64> {
        crate::placements::has_changes(self.scenario()).then(|| crate::placements::kind(self))
    }

    /// Returns a copy of this model whose searches begin at the scenario's initial state again. This
    /// undoes [`ClusterModel::continued`].
    pub fn at_the_start(&self) -> ClusterModel {
        ClusterModel { reached: None, ..self.clone() }
    }
}

impl ClusterModel {
    /// Returns a phrase about state-space reductions, for the report's summary of what was checked.
    /// The phrase is empty by default (message pruning on, symmetry reduction off).
    pub fn leaves_out(&self) -> &'static str {
        match (self.is_unpruned, self.is_symmetric()) {
            (true, _) if self.scenario.search.delays.is_some() => ", nothing else left out",
            (true, _) => ", nothing left out",
            (false, true) => ", clients that are alike begin in their order",
            (false, false) => "",
        }
    }
}
