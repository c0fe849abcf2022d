//! Delayed duplicate detection. Fingerprints are divided into buckets, and each bucket has an
//! owner. The owner collects the queries of a whole level. Then it takes a bucket at a time: the
//! queries go into a hash table, and the bucket's segment of every run streams past it. So the disk
//! is read in sequence, and nothing is sorted (Korf, "Best-first frontier search with delayed
//! duplicate detection", AAAI 2004). A *run* is the fingerprints that one level has added.

use super::paths::{CHUNK, MOST_ACTIONS};
use super::segments::{SegmentList, Writer};
use super::{Halt, SpillError, Worker};
use crate::KINDS;
use hashbrown::HashTable;

/// The number of fingerprint bits that select the bucket. They extend the 64 stored bits, and take
/// no space on disk.
pub(super) const BUCKET_BITS: u8 = 10;
pub(super) const BUCKETS: usize = 1 << BUCKET_BITS;

/// Identifies a step of a level. Tickets sort in the order of the in-memory search: by state, then
/// by action.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct Ticket(u64);

/// The maximum number of steps in a chunk.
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

    /// The step within its chunk: see [`place_and_action`].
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

/// A request to look up a fingerprint: its lower 64 bits, then the ticket and the bucket's index at
/// its owner.
type Query = [u8; 16];

fn parts(query: &Query) -> (u64, Ticket, usize) {
    let query = u128::from_le_bytes(*query);
    let rest = (query >> 64) as u64;
    (query as u64, Ticket(rest >> BUCKET_BITS), rest as usize % BUCKETS)
}

/// The queries of one round, for each worker.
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

/// A direct-mapped cache of the fingerprints that this worker has recently queried. Repeating a
/// query is useless, because the first one had the earlier ticket. This saves about half of all
/// queries.
pub(super) struct Recent(Vec<u64>);

/// The number of cache slots. It is a multiple of the number of buckets, so that a slot determines
/// the bucket.
const RECENT: usize = 1 << 15;

impl Recent {
    /// Drains `steps`, and queries those that are not in the cache. The first loop is branch-free,
    /// so that the CPU can overlap its cache misses.
    pub(super) fn ask(&mut self, steps: &mut Vec<(u128, Ticket)>, outbox: &mut Outbox) {
        let mut kept = 0;
        for place in 0..steps.len() {
            let step @ (fingerprint, _) = steps[place];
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

/// Which tickets an owner sends back.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Reply {
    /// The first ticket of each new fingerprint.
    FirstOfNew,
    /// All tickets of known fingerprints. No new run is written.
    AllOfKnown,
    Never,
}

/// The queries of a level that a worker owns, by bucket and in the order of their tickets.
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

    /// Sends this worker's queries of a round, and receives those addressed to it.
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

    /// Looks up all queries in `runs`, and passes the tickets that come back to this worker to
    /// `hear`. Returns the new fingerprints as a run.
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

/// The memory limit for queries. It is low, because the operating system makes better use of the
/// rest by caching the runs.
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
