//! Builds the text of random scenario files for this project's tests. It is not an API.

use rand::seq::IndexedRandom as _;
use rand::{RngExt as _, SeedableRng as _};
use rand_xoshiro::Xoshiro256PlusPlus;
use std::collections::BTreeMap;

/// A scenario file that is being drawn. The same seed and the same calls give the same file.
pub struct Draft {
    rng: Xoshiro256PlusPlus,
    /// The entries of the table `[cluster]`, such as `n=3`.
    pub cluster: Vec<String>,
    /// The steps of each client.
    pub clients: Vec<Vec<String>>,
    /// The budget of each kind of fault.
    pub faults: BTreeMap<&'static str, u8>,
    /// All other lines of the file. They use dotted keys, such as `search.delays = 1`.
    pub lines: Vec<String>,
}

impl Draft {
    pub fn new(seed: u64) -> Draft {
        let (cluster, clients, faults) = Default::default();
        let lines = vec![format!("format = 1\ntitle = 'Seed {seed}'")];
        Draft { rng: Xoshiro256PlusPlus::seed_from_u64(seed), cluster, clients, faults, lines }
    }

    pub fn below(&mut self, bound: u8) -> u8 {
        self.rng.random_range(0..bound)
    }

    pub fn chance(&mut self, probability: f64) -> bool {
        self.rng.random_bool(probability)
    }

    pub fn one_of<T: Copy>(&mut self, choices: &[T]) -> T {
        *choices.choose(&mut self.rng).expect("some choices")
    }

    /// Picks one of the space-separated `words`. A word that is listed twice is twice as likely.
    pub fn word<'a>(&mut self, words: &'a str) -> &'a str {
        self.one_of(&Vec::from_iter(words.split_whitespace()))
    }

    /// Sets the cluster's size and N, and draws R and W. With `prefers_all`, W=N is twice as likely
    /// as each other value.
    pub fn quorums(&mut self, nodes: u8, n: u8, prefers_all: bool) {
        let (r, w) = (1 + self.below(n), n.min(1 + self.below(n + u8::from(prefers_all))));
        self.cluster.push(format!("nodes={nodes}, n={n}, r={r}, w={w}"));
    }

    /// Sets the entry `name` of `[cluster]` to one of the space-separated `values`.
    pub fn setting(&mut self, name: &str, values: &str) {
        let value = self.word(values);
        self.cluster.push(format!("{name}='{value}'"));
    }

    /// Adds a client for each script in `scripts`, as in `put,get|get`. `step` turns each request
    /// of a script into the text of a step.
    pub fn add_clients(&mut self, scripts: &str, mut step: impl FnMut(&mut Draft, &str) -> String) {
        for script in scripts.split('|') {
            let steps = script.split(',').map(|request| step(self, request)).collect();
            self.clients.push(steps);
        }
    }

    /// Picks a consistency level for a request of the kind `verb`. In `levels`, a `_` stands for
    /// `r` in a get and for `w` in a write.
    pub fn level(&mut self, verb: &str, levels: &[&str]) -> String {
        self.one_of(levels).replace('_', if verb == "get" { "r" } else { "w" })
    }

    /// Raises the budget of the fault `name` by one.
    pub fn allow(&mut self, name: &'static str) {
        *self.faults.entry(name).or_default() += 1;
    }

    /// Returns the whole file.
    pub fn text(&self) -> String {
        let mut lines = self.lines.clone();
        lines.push(format!("cluster = {{ {} }}", self.cluster.join(", ")));
        lines.extend(self.faults.iter().map(|(name, count)| format!("faults.{name} = {count}")));
        lines.extend(self.clients.iter().map(|steps| format!("[[client]]\nsteps = {steps:?}")));
        lines.join("\n")
    }
}
