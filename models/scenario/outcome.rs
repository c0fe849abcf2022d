//! What the clients see of a run, in the notation `c0.1 = stored, c1.1 = v1|v3`.

use super::{NodeCondition, Op, Problem, Scenario, Step};
use dynamo_judge::small::Puts;
use dynamo_protocol::names::{nearest, unknown};
use std::collections::BTreeMap;
use std::fmt;

/// How one request ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[doc(hidden)]
#[non_exhaustive]
pub enum Ending {
    Stored,
    /// A get found no value, with or without a tombstone.
    None,
    /// A get returned these values. The flag says whether a tombstone is among the siblings.
    Values(Puts, bool),
    /// The request ended in an error, or without an answer.
    Failed,
}

/// The answers to some requests of a scenario, or to all.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[non_exhaustive]
pub struct ClientOutcome {
    /// By the indexes of the client and of its step.
    #[doc(hidden)]
    pub endings: BTreeMap<(usize, usize), Ending>,
    /// The conditions that the nodes must meet in a state with these answers.
    pub(crate) conditions: Vec<NodeCondition>,
}

impl ClientOutcome {
    /// Parses `c0.1 = stored, c1.1 = v1`. Fails if `scenario` has no such request or value.
    pub fn parse(text: &str, scenario: &Scenario) -> Result<ClientOutcome, Problem> {
        let (mut endings, mut conditions) = (BTreeMap::new(), Vec::new());
        for part in text.split(',').map(str::trim) {
            if let Ok(condition) = part.parse() {
                conditions.push(condition);
                continue;
            }
            let Some((name, answer)) = part.split_once('=').map(|it| (it.0.trim(), it.1.trim()))
            else {
                let names = Vec::from_iter(NodeCondition::ALL.iter().map(|it| it.name()));
                if nearest(part, &names).is_some() {
                    return Err(unknown("condition", part, &names));
                }
                let help = "write `c0.1 = stored, c0.2 = v1`, with quotes around the whole outcome";
                return Err(Problem::new(
                    format!("`{part}` is not a request with its answer"),
                    help,
                ));
            };
            let (client, index) = request(name, scenario)?;
            let ending = ending(answer, (name, &scenario.clients[client][index]), scenario)?;
            if endings.insert((client, index), ending).is_some() {
                return Err(Problem::new(
                    format!("{name} has two answers"),
                    "for \"or\", write two lines",
                ));
            }
        }
        Ok(ClientOutcome { endings, conditions })
    }

    /// Whether this outcome has all answers of `part`. Conditions such as `split` are not compared.
    pub fn includes(&self, part: &ClientOutcome) -> bool {
        part.endings.iter().all(|(request, ending)| self.endings.get(request) == Some(ending))
    }
}

fn name((client, index): (usize, usize)) -> String {
    format!("c{client}.{}", index + 1)
}

fn request(wanted: &str, scenario: &Scenario) -> Result<(usize, usize), Problem> {
    let scripts = scenario.clients.iter().enumerate();
    let all =
        scripts.flat_map(|(client, steps)| (0..steps.len()).map(move |index| (client, index)));
    all.clone().find(|it| name(*it) == wanted).ok_or_else(|| {
        let help = format!("it has {}", Vec::from_iter(all.map(name)).join(", "));
        Problem::new(format!("the scenario has no request `{wanted}`"), help)
    })
}

fn ending(text: &str, (name, step): (&str, &Step), scenario: &Scenario) -> Result<Ending, Problem> {
    let wrong = |help: &str| {
        Problem::new(format!("{name} is `{step}`, which cannot end in `{text}`"), help)
    };
    match (text, step.is_put()) {
        ("failed", _) => return Ok(Ending::Failed),
        ("stored", true) => return Ok(Ending::Stored),
        (_, true) => return Err(wrong("write `stored` or `failed`")),
        ("none", false) => return Ok(Ending::None),
        (_, false) => {}
    }
    let puts = scenario.puts().into_iter().enumerate().filter(|(_, put)| put.step.key == step.key);
    let known = BTreeMap::from_iter(puts.map(|(index, put)| match put.step.op {
        Op::Delete => ("deleted".to_string(), Puts::default()),
        _ => (format!("v{}", put.value), Puts::one(index)),
    }));
    let Some(siblings): Option<Vec<Puts>> =
        text.split('|').map(|it| known.get(it.trim()).copied()).collect()
    else {
        return Err(wrong(&match Vec::from_iter(known.into_keys()).join(", ").as_str() {
            "" => "write `none` or `failed`, because no client writes this key".into(),
            known => format!("write `none`, `failed`, or siblings joined by `|` out of {known}"),
        }));
    };
    match siblings.iter().copied().fold(Puts::default(), Puts::with) {
        Puts(0) => Err(wrong("write `none` for a get that finds no value")),
        values => Ok(Ending::Values(values, siblings.contains(&Puts::default()))),
    }
}

impl fmt::Display for ClientOutcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let parts = self.endings.iter().map(|(request, it)| format!("{} = {it}", name(*request)));
        let parts = parts.chain(self.conditions.iter().map(NodeCondition::to_string));
        f.write_str(&Vec::from_iter(parts).join(", "))
    }
}

impl fmt::Display for Ending {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            Ending::Stored => f.write_str("stored"),
            Ending::None => f.write_str("none"),
            Ending::Failed => f.write_str("failed"),
            Ending::Values(values, has_tombstone) => {
                f.write_str(&values.to_string().replace(' ', "|"))?;
                f.write_str(if has_tombstone { "|deleted" } else { "" })
            }
        }
    }
}
