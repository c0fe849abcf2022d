//! Compares two independent checkers of properties (oracles). The first is part of the model
//! checker, and tracks the puts in each state. The second is the simulator's history checker. Both
//! watch the same runs and must reach the same verdicts.

#![cfg(feature = "verify")]

use dynamo_models::check::Check;
use dynamo_models::cluster_model::{Action, ClusterModel, Host, Phase, Puts, State};
use dynamo_models::scenario::{Museum, Property, Scenario, Versioning};
use dynamo_models::search::Limits;
use dynamo_models::trace::Trace;
use dynamo_properties::history::{Begun, History, Write};
use dynamo_protocol::node::Node;
use dynamo_protocol::policy::Policy;
use dynamo_protocol::store::{Record, RecordKey};
use rand_xoshiro::Xoshiro256PlusPlus;
use rand_xoshiro::rand_core::{Rng as _, SeedableRng as _};
use std::collections::BTreeMap;

/// The properties that both the model checker and the simulator's history checker can check.
const PROPERTIES: [Property; 6] = [
    Property::NoLostWrite,
    Property::NoFalseConcurrency,
    Property::ReadYourWrites,
    Property::MonotonicReads,
    Property::Regular,
    Property::NoResurrection,
];

/// The number of random runs of each scenario.
const RUNS: u64 = 12;
const MOST_ACTIONS: usize = 120;

/// A kind of event that a test hides from the history checker. The history checker must then
/// disagree with the model checker, which shows that the comparison can fail.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Withheld {
    Nothing,
    Reads,
    Acknowledgements,
    Releases,
    Reaps,
    Begins,
}

/// A run that both the model checker and the history checker evaluate.
struct Watched {
    model: ClusterModel,
    /// A copy of `model` that also records the phase of each operation.
    phases: ClusterModel,
    withheld: Withheld,
}

/// The simulator's history checker, with the bookkeeping that feeds it the events of a model run.
struct HistoryFeed {
    history: History,
    /// Maps the model's number of each put to the history checker's id of that write.
    writes: BTreeMap<usize, Write>,
    /// The session of each client. A session records when its current request began. For each key,
    /// it also records the client's own writes and its latest read.
    clients: Vec<Session>,
}

#[derive(Clone, Default)]
struct Session {
    begun: Begun,
    own: BTreeMap<usize, Vec<Write>>,
    read: BTreeMap<usize, Vec<Write>>,
}

/// Statistics of the comparison: the numbers of runs and actions, and how often both checkers
/// reported a violation of each property.
#[derive(Default, Debug)]
struct Compared {
    runs: u64,
    actions: u64,
    wrong: BTreeMap<Property, u64>,
}

impl Watched {
    fn new(scenario: &Scenario, withheld: Withheld) -> Watched {
        let expect = PROPERTIES.map(|property| (property, None)).to_vec();
        let scenario = Scenario { expect, ..scenario.clone() };
        let model = ClusterModel::new(&scenario).expect("a cluster");
        let expect = vec![(Property::Linearizable, None)];
        let phases = ClusterModel::new(&Scenario { expect, ..scenario }).expect("a cluster");
        Watched { model, phases: phases.with_history(), withheld }
    }

    /// Executes a run in which `next` chooses each action. Returns an error as soon as the model
    /// checker and the history checker disagree.
    fn follow(
        &self,
        next: &mut dyn FnMut(&[Action]) -> Option<Action>,
        compared: &mut Compared,
    ) -> Result<(), String> {
        let founded = |model| Trace::new(model, None, &[]).initial;
        let (mut state, mut phases) = (founded(&self.model), founded(&self.phases));
        let mut setup = self.model.setup().iter().cloned();
        let mut told = HistoryFeed::new(&self.model);
        let mut is_back = [false; 2];
        compared.runs += 1;
        while let Some(action) = setup.next().or_else(|| next(&self.model.actions(&state))) {
            let (after, after_phases) =
                (self.model.step(&state, &action), self.phases.step(&phases, &action));
            let says = told.step(self, (&state, &action, &after), &after_phases);
            compared.actions += 1;
            for property in PROPERTIES {
                let (model, history) = (after.violated.has(property), says.contains(&property));
                let agree = match property {
                    // A get has returned a deleted value, because a tombstone was removed too
                    // early. That can happen only in the model, so the history checker does not
                    // look for it. Require just that the model reports it.
                    Property::NoResurrection if !after.run.ghost.revived.is_empty() => model,
                    // The two checkers may notice at different steps that a deleted value has come
                    // back. Compare only whether each checker has reported such a value so far.
                    Property::NoResurrection => {
                        is_back = [is_back[0] | model, is_back[1] | history];
                        is_back[0] == is_back[1]
                    }
                    // In this scenario, merging two copies can wrongly drop a write. The model
                    // checker notices that loss, because it merges all copies. The history checker
                    // may not, because some disk still has the write. So the model checker may
                    // report extra losses, but must report each loss that the history checker
                    // finds.
                    Property::NoLostWrite if !self.merges_well() => model || !history,
                    _ => model == history,
                };
                if !agree {
                    return Err(format!("{property}: {model} but {history} after {action}"));
                }
                *compared.wrong.entry(property).or_default() += u64::from(model && history);
            }
            (state, phases) = (after, after_phases);
        }
        Ok(())
    }

    fn merges_well(&self) -> bool {
        let cluster = &self.model.scenario().cluster;
        cluster.versioning == Versioning::Dotted && cluster.policy == Policy::default()
    }

    /// Returns the record key of each object and hint on `host`, with the numbers of the puts that
    /// wrote its siblings.
    fn held(&self, host: &Host) -> BTreeMap<RecordKey, Vec<usize>> {
        let objects = host.disk().records().filter_map(|(name, record)| match record {
            Record::Object(object) => Some((name.clone(), object)),
            _ => None,
        });
        let put = |written| self.model.plan().put_of_request(written);
        objects
            .map(|(name, object)| {
                (name, object.siblings().filter_map(|written| put(written.by)).collect())
            })
            .collect()
    }
}

impl HistoryFeed {
    fn new(model: &ClusterModel) -> HistoryFeed {
        let sessions = model.plan().clients() + 1;
        HistoryFeed {
            history: History::new(model.plan().keys().len()),
            writes: BTreeMap::new(),
            clients: vec![Session::default(); sessions],
        }
    }

    fn names(&self, puts: Puts) -> Vec<Write> {
        puts.iter().map(|put| self.writes[&put]).collect()
    }

    /// Takes one action, and returns the violated properties.
    fn step(
        &mut self,
        run: &Watched,
        (before, action, after): (&State, &Action, &State),
        phases: &State,
    ) -> Vec<Property> {
        let (plan, then, now) = (run.model.plan(), &before.run.ghost, &after.run.ghost);
        if let Some((client, key)) = asks(&run.model, before, action) {
            let begun = self.history.begin(key as u32);
            if run.withheld != Withheld::Begins {
                self.clients[client].begun = begun;
            }
        }
        for put in now.called.without(then.called).iter() {
            let read =
                if run.withheld == Withheld::Reads { Puts::default() } else { now.overwrote(put) };
            let key = (0..plan.keys().len()).find(|&key| plan.puts_of(key).has(put));
            let write = self.history.call(key.expect("a key") as u32, &self.names(read));
            self.writes.insert(put, write);
        }
        self.change_disks(run, before, after);
        if run.withheld != Withheld::Reaps {
            self.names(now.reaped.without(then.reaped))
                .iter()
                .for_each(|it| self.history.reap(*it));
        }
        if run.withheld != Withheld::Acknowledgements {
            let acknowledged = self.names(now.acknowledged.without(then.acknowledged));
            acknowledged.iter().for_each(|write| self.history.acknowledge(*write));
        }
        let mut wrong = self.judge_stores(run, after);
        for client in 0..self.clients.len() {
            wrong.extend(self.judge_answer(run, client, (before, action, after), phases));
        }
        wrong
    }

    fn change_disks(&mut self, run: &Watched, before: &State, after: &State) {
        for (old, new) in before.nodes.iter().zip(&after.nodes).filter(|(old, new)| old != new) {
            let within =
                |host: &Host| if is_outside(host) { BTreeMap::new() } else { run.held(host) };
            let (old, new) = (within(old), within(new));
            let all = |held: &BTreeMap<RecordKey, Vec<usize>>, name| {
                held.get(name)
                    .into_iter()
                    .flatten()
                    .fold(Puts::default(), |all, &put| all.with(Puts::one(put)))
            };
            for name in new.keys().chain(old.keys().filter(|name| !new.contains_key(name))) {
                let (had, has) = (all(&old, name), all(&new, name));
                self.names(has.without(had)).iter().for_each(|write| self.history.hold(*write));
                if run.withheld != Withheld::Releases {
                    let gone = self.names(had.without(has));
                    gone.iter().for_each(|write| self.history.release(*write));
                }
            }
        }
    }

    fn judge_stores(&mut self, run: &Watched, after: &State) -> Vec<Property> {
        let mut wrong = Vec::new();
        let keys = 0..run.model.plan().keys().len();
        if keys.clone().any(|key| !self.history.clone().take_lost(key as u32).is_empty()) {
            wrong.push(Property::NoLostWrite);
        }
        let held = run.model.held(after);
        for key in keys {
            let all = self.names(held.shared(run.model.plan().puts_of(key)));
            if self.history.holds_replaced(key as u32)
                && !self.history.merged(key as u32, &all).is_empty()
            {
                wrong.push(Property::NoResurrection);
            }
        }
        let is_false = |puts: &Vec<usize>| {
            let mut writes: Vec<Write> = puts.iter().map(|put| self.writes[put]).collect();
            writes.sort_unstable();
            writes.dedup();
            writes.len() < puts.len() || self.history.has_order_within(&writes)
        };
        if after.nodes.iter().any(|host| run.held(host).values().any(is_false)) {
            wrong.push(Property::NoFalseConcurrency);
        }
        wrong
    }

    fn judge_answer(
        &mut self,
        run: &Watched,
        client: usize,
        (before, action, after): (&State, &Action, &State),
        phases: &State,
    ) -> Vec<Property> {
        let (plan, mut wrong) = (run.model.plan(), Vec::new());
        let (old, new) = (&before.run.clients[client], &after.run.clients[client]);
        let waited = old.waiting.as_ref().map(|waiting| usize::from(waiting.key));
        let asked = asks(&run.model, before, action).filter(|(asker, _)| *asker == client);
        if let Some(key) = waited.or(asked.map(|(_, key)| key))
            && new.waiting.is_none()
        {
            let (step, reads_first) =
                (usize::from(old.done), run.model.reads_first(&before.run, client));
            let read_of_delete = plan.read_of_delete(client, step).filter(|_| reads_first);
            let operation = read_of_delete.unwrap_or(plan.operation(client, step));
            let phase = phases.run.ghost.history.as_ref().expect("phases")[operation];
            let writes = |puts| self.names(puts);
            let session = &self.clients[client];
            match (phase.phase, run.model.current_put(&before.run, client)) {
                (Phase::Returned(puts), None) => {
                    let (returned, history) = (writes(puts), &self.history);
                    let none = Vec::new();
                    let covers = |of: &BTreeMap<usize, Vec<Write>>| {
                        history.covers(key as u32, &returned, of.get(&key).unwrap_or(&none))
                    };
                    // `regular` is also violated if a get returns a put that was refused. Check
                    // that here, because the history checker is not told about refusals.
                    let all = phases.run.ghost.history.as_ref().expect("phases");
                    let mut places = puts.iter().filter_map(|put| plan.place_of(put));
                    let has_refused = places
                        .any(|(by, step)| all[plan.operation(by, step)].phase == Phase::Absent);
                    let judged = [
                        (Property::ReadYourWrites, covers(&session.own)),
                        (Property::MonotonicReads, covers(&session.read)),
                        (
                            Property::Regular,
                            !has_refused
                                && history.is_regular(key as u32, &session.begun, &returned),
                        ),
                    ];
                    wrong.extend(judged.iter().filter(|(_, holds)| !holds).map(|(what, _)| *what));
                    // Skip the read of a delete that has rejected the result and ended at once.
                    if !reads_first || new.done == old.done {
                        self.clients[client].read.insert(key, returned);
                    }
                }
                (Phase::Stored, Some(put)) => {
                    let write = self.writes[&put];
                    self.clients[client].own.entry(key).or_default().push(write);
                }
                _ => {}
            }
        }
        wrong
    }
}

/// If `action` starts a client request, returns the index of the client and the index of the key.
fn asks(model: &ClusterModel, before: &State, action: &Action) -> Option<(usize, usize)> {
    let plan = model.plan();
    match action {
        Action::Call { client, .. } | Action::LoseAnswer { client, .. } => {
            let step = plan.step(*client, before.run.clients[*client].done.into())?;
            Some((*client, plan.key(step)))
        }
        Action::FinalRead { key, .. } => {
            Some((plan.clients(), plan.keys().iter().position(|other| other == key)?))
        }
        _ => None,
    }
}

/// Returns whether the node has left the cluster, so that no get reads its copies any more.
fn is_outside(host: &Host) -> bool {
    host.up().is_some_and(|node: &Node<_>| !node.is_member())
}

/// Returns the scenarios of the default suite and of the known bugs. Each bug's scenario is
/// included with and without the bug.
fn worlds() -> Vec<(String, Scenario)> {
    let folder = |name: &str| format!("{}/models/{name}", env!("CARGO_MANIFEST_DIR"));
    let mut worlds = Scenario::load_all(folder("scenarios")).expect("scenarios");
    // Skip scenarios that start with stored data, because the history checker must see every write.
    worlds.retain(|(_, scenario)| scenario.begins_empty());
    for exhibit in Museum::load(folder("museum")).expect("a museum").worlds {
        worlds.push((format!("{} safe", exhibit.bug), exhibit.safe));
        worlds.push((format!("{} broken", exhibit.bug), exhibit.broken));
    }
    worlds
}

/// Executes random runs of a scenario. Returns an error if the model checker and the history
/// checker disagree.
fn random(scenario: &Scenario, withheld: Withheld, compared: &mut Compared) -> Result<(), String> {
    let watched = Watched::new(scenario, withheld);
    (0..RUNS).try_for_each(|seed| {
        let mut random = Xoshiro256PlusPlus::seed_from_u64(seed);
        let mut left = MOST_ACTIONS;
        let mut next = |actions: &[Action]| {
            left = left.checked_sub(1)?;
            let index = random.next_u64().checked_rem(actions.len() as u64)?;
            Some(actions[index as usize].clone())
        };
        watched.follow(&mut next, compared).map_err(|what| format!("seed {seed}, {what}"))
    })
}

#[test]
#[ignore = "slow: `.ci/run slow` runs it"]
fn the_history_agrees_with_the_model() {
    let mut compared = Compared::default();
    // Compare every fourth scenario and those of known bugs. If `THOROUGH` is set, as in
    // `.ci/thorough`, compare all scenarios.
    let (stride, enough) = if dynamo_fixtures::sample::is_thorough() { (1, 10) } else { (4, 0) };
    let is_taken =
        |(index, (name, _)): &(usize, (String, _))| index % stride == 0 || name.ends_with("broken");
    for (_, (name, scenario)) in worlds().into_iter().enumerate().filter(is_taken) {
        random(&scenario, Withheld::Nothing, &mut compared)
            .unwrap_or_else(|what| panic!("{name}: {what}"));
        // Violations are rare in random runs, so also compare the checkers on the shortest
        // counterexamples.
        let limits = Limits { states: Some(3_000), ..Limits::default() };
        let expect = PROPERTIES.map(|property| (property, None)).to_vec();
        let asked = Scenario { expect, ..scenario.clone() };
        let report = Check::new(&asked).with_variations(false).limits(limits).run().unwrap();
        for finding in report.properties() {
            if let Some(trace) = &finding.actions() {
                // Use the model in which the counterexample was found. It may place the keys on
                // other nodes than the original scenario does.
                let placed = report.model_of(finding.property().unwrap());
                let watched = Watched::new(placed.scenario(), Withheld::Nothing);
                let mut left = trace.iter().cloned();
                let mut next = |_: &[Action]| left.next();
                watched.follow(&mut next, &mut compared).unwrap_or_else(|what| {
                    panic!("{name}, {}: {what}", finding.property().unwrap())
                });
            }
        }
    }
    println!("{compared:?}");
    assert!(PROPERTIES.iter().all(|property| compared.wrong[property] > enough), "{compared:?}");
}

#[test]
fn a_history_with_missing_information_disagrees() {
    use Withheld::{Acknowledgements, Begins, Reads, Reaps, Releases};
    let worlds = worlds();
    for withheld in [Reads, Acknowledgements, Releases, Reaps, Begins] {
        let differs = |(_, scenario): &&(String, Scenario)| {
            random(scenario, withheld, &mut Compared::default()).is_err()
        };
        let (name, _) = worlds.iter().find(differs).expect("it differs somewhere");
        println!("{withheld:?}: {name}");
    }
}
