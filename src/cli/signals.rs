//! Handles the signals that stop a command cleanly: Ctrl-C, SIGTERM and SIGHUP. SIGHUP stays
//! ignored under `nohup`. A second Ctrl-C or SIGTERM ends the process at once.

use anyhow::{Context as _, Result};
use signal_hook::consts::{SIGHUP, SIGINT, SIGTERM};
use signal_hook::iterator::Signals;
use std::sync::mpsc;
use std::thread;
use std::time::{Duration, Instant};

/// Signals within this time count as one: `timeout` signals the process, and then its group.
const SAME_SIGNAL: Duration = Duration::from_millis(100);

/// Calls `stop` on a background thread when SIGINT, SIGTERM or SIGHUP arrives. SIGHUP is
/// handled only if the process is known not to ignore it.
pub(super) fn on_stop(stop: impl FnOnce() + Send + 'static) -> Result<()> {
    // `nohup` makes the process ignore SIGHUP. Install no handler then, because a handler would
    // cancel that effect, also for child processes.
    let hangup = (is_ignored(SIGHUP) == Some(false)).then_some(SIGHUP);
    let signals = Signals::new([SIGINT, SIGTERM].into_iter().chain(hangup));
    let mut signals = signals.context("cannot listen for Ctrl-C")?;
    // `stop` may block, so it has a thread of its own.
    let (sender, receiver) = mpsc::channel();
    thread::Builder::new().spawn(move || receiver.recv().map(|()| stop()))?;
    thread::Builder::new().spawn(move || {
        let mut first = None;
        for signal in signals.forever() {
            let _ = sender.send(());
            if signal != SIGHUP && first.get_or_insert_with(Instant::now).elapsed() > SAME_SIGNAL {
                // The signal's default action would not end process 1 of a container.
                signal_hook::low_level::exit(128 + signal);
            }
        }
    })?;
    Ok(())
}

/// Whether this process ignores `signal`; `None` on a system without Linux's `/proc`.
fn is_ignored(signal: i32) -> Option<bool> {
    let status = std::fs::read_to_string("/proc/self/status").ok()?;
    let mask = status.lines().find_map(|line| line.strip_prefix("SigIgn:"))?;
    Some(u128::from_str_radix(mask.trim(), 16).ok()? >> (signal - 1) & 1 == 1)
}
