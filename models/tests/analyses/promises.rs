//! Compares the answers of `dynamo promises` with three sources: the precomputed table of search
//! results, new searches, and larger scenarios.

use crate::{is_whole, sampled};
use dynamo_models::analyses::promises::{
    Promise, by_rule, counterexample, explored, known, may_be_down, may_be_down_by_rule, proved,
    remedies, smallest, table,
};
use dynamo_models::analyses::theorems::Configuration;
use dynamo_models::check::{Strategy, decide};
use dynamo_models::scenario::{
    Cluster, Durability, Faults, Op, Property, Quorum, Scenario, Schedule, Step, Versioning,
};
use dynamo_models::search::Limits;
use dynamo_models::trace::{Found, model_for};
use dynamo_protocol::settings::Given;

fn cluster(name: &str) -> Cluster {
    name.parse::<Configuration>().expect("a configuration").scenario(0).cluster
}

/// Small configurations with strict and sloppy quorums, and one with three replicas.
const SMALL: [&str; 6] = [
    "211-strict-off",
    "212-strict-async",
    "221-strict-blocking",
    "222-strict-async",
    "212-sloppy-off",
    "311-strict-off",
];

#[test]
fn what_breaks_a_promise_has_a_run_that_shows_it() {
    for (name, &promise) in
        SMALL.iter().flat_map(|name| Promise::ALL.iter().map(move |p| (name, p)))
    {
        let cluster = cluster(name);
        let Some(known) = known(&cluster, promise) else { continue };
        for &faults in known {
            let run = counterexample(&cluster, promise, faults, Limits::default(), &mut |_| true);
            let Ok(Found::Trace(run)) = run else { panic!("{name}, {promise}, {faults}: no run") };
            assert!(run.refutes(), "{name}, {promise}, {faults}");
            assert_eq!(run.story().len(), run.steps.len());
        }
    }
}

/// `dynamo promises` uses rules to answer for clusters that are too large to search. These rules
/// must agree with every search result in the precomputed table.
#[test]
fn rules_say_what_every_row_of_the_table_says() {
    let mut compared = 0;
    for row in table::rows().iter().filter(|row| row.configuration.n > 1) {
        let cluster = row.configuration.scenario(0).cluster;
        for &promise in Promise::ALL.iter().filter(|it| **it != Promise::ConcurrentWrites) {
            let (name, property) = (row.configuration, promise.property());
            let (ruled, is_example) = by_rule(&cluster, promise).expect("a rule");
            let found = row.broken_by(property).expect("a column");
            assert_eq!(ruled.is_empty(), found.is_empty(), "{name}, {promise}");
            assert!(ruled.iter().all(|way| found.contains(way)), "{name}, {promise}: {ruled:?}");
            let is_whole = !is_example && !row.is_example(property);
            assert!(!is_whole || ruled == found, "{name}, {promise}: {ruled:?}, {found:?}");
            compared += 1;
        }
    }
    assert_eq!(compared, 78 * 7);
}

/// The theorems are proved for an abstract model, while the precomputed table comes from searches
/// of the real protocol code. The table must not contradict any theorem.
#[test]
fn no_search_of_the_table_contradicts_a_theorem() {
    let mut compared = 0;
    for row in table::rows() {
        let cluster = row.configuration.scenario(0).cluster;
        let promises = Promise::ALL.iter().filter(|it| **it != Promise::ConcurrentWrites);
        for (&promise, most) in promises.flat_map(|promise| [(promise, 0), (promise, 1)]) {
            let found = row.broken_by(promise.property()).expect("a column");
            if proved(&cluster, promise, most).is_some() {
                let name = row.configuration;
                assert!(found.iter().all(|way| way.total() > most), "{name}, {promise}: {found:?}");
                compared += 1;
            }
        }
    }
    assert!(compared > 250, "{compared}");
}

#[test]
fn a_theorem_applies_only_within_its_assumptions() {
    let mut base = cluster("323-strict-async");
    base.anti_entropy = true;
    let all = |cluster: &Cluster, most| {
        Vec::from_iter(
            Promise::ALL.iter().copied().filter(|it| proved(cluster, *it, most).is_some()),
        )
    };
    let lacks = |change: fn(&mut Cluster), most| {
        let mut changed = base;
        change(&mut changed);
        let (before, after) = (all(&base, 1), all(&changed, most));
        Vec::from_iter(before.into_iter().filter(|it| !after.contains(it)).map(Promise::name))
    };
    assert_eq!(all(&base, 1).len(), 6);
    assert_eq!(lacks(|it| it.reap = true, 0).len(), 6);
    assert_eq!(lacks(|it| it.durability = Durability::OneDurable, 0).len(), 6);
    assert_eq!(lacks(|it| it.versioning = Versioning::LastWriterWins, 0).len(), 6);
    assert_eq!(lacks(|it| assert!(it.policy.choose("store", "overwrite")), 0).len(), 6);
    assert_eq!(lacks(|it| it.quorum = Quorum::Sloppy, 1), ["read-your-writes", "regular"]);
    assert_eq!(lacks(|it| (it.r, it.w) = (1, 2), 0), ["read-your-writes", "regular"]);
    assert_eq!(lacks(|it| it.anti_entropy = false, 1), ["converges"]);
    assert_eq!(lacks(|it| it.handoff = false, 1), ["converges"]);
    let models = [dynamo_proofs::DYNAMO, include_str!("../../proofs/converges.ivy")].concat();
    assert_eq!(lacks(|_| (), 2), ["durable-f"]);
    for promise in all(&base, 1) {
        for theorem in proved(&base, promise, 1).unwrap().theorems {
            assert!(
                ["(", " ="]
                    .iter()
                    .any(|end| models.contains(&format!("export action {theorem}{end}"))),
                "{theorem}"
            );
        }
    }
}

/// The precomputed table has no result for `linearizable` under last-writer-wins. So this test
/// compares the rule for that case with a new search.
#[test]
fn the_last_writer_gives_a_single_copy_where_reads_are_right() {
    let asked = [
        ("222-strict-async", 1),
        ("212-strict-blocking", 0),
        ("211-strict-off", 0),
        ("222-strict-async", 0),
        ("211-strict-blocking", 1),
        ("212-strict-blocking", 1),
    ];
    let (mut holds, mut breaks) = (0, 0);
    for (name, most) in asked.into_iter().take(if is_whole() { 6 } else { 3 }) {
        let mut cluster = cluster(name);
        cluster.versioning = Versioning::LastWriterWins;
        let promise = Promise::Linearizable;
        let found = explored(&cluster, promise, most, Limits::default(), &mut |_| true).unwrap();
        let (ruled, _) = by_rule(&cluster, promise).expect("a rule");
        let said = ruled.iter().any(|way| way.total() <= most);
        assert_eq!(found.broken_by.map(|ways| !ways.is_empty()), Some(said), "{name}, {most}");
        (holds, breaks) = (holds + u8::from(!said), breaks + u8::from(said));
    }
    assert!(holds >= 1 && breaks >= 2, "{holds} hold, {breaks} break");
}

/// Tests settings for which the precomputed table has no rows. The answers from the rules must
/// agree with a search, and each "No" must have a counterexample.
#[test]
fn rules_beyond_the_table_say_what_a_search_finds() {
    let variants: [fn(&mut Cluster); 6] = [
        |it| it.nodes += 1,
        |it| it.durability = Durability::Buffered,
        |it| it.versioning = Versioning::LastWriterWins,
        |it| (it.nodes, it.versioning) = (it.nodes + 1, Versioning::LastWriterWins),
        |it| it.versioning = Versioning::VectorClock { limit: None },
        |it| (it.nodes, it.versioning) = (it.nodes + 1, Versioning::VectorClock { limit: None }),
    ];
    let rows = table::rows().iter().map(|row| row.configuration).filter(|it| it.n == 2);
    let clusters = rows.flat_map(|row| variants.map(|vary| (row.scenario(0).cluster, vary)));
    let (mut holds, mut breaks) = (0, 0);
    for (mut cluster, vary) in sampled(clusters, 11) {
        vary(&mut cluster);
        let cluster = smallest(cluster);
        for promise in
            [Promise::NoLostWrite, Promise::DurableF, Promise::Regular, Promise::MonotonicReads]
        {
            let about = format!("{promise}, {}", cluster.line(&cluster.nodes.to_string()));
            let (ruled, _) = by_rule(&cluster, promise).expect("a rule");
            for &faults in &ruled {
                let run =
                    counterexample(&cluster, promise, faults, Limits::default(), &mut |_| true);
                assert!(matches!(run, Ok(Found::Trace(_))), "{about}: no run with {faults}");
                breaks += 1;
            }
            if ruled.is_empty() {
                let found = explored(&cluster, promise, 1, Limits::default(), &mut |_| true);
                assert_eq!(found.unwrap().broken_by, Some(Vec::new()), "{about}");
                holds += 1;
            }
        }
    }
    assert!(holds >= 3 && breaks >= 30, "{holds} hold, {breaks} break");
}

#[test]
fn with_anti_entropy_replicas_agree_again() {
    for name in ["211-strict-off", "212-strict-async", "311-strict-off"] {
        let mut cluster = cluster(name);
        cluster.anti_entropy = true;
        let promise = Promise::Converges;
        let found = explored(&cluster, promise, 1, Limits::default(), &mut |_| true).unwrap();
        assert_eq!(found.broken_by, by_rule(&cluster, promise).map(|(ways, _)| ways), "{name}");
    }
}

/// With last-writer-wins or plain vector clocks, the answers of `dynamo promises` assume one writer
/// at a time.
#[test]
fn other_versions_keep_their_promises_to_one_writer_at_a_time() {
    let (put, get) = (|node| Step::at(Op::Put, Some(node)), || Step::at(Op::Get, None));
    let blind = vec![vec![put(0)], vec![put(1), get()]];
    let read_first = vec![vec![get(), put(0)], vec![get(), put(0), get()]];
    for (versioning, clients) in
        [(Versioning::LastWriterWins, blind), (Versioning::VectorClock { limit: None }, read_first)]
    {
        let mut cluster = cluster("222-strict-async");
        cluster.versioning = versioning;
        for promise in [Promise::NoLostWrite, Promise::ReadYourWrites, Promise::Regular] {
            let property = promise.property();
            let mut world =
                Scenario::of("One writer".into(), cluster, clients.clone(), Faults::default());
            world.schedule = Schedule::Sequential;
            let model = model_for(&world, Some(property)).expect("a cluster");
            let found = model.search(&[property], Limits::default(), &mut |_| true);
            assert!(found.refuted.is_empty() && !found.hit_limit(), "{versioning:?}, {promise}");
        }
    }
}

/// `dynamo promises` searches small standard scenarios. A guarantee that holds there must also hold
/// with more requests and one more node. The test searches the largest of these scenarios only in
/// part.
#[test]
fn freer_worlds_break_no_more() {
    let (put, get) = (|| Step::at(Op::Put, None), || Step::at(Op::Get, None));
    let clients = [
        vec![vec![put(), get()], vec![get(), put()]],
        vec![vec![put(), get(), get()], vec![get()]],
    ];
    let rows = table::rows().iter().map(|row| row.configuration).filter(|it| it.n == 2);
    let (mut held, mut whole) = (0, 0);
    for configuration in crate::thinned(sampled(rows, 3)) {
        let mut cluster = configuration.scenario(0).cluster;
        cluster.nodes += 1;
        let is_sloppy = configuration.quorum == Quorum::Sloppy;
        let faults = if is_sloppy { Faults::default() } else { Faults::any(1, &cluster) };
        for &promise in Promise::ALL {
            let property = promise.property();
            let may = faults.budgets;
            let is_kept = known(&smallest(cluster), promise)
                .is_some_and(|ways| !ways.iter().any(|way| way.is_within(may)));
            if !is_kept || promise == Promise::Converges {
                continue;
            }
            for clients in &clients {
                let world = Scenario::of("Freer".into(), cluster, clients.clone(), faults);
                let model = model_for(&world, Some(property)).expect("a cluster");
                let limits = Limits { states: Some(30_000), ..Limits::default() };
                let strategy = Strategy { first_states: 5_000, ..limits.into() };
                let found = decide(&model, &[property], strategy, &mut |_| true).exploration;
                assert!(found.refuted.is_empty(), "{configuration}, {promise}, {clients:?}");
                (held, whole) = (held + 1, whole + u32::from(!found.hit_limit()));
            }
        }
    }
    println!("{held} worlds, {whole} of them searched to the end");
    assert!(held >= crate::enough(20) && whole > 0, "{held}, {whole}");
}

#[test]
fn advice_comes_from_the_neighbours() {
    let advice = |name: &str, promise| -> Vec<(String, bool)> {
        let cluster = cluster(name);
        let remedies = remedies(
            &|_| true,
            &cluster,
            promise,
            (known(&cluster, promise).unwrap(), 1),
            Limits::default(),
            &mut |_| true,
        );
        let changes = |changes: &[(&str, Given)]| {
            changes
                .iter()
                .map(|(key, value)| format!("{key}={value}"))
                .collect::<Vec<_>>()
                .join(" ")
        };
        remedies.iter().map(|one| (changes(&one.changes), one.broken_by.is_empty())).collect()
    };
    let (whole, partly) = (true, false);
    // The advice is only a partial remedy, because no choice of R or W makes reads monotonic under
    // every single fault.
    assert_eq!(
        advice("322-strict-async", Promise::MonotonicReads),
        [("read-repair=blocking".into(), partly)]
    );
    assert_eq!(
        advice("313-strict-async", Promise::MonotonicReads),
        [("read-repair=blocking".into(), whole)]
    );
    assert_eq!(advice("322-strict-async", Promise::DurableF), [("w=3".into(), whole)]);
    assert_eq!(advice("322-sloppy-async", Promise::Regular), [("quorum=strict".into(), whole)]);
    // Expect no advice. Strict quorums would not make reads monotonic here, because a node that is
    // not an owner can coordinate a get.
    assert_eq!(advice("313-sloppy-blocking", Promise::MonotonicReads), []);
}

#[test]
fn nodes_that_may_be_down() {
    let may = |name: &str| {
        let requests = [Property::AvailableWrites, Property::AvailableReads];
        requests.map(|requests| {
            may_be_down(&cluster(name), requests, Limits::default(), &mut |_| true).unwrap()
        })
    };
    assert_eq!(may("322-strict-async"), [Some(1), Some(1)]);
    assert_eq!(may("313-strict-async"), [Some(0), Some(2)]);
    assert_eq!(may("322-sloppy-async"), [Some(2), Some(2)]);
    for row in table::rows().iter().filter(|row| row.configuration.n < 3) {
        let name = row.configuration.to_string();
        let cluster = cluster(&name);
        let requests = [Property::AvailableWrites, Property::AvailableReads];
        let ruled = requests.map(|requests| Some(may_be_down_by_rule(&cluster, requests)));
        assert_eq!(may(&name), ruled, "{name}");
    }
}

/// Under last-writer-wins one of two concurrent writes is always lost, whatever W is.
#[test]
fn the_last_writer_wins_however_few_copies_a_put_waits_for() {
    for name in ["211-strict-off", "212-strict-async", "311-strict-off", "322-strict-async"] {
        for (versioning, holds) in [(Versioning::LastWriterWins, false), (Versioning::Dotted, true)]
        {
            let mut cluster = cluster(name);
            cluster.versioning = versioning;
            let promise = Promise::ConcurrentWrites;
            let found = explored(&cluster, promise, 1, Limits::default(), &mut |_| true).unwrap();
            assert_eq!(
                found.broken_by.map(|ways| ways.is_empty()),
                Some(holds),
                "{name}, {versioning:?}"
            );
        }
    }
}
