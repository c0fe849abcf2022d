//! Tests a log with random operations on a simulated disk. The tests damage the files, and simulate
//! power cuts that leave only some pages written.

mod damaged_batches;
mod long_damage;

use super::files::Files;
use super::{Commit, Failure, Generation, Log};
use dynamo_latency::stream;
use dynamo_protocol::ids::{ClientId, Key, NodeId};
use dynamo_protocol::membership::Step;
use dynamo_protocol::store::{Record, RecordKey};
use rand_xoshiro::Xoshiro256PlusPlus;
use rand_xoshiro::rand_core::Rng as _;
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::io::{Error, Result};
use std::rc::Rc;

const PAGE_BYTES: usize = 4096;
const GENERATION: Generation = Generation(7 << 16);

/// A simulated file: its content at the last sync, and its current content.
#[derive(Clone, Debug, Default)]
struct File {
    synced: Vec<u8>,
    written: Vec<u8>,
    /// The offset of a byte on a page that cannot be read.
    unreadable: Option<usize>,
    /// The number of reads of this file so far. A read fails if its number is in `failing`.
    reads: usize,
    failing: std::ops::Range<usize>,
    /// The number of a read that returns a wrong byte, and that byte's offset in the file.
    garbled: Option<(usize, usize)>,
    /// The most bytes that one read or one write has carried.
    longest_access: usize,
}

#[derive(Clone, Debug, Default)]
struct Disk(Rc<RefCell<BTreeMap<u64, File>>>);

impl Files for Disk {
    fn list(&self) -> Result<BTreeMap<u64, u64>> {
        let files = self.0.borrow();
        Ok(files.iter().map(|(number, file)| (*number, file.written.len() as u64)).collect())
    }

    fn create(&mut self, number: u64) -> Result<()> {
        assert!(self.0.borrow_mut().insert(number, File::default()).is_none());
        Ok(())
    }

    fn read(&self, number: u64, at: u64, length: usize) -> Result<Vec<u8>> {
        let mut files = self.0.borrow_mut();
        let file = files.get_mut(&number).ok_or_else(|| Error::other("no such file"))?;
        file.reads += 1;
        file.longest_access = file.longest_access.max(length);
        if file.failing.contains(&file.reads) {
            return Err(Error::other("the device is away"));
        }
        let (from, to) = (at as usize, at as usize + length);
        let pages = from / PAGE_BYTES..to.div_ceil(PAGE_BYTES);
        if file.unreadable.is_some_and(|bad| pages.contains(&(bad / PAGE_BYTES))) {
            return Err(Error::other("a bad page"));
        }
        let mut bytes =
            file.written.get(from..to).ok_or_else(|| Error::other("beyond the end"))?.to_vec();
        if let Some((read, wrong)) = file.garbled
            && read == file.reads
            && (from..to).contains(&wrong)
        {
            bytes[wrong - from] ^= 0xff;
        }
        Ok(bytes)
    }

    fn write(&mut self, number: u64, at: u64, bytes: &[u8]) -> Result<()> {
        let mut files = self.0.borrow_mut();
        let File { written, longest_access, .. } = files.get_mut(&number).expect("it was created");
        *longest_access = bytes.len().max(*longest_access);
        let end = at as usize + bytes.len();
        written.resize(written.len().max(end), 0);
        written[at as usize..end].copy_from_slice(bytes);
        Ok(())
    }

    fn sync(&mut self, number: u64) -> Result<()> {
        let mut files = self.0.borrow_mut();
        let file = files.get_mut(&number).expect("it was created");
        file.synced.clone_from(&file.written);
        Ok(())
    }

    fn cut(&mut self, number: u64, length: u64) -> Result<()> {
        self.0
            .borrow_mut()
            .get_mut(&number)
            .expect("it is there")
            .written
            .truncate(length as usize);
        self.sync(number)
    }

    fn remove(&mut self, number: u64) -> Result<()> {
        self.0.borrow_mut().remove(&number);
        Ok(())
    }
}

impl Disk {
    /// Cuts the power: each page that was not synced has its old content, its new one, or zeros.
    fn cut_power(&self, random: &mut Xoshiro256PlusPlus) {
        for file in self.0.borrow_mut().values_mut() {
            let mut left = file.written.clone();
            for (page, bytes) in left.chunks_mut(PAGE_BYTES).enumerate() {
                let from = (page * PAGE_BYTES).min(file.synced.len());
                let old = &file.synced[from..file.synced.len().min(from + bytes.len())];
                if random.next_u64().is_multiple_of(2) {
                    bytes.fill(0);
                    bytes[..old.len()].copy_from_slice(old);
                }
            }
            left.truncate(match random.next_u64() % 3 {
                0 => file.synced.len(),
                _ => left.len(),
            });
            *file = File { synced: left.clone(), written: left, ..File::default() };
        }
    }
}

type Records = BTreeMap<RecordKey, Record>;

fn all(log: &Log<Disk>) -> std::result::Result<Records, Failure> {
    let mut records = Records::new();
    let mut next = log.next(None)?;
    while let Some((name, record)) = next {
        next = log.next(Some(&name))?;
        records.insert(name, record);
    }
    Ok(records)
}

/// Returns how many of a test's `all` seeds to run: all of them in a thorough test run, and a third
/// otherwise.
fn sample(all: u64) -> u64 {
    if dynamo_fixtures::sample::is_thorough() { all } else { all / 3 }
}

fn name(random: &mut Xoshiro256PlusPlus) -> RecordKey {
    let number = random.next_u64() % 12;
    match random.next_u64() % 3 {
        0 => RecordKey::Session(ClientId(number)),
        1 => RecordKey::Counter(Key::from(&*format!("{number}"))),
        _ => RecordKey::Object(Key::from(&*format!("{number}"))),
    }
}

/// Returns a random record, up to a few pages long.
fn record(random: &mut Xoshiro256PlusPlus) -> Record {
    let steps = random.next_u64() % 600;
    if random.next_u64().is_multiple_of(4) {
        Record::Session(steps)
    } else {
        Record::Staged(vec![Step::Leave(NodeId(steps)); steps as usize])
    }
}

/// A log under test, with the expected records after each commit. `states[0]` is the empty log.
struct History {
    disk: Disk,
    log: Log<Disk>,
    states: Vec<Records>,
}

impl History {
    fn new(random: &mut Xoshiro256PlusPlus, commits: u64) -> History {
        let disk = Disk::default();
        let mut log = Log::open(disk.clone(), None).unwrap().log;
        log.begin_generation(GENERATION);
        let mut history = History { disk, log, states: vec![Records::new()] };
        (0..commits).for_each(|_| history.commit(random));
        history
    }

    fn commit(&mut self, random: &mut Xoshiro256PlusPlus) {
        let mut now = self.states.last().unwrap().clone();
        // Always write one record, because the log skips a commit without changes.
        self.log.put(RecordKey::Identity, &Record::Session(self.states.len() as u64));
        now.insert(RecordKey::Identity, Record::Session(self.states.len() as u64));
        for _ in 0..random.next_u64() % 5 {
            let name = name(random);
            if random.next_u64().is_multiple_of(3) {
                self.log.remove(&name);
                now.remove(&name);
            } else {
                let record = record(random);
                self.log.put(name.clone(), &record);
                now.insert(name, record);
            }
        }
        assert_eq!(all(&self.log).unwrap(), now, "it reads what was written");
        self.log.commit(random.next_u64().is_multiple_of(2)).unwrap();
        assert_eq!(all(&self.log).unwrap(), now);
        self.states.push(now);
    }

    /// Opens the log again, as a node does after a restart.
    fn open(&self) -> super::Opened<Disk> {
        let Commit { life, durable, .. } = self.log.last();
        Log::open(self.disk.clone(), (durable > 0).then_some((life, durable))).unwrap()
    }
}

#[test]
fn a_power_cut_takes_only_the_latest_commits_that_were_not_synced() {
    let mut torn = 0;
    for seed in 0..300 {
        let random = &mut stream(seed, 1);
        let mut history = History::new(random, seed % 12);
        for _ in 0..3 {
            let durable = history.log.last().durable as usize;
            history.disk.cut_power(random);
            let opened = history.open();
            assert!(!opened.has_gap, "{seed}: nothing that was synced is missing");
            let found = opened.last.map_or(0, |last| last.number as usize);
            assert!(found >= durable, "{seed}: {found} {durable}");
            assert_eq!(all(&opened.log).unwrap(), history.states[found], "{seed}");
            torn += usize::from(found + 1 < history.states.len());
            history.states.truncate(found + 1);
            history.log = opened.log;
            history.log.begin_generation(GENERATION);
            (0..random.next_u64() % 6).for_each(|_| history.commit(random));
        }
    }
    assert!(torn > 60, "only {torn} power cuts took something");
}

/// Damages one place of the first file.
fn damage(disk: &Disk, random: &mut Xoshiro256PlusPlus) {
    let mut files = disk.0.borrow_mut();
    let file = files.values_mut().next().unwrap();
    let bytes = &mut file.written;
    let at = (random.next_u64() % bytes.len() as u64) as usize;
    match random.next_u64() % 4 {
        0 => bytes[at] ^= 1 << (random.next_u64() % 8),
        1 => bytes.truncate(at),
        2 => file.unreadable = Some(at),
        _ => {
            let (from, length) = (at / PAGE_BYTES * PAGE_BYTES, bytes.len());
            bytes[from..length.min(from + PAGE_BYTES)].fill(0);
        }
    }
}

#[test]
fn damage_is_noticed_or_harms_nothing() {
    let mut noticed = 0;
    for seed in 0..300 {
        let random = &mut stream(seed, 2);
        let mut history = History::new(random, 2 + seed % 12);
        for _ in 0..3 {
            history.log.flush().unwrap();
            let answered = history.log.last();
            damage(&history.disk, random);
            let opened = history.open();
            let is_older = opened.has_gap
                || opened.last.is_none_or(|last| {
                    (last.life, last.number) != (answered.life, answered.number)
                });
            noticed += usize::from(is_older);
            let left: Records = opened.log.readable().collect();
            assert!(is_older || left == *history.states.last().unwrap(), "{seed}");
            // Recover from the damage as a node does, which begins a new generation of the log. The
            // log must then detect further damage too.
            let life = answered.life.after(answered.life);
            history.log = opened.log;
            if opened.has_gap {
                history.disk = Disk::default();
                let mut copy = Log::open(history.disk.clone(), None).unwrap().log;
                copy.begin_generation(life);
                let records = left.clone().into_iter().map(Ok::<_, Error>);
                copy.take_over(history.log.last().number, records).unwrap();
                history.log = copy;
            }
            history.log.begin_generation(life);
            history.states.push(left);
            (0..1 + random.next_u64() % 6).for_each(|_| history.commit(random));
            history.log.flush().unwrap();
            let again = history.open();
            let found = again.last.map(|last| (last.life, last.number));
            assert!(!again.has_gap, "{seed}");
            assert_eq!(found, Some((life, history.log.last().number)), "{seed}");
            assert_eq!(all(&again.log).unwrap(), *history.states.last().unwrap(), "{seed}");
            history.log = again.log;
        }
    }
    assert!(noticed > 500, "only {noticed}");
}

#[test]
fn reads_that_fail_for_a_while_are_no_damage() {
    let mut history = History::new(&mut stream(0, 7), 12);
    history.log.flush().unwrap();
    for first in 1..4 {
        for count in 1..30 {
            for file in history.disk.0.borrow_mut().values_mut() {
                (file.reads, file.failing) = (0, first..first + count);
            }
            let Ok(opened) = Log::open(history.disk.clone(), None) else {
                assert!(count > 1, "a second try succeeds");
                continue;
            };
            assert!(!opened.has_gap, "{first} {count}");
            match opened.log.salvage().collect::<Result<Records>>() {
                Ok(records) => assert_eq!(Some(&records), history.states.last()),
                Err(_) => assert!(count > 1, "a second try succeeds"),
            }
        }
    }
}

#[test]
fn a_damaged_file_is_never_removed_as_outdated() {
    for seed in 0..sample(100) {
        let random = &mut stream(seed, 4);
        let mut history = History::new(random, 40);
        history.log.flush().unwrap();
        damage(&history.disk, random);
        let first = *history.disk.list().unwrap().keys().next().unwrap();
        let mut is_failed = false;
        for number in 0..400 {
            history.log.put(RecordKey::Session(ClientId(99)), &record(random));
            if let Err(error) = history.log.commit(number % 2 == 0) {
                is_failed = true;
                assert!(!error.to_string().is_empty());
                break;
            }
        }
        let is_kept = history.disk.list().unwrap().contains_key(&first);
        assert_eq!(is_kept, is_failed, "{seed}: the cleaner has met the damage, or there was none");
    }
}

#[test]
fn outdated_records_give_their_room_back() {
    for seed in 0..sample(20) {
        let random = &mut stream(seed, 3);
        let mut history = History::new(random, 400);
        let files = history.disk.list().unwrap();
        let (bytes, live) = (files.values().sum::<u64>(), history.log.index.live);
        assert!(*files.keys().next().unwrap() > 3, "{seed}: the first files are gone");
        assert!(bytes < 3 * live + 6 * super::FILE_BYTES, "{seed}: {bytes} {live}");
        history.disk.cut_power(random);
        let opened = history.open();
        let found = opened.last.unwrap().number as usize;
        assert!(!opened.has_gap && found >= history.log.last().durable as usize);
        assert_eq!(all(&opened.log).unwrap(), history.states[found], "{seed}");
        // Remove one file. Recovery must notice, unless it was the oldest file and no longer
        // needed.
        let before = all(&opened.log).unwrap();
        history.log = opened.log;
        let files = history.disk.list().unwrap();
        let lost = *files.keys().nth(usize::from(files.len() > 2 && seed % 2 == 1)).unwrap();
        history.disk.remove(lost).unwrap();
        let opened = history.open();
        let is_whole = all(&opened.log).is_ok_and(|found| found == before);
        let is_older = opened.last.is_none_or(|last| last.number < history.log.last().number);
        assert!(opened.has_gap || is_older || is_whole, "{seed}");
    }
}

fn bytes_on(disk: &Disk) -> u64 {
    disk.list().unwrap().values().sum()
}

#[test]
fn a_log_without_writes_is_compacted_within_its_free_space_and_through_power_cuts() {
    for seed in 0..sample(60) {
        let random = &mut stream(seed, 5);
        let mut history = History::new(random, 20 + 2 * seed);
        history.log.flush().unwrap();
        let (records, before) = (all(&history.log).unwrap(), bytes_on(&history.disk));
        assert!(!history.log.compact(0).unwrap() && bytes_on(&history.disk) == before);
        let size = before + history.log.live_bytes() + (1 << 13);
        for step in 0.. {
            assert!(step < 1000, "{seed}: the compaction does not end");
            let files = history.disk.0.borrow().clone();
            if !history.log.compact(size - bytes_on(&history.disk)).unwrap() {
                break;
            }
            if random.next_u64().is_multiple_of(8) {
                // Simulate a power cut just before compaction removes a file: put the removed files
                // back.
                for (number, file) in files {
                    history.disk.0.borrow_mut().entry(number).or_insert(file);
                }
                history.disk.cut_power(random);
                let opened = history.open();
                assert!(!opened.has_gap && opened.last.is_some(), "{seed}");
                history.log = opened.log;
            }
            assert_eq!(all(&history.log).unwrap(), records, "{seed}");
        }
        assert!(bytes_on(&history.disk) < history.log.live_bytes() + (1 << 13), "{seed}");
        assert_eq!(all(&history.open().log).unwrap(), records, "{seed}");
    }
}

#[test]
fn a_patched_log_has_what_a_copy_would_have_and_shows_the_next_damage() {
    let mut patched = 0;
    for seed in 0..sample(150) {
        let random = &mut stream(seed, 6);
        let mut history = History::new(random, 5 + seed % 70);
        for _ in 0..2 {
            history.log.flush().unwrap();
            let files = Vec::from_iter(history.disk.list().unwrap().into_keys());
            match seed % 5 {
                0 if files.len() > 2 => history.disk.remove(files[seed as usize % 2]).unwrap(),
                _ => damage(&history.disk, random),
            }
            let (opened, before) = (history.open(), bytes_on(&history.disk));
            let (left, is_readable) = (opened.log.readable().collect(), all(&opened.log).is_ok());
            let is_readable = is_readable && !opened.log.gaps.has_unreadable_page;
            if !opened.has_gap || !opened.log.patch().unwrap() {
                assert!(!opened.has_gap || !is_readable, "{seed}");
                break;
            }
            patched += 1;
            assert!(bytes_on(&history.disk) < before + PAGE_BYTES as u64, "{seed}");
            history.disk.cut_power(random);
            let again = history.open();
            assert!(!again.has_gap && !again.is_foreign, "{seed}");
            assert_eq!(all(&again.log).unwrap(), left, "{seed}");
            history.log = again.log;
            history.states.push(left);
            // Commit more, so that compaction has to read the patched batches.
            (0..seed % 3 * 30).for_each(|_| history.commit(random));
        }
    }
    assert!(patched > sample(60), "only {patched}");
}
