//! Plays the application that uses the client library. Each `User` makes the requests of one
//! simulated client through its own `Client`.

use super::system::SharedWorld;
use crate::parts::versions::number_of;
use dynamo_client::{Client, ClientError, Context, Doubt, Key, PutError, Read, Value};
use dynamo_properties::history::Write;
use dynamo_protocol::message::{Answer, Operation, Refusal, Request};
use dynamo_protocol::quorum::level::Quorum;
use std::net::SocketAddr;
use std::time::Duration;

/// The number of attempts that a client gets to complete a put and a get after all faults. One is
/// not enough: the client may at first use a session that a node has forgotten, or a member's old
/// address.
const LAST_TRIES: usize = 3;

pub(super) struct User {
    number: u32,
    client: Client,
    given: Vec<SocketAddr>,
    /// How far the clock of this user's machine is ahead of the true time, in microseconds.
    pub(super) skew: i64,
}

impl User {
    /// Creates the client with this `number`. It knows the addresses of all nodes, and prefers the
    /// node with the same number, or a node of its zone. The clients of each zone cycle through the
    /// three routing modes: default, server-driven and partition-aware.
    pub(super) fn new(shared: &SharedWorld, number: u32) -> User {
        let mut world = shared.world();
        let (nodes, timeout_ms) = (world.setup.nodes, world.setup.load.timeout_ms);
        let mut order = Vec::from_iter((0..nodes).map(|next| (number + next) % nodes));
        order.sort_by_key(|node| !world.workload.load.neighbours_of(number).contains(node));
        let given = Vec::from_iter(order.into_iter().map(|node| world.address_of(node)));
        let zones = world.setup.load.zones.len().max(1) as u32;
        world.sockets().caller = number;
        let skew = world.draw_skew();
        drop(world);
        shared.set_skew(skew);
        let client = Client::connect(&given).expect("a setup has nodes, and needs no real socket");
        let client = client.with_timeout(Duration::from_millis(timeout_ms));
        let client = match number / zones % 3 {
            0 => client,
            1 => client.server_driven(),
            _ => client.partition_aware(),
        };
        User { number, client, given, skew }
    }

    /// Executes `request` through the client library, and reports the result to the simulator. The
    /// id in `request` serves only to match that result, because the library chooses its own ids
    /// for the nodes.
    pub(super) fn call(&mut self, shared: &SharedWorld, request: Request) {
        shared.set_skew(self.skew);
        shared.world().sockets().caller = self.number;
        let level = request.quorum.and_then(Quorum::level).unwrap_or_default();
        self.client.set_read_level(level);
        self.client.set_write_level(level);
        let write = shared.world().begin_call(self.number);
        let answer = match (request.operation, write) {
            (Operation::Put { context, value }, Some(write)) => {
                self.put(shared, write, &request.key, value, context)
            }
            _ => answer_of_get(self.client.get(&request.key)),
        };
        shared.world().answered(request.id, answer);
    }

    fn put(
        &mut self,
        shared: &SharedWorld,
        write: Write,
        key: &Key,
        value: Option<Value>,
        context: Option<Context>,
    ) -> Answer {
        let number = number_of(key).expect("the load has only numbered keys");
        shared.world().judge.pass_to_library(write, number, value.as_ref());
        let result = match value {
            Some(value) => self.client.put(key, value, context),
            // Always pass a context, even an empty one. Without a context, the library would read
            // the key itself, and delete values that the history does not record as read.
            None => {
                let nothing = shared.world().files.config.versioning().empty_context();
                self.client.delete(key, context.or(Some(nothing)))
            }
        };
        let refusal = match result {
            Ok(replicas) => return Answer::Stored { replicas },
            Err(PutError::MaybeApplied(Doubt::QuorumUnavailable { got, need })) => {
                return Answer::QuorumUnavailable { got, need };
            }
            Err(PutError::MaybeApplied(_)) => return Answer::TimedOut,
            Err(PutError::Refused(refusal)) => refusal,
            Err(PutError::NobodyThere | PutError::NotSent(_)) => Refusal::Busy,
        };
        let world = &mut *shared.world();
        world.judge.library_refuses(write, world.now);
        Answer::Refused(refusal)
    }

    /// Checks that the client can put and get again after all faults. Skips the check if no member
    /// is left at any of the addresses that the client was created with.
    pub(super) fn check_recovery(&mut self, shared: &SharedWorld) -> Result<(), String> {
        let world = shared.world();
        let members = world.member_numbers();
        if !members.iter().any(|member| self.given.contains(&world.address_of(*member))) {
            return Ok(());
        }
        drop(world);
        shared.set_skew(self.skew);
        self.client.set_read_level(dynamo_client::Level::default());
        self.client.set_write_level(dynamo_client::Level::default());
        // Use a key outside the workload, so that this put does not disturb the history checker.
        let key = Key::from(format!("last-of-{}", self.number).as_str());
        let mut failure = String::new();
        for _ in 0..LAST_TRIES {
            failure = match self.client.put(&key, Value::from("v"), None) {
                Err(error) => error.to_string(),
                Ok(_) => match self.client.get(&key) {
                    Ok(Read::Found { .. } | Read::NotFound { .. }) => return Ok(()),
                    other => format!("{other:?}"),
                },
            };
        }
        Err(format!("client {} still fails after all faults: {failure}", self.number))
    }
}

/// Converts the library's result of a get into the protocol's `Answer`, which the simulator checks.
fn answer_of_get(read: Result<Read, ClientError>) -> Answer {
    match read {
        Ok(read) if read.is_in_doubt() => Answer::QuorumUnavailable { got: 0, need: 1 },
        Ok(Read::Found { siblings, context, replicas }) => {
            Answer::Found { siblings, context, replicas }
        }
        Ok(Read::NotFound { deletes, context, replicas }) => {
            Answer::NotFound { deletes, context, replicas }
        }
        Ok(Read::QuorumUnavailable { got, need }) => Answer::QuorumUnavailable { got, need },
        Err(ClientError::Refused(refusal)) => Answer::Refused(refusal),
        Ok(Read::TimedOut) | Err(_) => Answer::TimedOut,
    }
}
