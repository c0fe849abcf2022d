//! Tests that `dynamo audit` reports "holds" only if it could check every answer to a client.
//! Skewed clocks and incomplete journals must not hide a violation.
#![cfg(feature = "verify")]

use crate::support::{Cluster, patient};
use crate::testbed::audit::{audit, journal_of, segments};
use dynamo_protocol::config::ReadRepair;
use dynamo_protocol::policy::Policy;
use dynamo_protocol::settings::Settings;
use dynamo_protocol::versions::Versioning;
use dynamo_udp::local::Plan;
use rand::{RngExt as _, SeedableRng as _};
use std::fs;
use std::path::{Path, PathBuf};

fn journalled(cluster: Settings) -> (Cluster, PathBuf) {
    let plan = Plan { cluster, journal: Some("journals".into()), ..patient(cluster.n.into()) };
    let cluster = Cluster::start_plan(&plan);
    let folder = cluster.folder().join("journals");
    (cluster, folder)
}

fn regular(folder: &Path) -> String {
    let (_, said) = audit(folder);
    let mut all = said["clients"]["properties"].as_array().into_iter().flatten();
    let regular = all.find(|it| it["property"] == "regular");
    regular.and_then(|it| it["verdict"].as_str()).unwrap_or("no verdict").into()
}

/// Returns a copy of the journal file `segment` with `micros` added to every timestamp, as if the
/// node's clock had been ahead by that much.
fn skewed(segment: &[u8], micros: i64) -> Vec<u8> {
    let mut bytes = segment.to_vec();
    let (mut rest, mut frames) = (&mut bytes[dynamo_udp::journal::format::MAGIC.len()..], 0);
    while let Some((head, tail)) = rest.split_first_chunk_mut::<12>() {
        let content;
        (content, rest) =
            tail.split_at_mut(u32::from_le_bytes(*head.first_chunk().unwrap()) as usize);
        frames += 1;
        // Skip the first two frames, the header and the checkpoint, because they have no timestamp.
        if frames > 2 {
            let time = content.first_chunk_mut().unwrap();
            *time = (i64::from_le_bytes(*time) + micros).to_le_bytes();
            head[4..].copy_from_slice(&xxhash_rust::xxh3::xxh3_64(content).to_le_bytes());
        }
    }
    bytes
}

#[test]
fn no_skew_makes_a_stale_read_hold() {
    let quiet =
        Settings { anti_entropy: false, read_repair: ReadRepair::Off, ..Settings::new(2, 1, 1) };
    let (mut cluster, folder) = journalled(quiet);
    // The two nodes are never up together between the put and the get. No message shows which
    // request came first, so the audit can order them only by the nodes' clocks.
    cluster.stop(1);
    cluster.client(0).put(&"bag".into(), "pears".into(), None).unwrap();
    cluster.stop(0);
    cluster.restart(1);
    crate::support::wait_until("an answer", || cluster.client(1).get(&"bag".into()).is_ok());
    cluster.stop(1);
    assert_eq!(regular(&folder), "refuted");
    let rng = &mut rand_xoshiro::Xoshiro256PlusPlus::seed_from_u64(1);
    let last = segments(&folder).into_iter().max().unwrap();
    let whole = fs::read(&last).unwrap();
    for micros in (1..=10).map(|digits| rng.random_range(1..10) * 10_i64.pow(digits)) {
        for micros in [micros, -micros] {
            fs::write(&last, skewed(&whole, micros)).unwrap();
            assert!(["refuted", "not judged"].contains(&&*regular(&folder)), "{micros}");
        }
    }
    assert!(audit(&folder).1.to_string().contains("only the clocks say"));
}

#[test]
fn no_cut_or_dropped_journal_makes_a_stale_read_hold() {
    let (mut cluster, folder) =
        journalled(Settings { anti_entropy: false, ..Settings::new(2, 1, 1) });
    cluster.client(0).put(&"cart".into(), "apples".into(), None).unwrap();
    let _ = cluster.client(0).get(&"cart".into()).unwrap();
    cluster.stop(1);
    cluster.client(0).put(&"bag".into(), "pears".into(), None).unwrap();
    // Restart n0 too, so that it stops resending that put to n1. The next get at n1 is then stale.
    cluster.stop(0);
    (0..2).for_each(|node| cluster.restart(node));
    let _ = cluster.client(1).get(&"bag".into()).unwrap();
    crate::support::wait_until("the other node has answered", || {
        cluster.status(0).pending + cluster.status(1).pending == 0
    });
    (0..2).for_each(|node| drop(cluster.stop(node)));
    assert_eq!(regular(&folder), "refuted");
    let rng = &mut rand_xoshiro::Xoshiro256PlusPlus::seed_from_u64(1);
    for file in segments(&folder) {
        let whole = fs::read(&file).unwrap();
        for length in (0..10).map(|_| rng.random_range(0..whole.len())) {
            fs::write(&file, &whole[..length]).unwrap();
            assert_ne!(regular(&folder), "holds", "{length} bytes of {file:?}");
        }
        fs::remove_file(&file).unwrap();
        assert_ne!(regular(&folder), "holds", "without {file:?}");
        fs::write(&file, whole).unwrap();
    }
}

#[test]
fn nothing_holds_after_an_import() {
    assert_eq!(regular(journal_of(Settings::new(1, 1, 1), Policy::default()).path()), "not judged");
}

#[test]
fn with_last_writer_wins_a_put_replaces_the_value() {
    let (mut cluster, folder) =
        journalled(Settings { versioning: Versioning::LastWriterWins, ..Settings::new(1, 1, 1) });
    for value in ["apples", "pears"] {
        cluster.client(0).put(&"cart".into(), value.into(), None).unwrap();
    }
    let _ = cluster.client(0).get(&"cart".into()).unwrap();
    cluster.client(0).delete(&"cart".into(), None).unwrap();
    let _ = cluster.client(0).get(&"cart".into()).unwrap();
    cluster.stop(0);
    assert_eq!(regular(&folder), "holds");
}
