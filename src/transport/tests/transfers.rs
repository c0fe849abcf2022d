//! Tests transfers of large frames over a simulated network that loses, duplicates and reorders
//! datagrams.

use dynamo_protocol::ids::{ClientId, Key, RequestId, Value};
use dynamo_protocol::message::{Operation, Request};
use dynamo_transport::codec::{self, Acknowledgement, Frame, HEADER_BYTES, Header, Refused};
use dynamo_transport::fragments::{Fragments, Limits};
use dynamo_transport::transfers::{MAX_AGE, Room, Transfers};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::net::SocketAddr;
use std::time::{Duration, Instant};

const LIMITS: Limits = Limits {
    max_frame_bytes: codec::MAX_PEER_FRAME_BYTES,
    max_frames: 1024,
    max_frames_of_one: 64,
    max_bytes: codec::MAX_PEER_FRAME_BYTES,
    max_age: MAX_AGE,
};

const ROOM: Room = Room { to_one: 4 << 20, in_all: 8 << 20 };

/// The number of datagrams that fit into a socket's receive buffer by default on Linux.
const BUFFER: usize = 90;

const TURN: Duration = Duration::from_millis(1);

fn address(port: u16) -> SocketAddr {
    ([127, 0, 0, 1], port).into()
}

fn receiver() -> SocketAddr {
    address(1)
}

fn frame(bytes: usize) -> Frame {
    let value = Value((0..bytes).map(|i| (i / 7) as u8).collect());
    let operation = Operation::Put { context: None, value: Some(value) };
    let id = RequestId { client: ClientId(1), sequence: bytes as u64 };
    Frame::Request(Request { id, key: Key::from("k"), operation, quorum: None })
}

/// A simulated network. `under_way` holds the datagrams in flight as `(sender, receiver, content)`,
/// sorted by arrival time.
struct Network {
    /// The probability of each fault: loss, duplication, reordering.
    chance: f64,
    dice: StdRng,
    under_way: BTreeMap<(Instant, usize), (SocketAddr, SocketAddr, Vec<u8>)>,
    carried: usize,
}

impl Network {
    fn carry(&mut self, now: Instant, from: SocketAddr, to: SocketAddr, datagram: &[u8]) {
        if self.dice.random_bool(self.chance) {
            return;
        }
        for _ in 0..1 + usize::from(self.dice.random_bool(self.chance)) {
            let is_late = self.dice.random_bool(self.chance);
            let late = if is_late { self.dice.random_range(0..20) } else { 0 };
            self.carried += 1;
            let due = now + Duration::from_micros(200) + Duration::from_millis(late);
            self.under_way.insert((due, self.carried), (from, to, datagram.to_vec()));
        }
    }

    fn arrived(&mut self, now: Instant) -> Vec<(SocketAddr, SocketAddr, Vec<u8>)> {
        let later = self.under_way.split_off(&(now, usize::MAX));
        std::mem::replace(&mut self.under_way, later).into_values().collect()
    }
}

/// The result of one simulated run: how many frames were delivered or given up, and how long it
/// took.
struct Outcome {
    delivered: usize,
    given_up: usize,
    took: Duration,
}

/// Simulates `senders` senders that each send frames of the given `sizes` to one receiver. `chance`
/// is the probability of each network fault.
fn run(seed: u64, chance: f64, senders: u16, sizes: &[usize]) -> Outcome {
    let start = Instant::now();
    let dice = StdRng::seed_from_u64(seed);
    let mut network = Network { chance, dice, under_way: BTreeMap::new(), carried: 0 };
    let mut fragments = Fragments::new(LIMITS);
    let mut all: BTreeMap<SocketAddr, Transfers<Instant>> = BTreeMap::new();
    for port in 0..senders {
        let mut transfers = Transfers::new(ROOM);
        for (&bytes, message) in sizes.iter().zip(0..) {
            let packed = codec::pack(&frame(bytes)).unwrap();
            assert!(transfers.queue(receiver(), (message, packed), Duration::ZERO, start));
        }
        transfers.release(start);
        all.insert(address(100 + port), transfers);
    }
    let (mut now, mut delivered, mut given_up) = (start, BTreeSet::new(), 0);
    while all.values().any(|transfers| transfers.bytes() > 0) {
        let mut held = 0;
        for (from, to, datagram) in network.arrived(now) {
            let (header, piece) = Header::parse(&datagram).unwrap();
            if let Some(sender) = all.get_mut(&to) {
                let Header { message, index: before, .. } = header;
                let told = Acknowledgement { message, before, ahead: piece };
                let _ = sender.acknowledged(from, &told, now);
                continue;
            }
            held += 1;
            if held <= BUFFER
                && let Ok(Some(whole)) = fragments.accept(from, header, piece, now)
            {
                let sent = frame(sizes[header.message as usize]);
                assert!(codec::decode(&whole) == Ok(sent), "it comes as it was sent");
                assert!(delivered.insert((from, header.message)), "it comes once");
            }
        }
        for (to, datagram) in fragments.acknowledge() {
            network.carry(now, receiver(), to, &datagram);
        }
        for (from, transfers) in &mut all {
            let mut burst = 0;
            while let Some((to, datagram)) = transfers.next(now) {
                network.carry(now, *from, to, &datagram);
                burst += 1;
            }
            assert!(burst <= 256, "a window is bounded");
            given_up += transfers.take_tally().get("transfers-given-up") as usize;
        }
        now += TURN;
    }
    Outcome { delivered: delivered.len(), given_up, took: now - start }
}

#[test]
fn every_frame_arrives_once_and_whole_or_is_given_up() {
    for seed in 0..20 {
        for (chance, must_arrive) in [(0.0, true), (0.01, true), (0.1, true), (0.3, false)] {
            let sizes = [1_200, 250_000, 2_400, 60_000, 5_000];
            let Outcome { delivered, given_up, took } = run(seed, chance, 1, &sizes);
            if seed == 0 {
                println!("{chance}: {delivered} of {} after {took:?}", sizes.len());
            }
            assert!(delivered + given_up >= sizes.len(), "seed {seed}, {chance}");
            assert!(!must_arrive || delivered == sizes.len(), "seed {seed}, {chance}");
        }
    }
}

#[test]
fn several_senders_share_a_receivers_socket_buffer() {
    for seed in 0..5 {
        let Outcome { delivered, took, .. } = run(seed, 0.0, 8, &[1 << 20]);
        println!("8 MiB of 8 senders after {took:?}");
        assert_eq!(delivered, 8, "seed {seed}");
    }
}

/// All datagrams that can be sent now.
fn leaving(transfers: &mut Transfers<Instant>, now: Instant) -> Vec<Vec<u8>> {
    std::iter::from_fn(|| transfers.next(now)).map(|(_, datagram)| datagram).collect()
}

fn queue(transfers: &mut Transfers<Instant>, message: u64, bytes: usize, now: Instant) -> bool {
    let packed = codec::pack(&frame(bytes)).unwrap();
    transfers.queue(receiver(), (message, packed), Duration::ZERO, now)
}

#[test]
fn a_small_frame_does_not_wait_for_a_large_one_before_it() {
    let (mut transfers, now) = (Transfers::new(ROOM), Instant::now());
    assert!(queue(&mut transfers, 1, 4_000_000, now));
    assert!(queue(&mut transfers, 2, 3_000, now));
    assert!(leaving(&mut transfers, now).is_empty(), "nothing leaves before it is released");
    transfers.release(now);
    let pieces = leaving(&mut transfers, now);
    let name = |datagram: &Vec<u8>| Header::parse(datagram).unwrap().0.message;
    let of = |message| pieces.iter().filter(|datagram| name(datagram) == message).count();
    assert_eq!(of(2), 3);
    assert!(of(1) > 3);
}

/// A hot key with siblings causes many short transfers, each with its own acknowledgement. The
/// congestion window must grow as fast for these as for one long transfer.
#[test]
fn the_window_doubles_in_a_round_trip_with_one_long_transfer_or_many_short_ones() {
    for sizes in [&[200_000][..], &[1_500; 100]] {
        let (mut transfers, now) = (Transfers::new(ROOM), Instant::now());
        let mut fragments = Fragments::new(Limits { max_frames_of_one: 100, ..LIMITS });
        for (&bytes, message) in sizes.iter().zip(0..) {
            assert!(queue(&mut transfers, message, bytes, now));
        }
        transfers.release(now);
        let rounds = [(); 3].map(|()| {
            let pieces = leaving(&mut transfers, now);
            for (header, piece) in pieces.iter().map(|it| Header::parse(it).unwrap()) {
                fragments.accept(address(5), header, piece, now).unwrap();
            }
            for (_, datagram) in fragments.acknowledge() {
                let (Header { message, index: before, .. }, ahead) =
                    Header::parse(&datagram).unwrap();
                let told = Acknowledgement { message, before, ahead };
                transfers.acknowledged(receiver(), &told, now).unwrap();
            }
            pieces.len()
        });
        assert_eq!(rounds, [16, 32, 64], "{} transfers", sizes.len());
    }
}

/// Simulates a slow link that delivers and acknowledges one piece every `pace`. Returns the time at
/// which each frame is complete.
fn trickle(sizes: &[usize], pace: Duration) -> Vec<Duration> {
    let (mut transfers, mut fragments) = (Transfers::new(ROOM), Fragments::new(LIMITS));
    let start = Instant::now();
    for (&bytes, message) in sizes.iter().zip(0..) {
        assert!(queue(&mut transfers, message, bytes, start));
    }
    transfers.release(start);
    let (mut now, mut link, mut complete) = (start, VecDeque::new(), Vec::new());
    while transfers.bytes() > 0 {
        link.extend(leaving(&mut transfers, now));
        now += pace;
        fragments.expire(now);
        let Some(datagram) = link.pop_front() else { continue };
        let (header, piece) = Header::parse(&datagram).unwrap();
        if let Ok(Some(_)) = fragments.accept(address(5), header, piece, now) {
            complete.push(now - start);
        }
        for (_, datagram) in fragments.acknowledge() {
            let (Header { message, index: before, .. }, ahead) = Header::parse(&datagram).unwrap();
            let _ = transfers.acknowledged(
                receiver(),
                &Acknowledgement { message, before, ahead },
                now,
            );
        }
    }
    complete
}

#[test]
fn a_narrow_link_finishes_one_frame_after_the_other() {
    let complete = trickle(&[600 * 1180; 3], Duration::from_millis(5));
    assert_eq!(Vec::from_iter(complete.iter().map(Duration::as_secs)), [3, 6, 9]);
}

/// Tombstone removal assumes a bound on message delay, so even a progressing transfer must end.
#[test]
fn a_transfer_ends_after_a_minute_in_spite_of_progress() {
    let pace = Duration::from_millis(20);
    assert_eq!(trickle(&[2_900 * 1180], pace).len(), 1);
    assert_eq!(trickle(&[3_300 * 1180], pace).len(), 0);
}

/// For each entry of `round_trips_ms`, sends one frame of `bytes` bytes over a lossless link with
/// that round-trip time. Returns, for each frame, how many round trips it took and how many of its
/// pieces were resent.
fn send_far(bytes: usize, round_trips_ms: &[u64]) -> Vec<(u32, u64)> {
    let (mut transfers, mut fragments) = (Transfers::new(ROOM), Fragments::new(LIMITS));
    let (mut now, mut results) = (Instant::now(), Vec::new());
    let mut link = VecDeque::<(Instant, Vec<u8>)>::new();
    for (round_trip_ms, message) in round_trips_ms.iter().zip(0..) {
        let (began, round_trip) = (now, Duration::from_millis(*round_trip_ms));
        assert!(queue(&mut transfers, message, bytes, now));
        transfers.release(now);
        while transfers.bytes() > 0 {
            link.extend(
                leaving(&mut transfers, now).into_iter().map(|piece| (now + round_trip, piece)),
            );
            if link.front().is_none_or(|(due, _)| now < *due) {
                now += TURN;
                continue;
            }
            let (_, datagram) = link.pop_front().unwrap();
            let (header, piece) = Header::parse(&datagram).unwrap();
            let _ = fragments.accept(address(5), header, piece, now);
            for (_, datagram) in fragments.acknowledge() {
                let (Header { message, index: before, .. }, ahead) =
                    Header::parse(&datagram).unwrap();
                let _ = transfers.acknowledged(
                    receiver(),
                    &Acknowledgement { message, before, ahead },
                    now,
                );
            }
        }
        let tally = transfers.take_tally();
        assert_eq!(tally.get("transfers-given-up"), 0);
        results.push((
            (now - began).div_duration_f64(round_trip).ceil() as u32,
            tally.get("pieces-repeated"),
        ));
    }
    results
}

#[test]
fn a_long_round_trip_is_learned_also_after_a_short_one() {
    for bytes in [1_500, 20_000, 500_000] {
        for far in [70, 140, 300, 900] {
            for first in [far, 1] {
                let results = send_far(bytes, &[first, far, far, far]);
                let is_learned = results[2..].iter().all(|(_, repeated)| *repeated == 0);
                assert!(
                    is_learned && results[0].0 <= 8 && results[3].0 <= 7,
                    "{bytes} bytes, {first} and {far} ms: {results:?}"
                );
            }
        }
    }
}

#[test]
fn the_queue_is_limited_in_bytes() {
    let (mut transfers, now) = (Transfers::new(ROOM), Instant::now());
    assert!(queue(&mut transfers, 1, ROOM.to_one / 2, now));
    assert!(queue(&mut transfers, 2, ROOM.to_one / 2 - 1_000, now));
    assert!(!queue(&mut transfers, 3, 2_000, now), "for one receiver");
    transfers.release(now);
    while let Some(next) = transfers.next_deadline().filter(|next| *next <= now + MAX_AGE) {
        leaving(&mut transfers, next);
    }
    assert_eq!((transfers.bytes(), transfers.take_tally().get("transfers-given-up")), (0, 2));
    assert!(queue(&mut transfers, 4, 2_000, now + MAX_AGE));
}

/// A receiver that acknowledges nothing is sent only a few datagrams. So an attacker who forges a
/// victim's address cannot flood the victim.
#[test]
fn a_silent_receiver_is_sent_few_pieces() {
    let (mut transfers, now) = (Transfers::new(ROOM), Instant::now());
    assert!(queue(&mut transfers, 1, 1 << 20, now));
    transfers.release(now);
    let mut sent = 0;
    while let Some(next) = transfers.next_deadline().filter(|next| *next <= now + MAX_AGE) {
        sent += leaving(&mut transfers, next).len();
    }
    assert!((16..64).contains(&sent), "{sent}");
}

#[test]
fn invalid_acknowledgements_change_nothing() {
    let (mut transfers, now) = (Transfers::new(ROOM), Instant::now());
    assert!(queue(&mut transfers, 7, 100_000, now));
    transfers.release(now);
    let sent = leaving(&mut transfers, now).len() as u16;
    let told = |transfers: &mut Transfers<Instant>, from, message, before, ahead: &[u8]| {
        transfers.acknowledged(from, &Acknowledgement { message, before, ahead }, now)
    };
    assert_eq!(told(&mut transfers, address(9), 7, 1, &[]), Err(Refused::UnknownTransfer));
    assert_eq!(told(&mut transfers, receiver(), 8, 1, &[]), Err(Refused::UnknownTransfer));
    for before in [sent + 1, 30_000, u16::MAX - 1] {
        assert_eq!(
            told(&mut transfers, receiver(), 7, before, &[255; 32]),
            Err(Refused::BadFragment)
        );
    }
    assert!(leaving(&mut transfers, now).is_empty(), "nothing has arrived");
    assert_eq!(told(&mut transfers, receiver(), 7, sent, &[255; 32]), Ok(()));
    assert!(!leaving(&mut transfers, now).is_empty());
    let refusal = Acknowledgement::refusal(7);
    assert_eq!(transfers.acknowledged(receiver(), &refusal, now), Ok(()));
    assert_eq!((transfers.bytes(), transfers.take_tally().get("transfers-refused")), (0, 1));
}

#[test]
fn an_acknowledgement_is_never_larger_than_what_it_answers() {
    let packed = codec::pack(&frame(300 * 1180)).unwrap();
    let (mut fragments, now) = (Fragments::new(LIMITS), Instant::now());
    // Deliver the last piece first. It is the only piece that is shorter than a full datagram.
    for index in [packed.count() - 1, 250, 17, 0, 0] {
        let datagram = packed.datagram(1, index);
        let (header, piece) = Header::parse(&datagram).unwrap();
        let _ = fragments.accept(address(5), header, piece, now);
        let [(to, answer)] = &fragments.acknowledge()[..] else { panic!("one answer") };
        assert_eq!(*to, address(5));
        assert!(answer.len() <= datagram.len() && answer.len() <= HEADER_BYTES + 32);
        assert!(Header::parse(answer).unwrap().0.is_acknowledgement());
    }
    assert!(fragments.acknowledge().is_empty());
}
