//! The random choices of simulated clients: the operation, the key, the node, and the time between
//! requests.

use crate::base::random::{exponential, pick, uniform};
use crate::file::setup::{Choice, Contact, Simulation};
use anyhow::Result;
use dynamo_latency::{Draws, math};
use dynamo_protocol::ids::Key;
use dynamo_protocol::ring::Ring;
use rand_xoshiro::Xoshiro256PlusPlus;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Task {
    Get,
    Put,
    /// A get, then a put of the same key.
    Update,
    Blind,
    Delete,
    /// A measurement of staleness: a put of a new key, and then a get of that key after a delay.
    /// The number is the delay's index in `probes_ms`.
    Probe(usize),
}

#[derive(Clone, Debug)]
pub(crate) struct Load {
    /// The cumulative probabilities of the tasks in `TASKS`.
    tasks: Vec<f64>,
    choice: Choice,
    /// The cumulative probabilities of the keys. Empty unless keys follow Zipf's law.
    shares: Vec<f64>,
    keys: u32,
    contact: Contact,
    nodes: u32,
    /// For each zone that has clients (`load.zones` in the setup file), the nodes in that zone.
    zones: Vec<Vec<u32>>,
    think: Draws,
    /// The mean time between two requests, in milliseconds. `None` unless the load has a fixed rate
    /// (open loop).
    gap: Option<f64>,
    probes: usize,
}

/// A generator of random keys with the same distribution as a simulated load, for use outside the
/// simulator.
#[derive(Clone, Debug)]
pub struct Keys {
    load: Load,
    random: Xoshiro256PlusPlus,
}

impl Keys {
    /// Creates a generator for the key distribution of `setup.load`. Different values of `stream`
    /// give independent sequences for the same seed.
    pub fn new(setup: &Simulation, seed: u64, stream: u64) -> Result<Keys> {
        Ok(Keys { load: Load::new(setup)?, random: dynamo_latency::stream(seed, stream) })
    }

    /// Draws a random key, and returns its number.
    pub fn draw(&mut self) -> u32 {
        self.load.key(&mut self.random)
    }
}

const TASKS: [Task; 5] = [Task::Get, Task::Put, Task::Update, Task::Blind, Task::Delete];

impl Load {
    pub(crate) fn new(setup: &Simulation) -> Result<Load> {
        let load = &setup.load;
        let shares = match load.choice {
            Choice::Zipf(s) => {
                cumulated((1..=load.keys).map(|k| math::exp(-s * math::ln(k.into()))))
            }
            _ => Vec::new(),
        };
        Ok(Load {
            tasks: cumulated(load.mix.weights().into_iter()),
            choice: load.choice,
            shares,
            keys: load.keys,
            contact: load.contact,
            nodes: setup.nodes,
            zones: load.zones.iter().map(|zone| setup.nodes_of_zone(zone)).collect(),
            think: Draws::new(load.think.delay(&setup.folder)?),
            gap: load.rate.map(|rate| 1000.0 / rate),
            probes: load.probes_ms.len(),
        })
    }

    pub(crate) fn task(&self, random: &mut Xoshiro256PlusPlus) -> Task {
        match self.probes {
            0 => TASKS[chosen(&self.tasks, random)],
            probes => Task::Probe(pick(random, probes)),
        }
    }

    pub(crate) fn key(&self, random: &mut Xoshiro256PlusPlus) -> u32 {
        match self.choice {
            Choice::Uniform => pick(random, self.keys as usize) as u32,
            Choice::Hotspot { keys, share } => {
                let is_hot = uniform(random) < share || keys == self.keys;
                if is_hot {
                    pick(random, keys as usize) as u32
                } else {
                    keys + pick(random, (self.keys - keys) as usize) as u32
                }
            }
            Choice::Zipf(_) => chosen(&self.shares, random) as u32,
        }
    }

    /// Returns the index of the zone of `client` in `load.zones`, or 0 if clients have no zones.
    pub(crate) fn zone_of(&self, client: u32) -> usize {
        client as usize % self.zones.len().max(1)
    }

    /// Returns the nodes in the zone of `client`; none if it has no zone.
    pub(crate) fn neighbours_of(&self, client: u32) -> &[u32] {
        self.zones.get(self.zone_of(client)).map_or(&[], Vec::as_slice)
    }

    pub(crate) fn contact(
        &self,
        client: u32,
        ring: &Ring,
        key: &Key,
        random: &mut Xoshiro256PlusPlus,
    ) -> u32 {
        let owners = || ring.preference_list(key);
        match self.contact {
            Contact::Random => pick(random, self.nodes as usize) as u32,
            Contact::Zone => {
                let neighbours = self.neighbours_of(client);
                neighbours[pick(random, neighbours.len())]
            }
            Contact::Node(node) => node.min(self.nodes - 1),
            Contact::First => owners().primaries()[0].0 as u32,
            Contact::Owner => {
                let owners = owners();
                let primaries = owners.primaries();
                primaries[pick(random, primaries.len())].0 as u32
            }
        }
    }

    /// Draws the time that a client waits between an answer and its next request, in milliseconds.
    pub(crate) fn think(&mut self, random: &mut Xoshiro256PlusPlus) -> f64 {
        self.think.next(random)
    }

    pub(crate) fn is_open(&self) -> bool {
        self.gap.is_some()
    }

    /// Draws the time until the next request, in milliseconds, from an exponential distribution.
    /// Returns `None` unless the load has a fixed rate (open loop).
    pub(crate) fn gap(&self, random: &mut Xoshiro256PlusPlus) -> Option<f64> {
        self.gap.map(|mean| exponential(mean, random))
    }
}

/// Returns the running sums of `weights`, divided by their total.
fn cumulated(weights: impl Iterator<Item = f64>) -> Vec<f64> {
    let sums: Vec<f64> = weights
        .scan(0.0, |sum, weight| {
            *sum += weight;
            Some(*sum)
        })
        .collect();
    let all = sums.last().copied().unwrap_or(1.0);
    sums.into_iter().map(|sum| sum / all).collect()
}

fn chosen(shares: &[f64], random: &mut Xoshiro256PlusPlus) -> usize {
    let at = uniform(random);
    // An entry with weight 0 is never chosen, because its cumulative share equals that of the
    // previous entry.
    shares.partition_point(|share| *share <= at).min(shares.len() - 1)
}

#[cfg(test)]
mod tests {
    use super::*;
    use dynamo_latency::stream;

    fn load(text: &str) -> Load {
        let head = "nodes = 3\n[cluster]\nn = 3\nr = 2\nw = 2\n[load]\n";
        let setup: Simulation = toml::from_str(&format!("{head}{text}")).unwrap();
        setup.check().unwrap();
        Load::new(&setup).unwrap()
    }

    /// Draws 100,000 keys, and returns each key's share of the draws.
    fn keys(text: &str) -> Vec<f64> {
        let (load, mut random) = (load(text), stream(1, 1));
        let mut counts = vec![0.0; load.keys as usize];
        (0..100_000).for_each(|_| counts[load.key(&mut random) as usize] += 1e-5);
        counts
    }

    #[test]
    fn keys_have_their_distribution() {
        let close = |a: f64, b: f64| (a - b).abs() < 0.006;
        assert!(keys("keys = 4").iter().all(|share| close(*share, 0.25)));
        let hot = keys("keys = 10\nchoice = { hotspot = { keys = 2, share = 0.9 } }");
        assert!(close(hot[0], 0.45) && close(hot[1], 0.45) && close(hot[9], 0.0125), "{hot:?}");
        let zipf = keys("keys = 3\nchoice = { zipf = 1.0 }");
        let sum = 1.0 + 0.5 + 1.0 / 3.0;
        assert!(close(zipf[0], 1.0 / sum) && close(zipf[2], 1.0 / 3.0 / sum), "{zipf:?}");
    }

    #[test]
    fn tasks_have_their_weights() {
        let (load, mut random) = (load("mix = { get = 3, delete = 1 }"), stream(1, 2));
        let tasks: Vec<Task> = (0..10_000).map(|_| load.task(&mut random)).collect();
        let count = |task| tasks.iter().filter(|d| **d == task).count();
        assert_eq!(count(Task::Put) + count(Task::Update) + count(Task::Blind), 0);
        assert!((7_300..7_700).contains(&count(Task::Get)), "{}", count(Task::Get));
    }

    #[test]
    fn an_open_loop_has_its_rate() {
        let (load, mut random) = (load("rate = 1000"), stream(1, 3));
        let sum: f64 = (0..10_000).map(|_| load.gap(&mut random).unwrap()).sum();
        assert!((9_700.0..10_300.0).contains(&sum), "{sum}");
    }
}
