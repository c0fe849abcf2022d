//! Warns about flags that have no effect in combination with the other arguments of a command.
//!
//! These combinations are not errors, because existing scripts may already use them. For a new
//! flag, reject the combination with clap's `conflicts_with` instead. `requires` is not enough:
//! clap ignores it if the required flag conflicts with another flag that was given.

use Condition::{If, With, Without};
use Flags::{AllBut, These};
use clap::parser::ValueSource;
use clap::{ArgMatches, Command};
use std::path::Path;

enum Condition {
    With(&'static str),
    Without(&'static str),
    /// A custom condition: the words that describe it in the warning, such as `on saved traces`,
    /// and a function that tests it on the arguments.
    If(&'static str, fn(&ArgMatches) -> bool),
}

/// A set of flags: the listed ones, or all except the listed ones. The text has their long names,
/// separated by spaces.
enum Flags {
    These(&'static str),
    AllBut(&'static str),
}

/// A verb, a condition, and the flags that the verb does not use under that condition.
const RULES: &[(&str, Condition, Flags)] = &[
    ("audit", With("history"), These("key save faults")),
    ("audit", Without("from"), These("key save faults")),
    ("audit", Without("history"), These("store initial")),
    ("audit", With("from"), These("no-refinement")),
    ("bench", With("redis"), These("node secrets cluster")),
    ("bench", With("etcd"), These("node secrets cluster wait")),
    ("bench", Without("redis"), These("wait")),
    ("check", With("print"), These("encoding engine reductions coverage all seed table json")),
    ("check", With("print"), These("quick max-states max-memory timeout checkpoint spill")),
    ("check", With("print"), These("workers worker shard jobs threads")),
    ("check", Without("workers"), These("worker")),
    (
        "check",
        If("with --n", |given| is_given(given, "n") && !is_given(given, "paths")),
        These("all"),
    ),
    ("check", With("config"), These("all")),
    ("check", If("on generated scenarios", is_generated), AllBut("seed json threads fail-fast")),
    ("check", If("without generated scenarios", skips_generated), These("seed")),
    ("completions", If("except for `man`", |it| !has(it, "kind", "man")), These("output")),
    ("explore", With("print"), These("encoding engine timeout port")),
    ("museum", With("print"), These("timeout")),
    ("promises", Without("every"), These("shard")),
    ("prove", With("emit"), These("timeout")),
    ("replay", If("on saved traces", replays_traces), These("runs steps seed")),
    ("report", If("without the part `museum`", |it| omits(it, "museum")), These("resume")),
    ("report", If("on these parts", |it| omits(it, "suite coverage actors")), These("scenarios")),
    ("ring", Without("balance"), These("members rings seed svg")),
    ("ring", Without("token"), These("size position")),
    ("simulate", With("shrink"), These("threads")),
    ("simulate", With("minimise"), These("threads")),
    ("theorems", With("print"), AllBut("print faults gets")),
    ("torture", With("disks"), AllBut("disks seed data json")),
    ("trace", If("without --from", counts_faults_in_vain), These("faults")),
    ("trace", If("on a saved trace", shows_trace), These("property encoding max-states")),
];

/// Returns one warning for each flag on the command line that has no effect.
pub(crate) fn warnings(command: &Command, matches: &ArgMatches) -> Vec<String> {
    let Some((verb, matches)) = matches.subcommand() else { return Vec::new() };
    let all = command.find_subcommand(verb).into_iter().flat_map(Command::get_arguments);
    let given = all.filter(|flag| is_given(matches, flag.get_id().as_str()));
    let given: Vec<&str> = given.filter_map(|flag| flag.get_long()).collect();
    let warning = |flag: &&str| {
        let mut rules = RULES.iter().filter(|(of, _, flags)| *of == verb && flags.contain(flag));
        let when = rules.find_map(|(_, condition, _)| match condition {
            With(other) => given.contains(other).then(|| format!("with --{other}")),
            Without(other) => (!given.contains(other)).then(|| format!("without --{other}")),
            If(when, applies) => applies(matches).then(|| when.to_string()),
        })?;
        Some(format!("warning: --{flag} has no effect {when}; leave it out"))
    };
    given.iter().filter_map(warning).collect()
}

impl Flags {
    fn contain(&self, flag: &str) -> bool {
        let (These(names) | AllBut(names)) = self;
        names.split(' ').any(|name| name == flag) == matches!(self, These(_))
    }
}

fn is_given(matches: &ArgMatches, id: &str) -> bool {
    matches.value_source(id) == Some(ValueSource::CommandLine)
}

fn values<'a>(matches: &'a ArgMatches, id: &str) -> impl Iterator<Item = &'a Path> {
    matches.get_raw(id).into_iter().flatten().map(Path::new)
}

fn has(matches: &ArgMatches, id: &str, value: &str) -> bool {
    values(matches, id).any(|it| it == Path::new(value))
}

fn omits(matches: &ArgMatches, parts: &str) -> bool {
    is_given(matches, "parts") && !parts.split(' ').any(|part| has(matches, "parts", part))
}

fn is_generated(matches: &ArgMatches) -> bool {
    has(matches, "paths", "generated") && !Path::new("generated").exists()
}

fn skips_generated(matches: &ArgMatches) -> bool {
    let narrowing = ["paths", "n", "config", "shard", "max_states", "timeout", "spill", "workers"];
    let is_unusual = has(matches, "encoding", "actor")
        || (is_given(matches, "engine") && !has(matches, "engine", "dynamo"));
    !is_generated(matches) && (is_unusual || narrowing.iter().any(|id| is_given(matches, id)))
}

fn replays_traces(matches: &ArgMatches) -> bool {
    values(matches, "files").all(|it| it.is_file() && !dynamo_text_files::has_ending(it, "toml"))
}

fn counts_faults_in_vain(matches: &ArgMatches) -> bool {
    let is_count = |value: &Path| !value.to_string_lossy().contains('=');
    !is_given(matches, "from") && values(matches, "faults").any(is_count)
}

fn shows_trace(matches: &ArgMatches) -> bool {
    !is_given(matches, "from") && values(matches, "scenario").any(is_trace)
}

/// Whether `file` is a saved run and not a scenario: its name ends in `.json`, or it holds JSON.
pub(crate) fn is_trace(file: &Path) -> bool {
    let text = || dynamo_text_files::read(file, 64 << 20);
    let is_json = || file.is_file() && text().is_ok_and(|text| text.trim_start().starts_with('{'));
    dynamo_text_files::has_ending(file, "json") || is_json()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Cli;
    use clap::CommandFactory as _;

    #[test]
    fn every_rule_names_flags_of_its_verb() {
        let command = Cli::command();
        for (verb, condition, These(names) | AllBut(names)) in RULES {
            let verb = command.find_subcommand(verb).expect(verb);
            let other = match condition {
                With(other) | Without(other) => Some(*other),
                If(..) => None,
            };
            for name in names.split(' ').chain(other) {
                assert!(
                    verb.get_arguments().any(|it| it.get_long() == Some(name)),
                    "{verb} {name}"
                );
            }
        }
    }

    #[test]
    fn only_flags_without_effect_get_a_warning() {
        for (line, unused) in [
            ("torture --disks 5 --seed 1 --nodes 3", "--nodes"),
            ("torture --nodes 3", ""),
            ("check hint --seed 1", "--seed"),
            ("check generated --seed 1 --table", "--table"),
            ("check --seed 1", ""),
            ("completions bash --output x", "--output"),
            ("completions man --output x", ""),
            ("trace run.json --max-states 5", "--max-states"),
            ("trace run.json --from 1 --max-states 5", ""),
            ("audit journals --initial 0", "--initial"),
            ("ring --token A=1 --seed 2", "--seed"),
        ] {
            let matches = Cli::command().no_binary_name(true).try_get_matches_from(line.split(' '));
            let warnings = warnings(&Cli::command(), &matches.expect(line));
            assert_eq!(
                String::from_iter(warnings.iter().filter_map(|it| it.split(' ').nth(1))),
                unused,
                "{line}"
            );
        }
    }
}
