//! Finds the journal files of a cluster's nodes, and merges their events into one sequence.

use super::refinement::Refiner;
use anyhow::{Context as _, Result, anyhow, bail, ensure};
use dynamo_protocol::ids::NodeId;
use dynamo_udp::journal::Unrecorded;
use dynamo_udp::journal::files::ENDING;
use dynamo_udp::journal::format::Header;
use dynamo_udp::journal::join::Joined;
use dynamo_udp::journal::run::{JournalEvent, Run};
use dynamo_udp::journal::segment::Segment;
use indicatif::{ProgressBar, ProgressStyle};
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::BufReader;
use std::path::PathBuf;

/// The journal of one node.
pub struct Journal {
    /// The header of one of the journal's segment files.
    pub(super) header: Header,
    /// The segment files, by segment number.
    segments: BTreeMap<u64, PathBuf>,
}

impl Journal {
    /// Whether a running node still writes this journal. Such a node holds a lock on the last
    /// segment file.
    pub(super) fn grows(&self) -> bool {
        let last = self.segments.values().next_back().and_then(|it| File::open(it).ok());
        last.is_some_and(|it| matches!(it.try_lock_shared(), Err(fs::TryLockError::WouldBlock)))
    }
}

/// Groups the journal files under `paths` by node. Returns one journal for each node, and the empty
/// files, which it has skipped. A node leaves an empty file if its disk is full, or if it exits
/// before its first write.
pub fn open(paths: &[PathBuf]) -> Result<(Vec<Journal>, Vec<PathBuf>)> {
    let mut files = files(paths)?;
    let is_empty = |file: &PathBuf| fs::metadata(file).is_ok_and(|about| about.len() == 0);
    let has_content = !files.iter().all(is_empty);
    let empty = files.extract_if(.., |file| has_content && is_empty(file)).collect();
    let mut nodes: BTreeMap<NodeId, Journal> = BTreeMap::new();
    for file in files {
        let from = BufReader::new(File::open(&file)?);
        let header = Segment::open(from).map(|segment| segment.header);
        let header = header.map_err(|error| anyhow!("{} {error}", file.display()))?;
        let first = nodes.values().next().map(|journal| &journal.header);
        ensure!(
            first.is_none_or(|it| it.founding == header.founding && it.cluster == header.cluster),
            "{} is of another cluster than the files before it; name the journals of one cluster",
            file.display()
        );
        let number = header.segment;
        let new = || Journal { header: header.clone(), segments: BTreeMap::new() };
        let segments = &mut nodes.entry(header.node).or_insert_with(new).segments;
        if let Some(other) = segments.insert(number, file.clone())
            && other.canonicalize()? != file.canonicalize()?
        {
            bail!(
                "{} and {} are the same part of the journal of {}; name the journals of one cluster",
                other.display(),
                file.display(),
                header.name
            );
        }
    }
    Ok((nodes.into_values().collect(), empty))
}

/// Expands `paths` to a list of journal files. A folder stands for all journal files in it.
fn files(paths: &[PathBuf]) -> Result<Vec<PathBuf>> {
    let mut files = Vec::new();
    for path in paths {
        let unreadable = || format!("cannot read {}; name a journal or its folder", path.display());
        if !path.is_dir() {
            File::open(path).with_context(unreadable)?;
            files.push(path.clone());
            continue;
        }
        let before = files.len();
        for entry in fs::read_dir(path).with_context(unreadable)? {
            let file = entry.with_context(unreadable)?.path();
            files.extend(Some(file).filter(|it| it.extension().is_some_and(|end| end == ENDING)));
        }
        ensure!(
            files.len() > before,
            "{} has no journal; name the folder that `dynamo node --journal` writes to",
            path.display()
        );
    }
    Ok(files)
}

/// Merges the events of all journals into one sequence, in the order of [`Joined`], and shows a
/// progress bar. Each item has the node's index in `journals`, the event, and the result of
/// [`unrecorded`]. That result is `Some` if the event receives a message whose sending no journal
/// records.
///
/// `refiners` compare the steps with the proved model. Pass one for each journal, or none.
pub(super) fn joined<'a>(
    journals: &[Journal],
    refiners: &'a [RefCell<Refiner>],
) -> impl Iterator<Item = (usize, JournalEvent, Option<Unrecorded>)> + use<'a> {
    let size = |path: &PathBuf| path.metadata().map_or(0, |it| it.len());
    let all = journals.iter().flat_map(|it| it.segments.values());
    let progress = ProgressBar::new(all.map(size).sum());
    let style = "{bytes} of {total_bytes}  {elapsed}, {eta} left";
    progress.set_style(ProgressStyle::with_template(style).expect("a constant template"));
    let runs = journals.iter().enumerate().map(|(at, Journal { header, segments })| {
        let progress = progress.clone();
        let open = move |path: PathBuf| {
            // Put the progress counter inside the `BufReader`, so that it is updated only when the
            // buffer is refilled. Updating it for each journal frame would take a tenth of the run
            // time.
            let file = File::open(&path).map(|file| BufReader::new(progress.wrap_read(file)));
            (path.display().to_string(), file)
        };
        let segments: Vec<PathBuf> = segments.values().cloned().collect();
        let mut run = Run::new(segments.into_iter().map(open));
        let next = move || match refiners.get(at) {
            Some(refiner) => run.next_observed(&mut *refiner.borrow_mut()),
            None => run.next(),
        };
        (header.node, std::iter::from_fn(next))
    });
    let mut joined = Joined::new(runs.collect::<Vec<_>>());
    std::iter::from_fn(move || {
        let Some((at, event)) = joined.next() else {
            progress.finish_and_clear();
            return None;
        };
        Some((at, event, joined.unrecorded()))
    })
}
