//! Tests the default memory limit, on machines and in containers.

use dynamo_models::search::ProcessMemory;
use std::fs::{create_dir_all, write};

const MIB: u64 = 1 << 20;

/// Returns the default memory limit on a simulated machine with 8 GiB available. The process is in
/// the control group `group`, and `files` are additional system files.
fn machine(group: &str, files: &[(&str, String)]) -> Option<u64> {
    let root = tempfile::tempdir().expect("a folder");
    let meminfo = format!("MemTotal: 99 kB\nMemAvailable:    {} kB\n", 8 * MIB);
    let known = [("proc/meminfo", meminfo), ("proc/self/cgroup", format!("{group}\n"))];
    for (path, text) in known.iter().chain(files) {
        let path = root.path().join(path);
        create_dir_all(path.parent().expect("a folder")).expect("a folder");
        write(path, text).expect("a file");
    }
    Some(ProcessMemory::of_machine(root.path())?.limit_bytes)
}

#[test]
fn the_tightest_group_says_what_is_available() {
    let bytes = |mebibytes: u64| format!("{}\n", mebibytes * MIB);
    let group = |folder: &str, limit: String, usage: u64| {
        [
            (format!("{folder}/memory.max"), limit),
            (format!("{folder}/memory.current"), bytes(usage)),
        ]
    };
    assert_eq!(machine("0::/", &[]), Some(8192 * MIB * 3 / 4), "no limit");
    let [a, b] = group("sys/fs/cgroup/a", bytes(1000), 400);
    let [c, d] = group("sys/fs/cgroup/a/b", "max\n".into(), 300);
    let files = [
        a,
        b,
        c,
        d,
        ("sys/fs/cgroup/a/memory.stat".into(), format!("anon 7\ninactive_file {}", 100 * MIB)),
    ];
    let files: Vec<_> = files.iter().map(|(path, text)| (path.as_str(), text.clone())).collect();
    assert_eq!(
        machine("0::/a/b", &files),
        Some(700 * MIB * 3 / 4),
        "a group around it, and its cache"
    );
    let files = [
        ("sys/fs/cgroup/memory.max", bytes(900)),
        ("sys/fs/cgroup/memory.high", bytes(500)),
        ("sys/fs/cgroup/memory.current", bytes(400)),
        ("sys/fs/cgroup/memory.stat", format!("slab_reclaimable {}", 300 * MIB)),
    ];
    assert_eq!(machine("0::/", &files), Some(400 * MIB * 3 / 4), "memory.high, and slab");
    let limits = [("proc/self/limits", format!("Max data size {} unlimited bytes", 164 * MIB))];
    assert_eq!(machine("0::/", &limits), Some(100 * MIB * 3 / 4), "ulimit -d");
    let files = [
        ("sys/fs/cgroup/memory/memory.limit_in_bytes", bytes(512)),
        ("sys/fs/cgroup/memory/memory.usage_in_bytes", bytes(12)),
    ];
    let group = "4:cpu,memory:/docker/of-another-machine";
    assert_eq!(machine(group, &files), Some(500 * MIB * 3 / 4), "version 1, in a container");
    assert_eq!(machine("4:cpu:/", &files), Some(8192 * MIB * 3 / 4), "none of memory");
}

#[test]
#[cfg(target_os = "linux")]
fn this_process_takes_memory_and_more_is_available() {
    let memory = ProcessMemory::by_default().unwrap();
    assert!((memory.taken)().is_some_and(|bytes| bytes > MIB));
    assert!(memory.limit_bytes > MIB);
}
