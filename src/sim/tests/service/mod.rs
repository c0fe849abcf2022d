//! What clients notice of a lossy network and one faulty node. The clients are the library's own
//! `Client`, in simulated time. `RUNS` sets the number of seeds, and `SEED` the first.

mod network;
mod story;

use network::{Fault, Network, address};
use story::Story;

fn seeds(quick: u64) -> std::ops::Range<u64> {
    let number = |name| std::env::var(name).map(|text| text.parse::<u64>().unwrap());
    let first = number("SEED").unwrap_or(0);
    let runs = number("RUNS").unwrap_or(crate::sample(quick, 1_000));
    assert!(runs > 0, "RUNS must be at least 1");
    first..first + runs
}

#[test]
fn an_old_key_never_reads_as_missing() {
    let mut wrong = Vec::new();
    for seed in seeds(24) {
        let findings = Story::run(seed);
        if !findings.missing.is_empty() {
            wrong.push(format!("seed {seed}: {findings:?}"));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}
