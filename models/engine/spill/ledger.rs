//! The progress of a worker between two breadth-first levels: everything that a checkpoint needs.
//! It is equal on all workers, except for the references to each worker's own data (`SegmentList`).

use super::SpillError;
use super::folder::{Folder, LOCK, io};
use super::owner::BUCKET_BITS;
use super::paths::Path;
use super::segments::{SegmentList, encode};
use crate::property::{Property, PropertyKind};
use crate::{Coverage, Marks, Progress};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::Write;
use std::time::Duration;
use xxhash_rust::xxh3::xxh3_64;

#[derive(Serialize, Deserialize)]
pub(super) struct Ledger {
    /// How many layers the search has processed, forward or backward. File names begin with this
    /// number.
    pub(super) levels: u32,
    pub(super) phase: Phase,
    /// The states at each depth, stored as paths from the initial state. A layer's paths are
    /// dropped when the search no longer needs them.
    pub(super) layers: Vec<Layer>,
    /// The state fingerprints that this worker is responsible for, as lists with one segment for
    /// each hash bucket. While the search explores, there is one list for each depth. During the
    /// reachability check, the lists contain the states that are known to reach the goal.
    pub(super) runs: Vec<SegmentList>,
    pub(super) counts: Counts,
    pub(super) findings: Findings,
    pub(super) exchanged_bytes: u64,
    pub(super) elapsed: Duration,
}

#[derive(Clone, Copy, Serialize, Deserialize)]
pub(super) enum Phase {
    Start,
    Forward,
    Backward(Sweep),
    /// The search has ended: it has visited all states, or has refuted every property.
    Done {
        is_exhausted: bool,
    },
}

/// The position of the reachability check: the breadth-first layer to examine next, and the
/// direction. The check goes both up and down, because steps lead to deeper and to shallower
/// states.
#[derive(Clone, Copy, Serialize, Deserialize)]
pub(super) struct Sweep {
    pub(super) depth: usize,
    goes_deeper: bool,
}

impl From<usize> for Sweep {
    fn from(depth: usize) -> Sweep {
        Sweep { depth, goes_deeper: false }
    }
}

impl Sweep {
    pub(super) fn next(self, deepest: usize) -> Sweep {
        match self.goes_deeper {
            true if self.depth < deepest => Sweep { depth: self.depth + 1, ..self },
            false if self.depth > 0 => Sweep { depth: self.depth - 1, ..self },
            goes_deeper => Sweep { goes_deeper: !goes_deeper, ..self },
        }
    }
}

#[derive(Serialize, Deserialize)]
pub(super) struct Layer {
    /// The number of states in the layer, over all workers.
    pub(super) states: u64,
    /// The number of chunks (groups of states) that each worker stores for this layer. Some chunks
    /// may be empty. Chunks are assigned round-robin: with `size` workers, chunk `c` goes to worker
    /// `c % size`, at the index `c / size` in that worker's `paths`.
    pub(super) rounds: usize,
    pub(super) paths: SegmentList,
    /// The search's counts before any state of this layer was expanded.
    pub(super) before: Counts,
    /// How many states of all layers were undecided ([`Ledger::undecided`]) when the reachability
    /// check (`backward.rs`) last examined this layer. The check skips the layer until that number
    /// changes, because the result would be the same.
    pub(super) examined_at: Option<u64>,
}

#[derive(Clone, Copy, Default, Serialize, Deserialize)]
pub(super) struct Counts {
    pub(super) coverage: Coverage,
    pub(super) marks: Marks,
    pub(super) depth: u32,
    pub(super) agreed: u64,
    pub(super) agreed_on_something: u64,
    /// The number of entries in the cache of nested searches (`known.rs`). Each worker has its own
    /// cache, and this is the size of the largest.
    pub(super) known: u64,
}

#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Findings {
    pub(super) asked: Vec<Property>,
    /// The properties that are not refuted.
    pub(super) open: Vec<Property>,
    pub(super) refuted: Vec<(Property, Path)>,
    /// The first state found on a cycle that violates liveness. The violation is reported only
    /// after all states are visited, as in the in-memory search.
    pub(super) diverging: Option<Path>,
    /// The search looks for the coverage flags in `Space::wanted`. This is the path to the state
    /// whose steps most recently set such a flag for the first time.
    pub(super) marked_at: Path,
}

impl Findings {
    /// Whether these findings belong to a search for exactly the properties in `asked`. Each of
    /// them must be listed as open or refuted, and no other property may be listed.
    fn are_about(&self, asked: &[Property]) -> bool {
        let known = self.open.iter().chain(self.refuted.iter().map(|(property, _)| property));
        self.asked == asked && BTreeSet::from_iter(known) == BTreeSet::from_iter(asked)
    }

    /// Records `path`, if there is one, as the counterexample of all properties of this kind.
    pub(super) fn refute(&mut self, kind: PropertyKind, path: Option<Path>) {
        let properties = kind.among(&self.asked).into_iter();
        self.refuted.extend(properties.filter_map(|property| Some((property, path.clone()?))));
    }
}

impl Ledger {
    pub(super) fn new(asked: &[Property]) -> Ledger {
        Ledger {
            levels: 0,
            phase: Phase::Start,
            layers: Vec::new(),
            runs: Vec::new(),
            counts: Counts::default(),
            findings: Findings {
                asked: asked.to_vec(),
                open: asked.to_vec(),
                refuted: Vec::new(),
                diverging: None,
                marked_at: Path::new(),
            },
            exchanged_bytes: 0,
            elapsed: Duration::ZERO,
        }
    }

    /// Validates a ledger that was read from a checkpoint: its counts must be consistent with each
    /// other and with the files in `folder`. The checksum detects accidental damage, but not
    /// inconsistent content.
    fn is_possible(&self, folder: &Folder) -> bool {
        let fits = |counts: &Counts| {
            counts.coverage.is_possible()
                && counts.depth <= self.levels
                && [counts.agreed_on_something, counts.agreed, 1 + counts.coverage.all().new]
                    .is_sorted()
        };
        let has_layer = match self.phase {
            Phase::Start | Phase::Done { .. } => self.layers.is_empty(),
            Phase::Forward => !self.layers.is_empty(),
            Phase::Backward(sweep) => sweep.depth < self.layers.len(),
        };
        has_layer
            && fits(&self.counts)
            && self.layers.iter().all(|layer| {
                fits(&layer.before)
                    && layer.states.max(layer.rounds as u64) <= 1 + self.counts.coverage.all().steps
            })
            && self.elapsed.as_secs() <= u64::from(u32::MAX)
            && self.segment_lists().all(|list| list.is_possible(folder))
    }

    pub(super) fn segment_lists(&self) -> impl Iterator<Item = &SegmentList> {
        self.layers.iter().map(|layer| &layer.paths).chain(&self.runs)
    }

    pub(super) fn name(&self, what: &str) -> String {
        format!("{}-{what}", self.levels)
    }

    /// Marks the search as finished. Drops the references to its data files, so that the next
    /// checkpoint deletes them.
    pub(super) fn finish(&mut self, is_exhausted: bool) {
        (self.layers, self.runs) = Default::default();
        self.phase = Phase::Done { is_exhausted };
    }

    /// The number of states not yet known to reach the goal.
    pub(super) fn undecided(&self) -> u64 {
        self.layers.iter().map(|layer| layer.states).sum()
    }

    pub(super) fn progress(&self, memory_bytes: u64) -> Progress {
        let Counts { coverage, depth, agreed, agreed_on_something, known, .. } = self.counts;
        Progress {
            unique: 1 + coverage.all().new,
            generated: coverage.all().steps,
            queue: match self.phase {
                Phase::Backward(_) => self.undecided(),
                _ => self.layers.last().map_or(0, |layer| layer.states),
            },
            depth,
            memory_bytes,
            visited_bytes: 0,
            agreed,
            agreed_on_something,
            known,
            extra_bits: BUCKET_BITS,
            exchanged_bytes: self.exchanged_bytes,
        }
    }
}

const LEDGER: &str = "ledger-";

impl Folder {
    /// Lists the checkpoints in this folder. Each is identified by the number of breadth-first
    /// levels that the search had completed.
    pub(super) fn checkpoints(&self) -> Result<Vec<u32>, SpillError> {
        let levels = |name: &String| name.strip_prefix(LEDGER)?.parse().ok();
        Ok(self.names()?.iter().filter_map(levels).collect())
    }

    pub(super) fn load(&self, levels: u32, asked: &[Property]) -> Result<Ledger, SpillError> {
        let path = self.path(&format!("{LEDGER}{levels}"));
        let bytes = fs::read(&path).map_err(io("read", &path))?;
        let whole = bytes.split_last_chunk().filter(|(it, sum)| xxh3_64(it).to_le_bytes() == **sum);
        let ledger = whole.and_then(|(it, _)| postcard::from_bytes::<Ledger>(it).ok());
        ledger
            .filter(|ledger| {
                ledger.levels == levels
                    && ledger.findings.are_about(asked)
                    && ledger.is_possible(self)
            })
            .ok_or(SpillError::Damaged(path))
    }

    /// Writes `ledger` as a checkpoint file. The write is atomic: after a crash, the file is either
    /// complete or absent.
    pub(super) fn save(&self, ledger: &Ledger) -> Result<(), SpillError> {
        let (draft, path) = (self.path("draft"), self.path(&format!("{LEDGER}{}", ledger.levels)));
        let mut bytes = encode(ledger);
        bytes.extend(xxh3_64(&bytes).to_le_bytes());
        let save = || {
            let mut file = File::create(&draft)?;
            file.write_all(&bytes)?;
            file.sync_all()?;
            fs::rename(&draft, &path)?;
            if cfg!(unix) { File::open(&self.path)?.sync_all() } else { Ok(()) }
        };
        save().map_err(io("write", &path))
    }

    /// Removes all files that the checkpoint `ledger` does not need. Old checkpoint files are
    /// removed first, so that a crash cannot leave a checkpoint that refers to a missing file.
    pub(super) fn keep_only(&self, ledger: &Ledger) -> Result<(), SpillError> {
        let own = format!("{LEDGER}{}", ledger.levels);
        let segment_lists = ledger.segment_lists();
        let needed: Vec<&String> =
            segment_lists.flat_map(|list| &list.file).chain([&own]).collect();
        let mut names = self.names()?;
        names.retain(|name| name != LOCK && !needed.contains(&name));
        names.sort_by_key(|name| !name.starts_with(LEDGER));
        names.iter().try_for_each(|name| self.remove(name))
    }
}
