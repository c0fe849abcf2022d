//! Tests that the search on disk finds the same results as the search in memory, with any number of
//! workers and after any interruption.

use crate::{sampled, suite_up_to};
use dynamo_models::check::Check;
use dynamo_models::cluster_model::Violated;
use dynamo_models::scenario::Property;
use dynamo_models::search::{
    self, Exploration, Goal, Limits, Marks, Space, Spill, SpillError, Stopped, Team,
};
use rand::{RngExt, SeedableRng};
use rand_xoshiro::Xoshiro256PlusPlus;
use std::fmt::Debug;
use std::fs;
use std::num::NonZero;
use std::path::{Path, PathBuf};
use std::sync::{Barrier, Mutex};

/// Formats the parts of a result that must be equal for the search in memory and the search on
/// disk.
fn result<A: Debug>(found: &Exploration<A>) -> String {
    let Exploration { progress: p, stopped, refuted, marks, coverage, .. } = found;
    let counts = [p.unique, p.generated, p.depth.into(), p.agreed, p.agreed_on_something];
    format!("{counts:?} {stopped:?} {refuted:?} {marks:?} {coverage:?}")
}

fn by(threads: usize) -> Limits {
    Limits { threads: NonZero::new(threads), ..Limits::default() }
}

#[test]
#[ignore = "slow: `.ci/run slow` runs it"]
fn scenarios_have_the_same_result_on_disk() {
    let (folder, mut refuted) = (tempfile::tempdir().unwrap(), 0);
    for (index, (name, scenario)) in sampled(suite_up_to(3_000), 5).enumerate() {
        let check = || Check::new(&scenario).limits(by(1 + index % 4));
        let in_memory = check().run().unwrap();
        let on_disk = check().on_disk(folder.path()).run().unwrap();
        let [ours, theirs] =
            [&on_disk, &in_memory].map(|it| Vec::from_iter(it.passes().map(result)));
        assert_eq!(ours, theirs, "{name}");
        refuted += on_disk.passes().map(|pass| pass.refuted.len()).sum::<usize>();
    }
    assert!(refuted >= 10, "only {refuted} counterexamples were compared");
}

/// A random graph. Each state has a list of successors, and a random number from which its other
/// attributes are computed.
struct Graph(Vec<(Vec<usize>, u32)>);

const SAFETY: [Property; 2] = [Property::NoLostWrite, Property::Regular];
const ALL: [Property; 3] = [Property::NoLostWrite, Property::Regular, Property::CanConverge];

impl Graph {
    fn of(seed: u64, states: usize) -> Graph {
        let mut random = Xoshiro256PlusPlus::seed_from_u64(seed);
        let state = |_| {
            // Give a few states no successors, so that some runs can never reach a goal state.
            let steps = 0..if random.random_ratio(1, 200) { 0 } else { random.random_range(2..6) };
            (steps.map(|_| random.random_range(0..states)).collect(), random.random())
        };
        Graph((0..states).map(state).collect())
    }

    fn spilled(
        &self,
        asked: &[Property],
        threads: usize,
        folder: &Path,
    ) -> Result<String, SpillError> {
        let found = search::of(self, asked, by(threads), &mut |_| true).on_disk(&spill(folder));
        found.map(|found| result(&found))
    }

    fn expected(&self, asked: &[Property]) -> String {
        result(&search::of(self, asked, by(1), &mut |_| true).breadth_first())
    }
}

fn spill(folder: &Path) -> Spill {
    Spill::new(folder, "a graph").eager()
}

impl Space for Graph {
    type State = usize;
    type Action = usize;

    fn initial(&self) -> usize {
        0
    }

    fn actions(&self, state: &usize) -> Vec<usize> {
        self.0[*state].0.clone()
    }

    fn step(&self, state: &usize, to: &usize, marks: &mut Marks) -> usize {
        marks.add((self.0[*state].1 ^ self.0[*to].1) % 31);
        *to
    }

    fn violated(&self, state: &usize) -> dynamo_engine::Violated {
        let mut violated = Violated::default();
        violated.judge(Property::NoLostWrite, !self.0[*state].1.is_multiple_of(23));
        violated.judge(Property::Regular, !self.0[*state].1.is_multiple_of(29));
        violated.into()
    }

    fn wanted(&self) -> Marks {
        Marks(0b11)
    }

    fn is_fault(&self, to: &usize) -> bool {
        self.0[*to].1.is_multiple_of(7 + self.0[0].1 % 60)
    }

    fn kind(&self, to: &usize) -> u8 {
        (to % 32) as u8
    }

    fn goal(&self, state: &usize) -> Goal {
        if self.0[*state].1.is_multiple_of(37) { Goal::Met } else { Goal::Missed }
    }
}

#[test]
fn graphs_have_the_same_result_by_any_number_of_workers() {
    let mut results = Vec::new();
    for seed in 0..24 {
        let (graph, folder) = (Graph::of(seed, 150), tempfile::tempdir().unwrap());
        let all = [&ALL[..], &[Property::Converges]].concat();
        let asked = if seed % 3 == 0 { &all[..] } else { &SAFETY };
        let expected = graph.expected(asked);
        let found = graph.spilled(asked, 1 + seed as usize % 5, folder.path());
        assert_eq!(found.unwrap(), expected, "seed {seed}");
        assert!(files(folder.path(), "visited").is_empty(), "a finished search frees its disk");
        results.push(expected);
    }
    let count = |text: &str| results.iter().filter(|result| result.contains(text)).count();
    assert!(
        count("AllRefuted") >= 8
            && (1..8).contains(&count("CanConverge"))
            && count("(Converges") > 0,
        "{results:#?}"
    );
}

#[test]
fn a_search_that_is_interrupted_again_and_again_has_the_same_end() {
    for asked in [&ALL[..], &SAFETY] {
        let (graph, folder) = (Graph::of(3, 150), tempfile::tempdir().unwrap());
        let attempt = |reports: u32| {
            let mut left = 0..reports;
            let mut goes_on = |_: &_| left.next().is_some();
            search::of(&graph, asked, by(2), &mut goes_on).on_disk(&spill(folder.path())).unwrap()
        };
        let attempts = (1..200).map(attempt).enumerate();
        let mut ends = attempts.filter(|(_, it)| it.stopped != Some(Stopped::Interrupted));
        let (interruptions, end) = ends.next().expect("an end");
        assert_eq!(result(&end), graph.expected(asked));
        assert!(interruptions >= 3, "{interruptions}");
        assert_eq!(result(&attempt(0)), result(&end), "a finished search is not begun anew");
    }
}

/// A worker that fails on purpose, in a distributed search with two workers. Worker 1 fails in
/// round `last` of sending messages. Worker 0 notices the failure one round later.
struct Doomed<'a> {
    index: usize,
    exchanges: usize,
    last: usize,
    mail: &'a (Barrier, Mutex<[Vec<Vec<u8>>; 2]>),
}

impl Team for Doomed<'_> {
    fn index(&self) -> usize {
        self.index
    }

    fn size(&self) -> usize {
        2
    }

    fn exchange(&mut self, parcels: Vec<Vec<u8>>) -> Result<Vec<Vec<u8>>, SpillError> {
        let (barrier, mail) = self.mail;
        self.exchanges += 1;
        if self.exchanges > self.last {
            return Err(SpillError::Lost);
        }
        mail.lock().unwrap()[self.index] = parcels;
        barrier.wait();
        let mine = mail.lock().unwrap().iter().map(|sent| sent[self.index].clone()).collect();
        barrier.wait();
        let is_lost = self.index == 1 && self.exchanges == self.last;
        if is_lost { Err(SpillError::Lost) } else { Ok(mine) }
    }
}

/// Repeats a search, and makes worker 1 fail in a different round of messages each time. Worker 0
/// runs one round longer, so its checkpoint is sometimes newer than that of worker 1.
#[test]
fn a_worker_can_be_lost_at_any_exchange() {
    let (graph, folder) = (Graph::of(6, 100), tempfile::tempdir().unwrap());
    let attempt = |last: usize| {
        let mail = (Barrier::new(2), Mutex::default());
        let work = |index| {
            let (spill, mut team) =
                (spill(folder.path()), Doomed { index, exchanges: 0, last, mail: &mail });
            search::of(&graph, &ALL, by(1), &mut |_| true)
                .in_team(&spill, &mut team)
                .map(|it| result(&it))
        };
        std::thread::scope(|scope| {
            let other = scope.spawn(|| work(1));
            [work(0), other.join().unwrap()]
        })
    };
    let mut losses = 0;
    for last in (1..2000).map(|attempt| 1 + attempt * 7 % 40 + attempt / 4) {
        match attempt(last) {
            [Ok(one), Ok(other)] => {
                assert_eq!([one, other], [graph.expected(&ALL), graph.expected(&ALL)]);
                return assert!(losses >= 10, "{losses}");
            }
            [Ok(_) | Err(SpillError::Lost), Err(SpillError::Lost)] => losses += 1,
            other => panic!("{other:?}"),
        }
    }
    panic!("the search does not get on");
}

fn files(folder: &Path, part: &str) -> Vec<PathBuf> {
    let within = |folder: &Path| fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path());
    let all = within(folder).flat_map(|worker| within(&worker));
    all.filter(|file| file.file_name().unwrap().to_str().unwrap().contains(part)).collect()
}

#[test]
fn a_changed_byte_is_an_error_and_no_verdict() {
    let graph = Graph::of(9, 1500);
    for (part, is_cut) in
        [("ledger", false), ("visited", false), ("paths", false), ("visited", true)]
    {
        let folder = tempfile::tempdir().unwrap();
        let limits = Limits { states: Some(300), ..by(2) };
        let found = search::of(&graph, &ALL, limits, &mut |_| true).on_disk(&spill(folder.path()));
        assert_eq!(found.unwrap().stopped, Some(Stopped::States));
        for file in files(folder.path(), part) {
            let bytes = fs::read(&file).unwrap();
            let changed = Vec::from_iter(bytes.iter().map(|byte| byte ^ 1));
            fs::write(file, if is_cut { &bytes[..8] } else { &changed }).unwrap();
        }
        let found = graph.spilled(&ALL, 2, folder.path());
        assert!(matches!(found, Err(SpillError::Damaged(_))), "{part}: {found:?}");
    }
}

#[test]
fn a_folder_that_is_missing_costs_the_others_nothing() {
    let (graph, folder) = (Graph::of(3, 150), tempfile::tempdir().unwrap());
    let limits = Limits { states: Some(30), ..by(2) };
    search::of(&graph, &ALL, limits, &mut |_| true).on_disk(&spill(folder.path())).unwrap();
    let is_second = |file: &PathBuf| file.to_str().unwrap().contains("-1-of-2");
    let ledger = files(folder.path(), "ledger").into_iter().find(is_second).unwrap();
    let (home, away) = (ledger.parent().unwrap(), folder.path().join("away"));
    fs::rename(home, &away).unwrap();
    assert!(matches!(graph.spilled(&ALL, 2, folder.path()), Err(SpillError::Missing(1))));
    fs::remove_dir_all(home).and_then(|()| fs::rename(away, home)).unwrap();
    assert_eq!(graph.spilled(&ALL, 2, folder.path()).unwrap(), graph.expected(&ALL));
}

/// The last state within the state limit must still be checked. The graph is a chain of three
/// states, the limit is three, and only the last state violates a property.
#[test]
fn a_state_that_is_counted_is_judged() {
    let (line, folder) =
        (Graph(vec![(vec![1], 1), (vec![2], 1), (vec![0], 0)]), tempfile::tempdir().unwrap());
    let limits = Limits { states: Some(3), ..by(1) };
    let found =
        search::of(&line, &ALL, limits, &mut |_| true).on_disk(&spill(folder.path())).unwrap();
    assert_eq!(found.trace(Property::Regular), Some(&[1, 2][..]));
}

#[test]
fn two_searches_do_not_share_their_files() {
    let (graph, folder, mut second) = (Graph::of(0, 10), tempfile::tempdir().unwrap(), None);
    let mut begin_another = |_: &_| {
        second = Some(graph.spilled(&ALL, 1, folder.path()));
        false
    };
    search::of(&graph, &ALL, by(1), &mut begin_another).on_disk(&spill(folder.path())).unwrap();
    assert!(matches!(second, Some(Err(SpillError::Taken(_)))), "{second:?}");
}

#[test]
fn a_state_may_have_1024_actions() {
    let folder = tempfile::tempdir().unwrap();
    let star = |actions: usize| {
        let ends = (0..actions).map(|_| (Vec::new(), 1));
        Graph([((1..=actions).collect(), 1)].into_iter().chain(ends).collect())
    };
    assert_eq!(star(1024).spilled(&[], 2, folder.path()).unwrap(), star(1024).expected(&[]));
    assert!(matches!(star(1025).spilled(&[], 1, folder.path()), Err(SpillError::TooManyActions)));
}
