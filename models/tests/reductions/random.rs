//! Seeded random scenarios, most of them small enough for the unreduced search.

use super::world;
use dynamo_models::scenario::{Fault, Scenario};
use rand::seq::IndexedRandom as _;
use rand::{RngExt as _, SeedableRng as _};
use rand_xoshiro::Xoshiro256PlusPlus as Rng;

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
