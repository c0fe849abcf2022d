//! Generates a small scenario for each kind of layout change in each of a few circumstances, and
//! begins its runs in each stage of the change.
//!
//! Many rules of the core apply in only one stage, or only while two nodes are in different stages.
//! A random run of a large scenario rarely has a request and its faults just then. So a run here has
//! three parts:
//!
//! 1. The change advances without clients and faults, until some node has just entered a stage.
//! 2. The client's requests and the faults happen, while the change goes on.
//! 3. The run ends under fair scheduling.

use super::runs::{Sample, model_of, settle};
use super::{Rng, guarantees};
use crate::cluster_model::hashed::fingerprint;
use crate::cluster_model::{Kind, Packed, PackedAction, PackedState, auditing_steps};
use crate::scenario::Scenario;
use crate::search::{Space as _, number};
use dynamo_engine::{Walk, weighted};
use dynamo_protocol::ids::Key;

/// The number of different orders in which the change advances in part 1.
const ORDERS: u64 = 5;
/// The most steps of part 1. A change without faults needs far fewer.
const LONGEST_CHANGE: usize = 400;
/// The number of runs that begin at each point of part 1 where a node has entered a stage.
const RUNS_PER_MOMENT: u64 = 3;
/// The number of steps of part 2.
const BUSY_STEPS: usize = 20;

#[derive(Clone, Copy)]
struct Change {
    founders: u8,
    nodes: u8,
    n_r_w: [u8; 3],
    /// The operator's command. The letter `W` is replaced by the new write quorum.
    order: &'static str,
}

const CHANGES: [Change; 9] = [
    Change { founders: 1, nodes: 2, n_r_w: [1, 1, 1], order: "join 1" },
    Change { founders: 2, nodes: 2, n_r_w: [1, 1, 1], order: "leave 1" },
    Change { founders: 2, nodes: 3, n_r_w: [2, 1, 2], order: "join 2" },
    Change { founders: 3, nodes: 4, n_r_w: [3, 2, 2], order: "join 3" },
    Change { founders: 3, nodes: 3, n_r_w: [2, 1, 2], order: "leave 2" },
    Change { founders: 3, nodes: 4, n_r_w: [2, 1, 2], order: "leave 2 join 3" },
    Change { founders: 2, nodes: 3, n_r_w: [2, 1, 2], order: "replace 1 2" },
    Change { founders: 2, nodes: 4, n_r_w: [2, 1, 2], order: "replace 0 2 replace 1 3" },
    Change { founders: 3, nodes: 3, n_r_w: [2, 1, 2], order: "replication 3 1 W" },
];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Circumstance {
    LostDisk,
    /// Like `LostDisk`, but the cluster has W=1, and each put requests the change's W for itself.
    Levels,
    OneDurable,
    Buffered,
    BlockingRepair,
    /// n1 was down before the change, so the other nodes have hints of many keys for it.
    Hints,
}

use Circumstance::{BlockingRepair, Buffered, Hints, Levels, LostDisk, OneDurable};

/// The recipe for one scenario of this file.
#[derive(Clone, Copy)]
pub(super) struct Midway {
    change: Change,
    circumstance: Circumstance,
}

pub(super) fn all() -> Vec<Midway> {
    let mut all = Vec::new();
    for change in CHANGES {
        for circumstance in [LostDisk, Levels, OneDurable, Buffered, BlockingRepair] {
            all.push(Midway { change, circumstance });
        }
        let has_fallback = (change.founders, change.n_r_w[0]) == (3, 2);
        all.extend(has_fallback.then_some(Midway { change, circumstance: Hints }));
    }
    all
}

impl Midway {
    pub(super) fn scenario(self) -> Scenario {
        let key = self.moving_key();
        // `guarantees` would see the W=1 of `Levels`, and expect little. But each put there asks for
        // the usual W, so that scenario must have the properties of its twin without levels.
        let circumstance = if self.circumstance == Levels { LostDisk } else { self.circumstance };
        let twin = guarantees::expecting(Midway { circumstance, ..self }.with_key(&key));
        Scenario { expect: twin.expect, f: twin.f, ..self.with_key(&key) }
    }

    pub(super) fn sample(self, seed: u64) -> Sample {
        let mut model = model_of(&self.scenario());
        if self.circumstance == Hints {
            model = auditing_steps(model);
        }
        let (space, asked) = (model.packed(), Vec::from_iter(model.asked().map(number)));
        let rng = &mut Rng(fingerprint(&seed));
        let mut sample = Sample { runs: 0, steps: 0, refuted: None };
        // The many keys of `Hints` make its steps slow, and its setup has passed most stages.
        let (orders, runs) =
            if self.circumstance == Hints { (1, 1) } else { (ORDERS, RUNS_PER_MOMENT) };
        for _ in 0..orders {
            let (change, moments) = quiet_change(&space, rng);
            for moment in moments {
                for _ in 0..runs {
                    let mut walk = Walk::new(&space, asked.clone());
                    walk.follow(|walk| change[..moment].get(walk.actions.len()).copied());
                    be_busy(&mut walk, rng);
                    if walk.refuted.is_empty() {
                        settle(&mut walk);
                    }
                    sample.add(&model, &walk);
                    if sample.refuted.is_some() {
                        return sample;
                    }
                }
            }
        }
        sample
    }

    /// Returns a key whose first owner is not an owner after the change, because some rules treat
    /// the first owner specially. If the change moves no such key, any key will do.
    fn moving_key(self) -> String {
        let model = model_of(&Scenario { setup: Vec::new(), ..self.with_key("k") });
        let [old, .., new] = model.rings() else { return "k".into() };
        let moves = |name: &String| {
            let key = Key::from(name.as_str());
            !new.preference_list(&key).contains_primary(old.preference_list(&key).primaries()[0])
        };
        ('i'..='z').map(String::from).find(moves).unwrap_or("k".into())
    }

    /// Returns the scenario, without properties, in which a client puts and gets `key`.
    fn with_key(self, key: &str) -> Scenario {
        let Midway { change, circumstance } = self;
        let Change { founders, nodes, n_r_w: [n, r, w], order } = change;
        let (w, new_w, level) = match circumstance {
            Levels if w == n => (1, "1", " w=all"),
            Levels => (1, "1", " w=quorum"),
            _ => (w, "3", ""),
        };
        let order = order.replace('W', new_w);
        let mut scripts = vec![vec![format!("put {key}{level}"), format!("get {key}")]];
        let mut setup = Vec::new();
        if circumstance == Hints {
            scripts.push(Vec::from_iter(('a'..='h').map(|key| format!("put {key}@2"))));
            setup.push("crash 1");
            setup.extend(scripts[1].iter().map(|_| "call 1"));
            setup.push("recover 1");
        }
        setup.push("order 0");
        // A random order would hand most hints off before any data moves.
        setup.extend((circumstance == Hints).then_some("reading"));
        let quorum = if circumstance == Hints { "sloppy" } else { "strict" };
        let repair = if circumstance == BlockingRepair { "blocking" } else { "off" };
        let extra = match circumstance {
            BlockingRepair => "",
            LostDisk | Levels => "faults.disk-losses = 1",
            OneDurable => "cluster.durability = 'one-durable'\nfaults.crashes = 2",
            Buffered => "cluster.durability = 'buffered'\nfaults.crashes = 1",
            Hints => "batches = 'small'\nfaults.crashes = 1",
        };
        // With tokens (strategy 1), a node can lose one key and gain another in the same change.
        let mut text = format!(
            "format = 1\ntitle = 'Generated: {order}, {circumstance:?}'\nsetup = {setup:?}\n\
             cluster.nodes = {nodes}\ncluster.n = {n}\ncluster.r = {r}\ncluster.w = {w}\n\
             cluster.quorum = '{quorum}'\ncluster.read-repair = '{repair}'\n\
             cluster.anti-entropy = 'off'\ncluster.strategy = 1\ncluster.tokens = 3\n{extra}\n\
             membership = {{ founders = {founders}, operators = [['{order}@0']] }}\n"
        );
        for steps in scripts {
            text += &format!("[[client]]\nsteps = {steps:?}\n");
        }
        Scenario::parse(&text, "stages").expect("each recipe gives a valid scenario")
    }
}

/// Runs the change in a random order, without clients and faults. Returns the actions, and the
/// numbers of actions after which some node has just entered a stage.
fn quiet_change(space: &Packed, rng: &mut Rng) -> (Vec<PackedAction>, Vec<usize>) {
    let views = |state: &PackedState| {
        Vec::from_iter(space.unpack(state).nodes.iter().map(|host| Some(host.up()?.view())))
    };
    let mut walk = Walk::new(space, Vec::new());
    let (mut moments, mut last_views) = (Vec::new(), Vec::new());
    walk.follow(|Walk { state, actions, .. }| {
        let views = views(state);
        if views != last_views {
            moments.push(actions.len());
            last_views = views;
        }
        let weight = |action: &PackedAction| match action.kind {
            Kind::Deliver => 4,
            Kind::Gossip | Kind::Exchange | Kind::Handoff | Kind::Settle | Kind::Retry => 1,
            _ => 0,
        };
        weighted(&space.actions(state), weight, rng.draw())
            .filter(|_| actions.len() < LONGEST_CHANGE)
    });
    (walk.actions, moments)
}

/// Extends `walk` by `BUSY_STEPS` steps. The client sends its requests at once, and in most runs
/// they are faster than the layout change. From a random step on, the remaining faults happen in
/// quick succession. No buffer is flushed, so each crash loses as many writes as possible.
fn be_busy(walk: &mut Walk<Packed>, rng: &mut Rng) {
    let first_step = walk.actions.len();
    let first_fault = first_step + rng.below(BUSY_STEPS - 2) + 1;
    let background = rng.one_of(&[1, 1, 16, 1024]);
    walk.follow(|Walk { space, state, actions, refuted, .. }| {
        if actions.len() >= first_step + BUSY_STEPS || !refuted.is_empty() {
            return None;
        }
        let weight = |action: &PackedAction| {
            if space.is_fault(action) {
                return if actions.len() >= first_fault { 4096 } else { 0 };
            }
            if action.kind == Kind::Flush {
                return 0;
            }
            if action.kind == Kind::Call {
                return 64.max(4 * background);
            }
            if space.carries_a_request(*action) { 64 } else { background }
        };
        weighted(&space.actions(state), weight, rng.draw())
    });
}
