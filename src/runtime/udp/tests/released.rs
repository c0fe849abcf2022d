//! Tests that a data folder in the first released format can still be opened.
//!
//! The folder comes from a cluster of three nodes with N=2, and was written by commit bbd0593. The
//! cluster had 20 keys, of which two had a sibling and two were deleted. The folder also holds
//! hints for a killed node, and a staged layout change.

use dynamo_protocol::ids::{Key, NodeId};
use dynamo_protocol::membership::Step;
use dynamo_protocol::store::{Record, RecordKey, records};
use dynamo_udp::disk::Disk;
use std::fs;
use std::path::Path;
use tempfile::TempDir;

fn copy(from: &Path, to: &Path) {
    fs::create_dir_all(to).unwrap();
    for entry in fs::read_dir(from).unwrap() {
        let (path, to) = (entry.as_ref().unwrap().path(), to.join(entry.unwrap().file_name()));
        if path.is_dir() {
            copy(&path, &to);
        } else {
            fs::copy(path, to).unwrap();
        }
    }
}

/// The values that a key must have, in order.
fn expected(key: &Key) -> Vec<String> {
    let number = str::from_utf8(&key.0).unwrap().strip_prefix("key-").unwrap();
    let value = format!("value-{number}");
    match number {
        "0" | "1" => vec!["a sibling".into(), value],
        "2" | "3" => Vec::new(),
        _ => vec![value],
    }
}

/// Copies the data folder of the first release into a temporary folder.
fn released() -> TempDir {
    let folder = tempfile::tempdir().unwrap();
    copy(
        &Path::new(env!("CARGO_MANIFEST_DIR")).join("../../src/runtime/udp/tests/data/format-1"),
        folder.path(),
    );
    folder
}

#[test]
fn the_first_released_format_opens_whole() {
    opens_whole(released().path());
}

#[test]
fn an_interrupted_migration_goes_on() {
    let migrated = released();
    drop(Disk::open(migrated.path()).unwrap());
    let log = migrated.path().join("store");
    let rename = |folder: &Path, from: &str, to: &str| {
        fs::rename(folder.join(from), folder.join(to)).unwrap();
    };

    let while_it_copies = released();
    let part = while_it_copies.path().join("store.part");
    copy(&log, &part);
    let file = fs::read_dir(&part).unwrap().next().unwrap().unwrap().path();
    let bytes = fs::read(&file).unwrap();
    fs::write(file, &bytes[..bytes.len() / 3]).unwrap();
    opens_whole(while_it_copies.path());

    let copied = released();
    copy(&log, &copied.path().join("store.whole"));
    opens_whole(copied.path());

    let between_two_names = released();
    copy(&log, &between_two_names.path().join("store.whole"));
    rename(between_two_names.path(), "store", "store.old");
    opens_whole(between_two_names.path());

    let before_the_old_one_is_removed = released();
    rename(before_the_old_one_is_removed.path(), "store", "store.old");
    copy(&log, &before_the_old_one_is_removed.path().join("store"));
    opens_whole(before_the_old_one_is_removed.path());
    assert!(!before_the_old_one_is_removed.path().join("store.old").exists());
}

fn opens_whole(folder: &Path) {
    let disk = Disk::open(folder).unwrap();
    let (mut objects, mut hints, mut others) = (0, 0, Vec::new());
    for (name, record) in records(&disk) {
        match (name, record) {
            (RecordKey::Object(key), Record::Object(object)) => {
                let values = object.siblings().filter_map(|written| written.value.as_ref());
                let mut values: Vec<String> = values.map(ToString::to_string).collect();
                values.sort();
                assert_eq!(values, expected(&key), "{key}");
                objects += 1;
            }
            (RecordKey::Hint { home, key }, Record::Object(object)) => {
                assert_eq!((home, object.siblings().count()), (NodeId(2), 1), "{key}");
                hints += 1;
            }
            (_, Record::Staged(steps)) => {
                assert_eq!(steps, [Step::Weight { node: NodeId(1), weight: 2 }]);
            }
            (name, _) => others.push(name),
        }
    }
    disk.check().unwrap();
    assert_eq!((objects, hints), (13, 3));
    let has = |is_it: fn(&RecordKey) -> bool| others.iter().any(is_it);
    assert!(has(|name| matches!(name, RecordKey::Identity)));
    assert!(has(|name| matches!(name, RecordKey::Session(_))));
    assert!(has(|name| matches!(name, RecordKey::Counter(_))));
    assert!(!has(|name| matches!(name, RecordKey::Tree { .. })), "a node builds them anew");
    assert!(has(|name| matches!(name, RecordKey::Founding)));
}
