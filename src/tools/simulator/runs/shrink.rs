//! Shrinks a failing run: finds a smaller setup that violates the same property.

use crate::file::setup::{
    self, Faults, Load, Machines, Network, Property, ScheduledFault, Simulation,
};
use crate::world::Prepared;
use anyhow::Result;
use dynamo_latency::Delay;

/// Each smaller setup is tried with this many seeds. One seed is not enough: a change of the setup
/// alters all random choices, so the original seed rarely fails again.
const SEEDS: u64 = 64;

type Case = (Simulation, u64);

impl Simulation {
    /// Removes and reduces parts of the simulation as long as some run still violates `property`.
    /// The setup's tables `[changes]`, `[steady]` and `[library]` are not reduced. Returns `None`
    /// if the run of `seed` does not violate the property. `goes_on` is called before each attempt,
    /// and stops the search by returning false.
    ///
    /// # Errors
    /// Fails with a one-sentence reason if the setup cannot be simulated.
    pub fn shrink(
        &self,
        seed: u64,
        property: Property,
        goes_on: &dyn Fn() -> bool,
    ) -> Result<Option<(Simulation, u64)>> {
        let events = Prepared::new(self)?.plan(seed);
        let told = Simulation { faults: Faults { events, ..Faults::default() }, ..self.clone() };
        let Some(mut best) = failing(&told, [seed], property)? else { return Ok(None) };
        let improves = |best: &mut Case, change: &dyn Fn(&Simulation) -> Option<Simulation>| {
            let Some(smaller) = change(&best.0).filter(|smaller| *smaller != best.0) else {
                return Ok(false);
            };
            if smaller.check().is_err() || !goes_on() {
                return Ok(false);
            }
            let found = failing(&smaller, best.1..best.1.saturating_add(SEEDS), property)?;
            let is_better = found.is_some();
            if let Some(found) = found {
                *best = found;
            }
            Ok::<_, anyhow::Error>(is_better)
        };
        loop {
            let mut has_shrunk = false;
            for change in CHANGES {
                while improves(&mut best, change)? {
                    has_shrunk = true;
                }
            }
            // Try to remove half of the faults at a time, then a quarter, and so on down to single
            // faults.
            let mut size = best.0.faults.events.len().div_ceil(2);
            while size > 0 {
                let mut from = 0;
                while from < best.0.faults.events.len() {
                    if improves(&mut best, &|setup| Some(without(setup, from, size)))? {
                        has_shrunk = true
                    } else {
                        from += size
                    }
                }
                size /= 2;
            }
            if !has_shrunk || !goes_on() {
                return Ok(Some(best));
            }
        }
    }
}

/// Tries the given seeds, and returns the first with which `simulation` violates `property`.
fn failing(
    simulation: &Simulation,
    seeds: impl IntoIterator<Item = u64>,
    property: Property,
) -> Result<Option<Case>> {
    let prepared = Prepared::new(simulation)?;
    let fails = |seed: &u64| prepared.run(*seed).violations.contains_key(&property);
    Ok(seeds.into_iter().find(fails).map(|seed| (simulation.clone(), seed)))
}

fn without(setup: &Simulation, from: usize, size: usize) -> Simulation {
    let mut smaller = setup.clone();
    let events: &mut Vec<ScheduledFault> = &mut smaller.faults.events;
    events.drain(from..(from + size).min(events.len()));
    smaller
}

/// A function that returns a smaller setup, or `None` if it cannot shrink the setup further.
type Change = dyn Fn(&Simulation) -> Option<Simulation>;

/// The ways to make a setup smaller, with the most effective ones first.
const CHANGES: [&Change; 14] = [
    &|s| load(s, |l| l.duration_ms /= 2),
    &|s| load(s, |l| l.duration_ms = l.duration_ms * 9 / 10),
    &|s| Some(earlier(s, 0.5)),
    &|s| Some(earlier(s, 0.9)),
    &|s| load(s, |l| l.keys = l.keys.div_ceil(2)),
    &|s| load(s, |l| l.clients = l.clients.div_ceil(2)),
    &|s| load(s, |l| l.clients -= 1),
    &|s| network(s, |n| n.loss = 0.0),
    &|s| network(s, |n| n.duplicate = 0.0),
    &|s| network(s, |n| n.latency = setup::Latency::All(Delay::Constant(1.0))),
    &|s| Some(Simulation { machines: Machines::default(), ..s.clone() }),
    &|s| Some(s.without_last_node()),
    &|s| load(s, |l| l.mix.delete = 0.0),
    &|s| load(s, |l| l.mix.update = 0.0),
];

/// Moves all faults to earlier times, and lets the clients stop earlier.
fn earlier(setup: &Simulation, factor: f64) -> Simulation {
    let mut smaller = setup.clone();
    smaller.load.duration_ms = (setup.load.duration_ms as f64 * factor) as u64;
    smaller.faults.events.iter_mut().for_each(|event| event.at_ms *= factor);
    smaller
}

fn load(setup: &Simulation, change: impl Fn(&mut Load)) -> Option<Simulation> {
    let mut smaller = setup.clone();
    change(&mut smaller.load);
    Some(smaller)
}

fn network(setup: &Simulation, change: impl Fn(&mut Network)) -> Option<Simulation> {
    let mut smaller = setup.clone();
    change(&mut smaller.network);
    Some(smaller)
}
