//! Generates small scenarios in which a request races with a layout change or with a node's
//! recovery.
//!
//! The large generated scenarios almost never reach these races, because a request must stay open
//! while the change passes several stages. The scenarios here begin in the middle of the change or
//! the recovery, and have few requests. Their runs are short and share most of their steps, so a
//! scenario can afford hundreds of runs.

use super::{Rng, Sample, guarantees};
use crate::cluster_model::ClusterModel;
use crate::cluster_model::hashed::fingerprint;
use crate::cluster_model::judging_only_refusals;
use crate::scenario::{Expectation, Fault, Property, Scenario};
use crate::search::Space as _;
use crate::search::number;
use dynamo_engine::Walk;

/// The maximum number of steps in one random run.
const LONGEST: usize = 100;

pub(super) struct Kind {
    pub(super) name: &'static str,
    /// The number of scenarios of this kind that one `dynamo check` generates.
    pub(super) scenarios: u64,
    runs: u64,
    founders: usize,
    /// `strict` or `sloppy`.
    quorum: &'static str,
    /// The initial N, R and W. Each scenario picks one entry at random, as from the lists below.
    quorums: &'static [[u8; 3]],
    /// The alternatives for the operator's commands, which are separated by commas. `A` to `D`
    /// stand for the founders, in order, starting at a random one. `J` stands for a node that
    /// joins. `Q` stands for a command that sets N and W to the number of founders, and picks a new
    /// R. An empty string gives a scenario without an operator.
    orders: &'static [&'static str],
    /// The alternatives for the scenario's setup steps. They name nodes as `orders` does.
    setups: &'static [&'static str],
    /// For each client, the alternatives for its requests. `K` and `L` stand for two different
    /// keys. A request goes to the client's node from `contacts`, unless it names a node, as in
    /// `get K@B`.
    scripts: &'static [&'static [&'static str]],
    /// The alternatives for the node to which a client sends its requests.
    contacts: &'static [&'static str],
    /// Whether a request may fail although no fault has happened. If so, `no-false-failure` checks
    /// only that a refused request has no effect.
    may_fail: bool,
    /// The alternatives for extra lines of TOML in the scenario file.
    extras: &'static [&'static str],
    /// Whether the scenario must satisfy `regular`, even though the general rules in
    /// `guarantees.rs` cannot derive that from its settings.
    is_regular: bool,
}

/// The default values for the entries of `KINDS`.
const USUAL: Kind = Kind {
    name: "",
    scenarios: 24,
    runs: 100,
    founders: 3,
    quorum: "strict",
    quorums: &[],
    orders: &[""],
    setups: &[],
    scripts: &[],
    contacts: &["A"],
    may_fail: false,
    extras: &[""],
    is_regular: false,
};

pub(super) const KINDS: &[Kind] = &[
    // Two layout changes follow each other, so the nodes are in up to three different layouts. A
    // coordinator must repeat its request to a replica once that replica has caught up.
    Kind {
        name: "between-changes",
        scenarios: 12,
        runs: 1_200,
        quorums: &[[1, 1, 1], [2, 1, 2], [3, 1, 3]],
        orders: &["Q@A,Q@C", "Q@A,Q@C", "Q@A,Q@C", "Q@A,join J@C", "join J@A,Q@C"],
        setups: &["order 0,reading"],
        scripts: &[&["put K"], &["put K", "get K"]],
        contacts: &["A", "B"],
        ..USUAL
    },
    // The client talks to a node that is being removed and is declared down, but still runs. The
    // layout change does not wait for that node's open requests.
    Kind {
        name: "removed-contact",
        quorums: &[[2, 1, 2], [2, 2, 1], [2, 2, 2]],
        orders: &["leave C@A,down C@A", "replace C J@A,down C@A"],
        setups: &["order 0", "order 0,moving"],
        scripts: &[&["put K,put K,put K,put K"]],
        contacts: &["C"],
        may_fail: true,
        ..USUAL
    },
    // A cluster of exactly N nodes replaces a member that still runs behind a network partition.
    // Such a cluster has no fallbacks, so even its sloppy quorums intersect, and `regular` must
    // hold. R is at least 2, because with R=1 the removed member could answer a get alone.
    Kind {
        name: "cut-off-member",
        scenarios: 6,
        runs: 300,
        quorum: "sloppy",
        quorums: &[[3, 2, 2], [3, 2, 2], [3, 2, 2], [3, 3, 2]],
        orders: &["replace C J@A,down C@A"],
        setups: &["order 0,order 0,moving"],
        scripts: &[&["put K,get K@B", "put K,get K@C"]],
        extras: &["faults.partitions = 1\nfaults.lasting = 'on'"],
        may_fail: true,
        is_regular: true,
        ..USUAL
    },
    // A put is still open while the old owner deletes, in several batches, the keys that it has
    // passed to a joining node.
    Kind {
        name: "open-put",
        scenarios: 12,
        founders: 1,
        quorums: &[[1, 1, 1]],
        orders: &["join J@A"],
        setups: &["call 0,call 0,order 0,reading"],
        scripts: &[&["put K,put L,put K,put L"]],
        extras: &["batches = 'small'"],
        may_fail: true,
        ..USUAL
    },
    // A get with blocking read repair runs during a layout change. The repair writes to the owners
    // of both layouts, and must repeat its request to a replica once that replica has caught up.
    Kind {
        name: "blocking-get",
        scenarios: 12,
        quorums: &[[2, 1, 2], [1, 1, 1]],
        orders: &["join J@A", "leave C@A", "Q@A"],
        setups: &["call 0,order 0"],
        scripts: &[&["put K,get K,get K,get K,get K"]],
        contacts: &["A", "B"],
        extras: &["cluster.read-repair = 'blocking'"],
        ..USUAL
    },
    // A crash loses a buffered put, so the node's write counters may be too low. After the restart,
    // the node removes these counters in batches (a *sweep*). A new put arrives during the sweep.
    Kind {
        name: "half-swept",
        scenarios: 8,
        runs: 10,
        founders: 2,
        quorums: &[[2, 1, 2]],
        setups: &["call 0,call 0,flush A,call 0,crash A,recover A"],
        scripts: &[&[
            "put K,put L,put L,put-blind L,put-blind L",
            "put K,put L,put K,put-blind K,put-blind K",
        ]],
        extras: &["batches = 'small'\ncluster.durability = 'buffered'\nfaults.crashes = 1"],
        may_fail: true,
        ..USUAL
    },
    // A node restarts while a neighbour is down. Without that neighbour's answer, the node cannot
    // rule out that its disk is an old backup. A quorum is up, so puts must still succeed.
    Kind {
        name: "in-doubt",
        scenarios: 16,
        runs: 10,
        quorums: &[[3, 2, 2]],
        setups: &["call 0,crash B,crash A,recover A,verify A"],
        scripts: &[&["put K,put K"]],
        extras: &["batches = 'small'\nfaults.crashes = 2\nfaults.disk-check = 'on'"],
        ..USUAL
    },
];

impl Kind {
    pub(super) fn scenario(&self, seed: u64) -> Scenario {
        let Kind { name, founders, quorum, .. } = *self;
        let rng = &mut Rng(fingerprint(&(name, seed)));
        let ([n, r, w], first) = (rng.one_of(self.quorums), rng.below(founders));
        let with_nodes = |text: &str| {
            let mut text = text.replace('J', &founders.to_string());
            for (index, name) in ['A', 'B', 'C', 'D'].into_iter().enumerate() {
                text = text.replace(name, &((first + index) % founders).to_string());
            }
            text
        };
        let chosen = rng.one_of(self.orders);
        let (nodes, mut orders) = (founders + usize::from(chosen.contains('J')), Vec::new());
        for (index, order) in with_nodes(chosen).split(',').enumerate() {
            let new_r = 1 + (usize::from(r) + index) % founders;
            orders.push(order.replace('Q', &format!("replication {founders} {new_r} {founders}")));
        }
        let setup = Vec::from_iter(rng.one_of(self.setups).split(',').map(with_nodes));
        let mut clients = String::new();
        for choices in self.scripts {
            let (script, key) = (rng.one_of(choices), rng.one_of(&["a", "b", "c", "d"]));
            let contact = rng.one_of(self.contacts);
            let mut steps = Vec::new();
            for step in script.replace('K', key).replace('L', "e").split(',') {
                steps.push(if step.contains('@') {
                    with_nodes(step)
                } else {
                    with_nodes(&format!("{step}@{contact}"))
                });
            }
            clients += &format!("[[client]]\nsteps = {steps:?}\n");
        }
        let mut extra = with_nodes(rng.one_of(self.extras));
        if !chosen.is_empty() {
            extra +=
                &format!("\nmembership = {{ founders = {founders}, operators = [{orders:?}] }}");
        }
        let text = format!(
            "format = 1\ntitle = 'Generated: {name} {seed}'\nsetup = {setup:?}\n\
             cluster.nodes = {nodes}\ncluster.n = {n}\ncluster.r = {r}\ncluster.w = {w}\ncluster.quorum = '{quorum}'\n\
             cluster.anti-entropy = 'off'\ncluster.partitions = 5\n{extra}\n{clients}"
        );
        let scenario = Scenario::parse(&text, name).expect("a kind writes valid scenarios");
        let mut scenario = guarantees::expecting(scenario);
        if self.is_regular {
            scenario.expect.push((Property::Regular, Some(Expectation::Holds)));
        }
        scenario
    }

    /// Generates the scenario for `seed`, and tests it by runs in which all actions are equally likely.
    pub(super) fn sample(&self, seed: u64) -> Sample {
        let model = ClusterModel::new(&self.scenario(seed)).expect("each change reaches its phase");
        let model = if self.may_fail { judging_only_refusals(model) } else { model };
        // In a scenario with partitions, enable heartbeats. Nodes can then notice a partition by
        // the missing heartbeats, before a request times out.
        let is_cut = model.scenario().faults[Fault::Partition] > 0;
        let space = if is_cut { model.clone().with_heartbeats().packed() } else { model.packed() };
        let asked = Vec::from_iter(model.asked().map(number));
        let mut sample = Sample { runs: 0, steps: 0, refuted: None };
        while sample.runs < self.runs && sample.refuted.is_none() {
            let mut rng = Rng(fingerprint(&(seed, sample.runs)));
            let mut walk = Walk::new(&space, asked.clone());
            walk.follow(|Walk { space, state, actions, refuted, .. }| {
                let next = space.actions(state);
                let has_ended = next.is_empty() || model.has_ended(&space.unpack(state));
                let goes_on = !has_ended && actions.len() < LONGEST && refuted.is_empty();
                goes_on.then(|| rng.one_of(&next))
            });
            sample.add(&model, &walk);
        }
        sample
    }
}
