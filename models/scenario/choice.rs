//! One changed choice of a scenario, as `--with` and `--why` write it.

use super::spelling::plain;
use super::{Problem, Quorum, Scenario, large};
use dynamo_protocol::names::unknown;
use dynamo_protocol::policy::Policy;
use dynamo_protocol::settings::SETTINGS;
use std::fmt;
use std::str::FromStr;

/// A value for a setting (`r=2`), for a decision of `[policy]` (`store=overwrite`), or for the level or
/// the kind of quorum of one request (`c0.2=all`).
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Choice {
    /// The setting, the decision or the request.
    pub key: String,
    /// Its new value.
    pub value: String,
}

impl Choice {
    /// [`Choice::applied_to`] checks the names.
    pub fn new(key: impl ToString, value: impl ToString) -> Choice {
        Choice { key: key.to_string(), value: value.to_string() }
    }

    /// `scenario` with this choice, and without `reaches`. Fails if no file could say that.
    pub fn applied_to(&self, scenario: &Scenario) -> Result<Scenario, Problem> {
        let (key, value) = (self.key.as_str(), self.value.as_str());
        let mut changed = Scenario { reaches: Vec::new(), ..scenario.clone() };
        if let Some((_, choices)) = Policy::DECISIONS.iter().find(|it| it.0 == key) {
            if !changed.cluster.policy.choose(key, value) {
                return Err(unknown(key, value, choices));
            }
        } else if SETTINGS.iter().any(|it| it.key == key) {
            let settings = scenario.cluster.with(None, |it| (it == key).then(|| value.into()));
            changed.cluster.settings = settings.map_err(|bad| bad.problem)?;
        } else {
            self.set_level(&mut changed)?;
        }
        revalidate(&mut changed)?;
        Ok(changed)
    }

    fn set_level(&self, scenario: &mut Scenario) -> Result<(), Problem> {
        for (client, steps) in scenario.clients.iter_mut().enumerate() {
            for (number, step) in (1..).zip(steps) {
                if self.key != format!("c{client}.{number}") {
                    continue;
                }
                let mut kind = step.quorum.and_then(Quorum::kind);
                let mut level = step.level().unwrap_or_default();
                match self.value.parse() {
                    Ok(other) => kind = Some(other),
                    Err(_) => level.replicas = Some(self.value.parse()?),
                }
                step.quorum = Quorum::of_request(kind, level);
                return Ok(());
            }
        }
        let message = format!("`{}` is not a setting, a decision or a request", self.key);
        Err(Problem::new(message, "write it as in r=2, store=overwrite or c0.1=all"))
    }
}

/// Checks a scenario that was changed after parsing. If it stands for a larger cluster, it may gain nodes.
pub fn revalidate(scenario: &mut Scenario) -> Result<(), Problem> {
    large::refit(scenario)?;
    let parsed = Scenario::parse(&scenario.to_bare_toml(), "");
    parsed.map(drop).map_err(|it| Problem::new(it.message, it.help))
}

impl FromStr for Choice {
    type Err = Problem;

    fn from_str(text: &str) -> Result<Choice, Problem> {
        let wrong = || Problem::new(format!("`{text}` has no value"), "write it as in r=2");
        let (key, value) = text.split_once('=').ok_or_else(wrong)?;
        Ok(Choice::new(plain(key), plain(value)))
    }
}

impl fmt::Display for Choice {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}={}", self.key, self.value)
    }
}
