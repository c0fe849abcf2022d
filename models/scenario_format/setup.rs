//! A scenario's `setup`: a fixed sequence of steps that runs before the search begins, such as
//! `["order 0", "moving"]`.
//! `docs/scenarios.md` lists the steps.

use super::table::Table;
use super::{Kind, MAX_NODES, Problem, ScenarioError};
use dynamo_protocol::membership::Phase;
use std::{fmt, str::FromStr};

/// The maximum number of steps in a setup.
pub(crate) const MAX_SETUP: usize = 32;

/// One step of a scenario's `setup`, such as `crash 1` or `moving`.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum SetupStep {
    /// Takes one action, then delivers the resulting messages.
    Once {
        /// The kind of action.
        kind: Kind,
        /// The client, operator or node that takes the action.
        of: Option<u8>,
        /// The second node of the action, such as the peer of a gossip. `None` matches any node.
        towards: Option<u8>,
        /// The nodes that receive this step's messages late. Messages to them are not delivered
        /// now, and are still in flight when the search begins.
        late: Vec<u8>,
    },
    /// Lets a membership change proceed until all members are in this phase of the change.
    Until(Phase),
}

const PHASES: [(&str, Phase); 3] =
    [("moving", Phase::Moving), ("reading", Phase::Reading), ("settled", Phase::Settled)];

impl fmt::Display for SetupStep {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            SetupStep::Until(phase) => {
                let name = PHASES.iter().find(|(_, named)| named == phase);
                f.write_str(name.map_or("", |(name, _)| name))
            }
            SetupStep::Once { kind, of, towards, late } => {
                write!(f, "{kind}")?;
                of.map_or(Ok(()), |of| write!(f, " {of}"))?;
                towards.map_or(Ok(()), |towards| write!(f, "-{towards}"))?;
                f.write_str(if late.is_empty() { "" } else { " late" })?;
                late.iter().try_for_each(|node| write!(f, " {node}"))
            }
        }
    }
}

impl FromStr for SetupStep {
    type Err = Problem;

    fn from_str(text: &str) -> Result<Self, Problem> {
        if let Some((_, phase)) = PHASES.iter().find(|(name, _)| *name == text) {
            return Ok(SetupStep::Until(*phase));
        }
        let bad = || {
            let help = "write a step such as `call 0`, `crash 2`, `recover 2`, `exchange 0-1` (repair), `order 0` or `moving`";
            Problem::new(format!("step `{text}` of the setup is not understood"), help)
        };

        let letter = match text.split(' ').next() {
            Some("call" | "repeat" | "lose-answer") => 'c',
            Some("order") => 'o',
            _ => 'n',
        };
        let text = Vec::from_iter(text.split(' ').map(|word| usual(word, letter))).join(" ");
        let text = text.as_str();
        let number = |text: &str| text.parse::<u8>().map_err(|_| bad());
        let (action, late) = text.split_once(" late ").unwrap_or((text, ""));
        let (kind, who) = action.split_once(' ').unwrap_or((action, ""));
        let (of, towards) = who.split_once('-').unwrap_or((who, ""));
        let kind = kind.parse().map_err(|_| bad())?;
        let late: Vec<u8> = late.split_whitespace().map(number).collect::<Result<_, _>>()?;
        let is_late = late.iter().all(|node| *node < MAX_NODES) && late.is_sorted_by(|a, b| a < b);
        let number = |text: &str| (!text.is_empty()).then(|| number(text)).transpose();
        let step = SetupStep::Once { kind, of: number(of)?, towards: number(towards)?, late };
        if is_late && step.to_string() == text { Ok(step) } else { Err(bad()) }
    }
}

/// Converts one word of a setup step to its standard spelling. For example, `kill` becomes `crash`,
/// and `c0-n1` becomes `0-1`. `letter` is the prefix to remove from numbers, in addition to `n`.
fn usual(word: &str, letter: char) -> String {
    match word {
        "kill" | "stop" => "crash".into(),
        "restart" | "start" => "recover".into(),
        "repair" => "exchange".into(),
        _ => Vec::from_iter(word.split('-').map(|name| without_letter(name, letter))).join("-"),
    }
}

fn without_letter(name: &str, letter: char) -> &str {
    name.strip_prefix(['n', letter]).filter(|it| it.parse::<u8>().is_ok()).unwrap_or(name)
}

pub(super) fn read(root: &Table<'_>) -> Result<Vec<SetupStep>, ScenarioError> {
    let example = "[\"order 0\", \"moving\"]";
    let setup = root.parsed("setup", "a step of the setup", example, |_, _| Ok(()))?;
    if setup.len() > MAX_SETUP {
        let problem = Problem::new("setup is too long", format!("use at most {MAX_SETUP} steps"));
        return Err(root.problem_with("setup", problem));
    }
    Ok(setup)
}
