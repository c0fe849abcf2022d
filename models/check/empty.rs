//! Says which `holds` verdicts are empty: something that the scenario asks for never happens, or the
//! premise of the property never occurs (`cluster_model/demands.rs`).

use super::{Deadline, Method, Report};
use crate::clock::Instant;
use crate::cluster_model::internal::{decided_by_setup, unmet_while};
use crate::cluster_model::placements::has_changes;
use crate::cluster_model::{ClusterModel, Demand, Unmet};
use crate::scenario::Property;
use std::time::Duration;

/// The time for witnesses after a check's deadline. Most take milliseconds.
const GRACE: Duration = Duration::from_millis(300);

impl Report {
    /// If `property` holds only because nothing can break it, returns the reasons, such as "no
    /// client reads after its own write". They include those of [`Report::never_happens`].
    pub fn why_empty(&self, property: Property) -> Option<String> {
        let mut reasons = self.holds(property).then(|| self.never_happens())?;
        reasons.extend(self.missing_premise(property));
        (!reasons.is_empty()).then(|| reasons.join("; "))
    }

    /// One sentence for each command, kind of fault and switch of the scenario that no run has.
    pub fn never_happens(&self) -> Vec<String> {
        let asked = Demand::of_scenario(&self.model);
        asked.filter_map(|demand| self.unmet(demand)).map(Unmet::to_string).collect()
    }

    /// The part of [`Report::why_empty`] that concerns only `property`.
    #[doc(hidden)]
    pub fn missing_premise(&self, property: Property) -> Option<String> {
        let model = self.holds(property).then_some(&self.model)?;
        // Convergence also demands one layout, so it can fail even if no key moves.
        if let Some(why) = self.idle_change().filter(|_| !property.is_about_convergence()) {
            return Some(why);
        }
        let unmet = || self.unmet(Demand::of_property(model, property)?).map(Unmet::to_string);
        decided_by_setup(&self.placed.models, property).map(String::from).or_else(unmet)
    }

    /// Why a user's property says nothing.
    pub(super) fn why_own_is_empty(&self) -> Option<String> {
        let mut reasons = self.never_happens();
        reasons.extend(self.idle_change());
        (!reasons.is_empty()).then(|| reasons.join("; "))
    }

    fn idle_change(&self) -> Option<String> {
        let stays = has_changes(self.model.scenario())
            && !self.placed.models.iter().any(ClusterModel::moves_a_key);
        let is_refused = |it| matches!(it, Demand::Order(..)) && self.unmet(it).is_some();
        (stays && !Demand::of_scenario(&self.model).any(is_refused))
            .then(|| "no key moves in the change".into())
    }

    fn unmet(&self, demand: Demand) -> Option<&Unmet> {
        self.unmet.get_or_init(|| self.look_for_witnesses()).iter().find(|it| it.demand == demand)
    }

    /// How often the searches of this check took the kind of action that `demand` needs.
    fn steps(&self, demand: Demand) -> Option<u64> {
        let coverage = Some(self.coverage()).filter(|it| it.all().steps > 0)?;
        Some(coverage.of(demand.kind()? as u8).steps)
    }

    /// A witness in any placement of the keys is enough.
    fn look_for_witnesses(&self) -> Vec<Unmet> {
        let holding = || self.judgements.iter().map(|it| it.property).filter(|it| self.holds(*it));
        let premises = holding().filter_map(|it| Demand::of_property(&self.model, it));
        let is_covered = |demand: &Demand| match demand {
            Demand::Fault(_) => self.steps(*demand) > Some(0),
            _ => self.reached().any(|it| Some(it) == demand.mechanism()),
        };
        let asked = Demand::of_scenario(&self.model).filter(|it| !is_covered(it));
        let (deadline, began) = (Deadline::start(self.details.limits_left), Instant::now());
        let goes_on = || deadline.met().is_none() || began.elapsed() < GRACE;
        let mut unmet = unmet_while(&self.model, asked.chain(premises).collect(), &goes_on);
        for model in &self.placed.models[1..] {
            let still = unmet_while(model, unmet.iter().map(|it| it.demand).collect(), &goes_on);
            unmet.retain(|it| still.iter().any(|other| other.demand == it.demand));
            unmet.iter_mut().zip(still).for_each(|(it, other)| it.is_certain &= other.is_certain);
        }
        let is_whole = holding().any(|it| self.method(it) == Some(Method::Exhaustive));
        for it in &mut unmet {
            it.is_certain |= is_whole && self.steps(it.demand) == Some(0);
        }
        // After the deadline, a doubt is worth telling only beside a "holds".
        unmet.retain(|it| it.is_certain || goes_on() || self.holding().next().is_some());
        unmet
    }
}
