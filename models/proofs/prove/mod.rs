//! Proves the theorems of a model by induction, with an SMT solver.

mod counterexample;
mod counting;
mod heirs;
#[cfg(test)]
mod mechanisms;
mod obligations;
mod solver;
#[cfg(test)]
mod tests;

pub use obligations::Obligation;
pub use solver::{Solver, SolverError};

use crate::ivy::{Claim, Model};
use serde::Serialize;
use solver::Answer;
use std::sync::Mutex;
use std::time::Duration;

/// Counterexamples are computed for at most this many failed claims, because each counterexample
/// needs about twenty calls of the solver.
const MAX_COUNTEREXAMPLES: usize = 3;

/// The result of trying to prove a model's theorems with an SMT solver.
#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct Proof {
    /// The solver's name.
    pub solver: &'static str,
    /// The solver's version.
    pub version: String,
    /// The number of proof obligations, each of which is one question to the solver.
    pub obligations: usize,
    /// The time that the proof took.
    pub seconds: f64,
    /// The theorems, in the model's order.
    pub theorems: Vec<Theorem>,
    /// The unproved assumptions of the theorems: the `assume` clauses of actions, and the axioms
    /// that were not checked.
    pub assumptions: Vec<Statement>,
    /// The axioms about quorums, which were evaluated for every N up to 9 and every R and W.
    pub checked_axioms: Vec<Statement>,
    /// The proof obligations (claims sent to the solver) that are not proved. An entry named
    /// `ACTION.satisfiable` says that the assumptions of that action are, or may be, contradictory.
    pub failures: Vec<Failure>,
}

/// The name and the description of one part of the model, such as a theorem or an axiom.
#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct Statement {
    /// The name of the theorem, axiom or other part in the model.
    pub name: String,
    /// The description, copied from the comment above that part in the model's source.
    pub sentence: String,
}

/// A theorem and its outcome.
#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct Theorem {
    /// The theorem.
    #[serde(flatten)]
    pub statement: Statement,
    /// Whether the theorem is proved. The proof of a theorem relies on all invariants and checked
    /// axioms. This field is therefore the worst of their outcomes and the theorem's own outcome.
    pub outcome: ProofResult,
}

/// The result of a proof obligation. The variants are ordered from best to worst.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum ProofResult {
    /// The solver has proved the obligation.
    Proved,
    /// The solver ran out of time, or was stopped.
    Inconclusive,
    /// The solver has found a counterexample to induction: a state that satisfies the invariants,
    /// but leads to a violation. If that state is reachable, the model is wrong. Otherwise the
    /// proof needs another invariant. Contradictory assumptions also have this outcome.
    Failed,
}

/// A proof obligation (a claim sent to the solver) that is not proved.
#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct Failure {
    /// The name of the obligation, and a description of the claim that was not proved.
    #[serde(flatten)]
    pub statement: Statement,
    /// Whether the obligation failed or was inconclusive. It is never [`ProofResult::Proved`].
    pub outcome: ProofResult,
    /// The lines of a smallest counterexample. Only the first three failures have one.
    pub counterexample: Vec<String>,
}

impl Proof {
    /// Whether every obligation is proved.
    pub fn is_complete(&self) -> bool {
        self.failures.is_empty()
    }

    /// Combines this proof with the proof of another model by the same solver. An assumption that
    /// both models make is listed only once.
    #[must_use]
    pub fn and(mut self, mut other: Proof) -> Proof {
        let is_same = |a: &Statement, b: &Statement| a.name == b.name && a.sentence == b.sentence;
        other.assumptions.retain(|new| !self.assumptions.iter().any(|old| is_same(old, new)));
        self.obligations += other.obligations;
        self.seconds += other.seconds;
        self.theorems.extend(other.theorems);
        self.assumptions.extend(other.assumptions);
        self.checked_axioms.extend(other.checked_axioms);
        self.failures.extend(other.failures);
        self
    }
}

impl Model {
    /// Sends all proof obligations to the solver, in parallel on all processors. `limit` is the
    /// time limit for each obligation. `goes_on` is called before each query; once it returns
    /// `false`, the remaining obligations are inconclusive.
    pub fn prove(
        &self,
        solver: Solver,
        limit: Duration,
        goes_on: &(dyn Fn() -> bool + Sync),
    ) -> Result<Proof, SolverError> {
        #[allow(clippy::disallowed_types)]
        // `std::time::Instant` does not work in a browser. It is safe here because this code starts
        // a solver process, and so never runs in a browser.
        let start = std::time::Instant::now();
        let (version, obligations) = (solver.version()?, self.obligations());
        let ask = |script: String| match goes_on().then(|| solver.ask(&script, limit)) {
            Some(Ok(answer)) => Ok(answer),
            // Report an error only if the proof was not interrupted. Ctrl-C also kills the solver's
            // process, which looks like an error.
            Some(Err(error)) if goes_on() => Err(error),
            _ => Ok(Answer::Unknown),
        };
        let contradiction = self.contradiction(ask)?;
        let outcomes = in_parallel(&obligations, |obligation| {
            ask(obligation.script()).map(|answer| match answer {
                Answer::Unsatisfiable => ProofResult::Proved,
                Answer::Satisfiable(_) => ProofResult::Failed,
                Answer::Unknown => ProofResult::Inconclusive,
            })
        });
        let outcomes = outcomes.into_iter().collect::<Result<Vec<_>, _>>()?;
        let axioms = self.axioms.iter().filter(|axiom| !heirs::is_lemma(self, axiom));
        let (counted, trusted): (Vec<_>, Vec<_>) =
            axioms.partition(|axiom| counting::is_about_quorums(self, axiom));
        let mut failures: Vec<_> = counted.iter().filter_map(|it| self.miscounted(it)).collect();
        failures.extend(contradiction);
        let (mut theorems, mut lemmas) = (Vec::new(), failures.iter().map(|it| it.outcome).max());
        for (obligation, &outcome) in obligations.iter().zip(&outcomes) {
            let sentence =
                obligation.invariant.map_or(&obligation.action.sentence, |it| &it.sentence);
            let statement = Statement { name: obligation.name(), sentence: sentence.clone() };
            match obligation.invariant {
                Some(_) => lemmas = lemmas.max(Some(outcome)),
                None => theorems.push(Theorem { statement: statement.clone(), outcome }),
            }
            if outcome != ProofResult::Proved {
                let shown = failures.iter().filter(|it| it.outcome == ProofResult::Failed).count();
                let counterexample =
                    if outcome == ProofResult::Failed && shown < MAX_COUNTEREXAMPLES {
                        obligation.counterexample(solver, limit).unwrap_or_default()
                    } else {
                        Vec::new()
                    };
                failures.push(Failure { statement, outcome, counterexample });
            }
        }
        for theorem in &mut theorems {
            theorem.outcome = theorem.outcome.max(lemmas.unwrap_or(ProofResult::Proved));
        }
        let guards = self.actions.iter().chain([&self.init]).flat_map(|action| &action.guards);
        let assumed = guards.filter(|guard| guard.is_assumed).map(|guard| &guard.claim);
        Ok(Proof {
            solver: solver.name(),
            version,
            obligations: obligations.len(),
            seconds: start.elapsed().as_secs_f64(),
            theorems,
            assumptions: assumed.chain(trusted).map(statement).collect(),
            checked_axioms: counted.into_iter().map(statement).collect(),
            failures,
        })
    }

    /// Checks that the model's assumptions are consistent, because a contradiction would prove any
    /// theorem. It tests `init`, each theorem and each action. Returns a
    /// failure for the first one whose guards the solver cannot satisfy together with the axioms.
    fn contradiction(
        &self,
        ask: impl Fn(String) -> Result<Answer, SolverError>,
    ) -> Result<Option<Failure>, SolverError> {
        let actions = self.actions.iter().map(|action| (action.name.as_str(), action));
        for (name, action) in std::iter::once(("init", &self.init)).chain(actions) {
            let outcome = match ask(self.consistency(action))? {
                Answer::Satisfiable(_) => continue,
                Answer::Unsatisfiable => ProofResult::Failed,
                Answer::Unknown => ProofResult::Inconclusive,
            };
            let sentence = format!(
                "The axioms and the guards of `{name}` must not contradict each other, because a \
                 contradiction proves anything."
            );
            let statement =
                Statement { name: format!("{}{name}.satisfiable", self.prefix), sentence };
            return Ok(Some(Failure { statement, outcome, counterexample: Vec::new() }));
        }
        Ok(None)
    }

    fn miscounted(&self, axiom: &Claim) -> Option<Failure> {
        let [n, r, w] = counting::refutation(self, axiom)?;
        let counterexample = vec![format!("the axiom is false for N={n} R={r} W={w}")];
        Some(Failure { statement: statement(axiom), outcome: ProofResult::Failed, counterexample })
    }
}

fn statement(claim: &Claim) -> Statement {
    Statement { name: claim.name.clone(), sentence: claim.sentence.clone() }
}

/// A parallel map. The results are in the order of the items.
fn in_parallel<T: Sync, R: Send>(items: &[T], work: impl Fn(&T) -> R + Sync) -> Vec<R> {
    let open = Mutex::new(items.iter().enumerate());
    let next = || open.lock().ok()?.next();
    let mut results = std::thread::scope(|scope| {
        let worker = || Vec::from_iter(std::iter::from_fn(next).map(|(at, item)| (at, work(item))));
        let threads = std::thread::available_parallelism().map_or(1, usize::from);
        let workers = Vec::from_iter((0..threads).map(|_| scope.spawn(worker)));
        let joined = workers.into_iter().map(|worker| worker.join());
        Vec::from_iter(
            joined.flat_map(|it| it.unwrap_or_else(|panic| std::panic::resume_unwind(panic))),
        )
    });
    results.sort_by_key(|(index, _)| *index);
    results.into_iter().map(|(_, result)| result).collect()
}
