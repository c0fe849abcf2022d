//! Tests recovery from damaged batches. Each test corrupts bytes of a small log, without updating
//! the checksums.

use super::{Disk, GENERATION, Records, all};
use crate::storage::{Log, Opened};
use dynamo_protocol::ids::ClientId;
use dynamo_protocol::store::{Record, RecordKey};

const COMMITS: u64 = 3;

fn name(number: u64) -> RecordKey {
    RecordKey::Session(ClientId(number))
}

/// Writes a log of three commits, and returns its bytes and its records. Each commit adds four
/// records. Between them, each commit but the first removes a record of the previous commit. The
/// removed name differs from another record's name in one bit, so a flipped bit could remove the
/// wrong record.
fn written() -> (Vec<u8>, Records) {
    let disk = Disk::default();
    let mut log = Log::open(disk.clone(), None).unwrap().log;
    log.begin_generation(GENERATION);
    for number in 0..4 * COMMITS {
        log.put(name(number), &Record::Session(number));
        if number % 4 == 1 && number > 4 {
            log.remove(&name(number - 4));
        }
        if number % 4 == 3 {
            log.commit(true).unwrap();
        }
    }
    let bytes = disk.0.borrow()[&1].written[..log.end as usize].to_vec();
    (bytes, all(&log).unwrap())
}

/// Opens a log that consists of `bytes`. The node has acknowledged the commits up to the number
/// `answered`.
fn open(bytes: &[u8], answered: u64) -> (Opened<Disk>, Disk) {
    let disk = Disk::default();
    disk.0.borrow_mut().entry(1).or_default().written = bytes.to_vec();
    (Log::open(disk.clone(), Some((GENERATION, answered))).unwrap(), disk)
}

/// Recovers a damaged log from `bytes`. Returns the records that are kept, and the names of those
/// that are reported as damaged. Also checks that a repair in place keeps the same records.
fn recovered(bytes: &[u8]) -> (Records, Vec<Option<RecordKey>>) {
    let (opened, disk) = open(bytes, COMMITS);
    assert!(opened.has_gap && !opened.is_foreign);
    let (found, named) = (opened.log.readable().collect(), opened.log.damaged_records().to_vec());
    assert!(opened.log.patch().unwrap());
    let patched = Log::open(disk, None).unwrap();
    assert!(!patched.has_gap);
    assert_eq!(all(&patched.log).unwrap(), found);
    (found, named)
}

#[test]
fn any_flipped_bit_costs_at_most_the_record_that_is_named() {
    let (mut bytes, records) = written();
    let mut harmless = 0;
    for bit in 0..8 * bytes.len() {
        bytes[bit / 8] ^= 1 << (bit % 8);
        let (found, named) = recovered(&bytes);
        let mut expected = records.clone();
        for name in &named {
            expected.remove(name.as_ref().unwrap());
        }
        assert!(named.len() <= 1 && found == expected, "bit {bit}: {named:?}");
        harmless += usize::from(named.is_empty());
        bytes[bit / 8] ^= 1 << (bit % 8);
    }
    assert!(harmless > 0 && harmless < 8 * bytes.len());
}

#[test]
fn greater_damage_within_a_record_costs_no_other_record() {
    let (mut bytes, mut records) = written();
    let mut spelled = Vec::new();
    crate::storage::records::append_key(&name(4), &mut spelled);
    let at = bytes.windows(spelled.len()).position(|it| it == spelled).unwrap();
    bytes[at + spelled.len()] ^= 0xff;
    records.remove(&name(4));
    // The damaged batch also removes record 1. A removal has no checksum of its own, so recovery
    // ignores it, and that record comes back.
    records.insert(name(1), Record::Session(1));
    assert_eq!(recovered(&bytes), (records, vec![Some(name(4))]));
}

#[test]
fn a_batch_with_a_wrong_length_keeps_its_records_and_can_be_repaired_in_place() {
    let (mut bytes, records) = written();
    for length in [0, 30, 0xff] {
        bytes[4] = length;
        assert_eq!(recovered(&bytes).0, records, "{length}");
    }
}

#[test]
fn no_damaged_byte_changes_a_record_or_removes_one_of_another_batch() {
    let (mut bytes, records) = written();
    for at in 0..bytes.len() {
        let batch = bytes[..bytes.len().min(at + 4)].windows(4).filter(|it| it == b"dlog").count();
        bytes[at] ^= 3;
        let found: Records = open(&bytes, COMMITS).0.log.readable().collect();
        for number in 0..4 * COMMITS {
            let may_be_lost =
                number / 4 + 1 == batch as u64 || !records.contains_key(&name(number));
            match found.get(&name(number)) {
                Some(record) => assert_eq!(*record, Record::Session(number), "byte {at}"),
                None => assert!(may_be_lost, "byte {at}: {number}"),
            }
        }
        bytes[at] ^= 3;
    }
}

#[test]
fn a_damaged_batch_that_was_not_synced_is_dropped_whole() {
    let (mut bytes, _) = written();
    *bytes.last_mut().unwrap() ^= 1;
    let (opened, _) = open(&bytes, COMMITS - 1);
    assert!(!opened.has_gap);
    assert_eq!(
        Vec::from_iter(all(&opened.log).unwrap().into_keys()),
        [0, 2, 3, 4, 5, 6, 7].map(name)
    );
}
