//! Tests that the abstraction, a smaller model for large scenarios, allows every behaviour of the
//! full model. Comparing verdicts would miss most bugs in the abstraction, because other runs
//! usually violate the same property. The test therefore compares the observable states in which no
//! client is waiting.

use super::{passes, random, world};
use crate::is_whole;
use dynamo_models::cluster_model::hashed::fingerprint;
use dynamo_models::cluster_model::{Abstraction, PremiseError, State};
use dynamo_models::scenario::{FaultCounts, Property, Scenario};
use dynamo_models::search::{Marks, Space, Threads};
use dynamo_protocol::store::RecordKey;
use std::collections::{BTreeMap, BTreeSet, HashSet};

/// Maps the fingerprint of each observable state to the fault counts with which it was reached.
type Observed = BTreeMap<u64, BTreeSet<FaultCounts>>;

/// Records the observable part of `state`, unless a client is waiting. That part is the nodes'
/// copies and hints, the clients' state and answers, and the writes that each put replaced.
fn observe(observed: &mut Observed, state: &State) {
    let (mut clients, ghost) = (state.run.clients.clone(), &state.run.ghost);
    if clients.iter().any(|client| client.waiting.is_some()) {
        return;
    }
    // Ignore outdated node addresses (aliases): a client sees only the put that fails as a result.
    for client in &mut clients {
        client.stale_aliases = 0;
    }
    let is_copy =
        |(name, _): &(&RecordKey, _)| matches!(name, RecordKey::Object(_) | RecordKey::Hint { .. });
    let copies =
        state.nodes.iter().map(|host| Vec::from_iter(host.disk().records().filter(is_copy)));
    let answers = Vec::from_iter(ghost.history.iter().flatten().map(|operation| operation.phase));
    let replaced = Vec::from_iter(ghost.called.iter().map(|put| ghost.overwrote(put)));
    let seen =
        fingerprint(&(Vec::from_iter(copies), clients, answers, replaced, ghost.acknowledged));
    observed.entry(seen).or_default().insert(state.spent);
}

/// All states of a space; `None` if there are more than `most`.
pub(super) fn states<S: Space>(space: &S, most: usize) -> Option<Vec<S::State>> {
    let (mut all, mut seen, mut done) = (vec![space.initial()], HashSet::new(), 0);
    while let Some(state) = all.get(done).cloned() {
        space.successors(&state, &mut Marks::default(), &mut |_, after| {
            all.extend(seen.insert(space.fingerprint(after)).then(|| after.clone()));
        });
        done += 1;
        if all.len() > most {
            return None;
        }
    }
    Some(all)
}

/// Asserts that the abstraction (a smaller model) reaches every observable state of the full model.
/// Also asserts that the protocol core meets the abstraction's assumptions. Returns the number of
/// observable states, or `None` if the scenario has more than `most` states.
fn compare(scenario: &Scenario, most: usize) -> Option<usize> {
    let (observations, premises) = cover(scenario, most)?;
    assert_eq!(premises, Ok(()), "{}", scenario.to_toml());
    Some(observations)
}

/// Like [`compare`], but does not assert that the protocol core meets the abstraction's
/// assumptions. It returns the result of that check, together with the number of observable states.
pub(super) fn cover(scenario: &Scenario, most: usize) -> Option<(usize, Result<(), PremiseError>)> {
    let [_, model] = passes(scenario);
    let whole = model.packed();
    let mut abstraction = Abstraction::of(&model).expect("it is covered");
    // The checker adds a final read to each run. To save states, the abstraction may omit that read
    // in runs with faults. Asking for `regular` makes it keep the read, as the full model does.
    abstraction.judge_only(&[Property::Regular]);
    let (mut real, mut allowed) = (Observed::new(), Observed::new());
    states(&whole, most)?.iter().for_each(|state| observe(&mut real, &whole.unpack(state)));
    for state in states(&abstraction, usize::MAX)? {
        abstraction.combinations(&state).iter().for_each(|state| observe(&mut allowed, state));
    }
    let is_allowed = |seen: &u64, spent: &FaultCounts| {
        allowed.get(seen).is_some_and(|faults| faults.iter().any(|it| it.is_within(*spent)))
    };
    let missed =
        real.iter().filter(|(seen, faults)| !faults.iter().all(|spent| is_allowed(seen, spent)));
    assert_eq!(missed.count(), 0, "observations are missed in\n{}", scenario.to_toml());
    Some((real.len(), abstraction.check_premises(Threads::new(None), &|| true)))
}

/// These scenarios are chosen so that the test detects the deliberate bugs in
/// `mistakes/reductions.toml`.
#[test]
#[ignore = "slow: `.ci/run slow` runs it"]
fn the_abstraction_misses_no_observation() {
    let sloppy = "nodes=3 n=2 r=1 w=2 read-repair='off' anti-entropy='off'";
    let zones = "nodes=3 n=3 r=1 w=1 zones=['a','a','b'] read-repair='off' anti-entropy='off'";
    for (cluster, scripts, faults) in [
        ("nodes=2 n=2 r=1 w=1", "put k@0|get k@1,put k@1", "drops=1"),
        (
            "nodes=2 n=2 r=2 w=2 versioning='last-writer-wins' anti-entropy='off'",
            "put k@0|get k@1,put k@1",
            "",
        ),
        ("nodes=3 n=3 r=2 w=1 read-repair='blocking' anti-entropy='off'", "put k@0|get k@1", ""),
        ("nodes=2 n=2 r=2 w=1 anti-entropy='off'", "put k@0|get k@1", "disk-losses=1"),
        (
            "nodes=2 n=2 r=1 w=2 read-repair='blocking' anti-entropy='off'",
            "put k@1,get k@1",
            "drops=1",
        ),
        ("nodes=2 n=1 r=1 w=1 versioning='last-writer-wins'", "put k@1|put k@0", ""),
        ("nodes=2 n=1 r=1 w=1", "get k@1,put k@1,put k@0,get k@1", "timeouts=1 disk-losses=1"),
        (sloppy, "put k@0,get k@0", "crashes=1"),
        (sloppy, "put k@0,get k@2", "partitions=1"),
        // A hint that the partition holds up reaches its fallback after the get has asked that node.
        (
            "nodes=3 n=2 r=2 w=2 read-repair='off' anti-entropy='off'",
            "put k@0,get k@1",
            "partitions=1",
        ),
        (sloppy, "put k@0,get k@0", "timeouts=1 duplicates=1"),
        (sloppy, "put k@0", "drops=1 disk-losses=1"),
        (sloppy, "put k@0,get k@1", "full-disks=1"),
        (zones, "put k@0 w=each-quorum,get k@2", "zone-cuts=1"),
        (zones, "put k@0", "zone-loss='b'"),
        (zones, "put k@1,put k@2|get k@0 r=local-quorum", ""),
        (sloppy, "put k@0,put k@0", "crashes=1 restored-disks='on'"),
        (
            "nodes=2 n=1 r=1 w=1",
            "get k@1,put k@1,put k@0,get k@1",
            "timeouts=1 crashes=1 restored-disks='on'",
        ),
        (
            "nodes=4 n=3 r=1 w=1 quorum='strict' anti-entropy='off'",
            "put a@2,put b@0",
            "one-way-partitions=1",
        ),
    ] {
        let scenario = world(cluster, scripts, &format!("[faults]\n{}", faults.replace(' ', "\n")));
        assert!(compare(&scenario, usize::MAX) > Some(5), "{cluster}: {scripts}");
    }
}

/// Under last-writer-wins, a put may replace the puts that were acknowledged before it began. So the
/// abstraction must keep the runs in which the answer to a forwarded put is late. The scenario has a
/// `[past]`, because without one the model lets a put with W=1 overlap the next put anyway.
#[test]
fn the_abstraction_keeps_a_late_acknowledgement_under_last_writer_wins() {
    let cluster = "nodes=2 n=1 r=1 w=1 versioning='last-writer-wins'";
    let scenario = world(cluster, "put k@0,put k@1|put k@0", "[past]\nwrites = ['v1 on 0']");
    assert!(compare(&scenario, usize::MAX) > Some(5));
}

#[test]
fn the_abstraction_misses_no_observation_of_a_random_scenario() {
    let (wanted, most) = if is_whole() { (300, 30_000) } else { (15, 4_000) };
    let covered = (0..).map(random::scenario).filter(|it| Abstraction::refusal(it).is_none());
    let compared = covered.filter_map(|scenario| compare(&scenario, most));
    let observations: usize = compared.take(wanted).sum();
    println!("{wanted} scenarios, {observations} observations");
    assert!(observations > 5 * wanted);
}

#[test]
fn the_abstraction_misses_no_observation_with_levels_zones_or_backups() {
    let (wanted, most) = if is_whole() { (200, 30_000) } else { (15, 4_000) };
    let compared = (0..).filter_map(|seed| compare(&random::operated(seed), most));
    let observations: usize = compared.take(wanted).sum();
    println!("{wanted} scenarios, {observations} observations");
    assert!(observations > 5 * wanted);
}

/// The search engine stores only the low 64 bits of a state's fingerprint, so those bits alone must
/// distinguish all states. The scenarios vary the parts of an abstract state that are encoded in
/// the highest bits of the hash's input: the disk backups, and the links between the last nodes.
#[test]
fn the_bits_that_the_engine_keeps_tell_all_states_apart() {
    for (cluster, steps, faults) in [
        ("nodes = 2, n = 2, durability = 'buffered'", "'put k@0', 'put k@1'", "crashes = 1"),
        ("nodes = 7, n = 7, quorum = 'strict'", "'put k@6'", "partitions = 1"),
    ] {
        let text = format!(
            "format = 1\ncluster = {{ {cluster}, r = 1, w = 1, anti-entropy = 'off' }}\n\
             client = [{{ steps = [{steps}] }}]\nfaults = {{ {faults} }}\nexpect.no-lost-write = '?'"
        );
        let [model, _] = passes(&Scenario::parse(&text, "bits").unwrap());
        let space = Abstraction::of(&model).unwrap();
        let all = states(&space, usize::MAX).unwrap();
        let long = BTreeSet::from_iter(all.iter().map(|it| space.fingerprint(it)));
        let kept = BTreeSet::from_iter(long.iter().map(|it| *it as u64));
        assert_eq!(kept.len(), long.len(), "{cluster}");
    }
}
