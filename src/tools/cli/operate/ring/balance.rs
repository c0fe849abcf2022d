//! `dynamo ring --balance`: compares how evenly the three partitioning strategies spread the load
//! (paper §6.2, Figure 8).

use super::{RingArgs, table};
use crate::plot::balance::{PAPER_MEMBERS, Point, Study, plot};
use anyhow::Context as _;
use indicatif::ProgressBar;
use serde_json::{Value, json};
use std::path::PathBuf;
use std::process::ExitCode;

/// The maximum for `--members`. With more members, the largest ring of the comparison would exceed
/// the limit on tokens times members (`MAX_PREFERENCE_PLACES`).
const MAX_STUDIED: i64 = 256;

/// The options of `--balance`.
#[derive(clap::Args)]
#[command(next_help_heading = "With --balance")]
// clap ignores `requires = "balance"` when a flag that conflicts with --balance is present, such as
// --node. These options must therefore conflict with --node explicitly.
#[group(multiple = true, requires = "balance", conflicts_with = "nodes")]
pub(super) struct StudyArgs {
    /// Number of nodes, all of equal weight.
    #[arg(long, value_name = "S", default_value_t = PAPER_MEMBERS,
        value_parser = clap::value_parser!(u16).range(1..=MAX_STUDIED))]
    members: u16,

    /// Number of random rings whose results are averaged.
    #[arg(long, default_value_t = 10,
        value_parser = clap::value_parser!(u32).range(1..=10_000))]
    rings: u32,

    /// Seed of the random tokens.
    #[arg(long, default_value_t = 0)]
    seed: u64,

    /// Also write the plot to this file.
    #[arg(long, value_name = "FILE")]
    svg: Option<PathBuf>,
}

pub(super) fn run(args: &RingArgs) -> anyhow::Result<ExitCode> {
    let StudyArgs { members, rings, seed, ref svg } = args.study;
    let partitions = args.partitions.unwrap_or(super::DEFAULT_PARTITIONS);
    let study = Study { members, n: args.n, partitions, rings, seed };
    let progress = ProgressBar::new(study.steps());
    let points = study.points(&|| progress.inc(1)).context("these options give no ring")?;
    progress.finish_and_clear();
    if let Some(file) = svg {
        let picture = plot::svg(&study, &points)?;
        std::fs::write(file, picture)
            .with_context(|| format!("cannot write the plot to {}", file.display()))?;
    }
    let text = if args.json { json_text(&study, &points) } else { text(&study, &points) };
    crate::say(format_args!("{text}\n"))?;
    Ok(ExitCode::SUCCESS)
}

fn json_text(study: &Study, points: &[Point]) -> String {
    let point = |point: &Point| {
        let strategy = |index: usize| {
            json!({
                "efficiency": point.efficiency[index],
                "paper": point.paper.map(|paper| paper[index]),
            })
        };
        let mut object = json!({
            "tokens": point.tokens,
            "metadata": point.metadata,
            "strategy-1": strategy(0),
            "strategy-2": strategy(1),
            "strategy-3": strategy(2),
        });
        object["strategy-2"]["partitions"] = study.partitions.into();
        object["strategy-3"]["partitions"] = study.owners(point.tokens).into();
        object
    };
    let object = json!({
        "members": study.members,
        "n": study.n,
        "rings": study.rings,
        "seed": study.seed,
        "points": points.iter().map(point).collect::<Vec<Value>>(),
    });
    format!("{object:#}")
}

fn text(study: &Study, points: &[Point]) -> String {
    let has_paper = points.iter().any(|point| point.paper.is_some());
    let mut header = vec!["tokens a node", "in all"];
    for strategy in ["strategy 1", "strategy 2", "strategy 3"] {
        header.push(strategy);
        if has_paper {
            header.push("paper");
        }
    }
    header.push("partitions of 3");
    let mut table = table(header);
    for point in points {
        let mut row = vec![point.tokens.to_string(), point.metadata.to_string()];
        for (index, efficiency) in point.efficiency.into_iter().enumerate() {
            row.push(format!("{efficiency:.3}"));
            row.extend(point.paper.map(|paper| format!("{:.2}", paper[index])));
        }
        row.push(study.owners(point.tokens).to_string());
        table.add_row(crate::cells(row));
    }
    format!(
        "{table}\nEfficiency: the mean load of a node over that of the hottest one, if all keys are \
         equally popular. 1 is even.\n{study}"
    )
}
