//! Measures how much memory this process uses, and how much more it can get. On Linux it reads
//! `/proc` and `/sys`, and respects the limits of nested control groups (cgroups). On macOS it uses
//! the `sysinfo` crate. On other systems, all functions return `None`.

use std::fs::read_to_string;
use std::path::{Path, PathBuf};

/// Returns the resident memory of this process, in bytes.
#[cfg(target_os = "macos")]
pub fn taken() -> Option<u64> {
    let (mut system, me) = (sysinfo::System::new(), sysinfo::get_current_pid().ok()?);
    let memory = sysinfo::ProcessRefreshKind::nothing().with_memory();
    system.refresh_processes_specifics(sysinfo::ProcessesToUpdate::Some(&[me]), false, memory);
    Some(system.process(me)?.memory())
}

/// Returns the resident memory of this process, in bytes.
#[cfg(not(target_os = "macos"))]
pub fn taken() -> Option<u64> {
    kibibytes(&read_to_string("/proc/self/status").ok()?, "VmRSS:")
}

/// Returns how many bytes this process can allocate before the system swaps or kills it. That is
/// the machine's available memory, or less if one of the process's control groups (cgroups) has
/// less left. `root` is the folder that contains `proc` and `sys`. It is `/`, except in tests.
pub fn available(root: &Path) -> Option<u64> {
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

/// Returns how many bytes this process can allocate before it reaches its own limits on address
/// space and on data (`ulimit -v` and `ulimit -d`). Returns `None` if it has neither limit, or the
/// system does not report them. [`available`] explains `root`.
pub fn left_in_process(root: &Path) -> Option<u64> {
    let limits = read_to_string(root.join("proc/self/limits")).ok()?;
    let limit = |name: &str| -> Option<u64> {
        let line = limits.lines().find_map(|line| line.strip_prefix(name))?;
        line.split_whitespace().next()?.parse().ok()
    };
    let (address_space, data) = (limit("Max address space"), limit("Max data size"));
    address_space.or(data)?;
    let status = read_to_string(root.join("proc/self/status")).ok()?;
    let size = |name: &str| kibibytes(&status, name).unwrap_or(0);
    // An allocator reserves large areas long before it fills them, so count only the pages in use.
    let used = size("RssAnon:") + size("VmSwap:");
    let code_and_stacks = size("VmSize:").saturating_sub(size("VmData:"));
    let for_data = address_space.map(|limit| limit.saturating_sub(code_and_stacks));
    for_data.into_iter().chain(data).min().map(|limit| limit.saturating_sub(used))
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
    let statistic = |names: [&str; 2]| names.iter().find_map(|name| value(&statistics, name));
    let cache = statistic(["total_inactive_file", "inactive_file"]).unwrap_or(0)
        + statistic(["total_active_file", "active_file"]).unwrap_or(0);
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
