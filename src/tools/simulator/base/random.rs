//! Draws random numbers. The same seed gives the same numbers on every machine.

use dynamo_latency::math;
use rand_xoshiro::Xoshiro256PlusPlus;
use rand_xoshiro::rand_core::Rng as _;

/// A uniform number in [0, 1), in steps of 2^-53.
pub(crate) fn uniform(random: &mut Xoshiro256PlusPlus) -> f64 {
    (random.next_u64() >> 11) as f64 * (1.0 / 9_007_199_254_740_992.0)
}

/// A uniform number below `count`.
pub(crate) fn pick(random: &mut Xoshiro256PlusPlus, count: usize) -> usize {
    ((uniform(random) * count as f64) as usize).min(count.saturating_sub(1))
}

/// An exponentially distributed number with this mean.
pub(crate) fn exponential(mean: f64, random: &mut Xoshiro256PlusPlus) -> f64 {
    -mean * math::ln(1.0 - uniform(random))
}
