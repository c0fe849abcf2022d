//! Simulates a human operator during a torture run. It keeps issuing random `dynamo admin` commands
//! that change the cluster's members and its N, R and W.

use super::plan::Options;
use crate::processes::{Processes, examine};
use anyhow::Result;
use dynamo_protocol::ids::NodeId;
use dynamo_protocol::ring::{Layout, Replication};
use dynamo_transport::status::{Digests, Members};
use rand::RngExt;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use std::net::SocketAddr;
use std::time::{Duration, Instant};

/// The number of spare nodes. They run from the start, but are not members until a change adds
/// them.
pub(super) const SPARES: usize = 2;

/// The shortest time between two changes.
const PAUSE: Duration = Duration::from_secs(2);

const TIMEOUT: Duration = Duration::from_millis(200);

pub(super) struct Operator {
    dice: StdRng,
    /// The two settings that the operator alternates between: the run's original N, R and W, and
    /// the same with N and W each increased by one.
    replications: [Replication; 2],
    began: Instant,
    next: Instant,
}

impl Operator {
    pub(super) fn new(options: &Options) -> Operator {
        let usual @ Replication { n, r, w } = Replication::of(&options.cluster);
        let replications = [usual, Replication { n: n + 1, r, w: w + 1 }];
        let now = Instant::now();
        Operator { dice: options.dice(u64::MAX - 1), replications, began: now, next: now }
    }

    /// If a change is due, tries to commit a random layout change through a random node. Returns a
    /// description of the change if it was committed.
    pub(super) fn try_change(&mut self, nodes: &Processes) -> Option<String> {
        if Instant::now() < self.next {
            return None;
        }
        self.next = Instant::now() + TIMEOUT;
        let addresses = nodes.addresses();
        let contact = self.dice.random_range(0..addresses.len());
        let known = members_at(addresses[contact]).ok()??.membership;
        if known.change().is_some() {
            return None;
        }
        let step = self.draw(known.current(), &addresses)?;
        nodes.change_members(contact, &Vec::from_iter(step.split(' '))).ok()?;
        self.next = Instant::now() + PAUSE;
        Some(format!("admin {step} after {:.1?}", self.began.elapsed()))
    }

    /// Returns random arguments for `dynamo admin`. They need not describe a valid change, because
    /// that command refuses an impossible one.
    fn draw(&mut self, layout: &Layout, addresses: &[SocketAddr]) -> Option<String> {
        let spares = (0..addresses.len()).filter(|node| !layout.has(NodeId(*node as u64)));
        let spares = Vec::from_iter(spares.map(|node| format!("n{node} {}", addresses[node])));
        let new = spares.choose(&mut self.dice);
        let old = &layout.members().choose(&mut self.dice)?.name;
        let Replication { n, r, w } = self.replications.iter().find(|it| it.n != layout.n())?;
        Some(match self.dice.random_range(0..4) {
            0 => format!("join {}", new?),
            1 => format!("leave {old}"),
            2 => format!("replace {old} {}", new?),
            _ => format!("replication --n {n} --r {r} --w {w}"),
        })
    }
}

fn members_at(address: SocketAddr) -> Result<Option<Box<Members>>> {
    Ok(examine(address, Digests::Layout, TIMEOUT)?.and_then(|status| status.members))
}

/// Whether the node at `address` says that it is not a member.
pub(super) fn is_outside(address: SocketAddr) -> bool {
    let members = (0..25).find_map(|_| members_at(address).ok().flatten());
    members.is_some_and(|it| !it.membership.has(it.me.id))
}
