//! Command-line flags for a cluster's settings. Each entry of [`SETTINGS`] becomes one flag, with
//! that entry's value names and help text.

use clap::builder::{PossibleValue, PossibleValuesParser};
use clap::{Arg, ArgMatches, Args, Command, FromArgMatches, value_parser};
use dynamo_protocol::names::Problem;
use dynamo_protocol::names::plain;
use dynamo_protocol::quorum::level::Count;
use dynamo_protocol::settings::{Given, SETTINGS, Setting, Settings};
use std::collections::BTreeMap;

/// The cluster settings given on the command line. The defaults are those of a real node.
#[derive(Default)]
pub(crate) struct SettingFlags(pub(crate) BTreeMap<&'static str, Given>);

impl SettingFlags {
    /// The default settings. R and W are placeholders here: they default to a majority of N.
    const DEFAULT: Settings = Settings::new(3, 2, 2);

    /// Returns `settings`, overridden by the flags that the user gave.
    pub(crate) fn over(&self, settings: Settings, nodes: Option<u32>) -> anyhow::Result<Settings> {
        Ok(settings.with(nodes, |key| self.0.get(key).cloned())?)
    }

    /// Returns the value of the flag `--n`. Falls back to the argument `n` if the flag is missing
    /// or does not fit in a `u8`.
    pub(crate) fn n_or(&self, n: u8) -> u8 {
        match self.0.get("n") {
            Some(Given::Number(given)) => u8::try_from(*given).unwrap_or(n),
            _ => n,
        }
    }

    /// Returns the settings of a new cluster. Unless flags override them, N is `n`, and R and W are
    /// a majority of N.
    pub(crate) fn new_cluster(&self, n: u8, nodes: Option<u32>) -> anyhow::Result<Settings> {
        let n = self.n_or(n);
        let majority = n / 2 + 1;
        self.over(Settings { n, r: majority, w: majority, ..Self::DEFAULT }, nodes)
    }
}

impl Args for SettingFlags {
    fn augment_args(command: Command) -> Command {
        command.args(SETTINGS.iter().map(|setting| flag(setting, &Self::DEFAULT)))
    }

    fn augment_args_for_update(command: Command) -> Command {
        Self::augment_args(command)
    }
}

impl FromArgMatches for SettingFlags {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        let given = SETTINGS.iter().filter_map(|setting| {
            let text = matches.get_raw(setting.key)?.next()?.to_str()?;
            Some((setting.key, plain(text).as_str().into()))
        });
        Ok(SettingFlags(given.collect()))
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        *self = Self::from_arg_matches(matches)?;
        Ok(())
    }
}

fn flag(setting: &'static Setting, assumed: &Settings) -> Arg {
    let default = match (setting.key, assumed.entries().find(|(of, _)| of.key == setting.key)) {
        ("n", _) | (_, None) => String::new(),
        ("r" | "w", _) => " [default: a majority of N]".into(),
        (_, Some((_, value))) => format!(" [default: {value}]"),
    };
    let help = format!("{}{default}", setting.about.trim_end_matches('.'));
    let flag = Arg::new(setting.key).long(setting.key).help(help);
    if matches!(setting.key, "r" | "w") {
        return flag.value_name("NUMBER|one|quorum|all");
    }
    if setting.names.is_empty() {
        return flag.value_name("NUMBER").value_parser(value_parser!(i64));
    }
    let names = setting.names.iter().map(|(name, about)| PossibleValue::new(*name).help(*about));
    flag.value_name("NAME").value_parser(PossibleValuesParser::new(names))
}

/// Parses `--pr` and `--pw`. As in Riak, 0 means that no owner has to answer.
pub(crate) fn owners(text: &str) -> Result<Count, Problem> {
    if text == "0" { Ok(Count::Number(0)) } else { text.parse() }
}
