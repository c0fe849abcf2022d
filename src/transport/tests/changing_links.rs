//! Tests that transfers of frames recover after the quality of a link changes. Each seed generates
//! two periods that may lose or delay datagrams, followed by one without faults. Soon after the
//! last change, the sender must use most of the link's bandwidth again, and resend little.

use dynamo_transport::codec::{self, Acknowledgement, Frame, Header, Packed};
use dynamo_transport::fragments::{Fragments, Limits};
use dynamo_transport::transfers::{MAX_AGE, Room, Transfers};
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;

const STEP_US: u64 = 500;
const RECOVERY_US: u64 = 4_000_000;
const MEASURED_US: u64 = 3_000_000;

/// The capacity of the link's queue, as the time in microseconds that it takes to drain.
const QUEUE_US: u64 = 100_000;

/// The extra delay, in microseconds, of a datagram that the link delivers late.
const LATE_US: u64 = 5_000;

const LIMITS: Limits = Limits {
    max_frame_bytes: 1 << 20,
    max_frames: 256,
    max_frames_of_one: 256,
    max_bytes: 32 << 20,
    max_age: MAX_AGE,
};

#[derive(Clone, Copy, Debug)]
struct Link {
    mbit: u64,
    round_trip_us: u64,
    loss_percent: u64,
    late_percent: u64,
    /// The interval at which the receiver reads its socket. It models the time that the receiver
    /// spends on disk commits between reads.
    commit_us: u64,
}

struct Dice(u64);

impl Dice {
    fn below(&mut self, count: u64) -> u64 {
        self.0 = self.0.wrapping_mul(6364136223846793005).wrapping_add(1442695040888963407);
        (self.0 >> 33) % count
    }

    fn pick(&mut self, all: &[u64]) -> u64 {
        all[self.below(all.len() as u64) as usize]
    }

    fn link(&mut self) -> Link {
        Link {
            mbit: self.pick(&[4, 10, 20]),
            round_trip_us: self.pick(&[1_000, 10_000, 40_000, 100_000]),
            loss_percent: self.pick(&[0, 0, 5, 100]),
            late_percent: self.pick(&[0, 0, 5]),
            commit_us: self.pick(&[500, 2_000, 5_000]),
        }
    }
}

/// A simulated network that holds the datagrams in flight, in both directions.
struct Wire {
    dice: Dice,
    /// The datagrams in flight, keyed by their arrival time and then by a sequence number.
    under_way: BTreeMap<(u64, u64), Vec<u8>>,
    carried: u64,
}

impl Wire {
    /// Sends a datagram over `link` at the time `leaves_us`; it may be lost or delayed. Its arrival
    /// is rounded up to a multiple of `read_every_us`, the interval at which the receiver reads its
    /// socket.
    fn carry(&mut self, link: Link, leaves_us: u64, read_every_us: u64, datagram: Vec<u8>) {
        let late_us = if self.dice.below(100) < link.late_percent { LATE_US } else { 0 };
        let due = (leaves_us + link.round_trip_us / 2 + late_us).next_multiple_of(read_every_us);
        self.carried += 1;
        if self.dice.below(100) >= link.loss_percent {
            self.under_way.insert((due, self.carried), datagram);
        }
    }

    fn arrived(&mut self, us: u64) -> Option<Vec<u8>> {
        let first = self.under_way.first_entry()?;
        (first.key().0 <= us).then(|| first.remove())
    }
}

fn frame(bytes: u64) -> Packed {
    codec::pack(&Frame::Obeyed { nonce: 0, result: Err("x".repeat(bytes as usize)) }).unwrap()
}

/// Simulates transfers over a changing link. Each entry of `links` is a start time and the link's
/// properties from then on. Short frames use a fifth of the final link's bandwidth, and long frames
/// may use the rest.
///
/// Returns two measurements from after the recovery period: the fraction of the bandwidth that was
/// used, and the number of bytes sent for each byte delivered.
fn run(links: &[(u64, Link)], short_bytes: u64, dice: Dice) -> (f64, f64) {
    let peer = SocketAddr::from(([127, 0, 0, 1], 1));
    let mut sender = Transfers::new(Room { to_one: 1 << 20, in_all: 1 << 20 });
    let mut receiver = Fragments::new(LIMITS);
    let mut wire = Wire { dice, under_way: BTreeMap::new(), carried: 0 };
    let (short, long) = (frame(short_bytes), frame(100_000));
    let (last_change, calm) = links[links.len() - 1];
    let from = last_change + RECOVERY_US;
    let (mut free_at, mut next_short, mut sent, mut delivered) = (0, 0, 0, 0);
    for us in (0..from + MEASURED_US).step_by(STEP_US as usize) {
        let now = Duration::from_micros(us);
        let link = links.iter().rfind(|(since, _)| *since <= us).unwrap().1;
        if us == from {
            (sent, delivered) = (0, 0);
        }
        if next_short <= us {
            next_short += 5 * 8 * short_bytes / calm.mbit;
            _ = sender.queue(peer, (us, short.clone()), Duration::ZERO, now);
        } else if sender.bytes() < 600_000 {
            _ = sender.queue(peer, (us, long.clone()), Duration::ZERO, now);
        }
        sender.release(now);
        while let Some(datagram) = wire.arrived(us) {
            let (header, piece) = Header::parse(&datagram).unwrap();
            if header.is_acknowledgement() {
                let Header { message, index: before, .. } = header;
                let acknowledgement = Acknowledgement { message, before, ahead: piece };
                _ = sender.acknowledged(peer, &acknowledgement, now);
            } else if receiver.accept(peer, header, piece, now).is_ok() {
                delivered += piece.len();
            }
        }
        for (_, datagram) in receiver.acknowledge() {
            wire.carry(link, us, 1, datagram);
        }
        while let Some((_, datagram)) = sender.next(now) {
            sent += datagram.len();
            if free_at < us + QUEUE_US {
                free_at = free_at.max(us) + 8 * datagram.len() as u64 / link.mbit;
                wire.carry(link, free_at, link.commit_us, datagram);
            }
        }
    }
    (8.0 * delivered as f64 / (calm.mbit * MEASURED_US) as f64, sent as f64 / delivered as f64)
}

#[test]
#[ignore = "slow: `.ci/run slow` runs it"]
fn a_calm_link_is_filled_whatever_came_before() {
    let seeds: u64 = std::env::var("RUNS").map_or(60, |runs| runs.parse().unwrap());
    let mut failures = Vec::new();
    for seed in 0..seeds {
        let mut dice = Dice(seed.wrapping_mul(0x9e37_79b9_7f4a_7c15));
        let calm = Link { loss_percent: 0, late_percent: 0, ..dice.link() };
        let links = [(0, dice.link()), (1_000_000, dice.link()), (2_500_000, calm)];
        let (share, cost) = run(&links, dice.pick(&[2_000, 6_000, 15_000]), dice);
        if share < 0.7 || cost > 1.3 {
            failures
                .push(format!("seed {seed}: {share:.2} of {calm:?}, {cost:.2} times the bytes"));
        }
    }
    assert!(failures.is_empty(), "{} seeds fail:\n{}", failures.len(), failures.join("\n"));
}
