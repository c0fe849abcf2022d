//! The seeds of a sweep (a simulation with many runs), and their division into parts (shards) that
//! different machines can run.

use anyhow::{Result, ensure};
use std::str::FromStr;

/// The maximum number of runs (seeds) in one simulation.
pub(crate) const MAX_RUNS: u64 = 1_000_000_000;

/// The range of seeds to simulate, and the part of that range (the shard) that this process runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Seeds {
    /// The first seed.
    pub seed: u64,
    /// Number of seeds in all shards together.
    pub runs: u64,
    /// The part of the seeds that this process runs.
    pub shard: Shard,
}

/// One of several equal parts of a range of seeds. Different machines can simulate different parts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Shard {
    /// The number of this shard, from 0.
    pub index: u64,
    /// Number of shards.
    pub of: u64,
}

impl Shard {
    /// The shard that contains all seeds, for a simulation that is not split.
    pub const WHOLE: Shard = Shard { index: 0, of: 1 };
}

/// Parses `INDEX/COUNT`, as on the command line. For example, four shards are `0/4` to `3/4`.
impl FromStr for Shard {
    type Err = String;

    fn from_str(text: &str) -> Result<Shard, String> {
        let parts = text.split_once('/');
        let shard = parts.and_then(|(index, of)| {
            Some(Shard { index: index.parse().ok()?, of: of.parse().ok()? })
        });
        let fits = shard.filter(|shard| shard.index < shard.of);
        fits.ok_or_else(|| format!("{text:?} is not a shard; use 0/4 to 3/4 for four shards"))
    }
}

impl Seeds {
    /// Checks that the number of runs is allowed, and that the last seed fits into 64 bits.
    pub fn check(self) -> Result<()> {
        ensure!((1..=MAX_RUNS).contains(&self.runs), "{} runs; use 1 to {MAX_RUNS}", self.runs);
        ensure!(
            self.seed.checked_add(self.runs).is_some(),
            "there are no {} seeds from {} on; use a lower --seed",
            self.runs,
            self.seed
        );
        Ok(())
    }

    /// Returns the seeds of this shard. If there are `n` shards, each shard gets every `n`-th seed.
    pub fn here(self) -> impl Iterator<Item = u64> {
        let Seeds { seed, runs, shard } = self;
        (seed.saturating_add(shard.index)..seed + runs)
            .step_by(usize::try_from(shard.of).unwrap_or(usize::MAX))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shards_are_disjoint_and_leave_nothing_out() {
        let shards = ["0/3", "1/3", "2/3"].map(|text| text.parse().unwrap());
        let mut all: Vec<u64> =
            shards.into_iter().flat_map(|shard| Seeds { seed: 5, runs: 8, shard }.here()).collect();
        all.sort_unstable();
        assert_eq!(all, (5..13).collect::<Vec<_>>());
        let far = Seeds { seed: 0, runs: 2, shard: Shard { index: 5, of: 9 } };
        assert_eq!(far.here().count(), 0);
        for wrong in ["", "3", "3/3", "-1/3", "0/0", "1/x"] {
            assert!(wrong.parse::<Shard>().is_err(), "{wrong}");
        }
    }
}
