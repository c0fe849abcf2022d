//! [`Search`], the builder that starts every search.

use crate::breadth::BreadthFirst;
use crate::{
    Checkpoint, CheckpointError, Exploration, Limits, Progress, Property, PropertyKind, Space,
    Spill, SpillError, Team, depth, spill, walks,
};
use std::convert::Infallible;

/// A builder for a search. Choose what to search, set limits, and start it with one of these
/// strategies:
///
/// | strategy | counterexamples | decides | continues an earlier call |
/// |---|---|---|---|
/// | [`breadth_first`](Search::breadth_first) | shortest | all properties | no |
/// | [`with_checkpoint`](Search::with_checkpoint) | shortest | all properties | yes |
/// | [`on_disk`](Search::on_disk), [`in_team`](Search::in_team) | shortest | all properties | yes |
/// | [`minimal_faults`](Search::minimal_faults) | shortest for each set of faults | all properties | no |
/// | [`depth_first`](Search::depth_first) | any | invariants | no |
/// | [`random_walks`](Search::random_walks) | any | nothing; it only refutes | no |
///
/// A search ends early when every property is refuted. Without properties it counts all states.
#[must_use = "a search starts with a strategy, such as `breadth_first`"]
pub struct Search<'a, Q> {
    pub(crate) query: Q,
    limits: Limits,
    report: Box<dyn FnMut(&Progress) -> bool + 'a>,
}

/// The input of a [`Search`]: a space with properties, or a Stateright model. Other crates cannot
/// implement this trait.
pub trait Query {
    /// The result of a search.
    type Answer;
    /// The state space that a search of this model visits.
    type Space: Space;

    /// Computes the answer by calling `search` once for each pass. A pass is one search of one
    /// state space; a query may need several.
    fn answer<E>(
        self,
        settings: Settings,
        search: impl FnMut(Pass<Self::Space>) -> Result<Found<Self::Space>, E>,
    ) -> Result<Self::Answer, E>;
}

pub(crate) use private::{Pass, Settings};

pub(crate) type Found<S> = Exploration<<S as Space>::Action>;

/// Types that the trait [`Query`] uses, but that other crates must not be able to name.
mod private {
    use crate::{Limits, Progress, Property};

    pub struct Settings<'a> {
        pub(crate) limits: Limits,
        pub(crate) report: &'a mut dyn FnMut(&Progress) -> bool,
        /// Whether the strategy can check only invariants.
        pub(crate) only_invariants: bool,
    }

    /// One search of one state space. A query may need several such passes.
    pub struct Pass<'a, S> {
        pub(crate) space: &'a S,
        pub(crate) asked: &'a [Property],
        pub(crate) limits: Limits,
        pub(crate) report: &'a mut dyn FnMut(&Progress) -> bool,
        /// The name of this search. It is part of file names, because one query may run several
        /// searches.
        pub(crate) name: &'a str,
    }
}

impl<'a, S: Space> Pass<'a, S> {
    fn breadth_first(self) -> BreadthFirst<'a, S> {
        BreadthFirst::new(self.space, self.asked, self.limits, self.report)
    }
}

/// The query of [`Search::space`]: a state space, and the properties to check in it. `P` is the
/// type that identifies a property in the result.
pub struct SpaceQuery<'a, S, P = Property> {
    space: &'a S,
    asked: Vec<Property>,
    name: fn(Property) -> P,
}

impl<S: Space, P> Query for SpaceQuery<'_, S, P> {
    type Answer = Exploration<S::Action, P>;
    type Space = S;

    fn answer<E>(
        self,
        Settings { limits, report, only_invariants }: Settings,
        mut search: impl FnMut(Pass<S>) -> Result<Found<S>, E>,
    ) -> Result<Self::Answer, E> {
        let SpaceQuery { space, asked, name } = self;
        assert!(
            !only_invariants || asked.iter().all(|it| it.kind == PropertyKind::Invariant),
            "this search checks only invariants: use `breadth_first` for liveness and reachability"
        );
        Ok(search(Pass { space, asked: &asked, limits, report, name: "" })?.map_properties(name))
    }
}

impl<'a, S: Space> Search<'a, SpaceQuery<'a, S>> {
    /// A search of `space` that checks the properties in `asked`. Its result is an [`Exploration`].
    pub fn space(space: &'a S, asked: &'a [Property]) -> Self {
        Search::named(space, asked.to_vec(), |property| property)
    }
}

impl<'a, S: Space, P> Search<'a, SpaceQuery<'a, S, P>> {
    /// Like [`Search::space`], but the result identifies each property by the value that the
    /// function `name` returns for it.
    pub fn named(space: &'a S, asked: Vec<Property>, name: fn(Property) -> P) -> Self {
        Search::of(SpaceQuery { space, asked, name })
    }

    /// Treats every property as an invariant, so that the query can use a strategy that keeps no
    /// state graph, such as depth-first search. Such a search cannot find cycles. It refutes a
    /// liveness property only if the space itself reports that a state violates it.
    pub fn without_graph(mut self) -> Self {
        self.query.asked.iter_mut().for_each(|it| it.kind = PropertyKind::Invariant);
        self
    }

    /// Searches breadth-first for the minimal sets of faults that violate each property.
    /// [`Space::spent`] says which faults a run has had. The counterexamples are returned shortest
    /// first. If a property is violated without any fault, the search stops checking it.
    pub fn minimal_faults(self) -> Exploration<S::Action, P> {
        self.in_memory(false, |pass| pass.breadth_first().with_frontier().explore())
    }
}

impl<'a, Q: Query> Search<'a, Q> {
    pub(crate) fn of(query: Q) -> Self {
        Search { query, limits: Limits::default(), report: Box::new(|_| true) }
    }

    /// Sets the limits and the number of threads. By default, the search has no limits and uses one
    /// thread for each core.
    pub fn limits(self, limits: Limits) -> Self {
        Search { limits, ..self }
    }

    /// Calls `report` from time to time. The search stops if `report` returns false.
    pub fn progress(self, report: impl FnMut(&Progress) -> bool + 'a) -> Self {
        Search { report: Box::new(report), ..self }
    }

    /// Searches breadth-first, in memory.
    pub fn breadth_first(self) -> Q::Answer {
        self.in_memory(false, |pass| pass.breadth_first().explore())
    }

    /// Searches depth-first on one thread. This needs far less memory than a breadth-first search.
    ///
    /// # Panics
    /// If a liveness or reachability property of a [`Space`] is requested.
    pub fn depth_first(self) -> Q::Answer {
        self.in_memory(true, |pass| {
            depth::explore(pass.space, pass.asked, pass.limits, pass.report)
        })
    }

    /// Takes seeded random walks with `steps` steps in total.
    ///
    /// # Panics
    /// If a liveness or reachability property of a [`Space`] is requested.
    pub fn random_walks(self, steps: u64) -> Q::Answer {
        self.in_memory(true, |pass| {
            walks::explore(pass.space, pass.asked, (steps, pass.limits), pass.report)
        })
    }

    /// Searches breadth-first, and writes checkpoints from time to time and at the end. A later
    /// call resumes from the checkpoint, and gives the same result as an uninterrupted search. The
    /// time limit applies to each call separately, and excludes the time to load the checkpoint.
    pub fn with_checkpoint(self, checkpoint: &Checkpoint) -> Result<Q::Answer, CheckpointError> {
        self.run(false, |pass| {
            let checkpoint = checkpoint.part(pass.name);
            Ok(pass.breadth_first().kept_in(&checkpoint)?.explore())
        })
    }

    /// Searches breadth-first, with the visited states on disk and one worker for each thread. A
    /// later call with the same number of threads resumes at the depth where this call stopped. The
    /// state limit is checked only once for each depth, so the search may exceed it.
    pub fn on_disk(self, spill: &Spill) -> Result<Q::Answer, SpillError> {
        self.run(false, |Pass { space, asked, limits, report, name }| {
            spill::explore_in_threads(space, asked, limits, &spill.part(name), report)
        })
    }

    /// Runs one worker of a distributed [`Search::on_disk`]. All workers in `team` must start the
    /// same search, and all get the same result. If one worker hits a limit, all workers stop.
    pub fn in_team(self, spill: &Spill, team: &mut dyn Team) -> Result<Q::Answer, SpillError> {
        self.run(false, |Pass { space, asked, limits, report, name }| {
            spill::explore_in_team(space, asked, limits, &spill.part(name), team, report)
        })
    }

    fn in_memory(
        self,
        only_invariants: bool,
        mut search: impl FnMut(Pass<Q::Space>) -> Found<Q::Space>,
    ) -> Q::Answer {
        let Ok(answer) = self.run::<Infallible>(only_invariants, |pass| Ok(search(pass)));
        answer
    }

    fn run<E>(
        mut self,
        only_invariants: bool,
        search: impl FnMut(Pass<Q::Space>) -> Result<Found<Q::Space>, E>,
    ) -> Result<Q::Answer, E> {
        let settings = Settings { limits: self.limits, report: &mut *self.report, only_invariants };
        self.query.answer(settings, search)
    }
}
