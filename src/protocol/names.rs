//! Declares enums whose variants have text names for files, command lines and reports. Also builds
//! the error for an unknown name, with a suggestion.

use alloc::format;
use alloc::string::String;
use alloc::vec;
use alloc::vec::Vec;

/// A problem with a value that a user has written. It prints as "what is wrong: what to do".
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{message}: {help}")]
pub struct Problem {
    /// A description of the problem.
    pub message: String,
    /// Advice on how to correct the problem.
    pub help: String,
}

impl Problem {
    /// Creates a problem. `message` and `help` are printed as one sentence, joined by a colon.
    pub fn new(message: impl Into<String>, help: impl Into<String>) -> Problem {
        Problem { message: message.into(), help: help.into() }
    }
}

/// Declares an enum whose variants have names. The enum gets `ALL`, `NAMES`, `name`, `Display` and
/// `FromStr`, and serialises as these names. The string after the enum's name is the noun that
/// error messages use for its values. The documentation of a variant is also its help text, so
/// write it as one sentence for users. A variant may have aliases, each after a `|`. They are
/// accepted as input, but never printed. The variants in a final block `unlisted { … }` have names
/// too, but `ALL`, `NAMES` and error messages omit them.
#[macro_export]
macro_rules! named {
    (
        $(#[$meta:meta])*
        pub enum $Type:ident: $what:literal {
            $($(#[doc = $about:literal])* $Variant:ident = $name:literal $(| $alias:literal)*,)+
        }
        $(unlisted { $($(#[doc = $more:literal])* $Unlisted:ident = $own:literal,)+ })?
    ) => {
        $(#[$meta])*
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        #[derive(serde::Serialize, serde::Deserialize)]
        pub enum $Type {
            $($(#[doc = $about])* #[serde(rename = $name $(, alias = $alias)*)] $Variant,)+
            $($($(#[doc = $more])* #[serde(rename = $own)] $Unlisted,)+)?
        }

        impl $Type {
            /// All variants, in the order of their declaration.
            pub const ALL: &'static [Self] = &[$(Self::$Variant),+];

            /// The name and the help text of each variant.
            pub const NAMES: &'static [(&'static str, &'static str)] =
                &[$(($name, concat!($($about),*).trim_ascii_start())),+];

            /// The name in files, flags and JSON.
            pub const fn name(self) -> &'static str {
                match self {
                    $(Self::$Variant => $name,)+
                    $($(Self::$Unlisted => $own,)+)?
                }
            }
        }

        impl core::fmt::Display for $Type {
            fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
                f.pad(self.name())
            }
        }

        impl core::str::FromStr for $Type {
            type Err = $crate::names::Problem;

            fn from_str(text: &str) -> Result<Self, Self::Err> {
                match text {
                    $($name $(| $alias)* => Ok(Self::$Variant),)+
                    $($($own => Ok(Self::$Unlisted),)+)?
                    _ => Err($crate::names::unknown($what, text, &[$($name),+])),
                }
            }
        }
    };
}

/// Builds the error for an unknown name: `text` is not in `known`. `what` is the kind of name, such
/// as "quorum".
pub fn unknown(what: &str, text: &str, known: &[&str]) -> Problem {
    Problem::new(format!("{what} `{text}` is unknown"), help(text, known))
}

/// Returns advice for a user who wrote the unknown name `text`. The advice suggests the most
/// similar of the `known` names, or lists all of them if none is similar.
pub fn help(text: &str, known: &[&str]) -> String {
    match nearest(text, known) {
        Some(name) => format!("did you mean `{name}`?"),
        None => format!("use {}", one_of(known)),
    }
}

/// Returns the name that the user most likely meant by `text`. This is the most similar of `names`,
/// provided that at most a third of the letters differ. It never suggests the opposite of `text`,
/// such as `safe` for `unsafe`.
pub fn nearest<'n>(text: &str, names: &[&'n str]) -> Option<&'n str> {
    let text = text.to_lowercase().replace(['_', ' '], "-");
    let negates = |one: &str, other: &str| {
        matches!(one.strip_suffix(other), Some("a" | "im" | "in" | "un" | "non" | "non-" | "not-"))
    };
    let names = names.iter().filter(|name| !negates(name, &text) && !negates(&text, name));
    let near = names.map(|&name| (edits(&text, name), name));
    let near = near.filter(|(edits, name)| *edits <= name.len().max(text.len()) / 3);
    near.min_by_key(|(edits, _)| *edits).map(|(_, name)| name)
}

/// Formats names as a list of alternatives: "`a`, `b` or `c`".
pub fn one_of(names: &[&str]) -> String {
    crate::words::listed(names.iter().map(|name| format!("`{name}`")), " or ")
}

/// The optimal string alignment distance: how many letters must be added, removed, replaced or
/// swapped with their neighbour to turn one word into the other.
fn edits(from: &str, to: &str) -> usize {
    let [from, to] = [from, to].map(|word| word.chars().collect::<Vec<char>>());
    // The distance between the first `i` letters of `from` and the first `j` letters of `to`.
    let mut edits = vec![vec![0; to.len() + 1]; from.len() + 1];
    for (i, j) in (0..=from.len()).flat_map(|i| (0..=to.len()).map(move |j| (i, j))) {
        if i == 0 || j == 0 {
            edits[i][j] = i + j;
            continue;
        }
        let replaced = edits[i - 1][j - 1] + usize::from(from[i - 1] != to[j - 1]);
        edits[i][j] = replaced.min(edits[i - 1][j] + 1).min(edits[i][j - 1] + 1);
        if i > 1 && j > 1 && from[i - 2..i] == [to[j - 1], to[j - 2]] {
            edits[i][j] = edits[i][j].min(edits[i - 2][j - 2] + 1);
        }
    }
    edits[from.len()][to.len()]
}

/// Normalises a name that a user has typed: converts it to lower case, replaces `_` by `-`, and
/// collapses white space to single spaces.
pub fn plain(text: &str) -> String {
    let words = Vec::from_iter(text.split_whitespace());
    words.join(" ").to_lowercase().replace('_', "-")
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::string::ToString as _;

    #[test]
    fn edits_are_counted() {
        for (from, to, count) in [
            ("", "", 0),
            ("", "abc", 3),
            ("abc", "", 3),
            ("slopy", "sloppy", 1),
            ("slopppy", "sloppy", 1),
            ("slappy", "sloppy", 1),
            ("solppy", "sloppy", 1),
            ("strict", "sloppy", 5),
            ("abcd", "badc", 2),
        ] {
            assert_eq!(edits(from, to), count, "{from} {to}");
        }
    }

    #[test]
    fn near_names_are_offered_and_otherwise_all() {
        let names = ["dotted", "vector-clock"];
        assert_eq!(
            unknown("versioning", "Vector_Clocks", &names).to_string(),
            "versioning `Vector_Clocks` is unknown: did you mean `vector-clock`?"
        );
        assert_eq!(
            unknown("versioning", "dvv", &names).to_string(),
            "versioning `dvv` is unknown: use `dotted` or `vector-clock`"
        );
        assert_eq!(one_of(&["a", "b", "c"]), "`a`, `b` or `c`");
    }
}
