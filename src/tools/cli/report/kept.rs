//! Saves the results of long computations, so that an interrupted run can resume. The file has one
//! JSON object per line.

use anyhow::{Context as _, Result};
use serde::{Serialize, de::DeserializeOwned};
use std::fs::OpenOptions;
use std::io::Write as _;
use std::path::{Path, PathBuf};

pub trait KeptFinding: Clone + Serialize + DeserializeOwned {
    /// Whether this record is the complete result for `key`, which identifies all inputs of the
    /// computation. If a limit stopped the computation, the result is incomplete and must be
    /// computed again.
    fn tells(&self, key: &str) -> bool;
}

/// A cache of results that is stored in a file. If `path` is `None`, nothing is saved.
pub(crate) struct Kept<R> {
    path: Option<PathBuf>,
    records: Vec<R>,
}

impl<R: KeptFinding> Kept<R> {
    /// Reads the results of a file. The file need not exist yet.
    pub(crate) fn open(path: Option<&Path>) -> Result<Kept<R>> {
        let records = path.filter(|path| path.exists()).map_or(Ok(Vec::new()), read)?;
        Ok(Kept { path: path.map(PathBuf::from), records })
    }

    /// The complete result for `key`, if it was saved.
    pub(crate) fn known(&self, key: &str) -> Option<R> {
        self.records.iter().find(|record| record.tells(key)).cloned()
    }

    /// Appends a result to the file.
    pub(crate) fn keep(&mut self, record: &R) -> Result<()> {
        let Some(path) = &self.path else { return Ok(()) };
        let failed = || format!("cannot write {}", path.display());
        let mut file =
            OpenOptions::new().create(true).append(true).open(path).with_context(failed)?;
        // Begin with a line break, because an interrupted run may have left an incomplete line.
        write!(file, "\n{}\n", line(record)?).with_context(failed)?;
        self.records.push(record.clone());
        Ok(())
    }
}

/// The results in a file. Incomplete lines, which an interrupted run leaves, are skipped.
fn read<R: KeptFinding>(path: &Path) -> Result<Vec<R>> {
    let text = std::fs::read_to_string(path);
    let text = text.with_context(|| format!("cannot read {}", path.display()))?;
    Ok(text.lines().filter_map(|line| serde_json::from_str(line).ok()).collect())
}

pub fn line(record: &impl Serialize) -> Result<String> {
    serde_json::to_string(record).context("a record is JSON")
}
