//! A running cluster in the page: simulated here, or made of real nodes by `dynamo web`.
//!
//! | query | its answer |
//! |---|---|
//! | `cluster` | the form that describes a cluster (`setup.rs`) |
//! | `watch` | a running cluster (`view.rs`) |
//! | `tick` | lets time pass, and shows what has changed. The page asks again and again |
//! | `requests` | all finished requests, as CSV or JSON (`saved.rs`) |
//!
//! The command `start` starts a cluster, and `act` does something to it: a request, a fault, a load
//! (`act.rs`).

mod act;
pub(crate) mod answers;
mod numbers;
mod saved;
mod setup;
mod simulated;
mod view;

pub use setup::Plan;

use crate::{Query, Refusal};
use answers::Answers;
use dynamo_protocol::ids::Key;
use dynamo_protocol::message::{Answer, Operation};
use dynamo_protocol::ring::Ring;
use dynamo_simulator::live::name_of_answer;
pub use dynamo_simulator::live::{Finished, Flight, NodeState};
use dynamo_simulator::pbs::Histogram;
use maud::{Markup, html};
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// The maximum number of running clusters. The page refuses to start another one.
const MAX_CLUSTERS: usize = 3;

/// A running cluster, simulated or real, that the page can observe and control. When a method
/// fails, its error is one sentence for the user.
pub trait Running: Send {
    /// Advances the cluster after `ms` milliseconds of real time have passed.
    fn advance(&mut self, ms: f64);
    fn look(&mut self) -> Snapshot;
    fn change(&mut self, change: Change) -> Result<(), String>;
    /// Sends one request, and returns a number that identifies its reply in [`Running::answers`].
    /// The node must be up.
    fn ask(&mut self, node: usize, key: Key, operation: Operation) -> u64;
    /// The replies since the last call.
    fn answers(&mut self) -> Vec<Reply>;
    /// Starts clients that send `count` requests in total.
    fn load(&mut self, load: &dynamo_simulator::Load, count: u64) -> Result<(), String>;
    /// Returns all finished requests of the clients that `load` started.
    fn finished(&self) -> Vec<Finished>;
}

/// The result of a request, as (request number, answer or error). If the number is `None`, the
/// error is about a change to the cluster and not about a request.
pub struct Reply {
    pub ticket: Option<u64>,
    pub answer: Result<Answer, Unanswered>,
    /// When the request has ended, on the clock of [`Snapshot::now_ms`].
    pub ended_ms: f64,
}

/// Why a [`Reply`] has no answer. The string in each variant explains the cause to the user.
#[derive(Clone, Debug)]
pub enum Unanswered {
    /// The request could not be delivered, and a put is certainly not applied.
    NotSent(String),
    /// The client has stopped waiting. A put may be applied, now or later.
    GivenUp(String),
    /// A change to the cluster has failed.
    NotChanged(String),
}

/// Returns the name under which the saved requests list this result, such as `puts-stored`.
pub fn name_of_result(result: &Result<Answer, Unanswered>) -> &'static str {
    match result {
        Ok(answer) => name_of_answer(answer),
        Err(Unanswered::NotSent(_)) => "not-sent",
        Err(Unanswered::GivenUp(_) | Unanswered::NotChanged(_)) => "given-up",
    }
}

/// An action that the user can apply to a cluster or to one of its nodes.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Change {
    Fail(usize),
    /// Kill a node and delete its disk.
    Wipe(usize),
    /// Start a node that was killed.
    Restart(usize),
    /// Pause a node's process.
    Pause(usize),
    Resume(usize),
    /// Move a node to the other side of a network partition.
    CutOff(usize),
    Rejoin(usize),
    Join,
    /// Remove a node from the cluster.
    Remove(usize),
    /// Let time pass at this multiple of real time; 0 stops it.
    Speed(f64),
    Step,
}

#[derive(Clone, Debug, Default)]
pub struct Snapshot {
    /// Milliseconds since the cluster was started, on its own clock.
    pub now_ms: f64,
    /// The speed of the simulated clock, as a multiple of real time; `None` for real nodes.
    pub speed: Option<f64>,
    /// The state of each node, indexed by node number.
    pub nodes: Vec<NodeState>,
    pub ring: Option<Arc<Ring>>,
    /// The messages in flight, if this kind of cluster can show them.
    pub flights: Vec<Flight>,
    /// Whether nodes are joining or leaving.
    pub is_changing: bool,
    /// Whether all replicas agree and no hint is left; `None` while a node cannot be asked.
    pub agree: Option<bool>,
    /// The number of requests that the load's clients have finished.
    pub finished: u64,
    /// Whether the load's clients are still sending requests.
    pub is_loaded: bool,
    /// Latency of the gets and of the puts that have succeeded, in milliseconds.
    pub latency: [Histogram; 2],
    /// Counts of stale gets, grouped by the time since the key's latest write was acknowledged.
    pub staleness: dynamo_simulator::Staleness,
}

pub type StartReal = Box<dyn Fn(&Plan) -> Result<Box<dyn Running>, String> + Send + Sync>;

#[derive(Default)]
pub struct Clusters {
    running: Mutex<BTreeMap<u64, Arc<Mutex<Watched>>>>,
    /// The number of clusters started so far, from which a new cluster gets its id. An id is never
    /// reused, so a link to a stopped cluster cannot open a different one.
    started: AtomicU64,
    /// A function that starts real nodes; `None` where that is impossible, as in the browser.
    real: Option<StartReal>,
}

/// A running cluster, together with the page's state for it: the answers to the user's requests,
/// and the selected node and key.
struct Watched {
    plan: Plan,
    cluster: Box<dyn Running>,
    answers: Answers,
    /// The node whose details are shown.
    chosen: Option<usize>,
    /// The key whose owners are shown.
    key: Option<String>,
    ticks: u64,
}

impl Watched {
    fn look(&mut self) -> Snapshot {
        let mut sight = self.cluster.look();
        self.answers.take(self.cluster.answers());
        act::send_deletes(self);
        for (number, node) in sight.nodes.iter_mut().enumerate().filter(|(_, node)| !node.is_up) {
            // The node is down. Its copies are unknown, because it may have lost its disk. It will
            // never answer the requests that were waiting for it.
            node.copies = None;
            self.answers.give_up(number, sight.now_ms);
        }
        sight.finished += self.answers.finished.len() as u64;
        for (all, by_hand) in sight.latency.iter_mut().zip(&self.answers.latency) {
            all.add(by_hand);
        }
        sight
    }
}

fn locked<T: ?Sized>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Clusters {
    /// Creates an empty set of clusters that can also start real nodes, by calling `real`.
    pub fn with_real(real: StartReal) -> Clusters {
        Clusters { real: Some(real), ..Clusters::default() }
    }

    pub fn end(&self) {
        let ended = std::mem::take(&mut *locked(&self.running));
        drop(ended);
    }

    fn find(&self, query: &Query) -> Result<(u64, Arc<Mutex<Watched>>), Refusal> {
        let id: u64 = query.parsed("id")?.unwrap_or(0);
        let found = locked(&self.running).get(&id).cloned();
        let ended = "This cluster has stopped. Choose Cluster above to start another one.";
        found.map(|found| (id, found)).ok_or_else(|| Refusal::new(ended))
    }
}

pub(crate) fn form(query: &Query, clusters: &Clusters) -> Markup {
    let running = locked(&clusters.running);
    let running = running.iter().map(|(id, watched)| (*id, locked(watched).plan.clone())).collect();
    setup::page(query, clusters.real.is_some(), running)
}

/// Starts the cluster that the command describes, and redirects the page to it.
pub(crate) fn start(query: &Query, clusters: &Clusters) -> Result<Markup, Refusal> {
    let plan = Plan::read(query)?;
    if locked(&clusters.running).len() >= MAX_CLUSTERS {
        return Err(Refusal::new(format!("{MAX_CLUSTERS} clusters are running. Stop one first.")));
    }
    let cluster = match (plan.is_real, &clusters.real) {
        (false, _) => simulated::start(&plan),
        (true, Some(start)) => start(&plan),
        (true, None) => Err("real nodes need `dynamo web`; this page can simulate them".into()),
    };
    let cluster =
        cluster.map_err(|why| Refusal::new(format!("The cluster does not start: {why}.")))?;
    let id = clusters.started.fetch_add(1, Ordering::Relaxed) + 1;
    let (answers, chosen, key, ticks) = (Answers::default(), None, None, 0);
    let watched = Watched { plan, cluster, answers, chosen, key, ticks };
    locked(&clusters.running).insert(id, Arc::new(Mutex::new(watched)));
    Ok(html! { div data-go=(Query::new("watch").with("id", id)) {} })
}

pub(crate) fn watch(query: &Query, clusters: &Clusters) -> Result<Markup, Refusal> {
    let (id, watched) = clusters.find(query)?;
    Ok(view::page(id, &mut locked(&watched)))
}

/// Stops a cluster, and redirects to the form.
pub(crate) fn end(query: &Query, clusters: &Clusters) -> Result<Markup, Refusal> {
    let (id, _) = clusters.find(query)?;
    let ended = locked(&clusters.running).remove(&id);
    drop(ended);
    Ok(html! { div data-go="cluster" {} })
}

/// Advances a cluster by the query's `ms` milliseconds, and renders the parts that may have
/// changed.
pub(crate) fn tick(query: &Query, clusters: &Clusters) -> Result<Markup, Refusal> {
    let (id, watched) = clusters.find(query)?;
    let mut watched = locked(&watched);
    let ms: f64 = query.parsed("ms")?.unwrap_or(0.0);
    // Limit the time step. Otherwise the cluster's time would jump after the browser has suspended
    // the page.
    watched.cluster.advance(ms.clamp(0.0, 250.0));
    watched.ticks += 1;
    let is_slow_turn = watched.ticks % 8 == 1;
    Ok(view::parts(id, &mut watched, is_slow_turn))
}

/// Executes the command, and shows the result.
pub(crate) fn act(query: &Query, clusters: &Clusters) -> Result<Markup, Refusal> {
    let (id, watched) = clusters.find(query)?;
    let mut watched = locked(&watched);
    act::act(query, &mut watched)?;
    Ok(view::parts(id, &mut watched, true))
}

pub(crate) fn requests(query: &Query, clusters: &Clusters) -> Result<String, Refusal> {
    let (_, watched) = clusters.find(query)?;
    let watched = locked(&watched);
    let of_load = watched.cluster.finished().into_iter().map(saved::Row::from);
    let mut rows = Vec::from_iter(of_load.chain(watched.answers.finished.iter().cloned()));
    rows.sort_by(|one, other| one.at_ms.total_cmp(&other.at_ms));
    if query.get("format") == Some("json") { saved::json(&rows) } else { saved::csv(rows) }
}
