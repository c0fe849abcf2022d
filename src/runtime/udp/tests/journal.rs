//! Records nodes in memory, and re-executes them.

use dynamo_fixtures::Disk;
use dynamo_protocol::config::Config;
use dynamo_protocol::door::{Ambient, Effects, Input, Start};
use dynamo_protocol::ids::{ClientId, Key, NodeId, RequestId, Value};
use dynamo_protocol::message::{Operation, Request};
use dynamo_protocol::node::Node;
use dynamo_protocol::ring::Member;
use dynamo_protocol::settings::Settings;
use dynamo_protocol::store::RecordKey;
use dynamo_protocol::versions::{Epoch, Incarnation, Stamp};
use dynamo_udp::journal::files::Files;
use dynamo_udp::journal::format::{Header, MAGIC};
use dynamo_udp::journal::recorder::{self, Recorder};
use dynamo_udp::journal::run::{JournalEvent, Run};
use dynamo_udp::journal::segment::SkipReason;
use std::fs;
use std::path::Path;
use std::sync::Arc;

/// A one-node cluster that writes a journal. It also collects the effects of all inputs.
struct Host {
    node: Node<Recorder<Disk>>,
    effects: Vec<Effects>,
    commits: u64,
}

impl Host {
    /// Starts a recorded node on `disk`. `commits` is the number of commits already on that disk.
    fn start(folder: &Path, (disk, commits): (Disk, u64), start: Start) -> Host {
        let address = String::new();
        let me = Member { id: NodeId(7), name: "n7".into(), weight: 1, zone: None, address };
        let settings = Settings::new(1, 1, 1);
        let config = Config::founded_on(settings, settings.layout(vec![me]).unwrap()).unwrap();
        let header = Header::new(&config, NodeId(7), "n7", commits + 1).unwrap();
        let mut node = Node::new(Arc::new(config), NodeId(7), Recorder::new(disk));
        recorder::open(&mut node, Files::new(folder, header, 1 << 19), commits).unwrap();
        let mut host = Host { node, effects: Vec::new(), commits };
        host.take(Input::Start(start));
        host
    }

    fn take(&mut self, input: Input) {
        self.effects.push(self.node.handle(input));
        // End an event-loop iteration after every second input.
        if self.effects.len().is_multiple_of(2) {
            self.end_turn();
        }
    }

    fn end_turn(&mut self) {
        self.commits += 1;
        recorder::end_turn(&mut self.node, self.commits, self.commits).unwrap();
    }

    /// Runs `count` puts and gets.
    fn work(&mut self, count: u64) {
        let first = 1000 * self.commits;
        for i in 1..=count {
            let value = Value(vec![i as u8; 40 * i as usize % 397]);
            let put = Operation::Put { context: None, value: Some(value) };
            for (client, operation) in [(first + 2 * i, put), (first + 2 * i + 1, Operation::Get)] {
                let id = RequestId { client: ClientId(client), sequence: 1 };
                let key = Key(vec![(i % 5) as u8]);
                let request = Request { id, key, operation, quorum: None };
                let ambient = Ambient { stamp: Stamp(i), epoch: Epoch(i) };
                self.take(Input::Client { request, ambient });
            }
        }
        self.end_turn();
    }

    /// Stops the node, which flushes its journal. Returns the effects of all inputs.
    fn end(self) -> Vec<Effects> {
        self.effects
    }

    fn disk(&self) -> (Disk, u64) {
        ((**self.node.store()).clone(), self.commits)
    }
}

const BOOTSTRAP: Start = Start::Bootstrap { incarnation: Incarnation(1) };
const RESTART: Start = Start::Restart { latest: ClientId(0) };

/// Re-executes all segments in `folder`.
fn events(folder: &Path) -> Vec<JournalEvent> {
    let mut files: Vec<_> = fs::read_dir(folder).unwrap().map(|it| it.unwrap().path()).collect();
    files.sort();
    let read = |path: &std::path::PathBuf| Ok(std::io::Cursor::new(fs::read(path).unwrap()));
    Run::new(files.iter().map(|path| (path.display().to_string(), read(path)))).collect()
}

/// Replays the journal in `folder`, and returns the effects of all steps. Fails if the replay skips
/// anything or finds a difference.
fn effects(folder: &Path) -> Vec<Effects> {
    let effects = |event| match event {
        JournalEvent::Step(step) => step.effects,
        other => panic!("{other:?}"),
    };
    events(folder).into_iter().map(effects).collect()
}

#[test]
fn a_node_is_re_executed_over_segments_and_restarts() {
    let folder = tempfile::tempdir().unwrap();
    let mut host = Host::start(folder.path(), Default::default(), BOOTSTRAP);
    host.work(900);
    let disk = host.disk();
    let first = host.end();
    let mut again = Host::start(folder.path(), disk, RESTART);
    again.work(900);
    assert!(fs::read_dir(folder.path()).unwrap().count() > 2, "several segments");
    let done = [first, again.end()].concat();
    let told = effects(folder.path());
    // The oldest segments were deleted, so the replay yields only the end of the run.
    assert!(told.len() > 100 && done.ends_with(&told), "{} of {}", told.len(), done.len());
}

#[test]
fn a_record_that_a_restart_has_lost_is_found() {
    let folder = tempfile::tempdir().unwrap();
    let mut host = Host::start(folder.path(), Default::default(), BOOTSTRAP);
    host.work(20);
    let (mut disk, commits) = host.disk();
    host.end();
    disk.seen.remove(&RecordKey::Object(Key(vec![3])));
    Host::start(folder.path(), (disk, commits), RESTART).work(20);
    let Some(JournalEvent::Differs(difference)) = events(folder.path()).pop() else {
        panic!("conforms")
    };
    assert!(format!("{:?}", difference.what).contains("Object"), "{:?}", difference.what);
    // The replay finds the missing record at the put of key 3. That put is input 6 of the restarted
    // node, after the start, two puts and two gets.
    assert_eq!(difference.step.number, 6);
}

#[test]
fn no_damage_is_taken_for_a_difference() {
    let folder = tempfile::tempdir().unwrap();
    Host::start(folder.path(), Default::default(), BOOTSTRAP).work(5);
    let file = fs::read_dir(folder.path()).unwrap().next().unwrap().unwrap().path();
    let whole = fs::read(&file).unwrap();
    for at in 0..whole.len() {
        let mut damaged = whole.clone();
        damaged[at] ^= 1;
        for bytes in [&damaged, &whole[..at]] {
            // Remove the file first: overwriting an existing file makes ext4 wait for the disk,
            // which is slow.
            fs::remove_file(&file).and_then(|()| fs::write(&file, bytes)).unwrap();
            let events = events(folder.path());
            let is_fine = |event: &JournalEvent| !matches!(event, JournalEvent::Differs(_));
            assert!(events.iter().all(is_fine), "byte {at}: {:?}", events.last());
        }
    }
}

#[test]
fn a_journal_whose_folder_is_deleted_says_so() {
    let folder = tempfile::tempdir().unwrap();
    let mut host = Host::start(folder.path(), Default::default(), BOOTSTRAP);
    host.work(2);
    fs::remove_dir_all(folder.path()).unwrap();
    let _ = host.node.handle(Input::Mark);
    let ended = recorder::end_turn(&mut host.node, 1 << 40, host.commits + 1);
    assert_eq!(ended.unwrap_err().to_string(), "its file was deleted");
}

#[test]
fn a_journal_of_format_1_opens_and_is_of_another_version() {
    let folder = tempfile::tempdir().unwrap();
    Host::start(folder.path(), Default::default(), BOOTSTRAP).work(2);
    let file = fs::read_dir(folder.path()).unwrap().next().unwrap().unwrap().path();
    let whole = fs::read(&file).unwrap();
    fs::write(&file, [b"dynamo journal 1\n", &whole[MAGIC.len()..]].concat()).unwrap();
    let [JournalEvent::Skipped(skipped)] = &events(folder.path())[..] else {
        panic!("it is re-executed")
    };
    assert!(matches!(skipped.why, SkipReason::OtherCore(_)), "{skipped:?}");
}
