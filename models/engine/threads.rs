//! A parallel map. Its result does not depend on the number of threads.

use std::num::NonZero;
use std::sync::{Mutex, PoisonError};
use std::thread;

/// The number of threads for a parallel map. If it is 1, the calling thread does all the work, and
/// no thread is started.
#[derive(Clone, Copy, Debug)]
pub struct Threads(usize);

impl Threads {
    /// Uses this many threads, or one for each core if `threads` is `None`.
    pub fn new(threads: Option<NonZero<usize>>) -> Threads {
        let cores = || thread::available_parallelism().unwrap_or(NonZero::<usize>::MIN);
        Threads(threads.unwrap_or_else(cores).get())
    }

    /// The number of threads.
    pub fn size(self) -> usize {
        self.0
    }

    /// Applies `work` to every piece. The results are in the order of the pieces.
    pub fn share<T: Send, R: Send>(self, pieces: Vec<T>, work: impl Fn(T) -> R + Sync) -> Vec<R> {
        let threads = self.0.min(pieces.len());
        let mut results = Vec::from_iter(pieces.iter().map(|_| None));
        let left = Mutex::new(pieces.into_iter().zip(&mut results));
        let take = || left.lock().unwrap_or_else(PoisonError::into_inner).next();
        run_on(threads, &|| {
            while let Some((piece, result)) = take() {
                *result = Some(work(piece));
            }
        });
        results.into_iter().flatten().collect()
    }
}

/// Runs `work` once on each of `threads` threads, including the calling one. This function is
/// deliberately not generic, so that the code that starts threads is compiled only once.
fn run_on(threads: usize, work: &(dyn Fn() + Sync)) {
    if threads <= 1 {
        return work();
    }
    thread::scope(|scope| {
        let others = Vec::from_iter((1..threads).map(|_| scope.spawn(work)));
        work();
        for other in others {
            other.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic));
        }
    });
}
