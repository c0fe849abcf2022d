//! Every printed scenario is parsed back to an equal one, and no text makes the parser panic.

use super::{GOOD, failure_handling::SLOPPY, parse};
use dynamo_models::scenario::{
    Batches, Cluster, Durability, Edit, Expectation, Expiry, Fault, Faults, Gossip, MAX_BUDGET,
    MAX_CLIENTS, MAX_NODES, MAX_OPERATORS, MAX_STEPS, Mechanism, Membership, Merge, Move, Op,
    Order, Placement, Property, Quorum, ReadRepair, Scenario, Schedule, Settings, Step, Tier,
    Versioning,
};
use dynamo_protocol::{policy::Policy, ring};
use proptest::{
    collection::vec,
    option,
    prelude::*,
    sample::{select, subsequence},
};

fn any_cluster() -> impl Strategy<Value = Cluster> {
    let versioning = prop_oneof![
        Just(Versioning::Dotted),
        option::of(1..=u8::MAX).prop_map(|limit| Versioning::VectorClock { limit }),
        Just(Versioning::LastWriterWins),
    ];
    let switches = [any::<bool>(), any::<bool>(), any::<bool>()];
    let names = (select(Quorum::ALL), select(ReadRepair::ALL), select(Durability::ALL));
    let others = (versioning, names, switches, strategy()).boxed();
    (1..=MAX_NODES)
        .prop_flat_map(|nodes| (Just(nodes), 1..=nodes))
        .prop_flat_map(|(nodes, n)| (Just(nodes), Just(n), 1..=n, 1..=n))
        .prop_flat_map(move |sizes| (Just(sizes), others.clone()))
        .prop_map(|((nodes, n, r, w), (versioning, names, switches, strategy))| {
            let ((quorum, read_repair, durability), [handoff, anti_entropy, reap]) =
                (names, switches);
            // Tombstone removal (`reap`) works only with dotted version vectors.
            let reap = reap && versioning == Versioning::Dotted;
            let settings = Settings {
                n,
                r,
                w,
                quorum,
                versioning,
                read_repair,
                handoff,
                anti_entropy,
                durability,
                reap,
                strategy,
            };
            Cluster { nodes, settings, policy: Policy::default() }
        })
}

fn strategy() -> impl Strategy<Value = ring::Strategy> {
    use ring::Strategy::{EqualPartitions, RandomTokens, RandomTokensEqualPartitions};
    prop_oneof![
        (7..2000_u32).prop_map(|partitions| EqualPartitions { partitions }),
        (1..200_u32).prop_map(|tokens| RandomTokens { tokens }),
        (7..2000_u32, 1..200_u32)
            .prop_map(|(partitions, tokens)| RandomTokensEqualPartitions { partitions, tokens }),
    ]
}

fn any_clients(nodes: u8) -> impl Strategy<Value = Vec<Vec<Step>>> {
    let quorum = option::of(select(Quorum::ALL));
    let step = (select(Op::ALL), "[a-zA-Z0-9._/:-]{1,32}", option::of(0..nodes), quorum)
        .prop_map(|(op, key, contact, quorum)| Step { op, edit: None, key, contact, quorum });
    let item = "[a-zA-Z0-9-]{1,32}";
    let edit = option::of(prop_oneof![item.prop_map(Edit::Add), item.prop_map(Edit::Remove)]);
    let step = (step, edit)
        .prop_map(|(step, edit)| Step { edit: edit.filter(|_| step.op == Op::Put), ..step });
    vec(vec(step, 1..=MAX_STEPS), 1..=MAX_CLIENTS)
}

fn any_membership(cluster: &Cluster) -> impl Strategy<Value = Option<Membership>> + use<> {
    let (least, nodes) = (cluster.n, cluster.nodes);
    let part = (0..3, 0..nodes, 0..nodes).prop_map(|(kind, node, other)| match kind {
        0 => Move::Join(node),
        1 => Move::Leave(node),
        _ => Move::Replace(node, other),
    });
    let what = prop_oneof![vec(part, 1..4), (0..nodes).prop_map(|node| vec![Move::Down(node)])];
    let order = (what, 0..nodes).prop_map(|(what, contact)| Order { what, contact });
    let operators = vec(vec(order, 0..=MAX_OPERATORS), 0..=MAX_OPERATORS);
    let pair = (0..nodes, 0..nodes).prop_filter("a pair", |(from, to)| from != to);
    let gossips = match nodes {
        1 => Just(Vec::new()).boxed(),
        _ => vec(pair.prop_map(|(from, to)| Gossip(from, to)), 0..4).boxed(),
    };
    option::of(
        (least..=nodes, operators, gossips).prop_map(|(founders, operators, gossips)| Membership {
            founders,
            operators,
            gossips,
        }),
    )
}

fn any_expect() -> impl Strategy<Value = Vec<(Property, Option<Expectation>)>> {
    let verdicts = vec(option::of(select(Expectation::ALL)), Property::ALL.len());
    verdicts.prop_map(|verdicts| {
        let all = Property::ALL.iter().copied().zip(verdicts);
        let asked: Vec<_> = all.clone().filter(|(_, verdict)| verdict.is_some()).collect();
        if asked.is_empty() { all.collect() } else { asked }
    })
}

fn any_scenario() -> impl Strategy<Value = Scenario> {
    let budgets = [const { 0..=MAX_BUDGET }; Fault::ALL.len()];
    let faults = (budgets, option::of(0..=MAX_BUDGET)).prop_map(|(budgets, total)| Faults {
        budgets: Fault::ALL.iter().copied().zip(budgets).collect(),
        total,
        // Never generate restored disks. A scenario cannot combine them with the removal of
        // tombstones, which half of the generated clusters use.
        restored_disks: false,
        disk_check: false,
        ..Faults::default()
    });
    // Make quotes, backslashes, line breaks and control characters frequent.
    let note = option::of("([\"\\\\\n\r\t\u{0}\u{7f}\u{85}# a-z]|\\PC){0,60}");
    let words = ("[^\\pC\\s]\\PC{0,99}", note);
    any_cluster()
        .prop_flat_map(|cluster| {
            let nodes = cluster.nodes;
            (Just(cluster), any_clients(nodes), 0..=nodes, any_membership(&cluster))
        })
        .prop_flat_map(move |known| {
            let demanded = subsequence(Mechanism::ALL, 0..=Mechanism::ALL.len());
            let rest = (select(Schedule::ALL), select(Tier::ALL), any_expect(), demanded);
            (Just(known), rest, faults.clone(), words.clone())
        })
        .prop_map(
            |(
                (cluster, clients, f, membership),
                (schedule, tier, expect, reaches),
                faults,
                words,
            )| {
                let (title, note) = words;
                let mut scenario = Scenario {
                    waits: Vec::new(),
                    questions: Default::default(),
                    search: Default::default(),
                    outcomes: Vec::new(),
                    sought: None,
                    spelling: Default::default(),
                    setup: Vec::new(),
                    title,
                    schedule,
                    tier,
                    batches: Batches::ALL[usize::from(f % 2)],
                    cart: Merge::ALL[usize::from(f / 2 % 2)],
                    writes_after_failed_get: f % 3 == 2,
                    protocol: Default::default(),
                    expiry: Expiry { tombstones: f % 3 == 1 && !cluster.reap, hints: f > 2 },
                    f,
                    note,
                    placement: placement(cluster.nodes, f),
                    cluster,
                    clients,
                    past: Vec::new(),
                    membership,
                    faults,
                    reaches,
                    expect,
                };
                possible(&mut scenario);
                scenario
            },
        )
}

/// Returns one of three ways to place keys on nodes: the default, with different weights, or with
/// shared zones.
fn placement(nodes: u8, which: u8) -> Placement {
    let usual = Placement::default();
    match which % 3 {
        0 => usual,
        1 => Placement { weights: (0..nodes).map(|node| u32::from(node) + 2).collect(), ..usual },
        _ => {
            let zones = (0..nodes).map(|node| format!("zone-{}", node / 2)).collect();
            Placement { zones, ..usual }
        }
    }
}

/// Makes a random scenario valid. Removes the network partitions and required mechanisms that its
/// other settings make impossible.
fn possible(scenario: &mut Scenario) {
    if scenario.faults.check(&scenario.cluster).is_err() {
        scenario.faults.budgets[Fault::Partition] = 0;
        scenario.faults.budgets[Fault::OneWayPartition] = 0;
    }
    let mut reaches = std::mem::take(&mut scenario.reaches);
    reaches.retain(|mechanism| mechanism.check(scenario).is_ok());
    scenario.reaches = reaches;
}

proptest! {
    #[test]
    fn what_is_printed_is_read_back(scenario in any_scenario()) {
        let text = scenario.to_toml();
        let read = parse(&text).map_err(|error| TestCaseError::fail(format!("{error}\n{text}")))?;
        prop_assert_eq!(&read, &scenario);
        prop_assert_eq!(read.to_toml(), text);
        prop_assert_eq!(read.content_hash(), scenario.content_hash());
    }

    #[test]
    fn no_text_can_make_the_parser_panic(
        file in select(&[GOOD, SLOPPY]),
        at in any::<proptest::sample::Index>(),
        with in "\\PC{0,3}|[\\[\\]\"=\n\r@]{1,3}",
    ) {
        let at = at.index(file.len());
        let mut text = file.to_string();
        text.replace_range(at..at + 1, &with);
        if let Err(error) = parse(&text) {
            let line = error.line.expect("a short file's errors have lines");
            prop_assert!((1..=text.lines().count()).contains(&line), "{}", error);
        }
    }
}
