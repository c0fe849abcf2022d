//! Computes the effect of losing one zone, from the preference lists of the cluster's ring.
//!
//! The answers are computed by counting the copies in each zone. `tests/falsifier/` compares them
//! with the model checker's results on random clusters.

use super::answers_needed;
use crate::scenario::{Property, Quorum, Settings};
use dynamo_protocol::ids::NodeId;
use dynamo_protocol::ring::{Layout, Member, PreferenceList, Ring};
use dynamo_protocol::words::listed;
use serde_json::{Value, json};

/// Whether a property holds for all keys when any one zone is lost and nothing else fails.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct ZoneAnswer {
    /// `durable-f`, `available-writes` or `available-reads`.
    pub property: Property,
    /// The zone whose loss breaks the property for the most keys, and the fraction of the ring
    /// affected. `None` if the property holds.
    pub broken_by: Option<(String, f64)>,
    /// The other zones whose loss breaks the property.
    others: Vec<(String, f64)>,
}

/// The cluster's members, grouped by zone. A member that has no zone forms its own group.
struct Zones(Vec<(String, Vec<NodeId>)>);

impl Zones {
    fn of(layout: &Layout) -> Zones {
        let mut zones: Vec<(String, Vec<NodeId>)> = Vec::new();
        for Member { id, name, zone, .. } in layout.members() {
            let name = zone.as_ref().map_or(format!("node {name}"), |zone| format!("zone {zone}"));
            match zones.iter_mut().find(|(known, _)| *known == name) {
                Some((_, members)) => members.push(*id),
                None => zones.push((name, vec![*id])),
            }
        }
        Zones(zones)
    }
}

fn shared(zone: &[NodeId], nodes: &[NodeId]) -> usize {
    nodes.iter().filter(|node| zone.contains(node)).count()
}

fn has_zones(layout: &Layout) -> bool {
    layout.members().iter().any(|member| member.zone.is_some())
}

/// Answers whether writes survive, and whether requests are served, when one zone is lost. Returns
/// an empty list if no member has a zone.
pub fn answers(settings: &Settings, layout: &Layout) -> Vec<ZoneAnswer> {
    if !has_zones(layout) {
        return Vec::new();
    }
    let (ring, zones) = (Ring::new(layout), Zones::of(layout));
    let answer = |property: Property| {
        let breaks = |zone: &[NodeId], list: PreferenceList<'_>| {
            let copies = shared(zone, list.primaries());
            let left = match settings.quorum {
                Quorum::Strict | Quorum::Level(_) => usize::from(settings.n) - copies,
                Quorum::Sloppy => ring.members() - zone.len(),
            };
            match property {
                Property::DurableF => copies >= settings.w.into(),
                requests => left < answers_needed(settings, requests).into(),
            }
        };
        let share = |(name, zone): &(String, Vec<NodeId>)| {
            let broken = ring.ranges().filter(|(_, list)| breaks(zone, *list));
            (name.clone(), broken.map(|(size, _)| size as f64 / u128::MAX as f64).sum::<f64>())
        };
        let shares = zones.0.iter().map(share).filter(|(_, share)| *share > 0.0);
        let mut others = Vec::from_iter(shares);
        others.sort_by(|one, other| other.1.total_cmp(&one.1));
        ZoneAnswer { property, broken_by: (!others.is_empty()).then(|| others.remove(0)), others }
    };
    [Property::DurableF, Property::AvailableWrites, Property::AvailableReads].map(answer).into()
}

pub(super) fn share_of_keys(share: f64) -> String {
    match share * 100.0 {
        _ if share > 1.0 - 1e-9 => "every key".to_string(),
        percent if percent < 1.0 => "less than 1 % of the keys".into(),
        percent => format!("{:.0} % of the keys", percent.min(99.0)),
    }
}

impl ZoneAnswer {
    /// Returns the answer as a full sentence. The sentence does not start with "yes" or "no".
    pub fn sentence(&self) -> String {
        let other = |(zone, share): &(String, f64)| format!("{zone} ({})", share_of_keys(*share));
        let others = listed(self.others.iter().map(other), " and ");
        let first = self.about(self.broken_by.as_ref());
        if others.is_empty() { first } else { format!("{first} The same goes for {others}.") }
    }

    /// Returns a sentence that states the guarantee. Unlike `sentence`, it returns the same text
    /// whether or not the guarantee holds.
    pub fn claim(&self) -> String {
        self.about(None)
    }

    fn about(&self, broken_by: Option<&(String, f64)>) -> String {
        let requests = if self.property == Property::AvailableWrites { "Writes" } else { "Reads" };
        match (self.property, broken_by) {
            (Property::DurableF, None) => {
                "An acknowledged write is stored in two zones or more, as long as nothing fails. Then it \
                 survives the loss of any one zone."
                    .into()
            }
            (Property::DurableF, Some((zone, share))) => {
                format!("The loss of {zone} can lose an acknowledged write, for {}.", share_of_keys(*share))
            }
            (_, None) => format!("{requests} are answered while any one zone is down."),
            (_, Some((zone, share))) => {
                format!("{requests} fail while {zone} is down, for {}.", share_of_keys(*share))
            }
        }
    }

    /// The answer for `--json`.
    pub fn json(&self) -> Value {
        json!({
            "name": self.property.name(),
            "verdict": if self.broken_by.is_none() { "holds" } else { "refuted" },
            "sentence": self.sentence(),
            "share-of-keys": self.broken_by.as_ref().map(|(_, share)| share),
            "basis": super::Source::Rule.name(),
        })
    }
}
