//! Delayed duplicate detection: finds out which states of a level are new (Korf, "Best-first
//! frontier search with delayed duplicate detection", AAAI 2004).
//!
//! Fingerprints are divided into buckets, and one worker owns each bucket. A *run* is the list of
//! fingerprints that one level has added. The owner first collects the look-ups (*queries*) of a
//! whole level. Then it handles one bucket at a time. It puts the bucket's queries into a hash
//! table, and checks that bucket's part of every run against the table. So the disk is read
//! sequentially, and nothing is sorted.

use super::folder::CHUNK;
use super::paths::MOST_ACTIONS;
use super::segments::{SegmentList, Writer};
use super::{Halt, SpillError, Worker};
use crate::KINDS;
use hashbrown::HashTable;

/// The number of bits of a state's fingerprint that select its hash bucket. The disk stores 64
/// other bits. The bucket's bits need no storing, because they are equal within a bucket.
pub(super) const BUCKET_BITS: u8 = 10;
pub(super) const BUCKETS: usize = 1 << BUCKET_BITS;

/// Identifies one step (a state and an action) within one breadth-first level. Tickets sort in the
/// order in which the in-memory search takes the steps: by state, then by action.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct Ticket(u64);

/// The maximum number of steps that can start in one chunk (a group of states).
const STEPS: u64 = CHUNK * MOST_ACTIONS as u64;

impl Ticket {
    #[inline]
    pub(super) fn new(chunk: usize, place: usize, action: usize, kind: u8) -> Ticket {
        let step = chunk as u64 * STEPS + (place * MOST_ACTIONS + action) as u64;
        Ticket(step * KINDS as u64 + u64::from(kind))
    }

    pub(super) fn chunk(self) -> usize {
        (self.0 / KINDS as u64 / STEPS) as usize
    }

    /// The number of this step among the steps of its chunk of states. [`place_and_action`] splits
    /// the number into the state's index and the action's index.
    pub(super) fn step(self) -> u32 {
        (self.0 / KINDS as u64 % STEPS) as u32
    }

    pub(super) fn kind(self) -> u8 {
        (self.0 % KINDS as u64) as u8
    }
}

pub(super) fn place_and_action(step: u32) -> (usize, u16) {
    (step as usize / MOST_ACTIONS, (step as usize % MOST_ACTIONS) as u16)
}

/// A request to another worker to look up a state's fingerprint. The first 8 bytes are the
/// fingerprint's lower 64 bits. The last 8 bytes identify the step that led to the state
/// (`Ticket`), and the hash bucket at the receiving worker.
type Query = [u8; 16];

fn parts(query: &Query) -> (u64, Ticket, usize) {
    let query = u128::from_le_bytes(*query);
    let rest = (query >> 64) as u64;
    (query as u64, Ticket(rest >> BUCKET_BITS), rest as usize % BUCKETS)
}

/// The fingerprint look-ups that this worker will send in one round, with one buffer for each
/// receiving worker.
pub(super) struct Outbox(Vec<Vec<u8>>);

impl Outbox {
    pub(super) fn new(workers: usize) -> Outbox {
        Outbox(vec![Vec::new(); workers])
    }

    #[inline]
    pub(super) fn ask(&mut self, fingerprint: u128, ticket: Ticket) {
        let (bucket, workers) = ((fingerprint >> 64) as u32 % BUCKETS as u32, self.0.len() as u32);
        let rest = ticket.0 << BUCKET_BITS | u64::from(bucket / workers);
        let query = u128::from(rest) << 64 | u128::from(fingerprint as u64);
        self.0[(bucket % workers) as usize].extend_from_slice(&query.to_le_bytes());
    }
}

/// A direct-mapped cache of the state fingerprints that this worker has recently sent for a
/// duplicate check. A cached fingerprint is not sent again, because the search needs only the first
/// step to each state. The cache saves about half of all look-ups.
pub(super) struct Recent(Vec<u64>);

/// The number of slots in the cache `Recent`. It is a multiple of the number of buckets, so that
/// all fingerprints in one slot belong to the same bucket.
const RECENT: usize = 1 << 15;

impl Recent {
    /// Empties `steps`. For each fingerprint that is not in this cache, adds a look-up request to
    /// `outbox`. The first loop has no branches, so that the CPU can overlap its memory accesses.
    pub(super) fn ask(&mut self, steps: &mut Vec<(u128, Ticket)>, outbox: &mut Outbox) {
        let mut kept = 0;
        for index in 0..steps.len() {
            let step @ (fingerprint, _) = steps[index];
            let slot = &mut self.0[(fingerprint >> 64) as usize % RECENT];
            steps[kept] = step;
            kept += usize::from(std::mem::replace(slot, fingerprint as u64) != fingerprint as u64);
        }
        steps
            .drain(..)
            .take(kept)
            .for_each(|(fingerprint, ticket)| outbox.ask(fingerprint, ticket));
    }
}

impl Default for Recent {
    fn default() -> Recent {
        Recent(vec![0; RECENT])
    }
}

/// Selects which look-ups of state fingerprints a worker answers. An answer is the `Ticket` that
/// identifies the step which led to the state.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Reply {
    /// Answer only look-ups of new fingerprints. If several steps led to the same new fingerprint,
    /// answer only the first step.
    FirstOfNew,
    /// Answer every step whose fingerprint is already known. New fingerprints are not stored.
    AllOfKnown,
    Never,
}

/// The requests to look up state fingerprints that one worker has received during a breadth-first
/// level. They are grouped by hash bucket. Within a bucket, they are in the order of their steps.
pub(super) struct Inbox {
    name: String,
    spilled: Vec<SegmentList>,
    buckets: Vec<Vec<Query>>,
    in_memory: u64,
    all: u64,
}

impl Inbox {
    /// An empty inbox. `name` is the file name for the new fingerprints.
    pub(super) fn new(worker: &Worker, name: String) -> Inbox {
        let buckets = vec![Vec::new(); BUCKETS.div_ceil(worker.team.size())];
        Inbox { name, spilled: Vec::new(), buckets, in_memory: 0, all: 0 }
    }

    /// Sends the look-up requests in `outbox` to the other workers, and receives their requests for
    /// this worker.
    pub(super) fn swap(&mut self, worker: &mut Worker, outbox: Outbox) -> Result<(), SpillError> {
        for parcel in worker.exchange(outbox.0)? {
            let queries: &[Query] = parcel.as_chunks().0;
            queries.iter().for_each(|query| self.buckets[parts(query).2].push(*query));
            self.in_memory += queries.len() as u64;
            self.all += queries.len() as u64;
        }
        if self.in_memory * size_of::<Query>() as u64 > most_bytes(worker) {
            let mut writer = Writer::new(format!("{}-queries-{}", self.name, self.spilled.len()));
            for bucket in &mut self.buckets {
                writer.push(&worker.folder, bucket.as_flattened())?;
                bucket.clear();
            }
            self.spilled.push(writer.scratch());
            self.in_memory = 0;
        }
        Ok(())
    }

    /// Finds out which of the received state fingerprints are new, and returns those. `runs` are
    /// the stored lists of known fingerprints. Also answers the workers that sent the look-ups;
    /// `reply` selects which look-ups get an answer. Calls `hear` with each answer that this worker
    /// receives.
    pub(super) fn answer(
        mut self,
        worker: &mut Worker,
        runs: &[SegmentList],
        reply: Reply,
        mut hear: impl FnMut(Ticket),
    ) -> Result<SegmentList, Halt> {
        let (workers, buckets) = (worker.team.size(), self.buckets.len());
        let most = worker.gather(&self.all)?.into_iter().max().unwrap_or(0);
        let mut run = Writer::new(self.name.clone());
        let (mut new, mut buffer) = (HashTable::new(), Vec::new());
        let pass = worker.folder.sizes.pass_queries;
        let at_a_time = (buckets as u64 * pass / most.max(pass)).max(1) as usize;
        for first in (0..buckets).step_by(at_a_time) {
            worker.heed_limits()?;
            let mut replies = vec![Vec::new(); workers];
            let mut send = |ticket: Ticket| {
                replies[ticket.chunk() % workers].extend_from_slice(&ticket.0.to_le_bytes());
            };
            for bucket in first..buckets.min(first + at_a_time) {
                let queries = self.take(worker, bucket, &mut buffer)?;
                first_tickets(&mut new, &queries);
                for run in runs.iter().filter(|_| !queries.is_empty()) {
                    remove_known(&mut new, run.read(&worker.folder, bucket, &mut buffer)?);
                }
                if reply == Reply::AllOfKnown {
                    let is_known = |&(it, ..): &(u64, _, _)| new.find(it, |e| e.0 == it).is_none();
                    queries.iter().map(parts).filter(is_known).for_each(|it| send(it.1));
                    continue;
                }
                let segment: Vec<[u8; 8]> = new.iter().map(|(it, _)| it.to_le_bytes()).collect();
                run.push(&worker.folder, segment.as_flattened())?;
                new.iter().filter(|_| reply == Reply::FirstOfNew).for_each(|it| send(it.1));
            }
            for parcel in worker.exchange(replies)? {
                parcel.as_chunks().0.iter().for_each(|it| hear(Ticket(u64::from_le_bytes(*it))));
            }
        }
        let mut files = self.spilled.iter().flat_map(|list| &list.file);
        files.try_for_each(|file| worker.folder.remove(file))?;
        Ok(run.durable(&worker.folder)?)
    }

    fn take(
        &mut self,
        worker: &Worker,
        bucket: usize,
        buffer: &mut Vec<u8>,
    ) -> Result<Vec<Query>, SpillError> {
        let mut queries = Vec::new();
        for list in &self.spilled {
            queries.extend_from_slice(list.read(&worker.folder, bucket, buffer)?.as_chunks().0);
        }
        queries.extend(std::mem::take(&mut self.buckets[bucket]));
        Ok(queries)
    }
}

/// Returns how much memory a worker may use for fingerprints that wait to be looked up. The limit
/// is low on purpose: the operating system makes better use of the memory by caching the files of
/// known fingerprints.
fn most_bytes(worker: &Worker) -> u64 {
    let threads = worker.limits.threads.map_or(worker.team.size(), usize::from) as u64;
    let share = worker.limits.process.map_or(u64::MAX, |it| it.limit_bytes / 8 / threads);
    share.min(worker.folder.sizes.inbox_bytes)
}

fn first_tickets(table: &mut HashTable<(u64, Ticket)>, queries: &[Query]) {
    table.clear();
    for (fingerprint, ticket, _) in queries.iter().map(parts) {
        let entry = table.entry(fingerprint, |it| it.0 == fingerprint, |it| it.0);
        entry.or_insert((fingerprint, ticket));
    }
}

fn remove_known(table: &mut HashTable<(u64, Ticket)>, segment: &[u8]) {
    for known in segment.as_chunks().0.iter().map(|bytes| u64::from_le_bytes(*bytes)) {
        if let Ok(entry) = table.find_entry(known, |it| it.0 == known) {
            entry.remove();
        }
    }
}
