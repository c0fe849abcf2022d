//! Distributions of message latency, and fast random draws from them.

use super::math::{exp, ln, normal_quantile};
use super::measured;
use super::random::{LANES, uniform};
use anyhow::{Result, ensure};
use rand_xoshiro::Xoshiro256PlusPlus;
use serde::{Deserialize, Serialize};
use std::cell::OnceCell;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// The upper limit for a delay in milliseconds, and for the rate of an exponential delay.
const MOST: f64 = 1e9;

/// The smallest shape of a Pareto distribution. Below it, values exceed the range of `f64`.
const LEAST_SHAPE: f64 = 0.1;

/// The maximum number of measured values in one file.
const MAX_VALUES: usize = 10_000_000;

/// A distribution of delays in milliseconds, as written in a configuration file.
///
/// A negative draw from a normal distribution counts as 0. The rate of an exponential delay is per
/// millisecond, so its mean is 1 / rate. For a Pareto delay, P(X > x) = (scale / x)^shape for x >=
/// scale. A mixture picks one of its parts by weight. An empirical delay picks one of the measured
/// values, each with the same probability.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase", deny_unknown_fields)]
pub enum Delay {
    Constant(f64),
    Uniform { low: f64, high: f64 },
    Normal { mean: f64, deviation: f64 },
    Exponential { rate: f64 },
    Pareto { scale: f64, shape: f64 },
    Mixture(Vec<Part>),
    Shifted { by: f64, of: Box<Delay> },
    Empirical(Measured),
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Part {
    /// How often this part is picked, relative to the weights of the mixture's other parts.
    pub weight: f64,
    pub of: Delay,
}

/// Measured delays from a file, with one number per line. [`Delay::load`] reads them.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Measured {
    file: PathBuf,
    #[serde(skip)]
    values: Arc<[f64]>,
    /// A description of the loaded data for the user: the number of samples, their column and their
    /// unit.
    #[serde(skip)]
    about: String,
}

impl Delay {
    /// Reads the measured delays in `file`.
    pub(super) fn measured(file: &Path) -> Result<Delay> {
        let unread = Measured { file: file.into(), values: Arc::default(), about: String::new() };
        Delay::Empirical(unread).delay(Path::new(""))
    }

    /// Returns a copy that is ready for drawing: its measured values are loaded and its parameters
    /// are checked. Paths are relative to `folder`.
    pub fn delay(&self, folder: &Path) -> Result<Delay> {
        let mut delay = self.clone();
        delay.load(folder)?;
        delay.check()?;
        Ok(delay)
    }

    pub(super) fn load(&mut self, folder: &Path) -> Result<()> {
        match self {
            Delay::Mixture(parts) => parts.iter_mut().try_for_each(|part| part.of.load(folder)),
            Delay::Shifted { of, .. } => of.load(folder),
            Delay::Empirical(measured) => {
                let path = folder.join(&measured.file);
                let (values, about) = measured::read(&path)?;
                ensure!(
                    (1..=MAX_VALUES).contains(&values.len()),
                    "{} has {} delays; use 1 to {MAX_VALUES}",
                    path.display(),
                    values.len()
                );
                (measured.values, measured.about) = (values.into(), about);
                Ok(())
            }
            _ => Ok(()),
        }
    }

    /// Describes what was read from each file of measured delays.
    pub fn sources(&self) -> Vec<String> {
        match self {
            Delay::Mixture(parts) => parts.iter().flat_map(|part| part.of.sources()).collect(),
            Delay::Shifted { of, .. } => of.sources(),
            Delay::Empirical(it) => vec![format!("{}: {}", it.file.display(), it.about)],
            _ => Vec::new(),
        }
    }

    pub fn check(&self) -> Result<()> {
        let positive = 1.0 / MOST;
        match self {
            Delay::Constant(ms) => within("a constant delay", *ms, 0.0),
            Delay::Uniform { low, high } => {
                within("the lower end of a uniform delay", *low, 0.0)?;
                within("the upper end of a uniform delay", *high, *low)
            }
            Delay::Normal { mean, deviation } => {
                within("the mean of a normal delay", *mean, 0.0)?;
                within("the standard deviation of a normal delay", *deviation, 0.0)
            }
            Delay::Exponential { rate } => {
                within("the rate of an exponential delay", *rate, positive)
            }
            Delay::Pareto { scale, shape } => {
                within("the scale of a Pareto delay", *scale, positive)?;
                within("the shape of a Pareto delay", *shape, LEAST_SHAPE)
            }
            Delay::Mixture(parts) => {
                ensure!(!parts.is_empty(), "a mixture has no parts");
                parts.iter().try_for_each(|part| {
                    within("a weight of a mixture", part.weight, positive)?;
                    part.of.check()
                })
            }
            Delay::Shifted { by, of } => {
                within("the shift of a delay", *by, 0.0)?;
                of.check()
            }
            Delay::Empirical(Measured { values, .. }) => {
                ensure!(!values.is_empty(), "an empirical delay has no values");
                values.iter().try_for_each(|value| within("a measured delay", *value, 0.0))
            }
        }
    }

    /// Turns [`LANES`] uniform numbers in (0, 1] into delays, by inverse transform sampling.
    ///
    /// Each delay comes from one random number of 52 bits. This limits the tail: an exponential
    /// delay never exceeds 36 times its mean. A mixture of distributions spends some of the bits on
    /// choosing one of its parts. In the built-in mixtures, the rarest part loses 6 bits this way.
    pub fn draw(&self, uniform: &[f64; LANES]) -> [f64; LANES] {
        self.draw_from(&Numbers::new(*uniform))
    }

    fn draw_from(&self, numbers: &Numbers) -> [f64; LANES] {
        let uniform = &numbers.uniform;
        match self {
            Delay::Constant(ms) => [*ms; LANES],
            Delay::Uniform { low, high } => each(uniform, |u| low + (high - low) * u),
            Delay::Normal { mean, deviation } => {
                // The quantile at `u` = 1 is infinite, so cap `u`.
                let quantile = |u: f64| normal_quantile(u.min(1.0 - f64::EPSILON / 2.0));
                each(uniform, |u| (mean + deviation * quantile(u)).max(0.0))
            }
            Delay::Exponential { rate } => {
                let scale = -1.0 / rate;
                each(numbers.logarithms(), |ln| scale * ln)
            }
            Delay::Pareto { scale, shape } => {
                let power = -1.0 / shape;
                each(numbers.logarithms(), |ln| scale * exp(power * ln))
            }
            Delay::Mixture(parts) => mixture(parts, uniform),
            Delay::Shifted { by, of } => each(&of.draw_from(numbers), |ms| by + ms),
            Delay::Empirical(Measured { values, .. }) => {
                let last = values.len() - 1;
                each(uniform, |u| values[last.min((u * values.len() as f64) as usize)])
            }
        }
    }
}

#[derive(Clone, Debug)]
pub struct Draws {
    delay: Delay,
    drawn: [f64; LANES],
    next: usize,
}

impl Draws {
    /// Draws from `delay`, which must have passed `Delay::check`.
    pub fn new(delay: Delay) -> Draws {
        Draws { delay, drawn: [0.0; LANES], next: LANES }
    }

    /// Returns the next random delay, in milliseconds. Delays are drawn [`LANES`] at a time.
    pub fn next(&mut self, random: &mut Xoshiro256PlusPlus) -> f64 {
        if self.next == LANES {
            (self.drawn, self.next) = (self.delay.draw(&uniform(random)), 0);
        }
        self.next += 1;
        self.drawn[self.next - 1]
    }
}

pub(super) fn within(what: &str, value: f64, least: f64) -> Result<()> {
    ensure!((least..=MOST).contains(&value), "{what} is {value}; use {least} to {MOST}");
    Ok(())
}

/// Applies `change` to each element. Do not use `array::map` here: the compiler does not inline it,
/// and a simulated trial takes 1.5 times as long.
#[inline(always)]
fn each(lanes: &[f64; LANES], change: impl Fn(f64) -> f64) -> [f64; LANES] {
    let mut lanes = *lanes;
    for lane in &mut lanes {
        *lane = change(*lane);
    }
    lanes
}

/// Uniform numbers in (0, 1]. Their logarithms are computed once, when a distribution first needs
/// them, and shared by the parts of a mixture.
struct Numbers {
    uniform: [f64; LANES],
    logarithms: OnceCell<[f64; LANES]>,
}

impl Numbers {
    fn new(uniform: [f64; LANES]) -> Numbers {
        Numbers { uniform, logarithms: OnceCell::new() }
    }

    fn logarithms(&self) -> &[f64; LANES] {
        self.logarithms.get_or_init(|| each(&self.uniform, ln))
    }
}

/// Draws `LANES` delays from a mixture of distributions. For each delay it draws from every part of
/// the mixture, and keeps the value of the chosen part. This is faster than a branch for each
/// delay.
fn mixture(parts: &[Part], uniform: &[f64; LANES]) -> [f64; LANES] {
    let total: f64 = parts.iter().map(|part| part.weight).sum();
    let starts = parts.iter().scan(0.0, |end, part| {
        let from = *end;
        *end += part.weight / total;
        Some((from, total / part.weight))
    });
    // Each part of the mixture has its own subinterval of (0, 1]. Stretch the subinterval that
    // contains each random number to (0, 1], so that the number can be used again.
    let mut within = *uniform;
    for (from, inverse) in starts.clone() {
        for lane in 0..LANES {
            let u = ((uniform[lane] - from) * inverse).clamp(f64::EPSILON / 4.0, 1.0);
            within[lane] = if uniform[lane] > from { u } else { within[lane] };
        }
    }
    let within = Numbers::new(within);
    let mut drawn = [0.0; LANES];
    for ((from, _), part) in starts.zip(parts) {
        let all = part.of.draw_from(&within);
        for lane in 0..LANES {
            drawn[lane] = if uniform[lane] > from { all[lane] } else { drawn[lane] };
        }
    }
    drawn
}

#[cfg(test)]
mod tests {
    use super::super::{Legs, NAMES};
    use super::*;

    /// The delays at [`LANES`] evenly spaced probabilities.
    fn quantiles(delay: &Delay) -> [f64; LANES] {
        delay.check().unwrap();
        delay.draw(&std::array::from_fn(|i| (i as f64 + 0.5) / LANES as f64))
    }

    fn measured(values: Arc<[f64]>) -> Delay {
        Delay::Empirical(Measured { file: PathBuf::new(), values, about: String::new() })
    }

    #[test]
    fn each_distribution_has_the_tail_of_its_formula() {
        let close = |delay: &Delay, exceeds: &dyn Fn(f64) -> f64| {
            // `quantiles` turns each uniform number `u` into a delay `x`, and `exceeds(x)` must
            // give `u` back. For exponential and Pareto delays, `x` falls as `u` rises, so
            // `exceeds` is the probability of a longer delay. For the others, it is the probability
            // of a shorter one.
            for (i, x) in quantiles(delay).into_iter().enumerate() {
                let u = (i as f64 + 0.5) / LANES as f64;
                assert!((exceeds(x) - u).abs() < 1e-8, "{delay:?} at {u}: {x}");
            }
        };
        close(&Delay::Exponential { rate: 0.5 }, &|x| (-0.5 * x).exp());
        close(&Delay::Pareto { scale: 3.0, shape: 1.5 }, &|x| (3.0 / x).powf(1.5));
        close(&Delay::Uniform { low: 2.0, high: 6.0 }, &|x| (x - 2.0) / 4.0);
        close(
            &Delay::Shifted { by: 7.0, of: Delay::Uniform { low: 0.0, high: 1.0 }.into() },
            &|x| x - 7.0,
        );
        assert_eq!(quantiles(&Delay::Constant(4.0)), [4.0; LANES]);
    }

    #[test]
    fn normal_delays_are_not_negative() {
        let all = quantiles(&Delay::Normal { mean: 50.0, deviation: 50.0 });
        let zeros = all.iter().filter(|ms| **ms == 0.0).count() as f64 / LANES as f64;
        assert!((zeros - 0.158_655).abs() < 0.01, "P(Z < -1), {zeros}");
        assert!((all[LANES / 2] - 50.0).abs() < 1.0);
        assert!(Delay::Normal { mean: 1.0, deviation: 1.0 }.draw(&[1.0; LANES])[0].is_finite());
    }

    #[test]
    fn parts_of_a_mixture_come_by_weight() {
        let parts = [(1.0, Delay::Constant(1.0)), (3.0, Delay::Uniform { low: 10.0, high: 20.0 })];
        let parts = parts.map(|(weight, of)| Part { weight, of });
        let all = quantiles(&Delay::Mixture(parts.into()));
        assert_eq!(all.iter().filter(|ms| **ms == 1.0).count(), LANES / 4);
        let mean: f64 = all[LANES / 4..].iter().sum::<f64>() / (LANES as f64 * 0.75);
        assert!((mean - 15.0).abs() < 1e-9, "the whole of a part is drawn: {mean}");
    }

    #[test]
    fn measured_values_are_equally_likely() {
        let all = quantiles(&measured([5.0, 1.0].into()));
        assert_eq!(all.iter().filter(|ms| **ms == 5.0).count(), LANES / 2);
        assert_eq!(measured([5.0, 1.0].into()).draw(&[1.0; LANES])[0], 1.0);
    }

    #[test]
    fn invalid_distributions_are_refused() {
        for (delay, complaint) in [
            (Delay::Constant(-1.0), "a constant delay is -1; use 0 to 1000000000"),
            (Delay::Constant(f64::NAN), "a constant delay is NaN"),
            (
                Delay::Uniform { low: 5.0, high: 4.0 },
                "the upper end of a uniform delay is 4; use 5 to",
            ),
            (Delay::Exponential { rate: 0.0 }, "the rate of an exponential delay is 0"),
            (
                Delay::Pareto { scale: 1.0, shape: 0.0 },
                "the shape of a Pareto delay is 0; use 0.1 to",
            ),
            (Delay::Mixture(vec![]), "a mixture has no parts"),
            (
                Delay::Mixture(vec![Part { weight: 0.0, of: Delay::Constant(1.0) }]),
                "a weight of a mixture is 0",
            ),
            (measured([].into()), "an empirical delay has no values"),
            (
                Delay::Shifted { by: 1.0, of: Delay::Constant(-2.0).into() },
                "a constant delay is -2",
            ),
        ] {
            let error = Legs::of(Delay::Constant(1.0), delay).unwrap_err().to_string();
            assert!(error.contains(complaint), "{error}");
        }
    }

    #[test]
    fn all_named_distributions_are_valid() {
        for name in NAMES {
            let Legs { w, a, r, s, remote, .. } = Legs::named(name).expect(name);
            Legs::new(w, a, r, s, remote).expect(name);
        }
        assert_eq!(Legs::named("lnkd"), None);
    }
}
