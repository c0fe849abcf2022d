//! Runs the procedures for backups in `docs/disks.md` on real nodes.

use super::{KEYS, assert_whole, filled, import};
use crate::support::Cluster;
use std::fs;

#[test]
#[ignore = "`.ci/thorough procedures` runs it"]
fn resume_a_backup_without_one_node_and_restore_it() {
    let mut old = filled(3, false);
    let file = old.folder().join("backup");
    old.succeeds("backup backup");
    let bytes = fs::read(&file).unwrap();
    fs::write(&file, &bytes[..bytes.len() / 2]).unwrap();
    old.kill(2);
    old.succeeds("backup backup --resume");
    old.restart(2);
    for cluster in [&old, &Cluster::start(3, 3, 2, 2)] {
        cluster.succeeds(&format!("restore {}", file.display()));
        assert_whole(cluster, 0);
    }
}

#[test]
#[ignore = "`.ci/thorough procedures` runs it"]
fn move_to_a_new_cluster() {
    let (old, new) = (Cluster::start(3, 3, 2, 2), Cluster::start(4, 2, 1, 2));
    let copy = |name: &str| {
        old.succeeds(&format!("export {name}"));
        new.succeeds(&format!("import {}", old.folder().join(name).display()));
    };
    import(&old, 0..20);
    old.succeeds("put gone v");
    copy("first");
    import(&old, 20..30);
    old.succeeds("delete gone --replace");
    import(&new, 30..KEYS.end);
    copy("second");
    assert_whole(&new, 0);
    assert!(new.values(0, "gone").is_empty());
}
