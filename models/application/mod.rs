//! Checks your own code against a [`Store`], in every order and under faults. `docs/applications.md` is the manual.
//!
//! ```
//! use dynamo_models::application::{Application, Failed, Store};
//! use dynamo_models::check::Status;
//!
//! fn claim(store: &mut dyn Store, me: &str) -> Result<bool, Failed> {
//!     let is_free = store.get("name")?.is_empty();
//!     if is_free {
//!         store.put("name", me)?;
//!     }
//!     Ok(is_free)
//! }
//!
//! let report = Application::on("cluster = { nodes = 2, n = 2, r = 2, w = 2 }")?
//!     .client(|store| claim(store, "a"))
//!     .client(|store| claim(store, "b"))
//!     .always("one winner", |won| won != [Ok(true), Ok(true)])
//!     .run()?;
//! assert_eq!(report.finding("one winner").map(|it| it.status), Some(Status::Refuted));
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! Nodes never look into a value (`tests/own_code/values.rs` tests that). So each run of an application
//! is a run of fixed scripts, in which `v1`, `v2` and so on stand for its values.
//!
//! | file | job |
//! |---|---|
//! | `program.rs` | runs the user's code on given replies |
//! | `endings.rs` | lists each way in which the clients could end, if a get might return any earlier puts |
//! | `scripts.rs` | turns one ending into a scenario and a line of `[outcomes]`, and a run back into replies |
//! | `search.rs` | asks `Check` which of the endings that matter are real |
//! | `verdicts.rs` | chooses the bounds, and derives the verdicts |

mod endings;
mod program;
mod scripts;
mod search;
mod verdicts;

pub use dynamo_protocol::application::{Failed, Store};

use crate::check::{CheckError, Report};
use crate::scenario::{MAX_CLIENTS, ScenarioError};
use crate::search::{Limits, Progress};
use program::Closures;
use scripts::Setting;
use std::fmt::Debug;

/// The name of the finding that reports a panic in a client or in a condition.
pub const NO_PANIC: &str = "no panic";

/// A builder that checks some clients, each a function of a [`Store`] that returns a `T`.
///
/// The check runs each client many times, and stops it at a request by unwinding. So a client must be
/// deterministic, and have no effect outside its store.
#[must_use]
#[non_exhaustive]
pub struct Application<'a, T> {
    closures: Closures<'a, T>,
    plan: Plan<'a>,
}

/// All of an application that does not depend on the type of its results.
struct Plan<'a> {
    setting: Setting,
    /// The name of each condition, and whether one run that meets it is enough.
    conditions: Vec<(&'static str, bool)>,
    max_failures: Option<usize>,
    limits: Limits,
    progress: Box<dyn FnMut(&Progress) -> bool + 'a>,
}

/// Why an application could not be checked.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum ApplicationError {
    /// The text of the cluster and its faults is wrong.
    #[error(transparent)]
    Scenario(#[from] ScenarioError),
    /// A check could not run.
    #[error(transparent)]
    Check(#[from] CheckError),
    /// The code did two different things after the same answers.
    #[error("{0}: pass clocks, random numbers and other state into the code as arguments")]
    NotDeterministic(String),
    /// The clients or the conditions are beyond what the checker takes.
    #[error("{0}")]
    Unsupported(String),
}

impl<'a, T: Debug + PartialEq> Application<'a, T> {
    /// An application without clients. `cluster` is the text of a scenario with `[cluster]`, and perhaps
    /// with `[faults]`, `[membership]` and `[search]`. It needs no `format`.
    ///
    /// # Errors
    /// If the text is not such a scenario, or has clients or questions of its own.
    pub fn on(cluster: &str) -> Result<Self, ApplicationError> {
        let plan = Plan {
            setting: Setting::parse(cluster)?,
            conditions: Vec::new(),
            max_failures: None,
            limits: Limits::default(),
            progress: Box::new(|_| true),
        };
        Ok(Application { closures: Closures { clients: Vec::new(), conditions: Vec::new() }, plan })
    }

    /// Adds a client that races with the one before it. There can be four, with up to eight requests each.
    pub fn client(mut self, code: impl Fn(&mut dyn Store) -> T + 'a) -> Self {
        let stages = &mut self.plan.setting.stages;
        stages.push(stages.last().copied().unwrap_or(0));
        self.closures.clients.push(Box::new(code));
        self
    }

    /// Adds a client that starts when all earlier ones have returned.
    pub fn then(mut self, code: impl Fn(&mut dyn Store) -> T + 'a) -> Self {
        let stages = &mut self.plan.setting.stages;
        stages.push(stages.last().map_or(0, |stage| stage + 1));
        self.closures.clients.push(Box::new(code));
        self
    }

    /// Adds a condition that must be true of the clients' results in every run. The results are in the
    /// order in which the clients were added.
    pub fn always(mut self, name: &'static str, condition: impl Fn(&[T]) -> bool + 'a) -> Self {
        self.plan.conditions.push((name, false));
        self.closures.conditions.push((Box::new(condition), false));
        self
    }

    /// Adds a condition that must be true of the results in some run.
    pub fn sometimes(mut self, name: &'static str, condition: impl Fn(&[T]) -> bool + 'a) -> Self {
        self.plan.conditions.push((name, true));
        self.closures.conditions.push((Box::new(condition), true));
        self
    }

    /// Checks only the runs with at most this many failed requests in all. A client that retries for ever
    /// needs such a bound. Without it, the check chooses one, and is then at best inconclusive.
    pub fn max_failures(mut self, failures: usize) -> Self {
        self.plan.max_failures = Some(failures);
        self
    }

    /// Limits the time and the memory of the whole check, and the states of each question in it.
    pub fn limits(mut self, limits: Limits) -> Self {
        self.plan.limits = limits;
        self
    }

    /// Calls `progress` from time to time. The check stops if it returns false.
    pub fn progress(mut self, progress: impl FnMut(&Progress) -> bool + 'a) -> Self {
        self.plan.progress = Box::new(progress);
        self
    }

    /// Runs the check. The report has a finding for each condition, and one named [`NO_PANIC`] if some
    /// answers make the code panic.
    ///
    /// # Errors
    /// See [`ApplicationError`]. A refuted condition is not an error.
    pub fn run(self) -> Result<Report, ApplicationError> {
        self.plan.refuse_unsupported()?;
        verdicts::check(self.plan, &self.closures)
    }
}

impl Plan<'_> {
    fn refuse_unsupported(&self) -> Result<(), ApplicationError> {
        let clients = self.setting.stages.len();
        if !(1..=MAX_CLIENTS).contains(&clients) {
            let why = format!("the application has {clients} clients: give it 1 to {MAX_CLIENTS}");
            return Err(ApplicationError::Unsupported(why));
        }
        let mut names = vec![NO_PANIC];
        for (name, _) in &self.conditions {
            if names.contains(name) {
                let why = format!("the name `{name}` is taken: rename that condition");
                return Err(ApplicationError::Unsupported(why));
            }
            names.push(name);
        }
        Ok(())
    }
}
