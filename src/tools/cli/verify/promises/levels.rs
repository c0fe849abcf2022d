//! `dynamo promises`: the guarantees of requests that choose their own consistency level.

use super::label::labelled;
use crate::settings::owners;
use crate::verify::members::Members;
use anyhow::{Context as _, Result};
use dynamo_models::analyses::promises::levels::{LevelAnswer, NONE, in_zones, of_owners};
use dynamo_models::scenario::Cluster;
use dynamo_protocol::quorum::level::Count;
use serde_json::Value;

#[derive(clap::Args)]
pub(super) struct OwnerFlags {
    /// Also show the guarantees when each read waits for this many of the key's owners (like Riak's
    /// pr). LEVEL is a number, `one`, `quorum` or `all` [default with --pw: 0]
    #[arg(long, value_name = "LEVEL", value_parser = owners, conflicts_with_all = ["show", "every"])]
    pr: Option<Count>,
    /// The number of a key's owners that writes wait for (like Riak's pw)
    #[arg(long, value_name = "LEVEL", value_parser = owners, conflicts_with_all = ["show", "every"])]
    pw: Option<Count>,
}

impl OwnerFlags {
    /// Extends `down`, a sentence that says how many nodes may be down, with the stricter limits
    /// that `--pr` and `--pw` impose. `n` is the number of owners of a key.
    pub(super) fn qualify(&self, down: String, n: u8) -> String {
        let limit = |(flag, count): (&str, Option<Count>)| {
            let owners = count.filter(|it| *it != NONE)?.of(n);
            Some(format!(
                " With {flag}={owners}, a request fails unless {owners} of the key's {n} owners are up."
            ))
        };
        let limits =
            String::from_iter([("pr", self.pr), ("pw", self.pw)].into_iter().filter_map(limit));
        if limits.is_empty() {
            down
        } else {
            format!(
                "{down} That, and each answer that names neither pr nor pw, is about requests without them.{limits}"
            )
        }
    }
}

pub(super) struct Levels(Vec<LevelAnswer>);

impl Levels {
    /// Computes the guarantees for requests that wait for the numbers of owners given by `--pr` and
    /// `--pw`. If the `members` have several zones, also computes the guarantees of
    /// `local-quorum` and `each-quorum`.
    pub(super) fn of(
        flags: &OwnerFlags,
        members: Option<Members>,
        cluster: &Cluster,
    ) -> Result<Levels> {
        let mut answers = Vec::new();
        if flags.pr.or(flags.pw).is_some() {
            let [pr, pw] = [flags.pr, flags.pw].map(|it| it.unwrap_or(NONE));
            let help = || format!("--pr and --pw take 0 to {}, one, quorum or all", cluster.n);
            answers.push(of_owners(cluster.n, pr, pw).with_context(help)?);
        }
        let members = members.map(|it| it.all);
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
            labelled(Some(answer.holds()), &answer.claim(), &answer.sentence())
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
