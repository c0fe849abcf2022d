//! Parses the files in `models/museum/`. Each file (an *exhibit*) describes a known bug as a
//! scenario. A property holds for the normal protocol, but is violated after the changes in the
//! file's `[unsafe]` table.

use super::{
    Expectation, Problem, Property, Scenario, ScenarioError,
    parse::{self, CASES_KEYS, CLUSTER_KEYS, MUSEUM_KEYS, ROOT_KEYS, WORLD_KEYS},
    table::Table,
};
use dynamo_protocol::{names, policy::Policy};
use std::path::Path;

const MAX_WITHIN: u8 = 60;

/// A known bug, shown by a counterexample.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Exhibit {
    /// Its id in the catalogue, such as `D1`.
    pub bug: String,
    /// Where the bug was reported: an issue, an article, a section of the paper.
    pub source: String,
    pub property: Property,
    /// The maximum length of the counterexample. Only client operations, faults and background
    /// repairs count.
    pub within: usize,
    pub changes: Vec<(String, String)>,
    pub safe: Scenario,
    pub broken: Scenario,
}

/// A known bug in one rule, such as a placement rule. It is demonstrated by trying the rule on all
/// small inputs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Enumerated {
    pub bug: String,
    pub title: String,
    pub source: String,
    /// The name of the enumeration, as in `museum::ENUMERATIONS`.
    pub enumeration: String,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Museum {
    /// The bugs shown by counterexamples.
    pub worlds: Vec<Exhibit>,
    /// The bugs shown by enumerating all small cases.
    pub cases: Vec<Enumerated>,
}

impl Museum {
    pub fn load(folder: impl AsRef<Path>) -> Result<Museum, ScenarioError> {
        let mut museum = Museum::default();
        for path in super::files::files(folder.as_ref())? {
            let (text, file) = super::files::read(&path)?;
            museum.add(&text, &file)?;
        }
        Ok(museum)
    }

    /// Parses the file of one known bug, and adds the bug to this collection. `file` is the file
    /// name for error messages.
    pub fn add(&mut self, text: &str, file: &str) -> Result<(), ScenarioError> {
        parse::document(
            text,
            file,
            |_| {},
            |root| {
                let about = root.required_table("[exhibit]")?;
                match about.get("enumeration") {
                    None => self.worlds.push(exhibit(root, &about)?),
                    Some(_) => self.cases.push(enumerated(root, &about)?),
                }
                Ok(())
            },
        )
    }

    pub fn bugs(&self) -> impl Iterator<Item = &str> {
        let worlds = self.worlds.iter().map(|exhibit| exhibit.bug.as_str());
        worlds.chain(self.cases.iter().map(|exhibit| exhibit.bug.as_str()))
    }
}

fn exhibit(root: &Table<'_>, about: &Table<'_>) -> Result<Exhibit, ScenarioError> {
    let keys = ROOT_KEYS.iter().chain(MUSEUM_KEYS).copied().filter(|key| *key != "expect");
    root.only(&keys.collect::<Vec<_>>())?;
    about.only(WORLD_KEYS)?;
    let above = root.required_table("[unsafe]")?;
    let property: Property = about
        .required_string("property", "property = \"no-lost-write\"")?
        .parse()
        .map_err(|problem| about.problem_with("property", problem))?;
    about.required("within", "within = 4")?;
    let expecting = |mut scenario: Scenario, expectation| {
        scenario.expect = vec![(property, Some(expectation))];
        scenario
    };
    Ok(Exhibit {
        bug: about.required_string("bug", "bug = \"D1\"")?.into(),
        source: about.required_string("source", "source = \"where it was seen\"")?.into(),
        property,
        within: about.bounded("within", 1, MAX_WITHIN)?.unwrap_or_default().into(),
        changes: changes(&above)?,
        safe: expecting(parse::of_root(root, None, None)?, Expectation::Holds),
        broken: expecting(parse::of_root(root, Some(&above), None)?, Expectation::Refuted),
    })
}

fn enumerated(root: &Table<'_>, about: &Table<'_>) -> Result<Enumerated, ScenarioError> {
    root.only(&["format", "title", "note", "exhibit"])?;
    about.only(CASES_KEYS)?;
    parse::check_format(root)?;
    Ok(Enumerated {
        bug: about.required_string("bug", "bug = \"D1\"")?.into(),
        title: parse::title(root)?,
        source: about.required_string("source", "source = \"where it was seen\"")?.into(),
        enumeration: about.required_string("enumeration", "enumeration = \"claim-tail\"")?.into(),
    })
}

fn changes(above: &Table<'_>) -> Result<Vec<(String, String)>, ScenarioError> {
    let decisions = Policy::accepted().map(|(decision, _)| decision);
    let known: Vec<&str> = CLUSTER_KEYS.iter().copied().chain(decisions).collect();
    let mut changes = Vec::new();
    for (key, offset, value) in above.entries() {
        if !known.contains(&key) {
            let problem = names::unknown("setting or decision", key, &known);
            return Err(above.source.problem_at(offset, problem));
        }
        let value = value.get_ref();
        let number = || value.as_integer().map(|number| number.as_str());
        changes.push((key.into(), value.as_str().or_else(number).unwrap_or_default().into()));
    }
    if changes.is_empty() {
        let help = "name the decision that re-creates the bug";
        return Err(above.problem(Problem::new("[unsafe] is empty", help)));
    }
    Ok(changes)
}
