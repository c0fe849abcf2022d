//! `dynamo promises`: shows which guarantees a cluster gives its clients.

mod every;
mod gate;
mod label;
mod levels;
mod like;
mod limits;
mod zones;

pub(super) use every::table;

use super::check::progress::Meters;
use super::check::question::duration;
use super::colour::say_findings;
use super::columns::paragraph;
use super::members::ZonesArg;
use super::{heed_interruptions, interruptible, is_interrupted, judged, say, shards};
use crate::settings::SettingFlags;
use anyhow::ensure;
use clap::{Args, ValueEnum, value_parser};
use dynamo_models::analyses::promises::words::{
    Answer, MOST_FAULTS, bounds, bounds_of_searches, down, flags, not_covered, notes, title,
};
use dynamo_models::analyses::promises::{
    Promise, counterexample, deletes, enough_nodes, is_searchable, is_settled, smallest,
};
use dynamo_models::analyses::without_forwarding;
use dynamo_models::check::Outcome;
use dynamo_models::cluster_model::Explanation;
use dynamo_models::scenario::{Cluster, MAX_NODES};
use dynamo_models::search::{Limits, Progress};
use dynamo_models::trace::Found;
use dynamo_protocol::policy::Policy;
use dynamo_protocol::settings::Settings;
use dynamo_simulator::Shard;
use dynamo_udp::config::NodeConfig;
use every::Every;
use gate::{Gate, Requirement};
use label::labelled;
use levels::{Levels, OwnerFlags};
use like::Like;
use serde_json::json;
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;
use zones::Zones;

/// Say what a configuration promises, and what breaks each promise.
///
/// For each promise that is not kept, the answer names the smallest faults that break it, the
/// command that shows such a run, and the settings that would keep it. The last lines say which answers
/// come from a proof (`dynamo prove`).
#[derive(Args)]
#[command(after_help = "\
Exit codes: 0 every promise has an answer and each required one is kept, 1 a required promise is not kept, 2 a limit or Ctrl-C came first, 64 bad usage or input.

Examples:
  dynamo promises --n 3 --quorum strict --zones a,a,b,b,c,c
  dynamo promises --n 3 --r 2 --w 2 --show regular
  dynamo promises --config node.toml --require no-lost-write,regular,zone-writes")]
pub(crate) struct PromisesArgs {
    /// Take the settings from a node's configuration file. Other flags override them
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    /// Take the settings of another database. Other flags override them
    #[arg(long, value_enum, value_name = "STORE", conflicts_with = "config")]
    like: Option<Like>,
    #[command(flatten)]
    settings: SettingFlags,
    #[command(flatten)]
    owners: OwnerFlags,
    /// Number of nodes [default: N with strict quorums, more than N with sloppy quorums]
    #[arg(long, value_name = "COUNT")]
    nodes: Option<u8>,
    #[command(flatten)]
    zones: ZonesArg,
    /// The maximum number of faults in one run: 0, 1 or 2
    #[arg(long, value_name = "COUNT", default_value_t = 1,
        value_parser = value_parser!(u8).range(..=i64::from(MOST_FAULTS)))]
    faults: u8,
    /// Show a run that breaks this guarantee, step by step. One of: no-lost-write, durable-f,
    /// concurrent-writes, read-your-writes, regular, monotonic-reads, linearizable or converges
    #[arg(long, value_name = "PROMISE", conflicts_with = "json")]
    show: Option<Promise>,
    /// Decide only these guarantees, and fail unless each one holds without conditions. The names are
    /// those of --show, and zone-durable, zone-writes and zone-reads
    #[arg(long, value_name = "PROMISE,...", value_delimiter = ',', value_parser = gate::requirement,
        conflicts_with_all = ["show", "every"])]
    require: Vec<Requirement>,
    /// Time limit for deciding one guarantee, such as 30s, 5m or 1h
    #[arg(long, value_name = "TIME", default_value = "30s", value_parser = duration)]
    timeout: Duration,
    /// Decide every guarantee by a search, even if a proof, a saved result or a rule already gives
    /// the answer
    #[arg(long)]
    search: bool,
    /// Vary these settings, and print a table with a row for each combination of their values
    #[arg(
        long,
        value_enum,
        value_name = "SETTING,...",
        value_delimiter = ',',
        conflicts_with = "show"
    )]
    every: Vec<Every>,
    /// Compute only shard I of N, counted from 0: the shards 0/4 to 3/4 together cover all rows.
    /// `dynamo merge` combines their --json output
    #[arg(long, value_name = "I/N", requires = "every")]
    shard: Option<Shard>,
    /// Also print the basis and the limits of each answer, and the answers on local-quorum and each-quorum
    #[arg(long)]
    verbose: bool,
    /// Print a JSON object instead of sentences. With --every, print one object for each row
    #[arg(long)]
    json: bool,
}

pub(crate) fn run(mut args: PromisesArgs) -> anyhow::Result<ExitCode> {
    args.nodes = args.zones.nodes(args.nodes)?;
    let (base, nodes) = args.settings()?;
    let clusters = every::settings(base, &args.every)
        .into_iter()
        .map(|it| Ok(args.as_in_store(cluster(it, nodes)?)));
    let clusters = clusters.collect::<anyhow::Result<Vec<_>>>()?;
    ensure!(
        (args.show.is_none() && !args.search) || clusters.iter().all(is_searchable),
        "--show and --search need a cluster of at most {MAX_NODES} nodes; ask with a smaller --n"
    );
    heed_interruptions()?;
    if let Some(promise) = args.show {
        return args.tell_run(&clusters[0], promise);
    }
    let name = |it: &Cluster| format!("{} {} {}", flags(it), args.faults, args.search);
    let mine = shards::share(clusters, args.shard, name);
    let (mut rows, mut is_whole, mut is_broken) = (Vec::new(), true, false);
    for (part, cluster) in &mine {
        let (mut row, outcome) = args.ask(cluster)?;
        is_whole &= outcome != Outcome::Inconclusive;
        is_broken |= outcome == Outcome::Different;
        if let Some(part) = part {
            part.mark(&mut row, outcome);
        }
        if args.json {
            say(format_args!("{row}\n"))?;
        }
        rows.push(row);
        if is_interrupted() {
            break;
        }
    }
    if !args.json && !args.every.is_empty() && !rows.is_empty() {
        say(table(&rows))?;
    }
    Ok(judged(is_broken, is_whole && rows.len() == mine.len()))
}

/// Returns the cluster to check for these settings. By default it has N nodes. With sloppy quorums
/// it has more, so that there are fallbacks.
fn cluster(settings: Settings, nodes: Option<u8>) -> anyhow::Result<Cluster> {
    let nodes = nodes.unwrap_or(enough_nodes(&settings));
    let cluster = Cluster { nodes, settings, policy: Policy::default() };
    if is_searchable(&cluster) {
        smallest(cluster).check()?
    } else {
        settings.check(Some(nodes.into())).map_err(|bad| bad.problem)?
    }
    Ok(cluster)
}

impl PromisesArgs {
    /// Splits the guarantees that the user asks about into those with a known answer and those that
    /// need a search. The second list is in the order of the searches.
    fn known_and_open(&self, cluster: &Cluster) -> (Vec<Promise>, Vec<Promise>) {
        let is_known = |it: &&Promise| !self.search && is_settled(cluster, **it, self.faults);
        let is_asked = |promise: &&Promise| {
            self.require.is_empty() || self.require.contains(&Requirement::Promise(**promise))
        };
        let (known, mut open): (Vec<Promise>, Vec<Promise>) =
            Promise::ALL.iter().filter(is_asked).partition(is_known);
        // Search for a lost write first, because the faults that lose a write often break the other
        // guarantees too. The guarantees about reads come next, because their counterexamples are
        // found quickly.
        open.sort_by_key(|promise| (*promise != Promise::NoLostWrite, !promise.is_about_reads()));
        (known, open)
    }

    /// Decides every guarantee for `cluster`. Returns the answers as JSON, and the outcome for
    /// the exit code. Also prints them as sentences, unless `--json` or `--every` was given.
    fn ask(&self, cluster: &Cluster) -> anyhow::Result<(serde_json::Value, Outcome)> {
        let has_sentences = !self.json && self.every.is_empty();
        let members = self.zones.members(self.config.as_deref())?;
        let zones = Zones::of(members.as_ref(), &self.as_asked(cluster))?;
        let levels =
            Levels::of(&self.owners, members.filter(|_| self.verbose || self.json), cluster)?;
        if has_sentences {
            say(self.head(cluster))?;
        }
        let (known, open) = self.known_and_open(cluster);
        let meters = Meters::new(Promise::ALL.len());
        let (mut answers, mut last): (Vec<Answer>, _) = (Vec::new(), None);
        // Searches are slow, so print the known answers first. Then print each further answer when
        // its search finishes.
        for promises in [known].into_iter().chain(open.into_iter().map(|promise| vec![promise])) {
            let before = answers.len();
            for promise in promises {
                // Skip `durable-f` if `no-lost-write` is already refuted. `durable-f` is stronger:
                // writes must also survive the loss of one more disk. So it is refuted too.
                let is_lost =
                    |it: &Answer| it.promise == Promise::NoLostWrite && it.holds() == Some(false);
                if promise != Promise::DurableF || !answers.iter().any(is_lost) {
                    answers.push(self.answer(cluster, promise, &answers, &meters)?);
                }
            }
            if has_sentences {
                meters
                    .hidden(|| say_findings(&self.list(cluster, &answers[before..], &mut last)))?;
            }
        }
        let down = down(&self.as_asked(cluster), self.limits(), &mut |_| !is_interrupted())?;
        let down = self.owners.qualify(down, cluster.n);
        let deletes = self.deletes(cluster)?;
        drop(meters);
        answers.sort_by_key(|answer| answer.promise);
        if has_sentences {
            if let Some((holds, sentence)) = &deletes {
                say_findings(&format!(
                    "\n{}",
                    labelled(*holds, "A deleted value stays deleted.", sentence)
                ))?;
            }
            let settings =
                self.config.as_ref().map_or(zones::flags(cluster), |_| self.settings.words());
            let flags = self.zones.flag(self.config.as_deref()) + &settings;
            say_findings(&(zones.text(&flags) + &levels.text()))?;
            let end = if self.verbose {
                limits::whole(cluster, self.faults, &self.bounds())
            } else {
                limits::brief(&answers, self.faults)
            };
            say(format!("\n{}\n{end}{}", paragraph("", &down), self.differences()))?;
        }
        let mut json = self.json(cluster, &answers, &down);
        zones.add_to(&mut json);
        levels.add_to(&mut json);
        if let Some((holds, sentence)) = deletes {
            json["deletes-stay"] = json!({ "holds": holds, "sentence": sentence });
        }
        let gate = Gate::of(&self.require, &answers, &zones.answers);
        if !self.require.is_empty() {
            json["required"] = gate.json();
            if has_sentences {
                say(format_args!("\n{}\n", paragraph("", &gate.sentence())))?;
            }
        }
        let outcome = if !gate.broken.is_empty() {
            Outcome::Different
        } else if answers.iter().any(|answer| answer.broken_by.is_none()) {
            Outcome::Inconclusive
        } else {
            Outcome::AsExpected
        };
        Ok((json, outcome))
    }

    /// Returns the heading, which describes the cluster.
    fn head(&self, cluster: &Cluster) -> String {
        format!("{}\n", title(&self.as_asked(cluster)))
    }

    /// Adjusts `cluster` so that the model behaves like the database that `--like` names. Call it
    /// after the other flags are applied, because the adjustments depend on settings such as R.
    fn as_in_store(&self, cluster: Cluster) -> Cluster {
        let is_chosen = self.settings.keys().any(|key| key == "read-repair")
            || self.every.contains(&Every::ReadRepair);
        self.like.map_or(cluster, |like| like.adapted(cluster, is_chosen))
    }

    /// Returns `cluster` with the number of nodes that the user asked for. [`Self::as_in_store`]
    /// may have reduced that number for the search.
    fn as_asked(&self, cluster: &Cluster) -> Cluster {
        Cluster { nodes: self.nodes.unwrap_or(cluster.nodes), ..*cluster }
    }

    /// Decides whether deleted values stay deleted in the database that `--like` names, and
    /// explains why. Returns `None` without `--like`.
    fn deletes(&self, cluster: &Cluster) -> anyhow::Result<Option<(Option<bool>, String)>> {
        let Some(like) = self.like else { return Ok(None) };
        let found = deletes(cluster, like.removal(), self.faults, self.limits(), &mut |_| {
            !is_interrupted()
        })?;
        Ok(Some(like.about_deletes(found)))
    }

    /// Lists how the store named by `--like` differs from this implementation. Empty without
    /// `--like`.
    fn differences(&self) -> String {
        let Some((store, differences)) = self.like.map(Like::differences) else {
            return String::new();
        };
        let items: String = differences.iter().map(|it| paragraph("  - ", it) + "\n").collect();
        format!("\nThese answers are about our implementation. {store} differs:\n{items}")
    }

    /// The settings that the flags describe, and the number of nodes if a flag or a file gives it.
    fn settings(&self) -> anyhow::Result<(Settings, Option<u8>)> {
        let given = self.nodes.map(u32::from);
        Ok(match (&self.config, self.like) {
            (Some(file), _) => {
                let config = NodeConfig::read(file)?;
                let members = config.nodes.len() + usize::from(config.joiner.is_some());
                let members = u8::try_from(members).unwrap_or(u8::MAX);
                (self.settings.over(config.cluster.settings, given)?, self.nodes.or(Some(members)))
            }
            (None, Some(like)) => {
                (self.settings.over(like.settings(self.settings.n_or(3)), given)?, self.nodes)
            }
            (None, None) => {
                ensure!(
                    self.settings.keys().any(|key| key == "n"),
                    "no cluster was given: add --n, as in --n 3 --r 2 --w 2, or --config with a node's file"
                );
                (self.settings.new_cluster(3, given)?, self.nodes)
            }
        })
    }

    fn limits(&self) -> Limits {
        Limits { time: Some(self.timeout), ..interruptible() }
    }

    fn answer(
        &self,
        cluster: &Cluster,
        promise: Promise,
        earlier: &[Answer],
        meters: &Meters,
    ) -> anyhow::Result<Answer> {
        let meter = meters.start(promise.name());
        let mut report = |progress: &Progress| {
            meter.show(progress);
            !is_interrupted()
        };
        let (most, limits) = (self.faults, self.limits());
        let has = |other: &Cluster| self.like.is_none_or(|like| like.can_change(cluster, other));
        let answer = if self.search {
            Answer::searched(cluster, promise, most, limits, &mut report)?
        } else if let Some(answer) = Answer::like(earlier, promise, limits, &mut report)? {
            answer
        } else {
            Answer::find_among(&has, cluster, promise, most, limits, &mut report)?
        };
        meter.finish();
        Ok(if self.as_asked(cluster) == *cluster { answer } else { without_forwarding(answer) })
    }

    /// Prints a run in which the promise breaks, step by step.
    fn tell_run(&self, cluster: &Cluster, promise: Promise) -> anyhow::Result<ExitCode> {
        let meters = Meters::new(1);
        let answer = self.answer(cluster, promise, &[], &meters)?;
        let faults = answer.broken_by.as_ref().and_then(|ways| ways.first().copied());
        let Some(faults) = faults else {
            let none = match answer.holds() {
                Some(_) => " This promise holds, so there is no run that breaks it.",
                None => "",
            };
            say(format_args!("{}\n", paragraph("", &(answer.sentence() + none))))?;
            return Ok(if answer.holds().is_some() { ExitCode::SUCCESS } else { 2.into() });
        };
        let meter = meters.start("a run that shows it");
        let mut report = |progress: &Progress| {
            meter.show(progress);
            !is_interrupted()
        };
        let smallest = smallest(*cluster);
        let run = counterexample(&smallest, promise, faults, self.limits(), &mut report)?;
        meter.finish();
        drop(meters);
        let Found::Trace(run) = run else {
            say("A limit came before a run was found. Give it more time: --timeout 10m\n")?;
            return Ok(2.into());
        };
        let mut text = format!("{}{}\n\n", self.head(cluster), paragraph("", &answer.sentence()));
        for (number, sentence) in (1..).zip(run.story()) {
            text += &format!("{}\n", paragraph(&format!("{number:>3}. "), &sentence));
        }
        if let Some(why) = run.why() {
            text += &format!("\n{}\n", paragraph("", &format!("This breaks the promise: {why}.")));
        }
        text += &format!("{}\n", paragraph("", &Explanation::of(&run, None).text()));
        say(
            text + "\nc0 and c1 are clients, n0, n1, ... are nodes. v1 is the value that is written.\n"
        )?;
        Ok(ExitCode::SUCCESS)
    }
}

impl PromisesArgs {
    fn bounds(&self) -> String {
        if self.search { bounds_of_searches(self.faults) } else { bounds(self.faults) }
    }

    /// Returns the command line that shows a counterexample to `promise`.
    fn show(&self, cluster: &Cluster, promise: Promise) -> String {
        let like =
            self.like.filter(|_| self.every.is_empty()).and_then(|it| it.to_possible_value());
        let nodes = self.nodes.map_or(String::new(), |nodes| format!(" --nodes {nodes}"));
        let cluster = match like {
            Some(like) => format!("--like {}{}{nodes}", like.get_name(), self.settings.words()),
            None => flags(cluster),
        };
        let faults =
            if self.faults == 1 { String::new() } else { format!(" --faults {}", self.faults) };
        format!("dynamo promises {cluster}{faults} --show {promise}")
    }

    /// Formats `answers` in three groups: guarantees that hold, that break, and that are undecided.
    /// `last` is the verdict that was printed last. It is used to omit the blank line between two
    /// "Yes" answers.
    fn list(
        &self,
        cluster: &Cluster,
        answers: &[Answer],
        last: &mut Option<Option<bool>>,
    ) -> String {
        let mut text = String::new();
        for verdict in [Some(true), Some(false), None] {
            for answer in answers.iter().filter(|answer| answer.holds() == verdict) {
                let is_short = verdict == Some(true) && *last == Some(verdict);
                let gap = if is_short { "" } else { "\n" };
                *last = Some(verdict);
                text += &format!("{gap}{}", labelled(verdict, &answer.claim(), &answer.sentence()));
                match verdict {
                    Some(true) => text.extend(self.like.and_then(|it| it.caveat(answer.promise))),
                    _ if !is_searchable(cluster) => {}
                    Some(false) => {
                        text +=
                            &format!("     See how:    {}\n", self.show(cluster, answer.promise));
                    }
                    None => text += "     To go on:   --timeout 10m\n",
                }
                for remedy in &answer.remedies {
                    let head = if remedy.broken_by.is_empty() {
                        "     To get it:  "
                    } else {
                        "     Less often: "
                    };
                    text += &format!("{}\n", paragraph(head, &answer.advice(remedy)));
                    let costs = remedy.costs();
                    if !costs.is_empty() {
                        text += &format!("{}\n", paragraph("     It costs:   ", &costs));
                    }
                }
                text.extend((self.verbose || verdict.is_none()).then(|| limits::of_answer(answer)));
            }
            text.extend(
                (verdict == Some(true) && !self.verbose).then(|| limits::of_yeses(answers)),
            );
        }
        text
    }

    fn json(&self, cluster: &Cluster, answers: &[Answer], down: &str) -> serde_json::Value {
        let promises =
            answers.iter().map(|answer| answer.json(&self.show(cluster, answer.promise)));
        json!({
            "cluster": cluster.settings,
            "nodes": self.as_asked(cluster).nodes,
            "nodes-explored": smallest(*cluster).nodes,
            "promises": promises.collect::<Vec<_>>(),
            "nodes-down": down,
            "may-be-down": every::may_be_down(&self.as_asked(cluster)),
            "notes": notes(cluster),
            "bounds": self.bounds(),
            "not-covered": not_covered(self.faults),
            "store-differs": self.like.map(|like| like.differences().1),
        })
    }
}
