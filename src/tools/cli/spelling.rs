//! Lets flags accept the same alternative spellings of a named value as configuration files do:
//! upper case, `_` for `-`, and `true` for `on`. For example, `--quorum STRICT` means
//! `--quorum strict`. Free-form values, such as keys and paths, are not changed.

use clap::{Arg, Command};
use dynamo_protocol::names::plain;
use dynamo_protocol::settings::Quorum;
use dynamo_text_files::spelling::switch;
use std::any::TypeId;
use std::ffi::OsString;

/// Rewrites each named flag value in the command line `words` to its standard spelling. This must
/// run before clap parses the command line.
pub(crate) fn normalise(mut command: &Command, words: &mut [OsString]) {
    let mut pending = None;
    for word in words.iter_mut().skip(1).take_while(|word| **word != "--") {
        let (flag, Some(text)) = (pending.take(), word.to_str()) else { continue };
        let find = |long| {
            command
                .get_arguments()
                .find(|it| it.get_long() == Some(long) && it.get_action().takes_values())
        };
        if let Some(long) = text.strip_prefix("--") {
            pending = find(long);
            if let Some((long, value)) = long.split_once('=')
                && let Some(flag) = find(long)
            {
                *word = format!("--{long}={}", spelled(flag, value)).into();
            }
        } else if let Some(flag) = flag {
            *word = spelled(flag, text).into();
        } else if let Some(verb) = command.find_subcommand(text) {
            command = verb;
        }
    }
}

fn spelled(flag: &Arg, value: &str) -> String {
    let is_named = NAMED.iter().any(|id| flag.get_value_parser().type_id() == id());
    if !is_named && flag.get_possible_values().is_empty() {
        return value.into();
    }
    let name = plain(value);
    name.parse().map_or(name, |is_on| switch(is_on).into())
}

/// The types of flag values that are names from a fixed set, but whose possible values clap does
/// not know. `spelled` recognises such flags by their type instead.
const NAMED: &[fn() -> TypeId] = &[
    TypeId::of::<Quorum>,
    #[cfg(feature = "verify")]
    TypeId::of::<dynamo_models::analyses::promises::Promise>,
    #[cfg(feature = "verify")]
    TypeId::of::<dynamo_models::scenario::Mechanism>,
    #[cfg(feature = "verify")]
    TypeId::of::<dynamo_models::scenario::Property>,
    #[cfg(feature = "verify")]
    TypeId::of::<dynamo_models::scenario::Switch>,
];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_names_are_rewritten() {
        for (given, expected) in [
            ("dynamo put K_1 --quorum STRICT TRUE", "dynamo put K_1 --quorum strict TRUE"),
            ("dynamo put -- --quorum STRICT", "dynamo put -- --quorum STRICT"),
            ("dynamo get --json K_1", "dynamo get --json K_1"),
            ("dynamo cluster --data=A_b --reap=True", "dynamo cluster --data=A_b --reap=on"),
        ] {
            let mut words = Vec::from_iter(given.split(' ').map(OsString::from));
            normalise(&crate::help::command(), &mut words);
            assert_eq!(words, Vec::from_iter(expected.split(' ')));
        }
    }

    #[test]
    fn every_listed_name_is_in_its_usual_spelling() {
        let mut commands = vec![crate::help::command()];
        while let Some(command) = commands.pop() {
            for flag in command.get_arguments().filter(|it| it.get_action().takes_values()) {
                for value in flag.get_possible_values() {
                    value.get_name_and_aliases().for_each(|it| assert_eq!(spelled(flag, it), it));
                }
            }
            commands.extend(command.get_subcommands().cloned());
        }
    }
}
