//! Measures Merkle trees (paper §4.7) for partitions of 100 to 1,000,000 keys, on an in-memory
//! disk. Prints the bytes sent to find one differing key, and the time to update the tree. Run
//! `cargo bench --bench anti_entropy`.

use dynamo_fixtures::replica::{RANGE, Replica, Traffic, differences, exchange};
use dynamo_harness::bench::{sized, time};
use dynamo_protocol::ids::Key;
use dynamo_protocol::merkle::{self, Hash};
use dynamo_protocol::store::{Durability, RecordKey};

const SIZES: [u64; 5] = [100, 1_000, 10_000, 100_000, 1_000_000];

/// Number of keys that are made to differ, one at a time.
const SAMPLES: u64 = 200;

/// A key of 16 bytes.
fn key(i: u64) -> Key {
    Key::from(&*format!("key-{i:012}"))
}

/// Yields numbers below `size`, evenly spread and out of order. The first `size` numbers are all
/// different, because the stride 7919 is a prime that divides none of the sizes in use.
fn sampled(size: u64) -> impl Iterator<Item = u64> {
    (1..).map(move |i| i * 7919 % size)
}

fn filled(size: u64) -> Replica {
    let mut replica = Replica::default();
    (0..size).for_each(|i| replica.merge(&key(i), 1));
    replica
}

/// Measures the anti-entropy traffic needed to find one differing key among `size` keys, and prints
/// a table row.
fn one_differing_key(size: u64, mine: &mut Replica) {
    let mut theirs = mine.clone();
    let mut all: Vec<Traffic> = Vec::new();
    for (sample, i) in (1..=SAMPLES).zip(sampled(size)) {
        // Set a new bit in this key's value, so that the two replicas differ. A small partition has
        // fewer keys than samples, so a key can come again. It then gets another bit.
        mine.merge(&key(i), 2 << (sample / size.min(SAMPLES)));
        all.push(exchange(mine, &mut theirs));
        assert_eq!(differences(mine, &theirs), 0);
    }
    let sum = |of: fn(&Traffic) -> usize| all.iter().map(of).sum::<usize>();
    let (messages, bytes) = (sum(|t| t.tree_messages), sum(|t| t.tree_bytes));
    let most = all.iter().map(|traffic| traffic.tree_bytes).max().expect("a sample");
    let depth = |key: &RecordKey| match key {
        RecordKey::Tree { path, .. } => path.depth(),
        _ => 0,
    };
    let depth = mine.disk.seen.keys().map(depth).max().expect("a record");
    let mean = |sum: usize| sum as f64 / SAMPLES as f64;
    println!(
        "{size:>9} {:>9} {depth:>6} {:>9.2} {:>8.0} {most:>8} {:>8.2}",
        mine.disk.seen.len(),
        mean(messages),
        mean(bytes),
        mean(sum(|t| t.object_messages)),
    );
}

fn main() {
    println!("One differing key: what the exchange sends, mean and most of {SAMPLES}.");
    println!("     keys   records levels  messages    bytes     most  objects");
    let sizes = &SIZES[..sized(SIZES.len(), 1)];
    let mut replicas: Vec<Replica> = sizes.iter().copied().map(filled).collect();
    for (size, replica) in sizes.iter().zip(&mut replicas) {
        one_differing_key(*size, replica);
    }
    for (size, replica) in sizes.iter().zip(&mut replicas) {
        let disk = &mut replica.disk;
        let mut changes = (2_u64..).zip(sampled(*size)).map(|(content, i)| (content, key(i)));
        let change = || changes.next().expect("without end");
        time(&format!("update a tree of {size} keys"), change, |(content, key)| {
            let hash = Hash(u128::from(content).to_be_bytes());
            merkle::update(disk, RANGE, &key, Some(hash), Durability::Durable);
        });
    }
}
