//! Checks your own code, written against a [`Store`], in every order of events and under faults.
//! `docs/applications.md` is the manual.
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
//! Nodes never inspect a value (`tests/own_code/values.rs` tests that). So each run of an
//! application is also a run of a scenario with fixed client scripts, in which `v1`, `v2` and so on
//! stand for the application's values. The requests and answers of one run are its *ending*.
//!
//! | file | job |
//! |---|---|
//! | `program.rs` | runs the user's code on given replies |
//! | `points.rs` | presents that code to the ideal store (`ideal_store/`) |
//! | `logs.rs` | the requests and answers of one run |
//! | `endings.rs` | lists each way in which the clients could end on that store |
//! | `ideal.rs` | runs an application on that store alone, for comparisons with the nodes |
//! | `scripts.rs` | turns one ending into a scenario and a line of `[outcomes]`, and a run back into replies |
//! | `reenact.rs` | repeats a run of the ideal store on the shipped nodes |
//! | `requests.rs` | describes a run by its requests |
//! | `search.rs` | asks `Check` which of the listed endings can really happen in the cluster |
//! | `gather.rs` | chooses the searches and their bounds |
//! | `verdicts.rs` | derives the verdicts |

mod endings;
mod gather;
mod ideal;
mod logs;
mod points;
mod program;
mod reenact;
mod requests;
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
/// deterministic, and must share no state with another client or with a condition.
#[must_use]
#[non_exhaustive]
pub struct Application<'a, T> {
    closures: Closures<'a, T>,
    plan: Plan<'a>,
}

/// The parts of an `Application` that do not depend on the result type `T`.
struct Plan<'a> {
    setting: Setting,
    /// For each condition, its name and its kind: true for `sometimes`, false for `always`.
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
    /// The checker cannot handle these clients or conditions, for example because there are too
    /// many clients.
    #[error("{0}")]
    Unsupported(String),
}

impl<'a, T: Debug + PartialEq> Application<'a, T> {
    /// Creates an application without clients. `cluster` is the text of a scenario with
    /// `[cluster]`, and optionally `[faults]`, `[membership]` and `[search]`. The key `format` may
    /// be omitted.
    ///
    /// # Errors
    /// Fails if the text is not a valid scenario, or if it has its own clients, properties or
    /// outcomes.
    pub fn on(cluster: &str) -> Result<Self, ApplicationError> {
        let plan = Plan {
            setting: Setting::parse(cluster)?,
            conditions: Vec::new(),
            max_failures: None,
            limits: Limits::default(),
            progress: Box::new(|_| true),
        };
        let (clients, conditions, results) = Default::default();
        Ok(Application { closures: Closures { clients, conditions, results }, plan })
    }

    /// Adds a client that runs concurrently with the client that was added before it.
    ///
    /// There can be at most four clients, and a "holds" covers at most eight requests of each.
    /// These limits do not apply if the cluster is proved to satisfy `regular`
    /// (`docs/applications.md`).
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

    /// Checks only the runs in which at most `failures` requests fail, over all clients. A client
    /// that retries for ever needs such a bound. If you set none for such a client, the check
    /// chooses a bound itself. It can then refute a condition, but cannot report that it holds.
    pub fn max_failures(mut self, failures: usize) -> Self {
        self.plan.max_failures = Some(failures);
        self
    }

    /// Sets the limits. Those on time and memory apply to the whole check. The limit on states
    /// applies separately to each scenario that the check searches.
    pub fn limits(mut self, limits: Limits) -> Self {
        self.plan.limits = limits;
        self
    }

    /// Calls `progress` from time to time. The check stops if it returns false.
    pub fn progress(mut self, progress: impl FnMut(&Progress) -> bool + 'a) -> Self {
        self.plan.progress = Box::new(progress);
        self
    }

    /// Runs the check. The report has a finding for each condition. It also has a finding named
    /// [`NO_PANIC`] if some answers of the store could make your code panic.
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
        if clients == 0 {
            let why = "the application has 0 clients: add one with `client`";
            return Err(ApplicationError::Unsupported(why.into()));
        }
        if clients > MAX_CLIENTS && !gather::is_ideal(&self.setting.scenario) {
            let why = format!(
                "the application has {clients} clients: give it at most {MAX_CLIENTS}, or strict quorums with R + W > N"
            );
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
