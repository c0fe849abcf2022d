//! Closed formulas for the probability of a stale read, from the paper on probabilistically bounded
//! staleness (PVLDB 2012). They apply to quorums chosen at random, or to reads that take no time.

use super::Quorum;

/// Returns p_s, the probability that a random read quorum and a random write quorum have no replica
/// in common. It equals C(N-W, R) / C(N, R) (equation 1 of the PBS paper).
pub fn stale(Quorum { n, r, w }: Quorum) -> f64 {
    let factor = |i: usize| (n - w).saturating_sub(i) as f64 / (n - i) as f64;
    (0..r).map(factor).product()
}

/// Returns the probability that a read misses all of the latest `k` committed versions and
/// everything newer (k-staleness). It is [`stale`] to the power of `k`. The formula assumes that a
/// write never spreads beyond its write quorum.
pub fn k_stale(quorum: Quorum, k: f64) -> f64 {
    stale(quorum).powf(k)
}

/// Returns the probability that a read is stale `t` ms after the write was acknowledged. The
/// write's delay to each replica is exponential, with `rate` per ms. All other messages take no
/// time. The result is p_s * e^(-rate R t), where p_s is [`stale`].
///
/// The exponential distribution is memoryless. So for the N - W replicas that lack the write at its
/// acknowledgement, the remaining delay is exponential again. The read is stale if it uses only
/// such replicas, and the write has reached none of them after `t` ms.
pub fn stale_with_exponential_writes(quorum: Quorum, rate: f64, t: f64) -> f64 {
    stale(quorum) * (-rate * quorum.r as f64 * t).exp()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn quorum(n: usize, r: usize, w: usize) -> Quorum {
        Quorum::new(n, r, w).unwrap()
    }

    #[track_caller]
    fn close(ours: f64, published: f64, error: f64) {
        assert!((ours - published).abs() <= error, "{ours}, published {published}");
    }

    #[test]
    fn published_values_of_k_staleness() {
        for (k, fresh) in [(1, 0.3333), (2, 0.5556), (3, 0.7037), (5, 0.8683), (10, 0.9827)] {
            close(1.0 - k_stale(quorum(3, 1, 1), f64::from(k)), fresh, 5e-5);
        }
        for (k, fresh) in [(1, 0.6667), (2, 0.8889), (3, 0.9630), (5, 0.9959)] {
            close(1.0 - k_stale(quorum(3, 1, 2), f64::from(k)), fresh, 5e-5);
            close(1.0 - k_stale(quorum(3, 2, 1), f64::from(k)), fresh, 5e-5);
        }
        close(stale(quorum(100, 30, 30)), 1.884e-6, 5e-10);
    }

    #[test]
    fn strict_quorums_are_never_stale() {
        for n in 1..=6 {
            for (r, w) in (1..=n).flat_map(|r| (1..=n).map(move |w| (r, w))) {
                let quorum = quorum(n, r, w);
                assert_eq!(stale(quorum) == 0.0, quorum.is_strict(), "{quorum:?}");
            }
        }
    }
}
