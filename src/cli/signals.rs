//! Handles the signals that stop a command cleanly: Ctrl-C, SIGTERM and SIGHUP. SIGHUP stays
//! ignored under `nohup`.

use anyhow::{Context as _, Result};
use signal_hook::consts::{SIGHUP, SIGINT, SIGTERM};
use signal_hook::iterator::Signals;

/// Calls `stop` on a background thread whenever SIGINT, SIGTERM or SIGHUP arrives. SIGHUP is
/// handled only if the process is known not to ignore it.
pub(super) fn on_stop(mut stop: impl FnMut() + Send + 'static) -> Result<()> {
    // `nohup` makes the process ignore SIGHUP. Install no handler then, because a handler would
    // cancel that effect, also for child processes.
    let hangup = (is_ignored(SIGHUP) == Some(false)).then_some(SIGHUP);
    let signals = Signals::new([SIGINT, SIGTERM].into_iter().chain(hangup));
    let mut signals = signals.context("cannot listen for Ctrl-C")?;
    std::thread::Builder::new().spawn(move || signals.forever().for_each(|_| stop()))?;
    Ok(())
}

/// Whether this process ignores `signal`; `None` on a system without Linux's `/proc`.
fn is_ignored(signal: i32) -> Option<bool> {
    let status = std::fs::read_to_string("/proc/self/status").ok()?;
    let mask = status.lines().find_map(|line| line.strip_prefix("SigIgn:"))?;
    Some(u128::from_str_radix(mask.trim(), 16).ok()? >> (signal - 1) & 1 == 1)
}
