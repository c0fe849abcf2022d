//! Draws all that a scenario leaves open in one run: the speed of links and disks, the clocks, and
//! the order and the times of requests and faults.

use dynamo_latency::{Delay, stream};
use dynamo_models::scenario::{Fault, Scenario};
use dynamo_simulator::{Latency, Link, Machines, Network};
use rand_xoshiro::Xoshiro256PlusPlus;
use rand_xoshiro::rand_core::Rng as _;
use std::time::Duration;

pub(crate) struct Random(Xoshiro256PlusPlus);

impl Random {
    pub(crate) fn new(seed: u64) -> Random {
        // Use random stream 8, which is free: the simulator uses 0 to 5, and 16 and above.
        Random(stream(seed, 8))
    }

    pub(crate) fn below(&mut self, count: usize) -> usize {
        (self.0.next_u64() % count as u64) as usize
    }

    pub(crate) fn one_in(&mut self, count: usize) -> bool {
        self.below(count) == 0
    }

    pub(crate) fn one_of<T: Copy>(&mut self, choices: &[T]) -> T {
        choices[self.below(choices.len())]
    }

    /// Draws a time between `low_ms` and `high_ms`.
    pub(crate) fn time(&mut self, low_ms: f64, high_ms: f64) -> Duration {
        let share = self.below(1 << 20) as f64 / f64::from(1 << 20);
        Duration::from_secs_f64((low_ms + (high_ms - low_ms) * share) / 1e3)
    }
}

/// The highest latency of a normal link, in milliseconds.
const LINK_MS: f64 = 4.0;

/// Draws the latencies of the links, and the time of a commit. One link may be much slower than the
/// others, so that later requests overtake its messages. No round trip comes near a timeout.
pub(crate) fn hardware(scenario: &Scenario, random: &mut Random) -> (Network, Machines) {
    let nodes = Vec::from_iter(0..scenario.cluster.nodes.into());
    let up_to = |high| Delay::Uniform { low: high / 10.0, high };
    let latency = Latency::All(up_to(LINK_MS));
    let mut network = Network { latency, client: up_to(LINK_MS / 2.0), ..Network::default() };
    if !random.one_in(3) {
        let slow = vec![likely_contact(scenario, &nodes, random).into()];
        let (from, to) = if random.one_in(2) { (slow, Vec::new()) } else { (Vec::new(), slow) };
        network.links.push(Link { from, to, latency: Latency::All(up_to(120.0)), loss: 0.0 });
    }
    let commit = up_to(random.one_of(&[0.5, 5.0]));
    (network, Machines { commit, ..Machines::default() })
}

/// An event that comes from outside the nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Move {
    /// This client begins its next step, as soon as its previous step has ended.
    Step(usize),
    /// The operator gives the command.
    Command,
    Crash(u32),
    LoseDisk(u32),
    Restart(u32),
    /// The nodes in this bit set are cut off from the others.
    Partition(u8),
    Heal,
    /// The network delivers the client puts that it has held back.
    DeliverLatePuts,
}

/// The time between a move and the next one.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Gap {
    /// Whether `time` starts to count only after all client steps in progress have ended.
    pub(crate) awaits_steps: bool,
    pub(crate) time: Duration,
}

impl Gap {
    /// Draws the gap after the first of `moves`. The draw is biased, so that the steps of two
    /// clients often overlap, and a layout change often finishes before the next move.
    fn after(moves: &[Move], random: &mut Random) -> Gap {
        let mut later = moves[1..].iter().filter(|next| **next != Move::DeliverLatePuts);
        let (low_ms, high_ms) = match (moves[0], later.next()) {
            (Move::Step(one), Some(Move::Step(other))) if one != *other && random.one_in(3) => {
                (0.0, LINK_MS)
            }
            (Move::Command, _) if random.one_in(2) => (0.0, 5_000.0),
            (Move::DeliverLatePuts, _) => (0.0, LINK_MS),
            _ => return Gap::draw(random),
        };
        Gap { awaits_steps: false, time: random.time(low_ms, high_ms) }
    }

    /// Draws a gap that ends during a request, just after the request, up to 1.5 seconds later, or
    /// later still. The failure detector needs 1.5 seconds to suspect a node.
    fn draw(random: &mut Random) -> Gap {
        let (awaits_steps, low_ms, high_ms) = random.one_of(&[
            (false, 0.0, LINK_MS),
            (false, 0.0, 6.0 * LINK_MS),
            (false, 0.0, 6.0 * LINK_MS),
            (true, 0.0, 0.1),
            (true, 0.0, 0.1),
            (true, 0.0, 0.1),
            (true, 0.0, 100.0),
            (true, 100.0, 1_500.0),
            (true, 1_500.0, 3_000.0),
        ]);
        Gap { awaits_steps, time: random.time(low_ms, high_ms) }
    }
}

/// Puts the scenario's steps and faults into a random order. The nodes in `down` take no part. As
/// in the model, two partitions never overlap.
pub(crate) fn agenda(scenario: &Scenario, down: &[u32], random: &mut Random) -> Vec<(Move, Gap)> {
    let kinds = [Fault::Crash, Fault::Partition, Fault::DiskLoss].into_iter();
    let mut faults =
        Vec::from_iter(kinds.flat_map(|fault| vec![fault; scenario.faults[fault].into()]));
    let mut left = Vec::from_iter(scenario.membership.is_some().then_some(Move::Command));
    for (client, steps) in scenario.clients.iter().enumerate() {
        left.extend(vec![Move::Step(client); steps.len()]);
    }
    let mut moves: Vec<Move> = Vec::new();
    // These moves end the faults that have begun.
    let mut ends: Vec<Move> = Vec::new();
    while !left.is_empty() {
        if !faults.is_empty() && random.below(left.len() + 1) < 2 {
            let kind = faults.swap_remove(random.below(faults.len()));
            let is_up = |node: &u32| !down.contains(node) && !ends.contains(&Move::Restart(*node));
            let up = Vec::from_iter((0..scenario.cluster.nodes.into()).filter(is_up));
            if !up.is_empty() {
                let (begin, end) = fault(kind, scenario, &up, random);
                moves.push(begin);
                ends.push(end);
            }
        } else if !ends.is_empty() && random.one_in(3) {
            moves.push(ends.swap_remove(random.below(ends.len())));
        } else {
            moves.push(left.remove(random.below(left.len())));
            if random.one_in(3) {
                moves.push(Move::DeliverLatePuts);
            }
        }
    }
    moves.extend(ends);
    let timed = |index: usize| (moves[index], Gap::after(&moves[index..], random));
    (0..moves.len()).map(timed).collect()
}

/// Draws one of `nodes`. Half of the draws prefer the nodes that client steps name with `@`.
fn likely_contact(scenario: &Scenario, nodes: &[u32], random: &mut Random) -> u32 {
    let contacts = scenario.clients.iter().flatten().filter_map(|step| step.contact);
    let named = Vec::from_iter(contacts.map(u32::from).filter(|node| nodes.contains(node)));
    let choices = if named.is_empty() || random.one_in(2) { nodes } else { &named };
    random.one_of(choices)
}

/// Draws the nodes of `up` that a fault affects, and returns the fault's beginning and end.
fn fault(kind: Fault, scenario: &Scenario, up: &[u32], random: &mut Random) -> (Move, Move) {
    let node = likely_contact(scenario, up, random);
    match kind {
        Fault::Crash => (Move::Crash(node), Move::Restart(node)),
        Fault::DiskLoss => (Move::LoseDisk(node), Move::Restart(node)),
        _ => {
            let has_pair = scenario.cluster.nodes > 3 && random.one_in(3);
            let second = if has_pair { random.one_of(up) } else { node };
            (Move::Partition(1 << node | 1 << second), Move::Heal)
        }
    }
}
