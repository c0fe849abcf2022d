//! A node that runs one step at a time, for replaying traces. It has the same socket, disk and core
//! as any node, but does nothing unless the caller asks.
//!
//! Only the node's own process can enable stepped mode. No datagram can switch it on.

use crate::config::NodeConfig;
use crate::event_loop::{Core, UdpServer};
use crate::socket::Socket;
use crate::start;
use anyhow::{Result, bail, ensure};
use dynamo_client::wire::socket::Received;
use dynamo_protocol::config::Config;
use dynamo_protocol::door::{Ambient, Input, Start};
use dynamo_protocol::ids::ClientId;
use dynamo_protocol::versions::Incarnation;
use dynamo_server::driver::Driver as _;
use dynamo_server::node::FirstStep;
use mio::Events;
use serde::{Deserialize, Serialize};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// How long a node waits for a datagram after it was told to receive one.
const PATIENCE: Duration = Duration::from_secs(10);

/// How often a waiting node checks whether pieces of a large message must be sent again.
const LOOK_EVERY: Duration = Duration::from_millis(20);

#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Instruction {
    /// Receive the next message from the socket, and pass it to the core with this timestamp and
    /// epoch.
    Receive(Ambient),
    /// Handle an input that does not come from the network: a timer or an operator's command.
    Handle(Input),
    Flush,
    /// Keep this many MiB of the disk free from now on.
    Reserve(u64),
}

pub struct Stepped(UdpServer);

impl Stepped {
    /// Starts a node on its data folder. The folder's content decides whether the node restarts
    /// normally, or as after a lost or a restored disk (see [`Start`]).
    ///
    /// `protocol` replaces the protocol settings in `config`, because a scenario can have settings
    /// that no file can express. `start` supplies the incarnation and the latest session id, and
    /// says whether the node is new.
    pub fn open(config: &NodeConfig, protocol: Arc<Config>, start: Start) -> Result<Stepped> {
        let socket = Socket::listen(config)?;
        let is_first = matches!(start, Start::Bootstrap { .. });
        let (incarnation, latest) = match start {
            Start::Bootstrap { incarnation } => (incarnation, ClientId(0)),
            Start::Restart { latest } => (Incarnation(0), latest),
            Start::Amnesia { incarnation, latest } | Start::Restored { incarnation, latest } => {
                (incarnation, latest)
            }
        };
        let started = start::start(config, &protocol, is_first, incarnation, latest)?;
        let core = Core { protocol, started, first_step: FirstStep::Replay };
        Ok(Stepped(UdpServer::around(config, core, (socket, None), None)?))
    }

    pub fn address(&mut self) -> Result<SocketAddr> {
        Ok(self.0.socket.udp().local_addr()?)
    }

    /// Runs one step. The node commits and sends exactly as in an iteration of its normal event
    /// loop.
    pub fn take(&mut self, step: Instruction) -> Result<()> {
        match step {
            Instruction::Receive(ambient) => {
                // `ambient` stays set after this step, because the server takes a set `ambient` to
                // mean that it replays a trace. Outside a replay, the server pings a peer for its
                // alias (a second id, to which puts are addressed) before it forwards a put. The
                // model has no such ping, so a later timer step that forwards a put must not send
                // one.
                self.0.server.replay_with(ambient);
                let inputs = self.0.server.inputs();
                // Receive until the core has handled an input. A large message takes many
                // datagrams, and each must be acknowledged.
                while self.0.server.inputs() == inputs {
                    self.receive()?;
                }
            }
            Instruction::Handle(input) => {
                if let Input::Timer(timer) = input
                    && !self.0.server.stop_timer(timer)
                {
                    bail!("the timer {timer} is not set");
                }
                self.0.iterate_without_timers(|udp| {
                    udp.server.step(input);
                    Ok(())
                })?;
            }
            Instruction::Flush => self
                .0
                .iterate_without_timers(|udp| Ok(udp.server.node_mut().store_mut().flush()?))?,
            Instruction::Reserve(mib) => self.0.iterate_without_timers(|udp| {
                udp.server.node_mut().store_mut().reserve(mib);
                Ok(())
            })?,
        }
        // Finish sending large messages. This requires receiving the acknowledgements of their
        // datagrams.
        while self.0.server.is_sending() {
            self.receive()?;
        }
        Ok(())
    }

    pub fn digest(&self) -> [u8; 32] {
        self.0.server.node().digest()
    }

    /// Runs one event-loop iteration with the next datagram. While a large message is being sent,
    /// the iteration may run without a datagram, so that lost pieces are resent.
    fn receive(&mut self) -> Result<()> {
        let datagram = self.wait()?;
        Ok(self.0.iterate_without_timers(|udp| {
            if let Some((from, length)) = datagram {
                udp.server.receive(from, udp.socket.datagram(length));
                while udp.server.handle_next() {}
            }
            Ok(())
        })?)
    }

    /// Waits for a datagram, and returns its sender and length.
    fn wait(&mut self) -> Result<Option<(SocketAddr, usize)>> {
        let (udp, deadline) = (&mut self.0, Instant::now() + PATIENCE);
        loop {
            match udp.socket.receive(udp.server.counters_mut())? {
                Received::From(from, length) => return Ok(Some((from, length))),
                Received::Nothing => continue,
                Received::Drained => {}
            }
            ensure!(Instant::now() < deadline, "no datagram has arrived within {PATIENCE:?}");
            udp.poll.poll(&mut Events::with_capacity(1), Some(LOOK_EVERY))?;
            if udp.server.is_sending() {
                return Ok(None);
            }
        }
    }
}
