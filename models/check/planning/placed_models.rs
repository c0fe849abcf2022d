//! The models of a scenario, one for each distinct position of its keys on the ring (*placement*).

use crate::cluster_model::internal::{kind_of_placement, model_like};
use crate::cluster_model::placements::Placements;
use crate::cluster_model::{ClusterModel, ModelError, Variant};
use crate::scenario::internal::Down;
use crate::scenario::{Property, Scenario, Sought, Switch};
use std::collections::BTreeSet;

/// The models of one scenario, with one model for each placement of its keys.
#[derive(Clone, Debug)]
pub(crate) struct PlacedModels {
    /// The first model has the keys as the scenario names them. The others rename the keys, so that
    /// they have other owners.
    pub(crate) models: Vec<ClusterModel>,
    /// A lower bound on the number of placements that have no model, because there are too many.
    pub(crate) missed: usize,
}

impl PlacedModels {
    pub(crate) fn of(
        scenario: &Scenario,
        variant: &Variant,
        reductions: Switch,
    ) -> Result<PlacedModels, ModelError> {
        let Placements { scenarios, missed } = Placements::of(scenario)?;
        let first = ClusterModel::varied(scenario, variant.clone())?;
        let first = if reductions.is_on() { first } else { first.without_pruning() };
        let others = scenarios[1..].iter().map(|it| model_like(&first, it));
        let reduced = |it: ClusterModel| if reductions.is_on() { it.up_to_symmetry() } else { it };
        let models = [Ok(first.clone())].into_iter().chain(others).map(|it| it.map(reduced));
        Ok(PlacedModels { models: models.collect::<Result<_, _>>()?, missed })
    }

    /// Returns the same placements with models that look for the outcome `sought`. These models use
    /// no symmetry between clients, because an outcome names a particular client.
    pub(crate) fn seeking(&self, sought: Sought) -> Result<PlacedModels, ModelError> {
        let models =
            self.distinct().map(|it| model_like(it, &it.scenario().clone().seeking(sought)));
        Ok(PlacedModels { models: models.collect::<Result<_, _>>()?, ..*self })
    }

    /// Returns the placements of [`PlacedModels::seeking`], with models that check only `property`.
    pub(crate) fn asking(&self, property: Property) -> Result<PlacedModels, ModelError> {
        let mut models = Vec::new();
        for model in self.distinct() {
            let (expect, reaches) = (vec![(property, None)], Vec::new());
            let scenario = Scenario { expect, reaches, ..model.scenario().clone() };
            models.push(model_like(model, &scenario)?.up_to_symmetry());
        }
        Ok(PlacedModels { models, ..*self })
    }

    /// Leaves out the placements that differ from another only in the zones of the owners. Those
    /// exist only for the properties that count zones.
    fn distinct(&self) -> impl Iterator<Item = &ClusterModel> {
        self.models.iter().filter(|it| it.scenario().expect == self.models[0].scenario().expect)
    }

    /// Returns these placements, and also those that differ only in which owners share a zone. A
    /// user's property may depend on zones, as `durable-f` does.
    #[cfg(feature = "stateright")]
    pub(crate) fn telling_zones_apart(&self) -> Result<PlacedModels, ModelError> {
        let (first, mut counting) = (&self.models[0], self.models[0].scenario().clone());
        counting.expect.push((Property::DurableF, None));
        let Placements { scenarios, missed } = Placements::of(&counting)?;
        let model =
            |it| model_like(first, &Scenario { expect: first.scenario().expect.clone(), ..it });
        Ok(PlacedModels {
            models: scenarios.into_iter().map(model).collect::<Result<_, _>>()?,
            missed,
        })
    }

    /// Returns the models in the order in which they are searched. In a layout change, similar
    /// placements form a kind. One placement of each kind comes first, because it probably shows
    /// any violation of its kind. Placements in which a key moves come before the others.
    pub(crate) fn in_order(&self) -> Vec<&ClusterModel> {
        let mut models = Vec::from_iter(&self.models);
        models.sort_by_cached_key(|model| !model.moves_a_key());
        let mut kinds = BTreeSet::new();
        let (first, similar): (Vec<_>, Vec<_>) = models
            .into_iter()
            .partition(|it| kind_of_placement(it).is_none_or(|kind| kinds.insert(kind)));
        [first, similar].concat()
    }

    /// Groups the models by the nodes that are down from the start. With `down = 1`, each node
    /// gives one group. Most scenarios have only one.
    pub(crate) fn choices(&self) -> Vec<(Down, Vec<&ClusterModel>)> {
        let mut choices: Vec<(Down, Vec<_>)> = Vec::new();
        for model in &self.models {
            let down = Down::of(&model.scenario().faults).chosen();
            match choices.iter_mut().find(|it| it.0 == down) {
                Some((_, models)) => models.push(model),
                None => choices.push((down, vec![model])),
            }
        }
        choices
    }

    /// Describes the owners of the keys in each placement, without repetitions.
    pub(crate) fn owners(&self) -> Vec<String> {
        let mut seen = BTreeSet::new();
        let all = self.models.iter().filter_map(ClusterModel::placement);
        all.filter(|it| seen.insert(it.clone())).collect()
    }
}
