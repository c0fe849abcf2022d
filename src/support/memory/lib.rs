//! Measures how much memory this process uses, and how much more it can get. On Linux it reads
//! `/proc` and `/sys`, and respects the limits of nested control groups (cgroups). On macOS it uses
//! the `sysinfo` crate. On other systems, all functions return `None`.

use std::fs::read_to_string;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, OnceLock, PoisonError};
use std::time::{Duration, Instant};

/// [`taken`] reuses a measurement for this long. The model checker calls it every few states, and
/// one measurement takes as long as exploring several states.
const FRESH_FOR: Duration = Duration::from_millis(5);

static LATEST: Latest = Latest(Mutex::new(None));

/// The time and the result of the latest measurement.
struct Latest(Mutex<Option<(Instant, u64)>>);

impl Latest {
    /// Returns the latest result if it is still fresh at `now`, and calls `measure` otherwise.
    fn or_measured(&self, now: Instant, measure: impl FnOnce() -> Option<u64>) -> Option<u64> {
        let mut latest = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if latest.is_none_or(|(then, _)| now >= then + FRESH_FOR) {
            *latest = measure().map(|bytes| (now, bytes));
        }
        latest.map(|(_, bytes)| bytes)
    }

    fn forget(&self) {
        *self.0.lock().unwrap_or_else(PoisonError::into_inner) = None;
    }
}

/// Returns the resident memory of this process in bytes, as measured within the last few
/// milliseconds and after the last [`release`].
pub fn taken() -> Option<u64> {
    // A browser offers neither the memory usage nor the clock that `Instant` needs.
    if cfg!(target_family = "wasm") {
        return None;
    }
    LATEST.or_measured(Instant::now(), resident)
}

/// Returns the resident memory of this process, in bytes.
#[cfg(target_os = "macos")]
fn resident() -> Option<u64> {
    let (mut system, me) = (sysinfo::System::new(), sysinfo::get_current_pid().ok()?);
    let memory = sysinfo::ProcessRefreshKind::nothing().with_memory();
    system.refresh_processes_specifics(sysinfo::ProcessesToUpdate::Some(&[me]), false, memory);
    Some(system.process(me)?.memory())
}

#[cfg(not(target_os = "macos"))]
fn resident() -> Option<u64> {
    kibibytes(&read_to_string("/proc/self/status").ok()?, "VmRSS:")
}

/// The memory of this process.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Memory {
    /// The bytes that the process has allocated and written to, without its code.
    pub used: u64,
    /// The bytes that the process can still allocate. This is the least of what the machine, the
    /// process's control groups, and its own limits (`ulimit -v` and `ulimit -d`) have left.
    pub left: u64,
}

impl Memory {
    /// Measures the memory. `root` contains `proc` and `sys`. It is `/`, except in tests.
    pub fn of_process(root: &Path) -> Option<Memory> {
        let status = read_to_string(root.join("proc/self/status")).unwrap_or_default();
        let size = |name: &str| kibibytes(&status, name).unwrap_or(0);
        let used = if cfg!(target_os = "macos") {
            resident()?
        } else {
            size("RssAnon:") + size("VmSwap:")
        };
        let code_and_stacks = size("VmSize:").saturating_sub(size("VmData:"));
        let [address_space, data] = own_limits(root);
        let for_data = address_space.map(|limit| limit.saturating_sub(code_and_stacks));
        let in_process = for_data.into_iter().chain(data).min();
        let in_process = in_process.map(|limit| usable(limit).saturating_sub(used));
        Some(Memory { used, left: in_process.into_iter().chain(in_system(root)).min()? })
    }
}

/// Under a `ulimit`, the allocator reserves memory from the system in *areas* of this size.
pub const AREA_BYTES: u64 = 32 << 20;

/// Returns how many bytes the process can fill under a `ulimit` of `limit` bytes. Normally that is
/// `limit` minus two areas, because the allocator needs room for two areas to align a new one.
/// Without that room it maps single pages, wastes memory, and the process soon aborts. `at_first`
/// is the result for a small `limit`: the two areas that the allocator reserves at the start, but
/// at most `limit` minus one area.
fn usable(limit: u64) -> u64 {
    let at_first = limit.saturating_sub(AREA_BYTES).min(2 * AREA_BYTES);
    limit.saturating_sub(2 * AREA_BYTES).max(at_first)
}

/// Whether this process runs under `ulimit -v` or `ulimit -d`.
pub fn has_own_limit() -> bool {
    own_limits(Path::new("/")) != [None; 2]
}

/// The function that [`release`] calls. The program sets it, because it chooses the allocator.
pub static RELEASE: OnceLock<fn()> = OnceLock::new();

/// Makes the allocator return freed memory to the system, which counts it as used until then.
pub fn release() {
    if let Some(release) = RELEASE.get() {
        release();
    }
    LATEST.forget();
}

/// Returns how many bytes this process can allocate before the system swaps, throttles or kills it.
fn in_system(root: &Path) -> Option<u64> {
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

/// Returns the limits `ulimit -v` (address space) and `ulimit -d` (data), in bytes.
fn own_limits(root: &Path) -> [Option<u64>; 2] {
    let limits = read_to_string(root.join("proc/self/limits")).unwrap_or_default();
    ["Max address space", "Max data size"].map(|name| {
        let line = limits.lines().find_map(|line| line.strip_prefix(name))?;
        line.split_whitespace().next()?.parse().ok()
    })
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
    let number = |name: &str| read_to_string(group.join(name)).ok()?.trim().parse::<u64>().ok();
    // `memory.high` is a limit too: above it, the kernel throttles a process without swap forever.
    let limits = ["memory.max", "memory.high", "memory.limit_in_bytes"];
    let limit = limits.into_iter().filter_map(number).min()?;
    let usage = number("memory.current").or_else(|| number("memory.usage_in_bytes"))?;
    let statistics = read_to_string(group.join("memory.stat")).unwrap_or_default();
    // The kernel frees cached files, names and inodes when memory is needed.
    let statistic = |names: &[&str]| names.iter().find_map(|name| value(&statistics, name));
    let reclaimable = statistic(&["total_inactive_file", "inactive_file"]).unwrap_or(0)
        + statistic(&["total_active_file", "active_file"]).unwrap_or(0)
        + statistic(&["slab_reclaimable"]).unwrap_or(0);
    Some(limit.saturating_sub(usage.saturating_sub(reclaimable)))
}

fn kibibytes(text: &str, name: &str) -> Option<u64> {
    Some(value(text, name)? * 1024)
}

/// The number that follows `name` at the beginning of a line.
fn value(text: &str, name: &str) -> Option<u64> {
    for line in text.lines() {
        if let Some(rest) = line.strip_prefix(name)
            && rest.starts_with(char::is_whitespace)
        {
            return rest.split_whitespace().next()?.parse().ok();
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::{FRESH_FOR, Instant, Latest, Mutex};

    #[test]
    fn a_measurement_is_reused_until_it_is_old_or_forgotten() {
        let (latest, began) = (Latest(Mutex::new(None)), Instant::now());
        assert_eq!(latest.or_measured(began, || Some(1)), Some(1));
        assert_eq!(latest.or_measured(began + FRESH_FOR / 2, || Some(2)), Some(1));
        assert_eq!(latest.or_measured(began + FRESH_FOR, || Some(3)), Some(3));
        latest.forget();
        assert_eq!(latest.or_measured(began + FRESH_FOR, || Some(4)), Some(4));
    }
}
