//! Measures how much memory this process uses, and how much is available. On Linux it reads `/proc`
//! and `/sys`, and respects the limits of nested control groups (cgroups). On macOS it uses the
//! `sysinfo` crate. On other systems, searches have no default memory limit.

use crate::ProcessMemory;
use std::fs::read_to_string;
use std::path::{Path, PathBuf};
use std::sync::OnceLock;

/// The default memory limit is this many quarters of the available memory. The rest is reserve: for
/// other processes, and for the states that a search is still processing when it hits the limit.
const DEFAULT_QUARTERS: u64 = 3;

impl ProcessMemory {
    /// Returns the default limit: three quarters of the memory that was available at the first
    /// call. Returns `None` if the system does not report its memory.
    pub fn by_default() -> Option<ProcessMemory> {
        static DEFAULT: OnceLock<Option<ProcessMemory>> = OnceLock::new();
        *DEFAULT.get_or_init(|| ProcessMemory::of_machine(Path::new("/")))
    }

    /// Returns a limit of three quarters of the memory that is available now. `root` is the folder
    /// that contains `proc` and `sys`. It is `/`, except in tests.
    #[doc(hidden)]
    pub fn of_machine(root: &Path) -> Option<ProcessMemory> {
        Some(ProcessMemory::limited_to(available(root)? / 4 * DEFAULT_QUARTERS))
    }

    /// A limit of `limit_bytes` for a process that runs one search at a time.
    pub fn limited_to(limit_bytes: u64) -> ProcessMemory {
        ProcessMemory { limit_bytes, taken, explorations: 1 }
    }
}

#[cfg(target_os = "macos")]
fn taken() -> Option<u64> {
    let (mut system, me) = (sysinfo::System::new(), sysinfo::get_current_pid().ok()?);
    let memory = sysinfo::ProcessRefreshKind::nothing().with_memory();
    system.refresh_processes_specifics(sysinfo::ProcessesToUpdate::Some(&[me]), false, memory);
    Some(system.process(me)?.memory())
}

#[cfg(not(target_os = "macos"))]
fn taken() -> Option<u64> {
    kibibytes(&read_to_string("/proc/self/status").ok()?, "VmRSS:")
}

/// Returns how many bytes this process can allocate before the system swaps or kills it. That is
/// the machine's available memory, or less if one of the process's control groups (cgroups) has
/// less left.
fn available(root: &Path) -> Option<u64> {
    #[cfg(target_os = "macos")]
    if root == Path::new("/") {
        let mut system = sysinfo::System::new();
        system.refresh_memory();
        // Count at least half of the total memory as available. macOS reports little free memory,
        // but compresses idle pages when a process needs more.
        return Some(system.available_memory().max(system.total_memory() / 2)).filter(|it| *it > 0);
    }
    let machine = kibibytes(&read_to_string(root.join("proc/meminfo")).ok()?, "MemAvailable:")?;
    let groups = read_to_string(root.join("proc/self/cgroup")).unwrap_or_default();
    let groups = groups.lines().flat_map(|line| folders(root, line));
    Some(groups.filter_map(|group| left_in(&group)).fold(machine, u64::min))
}

/// Returns the folders of a control group (cgroup) and of all its ancestors. `line` is `0::/a/b`
/// for cgroup v2 and `4:memory:/a/b` for v1. The result is empty if `line` is not about the memory
/// controller. In a container, some folders may be missing; a missing folder sets no limit.
fn folders(root: &Path, line: &str) -> Vec<PathBuf> {
    let mut parts = line.splitn(3, ':').skip(1);
    let (Some(controllers), Some(path)) = (parts.next(), parts.next()) else { return Vec::new() };
    let hierarchy = match controllers {
        "" => root.join("sys/fs/cgroup"),
        _ if controllers.split(',').any(|one| one == "memory") => root.join("sys/fs/cgroup/memory"),
        _ => return Vec::new(),
    };
    let around = Path::new(path.trim_start_matches('/')).ancestors();
    around.map(|path| hierarchy.join(path)).collect()
}

fn left_in(group: &Path) -> Option<u64> {
    let number = |names: [&str; 2]| {
        let text = names.iter().find_map(|name| read_to_string(group.join(name)).ok())?;
        text.trim().parse::<u64>().ok()
    };
    let limit = number(["memory.max", "memory.limit_in_bytes"])?;
    let usage = number(["memory.current", "memory.usage_in_bytes"])?;
    let statistics = read_to_string(group.join("memory.stat")).unwrap_or_default();
    // The kernel frees cached files when memory is needed, so they count as available.
    let cache = ["total_inactive_file", "inactive_file"];
    let cache = cache.iter().find_map(|name| value(&statistics, name)).unwrap_or(0);
    Some(limit.saturating_sub(usage.saturating_sub(cache)))
}

fn kibibytes(text: &str, name: &str) -> Option<u64> {
    Some(value(text, name)? * 1024)
}

/// The number that follows `name` at the beginning of a line.
fn value(text: &str, name: &str) -> Option<u64> {
    let mut lines = text.lines().map(str::split_whitespace);
    lines.find_map(|mut words| (words.next()? == name).then(|| words.next()?.parse().ok())?)
}
