//! Generates small scenarios in which a request meets a layout change at a bad moment.
//!
//! The large scenarios almost never get there, because a request must stay open while several stages
//! pass. These begin in the middle of a change, and have few requests. Their runs are
//! short and share most steps, so each scenario gets hundreds of them.

use super::{Rng, Sample, guarantees};
use crate::cluster_model::ClusterModel;
use crate::cluster_model::hashed::fingerprint;
use crate::cluster_model::internal::judging_only_refusals;
use crate::scenario::Scenario;
use crate::search::number;
use dynamo_engine::Walk;

/// The most steps of a run.
const LONGEST: usize = 100;

const FOUNDERS: usize = 3;

pub(super) struct Kind {
    pub(super) name: &'static str,
    /// The number of scenarios in one check.
    pub(super) scenarios: u64,
    runs: u64,
    /// Choices of the first N, R and W.
    quorums: &'static [[u8; 3]],
    /// Choices of the commands. `A`, `B` and `C` are the founders in a random order, and n3 may join.
    /// `Q` stands for a new N, R and W, with which a put needs each founder.
    orders: &'static [&'static str],
    /// Choices of the phase that the first change has reached, or nothing if it is only proposed.
    phases: &'static [&'static str],
    /// For each client, choices of its requests. They have one key, and go to one node.
    scripts: &'static [&'static [&'static str]],
    /// Choices of that node.
    contacts: &'static [&'static str],
    /// Whether a request may fail without a fault. It must still have no effect if it is refused.
    may_fail: bool,
}

pub(super) const KINDS: &[Kind] = &[
    // The nodes are in up to three layouts, and a coordinator must ask again those that catch up.
    Kind {
        name: "between-changes",
        scenarios: 12,
        runs: 1_200,
        quorums: &[[1, 1, 1], [2, 1, 2], [3, 1, 3]],
        orders: &["Q@A,Q@C", "Q@A,Q@C", "Q@A,Q@C", "Q@A,join 3@C", "join 3@A,Q@C"],
        phases: &["reading"],
        scripts: &[&["put"], &["put", "get"]],
        contacts: &["A", "B"],
        may_fail: false,
    },
    // The change does not wait for the open requests of a node that is declared down.
    Kind {
        name: "removed-contact",
        scenarios: 24,
        runs: 100,
        quorums: &[[2, 1, 2], [2, 2, 1], [2, 2, 2]],
        orders: &["leave C@A,down C@A", "replace C 3@A,down C@A"],
        phases: &["", "moving"],
        scripts: &[&["put,put,put,put"]],
        contacts: &["C"],
        may_fail: true,
    },
];

impl Kind {
    fn scenario(&self, seed: u64) -> Scenario {
        let rng = &mut Rng(fingerprint(&(self.name, seed)));
        let ([n, r, w], first) = (rng.one_of(self.quorums), rng.below(FOUNDERS));
        let with_nodes = |text: &str| {
            let mut text = text.to_string();
            for (place, name) in ['A', 'B', 'C'].into_iter().enumerate() {
                text = text.replace(name, &((first + place) % FOUNDERS).to_string());
            }
            text
        };
        let chosen = rng.one_of(self.orders);
        let (nodes, mut orders) = (FOUNDERS + usize::from(chosen.contains('3')), Vec::new());
        for (place, order) in with_nodes(chosen).split(',').enumerate() {
            let new_r = 1 + (usize::from(r) + place) % FOUNDERS;
            orders.push(order.replace('Q', &format!("replication {FOUNDERS} {new_r} {FOUNDERS}")));
        }
        let mut setup = vec!["order 0", rng.one_of(self.phases)];
        setup.retain(|step| !step.is_empty());
        let mut text = format!(
            "format = 1\ntitle = 'Generated: {} {seed}'\nsetup = {setup:?}\n\
             cluster = {{ nodes = {nodes}, n = {n}, r = {r}, w = {w}, quorum = 'strict', anti-entropy = 'off', partitions = 5 }}\n\
             membership = {{ founders = {FOUNDERS}, operators = [{orders:?}] }}\n",
            self.name
        );
        for choices in self.scripts {
            let (script, key) = (rng.one_of(choices), rng.one_of(&["a", "b", "c", "d"]));
            let contact = with_nodes(rng.one_of(self.contacts));
            let steps = Vec::from_iter(script.split(',').map(|op| format!("{op} {key}@{contact}")));
            text += &format!("[[client]]\nsteps = {steps:?}\n");
        }
        let scenario = Scenario::parse(&text, self.name).expect("a kind writes valid scenarios");
        guarantees::expecting(scenario)
    }

    /// Generates the scenario for `seed`, and tests it by runs in which all actions are equally likely.
    pub(super) fn sample(&self, seed: u64) -> Sample {
        let model = ClusterModel::new(&self.scenario(seed)).expect("each change reaches its phase");
        let model = if self.may_fail { judging_only_refusals(model) } else { model };
        let (space, asked) = (model.packed(), Vec::from_iter(model.asked().map(number)));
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
