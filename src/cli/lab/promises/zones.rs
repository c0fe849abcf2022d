//! `dynamo promises --config`: says which guarantees survive the loss of a whole zone.

use super::label::labelled;
use crate::lab::check::commands::quoted;
use crate::lab::columns::paragraph;
use crate::lab::members;
use crate::visible;
use dynamo_models::analyses::promises::zones::{ZoneAnswer, answers};
use dynamo_models::scenario::Cluster;
use dynamo_node::config::NodeConfig;
use serde_json::Value;
use std::path::Path;

/// The guarantees that concern the loss of a whole zone. Empty if there is no `--config` file, or
/// if its nodes have no zones.
#[derive(Default)]
pub(super) struct Zones {
    file: String,
    answers: Vec<ZoneAnswer>,
    /// A note to print if the `--config` file has too few or too many nodes for the cluster that
    /// the user asks about.
    note: Option<String>,
}

impl Zones {
    pub(super) fn of(file: Option<&Path>, cluster: &Cluster) -> anyhow::Result<Zones> {
        let Some(file) = file else { return Ok(Zones::default()) };
        let members = members::of(&NodeConfig::read(file)?);
        if members.iter().all(|member| member.zone.is_none()) {
            return Ok(Zones::default());
        }
        let (file, count) = (file.display().to_string(), members.len());
        if count < cluster.n.into() {
            let note = format!("There is no answer about zones: {file} has only {count} nodes.");
            return Ok(Zones { file, answers: Vec::new(), note: Some(note) });
        }
        let note = (count.min(u8::MAX.into()) != usize::from(cluster.nodes))
            .then(|| format!("The answers about zones are for the {count} nodes of {file}."));
        Ok(Zones { file, answers: answers(cluster, &cluster.layout(members)?), note })
    }

    /// Formats the answers about zones. `flags` contains the command-line settings that override
    /// the configuration file. The suggested commands must repeat them.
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
                    "\n{head}     See how:    dynamo check --config {}{flags} --property {}\n",
                    quoted(&self.file),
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
