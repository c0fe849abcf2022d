//! A whole node without I/O: the protocol core, plus all logic that needs time, random numbers,
//! addresses or the wire format. A driver owns the socket, the clock and the disk. Real and
//! simulated nodes differ only in their driver.
//!
//! A driver repeats these steps. One such iteration of the event loop is called a *turn*:
//!
//! 1. Call [`Server::begin`] with the time, then [`Server::receive`] for each datagram that has
//!    arrived. Only answers to puts are handled at once. They write nothing, so the driver may do
//!    step 3 now, and their clients need not wait for the disk.
//! 2. Call [`Server::handle_next`] for the other frames, including any that arrive meanwhile. Then
//!    call [`Server::tick`], which does the work that is due.
//! 3. Send each datagram from [`Server::next_datagram`], commit the store as one batch, call
//!    [`Server::release`], and send again.
//!
//! So the server alone decides what is sent before the commit, and it holds back everything that
//! depends on a write. If the commit fails, the driver stops.

mod aliases;
mod boot;
mod bulk;
mod clients;
mod clock;
mod closing;
mod commands;
mod comparisons;
mod detector;
mod distances;
mod effects;
pub(crate) mod examine;
mod founders;
mod frames;
mod health;
pub(crate) mod hosts;
mod ignored;
mod inflow;
mod layouts;
mod missed_layout;
mod notices;
mod outlines;
mod peers;
mod repeats;
mod restate;
mod rivals;
mod rollback;
mod scans;
mod senders;

pub use boot::{About, Boot, FirstStep, Socket, Started};

use crate::addresses::AddressBook;
use crate::admission::{Admission, Waiting};
use crate::delays::Delays;
use crate::gossip::GossipClock;
use crate::metrics::Requests;
use crate::timers::Timers;
use aliases::Aliases;
use commands::Answers;
use comparisons::Comparisons;
use detector::Detector;
use dynamo_protocol::config::Config;
use dynamo_protocol::door::{Ambient, Effects, Input, Start, Timer};
use dynamo_protocol::ids::NodeId;
use dynamo_protocol::membership::{LayoutHash, Phase};
use dynamo_protocol::node::Node;
use dynamo_protocol::ring::Member;
use dynamo_protocol::store::Store;
use dynamo_protocol::versions::{Epoch, Stamp};
use dynamo_transport::codec::{Datagram, Frame};
use dynamo_transport::counters::Counters;
use dynamo_transport::encryption::{Encryption, Secrets};
use dynamo_transport::endpoint::Endpoint;
use effects::{Observed, chance};
use examine::{Examinations, Examined};
use founders::Founders;
use health::Confirmations;
use inflow::Inflow;
use outlines::Outlines;
use peers::Offers;
use rand_xoshiro::Xoshiro256PlusPlus;
use rand_xoshiro::rand_core::Rng as _;
use repeats::Repeats;
use rollback::CounterSchedule;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::net::SocketAddr;
use std::ops::{Deref, DerefMut};
use std::sync::Arc;
use std::time::Duration;

/// How long the timer for tombstone removal is postponed while the socket has unread datagrams.
const READ_FIRST: Duration = Duration::from_millis(1);

/// The current time, as read from the driver's two clocks.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Now {
    /// The time since the driver's start. It never goes back.
    pub at: Duration,
    /// The machine's clock, in microseconds since 1970. It may be wrong, and go back.
    pub clock_us: u64,
}

/// A whole node without I/O. Like [`Node`], it works with any store.
#[derive(Debug)]
pub struct Server<S: ?Sized = dyn Store> {
    me: Member,
    config: Arc<Config>,
    pub(crate) endpoint: Endpoint,
    /// Frames that were received in this event-loop iteration and are not handled yet.
    inbox: VecDeque<(SocketAddr, Frame)>,
    book: AddressBook,
    /// The members for which an operator has staged a new address since this process started.
    /// Address steps that were staged earlier are trusted less, because they may come from a
    /// restored backup.
    named: BTreeSet<NodeId>,
    /// Requests for heavy background work. They wait until admission control allows more of it.
    deferred: VecDeque<(SocketAddr, Frame)>,
    comparisons: Comparisons,
    inflow: Inflow,
    outlines: Outlines,
    /// Admission control, which also tracks the pending requests of clients.
    admission: Admission,
    /// Client requests whose answers are ready, but may be sent only after the commit. Each comes
    /// with the network round-trip time to the farthest replica that took part in it.
    answered: Vec<(Waiting, Duration)>,
    /// Metrics of answered requests: gets at index 0, puts at index 1.
    requests: [Requests; 2],
    timers: Timers<Duration>,
    delays: Delays,
    gossip: GossipClock<Duration>,
    /// The time of the current event-loop iteration.
    now: Now,
    /// When this event-loop iteration began. Only timers that were due by then fire in this
    /// iteration. A later timer must wait, because the answer that would cancel it may still be
    /// unread in the socket.
    began: Duration,
    /// After a stall, the node warns its clients until this time, so that they prefer other nodes
    /// (`notices.rs`).
    warns_until: Duration,
    /// The latest timestamp that was given to the core, in microseconds since 1970.
    latest_us: u64,
    random: Xoshiro256PlusPlus,
    /// For trace replay: values that the core gets instead of the real time and a random epoch.
    pub ambient: Option<Ambient>,
    /// Whether the driver injects faults. Reported in status answers.
    pub is_faulty: bool,
    /// Whether this process has started on a backup or on a repaired store. If no member can
    /// confirm its layout, such a node may assume that the layout is current, even if the node
    /// stores no keys (`founders.rs`).
    is_restored: bool,
    /// Whether this node has lost a disk, or has seen a member declared down, since `dynamo status`
    /// last found all members healthy and their replicas equal. A node fetches its own keys again
    /// after a disk loss, but not the hints that it held for others. So some writes may be on fewer
    /// than W nodes.
    has_lost_disk: bool,
    /// The random id of the node's store, reported as `STORE_ID` in status answers.
    store_id: Option<u64>,
    cluster_name: Option<String>,
    examined: Examined,
    examinations: Examinations,
    confirmations: Confirmations,
    /// The number of hints that were handed off but are not confirmed yet, for each receiver.
    offers: Offers,
    /// The membership updates sent in this event-loop iteration, as `(receiver, update's hash)`.
    told: BTreeSet<(NodeId, LayoutHash)>,
    /// The suspected nodes that this node has pinged, each with the nonce of its ping.
    retries: BTreeMap<NodeId, u64>,
    detector: Detector,
    repeats: Repeats,
    aliases: Aliases,
    founders: Founders,
    reception: ignored::Reception,
    missed_layout: missed_layout::MissedLayout,
    rivals: rivals::Rivals,
    answers: Answers,
    /// When to increment the rollback counters, by which peers detect an old backup of this disk.
    rollback: CounterSchedule,
    closing: closing::Closing,
    /// How many inputs the core has handled.
    inputs: u64,
    scans: scans::Scans,
    observed: Observed,
    node: Node<S>,
}

impl<S: Store> Server<S> {
    /// Wraps a core that has been started, and takes its first step. Before that step, `locate` gives
    /// the server the resolved addresses of host names.
    pub fn start(mut boot: Boot<S>, locate: impl FnOnce(&mut Server<S>)) -> Server<S> {
        let (secrets, socket, first_step) = (boot.secrets.take(), boot.socket, boot.first_step);
        let effects = std::mem::take(&mut boot.started.effects);
        let mut server = Server::assemble(boot);
        server.perform_start(effects);
        if let Some(socket) = socket {
            server.book.listen(socket);
        }
        if let Some((secrets, seed)) = secrets {
            server.encrypt(secrets, seed);
        }
        locate(&mut server);
        if let FirstStep::CheckDisk(life, latest) = first_step {
            server.step(Input::Verify { life, latest });
        }
        server
    }

    fn assemble(boot: Boot<S>) -> Server<S> {
        let Boot { about, started, mut random, now, cluster_name, store_id, .. } = boot;
        let has_lost_disk = boot.has_lost_disk || started.has_lost_disk();
        let Started { node, kind, .. } = started;
        let About { me, config, founders, lengths, pace, queue_bytes } = about;
        // Delay the first gossip by a random time, so that nodes that were started together do not
        // all gossip at the same moment.
        let slow = Duration::from_millis(lengths.gossip_ms);
        let first = now.at + slow.mul_f64(chance(&mut random));
        let book = AddressBook::new(node.id(), me.address.parse().ok(), founders);
        let mut endpoint = Endpoint::new(random.next_u64(), queue_bytes);
        (endpoint.node, endpoint.trusted) = (Some(node.id()), Some(book.trusted()));
        let timeout = Duration::from_millis(lengths.request_timeout_ms);
        let detector = Detector::new(timeout, random.next_u64(), now.at);
        endpoint.uploads = Some(Vec::new());
        let is_replay = matches!(boot.first_step, FirstStep::Replay);
        endpoint.demands_stamps = config.protocol().name().is_some() && !is_replay;
        endpoint.limit_delays(lengths.request_timeout_ms, lengths.reap_ms, config.settings().reap);
        Server {
            me,
            config,
            endpoint,
            inbox: VecDeque::new(),
            book,
            named: BTreeSet::new(),
            deferred: VecDeque::new(),
            comparisons: Comparisons::default(),
            admission: Admission::new(timeout).within(queue_bytes),
            inflow: Inflow::default(),
            outlines: Outlines::default(),
            answered: Vec::new(),
            requests: Default::default(),
            timers: Timers::default(),
            delays: Delays::new(lengths),
            gossip: GossipClock::new(pace, slow, first),
            now,
            began: now.at,
            warns_until: Duration::ZERO,
            latest_us: 0,
            random,
            ambient: None,
            is_faulty: false,
            is_restored: matches!(kind, Start::Restored { .. }),
            has_lost_disk,
            store_id,
            cluster_name,
            examined: Examined::default(),
            examinations: Examinations::default(),
            confirmations: Confirmations::default(),
            offers: Offers::default(),
            told: BTreeSet::new(),
            retries: BTreeMap::new(),
            detector,
            repeats: Repeats::new(&lengths),
            aliases: Aliases::default(),
            founders: Founders::new(slow, now.at),
            reception: ignored::Reception::new(slow),
            missed_layout: Default::default(),
            rivals: BTreeMap::new(),
            answers: Answers::default(),
            rollback: CounterSchedule::new(now.at, 0),
            closing: closing::Closing::default(),
            inputs: 0,
            scans: scans::Scans::default(),
            observed: Observed::default(),
            node,
        }
    }

    /// Performs the `effects` of the core's start.
    fn perform_start(&mut self, effects: Effects) {
        self.follow_membership();
        if !self.node.is_member() {
            tracing::info!(
                "{} is not a member: it refuses requests until `dynamo admin join` adds it",
                self.me.name
            );
        }
        self.perform(effects);
    }

    pub fn node(&self) -> &Node<S> {
        &self.node
    }

    /// Gives the driver access to the protocol core, so that it can commit the core's store.
    pub fn node_mut(&mut self) -> &mut Node<S> {
        &mut self.node
    }

    pub fn into_store(mut self) -> S
    where
        S: Default,
    {
        std::mem::take(self.node.store_mut())
    }
}

impl<S: Store> Deref for Server<S> {
    type Target = Server;

    fn deref(&self) -> &Server {
        self
    }
}

impl<S: Store> DerefMut for Server<S> {
    fn deref_mut(&mut self) -> &mut Server {
        self
    }
}

impl Server {
    /// Encrypts all datagrams from now on, and refuses plain ones. [`Encryption::new`] explains `seed`.
    fn encrypt(&mut self, secrets: Secrets, seed: [u8; 32]) {
        let mut encryption = Encryption::new(secrets, self.node.id().0, seed);
        encryption.members = Some(self.book.places());
        self.endpoint.encryption = Some(Box::new(encryption));
    }

    /// Whether some writes may be on fewer than W nodes, because a disk was lost. The driver keeps
    /// this flag across restarts.
    pub fn has_lost_disk(&self) -> bool {
        self.has_lost_disk
    }

    pub fn counters(&self) -> &Counters {
        &self.endpoint.counters
    }

    pub fn counters_mut(&mut self) -> &mut Counters {
        &mut self.endpoint.counters
    }

    /// Makes the counters include the bytes that this node sends, by the kind of message.
    pub fn count_bytes(&mut self) {
        self.endpoint.counts_bytes = true;
    }

    pub fn inputs(&self) -> u64 {
        self.inputs
    }

    /// Whether a frame of several datagrams is being sent.
    pub fn is_sending(&self) -> bool {
        self.endpoint.is_sending()
    }

    /// Whether `address` belongs to a member.
    pub fn trusts(&self, address: SocketAddr) -> bool {
        self.endpoint.trusts(address)
    }

    /// Begins an iteration of the event loop.
    pub fn begin(&mut self, now: Now) {
        self.notice_stall(now.at);
        (self.now, self.began) = (now, now.at);
        self.examined = Examined::default();
        self.correct_forgotten_sessions();
    }

    pub fn receive(&mut self, from: SocketAddr, datagram: &[u8]) {
        for frame in self.endpoint.receive(from, datagram, self.now.at) {
            match frame.answers_a_put() {
                true => self.frame(from, frame),
                false => self.inbox.push_back((from, frame)),
            }
        }
    }

    /// Handles the oldest frame in the inbox. Returns false if the inbox is empty. Keep the order:
    /// a node must see a received object before it votes on removing that key's tombstone.
    pub fn handle_next(&mut self) -> bool {
        self.inbox.pop_front().map(|(from, frame)| self.admit(from, frame)).is_some()
    }

    /// Fires due timers and does periodic work. Call it after receiving, so that answers that have
    /// arrived are handled before their timeouts. `is_drained` says that no datagram is unread.
    pub fn tick(&mut self, is_drained: bool) {
        while self.handle_next() {}
        let is_changing = self.node.view().phase != Phase::Settled || self.node.is_settling();
        let are_all_up = || self.node.membership().is_none_or(|known| known.down().is_empty());
        self.admission.is_changing = is_changing && are_all_up();
        self.admission.adjust(self.now.at);
        self.admit_large();
        self.serve_deferred();
        self.compare_on();
        self.detect();
        self.exchange_again();
        self.fire_timers(is_drained);
        self.keep_scan_ahead();
        self.repeat_early_forwards();
        self.repeat_unanswered();
        self.gossip();
        self.end_founders_round();
        self.examine_on();
        self.warn_of_other_cluster();
        self.say_farewell();
        self.raise_counters();
    }

    /// Allows the queued frames to be sent. Call it after the commit, with the current time `at`.
    pub fn release(&mut self, at: Duration) {
        self.note_delay(self.now.at, at);
        self.now.at = at;
        self.told.clear();
        self.measure_answers();
        self.endpoint.release(at);
    }

    /// Returns the next datagram that may be sent now.
    pub fn next_datagram(&mut self) -> Option<Datagram> {
        self.endpoint.next(self.now.at)
    }

    /// Returns whether the socket may send the last datagram from [`Server::next_datagram`] in one
    /// batch with other datagrams.
    pub fn last_batching(&self) -> dynamo_transport::batching::Batching {
        self.endpoint.batching
    }

    /// Returns when the next event-loop iteration must begin, even if no datagram arrives.
    pub fn next_deadline(&self) -> Option<Duration> {
        if !self.examinations.is_empty() {
            return Some(self.now.at);
        }
        let rollback = (!self.node.is_verifying()).then(|| self.rollback.deadline());
        let timers = [
            self.timers.next_deadline(),
            self.gossip.next_deadline(),
            Some(self.detector.deadline),
            self.inflow.deadline(),
            self.repeats.deadline(),
            self.founders_deadline(),
        ];
        let bulk = self.deferred.front().map(|_| self.admission.next_bulk);
        let others = [
            self.endpoint.next_deadline(),
            self.closing.deadline(),
            rollback,
            bulk,
            self.comparisons.deadline(),
        ];
        let large = self.admission.large.deadline(self.now.at);
        timers.into_iter().chain(others).chain([large]).flatten().min()
    }

    /// Cancels `timer`, so that a trace replay can fire it manually. Returns whether it was set.
    pub fn stop_timer(&mut self, timer: Timer) -> bool {
        match timer {
            Timer::Gossip(peer) => self.gossip.remove(peer),
            _ => self.timers.cancel(timer),
        }
    }

    fn fire_timers(&mut self, is_drained: bool) {
        while let Some(timer) = self.timers.pop_due(self.began) {
            self.scans.batches += u64::from(timer == Timer::Settle);
            match timer {
                Timer::Retry(node) => self.ask_suspect(node),
                // Read the socket first. Tombstone removal is safe only if messages sent before
                // this timer was set are handled before it fires (`reap.rs` in the core).
                Timer::Reap if !is_drained => self.timers.set(timer, self.now.at + READ_FIRST),
                _ => self.step(Input::Timer(timer)),
            }
        }
    }

    /// Returns the time and a random epoch. The core needs the epoch to start a new write counter.
    fn ambient(&mut self) -> Ambient {
        if let Some(chosen) = self.ambient {
            return chosen;
        }
        self.latest_us = clock::stamp_after(self.latest_us, self.now.clock_us);
        Ambient { stamp: Stamp(self.latest_us), epoch: Epoch(self.random.next_u64()) }
    }
}
