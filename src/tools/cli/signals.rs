//! Handles the signals that stop a command cleanly: Ctrl-C, SIGTERM and SIGHUP. SIGHUP stays
//! ignored under `nohup`. A second Ctrl-C or SIGTERM ends the process at once.

use anyhow::{Context as _, Result};
use signal_hook::consts::{SIGHUP, SIGINT, SIGTERM};
use signal_hook::iterator::Signals;
use std::sync::mpsc;
use std::thread;
use std::time::{Duration, Instant};

/// A second signal within this time counts as a copy of the first, and does not force an exit. The
/// `timeout` command sends its signal twice: to the process, and then to the process group.
const SAME_SIGNAL: Duration = Duration::from_millis(100);

/// Calls `stop` on a background thread when SIGINT, SIGTERM or SIGHUP arrives. SIGHUP is
/// handled only if the process is known not to ignore it.
pub(super) fn on_stop(stop: impl FnOnce() + Send + 'static) -> Result<()> {
    // `nohup` makes the process ignore SIGHUP. Install no handler then, because a handler would
    // cancel that effect, also for child processes.
    let hangup = (is_ignored(SIGHUP) == Some(false)).then_some(SIGHUP);
    let signals = Signals::new([SIGINT, SIGTERM].into_iter().chain(hangup));
    let mut signals = signals.context("cannot listen for Ctrl-C")?;
    // Run `stop` on its own thread, because it may block. The thread that receives signals must
    // stay free to handle a second Ctrl-C.
    let (sender, receiver) = mpsc::channel();
    thread::Builder::new().spawn(move || receiver.recv().map(|()| stop()))?;
    thread::Builder::new().spawn(move || {
        let mut first = None;
        for signal in signals.forever() {
            let _ = sender.send(());
            if signal != SIGHUP && first.get_or_insert_with(Instant::now).elapsed() > SAME_SIGNAL {
                // Exit explicitly, with the code that shells report for this signal. Raising the
                // signal again would not work in a container, because the kernel does not apply a
                // signal's default action to process 1.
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
