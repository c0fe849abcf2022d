//! `dynamo promises`: the guarantees of requests that choose their own consistency level.

use crate::lab::columns::paragraph;
use crate::lab::members;
use anyhow::{Context as _, Result};
use dynamo_models::promises::levels::{LevelAnswer, in_zones, of_owners};
use dynamo_models::scenario::Cluster;
use dynamo_node::config::NodeConfig;
use dynamo_protocol::level::Count;
use serde_json::Value;
use std::path::Path;

#[derive(clap::Args)]
pub(super) struct OwnerFlags {
    /// Also show the guarantees when each read waits for this many of the key's owners (like Riak's
    /// pr). LEVEL is a number, `one`, `quorum` or `all`
    #[arg(long, value_name = "LEVEL", requires = "pw", conflicts_with_all = ["show", "every"])]
    pr: Option<Count>,
    /// With --pr: the number of a key's owners that writes wait for (like Riak's pw)
    #[arg(long, value_name = "LEVEL", requires = "pr")]
    pw: Option<Count>,
}

pub(super) struct Levels(Vec<LevelAnswer>);

impl Levels {
    /// Computes the guarantees for requests that wait for the numbers of owners given by `--pr` and
    /// `--pw`. If the node configuration `file` has several zones, also computes the guarantees of
    /// `local-quorum` and `each-quorum`.
    pub(super) fn of(flags: &OwnerFlags, file: Option<&Path>, cluster: &Cluster) -> Result<Levels> {
        let mut answers = Vec::new();
        if let Some((pr, pw)) = flags.pr.zip(flags.pw) {
            let help = || format!("--pr and --pw take 1 to {}, one, quorum or all", cluster.n);
            answers.push(of_owners(cluster.n, pr, pw).with_context(help)?);
        }
        let members = file.map(NodeConfig::read).transpose()?.as_ref().map(members::of);
        if let Some(members) = members.filter(|members| members.len() >= cluster.n.into()) {
            answers.extend(in_zones(cluster, &cluster.layout(members)?));
        }
        Ok(Levels(answers))
    }

    pub(super) fn text(&self) -> String {
        if self.0.is_empty() {
            return String::new();
        }
        let line = |answer: &LevelAnswer| {
            paragraph(if answer.holds() { "Yes  " } else { "No   " }, &answer.sentence()) + "\n"
        };
        let lines: String = self.0.iter().map(line).collect();
        format!(
            "\n{lines}     Basis:      by rule, for one write and no further fault; see dynamo check questions\n"
        )
    }

    pub(super) fn add_to(&self, object: &mut Value) {
        if !self.0.is_empty() {
            object["levels"] = self.0.iter().map(LevelAnswer::json).collect();
        }
    }
}
