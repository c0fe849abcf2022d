//! `dynamo explore`: checks a scenario, and opens Stateright's Explorer with the verdicts.

use super::check::progress::Meters;
use super::check::question::{Question, duration};
use super::check::{Encoding, EngineArgs};
use super::effort::Effort;
use super::{heed_interruptions, is_interrupted, museum, say, scenarios, trace};
use anyhow::{Context, bail};
use dynamo_models::analyses::museum::CATALOGUE;
use dynamo_models::check::Report;
use dynamo_models::cluster_model::ClusterModel;
use dynamo_models::scenario::Scenario;
use dynamo_models::search::panics;
use dynamo_models::stateright::{ActorCluster, Encodes, Explorer, ExplorerError, listen};
use dynamo_models::trace::Trace;
use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::thread::{sleep, spawn};
use std::time::Duration;

const TIMEOUT: Duration = Duration::from_secs(20);

const SOFTWARE_FAILURE: u8 = 101;

/// How often the command checks whether the server thread has exited or Ctrl-C was pressed.
const PAUSE: Duration = Duration::from_millis(10);

/// Walk through the states of a scenario in Stateright's Explorer, in a web browser.
///
/// The command first checks the scenario like `dynamo check`.
/// The page lists every verdict with a link to its run, and opens at the shortest counterexample.
/// Only this machine can reach the page.
#[derive(clap::Args)]
#[command(after_help = "\
Exit codes: 0 stopped by Ctrl-C, 64 bad usage or input, 101 the server has stopped by itself.

Examples:
  dynamo explore versions-vector-clock --encoding actor
  dynamo explore hint-handoff-off --property converges --port 0
  dynamo explore --n 3 --r 1 --w 1 --quorum sloppy --anti-entropy on")]
pub(crate) struct ExploreArgs {
    /// The run or scenario to explore: the name of a built-in scenario, a scenario file, a trace
    /// file (.json), or the id of a museum bug
    #[arg(value_name = "SCENARIO")]
    scenario: Option<PathBuf>,

    #[command(flatten)]
    question: Question,

    #[command(flatten)]
    search: EngineArgs,

    /// Time limit for the check. Properties that are undecided by then are inconclusive
    /// [default: 20s, or none with --quick]
    #[arg(long, value_name = "TIME", value_parser = duration)]
    timeout: Option<Duration>,

    #[command(flatten)]
    effort: Effort,

    /// Show each step of the setup and of gossip in the diagrams
    #[arg(long)]
    unfold: bool,

    /// The port on which the page is served. 0 picks a free port
    #[arg(long, default_value_t = 3000)]
    port: u16,
}

/// The results of the searches that run before the Explorer's web page is served.
struct Results {
    report: Report,

    saved: Option<Trace>,
    unfolds: bool,
}

pub(crate) fn run(mut args: ExploreArgs) -> anyhow::Result<ExitCode> {
    if args.scenario.is_some() {
        args.question.aim_at_a_scenario()?;
    }
    let (scenario, saved) = args.input()?;
    if args.question.print {
        say(scenario.to_toml())?;
        return Ok(ExitCode::SUCCESS);
    }
    // Bind the port first, so that a port in use is reported before the long search.
    let listener = listen(SocketAddr::from((Ipv4Addr::LOCALHOST, args.port)))?;
    heed_interruptions()?;
    args.search.replaced([&scenario], false).iter().for_each(|line| eprint!("{line}"));
    if !scenario.reaches.is_empty()
        && args.search.engine() != EngineArgs::from(args.search.encoding).engine()
    {
        eprintln!("The searches for examples use the default engine of this encoding.");
    }
    let results = args.results(&scenario, saved)?;
    if is_interrupted() {
        eprintln!("interrupted while the scenario was being checked");
        return Ok(ExitCode::SUCCESS);
    }
    match args.search.encoding {
        Encoding::Cluster => serve(results.explorer(|cluster| cluster)?, listener),
        Encoding::Actor => serve(results.explorer(ActorCluster::new)?, listener),
    }
}

impl ExploreArgs {
    /// Loads the scenario to explore. If the command line names a trace file, also returns its
    /// trace.
    fn input(&self) -> anyhow::Result<(Scenario, Option<Trace>)> {
        let Some(name) = &self.scenario else {
            let missing = "nothing to explore: name a scenario, or describe a cluster, as in --n 3";
            return Ok((self.question.scenario()?.context(missing)?, None));
        };
        let (mut scenario, saved) = if crate::unused::is_trace(name) {
            self.question.refuse_members("a saved run")?;
            let saved = trace::replay_file(name)?;
            (saved.model.scenario().clone(), Some(saved))
        } else {
            (scenario_or_bug(name, &self.question)?, None)
        };
        self.question.narrow(&mut scenario)?;
        if saved.is_some() && !self.question.with.words().is_empty() {
            eprintln!("The saved run is not shown, because the flags change its scenario.");
            return Ok((scenario, None));
        }
        Ok((scenario, saved))
    }

    fn results(&self, scenario: &Scenario, saved: Option<Trace>) -> anyhow::Result<Results> {
        let meters = Meters::new(1);
        let meter = meters.start("checking");
        let time = if self.effort.quick { self.timeout } else { self.timeout.or(Some(TIMEOUT)) };
        let check = self.search.check(scenario).limits(self.effort.limits(time)).with_examples();
        let check = if self.effort.quick { check.quick() } else { check };
        let report = check.progress(|it| meter.show(it)).run()?;
        Ok(Results { report, saved, unfolds: self.unfold })
    }
}

pub(super) fn scenario_or_bug(name: &Path, question: &Question) -> anyhow::Result<Scenario> {
    let Some(bug) = bug(name) else { return question.load(&scenarios::file(name)?) };
    question.refuse_members("a bug of the museum")?;
    exhibit(bug).map(scenarios::with_protocol)
}

/// Returns the id of the museum bug called `name`. Returns `None` if there is no such bug, or if a
/// file with that name exists.
fn bug(name: &Path) -> Option<&'static str> {
    let word = name.to_str().filter(|_| !name.exists())?;
    CATALOGUE.iter().map(|(id, _)| *id).find(|id| id.eq_ignore_ascii_case(word))
}

/// Returns the museum's scenario for `bug`, with the bug switched on.
fn exhibit(bug: &str) -> anyhow::Result<Scenario> {
    match museum::asked(&[bug.into()])?.worlds.into_iter().next() {
        Some(exhibit) => Ok(exhibit.broken),
        None => bail!("{bug} is a bug of a single rule and has no run: see `dynamo museum {bug}`"),
    }
}

impl Results {
    fn explorer<M: Encodes>(
        &self,
        encode: fn(ClusterModel) -> M,
    ) -> Result<Explorer<M>, ExplorerError> {
        let mut explorer = Explorer::new(&self.report, encode)?;
        self.saved.iter().try_for_each(|saved| explorer.open_at(saved))?;

        if self.unfolds {
            explorer.unfold();
        }
        Ok(explorer)
    }
}

/// Prints the Explorer's URL, and serves the page until Ctrl-C. It is safe to print the URL first,
/// because `listener` queues requests that arrive before the server runs.
fn serve<M: Encodes>(explorer: Explorer<M>, listener: TcpListener) -> anyhow::Result<ExitCode> {
    let print = std::panic::take_hook();
    // Exit the whole program if one of the checker's threads panics.
    std::panic::set_hook(Box::new(move |info| {
        print(info);
        if panics::is_catching() {
            return;
        }
        eprintln!("error: the Explorer has stopped: see the panic above");
        std::process::exit(SOFTWARE_FAILURE.into());
    }));
    // Stateright serves the files in `./ui` if there are any. Run it in an empty folder, so that it
    // cannot expose the user's files.
    let empty = tempfile::tempdir().context("cannot make a folder")?;
    std::env::set_current_dir(empty.path())?;
    let (summary, address, path) = (explorer.summary(), listener.local_addr()?, explorer.path());
    say(format_args!("{summary}:\nhttp://{address}{path}\nCtrl-C stops the server.\n"))?;
    let server = spawn(move || eprintln!("error: {}", explorer.serve(listener)));
    while !is_interrupted() {
        if server.is_finished() {
            return Ok(SOFTWARE_FAILURE.into());
        }
        sleep(PAUSE);
    }
    Ok(ExitCode::SUCCESS)
}
