//! A histogram of durations in milliseconds. Its bins are logarithmic: longer durations have
//! proportionally wider bins.

use super::interval::{Quantile, quantile_ranks};
use serde::{Deserialize, Serialize};

/// The smallest value that the histogram tells apart from 0, in milliseconds (about 1 ns). Smaller
/// and negative values count as 0.
pub(crate) const SMALLEST_MS: f64 = 1.0 / 1_048_576.0;

/// The number of low bits that are dropped from an `f64` to get its bin. That leaves 10 bits of the
/// mantissa, so there are 1024 bins between each power of two and the next.
const DROPPED: u32 = 42;
const FIRST: u64 = SMALLEST_MS.to_bits() >> DROPPED;
/// The number of bins: one for zero, then 1024 for each doubling from 2^-20 to 2^40 ms (35 years).
/// The last bin also counts all larger values.
const BINS: usize = 60 * 1024 + 1;

/// A histogram of durations, which counts the values in each bin. It is serialised as a list of the
/// non-empty bins with their counts.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(into = "Vec<(u32, u64)>", try_from = "Vec<(u32, u64)>")]
pub struct Histogram {
    counts: Vec<u64>,
}

impl From<Histogram> for Vec<(u32, u64)> {
    fn from(histogram: Histogram) -> Vec<(u32, u64)> {
        (0..).zip(histogram.counts).filter(|(_, count)| *count > 0).collect()
    }
}

impl TryFrom<Vec<(u32, u64)>> for Histogram {
    type Error = String;

    fn try_from(bins: Vec<(u32, u64)>) -> Result<Histogram, String> {
        let mut histogram = Histogram::default();
        if bins.iter().map(|(_, count)| u128::from(*count)).sum::<u128>() > u128::from(u64::MAX) {
            return Err("a histogram has too many samples".into());
        }
        for (bin, count) in bins {
            let mine = histogram.counts.get_mut(bin as usize);
            *mine.ok_or_else(|| format!("there is no bin {bin}; there are {BINS}"))? += count;
        }
        Ok(histogram)
    }
}

impl Default for Histogram {
    fn default() -> Histogram {
        Histogram { counts: vec![0; BINS] }
    }
}

impl Histogram {
    /// Adds a sample, in milliseconds.
    pub fn record(&mut self, ms: f64) {
        let bin = (ms.max(0.0).to_bits() >> DROPPED).saturating_sub(FIRST - 1) as usize;
        self.counts[bin.min(BINS - 1)] += 1;
    }

    /// Adds all samples of `other`.
    pub fn add(&mut self, other: &Histogram) {
        for (mine, theirs) in self.counts.iter_mut().zip(&other.counts) {
            *mine += theirs;
        }
    }

    /// Number of samples.
    pub fn count(&self) -> u64 {
        self.counts.iter().sum()
    }

    /// The mean in milliseconds, within 0.05 %; 0 if there are no values.
    pub fn mean(&self) -> f64 {
        let filled = self.counts.iter().enumerate().filter(|(_, count)| **count > 0);
        let sum: f64 = filled.map(|(bin, count)| middle(bin) * *count as f64).sum();
        sum / self.count().max(1) as f64
    }

    /// Returns the quantile `q` in milliseconds, within 0.05 %. `q` must be in (0, 1].
    /// The result's interval contains the true quantile with the probability [`super::CONFIDENCE`].
    /// The interval is widened to the edges of the bins.
    ///
    /// # Panics
    /// If there are no values.
    pub fn quantile(&self, q: f64) -> Quantile {
        let count = self.count();
        assert!(count > 0, "a quantile of nothing");
        let (low, rank, high) = quantile_ranks(q, count);
        let bin = self.bin_of(rank);
        Quantile {
            ms: middle(bin),
            low: low.map_or(0.0, |rank| edge(self.bin_of(rank))),
            high: high.map(|rank| self.bin_of(rank)).map(|bin| match bin {
                0 => 0.0,
                bin => edge(bin + 1),
            }),
        }
    }

    /// Returns the cumulative distribution, with one pair for each non-empty bin. A pair holds the
    /// bin's upper edge in milliseconds, and the exact share of values below that edge.
    pub fn cumulative(&self) -> impl Iterator<Item = (f64, f64)> {
        let all = self.count() as f64;
        let sums = self.counts.iter().scan(0, |sum, count| {
            *sum += count;
            Some((*sum, *count))
        });
        sums.enumerate().filter(|(_, (_, count))| *count > 0).map(move |(bin, (sum, _))| {
            (if bin == 0 { 0.0 } else { edge(bin + 1) }, sum as f64 / all)
        })
    }

    /// Returns the bin that contains the `rank`-th smallest value. The smallest value has rank 1.
    fn bin_of(&self, rank: u64) -> usize {
        let mut sum = 0;
        let reaches = |count: &u64| {
            sum += count;
            sum >= rank
        };
        self.counts.iter().position(reaches).unwrap_or(BINS - 1)
    }
}

/// Returns the middle of a bin, in milliseconds. It represents all values in that bin.
fn middle(bin: usize) -> f64 {
    if bin == 0 { 0.0 } else { 0.5 * (edge(bin) + edge(bin + 1)) }
}

/// The lower end of a bin, in milliseconds.
fn edge(bin: usize) -> f64 {
    match bin {
        0 => 0.0,
        bin => f64::from_bits((FIRST + bin as u64 - 1) << DROPPED),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The largest relative error of a value read from the histogram: half the width of a bin.
    const RELATIVE_ERROR: f64 = 0.000_5;

    #[test]
    fn values_are_read_back_within_the_error() {
        for step in 0..4000 {
            let value = (f64::from(step) * 0.01 - 19.9).exp2();
            let mut one = Histogram::default();
            one.record(value);
            let found = one.quantile(0.5).ms;
            assert!((found / value - 1.0).abs() <= RELATIVE_ERROR, "{value}: {found}");
        }
    }

    #[test]
    fn tiny_values_count_as_zero_and_huge_ones_are_kept() {
        let mut all = Histogram::default();
        [-1.0, 0.0, SMALLEST_MS / 2.0, f64::NEG_INFINITY]
            .iter()
            .for_each(|value| all.record(*value));
        assert_eq!(all.quantile(0.9).ms, 0.0);
        assert_eq!(all.cumulative().collect::<Vec<_>>(), [(0.0, 1.0)]);
        [f64::INFINITY, 1e300].iter().for_each(|value| all.record(*value));
        assert_eq!(all.count(), 6);
        assert!(all.quantile(0.9).ms > 1e12);
    }

    #[test]
    fn ranks_are_those_of_sorted_samples() {
        let mut all = Histogram::default();
        (1..=1000).for_each(|value| all.record(f64::from(value)));
        let Quantile { ms, low, high } = all.quantile(0.9);
        assert!((ms / 900.0 - 1.0).abs() < 0.001, "{ms}");
        assert!((all.mean() / 500.5 - 1.0).abs() < 0.001, "{}", all.mean());
        // The confidence interval should be about 900 plus or minus 18.6, because 1.96 * sqrt(1000
        // * 0.9 * 0.1) = 18.6.
        assert!((879.0..882.0).contains(&low), "{low}");
        assert!((919.0..922.0).contains(&high.expect("enough samples")), "{high:?}");
        assert_eq!(all.quantile(0.999).high, None, "the greatest of 1000 may be too small");
    }
}
