//! The models of a scenario, one for each distinct position of its keys on the ring (*placement*).

use crate::cluster_model::internal::{kind_of_placement, model_like};
use crate::cluster_model::placements::Placements;
use crate::cluster_model::{ClusterModel, ModelError, Variant};
use crate::scenario::internal::Down;
use crate::scenario::{Property, Scenario, Sought, Switch};
use std::collections::BTreeSet;

#[derive(Clone, Debug)]
pub(crate) struct Placed {
    /// The first has the keys as the scenario names them.
    pub(crate) models: Vec<ClusterModel>,
    /// At least this many placements are left out.
    pub(crate) missed: usize,
}

impl Placed {
    pub(crate) fn of(
        scenario: &Scenario,
        variant: &Variant,
        reductions: Switch,
    ) -> Result<Placed, ModelError> {
        let Placements { scenarios, missed } = Placements::of(scenario)?;
        let first = ClusterModel::varied(scenario, variant.clone())?;
        let first = if reductions.is_on() { first } else { first.without_pruning() };
        let others = scenarios[1..].iter().map(|it| model_like(&first, it));
        let reduced = |it: ClusterModel| if reductions.is_on() { it.up_to_symmetry() } else { it };
        let models = [Ok(first.clone())].into_iter().chain(others).map(|it| it.map(reduced));
        Ok(Placed { models: models.collect::<Result<_, _>>()?, missed })
    }

    /// The same placements for an outcome, which tells clients with equal steps apart.
    pub(crate) fn seeking(&self, sought: Sought) -> Result<Placed, ModelError> {
        let models =
            self.distinct().map(|it| model_like(it, &it.scenario().clone().seeking(sought)));
        Ok(Placed { models: models.collect::<Result<_, _>>()?, ..*self })
    }

    /// The placements of [`Placed::seeking`] for `property` alone.
    pub(crate) fn asking(&self, property: Property) -> Result<Placed, ModelError> {
        let mut models = Vec::new();
        for model in self.distinct() {
            let (expect, reaches) = (vec![(property, None)], Vec::new());
            let scenario = Scenario { expect, reaches, ..model.scenario().clone() };
            models.push(model_like(model, &scenario)?.up_to_symmetry());
        }
        Ok(Placed { models, ..*self })
    }

    /// The others differ only in zones, for the properties that count zones.
    fn distinct(&self) -> impl Iterator<Item = &ClusterModel> {
        self.models.iter().filter(|it| it.scenario().expect == self.models[0].scenario().expect)
    }

    /// Adds the placements that differ only in which owners share a zone, as `durable-f` does.
    #[cfg(feature = "stateright")]
    pub(crate) fn telling_zones_apart(&self) -> Result<Placed, ModelError> {
        let (first, mut counting) = (&self.models[0], self.models[0].scenario().clone());
        counting.expect.push((Property::DurableF, None));
        let Placements { scenarios, missed } = Placements::of(&counting)?;
        let model =
            |it| model_like(first, &Scenario { expect: first.scenario().expect.clone(), ..it });
        Ok(Placed { models: scenarios.into_iter().map(model).collect::<Result<_, _>>()?, missed })
    }

    /// The order of the search: one placement of each kind comes first, and among those the keys that move.
    pub(crate) fn in_order(&self) -> Vec<&ClusterModel> {
        let mut models = Vec::from_iter(&self.models);
        models.sort_by_cached_key(|model| !model.moves_a_key());
        let mut kinds = BTreeSet::new();
        let (first, similar): (Vec<_>, Vec<_>) = models
            .into_iter()
            .partition(|it| kind_of_placement(it).is_none_or(|kind| kinds.insert(kind)));
        [first, similar].concat()
    }

    /// The placements for each choice of the nodes that are down. Most scenarios have one choice.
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

    /// The owners of the keys in each placement.
    pub(crate) fn owners(&self) -> Vec<String> {
        let mut seen = BTreeSet::new();
        let all = self.models.iter().filter_map(ClusterModel::placement);
        all.filter(|it| seen.insert(it.clone())).collect()
    }
}
