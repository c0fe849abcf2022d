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
//!
//! | part | what it does |
//! |---|---|
//! | `frames.rs`, `effects.rs` | pass frames to the core, and carry out its effects |
//! | `requests/` | serves clients, and repeats lost messages |
//! | `members/` | gossips, detects failures, and executes operators' commands |
//! | `background/` | paces anti-entropy, refills, hints and scans |
//! | `status/` | reports the node's health |
//! | `closing.rs`, `rollback.rs` | shut the node down; decide when to increment rollback counters |
//! | `boot.rs`, `controls.rs` | the arguments of a start; getters and setters for the driver |
//! | `base/` | the state that all parts share |
//!
//! Each part keeps its own state, and its methods borrow `Base`. Only methods of [`Server`] pass an
//! input to the core, because the core's effects can change every part. So a part never calls the
//! core itself: it returns the input to the server.

mod background;
mod base;
mod boot;
mod closing;
mod controls;
mod effects;
mod frames;
mod members;
mod requests;
mod rollback;
mod status;

pub use boot::{About, Boot, FirstStep, Socket, Started};
pub use controls::resolve_host;

use crate::addresses::AddressBook;
use crate::admission::Admission;
use crate::delays::Delays;
use crate::gossip::GossipClock;
use crate::timers::Timers;
use background::Background;
use base::{Base, Observed, chance};
use closing::Closing;
use dynamo_protocol::door::{Effects, Input, Start, Timer};
use dynamo_protocol::ids::NodeId;
use dynamo_protocol::membership::{LayoutHash, Phase};
use dynamo_protocol::node::Node;
use dynamo_protocol::store::Store;
use dynamo_transport::codec::{Datagram, Frame};
use dynamo_transport::encryption::{Encryption, Secrets};
use dynamo_transport::endpoint::Endpoint;
use members::{Answers, Detector, Founders, MissedLayout, Reception};
use rand_xoshiro::rand_core::Rng as _;
use requests::{Aliases, Notices, Repeats, Served};
use rollback::CounterSchedule;
use status::Monitor;
use std::collections::{BTreeSet, VecDeque};
use std::net::SocketAddr;
use std::ops::{Deref, DerefMut};
use std::time::Duration;

/// How long the timer for tombstone removal is postponed while the socket has unread datagrams.
const READ_FIRST: Duration = Duration::from_millis(1);

/// A node that misses a deadline by more than this has stalled: its process was paused, or its disk
/// hung.
const STALL: Duration = Duration::from_secs(1);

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
    /// Frames that were received in this event-loop iteration and are not handled yet.
    inbox: VecDeque<(SocketAddr, Frame)>,
    served: Served,
    notices: Notices,
    repeats: Repeats,
    aliases: Aliases,
    gossip: GossipClock<Duration>,
    /// The membership updates sent in this event-loop iteration, as `(receiver, update's hash)`.
    told: BTreeSet<(NodeId, LayoutHash)>,
    founders: Founders,
    reception: Reception,
    missed_layout: MissedLayout,
    answers: Answers,
    background: Background,
    monitor: Monitor,
    /// When to increment the rollback counters, by which peers detect an old backup of this disk.
    rollback: CounterSchedule,
    closing: Closing,
    base: Base<S>,
}

impl<S: Store> Server<S> {
    /// Creates the server around a started core, and performs `boot.first_step`. Before that step,
    /// it calls `locate`, which must give the server the resolved addresses of host names.
    pub fn start(mut boot: Boot<S>, locate: impl FnOnce(&mut Server<S>)) -> Server<S> {
        let (secrets, socket, first_step) = (boot.secrets.take(), boot.socket, boot.first_step);
        let effects = std::mem::take(&mut boot.started.effects);
        let mut server = Server::assemble(boot);
        server.perform_start(effects);
        if let Some(socket) = socket {
            server.base.book.listen(socket);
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
        let base = Base {
            me,
            config,
            endpoint,
            book,
            named: BTreeSet::new(),
            admission: Admission::new(timeout).within(queue_bytes),
            timers: Timers::default(),
            delays: Delays::new(lengths),
            detector,
            now,
            began: now.at,
            latest_us: 0,
            random,
            chosen_ambient: None,
            has_lost_disk,
            observed: Observed::default(),
            node,
        };
        Server {
            inbox: VecDeque::new(),
            served: Served::default(),
            notices: Notices::default(),
            repeats: Repeats::new(&lengths),
            aliases: Aliases::default(),
            gossip: GossipClock::new(pace, slow, first),
            told: BTreeSet::new(),
            founders: Founders::new(slow, now.at, matches!(kind, Start::Restored { .. })),
            reception: Reception::new(slow),
            missed_layout: MissedLayout::default(),
            answers: Answers::default(),
            background: Background::default(),
            monitor: Monitor::new(store_id, cluster_name),
            rollback: CounterSchedule::new(now.at, 0),
            closing: Closing::default(),
            base,
        }
    }

    /// Performs the `effects` of the core's start.
    fn perform_start(&mut self, effects: Effects) {
        self.follow_membership();
        if !self.base.node.is_member() {
            tracing::info!(
                "{} is not a member: it refuses requests until `dynamo admin join` adds it",
                self.base.me.name
            );
        }
        self.perform(effects);
    }

    pub fn node(&self) -> &Node<S> {
        &self.base.node
    }

    /// Gives the driver access to the protocol core, so that it can commit the core's store.
    pub fn node_mut(&mut self) -> &mut Node<S> {
        &mut self.base.node
    }

    pub fn into_store(mut self) -> S
    where
        S: Default,
    {
        std::mem::take(self.base.node.store_mut())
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
        let mut encryption = Encryption::new(secrets, self.base.node.id().0, seed);
        encryption.members = Some(self.base.book.places());
        self.base.endpoint.encryption = Some(Box::new(encryption));
    }

    /// Begins an iteration of the event loop.
    pub fn begin(&mut self, now: Now) {
        self.notice_stall(now.at);
        (self.base.now, self.base.began) = (now, now.at);
        self.monitor.examinations.begin_iteration();
        self.correct_forgotten_sessions();
    }

    pub fn receive(&mut self, from: SocketAddr, datagram: &[u8]) {
        for frame in self.base.endpoint.receive(from, datagram, self.base.now.at) {
            if frame.answers_a_put() {
                self.frame(from, frame)
            } else {
                self.inbox.push_back((from, frame))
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
        let is_changing =
            self.base.node.view().phase != Phase::Settled || self.base.node.is_settling();
        let are_all_up = || self.base.node.membership().is_none_or(|known| known.down().is_empty());
        self.base.admission.is_changing = is_changing && are_all_up();
        self.base.admission.adjust(self.base.now.at);
        self.admit_large();
        self.serve_deferred();
        self.compare_on();
        self.detect();
        self.background.inflow.exchange_again(&mut self.base);
        self.fire_timers(is_drained);
        while let Some(batch) = self.background.scans.extra_batch(&mut self.base) {
            self.step(batch);
        }
        for (from, frame) in self.repeats.take_early_forwards(&self.base) {
            self.frame(from, frame);
        }
        self.repeats.repeat_unanswered(&mut self.base, &self.aliases, &mut self.notices);
        self.gossip();
        if let Some(confirmation) = self.founders.end_round(&mut self.base) {
            self.step(Input::Operator(confirmation));
        }
        for asked in self.monitor.examinations.advance_all(&self.base).into_iter().flatten() {
            self.send_status(&asked);
        }
        self.warn_of_other_cluster();
        self.closing.say_farewell(&mut self.base);
        self.raise_counters();
    }

    /// Allows the queued frames to be sent. Call it after the commit, with the current time `at`.
    pub fn release(&mut self, at: Duration) {
        self.notices.note_delay(self.base.now.at, at);
        self.base.now.at = at;
        self.told.clear();
        self.measure_answers();
        self.base.endpoint.release(at);
    }

    /// Returns the next datagram that may be sent now.
    pub fn next_datagram(&mut self) -> Option<Datagram> {
        self.base.endpoint.next(self.base.now.at)
    }

    /// Returns when the next event-loop iteration must begin, even if no datagram arrives.
    pub fn next_deadline(&self) -> Option<Duration> {
        if !self.monitor.examinations.is_empty() {
            return Some(self.base.now.at);
        }
        let rollback = (!self.base.node.is_verifying()).then(|| self.rollback.deadline());
        let timers = [
            self.base.timers.next_deadline(),
            self.gossip.next_deadline(),
            Some(self.base.detector.deadline),
            self.background.inflow.deadline(),
            self.repeats.deadline(),
            self.founders.deadline(&self.base),
        ];
        let bulk = self.background.deferred.front().map(|_| self.base.admission.next_bulk);
        let others = [
            self.base.endpoint.next_deadline(),
            self.closing.deadline(),
            rollback,
            bulk,
            self.background.comparisons.deadline(),
        ];
        let large = self.base.admission.large.deadline(self.base.now.at);
        timers.into_iter().chain(others).chain([large]).flatten().min()
    }

    /// Cancels `timer`, so that a trace replay can fire it manually. Returns whether it was set.
    pub fn stop_timer(&mut self, timer: Timer) -> bool {
        match timer {
            Timer::Gossip(peer) => self.gossip.remove(peer),
            _ => self.base.timers.cancel(timer),
        }
    }

    fn fire_timers(&mut self, is_drained: bool) {
        while let Some(timer) = self.base.timers.pop_due(self.base.began) {
            self.background.scans.batches += u64::from(timer == Timer::Settle);
            match timer {
                Timer::Retry(node) => self.ask_suspect(node),
                // Read the socket first. Tombstone removal is safe only if messages sent before
                // this timer was set are handled before it fires (`reap.rs` in the core).
                Timer::Reap if !is_drained => {
                    self.base.timers.set(timer, self.base.now.at + READ_FIRST)
                }
                _ => self.step(Input::Timer(timer)),
            }
        }
    }

    /// Increments the disk's rollback counters if they are due. Call this before the commit, so
    /// that the new values reach the disk together with the changes that caused them.
    fn raise_counters(&mut self) {
        let now = self.base.now.at;
        let may_be_last = self.closing.has_begun() && self.rollback.is_behind;
        if !self.base.node.is_verifying() && (now >= self.rollback.deadline() || may_be_last) {
            let members = self.base.node.membership().map_or(1, |known| known.members().count());
            self.step(Input::Mark);
            self.rollback = CounterSchedule::new(now, members);
        }
    }

    /// If this node has stalled, warns its clients. The node may have missed writes, so it also
    /// forgets which ranges were equal on other owners. `at` is the start of the new iteration.
    fn notice_stall(&mut self, at: Duration) {
        self.notices.note_delay(self.base.detector.deadline, at);
        if at > self.base.began + STALL && self.next_deadline().is_some_and(|due| at > due + STALL)
        {
            self.monitor.confirmations.take_back_all();
        }
    }
}
