//! Draws random claims from the answers of `dynamo promises`, and random scenarios that meet a
//! claim's conditions.

use dynamo_models::analyses::promises::words::Answer;
use dynamo_models::analyses::promises::{
    Condition, Promise, Terms, is_settled, may_be_down_by_rule,
};
use dynamo_models::scenario::{
    Cluster, Durability, Fault, FaultCounts, Faults, MAX_NODES, Op, Property, Quorum, ReadRepair,
    Scenario, Schedule, Settings, Step, Subject, Versioning,
};
use dynamo_models::search::Limits;
use dynamo_protocol::policy::Policy;
use rand::RngExt as _;
use rand::seq::IndexedRandom as _;
pub(super) use rand_xoshiro::Xoshiro256PlusPlus as Rng;

/// The state limit of a search that `dynamo promises` runs to answer a question. It needs a search
/// only if neither its precomputed table nor a rule has the answer.
const MAX_ANSWER_STATES: u64 = 10_000;

/// The maximum number of searches that may run while one claim is drawn.
const MAX_SEARCHES: u8 = 2;

/// A claim by `dynamo promises` that a property holds for a cluster, under the conditions `terms`.
#[derive(Clone, Debug)]
pub(super) struct Claim {
    pub(super) cluster: Cluster,
    pub(super) property: Property,
    pub(super) terms: Terms,
    /// The number of nodes that may lose their disk or be down (the scenario's setting `f`).
    pub(super) f: u8,
}

pub(super) fn one_of<T: Copy>(rng: &mut Rng, choices: &[T]) -> T {
    *choices.choose(rng).expect("some choices")
}

pub(super) fn cluster(rng: &mut Rng) -> Cluster {
    use Durability::{Buffered, Durable, OneDurable};
    use Versioning::{Dotted, LastWriterWins, VectorClock};
    let n = one_of(rng, &[1, 2, 2, 2, 2, 2, 2, 2, 2, 3, 3, 3, 3, 3, 4, 5]);
    let limit = one_of(rng, &[None, None, Some(1), Some(2)]);
    let settings = Settings {
        quorum: one_of(rng, &[Quorum::Strict, Quorum::Strict, Quorum::Sloppy]),
        read_repair: one_of(rng, &[ReadRepair::ALL, &[ReadRepair::Blocking]].concat()),
        versioning: one_of(rng, &[Dotted, Dotted, LastWriterWins, VectorClock { limit }]),
        durability: one_of(rng, &[Durable, Durable, Durable, Durable, Buffered, OneDurable]),
        anti_entropy: rng.random_bool(0.2),
        handoff: rng.random_bool(0.9),
        ..Settings::new(n, rng.random_range(1..=n), rng.random_range(1..=n))
    };
    let nodes = (n + one_of(rng, &[0, 0, 1, 1, 1, 2, 3])).min(MAX_NODES);
    Cluster { nodes, settings, policy: Policy::default() }
}

/// Draws a claim about a random cluster. The kind of claim is drawn first, so that guarantees which
/// rarely hold are tested as often as the others.
pub(super) fn claim(rng: &mut Rng) -> Claim {
    if rng.random_bool(0.05) {
        let cluster = cluster(rng);
        let property = one_of(rng, &[Property::AvailableWrites, Property::AvailableReads]);
        let mut terms = Terms::default();
        terms.most_nodes = Some(cluster.nodes);
        return Claim { cluster, property, terms, f: may_be_down_by_rule(&cluster, property) };
    }
    let promise = one_of(rng, Promise::ALL);
    let mut most = one_of(rng, &[0, 1, 1, 1, 1, 1, 1, 2]);
    let mut searches = if most == 2 || rng.random_bool(0.15) { MAX_SEARCHES } else { 0 };
    loop {
        // A claim about two faults needs a search. So if no more searches are allowed, draw a claim
        // about at most one fault.
        most = if searches == 0 { most.min(1) } else { most };
        let cluster = cluster(rng);
        let is_settled = is_settled(&cluster, promise, most);
        let is_searched = !is_settled && searches > 0 && cluster.n <= 3;
        searches -= u8::from(is_searched);
        if (is_settled || is_searched)
            && let Some(terms) = kept(&cluster, promise, most)
        {
            return Claim { cluster, property: promise.property(), terms, f: 1 };
        }
    }
}

/// Returns the conditions under which `promise` holds, if there are any. Even a "No" from
/// `dynamo promises` can yield such conditions. If that answer lists every fault that breaks the
/// guarantee, then the guarantee holds under all other faults.
fn kept(cluster: &Cluster, promise: Promise, most: u8) -> Option<Terms> {
    let limits = super::limits(MAX_ANSWER_STATES);
    // The suggested remedies are not needed here, so their searches are stopped at once.
    let answer = if is_settled(cluster, promise, most) {
        Answer::find(cluster, promise, most, Limits { states: Some(0), ..limits }, &mut |_| true)
    } else {
        Answer::searched(cluster, promise, most, limits, &mut |_| true)
    };
    let Answer { broken_by, is_example, mut terms, .. } = answer.expect("a cluster");
    for way in broken_by? {
        let (fault, _) = way.iter().next().filter(|_| most == 1 && !is_example)?;
        terms.faults.budgets[fault] = 0;
        terms.most_nodes = Some(cluster.nodes);
    }
    Some(terms)
}

/// Draws a random scenario that meets the conditions of `claim`.
pub(super) fn scenario(claim: &Claim, rng: &mut Rng) -> Scenario {
    let Claim { mut cluster, property, ref terms, f } = *claim;
    let more = cluster.nodes + one_of(rng, &[0, 0, 1]);
    cluster.nodes = more.min(terms.most_nodes.unwrap_or(MAX_NODES));
    let (mut clients, schedule) = scripts(claim, rng);
    let key =
        if rng.random_bool(0.3) { format!("k~{}", rng.random_range(1..1000)) } else { "k".into() };
    for step in clients.iter_mut().flatten() {
        step.key = key.clone();
        step.contact = rng.random_bool(0.8).then(|| rng.random_range(0..cluster.nodes));
    }
    let mut scenario = Scenario::of("Drawn".into(), cluster, clients, faults(terms, rng));
    (scenario.schedule, scenario.f, scenario.expect) = (schedule, f, vec![(property, None)]);
    if key != "k" {
        scenario.placement.weights = (0..cluster.nodes).map(|_| rng.random_range(1..=3)).collect();
        // Add zones only if the property does not depend on `f`, the number of nodes that may fail.
        // With zones, `f` would mean a number of zones.
        if property.subject() == Subject::Answer || property == Property::NoLostWrite {
            scenario.placement.zones = zones(cluster.nodes, rng);
        }
    }
    scenario
}

pub(super) fn zones(nodes: u8, rng: &mut Rng) -> Vec<String> {
    (0..nodes).map(|_| one_of(rng, &["a", "b", "c"]).into()).collect()
}

/// Draws the clients' requests at random: one to three puts by one or two writers, and enough gets
/// to expose a violation of the property.
fn scripts(claim: &Claim, rng: &mut Rng) -> (Vec<Vec<Step>>, Schedule) {
    let has = |condition| claim.terms.has(condition);
    let step = |op| Step::at(op, None);
    let mut clients = vec![Vec::new(); rng.random_range(1..=2)];
    // If the claim limits the number of coordinators, limit the number of puts to the same value.
    // Each put could have a different coordinator.
    let most = (1..3).find(|&most| has(Condition::FewCoordinators(most))).unwrap_or(3);
    for put in 0..usize::from(one_of(rng, &[1, 1, 1, 1, 2, 2, 2, 3]).min(most)) {
        let writer = put % clients.len();
        // Before the first put there is nothing to get.
        let gets_first = put > 0 && (has(Condition::GetsFirst) || rng.random_bool(0.2));
        clients[writer].extend(gets_first.then(|| step(Op::Get)));
        clients[writer].push(step(Op::Put));
    }
    clients.retain(|script| !script.is_empty());
    let takes_turns = clients.len() > 1 && (has(Condition::OneWriter) || rng.random_bool(0.2));
    let gets = match claim.property {
        Property::ReadYourWrites | Property::Regular => 1,
        Property::MonotonicReads => 2,
        Property::Linearizable => rng.random_range(1..=2),
        _ => one_of(rng, &[0, 0, 0, 1]),
    };
    if gets > 0 && claim.property != Property::ReadYourWrites && rng.random_bool(0.7) {
        clients.push(Vec::new());
    }
    clients.last_mut().expect("a writer").extend(vec![step(Op::Get); gets]);
    (clients, if takes_turns { Schedule::Sequential } else { Schedule::Concurrent })
}

/// Draws the faults of a scenario: either all faults that `terms` allows, or only one or two kinds,
/// which gives a smaller state space.
fn faults(terms: &Terms, rng: &mut Rng) -> Faults {
    let mut faults = terms.faults;
    let kinds: Vec<(Fault, u8)> = faults.budgets.iter().collect();
    if !kinds.is_empty() && rng.random_bool(0.8) {
        faults.budgets = FaultCounts::default();
        for _ in 0..rng.random_range(1..=2) {
            let (fault, times) = one_of(rng, &kinds);
            faults.budgets[fault] = times;
        }
    }
    faults.skewed_clocks = !terms.has(Condition::ClocksAgree) && rng.random_bool(0.2);
    faults
}
