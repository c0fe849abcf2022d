//! Helpers for all benches. `cargo test --benches` runs each bench in its shortest form, so that it
//! keeps working.

use std::hint::black_box;
use std::time::Instant;

/// Whether the bench should run in its short form, because `cargo test` started it and not
/// `cargo bench`.
pub fn is_short() -> bool {
    !std::env::args().any(|argument| argument == "--bench")
}

/// Returns `usual` under `cargo bench`, and `short` under `cargo test`.
pub fn sized<T>(usual: T, short: T) -> T {
    if is_short() { short } else { usual }
}

/// Measures `step` in many batches, and prints its median time. The time to create inputs and to
/// drop results is excluded.
pub fn time<I, O>(name: &str, mut input: impl FnMut() -> I, mut step: impl FnMut(I) -> O) {
    const STEPS: usize = 100;
    let mut batches: Vec<f64> = (0..sized(2_000, 2))
        .map(|_| {
            let inputs: Vec<I> = (0..STEPS).map(|_| input()).collect();
            let mut results = Vec::with_capacity(STEPS);
            let began = Instant::now();
            results.extend(inputs.into_iter().map(|input| step(black_box(input))));
            began.elapsed().as_secs_f64() * 1e6 / STEPS as f64
        })
        .collect();
    batches.sort_by(f64::total_cmp);
    println!("{name:<32} {:>8.2} us", batches[batches.len() / 2]);
}
