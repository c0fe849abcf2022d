//! Tests that a search which resumes from a checkpoint gives the same result as an uninterrupted
//! search. Also tests that a damaged checkpoint, or one of a different search, is refused.

use crate::named;
use dynamo_models::check::{Check, Outcome};
use dynamo_models::clock::Instant;
use dynamo_models::cluster_model::{Action, ClusterModel, Violated};
use dynamo_models::scenario::{Property, Scenario};
use dynamo_models::search::{
    self, Checkpoint, Exploration, Goal, Known, Limits, Marks, Progress, Space, Stopped,
};
use std::fmt::Debug;
use std::fs;
use std::num::NonZero;
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tempfile::TempDir;

/// The scenarios for the checkpoint tests. Together they cover deep searches, `converges`,
/// look-ahead searches, symmetry, and a search that stops early because all properties are refuted.
const SCENARIOS: [&str; 6] = [
    "hint-partition",
    "available-322",
    "lecture-331-concurrent",
    "plans-race",
    "disk-322-read",
    "four-writers",
];

fn passes(scenario: &Scenario) -> impl Iterator<Item = ClusterModel> {
    let model = ClusterModel::new(scenario).expect("a cluster").up_to_symmetry();
    let both = [model.clone(), model.with_history()];
    both.into_iter().filter(|model| model.asked().next().is_some())
}

/// Formats a search's result without its memory use. An interruption must not change this text.
fn told<A: Debug>(found: &Exploration<A>) -> String {
    let Exploration { progress, stopped, refuted, marks, coverage, .. } = found;
    let progress = Progress { memory_bytes: 0, visited_bytes: 0, ..*progress };
    format!("{progress:?} {stopped:?} {refuted:?} {marks:?} {coverage:?}")
}

/// Runs the search from `checkpoint`, and interrupts it at its progress report number `looks`. If
/// `before` is not 0, asserts that the search resumes with `before` states.
fn a_while(
    model: &ClusterModel,
    checkpoint: &Checkpoint,
    looks: u64,
    threads: usize,
    before: u64,
) -> Exploration<Action> {
    let asked: Vec<Property> = model.asked().collect();
    let limits = Limits { threads: NonZero::new(threads), ..Limits::default() };
    let mut left = looks;
    let mut goes_on = |progress: &Progress| {
        assert!(left < looks || before == 0 || progress.unique == before, "{progress:?}");
        left = left.saturating_sub(1);
        left > 0
    };
    search::of(model, &asked, limits, &mut goes_on)
        .with_checkpoint(checkpoint)
        .expect("a checkpoint")
}

fn only_file(folder: &Path) -> PathBuf {
    let files: Vec<_> = fs::read_dir(folder).expect("a folder").collect();
    assert_eq!(files.len(), 1, "{files:?}");
    files.into_iter().next().expect("a file").expect("an entry").path()
}

#[test]
#[ignore = "slow: `.ci/run slow` runs it"]
fn whoever_is_interrupted_again_and_again_finds_the_same() {
    let mut interruptions = 0;
    for name in crate::thinned(SCENARIOS) {
        for model in passes(&named(name)) {
            let asked: Vec<Property> = model.asked().collect();
            let whole =
                search::of(&model, &asked, Limits::default(), &mut |_| true).breadth_first();
            let folder = TempDir::new().expect("a folder");
            let checkpoint = Checkpoint::new(folder.path(), name);
            // Each attempt is interrupted after `looks` progress reports, and `looks` must grow.
            // Loading a checkpoint alone causes about one report for each breadth-first layer, and
            // later checkpoints have more layers.
            let (mut looks, mut before) = (3, 0);
            let found = loop {
                let found = a_while(&model, &checkpoint, looks, 1 + looks as usize % 3, before);
                if found.stopped != Some(Stopped::Interrupted) {
                    break found;
                }
                assert!(found.hit_limit() && found.unkept.is_none());
                interruptions += 1;
                looks += 7;
                before = found.progress.unique;
            };
            assert_eq!(told(&found), told(&whole), "{name}");
            // Resuming a finished search returns its result at once, and writes no new checkpoint.
            let file = only_file(folder.path());
            let written = fs::metadata(&file).and_then(|it| it.modified()).expect("a time");
            let again = a_while(&model, &checkpoint, 1, 2, 0);
            assert_eq!(told(&again), told(&whole), "{name}, again");
            let again = fs::metadata(&file).and_then(|it| it.modified()).expect("a time");
            assert_eq!(again, written, "{name}: nothing new was to be kept");
        }
    }
    println!("{interruptions} interruptions");
    assert!(interruptions > crate::enough(30));
}

#[test]
fn a_higher_limit_goes_on_where_a_lower_one_ended() {
    let scenario = named("plans-race");
    let folder = TempDir::new().expect("a folder");
    let saved = folder.path().join("new").join("folder");
    let resume = |states| {
        let limits = Limits { states, ..Limits::default() };
        Check::new(&scenario).checkpoints(&saved).limits(limits).run().expect("a cluster")
    };
    let whole = Check::new(&scenario).run().expect("a cluster");
    let mut before = 0;
    for states in [100, 500, 2_000] {
        let by = |states| resume(Some(states));
        let report = by(states);
        assert_eq!(report.outcome(), Outcome::Inconclusive);
        assert!(report.unique() >= states && report.unique() > before);
        before = report.unique();
        // A second run with the same state limit must find no new states.
        assert_eq!(by(states).unique(), before);
        assert_eq!(by(states).outcome(), Outcome::Inconclusive);
    }
    let report = resume(None);
    assert_eq!(report.unique(), whole.unique());
    assert_eq!(report.outcome(), Outcome::AsExpected);
}

#[test]
fn what_is_not_as_it_was_written_is_refused() {
    let model = passes(&named("plans-race")).next().expect("a pass");
    let folder = TempDir::new().expect("a folder");
    let checkpoint = Checkpoint::new(folder.path(), "it");
    a_while(&model, &checkpoint, 20, 1, 0);
    let file = only_file(folder.path());
    let written = fs::read(&file).expect("a checkpoint");
    let asked: Vec<Property> = model.asked().collect();
    let goes_on = |model: &ClusterModel, checkpoint: &Checkpoint| {
        search::of(model, &asked, Limits::default(), &mut |_| true).with_checkpoint(checkpoint)
    };
    let is_refused = |checkpoint: &Checkpoint| {
        let refused = goes_on(&model, checkpoint).expect_err("refused").to_string();
        assert!(refused.contains("damaged: remove it to start again"), "{refused}");
    };
    for length in [0, 1, 8, 100, written.len() / 2, written.len() - 1] {
        fs::write(&file, &written[..length]).expect("a file");
        is_refused(&checkpoint);
    }
    for index in (0..written.len()).step_by(written.len() / 50) {
        let mut flipped = written.clone();
        flipped[index] ^= 1;
        fs::write(&file, flipped).expect("a file");
        is_refused(&checkpoint);
    }
    // A valid checkpoint of a different exploration must be refused. Such a checkpoint has a
    // different name, or its actions lead to different states.
    let other = Checkpoint::new(folder.path(), "other");
    fs::write(&file, &written).expect("a file");
    a_while(&model, &other, 20, 1, 0);
    for entry in fs::read_dir(folder.path()).expect("a folder") {
        let path = entry.expect("an entry").path();
        if path != file {
            fs::copy(&file, path).expect("a copy");
        }
    }
    is_refused(&other);
    let another = passes(&named("join-put")).next().expect("a pass");
    assert!(goes_on(&another, &checkpoint).is_err(), "its actions lead to other states");
    assert!(goes_on(&model, &checkpoint).is_ok());
}

#[test]
fn what_cannot_be_kept_is_found_all_the_same() {
    let model = passes(&named("plans-race")).next().expect("a pass");
    let asked: Vec<Property> = model.asked().collect();
    let folder = TempDir::new().expect("a folder");
    let file = folder.path().join("file");
    fs::write(&file, "no folder").expect("a file");
    let checkpoint = Checkpoint::new(&file, "it");
    let found =
        search::of(&model, &asked, Limits::default(), &mut |_| true).with_checkpoint(&checkpoint);
    // Reading the checkpoint fails, because a regular file is in the place of its folder. In the
    // next case, such a file appears only during the exploration, so only writing fails.
    assert!(found.expect_err("no folder").to_string().starts_with("cannot read"));
    let late = Checkpoint::new(&folder.path().join("late"), "it");
    let mut block = |_: &Progress| fs::write(folder.path().join("late"), "no folder").is_ok();
    let found = search::of(&model, &asked, Limits::default(), &mut block).with_checkpoint(&late);
    let found = found.expect("nothing was kept yet");
    assert!(found.unkept.as_ref().is_some_and(|why| why.starts_with("cannot write")));
    let whole = search::of(&model, &asked, Limits::default(), &mut |_| true).breadth_first();
    assert_eq!(told(&found), told(&whole));
}

/// After a kill, the exploration resumes from the last checkpoint.
#[test]
fn it_is_kept_on_the_way() {
    let model = passes(&named("plans-race")).next().expect("a pass");
    let asked: Vec<Property> = model.asked().collect();
    let folder = TempDir::new().expect("a folder");
    let often = Checkpoint::new(folder.path(), "it").eager();
    let (aside, mut looks) = (TempDir::new().expect("a folder"), 0);
    let mut copy = |_: &Progress| {
        looks += 1;
        if looks == 15 {
            let file = only_file(folder.path());
            let name = file.file_name().expect("a name");
            fs::copy(&file, aside.path().join(name)).expect("a copy");
        }
        true
    };
    let whole = search::of(&model, &asked, Limits::default(), &mut copy).with_checkpoint(&often);
    let whole = whole.expect("nothing was kept yet");
    let kept = Checkpoint::new(aside.path(), "it");
    let mut first = None;
    let mut look = |progress: &Progress| {
        first.get_or_insert(progress.unique);
        true
    };
    let found = search::of(&model, &asked, Limits::default(), &mut look).with_checkpoint(&kept);
    assert_eq!(told(&found.expect("a checkpoint")), told(&whole));
    assert!(first.is_some_and(|first| first > 100 && first < whole.progress.unique), "{first:?}");
    // Without `eager`, no checkpoint is written in the first minute.
    let seldom = Checkpoint::new(folder.path(), "another");
    let began = Instant::now();
    let mut count = |_: &Progress| {
        let files = fs::read_dir(folder.path()).expect("a folder").count();
        assert!(files == 1 || began.elapsed() >= Duration::from_secs(60));
        true
    };
    search::of(&model, &asked, Limits::default(), &mut count)
        .with_checkpoint(&seldom)
        .expect("nothing yet");
}

/// A state space that is a tree of numbers. Numbers above 20,000 are goal states. The states
/// [`LOST`] and [`WRONG`] violate a property. Checking the state [`LONG`] needs a long search of
/// its future.
struct Tree {
    /// The states whose check needs a slow look-ahead, that is, a search of the states that can
    /// follow. A slow look-ahead visits `long` states, unless its result is cached. The look-ahead
    /// of any other state visits ten states.
    slow: RangeInclusive<u32>,
    long: usize,
}

/// A state of the test tree whose check needs a long search of its future (look-ahead). It lies in
/// the middle of its breadth-first layer.
const LONG: u32 = 14_000;

/// A state that violates `no-lost-write`. The engine processes it together with [`LONG`], in one
/// batch of states.
const LOST: u32 = 13_000;

/// A state that violates `available-writes`. The engine processes it in a later batch of states
/// than `LONG`.
const WRONG: u32 = 20_000;

/// Set when the look-ahead search of [`LONG`] begins.
static STOP: AtomicBool = AtomicBool::new(false);

impl Space for Tree {
    type State = u32;
    type Action = u32;

    fn initial(&self) -> u32 {
        0
    }

    fn actions(&self, state: &u32) -> Vec<u32> {
        let children = [3 * state + 1, 3 * state + 2, 3 * state + 3];
        children.into_iter().filter(|&child| child < 40_000).collect()
    }

    fn step(&self, _: &u32, &to: &u32, _: &mut Marks) -> u32 {
        to
    }

    fn violated(&self, state: &u32) -> dynamo_engine::Violated {
        let mut violated = Violated::default();
        violated.judge(Property::NoLostWrite, *state != LOST);
        violated.into()
    }

    fn violated_ahead(
        &self,
        state: &u32,
        open: &[dynamo_engine::Property],
        known: &mut Known,
    ) -> dynamo_engine::Violated {
        let is_slow = self.slow.contains(state);
        if *state == LONG && is_slow {
            STOP.store(true, Ordering::Relaxed);
        }
        let configurations = if is_slow { self.long } else { 10 };
        let number = u64::from(*state);
        let is_done = known.has(number) || (1..=configurations).all(|it| known.may_go_on(it));
        if is_done {
            known.add(number);
        }
        let mut violated = Violated::default();
        let is_open = open.contains(&search::number(Property::AvailableWrites));
        violated.judge(Property::AvailableWrites, !(is_open && is_done && *state == WRONG));
        violated.into()
    }

    fn goal(&self, state: &u32) -> Goal {
        if *state > 20_000 { Goal::Met } else { Goal::Missed }
    }
}

/// A limit interrupts the look-ahead search of one state. The engine then undoes that state's whole
/// batch, and explores the batch again after resuming. It keeps the results of finished look-ahead
/// searches, and reports the violations that it found in the batch.
#[test]
fn what_a_limit_cuts_short_is_done_again() {
    let asked = [Property::Converges, Property::AvailableWrites, Property::NoLostWrite];
    let none = Limits::default();
    let tree = Tree { slow: LONG..=LONG, long: 10_000_000 };
    let whole = search::of(&tree, &asked, none, &mut |_| true).breadth_first();
    assert_eq!((whole.stopped, whole.progress.unique, whole.refuted.len()), (None, 40_000, 3));
    for (limits, stopped) in [
        (Limits { states: Some(50_000), ..none }, Stopped::StatesAhead),
        (Limits { memory_bytes: Some(50_000_000), ..none }, Stopped::Memory),
        (Limits { stop: Some(&STOP), ..none }, Stopped::Interrupted),
    ] {
        let folder = TempDir::new().expect("a folder");
        let checkpoint = Checkpoint::new(folder.path(), "it");
        let kept = |limits| {
            STOP.store(false, Ordering::Relaxed);
            let found =
                search::of(&tree, &asked, limits, &mut |_| true).with_checkpoint(&checkpoint);
            found.expect("a checkpoint")
        };
        for found in [kept(limits), kept(limits)] {
            assert!(found.stopped == Some(stopped) && found.unkept.is_none(), "{found:?}");
            assert!((10_000..LONG.into()).contains(&found.progress.unique), "{found:?}");
            assert_eq!(found.trace(Property::NoLostWrite), whole.trace(Property::NoLostWrite));
        }
        assert_eq!(told(&kept(none)), told(&whole));
        let deep =
            search::of(&tree, &asked[1..], limits, &mut |_| true).without_graph().depth_first();
        assert_eq!(deep.stopped, Some(stopped));
    }
}

/// The time limit is too short for a whole batch of states. But each resumed attempt finishes some
/// look-ahead searches and saves their results, so the exploration eventually completes.
#[test]
#[ignore = "slow: `.ci/run slow` runs it"]
fn who_has_little_time_gets_on() {
    let asked = [Property::Converges, Property::AvailableWrites];
    let tree = Tree { slow: WRONG - 2_000..=WRONG + 2_000, long: 1_500 };
    let folder = TempDir::new().expect("a folder");
    let checkpoint = Checkpoint::new(folder.path(), "it");
    let limits = Limits { time: Some(Duration::from_millis(20)), ..Limits::default() };
    let mut calls = 0;
    let found = loop {
        calls += 1;
        let found = search::of(&tree, &asked, limits, &mut |_| true).with_checkpoint(&checkpoint);
        match found.expect("a checkpoint") {
            found if found.hit_limit() => assert!(calls < 10_000, "{found:?}"),
            found => break found,
        }
    };
    println!("{calls} calls");
    let whole = search::of(&tree, &asked, Limits::default(), &mut |_| true).breadth_first();
    assert_eq!(told(&found), told(&whole));
}
