//! The table `[steady.links]` of a setup file: the latency, bandwidth, loss and reordering of the
//! links change at random until the last fault. Afterwards the table `[network]` applies. This
//! tests that the nodes correct their outdated measurements of the links.

use crate::base::queue::Time;
use crate::base::random::uniform;
use rand_xoshiro::Xoshiro256PlusPlus;
use serde::{Deserialize, Serialize};

/// The extra latency of a datagram that is chosen to be late, in milliseconds. Later datagrams can
/// then overtake it.
const LATE_MS: f64 = 5.0;

/// The table `[steady.links]`. Every `every_ms`, the simulator draws new random conditions for the
/// links, up to these maximum values.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub(crate) struct LinkBounds {
    pub(super) every_ms: u64,
    max_latency_ms: u32,
    #[serde(default)]
    pub(super) max_slowdown_percent: u32,
    #[serde(default)]
    pub(super) max_loss_percent: u32,
    #[serde(default)]
    pub(super) max_late_percent: u32,
}

/// The network conditions that apply to all links until the time `until`.
#[derive(Clone, Copy, Debug)]
pub(crate) struct LinkConditions {
    pub(crate) until: Time,
    latency_ms: f64,
    /// The fraction of the configured bandwidth (`network.mbit`) that a link has, from 0 to 1.
    pub(crate) rate_share: f64,
    pub(crate) loss: f64,
    late: f64,
}

impl LinkBounds {
    pub(crate) fn draw(self, now: Time, random: &mut Xoshiro256PlusPlus) -> LinkConditions {
        // Each value is 0 in half of the draws. In such a good period the nodes' estimates become
        // optimistic, and a later bad period then tests how they adapt.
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
