//! An abstraction of the cluster model with far fewer states. It allows more than the real cluster can do, so a property
//! that holds here holds there. A violation here is only a *candidate*: the caller must find a real run for it.
//!
//! Every step is still a call of the real core. The abstraction only changes when steps are taken, and what is kept:
//!
//! | file | in the real cluster | here |
//! |---|---|---|
//! | `silent.rs` | messages of anti-entropy and read repair; retries of suspects | any owner may merge any stored object, right before a step that sees the difference |
//! | `answers.rs` | a question to a replica and its answer are two steps | one step, where a later answer would change nothing |
//! | `chores.rs` | a handoff, and the question of a refill, take several steps | one step |
//! | `losses.rs` | nodes stay down, partitions begin and heal, messages get lost | a message is lost, and a fault is spent for it, when a timeout needs the loss |
//! | `judge.rs`, `available.rs` | properties are judged at each state | and at each combination of the merges that were put off |
//!
//! The arguments at the head of these files rest on premises about the core. `premises.rs` checks them on the node states
//! that the search has met. **No `holds` of the abstraction counts before [`Abstraction::check_premises`] has passed.**

mod answers;
mod available;
mod chores;
mod commutes;
mod judge;
mod letters;
mod losses;
mod met;
mod premises;
mod progress;
mod silent;
mod steps;

pub use premises::Doubt;

use super::cache::{Cache, Caches, Key, List, Lists, spread};
use super::parts::Pool;
use super::{Packed, PackedAction, PackedState};
use crate::explore::{Agreement, Known, Marks, Space};
use crate::scenario::{Batches, Durability, Fault, FaultCounts, Property, ReadRepair, Scenario};
use crate::world::ahead::looks_ahead;
use crate::world::{Action, ClusterModel, State, Violated};
use losses::Lossy;
use met::Met;
use silent::Objects;
use std::hash::{Hash, Hasher};
use std::sync::Mutex;

pub struct Abstraction {
    real: Packed,
    pools: Pool<Objects>,
    met: Mutex<Met>,
    /// The sets of nodes that `available-*` takes down.
    sets_down: Vec<u32>,
    asks_convergence: bool,
    /// Whether a request that times out can turn to fallbacks, and still take the late answers.
    has_fallbacks: bool,
    /// Whether the final read is made after faults, too.
    reads_after_faults: bool,
}

/// It stands for all real states that differ from `real` by silent steps and by messages of repair.
#[derive(Clone, Debug)]
pub struct AbstractState {
    real: PackedState,
    /// The number of the set of objects that owners may merge.
    pool: u32,
    lossy: Lossy,
    hash: u128,
}

/// A step of the abstraction: one or more real steps.
#[derive(Clone, Copy, Debug)]
pub struct AbstractStep {
    /// Its place among the steps of its state.
    place: usize,
    /// The real step that it is built around; none if it only merges or loses.
    lead: Option<PackedAction>,
    /// Whether it needs a fault, a loss or a silent step. Then the real cluster may be unable to take it.
    needs_luck: bool,
}

/// The cached answers of one thread.
#[derive(Default)]
pub(in crate::world::packed) struct Cached {
    hosts: Lists<u32>,
    actions: Lists<PackedAction>,
    imports: Cache<u32>,
    closures: Cache<List>,
    choices: Cache<List>,
    settled: Cache<(u32, u32)>,
    moves: Cache<List>,
    roles: Cache<letters::Facts>,
    scenes: Cache<u32>,
    stores: Cache<(Violated, bool)>,
    converges: Cache<bool>,
    witnesses: Cache<available::Witness>,
    noted: Cache<()>,
}

/// An answer from a cache. In contrast to [`Cache::answer`], `ask` may use all caches.
#[inline(always)]
fn cached<A: Copy>(
    caches: &mut Caches,
    cache: impl Fn(&mut Cached) -> &mut Cache<A>,
    key: Key,
    ask: impl FnOnce(&mut Caches) -> A,
) -> A {
    cache(&mut caches.abstraction).get(key).unwrap_or_else(|| {
        let answer = ask(caches);
        cache(&mut caches.abstraction).answer(key, || answer)
    })
}

impl Abstraction {
    /// Why the arguments of this folder do not cover a scenario; `None` if they do.
    pub fn refusal(scenario: &Scenario) -> Option<&'static str> {
        let reasons = [
            (scenario.membership.is_some(), "the layout changes"),
            (scenario.cluster.reap, "tombstones are reaped"),
            (scenario.cluster.durability != Durability::Durable, "writes are buffered"),
            (scenario.faults.restored_disks, "disks are restored"),
            (scenario.batches == Batches::Small, "batches are small"),
            (scenario.faults[Fault::Suspicion] > 0, "a failure detector suspects nodes"),
            (!scenario.setup.is_empty(), "the scenario has a setup"),
        ];
        reasons.into_iter().find(|(applies, _)| *applies).map(|(_, reason)| reason)
    }

    /// # Errors
    /// The reason of [`Abstraction::refusal`].
    pub fn of(model: &ClusterModel) -> Result<Abstraction, &'static str> {
        let scenario = model.scenario();
        if let Some(reason) = Abstraction::refusal(scenario) {
            return Err(reason);
        }
        if !model.variant().is_shipped() {
            return Err("the nodes run a variant of the protocol");
        }
        if model.reached.is_some() {
            return Err("the search continues a run");
        }
        let has_fallbacks = scenario.cluster.nodes > scenario.cluster.n && scenario.asks_sloppily();
        Ok(Abstraction {
            real: model.packed(),
            pools: Pool::default(),
            met: Mutex::default(),
            sets_down: model.sets_down(&model.initial()),
            asks_convergence: model.asked().any(Property::is_about_convergence),
            has_fallbacks,
            reads_after_faults: true,
        })
    }

    /// The property to ask of this space for one of the model. With the premises, `can-converge` here gives `converges`
    /// there (`judge.rs`).
    pub fn stand_in(property: Property) -> Property {
        if property == Property::Converges { Property::CanConverge } else { property }
    }

    /// Prepares the next search, which judges only `open`. After a fault, only `regular` and `linearizable` judge the answer
    /// of the final read. Without read repair it writes nothing, so it can be left out there.
    pub fn judge_only(&mut self, open: &[Property]) {
        self.reads_after_faults = open.contains(&Property::Regular)
            || open.contains(&Property::Linearizable)
            || self.model().scenario().cluster.read_repair != ReadRepair::Off;
    }

    /// The real actions around which the steps of a candidate are built, and the faults that it spends. The actions are no
    /// run of the model, but tell where to look for one.
    pub fn outline(&self, candidate: &[AbstractStep]) -> (Vec<Action>, FaultCounts) {
        let step = |state, step| self.step(&state, step, &mut Marks::default());
        let last = candidate.iter().fold(self.initial(), step);
        let leads = candidate.iter().filter_map(|step| step.lead);
        (leads.map(|action| self.real.unpack_action(action)).collect(), self.spent(&last))
    }

    /// The packed model whose steps the abstraction takes. Its caches know most steps of a candidate's real run.
    pub(crate) fn real(&self) -> &Packed {
        &self.real
    }

    /// The real states that a state stands for, without their messages: one for each combination of silent merges. For the
    /// comparison with the whole model.
    pub fn combinations(&self, state: &AbstractState) -> Vec<State> {
        let mut all = Vec::new();
        self.in_all_combinations(&mut self.real.caches.mine(), state, &mut |_, real| {
            all.push(self.real.unpack_without_network(real));
            true
        });
        all
    }

    fn model(&self) -> &ClusterModel {
        &self.real.model
    }

    fn nodes(&self) -> std::ops::Range<u8> {
        0..self.model().scenario().cluster.nodes
    }

    fn left(&self, state: &AbstractState) -> FaultCounts {
        self.real.parts.scenes[state.real.scene].left
    }

    /// How often a fault has happened in this run, or still may.
    fn in_all(&self, state: &AbstractState, fault: Fault) -> u8 {
        self.spent(state)[fault] + self.left(state)[fault]
    }

    /// Whether every disk keeps what it has from now on, and takes more.
    fn disks_are_sound(&self, state: &AbstractState) -> bool {
        self.left(state)[Fault::DiskLoss] + self.in_all(state, Fault::FullDisk) == 0
    }

    fn seal(&self, state: &mut AbstractState) {
        let rest = self.pools[state.pool].hash.wrapping_add(spread(state.lossy.bits() << 16));
        state.hash = state.real.fingerprint().wrapping_add(rest);
    }
}

impl Hash for AbstractState {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        hasher.write_u128(self.hash);
    }
}

impl Space for Abstraction {
    type State = AbstractState;
    type Action = AbstractStep;

    fn initial(&self) -> AbstractState {
        let real = self.real.initial();
        let pool = self.pool_of(real.hosts[..self.nodes().len()].iter().copied(), &[]);
        let mut state = AbstractState { real, pool, lossy: Lossy::default(), hash: 0 };
        self.seal(&mut state);
        state
    }

    fn fingerprint(&self, state: &AbstractState) -> u128 {
        state.hash
    }

    fn actions(&self, state: &AbstractState) -> Vec<AbstractStep> {
        let mut steps = Vec::new();
        self.successors(state, &mut Marks::default(), &mut |step, _| steps.push(*step));
        steps
    }

    fn step(&self, state: &AbstractState, step: &AbstractStep, _: &mut Marks) -> AbstractState {
        let mut found = None;
        self.successors(state, &mut Marks::default(), &mut |other, after| {
            if other.place == step.place {
                found = Some(after.clone());
            }
        });
        found.unwrap_or_else(|| unreachable!("a state has the same steps each time"))
    }

    /// Adds no marks: a mechanism that is reached here may be out of reach in the real cluster.
    fn successors(
        &self,
        state: &AbstractState,
        _: &mut Marks,
        meet: &mut impl FnMut(&AbstractStep, &mut AbstractState),
    ) {
        let mut place = 0;
        self.steps(&mut self.real.caches.mine(), state, &mut |lead, needs_luck, mut after| {
            self.seal(&mut after);
            meet(&AbstractStep { place, lead, needs_luck }, &mut after);
            place += 1;
        });
    }

    fn violated(&self, state: &AbstractState) -> Violated {
        let (of_stores, _) = self.false_of_stores(&mut self.real.caches.mine(), state);
        state.real.violated.with(of_stores)
    }

    fn violated_ahead(&self, state: &AbstractState, open: &[Property], _: &mut Known) -> Violated {
        let (mut violated, caches) = (Violated::default(), &mut *self.real.caches.mine());
        for &property in open {
            if looks_ahead(&property) {
                violated.judge(property, self.is_available(caches, state, property));
            } else if property == Property::CanConverge {
                violated.judge(property, self.converges_at_rest(caches, state));
            }
        }
        violated
    }

    fn is_fault(&self, step: &AbstractStep) -> bool {
        step.needs_luck
    }

    fn kind(&self, step: &AbstractStep) -> u8 {
        step.lead.map_or(crate::world::Kind::Exchange, |lead| lead.kind) as u8
    }

    fn bytes(&self) -> u64 {
        self.real.bytes()
    }

    fn spent(&self, state: &AbstractState) -> FaultCounts {
        self.real.spent(&state.real)
    }

    fn agreement(&self, state: &AbstractState) -> Agreement {
        match self.comes_to_rest(&mut self.real.caches.mine(), state) {
            true => Agreement::OnSomething,
            false => Agreement::Apart,
        }
    }
}
