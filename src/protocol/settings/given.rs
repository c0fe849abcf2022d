//! Setting values as they come from files and command lines, and the errors for invalid values.

use crate::names::{Problem, unknown};
use crate::quorum::level::Count;
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::fmt;
use core::str::FromStr;
use serde::{Deserialize, Serialize};

/// The value that a file or a command line gives to one setting.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(untagged)]
pub enum Given {
    /// An integer.
    Number(i64),
    /// A string.
    Text(String),
    /// A value of any other type. The string is the type's name in TOML, such as `boolean`.
    #[serde(skip)]
    Other(String),
}

/// A setting that is missing or has an invalid value.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{problem}")]
pub struct BadSetting {
    /// The key of the wrong setting; `None` if a setting is missing.
    pub key: Option<&'static str>,
    /// What is wrong, and how to correct it.
    pub problem: Problem,
}

/// An unchecked value for one setting, as a user has given it.
pub(super) struct Choice<'k> {
    pub(super) key: &'k str,
    pub(super) value: Given,
    /// The number of nodes, if it is known.
    pub(super) nodes: Option<u32>,
}

impl Choice<'_> {
    fn is(&self, help: &str) -> Problem {
        let kind = match &self.value {
            Given::Number(_) => "integer",
            Given::Text(_) => "string",
            Given::Other(kind) => kind,
        };
        let article = if kind.starts_with(['a', 'i']) { "an" } else { "a" };
        Problem::new(format!("{} is {article} {kind}", self.key), help)
    }

    pub(super) fn number(&self, least: u32, most: u32) -> Result<i64, Problem> {
        let key = self.key;
        match self.value {
            Given::Number(number) if (least.into()..=most.into()).contains(&number) => Ok(number),
            Given::Number(number) => Err(Problem::new(
                format!("{key} is {number}"),
                format!("set {key} between {least} and {most}"),
            )),
            _ => Err(self.is("write a whole number")),
        }
    }

    /// Parses a number of replicas, which must be at most `most`. The error message uses `of`, the
    /// name of the limiting setting, and `why`, the reason for the limit.
    pub(super) fn replicas(&self, most: u32, of: &str, why: &str) -> Result<u8, Problem> {
        let key = self.key;
        match self.value {
            Given::Number(number) if number > most.into() => Err(Problem::new(
                format!("{key} is {number} but {of} is {most}; {why}"),
                format!("set {key} to at most {most}"),
            )),
            _ => self.number(1, most.min(u8::MAX.into())).map(|number| number as u8),
        }
    }

    /// Parses R or W: a number, or `one`, `quorum` or `all`. Refuses the consistency levels that
    /// depend on zones (`Count::LocalQuorum` and `Count::EachQuorum`).
    pub(super) fn quorum_size(&self, n: u8, why: &str) -> Result<u8, Problem> {
        let (key, Given::Text(text)) = (self.key, &self.value) else {
            return self.replicas(n.into(), "n", why);
        };
        match text.parse() {
            Ok(count @ (Count::LocalQuorum | Count::EachQuorum)) => Err(Problem::new(
                format!("{key} is `{count}`, which only a request can ask for"),
                "use a number, `one`, `quorum` or `all`",
            )),
            Ok(count) if text.parse::<u8>().is_err() => Ok(count.of(n)),
            _ => Err(self.is("write a whole number, `one`, `quorum` or `all`")),
        }
    }

    fn text(&self) -> Result<&str, Problem> {
        match &self.value {
            Given::Text(text) => Ok(text),
            _ => Err(self.is("write a text in double quotes")),
        }
    }

    pub(super) fn name<T: FromStr<Err = Problem>>(&self) -> Result<T, Problem> {
        self.text()?.parse()
    }

    pub(super) fn one_of(&self, names: &[(&'static str, &str)]) -> Result<&'static str, Problem> {
        let text = self.text()?;
        let names: Vec<&str> = names.iter().map(|(name, _)| *name).collect();
        let named = names.iter().find(|name| **name == text);
        named.copied().ok_or_else(|| unknown(self.key, text, &names))
    }

    pub(super) fn is_on(&self) -> Result<bool, Problem> {
        self.one_of(&[("on", ""), ("off", "")]).map(|name| name == "on")
    }
}

pub(super) fn switch(is_on: bool) -> Given {
    if is_on { "on".into() } else { "off".into() }
}

impl From<u32> for Given {
    fn from(number: u32) -> Given {
        Given::Number(number.into())
    }
}

/// Parses a command-line value. The result is a number if the text is an integer, and text
/// otherwise.
impl From<&str> for Given {
    fn from(text: &str) -> Given {
        text.parse().map_or_else(|_| Given::Text(text.to_string()), Given::Number)
    }
}

/// Prints the value as on a command line.
impl fmt::Display for Given {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Given::Number(number) => number.fmt(f),
            Given::Text(text) | Given::Other(text) => f.pad(text),
        }
    }
}
