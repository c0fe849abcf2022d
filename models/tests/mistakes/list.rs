//! Reads the list of mistakes: bugs that tests plant in the source on purpose.

use serde::Deserialize;
use std::path::Path;

/// A bug that a test plants in the source on purpose. README.md describes the fields.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub(crate) struct Mistake {
    /// The mechanism that the mistake breaks: the name of the mistake's TOML file, without the
    /// extension.
    #[serde(skip)]
    pub(crate) mechanism: String,
    pub(crate) name: String,
    pub(crate) old: String,
    pub(crate) function: Option<String>,
    pub(crate) new: String,
    pub(crate) thought: String,
    #[serde(default)]
    pub(crate) caught_by: Catcher,
    pub(crate) reason: Option<String>,
    pub(crate) scenarios: Option<usize>,
    pub(crate) property: Option<String>,
}

impl Mistake {
    /// Whether the environment variables `MISTAKE` and `SHARE` select this mistake. `number` is its
    /// position in the list, from 1.
    ///
    /// `MISTAKE` is a comma-separated list of substrings, one of which must occur in the mistake's
    /// name or mechanism. An entry can also be the name of a [`Catcher`], such as `Simulator`.
    /// `SHARE` splits the list into shards: `SHARE=3/20` selects the numbers 3,
    /// 23, 43 and so on.
    pub(crate) fn is_selected(&self, number: usize) -> bool {
        let wanted = std::env::var("MISTAKE").unwrap_or_default();
        let share = std::env::var("SHARE").unwrap_or_else(|_| "1/1".into());
        let (share, shares) = share
            .split_once('/')
            .and_then(|(k, n)| k.parse::<usize>().ok().zip(n.parse::<usize>().ok()))
            .filter(|&(k, n)| (1..=n).contains(&k))
            .expect("SHARE must be K/N, with K from 1 to N");
        number % shares == share % shares
            && wanted.split(',').any(|it| {
                self.name.contains(it)
                    || self.mechanism.contains(it)
                    || format!("{:?}", self.caught_by) == it
            })
    }

    /// Returns the folders and files in which this mistake may be planted.
    pub(crate) fn paths(&self) -> &'static [&'static str] {
        match self.caught_by {
            Catcher::Reductions => REDUCTIONS,
            Catcher::Simulator => const { &[CORE[0], SERVER[0], TRANSPORT[0]] },
            Catcher::Verdicts => CHECK,
            Catcher::Copies | Catcher::Library | Catcher::UnitTests => {
                const { &[SERVER[0], TRANSPORT[0], CLIENT[0]] }
            }
            _ => CORE,
        }
    }
}

/// The folder of the core's sources.
pub(crate) const CORE: &[&str] = &["src/protocol"];
/// The folder of the server's sources. The server is the part of a node that wraps the core.
pub(crate) const SERVER: &[&str] = &["src/runtime/server"];
/// The folder of the transport, which the node and the client share.
pub(crate) const TRANSPORT: &[&str] = &["src/transport"];
/// The folder of the client library.
pub(crate) const CLIENT: &[&str] = &["src/client"];
/// The sources of the state-space reductions.
pub(crate) const REDUCTIONS: &[&str] = &["models/cluster_model"];

/// The folders of the checker's code that turns search results into verdicts.
pub(crate) const CHECK: &[&str] = &["models/checker/check", "models/checker/application"];

/// The check that should be the first to detect a planted bug.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Catcher {
    #[default]
    Check,
    CoreTests,
    Reductions,
    /// The tests of how the checker derives its verdicts, also under limits.
    Verdicts,
    Simulator,
    /// The simulation of two clusters on one network.
    Copies,
    /// The tests of the client library in simulated time.
    Library,
    /// The tests of the transport, the server and the client, which simulate no cluster.
    UnitTests,
    /// A check of one special scenario, `hidden/NAME.toml`, where `NAME` is the mistake's name.
    /// These scenarios test that no state-space reduction hides the mistake.
    Hidden,
}

#[derive(Deserialize)]
struct File {
    mistake: Vec<Mistake>,
}

/// Reads all planted bugs (mistakes) from `folder`, sorted by the mechanism that they break.
pub(crate) fn mistakes(folder: &Path) -> Vec<Mistake> {
    let files = std::fs::read_dir(folder).expect("the folder is there");
    let mut files: Vec<_> = files.map(|file| file.expect("it can be read").path()).collect();
    files.retain(|file| file.extension().is_some_and(|ending| ending == "toml"));
    files.sort();
    let read = |file: &std::path::PathBuf| {
        let text = std::fs::read_to_string(file).expect("it can be read");
        let list: File =
            toml::from_str(&text).unwrap_or_else(|error| panic!("{}: {error}", file.display()));
        let mechanism = file.file_stem().expect("it has a name").to_string_lossy().into_owned();
        list.mistake
            .into_iter()
            .map(move |mistake| Mistake { mechanism: mechanism.clone(), ..mistake })
    };
    files.iter().flat_map(read).collect()
}
