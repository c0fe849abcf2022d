//! Computes the *table of theorems*, which shows what each configuration guarantees. A
//! configuration is an (N,R,W) triple, a kind of quorum and a kind of read repair. For each
//! property, the table says that it holds in the searched scenarios, or lists the minimal sets of
//! faults that break it.
//!
//! Each property is checked in the standard scenarios of its guarantee (`promises/worlds.rs`). All
//! usual faults may happen, up to a total.

use crate::analyses::ways::{Aim, Search, SearchOptions};
use crate::cluster_model::{ClusterModel, ModelError};
use crate::guarantees::Promise;
use crate::scenario::{
    Fault, FaultCounts, Faults, Op, Property, Quorum, ReadRepair, Scenario, Step, Subject, Switch,
};
use crate::search::{Limits, Progress};
use crate::trace::{Mismatch, Trace, TraceFile, model_for, replay_on_core};
use dynamo_protocol::named;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

pub use crate::guarantees::configuration::{Configuration, PROPERTIES};

/// The five (N,R,W) triples that the `lecture-*` scenarios use. The table of theorems combines each
/// triple with every kind of quorum and every kind of read repair.
pub const LECTURE: [(u8, u8, u8); 5] = [(3, 1, 1), (3, 1, 3), (3, 2, 2), (3, 3, 1), (3, 3, 3)];

named! {
    /// The number of gets in the scenarios that are searched.
    pub enum Gets: "number of gets" {
        /// At most two gets, in the standard scenarios. With sloppy quorums, the search for a read
        /// guarantee stops at the first fault that breaks it.
        Two = "2",
        /// Three gets, in one larger scenario. The search finds every minimal set of faults. This
        /// takes ten times as long.
        Three = "3",
    }
}

/// Groups of properties. The properties of one group are checked together, in the same scenarios.
const QUESTIONS: [&[Property]; 5] = [
    &[Property::NoLostWrite, Property::DurableF, Property::NoResurrection, Property::Converges],
    &[Property::ReadYourWrites],
    &[Property::MonotonicReads],
    &[Property::Regular],
    &[Property::Linearizable],
];

/// The bounds and options of the search for one row of the table.
#[derive(Clone, Copy, Debug)]
pub struct Effort {
    /// The maximum number of faults in one run, counting all kinds together.
    pub most: u8,
    pub gets: Gets,
    pub reductions: Switch,
    /// Limits of each exploration.
    pub limits: Limits,
}

/// A finished row of the table, as it is saved and as `--json` prints it.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct Row {
    /// The configuration's name, such as `322-strict-off`.
    pub configuration: String,
    /// A cache key that covers everything the result depends on: see [`Configuration::key`].
    pub key: String,
    /// Maximum number of faults in the search.
    pub faults: u8,
    /// One theorem for each of [`PROPERTIES`], in that order.
    pub theorems: Vec<Theorem>,
    pub states: u64,
    pub seconds: f64,
    /// The probability that a hash collision hid a state.
    pub odds: f64,
}

/// The result for one property: a cell of the table.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct Theorem {
    pub property: Property,
    /// `holds`, `refuted` or `inconclusive`.
    verdict: String,
    /// The search explored all runs with up to this many faults. `None` if even the fault-free
    /// search hit a limit.
    pub explored_faults: Option<u8>,
    /// All minimal sets of at most [`Self::explored_faults`] faults that break the property.
    pub ways: Vec<Broken>,
    /// Whether `ways` may be incomplete, because the search stopped at the first counterexample.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_example: bool,
}

/// A minimal set of faults, with a counterexample that has exactly these faults.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Broken {
    faults: BTreeMap<Fault, u8>,
    pub counterexample: TraceFile,
}

/// Returns the configurations that the report always contains. They combine each (N,R,W) in
/// [`LECTURE`] with each kind of quorum and each kind of read repair.
pub fn required() -> impl Iterator<Item = Configuration> {
    LECTURE.into_iter().flat_map(|(n, r, w)| {
        Quorum::ALL.iter().flat_map(move |&quorum| {
            let one = move |&read_repair: &_| Configuration { n, r, w, quorum, read_repair };
            ReadRepair::ALL.iter().map(one)
        })
    })
}

impl Configuration {
    /// Builds the scenario for [`Gets::Three`], with at most `total` faults. One client puts a key
    /// and then gets it, while a second client gets the key twice. The gets may go to any node.
    pub fn scenario(&self, total: u8) -> Scenario {
        let cluster = self.cluster();
        let get = || Step::at(Op::Get, None);
        let clients = vec![vec![Step::at(Op::Put, Some(0)), get()], vec![get(), get()]];
        let faults = Faults::any(total, &cluster);
        Scenario {
            expect: PROPERTIES.iter().map(|&property| (property, None)).collect(),
            ..Scenario::of(format!("Theorems of {self}"), cluster, clients, faults)
        }
    }

    /// Returns the scenarios to search for this configuration, with at most `total` faults. Each
    /// scenario checks only the properties that it can violate.
    pub fn worlds(&self, total: u8, gets: Gets) -> Vec<Scenario> {
        QUESTIONS.iter().flat_map(|asked| self.worlds_of(asked, total, gets)).collect()
    }

    fn worlds_of(&self, asked: &[Property], total: u8, gets: Gets) -> Vec<Scenario> {
        let (cluster, first) = (self.cluster(), asked[0]);
        let promise = Promise::ALL.iter().find(|promise| promise.property() == first);
        let promise = promise.expect("a promise speaks of the first property");
        let mut worlds = match gets {
            // The scenario with three gets has only one writer. `linearizable` needs two writers,
            // so it uses its own scenarios.
            Gets::Three if first != Property::Linearizable => vec![self.scenario(total)],
            _ => promise.scenarios(&cluster, Faults::any(total, &cluster)),
        };
        for world in &mut worlds {
            world.title = format!("Theorems of {self}");
            world.expect = asked.iter().map(|&property| (property, None)).collect();
        }
        worlds
    }

    /// Whether the properties in `asked` concern the results of gets, and the quorum is sloppy, so
    /// that fallbacks may answer those gets.
    fn has_fallbacks_in(&self, asked: &[Property]) -> bool {
        self.quorum == Quorum::Sloppy && asked[0].subject() == Subject::Answer
    }

    /// Returns the cache key for this configuration's row of the table of theorems. The key covers
    /// the source code, the scenario, and the options of the search.
    pub fn key(&self, effort: &Effort) -> String {
        let scenario = self.scenario(effort.most).content_hash();
        let whole = if effort.reductions.is_on() { "" } else { "-whole" };
        format!("{}-{}-{}{whole}", &crate::SOURCES[..16], &scenario[..16], effort.gets)
    }

    /// Computes this configuration's row of the table. Searches without faults first, and then
    /// allows one more fault in each round, up to `effort.most` or until a limit is hit. The search
    /// stops if `report` returns false.
    ///
    /// # Errors
    /// The cluster's settings are invalid.
    pub fn theorems(
        &self,
        effort: &Effort,
        report: &mut dyn FnMut(&Progress) -> bool,
    ) -> Result<Row, ModelError> {
        let mut row = Row {
            configuration: self.to_string(),
            key: self.key(effort),
            faults: effort.most,
            theorems: Vec::new(),
            states: 0,
            seconds: 0.0,
            odds: 0.0,
        };
        for asked in QUESTIONS {
            let worlds = |total| -> Result<Vec<ClusterModel>, ModelError> {
                let worlds = self.worlds_of(asked, total, effort.gets);
                worlds.iter().map(|world| model_for(world, Some(asked[0]))).collect()
            };
            let is_example = effort.gets == Gets::Two && self.has_fallbacks_in(asked);
            let options = SearchOptions {
                aim: if is_example { Aim::Example } else { Aim::Every },
                reductions: effort.reductions,
                limits: effort.limits,
            };
            let search = Search::rising(&worlds, asked, effort.most, options, report)?;
            row.states += search.unique;
            row.seconds += search.elapsed.as_secs_f64();
            row.odds += search.odds;
            for &property in asked {
                row.theorems.push(Theorem::of(property, &search, effort.most, is_example)?);
            }
        }
        row.theorems.sort_by_key(|theorem| PROPERTIES.iter().position(|p| *p == theorem.property));
        Ok(row)
    }
}

impl Row {
    /// Whether every search for this row finished without hitting a limit.
    pub fn is_complete(&self) -> bool {
        self.theorems.iter().all(|theorem| theorem.explored_faults == Some(self.faults))
    }

    /// The theorem about a property.
    pub fn theorem(&self, property: Property) -> Option<&Theorem> {
        self.theorems.iter().find(|theorem| theorem.property == property)
    }
}

impl Theorem {
    /// Builds the table entry for one property from the results of a search. `most` is the number
    /// of faults that was requested. The search may have hit a limit at a smaller number.
    fn of(
        property: Property,
        search: &Search,
        most: u8,
        is_example: bool,
    ) -> Result<Theorem, ModelError> {
        let explored_faults = search.explored_faults;
        let mut ways = search.minimal(property);
        ways.retain(|way| explored_faults.is_some_and(|total| way.spent.total() <= total));
        let verdict = match explored_faults {
            _ if !ways.is_empty() => "refuted",
            Some(total) if total == most => "holds",
            _ => "inconclusive",
        };
        let is_example = is_example && ways.first().is_some_and(|way| !way.spent.is_none());
        let ways: Result<Vec<Broken>, ModelError> =
            ways.iter().map(|way| Broken::of(way, property)).collect();
        Ok(Theorem { property, verdict: verdict.into(), explored_faults, ways: ways?, is_example })
    }

    /// Formats this result as a short table cell. `faults` is the number of faults that was
    /// requested. If the search hit a limit at a smaller number, the cell says so.
    pub fn cell(&self, faults: u8) -> String {
        let ways: Vec<String> = self.ways.iter().map(Broken::cell).collect();
        let others = if self.is_example { " …" } else { "" };
        let found = if ways.is_empty() { "holds".into() } else { ways.join(" ") + others };
        // If the property is violated in a fault-free run, allowing more faults cannot change the
        // result. So the cell is final even if the search stopped early.
        let needs_none = self.ways.iter().any(|way| way.faults.is_empty());
        match self.explored_faults {
            Some(total) if total == faults || needs_none => found,
            Some(total) => format!("{found} <{}", total + 1),
            None => "?".into(),
        }
    }
}

impl Broken {
    fn of(way: &crate::analyses::ways::Way, property: Property) -> Result<Broken, ModelError> {
        let model = model_for(&way.world, Some(property))?;
        let trace = Trace::new(&model, Some(property), &way.trace);
        Ok(Broken { faults: way.spent.iter().collect(), counterexample: TraceFile::of(&trace) })
    }

    /// How often each kind of fault happens.
    pub fn faults(&self) -> FaultCounts {
        self.faults.iter().map(|(&fault, &times)| (fault, times)).collect()
    }

    /// Replays the counterexample on the current protocol code.
    ///
    /// # Errors
    /// Fails if the protocol code no longer behaves as it did when the counterexample was recorded.
    pub fn trace(&self) -> Result<Trace, Mismatch> {
        replay_on_core(&self.counterexample)
    }

    fn cell(&self) -> String {
        let letters = |(fault, times): (&Fault, &u8)| {
            fault.words().letter.to_string().repeat(usize::from(*times))
        };
        let letters: String = self.faults.iter().map(letters).collect();
        let letters = if letters.is_empty() { "0" } else { &letters };
        format!("{letters}:{}", self.counterexample.steps.len())
    }
}
