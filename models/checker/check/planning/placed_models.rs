//! The models of a scenario, one for each distinct position of its keys on the ring (*placement*).

use crate::cluster_model::model_like;
use crate::cluster_model::placements::Placements;
use crate::cluster_model::{ClusterModel, ModelError, Variant};
use crate::scenario::Down;
use crate::scenario::{Property, Scenario, Sought, Switch, Versioning};
use std::collections::BTreeSet;

/// The models of one scenario, with one model for each placement: each way in which the ring can
/// assign the keys to nodes.
#[derive(Clone, Debug)]
pub(crate) struct PlacedModels {
    /// The first model has the keys as the scenario names them. The others rename the keys, so that
    /// they have other owners.
    pub(crate) models: Vec<ClusterModel>,
    /// A lower bound on the number of placements that have no model, because there are too many.
    pub(crate) missed: usize,
}

impl PlacedModels {
    /// Builds a model for each placement of the keys of `scenario`. If `reductions` is on, the
    /// models use the symmetry between clients, and drop messages that can no longer have an
    /// effect.
    pub(crate) fn of(
        scenario: &Scenario,
        variant: &Variant,
        reductions: Switch,
    ) -> Result<PlacedModels, ModelError> {
        let Placements { scenarios, missed } = Placements::of(scenario)?;
        let mut first = ClusterModel::varied(scenario, variant.clone())?;
        if !reductions.is_on() {
            first = first.without_pruning();
        }
        let apply_symmetry =
            |model: ClusterModel| if reductions.is_on() { model.up_to_symmetry() } else { model };
        let mut models = vec![apply_symmetry(first.clone())];
        // `scenarios[0]` is `scenario` itself, whose model is `first`.
        for other_scenario in &scenarios[1..] {
            models.push(apply_symmetry(model_like(&first, other_scenario)?));
        }
        Ok(PlacedModels { models, missed })
    }

    /// Returns the same placements of the keys, with models that look for `outcome` (a combination
    /// of answers to the clients). These models use no symmetry between clients, because an outcome
    /// names a particular client.
    pub(crate) fn seeking(&self, outcome: Sought) -> Result<PlacedModels, ModelError> {
        let mut models = Vec::new();
        for model in self.without_zone_variants() {
            let scenario = model.scenario().clone().seeking(outcome);
            models.push(model_like(model, &scenario)?);
        }
        Ok(PlacedModels { models, missed: self.missed })
    }

    /// Returns the same placements of the keys as [`PlacedModels::seeking`], with models that check
    /// only `property`.
    pub(crate) fn asking(&self, property: Property) -> Result<PlacedModels, ModelError> {
        let mut models = Vec::new();
        for model in self.without_zone_variants() {
            let expected_verdict = None;
            let mut scenario = Scenario {
                expect: vec![(property, expected_verdict)],
                reaches: Vec::new(),
                ..model.scenario().clone()
            };
            // With dotted versions, a lemma needs no search with late puts (`variations.rs`).
            scenario.faults.doubtful_puts_are_late &=
                scenario.cluster.versioning != Versioning::Dotted;
            models.push(model_like(model, &scenario)?.up_to_symmetry());
        }
        Ok(PlacedModels { models, missed: self.missed })
    }

    /// Returns the models, except those whose placement differs from another only in the zones of
    /// the owners. Such a model checks only the properties that count zones, so its list of
    /// properties differs from that of the first model.
    fn without_zone_variants(&self) -> impl Iterator<Item = &ClusterModel> {
        self.models
            .iter()
            .filter(|model| model.scenario().expect == self.models[0].scenario().expect)
    }

    /// Returns these placements, and also those that differ only in which owners share a zone. A
    /// user's property may depend on zones, as `durable-f` does.
    #[cfg(feature = "stateright")]
    pub(crate) fn telling_zones_apart(&self) -> Result<PlacedModels, ModelError> {
        let first = &self.models[0];
        // `Placements::of` tells zones apart only if some property counts zones. So add `durable-f`
        // while the placements are listed.
        let mut with_durable_f = first.scenario().clone();
        let expected_verdict = None;
        with_durable_f.expect.push((Property::DurableF, expected_verdict));
        let Placements { scenarios, missed } = Placements::of(&with_durable_f)?;
        // The models themselves check only the original properties.
        let mut models = Vec::new();
        for placed in scenarios {
            let scenario = Scenario { expect: first.scenario().expect.clone(), ..placed };
            models.push(model_like(first, &scenario)?);
        }
        Ok(PlacedModels { models, missed })
    }

    /// Returns the models in the order in which they are searched.
    ///
    /// In a scenario with a layout change, placements that differ only by a renaming of nodes form
    /// a *kind*. One placement of each kind comes first, because it probably shows any violation of
    /// its kind. Among these and among the rest, the placements in which a key moves come first.
    pub(crate) fn in_order(&self) -> Vec<&ClusterModel> {
        let mut models = Vec::from_iter(&self.models);
        // `false` sorts before `true`, so the models in which a key moves come first.
        models.sort_by_cached_key(|model| !model.moves_a_key());
        let mut seen_kinds = BTreeSet::new();
        let mut first_of_each_kind = Vec::new();
        let mut others = Vec::new();
        for model in models {
            let is_first_of_its_kind = match model.kind_of_placement() {
                Some(kind) => seen_kinds.insert(kind),
                // Without a layout change, each placement is a kind of its own.
                None => true,
            };
            if is_first_of_its_kind {
                first_of_each_kind.push(model);
            } else {
                others.push(model);
            }
        }
        [first_of_each_kind, others].concat()
    }

    /// Groups the models by the nodes that are down from the start. With `down = 1`, any one node
    /// may be down, so there is a group for each node. Most scenarios have only one group.
    pub(crate) fn choices(&self) -> Vec<(Down, Vec<&ClusterModel>)> {
        let mut groups: Vec<(Down, Vec<&ClusterModel>)> = Vec::new();
        for model in &self.models {
            let down = model.scenario().faults.down.chosen();
            match groups.iter_mut().find(|(down_in_group, _)| *down_in_group == down) {
                Some((_, models)) => models.push(model),
                None => groups.push((down, vec![model])),
            }
        }
        groups
    }

    /// Describes the owners of the keys in each placement, without repetitions.
    pub(crate) fn owners(&self) -> Vec<String> {
        let mut seen = BTreeSet::new();
        let descriptions = self.models.iter().filter_map(ClusterModel::placement);
        descriptions.filter(|description| seen.insert(description.clone())).collect()
    }
}
