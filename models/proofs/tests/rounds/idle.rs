//! Runs rounds of background repair on a cluster. A *round* is one firing of a timer, with all the
//! messages that it causes. A round is *idle* if it repairs nothing. For each idle round, this file
//! checks the guards of `converges.ivy`, which say that the round had no work that it could do.

use crate::host::{Host, Network};
use crate::{Checked, Rng, require};
use dynamo_protocol::door::{Input, Timer};
use dynamo_protocol::ids::NodeId;
use dynamo_protocol::message::{Message, SameLayout};
use dynamo_protocol::store::RecordKey;
use rand::RngExt as _;
use rand::seq::IndexedRandom as _;
use std::rc::Rc;

const MAX_STEPS_OF_ROUND: usize = 100_000;
const MAX_ROUNDS: usize = 5_000;

/// All nodes of a test. Cloning is cheap, because a clone copies a node only when it changes it.
#[derive(Clone)]
pub(crate) struct Cluster {
    pub(crate) hosts: Vec<Rc<Host>>,
    /// For each key of the test, the name of its disk record and its owners.
    pub(crate) keys: Rc<[(RecordKey, Vec<NodeId>)]>,
}

/// A timer that starts a round of repair. `pair` holds the timer's node, and the peer that the
/// timer is for. If the timer has no peer, `pair` holds its node twice.
#[derive(Clone, Copy)]
pub(crate) struct Round {
    timer: Timer,
    pub(crate) pair: [NodeId; 2],
}

impl Cluster {
    pub(crate) fn host(&self, node: NodeId) -> &Host {
        &self.hosts[node.0 as usize]
    }

    pub(crate) fn host_mut(&mut self, node: NodeId) -> &mut Host {
        Rc::make_mut(&mut self.hosts[node.0 as usize])
    }

    pub(crate) fn rounds(&self) -> Vec<Round> {
        let mut rounds = Vec::new();
        for host in &self.hosts {
            for &timer in &host.timers {
                let peer = match timer {
                    Timer::Exchange(peer) | Timer::Handoff(peer) => peer,
                    Timer::Settle | Timer::Verify => host.node.id(),
                    _ => continue,
                };
                rounds.push(Round { timer, pair: [host.node.id(), peer] });
            }
        }
        rounds
    }

    /// Repeats the rounds that `choose` returns, until all of them are idle.
    pub(crate) fn run_until_idle(
        &mut self,
        choose: impl Fn(&Cluster) -> Vec<Round>,
        strays: &Network,
        rng: &mut Rng,
    ) -> Checked {
        for _ in 0..MAX_ROUNDS {
            let mut is_idle = true;
            for round in choose(self) {
                is_idle &= self.run(round, strays, rng)?;
            }
            if is_idle {
                return Ok(());
            }
        }
        Err("less_work")
    }

    /// Fires the round's timer, and delivers all resulting messages in a random order. Between
    /// them, it sometimes delivers one of `strays`, which are inputs from outside the round.
    /// Returns whether the round was idle, which means that it repaired nothing.
    fn run(&mut self, round: Round, strays: &Network, rng: &mut Rng) -> Checked<bool> {
        let mut network = vec![(round.pair[0], Input::Timer(round.timer))];
        let (mut has_repaired, mut has_descended) = (false, false);
        for _ in 0..MAX_STEPS_OF_ROUND {
            if let Some((to, stray)) = strays.choose(rng)
                && round.pair.contains(to)
                && rng.random_bool(0.1)
            {
                has_repaired |= self.host_mut(*to).step(stray, &mut Vec::new())?;
            }
            let (to, input) = network.swap_remove(rng.random_range(0..network.len()));
            if let Input::Peer { message: Message::SameLayout(message), .. } = &input {
                has_descended |= matches!(message, SameLayout::Subtree { .. });
            }
            has_repaired |= self.host_mut(to).step(&input, &mut network)?;
            if network.is_empty() {
                if !has_repaired {
                    self.may_be_idle(round, has_descended)?;
                }
                return Ok(!has_repaired);
            }
        }
        Err("rounds_end")
    }

    fn may_be_idle(&self, Round { timer, pair }: Round, has_descended: bool) -> Checked {
        let [host, peer] = pair.map(|node| self.host(node));
        let (mine, theirs) = (&host.facts, &peer.facts);
        match timer {
            Timer::Verify => require("timeout", !mine.verifying),
            _ if mine.verifying || theirs.verifying => Ok(()),
            Timer::Settle => require("rebuild", !mine.sweeping),
            Timer::Handoff(owner) => require("handoff", !host.node.store().has_hints(owner)),
            _ => {
                require("refill", !mine.fetching.contains_key(&pair[1]))?;
                let skips_trees =
                    mine.sweeping || theirs.sweeping || theirs.fetching.contains_key(&pair[0]);
                if skips_trees || !host.initiates(pair[1]) {
                    return Ok(());
                }
                require("anti_entropy", self.agree(pair))?;
                // Two nodes with equal copies must also have equal Merkle trees, so neither may ask
                // for a subtree. The Ivy model has no trees, but the checker's property `converges`
                // requires this too.
                require("equal_trees", !has_descended)
            }
        }
    }

    fn agree(&self, pair: [NodeId; 2]) -> bool {
        let [mine, theirs] = pair.map(|node| self.host(node).node.store());
        let mut shared =
            self.keys.iter().filter(|(_, owners)| pair.iter().all(|node| owners.contains(node)));
        shared.all(|(name, _)| mine.object(name) == theirs.object(name))
    }

    /// Whether the cluster has converged, as theorem 10b of `docs/proofs.md` promises: all owners
    /// of a key have the same copy, and no node has hints or unfinished recovery work.
    pub(crate) fn has_converged(&self) -> bool {
        self.hosts.iter().map(|host| &host.node).all(|node| {
            !(node.hints() > 0 || node.is_refilling() || node.is_sweeping() || node.is_verifying())
                && node.ring().nodes().iter().all(|peer| self.agree([node.id(), *peer]))
        })
    }
}
