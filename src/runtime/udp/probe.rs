//! Asks a node for its metrics from another thread. The event loop answers, so an answer also
//! proves that the loop is running.

use super::recording::RecordedDisk;
use dynamo_server::Server;
use dynamo_server::metrics::Metrics;
use mio::Waker;
use std::sync::{Arc, Condvar, Mutex, PoisonError};
use std::time::Duration;

/// Asks a [`UdpServer`](super::UdpServer) for its metrics.
#[derive(Clone)]
pub struct Probe {
    shared: Arc<(Mutex<Question>, Condvar)>,
    waker: Arc<Waker>,
}

#[derive(Default)]
struct Question {
    is_open: bool,
    answer: Option<Metrics>,
}

impl Probe {
    pub(super) fn new(waker: Arc<Waker>) -> Probe {
        Probe { shared: Arc::default(), waker }
    }

    /// Returns the metrics; `None` if the node finishes no event-loop iteration within `timeout`.
    pub fn metrics(&self, timeout: Duration) -> Option<Metrics> {
        let mut question = self.shared.0.lock().ok()?;
        question.is_open = true;
        self.waker.wake().ok()?;
        let (question, _) =
            self.shared.1.wait_timeout_while(question, timeout, |it| it.is_open).ok()?;
        question.answer.clone().filter(|_| !question.is_open)
    }

    pub(super) fn answer(&self, server: &Server<RecordedDisk>) {
        let mut question = self.shared.0.lock().unwrap_or_else(PoisonError::into_inner);
        if question.is_open {
            let disk = server.node().store();
            let free_bytes = disk.free_mib().map(|mib| mib << 20);
            let metrics = server.metrics().with_disk(disk.log().usage(), free_bytes);
            *question = Question { is_open: false, answer: Some(metrics) };
            self.shared.1.notify_all();
        }
    }
}
