//! One iteration of a node's event loop, written once for the UDP node, the simulator, replays and
//! disk tests.
//!
//! A [`Driver`] supplies a clock, a network and a commit. The provided methods fix the order:
//!
//! ```text
//! begin, inputs, timers | send what rests on no write | commit | release | send the rest
//! ```
//!
//! Sending a datagram before its commit would acknowledge a write that a crash can still lose. Do
//! not override the methods that fix this order.

use crate::node::{Now, Server};
use dynamo_protocol::store::Store;
use dynamo_transport::codec::Datagram;

/// The state of a commit when [`Driver::commit`] returns.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Commit {
    /// The writes are on disk.
    Done,
    /// The writes are not on disk yet. The driver calls [`Driver::release`] when they are.
    Pending,
}

/// Provides a [`Server`] with a clock, a network and a disk.
pub trait Driver {
    /// A failure of the disk or the socket. The node must stop, and sends nothing more.
    type Error;

    fn server(&mut self) -> &mut Server;

    fn now(&self) -> Now;

    /// Passes a datagram to the network.
    fn send(&mut self, datagram: Datagram);

    /// Commits all writes since the last commit as one batch.
    fn commit(&mut self) -> Result<Commit, Self::Error>;

    /// Fails if the node must stop before it sends or commits anything more.
    fn check(&mut self) -> Result<(), Self::Error> {
        Ok(())
    }

    /// Whether the driver has read all datagrams that have arrived. The event loop passes the
    /// result to [`Server::tick`].
    fn is_drained(&self) -> bool {
        true
    }

    /// Runs one iteration of the event loop. First `receive` passes the inputs to the server, then
    /// the due timers fire.
    fn iterate(
        &mut self,
        receive: impl FnOnce(&mut Self) -> Result<(), Self::Error>,
    ) -> Result<(), Self::Error> {
        self.iterate_without_timers(|driver| {
            receive(driver)?;
            let is_drained = driver.is_drained();
            driver.server().tick(is_drained);
            Ok(())
        })
    }

    /// Runs one iteration of the event loop without firing timers. Used for an operator's command,
    /// or for one step of a replayed trace.
    fn iterate_without_timers(
        &mut self,
        receive: impl FnOnce(&mut Self) -> Result<(), Self::Error>,
    ) -> Result<(), Self::Error> {
        let now = self.now();
        self.server().begin(now);
        receive(self)?;
        self.commit_and_send()
    }

    /// Commits the pending writes, then sends the datagrams that depend on those writes.
    fn commit_and_send(&mut self) -> Result<(), Self::Error> {
        self.check()?;
        send_ready(self);
        if self.commit()? == Commit::Done {
            self.release();
        }
        Ok(())
    }

    /// Sends the datagrams that have waited for the commit.
    fn release(&mut self) {
        let at = self.now().at;
        self.server().release(at);
        send_ready(self);
    }
}

fn send_ready(driver: &mut (impl Driver + ?Sized)) {
    while let Some(datagram) = driver.server().next_datagram() {
        driver.send(datagram);
    }
}

/// A driver with a fixed time, which collects outgoing datagrams in `sent`.
pub struct InMemory<'a, S, E> {
    pub server: &'a mut Server<S>,
    pub now: Now,
    pub commit: fn(&mut S) -> Result<Commit, E>,
    pub sent: &'a mut Vec<Datagram>,
}

impl<S: Store, E> Driver for InMemory<'_, S, E> {
    type Error = E;

    fn server(&mut self) -> &mut Server {
        self.server
    }

    fn now(&self) -> Now {
        self.now
    }

    fn send(&mut self, datagram: Datagram) {
        self.sent.push(datagram);
    }

    fn commit(&mut self) -> Result<Commit, E> {
        (self.commit)(self.server.node_mut().store_mut())
    }
}
