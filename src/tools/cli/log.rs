//! The standard error of a server. One thread writes it, so that serving never waits for a paused
//! terminal or a full pipe. If the queue to that thread is full, lines are dropped and counted.

use std::io::{self, Write};
use std::sync::OnceLock;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::{self, Receiver, SyncSender};
use std::time::{Duration, Instant};

const MAX_LINES: usize = 4096;
/// How long a process that exits waits for its last lines.
const PATIENCE: Duration = Duration::from_secs(1);
const LOOK_EVERY: Duration = Duration::from_millis(1);

static QUEUE: OnceLock<SyncSender<Vec<u8>>> = OnceLock::new();
static UNWRITTEN: AtomicU64 = AtomicU64::new(0);
static DROPPED: AtomicU64 = AtomicU64::new(0);

/// Starts the thread that writes standard error. The log, messages to the user and panics then go
/// through its queue. `DYNAMO_LOG=debug` makes the log more detailed.
pub(crate) fn start(json: bool) {
    let (sender, lines) = mpsc::sync_channel(MAX_LINES);
    std::thread::spawn(move || write_all(&lines));
    QUEUE.get_or_init(|| sender);
    let level = std::env::var("DYNAMO_LOG").ok().and_then(|level| level.parse().ok());
    let log = tracing_subscriber::fmt()
        .with_max_level(level.unwrap_or(tracing_subscriber::filter::LevelFilter::INFO))
        .with_writer(|| StandardError)
        .with_ansi(false)
        .with_target(false);
    if json {
        log.json().flatten_event(true).init()
    } else {
        log.init()
    }
    std::panic::set_hook(Box::new(|panic| {
        crate::tell(panic);
        finish();
    }));
}

fn write_all(lines: &Receiver<Vec<u8>>) {
    for line in lines {
        // Ignore an error: a server must keep running if standard error is closed.
        let _ = io::stderr().write_all(&line);
        if UNWRITTEN.load(Ordering::SeqCst) == 1 {
            match DROPPED.swap(0, Ordering::SeqCst) {
                0 => {}
                count => {
                    tracing::warn!("{count} lines of the log were dropped, as nobody read them")
                }
            }
        }
        UNWRITTEN.fetch_sub(1, Ordering::SeqCst);
    }
}

/// Waits briefly until the queue is empty. Call this before the process exits.
pub(crate) fn finish() {
    let began = Instant::now();
    while UNWRITTEN.load(Ordering::SeqCst) > 0 && began.elapsed() < PATIENCE {
        std::thread::sleep(LOOK_EVERY);
    }
}

/// Standard error, through the queue if [`start`] was called. Each write must be whole lines.
pub(crate) struct StandardError;

impl Write for StandardError {
    fn write(&mut self, lines: &[u8]) -> io::Result<usize> {
        let Some(queue) = QUEUE.get() else { return io::stderr().write(lines) };
        UNWRITTEN.fetch_add(1, Ordering::SeqCst);
        if queue.try_send(lines.to_vec()).is_err() {
            DROPPED.fetch_add(1, Ordering::SeqCst);
            UNWRITTEN.fetch_sub(1, Ordering::SeqCst);
        }
        Ok(lines.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
