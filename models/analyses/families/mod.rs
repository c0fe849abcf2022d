//! Randomly generated scenarios, to catch bugs that no hand-written scenario anticipates.
//!
//! A *family* generates scenarios from a seed. These scenarios are too large for an exhaustive
//! search, so they are tested by seeded random runs (`runs.rs`). A family can therefore refute a
//! property, but cannot show that it holds. Each scenario expects the properties that its settings
//! guarantee (`guarantees.rs`).
//!
//! The families are designed to run the branches of the protocol code that hand-written scenarios
//! miss (`reports/mutation.md`). `changes.rs` adds small scenarios for the races of a layout change
//! or a recovery, and `pairs.rs` for one procedure after another. `internal.rs` lists all generated scenarios for the command.

mod changes;
mod guarantees;
#[doc(hidden)]
pub mod internal;
mod pairs;
mod runs;

pub use runs::{Sample, sample};

use crate::cluster_model::hashed::fingerprint;
use crate::scenario::{Fault, Scenario};

/// The number of scenarios that `dynamo check` generates from each random generator (`Family`).
pub const SCENARIOS: u64 = 160;

/// A generator of random scenarios. Each list holds the choices for one part of a scenario, and all
/// entries of a list are equally likely.
pub struct Family {
    pub name: &'static str,
    /// Choices of extra lines for the scenario's `[cluster]` table. N, R and W are chosen
    /// separately.
    settings: &'static [&'static str],
    repairs: &'static [&'static str],
    /// The kinds of fault that this family mostly uses.
    faults: &'static [Fault],
    /// Choices of extra lines for the scenario's `[faults]` table.
    disks: &'static [&'static str],
    operations: &'static [&'static str],
    keys: &'static [usize],
    /// Choices for the operators' commands. `J` is a placeholder for a joining node, and `M` for an
    /// initial member, `O` for another one. `Q` stands for a new N, R and W.
    orders: &'static [&'static str],
    /// Choices of each node's zone.
    zones: &'static [&'static str],
    /// Choices of each request's consistency level. `_` stands for `r` or `w`.
    levels: &'static [&'static str],
    /// Whether the first client sends all its requests through the member `M`.
    asks_the_member: bool,
}

const NETWORK: &[Fault] = &[
    Fault::Crash,
    Fault::Crash,
    Fault::Drop,
    Fault::Drop,
    Fault::Duplicate,
    Fault::Timeout,
    Fault::Timeout,
    Fault::Partition,
    Fault::OneWayPartition,
    Fault::LostAnswer,
    Fault::RepeatedPut,
    Fault::FullDisk,
];

const STRICT: &str = "quorum = 'strict'";
const SLOPPY: &str = "quorum = 'sloppy'";
const REAP: &[&str] = &["reap = 'on'", "reap = 'on'\nquorum = 'strict'"];
const DELETES: &[&str] = &["put", "get", "get,delete", "get,delete", "put,get,delete"];

const PLAIN: Family = Family {
    name: "quorums",
    settings: &[STRICT, "quorum = 'strict'\nanti-entropy = 'off'"],
    repairs: &["async", "blocking", "off"],
    faults: NETWORK,
    disks: &[""],
    operations: &["get", "get", "put", "get,put", "put-blind", "get,delete"],
    keys: &[1, 1, 2],
    orders: &[],
    zones: &[],
    levels: &[],
    asks_the_member: false,
};

pub const FAMILIES: &[Family] = &[
    PLAIN,
    Family {
        name: "hints",
        settings: &[SLOPPY, SLOPPY, "anti-entropy = 'off'"],
        faults: &[Fault::Crash, Fault::Timeout, Fault::Partition, Fault::Drop],
        ..PLAIN
    },
    Family {
        name: "blocking-reads",
        settings: &["quorum = 'strict'\nanti-entropy = 'off'"],
        repairs: &["blocking"],
        operations: &["get", "get", "get", "get", "put"],
        keys: &[1],
        ..PLAIN
    },
    Family {
        name: "suspects",
        settings: &["anti-entropy = 'off'"],
        faults: &[Fault::Timeout],
        operations: &["put", "put", "put-blind", "get", "get,put"],
        keys: &[1],
        ..PLAIN
    },
    Family {
        name: "failure-detector",
        settings: &[SLOPPY, "anti-entropy = 'off'", STRICT, "reap = 'on'"],
        faults: &[Fault::Suspicion, Fault::Suspicion, Fault::Crash, Fault::Partition],
        ..PLAIN
    },
    Family {
        name: "repeated-puts",
        settings: &[STRICT, "quorum = 'strict'\ndurability = 'buffered'", SLOPPY],
        faults: &[
            Fault::Duplicate,
            Fault::Duplicate,
            Fault::RepeatedPut,
            Fault::Crash,
            Fault::Crash,
            Fault::DiskLoss,
        ],
        operations: &["put", "get,put"],
        keys: &[1],
        ..PLAIN
    },
    Family { name: "many-keys", settings: &[STRICT, SLOPPY], keys: &[3, 4, 5], ..PLAIN },
    Family {
        name: "lost-disks",
        settings: &[STRICT, "quorum = 'strict'\nanti-entropy = 'off'", SLOPPY],
        faults: &[Fault::DiskLoss, Fault::DiskLoss, Fault::Crash, Fault::Duplicate],
        keys: &[1, 2, 3],
        ..PLAIN
    },
    Family {
        name: "buffers",
        settings: &[
            "durability = 'buffered'",
            "durability = 'one-durable'",
            "durability = 'one-durable'\nquorum = 'strict'",
        ],
        faults: &[Fault::Crash, Fault::Crash, Fault::Duplicate, Fault::Timeout],
        keys: &[1, 2, 3],
        ..PLAIN
    },
    Family {
        name: "backups",
        settings: &[STRICT, STRICT, SLOPPY],
        faults: &[Fault::Crash, Fault::RepeatedPut, Fault::Duplicate],
        disks: &["restored-disks = 'on'", "restored-disks = 'unnoticed'"],
        ..PLAIN
    },
    Family { name: "reaping", settings: REAP, operations: DELETES, ..PLAIN },
    Family {
        name: "layouts",
        settings: &[STRICT, SLOPPY, "quorum = 'strict'\nanti-entropy = 'off'", "reap = 'on'"],
        keys: &[2, 3],
        orders: &[
            "join J",
            "leave M",
            "replace M J",
            "join J,leave M",
            "join J,abort",
            "join J,down M,up M",
        ],
        ..PLAIN
    },
    Family {
        name: "layouts-and-hints",
        settings: &[SLOPPY],
        faults: &[Fault::Timeout, Fault::Timeout, Fault::Crash],
        operations: &["put", "put", "get,put"],
        orders: &["join J", "leave M", "replace M J"],
        ..PLAIN
    },
    Family {
        name: "reaping-and-disks",
        settings: &[
            "reap = 'on'\ndurability = 'buffered'",
            "reap = 'on'",
            "reap = 'on'\nquorum = 'strict'",
        ],
        faults: &[Fault::Crash, Fault::DiskLoss, Fault::Timeout],
        operations: DELETES,
        ..PLAIN
    },
    Family {
        name: "layouts-and-disks",
        settings: &[
            STRICT,
            STRICT,
            "durability = 'buffered'",
            "durability = 'one-durable'\nquorum = 'strict'",
        ],
        faults: &[Fault::Crash, Fault::Crash, Fault::DiskLoss],
        disks: &["", "", "restored-disks = 'unnoticed'"],
        keys: &[2, 3],
        orders: &["join J", "leave M", "replace M J", "join J,down M,leave M"],
        ..PLAIN
    },
    Family {
        name: "registers",
        settings: &[
            "versioning = 'last-writer-wins'",
            "versioning = 'last-writer-wins'\nquorum = 'strict'",
            "versioning = 'last-writer-wins'\nreap = 'on'",
        ],
        ..PLAIN
    },
    Family {
        name: "layouts-and-levels",
        settings: &[STRICT, STRICT, SLOPPY, "anti-entropy = 'off'", "reap = 'on'"],
        orders: &["join J", "leave M", "replace M J", "Q", "join J Q", "Q,join J", "Q,down M,up M"],
        zones: &["a", "a", "b", "b", "c"],
        levels: &[
            "",
            "",
            "",
            "",
            " _=all",
            " _=all",
            " p_=1",
            " _=one",
            " _=quorum",
            " _=local-quorum",
            " _=each-quorum",
        ],
        ..PLAIN
    },
    Family {
        name: "layouts-and-roles",
        settings: &[
            STRICT,
            STRICT,
            SLOPPY,
            "quorum = 'strict'\nanti-entropy = 'off'",
            "reap = 'on'",
        ],
        faults: &[Fault::Crash, Fault::Crash, Fault::Timeout, Fault::Partition, Fault::Drop],
        keys: &[1, 2, 3],
        orders: &[
            "join J,down J",
            "join J,down M",
            "leave M",
            "leave M,down M",
            "leave M,down O",
            "replace M J",
            "replace M J,down M",
            "replace M J,down J",
            "replace M J,down O",
            "Q,down M",
        ],
        asks_the_member: true,
        ..PLAIN
    },
];

/// The operator's contact is the founder after `M`.
fn through_the_member(mut scenario: Scenario) -> Scenario {
    let member = scenario
        .membership
        .as_ref()
        .map(|it| (it.operators[0][0].contact + it.founders - 1) % it.founders);
    for step in &mut scenario.clients[0] {
        step.contact = member;
    }
    scenario
}

/// A seeded random generator that gives the same numbers on every machine.
struct Rng(u64);

impl Rng {
    fn draw(&mut self) -> u64 {
        self.0 = fingerprint(&self.0);
        self.0
    }

    fn below(&mut self, bound: usize) -> usize {
        (self.draw() % bound as u64) as usize
    }

    fn one_of<T: Copy>(&mut self, choices: &[T]) -> T {
        choices[self.below(choices.len())]
    }
}

impl Family {
    /// Generates the scenario for `seed`.
    pub fn scenario(&self, seed: u64) -> Scenario {
        let rng = &mut Rng(fingerprint(&(self.name, seed)));
        let (n, r, w) = rng.one_of(&[
            (3, 2, 2),
            (3, 2, 2),
            (3, 2, 2),
            (2, 1, 2),
            (2, 1, 2),
            (2, 2, 1),
            (2, 2, 2),
            (3, 1, 3),
            (3, 3, 1),
            (2, 1, 1),
            (1, 1, 1),
        ]);
        let nodes = n + if self.orders.is_empty() { rng.below(3) } else { 2 };
        let text = format!(
            "format = 1\ntitle = 'Generated: {} {seed}'\nbatches = '{}'\n\
             [cluster]\nnodes = {}\nn = {n}\nr = {r}\nw = {w}\nread-repair = '{}'\n{}\n{}\n{}{}{}[faults]\n{}{}",
            self.name,
            rng.one_of(&["shipped", "small"]),
            nodes.max(2),
            rng.one_of(self.repairs),
            rng.one_of(&["partitions = 5", "partitions = 8", "strategy = 1\ntokens = 2"]),
            rng.one_of(self.settings),
            self.zones(rng, nodes),
            self.clients(rng),
            self.membership(rng, nodes),
            self.budgets(rng),
            rng.one_of(self.disks),
        );
        match Scenario::parse(&text, self.name) {
            Ok(scenario) if self.asks_the_member => {
                guarantees::expecting(through_the_member(scenario))
            }
            Ok(scenario) => guarantees::expecting(scenario),
            Err(error) => unreachable!("a family writes valid scenarios: {error}\n{text}"),
        }
    }

    fn zones(&self, rng: &mut Rng, nodes: usize) -> String {
        if self.zones.is_empty() {
            return String::new();
        }
        format!("zones = {:?}\n", Vec::from_iter((0..nodes).map(|_| rng.one_of(self.zones))))
    }

    fn clients(&self, rng: &mut Rng) -> String {
        // Two levels in a scenario, so that many scenarios have no weak one.
        let levels = Vec::from_iter(self.levels.iter().take(2).map(|_| rng.one_of(self.levels)));
        let keys = &["a", "b", "c", "d", "e"][..rng.one_of(self.keys)];
        let clients = 1 + rng.below(3);
        let script = |_| {
            let (mut steps, length) = (Vec::new(), 3 + rng.below(4));
            while steps.len() < length {
                let (key, operations) = (rng.one_of(keys), rng.one_of(self.operations));
                steps.extend(operations.split(',').map(|operation| {
                    let level = if levels.is_empty() { "" } else { rng.one_of(&levels) };
                    format!(
                        "{operation} {key}{}",
                        level.replace('_', if operation == "get" { "r" } else { "w" })
                    )
                }));
            }
            format!("[[client]]\nsteps = {steps:?}\n")
        };
        (0..clients).map(script).collect()
    }

    fn membership(&self, rng: &mut Rng, nodes: usize) -> String {
        if self.orders.is_empty() {
            return String::new();
        }
        let founders = nodes - 1;
        let member = rng.below(founders);
        let contact = (member + 1) % founders;
        let orders = rng.one_of(self.orders).replace('J', &founders.to_string());
        let mut orders = orders.replace('M', &member.to_string());
        orders = orders.replace('O', &((member + 2) % founders).to_string());
        if orders.contains('Q') {
            // The new quorums intersect, as `guarantees.rs` assumes.
            let n = 1 + rng.below(founders);
            let w = 1 + rng.below(n);
            orders = orders.replace('Q', &format!("replication {n} {} {w}", n - w + 1));
        }
        let orders = Vec::from_iter(orders.split(',').map(|order| format!("{order}@{contact}")));
        format!("[membership]\nfounders = {founders}\noperators = [{orders:?}]\n")
    }

    fn budgets(&self, rng: &mut Rng) -> String {
        let mut faults = Vec::from_iter((0..1 + rng.below(5)).map(|_| rng.one_of(self.faults)));
        faults.extend((0..rng.one_of(&[0, 0, 1, 2])).map(|_| rng.one_of(NETWORK)));
        let line = |fault: &Fault| {
            format!("{} = {}\n", fault.budget(), faults.iter().filter(|it| *it == fault).count())
        };
        Fault::ALL.iter().map(line).collect()
    }
}
