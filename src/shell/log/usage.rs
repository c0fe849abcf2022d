//! The size of a log, for metrics. Nothing here reads a file.

use super::Log;

/// How much a log holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Usage {
    pub(crate) objects: u64,
    /// The length of all files.
    pub(crate) bytes: u64,
    /// The part of `bytes` that is not outdated.
    pub(crate) live_bytes: u64,
}

impl<F> Log<F> {
    pub fn usage(&self) -> Usage {
        let bytes = self.sealed.values().sum::<u64>() + self.end;
        Usage { objects: self.index.objects, bytes, live_bytes: self.index.live }
    }
}
