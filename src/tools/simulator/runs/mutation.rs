//! Simulates a run with corrupted data, for tests. A function of the caller modifies the bytes of
//! datagrams, or of one node's write-ahead log.
//!
//! Afterwards the run checks that the cluster still works. Another node loses its disk and must
//! finish fetching its data again. Then a put must succeed for every key.

use crate::file::setup::{Property, Simulation};
use crate::parts::places::Place;
use crate::parts::versions::name_of;
use crate::results::outcome::{Outcome, Violation};
use crate::world::{Happening, Prepared, World};
use dynamo_protocol::message::{Answer, Operation};

/// Which bytes the caller's function may corrupt in a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum MutationTarget {
    /// Each datagram from a client to a node, while the clients send their requests.
    ClientDatagrams,
    /// Each datagram between nodes, while the clients send their requests.
    PeerDatagrams,
    /// The write-ahead log of node 0, once, after the clients have stopped. The setup must have
    /// `log = true`.
    Log,
}

/// Simulates one run in which `mutate` corrupts the bytes of `target`. If the cluster does not
/// recover, the outcome has a violation of `converges`. If a key accepts no put afterwards, it has
/// a violation of `available-writes`.
pub fn run_mutated(
    setup: &Simulation,
    seed: u64,
    target: MutationTarget,
    mutate: &mut dyn FnMut(&mut Vec<u8>),
) -> anyhow::Result<Outcome> {
    let mut world = World::new(&Prepared::new(setup)?, seed);
    let end = world.now.after_ms(setup.load.duration_ms as f64);
    while let Some((now, mut happening)) = world.queue.pop_until(end) {
        if let Happening::Datagram { from, datagram, .. } = &mut happening
            && let (MutationTarget::ClientDatagrams, Place::Client(_), _)
            | (MutationTarget::PeerDatagrams, Place::Node(_), Place::Node(_)) =
                (target, Place::of(*from), Place::of(datagram.to))
        {
            mutate(&mut datagram.bytes);
        }
        world.now = now;
        world.happen(happening);
    }
    world.has_ended = true;
    world.mend();
    if target == MutationTarget::Log {
        world.mutate_log(0, mutate);
    }
    if let Err(what) = world.recover_and_refill(setup.nodes - 1) {
        world.judge.wrong(Property::Converges, world.now, what);
    }
    Ok(world.finish().0)
}

impl World {
    /// Stops `node`, corrupts its log with `mutate`, and restarts it with the records that recovery
    /// finds in that log.
    fn mutate_log(&mut self, node: u32, mutate: &mut dyn FnMut(&mut Vec<u8>)) {
        self.stop(node);
        let log = self.hosts[node as usize].log.as_ref().expect("the setup has `log = true`");
        let (records, is_damaged) = log.mutated(self.files.config.versioning(), mutate);
        self.counters.add("damaged-records", is_damaged.into());
        self.restore(node, records);
        self.boot_as(node, is_damaged);
    }

    fn recover_and_refill(&mut self, erased: u32) -> Result<(), String> {
        self.end(self.now)?;
        self.crash(erased, true);
        self.mend();
        self.end(self.now)?;
        // Save the violations found so far, and restore them below. The history checker does not
        // know the following puts, so it would wrongly report the values that they replace as lost.
        let mut known = self.judge.wrongs.clone();
        for key in 0..self.setup.load.keys {
            // Try three times, each in a new session. A corrupted request may already have used a
            // session's id, and the put would then look like a duplicate.
            if !(0..3).any(|_| self.takes_put(key)) {
                let what = format!("{} takes no put", name_of(key));
                let violation =
                    Violation { runs: 1, times: 1, seed: self.seed, at_ms: self.now.ms(), what };
                known.insert(Property::AvailableWrites, violation);
            }
        }
        self.judge.wrongs = known;
        Ok(())
    }

    fn takes_put(&mut self, key: u32) -> bool {
        let Some(Answer::Found { context, .. } | Answer::NotFound { context, .. }) =
            self.answer_to(key, Operation::Get)
        else {
            return false;
        };
        let put = Operation::Put { context: Some(context), value: Some("new".into()) };
        matches!(self.answer_to(key, put), Some(Answer::Stored { .. }))
    }

    fn answer_to(&mut self, key: u32, operation: Operation) -> Option<Answer> {
        let id = self.ask_by_hand(0, name_of(key), operation);
        let end = self.now.after_ms(self.setup.load.timeout_ms as f64);
        while self.step(end) {
            if let Some((_, answer, _)) =
                self.clients.by_hand.drain(..).find(|answered| answered.0 == id)
            {
                return Some(answer);
            }
        }
        None
    }
}
