//! Tests that a node with little memory can recover from damage of any length and at any place.

use super::{Disk, GENERATION, PAGE_BYTES, Records, all};
use crate::storage::Log;
use crate::storage::batch::{CHECKED_FROM, CHECKSUM_AT, ENTRY_BYTES, HEAD_BYTES};
use crate::storage::files::PIECE_BYTES;
use crate::storage::reader::Reader;
use crate::storage::survey::Survey;
use dynamo_protocol::ids::ClientId;
use dynamo_protocol::store::{Record, RecordKey};
use std::ops::Range;

/// This many commits fill one file, and most of a second one.
const COMMITS: u64 = 1800;

/// Writes a log in which each commit adds one record. Also returns the bytes of each commit, as the
/// number of a file and a range in it.
fn written() -> (Disk, Vec<(u64, Range<usize>)>) {
    let disk = Disk::default();
    let mut log = Log::open(disk.clone(), None).unwrap().log;
    log.begin_generation(GENERATION);
    let mut places = Vec::new();
    for number in 0..COMMITS {
        log.put(RecordKey::Session(ClientId(number)), &Record::Session(number));
        let (file, begins) = (log.current, log.end);
        log.commit(true).unwrap();
        let ends = log.sealed.get(&file).unwrap_or(&log.end);
        places.push((file, begins as usize..*ends as usize));
    }
    assert_eq!(log.current, 2);
    (disk, places)
}

/// Applies `damage` to one file, then opens and repairs the log. Checks that this keeps the records
/// of all untouched commits, and that no read or write is longer than a piece.
fn recover_from(file: u64, damage: impl Fn(&mut Vec<u8>)) {
    let (disk, places) = written();
    let intact = disk.0.borrow()[&file].written.clone();
    let mut damaged = intact.clone();
    damage(&mut damaged);
    disk.0.borrow_mut().get_mut(&file).unwrap().written.clone_from(&damaged);

    let opened = Log::open(disk.clone(), Some((GENERATION, COMMITS))).unwrap();
    assert!(opened.has_gap);
    let found: Records = opened.log.readable().collect();
    for (number, (holder, bytes)) in (0..).zip(places) {
        if holder != file || intact[bytes.clone()] == damaged[bytes] {
            assert!(
                found.contains_key(&RecordKey::Session(ClientId(number))),
                "commit {number} in file {holder}, damage in {file}"
            );
        }
    }
    opened.log.save_damaged(&mut std::io::sink()).unwrap();
    assert!(opened.log.patch().unwrap());
    let patched = Log::open(disk.clone(), None).unwrap();
    assert!(!patched.has_gap);
    assert_eq!(all(&patched.log).unwrap(), found);
    for file in disk.0.borrow().values() {
        assert!(file.longest_access <= PIECE_BYTES, "{} bytes at once", file.longest_access);
    }
}

#[test]
fn early_damage_in_a_long_file_is_repaired_in_pieces() {
    for file in [1, 2] {
        recover_from(file, |bytes| bytes[200] ^= 0xff);
    }
}

#[test]
fn a_header_that_claims_a_long_batch_is_not_believed() {
    for file in [1, 2] {
        // This bit adds 32 KiB to the length of the file's first batch.
        recover_from(file, |bytes| bytes[5] ^= 0x80);
    }
}

#[test]
fn a_garbled_length_before_long_damage_is_not_believed() {
    for filler in [0, 0xa5, 0xff] {
        for file in [1, 2] {
            recover_from(file, |bytes| {
                bytes[5..8].fill(0x35);
                bytes[100..8 * PAGE_BYTES].fill(filler);
            });
        }
    }
}

#[test]
fn long_damage_is_repaired_in_pieces() {
    for filler in [0, 0xa5] {
        for file in [1, 2] {
            for end in [PAGE_BYTES + 300, 8 * PAGE_BYTES] {
                recover_from(file, |bytes| bytes[300..end].fill(filler));
            }
        }
        recover_from(1, |bytes| bytes[300..].fill(filler));
        recover_from(1, |bytes| bytes[..8 * PAGE_BYTES].fill(filler));
    }
    recover_from(2, |bytes| bytes[300..].fill(0xa5));
}

#[test]
fn a_header_is_found_at_each_offset_of_a_piece() {
    let (disk, places) = written();
    let batch = disk.0.borrow()[&1].written[places[0].1.clone()].to_vec();
    for at in PIECE_BYTES - 100..PIECE_BYTES + 100 {
        let bytes = [vec![0xa5; at], batch.clone()].concat();
        let length = bytes.len();
        disk.0.borrow_mut().get_mut(&1).unwrap().written = bytes;
        let found = Reader::new(&disk, 1, length).find_batch(0, GENERATION).unwrap();
        assert_eq!(found.bytes, at..length);
    }
}

/// Makes the read of `file` with the number `read`, counted from now, return a wrong byte for the
/// offset `at`.
fn garble(disk: &Disk, file: u64, read: usize, at: usize) {
    let mut files = disk.0.borrow_mut();
    let stored = files.get_mut(&file).unwrap();
    (stored.reads, stored.garbled) = (0, Some((read, at)));
}

#[test]
fn one_wrong_read_does_not_cut_off_the_last_commit() {
    let (disk, places) = written();
    let (file, last) = places.last().unwrap();
    for read in 1..40 {
        garble(&disk, *file, read, last.end - 1);
        // After a power cut, the node may not know which commit it has acknowledged last.
        let _ = Log::open(disk.clone(), None);
        assert_eq!(disk.0.borrow()[file].written.len(), last.end, "read {read}");
    }
}

#[test]
fn one_wrong_read_after_long_damage_does_not_end_the_file() {
    let (disk, places) = written();
    let (next, last) = (places[200].1.clone(), places.iter().rposition(|place| place.0 == 1));
    disk.0.borrow_mut().get_mut(&1).unwrap().written[places[5].1.start..next.start].fill(0xa5);
    let mut refusals = 0;
    for read in 1..80 {
        garble(&disk, 1, read, next.end - 1);
        match Log::open(disk.clone(), Some((GENERATION, COMMITS))) {
            Ok(opened) => {
                let name = RecordKey::Session(ClientId(last.unwrap() as u64));
                assert!(opened.log.readable().any(|(found, _)| found == name), "read {read}");
            }
            Err(_) => refusals += 1,
        }
    }
    assert!(refusals > 0, "no wrong read has met the batch after the damage");
}

/// Writes a log of three commits. Each adds [`LONG`] records, and is longer than a piece. Also
/// returns the offset at which each commit ends.
fn written_in_long_batches() -> (Disk, [usize; 3]) {
    let disk = Disk::default();
    let mut log = Log::open(disk.clone(), None).unwrap().log;
    log.begin_generation(GENERATION);
    let ends = [0, 1, 2].map(|commit| {
        for number in commit * LONG..(commit + 1) * LONG {
            log.put(RecordKey::Session(ClientId(number)), &Record::Session(number));
        }
        log.commit(true).unwrap();
        log.end as usize
    });
    assert!(ends[0] > 2 * PIECE_BYTES);
    (disk, ends)
}

/// The number of records in a long batch.
const LONG: u64 = 500;

#[test]
fn a_long_batch_with_a_garbled_length_keeps_the_records_before_the_damage() {
    let (disk, ends) = written_in_long_batches();
    let mut files = disk.0.borrow_mut();
    let bytes = &mut files.get_mut(&1).unwrap().written;
    bytes[5..8].fill(0x35);
    bytes[ends[0] - 1..ends[1] - 1].fill(0xa5);
    drop(files);

    let opened = Log::open(disk.clone(), Some((GENERATION, 3))).unwrap();
    let found: Records = opened.log.readable().collect();
    let intact = (0..LONG - 1).chain(2 * LONG..3 * LONG);
    assert!(found.keys().cloned().eq(intact.map(|number| RecordKey::Session(ClientId(number)))));
    assert!(opened.has_gap && opened.log.patch().unwrap());
    let patched = Log::open(disk, None).unwrap();
    assert!(!patched.has_gap);
    assert_eq!(all(&patched.log).unwrap(), found);
}

#[test]
fn damage_at_the_end_of_a_long_batch_does_not_hide_the_next_damaged_batch() {
    // The damage hits the content or the lengths of the batch's last record. In the next batch, a
    // bit of a record or of the magic flips.
    for (from_end, flipped) in [(3, 2000), (20, 2000), (20, 0)] {
        let (disk, ends) = written_in_long_batches();
        let mut files = disk.0.borrow_mut();
        let bytes = &mut files.get_mut(&1).unwrap().written;
        bytes[ends[0] - from_end] ^= 0xff;
        bytes[ends[0] + flipped] ^= 1;
        drop(files);
        let opened = Log::open(disk, Some((GENERATION, 3))).unwrap();
        let kept = opened.log.readable().count() as u64;
        assert!((3 * LONG - 2..3 * LONG).contains(&kept), "{kept} records, {from_end}");
    }
}

#[test]
fn damage_in_a_long_last_batch_costs_only_the_record_that_is_named() {
    // A flipped bit hits each byte of the last entry, including its lengths.
    let flips = (1..=22).map(|from_end| (from_end, 1));
    for (from_end, mask) in flips.chain([(1, 0xff)]) {
        let (disk, ends) = written_in_long_batches();
        let mut files = disk.0.borrow_mut();
        let bytes = &mut files.get_mut(&1).unwrap().written;
        bytes[ends[2] - from_end] ^= mask;
        bytes.resize(ends[2] + 100, 0);
        drop(files);
        let log = Log::open(disk, Some((GENERATION, 3))).unwrap().log;
        let named = log.damaged_records().iter().flatten().count();
        assert_eq!((log.readable().count() + named) as u64, 3 * LONG, "{from_end}");
    }
}

#[test]
fn erased_flash_is_not_taken_for_entries() {
    // Such bytes look like removals with the longest name. An intact record follows the first one.
    let (disk, places) = written();
    let mut files = disk.0.borrow_mut();
    let bytes = &mut files.get_mut(&2).unwrap().written;
    let first = places.iter().find(|place| place.0 == 2).unwrap().1.clone();
    let erased = vec![0xff; ENTRY_BYTES + usize::from(u16::MAX)];
    *bytes = [&bytes[first.clone()], &erased, &bytes[HEAD_BYTES..first.end]].concat();
    bytes[5..8].fill(0x35);
    drop(files);
    assert!(Log::open(disk.clone(), Some((GENERATION, COMMITS))).unwrap().has_gap);
    assert!(disk.0.borrow()[&2].longest_access <= PIECE_BYTES);
}

#[test]
fn a_checksum_that_fits_by_chance_does_not_confirm_a_garbled_length() {
    recover_from(1, |bytes| {
        let length = 6 * PAGE_BYTES;
        bytes[100..8 * PAGE_BYTES].fill(0xa5);
        bytes[4..8].copy_from_slice(&((length - HEAD_BYTES) as u32).to_le_bytes());
        let checksum = crc32fast::hash(&bytes[CHECKED_FROM..length]);
        bytes[CHECKSUM_AT..CHECKED_FROM].copy_from_slice(&checksum.to_le_bytes());
        bytes[3 * PAGE_BYTES] ^= 1;
    });
}

#[test]
fn a_repair_does_not_write_what_a_wrong_read_has_returned() {
    let (disk, _) = written_in_long_batches();
    disk.0.borrow_mut().get_mut(&1).unwrap().written[2000] ^= 1;
    let damaged = disk.0.borrow()[&1].written.clone();
    let opened = Log::open(disk.clone(), Some((GENERATION, 3))).unwrap();
    garble(&disk, 1, 1, 3000);
    let error = opened.log.patch().unwrap_err();
    assert!(error.to_string().starts_with("two reads of log file 1 differ"), "{error}");
    assert!(disk.0.borrow()[&1].written == damaged);
}

#[test]
fn a_last_batch_that_is_intact_at_the_second_read_does_not_end_the_log() {
    let (disk, ends) = written_in_long_batches();
    // The first read fetches the header, and the second begins the checksum.
    garble(&disk, 1, 2, ends[1] + 100);
    let mut survey = Survey { life: GENERATION, ..Survey::default() };
    let error = survey.load_rest(&mut Reader::new(&disk, 1, ends[2]), ends[1], 0).unwrap_err();
    assert!(error.to_string().starts_with("two reads of log file 1 differ"), "{error}");
}
