//! Builds the `dynamo` commands that the output suggests, quoted for pasting into a shell.

use super::CheckArgs;
use dynamo_lab::report::suite::Named;
use dynamo_models::check::internal::Conclusion;
use dynamo_models::scenario::internal::is_calm;
use dynamo_models::scenario::{Choice, Property, Scenario};
use dynamo_models::why::Reason;

pub(super) fn this_and(options: &str) -> String {
    format!("{} {options}", command(std::env::args().skip(1)))
}

/// Returns this process's command line with `--seed` set to `seed`. Removes the flags that specify
/// output files or folders.
pub(in crate::lab) fn again(seed: u64) -> String {
    format!("{} --seed {seed}", this_without(&["--seed", "--data", "--history", "--minimise"]))
}

/// The flags that choose another search than the default of the encoding.
const OTHER_SEARCH: [&str; 6] =
    ["--engine", "--checkpoint", "--spill", "--resume", "--workers", "--worker"];

/// Returns this process's command line with `options`, for the default search and without limits.
pub(super) fn unlimited_and(options: &str) -> String {
    let flags = [&OTHER_SEARCH[..], &["--timeout", "--max-states", "--quick"]].concat();
    replacing(flags, options)
}

/// The same check with a fixed effort. `None` if this is that command, or that of another verb. The
/// actors would take minutes for that effort.
pub(super) fn quick(args: &CheckArgs) -> Option<String> {
    (!args.quick && !args.is_for_another_verb && !args.search.has_actors())
        .then(|| unlimited_and("--quick"))
}

/// A smaller check of `scenario` on the actors, which have no abstraction. The sizes are those at which
/// Stateright's checker needs a few seconds. `None` for the default encoding, or if this is such a check.
pub(super) fn smaller_for_actors(args: &CheckArgs, scenario: &Scenario) -> Option<String> {
    let is_bounded = scenario.delays().is_some() && args.timeout.is_some();
    if !args.search.has_actors() || args.is_for_another_verb || is_bounded {
        return None;
    }
    let (cluster, requests) = (&scenario.cluster, scenario.clients.iter().flatten().count());
    let is_busy = requests > if is_calm(&scenario.faults) { 4 } else { 2 };
    let is_small = !is_busy && cluster.nodes <= 3 && scenario.membership.is_none();
    let delays = if is_small && scenario.delays().is_none() { 2 } else { 1 };
    let mut replaced = [&OTHER_SEARCH[..], &["--timeout", "--max-states", "--delays"]].concat();
    let mut options = format!("--delays {delays} --timeout 25s");
    let only_owners = Choice::new("nodes", cluster.n);
    if is_busy && cluster.nodes > cluster.n && only_owners.applied_to(scenario).is_ok() {
        replaced.push("--nodes");
        options = format!("--nodes {} {options}", cluster.n);
    }
    Some(format!("{} {options}", this_without(&replaced)))
}

/// Returns this process's command line with `options`, for the default search.
pub(super) fn by_default_and(options: &str) -> String {
    let flags = [&OTHER_SEARCH[..], &["--reductions", "--max-states"]].concat();
    replacing(flags, options)
}

/// This process's command line with `options` in place of `flags`. A command may have only one `--delays`.
fn replacing(mut flags: Vec<&str>, options: &str) -> String {
    flags.extend(options.contains("--delays").then_some("--delays"));
    format!("{} {options}", this_without(&flags))
}

/// The flags that change the search and that `dynamo trace` has too, each after a space.
fn changes(args: &CheckArgs) -> String {
    let delays = args.question.bound.delays.map_or(String::new(), |it| format!(" --delays {it}"));
    let encoding = if args.search.has_actors() { " --encoding actor" } else { "" };
    format!("{encoding}{}{delays}", args.question.with.words())
}

/// Returns a command line that prints the run of a verdict.
pub(super) fn run(args: &CheckArgs, named: &Named, one: &Conclusion) -> String {
    of_goal(args, named, one.property(), &one.name)
}

/// Returns a command line that prints the run which the choice of `reason` allows.
pub(super) fn of_reason(args: &CheckArgs, named: &Named, reason: &Reason) -> String {
    let command = of_goal(args, named, reason.property, &reason.goal);
    format!("{command} --with {}", reason.choice)
}

/// The lines with the commands that print an unexpected run, and that open it in the Explorer.
pub(super) fn to_see(
    args: &CheckArgs,
    named: &Named,
    property: Option<Property>,
    name: &str,
) -> Vec<String> {
    let mut lines = vec![format!("See a run: {}", of_goal(args, named, property, name))];
    if let Some(scenario) = named.argument() {
        let (scenario, changes) = (quoted(&scenario), changes(args));
        let property = property.map_or(String::new(), |property| format!(" --property {property}"));
        lines.push(format!("Explore:   dynamo explore {scenario}{property}{changes}"));
    }
    lines
}

fn of_goal(args: &CheckArgs, named: &Named, property: Option<Property>, name: &str) -> String {
    if let Some(property) = property {
        return steps(args, named, property);
    }
    let scenario = named.argument().unwrap_or_default();
    format!("dynamo trace {} --outcome {}{}", quoted(&scenario), quoted(name), changes(args))
}

fn this_without(flags: &[&str]) -> String {
    let all = Vec::from_iter(std::env::args().skip(1));
    let words = flags.iter().fold(all, |words, flag| without(words.into_iter(), flag).collect());
    command(words.into_iter())
}

/// Returns a command line that prints the counterexample to `property`, step by step.
pub(super) fn steps(args: &CheckArgs, named: &Named, property: Property) -> String {
    let delays = changes(args);
    match named.argument() {
        Some(scenario) => {
            let scenario = quoted(&scenario);
            format!("dynamo trace {scenario} --property {property}{delays}")
        }
        None => {
            let words = without(std::env::args().skip(1), "--property").filter(|it| it != "--json");
            format!("{} --property {property}", command(words))
        }
    }
}

/// No suggested command repeats the search of `--why`.
fn command(words: impl Iterator<Item = String>) -> String {
    words
        .filter(|it| it != "--why")
        .fold("dynamo".into(), |command, word| format!("{command} {}", quoted(&word)))
}

/// Quotes a word for a shell, if necessary.
pub(in crate::lab) fn quoted(word: &str) -> String {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "-_./=,:@%+".contains(c);
    match !word.is_empty() && word.chars().all(is_plain) {
        true => word.into(),
        false => format!("'{}'", word.replace('\'', r"'\''")),
    }
}

/// Removes `flag` and its value from a command line, in both forms: `FLAG VALUE` and `FLAG=VALUE`.
/// `--quick` has no value.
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
        assert_eq!(command(words), r"dynamo check --n 3 --title 'a'\''b' --r 1");
    }
}
