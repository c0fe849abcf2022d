//! A node in stepped mode: the same socket, disk and core as every node, but nothing happens unless
//! the caller says so. Replays of traces use it.
//!
//! Only the process itself can start this mode. No datagram switches it on.

#[doc(hidden)]
#[allow(deprecated)]
pub use crate::compat::StepError;

use crate::config::NodeConfig;
use crate::server::Server;
use crate::socket::Socket;
use crate::start;
use crate::wire::socket::Received;
use anyhow::{Result, bail, ensure};
use dynamo_protocol::config::Config;
use dynamo_protocol::door::{Ambient, Input, Start};
use dynamo_protocol::ids::ClientId;
use dynamo_protocol::versions::Incarnation;
use dynamo_shell::driver::Driver as _;
use mio::Events;
use serde::{Deserialize, Serialize};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// How long a node waits for the datagram that it has been told to take.
const PATIENCE: Duration = Duration::from_secs(10);

/// How often pieces of a large message are sent again.
const LOOK_EVERY: Duration = Duration::from_millis(20);

#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Step {
    /// Take the next datagram from the socket. The core gets this time and epoch with it.
    Receive(Ambient),
    /// Handle an input that no datagram brings: a timer or an operator's command.
    Handle(Input),
    Flush,
    /// Keep this many MiB of the disk free from now on.
    Reserve(u64),
}

pub struct Stepped(Server);

impl Stepped {
    /// Starts a node on its data folder. `protocol` replaces the configuration that follows from
    /// `config`, because that of a scenario can have decisions which no file can name. The folder
    /// decides which kind of [`Start`] it is; incarnation and sessions are those of `start`.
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
        Ok(Stepped(Server::around(config, protocol, socket, started)?))
    }

    pub fn address(&mut self) -> Result<SocketAddr> {
        Ok(self.0.socket.plain.udp.local_addr()?)
    }

    /// Takes one step, with the same commit and the same messages as an iteration of the event
    /// loop.
    pub fn take(&mut self, step: Step) -> Result<()> {
        match step {
            Step::Receive(ambient) => {
                self.0.shell.ambient = Some(ambient);
                let inputs = self.0.shell.inputs();
                // A large message takes many datagrams, and each of them an acknowledgement.
                while self.0.shell.inputs() == inputs {
                    self.receive()?;
                }
                self.0.shell.ambient = None;
            }
            Step::Handle(input) => {
                if let Input::Timer(timer) = input
                    && !self.0.shell.stop_timer(timer)
                {
                    bail!("the timer {timer} is not set");
                }
                self.0.iterate_without_timers(|server| {
                    server.shell.step(input);
                    Ok(())
                })?;
            }
            Step::Flush => self.0.iterate_without_timers(|server| {
                Ok(server.shell.node_mut().store_mut().flush()?)
            })?,
            Step::Reserve(mib) => self.0.iterate_without_timers(|server| {
                server.shell.node_mut().store_mut().reserve(mib);
                Ok(())
            })?,
        }
        // Send the rest of large messages. Their receivers have to acknowledge the pieces.
        while self.0.shell.is_sending() {
            self.receive()?;
        }
        Ok(())
    }

    pub fn digest(&self) -> [u8; 32] {
        self.0.shell.node().digest()
    }

    /// Runs an iteration with the next datagram, or without one when the node may have to send a
    /// piece again.
    fn receive(&mut self) -> Result<()> {
        let datagram = self.wait()?;
        Ok(self.0.iterate_without_timers(|server| {
            if let Some((from, length)) = datagram {
                server.shell.receive(from, &server.socket.plain.buffer[..length]);
                while server.shell.handle_next() {}
            }
            Ok(())
        })?)
    }

    /// Waits for a datagram, and returns its sender and length.
    fn wait(&mut self) -> Result<Option<(SocketAddr, usize)>> {
        let (server, deadline) = (&mut self.0, Instant::now() + PATIENCE);
        loop {
            match server.socket.receive(server.shell.counters_mut())? {
                Received::From(from, length) => return Ok(Some((from, length))),
                Received::Nothing => continue,
                Received::Drained => {}
            }
            ensure!(Instant::now() < deadline, "no datagram has arrived within {PATIENCE:?}");
            server.poll.poll(&mut Events::with_capacity(1), Some(LOOK_EVERY))?;
            if server.shell.is_sending() {
                return Ok(None);
            }
        }
    }
}
