//! Builds the `dynamo` commands that the output suggests, quoted for pasting into a shell.

use super::{CheckArgs, saved_runs};
use crate::program;
use crate::report::suite::Named;
use dynamo_models::check::Conclusion;
use dynamo_models::scenario::is_calm;
use dynamo_models::scenario::{Choice, Property, Scenario};
use dynamo_models::why::Reason;
use dynamo_text_files::quoted;

pub(super) fn this_and(options: &str) -> String {
    format!("{} {options}", command(arguments()))
}

/// Returns this process's command line with `--seed` set to `seed`. Removes the flags that specify
/// output files or folders.
pub(in crate::verify) fn again(seed: u64) -> String {
    format!("{} --seed {seed}", this_without(&["--seed", "--data", "--history", "--minimise"]))
}

/// The flags that select a search other than the default one. Suggested commands often remove them.
const OTHER_SEARCH: [&str; 7] =
    ["--engine", "--checkpoint", "--spill", "--resume", "--workers", "--worker", "--secrets"];

/// Returns this process's command line with `options` appended. Removes the flags that select
/// another search, and the limits on time, states and effort.
pub(super) fn unlimited_and(options: &str) -> String {
    let flags = [&OTHER_SEARCH[..], &["--timeout", "--max-states", "--quick"]].concat();
    replacing(flags, options)
}

/// Returns the command that repeats this check with `--quick`. Returns `None` if `--quick` is
/// already given, or if the running command is not `dynamo check`. Also returns `None` for the
/// actor encoding, where the fixed effort of `--quick` would take minutes.
pub(super) fn quick(args: &CheckArgs) -> Option<String> {
    (!args.quick && !args.is_for_another_verb && !args.search.has_actors())
        .then(|| unlimited_and("--quick"))
}

/// Returns a command that checks a smaller version of `scenario` with the actor encoding. That
/// encoding cannot use the abstraction, so the command bounds the delays and may use fewer nodes.
/// The sizes are chosen so that Stateright's checker needs a few seconds.
///
/// Returns `None` for the default encoding, for verbs other than `check`, and if this check already
/// has a bound on delays and a timeout.
pub(super) fn smaller_for_actors(args: &CheckArgs, scenario: &Scenario) -> Option<String> {
    let is_bounded = scenario.search.delays.is_some() && args.timeout.is_some();
    if !args.search.has_actors() || args.is_for_another_verb || is_bounded {
        return None;
    }
    let (cluster, requests) = (&scenario.cluster, scenario.clients.iter().flatten().count());
    let is_busy = requests > if is_calm(&scenario.faults) { 4 } else { 2 };
    let is_small = !is_busy && cluster.nodes <= 3 && scenario.membership.is_none();
    let delays = if is_small && scenario.search.delays.is_none() { 2 } else { 1 };
    let mut replaced = [&OTHER_SEARCH[..], &["--timeout", "--max-states", "--delays"]].concat();
    let mut options = format!("--delays {delays} --timeout 25s");
    let only_owners = Choice::new("nodes", cluster.n);
    if is_busy && cluster.nodes > cluster.n && only_owners.applied_to(scenario).is_ok() {
        replaced.push("--nodes");
        options = format!("--nodes {} {options}", cluster.n);
    }
    Some(format!("{} {options}", this_without(&replaced)))
}

/// Returns this process's command line with `options` appended. Removes the flags that select
/// another search, and also `--reductions` and `--max-states`.
pub(super) fn by_default_and(options: &str) -> String {
    let flags = [&OTHER_SEARCH[..], &["--reductions", "--max-states"]].concat();
    replacing(flags, options)
}

/// Returns this process's command line without `flags`, and with `options` appended. If `options`
/// has `--delays`, the old `--delays` is removed too, because that flag may appear only once.
fn replacing(mut flags: Vec<&str>, options: &str) -> String {
    flags.extend(options.contains("--delays").then_some("--delays"));
    format!("{} {options}", this_without(&flags))
}

/// Returns the flags of this check that `dynamo trace` needs in order to search the same runs. Each
/// flag is preceded by a space.
fn changes(args: &CheckArgs) -> String {
    let delays = args.question.bound.delays.map_or(String::new(), |it| format!(" --delays {it}"));
    let encoding = if args.search.has_actors() { " --encoding actor" } else { "" };
    format!("{}{encoding}{}{delays}", args.question.member_flag(), args.question.with.words())
}

/// Returns a command line that prints the run behind the verdict `one`, such as its counterexample.
pub(super) fn run(args: &CheckArgs, named: &Named, one: &Conclusion) -> String {
    match saved_runs::save_if_slow(named, one) {
        Some(file) => format!("{} trace {}", program::name(), quoted(&file)),
        None => of_goal(args, named, one.property(), &one.name),
    }
}

/// Returns a command line that prints the run behind a finding of `--why`. That run becomes
/// possible when `--with` applies the changed setting `reason.choice`.
pub(super) fn of_reason(args: &CheckArgs, named: &Named, reason: &Reason) -> String {
    let command = of_goal(args, named, reason.property, &reason.goal);
    format!("{command} --with {}", reason.choice)
}

/// Returns the lines that tell the user how to inspect an unexpected run: a command that prints it
/// and, if the scenario has a name or a file, a command that opens it in Stateright's Explorer.
/// `saved` is the path of the run's trace file, if the check has saved one.
pub(super) fn to_see(
    args: &CheckArgs,
    named: &Named,
    (property, name): (Option<Property>, &str),
    saved: Option<String>,
) -> Vec<String> {
    let program = program::name();
    if let Some(file) = saved {
        let file = quoted(&file);
        return vec![
            format!("See a run: {program} trace {file}"),
            format!("Explore:   {program} explore {file}"),
        ];
    }
    let mut lines = vec![format!("See a run: {}", of_goal(args, named, property, name))];
    if let Some(scenario) = named.argument() {
        let (scenario, changes) = (quoted(&scenario), changes(args));
        let property = property.map_or(String::new(), |property| format!(" --property {property}"));
        lines.push(format!("Explore:   {program} explore {scenario}{property}{changes}"));
    }
    lines
}

fn of_goal(args: &CheckArgs, named: &Named, property: Option<Property>, name: &str) -> String {
    if let Some(property) = property {
        return steps(args, named, property);
    }
    let scenario = named.argument().unwrap_or_default();
    format!(
        "{} trace {} --outcome {}{}",
        program::name(),
        quoted(&scenario),
        quoted(name),
        changes(args)
    )
}

fn this_without(flags: &[&str]) -> String {
    let all = Vec::from_iter(arguments());
    let words = flags.iter().fold(all, |words, flag| without(words.into_iter(), flag).collect());
    command(words.into_iter())
}

/// Returns a command line that prints the counterexample to `property`, step by step.
fn steps(args: &CheckArgs, named: &Named, property: Property) -> String {
    let delays = changes(args);
    match named.argument() {
        Some(scenario) => {
            let scenario = quoted(&scenario);
            format!("{} trace {scenario} --property {property}{delays}", program::name())
        }
        None => {
            let words = without(arguments(), "--property").filter(|it| it != "--json");
            format!("{} --property {property}", command(words))
        }
    }
}

/// Joins `words` into a quoted `dynamo` command line. Drops `--why`, so that a suggested command
/// does not repeat the slow searches of that flag.
fn command(words: impl Iterator<Item = String>) -> String {
    words
        .filter(|it| it != "--why")
        .fold(program::name(), |command, word| format!("{command} {}", quoted(&word)))
}

/// The words of this process's command line, without the program's name.
fn arguments() -> impl Iterator<Item = String> {
    std::env::args_os().skip(1).map(|word| word.to_string_lossy().into())
}

/// Removes `flag` and its value from a command line, in both forms: `FLAG VALUE` and `FLAG=VALUE`.
/// The flag `--quick` takes no value, so the word after it is kept.
fn without(words: impl Iterator<Item = String>, flag: &str) -> impl Iterator<Item = String> {
    let mut is_value = false;
    words.filter(move |word| {
        let is_dropped = std::mem::replace(&mut is_value, word == flag && flag != "--quick")
            || word == flag
            || word.strip_prefix(flag).is_some_and(|rest| rest.starts_with('='));
        !is_dropped
    })
}

#[cfg(test)]
mod tests {
    use super::{command, without};

    #[test]
    fn a_command_can_be_pasted_and_asks_one_property() {
        let words = "check --n 3 --property regular --title a'b --property=converges --r 1";
        let words = without(words.split(' ').map(String::from), "--property");
        assert_eq!(command(words), r#"dynamo check --n 3 --title "a'b" --r 1"#);
    }
}
