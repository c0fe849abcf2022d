//! `dynamo promises --config` and `--zones`: says which guarantees survive the loss of a whole
//! zone.

use super::label::labelled;
use crate::verify::columns::paragraph;
use crate::verify::members::Members;
use crate::visible;
use dynamo_models::analyses::promises::zones::{ZoneAnswer, answers};
use dynamo_models::scenario::setting_flags;
use dynamo_models::scenario::{Cluster, Settings};
use serde_json::Value;

/// The guarantees that concern the loss of a whole zone. Empty if the nodes have no zones.
#[derive(Default)]
pub(super) struct Zones {
    pub(super) answers: Vec<ZoneAnswer>,
    /// A note to print if the `--config` file has too few or too many nodes for the cluster that
    /// the user asks about.
    note: Option<String>,
}

impl Zones {
    pub(super) fn of(members: Option<&Members>, cluster: &Cluster) -> anyhow::Result<Zones> {
        let Some(members) = members.filter(|it| it.has_zones()) else {
            return Ok(Zones::default());
        };
        let (file, count) = (&members.source, members.all.len());
        if count < cluster.n.into() {
            let note = format!("There is no answer about zones: {file} has only {count} nodes.");
            return Ok(Zones { answers: Vec::new(), note: Some(note) });
        }
        let note = (count.min(u8::MAX.into()) != usize::from(cluster.nodes))
            .then(|| format!("The answers about zones are for the {count} nodes of {file}."));
        Ok(Zones { answers: answers(cluster, &cluster.layout(members.all.clone())?), note })
    }

    /// Formats the answers about zones. `flags` describes the cluster in the suggested commands.
    pub(super) fn text(&self, flags: &str) -> String {
        let answer = |answer: &ZoneAnswer| {
            let head = labelled(
                Some(answer.broken_by.is_none()),
                &answer.claim(),
                &visible(&answer.sentence()),
            );
            let text = match answer.broken_by {
                None => format!("\n{head}"),
                Some(_) => format!(
                    "\n{head}     See how:    dynamo check{flags} --property {}\n",
                    answer.property
                ),
            };
            text + "     Basis:      by rule, from the replicas in each zone of this ring\n"
        };
        let note = self.note.iter().map(|note| format!("\n{}\n", paragraph("", note)));
        self.answers.iter().map(answer).chain(note).collect()
    }

    pub(super) fn add_to(&self, object: &mut Value) {
        if !self.answers.is_empty() {
            object["zones"] = self.answers.iter().map(ZoneAnswer::json).collect();
        }
        if let Some(notes) = object["notes"].as_array_mut() {
            notes.extend(self.note.clone().map(Value::from));
        }
    }
}

/// Formats `settings` as flags for a suggested `dynamo check`.
pub(super) fn flags(settings: &Settings) -> String {
    format!(" {}", setting_flags(settings, &[]))
}
