//! Seeded random scenarios, most of them small enough for the unreduced search.

use super::world;
use dynamo_models::cluster_model::ClusterModel;
use dynamo_models::scenario::internal::Down;
use dynamo_models::scenario::{Fault, Property, Scenario};
use rand::seq::IndexedRandom as _;
use rand::{RngExt as _, SeedableRng as _};
use rand_xoshiro::Xoshiro256PlusPlus as Rng;
use std::collections::BTreeMap;

fn one_of<'a>(rng: &mut Rng, choices: &[&'a str]) -> &'a str {
    choices.choose(rng).expect("some choices")
}

pub(super) fn scenario(seed: u64) -> Scenario {
    let rng = &mut Rng::seed_from_u64(seed);
    let n: u8 = rng.random_range(2..=3);
    let nodes = n + rng.random_range(0..=1);
    let cluster = format!(
        "nodes={nodes} n={n} r={} w={} quorum='{}' read-repair='{}' anti-entropy='{}' handoff='{}' versioning='{}'",
        rng.random_range(1..=n),
        rng.random_range(1..=n),
        one_of(rng, &["sloppy", "sloppy", "strict"]),
        one_of(rng, &["async", "async", "off", "blocking"]),
        one_of(rng, if n == 2 { &["on", "on", "off"] } else { &["on", "off", "off"] }),
        one_of(rng, &["on", "on", "on", "off"]),
        one_of(rng, &["dotted", "dotted", "dotted", "last-writer-wins", "vector-clock"]),
    );
    let scripts = [
        "put k",
        "put k,get k",
        "put k|get k",
        "put k|put k",
        "put k|get k,get k",
        "put k,put k",
        "put k,get k,delete k",
        "put k|get k,put k",
        "put a,put b",
    ];
    let scripts = one_of(rng, &scripts);
    let mut step = |step: &str| match rng.random_bool(0.3) {
        true => step.to_string(),
        false => format!("{step}@{}", rng.random_range(0..nodes)),
    };
    let script = |script: &str| Vec::from_iter(script.split(',').map(&mut step)).join(",");
    let scripts = Vec::from_iter(scripts.split('|').map(script)).join("|");
    let mut budgets = [0; Fault::ALL.len()];
    for _ in 0..*[0, 1, 1, 1, 1, 2, 2].choose(rng).expect("some choices") {
        budgets[rng.random_range(0..Fault::ALL.len())] += 1;
    }
    let line = |(fault, times): (&Fault, u8)| format!("{} = {times}\n", fault.budget());
    let faults = String::from_iter(Fault::ALL.iter().zip(budgets).map(line));
    world(&cluster, &scripts, &format!("[faults]\n{faults}"))
}

/// A scenario with consistency levels, zones or backups.
pub(super) fn operated(seed: u64) -> Scenario {
    let rng = &mut Rng::seed_from_u64(seed);
    let (nodes, n) = *[(2, 2), (3, 2), (3, 3)].choose(rng).expect("some choices");
    let cluster = format!(
        "nodes={nodes} n={n} r={} w={} zones=['a','b'{}] quorum='{}' read-repair='{}' anti-entropy='{}'",
        rng.random_range(1..=n),
        rng.random_range(1..=n),
        if nodes == 3 { ",'a'" } else { "" },
        one_of(rng, &["sloppy", "strict"]),
        one_of(rng, &["async", "off", "blocking"]),
        one_of(rng, if nodes == 2 { &["on", "off"] } else { &["off"] }),
    );
    let restores = "crashes = 1\nrestored-disks = 'on'";
    let faults = match seed % 3 {
        0 => {
            one_of(rng, &["", "crashes = 1", "drops = 1", "timeouts = 1", "disk-losses = 1"]).into()
        }
        1 => one_of(rng, &["zone-cuts = 1", "zone-loss = 'a'", "zone-loss = 'b'"]).into(),
        _ => restores.replace('1', one_of(rng, &["1", "1", "2", "1\ndrops = 1"])),
    };
    let scripts =
        one_of(rng, &["put", "put,get", "put|get", "put,put", "put|get,get", "put,get,delete"]);
    let levels = ["", "", " _=one", " _=all", " p_=1", " _=local-quorum", " _=each-quorum"];
    let mut step = |step: &str| {
        let level = one_of(rng, &levels).replace('_', if step == "get" { "r" } else { "w" });
        format!("{step} k@{}{level}", rng.random_range(0..nodes))
    };
    let script = |script: &str| Vec::from_iter(script.split(',').map(&mut step)).join(",");
    let scripts = Vec::from_iter(scripts.split('|').map(script)).join("|");
    world(&cluster, &scripts, &format!("[faults]\n{faults}"))
}

/// Each fault that can stay open: its budget, and the steps of a setup that begin and end it.
const OPEN_FAULTS: [(&str, &str, &str); 7] = [
    ("crashes", "crash #", "recover #"),
    ("crashes", "crash #", "recover #"),
    ("partitions", "partition #", "heal"),
    ("partitions", "partition #", "heal"),
    ("one-way-partitions", "one-way-partition #", "heal"),
    ("disk-losses", "lose-disk #", "recover #"),
    ("full-disks", "fill #", "make-room #"),
];

/// A scenario with a setup, lasting faults, suspicions, small batches or buffered writes. The seed
/// chooses one of these, and chance adds others. `None` if the setup is impossible.
pub(super) fn story(seed: u64) -> Option<Scenario> {
    let rng = &mut Rng::seed_from_u64(seed);
    let [has_setup, lasts, suspects, is_small, buffers] =
        [0, 1, 2, 3, 4].map(|it| seed % 5 == it || rng.random_bool(if it < 2 { 0.4 } else { 0.1 }));
    let (nodes, n) =
        *[(2, 1), (2, 2), (3, 1), (3, 2), (3, 2), (3, 3), (4, 2), (4, 3)].choose(rng)?;
    let cluster = format!(
        "nodes={nodes}, n={n}, r={}, w={}, quorum='{}', read-repair='{}', anti-entropy='{}', versioning='{}', durability='{}'",
        rng.random_range(1..=n),
        rng.random_range(1..=n),
        one_of(rng, &["sloppy", "sloppy", "strict"]),
        one_of(rng, &["async", "async", "off", "blocking"]),
        one_of(rng, &["on", "off"]),
        one_of(rng, &["dotted", "dotted", "last-writer-wins"]),
        one_of(rng, if buffers { &["buffered", "one-durable"] } else { &["durable"] }),
    );
    let mut budgets =
        BTreeMap::from([("suspicions", u8::from(suspects)), ("crashes", buffers.into())]);
    let (fault, begin, end) = *OPEN_FAULTS.choose(rng)?;
    if has_setup || lasts || is_small {
        *budgets.entry(fault).or_default() += 1;
    }
    if rng.random_bool(0.4) {
        *budgets.entry(Fault::ALL.choose(rng)?.budget()).or_default() += 1;
    }
    let mut text = format!("format = 1\ntitle = 'Seed {seed}'\ncluster = {{ {cluster} }}\n");
    if has_setup {
        let late = format!("call 0 late {}", rng.random_range(0..nodes));
        let call = one_of(rng, &["call 0", &late]);
        let setups: [&[&str]; 6] = [
            &[begin],
            &[call],
            &[call, begin],
            &[begin, call],
            &[begin, call, end],
            &[call, begin, end],
        ];
        let node = rng.random_range(0..nodes).to_string();
        text += &format!("setup = {:?}\n", setups.choose(rng)?).replace('#', &node);
    }
    if is_small {
        text += "batches = 'small'\n";
    }
    text += &clients(rng, nodes, if is_small { &["a", "b"] } else { &["k"] });
    text += if lasts { "[faults]\nlasting = 'on'\n" } else { "[faults]\n" };
    text.extend(budgets.iter().map(|(fault, times)| format!("{fault} = {times}\n")));
    let scenario = Scenario::parse(&text, "a story").unwrap_or_else(|error| panic!("{error}"));
    ClusterModel::new(&scenario).is_ok().then_some(scenario)
}

/// A scenario of any of these kinds, with one choice of nodes for `down`. `None` if that is impossible.
pub(super) fn with_down(seed: u64) -> Option<Scenario> {
    let rng = &mut Rng::seed_from_u64(!seed);
    let mut first = match seed % 3 {
        0 => scenario(seed / 3),
        1 => operated(seed / 3),
        _ => story(seed / 3)?,
    };
    for _ in 0..*[1, 1, 2].choose(rng)? {
        Down::add_one(&mut first).ok()?;
    }
    let mut choices = Down::other_choices(&first);
    choices.push(first);
    choices.choose(rng).filter(|it| ClusterModel::new(it).is_ok()).cloned()
}

fn clients(rng: &mut Rng, nodes: u8, keys: &[&str]) -> String {
    let all = "put put,get put|get put|put put,put put|get,get put,get,get put,get,delete put,put,get put|get,put";
    let mut text = String::new();
    for (client, script) in one_of(rng, &Vec::from_iter(all.split(' '))).split('|').enumerate() {
        let mut steps = Vec::new();
        for verb in script.split(',') {
            let mut step = format!("{verb} {}", one_of(rng, keys));
            if rng.random_bool(0.8) {
                step += &format!("@{}", rng.random_range(0..nodes));
            }
            if rng.random_bool(0.2) {
                step += &one_of(rng, &[" _=all", " p_=1"])
                    .replace('_', if verb == "get" { "r" } else { "w" });
            }
            steps.push(step);
        }
        if client > 0 && rng.random_bool(0.4) {
            steps[0] += " after c0.1";
        }
        text += &format!("[[client]]\nsteps = {steps:?}\n");
    }
    text
}

/// A scenario for the coarse form. Most requests have a contact, so that few runs can refute a property.
pub(super) fn ordinary(seed: u64) -> Option<Scenario> {
    let rng = &mut Rng::seed_from_u64(seed);
    let (nodes, n) =
        *[(2, 1), (2, 2), (3, 1), (3, 2), (3, 2), (3, 3), (4, 2), (4, 3), (5, 3)].choose(rng)?;
    let mut text = format!(
        "format = 1\ntitle = 'Seed {seed}'\nschedule = '{}'\n\
         cluster = {{ nodes={nodes}, n={n}, r={}, w={}, quorum='{}', read-repair='{}', anti-entropy='{}', handoff='{}' }}\n",
        one_of(rng, &["concurrent", "concurrent", "sequential"]),
        rng.random_range(1..=n),
        rng.random_range(1..=n + 1).min(n),
        one_of(rng, &["sloppy", "sloppy", "strict"]),
        one_of(rng, &["async", "off"]),
        one_of(rng, &["on", "on", "off"]),
        one_of(rng, &["on", "on", "on", "off"]),
    );
    let keys: &[&str] = if rng.random_bool(0.1) { &["a", "b"] } else { &["k"] };
    text += &clients(rng, nodes, keys);
    if rng.random_bool(0.3) {
        text +=
            &format!("[[client]]\nsteps = ['put {}@{}']\n", keys[0], rng.random_range(0..nodes));
    }
    if rng.random_bool(0.6) {
        let instead = one_of(rng, &["", " strict", " sloppy"]);
        text = [" r=all", " w=all", " pr=1", " pw=1"]
            .iter()
            .fold(text, |text, level| text.replace(level, instead));
    }
    let usual = ["crashes", "drops", "timeouts", "disk-losses", "partitions"];
    let faults = [&usual[..], &usual, &["suspicions", "one-way-partitions"]].concat();
    let mut budgets = BTreeMap::<_, u8>::new();
    for _ in 0..*[0, 1, 1, 1, 1, 2, 2].choose(rng)? {
        *budgets.entry(one_of(rng, &faults)).or_default() += 1;
    }
    text += "[faults]\n";
    text.extend(budgets.iter().map(|(fault, times)| format!("{fault} = {times}\n")));
    if rng.random_bool(0.2) {
        text += &format!("down = [{}]\n", rng.random_range(0..nodes));
    }
    let mut scenario = Scenario::parse(&text, "an ordinary scenario").ok()?;
    scenario.expect.push((Property::NoSiblings, None));
    ClusterModel::new(&scenario).is_ok().then_some(scenario)
}

/// A layout change on three nodes, with one placement of its key.
pub(super) fn change(seed: u64) -> Option<Scenario> {
    let rng = &mut Rng::seed_from_u64(seed);
    let n: u8 = rng.random_range(1..=2);
    let membership = one_of(
        rng,
        &[
            "founders = 2, operators = [['join 2@0']]",
            "founders = 2, operators = [['join 2@1']]",
            "founders = 3, operators = [['leave 2@0']]",
            "founders = 3, operators = [['leave 0@0']]",
            "founders = 2, operators = [['replace 1 2@0']]",
            "founders = 2, operators = [['join 2@0'], ['abort@1']]",
            "founders = 3, operators = [['leave 2@0', 'down 1@0']]",
            "founders = 3, operators = [['replication 2 1 2@0']]",
            "founders = 3, operators = [['replication 1 1 1@1']]",
            "founders = 2, operators = [['join 2 replication 3 2 2@0']]",
        ],
    );
    let mut text = format!(
        "format = 1\ntitle = 'Seed {seed}'\nmembership = {{ {membership} }}\nsearch.keys = 'pinned'\n\
         cluster = {{ nodes=3, n={n}, r={}, w={}, quorum='{}', read-repair='{}', anti-entropy='{}', partitions=16 }}\n",
        rng.random_range(1..=n),
        rng.random_range(1..=n + 1).min(n),
        one_of(rng, &["sloppy", "strict"]),
        one_of(rng, &["async", "off"]),
        one_of(rng, &["on", "off"]),
    );
    let key = one_of(rng, &["a", "b", "c", "d", "e", "f"]);
    text += &clients(rng, 3, &[key]);
    let faults = ["crashes", "drops", "timeouts", "partitions", "suspicions", "disk-losses"];
    if rng.random_bool(0.6) {
        text += &format!("[faults]\n{} = 1\n", one_of(rng, &faults));
    }
    let scenario = Scenario::parse(&text, "a change").ok()?;
    ClusterModel::new(&scenario).is_ok().then_some(scenario)
}

#[test]
fn same_seeds() {
    use super::random as new;
    let t = |s: Option<Scenario>| s.map(|s| Scenario { title: String::new(), ..s }.to_toml());
    for seed in 0..3000 {
        assert_eq!(t(Some(scenario(seed))), t(Some(new::scenario(seed))));
        assert_eq!(t(Some(operated(seed))), t(Some(new::operated(seed))));
        assert_eq!(t(story(seed)), t(new::story(seed)));
        assert_eq!(t(with_down(seed)), t(new::with_down(seed)));
        assert_eq!(t(ordinary(seed)), t(new::ordinary(seed)));
        assert_eq!(t(change(seed)), t(new::change(seed)));
    }
}
