//! Stops a node from another thread. The node first answers the requests that it has accepted.

use mio::Waker;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

/// Stops a [`UdpServer`](super::UdpServer) from another thread.
#[derive(Clone)]
pub struct Stopper {
    pub(super) stopped: Arc<AtomicBool>,
    pub(super) waker: Arc<Waker>,
}

impl Stopper {
    /// Stops the event loop after its current iteration.
    pub fn stop(&self) {
        self.stopped.store(true, Ordering::SeqCst);
        // Ignore a failure. The event loop then sees the stop request at its next datagram or
        // timer.
        let _ = self.waker.wake();
    }

    pub(super) fn is_stopped(&self) -> bool {
        self.stopped.load(Ordering::SeqCst)
    }
}
