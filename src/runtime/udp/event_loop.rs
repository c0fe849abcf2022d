//! The event loop of a UDP node: a [`Driver`] with a socket, the machine's clocks and a disk.

use super::NodeError;
use super::config::NodeConfig;
use super::gather::Gather;
use super::hosts::Hosts;
use super::probe::Probe;
use super::recording::{self, RecordedDisk};
use super::socket::Socket;
use super::start;
use super::stop::Stopper;
use crate::lost_disk::LostDisk;
use dynamo_client::wire::now_us;
use dynamo_client::wire::socket::Received;
use dynamo_protocol::config::Config;
use dynamo_protocol::door::Input;
use dynamo_protocol::ring::Ring;
use dynamo_protocol::versions::Incarnation;
use dynamo_server::Server;
use dynamo_server::driver::{Commit, Driver};
use dynamo_server::node::{self, FirstStep, Now, Started};
use dynamo_transport::codec::Datagram;
use dynamo_transport::counters::Counters;
use dynamo_transport::encryption::Secrets;
use dynamo_transport::last_session_of;
use mio::{Events, Interest, Poll, Token, Waker};
use std::cmp::Reverse;
use std::io::ErrorKind;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// The maximum number of datagrams read in one batch. An event-loop iteration reads at most two
/// batches. A higher limit would delay the first answer, and a lower one would sync the disk more
/// often.
const MAX_BATCH_DATAGRAMS: usize = 256;

const SOCKET: Token = Token(0);
const STOP: Token = Token(1);

/// A node with its socket and its disk. [`UdpServer::run`] runs its event loop on the calling thread.
pub struct UdpServer {
    name: String,
    pub(crate) server: Server<RecordedDisk>,
    pub(crate) socket: Socket,
    pub(crate) poll: Poll,
    clock: Clock,
    stopper: Stopper,
    probe: Probe,
    gather: Gather,
    lost_disk: LostDisk,
    /// Resolves the members' host names. `None` if the configuration has no host names.
    hosts: Option<Hosts>,
    /// Whether the socket may hold datagrams that were not read yet.
    readable: bool,
    /// The node commits once this many bytes of writes are pending, even if more frames are waiting.
    batch_bytes: usize,
    flush_every: Duration,
    /// The deadline for syncing the buffered writes to disk; `None` if there are none.
    next_flush: Option<Duration>,
}

/// The machine's clocks, plus any injected clock error.
struct Clock {
    started: Instant,
    /// How far the node's clock is ahead of the machine's, in milliseconds: an injected fault.
    ahead_ms: i64,
}

impl Clock {
    fn of(config: &NodeConfig) -> Clock {
        let ahead_ms = config.faults.as_ref().map_or(0, |faults| faults.clock_ahead_ms);
        Clock { started: Instant::now(), ahead_ms }
    }

    fn now(&self) -> Now {
        let clock_us = now_us().saturating_add_signed(1000 * self.ahead_ms);
        Now { at: self.started.elapsed(), clock_us }
    }
}

/// Opens the disk and starts the core on it. `bootstrap` says that the node is new.
fn start_core(config: &NodeConfig, bootstrap: bool) -> Result<Core, NodeError> {
    let protocol = Arc::new(config.protocol()?);
    let latest = last_session_of(Clock::of(config).now().clock_us / 1000);
    let incarnation = Incarnation(rand::random());
    let started = start::start(config, &protocol, bootstrap, incarnation, latest)?;
    Ok(Core { protocol, started, first_step: FirstStep::CheckDisk(incarnation, latest) })
}

/// A protocol core that has just started on its data folder.
pub(crate) struct Core {
    pub(crate) protocol: Arc<Config>,
    pub(crate) started: Started<RecordedDisk>,
    pub(crate) first_step: FirstStep,
}

impl Core {
    /// Starts the server of this core on `socket`.
    fn serve(
        self,
        config: &NodeConfig,
        (socket, secrets): (&Socket, Option<Secrets>),
        hosts: Option<&Hosts>,
        now: Now,
    ) -> Result<Server<RecordedDisk>, NodeError> {
        let Core { protocol, started, first_step } = self;
        let damaged = started.node.store().damaged_records;
        let mut boot = start::boot(config, protocol, started, now, first_step)?;
        let (bound, is_local) = (socket.udp().local_addr()?, dynamo_client::names::is_local);
        boot.socket = Some(node::Socket { bound, is_local });
        boot.secrets = secrets.map(|secrets| (secrets, rand::random()));
        if let Some(hosts) = hosts {
            boot.about.me = hosts.me.member(boot.about.me.id);
        }
        let mut server = Server::start(boot, |server| _ = hosts.map(|hosts| hosts.locate(server)));
        if damaged > 0 {
            server.counters_mut().add("damaged-records", damaged);
        }
        Ok(server)
    }
}

impl UdpServer {
    /// Binds the address, opens the disk and starts the core. `bootstrap` says that the node is
    /// new.
    pub fn open(config: &NodeConfig, bootstrap: bool) -> Result<UdpServer, NodeError> {
        config.check()?;
        let secrets = config.read_secrets()?;
        // Bind first: a second process for the same node must fail before it changes the disk.
        let socket = Socket::listen(config)?;
        let hosts =
            (!config.hosts.is_empty()).then(|| Hosts::new(config, secrets.clone())).transpose()?;
        let core = start_core(hosts.as_ref().map_or(config, |hosts| &hosts.config), bootstrap)?;
        UdpServer::around(config, core, (socket, secrets), hosts)
    }

    /// Gives the server the latest addresses of host names. Returns true if the core has to restart
    /// (`hosts.rs`).
    fn follow_hosts(&mut self) -> bool {
        self.hosts.as_mut().is_some_and(|hosts| hosts.tell(&mut self.server))
    }

    /// Restarts the core with the initial layout that most other initial members use (`hosts.rs`).
    /// For the protocol, this is a crash followed by a restart.
    fn restart(mut self) -> Result<UdpServer, NodeError> {
        let Some(hosts) = &self.hosts else { return Ok(self) };
        tracing::warn!(
            "{} starts again: the other founders have resolved the host names differently",
            self.name
        );
        self.server.node_mut().store_mut().flush()?;
        // Drop the old server first, because it holds the lock on the data folder.
        drop(self.server);
        let (core, line) =
            (start_core(&hosts.config, false)?, (&self.socket, hosts.secrets.clone()));
        self.server = core.serve(&hosts.config, line, Some(hosts), self.clock.now())?;
        self.readable = true;
        Ok(self)
    }

    /// Builds a `UdpServer` from a core that has already started, and from its socket.
    pub(crate) fn around(
        config: &NodeConfig,
        core: Core,
        (mut socket, secrets): (Socket, Option<Secrets>),
        hosts: Option<Hosts>,
    ) -> Result<UdpServer, NodeError> {
        let node = &core.started.node;
        let poll = Poll::new()?;
        poll.registry().register(socket.udp_mut(), SOCKET, Interest::READABLE)?;
        let waker = Arc::new(Waker::new(poll.registry(), STOP)?);
        let (listen, data) = (socket.udp().local_addr()?, config.data.display());
        tracing::info!("{} listens on {listen}, data in {data}", config.name());
        if let Some(why) = config.hides_from_others() {
            tracing::warn!("{why}");
        }
        if let Some(faults) = &config.faults {
            tracing::warn!("{} makes faults on purpose: {faults:?}", config.name());
            socket.inject_faults(faults, node.id())?;
        }
        let clock = Clock::of(config);
        let me = config.me()?.member(node.id());
        // Warn about zone names that are suspiciously similar. Take the zones from the current
        // layout, because the configuration file still has the old ones after `dynamo admin zone`.
        let members = node.membership().into_iter().flat_map(|known| known.members());
        let members = members.chain((!node.is_member()).then_some(&me));
        for warning in
            dynamo_text_files::spelling::similar_zones(members.flat_map(|member| &member.zone))
        {
            tracing::warn!("{warning}");
        }
        if let Some(hosts) = &hosts {
            hosts.watch(&waker)?;
        }
        Ok(UdpServer {
            name: config.name().into(),
            batch_bytes: node.store().budget().batch_bytes(),
            server: core.serve(config, (&socket, secrets), hosts.as_ref(), clock.now())?,
            socket,
            poll,
            clock,
            probe: Probe::new(waker.clone()),
            gather: Gather::new(),
            lost_disk: LostDisk::read(&config.data),
            hosts,
            stopper: Stopper { stopped: Arc::default(), waker },
            readable: true,
            flush_every: Duration::from_millis(config.flush_ms),
            next_flush: None,
        })
    }

    /// A handle that stops the node from another thread.
    pub fn stopper(&self) -> Stopper {
        self.stopper.clone()
    }

    /// A handle that reads the node's metrics from another thread.
    pub fn probe(&self) -> Probe {
        self.probe.clone()
    }

    /// Returns the ring of the newest layout that the node uses. Its members and its N, R and W may
    /// differ from those in the configuration file.
    pub fn ring(&self) -> &Ring {
        self.server.node().ring()
    }

    /// Runs the node until it is stopped, and returns its counters.
    ///
    /// # Errors
    /// [`NodeError`] if the disk or the socket fails. Nothing that depends on the failed iteration
    /// was sent.
    pub fn run(mut self) -> Result<Counters, NodeError> {
        let mut events = Events::with_capacity(16);
        while !self.server.has_closed(!self.readable) {
            self.wait(&mut events)?;
            self.iterate(|udp| {
                if udp.stopper.is_stopped() {
                    udp.server.close();
                }
                udp.server.report_faults(udp.socket.is_faulty());
                udp.receive()?;
                udp.handle_frames()?;
                udp.gather()
            })?;
            self.flush_when_due()?;
            self.compact()?;
            self.probe.answer(&self.server);
            if self.follow_hosts() {
                self = self.restart()?;
            }
        }
        self.stop_core()?;
        tracing::info!("{} stops", self.name);
        Ok(std::mem::take(self.server.counters_mut()))
    }

    /// Shuts the protocol core down cleanly. First syncs all buffered writes, and then lets the
    /// core record a clean stop. The order matters, because that record claims that no write was
    /// lost.
    fn stop_core(&mut self) -> Result<(), NodeError> {
        let node = self.server.node_mut();
        node.store_mut().flush()?;
        _ = node.handle(Input::Stop);
        self.commit()?;
        Ok(())
    }

    fn wait(&mut self, events: &mut Events) -> Result<(), NodeError> {
        let now = self.clock.now().at;
        let timeout = if self.readable {
            Some(Duration::ZERO)
        } else {
            let [held, disk] =
                [self.socket.next_held(), self.server.node().store().next_deadline()]
                    .map(|due| due.map(|due| due.saturating_duration_since(self.clock.started)));
            let all = [self.server.next_deadline(), self.next_flush, held, disk];
            let next = all.into_iter().flatten().min();
            next.map(|deadline| deadline.saturating_sub(now))
        };
        match self.poll.poll(events, timeout) {
            Err(error) if error.kind() != ErrorKind::Interrupted => return Err(error.into()),
            _ => {}
        }
        // Treat the socket as readable after any event. Even if the event is a request to stop, the
        // socket may still contain client requests.
        let is_held_due = self.socket.next_held().is_some_and(|due| due <= Instant::now());
        self.readable |= !events.is_empty() || is_held_due;
        Ok(())
    }

    fn receive(&mut self) -> Result<(), NodeError> {
        for _ in 0..MAX_BATCH_DATAGRAMS {
            match self.socket.receive(self.server.counters_mut())? {
                Received::From(address, length) => {
                    self.server.receive(address, self.socket.datagram(length));
                }
                Received::Nothing => {}
                Received::Drained => {
                    self.readable = false;
                    break;
                }
            }
        }
        Ok(())
    }

    /// Handles the frames received in this event-loop iteration. If no write waits for a commit
    /// yet, first sends the answers that are ready.
    fn handle_frames(&mut self) -> Result<(), NodeError> {
        if self.server.node().store().waiting_bytes() == 0 {
            self.commit_and_send()?;
        }
        while self.server.handle_next() {
            if self.server.node().store().waiting_bytes() > self.batch_bytes {
                self.commit_and_send()?;
            }
        }
        Ok(())
    }

    /// Handles the datagrams that arrived during this iteration, so that they join the coming
    /// commit. Otherwise they would wait for two disk syncs. Does nothing if that commit will not
    /// sync.
    fn gather(&mut self) -> Result<(), NodeError> {
        if self.readable || !self.server.node().store().will_sync() {
            return Ok(());
        }
        self.gather.give_way();
        self.readable = true;
        self.receive()?;
        self.handle_frames()
    }

    /// Compacts the log of a full disk by one step.
    fn compact(&mut self) -> Result<(), NodeError> {
        let before = self.server.node().store().last_commit();
        self.server.node_mut().store_mut().compact()?;
        // If compaction has made a commit, run `commit_and_send`, which records that commit in the
        // journal.
        if self.server.node().store().last_commit() == before {
            Ok(())
        } else {
            self.commit_and_send()
        }
    }

    fn flush_when_due(&mut self) -> Result<(), NodeError> {
        if self.next_flush.is_some_and(|due| due <= self.clock.now().at) {
            self.server.node_mut().store_mut().flush()?;
            self.server.counters_mut().count("flushes");
            self.next_flush = None;
        }
        Ok(())
    }
}

impl Driver for UdpServer {
    type Error = NodeError;

    fn server(&mut self) -> &mut Server {
        &mut self.server
    }

    fn now(&self) -> Now {
        self.clock.now()
    }

    /// Sends `first` together with all other datagrams that are ready. Datagrams for the same
    /// member are grouped, so that they share system calls. Datagrams to members go before those to
    /// clients, because one of them carries the work of many clients.
    fn send(&mut self, first: Datagram) {
        let mut ready = vec![(first, self.server.last_batching())];
        while let Some(datagram) = self.server.next_datagram() {
            ready.push((datagram, self.server.last_batching()));
        }
        ready.sort_by_cached_key(|(Datagram { to, .. }, _)| {
            Reverse(self.server.trusts(*to).then_some(*to))
        });
        for (datagram, batching) in ready {
            self.socket.queue(datagram, batching, &mut self.server);
        }
        self.socket.flush(self.server.counters_mut());
    }

    fn commit(&mut self) -> Result<Commit, NodeError> {
        self.lost_disk.keep(self.server.has_lost_disk())?;
        let records = self.server.node_mut().store_mut().commit()?;
        if records > 0 {
            self.server.counters_mut().count("commits");
            self.server.counters_mut().add("records", records);
        }
        if !recording::end_turn(self.server.node_mut()) {
            self.server.counters_mut().count("journal-failed");
        }
        let latest = self.next_flush.unwrap_or(self.clock.now().at + self.flush_every);
        self.next_flush = self.server.node().store().is_buffered().then_some(latest);
        Ok(Commit::Done)
    }

    fn check(&mut self) -> Result<(), NodeError> {
        if self.server.must_stop() {
            Err(start::with_old_data("the data of this node").into())
        } else {
            Ok(())
        }
    }

    fn is_drained(&self) -> bool {
        !self.readable
    }
}
