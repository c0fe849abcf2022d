//! Converts between the N, R and W of the settings and those of a layout, which an operator can
//! change in a running cluster.

use super::Settings;
use crate::ring::{Replication, Ring};

impl Replication {
    /// The N, R and W of `settings`.
    pub fn of(&Settings { n, r, w, .. }: &Settings) -> Replication {
        Replication { n, r, w }
    }

    /// Returns `settings` with its N, R and W replaced by those of `self`.
    pub fn over(self, settings: &Settings) -> Settings {
        Settings { n: self.n, r: self.r, w: self.w, ..*settings }
    }
}

impl Ring {
    /// Returns the N, R and W of this ring. They come from `settings`, unless an operator has
    /// changed them.
    pub fn replication(&self, settings: &Settings) -> Replication {
        self.replication.unwrap_or(Replication::of(settings))
    }
}
