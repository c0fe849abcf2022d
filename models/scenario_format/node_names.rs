//! Translates between the model's node numbers and the names that the user knows.
//!
//! The model numbers its nodes from 0. The user knows other numbers if the model keeps only some
//! nodes of a large cluster. Nodes from a real node's configuration file can have any names.

use super::after::{Task, written};
use super::spelling::plain;
use super::table::Source;
use super::{Down, PastWrite, Problem, Scenario, ScenarioError, kept_nodes};
use dynamo_protocol::names::unknown;
use dynamo_protocol::words::listed;
use std::collections::{BTreeMap, BTreeSet};
use toml::de::{DeTable, DeValue};

/// Translates the model's node numbers back to the user's.
///
/// The protocol's types print a node as `n` and a number. A node that is called `n7` therefore gets
/// the number 7. A node with another name gets a number whose printed form occurs in no name, zone
/// or key. [`NodeNumbers::named`] can then replace that form in a finished text.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NodeNumbers {
    /// The user's number for each node of the model.
    numbers: Vec<u64>,
    /// For each node whose name is not `n` and its number, that printed form and the name.
    names: BTreeMap<String, String>,
    /// Whether the nodes are those of a real cluster.
    is_real: bool,
}

impl NodeNumbers {
    /// Builds the translation for `scenario`.
    pub fn of(scenario: &Scenario) -> NodeNumbers {
        let mut numbers = kept_nodes::kept_indexes(scenario);
        let (names, zones) = (&scenario.placement.ring.names, &scenario.placement.zones);
        let texts = names.iter().chain(zones).map(String::as_str).chain(scenario.keys());
        let words = texts.flat_map(|text| text.split(is_gap));
        let mut taken = BTreeSet::from_iter(words.filter_map(number_in));
        let mut others = BTreeMap::new();
        for (number, name) in numbers.iter_mut().zip(names) {
            if let Some(own) = number_in(name) {
                *number = own;
                continue;
            }
            while !taken.insert(*number) {
                *number += 1;
            }
            others.insert(format!("n{number}"), name.clone());
        }
        NodeNumbers { numbers, names: others, is_real: scenario.placement.is_real() }
    }

    /// The user's number for `node` of the model.
    pub fn number(&self, node: u64) -> u64 {
        self.numbers.get(node as usize).copied().unwrap_or(node)
    }

    /// The user's name for `node` of the model.
    pub fn name(&self, node: u64) -> String {
        self.named(&format!("n{}", self.number(node)))
    }

    /// Replaces the user's numbers in `text`, such as `n2`, by the names of the nodes. Applying it
    /// twice gives the same result as once.
    pub fn named(&self, text: &str) -> String {
        self.labelled(text, &BTreeMap::new())
    }

    /// Like [`NodeNumbers::named`], and also replaces each word that is a key of `labels`.
    pub fn labelled(&self, text: &str, labels: &BTreeMap<String, String>) -> String {
        let mut labelled = String::with_capacity(text.len());
        for piece in text.split_inclusive(is_gap) {
            let word = piece.trim_end_matches(is_gap);
            labelled += labels.get(word).or(self.names.get(word)).map_or(word, String::as_str);
            labelled += &piece[word.len()..];
        }
        labelled
    }

    /// Formats the nodes that are `down`, with the user's names.
    pub fn down(&self, down: Down) -> String {
        if down.is_none() || down.unnamed() > 0 {
            return down.to_string();
        }
        listed(down.nodes().map(|node| self.name(node)), " and ")
    }

    /// Formats a write of `[past]` as in a scenario file, with the user's names.
    pub fn past(&self, write: &PastWrite) -> String {
        let mut text = String::new();
        for piece in write.to_string().split_inclusive(is_gap) {
            let word = piece.trim_end_matches(is_gap);
            match word.parse() {
                Ok(node) if self.is_real => text += &(self.name(node) + &piece[word.len()..]),
                _ => text += piece,
            }
        }
        text
    }

    /// Formats a request or an operator's command as in a scenario file, with the user's names. In
    /// a scenario without `[ring]`, the node after the `@` is `prefix` and its number.
    pub fn task(&self, scenario: &Scenario, task: Task, prefix: &str) -> String {
        let is_real = self.is_real;
        let node = |word: &str| match word.parse() {
            Ok(node) if is_real => self.name(node),
            Ok(node) => format!("{prefix}{}", self.number(node)),
            Err(_) => word.to_owned(),
        };
        let (mut words, mut names_nodes) = (Vec::new(), false);
        for word in written(scenario, task).split(' ') {
            let (head, contact) = word.split_once('@').unzip();
            let head = head.unwrap_or(word);
            if head.parse::<u8>().is_err() {
                names_nodes = is_real && matches!(task, Task::Command(..)) && head != "replication";
            }
            let head = if names_nodes { node(head) } else { head.to_owned() };
            words.push(contact.map_or(head.clone(), |contact| format!("{head}@{}", node(contact))));
        }
        words.join(" ")
    }
}

fn is_gap(letter: char) -> bool {
    !letter.is_alphanumeric()
}

/// Returns 7 for `n7`, and `None` for a word of any other form, such as `n07` or `east`.
fn number_in(word: &str) -> Option<u64> {
    word.strip_prefix('n')?.parse().ok().filter(|number| format!("n{number}") == word)
}

/// Returns the number of the node that `word` names, or `None` if it names no node. A name may be
/// spelled in another case, unless several names then match.
///
/// If some node has a name such as `n2`, every word of that form must be a name. Otherwise `n0`
/// would silently mean the first node, whatever that is called.
pub(super) fn node_called(names: &[String], word: &str) -> Result<Option<usize>, Problem> {
    let spelled = plain(word);
    let alike = Vec::from_iter((0..names.len()).filter(|node| plain(&names[*node]) == spelled));
    let exact = names.iter().position(|name| name == word);
    if let Some(node) = exact.or((alike.len() == 1).then(|| alike[0])) {
        return Ok(Some(node));
    }
    let looks_numbered = |name: &String| number_in(&plain(name)).is_some();
    if number_in(&spelled).is_some() && names.iter().any(looks_numbered) {
        return Err(unknown("node", word, &Vec::from_iter(names.iter().map(String::as_str))));
    }
    Ok(None)
}

/// Replaces the `names` of nodes by their numbers, in all steps, commands and past writes below
/// `table`. The keys of `table` must have their standard spelling.
pub(super) fn resolve(
    source: Source<'_>,
    table: &mut DeTable<'_>,
    names: &[String],
) -> Result<(), ScenarioError> {
    for (key, value) in table.iter_mut() {
        resolve_value(source, key.get_ref(), value, names)?;
    }
    Ok(())
}

fn resolve_value(
    source: Source<'_>,
    key: &str,
    value: &mut toml::Spanned<DeValue<'_>>,
    names: &[String],
) -> Result<(), ScenarioError> {
    let offset = value.span().start;
    match value.get_mut() {
        DeValue::Table(table) => resolve(source, table, names)?,
        DeValue::Array(items) => {
            for item in items.iter_mut() {
                resolve_value(source, key, item, names)?;
            }
        }
        DeValue::String(text)
            if matches!(key, "steps" | "setup" | "operators" | "gossips" | "writes") =>
        {
            let numbered = with_numbers(key, text, names);
            *text = numbered.map_err(|problem| source.problem_at(offset, problem))?.into();
        }
        _ => {}
    }
    Ok(())
}

/// Replaces the names of nodes in `text`, which is an item of the list `key`.
fn with_numbers(key: &str, text: &str, names: &[String]) -> Result<String, Problem> {
    let mut words = Vec::new();
    let mut names_nodes = key == "gossips";
    for (index, word) in text.split_whitespace().enumerate() {
        let (head, contact) = word.split_once('@').unzip();
        let head = head.unwrap_or(word);
        let mut numbered = if names_nodes { nodes_in(head, names)? } else { head.to_owned() };
        if let Some(contact) = contact {
            numbered += &format!("@{}", nodes_in(contact, names)?);
        }
        words.push(numbered);
        // Keys, values and requests may look like the names of nodes, so they must stay as they are.
        names_nodes = match (key, plain(head).as_str()) {
            ("steps", _) | (_, "after") => false,
            ("setup", "call" | "repeat" | "lose-answer" | "order") if index == 0 => false,
            ("setup", "late") | ("writes", "on" | "hint") => true,
            ("setup" | "operators", _) if index == 0 => true,
            _ => names_nodes,
        };
    }
    Ok(words.join(" "))
}

/// Replaces the name of a node, or both names of a pair such as `east-west`, by numbers. A bare
/// number and an unknown word stay as they are.
fn nodes_in(word: &str, names: &[String]) -> Result<String, Problem> {
    let node = |word: &str| match word.parse::<usize>() {
        Ok(number) => Ok(Some(number)),
        Err(_) => node_called(names, word),
    };
    if let Some(node) = node(word)? {
        return Ok(node.to_string());
    }
    let mut problem = None;
    for (dash, _) in word.match_indices('-') {
        match (node(&word[..dash]), node(&word[dash + 1..])) {
            (Ok(Some(from)), Ok(Some(to))) => return Ok(format!("{from}-{to}")),
            (Err(unknown), _) | (_, Err(unknown)) => problem = Some(unknown),
            _ => {}
        }
    }
    problem.map_or(Ok(word.to_owned()), Err)
}
