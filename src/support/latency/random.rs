//! Generates random numbers, [`LANES`] at a time. The numbers depend only on the seed.

use rand_xoshiro::Xoshiro256PlusPlus;
use rand_xoshiro::rand_core::{Rng, SeedableRng};

/// How many random numbers are drawn together. The count is fixed, so that the compiler can
/// vectorise the loops over them.
pub const LANES: usize = 128;

/// Returns the random generator for the pair `(seed, block)`. Each pair starts from a different
/// state. The algorithm is xoshiro256++ 1.0 (Blackman and Vigna). Unlike the algorithm of `StdRng`,
/// it will never change, and it is ten times as fast.
pub fn stream(seed: u64, block: u64) -> Xoshiro256PlusPlus {
    let words = [seed, block, 0x9e37_79b9_7f4a_7c15, 0xd1b5_4a32_d192_ed03];
    let mut state = [0; 32];
    for (bytes, word) in state.chunks_exact_mut(8).zip(words) {
        bytes.copy_from_slice(&word.to_le_bytes());
    }
    let mut random = Xoshiro256PlusPlus::from_seed(state);
    // Streams that start from similar states are correlated at first. So skip 32 numbers.
    (0..32).for_each(|_| _ = random.next_u64());
    random
}

/// Uniform numbers in (0, 1] in steps of 2^-52.
pub fn uniform(random: &mut Xoshiro256PlusPlus) -> [f64; LANES] {
    let mut lanes = [0.0; LANES];
    for lane in &mut lanes {
        *lane = 2.0 - f64::from_bits((random.next_u64() >> 12) | 1.0f64.to_bits());
    }
    lanes
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Golden values: the first numbers of xoshiro256++ from the state 1, 2, 3, 4, by its authors'
    /// code.
    #[test]
    fn the_generator_is_the_one_it_says() {
        let mut state = [0; 32];
        (0..4u8).for_each(|i| state[8 * usize::from(i)] = i + 1);
        let mut random = Xoshiro256PlusPlus::from_seed(state);
        let first: [u64; 4] = std::array::from_fn(|_| random.next_u64());
        assert_eq!(first, [41_943_041, 58_720_359, 3_588_806_011_781_223, 3_591_011_842_654_386]);
    }

    #[test]
    fn uniform_numbers_are_in_range_and_streams_differ() {
        let mut random = stream(0, 0);
        let all: Vec<f64> = (0..1000).flat_map(|_| uniform(&mut random)).collect();
        assert!(all.iter().all(|u| (f64::MIN_POSITIVE..=1.0).contains(u)));
        let mean = all.iter().sum::<f64>() / all.len() as f64;
        assert!((mean - 0.5).abs() < 5.0 * (1.0f64 / 12.0 / all.len() as f64).sqrt(), "{mean}");
        let first = |seed, block| stream(seed, block).next_u64();
        assert!(first(0, 1) != first(1, 0) && first(0, 0) != first(0, 1));
    }
}
