//! Spreads jobs over threads. The result does not depend on the number of threads.

use std::num::NonZeroUsize;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

/// Spreads jobs over threads. Each thread builds its own partial result, and `add` merges these
/// results. `work` runs one job and returns the amount of work done. `goes_on` receives the total
/// amount so far, and stops all threads by returning false. Returns the merged result, and whether
/// all jobs are done.
pub(crate) fn spread<J: Send, P: Send>(
    jobs: impl Iterator<Item = J> + Send,
    threads: NonZeroUsize,
    begin: impl Fn() -> P + Sync,
    work: impl Fn(&mut P, J) -> u64 + Sync,
    add: impl Fn(&mut P, P) + Sync,
    goes_on: &(dyn Fn(u64) -> bool + Sync),
) -> (P, bool) {
    let most = jobs.size_hint().1.unwrap_or(usize::MAX);
    let (jobs, done, stopped) = (Mutex::new(jobs), AtomicU64::new(0), AtomicBool::new(false));
    let whole = Mutex::new(begin());
    let next = || jobs.lock().expect("no thread panics with it").next();
    let run = || {
        let mut part = begin();
        while !stopped.load(Ordering::Relaxed)
            && let Some(job) = next()
        {
            let more = work(&mut part, job);
            if !goes_on(done.fetch_add(more, Ordering::Relaxed) + more) {
                stopped.store(true, Ordering::Relaxed);
            }
        }
        add(&mut whole.lock().expect("no thread panics with it"), part);
    };
    std::thread::scope(|scope| {
        (1..threads.get().min(most)).for_each(|_| _ = scope.spawn(run));
        run();
    });
    (whole.into_inner().expect("no thread panics with it"), !stopped.into_inner())
}
