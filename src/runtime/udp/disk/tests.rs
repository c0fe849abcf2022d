//! Tests of a data folder on real files.

use super::open::CLOSED;
use super::*;
use crate::format;
use dynamo_protocol::ids::{ClientId, Key, NodeId};
use dynamo_protocol::merkle::Path as TreePath;
use dynamo_protocol::ring::RangeId;
use dynamo_protocol::store::records;
use std::fs;
use std::os::unix::fs::MetadataExt as _;

fn object(text: &str) -> RecordKey {
    RecordKey::Object(Key::from(text))
}

fn hint(home: u64, key: &str) -> RecordKey {
    RecordKey::Hint { home: NodeId(home), key: Key::from(key) }
}

fn tree(range: u32, nibbles: &[u8]) -> RecordKey {
    let path = TreePath::from_nibbles(nibbles).expect("nibbles");
    RecordKey::Tree { range: RangeId(range), path }
}

fn names(disk: &Disk) -> Vec<RecordKey> {
    records(disk).map(|(key, _)| key).collect()
}

#[test]
fn records_are_sorted_whether_committed_or_not() {
    let folder = tempfile::tempdir().unwrap();
    let mut disk = Disk::open(folder.path()).unwrap();
    let mut keys = vec![
        RecordKey::Counter(Key::from("")),
        hint(256, ""),
        tree(1, &[2]),
        hint(1, "a"),
        tree(1, &[1, 0]),
        tree(256, &[]),
        RecordKey::Refill,
        RecordKey::Founding,
        RecordKey::Tombstone(Key::from("b")),
        hint(255, "z"),
        tree(1, &[1]),
        tree(1, &[]),
        hint(1, ""),
        RecordKey::Tombstone(Key::from("")),
        tree(0, &[0xf]),
        RecordKey::Session(ClientId(256)),
        object("b"),
        RecordKey::Identity,
        object("ab"),
        RecordKey::Session(ClientId(7)),
        object("a\0"),
        RecordKey::Sessions,
        object("a"),
    ];
    for (i, key) in keys.iter().enumerate() {
        disk.put(key.clone(), Record::Session(i as u64), Durability::Durable);
        if i == 4 {
            assert_eq!(disk.commit().unwrap(), 5);
        }
    }
    keys.sort();
    assert_eq!(names(&disk), keys);
    disk.remove(&object("b"), Durability::Durable);
    disk.remove(&RecordKey::Sessions, Durability::Durable);
    keys.retain(|key| *key != object("b") && *key != RecordKey::Sessions);
    assert_eq!(names(&disk), keys);
    disk.commit().unwrap();
    assert_eq!(names(&disk), keys);
    drop(disk);
    assert_eq!(names(&Disk::open(folder.path()).unwrap()), keys);
}

#[test]
fn uncommitted_writes_are_lost_in_a_crash() {
    let folder = tempfile::tempdir().unwrap();
    let mut disk = Disk::open(folder.path()).unwrap();
    disk.put(object("a"), Record::Session(1), Durability::Durable);
    disk.commit().unwrap();
    disk.put(object("a"), Record::Session(2), Durability::Durable);
    assert_eq!(disk.get(&object("a")), Some(Record::Session(2)));
    drop(disk);
    let disk = Disk::open(folder.path()).unwrap();
    assert_eq!(disk.get(&object("a")), Some(Record::Session(1)));
}

#[test]
fn a_durable_write_makes_all_earlier_commits_durable() {
    let folder = tempfile::tempdir().unwrap();
    let mut disk = Disk::open(folder.path()).unwrap();
    let mut write = |key: &str, durability| {
        disk.put(object(key), Record::Session(1), durability);
        disk.put(object("beside"), Record::Session(1), Durability::Buffered);
        disk.commit().unwrap();
        disk.is_buffered()
    };
    assert!(write("a", Durability::Buffered));
    assert!(!write("b", Durability::Durable));
    assert!(write("c", Durability::Buffered), "the next batch starts anew");
    disk.flush().unwrap();
    assert!(!disk.is_buffered());
    disk.remove(&object("a"), Durability::Durable);
    disk.commit().unwrap();
    assert!(!disk.is_buffered());
}

/// The last file of the log.
fn last_log(folder: &Path) -> PathBuf {
    let files = fs::read_dir(folder.join(STORE)).unwrap();
    files.map(|file| file.unwrap().path()).max().unwrap()
}

#[test]
fn a_damaged_record_fails_the_commit() {
    let folder = tempfile::tempdir().unwrap();
    let mut disk = Disk::open(folder.path()).unwrap();
    disk.put(object("damaged"), Record::Session(77), Durability::Durable);
    disk.put(object("b"), Record::Session(1), Durability::Durable);
    disk.commit().unwrap();
    drop(disk);
    // Reopen the disk, so that the record is not cached. Then damage the file while the log is
    // open.
    let disk = Disk::open(folder.path()).unwrap();
    let path = last_log(folder.path());
    let mut bytes = fs::read(&path).unwrap();
    let at = bytes.windows(7).position(|part| part == b"damaged").unwrap();
    bytes[at] ^= 1;
    fs::write(&path, bytes).unwrap();
    assert_eq!(disk.get(&object("b")), Some(Record::Session(1)));
    disk.check().unwrap();
    assert_eq!(disk.get(&object("damaged")), None);
    let error = disk.check().unwrap_err().to_string();
    assert!(error.contains("the object of key damaged"), "{error}");
    drop(disk);
    let disk = Disk::open(folder.path()).unwrap();
    assert!(disk.is_older, "the next start knows that something is missing");
}

#[test]
fn a_damaged_store_is_replaced_by_what_can_be_read() {
    let folder = tempfile::tempdir().unwrap();
    let mut disk = Disk::open(folder.path()).unwrap();
    for (key, value) in [("a", 75), ("damaged", 77), ("c", 76)] {
        disk.put(object(key), Record::Session(value), Durability::Durable);
        disk.commit().unwrap();
    }
    drop(disk);
    let path = last_log(folder.path());
    let mut bytes = fs::read(&path).unwrap();
    let at = bytes.windows(7).position(|part| part == b"damaged").unwrap();
    bytes[at] ^= 1;
    fs::write(&path, &bytes).unwrap();
    drop(Disk::open(folder.path()).unwrap());
    let mut disk = Disk::open(folder.path()).unwrap();
    assert!(disk.is_older, "the node has not dealt with it yet");
    assert_eq!(names(&disk), [object("a"), object("c")]);
    disk.put(object("b"), Record::Session(78), Durability::Durable);
    disk.commit().unwrap();
    drop(disk);
    let disk = Disk::open(folder.path()).unwrap();
    assert!(!disk.is_older);
    assert_eq!(disk.get(&object("b")), Some(Record::Session(78)));
    let kept = folder.path().join("store.damaged-1").join(path.file_name().unwrap());
    assert_eq!(fs::read(kept).unwrap(), bytes);
}

#[test]
fn a_damaged_store_without_room_for_a_copy_is_repaired_in_place() {
    let folder = tempfile::tempdir().unwrap();
    let open = || Disk::open_for_node(folder.path(), u64::MAX, None).unwrap();
    let mut disk = open();
    for key in ["a", "damaged", "c"] {
        disk.put(object(key), Record::Session(1), Durability::Durable);
        disk.commit().unwrap();
    }
    drop(disk);
    let path = last_log(folder.path());
    let mut bytes = fs::read(&path).unwrap();
    let at = bytes.windows(7).position(|part| part == b"damaged").unwrap();
    bytes[at] ^= 1;
    fs::write(&path, &bytes).unwrap();
    for _crash_before_the_first_commit in 0..3 {
        let disk = open();
        assert!(disk.is_older, "the node has not dealt with it yet");
        assert_eq!(names(&disk), [object("a"), object("c")]);
    }
    let mut disk = open();
    disk.put(object("b"), Record::Session(1), Durability::Durable);
    disk.commit().unwrap();
    drop(disk);
    assert!(!open().is_older && !folder.path().join("store.damaged-1").exists());
}

#[test]
fn other_users_cannot_enter_a_new_data_folder_or_an_old_store() {
    use std::os::unix::fs::PermissionsExt as _;
    let folder = tempfile::tempdir().unwrap();
    let (data, store) = (folder.path().join("a/data"), folder.path().join("a/data/store"));
    let mode = |path| fs::metadata(path).unwrap().mode() & 0o777;
    drop(Disk::open(&data).unwrap());
    assert_eq!([mode(&data), mode(&store)], [0o700; 2]);
    fs::set_permissions(&store, fs::Permissions::from_mode(0o755)).unwrap();
    drop(Disk::open(&data).unwrap());
    assert_eq!(mode(&store), 0o750);
}

/// Linux reports an `fsync` failure only once. Afterwards, reads return the lost pages from the
/// cache as if they were on disk.
#[test]
fn what_a_failed_sync_has_lost_is_written_again_at_the_next_start() {
    let folder = tempfile::tempdir().unwrap();
    let inode = || fs::metadata(last_log(folder.path())).unwrap().ino();
    for fails in [false, true] {
        let mut disk = Disk::open(folder.path()).unwrap();
        disk.put(object("a"), Record::Session(1), Durability::Durable);
        disk.commit().unwrap();
        if fails {
            disk.failed(Error::other("the sync has failed"));
        }
        drop(disk);
        let old = inode();
        let disk = Disk::open(folder.path()).unwrap();
        assert_eq!(disk.get(&object("a")), Some(Record::Session(1)));
        assert_eq!(inode() != old, fails, "whether it is another file");
        assert!(!folder.path().join(CLOSED).exists(), "a kill must leave no marker");
    }
}

#[test]
fn an_old_copy_of_the_store_is_older_than_what_was_answered() {
    let folder = tempfile::tempdir().unwrap();
    let write = |number| {
        let mut disk = Disk::open(folder.path()).unwrap();
        disk.put(object("a"), Record::Session(number), Durability::Durable);
        disk.commit().unwrap();
        disk.is_older
    };
    assert!(!write(1));
    let backup = fs::read(last_log(folder.path())).unwrap();
    assert!(!write(2));
    fs::write(last_log(folder.path()), backup).unwrap();
    assert!(write(3));
    assert!(!write(4), "a new generation has begun");
}

#[test]
fn a_folder_of_another_format_is_refused_and_not_touched() {
    let folder = tempfile::tempdir().unwrap();
    drop(Disk::open(folder.path()).unwrap());
    let names = || fs::read_dir(folder.path()).unwrap().count();
    for number in [0, 4, 99] {
        format::write(folder.path(), number).unwrap();
        let before = (fs::read(last_log(folder.path())).unwrap(), names());
        assert!(matches!(Disk::open(folder.path()), Err(DiskError::OtherVersion(_))));
        assert_eq!((fs::read(last_log(folder.path())).unwrap(), names()), before, "{number}");
    }
}

#[test]
fn a_commit_fails_after_the_folder_was_deleted() {
    let folder = tempfile::tempdir().unwrap();
    let mut disk = Disk::open(folder.path()).unwrap();
    disk.put(object("a"), Record::Session(1), Durability::Durable);
    disk.commit().unwrap();
    fs::remove_dir_all(folder.path()).unwrap();
    disk.put(object("a"), Record::Session(2), Durability::Durable);
    assert!(matches!(disk.commit(), Err(DiskError::Deleted(_))));
}

#[test]
fn a_second_process_cannot_open_the_folder() {
    let folder = tempfile::tempdir().unwrap();
    let disk = Disk::open(folder.path()).unwrap();
    assert!(matches!(Disk::open(folder.path()), Err(DiskError::InUse(_))));
    drop(disk);
    Disk::open(folder.path()).unwrap();
}
