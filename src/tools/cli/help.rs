//! Lays out the help texts. It groups the verbs (subcommands) into sections, groups their options
//! under headings, and shortens the output of `-h`.

use super::{Cli, program};
use clap::{Arg, Command, CommandFactory as _};
use std::fmt::Write as _;

/// The verbs (subcommands) that `dynamo --help` lists in its first section. That section is omitted
/// if this build lacks one of them.
const LEADING: [&str; 3] = ["check", "explore", "cluster"];

/// The other sections of `dynamo --help`: the first verb of each section, and the section's title.
const SECTIONS: [(&str, &str); 6] = [
    ("promises", "Ask what can go wrong"),
    ("pbs", "Estimate latency, staleness and failures"),
    ("cluster", "Run a cluster and use it"),
    ("status", "Look at a cluster and change it"),
    ("bench", "Test real nodes"),
    ("completions", "Set up your shell"),
];

/// Pairs of verbs that are easy to confuse, each with a sentence on how they differ. The sentence
/// appears in the help of both verbs, and in `dynamo --help`.
const RELATED: [([&str; 2], &str); 4] = [
    (
        ["explore", "web"],
        "`explore` is Stateright's page for one scenario; `web` is our page for comparing settings.",
    ),
    (
        ["theorems", "prove"],
        "`theorems` model-checks the code in small clusters; `prove` proves an abstract model of any size.",
    ),
    (["export", "backup"], "`backup` is another name for `export`."),
    (
        ["import", "restore"],
        "`import` merges a file into the cluster; `restore` brings its keys back to what a backup has.",
    ),
];

/// For each verb with many options, the options that are used most. `--help` lists these options
/// first, and `-h` lists only these.
const COMMON: [(&str, &str); 5] = [
    ("check", "list n r w quorum anti-entropy faults property timeout why print"),
    ("explore", "n r w quorum anti-entropy faults property encoding port"),
    ("trace", "n r w faults property"),
    ("promises", "n r w quorum config like faults show json"),
    ("cluster", "nodes n r w quorum data temporary port"),
];

/// The headings under which `--help` groups the remaining options of the verbs in `COMMON`. Each
/// heading comes with the names of its options.
const HEADINGS: [(&str, &str); 7] = [
    ("Scenarios", "all seed with without"),
    (
        "Cluster",
        "config nodes zones pr pw versioning clock-limit read-repair handoff anti-entropy durability reap",
    ),
    ("Ring", "strategy partitions tokens placement"),
    ("Output", "print table json coverage every journal outcomes why verbose unfold"),
    ("Search", "delays encoding engine reductions search"),
    ("Limits", "fail-fast quick timeout max-states max-memory jobs threads"),
    ("Large searches", "checkpoint spill workers worker secrets shard"),
];

/// Returns the definition of the command line, with its help texts laid out.
pub(crate) fn command() -> Command {
    let command = Cli::command().mut_subcommands(|verb| with_headings(with_related(verb)));
    let template = template(&command);
    command.help_template(template)
}

/// Builds clap's template for `dynamo --help`, with the verbs grouped into sections. Without it,
/// clap prints all verbs in one list.
fn template(command: &Command) -> String {
    let line = |verb: &Command| {
        format!("  {:11} {}\n", verb.get_name(), verb.get_about().cloned().unwrap_or_default())
    };
    let leading: Option<String> =
        LEADING.iter().map(|name| command.find_subcommand(name).map(line)).collect();
    let mut text = String::from("{about}\n\nUsage: dynamo <VERB> [OPTIONS]\n");
    text.extend(leading.as_ref().map(|lines| format!("\nCheck, explore, launch:\n{lines}")));
    for verb in command.get_subcommands().filter(|verb| !verb.is_hide_set()) {
        if let Some((_, title)) = SECTIONS.iter().find(|(first, _)| *first == verb.get_name()) {
            let _ = writeln!(text, "\n{title}:");
        }
        if leading.is_none() || !LEADING.contains(&verb.get_name()) {
            text += &line(verb);
        }
    }
    text += "\nOptions:\n{options}\n\n";
    let related = RELATED.iter().filter(|([verb, _], _)| command.find_subcommand(verb).is_some());
    text.extend(related.map(|(_, difference)| format!("{difference}\n")));
    if let Some(name) = program::variant() {
        let refused = program::SHIPPED_ONLY.join(", ");
        text +=
            &format!("\nThis program runs the variant {name}. These verbs refuse it: {refused}.\n");
    }
    text + "\n`dynamo VERB --help` explains a verb and ends with examples."
}

fn with_related(verb: Command) -> Command {
    let related = RELATED.iter().find(|(verbs, _)| verbs.contains(&verb.get_name()));
    let Some((_, difference)) = related else { return verb };
    let about = verb.get_long_about().cloned().unwrap_or_default();
    verb.long_about(format!("{about}\n\n{difference}"))
}

fn with_headings(mut verb: Command) -> Command {
    let Some((name, common)) = COMMON.iter().find(|(name, _)| *name == verb.get_name()) else {
        return verb;
    };
    let others = HEADINGS
        .iter()
        .flat_map(|(heading, flags)| flags.split(' ').map(move |flag| (flag, Some(*heading))))
        .filter(|(flag, _)| !common.split(' ').any(|it| it == *flag));
    let flags = common.split(' ').map(|flag| (flag, None)).chain(others);
    for (index, (flag, heading)) in flags.enumerate() {
        let arg = verb.get_arguments().find(|arg| arg.get_long() == Some(flag));
        let Some(id) = arg.map(|arg| arg.get_id().clone()) else { continue };
        // clap prints headings in the order of their first options, and `mut_arg` moves an option
        // to the end of the list. So the order of this loop sets the order of the headings.
        verb = verb.mut_arg(id, |arg| match heading {
            Some(heading) => arg.display_order(index).help_heading(heading).hide_short_help(true),
            None => shortened(arg).display_order(index),
        });
    }
    let end = verb.get_after_help().map(ToString::to_string).unwrap_or_default();
    let examples = end.rsplit("\n\n").next().unwrap_or_default();
    let short = format!("`dynamo {name} --help` lists all options and the exit codes.\n{examples}");
    verb.after_help(short).after_long_help(end)
}

/// Shortens the text that `-h` prints for an option to its first sentence and its default value.
/// `--help` still prints the full text.
fn shortened(arg: Arg) -> Arg {
    let whole = arg.get_long_help().or(arg.get_help()).map(ToString::to_string).unwrap_or_default();
    let (text, default) = whole.split_at(whole.find(" [default").unwrap_or(whole.len()));
    let end = [". ", " ("].iter().filter_map(|end| text.find(end)).min().unwrap_or(text.len());
    arg.help(format!("{}{default}", &text[..end])).long_help(whole)
}
