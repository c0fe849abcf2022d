//! The UDP socket of a node: the client's [`plain::Socket`], with source addresses and injected
//! faults.

use super::NodeError;
use super::carrier::Carrier;
use super::config::NodeConfig;
use super::faults::{FaultConfig, Faults};
use super::sources::Sources;
use crate::wire::socket::{self as plain, Received};
use dynamo_protocol::ids::NodeId;
use dynamo_shell::counters::Counters;
use dynamo_shell::wire::codec::Datagram;
use std::io::Result;
use std::os::fd::AsFd;
use std::time::{Duration, Instant};

#[derive(Debug)]
pub(super) struct Socket {
    pub(super) plain: plain::Socket,
    faults: Option<Faults>,
    carrier: Option<Carrier>,
    /// Chooses the source address of outgoing datagrams. Set only if the node listens on all
    /// addresses.
    sources: Option<Sources>,
}

impl Socket {
    /// Opens the socket of a node, as `config` describes it.
    pub(super) fn listen(config: &NodeConfig) -> std::result::Result<Socket, NodeError> {
        let listen = config.listen()?;
        let plain =
            plain::Socket::bind(listen).map_err(|error| NodeError::Listen(listen, error))?;
        let sources = match listen.ip().is_unspecified() {
            true => Some(Sources::new(&plain.udp, config.me()?.address.ip())?),
            false => None,
        };
        Ok(Socket { plain, faults: None, carrier: None, sources })
    }

    /// Injects these faults from now on.
    pub(super) fn inject_faults(
        &mut self,
        config: &FaultConfig,
        node: NodeId,
    ) -> std::result::Result<(), NodeError> {
        let faults = Faults::new(config.clone(), node, Instant::now())?;
        if let Some(bytes) = config.receive_buffer {
            // The kernel doubles this value to account for its own overhead.
            socket2::SockRef::from(&self.plain.udp).set_recv_buffer_size(bytes / 2)?;
        }
        if faults.legs.is_some() {
            let shared = self.plain.udp.as_fd().try_clone_to_owned()?;
            self.carrier = Some(Carrier::new(shared.into()));
        }
        self.faults = Some(faults);
        Ok(())
    }

    pub(super) fn is_faulty(&self) -> bool {
        self.faults.as_ref().is_some_and(|faults| faults.are_on(Instant::now()))
    }

    /// Returns when the next datagram that fault injection has delayed must be handled.
    pub(super) fn next_held(&self) -> Option<Instant> {
        self.faults.as_ref().and_then(|faults| faults.held.next_due())
    }

    pub(super) fn receive(&mut self, counters: &mut Counters) -> Result<Received> {
        if let Some(faults) = &mut self.faults
            && let Some((from, datagram)) = faults.held.pop_due(Instant::now())
        {
            self.plain.buffer[..datagram.len()].copy_from_slice(&datagram);
            return Ok(Received::From(from, datagram.len()));
        }
        let received = match &mut self.sources {
            Some(sources) => self.plain.receive_with(|udp, buffer| sources.receive(udp, buffer))?,
            None => self.plain.receive()?,
        };
        let Received::From(from, length) = received else { return Ok(received) };
        let datagram = &self.plain.buffer[..length];
        let let_in = |faults: &mut Faults| faults.let_in(from, datagram, Instant::now(), counters);
        let is_let_in = self.faults.as_mut().is_none_or(let_in);
        Ok(if is_let_in { Received::From(from, length) } else { Received::Nothing })
    }

    /// Sends a datagram. If the kernel refuses it, it counts as lost in the network.
    pub(super) fn send(&mut self, datagram: Datagram, is_to_member: bool, counters: &mut Counters) {
        let Datagram { to, leg, bytes } = datagram;
        let to = self.plain.destination(to);
        let latency = match self.faults.as_mut().filter(|_| is_to_member) {
            Some(faults) => faults.latency(leg, Instant::now()),
            None => Some(Duration::ZERO),
        };
        let Some(latency) = latency else { return counters.count("faults-lost") };
        if let Some(carrier) = self.carrier.as_ref().filter(|_| !latency.is_zero()) {
            counters.count("faults-delayed");
            return carrier.take(Instant::now() + latency, to, bytes);
        }
        let sent = match &self.sources {
            Some(sources) => sources.send(&self.plain.udp, &bytes, to),
            None => self.plain.udp.send_to(&bytes, to),
        };
        plain::count_failure(sent, to, counters);
    }
}
