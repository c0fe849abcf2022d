//! Remembers which scenarios have noticed each planted mistake, in the file `noticed-in.txt`. The
//! next run checks these scenarios first, and so seldom needs the rest of the suite. The file only
//! sets the order: a mistake counts as noticed only if a scenario notices it again.

use crate::list::Mistake;
use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

pub(crate) struct NoticedIn {
    file: PathBuf,
    /// For each mistake's name, the names of the scenarios that noticed it, separated by spaces.
    scenarios: BTreeMap<String, String>,
}

impl NoticedIn {
    pub(crate) fn load(workspace: &Path) -> NoticedIn {
        let file = workspace.join("models/tests/mistakes/noticed-in.txt");
        let mut scenarios = BTreeMap::new();
        for line in fs::read_to_string(&file).expect("it can be read").lines() {
            let (mistake, names) = line.split_once(": ").expect("each line has a colon");
            scenarios.insert(mistake.to_owned(), names.to_owned());
        }
        NoticedIn { file, scenarios }
    }

    pub(crate) fn scenarios(&self, mistake: &Mistake) -> &str {
        self.scenarios.get(&mistake.name).map_or("", String::as_str)
    }

    /// Takes the scenarios of `mistake` from `said`, the last line that the runner printed. That
    /// line has the form `scenario: verdicts; scenario: verdicts`.
    pub(crate) fn learn(&mut self, mistake: &Mistake, said: &str) {
        let mut names = Vec::new();
        for part in said.split("; ") {
            // The message of a panic does not begin with the name of a scenario.
            if let Some((name, _)) = part.split_once(": ").filter(|(name, _)| !name.contains(' ')) {
                names.push(name);
            }
        }
        if !names.is_empty() {
            self.scenarios.insert(mistake.name.clone(), names.join(" "));
        }
    }

    /// Writes the file again, with the lines of the mistakes in `all`.
    pub(crate) fn save(&self, all: &[Mistake]) {
        let mut text = String::new();
        for mistake in all {
            if let Some(names) = self.scenarios.get(&mistake.name) {
                text += &format!("{}: {names}\n", mistake.name);
            }
        }
        fs::write(&self.file, text).expect("it can be written");
    }
}
