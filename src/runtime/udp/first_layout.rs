//! Computes a cluster's first layout once. For 300 founders and 16,384 partitions that takes a
//! second, because the founders join one by one.
//!
//! A process keeps the layout in memory. For a large cluster, it also saves the layout in the data
//! folder. That file is only a cache: a node computes the layout again if the file is missing, is
//! damaged, or was written for other settings.

use anyhow::Result;
use dynamo_protocol::encoding::append;
use dynamo_protocol::ring::{Layout, Member};
use dynamo_server::cluster::ClusterTable;
use std::path::Path;
use std::sync::{Mutex, PoisonError};
use xxhash_rust::xxh3::{xxh3_64, xxh3_128};

const FILE: &str = "first-layout";

/// A layout is saved only if its cluster has at least this many founders.
const MANY_FOUNDERS: usize = 16;

/// The result of the latest call of `get` in this process, with the hash of the settings from which
/// that layout was computed.
static LAST: Mutex<Option<(u128, Layout)>> = Mutex::new(None);

/// The inputs of a cluster's first layout, and the data folder that may hold the result.
pub(super) struct FirstLayout<'a> {
    pub(super) cluster: &'a ClusterTable,
    pub(super) founders: Vec<Member>,
    pub(super) folder: &'a Path,
}

impl FirstLayout<'_> {
    fn hash_of_inputs(&self) -> u128 {
        let mut bytes = Vec::new();
        append(&(self.cluster.strategy, self.cluster.n, &self.founders), &mut bytes);
        xxh3_128(&bytes)
    }

    pub(super) fn get(&self) -> Result<Layout> {
        let inputs = self.hash_of_inputs();
        let mut last = LAST.lock().unwrap_or_else(PoisonError::into_inner);
        let fits = |(known, _): &(u128, Layout)| *known == inputs;
        let layout = match last.take().filter(fits).or_else(|| self.read().filter(fits)) {
            Some((_, layout)) => layout,
            None => self.cluster.layout(self.founders.clone())?,
        };
        *last = Some((inputs, layout.clone()));
        Ok(layout)
    }

    fn read(&self) -> Option<(u128, Layout)> {
        let bytes = std::fs::read(self.folder.join(FILE)).ok()?;
        let (content, checksum) = bytes.split_last_chunk()?;
        (xxh3_64(content) == u64::from_le_bytes(*checksum))
            .then(|| postcard::from_bytes(content).ok())?
    }

    /// Saves the first layout of a large cluster in the data folder, unless the folder already holds
    /// a layout that was computed from the same settings.
    pub(super) fn keep(&self) {
        let inputs = self.hash_of_inputs();
        if self.founders.len() < MANY_FOUNDERS
            || self.read().is_some_and(|(known, _)| known == inputs)
        {
            return;
        }
        let Ok(layout) = self.get() else { return };
        let mut bytes = Vec::new();
        append(&(inputs, layout), &mut bytes);
        bytes.extend(xxh3_64(&bytes).to_le_bytes());
        // The node can start without the file, so a failed write is ignored.
        let _ = std::fs::write(self.folder.join(FILE), bytes);
    }
}
