//! Checks the assumption of `change/hearing.rs`: a node's steps other than gossip do not depend on
//! which peers have confirmed the current stage of a layout change.
//!
//! The search postpones gossip that only records such a confirmation, until another gossip step
//! needs it. A real node may receive that gossip first, and then take any other step. So this check
//! runs both orders on the protocol code. The gossip followed by the step must give the same state
//! and messages as the step followed by some prefix of that gossip.
//!
//! A node may have stored confirmations and other open requests at once. So the check also repeats
//! the test of `isolation.rs` at the node state after the longest such gossip.

use crate::abstraction::Abstraction;
use crate::abstraction::change::board::is_announced;
use crate::abstraction::met::Met;
use crate::abstraction::roles::Role;
use crate::packed::premise::{Checked, GoesOn, each, ensure};
use crate::state::event::{self, Event};
use crate::state::hashed::fingerprint;
use crate::state::{Envelope, Hashed, Host, Process};
use dynamo_engine::Threads;
use dynamo_protocol::door::Effect;
use dynamo_protocol::ids::NodeId;
use dynamo_protocol::inspect::set_peers_behind;
use std::collections::BTreeSet;

/// The result of a sequence of events at one node: its state afterwards, and what it has sent.
#[derive(Clone)]
struct Course {
    host: Host,
    gossip: Vec<Hashed<Envelope>>,
    /// The hashes of the replies to clients, and of all sent messages other than gossip and repair.
    others: BTreeSet<u64>,
}

impl Abstraction {
    pub(super) fn confirmations_commute(
        &self,
        threads: (Threads, GoesOn<'_>),
        met: &Met,
        pool: u32,
    ) -> Checked {
        let work = Vec::from_iter(&met.quiet_paths);
        let checked = each::<_, ()>(threads, &work, |&(number, paths), _| {
            let host = Host::clone(&self.real.parts.hosts[*number].host);
            let start = Course { host, gossip: Vec::new(), others: BTreeSet::new() };
            let events = met.events.get(number).into_iter().flatten();
            let events = events.filter(|event| !is_gossip_event(event));
            let alone = Vec::from_iter(events.map(|event| (event, self.followed(&start, event))));
            let (mut errors, mut fullest) = (Vec::new(), ((0, 0), Vec::new()));
            for path in paths {
                let gossip = Vec::from_iter(path.iter().map(|action| self.gossip_event(*action)));
                let heard = gossip.iter().fold(start.clone(), |at, next| self.followed(&at, next));
                let heard = Course { host: heard.host, ..start.clone() };
                for (event, postponed) in &alone {
                    let real = self.followed(&heard, event);
                    errors.extend(self.is_reached(&start.host, postponed, &gossip, &real).err());
                }
                // Keep the longest gossip sequence in `fullest`. Break ties by the hash of the
                // resulting node state, because the order of `paths` depends on the timing of
                // threads.
                let rank = (path.len(), fingerprint(&heard.host));
                if rank > fullest.0 {
                    fullest = (rank, gossip);
                }
            }
            let events = Vec::from_iter(alone.iter().map(|(event, _)| Event::clone(event)));
            errors.extend(self.busy_steps_alike((&start.host, &fullest.1), pool, &events).err());
            errors.into_iter().min().map_or(Ok(()), Err)
        });
        checked.map(drop)
    }

    /// Checks that the search can reach the result `real`, in which the node received `gossip`
    /// before another step. `postponed` is the result of that step alone, from the state `start`.
    /// Applying some prefix of `gossip` to `postponed` must give the same result as `real`.
    fn is_reached(
        &self,
        start: &Host,
        postponed: &Course,
        gossip: &[Event],
        real: &Course,
    ) -> Checked {
        let covers = |course: &Course| {
            let is_on_board = |sent: &Hashed<Envelope>| {
                course.gossip.contains(sent)
                    || is_announced(&[start, &postponed.host, &course.host], sent)
            };
            self.is_same(&course.host, &real.host)
                && course.others == real.others
                && real.gossip.iter().all(is_on_board)
        };
        let mut course = postponed.clone();
        for next in gossip {
            if covers(&course) {
                return Ok(());
            }
            course = self.followed(&course, next);
        }
        ensure(covers(&course), || {
            let node = start.up().map_or(0, |node| node.id().0);
            format!("a stored confirmation changes another step of n{node}")
        })
    }

    /// Whether two node states are equal, ignoring two lists that the search can rebuild later.
    ///
    /// The first list has the suspected peers, which the coarse form chooses again before each
    /// step. The second has the peers that are known to have an older view, and for which no
    /// request is waiting. Only a later request can use that list. The node can then receive the
    /// old gossip of those peers again, because the search keeps all gossip (`change/board.rs`).
    fn is_same(&self, one: &Host, other: &Host) -> bool {
        let without_lists = |host: &Host| {
            let mut host = host.clone();
            self.forget(&mut host, &|_| false);
            if let Process::Up(node) = &mut host.process {
                let peers = self.nodes().map(|peer| NodeId(peer.into()));
                let awaited = Vec::from_iter(
                    peers.filter(|peer| node.is_behind(*peer) && node.waits_for(*peer)),
                );
                set_peers_behind(node, &awaited);
            }
            host
        };
        one == other || without_lists(one) == without_lists(other)
    }

    fn followed(&self, before: &Course, event: &Event) -> Course {
        let mut after = before.clone();
        let effects = after.host.take(self.model().variant(), event).unwrap_or_default();
        let Some(node) = after.host.up() else { return after };
        for sent in event::sent(&effects, node.id()) {
            if sent.message.is_gossip() {
                after.gossip.push(sent);
            } else if self.role(&sent) != Role::Repair {
                after.others.insert(sent.short_hash());
            }
        }
        let replies = effects.0.iter().filter(|effect| matches!(effect, Effect::Reply { .. }));
        after.others.extend(replies.map(fingerprint));
        after
    }
}

/// Whether `event` is a gossip message or a gossip timer. This check skips such events, because the
/// search itself already tries them after each sequence of postponed gossip.
fn is_gossip_event(event: &Event) -> bool {
    match event {
        Event::Message(envelope, _) => envelope.message.is_gossip(),
        _ => matches!(event, Event::Timer(dynamo_protocol::door::Timer::Gossip(_))),
    }
}
