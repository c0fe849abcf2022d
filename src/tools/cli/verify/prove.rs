//! `dynamo prove`: proves the theorems of the abstract model with an SMT solver.

use super::check::question::duration;
use super::columns::paragraph;
use super::{heed_interruptions, is_interrupted, judged, read, say, write};
use anyhow::{Context as _, anyhow};
use clap::{Args, ValueEnum};
use dynamo_proofs::{Failure, Model, Obligation, Proof, ProofResult, Solver, Statement, source};
use indicatif::ProgressBar;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;

/// Prove the protocol's abstract models for any number of nodes, writes and faults.
///
/// The theorems: no acknowledged write is lost, strict reads are fresh, siblings are exact, and
/// replicas converge once requests and faults stop. The first two also hold through joins, leaves
/// and changes of N, under further premises. The proofs cover the abstract models, not the
/// code. `dynamo check` compares steps of the code with the model. Needs z3 or cvc5 on the PATH.
#[derive(Args)]
#[command(after_help = "\
Exit codes: 0 all is proved, 1 an obligation has a counterexample or the assumptions are contradictory, 2 a limit or \
Ctrl-C came first, 64 bad usage or input, or no working solver.

Examples:
  dynamo prove
  dynamo prove --print > mine.ivy     then remove a `require`, and run: dynamo prove mine.ivy
  dynamo prove --emit obligations")]
pub(crate) struct ProveArgs {
    /// A model in Ivy's notation: a file, or one of dynamo, changes, handover, agreement,
    /// converges and reaping [default: the first five]
    model: Option<PathBuf>,
    /// The solver [default: the first one that is installed]
    #[arg(long)]
    solver: Option<SolverName>,
    /// Give up on one proof obligation (a query to the solver) after this time, as in 30s or 5m
    #[arg(long, value_name = "TIME", value_parser = duration, default_value = "1m")]
    timeout: Duration,
    /// Write each proof obligation to an SMT-LIB file in this folder, and do not run the solver
    #[arg(long, value_name = "DIR", conflicts_with_all = ["solver", "json"])]
    emit: Option<PathBuf>,
    /// Print a built-in model (dynamo, unless MODEL names another), and prove nothing
    #[arg(long, conflicts_with_all = ["solver", "timeout", "emit", "json"])]
    print: bool,
    /// Also list the assumptions of the built-in models
    #[arg(long)]
    verbose: bool,
    /// Print the result as one JSON object
    #[arg(long)]
    json: bool,
}

#[derive(Clone, Copy, ValueEnum)]
enum SolverName {
    Z3,
    Cvc5,
}

const NO_SOLVER: &str = "no SMT solver is on the PATH; install one, for example with `apt-get install z3` or \
    `brew install z3`";

const SCOPE: &str = "This is proved of five models for any size. Convergence assumes a fixed layout, and that \
    a round of repair makes progress. The argument that combines the models is not machine-checked. \
    docs/proofs.md says what they leave out, and how the code is compared with them.";

pub(crate) fn run(args: ProveArgs) -> anyhow::Result<ExitCode> {
    if args.print {
        let name = args.model.unwrap_or("dynamo".into());
        let unknown = || format!("{} is not a built-in model; see --help", name.display());
        return say(built_in(&name).with_context(unknown)?).map(|()| ExitCode::SUCCESS);
    }
    let own = args.model.as_deref().map(load).transpose()?;
    let models = if let Some(model) = &own { vec![model] } else { Model::all() };
    let obligations = Vec::from_iter(models.iter().flat_map(|model| model.obligations()));
    if let Some(folder) = &args.emit {
        return emit(&obligations, folder).map(|()| ExitCode::SUCCESS);
    }
    let solver = match args.solver {
        Some(SolverName::Z3) => Solver::Z3,
        Some(SolverName::Cvc5) => Solver::Cvc5,
        None => Solver::ALL.into_iter().find(|it| it.version().is_ok()).context(NO_SOLVER)?,
    };
    heed_interruptions()?;
    let bar = ProgressBar::new(obligations.len() as u64);
    let goes_on = || {
        // Do not advance the bar past its end. Besides the obligations, the solver also gets
        // queries that look for contradictory assumptions, and the bar's length does not include
        // those.
        bar.inc((Some(bar.position()) < bar.length()).into());
        !is_interrupted()
    };
    let prove = |model: &Model| model.prove(solver, args.timeout, &goes_on);
    let proofs: Result<Vec<_>, _> = models.iter().copied().map(prove).collect();
    bar.finish_and_clear();
    let proof = proofs?.into_iter().reduce(Proof::and).context("there is no model")?;
    if args.json {
        say(format_args!("{}\n", serde_json::to_string(&proof)?))?
    } else {
        say(text(&proof, own.is_none(), args.verbose))?
    }
    let has_failed = proof.failures.iter().any(|it| it.outcome == ProofResult::Failed);
    Ok(judged(has_failed, proof.is_complete()))
}

fn built_in(name: &Path) -> Option<&'static str> {
    source(name.to_str()?.trim_end_matches(".ivy"))
}

/// Reads and parses the model in `file`. If no such file exists, uses the built-in model of that
/// name. The same rule applies to each model that it includes with `include`.
fn load(file: &Path) -> anyhow::Result<Model> {
    let text = |file: &Path, name: &Path| match built_in(name) {
        Some(text) if !file.is_file() => Ok(text.to_owned()),
        _ => read(file),
    };
    let beside = |name: &str| text(&file.with_file_name(format!("{name}.ivy")), name.as_ref()).ok();
    let model = Model::parse_with(&text(file, file)?, &beside)
        .map_err(|why| anyhow!("{}, {why}", file.display()))?;
    let problem = || format!("{} has no invariant and no theorem to prove", file.display());
    (!model.obligations().is_empty()).then_some(model).with_context(problem)
}

fn emit(obligations: &[Obligation<'_>], folder: &Path) -> anyhow::Result<()> {
    std::fs::create_dir_all(folder)
        .with_context(|| format!("cannot create {}", folder.display()))?;
    for obligation in obligations {
        write(&folder.join(obligation.name() + ".smt2"), obligation.script())?;
    }
    let (count, folder) = (obligations.len(), folder.display());
    say(format_args!(
        "{count} obligations are in {folder}. Each is proved if a solver answers `unsat`.\n"
    ))
}

fn headline(Proof { failures, obligations, .. }: &Proof) -> String {
    let (contradictions, others): (Vec<_>, Vec<_>) =
        failures.iter().partition(|it| it.statement.name.ends_with(".satisfiable"));
    let count = |outcome| others.iter().filter(|it| it.outcome == outcome).count();
    let contradiction = contradictions.iter().map(|it| it.outcome).max();
    match (contradiction, count(ProofResult::Failed), count(ProofResult::Inconclusive)) {
        (Some(ProofResult::Failed), ..) => "NOT PROVED: the assumptions are contradictory".into(),
        (Some(_), 0, 0) => "INCONCLUSIVE: the assumptions may be contradictory".into(),
        (None, 0, 0) => format!("Proved: all {obligations} obligations"),
        (_, 0, open) => {
            format!("INCONCLUSIVE: a limit or Ctrl-C stopped {open} of {obligations} obligations")
        }
        (_, failed, _) => format!("NOT PROVED: {failed} of {obligations} obligations failed"),
    }
}

fn text(proof: &Proof, is_built_in: bool, is_verbose: bool) -> String {
    let (Proof { solver, version, seconds, .. }, result) = (proof, headline(proof));
    let mut parts = vec![format!("{result} ({solver} {version}, {seconds:.1} s).")];
    let is_shown = |it: &&Failure| it.outcome == ProofResult::Failed || !is_interrupted();
    parts.extend(proof.failures.iter().filter(is_shown).map(failure));
    let theorems = |is_proved| {
        let these = proof
            .theorems
            .iter()
            .filter(move |it| (it.outcome == ProofResult::Proved) == is_proved);
        Vec::from_iter(these.map(|theorem| &theorem.statement))
    };
    let lists = [
        ("Theorems that are not proved:", theorems(false)),
        ("Theorems:", theorems(true)),
        ("Assumed:", proof.assumptions.iter().collect()),
        ("Assumed, and checked for every N up to 9:", proof.checked_axioms.iter().collect()),
    ];
    let is_brief = is_built_in && !is_verbose;
    let lists = lists.into_iter().take(if is_brief { 2 } else { 4 });
    for (heading, statements) in lists.filter(|(_, list)| !list.is_empty()) {
        let lines = Vec::from_iter(statements.into_iter().map(entry));
        parts.push(format!("{heading}\n{}", lines.join("\n")));
    }
    if is_brief {
        let count = proof.assumptions.len() + proof.checked_axioms.len();
        parts.push(format!("The proofs rest on {count} assumptions, which --verbose lists."));
    }
    parts.extend((is_built_in && proof.is_complete()).then(|| paragraph("", SCOPE)));
    parts.join("\n\n") + "\n"
}

fn entry(Statement { name, sentence, .. }: &Statement) -> String {
    paragraph(&format!("  {name:21} "), sentence)
}

fn failure(Failure { statement, outcome, counterexample, .. }: &Failure) -> String {
    let verdict = if *outcome == ProofResult::Failed { "fails" } else { "is inconclusive" };
    let head = paragraph("", &format!("{} {verdict}: {}", statement.name, statement.sentence));
    counterexample.iter().fold(head, |text, line| format!("{text}\n  {line}"))
}
