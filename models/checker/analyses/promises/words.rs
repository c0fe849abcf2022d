//! Formats a cluster's guarantees as plain sentences, for `dynamo promises` and `dynamo web`.

pub use super::bounds::{bounds, bounds_of_searches, not_covered};
pub use super::tolerance::down;

use super::{
    Condition, Explored, Promise, Remedy, Source, Terms, counterexample, enough_nodes, explored,
    is_searchable, is_settled, proved, smallest,
};
use crate::cluster_model::ModelError;
use crate::cluster_model::numbers::counted;
use crate::guarantees::rules::needs_fault;
use crate::guarantees::settled::{Settled, settled};
use crate::scenario::{Cluster, Durability, Fault, FaultCounts, Faults, Quorum};
use crate::search::{Limits, Progress};
use crate::trace::Found;
use dynamo_protocol::words::listed;
use serde_json::{Value, json};
use std::collections::BTreeSet;

/// Whether a cluster gives one guarantee, and if not, what breaks it.
pub struct Answer {
    /// The guarantee.
    pub promise: Promise,
    /// The answer considers runs with at most this many faults.
    pub most: u8,
    /// The minimal sets of faults that break the guarantee. The list is empty if the guarantee
    /// holds. `None` if the answer is unknown: the search hit a limit before it found a violation,
    /// or the cluster is too large to search.
    pub broken_by: Option<Vec<FaultCounts>>,
    /// True if `broken_by` lists only examples, so that other faults may also break the guarantee.
    pub is_example: bool,
    pub source: Source,
    /// The number of unique states explored for this answer. For a precomputed answer, it is the
    /// count from the original search.
    pub states: u64,
    /// Suggested changes of settings, if the guarantee does not hold. After each change, the
    /// guarantee either holds or needs more faults to break.
    pub remedies: Vec<Remedy>,
    /// The faults that the guarantee tolerates, and its conditions. Meaningful only if the
    /// guarantee holds.
    pub terms: Terms,
    pub(super) cluster: Cluster,
    /// Whether a put gets its timestamp only after it was forwarded to an owner, as in our
    /// protocol. If this is false, `advice` omits the condition on the cluster's size. See
    /// `without_forwarding` in `scope.rs`.
    pub(super) forwards: bool,
}

/// The maximum number of faults per run that an answer can consider.
pub const MOST_FAULTS: u8 = 2;

/// The state limit for each search of [`Answer::like`]. Such a search tests whether the faults that
/// break one guarantee also break another.
const BORROWED_FAULT_STATES: u64 = 200_000;

impl Answer {
    /// Finds whether `cluster` gives the guarantee `promise` in runs with at most `most` faults.
    /// Takes the answer from a proof, the table of precomputed search results or a closed-form rule
    /// if possible, and otherwise runs a search.
    ///
    /// # Errors
    /// The cluster's settings are invalid.
    pub fn find(
        cluster: &Cluster,
        promise: Promise,
        most: u8,
        limits: Limits,
        report: &mut dyn FnMut(&Progress) -> bool,
    ) -> Result<Answer, ModelError> {
        Answer::find_among(&|_| true, cluster, promise, most, limits, report)
    }

    /// Like [`Answer::find`], but suggests only changes of settings for which `is_possible` is
    /// true. This is for another database, which may lack some of our settings.
    pub fn find_among(
        is_possible: &dyn Fn(&Cluster) -> bool,
        cluster: &Cluster,
        promise: Promise,
        most: u8,
        limits: Limits,
        report: &mut dyn FnMut(&Progress) -> bool,
    ) -> Result<Answer, ModelError> {
        if proved(cluster, promise, most).is_some() {
            let found = Explored { broken_by: Some(Vec::new()), is_example: false, states: 0 };
            return Ok(Answer::of(cluster, promise, most, found, Source::Proof));
        }
        // The precomputed table and the rules describe runs with at most one fault. If they show
        // that the guarantee breaks, it also breaks when two faults are allowed. Their answer is
        // then used, although it lists no pairs of faults. If they show that the guarantee holds,
        // the answer for two faults needs a search.
        let settled = settled(cluster, promise).filter(|it| most <= 1 || !it.by.is_empty());
        let answer = match settled {
            Some(Settled { by, is_example, source, states }) => {
                let by: Vec<_> = by.into_iter().filter(|way| way.total() <= most).collect();
                let is_example = is_example && !by.is_empty();
                let found = Explored { broken_by: Some(by), is_example, states };
                Answer::of(cluster, promise, most, found, source)
            }
            None => Answer::searched(cluster, promise, most, limits, report)?,
        };
        let remedies = match &answer.broken_by {
            Some(ways) if !ways.is_empty() && most <= 1 => {
                super::advice::remedies(is_possible, cluster, promise, (ways, most), limits, report)
            }
            _ => Vec::new(),
        };
        Ok(Answer { remedies, ..answer })
    }

    /// Tests whether a set of faults that breaks another guarantee also breaks `promise`. `earlier`
    /// has the answers for those other guarantees, all for the same cluster.
    ///
    /// Returns `None` if short searches find no violation with these faults. Also returns `None` if
    /// `earlier` is empty, if the answer is known without a search, or if the cluster is too large
    /// to search.
    pub fn like(
        earlier: &[Answer],
        promise: Promise,
        limits: Limits,
        report: &mut dyn FnMut(&Progress) -> bool,
    ) -> Result<Option<Answer>, ModelError> {
        let Some(Answer { cluster, most, .. }) = earlier.first() else { return Ok(None) };
        if is_settled(cluster, promise, *most) || !is_searchable(cluster) {
            return Ok(None);
        }
        let allowed = promise.faults(cluster, *most).budgets;
        let ways = earlier.iter().flat_map(|answer| answer.broken_by.iter().flatten());
        let limits = Limits { states: Some(BORROWED_FAULT_STATES), ..limits };
        for &faults in BTreeSet::from_iter(ways.filter(|way| way.is_within(allowed))) {
            let found = counterexample(&smallest(*cluster), promise, faults, limits, report)?;
            if let Found::Trace(run) = found {
                let broken_by = Some(vec![run.before(run.steps.len()).spent]);
                let found = Explored { broken_by, is_example: true, states: 0 };
                return Ok(Some(Answer::of(cluster, promise, *most, found, Source::Search)));
            }
        }
        Ok(None)
    }

    /// Finds the answer by a search, even if a proof, the table of precomputed search results or a
    /// closed-form rule could give it. Suggests no changes of settings.
    pub fn searched(
        cluster: &Cluster,
        promise: Promise,
        most: u8,
        limits: Limits,
        report: &mut dyn FnMut(&Progress) -> bool,
    ) -> Result<Answer, ModelError> {
        let found = if is_searchable(cluster) {
            explored(&smallest(*cluster), promise, most, limits, report)?
        } else {
            Explored { broken_by: None, is_example: false, states: 0 }
        };
        Ok(Answer::of(cluster, promise, most, found, Source::Search))
    }

    fn of(cluster: &Cluster, promise: Promise, most: u8, found: Explored, source: Source) -> Self {
        let Explored { broken_by, is_example, states } = found;
        // For `converges`, the list of faults may be incomplete. The searched scenario ends with a
        // read, and its read repair can remove the differences that some faults cause.
        let is_partial =
            promise == Promise::Converges && broken_by.as_deref().is_some_and(needs_fault);
        let is_example = is_example || is_partial;
        let mut terms = Terms::of(cluster, promise, most);
        if promise == Promise::Converges && source == Source::Proof {
            // A search for `converges` leaves out some kinds of fault. A proof covers all kinds, so
            // the answer may name them all.
            terms.faults = Faults::any(most, cluster);
        }
        let (cluster, remedies) = (*cluster, Vec::new());
        Answer {
            promise,
            most,
            broken_by,
            is_example,
            source,
            states,
            remedies,
            terms,
            cluster,
            forwards: true,
        }
    }

    /// Whether the guarantee holds in runs with at most `self.most` faults. Returns `None` if the
    /// search hit a limit.
    pub fn holds(&self) -> Option<bool> {
        self.broken_by.as_ref().map(Vec::is_empty)
    }

    /// Returns the answer as a full sentence. The sentence does not start with "yes" or "no".
    pub fn sentence(&self) -> String {
        let kept = kept(self.promise, &self.terms);
        let keeps_hints = !self.cluster.handoff && self.cluster.quorum == Quorum::Sloppy;
        match &self.broken_by {
            Some(ways) if !ways.is_empty() && self.promise == Promise::Converges && keeps_hints => {
                let when = conditions(self.promise, ", for example if", ways);
                format!("Without handoff, a hint can stay on a fallback for ever{when}.")
            }
            None => format!("A limit came before an answer: {}", lower(&kept)),
            Some(ways) if ways.is_empty() => with_conditions(kept, &self.terms),
            Some(ways) if self.is_example => broken_when(self.promise, ", for example if", ways),
            Some(ways) => broken(self.promise, ways),
        }
    }

    /// Returns the guarantee as a sentence, whether or not it holds.
    pub fn claim(&self) -> String {
        kept(self.promise, &self.terms)
    }

    /// Formats a suggested change of settings, such as `read-repair = blocking`. The text also
    /// lists the faults that would still break the guarantee.
    pub fn advice(&self, remedy: &Remedy) -> String {
        let changes = remedy.changes.iter().map(|(key, value)| format!("{key} = {value}"));
        let changes = changes.collect::<Vec<_>>().join(", ");
        let given = |key: &str| remedy.changes.iter().find(|it| it.0 == key).map(|it| it.1.clone());
        let settings = self.cluster.settings.with(None, given).unwrap_or(self.cluster.settings);
        let mut terms = Terms::of(&Cluster { settings, ..self.cluster }, self.promise, self.most);
        terms.conditions.retain(|it| self.forwards || *it != Condition::FewNodes);
        let still = conditions(self.promise, " if", &remedy.broken_by);
        let text = match (remedy.broken_by.is_empty(), remedy.is_example) {
            (true, _) if terms.conditions.is_empty() => return changes,
            (true, _) => return with_conditions(changes + ".", &terms),
            (false, true) => format!("{changes}. Then it takes a fault, for example{still}."),
            (false, false) => format!("{changes}. Then it happens only{still}."),
        };
        // Omit the condition on cluster size (`FewNodes`). It is printed only for a guarantee that
        // fully holds, and here some faults still break the guarantee.
        terms.conditions.retain(|condition| *condition != Condition::FewNodes);
        with_conditions(text, &terms)
    }

    /// Returns the answer as JSON, for `--json`. `show` is the command that shows a counterexample.
    pub fn json(&self, show: &str) -> Value {
        let counts = |way: &FaultCounts| -> Value {
            way.iter()
                .map(|(fault, times)| (fault.name().to_string(), Value::from(times)))
                .collect()
        };
        let faults = |ways: &[FaultCounts]| ways.iter().map(counts).collect::<Vec<_>>();
        let remedy = |remedy: &Remedy| {
            let changes = remedy.changes.iter();
            let changes = changes.map(|(key, value)| ((*key).to_string(), json!(value)));
            json!({
                "settings": changes.collect::<Value>(),
                "costs": remedy.costs(),
                "broken-by": faults(&remedy.broken_by),
            })
        };
        let verdict = match self.holds() {
            Some(true) => "holds",
            Some(false) => "refuted",
            None => "inconclusive",
        };
        json!({
            "name": self.promise.name(),
            "verdict": verdict,
            "sentence": self.sentence(),
            "promise": self.claim(),
            "not-covered": (verdict == "holds").then(|| self.not_covered()),
            "broken-by": self.broken_by.as_deref().map(faults),
            "others-may-break-it": self.is_example,
            "condition": self.terms.sentence().filter(|_| verdict == "holds"),
            "states": self.states,
            "by-rule": self.source == Source::Rule,
            "basis": self.source.name(),
            "basis-sentence": self.basis(),
            "theorems": self.theorems(),
            "show": (verdict == "refuted" && is_searchable(&self.cluster)).then_some(show),
            "remedies": self.remedies.iter().map(remedy).collect::<Vec<_>>(),
        })
    }
}

/// Appends the sentence with the conditions of `terms` to `text`, if there are any conditions.
fn with_conditions(text: String, terms: &Terms) -> String {
    terms.sentence().iter().fold(text, |text, conditions| format!("{text} {conditions}"))
}

/// Returns the sentence that says that the guarantee can be broken, and by which faults (`ways`).
pub fn broken(promise: Promise, ways: &[FaultCounts]) -> String {
    broken_when(promise, " if", ways)
}

/// Returns the sentence that says that the guarantee can be broken by the faults in `ways`. `when`
/// is the text that introduces these faults, such as `" if"` or `", for example if"`.
fn broken_when(promise: Promise, when: &str, ways: &[FaultCounts]) -> String {
    let broken = match promise {
        Promise::NoLostWrite | Promise::DurableF => "An acknowledged write can be lost",
        Promise::ConcurrentWrites => {
            "If two clients write a key at the same time, one value can disappear although both writes were \
             acknowledged"
        }
        Promise::ReadYourWrites => "A client can miss its own acknowledged write",
        Promise::Regular => "A read can miss a write that was acknowledged before it",
        Promise::MonotonicReads => {
            "Reads can go back: a client reads the new value, and then the old one"
        }
        Promise::Linearizable => {
            "Clients can tell the replicas from a single copy (no linearizability)"
        }
        Promise::Converges => "Replicas can stay different for ever",
    };
    format!("{broken}{}.", conditions(promise, when, ways))
}

/// Returns the sentence that says that a guarantee holds under the faults in `terms`.
fn kept(promise: Promise, terms: &Terms) -> String {
    let most = terms.faults.left(FaultCounts::default()).iter().map(|(_, times)| times).max();
    let kept = match (promise, most.unwrap_or(0)) {
        (Promise::NoLostWrite, 0) => "An acknowledged write is kept",
        (Promise::NoLostWrite, 1) => {
            "An acknowledged write survives any single fault: a lost disk, a crash, a partition, a lost message"
        }
        (Promise::NoLostWrite, _) => {
            "An acknowledged write survives any two faults: lost disks, crashes, partitions, lost messages"
        }
        (Promise::DurableF, 0) => {
            return "An acknowledged write survives the loss of one disk.".into();
        }
        (Promise::DurableF, 1) => "An acknowledged write survives the loss of two disks",
        (Promise::DurableF, _) => "An acknowledged write survives the loss of three disks",
        (Promise::ConcurrentWrites, _) => {
            "If two clients write a key at the same time, both values are kept"
        }
        (Promise::ReadYourWrites, _) => {
            "A client reads its own acknowledged writes, whichever node it asks"
        }
        (Promise::Regular, _) => {
            "A read returns every write that was acknowledged before it, whoever wrote"
        }
        (Promise::MonotonicReads, _) => {
            "Reads do not go back: a client that has read a value does not read an older one later"
        }
        (Promise::Linearizable, _) => {
            "Clients cannot tell the replicas from a single copy (linearizability)"
        }
        (Promise::Converges, 0) => "Replicas become equal",
        (Promise::Converges, _) => {
            &format!("Replicas that differ after {} become equal again", terms.kinds())
        }
    };
    format!("{kept}{}.", if most.is_none() { ", as long as nothing fails" } else { "" })
}

/// Returns the clause that says when a guarantee breaks, such as ` if a disk is lost or the network
/// splits`.
fn conditions(promise: Promise, when: &str, ways: &[FaultCounts]) -> String {
    let disk = |way: &FaultCounts| way[Fault::DiskLoss] == way.total();
    // `durable-f` means that a write survives the loss of one more disk. `ways` does not count that
    // disk, so add it to the text.
    if promise == Promise::DurableF {
        return match ways {
            [way] if disk(way) && way.total() == 1 => format!("{when} two disks are lost"),
            [way] if disk(way) && way.total() == 2 => format!("{when} three disks are lost"),
            ways if ways.iter().any(|way| way.total() == 0) => format!("{when} one disk is lost"),
            ways => {
                let other = |fault, times| match (fault, times) {
                    (Fault::DiskLoss, 1) => "another disk is lost",
                    _ => clause(fault, times),
                };
                format!("{when} a disk is lost and {}", any_of(ways, other))
            }
        };
    }
    match ways.iter().any(|way| way.total() == 0) {
        true if promise == Promise::ConcurrentWrites => String::new(),
        true => ", even if nothing fails".into(),
        false => format!("{when} {}", any_of(ways, clause)),
    }
}

/// Sets of faults as clauses, such as `a disk is lost or the network splits`.
fn any_of(ways: &[FaultCounts], clause: fn(Fault, u8) -> &'static str) -> String {
    let clauses: Vec<String> = ways
        .iter()
        .map(|way| {
            let faults: Vec<&str> = way.iter().map(|(fault, times)| clause(fault, times)).collect();
            faults.join(" and ")
        })
        .collect();
    listed(clauses, " or ")
}

fn clause(fault: Fault, times: u8) -> &'static str {
    match (fault, times) {
        (Fault::Crash, 1) => "a node crashes",
        (Fault::Crash, _) => "nodes crash twice",
        (Fault::Drop, 1) => "a message is lost",
        (Fault::Drop, _) => "two messages are lost",
        (Fault::Duplicate, 1) => "a message arrives twice",
        (Fault::Duplicate, _) => "two messages arrive twice",
        (Fault::Timeout, 1) => "a node has an early timeout",
        (Fault::Timeout, _) => "there are two early timeouts",
        (Fault::DiskLoss, 1) => "a disk is lost",
        (Fault::DiskLoss, _) => "two disks are lost",
        (Fault::Partition, 1) => "the network splits",
        (Fault::Partition, _) => "the network splits twice",
        (Fault::FullDisk, _) => "a disk is full",
        (Fault::RepeatedPut, _) => "a put arrives again",
        (Fault::Suspicion, _) => "a node misses heartbeats",
        (Fault::OneWayPartition, _) => "some nodes are not heard",
        (Fault::LostAnswer, _) => "an answer is lost",
    }
}

fn lower(sentence: &str) -> String {
    let mut letters = sentence.chars();
    letters.next().map_or_else(String::new, |first| first.to_lowercase().chain(letters).collect())
}

/// Returns short notes that explain how the cluster's settings affect the answers.
pub fn notes(cluster: &Cluster) -> Vec<String> {
    let mut notes = Vec::new();
    if cluster.quorum == Quorum::Sloppy {
        notes.push(if cluster.nodes > cluster.n { format!(
            "Sloppy quorums: if an owner of a key does not answer, a fallback takes the write and \
             hands it over later. So requests are answered while owners are down. But a read may then \
             ask other nodes than those that hold the write. Every node beyond the {} owners of a key \
             is a fallback.",
            cluster.n
        ) } else { format!(
            "Sloppy quorums make no difference here: all {} nodes own every key, so there is no \
             fallback. With more nodes the answers change.",
            cluster.n
        ) });
    }
    if cluster.durability != Durability::Durable {
        notes.push(
            "Writes are answered before they are on disk, so a crash can undo the copy of a node."
                .into(),
        );
    }
    notes
}

/// Returns a one-line title with the cluster's settings. The title may show the size as "5+ nodes"
/// instead of "5 nodes". It does so if the cluster has the default size for sloppy quorums
/// (`enough_nodes`), because adding nodes beyond that size does not change the answers.
pub fn title(cluster: &Cluster) -> String {
    let is_least = cluster.nodes == enough_nodes(cluster) && cluster.nodes > cluster.n;
    let nodes = if is_least || cluster.nodes == u8::MAX {
        format!("{}+ nodes", cluster.nodes)
    } else {
        counted(cluster.nodes.into(), "node")
    };
    // Mention in the title that anti-entropy is off, because that setting changes the answers.
    let absent = if cluster.anti_entropy { "" } else { ", anti-entropy off" };
    format!("{}{absent}", cluster.line(&nodes))
}

/// Returns the command-line flags with which `dynamo promises` checks this cluster.
pub fn flags(cluster: &Cluster) -> String {
    let nodes = cluster.nodes;
    let is_usual = nodes == enough_nodes(cluster);
    let nodes = if is_usual { String::new() } else { format!(" --nodes {nodes}") };
    crate::scenario::setting_flags(cluster, &[]) + &nodes
}
