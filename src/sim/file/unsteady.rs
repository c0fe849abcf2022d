//! The table `[steady.links]`: links whose latency, rate, loss and order change until the last fault.
//! Afterwards `[network]` applies, and the nodes must adapt what they have measured.

use crate::base::queue::Time;
use crate::base::random::uniform;
use crate::file::check::within;
use crate::file::setup::{MAX_MS, Setup};
use anyhow::{Result, ensure};
use rand_xoshiro::Xoshiro256PlusPlus;
use serde::{Deserialize, Serialize};

/// A late datagram takes this much longer, so that later ones overtake it.
const LATE_MS: f64 = 5.0;

/// The bounds within which the conditions of the links are drawn.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub(crate) struct LinkBounds {
    every_ms: u64,
    max_latency_ms: u32,
    #[serde(default)]
    max_slowdown_percent: u32,
    #[serde(default)]
    max_loss_percent: u32,
    #[serde(default)]
    max_late_percent: u32,
}

/// The conditions of all links for one period.
#[derive(Clone, Copy, Debug)]
pub(crate) struct LinkConditions {
    pub(crate) until: Time,
    latency_ms: f64,
    /// The share of `network.mbit` that a link carries.
    pub(crate) rate_share: f64,
    pub(crate) loss: f64,
    late: f64,
}

impl LinkBounds {
    pub(crate) fn check(self, setup: &Setup) -> Result<()> {
        within("steady.links.every-ms", self.every_ms, 1, MAX_MS)?;
        within("steady.links.max-slowdown-percent", self.max_slowdown_percent, 0, 99)?;
        within("steady.links.max-loss-percent", self.max_loss_percent, 0, 100)?;
        within("steady.links.max-late-percent", self.max_late_percent, 0, 100)?;
        let has_rate = self.max_slowdown_percent == 0 || setup.network.mbit.is_some();
        ensure!(has_rate, "steady.links.max-slowdown-percent needs a rate; set network.mbit");
        Ok(())
    }

    pub(crate) fn draw(self, now: Time, random: &mut Xoshiro256PlusPlus) -> LinkConditions {
        // Half of the draws are 0: a link without one kind of trouble makes the nodes optimistic.
        let mut up_to = |most: u32| f64::from(most) * (2.0 * uniform(random) - 1.0).max(0.0);
        LinkConditions {
            until: now.after_ms(self.every_ms as f64),
            latency_ms: up_to(self.max_latency_ms),
            rate_share: 1.0 - up_to(self.max_slowdown_percent) / 100.0,
            loss: up_to(self.max_loss_percent) / 100.0,
            late: up_to(self.max_late_percent) / 100.0,
        }
    }
}

impl LinkConditions {
    /// Draws the latency of one datagram.
    pub(crate) fn latency_ms(self, random: &mut Xoshiro256PlusPlus) -> f64 {
        if uniform(random) < self.late { self.latency_ms + LATE_MS } else { self.latency_ms }
    }
}
