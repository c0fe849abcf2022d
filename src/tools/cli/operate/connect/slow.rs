//! Requests a node's status, which can take long: the node may have to count its hints or read all
//! its objects. The request therefore keeps waiting as long as the node answers pings.

use dynamo_client::wire::caller::{Caller, PING_TIMEOUT};
use dynamo_transport::codec::Frame;
use dynamo_transport::status::{Digests, Status};
use std::io::Result;
use std::net::SocketAddr;
use std::time::{Duration, Instant};

/// The time limit for a status request that makes the node read all its objects. The wait ends
/// earlier if the node stops answering pings.
const MAX_READING: Duration = Duration::from_secs(3600);

/// The time limit for a status request that makes the node count its hints, but not read its
/// objects.
const MAX_COUNTING: Duration = Duration::from_secs(30);

/// Requests the status of `node`, and pings the node while waiting. Returns `None` if the node
/// answers no ping for `timeout`, or if the total wait reaches its limit.
pub(super) fn examine(
    caller: &mut Caller,
    node: SocketAddr,
    digests: Digests,
    timeout: Duration,
) -> Result<Option<Status>> {
    let (asked, began) = (rand::random(), Instant::now());
    let longest = if digests == Digests::Objects { MAX_READING } else { MAX_COUNTING };
    let (mut heard, end) = (began, began + longest.max(timeout));
    while Instant::now() < end.min(heard + timeout) {
        // Repeat the status request, because it may be lost or dropped by a busy node. Every
        // repetition has the same nonce, so an answer to any of them is accepted.
        caller.queue(node, &Frame::Examine { nonce: asked, digests })?;
        caller.send(node, &Frame::Ping { nonce: asked })?;
        let again = Instant::now() + PING_TIMEOUT.min(timeout / 3);
        while let Some((from, frame)) = caller.receive(again)? {
            match frame {
                _ if from != node => {}
                Frame::Examined { nonce, status } if nonce == asked => return Ok(Some(*status)),
                Frame::Pong { nonce, .. } if nonce == asked => heard = Instant::now(),
                _ => {}
            }
        }
    }
    Ok(None)
}

#[cfg(test)]
mod tests {
    use super::*;
    use dynamo_protocol::ids::NodeId;

    #[test]
    fn a_node_that_answers_pings_may_take_longer_than_the_timeout() {
        let mut node = Caller::bind(([127, 0, 0, 1], 0).into()).unwrap();
        let address = node.address().unwrap();
        let timeout = Duration::from_secs(3);
        std::thread::spawn(move || {
            let mut first = None;
            while let Some((from, frame)) = node.receive(Instant::now() + MAX_COUNTING).unwrap() {
                let is_done = first.get_or_insert_with(Instant::now).elapsed() > timeout;
                let answer = match frame {
                    Frame::Ping { nonce } => Frame::Pong { nonce, node: NodeId(0), clock_ms: 0 },
                    Frame::Examine { nonce, .. } if is_done => {
                        Frame::Examined { nonce, status: Box::default() }
                    }
                    _ => continue,
                };
                node.send(from, &answer).unwrap();
            }
        });
        let mut caller = Caller::towards(address).unwrap();
        assert!(examine(&mut caller, address, Digests::Objects, timeout).unwrap().is_some());
    }
}
