//! The size of a log, for metrics. Nothing here reads a file.

use super::Log;

/// The size of a log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Usage {
    pub(crate) objects: u64,
    /// The total size of the log's files, in bytes.
    pub(crate) bytes: u64,
    /// The size of the records that are still current. It is a part of `bytes`.
    pub(crate) live_bytes: u64,
}

impl<F> Log<F> {
    pub fn usage(&self) -> Usage {
        let bytes = self.sealed.values().sum::<u64>() + self.end;
        Usage { objects: self.index.objects, bytes, live_bytes: self.index.live }
    }
}
