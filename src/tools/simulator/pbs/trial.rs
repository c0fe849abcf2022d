//! Runs trials of the WARS staleness model, in which one write and one read race over N replicas.
//! Trials run in batches of [`LANES`].
//!
//! Replica i receives the write after W[i], and its acknowledgement arrives A[i] later. It receives
//! the read after R[i], and its answer arrives S[i] later. The write is acknowledged at w_t, the
//! W-th smallest W[i] + A[i]. A read that is sent t later returns after the R-th smallest R[i] +
//! S[i]. It is consistent if w_t + t + R[i] >= W[i] for one of the R replicas that answer first. So
//! each trial has a threshold for t: the smallest W[i] - R[i] among these R replicas, minus w_t.

use super::{Outcome, Quorum};
use dynamo_latency::{Delay, LANES, Legs, stream, uniform};
use rand_xoshiro::Xoshiro256PlusPlus;

type Lanes = [f64; LANES];

/// The random message delays of N replicas, in milliseconds, for [`LANES`] trials that are computed
/// together.
pub(super) struct Trials<'a> {
    legs: &'a Legs,
    quorum: Quorum,
    replicas: Vec<Replica>,
}

struct Replica {
    /// The round trip of the write to this replica: the write's delay (W) plus the delay of the
    /// acknowledgement (A).
    acknowledged: Lanes,
    /// The round trip of the read to this replica: the read's delay (R) plus the delay of the
    /// response (S).
    answered: Lanes,
    /// The delays of the write (W) and of the read (R) on their way to this replica. Only used if
    /// the coordinators are replicas.
    legs: [Lanes; 2],
    /// The write's delay to this replica minus the read's delay (W - R). A read finds the new value
    /// here if it is sent at least this long after the write.
    behind: Lanes,
}

impl<'a> Trials<'a> {
    pub(super) fn new(legs: &'a Legs, quorum: Quorum) -> Trials<'a> {
        let none = [0.0; LANES];
        let replica =
            || Replica { acknowledged: none, answered: none, legs: [none; 2], behind: none };
        Trials { legs, quorum, replicas: (0..quorum.n).map(|_| replica()).collect() }
    }

    /// Runs `size` trials with the random numbers of block number `block`, and adds their results
    /// to `outcome`.
    pub(super) fn run(&mut self, seed: u64, block: u64, size: u64, outcome: &mut Outcome) {
        let mut random = stream(seed, block);
        let mut left = size as usize;
        while left > 0 {
            let lanes = left.min(LANES);
            self.draw(&mut random);
            let (read, write, thresholds) = self.judge();
            outcome.record(&read[..lanes], &write[..lanes], &thresholds[..lanes]);
            left -= lanes;
        }
    }

    fn draw(&mut self, random: &mut Xoshiro256PlusPlus) {
        let mut leg = |delay: &Delay| delay.draw(&uniform(random));
        for replica in &mut self.replicas {
            let [w, a] = [&self.legs.w, &self.legs.a].map(&mut leg);
            let [r, s] = [&self.legs.r, &self.legs.s].map(&mut leg);
            for lane in 0..LANES {
                replica.acknowledged[lane] = w[lane] + a[lane];
                replica.answered[lane] = r[lane] + s[lane];
                replica.behind[lane] = w[lane] - r[lane];
            }
            if self.legs.local {
                replica.legs = [w, r];
            }
        }
        if self.legs.remote.is_some() || self.legs.local {
            let near = self.chosen(random);
            if self.legs.local {
                self.localise(&near);
            }
            self.legs.remote.into_iter().for_each(|remote| self.separate(remote, &near));
        }
    }

    /// Makes replica `writer` the write's coordinator, and replica `reader` the read's coordinator.
    /// They may be the same replica. A coordinator reaches its own copy without delay.
    fn localise(&mut self, [writer, reader]: &[[usize; LANES]; 2]) {
        for (index, replica) in self.replicas.iter_mut().enumerate() {
            let [w, r] = &mut replica.legs;
            for lane in 0..LANES {
                if writer[lane] == index {
                    (replica.acknowledged[lane], w[lane]) = (0.0, 0.0);
                }
                if reader[lane] == index {
                    (replica.answered[lane], r[lane]) = (0.0, 0.0);
                }
                replica.behind[lane] = w[lane] - r[lane];
            }
        }
    }

    /// Draws two replicas for each trial, independently: one for the write and one for the read.
    fn chosen(&self, random: &mut Xoshiro256PlusPlus) -> [[usize; LANES]; 2] {
        let n = self.replicas.len();
        let one = |u: f64| n.min((u * n as f64).ceil() as usize) - 1;
        [uniform(random), uniform(random)].map(|all| all.map(one))
    }

    /// Adds the delay `remote` to messages between data centres. Each replica is in its own data
    /// centre. The write is delayed at every replica except `writer`, and the read at every replica
    /// except `reader`.
    fn separate(&mut self, remote: f64, [writer, reader]: &[[usize; LANES]; 2]) {
        for (index, replica) in self.replicas.iter_mut().enumerate() {
            for lane in 0..LANES {
                let far = |near: usize| if near == index { 0.0 } else { remote };
                let (write, read) = (far(writer[lane]), far(reader[lane]));
                replica.acknowledged[lane] += 2.0 * write;
                replica.answered[lane] += 2.0 * read;
                replica.behind[lane] += write - read;
            }
        }
    }

    /// Returns three values for each trial: the read latency, the write latency, and a threshold. A
    /// read is consistent if the time between the write's acknowledgement and the read is at least
    /// that threshold.
    fn judge(&mut self) -> (Lanes, Lanes, Lanes) {
        let Quorum { r, w, .. } = self.quorum;
        for index in 0..w {
            let (head, tail) = self.replicas.split_at_mut(index + 1);
            let first = &mut head[index].acknowledged;
            tail.iter_mut().for_each(|other| exchange(first, &mut other.acknowledged));
        }
        let write = self.replicas[w - 1].acknowledged;
        let mut earliest = [f64::INFINITY; LANES];
        for index in 0..r {
            let (head, tail) = self.replicas.split_at_mut(index + 1);
            let first = &mut head[index];
            tail.iter_mut().for_each(|other| exchange_replicas(first, other));
            for (earliest, behind) in earliest.iter_mut().zip(&first.behind) {
                *earliest = lesser(*earliest, *behind);
            }
        }
        let read = self.replicas[r - 1].answered;
        let threshold = std::array::from_fn(|lane| earliest[lane] - write[lane]);
        (read, write, threshold)
    }
}

fn lesser(a: f64, b: f64) -> f64 {
    if b < a { b } else { a }
}

/// For each trial, moves the smaller of two values to `first` and the larger to `second`.
fn exchange(first: &mut Lanes, second: &mut Lanes) {
    for (a, b) in first.iter_mut().zip(second) {
        (*a, *b) = if *b < *a { (*b, *a) } else { (*a, *b) };
    }
}

/// For each trial, swaps the two replicas if necessary, so that `first` answers earlier.
fn exchange_replicas(first: &mut Replica, second: &mut Replica) {
    for lane in 0..LANES {
        let swap = second.answered[lane] < first.answered[lane];
        let pick = |a: f64, b: f64| if swap { (b, a) } else { (a, b) };
        (first.answered[lane], second.answered[lane]) =
            pick(first.answered[lane], second.answered[lane]);
        (first.behind[lane], second.behind[lane]) = pick(first.behind[lane], second.behind[lane]);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::pbs::{Proportion, closed, wilson};

    const INSTANT: Delay = Delay::Constant(0.0);
    const WRITES: f64 = 0.2;
    const READS: f64 = 1.5;

    fn legs(w: Delay, r: Delay) -> Legs {
        Legs::new(w, INSTANT, r, INSTANT, None).unwrap()
    }

    /// Estimates the share of stale reads at time `t` from 128,000 trials. `threshold` computes the
    /// time at which each trial's reads become consistent.
    fn stale(
        legs: &Legs,
        quorum: Quorum,
        t: f64,
        threshold: impl Fn(&mut Trials<'_>) -> Lanes,
    ) -> Proportion {
        let (mut trials, mut random) = (Trials::new(legs, quorum), stream(7, 3));
        let batches = 1000;
        let stale = (0..batches).map(|_| {
            trials.draw(&mut random);
            threshold(&mut trials).into_iter().filter(|threshold| *threshold > t).count() as u64
        });
        wilson(stale.sum(), batches * LANES as u64)
    }

    fn ours(trials: &mut Trials<'_>) -> Lanes {
        trials.judge().2
    }

    /// Whether `truth` lies in the estimate's confidence interval, widened 2.5 times. That allows
    /// an error of 5 standard deviations.
    fn is_near(estimate: Proportion, truth: f64) -> bool {
        let slack = 0.75 * (estimate.high - estimate.low);
        (estimate.low - slack..=estimate.high + slack).contains(&truth)
    }

    /// Returns the exact probability of a stale read at time `t`. The write's delay is exponential
    /// with rate `WRITES`, and the read's delay is exponential with rate `READS`. Replies take no
    /// time.
    ///
    /// The result is [`closed::stale_with_exponential_writes`] times a factor for the read's delay.
    /// That factor depends on the sum of the R smallest of N read delays. This sum can be split
    /// into R independent exponential times, so the factor is a product of R terms.
    fn exact(quorum: Quorum, t: f64) -> f64 {
        let (n, r) = (quorum.n as f64, quorum.r as f64);
        let spacing = |j: usize| {
            let (rate, weight) = ((n - j as f64) * READS, r - j as f64);
            rate / (rate + WRITES * weight)
        };
        let longer: f64 = (0..quorum.r).map(spacing).product();
        closed::stale_with_exponential_writes(quorum, WRITES, t) * longer
    }

    fn quorums() -> impl Iterator<Item = Quorum> {
        let sizes = [(2, 1, 1), (3, 1, 1), (3, 1, 2), (3, 2, 1), (5, 2, 2), (5, 1, 3), (10, 3, 4)];
        sizes.into_iter().map(|(n, r, w)| Quorum::new(n, r, w).unwrap())
    }

    #[test]
    fn exponential_writes_and_instant_reads_are_as_stale_as_the_formula_says() {
        let legs = legs(Delay::Exponential { rate: WRITES }, INSTANT);
        for (quorum, t) in quorums().flat_map(|quorum| [0.0, 0.5, 2.0].map(|t| (quorum, t))) {
            let truth = closed::stale_with_exponential_writes(quorum, WRITES, t);
            let estimate = stale(&legs, quorum, t, ours);
            assert!(is_near(estimate, truth), "{quorum:?} at {t}: {estimate:?}, not {truth}");
        }
    }

    #[test]
    fn reads_that_take_exponential_times_are_as_stale_as_the_formula_says() {
        let legs = legs(Delay::Exponential { rate: WRITES }, Delay::Exponential { rate: READS });
        for (quorum, t) in quorums().flat_map(|quorum| [0.0, 0.5, 2.0].map(|t| (quorum, t))) {
            let truth = exact(quorum, t);
            let estimate = stale(&legs, quorum, t, ours);
            assert!(is_near(estimate, truth), "{quorum:?} at {t}: {estimate:?}, not {truth}");
        }
    }

    /// Checks that the comparison with the exact formula detects three deliberately wrong
    /// estimators.
    #[test]
    fn wrong_estimators_are_found_out() {
        let any_replicas = |trials: &mut Trials<'_>| -> Lanes {
            let least = |lane: usize| {
                let behind = trials.replicas.iter().map(|replica| replica.behind[lane]);
                behind.take(trials.quorum.r).fold(f64::INFINITY, lesser)
            };
            let earliest: Lanes = std::array::from_fn(least);
            let write = trials.judge().1;
            std::array::from_fn(|lane| earliest[lane] - write[lane])
        };
        let without_the_write = |trials: &mut Trials<'_>| -> Lanes {
            let (_, write, threshold) = trials.judge();
            std::array::from_fn(|lane| threshold[lane] + write[lane])
        };
        let backwards = |trials: &mut Trials<'_>| trials.judge().2.map(|threshold| -threshold);
        let legs = legs(Delay::Exponential { rate: WRITES }, Delay::Exponential { rate: READS });
        for quorum in quorums() {
            let truth = exact(quorum, 0.5);
            assert!(is_near(stale(&legs, quorum, 0.5, ours), truth));
            assert!(!is_near(stale(&legs, quorum, 0.5, any_replicas), truth), "{quorum:?}");
            assert!(!is_near(stale(&legs, quorum, 0.5, without_the_write), truth), "{quorum:?}");
            assert!(!is_near(stale(&legs, quorum, 0.5, backwards), truth), "{quorum:?}");
        }
    }

    #[test]
    fn latencies_are_order_statistics() {
        // The mean of the W-th smallest of N exponential times is (1/N + ... + 1/(N-W+1)) / rate.
        let legs = legs(Delay::Exponential { rate: WRITES }, Delay::Exponential { rate: READS });
        for quorum in quorums() {
            let (mut trials, mut random) = (Trials::new(&legs, quorum), stream(1, 0));
            let (mut reads, mut writes) = (0.0, 0.0);
            for _ in 0..1000 {
                trials.draw(&mut random);
                let (read, write, _) = trials.judge();
                reads += read.iter().sum::<f64>();
                writes += write.iter().sum::<f64>();
            }
            let trials = 1000.0 * LANES as f64;
            let mean = |size: usize, rate: f64| {
                (quorum.n - size + 1..=quorum.n).map(|i| 1.0 / (rate * i as f64)).sum::<f64>()
            };
            let close = |ours: f64, truth: f64| (ours / truth - 1.0).abs() < 5.0 / trials.sqrt();
            assert!(close(writes / trials, mean(quorum.w, WRITES)), "{quorum:?}");
            assert!(close(reads / trials, mean(quorum.r, READS)), "{quorum:?}");
        }
    }
}
