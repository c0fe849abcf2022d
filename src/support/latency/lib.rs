//! Distributions of network latency. A user selects one by a known name, by two rates, or by a TOML
//! file. They are used by `dynamo pbs`, `dynamo simulate` and a node's `[faults]` table.

mod aggregates;
mod delay;
mod heading;
pub mod math;
mod measured;
mod number;
mod random;
mod rows;

pub use delay::{Delay, Draws, Part};
pub use random::{LANES, stream, uniform};

use anyhow::{Context as _, Result, anyhow, bail, ensure};
use dynamo_protocol::names::nearest;
use serde::{Deserialize, Serialize};
use std::path::Path;

/// The names of the built-in latency distributions, which [`Legs::named`] accepts.
pub const NAMES: [&str; 5] = ["lnkd-ssd", "lnkd-disk", "ymmr", "ymmr-code", "wan"];

/// The delays of the four message legs in the WARS model: write, acknowledgement, read and
/// response. The delays are independent of each other, and all replicas have the same
/// distributions.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Legs {
    /// The delay of a write on its way to a replica.
    pub w: Delay,
    /// The delay of a write's acknowledgement, and of all messages that are not part of a put or
    /// get.
    pub a: Delay,
    /// The delay of a read request on its way to a replica.
    pub r: Delay,
    /// The delay of a replica's response to a read.
    pub s: Delay,
    /// The extra delay of each message to or from a remote replica, in milliseconds. One replica is
    /// local, and all others are remote. The local replica is drawn at random, separately for the
    /// write and for the read.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub remote: Option<f64>,
    /// Whether each coordinator is itself a replica, so that messages to itself take no time. The
    /// coordinators of the write and of the read are drawn independently.
    #[serde(skip)]
    pub local: bool,
}

impl Legs {
    pub fn new(w: Delay, a: Delay, r: Delay, s: Delay, remote: Option<f64>) -> Result<Legs> {
        [&w, &a, &r, &s].into_iter().try_for_each(Delay::check)?;
        delay::within("the way to remote replicas", remote.unwrap_or(0.0), 0.0)?;
        Ok(Legs { w, a, r, s, remote, local: false })
    }

    /// Uses the distribution `w` for writes, and `ars` for acknowledgements, reads and responses.
    pub fn of(w: Delay, ars: Delay) -> Result<Legs> {
        Legs::new(w, ars.clone(), ars.clone(), ars, None)
    }

    #[must_use]
    pub fn with_local_coordinators(self) -> Legs {
        Legs { local: true, ..self }
    }

    /// Reads the measured values, and checks the delays.
    fn load(mut self, folder: &Path) -> Result<Legs> {
        for leg in [&mut self.w, &mut self.a, &mut self.r, &mut self.s] {
            leg.load(folder)?;
        }
        Legs::new(self.w, self.a, self.r, self.s, self.remote)
    }

    /// Distributions that the PBS paper fitted to production latencies (Table 3); `None` for an
    /// unknown name.
    ///
    /// - `lnkd-ssd`, `lnkd-disk`: LinkedIn's Voldemort, on solid-state and on spinning disks.
    /// - `ymmr`: Yammer's Riak as printed in the paper.
    /// - `ymmr-code`: the same as in the authors' simulator, which has the shape 3.5 instead of
    ///   3.35 for writes. The paper's results come from this one.
    /// - `wan`: `lnkd-disk`, with 75 ms more each way to all replicas but one.
    pub fn named(name: &str) -> Option<Legs> {
        let tailed = |weight: f64, scale: f64, shape: f64, rate: f64| {
            let body = Part { weight, of: Delay::Pareto { scale, shape } };
            let tail = Part { weight: 1.0 - weight, of: Delay::Exponential { rate } };
            Delay::Mixture(vec![body, tail])
        };
        let ssd = || tailed(0.9122, 0.235, 10.0, 1.66);
        let disk = || tailed(0.38, 1.05, 1.51, 0.183);
        let ymmr = |shape| (tailed(0.939, 3.0, shape, 0.0028), tailed(0.982, 1.5, 3.8, 0.0217));
        let ((w, ars), remote) = match name {
            "lnkd-ssd" => ((ssd(), ssd()), None),
            "lnkd-disk" => ((disk(), ssd()), None),
            "ymmr" => (ymmr(3.35), None),
            "ymmr-code" => (ymmr(3.5), None),
            "wan" => ((disk(), ssd()), Some(75.0)),
            _ => return None,
        };
        Some(Legs { w, a: ars.clone(), r: ars.clone(), s: ars, remote, local: false })
    }
}

/// Parses the name of a latency distribution: one of [`NAMES`], `exponential:RATE:RATE`, or a file
/// that ends in `.toml`.
///
/// `name` may also be a single distribution such as `normal:50:10`, or a file of measured delays.
/// It then applies to all four legs: the write, its acknowledgement, the read and its response.
pub fn legs(name: &str) -> Result<Legs> {
    legs_in(name, Path::new(""))
}

/// Like [`legs`], but a file of measured delays is relative to `folder`.
fn legs_in(name: &str, folder: &Path) -> Result<Legs> {
    if let Some(legs) = Legs::named(name) {
        return Ok(legs);
    }
    if let Some(rates) = name.strip_prefix("exponential:") {
        return exponential(rates).with_context(|| {
            format!("{name:?} is not a distribution; use two rates, as in exponential:0.1:1")
        });
    }
    if let Some(delay) = with_parameters(name) {
        return Legs::of(delay.clone(), delay);
    }
    let path = Path::new(name);
    if dynamo_text_files::has_ending(path, "toml") {
        return from_file(path);
    }
    let path = &folder.join(path);
    if path.is_file() || name.contains(['/', '#']) || (name.contains('.') && !name.contains(':')) {
        let delay = Delay::measured(path)?;
        return Legs::of(delay.clone(), delay);
    }
    match nearest(name, &NAMES) {
        Some(known) => bail!("the distribution {name:?} is unknown; did you mean {known}?"),
        None => bail!(
            "the distribution {name:?} is unknown; use {}, exponential:RATE:RATE, normal:MEAN:DEVIATION, uniform:LOW:HIGH, pareto:SCALE:SHAPE, constant:MS, a table of delays or a file that ends in .toml",
            NAMES.join(", ")
        ),
    }
}

/// Parses a delay such as `normal:50:10`.
fn with_parameters(name: &str) -> Option<Delay> {
    let (kind, numbers) = name.split_once(':')?;
    let numbers: Option<Vec<f64>> = numbers.split(':').map(|text| text.parse().ok()).collect();
    Some(match (kind, &numbers?[..]) {
        ("constant", &[delay]) => Delay::Constant(delay),
        ("uniform", &[low, high]) => Delay::Uniform { low, high },
        ("normal", &[mean, deviation]) => Delay::Normal { mean, deviation },
        ("pareto", &[scale, shape]) => Delay::Pareto { scale, shape },
        _ => return None,
    })
}

fn exponential(rates: &str) -> Result<Legs> {
    let (w, ars) = rates.split_once(':').context("the second rate is missing")?;
    let delay = |text: &str| {
        let rate = text.parse().map_err(|_| anyhow!("{text:?} is not a number"))?;
        anyhow::Ok(Delay::Exponential { rate })
    };
    Legs::of(delay(w)?, delay(ars)?)
}

fn from_file(path: &Path) -> Result<Legs> {
    let text = read(path)?;
    let legs: Legs = dynamo_text_files::toml_text::read(&text)
        .map_err(|error| anyhow!("{}, line {}: {error}", path.display(), error.line(&text)))?;
    legs.load(path.parent().unwrap_or(Path::new(""))).with_context(|| path.display().to_string())
}

/// Reads a text file. Error messages include the file's path.
pub fn read(path: &Path) -> Result<String> {
    dynamo_text_files::read_lines(path, dynamo_text_files::MAX_BYTES)
}

/// The latency of messages, as written in a configuration file.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(untagged)]
#[expect(clippy::large_enum_variant, reason = "a file has only a few latencies")]
pub enum Latency {
    /// The name of a distribution, as `dynamo pbs` accepts it. Writes, acknowledgements, reads and
    /// responses may each have a different delay.
    Legs(String),
    Each(Legs),
    /// All kinds of message have the same distribution.
    All(Delay),
}

impl Latency {
    /// Returns the delay distributions of writes, acknowledgements, reads and responses, in that
    /// order. Paths of measured values are relative to `folder`.
    pub fn legs(&self, folder: &Path) -> Result<[Delay; 4]> {
        let (name, Legs { w, a, r, s, remote, .. }) = match self {
            Latency::Legs(name) => (name.as_str(), legs_in(name, folder)?),
            Latency::Each(legs) => ("of each leg", legs.clone().load(folder)?),
            Latency::All(delay) => {
                let delay = delay.delay(folder)?;
                return Ok([(); 4].map(|()| delay.clone()));
            }
        };
        ensure!(
            remote.is_none(),
            "the latency {name:?} has near and remote replicas, which only `dynamo pbs` supports; choose another \
             one, or give links a latency of their own"
        );
        Ok([w, a, r, s])
    }
}
