//! Asks the nodes at several addresses, in parallel, which cluster they belong to.

use super::Addresses;
use crate::system;
use crate::wire::caller::{Caller, PING_TIMEOUT};
use dynamo_protocol::ids::NodeId;
use dynamo_transport::cluster::Cluster;
use dynamo_transport::codec::Frame;
use dynamo_transport::status::{Digests, Status};
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;

/// The delay before a silent address is asked again. It doubles, up to [`PING_TIMEOUT`].
const REPEAT_AFTER: Duration = Duration::from_millis(50);

/// Once enough nodes have answered, the wait for the others is limited to this time.
pub const STRAGGLERS: Duration = Duration::from_millis(10);

/// The time that a client needs to fail over from a dead address to the next one. `patience`
/// extends the wait for silent addresses in units of this time.
const FAILOVER: Duration = Duration::from_millis(30);

/// The maximum number of silent, unknown addresses for which `patience` extends its wait, each by
/// [`FAILOVER`].
const MAX_DOUBTED: usize = 3;

/// What a node says about its cluster and itself.
#[derive(Debug)]
pub struct Identity {
    pub cluster: Cluster,
    pub members: Addresses,
    pub node: NodeId,
    /// The version of the node's present layout.
    pub version: u64,
    /// The node's name, and the random id that its store got when it was created. `None` if the
    /// node has not reported the id.
    pub store: Option<(String, u64)>,
}

impl Identity {
    /// Extracts the identity from `status`, which the node at `asked` sent in answer to a request
    /// with `Digests::Layout`. Returns `None` if the status does not identify a cluster.
    pub fn of(asked: SocketAddr, status: &Status) -> Option<Identity> {
        let its = status.members.as_ref()?;
        Some(Identity {
            cluster: Cluster::of(status)?,
            members: Addresses::told_by(asked, status),
            node: its.me.id,
            version: its.membership.version(),
            store: status.store_id().map(|id| (its.me.name.clone(), id)),
        })
    }
}

#[cfg(test)]
impl Default for Identity {
    fn default() -> Identity {
        let (cluster, members) = Default::default();
        Identity { cluster, members, node: NodeId(0), version: 0, store: None }
    }
}

pub type Answers = BTreeMap<SocketAddr, Identity>;

/// Asks all `nodes` at once, and waits up to [`PING_TIMEOUT`] for them.
pub fn ask(caller: &mut Caller, nodes: &[SocketAddr]) -> Answers {
    ask_until(caller, nodes, PING_TIMEOUT, |_| None)
}

/// Asks all `nodes` at once for their identity, and waits up to `timeout` for the answers. After
/// each answer, it calls `patience` with the answers so far. If that returns a duration, the
/// deadline is reset to that long from now.
pub fn ask_until(
    caller: &mut Caller,
    nodes: &[SocketAddr],
    timeout: Duration,
    patience: impl Fn(&Answers) -> Option<Duration>,
) -> Answers {
    let (asked, mut answers) = (system::random(), Answers::new());
    let (mut repeat, mut pause) = (system::now(), REPEAT_AFTER);
    let mut deadline = repeat + timeout;
    while nodes.iter().any(|it| !answers.contains_key(it)) {
        if repeat <= system::now() {
            for node in nodes.iter().filter(|it| !answers.contains_key(it)) {
                // Ignore a failure to send. The node then just counts as not answering.
                _ = caller.queue(*node, &Frame::Examine { nonce: asked, digests: Digests::Layout });
            }
            (repeat, pause) = (system::now() + pause, PING_TIMEOUT.min(2 * pause));
        }
        match caller.receive(deadline.min(repeat)) {
            Ok(Some((from, Frame::Examined { nonce, status }))) if nonce == asked => {
                if !answers.contains_key(&from) {
                    answers.extend(Identity::of(from, &status).map(|it| (from, it)));
                    deadline = patience(&answers).map_or(deadline, |it| system::now() + it);
                }
            }
            Ok(Some(_)) => {}
            Ok(None) if repeat < deadline => {}
            Ok(None) | Err(_) => break,
        }
    }
    answers
}

/// Returns how much longer to wait for the `nodes` that have not answered, in case they belong to a
/// second cluster. `elapsed` is the time since the first request. The wait is longer if at most
/// half of the nodes have answered, and some silent addresses are not members of any cluster that
/// has answered.
pub(super) fn patience(nodes: &[SocketAddr], answers: &Answers, elapsed: Duration) -> Duration {
    // Ignore the addresses of an IP version on which no node has answered. A host name often also
    // has an IPv6 address on which no node listens, and waiting for it would be wasted.
    let is_in_use = |it: &&SocketAddr| answers.keys().any(|at| at.is_ipv4() == it.is_ipv4());
    let nodes = Vec::from_iter(nodes.iter().filter(is_in_use));
    let is_known = |at: SocketAddr| {
        answers.contains_key(&at) || answers.values().any(|it| it.members.all().any(|it| it == at))
    };
    let mut doubted = 0;
    if 2 * answers.len() <= nodes.len() {
        doubted = nodes.iter().filter(|it| !is_known(***it)).count().min(MAX_DOUBTED);
    }
    STRAGGLERS + elapsed.min(FAILOVER) + FAILOVER * doubted as u32
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_minority_of_answers_extends_the_wait_for_unknown_addresses() {
        let wait = |given: u16, answering: u16| {
            let at = |port| SocketAddr::from(([127, 0, 0, 1], port));
            let answers = (0..answering).map(|port| (at(port), Identity::default())).collect();
            let mut nodes = Vec::from_iter((0..given).map(at));
            nodes.push("[::1]:1".parse().unwrap());
            patience(&nodes, &answers, Duration::ZERO) - STRAGGLERS
        };
        assert_eq!([wait(1, 1), wait(3, 2), wait(5, 3)], [Duration::ZERO; 3]);
        assert_eq!([wait(2, 1), wait(4, 1), wait(5, 1)], [1, 3, 3].map(|it| FAILOVER * it));
    }
}
