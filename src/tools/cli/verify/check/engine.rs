//! The flags `--encoding` and `--engine`, which choose the model and the search algorithm.

use clap::{Args, ValueEnum};
use dynamo_models::check::{self, Check, Gap, Method, Report};
use dynamo_models::scenario::{Property, Scenario};
use rustix::fs::{Access, access};
use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::LazyLock;

#[derive(Args, Clone, Copy, Debug, Default)]
pub(in crate::verify) struct EngineArgs {
    /// How the cluster is modelled. Both models have the same runs and give the same verdicts
    #[arg(long, value_enum, default_value_t)]
    pub(in crate::verify) encoding: Encoding,
    /// The search engine. dynamo and dynamo-dfs are this project's; the other two are Stateright's
    /// [default: dynamo, or stateright-bfs with --encoding actor]
    #[arg(long, value_enum)]
    engine: Option<Engine>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub(in crate::verify) enum Encoding {
    /// This project's cluster model, which is faster to search
    #[default]
    Cluster,
    /// Each node is an actor in Stateright's ActorModel
    Actor,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(in crate::verify) enum Engine {
    /// This project's breadth-first engine. If it can search a scenario in several ways, it tries
    /// the cheapest way first
    Dynamo,
    /// This project's depth-first engine. It needs much less memory, and uses one thread per
    /// scenario
    DynamoDfs,
    /// Stateright's breadth-first checker, one thread per scenario
    StaterightBfs,
    /// Stateright's depth-first checker, one thread per scenario
    StaterightDfs,
}

impl From<Encoding> for check::Encoding {
    fn from(encoding: Encoding) -> check::Encoding {
        match encoding {
            Encoding::Cluster => check::Encoding::Cluster,
            Encoding::Actor => check::Encoding::Actor,
        }
    }
}

impl From<Encoding> for EngineArgs {
    fn from(encoding: Encoding) -> EngineArgs {
        EngineArgs { encoding, engine: None }
    }
}

impl From<Engine> for check::Engine {
    fn from(engine: Engine) -> check::Engine {
        match engine {
            Engine::Dynamo => check::Engine::Dynamo,
            Engine::DynamoDfs => check::Engine::DynamoDfs,
            Engine::StaterightBfs => check::Engine::StaterightBfs,
            Engine::StaterightDfs => check::Engine::StaterightDfs,
        }
    }
}

pub(super) fn name(value: impl ValueEnum) -> String {
    value.to_possible_value().map(|value| value.get_name().into()).unwrap_or_default()
}

impl EngineArgs {
    pub(in crate::verify) fn engine(self) -> Engine {
        self.engine.unwrap_or(match self.encoding {
            Encoding::Cluster => Engine::Dynamo,
            Encoding::Actor => Engine::StaterightBfs,
        })
    }

    /// Returns the encoding and the engine that really check `scenario`. On the cluster model, only
    /// the default engine can bound the delays or search for outcomes. It therefore replaces the
    /// chosen engine if the scenario bounds the delays or lists no properties.
    pub(super) fn of(self, scenario: &Scenario) -> EngineArgs {
        let is_replaced = self.encoding == Encoding::Cluster
            && (scenario.search.delays.is_some() || scenario.expect.is_empty());
        if is_replaced { EngineArgs::default() } else { self }
    }

    /// Returns a notice if some searches of `scenarios` ignore `--engine` and `--encoding`, and use
    /// the defaults. The notice names those kinds of search.
    pub(in crate::verify) fn replaced<'a>(
        self,
        scenarios: impl IntoIterator<Item = &'a Scenario>,
        is_verbose: bool,
    ) -> Option<String> {
        let is_cluster = self.encoding == Encoding::Cluster;
        let parts = scenarios.into_iter().filter(|_| !self.is_usual()).flat_map(|it| {
            let is_bounded = is_cluster && it.search.delays.is_some();
            let has_heartbeats = Gap::of(it).any(|gap| gap == Gap::Heartbeats);
            [
                is_bounded.then_some("a bound on delays"),
                (is_cluster && !it.outcomes.is_empty()).then_some("outcomes"),
                (has_heartbeats && !is_bounded && is_verbose).then_some("missed heartbeats"),
            ]
        });
        let parts = Vec::from_iter(BTreeSet::from_iter(parts.flatten())).join(" or ");
        let line = format!("Searches with {parts} use the default engine and encoding.\n");
        (!parts.is_empty()).then_some(line)
    }

    /// Whether this is the default search: our breadth-first engine on the cluster model.
    pub(super) fn is_usual(self) -> bool {
        (self.encoding, self.engine()) == (Encoding::Cluster, Engine::Dynamo)
    }

    pub(super) fn has_actors(self) -> bool {
        self.encoding == Encoding::Actor
    }

    pub(super) fn is_stateright(self) -> bool {
        matches!(self.engine(), Engine::StaterightBfs | Engine::StaterightDfs)
    }

    /// Whether the counterexample to `property` is known to be a shortest one. That needs an
    /// exhaustive breadth-first search. For `converges`, Stateright finds only finite runs, so it
    /// may miss a shorter counterexample that loops forever.
    pub(super) fn is_shortest(self, report: &Report, property: Property) -> bool {
        let is_breadth_first = match self.engine() {
            Engine::Dynamo => true,
            Engine::StaterightBfs => property != Property::Converges,
            Engine::DynamoDfs | Engine::StaterightDfs => false,
        };
        is_breadth_first && report.method(property) == Some(Method::Exhaustive)
    }

    pub(super) fn can_judge(self, property: Property) -> bool {
        check::Engine::from(self.engine()).can_judge(self.encoding.into(), property)
    }

    /// Returns a paragraph that says which properties Stateright decided, and which this project's
    /// engine decided. Returns `None` if the search did not use Stateright's actor model.
    pub(super) fn about_actors(self, properties: &[Property], is_verbose: bool) -> Option<String> {
        let has = |property| self.is_stateright() && properties.contains(&property);
        let ahead = properties.iter().filter(|it| it.is_about_continuations() && has(**it));
        let ahead: Vec<&str> =
            ahead.filter(|it| **it != Property::Converges).map(|it| it.name()).collect();
        let mut text =
            format!("The nodes ran as Stateright actors, searched by {}.", name(self.engine()));
        if !is_verbose {
            text.extend(self.is_stateright().then_some(" --verbose says what our engine adds."));
            return self.has_actors().then_some(text);
        }
        if has(Property::Converges) {
            text += " Stateright checks converges in the states in which nothing is left to do; if it finds no violation, our engine searches the same actors for livelocks.";
        }
        if !ahead.is_empty() {
            text += &format!(" Our engine decides {}.", ahead.join(", "));
        }
        if properties.contains(&Property::Linearizable) {
            text += " Stateright's LinearizabilityTester decides linearizable.";
        }
        self.has_actors().then_some(text)
    }

    /// Creates the check of `scenario` with this encoding and engine. If a search runs out of
    /// memory, it restarts on disk in the user's cache folder.
    pub(in crate::verify) fn check<'a>(self, scenario: &'a Scenario) -> Check<'a> {
        static OVERFLOW: LazyLock<PathBuf> = LazyLock::new(overflow_folder);
        let check =
            Check::new(scenario).encoding(self.encoding.into()).engine(self.engine().into());
        check.overflow(&OVERFLOW)
    }
}

/// Returns the folder in which a search continues when it runs out of memory: the user's cache
/// folder if writable, else the temporary folder. The latter is in RAM on some systems.
pub(super) fn overflow_folder() -> PathBuf {
    let is_writable = |folder: &PathBuf| {
        let existing = folder.ancestors().find(|ancestor| ancestor.exists());
        existing.is_some_and(|path| path.is_dir() && access(path, Access::WRITE_OK).is_ok())
    };
    let cache = crate::user_folder(|xdg| Some(etcetera::BaseStrategy::cache_dir(xdg)));
    cache.filter(is_writable).unwrap_or_else(std::env::temp_dir)
}
