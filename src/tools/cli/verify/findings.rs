//! Runs a long job as a series of tasks. Each task's result is printed as soon as it is known, and
//! saved for `--resume`.

use super::check::progress::Meters;
use super::{is_interrupted, say};
use crate::report::Sheet;
use crate::report::kept::{Kept, KeptFinding, line};
use anyhow::Result;
use clap::Args;
use dynamo_models::search::Progress;
use serde::Serialize;
use std::path::{Path, PathBuf};

/// Command-line flags that control how results are printed and saved.
#[derive(Args)]
pub(super) struct Findings {
    /// Save results in this file, and reuse those that it already has
    #[arg(long, value_name = "FILE")]
    pub(super) resume: Option<PathBuf>,
    /// Print one JSON object per result, each on its own line
    #[arg(long)]
    json: bool,
    /// Print the table as Markdown
    #[arg(long, conflicts_with = "json")]
    markdown: bool,
}

impl Findings {
    pub(super) fn is_for_people(&self) -> bool {
        !self.json && !self.markdown
    }

    /// With `--json`, prints one result as a line of JSON. Otherwise does nothing.
    pub(super) fn say_one(&self, record: &impl Serialize) -> Result<()> {
        if self.json { say(format_args!("{}\n", line(record)?)) } else { Ok(()) }
    }

    /// Prints the table of all results and its legend. With `--json`, does nothing, because each
    /// result was already printed.
    pub(super) fn say_all(&self, sheet: &Sheet, legend: &str) -> Result<()> {
        let table = match (self.json, self.markdown) {
            (true, _) => return Ok(()),
            (_, true) => sheet.markdown(),
            _ => sheet.text(),
        };
        say(format_args!("{table}\n\n{legend}\n"))
    }
}

/// A long job that is split into pieces. It shows each piece's progress and saves its result.
pub(super) struct Work<R> {
    kept: Kept<R>,
    meters: Meters,
}

impl<R: KeptFinding> Work<R> {
    /// Opens the file of saved results, and a progress bar for `pieces` pieces of work.
    pub(super) fn open(path: Option<&Path>, pieces: usize) -> Result<Work<R>> {
        Ok(Work { kept: Kept::open(path)?, meters: Meters::new(pieces) })
    }

    /// Returns the saved result for `key`, or else runs `work` and saves its result. Returns `None`
    /// after Ctrl-C.
    pub(super) fn find(
        &mut self,
        name: &str,
        key: &str,
        work: impl FnOnce(&mut dyn FnMut(&Progress) -> bool) -> Result<R>,
    ) -> Result<Option<R>> {
        let known = self.kept.known(key);
        let is_known = known.is_some();
        let meter = self.meters.start(name);
        let record = known.map_or_else(|| work(&mut |progress| meter.show(progress)), Ok)?;
        meter.finish();
        if is_interrupted() {
            return Ok(None);
        }
        if !is_known {
            self.kept.keep(&record)?;
        }
        Ok(Some(record))
    }
}
