//! A parallel map. Its result does not depend on the number of threads.

use std::num::NonZero;
use std::sync::{Mutex, PoisonError};
use std::thread;

/// The number of threads for a parallel map. If it is 1, the calling thread does all the work, and
/// no thread is started.
#[doc(hidden)]
#[derive(Clone, Copy, Debug)]
pub struct Threads(usize);

impl Threads {
    pub fn new(threads: Option<NonZero<usize>>) -> Threads {
        let cores = || thread::available_parallelism().unwrap_or(NonZero::<usize>::MIN);
        Threads(threads.unwrap_or_else(cores).get())
    }

    pub fn size(self) -> usize {
        self.0
    }

    /// Applies `work` to every piece. The results are in the order of the pieces.
    pub fn share<T: Send, R: Send>(self, pieces: Vec<T>, work: impl Fn(T) -> R + Sync) -> Vec<R> {
        let threads = self.0.min(pieces.len());
        if threads <= 1 {
            return pieces.into_iter().map(work).collect();
        }
        let left = Mutex::new(pieces.into_iter().enumerate());
        let take = || left.lock().unwrap_or_else(PoisonError::into_inner).next();
        let work = || {
            let taken = std::iter::from_fn(take);
            taken.map(|(place, piece)| (place, work(piece))).collect::<Vec<_>>()
        };
        let mut done = thread::scope(|scope| {
            let others: Vec<_> = (1..threads).map(|_| scope.spawn(work)).collect();
            let mut done = work();
            for other in others {
                match other.join() {
                    Ok(more) => done.extend(more),
                    Err(panic) => std::panic::resume_unwind(panic),
                }
            }
            done
        });
        done.sort_unstable_by_key(|(place, _)| *place);
        done.into_iter().map(|(_, result)| result).collect()
    }
}
