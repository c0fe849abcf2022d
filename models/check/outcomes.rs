//! Decides the lines of `[outcomes]`, and lists all outcomes. Each question is one check with the usual
//! searches (`Scenario::seeking`), so a "never" has the bounds and gaps of a "holds".

use super::passes::{Early, in_stages};
use super::storage::Storage;
use super::{CheckError, Finding, Method, Options, Outcome, Report, Status, Verdict};
use crate::clock::Instant;
use crate::cluster_model::hashed::fingerprint;
use crate::cluster_model::{Action, Bound, Bounded, ClusterModel, Variant};
use crate::scenario::{ClientOutcome, OutcomeClaim, Property, Scenario, Sought};
use crate::search::{Limits, Marks, Progress, Space as _};
use crate::trace::Trace;
use std::collections::BTreeSet;

/// The property that a sought run refutes.
pub(super) const SOUGHT: Property = Property::Linearizable;

/// Random runs find most outcomes, and each of them saves a check.
const WALKS: usize = 1_000;
const WALK_STEPS: usize = 200;

/// The verdict on one line of `[outcomes]`.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct OutcomeVerdict {
    /// The line.
    pub claim: &'static OutcomeClaim,
    /// [`Status::Reached`] with a run, [`Status::Unreachable`] or [`Status::Inconclusive`].
    pub finding: Finding,
    /// The searches that gave the verdict.
    pub search: OutcomeSearch,
}

/// All that the clients of a scenario can see.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct OutcomeList {
    /// Each of these happens in some run, and has the answers to all requests.
    pub outcomes: BTreeSet<ClientOutcome>,
    /// False if a limit stopped the search for a further outcome.
    pub is_complete: bool,
    /// That search.
    pub search: OutcomeSearch,
}

/// How far the search for an outcome came.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct OutcomeSearch {
    /// Its bounds, gaps and statistics apply. Its one verdict has a borrowed name.
    #[doc(hidden)]
    pub report: Report,
}

impl OutcomeSearch {
    /// Like [`Report::method`].
    pub fn method(&self) -> Option<Method> {
        self.report.method(SOUGHT)
    }

    /// Like [`Report::cleared`].
    pub fn cleared(&self) -> Vec<super::Cleared> {
        self.report.cleared(SOUGHT)
    }
}

impl OutcomeVerdict {
    /// `possible`, `never` or `inconclusive`.
    pub fn name(&self) -> &'static str {
        match self.finding.status {
            Status::Reached => "possible",
            Status::Unreachable => "never",
            _ => "inconclusive",
        }
    }

    /// Whether the verdict is the expected one.
    pub fn outcome(&self) -> Outcome {
        match self.finding.status {
            Status::Inconclusive => Outcome::Inconclusive,
            _ if self.name() == self.claim.expected() => Outcome::AsExpected,
            _ => Outcome::Different,
        }
    }
}

pub(super) struct Seeker<'a> {
    pub(super) scenario: &'a Scenario,
    pub(super) variant: &'a Variant,
    pub(super) options: &'a Options,
    pub(super) progress: &'a mut dyn FnMut(&Progress) -> bool,
    pub(super) began: Instant,
}

impl Seeker<'_> {
    /// The lines share the time with each other, and with the scenario's properties.
    pub(super) fn verdicts(mut self) -> Result<Vec<OutcomeVerdict>, CheckError> {
        let (scenario, claims) = (self.scenario, self.scenario.outcomes());
        let verdict = |(index, claim): (usize, &'static OutcomeClaim)| {
            let shares = claims.len() - index + usize::from(!scenario.expect.is_empty());
            let seeking = scenario.clone().seeking(Sought::Line(index));
            let (search, status, trace) = self.search(&seeking, shares as u32)?;
            Ok(OutcomeVerdict {
                claim,
                finding: Finding { name: &claim.name, status, trace },
                search,
            })
        };
        claims.iter().enumerate().map(verdict).collect()
    }

    /// Asks for an outcome that is not in the list, until there is none.
    pub(super) fn list(mut self) -> Result<OutcomeList, CheckError> {
        let (mut outcomes, mut listing) = (self.sample()?, self.scenario.clone());
        loop {
            listing.set_outcomes(outcomes.iter().map(|it| (it.clone(), true)));
            match self.search(&listing.clone().seeking(Sought::Unlisted), 1)? {
                (_, _, Some(run)) => assert!(outcomes.insert(run.outcome()), "it is unlisted"),
                (search, status, None) => {
                    return Ok(OutcomeList {
                        outcomes,
                        is_complete: status == Status::Unreachable,
                        search,
                    });
                }
            }
        }
    }

    /// The outcomes of some random runs.
    fn sample(&self) -> Result<BTreeSet<ClientOutcome>, CheckError> {
        let seeking = self.scenario.clone().seeking(Sought::Unlisted);
        let model = ClusterModel::varied(&seeking, self.variant.clone())?.with_history();
        let whole = model.packed();
        let walk = |seed: usize| {
            let delays = self.scenario.delays().unwrap_or(seed as u8 % 32);
            let space = Bounded::new(&whole, Bound::Delays(delays));
            let mut at = space.initial();
            for step in 0..WALK_STEPS {
                let weight = |it: &_| if space.is_fault(it) { 1 } else { 4 };
                let next = dynamo_engine::weighted(
                    &space.actions(&at),
                    weight,
                    fingerprint(&(seed, step)),
                );
                let Some(next) = next else { break };
                at = space.step(&at, &next, &mut Marks::default());
            }
            model.outcome(&whole.unpack(&at.state))
        };
        let limits = Limits { states: None, ..self.options.limits };
        let goes_on =
            |_: &usize| limits.met(&Progress::default(), 0, 2 * self.began.elapsed()).is_none();
        let seeds = (0..WALKS).filter(|_| self.options.reductions.is_on()).take_while(goes_on);
        Ok(seeds.map(walk).filter(|it| seeking.is_complete(it)).collect())
    }

    fn search(
        &mut self,
        seeking: &Scenario,
        shares: u32,
    ) -> Result<(OutcomeSearch, Status, Option<Trace>), CheckError> {
        let mut options = self.options.clone();
        options.limits.time =
            options.limits.time.map(|it| it.saturating_sub(self.began.elapsed()) / shares);
        let (asked, early) = ((seeking, self.variant), &mut Early::default());
        let report = in_stages(asked, &options, Storage::Memory(None), self.progress, early)?;
        let (status, trace) = match &report.judgements[0].verdict {
            Verdict::Holds => (Status::Unreachable, None),
            Verdict::Inconclusive => (Status::Inconclusive, None),
            Verdict::Refuted(run) => (Status::Reached, Some(self.trace(&report, run)?)),
        };
        Ok((OutcomeSearch { report }, status, trace))
    }

    fn trace(&self, report: &Report, run: &[Action]) -> Result<Trace, CheckError> {
        let placed = report.model_of(SOUGHT).scenario().clone().asking_as(self.scenario);
        let model = ClusterModel::varied(&placed, self.variant.clone())?;
        let model = if self.options.reductions.is_on() { model } else { model.without_pruning() };
        let mut trace = Trace::new(&model, None, run);
        trace.may_be_longer = report.method(SOUGHT) != Some(Method::Exhaustive);
        Ok(trace)
    }
}

impl Report {
    /// The verdicts on the lines of `[outcomes]`.
    pub fn outcomes(&self) -> &[OutcomeVerdict] {
        &self.outcomes
    }
}
