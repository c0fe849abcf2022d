//! Deprecated names from earlier releases, re-exported from the modules that had them.
#![allow(deprecated)]

use super::{Quorum, closed};

#[deprecated(note = "use `anyhow::Error`")]
pub type BadStudy = anyhow::Error;

#[deprecated(note = "use `closed::k_stale`")]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Monotonic {
    Usual,
    Strict,
}

#[deprecated(
    note = "use `k_stale` with k = `writes_per_read`, plus 1 unless reads are strictly monotonic"
)]
pub fn not_monotonic(quorum: Quorum, writes_per_read: f64, kind: Monotonic) -> f64 {
    closed::k_stale(quorum, writes_per_read + f64::from(kind == Monotonic::Usual))
}

/// Returns the probability of a stale read, if the number of replicas that have the write is
/// random. `holders[i]` is the probability that exactly W + i replicas have it.
#[deprecated(note = "use `stale`, with the number of holders as W")]
pub fn stale_by_holders(quorum: Quorum, holders: &[f64]) -> f64 {
    assert_eq!(holders.len(), quorum.n - quorum.w + 1, "one for each of W to N");
    (quorum.w..).zip(holders).map(|(w, p)| p * closed::stale(Quorum { w, ..quorum })).sum()
}

#[doc(hidden)]
impl Quorum {
    #[deprecated(note = "use the field `n`")]
    pub fn n(self) -> usize {
        self.n
    }

    #[deprecated(note = "use the field `r`")]
    pub fn r(self) -> usize {
        self.r
    }

    #[deprecated(note = "use the field `w`")]
    pub fn w(self) -> usize {
        self.w
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_deprecated_formulas_keep_their_values() {
        let quorum = Quorum::new(3, 1, 1).unwrap();
        for (value, expected) in [
            (not_monotonic(quorum, 1.0, Monotonic::Strict), 2.0 / 3.0),
            (not_monotonic(quorum, 1.0, Monotonic::Usual), 4.0 / 9.0),
            (stale_by_holders(quorum, &[0.5, 0.25, 0.25]), 0.5 * 2.0 / 3.0 + 0.25 / 3.0),
        ] {
            assert!((value - expected).abs() < 1e-12, "{value}, expected {expected}");
        }
    }
}
